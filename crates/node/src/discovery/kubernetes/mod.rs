//! Kubernetes as a source of nodes: the API says which addresses are behind a service, as it does for libcluster's
//! `Cluster.Strategy.Kubernetes`.

#[doc(hidden)]
mod answers;
mod api;
mod names;
mod source;

use std::path::PathBuf;
use std::time::Duration;

use tokio::time::sleep;

use super::guesses::Guesses;
use super::hosts::{EVERY, SHORTEST};
use super::{Reporter, Strategy};

pub use answers::{Endpoint, Object, Resource, State};
use api::Api;
pub use api::ApiError;
pub use names::{Hosts, usable};
pub use names::{KubernetesMode, UnknownKubernetesMode};
pub(crate) use source::Source;

/// Finds the nodes of a service, or of a set of pods, through the Kubernetes API.
///
/// Use it in a program that runs inside the Kubernetes cluster. The service account of its pod
/// needs permission to list either `endpointslices` or `endpoints`;
/// `deploy/kubernetes/beamlink.yaml` has a role for them. With [`KubernetesMode::Pods`], it needs
/// to list `pods` instead. In every mode, each node is asked for its full name.
///
/// The settings are those of libcluster's `Cluster.Strategy.Kubernetes`:
///
/// ```no_run
/// use beamlink::discovery::{Kubernetes, KubernetesMode};
/// use beamlink::{Cookie, Node};
///
/// # async fn example() -> Result<(), Box<dyn std::error::Error>> {
/// // Finds app@app-0.app.default.svc.cluster.local and its like.
/// let strategy = Kubernetes::new("app=web")
///     .mode(KubernetesMode::Hostname)
///     .basename("app");
/// let node = Node::builder("zz_maint_rust@beamlink-0.beamlink.default.svc.cluster.local")
///     .cookie(Cookie::new("clique"))
///     .discover(strategy)
///     .start()
///     .await?;
/// # node.stop().await;
/// # Ok(())
/// # }
/// ```
#[derive(Debug, Clone, PartialEq, Eq)]
#[must_use]
pub struct Kubernetes {
    selector: String,
    mode: KubernetesMode,
    basename: Option<String>,
    namespace: Option<String>,
    service: Option<String>,
    domain: String,
    every: Duration,
    account: PathBuf,
    server: Option<(String, u16)>,
}

impl Kubernetes {
    /// Creates a strategy for the services that match a label selector, such as
    /// `app=web,tier in (front, back)`. Kubernetes copies the labels of a service to its endpoints.
    pub fn new(selector: &str) -> Kubernetes {
        Kubernetes {
            selector: selector.to_owned(),
            mode: KubernetesMode::default(),
            basename: None,
            namespace: None,
            service: None,
            domain: "cluster.local".to_owned(),
            every: EVERY,
            account: api::ACCOUNT.into(),
            server: None,
        }
    }

    /// Sets the form of the host in the nodes' names. The default is [`KubernetesMode::Ip`].
    pub fn mode(mut self, mode: KubernetesMode) -> Kubernetes {
        self.mode = mode;
        self
    }

    /// Sets the part before the `@` in the name of each node (`kubernetes_node_basename`). By
    /// default, the strategy asks the EPMD at each address for its nodes.
    pub fn basename(mut self, basename: &str) -> Kubernetes {
        self.basename = Some(basename.to_owned());
        self
    }

    /// Sets the namespace to search. The default is the namespace of this pod.
    pub fn namespace(mut self, namespace: &str) -> Kubernetes {
        self.namespace = Some(namespace.to_owned());
        self
    }

    /// Sets the service name that [`KubernetesMode::Hostname`] uses in host names. The default is
    /// the service to which each address belongs.
    pub fn service(mut self, service: &str) -> Kubernetes {
        self.service = Some(service.to_owned());
        self
    }

    /// Sets the DNS domain of the Kubernetes cluster. The default is `cluster.local`.
    pub fn cluster_domain(mut self, domain: &str) -> Kubernetes {
        self.domain = domain.to_owned();
        self
    }

    /// Sets the pause between polls. The default is 5 s, and the minimum is 100 ms.
    pub fn every(mut self, pause: Duration) -> Kubernetes {
        self.every = pause.max(SHORTEST);
        self
    }

    /// Sets the directory that contains the service account's files `token`, `ca.crt` and
    /// `namespace`. The default is `/var/run/secrets/kubernetes.io/serviceaccount`.
    pub fn service_account(mut self, folder: impl Into<PathBuf>) -> Kubernetes {
        self.account = folder.into();
        self
    }

    /// Sets the address of the API server. The default comes from the environment variables
    /// `KUBERNETES_SERVICE_HOST` and `KUBERNETES_SERVICE_PORT`, or is `kubernetes.default.svc` if
    /// they are not set.
    pub fn server(mut self, host: &str, port: u16) -> Kubernetes {
        self.server = Some((host.to_owned(), port));
        self
    }

    /// Returns the label selector.
    pub fn selector(&self) -> &str {
        &self.selector
    }

    /// Returns the part before the `@` that the nodes must have, if one was set.
    pub fn wanted_basename(&self) -> Option<&str> {
        self.basename.as_deref()
    }

    #[doc(hidden)]
    pub fn source(&self) -> Source {
        Source {
            api: Api::new(&self.account, self.server.clone()),
            namespace: self.namespace.clone(),
            selector: self.selector.clone(),
            resource: match self.mode {
                KubernetesMode::Pods => Resource::Pods,
                _ => Resource::EndpointSlices,
            },
        }
    }

    #[doc(hidden)]
    pub fn hosts(&self) -> Hosts {
        Hosts {
            mode: self.mode,
            service: self.service.clone(),
            domain: self.domain.clone(),
        }
    }
}

impl Strategy for Kubernetes {
    fn name(&self) -> String {
        format!("kubernetes {}", self.selector)
    }

    async fn run(self, reporter: Reporter) {
        let (mut source, hosts) = (self.source(), self.hosts());
        let mut guesses = Guesses::new(self.basename.clone());
        loop {
            match source.objects().await {
                Ok(objects) => {
                    let endpoints = usable(objects, self.mode);
                    let hosts = endpoints.iter().filter_map(|endpoint| hosts.host(endpoint));
                    guesses.follow(hosts.collect(), &reporter).await;
                }
                // Report the failure, which keeps the last list of nodes. That holds even if the
                // service account has lost its permission.
                Err(error) => reporter.failed(error).await,
            }
            sleep(self.every).await;
        }
    }
}
