//! DNS: nodes that poll a name as `dns_cluster` does, and beamlink among them.

use std::collections::BTreeSet;
use std::thread::sleep;
use std::time::Duration;

use interop::{BeamNode, BeamOptions, Bridge, Missing, Namespace, Otp};

use super::ground::{EPMD_PORT, Guest, LIMIT, NameServer, connections};
use crate::harness::{COOKIE, Network, extends};

/// One polling period, and the time for which a node must be listed before it is dialled.
const FOLLOWS: Duration = Duration::from_secs(5 + 3);
/// For what the machine needs besides.
const SLACK: Duration = Duration::from_secs(3);

fn ipv6(host: &Namespace) -> String {
    let (_, last) = host.address().rsplit_once('.').unwrap();
    format!("fd00:20::{:x}", last.parse::<u8>().unwrap())
}

/// Hosts that share a name server.
struct Zone {
    server: NameServer,
    network: Network,
}
extends!(Zone, network: Network);

const HOSTS: [&str; 8] = ["a", "b", "c", "d", "six", "named", "asking", "guest6"];

impl Zone {
    fn new() -> Result<Zone, Missing> {
        let network = Network::on(Otp::host()?, Bridge::ipv6(&HOSTS)?);
        for host in &network.hosts {
            host.set_name_server(network.address(4), "guests");
        }
        let server = NameServer::start(&network.hosts[4], &[])?;
        Ok(Zone { server, network })
    }

    fn guest(&self, at: usize, args: &[&str], env: &[(&str, &str)]) -> Guest {
        let env = [&[("RELEASE_COOKIE", COOKIE)], env].concat();
        Guest::start(&self.hosts[at], args, &env)
    }

    fn beam(&self, at: usize) -> BeamOptions<'_> {
        self.named(&format!("app@{}", self.address(at)), at)
    }

    /// Lists the applications on these hosts, and for the guests these addresses, too.
    fn list(&self, apps: &[usize], also: impl IntoIterator<Item = String>) {
        let mut records = vec![(ipv6(&self.hosts[4]), "six.internal")];
        for at in apps {
            let address = self.hosts[*at].address();
            records.push((address.to_owned(), "app.internal"));
            records.push((address.to_owned(), "app.guests"));
        }
        records.extend(also.into_iter().map(|address| (address, "app.guests")));
        self.server.set(&records);
    }

    fn names(&self, apps: &[usize]) -> BTreeSet<String> {
        let name = |at: &usize| format!("app@{}", self.hosts[*at].address());
        apps.iter().map(name).collect()
    }
}

#[test]
#[ignore = "system"]
fn among_nodes_that_poll_dns() {
    let ground = match Zone::new() {
        Ok(ground) => ground,
        Err(missing) => return missing.skip(),
    };
    // The first guest is behind the name itself.
    let own = || [ground.hosts[5].address().to_owned()];
    ground.list(&[0, 1, 2], own());
    let six = format!("six@{}", ipv6(&ground.hosts[4]));
    let six = BeamOptions::new(&ground.otp, &six, COOKIE, EPMD_PORT)
        .on(&ground.hosts[4])
        .erl("-proto_dist inet6_tcp");
    let started = vec![ground.beam(0), ground.beam(1), ground.beam(2), six];
    let mut nodes = BeamNode::start_all(started).unwrap();
    let six = nodes.pop().unwrap();
    interop::used("our stand-in for dns_cluster");
    let poll = "Fixture.DNS.start(\"app.internal\") |> elem(0)";
    for node in &mut nodes {
        assert_eq!(node.value(poll), ":ok");
    }
    let named = ground.guest(
        5,
        &["--no-gossip", "--discover", "dns=app,basename=app"],
        &[],
    );
    // As in the container of the application: no flag is needed.
    let asking = ground.guest(6, &[], &[("DNS_CLUSTER_QUERY", "app.guests.")]);
    let guest6 = ground.guest(7, &["--no-gossip", "--discover", "dns=six.internal"], &[]);
    let guests = [&named, &asking];
    for guest in guests {
        let joined = guest.wait(&ground.names(&[0, 1, 2]), LIMIT);
        eprintln!("all connected after {joined:?}");
    }
    for node in &mut nodes {
        node.wait_until("length(Node.list())", "4", LIMIT);
    }
    guest6.wait(&[six.name().to_owned()].into(), LIMIT);
    let name = format!("zz_maint_beamlink@{}", ipv6(&ground.hosts[7]));
    guest6.0.wait_event(LIMIT, |event| {
        event["event"] == "ready" && event["node"] == *name
    });

    // One more.
    let mut added = BeamNode::start(ground.beam(3)).unwrap();
    ground.list(&[0, 1, 2, 3], own());
    for guest in guests {
        let followed = guest.wait(&ground.names(&[0, 1, 2, 3]), FOLLOWS + SLACK);
        eprintln!("a new node is connected after {followed:?}");
    }
    added.wait_until("length(Node.list())", "5", LIMIT);

    // One leaves.
    for node in &mut nodes {
        assert_eq!(node.log(), "[]", "{}", node.name());
    }
    ground.list(&[0, 2, 3], own());
    nodes.remove(1).stop();
    for guest in guests {
        guest.wait(&ground.names(&[0, 2, 3]), SLACK);
    }
    sleep(Duration::from_secs(5));
    let (_, left) = connections(&ground.hosts[1]);

    // Slow answers.
    ground.server.signal("STOP");
    sleep(Duration::from_secs(5));
    ground.server.signal("CONT");

    // Wrong answers.
    let before = guests_opened(&ground);
    let wrong = (0..500).map(|at| format!("172.20.{}.{}", 1 + at / 250, 1 + at % 250));
    ground.list(&[0, 3], wrong);
    sleep(Duration::from_secs(9));
    let after = guests_opened(&ground);
    for (before, after) in before.into_iter().zip(after) {
        let opened = after - before;
        assert!(opened < 100, "{opened} connections opened in 9 s");
    }

    // No answers.
    ground.server.signal("KILL");
    sleep(Duration::from_secs(6));
    for guest in guests {
        guest.wait(&ground.names(&[0, 2, 3]), SLACK);
    }
    assert_eq!(
        connections(&ground.hosts[1]).1,
        left,
        "a node that has left was dialled"
    );
    for node in nodes.iter_mut().chain([&mut added]) {
        // With OTP 25, nodes may warn of a partition while one of them stops.
        let log = "Enum.reject(Fixture.Log.entries(), &(&1 =~ \"overlapping partitions\"))";
        assert_eq!(node.value(log), "[]", "{}", node.name());
    }
}

/// How many connections each guest has opened.
fn guests_opened(ground: &Zone) -> [u64; 2] {
    [5, 6].map(|at| connections(&ground.hosts[at]).0)
}
