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

/// Finds the nodes behind a service of Kubernetes, or in pods, by the API.
///
/// It is for nodes that run in the cluster themselves: the service account of their pod must have the right to list
/// `endpointslices` (`endpoints` suffices, and with [`KubernetesMode::Pods`] it is `pods`). `deploy/kubernetes/beamlink.yaml` has
/// a role for the first two. Each node is asked for its full name, whatever the mode suggests.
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
    /// Looks for the services with these labels, for example `app=web,tier in (front, back)`. Kubernetes copies the labels of a
    /// service to its endpoints.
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

    /// The form of the nodes' names; [`KubernetesMode::Ip`] unless set.
    pub fn mode(mut self, mode: KubernetesMode) -> Kubernetes {
        self.mode = mode;
        self
    }

    /// What stands before the `@` in the names of all nodes (`kubernetes_node_basename`). The EPMD at each address is asked for
    /// its nodes unless this is set.
    pub fn basename(mut self, basename: &str) -> Kubernetes {
        self.basename = Some(basename.to_owned());
        self
    }

    /// Where to look; in the namespace of this pod unless set.
    pub fn namespace(mut self, namespace: &str) -> Kubernetes {
        self.namespace = Some(namespace.to_owned());
        self
    }

    /// The service in the names of the hosts, for [`KubernetesMode::Hostname`]. It is the one that lists the address unless set.
    pub fn service(mut self, service: &str) -> Kubernetes {
        self.service = Some(service.to_owned());
        self
    }

    /// The domain of the cluster; `cluster.local` unless set.
    pub fn cluster_domain(mut self, domain: &str) -> Kubernetes {
        self.domain = domain.to_owned();
        self
    }

    /// The time from an answer to the next question; 5 s unless set, and at least 100 ms.
    pub fn every(mut self, pause: Duration) -> Kubernetes {
        self.every = pause.max(SHORTEST);
        self
    }

    /// The folder with the files `token`, `ca.crt` and `namespace` of a service account;
    /// `/var/run/secrets/kubernetes.io/serviceaccount` unless set.
    pub fn service_account(mut self, folder: impl Into<PathBuf>) -> Kubernetes {
        self.account = folder.into();
        self
    }

    /// The API server. Unless set, it is the one that the variables `KUBERNETES_SERVICE_HOST` and `KUBERNETES_SERVICE_PORT` name,
    /// and `kubernetes.default.svc` without these.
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
                // The last list stays valid, also if the role was taken away.
                Err(error) => reporter.failed(error).await,
            }
            sleep(self.every).await;
        }
    }
}
