//! How far `join --backup` lags behind a store, beside the time that one export takes.

use std::fs::File;
use std::io::{Read as _, Seek as _, SeekFrom};
use std::path::Path;
use std::process::{Command, Stdio};
use std::thread::sleep;
use std::time::{Duration, Instant};

use interop::{BeamNode, EventStore};

use super::{Measured, Plan};
use crate::cores::{self, FAR, NEAR};
use crate::failure::Failure;
use crate::lab::{COOKIE, Lab};
use crate::row::{Cells, OURS, Row, Target};
use crate::worker::{Worker, status_kib};

const EVENTS: usize = 100_000;
/// How many events are stored by one request, which must answer within the harness's time limit.
const BATCH: usize = 5_000;
/// The number of appends in a round.
const APPENDS: usize = 20;
const LIMIT: Duration = Duration::from_secs(120);

pub(super) fn measure(lab: &mut Lab, plan: Plan) -> Result<Measured, Failure> {
    let mut rows = Vec::new();
    for streams in [100, plan.of(20_000)] {
        rows.extend(measure_with(lab, plan, streams)?);
    }
    Ok(rows.into())
}

fn measure_with(lab: &Lab, plan: Plan, streams: usize) -> Result<[Row; 2], Failure> {
    let (epmd, events) = (lab.epmd.port(), plan.of(EVENTS));
    let mut store = cores::on(FAR, || EventStore::start(COOKIE, epmd))?;
    fill(&mut store, events, streams)?;
    if store.is_real() {
        set_triggers(&mut store.members[0], true)?;
    }
    let mut gateway = cores::on(NEAR, || store.gateway());
    let (directory, peer) = (tempfile::tempdir()?, store.members[0].name());
    let program = lab.programs.beamlink()?;
    let beamlink = |arguments: &[&str]| {
        let mut command = Command::new(program);
        command
            .args(arguments)
            .env("ERL_EPMD_PORT", epmd.to_string())
            .env("RELEASE_COOKIE", COOKIE)
            .env("BEAMLINK_STATE_DIR", "none");
        command
    };
    let mut join = beamlink(&["join", "--hidden", "--no-gossip", "--peer", peer]);
    join.args(["--name", "zz_maint_backup@localhost", "--log", "error"]);
    let guest = Worker::spawn(NEAR, join.arg("--backup").arg(directory.path()))?;
    let path = directory.path().join("reg_gh/000001.events");
    // An event of the stream that sorts last arrives at the end of the first copy.
    call(&mut gateway, r#"append("zz", "first-copy", hd(workers()))"#)?;
    wait_for(&path, 0, "first-copy")?;
    let [mut lag, mut memory] = <[Cells; 2]>::default();
    for round in 0..plan.rounds {
        let mut worst = Duration::ZERO;
        for number in 0..APPENDS {
            // Vary the pause, so that the appends fall at all times of the backup's rounds.
            sleep(Duration::from_millis(rand::random_range(0..250)));
            let (id, offset) = (format!("lag-{round}-{number}."), path.metadata()?.len());
            let stream = format!("s{}", rand::random_range(0..streams));
            call(
                &mut gateway,
                &format!("append({stream:?}, {id:?}, hd(workers()))"),
            )?;
            worst = worst.max(wait_for(&path, offset, &id)?);
        }
        lag.add(OURS, worst.as_secs_f64());
        let (mut export, begin) = (
            beamlink(&["events", "export", "-", "-n", peer]),
            Instant::now(),
        );
        let exported = cores::on(NEAR, || export.stdout(Stdio::null()).output())?;
        if !exported.status.success() {
            return Err(Failure(format!("the export has failed: {exported:?}")));
        }
        lag.add("one export", begin.elapsed().as_secs_f64());
    }
    memory.add(OURS, status_kib(guest.pid(), "VmHWM:")? / 1024.0);
    let kind = if store.is_real() {
        "ExESDB"
    } else {
        "stand-in"
    };
    let size = format!("{events} events in {streams} streams, {kind}");
    // The stand-in has no Raft log, so only the real store has targets.
    let target = |most| Vec::from_iter(store.is_real().then(|| Target::at_most(most)));
    Ok([
        Row::new(
            "backup",
            format!("the worst lag, {size}"),
            "s",
            lag,
            target(2.0),
        ),
        Row::new(
            "backup",
            format!("the peak memory, {size}"),
            "MiB",
            memory,
            target(61.0),
        ),
    ])
}

/// Lets the real ExESDB's trigger run for each new event, or for none.
pub(super) fn set_triggers(member: &mut BeamNode, is_active: bool) -> Result<(), Failure> {
    call(
        member,
        &format!("Fixture.EventStore.Triggers.set({is_active})"),
    )
}

/// Stores so many events, in turn in so many streams. It turns the real ExESDB's trigger off first,
/// whose queue would otherwise block the store for minutes.
pub(super) fn fill(store: &mut EventStore, events: usize, streams: usize) -> Result<(), Failure> {
    if store.is_real() {
        for member in &mut store.members {
            call(member, "Fixture.EventStore.Triggers.take_over()")?;
            call(
                member,
                ":logger.set_module_level(:khepri_event_handler, :none)",
            )?;
        }
        set_triggers(&mut store.members[0], false)?;
    }
    let member = &mut store.members[0];
    (0..events).step_by(BATCH).try_for_each(|first| {
        let last = events.min(first + BATCH) - 1;
        call(member, &format!("fill({first}..{last}, {streams})"))
    })
}

/// Calls a function of `Fixture.EventStore`.
pub(super) fn call(node: &mut BeamNode, call: &str) -> Result<(), Failure> {
    let said = node.ask(&format!("import Fixture.EventStore, warn: false; {call}"));
    said.map(drop)
        .map_err(|error| Failure(format!("{call}: {error:?}")))
}

/// Returns how long it takes until the file has `text` after `offset`.
fn wait_for(path: &Path, mut offset: u64, text: &str) -> Result<Duration, Failure> {
    let begin = Instant::now();
    while begin.elapsed() < LIMIT {
        if let Ok(mut file) = File::open(path) {
            let mut bytes = Vec::new();
            file.seek(SeekFrom::Start(offset))?;
            file.read_to_end(&mut bytes)?;
            if bytes
                .windows(text.len())
                .any(|window| window == text.as_bytes())
            {
                return Ok(begin.elapsed());
            }
            // Read the last bytes again, because they may be the beginning of the text.
            offset += bytes.len().saturating_sub(text.len()) as u64;
        }
        sleep(Duration::from_millis(5));
    }
    Err(Failure(format!("the backup lacks {text} after {LIMIT:?}")))
}
