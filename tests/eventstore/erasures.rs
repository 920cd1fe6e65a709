//! SIGTERM erases the real ExESDB while its gateway writes, and `events restore` brings it back.
//!
//! ```sh
//! TEST_OTP=otp27 EX_ESDB_PATH=DIR cargo test --test integration eventstore::erasures -- --ignored
//! ```

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::Path;
use std::process::{Command, Stdio};
use std::thread::sleep;
use std::time::Duration;

use interop::{BeamNode, BeamOptions, EventStore, Missing, Otp, SpawnGuarded as _};
use rand::rngs::StdRng;
use rand::{RngExt as _, SeedableRng as _};
use serde_json::json;
use tempfile::TempDir;

use crate::eventstore::commands::{BEAMLINK, output};
use crate::eventstore::ground::{LIMIT, eventually};
use crate::harness::{COOKIE, ENCRYPTED, EPMD_PORT, Network, SECRET, ready};
use crate::http::client::{PORT, wait_cluster};

const GUEST: usize = 4;
const WRITES: &str = "Fixture.EventStore.ApplicationWrites";

/// The ids in each stream.
type Streams = BTreeMap<String, Vec<String>>;

/// Three members without the fix, and a gateway.
struct Cluster {
    gateway: BeamNode,
    store: EventStore,
    network: Network,
    directory: TempDir,
}

impl Cluster {
    fn start() -> Result<Cluster, Missing> {
        let hosts = ["node0", "node1", "node2", "gater", "guest"];
        let network = Network::of(Otp::chosen()?, &hosts)?.with_epmds(4)?;
        let options = BeamOptions::new(&network.otp, "", COOKIE, EPMD_PORT)
            .env("EX_ESDB_DB_TYPE", "cluster")
            .env("EX_ESDB_CLUSTER_SECRET", SECRET)
            .env("EX_ESDB_GOSSIP_MULTICAST_ADDR", ENCRYPTED.address);
        let store = EventStore::start_on(&network.hosts[..3], options)?;
        interop::used("the real ExESDB");
        let gateway = store.real_gateway_on("ex_esdb_gater", &network.hosts[3]);
        Ok(Cluster {
            gateway: gateway.unwrap(),
            store,
            network,
            directory: tempfile::tempdir().unwrap(),
        })
    }

    fn command(&self, words: &str) -> Command {
        let mut command = self.network.hosts[GUEST].command(BEAMLINK);
        command.args(words.split(' ')).env("RELEASE_COOKIE", COOKIE);
        command.env("BEAMLINK_EVENTS_NODE", "ex_esdb@node0");
        command.stdout(Stdio::piped()).stderr(Stdio::piped());
        command.current_dir(&self.directory);
        command
    }

    #[track_caller]
    fn run(&self, words: &str, status: i32) -> String {
        let said = output(self.command(words).spawn_guarded().unwrap(), status);
        println!("$ beamlink {words}\n{said}");
        said
    }

    fn streams(&mut self) -> Streams {
        let events = "Fixture.EventStore.Witness.events()";
        let events = self.store.members[0].value(events);
        let words = Vec::from_iter(events.trim_matches('"').split_whitespace());
        let mut streams = Streams::new();
        for [stream, _, id] in words.as_chunks().0 {
            let ids = streams.entry((*stream).to_owned()).or_default();
            ids.push((*id).to_owned());
        }
        streams
    }

    /// Stops all members and starts them again. The application writes until they are back.
    fn erase(&mut self) {
        self.gateway.value(&format!("{WRITES}.start(6, 400)"));
        sleep(Duration::from_secs(2));
        std::thread::scope(|scope| {
            for member in self.store.members.drain(..) {
                scope.spawn(|| member.terminate(LIMIT));
            }
        });
        for (at, host) in self.network.hosts[..3].iter().enumerate() {
            let mut node = self.store.boot(at, host).unwrap();
            let lack = format!("Fixture.EventStore.Witness.lack({})", at + 1);
            node.wait_until(&lack, ":none", 2 * LIMIT);
            self.store.members.push(node);
        }
        self.gateway.value(&format!("{WRITES}.stop()"));
        self.run("validate ex_esdb@node0 --replicas 3 --wait 120", 0);
    }

    /// Checks that each saved event and each of `before` is stored once, that each stream of
    /// `named` begins as it did, and that the backup misses nothing.
    fn check(&mut self, before: &Streams, named: &Streams) {
        let wanted = json!([0, 0]);
        wait_cluster(&self.network.hosts[GUEST], |page| {
            let backup = &page["backups"][0];
            json!([backup["missing_events"], backup["overwritten_events"]]) == wanted
        });
        let streams = self.streams();
        let all = Vec::from_iter(streams.values().flatten().cloned());
        let stored = BTreeSet::from_iter(all.iter().cloned());
        assert_eq!(all.len(), stored.len(), "an event is doubled");
        let mut expected = saved(&self.directory.path().join("backup/reg_gh"));
        expected.extend(before.values().chain(named.values()).flatten().cloned());
        assert_eq!(&expected - &stored, BTreeSet::new());
        for (stream, ids) in named {
            assert!(streams[stream].starts_with(ids), "{stream}");
        }
        let answer = self.gateway.value(&format!("{WRITES}.append(\"w1\")"));
        assert_eq!(answer, format!("{{:ok, {}}}", streams["w1"].len()));
        println!("{} events are stored once", all.len());
    }
}

/// Returns the ids in the bytes of all files in `path`.
fn saved(path: &Path) -> BTreeSet<String> {
    if path.is_dir() {
        let entries = fs::read_dir(path).unwrap();
        return entries
            .flat_map(|entry| saved(&entry.unwrap().path()))
            .collect();
    }
    let text = String::from_utf8_lossy_owned(fs::read(path).unwrap_or_default());
    let numbers = text
        .split("event-")
        .skip(1)
        .filter_map(|rest| rest.split_once('.'));
    numbers
        .map(|(number, _)| format!("event-{number}."))
        .collect()
}

#[test]
#[ignore = "long"]
fn a_restore_brings_back_a_store_that_was_erased_under_writes() {
    if !EventStore::is_chosen() {
        return EventStore::missing().skip_even_in_ci();
    }
    let mut cluster = match Cluster::start() {
        Ok(cluster) => cluster,
        Err(missing) => return missing.skip(),
    };
    let backup = cluster.directory.path().join("backup");
    let join = |network: &Network| {
        let guest = network
            .beamlink(GUEST)
            .args(&["ex_esdb@node0", "--no-gossip"]);
        ready(guest.args(&["--http", PORT, "--backup", backup.to_str().unwrap()]))
    };
    let guest = join(&cluster.network);
    cluster.gateway.value(&format!("{WRITES}.start(6, 0)"));
    let is_long = |streams: &Streams| streams.values().filter(|ids| ids.len() > 400).count() == 6;
    let named = eventually(|| {
        sleep(Duration::from_secs(1));
        Some(cluster.streams()).filter(is_long)
    });
    cluster.gateway.value(&format!("{WRITES}.stop()"));

    // Two erasures follow each other.
    for _ in 0..2 {
        cluster.erase();
        let late = cluster.streams();
        assert!(late["w1"][0] != named["w1"][0], "the store was not erased");
        cluster.run("events restore backup --replace", 0);
        cluster.check(&late, &named);
    }

    // The backup has no older file while an export is restored, and must still be right afterwards.
    cluster.run("events export saved.events", 0);
    drop(guest);
    fs::remove_dir_all(&backup).unwrap();
    cluster.erase();
    let _guest = join(&cluster.network);
    wait_cluster(&cluster.network.hosts[GUEST], |page| {
        page["backups"][0]["age"].is_number()
    });
    let late = cluster.streams();
    cluster.run("events restore saved.events", 17);
    cluster.run("events restore saved.events --replace", 0);
    cluster.check(&late, &named);

    // The command is killed a moment after its first write, and the application writes in between.
    let (mut before, mut random) = (cluster.streams(), StdRng::seed_from_u64(1));
    before.get_mut("w1").unwrap().pop();
    cluster.erase();
    let index = ":ra.key_metrics({:reg_gh, node()}).last_index";
    for _ in 0..4 {
        let mut restore = cluster.command("events restore backup --replace");
        let mut restore = restore.spawn_guarded().unwrap();
        sleep(Duration::from_secs(9));
        let idle = cluster.store.members[0].value(index);
        while cluster.store.members[0].value(index) == idle && restore.try_wait().unwrap().is_none()
        {
        }
        sleep(Duration::from_millis(random.random_range(0..200)));
        restore.kill().unwrap();
        for stream in ["w1", "w2", "w5"] {
            cluster
                .gateway
                .value(&format!("{WRITES}.append({stream:?})"));
        }
        let streams = cluster.streams();
        println!(
            "{:?}",
            Vec::from_iter(streams.iter().map(|(name, ids)| (name, ids.len())))
        );
        before
            .entry("late".to_owned())
            .or_default()
            .extend(streams.into_values().flatten());
    }
    cluster.run("events restore backup --replace", 0);
    cluster.check(&before, &named);
}
