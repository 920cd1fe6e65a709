//! No script loses an event. The stack is put into each state, and each script runs there, with and
//! without `EX_ESDB_IMAGE`. Each succeeds, and the running stack then has all events.

use std::io::{BufRead as _, BufReader};
use std::os::unix::process::CommandExt as _;
use std::path::Path;
use std::process::{Command, Stdio};

use interop::SpawnGuarded as _;
use nix::sys::signal::{Signal, killpg};
use nix::unistd::Pid;
use tempfile::NamedTempFile;

use super::{Ran, START, STOP, Stack};

/// The operator's own image. It runs the stand-in, but the scripts take it for the real ExESDB.
const GOOD: &str = r#"FROM ex-esdb-fixture
LABEL beamlink.stand-in="""#;

/// Its nodes run, but cannot read the heartbeats of the others.
const BAD: &str = r#"FROM good
CMD ["env", "EX_ESDB_CLUSTER_SECRET=another", "/opt/ex_esdb/bin/ex_esdb", "start"]"#;

/// Its nodes exit at once, so their replicas cannot be exported.
const CRASHING: &str = r#"FROM good
CMD ["false"]"#;

const SETTINGS: &str = include_str!("../../interop/ex-esdb/.env.cluster");
/// The stack's gossip port, and the one that this test uses instead. The first is in Linux's
/// ephemeral range, so Docker's name server can take it, and a node then fails with `eaddrinuse`.
const GOSSIP_PORTS: [&str; 2] = ["=45892", "=25892"];

const NODES: [&str; 3] = ["ex-esdb0", "ex-esdb1", "ex-esdb2"];

#[derive(Debug, Clone, Copy)]
enum State {
    Running,
    OneKilled,
    AllKilled,
    OneOnBadImage,
    OneOnCrashingImage,
    StartInterrupted,
    StopInterrupted,
}

const STATES: [State; 7] = [
    State::Running,
    State::OneKilled,
    State::AllKilled,
    State::OneOnBadImage,
    State::OneOnCrashingImage,
    State::StartInterrupted,
    State::StopInterrupted,
];

/// A stack of three nodes, and the streams in which it has acknowledged an event.
struct Operator {
    stack: Stack,
    settings: NamedTempFile,
    streams: Vec<String>,
    /// Whether a node never joins, so that each script waits for its whole time limit.
    has_odd_node: bool,
}

impl Operator {
    fn new(stack: Stack) -> Operator {
        let version = "docker compose version --short || docker-compose version --short";
        let version = stack.bash(version).succeeds();
        interop::used(&format!("Compose {}", version.trim()));
        stack.script("images", &[]).succeeds();
        for (name, dockerfile) in [("good", GOOD), ("bad", BAD), ("crashing", CRASHING)] {
            let build = format!("docker build --tag {name} - <<'END'\n{dockerfile}\nEND");
            stack.bash(&build).succeeds();
        }
        let [usual, unassigned] = GOSSIP_PORTS;
        assert!(SETTINGS.contains(usual));
        let settings = NamedTempFile::new().unwrap();
        std::fs::write(&settings, SETTINGS.replace(usual, unassigned)).unwrap();
        let operator = Operator {
            stack,
            settings,
            streams: Vec::new(),
            has_odd_node: false,
        };
        operator.run(START, Some("good")).succeeds();
        operator
    }

    fn command(&self, script: &str, image: Option<&str>) -> Command {
        let scripts = Path::new(env!("CARGO_MANIFEST_DIR")).join("scripts");
        let mut command = self.stack.command(scripts.join(script));
        command.env("EX_ESDB_ENV_FILE", self.settings.path());
        if script == START {
            command.args(["--nodes", "3", "--no-gater", "--no-beamlink"]);
        }
        command.envs(self.has_odd_node.then_some(("EX_ESDB_HEALTH_LIMIT", "30")));
        command.envs(image.map(|image| ("EX_ESDB_IMAGE", image)));
        command
    }

    fn run(&self, script: &str, image: Option<&str>) -> Ran {
        Ran::of(script, &mut self.command(script, image))
    }

    /// Runs a script, and presses Ctrl+C when it has printed `words` and `then` has returned.
    fn interrupt(&self, script: &str, words: &str, then: impl FnOnce()) {
        let mut command = self.command(script, Some("good"));
        let command = command.process_group(0).stdout(Stdio::piped());
        let mut child = command.spawn_guarded().unwrap();
        let mut lines = BufReader::new(child.stdout.take().unwrap()).lines();
        assert!(lines.any(|line| line.unwrap().contains(words)), "{words}");
        then();
        // A test that runs in the background ignores SIGINT, and so would the script.
        let group = Pid::from_raw(child.id().try_into().unwrap());
        killpg(group, Signal::SIGTERM).unwrap();
        child.wait().unwrap();
    }

    /// Appends an event to a new stream, through the first node.
    fn append(&mut self) {
        let stream = format!("order-{}", self.streams.len());
        self.stack.events(&["append", &stream, "placed", "1"]);
        self.streams.push(stream);
    }

    fn enter(&mut self, state: State) {
        self.has_odd_node = matches!(state, State::OneOnBadImage | State::OneOnCrashingImage);
        self.append();
        let kill = |nodes: &[&str]| self.stack.docker(&[&["kill"], nodes].concat()).succeeds();
        let upgrade = |image| {
            let said = self.run(START, Some(image)).fails(1);
            assert!(said.contains("Without EX_ESDB_IMAGE"), "{said}");
        };
        match state {
            State::Running => {}
            State::OneKilled => drop(kill(&NODES[..1])),
            State::AllKilled => drop(kill(&NODES)),
            State::OneOnBadImage => {
                upgrade("bad");
                // The node outside the store acknowledges an event, too.
                self.append();
            }
            State::OneOnCrashingImage => upgrade("crashing"),
            State::StartInterrupted => {
                self.run(STOP, None).succeeds();
                self.interrupt(START, "ex_esdb@node1  healthy", || ());
            }
            State::StopInterrupted => self.interrupt(STOP, "Exported", || {
                self.stack.docker(&["wait", NODES[0]]);
            }),
        }
    }

    /// Runs `script`, and starts the stack if that has stopped it.
    fn run_and_start(&mut self, script: &str, image: Option<&str>) {
        self.run(script, image).succeeds();
        self.has_odd_node = false;
        if script == STOP {
            assert_eq!(self.stack.containers(), Vec::<String>::new());
            self.run(START, image).succeeds();
        }
    }

    fn has_all_events(&self, cell: &str) {
        let listed = self.stack.events(&["streams"]);
        let is_listed = |stream: &&String| listed.split_whitespace().any(|word| word == *stream);
        let lost = Vec::from_iter(self.streams.iter().filter(|stream| !is_listed(stream)));
        assert!(lost.is_empty(), "{cell}: {lost:?} are not in {listed}");
        for node in NODES {
            let image = "{{index .Config.Labels \"beamlink.stand-in\"}}{{.Config.Cmd}}";
            let image = self.stack.inspect(node, image);
            assert_eq!(image, "[/opt/ex_esdb/bin/ex_esdb start]", "{cell}: {node}");
        }
    }

    /// An application appends to an exported stream before the start script has imported it.
    fn survives_a_write_before_the_import(&mut self) {
        self.run(STOP, None).succeeds();
        self.interrupt(START, "ex_esdb@node1  healthy", || ());
        self.stack.events(&["append", "order-0", "early", "2"]);
        let said = self.run(START, None).fails(1);
        assert!(said.contains("add --keep-both"), "{said}");
        Ran::of(START, self.command(START, None).arg("--keep-both")).succeeds();
        self.streams.push("order-0.conflict-1".to_owned());
        self.has_all_events("a write before the import");
    }

    /// The start script begins while the stop script is between its export and the stop.
    fn survives_two_scripts_at_once(&mut self) {
        self.append();
        let mut stop = self.command(STOP, None);
        let mut stop = stop.stdout(Stdio::piped()).spawn_guarded().unwrap();
        let mut lines = BufReader::new(stop.stdout.take().unwrap()).lines();
        assert!(lines.any(|line| line.unwrap().contains("Exported")));
        self.run(START, None).succeeds();
        assert!(stop.wait().unwrap().success());
        self.has_all_events("two scripts at once");
    }

    /// A script that takes an unchanged node for a changed one fails while an application writes.
    fn leaves_an_unchanged_cluster_alone(&self) {
        let before = self.stack.containers();
        for image in [Some("good"), None] {
            let said = self.run(START, image).succeeds();
            assert!(!said.contains("Exported"), "{said}");
        }
        assert_eq!(self.stack.containers(), before);
    }
}

fn no_event_is_lost(stack: Stack) {
    let mut operator = Operator::new(stack);
    operator.leaves_an_unchanged_cluster_alone();
    for state in STATES {
        for script in [START, STOP] {
            for image in [None, Some("good")] {
                let cell = format!("{state:?}, {script}, EX_ESDB_IMAGE={image:?}");
                println!("{cell}");
                operator.enter(state);
                operator.run_and_start(script, image);
                operator.has_all_events(&cell);
            }
        }
    }
    operator.survives_a_write_before_the_import();
    operator.survives_two_scripts_at_once();
}

#[test]
#[ignore = "long, alone"]
fn no_script_loses_an_event_with_compose_1() {
    match Stack::new() {
        Ok(stack) => no_event_is_lost(stack),
        Err(missing) => missing.skip(),
    }
}

#[test]
#[ignore = "long, alone"]
fn no_script_loses_an_event_with_compose_2_and_the_containerd_image_store() {
    match Stack::current() {
        Ok(stack) => no_event_is_lost(stack),
        Err(missing) => missing.skip(),
    }
}
