//! I/O: finds the name of this host as OTP does (`inet_config.erl`).

use std::net::IpAddr;
use std::path::Path;

use crate::discovery::own_address;
use crate::resolve::files::entries;

/// Returns the id of the user that runs this process.
pub fn uid() -> u32 {
    rustix::process::geteuid().as_raw()
}

/// Returns the address of this host under which `peer` reaches it. If no peer is known yet: its first address that others can
/// reach, IPv4 before IPv6.
pub fn address(peer: Option<IpAddr>) -> Option<IpAddr> {
    if let Some(peer) = peer {
        return own_address(peer);
    }
    let interfaces = if_addrs::get_if_addrs().unwrap_or_default();
    let usable = interfaces.iter().filter(|interface| {
        !interface.is_loopback() && !interface.is_link_local() && interface.is_oper_up()
    });
    let addresses = usable.map(|interface| interface.ip());
    addresses.min_by_key(IpAddr::is_ipv6)
}

/// Returns the host part of a short name (`-sname`): the hostname up to its first dot.
pub fn short(hostname: &str) -> &str {
    hostname.split('.').next().unwrap_or(hostname)
}

/// Returns the host part of a long name (`-name`): the hostname if it has a dot; otherwise its long
/// name in `hosts`; otherwise the hostname with the domain in `resolv.conf`. `etc` is the directory
/// of these two files.
pub fn long(hostname: &str, etc: &Path) -> Option<String> {
    if hostname.contains('.') {
        return Some(hostname.to_owned());
    }
    let read = |file| std::fs::read_to_string(etc.join(file)).unwrap_or_default();
    let by_domain = || Some(format!("{hostname}.{}", domain(&read("resolv.conf"))?));
    canonical(hostname, &read("hosts")).or_else(by_domain)
}

fn domain(resolv_conf: &str) -> Option<&str> {
    let mut lines = resolv_conf.lines().map(str::split_whitespace);
    lines.find_map(|mut words| match words.next() {
        Some("domain" | "search") => words.next().filter(|domain| *domain != "."),
        _ => None,
    })
}

fn canonical(hostname: &str, hosts: &str) -> Option<String> {
    let mut lines = entries(hosts).map(|(_, names)| names);
    let found = lines.find_map(|mut names| {
        names.clone().find(|name| *name == hostname)?;
        // Skip names that begin with `localhost`, because some systems list the hostname as an
        // alias of `localhost.localdomain`.
        names.find(|name| name.contains('.') && !name.starts_with("localhost"))
    });
    found.map(str::to_owned)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn etc(resolv_conf: &str, hosts: &str) -> tempfile::TempDir {
        let etc = tempfile::tempdir().unwrap();
        std::fs::write(etc.path().join("resolv.conf"), resolv_conf).unwrap();
        std::fs::write(etc.path().join("hosts"), hosts).unwrap();
        etc
    }

    #[test]
    fn a_hostname_with_a_dot_is_the_long_name() {
        let etc = etc("search example.org\n", "");
        assert_eq!(long("node0.lan", etc.path()).as_deref(), Some("node0.lan"));
        assert_eq!(short("node0.lan"), "node0");
    }

    #[test]
    fn else_the_resolvers_domain_is_added() {
        let etc = etc(
            "nameserver 10.0.0.1\nsearch example.org other\n",
            "127.0.0.1 localhost.localdomain node0\n",
        );
        assert_eq!(
            long("node0", etc.path()).as_deref(),
            Some("node0.example.org")
        );
    }

    #[test]
    fn the_hosts_file_comes_before_the_domain() {
        let etc = etc(
            "search shop.svc.cluster.local\n",
            "127.0.0.1 localhost\n10.0.0.9 node0.hosts node0 # x.y\n",
        );
        assert_eq!(long("node0", etc.path()).as_deref(), Some("node0.hosts"));
        std::fs::remove_file(etc.path().join("resolv.conf")).unwrap();
        assert_eq!(long("node1", etc.path()), None);
    }
}
