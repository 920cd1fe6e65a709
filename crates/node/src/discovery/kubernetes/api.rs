//! Asks the API server for lists, with the service account that Kubernetes gives to each pod.

use std::fmt;
use std::fs::File;
use std::io::{self, Read as _};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use hyper::header::{self, HeaderValue};
use hyper::{Request, StatusCode};
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use tokio::time::timeout;
use tokio_rustls::TlsConnector;
use tokio_rustls::rustls::crypto::{CryptoProvider, ring};
use tokio_rustls::rustls::pki_types::pem::PemObject as _;
use tokio_rustls::rustls::pki_types::{CertificateDer, ServerName};
use tokio_rustls::rustls::{ClientConfig, RootCertStore};

use super::answers::{Failure, Object, Page, Resource, user_in};
use crate::http_client::{self, ReadBody};

/// Where Kubernetes puts the files of the service account.
pub(crate) const ACCOUNT: &str = "/var/run/secrets/kubernetes.io/serviceaccount";

/// The time for a request with its answer.
const LIMIT: Duration = Duration::from_secs(10);

/// How many objects an answer may have. The rest is asked for by further requests.
const PAGE: usize = 500;

/// The most answers that are read for one list.
const MOST_PAGES: usize = 16;

/// The longest answer that is read: 500 pods of 30 KB each, which is much for a pod.
const MAX_ANSWER: usize = 16 << 20;

/// The longest file of a service account that is read.
const MAX_FILE: u64 = 1 << 20;

/// The API server, and what it takes to ask it.
#[derive(Debug, Clone)]
pub(crate) struct Api {
    /// The folder with the files `token`, `ca.crt` and `namespace`.
    account: PathBuf,
    host: String,
    port: u16,
}

/// Why there is no list.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[doc(hidden)]
pub enum ApiError {
    #[error(
        "{}: {error}; the pod needs a service account (automountServiceAccountToken: true)", file.display()
    )]
    Account { file: PathBuf, error: String },
    #[error("the API server at {server} cannot be reached: {error}")]
    Unreachable { server: String, error: String },
    #[error("the API server at {server} did not answer within {LIMIT:?}")]
    Silent { server: String },
    #[error("no TLS connection with the API server at {server}: {error}")]
    Tls { server: String, error: String },
    #[error("the API server at {server} sent an invalid HTTP response: {error}")]
    Http { server: String, error: String },
    #[error(
        "{} may not list {}{} in the namespace {namespace}: `beamlink doctor` prints a role with \
         this permission",
        user.as_deref().unwrap_or("the service account"), resource.name(), of_group(*resource)
    )]
    Forbidden {
        resource: Resource,
        namespace: String,
        /// `system:serviceaccount:NAMESPACE:NAME`
        user: Option<String>,
    },
    #[error("the API server has no {}", .0.name())]
    Unknown(Resource),
    #[error("the API server returned {status}: {message}")]
    Refused { status: StatusCode, message: String },
    #[error("the answer of the API server is not a list of {}: {error}", resource.name())]
    Malformed { resource: Resource, error: String },
    #[error("the selector matches too many objects: use a narrower one")]
    TooMany,
}

/// ` of discovery.k8s.io`
fn of_group(resource: Resource) -> String {
    match resource.group() {
        "" => String::new(),
        group => format!(" of {group}"),
    }
}

impl Api {
    /// The server of the pod that this process runs in, unless `server` names another one.
    pub(crate) fn new(account: &Path, server: Option<(String, u16)>) -> Api {
        let (host, port) = server.unwrap_or_else(|| in_variables(|name| std::env::var(name).ok()));
        Api {
            account: account.to_owned(),
            host,
            port,
        }
    }

    /// The namespace of this pod.
    pub(crate) fn namespace(&self) -> Result<String, ApiError> {
        let namespace = self.file("namespace")?;
        Ok(String::from_utf8_lossy(&namespace).trim().to_owned())
    }

    /// Returns the objects with these labels. An empty selector matches all.
    pub(crate) async fn list(
        &self,
        resource: Resource,
        namespace: &str,
        selector: &str,
    ) -> Result<Vec<Object>, ApiError> {
        let mut objects = Vec::new();
        let mut next = None;
        for _ in 0..MOST_PAGES {
            let path = path(resource, namespace, selector, next.as_deref());
            let (status, body) = match timeout(LIMIT, self.get(&path)).await {
                Ok(answer) => answer?,
                Err(_) => {
                    let server = self.server();
                    return Err(ApiError::Silent { server });
                }
            };
            let page = understood(resource, namespace, status, &body)?;
            objects.extend(page.objects);
            next = page.next;
            if next.is_none() {
                return Ok(objects);
            }
        }
        Err(ApiError::TooMany)
    }

    async fn get(&self, path: &str) -> Result<(StatusCode, Vec<u8>), ApiError> {
        let (token, authority) = (self.file("token")?, self.file("ca.crt")?);
        let tls = self.tls(&authority)?;
        let stream = http_client::connect(&self.host, self.port).await;
        let stream = stream.map_err(|error| ApiError::Unreachable {
            server: self.server(),
            error: error.to_string(),
        })?;
        let name = ServerName::try_from(self.host.clone());
        let name = name.map_err(|error| self.not_secure(&error))?;
        let stream = tls.connect(name, stream).await;
        let stream = stream.map_err(|error| self.not_secure(&error))?;
        let request = self.request(path, &token)?;
        let response = http_client::send(Box::new(stream), request, ReadBody::UpTo(MAX_ANSWER));
        let response = response.await.map_err(|error| self.not_http(&error))?;
        Ok((response.status, response.body.ok_or(ApiError::TooMany)?))
    }

    fn request(&self, path: &str, token: &[u8]) -> Result<Request<Vec<u8>>, ApiError> {
        let bearer = HeaderValue::from_bytes(&[b"Bearer ", token.trim_ascii()].concat());
        let mut bearer = bearer.map_err(|_| ApiError::Account {
            file: self.account.join("token"),
            error: "the file contains no valid token".to_owned(),
        })?;
        bearer.set_sensitive(true);
        let request = Request::get(path)
            .header(header::HOST, self.server())
            .header(header::AUTHORIZATION, bearer)
            .header(header::ACCEPT, "application/json")
            .header(
                header::USER_AGENT,
                concat!("beamlink/", env!("CARGO_PKG_VERSION")),
            )
            .header(header::CONNECTION, "close");
        let request = request.body(Vec::new());
        request.map_err(|error| self.not_http(&error))
    }

    fn tls(&self, authority: &[u8]) -> Result<TlsConnector, ApiError> {
        let mut roots = RootCertStore::empty();
        let certificates = CertificateDer::pem_slice_iter(authority).filter_map(Result::ok);
        let (added, _) = roots.add_parsable_certificates(certificates);
        if added == 0 {
            return Err(ApiError::Account {
                file: self.account.join("ca.crt"),
                error: "the file contains no certificate".to_owned(),
            });
        }
        let config = ClientConfig::builder_with_provider(provider())
            .with_safe_default_protocol_versions()
            .map_err(|error| self.not_secure(&error))?
            .with_root_certificates(roots)
            .with_no_client_auth();
        Ok(TlsConnector::from(Arc::new(config)))
    }

    /// Reads a file of the service account. It is read for each request, because Kubernetes replaces tokens before they expire.
    fn file(&self, name: &str) -> Result<Vec<u8>, ApiError> {
        let file = self.account.join(name);
        let read = || -> io::Result<Vec<u8>> {
            let mut content = Vec::new();
            // A blocking read is harmless here, because Kubernetes keeps these files in memory.
            File::open(&file)?
                .take(MAX_FILE)
                .read_to_end(&mut content)?;
            Ok(content)
        };
        read().map_err(|error| ApiError::Account {
            error: error.to_string(),
            file: file.clone(),
        })
    }

    fn not_secure(&self, error: &dyn fmt::Display) -> ApiError {
        ApiError::Tls {
            server: self.server(),
            error: error.to_string(),
        }
    }

    fn not_http(&self, error: &dyn fmt::Display) -> ApiError {
        ApiError::Http {
            server: self.server(),
            error: error.to_string(),
        }
    }

    /// `10.96.0.1:443`
    pub(super) fn server(&self) -> String {
        let (host, port) = (&self.host, self.port);
        if host.contains(':') {
            format!("[{host}]:{port}")
        } else {
            format!("{host}:{port}")
        }
    }
}

/// Returns the cryptography that the application has chosen for rustls, or ring's.
#[expect(
    deprecated,
    reason = "API servers take key exchanges without post-quantum algorithms"
)]
fn provider() -> Arc<CryptoProvider> {
    let chosen = CryptoProvider::get_default().cloned();
    chosen.unwrap_or_else(|| Arc::new(ring::default_provider()))
}

/// Returns the server that Kubernetes names to each container.
fn in_variables(variable: impl Fn(&str) -> Option<String>) -> (String, u16) {
    let host = variable("KUBERNETES_SERVICE_HOST").filter(|host| !host.is_empty());
    let port = variable("KUBERNETES_SERVICE_PORT").and_then(|port| port.parse().ok());
    (
        host.unwrap_or_else(|| "kubernetes.default.svc".to_owned()),
        port.unwrap_or(443),
    )
}

fn path(resource: Resource, namespace: &str, selector: &str, next: Option<&str>) -> String {
    let root = match resource.group() {
        "" => "/api/v1".to_owned(),
        group => format!("/apis/{group}/v1"),
    };
    let name = resource.name();
    let namespace = utf8_percent_encode(namespace, NON_ALPHANUMERIC);
    let mut path = format!("{root}/namespaces/{namespace}/{name}?limit={PAGE}");
    for (parameter, value) in [("labelSelector", Some(selector)), ("continue", next)] {
        if let Some(value) = value.filter(|value| !value.is_empty()) {
            let value = utf8_percent_encode(value, NON_ALPHANUMERIC);
            path.push_str(&format!("&{parameter}={value}"));
        }
    }
    path
}

/// Returns the objects of an answer, or what it refuses.
fn understood(
    resource: Resource,
    namespace: &str,
    status: StatusCode,
    body: &[u8],
) -> Result<Page, ApiError> {
    match status {
        StatusCode::OK => resource.read(body).map_err(|error| ApiError::Malformed {
            resource,
            error: error.to_string(),
        }),
        StatusCode::FORBIDDEN => Err(ApiError::Forbidden {
            resource,
            namespace: namespace.to_owned(),
            user: user_in(&Failure::message_of(body)).map(str::to_owned),
        }),
        StatusCode::NOT_FOUND => Err(ApiError::Unknown(resource)),
        status => Err(ApiError::Refused {
            status,
            message: Failure::message_of(body),
        }),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_server_is_that_of_the_pod() {
        let of = |variables: &[(&str, &str)]| {
            in_variables(|name| {
                let found = variables.iter().find(|(known, _)| *known == name);
                found.map(|(_, value)| (*value).to_owned())
            })
        };
        let default = ("kubernetes.default.svc".to_owned(), 443);
        assert_eq!(of(&[]), default);
        assert_eq!(of(&[("KUBERNETES_SERVICE_HOST", "")]), default);
        let given = [
            ("KUBERNETES_SERVICE_HOST", "fd00::1"),
            ("KUBERNETES_SERVICE_PORT", "6443"),
        ];
        let server = of(&given);
        assert_eq!(server, ("fd00::1".to_owned(), 6443));
        let api = Api::new(Path::new(ACCOUNT), Some(server));
        assert_eq!(api.server(), "[fd00::1]:6443");
    }

    #[test]
    fn a_path_has_everything_encoded() {
        assert_eq!(
            path(
                Resource::EndpointSlices,
                "shop",
                "app=web,tier in (a)",
                None
            ),
            "/apis/discovery.k8s.io/v1/namespaces/shop/endpointslices?limit=500&labelSelector=app%3Dweb%2Ctier%20in%20%28a%29"
        );
        assert_eq!(
            path(Resource::Pods, "a/b\n", "", Some("x&y")),
            "/api/v1/namespaces/a%2Fb%0A/pods?limit=500&continue=x%26y"
        );
    }

    #[test]
    fn a_refusal_says_which_right_is_missing() {
        let body = br#"{"kind":"Status","apiVersion":"v1","metadata":{},"status":"Failure","message":"endpointslices.discovery.k8s.io is forbidden: User \"system:serviceaccount:shop:beamlink\" cannot list resource \"endpointslices\" in API group \"discovery.k8s.io\" in the namespace \"shop\"","reason":"Forbidden","details":{"group":"discovery.k8s.io","kind":"endpointslices"},"code":403}"#;
        let refused = |status, body| {
            let answer = understood(Resource::EndpointSlices, "shop", status, body);
            answer.unwrap_err().to_string()
        };
        assert_eq!(
            refused(StatusCode::FORBIDDEN, body),
            "system:serviceaccount:shop:beamlink may not list endpointslices of discovery.k8s.io in the namespace shop: \
             `beamlink doctor` prints a role with this permission"
        );
        let html = refused(StatusCode::FORBIDDEN, b"<html>");
        assert!(
            html.starts_with("the service account may not list"),
            "{html}"
        );
        let broken = br#"{"message": "etcdserver:\u001b[0m request timed out"}"#;
        assert_eq!(
            refused(StatusCode::INTERNAL_SERVER_ERROR, broken),
            "the API server returned 500 Internal Server Error: etcdserver:[0m request timed out"
        );
    }
}
