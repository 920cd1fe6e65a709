//! Supervisors: ours and OTP's go through the same random steps, and their children start and end in the same order.

use std::collections::HashMap;
use std::fmt::Write as _;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use beamlink::otp::gen_server::{Answer, Context, GenServer, ReplyTo, ServerOptions};
use beamlink::otp::supervisor::{
    AutoShutdown, ChildSpec, ChildState, Restart, Strategy, Supervisor, SupervisorError,
    SupervisorHandle,
};
use beamlink::runtime::{Exit, Item, Process, Received, Runtime, SpawnOptions};
use beamlink::term::{Atom, Term};
use rand::rngs::SmallRng;
use rand::{RngExt as _, SeedableRng as _};

use crate::calls::ground::with_one;

/// How many lists of children and steps are compared.
const CASES: u64 = 200;
const PERIOD: Duration = Duration::from_secs(1000);
const IDS: [&str; 5] = ["a", "b", "c", "d", "e"];

/// The events so far, and how often each child was started.
#[derive(Default)]
struct Log {
    events: Vec<String>,
    starts: HashMap<&'static str, u32>,
}

type Shared = Arc<Mutex<Log>>;

fn note(log: &Shared, event: impl Into<String>) {
    log.lock().unwrap().events.push(event.into());
}

#[derive(Clone, Debug)]
struct Child {
    id: &'static str,
    restart: Restart,
    significant: bool,
    /// The numbers of the starts that fail.
    failing: Vec<u32>,
}

#[derive(Debug)]
enum Step {
    Exit(&'static str, Term),
    Start(Child),
    Terminate(&'static str),
    Restart(&'static str),
    Delete(&'static str),
}

#[derive(Debug)]
struct Case {
    strategy: Strategy,
    auto_shutdown: AutoShutdown,
    intensity: usize,
    children: Vec<Child>,
    steps: Vec<Step>,
}

fn one_of<T: Clone>(rng: &mut SmallRng, items: &[T]) -> T {
    items[rng.random_range(0..items.len())].clone()
}

impl Child {
    fn random(rng: &mut SmallRng, id: &'static str, auto_shutdown: AutoShutdown) -> Child {
        let restart = one_of(
            rng,
            &[Restart::Permanent, Restart::Transient, Restart::Temporary],
        );
        let may_be = restart != Restart::Permanent && auto_shutdown != AutoShutdown::Never;
        let first = if rng.random_range(0..20) == 0 { 1 } else { 2 };
        Child {
            id,
            restart,
            significant: may_be && rng.random(),
            failing: (first..6).filter(|_| rng.random_range(0..4) == 0).collect(),
        }
    }

    fn spec(&self, log: &Shared) -> ChildSpec {
        let options = ServerOptions {
            trap_exit: true,
            ..ServerOptions::default()
        };
        let (child, log) = (self.clone(), log.clone());
        let make = move || Recorded(child.clone(), log.clone());
        ChildSpec::server(Atom::from_static(self.id), options, make)
            .restart(self.restart)
            .significant(self.significant)
    }

    /// As the fixture reads it.
    fn elixir(&self) -> String {
        let restart = format!("{:?}", self.restart).to_lowercase();
        let (id, significant, failing) = (self.id, self.significant, &self.failing);
        format!("{{:{id}, :{restart}, {significant}, {failing:?}}}")
    }
}

impl Step {
    fn random(rng: &mut SmallRng, auto_shutdown: AutoShutdown) -> Step {
        let id = one_of(rng, &IDS);
        match rng.random_range(0..10) {
            0 => Step::Start(Child::random(rng, id, auto_shutdown)),
            1 => Step::Terminate(id),
            2 => Step::Restart(id),
            3 => Step::Delete(id),
            _ => {
                let tired = Term::tuple([Term::atom("shutdown"), Term::atom("tired")]);
                let reasons = ["normal", "shutdown", "boom", "boom", "kill"].map(Term::atom);
                Step::Exit(id, one_of(rng, &[&reasons[..], &[tired]].concat()))
            }
        }
    }

    fn elixir(&self) -> String {
        match self {
            Step::Exit(id, reason) => format!("{{:exit, :{id}, {}}}", reason.to_elixir()),
            Step::Start(child) => format!("{{:start, {}}}", child.elixir()),
            Step::Terminate(id) => format!("{{:terminate, :{id}}}"),
            Step::Restart(id) => format!("{{:restart, :{id}}}"),
            Step::Delete(id) => format!("{{:delete, :{id}}}"),
        }
    }

    fn name(&self) -> String {
        match self {
            Step::Exit(id, _) => format!("exit {id}"),
            Step::Start(child) => format!("start {}", child.id),
            Step::Terminate(id) => format!("terminate {id}"),
            Step::Restart(id) => format!("restart {id}"),
            Step::Delete(id) => format!("delete {id}"),
        }
    }
}

impl Case {
    fn random(seed: u64) -> Case {
        let rng = &mut SmallRng::seed_from_u64(seed);
        let strategies = [
            Strategy::OneForOne,
            Strategy::OneForAll,
            Strategy::RestForOne,
        ];
        let shutdowns = [
            AutoShutdown::Never,
            AutoShutdown::Never,
            AutoShutdown::AnySignificant,
            AutoShutdown::AllSignificant,
        ];
        let auto_shutdown = one_of(rng, &shutdowns);
        let count = rng.random_range(1..IDS.len());
        let children = IDS[..count].iter();
        Case {
            strategy: one_of(rng, &strategies),
            auto_shutdown,
            intensity: rng.random_range(0..8),
            children: children
                .map(|id| Child::random(rng, id, auto_shutdown))
                .collect(),
            steps: (0..8).map(|_| Step::random(rng, auto_shutdown)).collect(),
        }
    }

    fn elixir(&self) -> String {
        let strategy = match self.strategy {
            Strategy::OneForAll => "one_for_all",
            Strategy::RestForOne => "rest_for_one",
            _ => "one_for_one",
        };
        let auto_shutdown = match self.auto_shutdown {
            AutoShutdown::AnySignificant => "any_significant",
            AutoShutdown::AllSignificant => "all_significant",
            _ => "never",
        };
        let children: Vec<String> = self.children.iter().map(Child::elixir).collect();
        let steps: Vec<String> = self.steps.iter().map(Step::elixir).collect();
        format!(
            "Fixture.Supervision.run(%{{strategy: :{strategy}, auto_shutdown: :{auto_shutdown}, intensity: {}, period: {}}}, \
             [{}], [{}])",
            self.intensity,
            PERIOD.as_secs(),
            children.join(", "),
            steps.join(", ")
        )
    }

    /// Runs the case with our supervisor.
    async fn run(&self, runtime: &Runtime) -> Vec<String> {
        let log = Shared::default();
        let mut supervisor = Supervisor::new()
            .strategy(self.strategy)
            .auto_shutdown(self.auto_shutdown)
            .intensity(self.intensity, PERIOD);
        for child in &self.children {
            supervisor = supervisor.child(child.spec(&log));
        }
        match supervisor.start_handle(runtime).await {
            Ok(supervisor) => {
                for step in &self.steps {
                    let taken = take(step, &supervisor, runtime, &log).await;
                    taken.unwrap_or_else(|_| note(&log, "over"));
                }
                supervisor.stop(Term::atom("shutdown")).await;
            }
            Err(_) => note(&log, "not started"),
        }
        std::mem::take(&mut log.lock().unwrap().events)
    }
}

async fn take(
    step: &Step,
    supervisor: &SupervisorHandle,
    runtime: &Runtime,
    log: &Shared,
) -> Result<(), SupervisorError> {
    let id = Atom::from_static;
    note(log, format!("{}:", step.name()));
    let result = match step {
        Step::Exit(child, reason) => end(child, reason, supervisor, runtime).await,
        Step::Start(child) => supervisor.start_child(child.spec(log)).await.map(|_| "ok"),
        Step::Terminate(child) => supervisor.terminate_child(id(child)).await.map(|()| "ok"),
        Step::Restart(child) => supervisor.restart_child(id(child)).await.map(|_| "ok"),
        Step::Delete(child) => supervisor.delete_child(id(child)).await.map(|()| "ok"),
    };
    let result = match result {
        Ok(result) => result.to_owned(),
        Err(SupervisorError::NotStarted(_)) => "not started".to_owned(),
        // The text begins with the reason of OTP.
        Err(error) => error.to_string().split(':').next().unwrap().to_owned(),
    };
    let children = settled(supervisor, runtime).await?;
    note(log, format!("{result}, then {children}"));
    Ok(())
}

/// Lets a child end by itself, or kills it.
async fn end(
    id: &str,
    reason: &Term,
    supervisor: &SupervisorHandle,
    runtime: &Runtime,
) -> Result<&'static str, SupervisorError> {
    let children = supervisor.which_children().await?;
    let child = children.into_iter().find(|child| child.id.as_str() == id);
    let Some(ChildState::Running(pid)) = child.map(|child| child.state) else {
        return Ok("none");
    };
    let reason = reason.clone();
    let ending = async move |mut process: Process| {
        process.monitor(Item::from(&pid));
        if reason.as_atom() == Some("kill") {
            process.exit(&pid, reason);
        } else {
            let cast = Term::tuple([Term::atom("$gen_cast"), reason]);
            process.send(pid, cast).await.unwrap();
        }
        while !matches!(process.receive().await, Received::Down { .. }) {}
    };
    let ended = runtime.spawn_handle(SpawnOptions::default(), ending);
    ended.ended().await;
    Ok("ok")
}

/// The children once the supervisor has dealt with all ends.
async fn settled(
    supervisor: &SupervisorHandle,
    runtime: &Runtime,
) -> Result<String, SupervisorError> {
    loop {
        let children = supervisor.which_children().await?;
        let is_settled = |state: &ChildState| match state {
            ChildState::Running(pid) => runtime.is_alive(pid),
            state => *state == ChildState::Ended,
        };
        if children.iter().all(|child| is_settled(&child.state)) {
            let shown = children.iter().map(|child| match child.state {
                ChildState::Running(_) => child.id.as_str().to_owned(),
                _ => format!("({})", child.id.as_str()),
            });
            return Ok(shown.collect::<Vec<_>>().join(" "));
        }
        tokio::time::sleep(Duration::from_millis(1)).await;
    }
}

/// A child that records how it starts and ends. It ends for the reason that is cast to it.
struct Recorded(Child, Shared);

impl GenServer for Recorded {
    type Call = Term;
    type Reply = Term;
    type Cast = Term;
    type Info = Term;
    type Continue = ();

    async fn init(&mut self, _: &mut Context<'_, Self>) -> Result<(), Exit> {
        let mut log = self.1.lock().unwrap();
        let start = log.starts.entry(self.0.id).or_default();
        *start += 1;
        let fails = self.0.failing.contains(start);
        let event = if fails { "refuse" } else { "start" };
        log.events.push(format!("{event} {}", self.0.id));
        if fails {
            return Err(Exit::with(Term::atom("refused")));
        }
        Ok(())
    }

    async fn handle_call(
        &mut self,
        request: Term,
        _: ReplyTo<Term>,
        _: &mut Context<'_, Self>,
    ) -> Answer<Term> {
        Answer::Reply(request)
    }

    async fn handle_cast(&mut self, reason: Term, context: &mut Context<'_, Self>) {
        context.stop(Exit::with(reason));
    }

    async fn terminate(&mut self, reason: &Term) {
        note(&self.1, format!("end {} {}", self.0.id, reason.to_elixir()));
    }
}

#[test]
fn a_beam_sees_and_ends_the_children_of_a_tree() {
    with_one(|ground| {
        let log = Shared::default();
        let child = |id| Child {
            id,
            restart: Restart::Permanent,
            significant: false,
            failing: Vec::new(),
        };
        let (a, b) = (child("a").spec(&log), child("b").spec(&log));
        let workers = move || {
            Supervisor::new()
                .name(Atom::from_static("workers"))
                .child(b.clone())
        };
        let tree = Supervisor::new()
            .name(Atom::from_static("tree"))
            .child(a)
            .child(ChildSpec::supervisor(Atom::from_static("workers"), workers));
        let tree = ground
            .run(tree.start_handle(ground.node().runtime()))
            .unwrap();
        ground.expect_match(
            "Supervisor.which_children({:tree, rust})",
            "[{:workers, w, :supervisor, []}, {:a, a, :worker, []}] when is_pid(w) and is_pid(a)",
        );
        ground.expect(
            "Supervisor.count_children({:tree, rust}) |> Enum.sort()",
            "[active: 2, specs: 2, supervisors: 1, workers: 1]",
        );
        for (request, answer) in [
            ("delete_child({:tree, rust}, :a)", "{:error, :running}"),
            ("terminate_child({:tree, rust}, :a)", ":ok"),
            (
                "terminate_child({:tree, rust}, \"a\")",
                "{:error, :not_found}",
            ),
            ("restart_child({:tree, rust}, :a) |> elem(0)", ":ok"),
            ("restart_child({:tree, rust}, :a)", "{:error, :running}"),
            ("terminate_child({:tree, rust}, :workers)", ":ok"),
            ("delete_child({:tree, rust}, :workers)", ":ok"),
            (
                "delete_child({:tree, rust}, :workers)",
                "{:error, :not_found}",
            ),
        ] {
            ground.expect(&format!("Supervisor.{request}"), answer);
        }
        ground.expect_match(
            "Supervisor.start_child({:tree, rust}, {Agent, fn -> 1 end})",
            "{:error, {:notsup, \"the children of a Rust supervisor are Rust functions\" <> _}}",
        );
        let stopped = ground.run(tree.stop(Term::atom("shutdown")));
        assert_eq!(stopped, Exit::with(Term::atom("shutdown")));
        let expected =
            "start a, start b, end a :shutdown, start a, end b :shutdown, end a :shutdown";
        assert_eq!(log.lock().unwrap().events.join(", "), expected);
    });
}

#[test]
fn children_start_and_end_in_the_order_of_otp() {
    with_one(|ground| {
        let cases: Vec<Case> = (0..CASES).map(Case::random).collect();
        let mut starts = 0;
        for (seed, case) in cases.iter().enumerate() {
            let events = ground.run(case.run(ground.node().runtime()));
            let mut shown = String::new();
            for event in &events {
                writeln!(shown, "{event}").unwrap();
            }
            let theirs = format!(
                "IO.iodata_to_binary(Enum.map({}, &[&1, 10]))",
                case.elixir()
            );
            let theirs = ground.ask(&theirs);
            assert_eq!(format!("{shown:?}"), theirs, "seed {seed}: {case:#?}");
            starts += events
                .iter()
                .filter(|event| event.starts_with("start"))
                .count();
        }
        assert!(starts > cases.len(), "{starts}");
    });
}
