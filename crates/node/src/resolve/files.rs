//! Parses `/etc/hosts` and `/etc/nsswitch.conf`.

use std::net::IpAddr;
use std::str::SplitWhitespace;

/// Returns the entries of a hosts file: each address with its names.
pub fn entries(hosts: &str) -> impl Iterator<Item = (IpAddr, SplitWhitespace<'_>)> {
    without_comments(hosts).filter_map(|line| {
        let mut words = line.split_whitespace();
        Some((words.next()?.parse().ok()?, words))
    })
}

/// Returns the addresses of `host` in a hosts file, in the order of the file.
pub fn addresses(hosts: &str, host: &str) -> Vec<IpAddr> {
    let mut found = Vec::new();
    for (address, mut names) in entries(hosts) {
        if names.any(|name| name.eq_ignore_ascii_case(host)) && !found.contains(&address) {
            found.push(address);
        }
    }
    found
}

fn without_comments(text: &str) -> impl Iterator<Item = &str> {
    text.lines().filter_map(|line| line.split('#').next())
}

/// The NSS modules in the `hosts:` line of `nsswitch.conf`.
#[derive(Debug)]
pub struct Sources<'a>(Vec<&'a str>);

impl Sources<'_> {
    /// Reads the last such line, as glibc does. Actions such as `[NOTFOUND=return]` are ignored.
    pub fn parse(nsswitch: &str) -> Sources<'_> {
        let lines = without_comments(nsswitch).filter_map(|line| {
            let rest = line.trim_start().strip_prefix("hosts")?;
            Some(rest.trim_start_matches([' ', '\t', ':']))
        });
        let parts = lines.last().unwrap_or_default().split('[');
        let outside = parts.filter_map(|part| part.rsplit(']').next());
        Sources(outside.flat_map(str::split_whitespace).collect())
    }

    /// Returns whether a module resolves the name of this host without an entry for it.
    pub fn knows_own_name(&self) -> bool {
        self.0.iter().any(|module| has_own_name(module))
    }

    /// Returns whether such a module is asked before the name servers.
    pub fn knows_own_name_before_dns(&self) -> bool {
        let mut before = self.0.iter().take_while(|module| **module != "dns");
        before.any(|module| has_own_name(module))
    }

    /// Returns whether glibc needs no module but its own.
    pub fn are_part_of_glibc(&self) -> bool {
        let mut modules = self.0.iter();
        modules.all(|module| matches!(*module, "files" | "dns"))
    }
}

fn has_own_name(module: &str) -> bool {
    matches!(module, "myhostname" | "resolve")
}
