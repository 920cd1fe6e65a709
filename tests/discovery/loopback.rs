//! Each strategy finds a BEAM on loopback, without root. The other files test them in depth.

use std::net::{Ipv4Addr, TcpListener};
use std::time::Duration;

use beamlink::GossipSecret;
use beamlink::discovery::{Dns, Hosts, Kubernetes, Reckon};
use beamlink::node::NodeBuilder;
use interop::{ApiServer, BeamNode, Otp, SERVICE_LABEL};

use crate::harness::{COOKIE, Loopback, SECRET, on_ground};

const LIMIT: Duration = Duration::from_secs(60);

/// Starts a BEAM and a node that `discover` configures, and waits until the BEAM lists the node.
/// The BEAM evaluates `announce` before each check.
fn finds(announce: &str, discover: impl FnOnce(NodeBuilder) -> NodeBuilder) {
    let host = Otp::chosen().and_then(|otp| Loopback::new(&otp, COOKIE, LIMIT));
    on_ground(host, |host| {
        let mut beam = BeamNode::start(host.beam_options("app@127.0.0.1")).unwrap();
        let builder = host.builder("zz_maint_rust@127.0.0.1");
        let node = host.run(discover(builder).start()).unwrap();
        let listed = format!("{announce}; Node.list()");
        beam.wait_until(&listed, "[:\"zz_maint_rust@127.0.0.1\"]", LIMIT);
        assert_eq!(beam.log(), "[]");
        host.run(node.stop());
    });
}

/// The resolver answers for `localhost.` itself, and asks no name server.
#[test]
fn dns_finds_a_node() {
    finds(":ok", |node| node.discover(Dns::new("localhost.")));
}

/// As for libcluster's `LocalEpmd`. The node has another host in its name.
#[test]
fn a_list_of_hosts_finds_a_node_under_the_name_that_it_says() {
    finds(":ok", |node| node.discover(Hosts::new(["localhost"])));
}

#[test]
fn the_kubernetes_api_finds_a_node() {
    let directory = tempfile::tempdir().unwrap();
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let port = listener.local_addr().unwrap().port();
    let server = ApiServer::start(listener, "127.0.0.1", directory.path());
    on_ground(server, |server| {
        server.change(|cluster| cluster.pods.push(("127.0.0.1".to_owned(), true)));
        let strategy = Kubernetes::new(SERVICE_LABEL)
            .service_account(server.account("guest", "token", &["endpointslices"]))
            .server("127.0.0.1", port);
        finds(":ok", |node| node.discover(strategy));
    });
}

#[test]
fn the_gossip_of_reckon_db_finds_a_node() {
    let port = interop::udp();
    let announce = format!(
        "{{:ok, socket}} = :gen_udp.open(0, multicast_if: {{127, 0, 0, 1}}); \
         datagram = Fixture.Reckon.datagram(node(), {SECRET:?}); \
         :gen_udp.send(socket, {{239, 255, 0, 1}}, {port}, datagram); \
         :gen_udp.close(socket)"
    );
    let strategy = Reckon::new(GossipSecret::new(SECRET))
        .port(port)
        .multicast_if(Ipv4Addr::LOCALHOST);
    finds(&announce, |node| node.discover(strategy));
}
