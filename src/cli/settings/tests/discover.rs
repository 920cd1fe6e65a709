//! `--discover`, the variables that mean the same, and the name that fits.

use super::*;

fn ways(settings: &Settings) -> Vec<String> {
    settings.discover.iter().map(ToString::to_string).collect()
}

#[test]
fn the_variable_of_dns_cluster_is_enough() {
    let machine = with_cookie().env("DNS_CLUSTER_QUERY", "app.internal,b.internal");
    let settings = machine.join("").unwrap();
    assert_eq!(ways(&settings), ["dns=app.internal", "dns=b.internal"]);
    assert_eq!(settings.name.as_str(), "zz_maint_beamlink@10.0.0.9");
    assert!(settings.own_hosts.is_some() && settings.gossip.is_some());

    let settings = machine.join("--discover srv=app.local,basename=app --discover gossip");
    let settings = settings.unwrap();
    assert_eq!(ways(&settings), ["srv=app.local,basename=app", "gossip"]);
    assert_eq!(
        settings.name.as_str(),
        "zz_maint_beamlink@node7.example.org"
    );
}

#[test]
fn a_list_in_a_variable_has_semicolons_between_its_ways() {
    let machine = with_cookie().env(
        "BEAMLINK_DISCOVER",
        "dns=a,every=1s; kubernetes=app=web,tier in (x, y);hosts=a,b",
    );
    assert_eq!(
        ways(&machine.join("").unwrap()),
        [
            "dns=a,every=1s",
            "kubernetes=app=web,tier in (x, y)",
            "hosts=a,b"
        ]
    );
    let machine = with_cookie().file("b.toml", "discover = [\"dns=a\", \"hosts\"]\n");
    let settings = machine.join("--config {b.toml}").unwrap();
    assert_eq!(ways(&settings), ["dns=a", "hosts"]);
}

#[test]
fn the_host_in_our_name_has_the_form_of_the_peers() {
    for (flags, expected) in [
        ("--peer app@10.0.0.7", "zz_maint_beamlink@10.0.0.9"),
        ("--peer app@a.lan", "zz_maint_beamlink@node7.example.org"),
        ("--peer app@a", "zz_maint_beamlink@node7"),
        (
            "--peer app@a.lan --discover dns=x",
            "zz_maint_beamlink@node7.example.org",
        ),
        (
            "--discover kubernetes=app=web",
            "zz_maint_beamlink@10.0.0.9",
        ),
        (
            "--discover kubernetes=app=web,mode=dns",
            "zz_maint_beamlink@node7.example.org",
        ),
        (
            "--discover kubernetes=run-mode=dns",
            "zz_maint_beamlink@10.0.0.9",
        ),
        (
            "--discover dns=x --long",
            "zz_maint_beamlink@node7.example.org",
        ),
        ("--discover dns=x --name me", "me@10.0.0.9"),
        ("--discover dns=x --name me@1.2.3.4", "me@1.2.3.4"),
        ("--discover hosts=a", "zz_maint_beamlink@node7"),
    ] {
        let settings = with_cookie().join(flags).unwrap();
        assert_eq!(settings.name.as_str(), expected, "{flags}");
    }
}

#[test]
fn without_epmd_the_nodes_are_called_as_the_release_here() {
    let machine = with_cookie()
        .env("RELEASE_NODE", "shop@10.0.0.9")
        .env("ERL_DIST_PORT", "6789");
    for flags in ["--discover dns=x", "--discover dns=x --name own"] {
        let way = format!("{:?}", machine.join(flags).unwrap().discover[0].way);
        assert!(way.contains("shop"), "{way}");
    }
}

#[test]
fn without_epmd_the_nodes_are_not_called_as_we_are() {
    let machine = || with_cookie().env("ERL_DIST_PORT", "6789");
    for settings in [
        machine().join("--discover dns=x --name own"),
        machine()
            .env("BEAMLINK_NAME", "own")
            .join("--discover dns=x"),
    ] {
        let way = format!("{:?}", settings.unwrap().discover[0].way);
        assert!(!way.contains("own"), "{way}");
    }
}

#[test]
fn reckondb_is_found_by_its_secret() {
    assert!(with_cookie().join("").unwrap().reckon.is_none());
    let error = error(with_cookie().join("--discover reckon"));
    assert!(error.contains("RECKON_DB_CLUSTER_SECRET"), "{error}");
    let machine = with_cookie()
        .env("RECKON_DB_CLUSTER_SECRET", "s3cret-of-reckon")
        .env("RECKON_DB_CLUSTER_PORT", "45999");
    let settings = machine.join("").unwrap();
    let reckon = format!("{:?}", settings.node.reckon.unwrap());
    assert!(
        reckon.contains("45999") && !reckon.contains("s3cret"),
        "{reckon}"
    );
}

#[test]
fn the_port_of_all_nodes_follows_the_flags_of_the_beam() {
    for flags in [
        "-erl_epmd_port 9000",
        "-kernel a b erl_epmd_node_listen_port 9000",
    ] {
        let machine = with_cookie().env("ERL_AFLAGS", flags);
        assert_eq!(machine.join("").unwrap().peer_port, Some(9000));
        assert_eq!(machine.join("--peer-port 1").unwrap().peer_port, Some(1));
    }
}
