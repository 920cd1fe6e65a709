//! Asks the name servers of the system.

use std::fs;
use std::net::IpAddr;
use std::time::Duration;

use futures_util::future::join_all;
use hickory_resolver::TokioResolver;
use hickory_resolver::config::{ResolveHosts, ResolverConfig};
use hickory_resolver::net::runtime::TokioRuntimeProvider;
use hickory_resolver::net::{DnsError, NetError};
use hickory_resolver::proto::op::ResponseCode;
use hickory_resolver::proto::rr::{Name, RData, RecordType};
use hickory_resolver::system_conf::read_system_conf;
use tokio::time::timeout;

use super::error::{CONFIG, ResolveError};
use super::search::{Search, Tried, full_names, without_dot};

/// How long the whole search list may take.
const LIMIT: Duration = Duration::from_secs(20);

/// A resolver that is made again when its configuration changes, as with each new lease of an address.
#[derive(Debug, Default)]
pub(crate) struct Resolver {
    read: Option<Ready>,
}

#[derive(Debug)]
struct Ready {
    /// The file from which it was made.
    text: Vec<u8>,
    config: ResolverConfig,
    resolver: TokioResolver,
}

impl Resolver {
    /// Asks for records of these types, for one name of the search list after the other, until one has any.
    pub(crate) async fn search(
        &mut self,
        query: &str,
        types: &[RecordType],
    ) -> Result<Search, ResolveError> {
        let query = Name::from_str_relaxed(query).map_err(|error| ResolveError::Name {
            query: query.to_owned(),
            error: error.to_string(),
        })?;
        let Ready {
            config, resolver, ..
        } = self.ready()?;
        // Each round asks again, whatever the lifetime of a record.
        resolver.clear_cache();
        let mut search = Search::default();
        let servers: Vec<IpAddr> = config
            .name_servers()
            .iter()
            .map(|server| server.ip)
            .collect();
        let names = full_names(&query, config, resolver.options().ndots);
        let ask_all = async {
            for name in names {
                let answers = types
                    .iter()
                    .map(|kind| ask(resolver, &name, *kind, &servers));
                let tried = Tried {
                    name: without_dot(&name),
                    answers: join_all(answers).await,
                };
                // The next name would not be answered either.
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
            let name = without_dot(&query);
            Err(ResolveError::Silent { name, servers })
        }
    }

    fn ready(&mut self) -> Result<&Ready, ResolveError> {
        let wrong = |error: &dyn std::error::Error| ResolveError::Config(error.to_string());
        let text = fs::read(CONFIG).map_err(|error| wrong(&error))?;
        // Made only if the file has changed, because each time it is parsed its mistakes are logged.
        let read = self.read.take().filter(|read| read.text == text);
        let read = match read {
            Some(read) => read,
            None => {
                let (config, options) = read_system_conf().map_err(|error| wrong(&error))?;
                let provider = TokioRuntimeProvider::default();
                let mut builder = TokioResolver::builder_with_config(config.clone(), provider);
                *builder.options_mut() = options;
                // BEAMs that poll do not read the file either.
                builder.options_mut().use_hosts_file = ResolveHosts::Never;
                Ready {
                    text,
                    config,
                    resolver: builder.build().map_err(|error| wrong(&error))?,
                }
            }
        };
        Ok(self.read.insert(read))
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
            // A name may be the alias of one that has no such records.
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
