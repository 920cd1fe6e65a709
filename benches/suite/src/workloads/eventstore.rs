//! Appends to and reads from a store of three members, beside `ExESDBGater.API` on a gateway node. [`EventStore`] says how to
//! measure the real ExESDB instead of its stand-in.

use std::thread::sleep;
use std::time::Duration;

use interop::{BeamNode, EventStore};

use super::{Measured, Plan};
use crate::cores::{self, FAR, NEAR};
use crate::failure::Failure;
use crate::lab::{COOKIE, Lab};
use crate::row::{Cells, OURS, Row, Target};
use crate::worker::with_cpu;

const APPENDS: usize = 1_000;
const TASKS: usize = 20;
/// How often a stream is read in a round.
const READS: usize = 50;
const ELIXIR: &str = "Elixir";

pub(super) fn measure(lab: &mut Lab, plan: Plan) -> Result<Measured, Failure> {
    let epmd = lab.epmd.port();
    let mut store = cores::on(FAR, || EventStore::start(COOKIE, epmd))?;
    // With khepri 0.19, ExESDB's trigger crashes for each event. khepri logs that again ten seconds
    // later, which would take most of the leader's time while the next contender is measured.
    for member in &mut store.members {
        member.value(":logger.set_module_level(:khepri_event_handler, :none)");
    }
    let mut gateway = cores::on(NEAR, || store.gateway());
    let mut ours = lab
        .programs
        .node(NEAR, "zz_maint_events@localhost", epmd, 60, 0)?;
    for member in &store.members {
        ours.ask(&format!("connect {}", member.name()))?;
    }
    let count = plan.of(APPENDS);
    let members = Vec::from_iter(store.members.iter().map(BeamNode::os_pid));
    let [mut single, mut many, mut reads, mut cpu] = <[Cells; 4]>::default();
    for round in 0..plan.rounds {
        for (tasks, cells) in [(1, &mut single), (TASKS, &mut many)] {
            let (name, each) = (format!("{round}-{tasks}"), count / tasks);
            wait_until_idle(&members)?;
            cells.add(
                OURS,
                ours.one(&format!("appends rust-{name} {tasks} {each}"))?,
            );
            let call = format!("appends(\"elixir-{name}\", {tasks}, {each})");
            wait_until_idle(&members)?;
            cells.add(ELIXIR, rate(&mut gateway, &call)?);
        }
        let stream = format!("elixir-{round}-1-1");
        let mut add = |contender, (rate, spent): (f64, f64)| {
            reads.add(contender, rate);
            cpu.add(contender, spent / (count * READS) as f64);
        };
        let request = format!("reads {stream} {READS}");
        wait_until_idle(&members)?;
        add(OURS, with_cpu(&members, || ours.one(&request))?);
        let call = format!("reads({stream:?}, {count}, {READS})");
        add(ELIXIR, with_cpu(&members, || rate(&mut gateway, &call))?);
    }
    // The speed of the stand-in says little about that of ExESDB, so its rows have no target.
    let kind = if store.is_real() {
        "ExESDB"
    } else {
        "stand-in"
    };
    let rows = [
        ("appends by 1 task", single, 1.0),
        (&*format!("appends by {TASKS} tasks"), many, 1.5),
        ("reads in pages of 200", reads, 1.0),
    ]
    .map(|(what, cells, ratio)| {
        let target = Target::at_least(ratio).times([ELIXIR]);
        let targets = store.is_real().then_some(target).into_iter().collect();
        let name = format!("{what}, {kind}");
        Row::new("eventstore", name, "events/s", cells, targets)
    });
    let mut rows = Vec::from(rows);
    let name = format!("the members' CPU time to read an event, {kind}");
    rows.push(Row::new("eventstore", name, "µs", cpu, Vec::new()));
    Ok(rows.into())
}

/// Waits until the members have done what earlier appends have left to do.
fn wait_until_idle(members: &[u32]) -> Result<(), Failure> {
    const STEP: Duration = Duration::from_millis(200);
    for _ in 0..300 {
        let pause = || {
            sleep(STEP);
            Ok(())
        };
        if with_cpu(members, pause)?.1 < STEP.as_micros() as f64 / 10.0 {
            return Ok(());
        }
    }
    Err(Failure("the store is still busy after a minute".into()))
}

fn rate(gateway: &mut BeamNode, call: &str) -> Result<f64, Failure> {
    let said = gateway.ask(&format!("Fixture.EventStore.{call}"));
    let rate = said.as_ref().ok().and_then(|text| text.parse().ok());
    rate.ok_or_else(|| Failure(format!("{call}: {said:?}")))
}
