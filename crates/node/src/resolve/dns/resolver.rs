//! Asks the name servers of the system.

use std::fs;
use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use futures_util::future::join_all;
use hickory_resolver::TokioResolver;
use hickory_resolver::config::{NameServerConfig, ResolveHosts, ResolverConfig, ResolverOpts};
use hickory_resolver::net::runtime::TokioRuntimeProvider;
use hickory_resolver::net::{DnsError, NetError};
use hickory_resolver::proto::op::ResponseCode;
use hickory_resolver::proto::rr::{Name, RData, RecordType};
use hickory_resolver::system_conf::read_system_conf;
use tokio::io::Interest;
use tokio::net::UdpSocket;
use tokio::time::{sleep, timeout};

use super::ADDRESSES;
use super::error::{CONFIG, ResolveError};
use super::search::{Search, Tried, full_names, without_dot};
use crate::lock::Lock as _;
use crate::resolve::lookup_host;

/// How long the whole search list may take.
const LIMIT: Duration = Duration::from_secs(20);

/// A resolver that is made again when its configuration changes, as with each new lease of an address.
#[derive(Debug, Default)]
pub(crate) struct Resolver {
    read: Option<(Arc<Settings>, Ready)>,
}

/// The DNS settings of the system.
#[derive(Debug)]
struct Settings {
    /// The file from which they were read.
    text: Option<Vec<u8>>,
    config: ResolverConfig,
    options: ResolverOpts,
}

#[derive(Debug)]
struct Ready {
    config: ResolverConfig,
    resolver: TokioResolver,
}

impl Settings {
    /// Parses the file only if it has changed, because hickory logs its mistakes each time.
    fn current() -> Result<Arc<Settings>, ResolveError> {
        static LAST: Mutex<Option<Arc<Settings>>> = Mutex::new(None);
        // On macOS, it is not an error if the file cannot be read. There hickory gets the settings
        // from System Configuration, and the file is only a copy that may be absent.
        let text = match fs::read(CONFIG) {
            Err(_) if cfg!(target_vendor = "apple") => None,
            text => Some(text.map_err(wrong)?),
        };
        let mut last = LAST.lock().unpoisoned();
        if let Some(last) = last.as_ref().filter(|it| text.is_some() && it.text == text) {
            return Ok(last.clone());
        }
        let (config, options) = read_system_conf().map_err(wrong)?;
        let settings = Settings {
            text,
            config,
            options,
        };
        Ok(last.insert(Arc::new(settings)).clone())
    }
}

fn wrong(error: impl std::error::Error) -> ResolveError {
    ResolveError::Config(error.to_string())
}

fn parse(query: &str) -> Result<Name, ResolveError> {
    Name::from_str_relaxed(query).map_err(|error| ResolveError::Name {
        query: query.to_owned(),
        error: error.to_string(),
    })
}

/// Returns the addresses of `host`, none if the name is unknown. As in glibc, a name server is
/// asked only if those before it have failed: a later one may not know the local names.
pub(crate) async fn host_addresses(host: &str) -> Result<Vec<IpAddr>, ResolveError> {
    let query = parse(host)?;
    let ask = async |config, options| -> Result<Vec<IpAddr>, ResolveError> {
        let ready = Ready::new(config, options)?;
        let search = ready.search(&query, &ADDRESSES).await?;
        let found = search.found()?.into_iter().flat_map(Tried::addresses);
        Ok(found.flatten().flatten().collect())
    };
    let settings = match Settings::current() {
        Ok(settings) => settings,
        Err(error) => {
            // Without usable settings, ask a name server on this host, as glibc does. Use TCP,
            // because it fails at once if there is no such server.
            let server = NameServerConfig::tcp(Ipv4Addr::LOCALHOST.into());
            let config = ResolverConfig::from_parts(None, Vec::new(), vec![server]);
            return ask(config, ResolverOpts::default()).await.or(Err(error));
        }
    };
    let Settings {
        config, options, ..
    } = &*settings;
    let mut found = Ok(Vec::new());
    for _ in 0..options.attempts.max(1) {
        for server in config.name_servers() {
            let (domain, search) = (config.domain().cloned(), config.search().to_vec());
            let config = ResolverConfig::from_parts(domain, search, vec![server.clone()]);
            let mut options = options.clone();
            options.attempts = 0;
            found = tokio::select! {
                found = ask(config, options) => found,
                Ok(()) = rejection((server.ip, 53).into()) => Err(ResolveError::Silent {
                    name: host.to_owned(),
                    servers: vec![server.ip],
                }),
            };
            if found.is_ok() {
                return found;
            }
        }
    }
    found
}

/// Completes if ICMP says that no server is at this address. glibc then asks the next one at once.
/// hickory would wait for its timeout, because its sockets are not connected.
async fn rejection(server: SocketAddr) -> io::Result<()> {
    // Wait before probing the server with an empty datagram. Most servers answer the real query
    // within this time, and then the probe is never sent.
    sleep(Duration::from_millis(100)).await;
    let any: IpAddr = match server {
        SocketAddr::V4(_) => Ipv4Addr::UNSPECIFIED.into(),
        SocketAddr::V6(_) => Ipv6Addr::UNSPECIFIED.into(),
    };
    let socket = UdpSocket::bind((any, 0)).await?;
    socket.connect(server).await?;
    socket.send(&[]).await?;
    socket.ready(Interest::ERROR).await.map(drop)
}

/// Returns what the system's resolver answers to [`ADDRESSES`], if it knows the name.
async fn by_system(name: &str) -> Option<Tried> {
    let found = timeout(LIMIT, lookup_host(name, 0)).await.ok()?.ok()?;
    let records = found.iter().map(|address| RData::from(address.ip()));
    let of = |kind| {
        Ok(records
            .clone()
            .filter(|it| it.record_type() == kind)
            .collect())
    };
    Some(Tried {
        name: name.trim_end_matches('.').to_owned(),
        answers: ADDRESSES.map(of).to_vec(),
    })
}

impl Resolver {
    /// Runs [`Ready::search`] with the current settings. On macOS, hickory knows only the global
    /// name servers, and not those that a VPN sets for its domains. So there the system's resolver
    /// is asked for addresses that they do not have.
    pub(crate) async fn search(
        &mut self,
        query: &str,
        types: &[RecordType],
    ) -> Result<Search, ResolveError> {
        let search = self.by_name_servers(query, types).await;
        let has_records = |search: &Search| search.0.iter().any(Tried::has_records);
        if cfg!(target_vendor = "apple")
            && types == ADDRESSES
            && !search.as_ref().is_ok_and(has_records)
            && let Some(found) = by_system(query).await
        {
            return Ok(Search(vec![found]));
        }
        search
    }

    async fn by_name_servers(
        &mut self,
        query: &str,
        types: &[RecordType],
    ) -> Result<Search, ResolveError> {
        let (query, settings) = (parse(query)?, Settings::current()?);
        let ready = match self.read.take() {
            Some((read, ready)) if Arc::ptr_eq(&read, &settings) => ready,
            _ => Ready::new(settings.config.clone(), settings.options.clone())?,
        };
        let (_, ready) = self.read.insert((settings, ready));
        ready.search(&query, types).await
    }
}

impl Ready {
    fn new(config: ResolverConfig, options: ResolverOpts) -> Result<Ready, ResolveError> {
        let provider = TokioRuntimeProvider::default();
        let mut builder = TokioResolver::builder_with_config(config.clone(), provider);
        *builder.options_mut() = options;
        // Ignore the hosts file, because BEAMs that poll DNS do not read it either.
        builder.options_mut().use_hosts_file = ResolveHosts::Never;
        let resolver = builder.build().map_err(wrong)?;
        Ok(Ready { config, resolver })
    }

    /// Asks for records of these types, for one name of the search list after the other, until one has any.
    async fn search(&self, query: &Name, types: &[RecordType]) -> Result<Search, ResolveError> {
        let Ready { config, resolver } = self;
        // Clear the cache, so that each search asks the name servers again regardless of a record's
        // TTL.
        resolver.clear_cache();
        let mut search = Search::default();
        let servers: Vec<IpAddr> = config
            .name_servers()
            .iter()
            .map(|server| server.ip)
            .collect();
        let names = full_names(query, config, resolver.options().ndots);
        let ask_all = async {
            for name in names {
                let answers = types
                    .iter()
                    .map(|kind| ask(resolver, &name, *kind, &servers));
                let tried = Tried {
                    name: without_dot(&name),
                    answers: join_all(answers).await,
                };
                // Stop at the first name that has records. Also stop if the servers did not answer,
                // because they would not answer for the next name either.
                let is_silent = matches!(tried.failure(), Some(ResolveError::Silent { .. }));
                let is_last = tried.has_records() || is_silent;
                search.0.push(tried);
                if is_last {
                    break;
                }
            }
        };
        let in_time = timeout(LIMIT, ask_all).await.is_ok();
        if in_time {
            Ok(search)
        } else {
            let name = without_dot(query);
            Err(ResolveError::Silent { name, servers })
        }
    }
}

async fn ask(
    resolver: &TokioResolver,
    name: &Name,
    kind: RecordType,
    servers: &[IpAddr],
) -> Result<Vec<RData>, ResolveError> {
    match resolver.lookup(name.clone(), kind).await {
        Ok(lookup) => {
            let records = lookup.answers().iter().map(|record| record.data.clone());
            // Keep only records of the requested type. The answer may have nothing but a CNAME, if
            // the name is an alias of one that has no such records.
            Ok(records.filter(|data| data.record_type() == kind).collect())
        }
        Err(error) => failure(error, name, servers),
    }
}

/// Says whether an error means that there are no records.
fn failure(error: NetError, name: &Name, servers: &[IpAddr]) -> Result<Vec<RData>, ResolveError> {
    let (name, servers) = (without_dot(name), servers.to_vec());
    Err(match error {
        NetError::Dns(DnsError::NoRecordsFound(none))
            if matches!(
                none.response_code,
                ResponseCode::NXDomain | ResponseCode::NoError
            ) =>
        {
            return Ok(Vec::new());
        }
        NetError::Dns(DnsError::ResponseCode(code)) => ResolveError::Refused {
            name,
            servers,
            code: code.to_str().to_owned(),
        },
        NetError::Timeout | NetError::NoConnections | NetError::ConnectionClosed => {
            ResolveError::Silent { name, servers }
        }
        error => ResolveError::Other {
            name,
            servers,
            error: error.to_string(),
        },
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn the_answer_of_the_system_has_the_form_of_a_name_servers() {
        let found = by_system("::1").await.unwrap();
        let addresses: Vec<Vec<IpAddr>> = found.addresses().flatten().map(Vec::from_iter).collect();
        assert_eq!(format!("{addresses:?}"), "[[], [::1]]");
    }
}
