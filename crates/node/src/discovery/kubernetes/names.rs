//! The names of the nodes at the addresses that Kubernetes lists, as libcluster's `Cluster.Strategy.Kubernetes` makes them.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::net::IpAddr;
use std::str::FromStr;

use super::answers::{Endpoint, Object, State};
use crate::NodeName;

/// The form of the host in the names of the nodes: libcluster's `mode`, and its `kubernetes_ip_lookup_mode`.
///
/// ```
/// use beamlink::discovery::KubernetesMode;
/// assert_eq!("dns".parse(), Ok(KubernetesMode::Dns));
/// assert_eq!(KubernetesMode::default().to_string(), "ip");
/// ```
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum KubernetesMode {
    /// `app@10.0.0.7`
    #[default]
    Ip,
    /// `app@10-0-0-7.default.pod.cluster.local`
    Dns,
    /// `app@app-0.app.default.svc.cluster.local`, the host name of a pod in a StatefulSet.
    Hostname,
    /// `app@10.0.0.7`, and the selector matches the labels of pods, not those of a service. Pods that are not ready count, too.
    Pods,
}

impl KubernetesMode {
    const NAMES: [(&'static str, KubernetesMode); 4] = [
        ("ip", KubernetesMode::Ip),
        ("dns", KubernetesMode::Dns),
        ("hostname", KubernetesMode::Hostname),
        ("pods", KubernetesMode::Pods),
    ];
}

impl fmt::Display for KubernetesMode {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let name = Self::NAMES.iter().find(|(_, mode)| mode == self);
        f.write_str(name.map_or("", |(name, _)| name))
    }
}

/// The text names no [`KubernetesMode`].
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{0:?} is none of the modes ip, dns, hostname, pods")]
pub struct UnknownKubernetesMode(pub String);

impl FromStr for KubernetesMode {
    type Err = UnknownKubernetesMode;

    fn from_str(text: &str) -> Result<KubernetesMode, UnknownKubernetesMode> {
        let mode = Self::NAMES.iter().find(|(name, _)| *name == text);
        mode.map(|(_, mode)| *mode)
            .ok_or_else(|| UnknownKubernetesMode(text.into()))
    }
}

/// How the host in a node name is made.
#[derive(Debug, Clone, PartialEq, Eq)]
#[doc(hidden)]
pub struct Hosts {
    pub mode: KubernetesMode,
    /// The service in host names. Without it, Kubernetes says to which service an address belongs.
    pub service: Option<String>,
    /// `cluster.local`, unless the cluster was set up with another domain.
    pub domain: String,
}

impl Hosts {
    /// Returns the host of the node at `endpoint`. `None`: the pod has no host name.
    #[doc(hidden)]
    pub fn host(&self, endpoint: &Endpoint) -> Option<String> {
        let domain = &self.domain;
        match self.mode {
            KubernetesMode::Ip | KubernetesMode::Pods => Some(endpoint.address.to_string()),
            KubernetesMode::Dns => {
                let address = endpoint.address.to_string().replace(['.', ':'], "-");
                let namespace = endpoint.namespace.as_ref()?;
                Some(format!("{address}.{namespace}.pod.{domain}"))
            }
            KubernetesMode::Hostname => {
                let hostname = endpoint.hostname.as_ref()?;
                let service = self.service.as_ref().or(endpoint.service.as_ref())?;
                let namespace = endpoint.namespace.as_ref()?;
                Some(format!("{hostname}.{service}.{namespace}.svc.{domain}"))
            }
        }
    }

    pub(super) fn node(&self, basename: &str, endpoint: &Endpoint) -> Option<NodeName> {
        let host = self.host(endpoint)?;
        NodeName::new(&format!("{basename}@{host}")).ok()
    }
}

/// Returns the endpoints at which nodes can be dialled, each address once.
///
/// Pods of a cluster with two address families are listed twice, and their nodes have only one name. `prefers_ipv6` says which
/// of the two is taken.
#[doc(hidden)]
pub fn usable(objects: Vec<Object>, mode: KubernetesMode, prefers_ipv6: bool) -> Vec<Endpoint> {
    let is_up = |endpoint: &Endpoint| match endpoint.state {
        State::Ready => true,
        // Nodes of a cluster may need each other to become ready. libcluster takes such pods, too.
        State::NotReady => mode == KubernetesMode::Pods,
        State::Terminating => false,
    };
    let endpoints = objects.into_iter().flat_map(|object| object.endpoints);
    // By address, because a pod is in several services or slices.
    let found: BTreeMap<IpAddr, Endpoint> = endpoints
        .filter(is_up)
        .map(|endpoint| (endpoint.address, endpoint))
        .collect();
    let pod = |endpoint: &Endpoint| Some((endpoint.namespace.clone(), endpoint.pod.clone()?));
    let is_preferred = |endpoint: &Endpoint| endpoint.address.is_ipv6() == prefers_ipv6;
    let preferred = found.values().filter(|endpoint| is_preferred(endpoint));
    let pods: BTreeSet<_> = preferred.filter_map(pod).collect();
    let is_second = |endpoint: &Endpoint| {
        !is_preferred(endpoint) && pod(endpoint).is_some_and(|pod| pods.contains(&pod))
    };
    let kept = found.into_values().filter(|endpoint| !is_second(endpoint));
    kept.collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn endpoint(address: &str, pod: &str, state: State) -> Endpoint {
        Endpoint {
            address: address.parse().unwrap(),
            state,
            pod: Some(pod.to_owned()),
            namespace: Some("shop".to_owned()),
            hostname: Some(pod.to_owned()),
            service: Some("web".to_owned()),
        }
    }

    fn objects(endpoints: Vec<Endpoint>) -> Vec<Object> {
        vec![Object {
            endpoints,
            ..Object::default()
        }]
    }

    #[test]
    fn names_are_those_of_libcluster() {
        let name = |mode, service: Option<&str>, address: &str| {
            let hosts = Hosts {
                mode,
                service: service.map(str::to_owned),
                domain: "cluster.local".to_owned(),
            };
            let endpoint = endpoint(address, "app-0", State::Ready);
            hosts.node("app", &endpoint).unwrap().to_string()
        };
        let v4 = "10.0.0.7";
        assert_eq!(name(KubernetesMode::Ip, None, v4), "app@10.0.0.7");
        assert_eq!(name(KubernetesMode::Pods, None, "fd00::7"), "app@fd00::7");
        assert_eq!(
            name(KubernetesMode::Dns, None, v4),
            "app@10-0-0-7.shop.pod.cluster.local"
        );
        assert_eq!(
            name(KubernetesMode::Hostname, None, v4),
            "app@app-0.web.shop.svc.cluster.local"
        );
        assert_eq!(
            name(KubernetesMode::Hostname, Some("app"), v4),
            "app@app-0.app.shop.svc.cluster.local"
        );
    }

    #[test]
    fn a_pod_without_a_host_name_has_no_node_name_in_that_mode() {
        let hosts = Hosts {
            mode: KubernetesMode::Hostname,
            service: None,
            domain: "cluster.local".to_owned(),
        };
        let endpoint = Endpoint {
            hostname: None,
            ..endpoint("10.0.0.7", "app-7f9", State::Ready)
        };
        assert_eq!(hosts.node("app", &endpoint), None);
    }

    #[test]
    fn only_nodes_that_can_be_dialled_are_taken() {
        let listed = || {
            objects(vec![
                endpoint("10.0.0.9", "c", State::Terminating),
                endpoint("10.0.0.8", "b", State::NotReady),
                endpoint("10.0.0.7", "a", State::Ready),
                endpoint("10.0.0.7", "a", State::Ready),
            ])
        };
        let pods = |mode| {
            let usable = usable(listed(), mode, false).into_iter();
            usable
                .map(|endpoint| endpoint.pod.unwrap())
                .collect::<Vec<_>>()
        };
        assert_eq!(pods(KubernetesMode::Ip), ["a"]);
        assert_eq!(pods(KubernetesMode::Pods), ["a", "b"]);
    }

    #[test]
    fn a_pod_with_two_addresses_is_one_node() {
        let listed = || {
            objects(vec![
                endpoint("10.0.0.7", "a", State::Ready),
                endpoint("fd00::7", "a", State::Ready),
                endpoint("fd00::8", "b", State::Ready),
            ])
        };
        let addresses = |prefers_ipv6| {
            let usable = usable(listed(), KubernetesMode::Ip, prefers_ipv6).into_iter();
            usable
                .map(|endpoint| endpoint.address.to_string())
                .collect::<Vec<_>>()
        };
        assert_eq!(addresses(false), ["10.0.0.7", "fd00::8"]);
        assert_eq!(addresses(true), ["fd00::7", "fd00::8"]);
    }
}
