//! The doctor before nodes that use TLS.

use std::path::Path;
use std::process::Command;
use std::time::Duration;

use beamlink::Cookie;
use beamlink::doctor::host::CookieSource;
use beamlink::doctor::validation::{Outcome, lists_check, members, members_check};
use beamlink::doctor::{Doctor, Finding, Report, Section, Sources};
use beamlink::gossip::Gossip;
use interop::{BeamNode, BeamOptions, Certificates, Missing, Otp};

use crate::tls::ground::{COOKIE, LIMIT, TlsHost};

/// Starts a BEAM whose options for TLS are in `optfile`.
fn beam(ground: &TlsHost, name: &str, optfile: &Path) -> BeamNode {
    let options = BeamOptions::new(&ground.otp, name, COOKIE, ground.epmd.port());
    let optfile = optfile.display();
    let flags = format!("-proto_dist inet_tls -ssl_dist_optfile {optfile}");
    BeamNode::start(options.erl(&flags)).unwrap()
}

/// Examines the nodes that the EPMD of this ground lists, or these.
fn examine(ground: &TlsHost, nodes: &[&str], cookie: &str) -> Report {
    let place = |place: &str, cookie| CookieSource {
        place: place.to_owned(),
        cookie: Some(Cookie::new(cookie)),
        mode: None,
    };
    let doctor = Doctor {
        nodes: nodes
            .iter()
            .map(|node| (node.parse().unwrap(), None))
            .collect(),
        name: None,
        cookie: Cookie::new(cookie),
        epmd_port: ground.epmd.port(),
        gossip: Gossip::default(),
        cookies: vec![place("ours", cookie), place("the right place", COOKIE)],
        sections: vec![Section::Nodes, Section::Whole],
        listen: Duration::ZERO,
    };
    let sources = Sources::default().tls(ground.options().load().unwrap());
    ground.tokio.block_on(async {
        let mut report = doctor.round_with(&sources).await;
        report.try_cookies(&doctor.cookie, &doctor.cookies).await;
        report
    })
}

fn sound(otp: &Otp) -> Result<(), Missing> {
    let ground = TlsHost::new(otp)?;
    let own = ground.certificates.host("localhost")?;
    let verifies = "{verify, verify_peer}, {versions, ['tlsv1.3', 'tlsv1.2']}";
    let optfile = ground
        .certificates
        .optfile("app", &own, verifies, verifies)?;
    let mut one = beam(&ground, "tls_one@localhost", &optfile);
    let _two = beam(&ground, "tls_two@localhost", &optfile);
    one.wait_until("Node.connect(:tls_two@localhost)", "true", LIMIT);

    // Neither is named: EPMD lists them, and their certificates say for which host they are.
    let report = examine(&ground, &[], COOKIE);
    assert_eq!(report.findings, []);
    let members = members(&report.nodes);
    for check in [members_check(&report.nodes, &[], 2), lists_check(&members)] {
        assert_eq!(check.outcome, Outcome::Passed, "{}", check.seen);
    }

    // The commands take the options of the BEAM beside them.
    let optfile = optfile.display();
    for words in [
        "doctor --only nodes tls_one@localhost",
        "validate --expect 2 tls_one@localhost",
    ] {
        let mut command = Command::new(env!("CARGO_BIN_EXE_beamlink"));
        command.args(words.split(' ')).env_clear();
        command.env("RELEASE_COOKIE", COOKIE);
        command.env("ERL_EPMD_PORT", ground.epmd.port().to_string());
        let flags = format!("-proto_dist inet_tls -ssl_dist_optfile {optfile}");
        let output = command.env("ERL_FLAGS", flags).output().unwrap();
        assert!(output.status.success(), "{words}: {output:?}");
    }

    // Without arguments the doctor takes the options of the nodes that EPMD lists.
    let mut command = Command::new(env!("CARGO_BIN_EXE_beamlink"));
    command.args(["doctor", "--only", "nodes"]).env_clear();
    command.env("RELEASE_COOKIE", COOKIE);
    command.env("ERL_EPMD_PORT", ground.epmd.port().to_string());
    crate::harness::Report::of(&mut command)
        .is_healthy()
        .unwrap();
    assert_eq!(one.log(), "[]");

    let report = examine(&ground, &["tls_one@localhost"], "another");
    let [finding] = report.findings.as_slice() else {
        panic!("{:?}", report.findings);
    };
    assert!(finding.means.contains("the right place"), "{finding}");
    Ok(())
}

/// OTP 25 accepts these client options. Later releases refuse them, and log nothing.
#[test]
#[ignore = "system"]
fn a_client_option_that_otp_refuses_is_named_without_its_value() {
    let test = |otp: Otp| -> Result<(), Missing> {
        let ground = TlsHost::new(&otp)?;
        let own = ground.certificates.host("localhost")?;
        let none = "{verify, verify_none}";
        let good = ground.certificates.optfile("good", &own, none, none)?;
        let mut peer = beam(&ground, "tls_peer@localhost", &good);
        if peer.value("System.otp_release()") == "\"25\"" {
            return Ok(());
        }
        for (name, options, value) in [
            (
                "fail_if_no_peer_cert",
                "{fail_if_no_peer_cert, true}",
                "true",
            ),
            ("early_data", "{early_data, <<\"s3cret\">>}", "s3cret"),
        ] {
            let client = format!("{none}, {options}");
            let optfile = ground.certificates.optfile(name, &own, none, &client)?;
            let node = format!("tls_{name}@localhost");
            let _node = beam(&ground, &node, &optfile);
            let report = examine(&ground, &[&node, "tls_peer@localhost"], COOKIE);
            let text = report.findings[0].to_string();
            assert!(
                text.contains(&format!("the client option {name}")),
                "{text}"
            );
            assert!(text.contains("to do: correct the client options"), "{text}");
            assert!(!text.contains(value), "{text}");
        }
        Ok(())
    };
    Otp::chosen()
        .and_then(test)
        .unwrap_or_else(|missing| missing.skip());
}

/// Starts `app` with a good certificate, and three nodes with faults. `late` and `web` can dial `app`, and it cannot dial them.
fn faulty(otp: &Otp) -> Result<(), Missing> {
    let ground = TlsHost::new(otp)?;
    let own = &ground.certificates;
    let (none, peer) = ("{verify, verify_none}", "{verify, verify_peer}");
    let good = own.host("localhost")?;
    let app = own.optfile("app", &good, none, peer)?;
    let expired = own.sign(
        "late",
        "subjectAltName=DNS:localhost\n",
        Certificates::EXPIRED,
    )?;
    let late = own.optfile("late", &expired, peer, none)?;
    let extensions = "subjectAltName=DNS:localhost\nextendedKeyUsage=clientAuth\n";
    let client_only = own.sign("web", extensions, "-days 90")?;
    let web = own.optfile("web", &client_only, none, none)?;

    let mut app = beam(&ground, "tls_app@localhost", &app);
    let mut late = beam(&ground, "tls_late@localhost", &late);
    let mut web = beam(&ground, "tls_web@localhost", &web);
    let plain = BeamOptions::new(otp, "tls_plain@localhost", COOKIE, ground.epmd.port());
    let mut plain = BeamNode::start(plain)?;
    for node in [&mut late, &mut web] {
        node.wait_until("Node.connect(:tls_app@localhost)", "true", LIMIT);
    }

    let names = ["app", "late", "web", "plain"].map(|name| format!("tls_{name}@localhost"));
    let report = examine(&ground, &names.each_ref().map(String::as_str), COOKIE);
    let shown = |finding: &Finding| format!("{} {}", finding.code, finding.subject);
    let found: Vec<String> = report.findings.iter().map(shown).collect();
    let all = "tls_app@localhost, tls_late@localhost, tls_web@localhost";
    let mut expected = vec![
        "plain-only tls_plain@localhost".to_owned(),
        "certificate-expired tls_late@localhost".to_owned(),
        "certificate-usage tls_web@localhost".to_owned(),
        format!("tls-options-differ {all}"),
    ];
    // OTP 29 allows TLS 1.3 by default.
    if otp.version().as_str() < "29" {
        expected.push(format!("old-tls-version {all}"));
    }
    assert_eq!(found, expected);
    // We refuse these two as well, so `app` has asked them.
    for (finding, file) in report.findings[1..3].iter().zip(["late.pem", "web.pem"]) {
        let refuses = "tls_app@localhost would refuse the certificate of ";
        assert!(finding.seen.starts_with(refuses), "{finding}");
        assert!(finding.seen.contains(file), "{finding}");
    }
    for node in [&mut app, &mut late, &mut web, &mut plain] {
        assert_eq!(node.log(), "[]", "{}", node.name());
    }
    Ok(())
}

#[test]
fn a_cluster_with_tls_is_examined_as_any_other() {
    if let Err(missing) = Otp::chosen().and_then(|otp| sound(&otp)) {
        missing.skip();
    }
}

#[test]
#[ignore = "system"]
fn each_fault_names_the_node_and_the_file() {
    if let Err(missing) = Otp::chosen().and_then(|otp| faulty(&otp)) {
        missing.skip();
    }
}
