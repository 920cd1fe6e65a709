//! Two BEAMs judge generated combinations of address family, DNS record, name and EPMD. Where they
//! find each other, beamlink finds both under a name that they can dial, and the doctor finds no
//! fault. Where they do not, its first finding is the cause.

use std::thread::sleep;
use std::time::{Duration, Instant};

use interop::{BeamNode, Bridge, Missing, Otp};
use rand::rngs::StdRng;
use rand::seq::SliceRandom as _;

use super::ground::{Guest, LIMIT, NameServer};
use crate::harness::{COOKIE, Network, Report, pick, restart, with_seeds};

/// The last one runs beamlink and the name server.
const HOSTS: [&str; 3] = ["a", "b", "guest"];
const PORT: &str = "9100";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Records {
    A,
    Aaaa,
    Both,
    Srv,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Named {
    ByAddress,
    Long,
    Short,
}

/// What a BEAM cannot change while it runs.
#[derive(Debug, Clone, Copy)]
struct Boot {
    is_ipv6: bool,
    has_epmd: bool,
}

#[derive(Debug, Clone, Copy)]
struct Case {
    boot: Boot,
    records: Records,
    named: Named,
    gives_basename: bool,
}

#[test]
#[ignore = "system"]
fn a_sample_of_names() {
    with_seeds(&[Otp::chosen()], |otp, random| {
        differences(otp, random, 1, 3)
    });
}

#[test]
#[ignore = "long"]
fn many_names_on_each_release() {
    let releases = ["host", "trixie", "sid"].map(Otp::named);
    with_seeds(&releases, |otp, random| differences(otp, random, 4, 12));
}

fn ipv6(at: usize) -> String {
    format!("fd00:20::{}", at + 2)
}

/// Starts a name server that has both addresses of each host, and a name for each of [`Records`].
fn name_server(network: &Network) -> Result<NameServer, Missing> {
    let own = hostname::get().unwrap().into_string().unwrap();
    let own = own.split('.').next().unwrap();
    let mut records = Vec::new();
    for (at, host) in [HOSTS[0], HOSTS[1], own].into_iter().enumerate() {
        let (four, six) = (network.address(at), ipv6(at));
        records.push(format!("--host-record={host}.internal,{four},{six}"));
        if at < 2 {
            records.push(format!("--srv-host=srv.zone.internal,{host}.internal,1"));
            records.push(format!("--host-record=a.zone.internal,{four}"));
            records.push(format!("--host-record=aaaa.zone.internal,{six}"));
            records.push(format!("--host-record=both.zone.internal,{four},{six}"));
        }
        network.hosts[at].set_hosts("127.0.0.1 localhost\n");
        network.hosts[at].set_name_server(network.address(2), "internal");
    }
    NameServer::start(&network.hosts[2], &records)
}

/// Tries `cases` combinations for each of `boots` pairs of BEAMs.
fn differences(
    otp: &Otp,
    mut random: StdRng,
    boots: usize,
    cases: usize,
) -> Result<Vec<String>, Missing> {
    let mut all_boots = [(false, false), (false, true), (true, false), (true, true)];
    all_boots.shuffle(&mut random);
    let records = [Records::A, Records::Aaaa, Records::Both, Records::Srv];
    let names = [Named::ByAddress, Named::Long, Named::Short];
    let mut combinations = records
        .map(|records| names.map(|named| (records, named)))
        .concat();
    let mut found = Vec::new();
    for (is_ipv6, has_epmd) in all_boots.into_iter().take(boots) {
        let network = Network::on(otp.clone(), Bridge::ipv6(&HOSTS)?);
        let network = network.with_epmds(if has_epmd { 2 } else { 0 })?;
        let _server = name_server(&network)?;
        let options = |at: usize| {
            let protocol = if is_ipv6 { "inet6_tcp" } else { "inet_tcp" };
            let options = network.named(&format!("boot@{}", HOSTS[at]), at);
            let options = options.erl(&format!("-proto_dist {protocol} -start_epmd false"));
            if has_epmd {
                options
            } else {
                options.erl(&format!("-erl_epmd_port {PORT}"))
            }
        };
        let mut nodes = BeamNode::start_all(vec![options(0), options(1)])?;
        combinations.shuffle(&mut random);
        for (number, (records, named)) in combinations.iter().copied().take(cases).enumerate() {
            let case = Case {
                boot: Boot { is_ipv6, has_epmd },
                records,
                named,
                gives_basename: pick(&mut random, &[false, true]),
            };
            if let Err(difference) = case.compare(&network, &mut nodes, &format!("app{number}")) {
                found.push(format!("OTP {}: {case:?}: {difference}", otp.version()));
            }
        }
    }
    Ok(found)
}

impl Case {
    fn compare(
        &self,
        network: &Network,
        nodes: &mut [BeamNode],
        basename: &str,
    ) -> Result<(), String> {
        let names = [0, 1].map(|at| match (self.named, self.boot.is_ipv6) {
            (Named::ByAddress, false) => format!("{basename}@{}", network.address(at)),
            (Named::ByAddress, true) => format!("{basename}@{}", ipv6(at)),
            (Named::Long, _) => format!("{basename}@{}.internal", HOSTS[at]),
            (Named::Short, _) => format!("{basename}@{}", HOSTS[at]),
        });
        for (node, name) in nodes.iter_mut().zip(&names) {
            restart(node, name);
        }
        let query = format!("{:?}.zone.internal", self.records).to_lowercase();
        let judge = format!("Fixture.Distribution.discover({query:?})");
        let are_connected = nodes[0].value(&judge) == "true";
        eprintln!("{}: {are_connected}: {self:?}", network.otp.version());

        let kind = if self.records == Records::Srv {
            "srv"
        } else {
            "dns"
        };
        let mut discover = format!("--discover={kind}={query}");
        if self.gives_basename {
            discover.push_str(&format!(",basename={basename}"));
        }
        let mut flags = vec![&*discover];
        if !self.boot.has_epmd {
            flags.extend(["--peer-port", PORT]);
        }
        let sections = ["--only", "discovery", "--only", "nodes", "--only", "whole"];
        let mut doctor = network.command(2, &["doctor", "--listen", "0.1", "--cookie", COOKIE]);
        let report = Report::of(doctor.args(&flags).args(sections));
        if !are_connected {
            return report.blames(&[self.cause()]);
        }
        report.is_healthy()?;

        flags.extend(["--no-gossip", "--state-dir", "none", "--dist-port", PORT]);
        let guest = Guest::start(&network.hosts[2], &flags, &[("BEAMLINK_COOKIE", COOKIE)]);
        let begin = Instant::now();
        while guest.nodes() != names.clone().into() {
            if begin.elapsed() > LIMIT {
                return Err(format!(
                    "beamlink has {:?}: {}",
                    guest.nodes(),
                    guest.0.stderr()
                ));
            }
            sleep(Duration::from_millis(50));
        }
        let log = guest.0.stderr();
        if log.contains("WARN") {
            return Err(format!("beamlink warns: {log}"));
        }
        let own = &guest.0.wait_event(LIMIT, |event| event["event"] == "ready")["node"];
        match nodes[0]
            .value(&format!("Fixture.Distribution.dial({own})"))
            .as_str()
        {
            "true" => Ok(()),
            _ => Err(format!("a BEAM cannot dial {own}")),
        }
    }

    /// Returns the code of the finding that explains why the nodes do not find each other.
    fn cause(&self) -> &'static str {
        match (self.records, self.boot.is_ipv6, self.boot.has_epmd) {
            (Records::Aaaa, false, true) => "dns-ipv4-and-ipv6",
            // Without EPMD nothing shows that a node runs there.
            (Records::Aaaa, false, false) if self.gives_basename => "dist-port-closed",
            (Records::Aaaa, false, false) => "dns-no-node",
            (Records::Srv, ..) => "partitioned",
            _ => "dns-host-differs",
        }
    }
}
