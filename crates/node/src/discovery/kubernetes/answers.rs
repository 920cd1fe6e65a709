//! The answers of the Kubernetes API, as far as they say where nodes are.
//!
//! Three kinds of object have addresses: EndpointSlices, the older Endpoints, and pods. All are read into the same [`Object`].

use std::collections::BTreeMap;
use std::net::IpAddr;

use serde::{Deserialize, Deserializer};

/// A kind of object that has addresses.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Resource {
    EndpointSlices,
    Endpoints,
    Pods,
}

impl Resource {
    /// The group of the API that has it. The core group has no name.
    pub fn group(self) -> &'static str {
        match self {
            Resource::EndpointSlices => "discovery.k8s.io",
            Resource::Endpoints | Resource::Pods => "",
        }
    }

    /// Its name in paths and roles.
    pub fn name(self) -> &'static str {
        match self {
            Resource::EndpointSlices => "endpointslices",
            Resource::Endpoints => "endpoints",
            Resource::Pods => "pods",
        }
    }

    /// Reads one answer to a request for a list.
    pub(super) fn read(self, answer: &[u8]) -> Result<Page, serde_json::Error> {
        match self {
            Resource::EndpointSlices => page::<Slice>(answer),
            Resource::Endpoints => page::<Endpoints>(answer),
            Resource::Pods => page::<Pod>(answer),
        }
    }
}

/// A part of a list.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Page {
    pub(super) objects: Vec<Object>,
    /// Asks for the next part. `None` after the last one.
    pub(super) next: Option<String>,
}

/// An object with its labels and addresses.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Object {
    pub name: String,
    pub labels: BTreeMap<String, String>,
    pub endpoints: Vec<Endpoint>,
}

/// An address at which a node may run.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Endpoint {
    pub address: IpAddr,
    pub state: State,
    /// The name of the pod.
    pub pod: Option<String>,
    pub namespace: Option<String>,
    /// The host name that the pod has within its service. Only pods of a StatefulSet have one.
    pub hostname: Option<String>,
    pub service: Option<String>,
}

/// What Kubernetes says about the pod at an address.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum State {
    Ready,
    NotReady,
    /// It is ending or has ended. Another pod may get its address.
    Terminating,
}

/// The body of an answer that is an error.
#[derive(Debug, Default, Deserialize)]
pub(super) struct Failure {
    #[serde(default, deserialize_with = "or_default")]
    pub(super) message: String,
}

impl Failure {
    /// Reads the message, whatever the body is: proxies answer with HTML.
    pub(super) fn message_of(body: &[u8]) -> String {
        /// Longer than any message of an API server.
        const MOST: usize = 500;
        let failure: Failure = serde_json::from_slice(body).unwrap_or_default();
        let printable = failure.message.chars().filter(|c| !c.is_control());
        printable.take(MOST).collect()
    }
}

/// `system:serviceaccount:default:beamlink` of `endpoints is forbidden: User "system:…" cannot list resource …`.
pub(super) fn user_in(message: &str) -> Option<&str> {
    let (_, rest) = message.split_once("User \"")?;
    let (user, _) = rest.split_once('"')?;
    Some(user)
}

fn page<T: for<'de> Deserialize<'de> + Into<Object>>(
    answer: &[u8],
) -> Result<Page, serde_json::Error> {
    let list: List<T> = serde_json::from_slice(answer)?;
    Ok(Page {
        objects: list.items.into_iter().map(T::into).collect(),
        next: Some(list.metadata.next).filter(|next| !next.is_empty()),
    })
}

/// Go writes empty lists and maps as `null`.
fn or_default<'de, T: Deserialize<'de> + Default, D: Deserializer<'de>>(
    value: D,
) -> Result<T, D::Error> {
    Option::deserialize(value).map(Option::unwrap_or_default)
}

#[derive(Deserialize)]
struct List<T> {
    #[serde(default)]
    metadata: ListMeta,
    // This field has no default on purpose. Otherwise any JSON object would be read as an empty
    // list, as if all nodes had left.
    #[serde(deserialize_with = "or_default", bound = "T: Deserialize<'de>")]
    items: Vec<T>,
}

#[derive(Default, Deserialize)]
struct ListMeta {
    #[serde(default, rename = "continue", deserialize_with = "or_default")]
    next: String,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "camelCase")]
struct ObjectMeta {
    #[serde(default)]
    name: String,
    namespace: Option<String>,
    #[serde(default, deserialize_with = "or_default")]
    labels: BTreeMap<String, String>,
    deletion_timestamp: Option<String>,
}

/// The object behind an address.
#[derive(Default, Deserialize)]
struct TargetRef {
    name: Option<String>,
    namespace: Option<String>,
}

#[derive(Deserialize)]
struct Slice {
    #[serde(default)]
    metadata: ObjectMeta,
    #[serde(default, deserialize_with = "or_default")]
    endpoints: Vec<SliceEndpoint>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct SliceEndpoint {
    #[serde(default, deserialize_with = "or_default")]
    addresses: Vec<String>,
    #[serde(default, deserialize_with = "or_default")]
    conditions: Conditions,
    hostname: Option<String>,
    #[serde(default, deserialize_with = "or_default")]
    target_ref: TargetRef,
}

/// `None` means that the condition is not known, which the API documents as `true` for `ready` and `false` for `terminating`.
#[derive(Default, Deserialize)]
struct Conditions {
    ready: Option<bool>,
    terminating: Option<bool>,
}

impl From<Slice> for Object {
    fn from(slice: Slice) -> Object {
        let metadata = slice.metadata;
        let service = metadata.labels.get("kubernetes.io/service-name");
        let endpoints = slice.endpoints.into_iter().flat_map(|endpoint| {
            let state = match endpoint.conditions {
                // Check `terminating` first. With `publishNotReadyAddresses`, Kubernetes reports a
                // terminating pod as ready, too.
                Conditions {
                    terminating: Some(true),
                    ..
                } => State::Terminating,
                Conditions {
                    ready: Some(false), ..
                } => State::NotReady,
                _ => State::Ready,
            };
            // Take the first IP address, because all addresses of an endpoint belong to one pod.
            // Slices of the type FQDN are skipped: they have host names, which do not identify a
            // pod.
            let address = endpoint
                .addresses
                .iter()
                .find_map(|address| address.parse().ok());
            address.map(|address| Endpoint {
                address,
                state,
                pod: endpoint.target_ref.name,
                namespace: endpoint
                    .target_ref
                    .namespace
                    .or_else(|| metadata.namespace.clone()),
                hostname: endpoint.hostname,
                service: service.cloned(),
            })
        });
        Object {
            endpoints: endpoints.collect(),
            name: metadata.name,
            labels: metadata.labels,
        }
    }
}

#[derive(Deserialize)]
struct Endpoints {
    #[serde(default)]
    metadata: ObjectMeta,
    #[serde(default, deserialize_with = "or_default")]
    subsets: Vec<Subset>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Subset {
    #[serde(default, deserialize_with = "or_default")]
    addresses: Vec<Address>,
    #[serde(default, deserialize_with = "or_default")]
    not_ready_addresses: Vec<Address>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Address {
    ip: String,
    hostname: Option<String>,
    #[serde(default, deserialize_with = "or_default")]
    target_ref: TargetRef,
}

impl From<Endpoints> for Object {
    fn from(endpoints: Endpoints) -> Object {
        let metadata = endpoints.metadata;
        let endpoint = |address: Address, state| {
            Some(Endpoint {
                address: address.ip.parse().ok()?,
                state,
                pod: address.target_ref.name,
                namespace: address
                    .target_ref
                    .namespace
                    .or_else(|| metadata.namespace.clone()),
                hostname: address.hostname,
                service: Some(metadata.name.clone()),
            })
        };
        let mut found = Vec::new();
        for subset in endpoints.subsets {
            let ready = subset.addresses.into_iter();
            found.extend(ready.filter_map(|address| endpoint(address, State::Ready)));
            let others = subset.not_ready_addresses.into_iter();
            found.extend(others.filter_map(|address| endpoint(address, State::NotReady)));
        }
        Object {
            endpoints: found,
            name: metadata.name,
            labels: metadata.labels,
        }
    }
}

#[derive(Deserialize)]
struct Pod {
    #[serde(default)]
    metadata: ObjectMeta,
    #[serde(default)]
    spec: PodSpec,
    #[serde(default)]
    status: PodStatus,
}

#[derive(Default, Deserialize)]
struct PodSpec {
    hostname: Option<String>,
    subdomain: Option<String>,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "camelCase")]
struct PodStatus {
    phase: Option<String>,
    #[serde(rename = "podIP")]
    pod_ip: Option<String>,
    #[serde(default, deserialize_with = "or_default")]
    conditions: Vec<PodCondition>,
}

#[derive(Deserialize)]
struct PodCondition {
    #[serde(rename = "type")]
    kind: String,
    status: String,
}

impl From<Pod> for Object {
    fn from(pod: Pod) -> Object {
        let Pod {
            metadata,
            spec,
            status,
        } = pod;
        let has_ended = matches!(status.phase.as_deref(), Some("Succeeded" | "Failed"));
        let is_ready =
            |condition: &PodCondition| condition.kind == "Ready" && condition.status == "True";
        let state = if has_ended || metadata.deletion_timestamp.is_some() {
            State::Terminating
        } else if status.conditions.iter().any(is_ready) {
            State::Ready
        } else {
            State::NotReady
        };
        // A pod that is not scheduled yet has no address, and so yields no endpoint.
        let address = status.pod_ip.and_then(|address| address.parse().ok());
        let endpoint = address.map(|address| Endpoint {
            address,
            state,
            pod: Some(metadata.name.clone()),
            namespace: metadata.namespace,
            hostname: spec.hostname,
            service: spec.subdomain,
        });
        Object {
            endpoints: endpoint.into_iter().collect(),
            name: metadata.name,
            labels: metadata.labels,
        }
    }
}

#[cfg(test)]
mod tests;
