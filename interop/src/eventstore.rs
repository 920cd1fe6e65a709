//! Starts the store `reg_gh` on three nodes: on loopback without gossip, or on hosts of their own.

use std::ffi::OsString;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use tempfile::TempDir;

use crate::beam::{BeamNode, BeamOptions};
use crate::disk::Disk;
use crate::net::Namespace;
use crate::otp::Otp;
use crate::skip::Missing;

const LIMIT: Duration = Duration::from_secs(90);

/// Copies the applications in the folder `$1` to `$0/lib`.
const FROM_PATH: &str = r#"ls -d "$1"/ex_esdb*/ebin && cp -RL "$1" "$0/lib""#;

/// Copies the applications in the image `$1` to `$0/lib`.
const FROM_IMAGE: &str = r#"id=$(docker create --pull never "$1" none) || exit
trap 'docker rm --volumes "$id"' EXIT
app=$(docker export "$id" | tar -t | grep '/ebin/ex_esdb\.app$' | tail -1)
docker cp "$id:/$(dirname "$(dirname "$(dirname "${app:?the image has no ex_esdb.app}")")")" "$0/lib""#;

/// The environment variables that select the real ExESDB, each with the shell script that copies
/// ExESDB from the source that the variable names.
const SOURCES: [(&str, &str); 2] = [("EX_ESDB_PATH", FROM_PATH), ("EX_ESDB_IMAGE", FROM_IMAGE)];

/// A cluster that runs `Fixture.EventStore`.
///
/// It runs the real ExESDB if `EX_ESDB_PATH` names a folder with its compiled applications, such as `_build/prod/lib`, or if
/// `EX_ESDB_IMAGE` names a local image with its release.
/// `TEST_OTP` selects an OTP that can load them.
#[derive(Debug)]
pub struct EventStore {
    /// The members that run.
    pub members: Vec<BeamNode>,
    /// The disk of each member, if it is a real one on a host of its own.
    pub disks: Vec<Disk>,
    options: BeamOptions<'static>,
    /// The applications and the data of the real ExESDB.
    real: Option<TempDir>,
}

impl EventStore {
    /// Starts the members `ex_esdb0@localhost` to `ex_esdb2@localhost`, and waits until each has a worker.
    ///
    /// # Errors
    /// Fails if Elixir is not installed.
    ///
    /// # Panics
    /// Panics if the store does not start.
    pub fn start(cookie: &str, epmd_port: u16) -> Result<EventStore, Missing> {
        let otp = Otp::chosen()?;
        let store = EventStore::new(BeamOptions::new(&otp, "", cookie, epmd_port));
        let options = Vec::from_iter((0..3).map(|at| store.named(&format!("ex_esdb{at}"))));
        Ok(store.with_members(options))
    }

    /// Starts `ex_esdb` on each of `hosts`, which have EPMDs. The nodes find each other by gossip,
    /// with the settings in the environment of `options`. Each real node has a small disk of its
    /// own.
    ///
    /// # Errors
    /// Fails if Elixir is not installed.
    ///
    /// # Panics
    /// Panics if the store does not start.
    pub fn start_on(
        hosts: &[Namespace],
        options: BeamOptions<'static>,
    ) -> Result<EventStore, Missing> {
        let mut store = EventStore::new(match EventStore::is_chosen() {
            true => options.env("FIXTURE_EXESDB_GOSSIP", "on"),
            false => options
                .env("FIXTURE_REPLICA", "on")
                .env("FIXTURE_GOSSIP", "on")
                .env("FIXTURE_BROADCAST_ONLY", "true"),
        });
        let directories = store
            .real
            .iter()
            .flat_map(|real| (0..hosts.len()).map(|at| real.path().join(at.to_string())));
        store.disks = directories.map(Disk::mount).collect();
        // Start the members one by one, and wait until each has joined. Real ExESDB nodes that
        // start at the same time block each other.
        for (at, host) in hosts.iter().enumerate() {
            let mut node = store.boot(at, host)?;
            node.wait_until(&has_joined(at), "true", LIMIT);
            store.members.push(node);
        }
        Ok(store)
    }

    /// Starts the member `at` of [`EventStore::start_on`], which must not run, and returns once its
    /// own store runs.
    ///
    /// # Errors
    /// Fails if Elixir is not installed.
    pub fn boot(&self, at: usize, host: &Namespace) -> Result<BeamNode, Missing> {
        let mut node = BeamNode::start(BeamOptions {
            name: format!("ex_esdb@{}", host.host()),
            ..self.options.clone().on(host)
        })?;
        if let Some(start) = self.start_real("[]", Some(at)) {
            node.value(&start);
        }
        Ok(node)
    }

    /// Returns why a test that needs the real ExESDB does not run.
    pub fn missing() -> Missing {
        Missing("it needs the real ExESDB: set EX_ESDB_PATH or EX_ESDB_IMAGE".to_owned())
    }

    /// Returns whether the environment chooses the real ExESDB.
    pub fn is_chosen() -> bool {
        SOURCES
            .iter()
            .any(|(name, _)| std::env::var_os(name).is_some())
    }

    fn new(options: BeamOptions<'static>) -> EventStore {
        let copied = |(name, script)| Some(copy(&options.otp, script, std::env::var_os(name)?));
        EventStore {
            members: Vec::new(),
            disks: Vec::new(),
            real: SOURCES.into_iter().find_map(copied),
            // Turn off the busy waiting of idle schedulers, which would take processor time away
            // from the other members.
            options: options.erl("+sbwt none +sbwtdcpu none +sbwtdio none"),
        }
    }

    fn with_members(self, options: Vec<BeamOptions<'_>>) -> EventStore {
        let mut store = self;
        let nodes = BeamNode::start_all(options).expect("the nodes start");
        let all = names(&nodes);
        // Start the store on one node at a time, and wait until each has joined. Real ExESDB stores
        // that start at the same time block each other.
        for (at, mut node) in nodes.into_iter().enumerate() {
            node.value(&store.start_expression(&all, Some(at)));
            node.wait_until(&has_joined(at), "true", LIMIT);
            store.members.push(node);
        }
        for node in &mut store.members {
            node.wait_until("length(Fixture.EventStore.workers())", "3", LIMIT);
        }
        store
    }

    /// Starts `gater@localhost`, which knows the workers and is not a member.
    ///
    /// # Panics
    /// Panics if it does not start.
    pub fn gateway(&self) -> BeamNode {
        let mut node = BeamNode::start(self.named("gater")).expect("the node starts");
        node.value(&self.start_expression(&names(&self.members), None));
        let count = self.members.len().to_string();
        node.wait_until("length(Fixture.EventStore.workers())", &count, LIMIT);
        node
    }

    /// Starts a gateway of the real ExESDB on `host`, beside the members of
    /// [`EventStore::start_on`]. Returns `None` with the stand-in.
    ///
    /// # Panics
    /// Panics if it does not start.
    pub fn real_gateway_on(&self, name: &str, host: &Namespace) -> Option<BeamNode> {
        let start = self.start_real(&names(&self.members), None)?;
        let options = BeamOptions {
            name: format!("{name}@{}", host.host()),
            ..self.options.clone().on(host)
        };
        let mut node = BeamNode::start(options).expect("the node starts");
        node.value(&start);
        let count = self.members.len().to_string();
        node.wait_until("length(Fixture.EventStore.workers())", &count, LIMIT);
        Some(node)
    }

    /// Returns whether the nodes run the real ExESDB.
    pub fn is_real(&self) -> bool {
        self.real.is_some()
    }

    /// Returns the options for another node with the same OTP, cookie and EPMD.
    pub fn named(&self, name: &str) -> BeamOptions<'static> {
        BeamOptions {
            name: format!("{name}@localhost"),
            ..self.options.clone()
        }
    }

    fn start_expression(&self, all: &str, member: Option<usize>) -> String {
        let real = self.start_real(&names(&self.members), member);
        real.unwrap_or_else(|| format!("Fixture.EventStore.start({all})"))
    }

    /// Returns the expression that starts the real ExESDB, if it was chosen.
    fn start_real(&self, peers: &str, member: Option<usize>) -> Option<String> {
        let folder = self.real.as_ref()?.path().file_name()?.display();
        let data = member.map_or("nil".to_owned(), |at| format!("\"/tmp/{folder}/{at}\""));
        let libraries = format!("\"/tmp/{folder}/lib\"");
        Some(format!(
            "Fixture.EventStore.start_real({libraries}, {peers}, {data})"
        ))
    }
}

/// Returns an Elixir expression that is true once the member with the index `at` has joined the
/// members that started before it.
fn has_joined(at: usize) -> String {
    let members = ":ra.members({:local, {:reg_gh, node()}}, 5_000)";
    format!("match?({{:ok, members, _}} when length(members) > {at}, {members})")
}

fn names(nodes: &[BeamNode]) -> String {
    let names: Vec<&str> = nodes.iter().map(BeamNode::name).collect();
    format!("~w({})a", names.join(" "))
}

/// Copies the real ExESDB to a new folder in the `/tmp` that `otp` sees.
fn copy(otp: &Otp, script: &str, source: OsString) -> TempDir {
    let folder = TempDir::new_in(otp.root().unwrap_or(Path::new("/")).join("tmp"))
        .expect("a folder is made");
    let mut command = Command::new("sh");
    let output = command
        .args(["-c", script])
        .arg(folder.path())
        .arg(&source)
        .output()
        .expect("sh runs");
    let said = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "no ExESDB in {source:?}: {said}");
    folder
}
