use super::*;

const HOSTS: &str = "# 10.0.0.9 db\n10.0.0.1\tdb.example DB # cache\r\nnonsense db\n\
                     fd00::1 db\n10.0.0.1 db\n10.0.0.2 app.localhost\n";

/// Resolves `host` on a host called `Own`. `dns` is the answer of the name servers.
async fn resolved(host: &str, modules: &str, dns: Result<&[&str], &str>) -> String {
    let nsswitch = format!("hosts: {modules}");
    let dns = async || match dns {
        Ok(found) => Ok(found.iter().map(|ip| ip.parse().unwrap()).collect()),
        Err(error) => Err(io::Error::other(error.to_owned())),
    };
    match in_order(host, HOSTS, "Own", &Sources::parse(&nsswitch), dns).await {
        Ok(found) => format!("{found:?}"),
        Err(error) => error.to_string(),
    }
}

#[tokio::test]
async fn the_hosts_file_comes_before_dns() {
    let resolved = |host, dns| resolved(host, "files dns", dns);
    let known = Ok(&["10.9.9.9"][..]);
    assert_eq!(resolved("db", known).await, "[10.0.0.1, fd00::1]");
    assert_eq!(resolved("cache", known).await, "[10.9.9.9]");
    assert_eq!(resolved("app.localhost", known).await, "[10.0.0.2]");
    for host in ["localhost", "LocalHost.", "x.localhost"] {
        assert_eq!(resolved(host, known).await, "[127.0.0.1, ::1]");
    }
    assert_eq!(resolved("notlocalhost", Err("silent")).await, "silent");
    let unknown = resolved("cache", Ok(&[])).await;
    assert!(unknown.ends_with("Name or service not known"), "{unknown}");
}

#[tokio::test]
async fn the_own_name_resolves_where_it_does_for_other_programs() {
    let (own, known) = (format!("{:?}", own_addresses()), Ok(&["10.9.9.9"][..]));
    for first in ["files myhostname dns", "resolve [!UNAVAIL=return] dns"] {
        assert_eq!(resolved("own", first, known).await, own);
        assert_eq!(resolved("other", first, known).await, "[10.9.9.9]");
    }
    let last = "files dns myhostname";
    assert_eq!(resolved("own", last, known).await, "[10.9.9.9]");
    assert_eq!(resolved("own", last, Ok(&[])).await, own);
    assert_eq!(resolved("own", last, Err("silent")).await, own);
    assert_eq!(resolved("own", "files dns", Err("silent")).await, "silent");
}

#[test]
fn modules_that_glibc_would_load_are_noticed() {
    let is_safe = |nsswitch| Sources::parse(nsswitch).are_part_of_glibc();
    assert!(is_safe(""));
    assert!(is_safe("passwd: systemd\nhosts: files dns # myhostname"));
    assert!(is_safe(
        "hosts:dns [ !UNAVAIL=return NOTFOUND=return ]files"
    ));
    assert!(!is_safe("hosts: files mdns4_minimal[NOTFOUND=return] dns"));
    assert!(!is_safe("hosts: files\n hosts : mymachines files dns"));
}

/// The test program is linked dynamically, so it can ask glibc.
#[cfg(all(target_os = "linux", target_env = "gnu"))]
#[tokio::test]
async fn numeric_hosts_mean_what_they_mean_to_glibc() {
    let numeric = "127.1 10.1.258 0 2130706433 0x7f.0X1 010.0.0.01 fe80::1%lo fe80::1%7";
    for host in numeric.split(' ') {
        let ours = without_nss(host, 80).await.unwrap();
        assert_eq!(ours, by_system(host, 80).await.unwrap(), "{host}");
    }
    let names = "1.2.3.4.5 256.1 1.2.65536 1..2 1. 08 +1 0x 4294967296 db%lo fe80::1%none ";
    for host in names.split(' ') {
        assert_eq!(literal::parse(host, 80, interface_index), None, "{host}");
    }
}

#[test]
fn the_memory_map_tells_how_a_program_is_linked() {
    let program = "00400000-00401000 r--p 00000000 fe:01 17 /home/a.solo/beamlink\n\
                   7ffd1000-7ffd3000 r-xp 00000000 00:00 0 [vdso]\n";
    assert!(!has_shared_library(program));
    let libc = "7f00-7f10 r--p 00000000 fe:01 18 /usr/lib/libc.so.6 (deleted)\n";
    assert!(has_shared_library(&format!("{program}{libc}")));
    assert_eq!(*IS_STATIC_GLIBC, cfg!(target_feature = "crt-static"));
}
