//! The options of a running node that refuse revoked certificates, for which beamlink cannot check.

use interop::{BeamNode, Missing, Otp};

use crate::tls::commands::{beamlink, told};
use crate::tls::ground::{COOKIE, TlsHost};

const REFUSAL: &str = "crl_check (client) refuses revoked certificates";

fn beam(ground: &TlsHost, name: &str, client: &str) -> Result<BeamNode, Missing> {
    let own = ground.certificates.host("localhost")?;
    let server = "{verify, verify_peer}";
    let optfile = ground.certificates.optfile(name, &own, server, client)?;
    let flags = format!(
        "-proto_dist inet_tls -ssl_dist_optfile {}",
        optfile.display()
    );
    BeamNode::start(
        ground
            .beam_options(&format!("{name}@localhost"))
            .erl(&flags),
    )
}

/// `rpc --settings-of` once ran code on a node whose certificate the other node refused.
#[test]
fn they_reach_only_that_node() {
    let tried = Otp::chosen().and_then(|otp| {
        let ground = TlsHost::new(&otp)?;
        let expect = |words: &str, status: i32, is_refused: bool| {
            let (found, said) = told(&beamlink(&ground, &Vec::from_iter(words.split(' ')), ""));
            let outcome = (found, said.contains(REFUSAL));
            assert_eq!(outcome, (Some(status), is_refused), "{words}: {said}");
        };
        let _strict = beam(
            &ground,
            "strict",
            "{verify, verify_peer}, {crl_check, true}",
        )?;
        // The doctor visits each node that it learns of.
        expect("doctor --only nodes", 2, true);
        expect("doctor strict --only nodes", 2, true);
        let mut other = beam(&ground, "other", "{verify, verify_peer}")?;
        assert_eq!(other.value("Node.connect(:strict@localhost)"), "true");
        for words in [
            "ping strict",
            "ping strict@localhost",
            "ping strict --via env",
            "ping strict@localhost --settings-of strict",
        ] {
            expect(words, 0, false);
        }
        for (words, status) in [
            ("rpc other --settings-of strict 1", 2),
            ("rpc strict --all 1", 13),
        ] {
            expect(words, status, true);
            expect(&format!("{words} --tls-verify full"), 0, false);
        }

        let connecting = beamlink::connect("strict").epmd_port(ground.epmd.port());
        let app = ground.run(connecting.cookie(COOKIE).into_future()).unwrap();
        let again = app.route().to(app.peer().clone());
        assert!(ground.run(again.connect()).is_ok());
        let route = app.route().to("other@localhost".parse().unwrap());
        let by_route = ground.run(route.connect()).err();
        let by_runtime = ground.run(app.runtime().connect(&route.node, route.ports));
        for error in [
            by_route.unwrap().to_string(),
            by_runtime.unwrap_err().to_string(),
        ] {
            assert!(error.contains(REFUSAL), "{error}");
        }
        Ok(())
    });
    if let Err(missing) = tried {
        missing.skip();
    }
}
