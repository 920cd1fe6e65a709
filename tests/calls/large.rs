//! Large messages both ways while 1,000 small calls a second go on: these are hardly felt, ticks are not missed, and the
//! memory comes back.

use std::alloc::System;
use std::sync::{Arc, Mutex, mpsc};
use std::thread;
use std::time::{Duration, Instant};

use beamlink::otp::gen_server;
use beamlink::runtime::{Destination, Item, Process, Received, Runtime};
use beamlink::term::{Term, Typed};
use stats_alloc::{INSTRUMENTED_SYSTEM, StatsAlloc};

use crate::calls::ground::{COOKIE, LIMIT, Pair, peer, ticking_with_each};

/// Counts what is allocated: what the system shows may be kept by the allocator for next time.
#[global_allocator]
static HEAP: &StatsAlloc<System> = &INSTRUMENTED_SYSTEM;

const MIB: usize = 1024 * 1024;
/// Sizes, and how many of each: enough small calls go on meanwhile.
const MESSAGES: [(usize, usize); 3] = [(MIB, 200), (16 * MIB, 16), (256 * MIB, 2)];
/// The p99 of the small calls may grow this much.
const FACTOR: u32 = 20;
/// And so much beyond what two BEAMs have between them: this build is not optimised.
const OF_BEAMS: u32 = 3;
/// Others use this machine, too; what they add is not there three times in a row.
const ATTEMPTS: usize = 3;
/// Less than the smallest of the messages here; a BEAM's own needs go up and down more than that.
const KEPT: [usize; 2] = [MIB / 2, 8 * MIB];
/// From one small call to the next.
const PACE: Duration = Duration::from_millis(1);
const IDLE: Duration = Duration::from_millis(600);

#[test]
#[ignore = "long, alone"]
fn large_messages_hardly_slow_small_calls() {
    ticking_with_each("large_messages", |ground| {
        let kept = keep(ground);
        ground.expect("Fixture.Keeper.check()", "{0, true}");
        let before = memory(ground);
        for (size, times) in MESSAGES {
            hardly_felt(ground, "out", size, times, |ground| {
                let binary = Term::Binary(made(size).into());
                let busy = p99_during(ground, |ground| send(ground, &binary, times));
                ground.expect("Fixture.Keeper.check()", &format!("{{{times}, true}}"));
                busy
            });
            hardly_felt(ground, "in", size, times, |ground| {
                ground.expect(&format!("Fixture.Keeper.make({size})"), ":ok");
                let send = format!("Fixture.Keeper.send_to({{:keeper, rust}}, {times})");
                let busy = p99_during(ground, |ground| ground.expect(&send, ":ok"));
                let kept = std::mem::take(&mut *kept.lock().unwrap());
                let expected = made(size);
                assert!(kept.len() == times && kept.iter().all(|kept| *kept == expected));
                busy
            });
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

/// Asserts that the p99 that `measure` returns is below [`FACTOR`] times that of an idle
/// connection, or below [`OF_BEAMS`] times that between two BEAMs. A BEAM copies a complete message
/// in one go, and no peer can keep the other messages from waiting for that.
///
/// On a virtual machine, the cost of new memory can change tenfold within seconds. So each attempt
/// measures the BEAMs again, and `measure` must free the messages that have arrived.
fn hardly_felt(
    ground: &mut Pair,
    direction: &str,
    size: usize,
    times: usize,
    measure: impl Fn(&mut Pair) -> Duration,
) {
    let what = format!("{} MiB {direction}", size / MIB);
    for _ in 0..ATTEMPTS {
        let idle = p99_during(ground, |_| thread::sleep(IDLE));
        let among_beams = between_beams(ground, size, times);
        let busy = measure(ground);
        eprintln!("{what}: p99 {busy:.1?}, idle {idle:.1?}, between BEAMs {among_beams:.1?}");
        if busy < (among_beams * OF_BEAMS).max(idle * FACTOR) {
            return;
        }
    }
    panic!("{what}: the small calls were too slow in all {ATTEMPTS} attempts");
}

/// The p99 of small calls from one BEAM to another while the same messages go the way of the calls, or the other way:
/// the greater of both.
fn between_beams(ground: &mut Pair, size: usize, times: usize) -> Duration {
    let mut other = ground.another("other@localhost", COOKIE);
    let make = format!("Fixture.Keeper.make({size})");
    assert_eq!(other.value(&make), ":ok");
    ground.expect(&make, ":ok");
    let out = format!("Fixture.Keeper.send_to({{:keeper, other}}, {times})");
    let arguments = format!("[{{:keeper, node()}}, {times}]");
    let back = format!(":erpc.call(other, Fixture.Keeper, :send_to, {arguments}, :infinity)");
    let p99 = [out, back].map(|work| {
        let measured = format!(
            "other = :other@localhost; true = Node.connect(other); \
             Fixture.Load.p99_during({{:echo, other}}, fn -> :ok = {work} end)"
        );
        Duration::from_micros(ground.ask(&measured).parse().unwrap())
    });
    let checked = format!("{{{times}, true}}");
    assert_eq!(other.value("Fixture.Keeper.check()"), checked);
    ground.expect("Fixture.Keeper.check()", &checked);
    other.stop();
    p99[0].max(p99[1])
}

/// Makes a thousand small calls a second while `work` runs, without waiting for earlier ones, and
/// returns their p99. Each counts from when it was due, and must succeed.
fn p99_during(ground: &mut Pair, work: impl FnOnce(&mut Pair)) -> Duration {
    let (working, done) = mpsc::channel::<()>();
    let tokio = ground.tokio.handle().clone();
    let runtime = ground.node().runtime().clone();
    let pacer = thread::spawn(move || {
        let mut due = Instant::now();
        let mut calls = Vec::new();
        while done.try_recv() == Err(mpsc::TryRecvError::Empty) {
            due += PACE;
            thread::sleep(due.saturating_duration_since(Instant::now()));
            calls.push(tokio.spawn(small_call(runtime.clone(), calls.len(), due)));
        }
        calls
    });
    work(ground);
    drop(working);
    let calls = pacer.join().unwrap().into_iter();
    let mut times: Vec<_> = calls.map(|call| ground.run(call).unwrap()).collect();
    times.sort();
    times[times.len() * 99 / 100]
}

async fn small_call(runtime: Runtime, number: usize, due: Instant) -> Duration {
    let echo = Item::from(("echo", &peer()));
    let request = Typed(&number);
    let answer = gen_server::call(&runtime, echo, &request, LIMIT).await;
    let answer: usize = answer.unwrap().typed().unwrap();
    assert_eq!(answer, number);
    due.elapsed()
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
