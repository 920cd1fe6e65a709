//! The stack of `interop/ex-esdb` and its scripts, as an operator runs them on a clean machine: with a Docker daemon of our
//! own that has no image yet. The judge is a second, hidden BEAM that asks each node by OTP's own rpc.

mod checkout;
mod ordinary_user;
mod own_cluster;
mod table;
mod unexported;
mod warning;

use std::path::Path;
use std::process::{Command, Output};

use interop::{Docker, Missing};
use tempfile::TempDir;

const START: &str = "start-cluster-multicast.sh";
const VALIDATE: &str = "validate-cluster.sh";
const STOP: &str = "stop-cluster.sh";

const GUIDE: &str = include_str!("../../docs/guides/join-an-exesdb-cluster.md");

/// The limit for the image of beamlink, in bytes.
const LARGEST_IMAGE: u64 = 25_000_000;

/// What a BEAM says about a node of the stack, asked by one that boots beside it: its visible nodes, a line each.
const LIST: &str = r#"Enum.each(Enum.sort(Node.list()), &IO.puts/1)"#;

/// The stack in a Docker of its own.
struct Stack {
    docker: Docker,
    exports: TempDir,
    /// The client's settings and plug-ins.
    config: TempDir,
}

impl Stack {
    fn new() -> Result<Stack, Missing> {
        Ok(Stack::in_docker(Docker::start()?))
    }

    /// Has what a new installation of Docker has: the containerd image store, buildx and Compose 2.
    fn current() -> Result<Stack, Missing> {
        let compose = interop::compose2()?;
        let stack = Stack::in_docker(Docker::start_with_containerd()?);
        let plugins = format!(
            r#"mkdir "$DOCKER_CONFIG/cli-plugins"
            ln -s {compose:?} "$(command -v docker-buildx)" "$DOCKER_CONFIG/cli-plugins"
            docker info"#
        );
        let info = stack.bash(&plugins).succeeds();
        assert!(info.contains("io.containerd.snapshotter"), "{info}");
        Ok(stack)
    }

    fn in_docker(docker: Docker) -> Stack {
        Stack {
            docker,
            exports: tempfile::tempdir().unwrap(),
            config: tempfile::tempdir().unwrap(),
        }
    }

    /// A program whose containers are looked at oftener than an operator needs.
    fn command(&self, program: impl AsRef<Path>) -> Command {
        let mut command = self.docker.command(program);
        command.env("EX_ESDB_HEALTH_INTERVAL", "2s");
        command.env("EX_ESDB_EXPORTS", self.exports.path());
        command.env("DOCKER_CONFIG", self.config.path());
        command.env_remove("EX_ESDB_IMAGE");
        command
    }

    /// Runs a script of `scripts/`.
    fn script(&self, name: &str, arguments: &[&str]) -> Ran {
        let checkout = Path::new(env!("CARGO_MANIFEST_DIR"));
        let mut command = self.command(checkout.join("scripts").join(name));
        // Where it says to be started does not matter.
        command.args(arguments).current_dir("/");
        Ran::of(name, &mut command)
    }

    /// Runs commands of the shell in the checkout.
    fn bash(&self, commands: &str) -> Ran {
        let mut bash = self.command("bash");
        bash.args(["-euo", "pipefail", "-c", commands]);
        Ran::of(commands, bash.current_dir(env!("CARGO_MANIFEST_DIR")))
    }

    fn docker(&self, arguments: &[&str]) -> Ran {
        let output = self.docker.docker(arguments);
        Ran::new(&format!("docker {}", arguments.join(" ")), &output)
    }

    /// The visible nodes of the one in `container`, as a hidden BEAM in there hears them from it.
    fn listed(&self, container: &str, node: &str) -> Vec<String> {
        let probe = [
            "--sname",
            "remsh-probe",
            "--hidden",
            "--rpc-eval",
            node,
            LIST,
        ];
        let exec = [&["exec", container, "elixir"][..], &probe].concat();
        let said = self.docker(&exec).succeeds();
        said.lines().map(str::to_owned).collect()
    }

    /// Runs `beamlink events` in the container of the first node.
    fn events(&self, arguments: &[&str]) -> String {
        let events = ["exec", "ex-esdb0", "/beamlink", "events"];
        let node = ["--node", "ex_esdb"];
        self.docker(&[&events, arguments, &node].concat())
            .succeeds()
    }

    /// Counts the exports in `pending` or `restored`.
    fn exports(&self, state: &str) -> usize {
        std::fs::read_dir(self.exports.path().join(state)).map_or(0, Iterator::count)
    }

    fn containers(&self) -> Vec<String> {
        let said = self.docker(&["ps", "--quiet", "--no-trunc"]).succeeds();
        let mut ids: Vec<String> = said.lines().map(str::to_owned).collect();
        ids.sort();
        ids
    }

    fn inspect(&self, what: &str, format: &str) -> String {
        let said = self.docker(&["inspect", "--format", format, what]);
        said.succeeds().trim().to_owned()
    }
}

/// How a command ended.
struct Ran {
    what: String,
    status: Option<i32>,
    stdout: String,
    all: String,
}

impl Ran {
    fn of(what: &str, command: &mut Command) -> Ran {
        match command.output() {
            Ok(output) => Ran::new(what, &output),
            Err(error) => panic!("{what}: {error}"),
        }
    }

    fn new(what: &str, output: &Output) -> Ran {
        let stdout = String::from_utf8_lossy(&output.stdout).into_owned();
        Ran {
            what: what.to_owned(),
            status: output.status.code(),
            all: format!("{stdout}{}", String::from_utf8_lossy(&output.stderr)),
            stdout,
        }
    }

    #[track_caller]
    fn succeeds(self) -> String {
        assert_eq!(self.status, Some(0), "{}: {}", self.what, self.all);
        self.stdout
    }

    #[track_caller]
    fn fails(self, status: i32) -> String {
        assert_eq!(self.status, Some(status), "{}: {}", self.what, self.all);
        self.all
    }
}

/// Returns the first line of `text` that begins with `start`, joined with its continuations.
#[track_caller]
fn command_in(text: &str, start: &str) -> String {
    let joined = text.replace("\\\n", "");
    let mut lines = joined
        .lines()
        .map(|line| line.trim_start_matches([' ', '$']));
    let found = lines.find(|line| line.starts_with(start));
    found
        .unwrap_or_else(|| panic!("no `{start}` in {text}"))
        .to_owned()
}

/// The names of a stack of so many ExESDB nodes, with gateway and beamlink, sorted.
fn names(nodes: usize) -> Vec<String> {
    let nodes = (0..nodes).map(|at| format!("ex_esdb@node{at}"));
    let guests = ["ex_esdb_gater@gater00", "zz_maint_beamlink@beamlink0"];
    nodes.chain(guests.map(str::to_owned)).collect()
}

/// All but one.
fn others(names: &[String], own: &str) -> Vec<String> {
    names.iter().filter(|name| *name != own).cloned().collect()
}

#[test]
#[ignore = "long, alone"]
fn an_operator_starts_validates_scales_breaks_and_mends_a_cluster() {
    let stack = match Stack::new() {
        Ok(stack) => stack,
        Err(missing) => return missing.skip(),
    };
    let none = stack.script(VALIDATE, &[]).fails(1);
    assert!(none.contains("There is no cluster"), "{none}");

    stack.script(START, &["--gater"]).succeeds();
    let said = stack.script(VALIDATE, &[]).succeeds();
    let seven = names(5);
    for name in &seven {
        assert!(said.contains(name.as_str()), "{name}: {said}");
    }
    assert_eq!(
        stack.listed("ex-esdb0", &seven[0]),
        others(&seven, &seven[0])
    );
    assert_eq!(
        stack.listed("ex-esdb-gater", &seven[5]),
        others(&seven, &seven[5])
    );
    the_commands_of_the_guide_work(&stack);
    the_image_is_small_and_unprivileged(&stack);

    for data in ["1", "2", "3"] {
        stack.events(&["append", "order-7", "placed", data]);
    }
    let read = || stack.events(&["read", "order-7", "--json"]);
    let events = read();
    assert_eq!(events.lines().count(), 3, "{events}");

    // Again, and nothing is started anew.
    let before = stack.containers();
    stack.script(START, &["--gater", "--no-images"]).succeeds();
    assert_eq!(stack.containers(), before);
    assert_eq!(stack.exports("restored"), 0);

    let said = stack
        .script(START, &["--nodes", "7", "--no-images"])
        .succeeds();
    assert!(said.contains("All writers must be off"), "{said}");
    assert_eq!(stack.exports("restored"), 1);
    let nine = names(7);
    stack.script(VALIDATE, &[]).succeeds();
    assert_eq!(stack.listed("ex-esdb6", &nine[6]), others(&nine, &nine[6]));

    stack.docker(&["kill", "ex-esdb3"]).succeeds();
    let said = stack.script(VALIDATE, &[]).fails(1);
    let down: Vec<&str> = said.lines().filter(|line| line.contains("down")).collect();
    assert!(
        matches!(down[..], [line] if line.contains("ex_esdb@node3")),
        "{said}"
    );
    assert_eq!(said.matches("ex_esdb@node3").count(), 1, "{said}");

    stack.script(START, &["--no-images"]).succeeds();
    stack.script(VALIDATE, &["--wait", "60"]).succeeds();
    assert_eq!(stack.listed("ex-esdb3", &nine[3]), others(&nine, &nine[3]));

    stack
        .script(START, &["--nodes", "5", "--no-images"])
        .succeeds();
    stack.script(VALIDATE, &[]).succeeds();
    assert_eq!(
        stack.listed("ex-esdb4", &seven[4]),
        others(&seven, &seven[4])
    );

    assert_eq!(read(), events);

    stack.script(STOP, &[]).succeeds();
    assert_eq!(stack.containers(), Vec::<String>::new());
    assert_eq!(stack.exports("pending"), 1);
    let volumes = stack.docker(&["volume", "ls", "--quiet"]).succeeds();
    let is_kept = |at: &usize| volumes.contains(&format!("ex-esdb{at}-data"));
    let kept: Vec<usize> = (0..7).filter(is_kept).collect();
    assert_eq!(kept, [5, 6], "only exported nodes lose their volumes");
    let two = ["--nodes", "2", "--no-images", "--no-gater", "--no-beamlink"];
    stack.script(START, &two).succeeds();
    assert_eq!(read(), events);
    assert_eq!(stack.exports("pending"), 0);

    // Paused nodes hold their replicas, and would delete them when they are stopped.
    stack.docker(&["pause", "ex-esdb0", "ex-esdb1"]).succeeds();
    let refused = stack.script(STOP, &[]).fails(1);
    assert!(refused.contains("Nothing was stopped"), "{refused}");
    stack
        .docker(&["unpause", "ex-esdb0", "ex-esdb1"])
        .succeeds();

    // Another interval of the health check makes compose replace both nodes.
    let before = stack.containers();
    let start = Path::new(env!("CARGO_MANIFEST_DIR"))
        .join("scripts")
        .join(START);
    let mut replace = stack.command(start);
    replace.args(two).env("EX_ESDB_HEALTH_INTERVAL", "1s");
    let said = Ran::of(START, &mut replace).succeeds();
    assert!(stack.containers().iter().all(|id| !before.contains(id)));
    assert!(
        said.contains("stored nothing"),
        "the replicas were lost: {said}"
    );
    assert_eq!(read(), events);

    // Somebody else may have a compose project of the same name.
    let project = "com.docker.compose.project=ex-esdb";
    let theirs = ["volume", "create", "--label", project, "theirs"];
    stack.docker(&theirs).succeeds();
    stack.script(STOP, &["--volumes"]).succeeds();
    assert_eq!(stack.containers(), Vec::<String>::new());
    let left = stack.docker(&["volume", "ls", "--quiet"]).succeeds();
    assert_eq!(left.trim(), "theirs");
    assert_eq!(stack.exports("restored"), 0);
    let networks = || {
        let networks = stack.docker(&["network", "ls", "--format", "{{.Name}}"]);
        networks.succeeds()
    };
    assert!(!networks().contains("ex-esdb-net"));

    // One that the start did not make is somebody else's.
    let own = ["network", "create", "ex-esdb-net"];
    stack.docker(&own).succeeds();
    stack.script(STOP, &[]).succeeds();
    assert!(networks().contains("ex-esdb-net"));
}

/// The commands of ExESDB's guide work as written, apart from the folder.
fn the_commands_of_the_guide_work(stack: &Stack) {
    let rpc = "echo 'Node.list().' | /opt/ex_esdb/bin/ex_esdb rpc";
    let said = stack.docker(&["exec", "ex-esdb0", "/bin/sh", "-c", rpc]);
    assert!(said.succeeds().contains(":ex_esdb@node4"));
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("interop/ex-esdb");
    let compose = |arguments: &[&str]| {
        let mut command = stack.command("docker-compose");
        let command = command.args(["-f", "ex-esdb-cluster.yaml"]).args(arguments);
        Ran::of("docker-compose", command.current_dir(&folder)).succeeds()
    };
    let running = compose(&["ps"]);
    assert_eq!(running.matches("Up (healthy)").count(), 5, "{running}");
    assert!(compose(&["logs", "ex-esdb0"]).contains("@@ready"));
    let up = compose(&["--profile", "cluster", "up", "-d"]);
    assert_eq!(up, "", "nothing is to be done");
}

fn the_image_is_small_and_unprivileged(stack: &Stack) {
    let size: u64 = stack
        .inspect("beamlink:latest", "{{.Size}}")
        .parse()
        .unwrap();
    // A binary that was handed in may be a debug build.
    let is_ours = std::env::var_os("BEAMLINK_BINARY").is_none();
    if !is_ours {
        let reason = "the size of the image is not checked with BEAMLINK_BINARY";
        interop::Missing(reason.to_owned()).skip_even_in_ci();
    }
    assert!(!is_ours || size < LARGEST_IMAGE, "{size} bytes");
    let config = stack.inspect(
        "beamlink:latest",
        "{{.Config.User}} {{.Config.Healthcheck.Test}}",
    );
    assert_eq!(config, "65532:65532 [CMD /beamlink health]");
    let health = stack.docker(&["exec", "beamlink", "/beamlink", "health"]);
    assert!(health.succeeds().contains(r#""peers":6"#));
}
