//! A visitor that reconnects lives through cuts and restarts of its node, with all that it uses.

use std::collections::HashSet;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering::Relaxed};
use std::time::{Duration, Instant};

use axum::{Router, extract::State};
use beamlink::otp::pg::Groups;
use beamlink::otp::pubsub::PubSub;
use beamlink::runtime::{Body, Process};
use beamlink::term::{Atom, Term};
use beamlink::{Error, Visitor};
use futures_util::future::join_all;
use interop::BeamNode;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpListener, TcpStream};

use crate::calls::ground::{COOKIE, LIMIT, Pair, with_each, with_one};

/// This name sorts after that of a visitor, so the node prefers its own dial.
const SHOP: &str = "shop@localhost";
const PUBSUB: &str = "MyApp.PubSub";

/// The loop that the manual shows.
mod manual {
    include!("follow.rs");

    pub(super) fn spawn(app: &Visitor, handle: impl FnMut(Body) + Send + 'static) {
        let body = |process| follow(app.clone(), process, handle);
        app.runtime().spawn(Default::default(), body);
    }
}

#[test]
fn the_manual_shows_the_loop_that_is_tested() {
    let source = include_str!("follow.rs");
    assert!(include_str!("../../docs/LIBRARY.md").contains(source));
    let rustdoc = include_str!("../../crates/node/src/node/connect.rs");
    let rustdoc = rustdoc.replace("    /// ", "").replace("    ///", "");
    assert!(rustdoc.contains(source));
}

fn connect(ground: &Pair, node: &str) -> Visitor {
    let app = beamlink::connect(node).epmd_port(ground.epmd.port());
    let app = ground.run(app.cookie(COOKIE).reconnect().into_future());
    app.unwrap().timeout(LIMIT)
}

/// The other releases run in roots that have their own /tmp, but this host's /dev.
fn shared_file() -> (tempfile::NamedTempFile, String) {
    let file = tempfile::NamedTempFile::new_in("/dev/shm").unwrap();
    let path = file.path().to_str().unwrap().to_owned();
    (file, path)
}

fn start_feed(shop: &mut BeamNode, run: usize, path: &str, app: &Visitor) {
    shop.value(&format!(
        "Fixture.Feed.start({run}, {path:?}, :\"{}\")",
        app.name()
    ));
}

fn scope(app: &Visitor) -> Groups {
    Groups::start(app.runtime(), &Atom::from_static("Elixir.Phoenix.PubSub")).unwrap()
}

/// An axum handler that follows the manual's rule for retries. The node appends each request that
/// it runs to the file at `path`, which outlives it.
async fn handler(State((app, path)): State<(Visitor, String)>, id: String) -> &'static str {
    loop {
        let options = vec![Term::atom("append"), Term::atom("raw")];
        let write = app.apply::<()>("file", "write_file", (&path, &id, options));
        match write.await {
            Ok(()) => return "done",
            Err(error) if error.is_transient() && !error.may_have_acted() => {
                tokio::time::sleep(Duration::from_millis(10)).await;
            }
            Err(error) if error.may_have_acted() => return "uncertain",
            Err(error) => panic!("{error}"),
        }
    }
}

async fn post(address: SocketAddr, body: &str) -> String {
    let mut socket = TcpStream::connect(address).await.unwrap();
    let request = format!(
        "POST / HTTP/1.0\r\nContent-Length: {}\r\n\r\n{body}",
        body.len()
    );
    socket.write_all(request.as_bytes()).await.unwrap();
    let mut response = String::new();
    socket.read_to_string(&mut response).await.unwrap();
    response.split_once("\r\n\r\n").unwrap().1.to_owned()
}

/// Broadcasts ids by PubSub and to a group in turn. Returns those that may have been sent.
async fn publish(app: Visitor, is_done: Arc<AtomicBool>) -> Vec<String> {
    let (pubsub, groups) = (PubSub::new(app.runtime(), PUBSUB).unwrap(), scope(&app));
    let mut sent = Vec::new();
    for number in (0..).take_while(|_| !is_done.load(Relaxed)) {
        let id = format!("{}-{number}\n", ["topic", "group"][number % 2]);
        let count = match number % 2 {
            0 => (pubsub.broadcast("ids", &id).await.map(|()| 1)).map_err(Error::from),
            _ => (groups.broadcast(Term::atom("ids"), &id).await).map_err(Error::from),
        };
        let may_have_acted = count.map_or_else(|error| error.may_have_acted(), |count| count > 0);
        sent.extend(may_have_acted.then_some(id));
        tokio::time::sleep(Duration::from_millis(5)).await;
    }
    sent
}

#[test]
#[ignore = "system"]
fn the_rule_for_retries_runs_each_request_once_through_cuts_freezes_and_restarts() {
    const CLIENTS: usize = 4;
    const FAULTS: usize = 15;
    with_each(|ground| {
        let (file, path) = shared_file();
        let mut shop = ground.another(SHOP, COOKIE);
        let app = connect(ground, SHOP);
        let mut run = 1;
        start_feed(&mut shop, run, &path, &app);
        let router = Router::new().route("/", axum::routing::post(handler));
        let router = router.with_state((app.clone(), path.clone()));
        let listener = ground.run(TcpListener::bind("127.0.0.1:0")).unwrap();
        let address = listener.local_addr().unwrap();
        let server = ground
            .tokio
            .spawn(async { axum::serve(listener, router).await });
        let is_done = Arc::new(AtomicBool::new(false));
        let client = |client: usize| {
            let is_done = is_done.clone();
            ground.tokio.spawn(async move {
                let (mut answered, mut uncertain) = (Vec::new(), Vec::new());
                while !is_done.load(Relaxed) {
                    let id = format!("client{client}-{}\n", answered.len() + uncertain.len());
                    match post(address, &id).await.as_str() {
                        "done" => answered.push(id),
                        _ => uncertain.push(id),
                    }
                    tokio::time::sleep(Duration::from_millis(5)).await;
                }
                (answered, uncertain)
            })
        };
        let clients = Vec::from_iter((0..CLIENTS).map(client));
        let publisher = ground.tokio.spawn(publish(app.clone(), is_done.clone()));
        // The last run of which the manual's loop and a subscription have heard.
        let heard = Arc::new([0, 0].map(AtomicUsize::new));
        let (by_loop, by_topic) = (heard.clone(), heard.clone());
        let handle = move |body: Body| by_loop[0].store(body.typed().unwrap(), Relaxed);
        ground.run(async { manual::spawn(&app, handle) });
        let pubsub = PubSub::new(app.runtime(), PUBSUB).unwrap();
        let subscriber = ground.tokio.spawn(async move {
            let mut runs = pubsub.subscribe("runs").unwrap();
            while let Some(run) = runs.recv().await {
                by_topic[1].store(run.unwrap(), Relaxed);
            }
        });

        let written = || std::fs::read_to_string(&file).unwrap();
        let wait_for_work = |run: usize| {
            // Messages from before the fault may still be on their way.
            for _ in 0..2 {
                let before = written().len();
                heard.iter().for_each(|last| last.store(0, Relaxed));
                let has_written = |kind| written()[before..].matches(kind).count() > 3;
                let kinds = ["client", "topic", "group"];
                ground.until(|| kinds.map(has_written), [true; 3]);
                ground.until(|| heard.each_ref().map(|last| last.load(Relaxed)), [run; 2]);
            }
        };
        for fault in 0..FAULTS {
            wait_for_work(run);
            if fault % 3 == 0 {
                shop.value("Enum.each(Node.list(:hidden), &Node.disconnect/1)");
                continue;
            }
            if fault % 3 == 1 {
                shop.freeze();
                std::thread::sleep(Duration::from_millis(200));
            }
            shop.kill9();
            (shop, run) = (ground.another(SHOP, COOKIE), run + 1);
            start_feed(&mut shop, run, &path, &app);
        }
        wait_for_work(run);
        is_done.store(true, Relaxed);
        let results = ground.run(join_all(clients));
        let published = ground.run(publisher).unwrap();
        server.abort();
        subscriber.abort();
        app.runtime().stop();

        let written = written();
        let mut run = HashSet::new();
        for id in written.split_inclusive('\n') {
            assert!(run.insert(id), "{id} has run twice");
        }
        for (answered, uncertain) in results.into_iter().map(Result::unwrap) {
            assert!(uncertain.len() <= FAULTS, "{uncertain:?}");
            assert!(answered.iter().all(|id| run.remove(id.as_str())));
            for id in uncertain {
                run.remove(id.as_str());
            }
        }
        for id in published {
            run.remove(id.as_str());
        }
        assert_eq!(run, HashSet::new(), "these were reported as not sent");
    });
}

/// No call asks for a connection here.
#[test]
fn groups_and_pubsub_fail_while_the_node_is_down_and_return_by_themselves() {
    with_one(|ground| {
        let (file, path) = shared_file();
        let shop = ground.another(SHOP, COOKIE);
        let [listening, publishing, grouping] = [(); 3].map(|()| connect(ground, SHOP));
        let pubsub = |app: &Visitor| PubSub::new(app.runtime(), PUBSUB).unwrap();
        let (mut runs, groups) = ground.run(async {
            let runs = pubsub(&listening).subscribe::<u8>("runs");
            (runs.unwrap(), scope(&grouping))
        });
        shop.kill9();
        for app in [&listening, &publishing, &grouping] {
            ground.until(|| app.runtime().peers().len(), 0);
        }
        ground.run(async {
            assert!(pubsub(&listening).ready().await.is_err());
            assert!(pubsub(&publishing).ready().await.is_err());
            assert!(groups.ready().await.is_err());
            let by_topic = pubsub(&publishing).broadcast("ids", &"lost\n").await;
            let by_group = groups.broadcast(Term::atom("ids"), &"lost\n").await;
            for error in [
                Error::from(by_topic.unwrap_err()),
                by_group.unwrap_err().into(),
            ] {
                assert!(error.is_transient() && !error.may_have_acted(), "{error}");
            }
        });

        let mut shop = ground.another(SHOP, COOKIE);
        start_feed(&mut shop, 2, &path, &listening);
        assert_eq!(ground.run(runs.recv()), Some(Ok(2)));
        // An attempt from before the start may have failed just now.
        std::thread::sleep(Duration::from_millis(600));
        ground.run(async {
            let by_topic = pubsub(&publishing).broadcast("ids", &"1").await;
            groups.ready().await.unwrap();
            let by_group = groups.broadcast(Term::atom("ids"), &"1").await;
            assert_eq!((by_topic, by_group), (Ok(()), Ok(1)));
        });
        ground.until(|| std::fs::read_to_string(&file).unwrap(), "11".to_owned());
    });
}

/// A node that boots accepts connections before it starts its scope, which asks no hidden node.
#[test]
fn a_broadcast_reaches_a_scope_that_starts_after_the_visitor_has_reconnected() {
    with_one(|ground| {
        let (file, path) = shared_file();
        let shop = ground.another(SHOP, COOKIE);
        let app = connect(ground, SHOP);
        let groups = ground.run(async { scope(&app) });
        shop.kill9();
        ground.until(|| app.runtime().peers().len(), 0);
        let mut shop = ground.another(SHOP, COOKIE);
        ground.until(|| app.runtime().peers().len(), 1);
        let broadcast = |id: &str| ground.run(groups.broadcast(Term::atom("ids"), &id));
        assert_eq!(broadcast("early"), Ok(0));
        // From now on, the visitor asks by itself only every 0.8 s.
        std::thread::sleep(Duration::from_millis(1550));
        start_feed(&mut shop, 2, &path, &app);
        assert_eq!(broadcast("late"), Ok(1));
        ground.until(|| std::fs::read_to_string(&file).unwrap(), "late".into());
    });
}

/// With pauses that double, the visitor would ask after 6.3 s, and then only after 12.7 s.
#[test]
fn a_subscription_works_soon_after_a_slow_boot() {
    with_one(|ground| {
        let (_file, path) = shared_file();
        let mut shop = ground.another(SHOP, COOKIE);
        let app = connect(ground, SHOP);
        let pubsub = PubSub::new(app.runtime(), PUBSUB).unwrap();
        let mut runs = ground.run(async { pubsub.subscribe::<u8>("runs").unwrap() });
        std::thread::sleep(Duration::from_millis(6600));
        start_feed(&mut shop, 1, &path, &app);
        let started = Instant::now();
        assert_eq!(ground.run(runs.recv()), Some(Ok(1)));
        let late = started.elapsed();
        assert!(late < Duration::from_secs(4), "{late:?}");
    });
}

/// As behind NAT, the address in the node's name is silent for the node itself.
#[test]
fn a_node_that_cannot_reach_its_own_host_does_not_lock_its_visitor_out() {
    with_each(|ground| {
        let _silent = std::net::TcpListener::bind(("127.0.0.9", ground.epmd.port())).unwrap();
        let mut shop = ground.another("shop@127.0.0.9", COOKIE);
        let app = connect(ground, "shop@127.0.0.9=127.0.0.1");
        let send = format!("&send({{:nobody, :\"{}\"}}, &1)", app.name());
        shop.value(&format!(
            "spawn(fn -> Enum.each(Stream.interval(1), {send}) end)"
        ));
        for _ in 0..20 {
            assert!(app.runtime().disconnect(app.peer()));
            std::thread::sleep(Duration::from_millis(20));
            let sum = app.apply::<i64>("erlang", "+", (1, 2));
            assert_eq!(ground.run(sum.into_future()), Ok(3));
        }
    });
}

#[test]
fn a_node_that_allows_only_its_own_host_admits_a_visitor() {
    with_each(|ground| {
        let early = beamlink::connect("shop@127.0.0.9=127.0.0.1").epmd_port(ground.epmd.port());
        let early = ground.run(early.cookie(COOKIE).allow_down().into_future());
        let early = early.unwrap().timeout(LIMIT);
        let mut shop = ground.another("shop@127.0.0.9", COOKIE);
        shop.value(":net_kernel.allow([:\"127.0.0.9\"])");
        for app in [connect(ground, "shop@127.0.0.9=127.0.0.1"), early] {
            let sum = app.apply::<i64>("erlang", "+", (1, 2));
            assert_eq!(ground.run(sum.into_future()), Ok(3));
        }
    });
}

#[test]
fn a_visitor_warns_of_a_restart_while_processes_of_the_program_live() {
    // With only one subscriber, `tracing` skips a line that another thread has reached first.
    let _second = tracing::Dispatch::new(tracing_subscriber::registry());
    with_one(|ground| {
        let (file, _) = shared_file();
        let log = tracing_subscriber::fmt().with_writer(file.reopen().unwrap());
        let _log = tracing::subscriber::set_default(log.finish());
        // The subscriber belongs to this thread, so all tasks must run here.
        let mut tokio = tokio::runtime::Builder::new_current_thread();
        let tokio = tokio.enable_all().build().unwrap();
        let mut shop = ground.another(SHOP, COOKIE);
        let app = beamlink::connect(SHOP).epmd_port(ground.epmd.port());
        let app = tokio.block_on(app.cookie(COOKIE).reconnect().into_future());
        let app = app.unwrap().timeout(LIMIT);
        let pubsub = PubSub::new(app.runtime(), PUBSUB).unwrap();
        let _runs = tokio.block_on(async { pubsub.subscribe::<u8>("runs").unwrap() });
        let warnings = || {
            app.runtime().disconnect(app.peer());
            tokio.block_on(app.eval_erlang("1").run()).unwrap();
            let log = std::fs::read_to_string(&file).unwrap();
            log.matches("shop@localhost has restarted").count()
        };
        for has_process in [false, true] {
            if has_process {
                let waits = async |_: Process| std::future::pending::<()>().await;
                tokio.block_on(async { app.runtime().spawn(Default::default(), waits) });
            }
            assert_eq!(warnings(), 0, "the node has not restarted");
            shop.kill9();
            shop = ground.another(SHOP, COOKIE);
            assert_eq!(warnings(), usize::from(has_process));
        }
    });
}
