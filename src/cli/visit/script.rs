//! Erlang expressions that a node evaluates for a command. Every release of OTP can run them, and no module has to be installed there.

use std::pin::Pin;
use std::time::Duration;

use beamlink::NodeName;
use beamlink::node::Visitor;
use beamlink::otp::erpc::{self, Request, RpcError};
use beamlink::otp::script;
use beamlink::runtime::{Process, Received, Runtime, SpawnOptions};
use beamlink::term::{Atom, Pid, Term};
use tokio::sync::{mpsc, oneshot};

use super::AS_LONG_AS_IT_TAKES;

/// How long a node may take to parse a script.
const PARSE_LIMIT: Duration = Duration::from_secs(30);

/// The source of a script, and the values of its free variables.
#[derive(Debug, Clone)]
pub(crate) struct Script {
    source: &'static str,
    variables: Vec<(&'static str, Term)>,
}

impl Script {
    pub(crate) fn new(source: &'static str) -> Script {
        let variables = Vec::new();
        Script { source, variables }
    }

    /// Binds a variable. The value travels as a term, so it is never parsed as code.
    pub(crate) fn bind(mut self, name: &'static str, value: impl Into<Term>) -> Script {
        self.variables.push((name, value.into()));
        self
    }

    /// Lets `peer` evaluate the script within `limit`, and returns the value of its last expression.
    pub(crate) async fn run(
        self,
        runtime: &Runtime,
        peer: &NodeName,
        group_leader: Option<&Pid>,
        limit: Duration,
    ) -> Result<Term, RpcError> {
        let expressions = script::parse(runtime, peer, self.source, PARSE_LIMIT).await?;
        let arguments = vec![expressions, script::bindings(self.variables)];
        let (module, function) = (Atom::from_static("erl_eval"), Atom::from_static("exprs"));
        let mut request = Request::new(peer, &module, &function, arguments).timeout(limit);
        if let Some(leader) = group_leader {
            request = request.group_leader(leader);
        }
        Ok(script::value(&erpc::call(runtime, request).await?))
    }
}

/// A script that keeps running, and sends a batch only when the command asks for one. The node therefore never waits for a
/// command that is stopped, or whose output nobody reads.
///
/// The script gets the variable `Reader`, and ends when that process ends. It sends `{self(), Batch}` to `Reader`, and waits for
/// the message `Reader` before each further batch.
pub(crate) struct Relay<'a> {
    asks: mpsc::Sender<oneshot::Sender<Term>>,
    running: Pin<Box<dyn Future<Output = Result<Term, RpcError>> + 'a>>,
}

/// What a [`Relay`] has done next.
pub(crate) enum Relayed {
    Batch(Term),
    /// The script has returned this value.
    Ended(Term),
}

impl Relay<'_> {
    /// Prepares the script. The first call of [`Relay::next`] starts it.
    pub(crate) fn new(visitor: &Visitor, script: Script) -> Relay<'_> {
        let runtime = visitor.runtime();
        let (asks, asked) = mpsc::channel(1);
        let reader = runtime.spawn(SpawnOptions::default(), async move |process| {
            read(process, asked).await;
        });
        let script = script.bind("Reader", Term::Pid(reader));
        let running = Box::pin(script.run(runtime, visitor.peer(), None, AS_LONG_AS_IT_TAKES));
        Relay { asks, running }
    }

    /// Asks for a batch and waits for it. It must not be called again once it has returned anything else.
    pub(crate) async fn next(&mut self) -> Result<Relayed, RpcError> {
        let (answer, answered) = oneshot::channel();
        // If the reader has ended, the script ends too.
        let _ = self.asks.send(answer).await;
        tokio::select! {
            biased;
            Ok(batch) = answered => Ok(Relayed::Batch(batch)),
            ended = &mut self.running => ended.map(Relayed::Ended),
        }
    }
}

/// Runs the process `Reader` until the command asks no more.
async fn read(
    mut process: Process,
    mut asked: mpsc::Receiver<oneshot::Sender<Term>>,
) -> Option<()> {
    let own = Term::Pid(process.pid().clone());
    let mut answer = asked.recv().await?;
    while let Received::Message(body) = process.receive().await {
        let term = body.term().ok()?;
        if let Some([Term::Pid(relay), batch]) = term.as_tuple() {
            answer.send(batch.clone()).ok()?;
            answer = asked.recv().await?;
            process.send(relay.clone(), own.clone()).await.ok()?;
        }
    }
    None
}
