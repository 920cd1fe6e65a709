//! An API server that answers in the documented shapes, for what lists of addresses need.

use std::collections::HashMap;
use std::fs;
use std::io::{BufRead as _, BufReader, Read, Write};
use std::net::TcpListener;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::{Arc, Mutex};
use std::thread;
use std::time::Duration;

use crate::skip::{Missing, broken};
use rustls::crypto::ring;
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::{ServerConfig, ServerConnection, StreamOwned};
use serde_json::{Value, json};

/// The labels of the service.
pub const SERVICE_LABEL: &str = "app=web";

/// How many pods the first part of a list has.
const FIRST_PAGE: usize = 2;

/// What the server knows.
#[derive(Debug, Default)]
pub struct ApiState {
    /// The address of each pod, and whether it is ready.
    pub pods: Vec<(String, bool)>,
    /// What each token may list.
    pub roles: HashMap<String, Vec<&'static str>>,
    /// Kinds of object that this release does not have.
    pub unknown: Vec<&'static str>,
    /// All requests fail with this status.
    pub broken: Option<u16>,
    /// How often each token has got the beginning of a list.
    pub polls: HashMap<String, usize>,
}

/// A running API server of Kubernetes.
#[derive(Debug, Clone)]
pub struct ApiServer {
    cluster: Arc<Mutex<ApiState>>,
    folder: PathBuf,
}

impl ApiServer {
    /// Serves at `listener`, which is reached as `host`. Keys and service accounts go to `folder`.
    pub fn start(listener: TcpListener, host: &str, folder: &Path) -> Result<ApiServer, Missing> {
        certificates(folder, host)?;
        crate::used("our stand-in for the API server of Kubernetes");
        let failed = |error: &dyn std::error::Error| -> Missing { broken("the API server", error) };
        let certificate = CertificateDer::from_pem_file(folder.join("server.crt"));
        let key = PrivateKeyDer::from_pem_file(folder.join("server.key"));
        #[expect(deprecated, reason = "it is enough for a test")]
        let provider = Arc::new(ring::default_provider());
        let config = ServerConfig::builder_with_provider(provider)
            .with_safe_default_protocol_versions()
            .map_err(|error| failed(&error))?
            .with_no_client_auth()
            .with_single_cert(
                vec![certificate.map_err(|error| failed(&error))?],
                key.map_err(|error| failed(&error))?,
            );
        let config = Arc::new(config.map_err(|error| failed(&error))?);
        let server = ApiServer {
            cluster: Arc::default(),
            folder: folder.to_owned(),
        };
        let serving = server.clone();
        thread::spawn(move || {
            for stream in listener.incoming().map_while(Result::ok) {
                let (server, config) = (serving.clone(), config.clone());
                thread::spawn(move || {
                    let _ = stream.set_read_timeout(Some(Duration::from_secs(5)));
                    if let Ok(connection) = ServerConnection::new(config) {
                        // Ignore errors, such as that of a client that disconnects before it has
                        // its answer.
                        let _ = server.serve(StreamOwned::new(connection, stream));
                    }
                });
            }
        });
        Ok(server)
    }

    /// Reads or changes what the server knows.
    pub fn change<T>(&self, change: impl FnOnce(&mut ApiState) -> T) -> T {
        change(&mut self.cluster.lock().unwrap())
    }

    /// Makes a service account whose token allows these lists, or gives it another token.
    pub fn account(&self, name: &str, token: &str, may_list: &[&'static str]) -> PathBuf {
        let account = self.folder.join(name);
        fs::create_dir_all(&account).unwrap();
        fs::copy(self.folder.join("ca.crt"), account.join("ca.crt")).unwrap();
        fs::write(account.join("namespace"), "shop").unwrap();
        self.change(|cluster| {
            if let Ok(old) = fs::read_to_string(account.join("token")) {
                cluster.roles.remove(old.trim());
            }
            cluster.roles.insert(token.to_owned(), may_list.to_vec());
            fs::write(account.join("token"), format!("{token}\n")).unwrap();
        });
        account
    }

    fn serve(&self, stream: impl Read + Write) -> std::io::Result<()> {
        let mut stream = BufReader::new(stream);
        let (mut target, mut token, mut line) = (String::new(), String::new(), String::new());
        while stream.read_line(&mut line)? > 2 {
            if let Some(rest) = line.strip_prefix("GET ") {
                target = rest.split(' ').next().unwrap_or_default().to_owned();
            }
            if let Some((name, value)) = line.split_once(": Bearer ")
                && name.eq_ignore_ascii_case("authorization")
            {
                token = value.trim().to_owned();
            }
            line.clear();
        }
        let (status, body) = self.answer(&target, &token);
        let body = body.to_string();
        let length = body.len();
        let head = format!(
            "HTTP/1.1 {status} Status\r\ncontent-type: application/json\r\ncontent-length: {length}\r\nconnection: close\r\n\r\n"
        );
        let stream = stream.get_mut();
        stream.write_all(head.as_bytes())?;
        stream.write_all(body.as_bytes())?;
        stream.flush()
    }

    fn answer(&self, target: &str, token: &str) -> (u16, Value) {
        let mut cluster = self.cluster.lock().unwrap();
        let failure = |status: u16, reason: &str, message: String| {
            let body = json!({
                "kind": "Status", "apiVersion": "v1", "metadata": {}, "status": "Failure",
                "message": message, "reason": reason, "code": status,
            });
            (status, body)
        };
        if let Some(status) = cluster.broken {
            return failure(status, "InternalError", "etcdserver: timeout".to_owned());
        }
        let Some(role) = cluster.roles.get(token) else {
            return failure(401, "Unauthorized", "Unauthorized".to_owned());
        };
        let (path, query) = target.split_once('?').unwrap_or((target, ""));
        let resource = match path {
            "/apis/discovery.k8s.io/v1/namespaces/shop/endpointslices" => "endpointslices",
            "/api/v1/namespaces/shop/endpoints" => "endpoints",
            "/api/v1/namespaces/shop/pods" => "pods",
            _ => "",
        };
        if resource.is_empty() || cluster.unknown.contains(&resource) {
            let message = "the server could not find the requested resource";
            return failure(404, "NotFound", message.to_owned());
        }
        if !role.contains(&resource) {
            let message = format!(
                "{resource} is forbidden: User \"system:serviceaccount:shop:beamlink\" cannot list resource \"{resource}\" in API group \"\" in the namespace \"shop\""
            );
            return failure(403, "Forbidden", message);
        }
        let is_selected = !query.contains("labelSelector") || query.contains("app%3Dweb");
        // Split the list into two pages only if the query has `limit`. The `continue` token selects
        // the second page.
        let part = match (
            query.contains("limit="),
            query.contains("continue=next%2Bpart%3D%26"),
        ) {
            (true, false) => 0..FIRST_PAGE.min(cluster.pods.len()),
            (true, true) => FIRST_PAGE.min(cluster.pods.len())..cluster.pods.len(),
            (false, _) => 0..cluster.pods.len(),
        };
        *cluster.polls.entry(token.to_owned()).or_default() += usize::from(part.start == 0);
        let has_more = part.end < cluster.pods.len();
        let mut list = list(resource, cluster.pods[part].iter());
        if has_more {
            list["metadata"]["continue"] = json!("next+part=&");
        }
        if !is_selected {
            list["items"] = json!([]);
        }
        (200, list)
    }
}

/// A list of one kind of object, with everything that the pods have.
fn list<'a>(resource: &str, pods: impl Iterator<Item = &'a (String, bool)>) -> Value {
    let target = |ip: &str| {
        let name = format!("app-{}", ip.replace('.', "-"));
        json!({"kind": "Pod", "namespace": "shop", "name": name})
    };
    let labels = json!({"app": "web", "kubernetes.io/service-name": "app"});
    let metadata = json!({"name": "app", "namespace": "shop", "labels": labels});
    let items = match resource {
        "endpointslices" => {
            let endpoint = |(ip, is_ready): &(String, bool)| {
                let conditions =
                    json!({"ready": is_ready, "serving": is_ready, "terminating": false});
                json!({"addresses": [ip], "conditions": conditions, "targetRef": target(ip)})
            };
            let endpoints: Vec<Value> = pods.map(endpoint).collect();
            json!([{"metadata": metadata, "addressType": "IPv4", "endpoints": endpoints, "ports": []}])
        }
        "endpoints" => {
            let (ready, others): (Vec<_>, Vec<_>) = pods.partition(|(_, is_ready)| *is_ready);
            let all = |pods: Vec<&(String, bool)>| {
                let address = |(ip, _): &(String, bool)| json!({"ip": ip, "targetRef": target(ip)});
                pods.into_iter().map(address).collect::<Vec<Value>>()
            };
            let subset = json!({"addresses": all(ready), "notReadyAddresses": all(others)});
            json!([{"metadata": metadata, "subsets": [subset]}])
        }
        _ => {
            let pod = |(ip, is_ready): &(String, bool)| {
                let status = if *is_ready { "True" } else { "False" };
                let conditions = json!([{"type": "Ready", "status": status}]);
                json!({
                    "metadata": {"name": target(ip)["name"], "namespace": "shop", "labels": {"app": "web"}},
                    "spec": {}, "status": {"phase": "Running", "podIP": ip, "conditions": conditions},
                })
            };
            pods.map(pod).collect()
        }
    };
    json!({"kind": "List", "apiVersion": "v1", "metadata": {"resourceVersion": "1"}, "items": items})
}

/// Makes `ca.crt`, and `server.crt` with `server.key` for `host`.
fn certificates(folder: &Path, host: &str) -> Result<(), Missing> {
    let names = format!(
        "basicConstraints=CA:FALSE\nsubjectAltName=IP:{host},DNS:kubernetes.default.svc.cluster.local\n"
    );
    fs::write(folder.join("names"), names).unwrap();
    let new = "req -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes";
    for arguments in [
        format!("{new} -x509 -days 2 -subj /CN=kubernetes-ca -keyout ca.key -out ca.crt"),
        format!("{new} -subj /CN=kube-apiserver -keyout server.key -out server.csr"),
        "x509 -req -in server.csr -CA ca.crt -CAkey ca.key -CAcreateserial -days 2 -extfile names -out server.crt".to_owned(),
    ] {
        let mut openssl = Command::new("openssl");
        openssl.args(arguments.split(' ')).current_dir(folder);
        let output = openssl.output().map_err(|error| Missing(format!("openssl: {error}")))?;
        assert!(output.status.success(), "openssl {arguments}: {output:?}");
    }
    Ok(())
}
