//! What the tests of discovery share: a name server, and `beamlink join` as a guest.

use std::collections::BTreeSet;
use std::fs;
use std::io::{BufRead as _, BufReader};
use std::process::{ChildStderr, Stdio};
use std::thread::sleep;
use std::time::{Duration, Instant};

use interop::{Beamlink, BeamlinkOptions, ChildGuard, Missing, Namespace, SpawnGuarded as _};

pub(super) const EPMD_PORT: u16 = 4369;
pub(super) const LIMIT: Duration = Duration::from_secs(40);

/// `dnsmasq` with the names in a hosts file.
pub(super) struct NameServer {
    child: ChildGuard,
    folder: tempfile::TempDir,
    /// Open, because it writes there.
    _log: BufReader<ChildStderr>,
}

impl NameServer {
    /// With these arguments besides.
    pub(super) fn start(host: &Namespace, args: &[String]) -> Result<NameServer, Missing> {
        interop::installed("dnsmasq")?;
        let folder = tempfile::tempdir().unwrap();
        let table = folder.path().join("hosts");
        fs::write(&table, "").unwrap();
        let mut child = host
            .command("dnsmasq")
            .args([
                "--keep-in-foreground",
                "--log-facility=-",
                "--conf-file=/dev/null",
            ])
            .args(["--pid-file=", "--user=root", "--no-resolv", "--no-hosts"])
            .args(["--local=/internal/", "--local=/guests/"])
            .arg(format!("--addn-hosts={}", table.display()))
            .args(args)
            .stderr(Stdio::piped())
            .spawn_guarded()
            .unwrap();
        let mut log = BufReader::new(child.stderr.take().unwrap());
        let mut line = String::new();
        // Before that, a signal would end it.
        while !line.contains("started") {
            line.clear();
            let read = log.read_line(&mut line).unwrap();
            assert!(read > 0, "dnsmasq does not start");
        }
        Ok(NameServer {
            child,
            folder,
            _log: log,
        })
    }

    /// Replaces all records.
    pub(super) fn set(&self, records: &[(String, &str)]) {
        let lines = records
            .iter()
            .map(|(address, name)| format!("{address} {name}\n"));
        fs::write(self.folder.path().join("hosts"), lines.collect::<String>()).unwrap();
        self.signal("HUP");
    }

    pub(super) fn signal(&self, name: &str) {
        interop::signal(self.child.id(), name);
    }
}

/// `beamlink join` on a host.
pub(super) struct Guest(pub(super) Beamlink);

impl Guest {
    /// Starts it with these arguments and variables alone.
    pub(super) fn start(host: &Namespace, args: &[&str], env: &[(&str, &str)]) -> Guest {
        let options = BeamlinkOptions::new(env!("CARGO_BIN_EXE_beamlink"));
        let options = options.on(host).args(args);
        let options = env
            .iter()
            .fold(options, |options, (name, value)| options.env(name, value));
        Guest(Beamlink::start(options))
    }

    /// The nodes that it is connected to, without other guests.
    pub(super) fn nodes(&self) -> BTreeSet<String> {
        let mut nodes = BTreeSet::new();
        for event in self.0.events() {
            let node = event["node"].as_str().unwrap_or_default().to_owned();
            match event["event"].as_str() {
                Some("nodeup") if !node.starts_with("zz_") => _ = nodes.insert(node),
                Some("nodedown") => _ = nodes.remove(&node),
                _ => {}
            }
        }
        nodes
    }

    #[track_caller]
    pub(super) fn wait(&self, nodes: &BTreeSet<String>, limit: Duration) -> Duration {
        let begin = Instant::now();
        while self.nodes() != *nodes {
            assert!(
                begin.elapsed() < limit,
                "not {nodes:?}: {:?}\n{}",
                self.0.events(),
                self.0.stderr()
            );
            sleep(Duration::from_millis(50));
        }
        begin.elapsed()
    }
}

/// How many TCP connections `host` has opened, and how many it has taken or refused.
pub(super) fn connections(host: &Namespace) -> (u64, u64) {
    let output = host.command("cat").arg("/proc/net/snmp").output().unwrap();
    let text = String::from_utf8(output.stdout).unwrap();
    let mut rows = text.lines().filter_map(|line| line.strip_prefix("Tcp: "));
    let (names, values) = (rows.next().unwrap(), rows.next().unwrap());
    let count = |wanted: &str| -> u64 {
        let mut columns = names.split(' ').zip(values.split(' '));
        columns
            .find(|(name, _)| *name == wanted)
            .unwrap()
            .1
            .parse()
            .unwrap()
    };
    (
        count("ActiveOpens"),
        count("PassiveOpens") + count("OutRsts"),
    )
}
