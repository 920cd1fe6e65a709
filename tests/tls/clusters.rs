//! Each way in which clusters use TLS, with each release of OTP.

use std::collections::BTreeSet;
use std::time::Duration;

use beamlink::term::Term;
use beamlink::tls::{TlsOptions, TlsVersion, Verify};
use interop::{BeamNode, Missing, Otp};

use crate::tls::ground::{LIMIT, OWN, TlsHost, peer};

/// A way of using TLS: its name, more options for both roles of the BEAM, and ours.
struct Way {
    name: &'static str,
    server: &'static str,
    client: &'static str,
    own: fn(TlsOptions) -> TlsOptions,
}

const WAYS: &[Way] = &[
    Way {
        name: "without verification",
        server: "{verify, verify_none}",
        client: "{verify, verify_none}",
        own: |options| options.verify(Verify::None),
    },
    Way {
        name: "with the chain verified",
        server: "{verify, verify_peer}, {fail_if_no_peer_cert, true}",
        client: "{verify, verify_peer}, {server_name_indication, disable}",
        own: |options| options.verify(Verify::Chain),
    },
    Way {
        name: "with chain and host verified on both sides",
        server: "{verify, verify_peer}, {fail_if_no_peer_cert, true}",
        client: "{verify, verify_peer}",
        own: |options| options,
    },
    Way {
        name: "with TLS 1.2 only",
        server: "{verify, verify_peer}, {versions, ['tlsv1.2']}",
        client: "{verify, verify_peer}, {versions, ['tlsv1.2']}",
        own: |options| options.versions(&[TlsVersion::Tls12]),
    },
    Way {
        name: "with TLS 1.3 only",
        server: "{verify, verify_peer}, {versions, ['tlsv1.3']}",
        client: "{verify, verify_peer}, {versions, ['tlsv1.3']}",
        own: |options| options.versions(&[TlsVersion::Tls13]),
    },
];

/// Returns the pids of the supervisors of the BEAM's TLS connections, as its log writes them.
fn supervisors(beam: &mut BeamNode) -> BTreeSet<String> {
    let children = beam.value(":supervisor.which_children(:tls_dist_connection_sup)");
    let pids = children
        .split(", ")
        .filter_map(|word| word.strip_prefix("#PID"));
    pids.map(str::to_owned).collect()
}

/// Joins, is listed, calls, is called, links, and sends a large message, each in both directions.
fn takes_part(otp: &Otp, way: &Way) -> Result<(), Missing> {
    let ground = TlsHost::new(otp)?;
    let own = ground.certificates.host("localhost")?;
    let optfile = ground
        .certificates
        .optfile("app", &own, way.server, way.client)?;
    let mut beam = ground.beam("inet_tls", &optfile);
    let node = ground.node((way.own)(ground.options()).load().unwrap());
    node.export("Elixir.Metrics", "echo", |(term,): (Term,)| Ok(term));

    // We dial.
    ground.tokio.block_on(node.connect(&peer())).unwrap();
    beam.wait_until("Node.list()", &format!("[:{OWN}]"), LIMIT);
    let mebibytes = vec![7_u8; 3 << 20];
    let sum = node.apply(&peer(), "Elixir.Enum", "sum", (vec![1, 2, 3],));
    let sum: i64 = ground.tokio.block_on(sum.into_future()).unwrap();
    assert_eq!(sum, 6, "{}", way.name);
    let echoed = node.apply::<Term>(
        &peer(),
        "Elixir.Function",
        "identity",
        (Term::Binary(mebibytes.clone().into()),),
    );
    let echoed: Term = ground.tokio.block_on(echoed.into_future()).unwrap();
    assert!(echoed == Term::Binary(mebibytes.into()), "{}", way.name);
    let ask = format!(
        "text = :binary.copy(\"x\", 5000000); text == :erpc.call(:\"{OWN}\", Metrics, :echo, [text])"
    );
    assert_eq!(beam.value(&ask), "true", "{}", way.name);

    // It dials, after a link has broken.
    let old = supervisors(&mut beam);
    let linked = format!(
        "Process.flag(:trap_exit, true); pid = :erpc.call(:\"{OWN}\", :erlang, :whereis, [:rex]); \
         Process.link(pid); :erlang.disconnect_node(:\"{OWN}\"); \
         receive do {{:EXIT, ^pid, reason}} -> reason after 5000 -> :hang end"
    );
    assert_eq!(beam.value(&linked), ":noconnection", "{}", way.name);
    let mut events = node.events();
    let connected = beam.value(&format!("Node.connect(:\"{OWN}\")"));
    if connected != "true" {
        let events: Vec<_> =
            std::iter::from_fn(|| ground.within(Duration::from_secs(1), events.recv())).collect();
        panic!("{}: {connected}, {}, {events:?}", way.name, beam.log());
    }
    beam.wait_until("Node.list()", &format!("[:{OWN}]"), LIMIT);
    let new = &supervisors(&mut beam) - &old;
    assert!(!new.is_empty(), "{}", way.name);
    ground.tokio.block_on(node.stop());
    beam.wait_until("Node.list()", "[]", Duration::from_secs(5));
    // When a BEAM disconnects, its supervisor may find the sender of that connection gone already.
    // That report can come late, but it must not be about the connection that we have closed.
    let log = beam.log();
    let race = "tls_dyn_connection_sup}. Context: shutdown_error. Reason: noproc.";
    let is_race = log.contains(race) && !log.contains("\", \"");
    let is_old = !new.iter().any(|pid| log.contains(pid));
    assert!(log == "[]" || is_race && is_old, "{}: {log}", way.name);
    Ok(())
}

/// Every way is tried with one release, and every release with one way or more. `TLS_ALL=1` tries each with each.
#[test]
#[ignore = "system"]
fn beamlink_takes_part_however_tls_is_used() {
    let releases = Otp::each();
    let all = std::env::var_os("TLS_ALL").is_some();
    for (at, way) in WAYS.iter().enumerate() {
        for (number, otp) in releases.iter().enumerate() {
            if all || number == at % releases.len() {
                let tried = otp.clone().and_then(|otp| takes_part(&otp, way));
                if let Err(missing) = tried {
                    interop::skip(way.name, &missing);
                }
            }
        }
    }
}
