//! What a DNS name leads to, and which nodes are there.

use std::collections::BTreeSet;
use std::fmt;
use std::net::IpAddr;

use futures_util::StreamExt as _;
use futures_util::stream;
use serde::Serialize;

use crate::NodeName;
use crate::runtime::DialError;
use beamlink_node::discovery::{Access, Dns, is_here, is_tool};

/// The most addresses that are looked at.
const MOST: usize = 64;
/// How many of them at the same time.
const AT_ONCE: usize = 16;

/// What a DNS name leads to.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub(crate) struct DnsAnswers {
    /// The name as it was given.
    pub(crate) query: String,
    /// What stands before the `@` of each node, if that was given.
    pub(crate) basename: Option<String>,
    /// The names of the search list that were asked for. The last one may have led to `hosts`.
    pub(crate) tried: Vec<String>,
    /// Why there is no answer.
    pub(crate) problem: Option<String>,
    /// How many addresses there are. Only the first 64 are among `hosts`.
    pub(crate) addresses: usize,
    /// The addresses, and what is there.
    pub(crate) hosts: Vec<DnsHost>,
}

/// An address behind a DNS name.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub(crate) struct DnsHost {
    pub(crate) address: IpAddr,
    /// Whether it is an address of this host.
    pub(crate) is_here: bool,
    /// The names that its EPMD knows.
    pub(crate) names: Vec<String>,
    /// Why its EPMD did not answer.
    pub(crate) problem: Option<String>,
    /// What one of its nodes calls itself, if it was reached.
    pub(crate) full_name: Option<String>,
    /// Whether the port that EPMD returns for that node refuses connections at this address.
    pub(crate) is_closed: bool,
}

impl DnsAnswers {
    /// Resolves the name, asks each address for its nodes, and one of these for its full name.
    pub(crate) async fn ask(dns: &Dns, access: &Access) -> DnsAnswers {
        let mut answers = DnsAnswers {
            query: dns.query().to_owned(),
            basename: dns.expected_basename().map(str::to_owned),
            ..DnsAnswers::default()
        };
        let mut found = BTreeSet::new();
        match dns.look().await {
            Err(error) => answers.problem = Some(error),
            Ok(tried) => {
                for (name, addresses) in tried {
                    answers.tried.push(name);
                    match addresses {
                        Ok(addresses) => found = addresses,
                        Err(error) => _ = answers.problem.get_or_insert(error),
                    }
                }
            }
        }
        if !found.is_empty() {
            answers.problem = None;
        }
        answers.addresses = found.len();
        let basename = answers.basename.as_deref();
        let hosts = stream::iter(found.into_iter().take(MOST));
        let hosts = hosts
            .map(|address| DnsHost::ask(address, basename, access))
            .buffered(AT_ONCE);
        answers.hosts = hosts.collect().await;
        answers
    }
}

impl DnsHost {
    /// Returns the names without remote shells and guests.
    pub(crate) fn members(&self) -> impl Iterator<Item = &String> {
        self.names.iter().filter(|name| !is_tool(name))
    }

    async fn ask(address: IpAddr, basename: Option<&str>, access: &Access) -> DnsHost {
        let mut host = DnsHost {
            address,
            is_here: is_here(address),
            names: Vec::new(),
            problem: None,
            full_name: None,
            is_closed: false,
        };
        match access.names_at(&address.to_string()).await {
            Ok((_, names)) => host.names = names,
            Err(error) => host.problem = Some(error),
        }
        let expected = host.names.iter().find(|name| basename == Some(name));
        let name = expected.or_else(|| host.members().next());
        let node = name.and_then(|name| NodeName::new(&format!("{name}@{address}")).ok());
        if let Some(node) = node {
            match access.ask_name(&node).await {
                Ok((name, _)) => host.full_name = Some(name.to_string()),
                Err(DialError::Connect { silent, .. }) => host.is_closed = !silent,
                Err(_) => {}
            }
        }
        host
    }
}

impl fmt::Display for DnsAnswers {
    /// Writes a line for the name, and one for each address.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: ", self.query)?;
        match (&self.problem, self.tried.as_slice()) {
            (Some(problem), _) => write!(f, "{problem}")?,
            (None, [.., last]) if self.addresses > 0 => {
                let word = if self.addresses == 1 {
                    "address"
                } else {
                    "addresses"
                };
                write!(f, "{} {word} at {last}", self.addresses)?;
            }
            (None, tried) => write!(f, "no address at {}", tried.join(", "))?,
        }
        for host in &self.hosts {
            write!(f, "\n  {}: ", host.address)?;
            match (&host.problem, host.names.as_slice()) {
                (Some(problem), _) => write!(f, "{problem}")?,
                (None, []) => write!(f, "its EPMD lists no nodes")?,
                (None, names) => write!(f, "{}", names.join(", "))?,
            }
            if host.is_here {
                write!(f, " (this host)")?;
            }
        }
        Ok(())
    }
}
