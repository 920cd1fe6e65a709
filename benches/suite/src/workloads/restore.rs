//! How fast `events restore` fills an empty store, beside the same transactions from a process on
//! the leader, which are its limit.

use std::process::Command;
use std::time::{Duration, Instant};

use data_encoding::BASE64;
use interop::{BeamNode, EventStore};

use super::backup::{call, fill, set_triggers};
use super::{Measured, Plan};
use crate::cores::{self, FAR, NEAR};
use crate::failure::Failure;
use crate::lab::{COOKIE, Lab};
use crate::row::{Cells, OURS, Row, Target};

const EVENTS: usize = 30_000;
const STREAMS: usize = 100;
/// How long a restore waits for the writes to stop. The rate leaves that out.
const QUIET: Duration = Duration::from_secs(10);
const ON_NODE: &str = "a process on the leader";
const MODULE: &str = include_str!("restore.ex");

/// Returns no rows for the stand-in, which has neither a Raft log on a disk nor triggers.
pub(super) fn measure(lab: &mut Lab, plan: Plan) -> Result<Measured, Failure> {
    if !EventStore::is_chosen() {
        return Ok(Vec::new().into());
    }
    let (epmd, events) = (lab.epmd.port(), plan.of(EVENTS));
    let mut store = cores::on(FAR, || EventStore::start(COOKIE, epmd))?;
    fill(&mut store, events, STREAMS)?;
    let (member, directory) = (leader(&mut store)?, tempfile::tempdir()?);
    let module = BASE64.encode(MODULE.as_bytes());
    call(
        member,
        &format!("Code.compile_string(Base.decode64!({module:?})); :ok"),
    )?;
    call(member, "Bench.Restore.prepare()")?;
    let (node, file) = (member.name().to_owned(), directory.path().join("export"));
    let program = lab.programs.beamlink()?;
    let run = |action: &str| {
        let mut command = Command::new(program);
        command.args(["events", action, "--node", &node]).arg(&file);
        command
            .env("ERL_EPMD_PORT", epmd.to_string())
            .env("RELEASE_COOKIE", COOKIE);
        let begin = Instant::now();
        match cores::on(NEAR, || command.output())? {
            output if output.status.success() => Ok(begin.elapsed()),
            output => Err(Failure(format!("the {action} has failed: {output:?}"))),
        }
    };
    run("export")?;
    let mut rows = Vec::new();
    for (triggers, has_triggers) in [("without", false), ("with", true)] {
        let mut cells = Cells::default();
        // These rows have one round, because each contender takes up to half a minute.
        erase(member, has_triggers)?;
        let time = run("restore")?.saturating_sub(QUIET);
        cells.add(OURS, events as f64 / time.as_secs_f64());
        erase(member, has_triggers)?;
        let time = run_on_node(member)?;
        cells.add(ON_NODE, events as f64 / time.as_secs_f64());
        let name = format!("a restore of {events} events, {triggers} ExESDB's triggers");
        let targets = vec![Target::at_least(0.5).times([ON_NODE])];
        rows.push(Row::new("restore", name, "events/s", cells, targets));
    }
    Ok(rows.into())
}

fn leader(store: &mut EventStore) -> Result<&mut BeamNode, Failure> {
    let leads = |member: &mut BeamNode| member.value("Fixture.EventStore.leader?()") == "true";
    let index = store.members.iter_mut().position(leads);
    let index = index.ok_or_else(|| Failure("the store has no leader".to_owned()))?;
    Ok(&mut store.members[index])
}

/// Deletes all events, and lets the members finish the work of the last contender.
fn erase(member: &mut BeamNode, has_triggers: bool) -> Result<(), Failure> {
    // Turn the trigger off first, because it crashes the store if a stream is deleted.
    set_triggers(member, false)?;
    call(member, ":ok = :khepri.delete(:reg_gh, [:streams])")?;
    set_triggers(member, has_triggers)?;
    std::thread::sleep(Duration::from_secs(3));
    Ok(())
}

/// Returns how long the member takes for the transactions of a restore.
fn run_on_node(member: &mut BeamNode) -> Result<Duration, Failure> {
    let answer = member.ask("Bench.Restore.run()");
    let microseconds = answer.as_ref().ok().and_then(|text| text.parse().ok());
    let failure = || Failure(format!("{ON_NODE} has failed: {answer:?}"));
    microseconds.map(Duration::from_micros).ok_or_else(failure)
}
