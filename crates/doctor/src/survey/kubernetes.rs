//! I/O: asks Kubernetes for the nodes, as the strategy does, and the EPMD of each pod for its names.

use std::collections::BTreeSet;
use std::fmt;

use futures_util::stream::{self, StreamExt};

use beamlink_node::discovery::kubernetes_api::{ApiError, Endpoint, Hosts, Object, usable};
use beamlink_node::discovery::{Access, Kubernetes};

/// The most pods whose EPMDs are asked.
const MOST: usize = 64;

/// How many of them at the same time.
const AT_ONCE: usize = 16;

/// What Kubernetes and the EPMDs answered.
#[derive(Debug, Clone)]
pub(crate) struct KubernetesAnswers {
    pub(crate) selector: String,
    pub(crate) basename: Option<String>,
    pub(crate) hosts: Hosts,
    /// `10.96.0.1:443`
    pub(crate) server: String,
    /// What the selector matches.
    pub(crate) objects: Result<Vec<Object>, ApiError>,
    /// Set if the role allows EndpointSlices, and not the Endpoints that libcluster lists.
    pub(crate) refusal_of_endpoints: Option<ApiError>,
    /// All objects of the same kind, if the selector matches none. Empty if that is not known.
    pub(crate) others: Vec<Object>,
    /// The addresses at which nodes are looked for, with the names that the EPMD there knows.
    pub(crate) names: Vec<(Endpoint, Result<Vec<String>, String>)>,
}

impl KubernetesAnswers {
    /// Asks with the settings of a strategy. It takes less than a second if everybody answers.
    pub(crate) async fn ask(settings: &Kubernetes, access: &Access) -> KubernetesAnswers {
        let (mut source, hosts) = (settings.source(), settings.hosts());
        let objects = source.objects().await;
        let others = match &objects {
            Ok(objects) if objects.is_empty() => source.all().await.unwrap_or_default(),
            _ => Vec::new(),
        };
        let refusal_of_endpoints = match &objects {
            Ok(_) => source.refusal_of_endpoints().await,
            Err(_) => None,
        };
        let endpoints = usable(objects.clone().unwrap_or_default(), hosts.mode);
        let ask = |endpoint: Endpoint| async move {
            let nodes = access.names_at(&endpoint.address.to_string()).await;
            (endpoint, nodes.map(|(_, names)| names))
        };
        let asked = stream::iter(endpoints.into_iter().take(MOST).map(ask));
        let mut asked: Vec<_> = asked.buffered(AT_ONCE).collect().await;
        // Keep one entry for each pod, although a pod may have both an IPv4 and an IPv6 address.
        // Sort the failures last, so that an address whose EPMD has answered is the one that stays.
        asked.sort_by_key(|(_, names)| names.is_err());
        let mut pods = BTreeSet::new();
        asked.retain(|(endpoint, _)| endpoint.pod.clone().is_none_or(|pod| pods.insert(pod)));
        asked.sort_by_key(|(endpoint, _)| endpoint.address);
        KubernetesAnswers {
            selector: settings.selector().to_owned(),
            basename: settings.wanted_basename().map(str::to_owned),
            hosts,
            server: source.server(),
            objects,
            others,
            refusal_of_endpoints,
            names: asked,
        }
    }
}

impl fmt::Display for KubernetesAnswers {
    /// Writes a line for the selector, and one for each pod at which nodes are looked for.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: ", self.selector)?;
        match (&self.objects, self.names.len()) {
            (Err(error), _) => write!(f, "{error}")?,
            (Ok(_), 1) => write!(f, "1 pod")?,
            (Ok(_), pods) => write!(f, "{pods} pods")?,
        }
        for (endpoint, names) in &self.names {
            write!(f, "\n  {}: ", endpoint.address)?;
            match names {
                Err(error) => write!(f, "{error}")?,
                Ok(names) if names.is_empty() => write!(f, "its EPMD lists no nodes")?,
                Ok(names) => write!(f, "{}", names.join(", "))?,
            }
            if let Some(pod) = &endpoint.pod {
                write!(f, " ({pod})")?;
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use std::io::{Read as _, Write as _};
    use std::net::TcpListener;
    use std::path::Path;

    use interop::{ApiServer, SERVICE_LABEL, skip};

    use super::*;
    use crate::findings::of_kubernetes;

    /// An EPMD at an address of this host that knows one node.
    fn epmd(address: &str, port: u16, name: &'static str) -> u16 {
        let listener = TcpListener::bind((address, port)).unwrap();
        let port = listener.local_addr().unwrap().port();
        std::thread::spawn(move || {
            for mut stream in listener.incoming().map_while(Result::ok) {
                let _ = stream.read_exact(&mut [0; 3]);
                let reply = format!("\0\0\x11\x11name {name} at port 9100\n");
                let _ = stream.write_all(reply.as_bytes());
            }
        });
        port
    }

    /// The codes of what is found with a selector and the account in `folder`.
    fn found(selector: &str, account: &Path, port: u16, epmd_port: u16) -> Vec<&'static str> {
        let settings = Kubernetes::new(selector)
            .basename("app")
            .service_account(account)
            .server("127.0.0.1", port);
        let runtime = tokio::runtime::Runtime::new().unwrap();
        let access = Access {
            epmd_port,
            peer_port: None,
            tls: None,
        };
        let answers = runtime.block_on(KubernetesAnswers::ask(&settings, &access));
        let found = of_kubernetes(&answers);
        found.iter().map(|finding| finding.code.name()).collect()
    }

    #[test]
    fn the_answers_lead_to_findings() {
        let folder = tempfile::tempdir().unwrap();
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let port = listener.local_addr().unwrap().port();
        let server = match ApiServer::start(listener, "127.0.0.1", folder.path()) {
            Ok(server) => server,
            Err(missing) => return skip("the_answers_lead_to_findings", &missing),
        };
        let account = server.account("doctor", "token", &[]);
        let epmd_port = epmd("127.0.0.2", 0, "app");
        epmd("127.0.0.3", epmd_port, "shop");
        let found = |selector| found(selector, &account, port, epmd_port);
        assert_eq!(found(SERVICE_LABEL), ["kubernetes-forbidden"]);

        server.account("doctor", "token", &["endpointslices"]);
        let pods = |pods: &[(&str, bool)]| {
            let pods = pods
                .iter()
                .map(|(ip, is_ready)| ((*ip).to_owned(), *is_ready));
            server.change(|cluster| cluster.pods = pods.collect());
        };
        pods(&[("127.0.0.2", true)]);
        assert_eq!(
            found(SERVICE_LABEL),
            ["kubernetes-forbidden"],
            "for libcluster"
        );
        server.account("doctor", "token", &["endpointslices", "endpoints"]);
        assert_eq!(found(SERVICE_LABEL), [""; 0]);
        pods(&[
            ("127.0.0.2", true),
            ("127.0.0.3", true),
            ("127.0.0.4", false),
        ]);
        assert_eq!(
            found(SERVICE_LABEL),
            ["kubernetes-not-ready", "kubernetes-other-name"]
        );
        assert_eq!(found("app=wbe"), ["kubernetes-no-match"]);
        server.change(|cluster| cluster.broken = Some(500));
        assert_eq!(found(SERVICE_LABEL), ["kubernetes-unanswered"]);
    }
}
