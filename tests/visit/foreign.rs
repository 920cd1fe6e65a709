//! The commands towards nodes in C and Java.

use interop::{Epmd, ForeignNode, Missing};

use crate::visit::ground::{COOKIE, command_at};

type Start = fn(&str, &str, u16) -> Result<ForeignNode, Missing>;

#[test]
#[ignore = "system"]
fn nodes_of_c_and_java_are_called_cast_and_sent_to() {
    for start in [ForeignNode::in_c as Start, ForeignNode::in_java as Start] {
        let ground = Epmd::start(interop::tcp(), None)
            .and_then(|epmd| Ok((start("foreign", COOKIE, epmd.port())?, epmd)));
        let (foreign, epmd) = match ground {
            Ok(ground) => ground,
            Err(missing) => {
                missing.skip();
                continue;
            }
        };
        let run = |words: &[&str]| {
            let words = [&words[..1], &[foreign.name()], &words[1..]].concat();
            command_at(epmd.port(), &words, "")
        };
        let expect = |words: &[&str], stdout: &str| {
            let said = run(words);
            assert_eq!(
                (said.status, &*said.stdout, &*said.stderr),
                (Some(0), stdout, ""),
                "{words:?}"
            );
        };
        let pong = run(&["ping"]);
        assert!(
            pong.stdout.starts_with("pong from foreign@localhost"),
            "{pong:?}"
        );
        expect(&["call", "server", "{:a, 1}"], "{:echo, {:a, 1}}\n");
        expect(&["cast", "server", ":b"], "");
        expect(&["send", "server", "\"c\""], "");
        expect(&["call", "server", ":heard"], "{2, 0, :none}\n");
        let rpc = run(&["rpc", "1 + 1", "--timeout", "20s"]);
        assert_eq!(rpc.status, Some(17), "{rpc:?}");
    }
}
