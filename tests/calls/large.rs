//! Large messages go both ways beside 1,000 small calls a second. Everything arrives intact, no
//! tick is missed, and the memory comes back. The benchmarks measure how long the small calls take.

use std::alloc::System;
use std::sync::{Arc, Mutex, mpsc};
use std::thread;
use std::time::{Duration, Instant};

use beamlink::otp::gen_server;
use beamlink::runtime::{Destination, Item, Process, Received, Runtime};
use beamlink::term::{Term, Typed};
use stats_alloc::{INSTRUMENTED_SYSTEM, StatsAlloc};

use crate::calls::ground::{LIMIT, Pair, peer, ticking_with_each};

/// Counts what is allocated: what the system shows may be kept by the allocator for next time.
#[global_allocator]
static HEAP: &StatsAlloc<System> = &INSTRUMENTED_SYSTEM;

const MIB: usize = 1024 * 1024;
/// Sizes, and how many of each: enough small calls go on meanwhile.
const MESSAGES: [(usize, usize); 3] = [(MIB, 200), (16 * MIB, 16), (256 * MIB, 2)];
/// Less than the smallest of the messages here; a BEAM's own needs go up and down more than that.
const KEPT: [usize; 2] = [MIB / 2, 8 * MIB];
/// From one small call to the next.
const PACE: Duration = Duration::from_millis(1);

#[test]
#[ignore = "long, alone"]
fn large_messages_and_small_calls_share_a_connection() {
    ticking_with_each(|ground| {
        let kept = keep(ground);
        ground.expect("Fixture.Keeper.check()", "{0, true}");
        let before = memory(ground);
        for (size, times) in MESSAGES {
            let expected = made(size);
            let binary = Term::Binary(expected.clone().into());
            beside_small_calls(ground, |ground| send(ground, &binary, times));
            ground.expect("Fixture.Keeper.check()", &format!("{{{times}, true}}"));

            ground.expect(&format!("Fixture.Keeper.make({size})"), ":ok");
            let send = format!("Fixture.Keeper.send_to({{:keeper, rust}}, {times})");
            beside_small_calls(ground, |ground| ground.expect(&send, ":ok"));
            let kept = std::mem::take(&mut *kept.lock().unwrap());
            assert!(kept.len() == times && kept.iter().all(|kept| *kept == expected));
        }
        // A BEAM frees what is no longer used in its own time.
        let begin = Instant::now();
        let after = loop {
            ground.expect("Fixture.Keeper.check()", "{0, true}");
            let after = memory(ground);
            let is_back = [0, 1].map(|at| after[at] < before[at] + KEPT[at]);
            if is_back == [true; 2] {
                break after;
            }
            assert!(begin.elapsed() < LIMIT, "{before:?} {after:?}");
        };
        eprintln!("ours and the BEAM's memory before {before:?} and after {after:?}");
        let lost = "for {_, :nodedown, ^rust, why} <- Fixture.Nodes.events(), do: why";
        ground.expect(lost, "[]");
    });
}

/// Makes a thousand small calls a second while `work` runs, without waiting for earlier ones. Each
/// must succeed.
fn beside_small_calls(ground: &mut Pair, work: impl FnOnce(&mut Pair)) {
    let (working, done) = mpsc::channel::<()>();
    let tokio = ground.tokio.handle().clone();
    let runtime = ground.node().runtime().clone();
    let pacer = thread::spawn(move || {
        let mut due = Instant::now();
        let mut calls = Vec::new();
        while done.try_recv() == Err(mpsc::TryRecvError::Empty) {
            due += PACE;
            thread::sleep(due.saturating_duration_since(Instant::now()));
            calls.push(tokio.spawn(small_call(runtime.clone(), calls.len())));
        }
        calls
    });
    work(ground);
    drop(working);
    let calls = pacer.join().unwrap();
    assert!(!calls.is_empty());
    for call in calls {
        ground.run(call).unwrap();
    }
}

async fn small_call(runtime: Runtime, number: usize) {
    let echo = Item::from(("echo", &peer()));
    let request = Typed(&number);
    let answer = gen_server::call(&runtime, echo, &request, LIMIT).await;
    let answer: usize = answer.unwrap().typed().unwrap();
    assert_eq!(answer, number);
}

/// As `Fixture.Keeper.binary/1` makes it.
fn made(size: usize) -> Vec<u8> {
    let period: Vec<u8> = (0..251).collect();
    let mut made = period.repeat(size / 251 + 1);
    made.truncate(size);
    made
}

/// Sends `binary` to the keeper so many times, each once the one before has arrived.
fn send(ground: &Pair, binary: &Term, times: usize) {
    let _tokio = ground.tokio.enter();
    let binary = binary.clone();
    let sender = ground.node().spawn(move |mut process: Process| async move {
        for _ in 0..times {
            let message = Term::tuple([Term::Pid(process.pid().clone()), binary.clone()]);
            let keeper = Destination::from(("keeper", &peer()));
            process.send(keeper, message).await.unwrap();
            let Received::Message(arrived) = process.receive().await else {
                panic!("a message");
            };
            arrived.typed::<usize>().unwrap();
        }
    });
    let ended = ground.run(sender.ended());
    assert_eq!(ended.reason(), &Term::atom("normal"));
}

type Kept = Arc<Mutex<Vec<bytes::Bytes>>>;

/// What `Fixture.Keeper` is there.
fn keep(ground: &Pair) -> Kept {
    let _tokio = ground.tokio.enter();
    let kept = Kept::default();
    let keeping = kept.clone();
    let keeper = ground.node().spawn(move |mut process: Process| async move {
        while let Received::Message(body) = process.receive().await {
            let Ok(Term::Tuple(parts)) = body.term() else {
                panic!("a tuple");
            };
            let Ok([Term::Pid(from), Term::Binary(binary)]) =
                <[Term; 2]>::try_from(parts.into_vec())
            else {
                panic!("a pid and a binary");
            };
            let size = Term::from(binary.len() as i64);
            keeping.lock().unwrap().push(binary);
            process.send(from, size).await.unwrap();
        }
    });
    ground.node().register("keeper", keeper.pid()).unwrap();
    kept
}

/// Bytes in use here and at the BEAM.
fn memory(ground: &mut Pair) -> [usize; 2] {
    let theirs = ground.ask(":erlang.memory(:total)").parse().unwrap();
    let heap = HEAP.stats();
    [heap.bytes_allocated - heap.bytes_deallocated, theirs]
}
