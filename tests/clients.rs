//! Clients that are not members of a cluster call a beamlink node: other Rust crates, `erl_call`,
//! a BEAM without a name, and `observer`.

use std::process::Command;
use std::sync::mpsc;
use std::time::Duration;

use beamlink::Node;
use erl_dist::handshake::ClientSideHandshake;
use erl_dist::message::{Message, channel};
use erl_dist::node::{Creation, LocalNode};
use erl_dist::term::{Atom, FixInteger, List, Pid, Term, Tuple};
use interop::Otp;

use crate::harness::{Loopback, on_ground};

const COOKIE: &str = "for_clients";
const OWN: &str = "zz_maint_rust@localhost";
const LIMIT: Duration = Duration::from_secs(60);

/// Runs `test` with a node that exports `sums:add/2`, and with its port.
fn with_node(test: impl FnOnce(&Loopback, &Node, u16)) {
    let host = Otp::chosen().and_then(|otp| Loopback::new(&otp, COOKIE, LIMIT));
    on_ground(host, |host| {
        let port = interop::tcp();
        let node = host.run(host.builder(OWN).dist_port(port).start()).unwrap();
        node.export("sums", "add", |(one, other): (i64, i64)| Ok(one + other));
        test(&host, &node, port);
        host.run(node.stop());
    });
}

fn atom(name: &str) -> Term {
    Atom::from(name).into()
}

fn integer(value: i32) -> Term {
    FixInteger::from(value).into()
}

fn tuple(elements: impl Into<Vec<Term>>) -> Term {
    Tuple::from(elements.into()).into()
}

#[test]
fn erl_rpc_gets_a_name_and_calls_a_function() {
    with_node(|host, _, port| {
        let call = async {
            let client = erl_rpc::RpcClient::connect_with_port(OWN, port, COOKIE).await;
            let client = client.unwrap();
            let (mut handle, name) = (client.handle(), client.local_node().name.to_string());
            let arguments = List::from(vec![integer(2), integer(3)]);
            tokio::select! {
                ended = client.run() => panic!("{ended:?}"),
                sum = handle.call("sums".into(), "add".into(), arguments) => (name, sum.unwrap()),
            }
        };
        let (name, sum) = host.run(call);
        assert_eq!(sum, integer(5));
        assert!(name.starts_with("remsh_"), "{name}");
    });
}

#[test]
fn erl_dist_casts_to_rex_and_calls_it() {
    with_node(|host, node, port| {
        let (notes, noted) = mpsc::channel();
        node.export("notes", "add", move |(note,): (i64,)| {
            Ok(notes.send(note).is_ok())
        });
        let answer = host.run(async {
            let stream = smol::net::TcpStream::connect(("127.0.0.1", port))
                .await
                .unwrap();
            let own = LocalNode::new("client@localhost".parse().unwrap(), Creation::random());
            let mut handshake = ClientSideHandshake::new(stream, own.clone(), COOKIE);
            handshake.execute_send_name(6).await.unwrap();
            let (stream, peer) = handshake.execute_rest(true).await.unwrap();
            let (mut to, mut from) = channel(stream, own.flags & peer.flags);
            let pid = Pid::new(own.name.to_string(), 1, 0, own.creation.get());
            let request = |kind, module, arguments: Vec<Term>| {
                let arguments = List::from(arguments).into();
                tuple([
                    atom(kind),
                    atom(module),
                    atom("add"),
                    arguments,
                    atom("user"),
                ])
            };
            let cast = tuple([
                atom("$gen_cast"),
                request("cast", "notes", vec![integer(7)]),
            ]);
            let call = request("call", "sums", vec![integer(2), integer(3)]);
            for message in [cast, tuple([pid.clone().into(), call])] {
                let message = Message::reg_send(pid.clone(), Atom::from("rex"), message);
                to.send(message).await.unwrap();
            }
            loop {
                match from.recv().await.unwrap() {
                    Message::Send(sent) => break sent.message,
                    Message::SendSender(sent) => break sent.message,
                    other => assert_eq!(other, Message::Tick),
                }
            }
        });
        assert_eq!(answer, tuple([atom("rex"), integer(5)]));
        assert_eq!(noted.recv_timeout(LIMIT), Ok(7));
    });
}

#[test]
fn the_tools_of_otp_get_a_name() {
    with_node(|host, _, _| {
        let run = |mut command: Command, arguments: &[&str]| {
            let command = command.env("ERL_EPMD_PORT", host.epmd.port().to_string());
            let output = command.args(arguments).output().unwrap();
            assert!(output.status.success(), "{output:?}");
            String::from_utf8(output.stdout).unwrap()
        };
        let erl_call = host.otp.command(None, "erl_call");
        let call = [
            "-R",
            "-h",
            "localhost",
            "-sname",
            OWN,
            "-c",
            COOKIE,
            "-a",
            "sums add [2,3]",
        ];
        assert_eq!(run(erl_call, &call), "5");

        // `observer` divides each count by its limit.
        let script = format!(
            "true = net_kernel:connect_node('{OWN}'), \
             Info = erpc:call('{OWN}', observer_backend, sys_info, []), \
             Zero = [K || {{K, 0}} <- Info, lists:suffix(\"_limit\", atom_to_list(K))], \
             io:format(\"~s ~w ~w\", [node(), Zero, lists:keymember(total, 1, Info)]), halt()."
        );
        let flags = ["-noinput", "-start_epmd", "false", "-sname", "undefined"];
        let flags = [&flags[..], &["-setcookie", COOKIE, "-eval", &script]].concat();
        let said = run(host.otp.command(None, "erl"), &flags);
        assert!(
            said.starts_with("remsh_") && said.ends_with(" [] true"),
            "{said}"
        );
    });
}
