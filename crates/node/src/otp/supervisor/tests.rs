//! The decisions of a supervisor. `tests/calls/supervisors.rs` compares the order of events with that of OTP's `supervisor`.

use std::time::Duration;

use futures_util::future::join_all;
use tokio::task::JoinSet;

use super::children::{Children, Key, Reaction, Step};
use super::strategy::Intensity;
use super::*;
use crate::runtime::{Process, SpawnOptions};
use crate::term::{Atom, Pid, Term};

const SECOND: Duration = Duration::from_secs(1);

fn spec(id: &str, restart: Restart) -> ChildSpec {
    let body = async |_: Process| {};
    ChildSpec::process(Atom::new(id).unwrap(), SpawnOptions::default(), body).restart(restart)
}

/// Children whose processes are only numbers.
struct Model {
    children: Children,
    next: u32,
}

fn pid(id: u32) -> Pid {
    Pid {
        node: Atom::from_static("a@h"),
        id,
        serial: 0,
        creation: 4,
    }
}

impl Model {
    /// Starts children with the ids a, b, c and so on.
    fn new(strategy: Strategy, auto_shutdown: AutoShutdown, specs: Vec<ChildSpec>) -> Model {
        let intensity = Intensity::new(2, SECOND * 5);
        let mut children = Children::new(strategy, auto_shutdown, intensity);
        for spec in specs {
            children.add(spec).unwrap();
        }
        let mut model = Model { children, next: 0 };
        model.carry_out(None);
        model
    }

    /// Carries out the steps up to the start of `failing`. Returns them: `-a` is an end, and `+a` a start.
    fn carry_out(&mut self, failing: Option<Key>) -> String {
        let mut done = Vec::new();
        while let Some(step) = self.children.next_step() {
            let (sign, keys) = match &step {
                Step::End(keys) => ('-', keys.clone()),
                Step::Start(key) => ('+', vec![*key]),
            };
            for key in keys {
                let id = self.children.spec(key).unwrap().id.clone();
                done.push(format!("{sign}{}", id.as_str()));
                match step {
                    Step::End(_) => self.children.ended(key),
                    Step::Start(_) if Some(key) == failing => self.children.not_started(key),
                    Step::Start(_) => {
                        self.next += 1;
                        self.children.started(key, pid(self.next));
                    }
                }
            }
        }
        done.join(" ")
    }

    fn exited(&mut self, now: u32, id: &'static str, reason: &'static str) -> Reaction {
        let child = self.children.which().find(|child| child.id.as_str() == id);
        let Some(ChildState::Running(pid)) = child.map(|child| child.state) else {
            panic!("{id} does not run");
        };
        self.children
            .exited(SECOND * now, &pid, &Term::atom(reason))
    }
}

fn three(last: Restart) -> Vec<ChildSpec> {
    let specs = [
        ("a", Restart::Permanent),
        ("b", Restart::Transient),
        ("c", last),
    ];
    specs
        .map(|(id, restart)| spec(id, restart))
        .into_iter()
        .collect()
}

#[test]
fn each_strategy_ends_and_starts_its_own_part() {
    for (strategy, expected) in [
        (Strategy::OneForOne, "+b"),
        (Strategy::RestForOne, "-c +b +c"),
        (Strategy::OneForAll, "-c -a +a +b +c"),
    ] {
        let mut model = Model::new(strategy, AutoShutdown::Never, three(Restart::Permanent));
        assert_eq!(model.exited(0, "b", "normal"), Reaction::GoOn);
        assert_eq!(model.carry_out(None), "", "{strategy:?}");
        model
            .children
            .start_ended(&ChildRef::Id(Atom::from_static("b")))
            .unwrap();
        assert_eq!(model.carry_out(None), "+b");
        assert_eq!(model.exited(0, "b", "boom"), Reaction::GoOn);
        assert_eq!(model.carry_out(None), expected, "{strategy:?}");
        model.children.end_all();
        assert_eq!(model.carry_out(None), "-c -b -a");
    }
}

#[test]
fn temporary_children_do_not_return_with_the_others() {
    let mut model = Model::new(
        Strategy::OneForAll,
        AutoShutdown::Never,
        three(Restart::Temporary),
    );
    assert_eq!(model.exited(0, "a", "boom"), Reaction::GoOn);
    assert_eq!(model.carry_out(None), "-c -b +a +b");
    assert_eq!(model.children.count().specs, 2);
}

#[test]
fn a_child_that_does_not_start_again_is_tried_until_that_is_too_often() {
    let mut model = Model::new(
        Strategy::RestForOne,
        AutoShutdown::Never,
        three(Restart::Permanent),
    );
    let b = 1;
    assert_eq!(model.exited(0, "a", "boom"), Reaction::GoOn);
    assert_eq!(model.carry_out(Some(b)), "-c -b +a +b");
    assert_eq!(model.children.try_again(SECOND, b), Reaction::GoOn);
    assert_eq!(model.carry_out(Some(b)), "+b");
    // The first restart was more than five seconds ago.
    assert_eq!(model.children.try_again(SECOND * 6, b), Reaction::GoOn);
    assert_eq!(model.carry_out(Some(b)), "+b");
    assert_eq!(model.children.try_again(SECOND * 6, b), Reaction::GiveUp);
    model.children.end_all();
    assert_eq!(model.carry_out(None), "-a");
}

#[test]
fn a_child_that_was_terminated_is_not_tried_again() {
    let mut model = Model::new(
        Strategy::OneForOne,
        AutoShutdown::Never,
        three(Restart::Permanent),
    );
    let a = ChildRef::Id(Atom::from_static("a"));
    assert_eq!(model.exited(0, "a", "boom"), Reaction::GoOn);
    model.carry_out(Some(0));
    assert_eq!(model.children.delete(&a), Err(SupervisorError::Restarting));
    assert_eq!(model.children.terminate(&a), Ok(()));
    assert_eq!(model.children.try_again(SECOND, 0), Reaction::GoOn);
    assert_eq!(model.carry_out(None), "");
    assert_eq!(model.children.delete(&a), Ok(()));
    assert_eq!(model.children.delete(&a), Err(SupervisorError::NotFound));
}

#[test]
fn significant_children_end_their_supervisor() {
    for (auto_shutdown, first) in [
        (AutoShutdown::AnySignificant, Reaction::AutoShutdown),
        (AutoShutdown::AllSignificant, Reaction::GoOn),
    ] {
        let specs = ["a", "b"].map(|id| spec(id, Restart::Transient).significant(true));
        let mut model = Model::new(Strategy::OneForOne, auto_shutdown, specs.to_vec());
        assert_eq!(model.exited(0, "a", "normal"), first);
        assert_eq!(model.exited(0, "b", "normal"), Reaction::AutoShutdown);
    }
    let mut model = Model::new(Strategy::OneForOne, AutoShutdown::Never, Vec::new());
    let refused = model
        .children
        .add(spec("a", Restart::Transient).significant(true));
    assert_eq!(refused, Err(SupervisorError::Significant));
}

#[test]
fn simple_children_are_found_by_pid_and_forgotten_when_they_end() {
    let specs = ["a", "a", "a"].map(|id| spec(id, Restart::Transient));
    let mut model = Model::new(
        Strategy::SimpleOneForOne,
        AutoShutdown::Never,
        specs.to_vec(),
    );
    let a = ChildRef::Id(Atom::from_static("a"));
    assert_eq!(
        model.children.terminate(&a),
        Err(SupervisorError::SimpleOneForOne)
    );
    assert_eq!(model.children.terminate(&pid(2).into()), Ok(()));
    assert_eq!(model.carry_out(None), "-a");
    assert_eq!(model.exited(0, "a", "normal"), Reaction::GoOn);
    assert_eq!(model.children.count().specs, 1);
    assert_eq!(model.exited(0, "a", "boom"), Reaction::GoOn);
    assert_eq!(model.carry_out(None), "+a");
    model.children.end_all();
    assert_eq!(model.carry_out(None), "-a");
    assert_eq!(model.children.count(), ChildCounts::default());
}

/// A hang needs a request that is sent while the supervisor drops its queue. That happens in about
/// one round of sixty, so this test runs 200.
#[tokio::test(flavor = "multi_thread", worker_threads = 8)]
async fn each_request_returns_although_the_supervisor_exits_meanwhile() {
    let runtime = crate::otp::tests::runtime();
    for _ in 0..200 {
        let supervisor = Supervisor::new().start_handle(&runtime).await.unwrap();
        let mut callers = JoinSet::new();
        for supervisor in vec![supervisor.clone(); 8] {
            callers.spawn(async move {
                join_all((0..20).map(|_| supervisor.count_children())).await;
            });
        }
        supervisor.stop(Term::atom("shutdown")).await;
        let returned = tokio::time::timeout(30 * SECOND, callers.join_all()).await;
        returned.expect("each request returns");
    }
}
