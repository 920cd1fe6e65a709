//! What a server owes its callers whatever goes wrong. How a BEAM sees it: `tests/calls/servers.rs`.

use std::time::Duration;

use tokio::sync::mpsc::{UnboundedSender, unbounded_channel};

use super::*;
use crate::otp::supervisor::Supervisor;
use crate::otp::tests::runtime;
use crate::runtime::{Exit, Item};
use crate::term::{Atom, Term};

const LIMIT: Duration = Duration::from_secs(10);

/// Replies with a value that cannot be a term, and reports every message that it receives.
struct Odd(UnboundedSender<Info<Term>>);

impl GenServer for Odd {
    type Call = ();
    type Reply = f64;
    type Cast = u64;
    type Info = Term;
    type Continue = ();

    async fn handle_call(
        &mut self,
        _: (),
        _: ReplyTo<f64>,
        context: &mut Context<'_, Self>,
    ) -> Answer<f64> {
        context.idle_timeout(Duration::from_millis(50));
        Answer::Reply(f64::NAN)
    }

    async fn handle_info(&mut self, info: Info<Term>, _: &mut Context<'_, Self>) {
        self.0.send(info).unwrap();
    }
}

#[tokio::test]
async fn who_is_replied_what_no_term_can_be_hears_of_that() {
    let runtime = runtime();
    let (told, mut telling) = unbounded_channel();
    let server = start(&runtime, Odd(told), ServerOptions::default())
        .await
        .unwrap();
    let item = Item::Pid(server.pid().clone());
    let answer = call(&runtime, item, &Term::atom("nil"), LIMIT)
        .await
        .unwrap();
    let answer = answer.term().unwrap().to_elixir().to_string();
    assert!(answer.starts_with("{:error, {:bad_reply,"), "{answer}");
    // What it does not understand is none of its messages: the timeout stays.
    let cast = Term::tuple([Term::atom("$gen_cast"), Term::atom("odd")]);
    let to = crate::runtime::Destination::Pid(server.pid().clone());
    runtime.answer(server.pid(), &to, cast);
    let told = tokio::time::timeout(LIMIT, telling.recv()).await;
    assert_eq!(told.unwrap(), Some(Info::Timeout));
}

#[tokio::test]
async fn the_name_of_a_server_that_did_not_start_is_free() {
    struct Refuses;
    impl GenServer for Refuses {
        type Call = ();
        type Reply = ();
        type Cast = ();
        type Info = ();
        type Continue = ();

        async fn init(&mut self, _: &mut Context<'_, Self>) -> Result<(), Exit> {
            Err(Exit::with(Term::atom("no")))
        }

        async fn handle_call(
            &mut self,
            (): (),
            _: ReplyTo<()>,
            _: &mut Context<'_, Self>,
        ) -> Answer<()> {
            Answer::Reply(())
        }
    }
    let runtime = runtime();
    for _ in 0..1000 {
        let options = ServerOptions {
            name: Some(Atom::from_static("refuses")),
            ..ServerOptions::default()
        };
        let refused = start(&runtime, Refuses, options).await.unwrap_err();
        assert_eq!(refused, StartError::Init(Term::atom("no")));
    }
}

#[tokio::test]
async fn a_supervisor_outlives_the_exits_of_strangers() {
    let runtime = runtime();
    let supervisor = Supervisor::new().start(&runtime).await.unwrap();
    let pid = supervisor.pid().clone();
    let stranger = runtime.spawn_handle(Default::default(), async move |process| {
        process.exit(&pid, Term::atom("shutdown"));
    });
    stranger.ended().await;
    let item = Item::Pid(supervisor.pid().clone());
    let count = Term::atom("count_children");
    call(&runtime, item, &count, LIMIT).await.unwrap();
    supervisor.exit(Term::atom("shutdown"));
    assert_eq!(*supervisor.ended().await.reason(), Term::atom("shutdown"));

    let parent = runtime.spawn_handle(Default::default(), async |mut process| {
        process.receive().await;
    });
    let owned = Supervisor::new().parent(parent.pid().clone());
    let owned = owned.start(&runtime).await.unwrap();
    parent.exit(Term::atom("gone"));
    assert_eq!(*owned.ended().await.reason(), Term::atom("gone"));
}

/// One thread, because the subscriber is that of this thread.
#[tokio::test(flavor = "current_thread")]
async fn a_flood_of_what_is_not_understood_does_not_flood_the_log() {
    // With a single subscriber, `tracing` lets another test's thread disable a callsite for all.
    let _second = tracing::Dispatch::new(tracing_subscriber::registry());
    let (lines, log) = std::sync::mpsc::channel();
    let _guard = tracing::subscriber::set_default(
        tracing_subscriber::fmt()
            .with_writer(move || Counted(lines.clone()))
            .finish(),
    );
    let runtime = runtime();
    let (told, mut telling) = unbounded_channel();
    let server = start(&runtime, Odd(told), ServerOptions::default())
        .await
        .unwrap();
    let to = crate::runtime::Destination::Pid(server.pid().clone());
    for _ in 0..10_000 {
        let cast = Term::tuple([Term::atom("$gen_cast"), Term::atom("odd")]);
        runtime.answer(server.pid(), &to, cast);
    }
    runtime.answer(server.pid(), &to, Term::atom("last"));
    let told = tokio::time::timeout(LIMIT, telling.recv()).await;
    assert_eq!(told.unwrap(), Some(Info::Message(Term::atom("last"))));
    let lines = log.try_iter().count();
    assert!((1..=10).contains(&lines), "{lines} lines");
}

struct Counted(std::sync::mpsc::Sender<()>);

impl std::io::Write for Counted {
    fn write(&mut self, line: &[u8]) -> std::io::Result<usize> {
        self.0.send(()).map_err(std::io::Error::other)?;
        Ok(line.len())
    }

    fn flush(&mut self) -> std::io::Result<()> {
        Ok(())
    }
}
