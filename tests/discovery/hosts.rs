//! SRV records and lists of hosts: nodes with full names, as in a StatefulSet of Kubernetes.

use std::collections::BTreeSet;
use std::thread::sleep;
use std::time::Duration;

use interop::{BeamNode, BeamOptions, Bridge, Missing, Namespace, Otp};

use super::ground::{EPMD_PORT, Guest, LIMIT, NameServer, connections};

const COOKIE: &str = "discovered_by_hosts";
/// A node is dialled after it has been there for three seconds. The sources are asked every second.
const FOLLOWS: Duration = Duration::from_secs(1 + 4 + 3);

/// Nodes run on the first four, guests on the next two, the name server on the last.
const HOSTS: [&str; 7] = ["a", "b", "c", "d", "e", "f", "g"];

/// A name server that lists the nodes on these hosts.
fn name_server(
    host: &Namespace,
    hosts: &[Namespace],
    nodes: &[usize],
) -> Result<NameServer, Missing> {
    let records = HOSTS.iter().zip(hosts);
    let records =
        records.map(|(name, host)| format!("--host-record={name}.internal,{}", host.address()));
    let listed = nodes.iter();
    let listed = listed.map(|at| format!("--srv-host=app.internal,{}.internal,1", HOSTS[*at]));
    let args: Vec<String> = records.chain(listed).collect();
    NameServer::start(host, &args)
}

fn names(nodes: &[usize]) -> BTreeSet<String> {
    nodes.iter().map(|at| name(*at)).collect()
}

fn name(at: usize) -> String {
    format!("app@{}.internal", HOSTS[at])
}

#[test]
#[ignore = "system"]
fn among_nodes_with_full_names() {
    let ground = || {
        let otp = Otp::host()?;
        let (bridge, hosts) = Bridge::new(&HOSTS)?;
        for host in &hosts {
            host.set_name_server(hosts[6].address(), "internal");
        }
        let server = name_server(&hosts[6], &hosts, &[0, 1, 2])?;
        Ok::<_, Missing>((otp, bridge, hosts, server))
    };
    let (otp, _bridge, hosts, server) = match ground() {
        Ok(ground) => ground,
        Err(missing) => return missing.skip(),
    };
    let beam = |at: usize| BeamOptions::new(&otp, &name(at), COOKIE, EPMD_PORT).on(&hosts[at]);
    let mut nodes = BeamNode::start_all(vec![beam(0), beam(1), beam(2)]).unwrap();
    for node in &mut nodes {
        interop::used("our stand-in for dns_cluster");
        let started = node.value("Fixture.DNS.start({:srv, \"app.internal\"}) |> elem(0)");
        assert_eq!(started, ":ok");
    }
    let guest = |at: usize, discover: &str| {
        let own = format!("zz_maint_{}@{}.internal", HOSTS[at], HOSTS[at]);
        let args = ["--no-gossip", "--name", &own, "--discover", discover];
        Guest::start(&hosts[at], &args, &[("RELEASE_COOKIE", COOKIE)])
    };
    let by_srv = guest(4, "srv=app,every=1s");
    let list = "hosts=a.internal,b.internal,c.internal,d.internal,every=1s";
    let by_hosts = guest(5, list);
    for guest in [&by_srv, &by_hosts] {
        let joined = guest.wait(&names(&[0, 1, 2]), LIMIT);
        eprintln!("all connected after {joined:?}");
    }
    for node in &mut nodes {
        node.wait_until("length(Node.list())", "4", LIMIT);
    }

    // One more.
    let _added = BeamNode::start(beam(3)).unwrap();
    drop(server);
    let server = name_server(&hosts[6], &hosts, &[0, 1, 2, 3]).unwrap();
    for guest in [&by_srv, &by_hosts] {
        guest.wait(&names(&[0, 1, 2, 3]), FOLLOWS);
    }

    // One leaves. The list of hosts still names its host, whose EPMD is asked.
    drop(server);
    let _server = name_server(&hosts[6], &hosts, &[0, 2, 3]).unwrap();
    nodes.remove(1).stop();
    for guest in [&by_srv, &by_hosts] {
        guest.wait(&names(&[0, 2, 3]), FOLLOWS);
    }
    drop(by_hosts);
    sleep(Duration::from_secs(5));
    let (_, before) = connections(&hosts[1]);
    sleep(Duration::from_secs(8));
    let (_, after) = connections(&hosts[1]);
    assert_eq!(before, after, "a node that has left was dialled");
    assert_eq!(by_srv.nodes(), names(&[0, 2, 3]));
}
