//! What name servers have answered for the names of a search list.

use std::collections::BTreeSet;
use std::net::IpAddr;

use hickory_resolver::config::ResolverConfig;
use hickory_resolver::proto::rr::{Name, RData};

use super::error::ResolveError;

/// The longest search list that is used. Kubernetes allows as many.
const LONGEST: usize = 32;

/// All names that were asked for, the last of which may have records.
#[derive(Debug, Clone, Default)]
pub(crate) struct Search(pub(crate) Vec<Tried>);

/// One name, and the answer for each type of record.
#[derive(Debug, Clone)]
pub(crate) struct Tried {
    /// The full name, without the last dot.
    pub(crate) name: String,
    pub(crate) answers: Vec<Result<Vec<RData>, ResolveError>>,
}

impl Search {
    /// Returns the first name with records. `None`: the servers said that there are none. Fails if a server did not answer for
    /// a name, and no other one has records.
    pub(crate) fn found(&self) -> Result<Option<&Tried>, ResolveError> {
        if let Some(found) = self.0.iter().find(|tried| tried.has_records()) {
            return Ok(Some(found));
        }
        match self.0.iter().find_map(Tried::failure) {
            Some(error) => Err(error.clone()),
            None => Ok(None),
        }
    }
}

impl Tried {
    pub(crate) fn has_records(&self) -> bool {
        let mut answers = self.answers.iter().flatten();
        answers.any(|records| !records.is_empty())
    }

    pub(crate) fn failure(&self) -> Option<&ResolveError> {
        self.answers.iter().find_map(|answer| answer.as_ref().err())
    }

    /// The addresses in each answer; `None` for a failure. Those that no host can have are left out: some servers return them
    /// to say that a name is blocked.
    pub(crate) fn addresses(&self) -> impl Iterator<Item = Option<BTreeSet<IpAddr>>> {
        let address = |record: &RData| match record {
            RData::A(address) => Some(IpAddr::V4(address.0)),
            RData::AAAA(address) => Some(IpAddr::V6(address.0)),
            _ => None,
        };
        self.answers.iter().map(move |answer| {
            let addresses = answer.as_ref().ok()?.iter().filter_map(address);
            Some(addresses.filter(|address| is_of_a_host(*address)).collect())
        })
    }

    /// The hosts to which SRV records point.
    pub(crate) fn targets(&self) -> BTreeSet<String> {
        let records = self.answers.iter().flatten().flatten();
        let targets = records.filter_map(|record| match record {
            RData::SRV(record) => Some(without_dot(&record.target)),
            _ => None,
        });
        // Leave out the target `.`, which is empty here. It means that the service is not available
        // (RFC 2782).
        targets.filter(|target| !target.is_empty()).collect()
    }
}

fn is_of_a_host(address: IpAddr) -> bool {
    let is_broadcast = matches!(address, IpAddr::V4(address) if address.is_broadcast());
    !(address.is_unspecified() || address.is_multicast() || is_broadcast)
}

pub(crate) fn without_dot(name: &Name) -> String {
    let mut name = name.to_utf8();
    if name.ends_with('.') {
        name.pop();
    }
    name
}

/// Returns the full names to ask for, in their order, as the resolver of the C library does: a name with fewer than `ndots` dots
/// is first completed by the search list.
pub(crate) fn full_names(query: &Name, config: &ResolverConfig, ndots: usize) -> Vec<Name> {
    let mut raw = query.clone();
    raw.set_fqdn(true);
    if query.is_fqdn() {
        return vec![raw];
    }
    // If `resolv.conf` has no search list, use the domain instead, which comes from the name of
    // this host.
    let search = match config.search() {
        [] => config.domain().into_iter().collect::<Vec<_>>(),
        search => search.iter().take(LONGEST).collect(),
    };
    let completed = search
        .into_iter()
        .filter(|domain| !domain.is_root())
        .filter_map(|domain| query.clone().append_domain(domain).ok());
    let mut names: Vec<Name> = completed.collect();
    let dots = usize::from(query.num_labels()).saturating_sub(1);
    let place = if dots >= ndots { 0 } else { names.len() };
    names.insert(place, raw);
    names
}
