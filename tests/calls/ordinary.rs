//! The library in ordinary Rust: names from configuration, streams, and `?`.

use std::collections::BTreeSet;
use std::path::Path;

use beamlink::cluster::Event;
use beamlink::otp::erpc::RpcError;
use beamlink::otp::gen_server::CallError;
use beamlink::otp::pg::GroupEvent;
use beamlink::otp::registry::RegistryError;
use beamlink::runtime::Process;
use beamlink::term::Term;
use futures_util::{FutureExt as _, StreamExt as _};

use crate::calls::ground::{LIMIT, peer, with_one};

#[test]
fn names_come_from_strings_and_events_are_streams() {
    with_one(|ground| {
        let [module, function, echo, global] =
            ["erlang", "abs", "echo", "global"].map(str::to_owned);
        let long = "x".repeat(256);
        ground.expect(
            ":global.register_name(:echo, Process.whereis(:echo))",
            ":yes",
        );
        let (node, peer) = (ground.node(), &peer());
        node.export(&module, &echo, |(number,): (i64,)| Ok(number));
        ground.run(async {
            assert_eq!(node.apply(peer, &module, &function, (-1,)).await, Ok(1));
            assert_eq!(node.call_server((&echo, peer), &2, LIMIT).await, Ok(2));
            assert_eq!(node.via(peer, &global).call(&echo, &3, LIMIT).await, Ok(3));

            let called = node.apply::<Term>(peer, &long, &function, ()).await;
            assert!(matches!(called, Err(RpcError::Arguments(_))), "{called:?}");
            assert!(node.rpc_cast(peer, &module, &long, ()).await.is_err());
            let called = node.call_server::<Term>((&long, peer), &2, LIMIT).await;
            assert!(matches!(called, Err(CallError::NoProcess(_))), "{called:?}");
            for found in [
                node.global().whereis(&long).await,
                node.via(peer, &long).whereis(&echo).await,
            ] {
                assert!(matches!(
                    found,
                    Err(RegistryError::Rpc(RpcError::Arguments(_)))
                ));
            }

            let first = node.events().next().await;
            assert!(matches!(first, Some(Event::Up { .. })), "{first:?}");
            let pubsub = node.pubsub("MyApp.PubSub").unwrap();
            let mut numbers = pubsub.subscribe::<i64>("t").unwrap();
            assert!(numbers.next().now_or_never().is_none());
            for number in 1..=3 {
                pubsub.broadcast("t", &number).await.unwrap();
            }
            let numbers = numbers.take(3).map(Result::unwrap).collect::<Vec<_>>();
            assert_eq!(numbers.await, [1, 2, 3]);

            let groups = node.groups(&function).unwrap();
            let mut changes = groups.monitor();
            let idle = node.spawn(async |_: Process| std::future::pending::<()>().await);
            groups.join("workers", idle.pid()).unwrap();
            assert!(matches!(
                changes.next().await,
                Some(GroupEvent::Joined { .. })
            ));
            drop(groups);
            assert_eq!(changes.by_ref().count().await, 0);
            assert_eq!(changes.next().await, None);
        });
        ground.expect(":erpc.call(rust, :erlang, :echo, [4])", "4");
    });
}

/// Lists the errors that programs can name, and compiles only if `?` converts each.
macro_rules! convertible {
    ($($($segment:ident)::+),+ $(,)?) => {{
        $(let _: fn(beamlink::$($segment)::+) -> beamlink::Error = From::from;)+
        BTreeSet::from([$(stringify!($($segment)::+).replace(' ', "")),+])
    }};
}

#[test]
fn the_question_mark_converts_every_error() {
    #[allow(unused_mut)]
    let mut known = convertible!(
        Error,
        NodeNameError,
        discovery::UnknownKubernetesMode,
        protocols::dist::ControlError,
        protocols::dist::FrameError,
        protocols::dist::HandshakeError,
        doctor::discovery::ListenError,
        doctor::discovery::Reason,
        protocols::epmd::AskError,
        protocols::epmd::CodecError,
        protocols::epmd::CodecFault,
        protocols::epmd::EpmdError,
        protocols::epmd::LookupError,
        protocols::epmd::NameInUse,
        protocols::epmd::Refusal,
        protocols::epmd::RegisterError,
        protocols::epmd::ServeError,
        protocols::epmd::UnknownMode,
        eventstore::AppendError,
        eventstore::BackupError,
        eventstore::FormatError,
        eventstore::PayloadError,
        eventstore::StoreError,
        gossip::GossipError,
        gossip::Malformed,
        gossip::NameFault,
        gossip::SendError,
        gossip::Turn,
        node::ConnectError,
        node::NotJoined,
        node::ParentError,
        node::StartError,
        node::ViaError,
        otp::erpc::RpcError,
        otp::eval::EvalError,
        otp::gen_server::CallError,
        otp::gen_server::StartError,
        otp::pg::JoinError,
        otp::pubsub::PayloadError,
        otp::pubsub::PayloadFault,
        otp::pubsub::PubSubError,
        otp::pubsub::SubscriptionError,
        otp::registry::RegistryError,
        otp::supervisor::ChildError,
        otp::supervisor::SupervisorError,
        probe::ProbeError,
        runtime::DialError,
        runtime::DownReason,
        runtime::HandshakeFailure,
        runtime::NameError,
        runtime::SendError,
        runtime::SpawnError,
        term::AtomError,
        term::DecodeError,
        term::DeserializeError,
        term::DeserializeFault,
        term::EncodeError,
        term::Fault,
        term::ParseError,
        term::SerializeError,
        term::elixir::ValueError,
        tls::CertificateFault,
        tls::InvalidFingerprint,
        tls::OptionFault,
        tls::PemFault,
        tls::TlsError,
        tls::TlsFileError,
    );
    #[cfg(feature = "eetf")]
    known.extend(convertible!(term::EetfError));
    #[cfg(feature = "testing")]
    known.extend(convertible!(testing::TestError));
    let list = Path::new(env!("CARGO_MANIFEST_DIR")).join("scripts/released-api/released.txt");
    for line in std::fs::read_to_string(list).unwrap().lines() {
        if let Some(error) = line.strip_prefix("impl core::error::Error for beamlink::") {
            let is_off = error == "term::EetfError" && !cfg!(feature = "eetf")
                || error == "testing::TestError" && !cfg!(feature = "testing");
            assert!(known.contains(error) || is_off, "add {error} to the list");
        }
    }
    let error = beamlink::Error::from("a".parse::<beamlink::NodeName>().unwrap_err());
    assert_eq!(format!("{error:?}"), error.to_string());
}

#[test]
fn an_exported_function_may_block_at_every_call() {
    with_one(|ground| {
        let counter = tokio::sync::Mutex::new(0);
        ground.node().export("counter", "next", move |()| {
            let mut count = counter.blocking_lock();
            *count += 1;
            Ok(*count)
        });
        let node = ground.node().name().clone();
        let calls = format!("for(_ <- 1..40, do: :erpc.call(:\"{node}\", :counter, :next, []))");
        ground.expect(&format!("List.last({calls})"), "40");
    });
}
