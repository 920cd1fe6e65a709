//! The DNS client: for discovery by DNS, and for programs that must not call `getaddrinfo`.

mod error;
mod resolver;
mod search;

use hickory_resolver::proto::rr::RecordType;

pub(crate) use error::ResolveError;
pub(crate) use resolver::Resolver;
pub(super) use resolver::host_addresses;
pub(crate) use search::{Search, Tried};
#[cfg(test)]
pub(crate) use search::{full_names, without_dot};

/// The types of the records with the addresses of a host.
pub(crate) const ADDRESSES: [RecordType; 2] = [RecordType::A, RecordType::AAAA];
