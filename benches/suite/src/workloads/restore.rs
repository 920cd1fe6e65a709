//! How fast `events restore` fills an empty store, beside `events import` of beamlink 0.3.0.

use std::path::Path;
use std::process::Command;
use std::time::{Duration, Instant};

use interop::EventStore;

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
const IMPORT: &str = "`import` of 0.3.0";

/// Returns no rows for the stand-in, which has neither a Raft log on a disk nor triggers.
pub(super) fn measure(lab: &mut Lab, plan: Plan) -> Result<Measured, Failure> {
    if !EventStore::is_chosen() {
        return Ok(Vec::new().into());
    }
    let (epmd, events) = (lab.epmd.port(), plan.of(EVENTS));
    let mut store = cores::on(FAR, || EventStore::start(COOKIE, epmd))?;
    fill(&mut store, events, STREAMS)?;
    let (member, directory) = (&mut store.members[0], tempfile::tempdir()?);
    let (node, file) = (member.name().to_owned(), directory.path().join("export"));
    let run = |program: &Path, action: &str| {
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
    run(lab.programs.beamlink()?, "export")?;
    let contenders = [
        (OURS, lab.programs.beamlink()?, "restore", QUIET),
        (IMPORT, lab.programs.released()?, "import", Duration::ZERO),
    ];
    let mut rows = Vec::new();
    for (triggers, has_triggers, ratio) in [("without", false, 4.0), ("with", true, 1.7)] {
        let mut cells = Cells::default();
        // One round is enough, because the imports of 0.3.0 take up to half a minute.
        for (contender, program, action, wait) in contenders {
            // Turn the trigger off first, because it crashes the store if a stream is deleted.
            set_triggers(member, false)?;
            call(member, ":ok = :khepri.delete(:reg_gh, [:streams])")?;
            set_triggers(member, has_triggers)?;
            // Let the members finish the work of the last contender.
            std::thread::sleep(Duration::from_secs(3));
            let time = run(program, action)?.saturating_sub(wait);
            cells.add(contender, events as f64 / time.as_secs_f64());
        }
        let name = format!("a restore of {events} events, {triggers} ExESDB's triggers");
        let targets = vec![Target::at_least(ratio).times([IMPORT])];
        rows.push(Row::new("restore", name, "events/s", cells, targets));
    }
    Ok(rows.into())
}
