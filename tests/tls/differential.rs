//! Two BEAMs judge generated certificates and options. Where they connect, beamlink connects with
//! the same files and the doctor finds no fault. Where they do not, its first finding is the cause.

use std::path::Path;
use std::process::Command;

use interop::{BeamNode, Certificates, Missing, Otp};
use rand::rngs::StdRng;

use super::case::{ANY_HOST, Case, Fault, Form, WILDCARDS, names_of};
use crate::harness::{COOKIE, LONG_LIMIT, Network, Report, restart, with_seeds};

const HOSTS: [&str; 2] = ["a.mq.test", "b.mq.test"];

#[test]
#[ignore = "system"]
fn a_sample_of_certificates() {
    with_seeds(&[Otp::chosen()], |otp, random| differences(otp, random, 6));
}

#[test]
#[ignore = "long"]
fn many_certificates_on_each_release() {
    let releases = ["host", "trixie", "sid"].map(Otp::named);
    with_seeds(&releases, |otp, random| differences(otp, random, 56));
}

struct Pair {
    nodes: Vec<BeamNode>,
    files: Certificates,
    network: Network,
    /// Counts the cases, so that each has other node names.
    number: usize,
}

fn differences(otp: &Otp, mut random: StdRng, count: usize) -> Result<Vec<String>, Missing> {
    let network = Network::of(otp.clone(), &HOSTS)?.with_epmds(2)?;
    let files = Certificates::new()?;
    let cases: Vec<Case> = (0..count).map(|_| Case::random(&mut random)).collect();
    let optfiles = cases[0].write(&files, hosts_of(&cases[0], &network));
    let options = |at: usize| {
        let flags = format!(
            "-proto_dist inet_tls -ssl_dist_optfile {}",
            optfiles[at].display()
        );
        network
            .named(&format!("boot@{}", HOSTS[at]), at)
            .erl(&flags)
    };
    let nodes = BeamNode::start_all(vec![options(0), options(1)])?;
    let mut pair = Pair {
        nodes,
        files,
        network,
        number: 0,
    };
    let differs = |case: Case| {
        let difference = pair.compare(&case, false).err()?;
        eprintln!("differs: {difference}");
        Some(format!("OTP {}: {case:?}: {difference}", otp.version()))
    };
    Ok(cases.into_iter().filter_map(differs).collect())
}

fn hosts_of<'a>(case: &Case, network: &'a Network) -> [&'a str; 2] {
    if case.by_address {
        [0, 1].map(|at| network.address(at))
    } else {
        HOSTS
    }
}

impl Pair {
    /// `is_cured` says that the case follows a remedy of the doctor.
    fn compare(&mut self, case: &Case, is_cured: bool) -> Result<(), String> {
        self.number += 1;
        let hosts = hosts_of(case, &self.network).map(str::to_owned);
        let optfiles = case.write(&self.files, [&hosts[0], &hosts[1]]);
        let names = hosts
            .each_ref()
            .map(|host| format!("app{}@{host}", self.number));
        for (node, name) in self.nodes.iter_mut().zip(&names) {
            restart(node, name);
        }
        let are_connected = self.dials(&names[1]);
        eprintln!("{}: {are_connected}: {case:?}", self.network.otp.version());
        let logs = |pair: &mut Pair| Vec::from_iter(pair.nodes.iter_mut().map(BeamNode::log));
        let logged = logs(self);

        let mut pins = Vec::new();
        let pings = names
            .each_ref()
            .map(|name| self.ping(name, case, &optfiles[0], &mut pins));
        let must_refuse = match case.fault {
            Some(Fault::OtherHost) => case.verifies && case.client_option != ANY_HOST,
            fault => case.verifies && fault.is_some(),
        };
        if must_refuse && pings.iter().any(Result::is_ok) {
            return Err("beamlink accepts the certificate".to_owned());
        }
        let mut doctor = self.command("doctor", &optfiles[0], &pins);
        let report = Report::of(
            doctor
                .args(&names)
                .args(["--only", "nodes", "--only", "whole"]),
        );
        if are_connected {
            pings.into_iter().collect::<Result<(), String>>()?;
            report.is_healthy()?;
            if logs(self) != logged {
                return Err(format!("the nodes have logged {:?}", logs(self)));
            }
            return self.is_dialled(&hosts[1], &optfiles[1], &pins);
        }
        if self.nodes[0].value("Node.list()") != "[]" {
            return Err("the doctor has connected the nodes".to_owned());
        }
        report.blames(&case.causes())?;
        let first = report.first();
        match (is_cured, first["code"].as_str()) {
            (true, Some("certificate-other-host")) => {
                Err(format!("a remedy has failed: {first:#}"))
            }
            (false, Some("certificate-other-host")) => {
                self.follow(case, first["remedy"].as_str().unwrap(), &hosts)
            }
            _ => Ok(()),
        }
    }

    /// Tries each way that the doctor offers to make a certificate fit its host.
    fn follow(&mut self, case: &Case, remedy: &str, hosts: &[String]) -> Result<(), String> {
        let offers = |host: &String| remedy.contains(&format!("subjectAltName={}", names_of(host)));
        if !hosts.iter().any(offers) {
            return Err(format!("the remedy names no certificate: {remedy}"));
        }
        let mut reissued = case.clone();
        (reissued.form, reissued.fault) = (Form::Usual, None);
        self.compare(&reissued, true)?;
        for option in [ANY_HOST, WILDCARDS]
            .into_iter()
            .filter(|it| remedy.contains(it))
        {
            let mut lenient = case.clone();
            lenient.client_option = option;
            self.compare(&lenient, true)?;
        }
        Ok(())
    }

    fn dials(&mut self, name: &str) -> bool {
        self.nodes[0].value(&format!("Fixture.Distribution.dial({name:?})")) == "true"
    }

    fn command(&self, name: &str, optfile: &Path, pins: &[String]) -> Command {
        let mut command = self.network.command(0, &[name, "--cookie", COOKIE]);
        command.arg("--tls-optfile").arg(optfile).args(pins);
        command
    }

    /// Pings a node, and adds to `pins` the flag that the message offers.
    fn ping(
        &self,
        name: &str,
        case: &Case,
        optfile: &Path,
        pins: &mut Vec<String>,
    ) -> Result<(), String> {
        let run = |pins: &[String]| {
            let output = self
                .command("ping", optfile, pins)
                .arg(name)
                .output()
                .unwrap();
            let error = String::from_utf8_lossy(&output.stderr).into_owned();
            output.status.success().then_some(()).ok_or(error)
        };
        let error = match run(pins) {
            Err(error) if case.may_need_pins() && case.fault != Some(Fault::Untrusted) => error,
            result => return result,
        };
        let (_, offered) = error.split_once("--tls-pin ").ok_or(error.clone())?;
        pins.push(format!(
            "--tls-pin={}",
            offered.split_whitespace().next().unwrap()
        ));
        run(pins)
    }

    /// Checks that the first BEAM can dial a beamlink node with the files of the second.
    fn is_dialled(&mut self, host: &str, optfile: &Path, pins: &[String]) -> Result<(), String> {
        let name = format!("zz_maint_{}@{host}", self.number);
        let optfile = optfile.to_str().unwrap();
        let mut flags = vec![
            "--hidden",
            "--no-gossip",
            "--state-dir",
            "none",
            "--name",
            &name,
        ];
        flags.extend(
            ["--tls-optfile", optfile]
                .into_iter()
                .chain(pins.iter().map(|it| &**it)),
        );
        // It knows only the certificate of the second BEAM from its files.
        let first = "x509 -in node0.certfile -noout -fingerprint -sha256 -out pin";
        self.files.openssl(first).unwrap();
        let printed = std::fs::read_to_string(self.files.folder().join("pin")).unwrap();
        if !pins.is_empty() {
            flags.extend(["--tls-pin", printed.trim().split_once('=').unwrap().1]);
        }
        let guest = interop::Beamlink::start(self.network.beamlink(1).args(&flags));
        guest.wait_event(LONG_LIMIT, |event| event["event"] == "ready");
        let is_dialled = self.dials(&name);
        is_dialled
            .then_some(())
            .ok_or_else(|| format!("beamlink is not dialled: {}", guest.stderr()))
    }
}
