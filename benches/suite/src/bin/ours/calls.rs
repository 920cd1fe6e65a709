//! Calls to `:echo` of a peer, and an `echo` here.

use std::sync::Arc;
use std::time::{Duration, Instant};

use beamlink::NodeName;
use beamlink::otp::gen_server::{self, CallError, Context, GenServer, ReplyTo};
use beamlink::runtime::Runtime;
use beamlink::term::{Atom, Term};

use crate::{Answer, percentiles};

const LIMIT: Duration = Duration::from_secs(10);

/// Answers each call with its request.
pub(crate) struct Echo;

impl GenServer for Echo {
    type Call = Term;
    type Reply = Term;
    type Cast = Term;
    type Info = Term;
    type Continue = ();

    async fn handle_call(
        &mut self,
        request: Term,
        _: ReplyTo<Term>,
        _: &mut Context<'_, Self>,
    ) -> gen_server::Answer<Term> {
        gen_server::Answer::Reply(request)
    }
}

fn get_key() -> Term {
    Term::tuple([Term::atom("get"), Term::atom("key")])
}

async fn call(runtime: &Runtime, peer: &NodeName) -> Result<(), CallError> {
    let request = get_key();
    let answer = gen_server::call(runtime, ("echo", peer).into(), &request, LIMIT).await?;
    match answer.term() {
        Ok(answer) if answer == request => Ok(()),
        other => panic!("{other:?} is no echo"),
    }
}

/// One after the other: p50 and p99 in µs.
pub(crate) async fn calls(runtime: Runtime, peer: NodeName, count: usize) -> Answer {
    let mut micros = Vec::with_capacity(count);
    for _ in 0..count {
        let start = Instant::now();
        call(&runtime, &peer).await?;
        micros.push(start.elapsed().as_secs_f64() * 1e6);
    }
    Ok(percentiles(micros).into())
}

/// The same for `erpc` of `erlang:node/0`.
pub(crate) async fn rpcs(runtime: Runtime, peer: NodeName, count: usize) -> Answer {
    use beamlink::otp::erpc::{Request, call};
    let (module, function) = (Atom::from_static("erlang"), Atom::from_static("node"));
    let mut micros = Vec::with_capacity(count);
    for _ in 0..count {
        let start = Instant::now();
        call(
            &runtime,
            Request::new(&peer, &module, &function, Vec::new()),
        )
        .await?;
        micros.push(start.elapsed().as_secs_f64() * 1e6);
    }
    Ok(percentiles(micros).into())
}

/// Sends `count` binaries of `size` bytes to the peer's `depot`, or without a size fetches them,
/// and calls `echo` every `pace` ms. Returns the p99 of these calls in µs, from when each was due.
pub(crate) async fn beside(
    runtime: Runtime,
    peer: NodeName,
    count: usize,
    size: Option<usize>,
    pace: u64,
) -> Answer {
    let request = size.map_or(Term::atom("give"), |size| {
        Term::Binary(vec![7; size].into())
    });
    let (caller, owner) = (runtime.clone(), peer.clone());
    let mover = tokio::spawn(async move {
        for _ in 0..count {
            gen_server::call(&caller, ("depot", &owner).into(), &request, 6 * LIMIT).await?;
        }
        Ok::<_, CallError>(())
    });
    let mut ticks = tokio::time::interval(Duration::from_millis(pace));
    let mut calls = tokio::task::JoinSet::new();
    while !mover.is_finished() {
        let (due, runtime, peer) = (ticks.tick().await, runtime.clone(), peer.clone());
        calls.spawn(async move {
            let called = call(&runtime, &peer).await;
            called.map(|()| due.elapsed().as_secs_f64() * 1e6)
        });
    }
    mover.await??;
    let micros = calls.join_all().await.into_iter();
    let [_, p99] = percentiles(micros.collect::<Result<_, _>>()?);
    Ok(vec![p99])
}

/// Many callers at once, `each` so many calls: p50 and p99 in µs, and calls a second.
pub(crate) async fn many(runtime: &Runtime, peer: NodeName, callers: usize, each: usize) -> Answer {
    let peer = Arc::new(peer);
    let start = Instant::now();
    let mut tasks = tokio::task::JoinSet::new();
    for _ in 0..callers {
        let (runtime, peer) = (runtime.clone(), peer.clone());
        tasks.spawn(async move {
            let mut micros = Vec::with_capacity(each);
            for _ in 0..each {
                let start = Instant::now();
                call(&runtime, &peer).await?;
                micros.push(start.elapsed().as_secs_f64() * 1e6);
            }
            Ok::<_, CallError>(micros)
        });
    }
    let mut all = Vec::with_capacity(callers * each);
    while let Some(done) = tasks.join_next().await {
        all.extend(done??);
    }
    let rate = (callers * each) as f64 / start.elapsed().as_secs_f64();
    let [p50, p99] = percentiles(all);
    Ok(vec![p50, p99, rate])
}
