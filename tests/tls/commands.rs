//! The command, with the settings of the node beside it, and with its own.

use std::fs;
use std::process::{Command, Output};
use std::time::Duration;

use beamlink::node::Visitor;
use beamlink::runtime::PeerAddress;
use beamlink::{Cookie, NodeName};
use interop::{BeamNode, BeamOptions, Beamlink, BeamlinkOptions, Missing, Otp};

use crate::harness::Loopback;
use crate::tls::ground::{COOKIE, LIMIT, TlsHost};

const BINARY: &str = env!("CARGO_BIN_EXE_beamlink");

/// Runs the command as in the container of an application: what it needs is in the environment.
pub(super) fn beamlink(ground: &TlsHost, words: &[&str], flags: &str) -> Output {
    let mut command = Command::new(BINARY);
    command.args(words).env_clear();
    command.env("RELEASE_COOKIE", COOKIE);
    command.env("ERL_EPMD_PORT", ground.epmd.port().to_string());
    command.env("ERL_FLAGS", flags);
    command.output().unwrap()
}

pub(super) fn told(output: &Output) -> (Option<i32>, String) {
    let text = [&output.stdout[..], &output.stderr].concat();
    (output.status.code(), String::from_utf8(text).unwrap())
}

/// A self-signed certificate that all nodes share may be for any host, unless `verify` is set.
fn one_certificate_for_all(ground: &TlsHost) -> Result<(), Missing> {
    let files = &ground.certificates;
    files.openssl("req -x509 -key ca.key -subj /CN=all -out all.pem")?;
    let path = |file: &str| files.folder().join(file);
    let (pem, key, optfile) = (path("all.pem"), path("ca.key"), path("all.conf"));
    let role = format!("[{{certfile, {pem:?}}}, {{keyfile, {key:?}}}, {{cacertfile, {pem:?}}}]");
    fs::write(
        &optfile,
        format!("[{{server, {role}}}, {{client, {role}}}]."),
    )
    .unwrap();
    let tls = beamlink::tls::TlsOptions::from_optfile(&optfile).unwrap();
    let name = "zz_maint_all@localhost";
    let node = ground.builder(name).hidden(true).tls(tls.load().unwrap());
    let node = ground.run(node.start()).unwrap();
    let ping = ["ping", name, "--tls-optfile", optfile.to_str().unwrap()];
    assert_eq!(told(&beamlink(ground, &ping, "")).0, Some(0));
    let full = [&ping[..], &["--tls-verify", "full"]].concat();
    let (_, error) = told(&beamlink(ground, &full, ""));
    assert!(error.contains("it is not for localhost"), "{error}");
    ground.run(node.stop());
    Ok(())
}

#[test]
fn a_command_uses_tls_as_the_node_beside_it() {
    let tried = Otp::chosen().and_then(|otp| {
        let ground = TlsHost::new(&otp)?;
        let (own, verify) = (
            ground.certificates.host("localhost")?,
            "{verify, verify_peer}",
        );
        let optfile = ground.certificates.optfile("own", &own, verify, verify)?;
        let flags = format!(
            "-proto_dist inet_tls -ssl_dist_optfile {}",
            optfile.display()
        );
        let beam = BeamOptions::new(&otp, "tls_own@localhost", COOKIE, ground.epmd.port());
        let mut beam = BeamNode::start(beam.erl(&flags))?;
        let rpc = &["rpc", "tls_own@localhost", "1 + 1"];
        assert_eq!(
            told(&beamlink(&ground, rpc, &flags)),
            (Some(0), "2\n".into())
        );
        // The flags of the node itself are found by its name.
        assert_eq!(told(&beamlink(&ground, rpc, "")), (Some(0), "2\n".into()));
        // They do not widen a pin.
        let fingerprint = format!(
            "x509 -in {} -noout -fingerprint -sha256",
            own.certfile.display()
        );
        ground
            .certificates
            .openssl(&format!("{fingerprint} -out own.pin"))?;
        let pin = fs::read_to_string(ground.certificates.folder().join("own.pin")).unwrap();
        let right = pin.trim().split_once('=').unwrap().1;
        for (pin, status) in [(right, 0), (&"0".repeat(64), 13)] {
            let ping = ["ping", "tls_own@localhost", "--tls-pin", pin];
            for via in [&[][..], &["--via", "env"]] {
                let (found, said) = told(&beamlink(&ground, &[&ping, via].concat(), ""));
                assert_eq!(found, Some(status), "{said}");
            }
        }
        let connecting = beamlink::connect(".").epmd_port(ground.epmd.port());
        for connecting in [connecting.clone(), connecting.via("env")] {
            let sum = ground.run(async { connecting.await.unwrap().eval("1 + 1").await });
            assert_eq!(sum, Ok(2));
        }
        // `top` finds the socket of a connection whose controller is a process.
        let node = ground.node(ground.options().load().unwrap());
        beam.wait_until(&format!("Node.connect(:{})", node.name()), "true", LIMIT);
        let (_, load) = told(&beamlink(
            &ground,
            &["top", "tls_own@localhost", "--json", "-d", "0"],
            "",
        ));
        let load: serde_json::Value = serde_json::from_str(&load).unwrap();
        let peer = &load["value"]["peers"][0];
        assert!(peer["sent_bytes_per_second"].is_u64(), "{peer}");
        ground.tokio.block_on(node.stop());
        // `--tls-verify full` beats the options of the node.
        let other = ground.certificates.host("other")?;
        let any_host = format!("{verify}, {{server_name_indication, disable}}");
        let lenient = ground
            .certificates
            .optfile("lenient", &other, verify, &any_host)?;
        let tls = beamlink::tls::TlsOptions::from_optfile(&lenient)
            .unwrap()
            .load()
            .unwrap();
        let name = "zz_maint_other@localhost";
        let other = ground
            .run(ground.builder(name).hidden(true).tls(tls).start())
            .unwrap();
        let ping = ["ping", name, "--tls-optfile", lenient.to_str().unwrap()];
        assert_eq!(told(&beamlink(&ground, &ping, "")).0, Some(0));
        let full = [&ping[..], &["--tls-verify", "full"]].concat();
        let (_, error) = told(&beamlink(&ground, &full, ""));
        assert!(
            error.contains("it is not for localhost, but for other"),
            "{error}"
        );
        ground.run(other.stop());
        one_certificate_for_all(&ground)?;
        // A node of the same name at another EPMD is another node.
        let second = TlsHost::new(&otp)?;
        let namesake = Loopback::node(&second, "tls_own@localhost", true);
        assert_eq!(
            told(&beamlink(&second, &["ping", "tls_own@localhost"], "")).0,
            Some(0)
        );
        second.run(namesake.stop());
        let elsewhere = &["ping", "tls_own@127.0.0.1"];
        let (status, error) = told(&beamlink(&ground, elsewhere, ""));
        assert_eq!(status, Some(13), "{error}");
        assert!(
            error.contains("it speaks TLS") && error.contains("--tls-optfile"),
            "{error}"
        );
        let plain = BeamOptions::new(&otp, "plain@localhost", COOKIE, ground.epmd.port());
        let _plain = BeamNode::start(plain)?;
        let (status, error) = told(&beamlink(&ground, &["ping", "plain@localhost"], &flags));
        assert_eq!(status, Some(13), "{error}");
        assert!(error.contains("plain distribution"), "{error}");
        Ok(())
    });
    if let Err(missing) = tried {
        missing.skip();
    }
}

/// Returns whether the certificate of the node is for this host.
fn is_for(ground: &TlsHost, node: &NodeName, port: u16) -> bool {
    let tls = ground.options().load().unwrap();
    let visit = Visitor::to(node, Cookie::new(COOKIE)).tls(tls);
    let visited = ground
        .tokio
        .block_on(visit.connect(PeerAddress::Port(port)));
    visited.is_ok()
}

#[test]
fn sighup_reads_the_certificates_again() {
    let tried = Otp::host().and_then(|otp| {
        let lines = ["SIGHUP: reload failed", "SIGHUP: reloaded the certificates"];
        renew(&otp, Beamlink::hang_up, lines)
    });
    if let Err(missing) = tried {
        missing.skip();
    }
}

#[test]
#[ignore = "system"]
fn renewed_certificates_are_read_without_a_signal() {
    let lines = [
        "cannot reload the certificates",
        "reloaded the changed certificates",
    ];
    if let Err(missing) = Otp::host().and_then(|otp| renew(&otp, |_| {}, lines)) {
        missing.skip();
    }
}

/// Replaces the certificate of a `join`, and then its key. After each step, it calls `notify` and
/// waits for the next of the `lines`.
fn renew(otp: &Otp, notify: fn(&Beamlink), lines: [&str; 2]) -> Result<(), Missing> {
    let ground = TlsHost::new(otp)?;
    let own = ground.certificates.host("other")?;
    let files = [
        &own.certfile,
        &own.keyfile,
        &ground.certificates.cacertfile(),
    ]
    .map(|path| path.display().to_string());
    let (node, port) = ("zz_maint_join@localhost", interop::tcp());
    let options = BeamlinkOptions::new(BINARY)
        .args(&["--no-gossip", "--epmd", "none", "--name", node])
        .args(&["--dist-port", &port.to_string(), "--cookie", COOKIE])
        .args(&["--tls-cert", &files[0], "--tls-key", &files[1]])
        .args(&["--tls-ca", &files[2]]);
    let join = Beamlink::start(options);
    join.wait_event(LIMIT, |event| event["event"] == "ready");
    let name = node.parse().unwrap();
    assert!(!is_for(&ground, &name, port));

    let new = ground.certificates.host("localhost")?;
    let new = [new.certfile, new.keyfile].map(|path| fs::read(path).unwrap());
    fs::write(&own.certfile, &new[0]).unwrap();
    notify(&join);
    let limit = LIMIT + Duration::from_secs(60);
    let told = |text: &str| join.wait_stderr(limit, |line| line.contains(text));
    let error = told(lines[0]);
    assert!(error.contains("does not belong to"), "{error}");
    assert!(!is_for(&ground, &name, port));
    fs::write(&own.keyfile, &new[1]).unwrap();
    notify(&join);
    told(lines[1]);
    assert!(is_for(&ground, &name, port));
    Ok(())
}
