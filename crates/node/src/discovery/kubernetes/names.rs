//! The names of the nodes at the addresses that Kubernetes lists, as libcluster's `Cluster.Strategy.Kubernetes` makes them.

use std::collections::BTreeMap;
use std::fmt;
use std::net::IpAddr;
use std::str::FromStr;

use super::answers::{Endpoint, Object, State};

/// The form of the host in the nodes' names. It combines libcluster's options `mode` and
/// `kubernetes_ip_lookup_mode`.
///
/// ```
/// use beamlink::discovery::KubernetesMode;
/// assert_eq!("dns".parse(), Ok(KubernetesMode::Dns));
/// assert_eq!(KubernetesMode::default().to_string(), "ip");
/// ```
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum KubernetesMode {
    /// The pod's IP address, as in `app@10.0.0.7`.
    #[default]
    Ip,
    /// The pod's DNS name, as in `app@10-0-0-7.default.pod.cluster.local`.
    Dns,
    /// The host name of a pod in a StatefulSet, as in `app@app-0.app.default.svc.cluster.local`.
    Hostname,
    /// The pod's IP address, as in `app@10.0.0.7`. The selector matches pods instead of services,
    /// and pods that are not ready are included.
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

/// The error returned when a string is not the name of a [`KubernetesMode`].
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("unknown mode {0:?}: expected ip, dns, hostname or pods")]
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
}

/// Returns the endpoints at which nodes can be dialled, each address once.
pub fn usable(objects: Vec<Object>, mode: KubernetesMode) -> Vec<Endpoint> {
    let is_up = |endpoint: &Endpoint| match endpoint.state {
        State::Ready => true,
        // In the mode `Pods`, include pods that are not ready, as libcluster does. The nodes of a
        // cluster may need each other to become ready.
        State::NotReady => mode == KubernetesMode::Pods,
        State::Terminating => false,
    };
    let endpoints = objects.into_iter().flat_map(|object| object.endpoints);
    let mut found: BTreeMap<IpAddr, Endpoint> = BTreeMap::new();
    for endpoint in endpoints.filter(is_up) {
        // If an address is listed twice, prefer the entry with a host name. A pod may belong to
        // several services, and only the service of its StatefulSet gives its host name.
        let known = found.get(&endpoint.address);
        if known.is_none_or(|known| known.hostname.is_none()) {
            found.insert(endpoint.address, endpoint);
        }
    }
    found.into_values().collect()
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
            format!("app@{}", hosts.host(&endpoint).unwrap())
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
        assert_eq!(hosts.host(&endpoint), None);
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
            let usable = usable(listed(), mode).into_iter();
            usable
                .map(|endpoint| endpoint.pod.unwrap())
                .collect::<Vec<_>>()
        };
        assert_eq!(pods(KubernetesMode::Ip), ["a"]);
        assert_eq!(pods(KubernetesMode::Pods), ["a", "b"]);
    }

    #[test]
    fn a_pod_behind_two_services_keeps_its_host_name() {
        let headless = endpoint("10.0.0.7", "app-0", State::Ready);
        let other = Endpoint {
            hostname: None,
            ..headless.clone()
        };
        for listed in [[&headless, &other], [&other, &headless]] {
            let listed = objects(listed.map(Endpoint::clone).to_vec());
            let found = usable(listed, KubernetesMode::Hostname);
            assert_eq!(found, std::slice::from_ref(&headless));
        }
    }
}
