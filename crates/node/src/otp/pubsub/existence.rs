//! Finds out whether any node runs a PubSub, so that a misspelled name does not go unnoticed.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use futures_util::stream::{FuturesUnordered, StreamExt as _};
use tokio::sync::SetOnce;
use tokio::time::{Instant, timeout_at};

use crate::dist::Flags;
use crate::lock::Lock;
use crate::otp::erpc::{self, Request, RpcError};
use crate::runtime::{Connection, Runtime};
use crate::term::{Atom, Term};
use crate::{NodeName, task};

/// How long callers wait for the answer to one question.
const WAIT: Duration = Duration::from_secs(1);

/// Whether any node has had a PubSub since this node started.
#[derive(Debug, Default)]
pub(super) struct Existence(AtomicBool);

/// What a peer has said about a PubSub.
#[derive(Clone, Copy, PartialEq)]
enum Answer {
    Runs,
    /// The peer is a BEAM, and does not run it.
    Denied,
    /// The peer is a beamlink node, and does not subscribe now. That proves nothing, because it
    /// has a worker only while it subscribes.
    NotBeam,
    Unknown,
}

struct Question {
    deadline: Instant,
    /// The answer, and how long it took.
    answer: SetOnce<(Answer, Duration)>,
}

/// The latest question about one PubSub on one connection.
#[derive(Default)]
struct Latest(Mutex<Option<Arc<Question>>>);

impl Latest {
    fn is_not_beam(&self) -> bool {
        let question = self.0.lock().unpoisoned();
        let answer = question.as_ref().and_then(|question| question.answer.get());
        matches!(answer, Some((Answer::NotBeam, _)))
    }
}

impl Existence {
    pub(super) fn is_known(&self) -> bool {
        self.0.load(Ordering::Relaxed)
    }

    /// Asks the peers for the worker `group`. Returns true if no node has ever had it, and all
    /// BEAMs, at least one, say that they do not have it now.
    pub(super) async fn is_denied(self: &Arc<Self>, runtime: &Runtime, group: &Atom) -> bool {
        if self.is_known() {
            return false;
        }
        // Leave out peers without the flag `SPAWN`, which are not BEAMs.
        let mut connections = runtime.connections();
        connections.retain(|connection| connection.has(Flags::SPAWN));
        let is_not_beam = |peer: &Arc<Connection>| peer.attached.get::<Latest>(group).is_not_beam();
        // Skip the questions if all peers are guests. A guest has the worker only while it has a
        // subscriber, so its "no" proves nothing. A node that has not joined does ask them, because
        // its broadcast fails unless one of them subscribes.
        if runtime.has_joined() && connections.iter().all(is_not_beam) {
            return false;
        }
        let questions = connections.iter();
        let questions = questions.map(|connection| self.question(runtime, connection, group));
        let mut answers = FuturesUnordered::from_iter(questions.map(|question| async move {
            match question.answer.get() {
                Some(answer) => Some(answer.0),
                None if question.deadline <= Instant::now() => None,
                None => {
                    let answer = timeout_at(question.deadline, question.answer.wait()).await;
                    answer.ok().map(|answer| answer.0)
                }
            }
        }));
        let mut is_denied = false;
        while let Some(answer) = answers.next().await {
            match answer {
                Some(Answer::Denied) => is_denied = true,
                Some(Answer::NotBeam) => {}
                Some(Answer::Runs | Answer::Unknown) | None => return false,
            }
        }
        // A node that a supervised program is still connecting to may have the PubSub.
        is_denied && runtime.listed_except(&runtime.peers()).is_empty()
    }

    /// Returns the open question on a connection, or asks a new one, because a node can start the
    /// PubSub at any time.
    fn question(
        self: &Arc<Self>,
        runtime: &Runtime,
        connection: &Connection,
        group: &Atom,
    ) -> Arc<Question> {
        let latest = connection.attached.get::<Latest>(group);
        let mut latest = latest.0.lock().unpoisoned();
        let wait = match latest.as_ref().map(|last| (last, last.answer.get())) {
            Some((open, None)) => return open.clone(),
            // Do not wait for a peer that was too slow last time, or it would delay each broadcast.
            Some((_, Some((_, time)))) if *time > WAIT => Duration::ZERO,
            _ => WAIT,
        };
        let asked = Instant::now();
        let (deadline, answer) = (asked + wait, SetOnce::new());
        let question = Arc::new(Question { deadline, answer });
        *latest = Some(question.clone());
        let (existence, open) = (self.clone(), question.clone());
        let (runtime, peer) = (runtime.clone(), connection.info().name.clone());
        let group = group.clone();
        task::spawn(async move {
            let answer = ask(&runtime, &peer, group).await.unwrap_or(Answer::Unknown);
            existence
                .0
                .fetch_or(answer == Answer::Runs, Ordering::Relaxed);
            let _ = open.answer.set((answer, asked.elapsed()));
        });
        question
    }
}

async fn ask(runtime: &Runtime, peer: &NodeName, group: Atom) -> Result<Answer, RpcError> {
    let call = |function, arguments| {
        erpc::call(
            runtime,
            Request::of(peer, function, arguments).timeout(Duration::MAX),
        )
    };
    let name = vec![Term::Atom(group)];
    if call(("erlang", "whereis"), name.clone())
        .await?
        .as_pid()
        .is_some()
    {
        return Ok(Answer::Runs);
    }
    let machine = call(("erlang", "system_info"), vec![Term::atom("machine")]).await?;
    if machine == Term::charlist("beamlink") {
        return Ok(Answer::NotBeam);
    }
    if !runtime.is_visit() {
        return Ok(Answer::Denied);
    }
    // A visitor's peer also answers for the nodes that only it can reach.
    let nodes = call(("erlang", "nodes"), Vec::new()).await?;
    let arguments = vec![
        nodes,
        Term::atom("erlang"),
        Term::atom("whereis"),
        Term::list(name),
    ];
    let answers = call(("erpc", "multicall"), arguments).await?;
    let mut verdict = Answer::Denied;
    for answer in answers.as_list().unwrap_or_default() {
        match answer.as_tuple() {
            Some([_, Term::Pid(_)]) => return Ok(Answer::Runs),
            Some([_, found]) if found.as_atom() == Some("undefined") => {}
            _ => verdict = Answer::Unknown,
        }
    }
    Ok(verdict)
}
