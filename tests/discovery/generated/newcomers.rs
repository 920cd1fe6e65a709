//! The guest and the control, a libcluster node with the same settings. Both suffer the event of
//! the case, and the members say when they list each.

use std::ops::Range;
use std::path::Path;
use std::thread::sleep;
use std::time::{Duration, Instant};

use interop::{BeamNode, Program};
use jiff::Timestamp;
use tempfile::TempDir;

use super::case::{Event, Guest};
use super::cluster::{CONTROL, Cluster, GUEST, HOSTS, MEMBERS};
use crate::examples::built;

/// The guest chooses the rest of its name.
const GUEST_NAME: &str = "zz_maint_beamlink@";
/// How many seconds later than the control the guest may be listed. Half of that is room for a busy
/// machine. A wait that outlasts its cause is longer, and the library's unit tests check the
/// shorter ones in virtual time.
const MOST_LAG: f64 = 10.0;
/// After a cut, ErlangHosts can wait for two minutes for a connection that it began before.
const CONTROL_LIMIT: Duration = Duration::from_secs(150);
/// How long to wait for the guest after the control, so that a failure says how late it is.
const GUEST_LIMIT: Duration = Duration::from_secs(30);
/// How long attempts fail before they can succeed. That is enough for a backoff to grow.
const OUTAGE: Duration = Duration::from_secs(15);
/// The guest treats a node like one with ExESDB or Swarm until it has been connected for 5 s.
const SETTLING: Duration = Duration::from_secs(6);
const DOWNTIME: Duration = Duration::from_secs(3);
const CUT: Duration = Duration::from_secs(120);
const LOG_LINES: usize = 150;

/// Returns by how many seconds the guest was later than the control, each time that they joined.
pub(super) fn judge(cluster: &mut Cluster) -> Result<Vec<f64>, String> {
    for member in &mut cluster.nodes {
        member.value("Fixture.Listing.start()");
    }
    if cluster.case.event == Event::LateStart {
        cluster.stop_members(0..MEMBERS);
    }
    let mut newcomers = Newcomers::start(cluster);
    newcomers.suffer(cluster).map_err(|error| {
        let log = newcomers.guest.output();
        let lines = Vec::from_iter(log.lines());
        let last = &lines[lines.len().saturating_sub(LOG_LINES)..];
        format!("{error}\nThe guest logged:\n{}", last.join("\n"))
    })
}

struct Newcomers {
    guest: Program,
    control: BeamNode,
    /// The guest's working directory, with its env file.
    directory: TempDir,
}

impl Newcomers {
    /// Starts the guest and the strategy of the control at the same time.
    fn start(cluster: &Cluster) -> Newcomers {
        let directory = tempfile::tempdir().unwrap();
        write_env_file(directory.path(), cluster);
        let example = built("new_cookie");
        let program: &[&str] = match cluster.case.guest {
            Guest::Command => &[
                env!("CARGO_BIN_EXE_beamlink"),
                "join",
                "--env-file",
                ".env.cluster",
            ],
            Guest::Program => &[example.to_str().unwrap()],
        };
        // A network namespace has the host name of this machine.
        let script = format!("hostname {} && cd \"$0\" && exec \"$@\"", HOSTS[GUEST]);
        let shell = [
            "--uts",
            "sh",
            "-c",
            &script,
            directory.path().to_str().unwrap(),
        ];
        let variables = [
            ("RUST_LOG", "info,beamlink=debug"),
            ("NO_COLOR", "1"),
            ("BEAMLINK_STATE_DIR", "none"),
        ];
        let (host, words) = (&cluster.network.hosts[GUEST], [&shell, program].concat());
        let mut control = cluster.boot(CONTROL);
        let guest = Program::start(Path::new("unshare"), Some(host), &words, &variables);
        control.value(&cluster.strategy(CONTROL));
        Newcomers {
            guest,
            control,
            directory,
        }
    }

    fn suffer(&mut self, cluster: &mut Cluster) -> Result<Vec<f64>, String> {
        let mut lags = Vec::new();
        if cluster.case.event != Event::LateStart {
            lags.push(lag(cluster).map_err(|error| format!("before the event, {error}"))?);
            sleep(SETTLING);
        }
        match cluster.case.event {
            Event::LateStart => {
                sleep(OUTAGE);
                cluster.start_members(0..MEMBERS);
            }
            Event::Restart => restart(cluster, 0..MEMBERS),
            Event::NewCookie => {
                cluster.cookie = "the_new_cookie";
                restart(cluster, 0..MEMBERS);
                sleep(OUTAGE);
                are_unlisted(cluster)?;
                self.change_cookie(cluster);
            }
            Event::Rollback => {
                let right = std::mem::replace(&mut cluster.cookie, "a_wrong_cookie");
                restart(cluster, MEMBERS - 1..MEMBERS);
                sleep(OUTAGE);
                cluster.cookie = right;
                restart(cluster, MEMBERS - 1..MEMBERS);
            }
            Event::LostPods => {
                let guest = format!("Enum.find(Node.list(), &(\"#{{&1}}\" =~ {GUEST_NAME:?}))");
                let guest = cluster.nodes[0].value(&format!("to_string({guest})"));
                let beams = (0..MEMBERS).chain([CONTROL]).map(|at| cluster.name(at));
                cluster.lose_pods(&Vec::from_iter(beams.chain([guest.replace('"', "")])))?;
                sleep(OUTAGE);
                restart(cluster, MEMBERS - 1..MEMBERS);
            }
            Event::CutOff => {
                set_apart(cluster, true);
                sleep(CUT);
                are_unlisted(cluster)?;
                set_apart(cluster, false);
            }
        }
        lags.push(lag(cluster).map_err(|error| format!("after the event, {error}"))?);
        Ok(lags)
    }

    fn change_cookie(&mut self, cluster: &Cluster) {
        match cluster.case.guest {
            Guest::Command => {
                write_env_file(self.directory.path(), cluster);
                self.guest.hang_up();
            }
            Guest::Program => self.guest.write_line(cluster.cookie),
        }
        self.control
            .value(&format!("Node.set_cookie(:{})", cluster.cookie));
    }
}

fn write_env_file(directory: &Path, cluster: &Cluster) {
    std::fs::write(directory.join(".env.cluster"), cluster.env_file()).unwrap();
}

fn restart(cluster: &mut Cluster, members: Range<usize>) {
    cluster.stop_members(members.clone());
    sleep(DOWNTIME);
    cluster.start_members(members);
}

fn set_apart(cluster: &Cluster, is_apart: bool) {
    for at in [GUEST, CONTROL] {
        cluster.network.hosts[at].set_apart(is_apart);
    }
}

/// Checks that the event has really separated both from the members.
fn are_unlisted(cluster: &mut Cluster) -> Result<(), String> {
    for name in [GUEST_NAME, &cluster.name(CONTROL)] {
        if listed_since(cluster, name).iter().any(Option::is_some) {
            return Err(format!("a member lists {name} during the event"));
        }
    }
    Ok(())
}

/// Waits until all members list both, and returns by how many seconds the guest was later.
fn lag(cluster: &mut Cluster) -> Result<f64, String> {
    let control = wait_until_listed(cluster, &cluster.name(CONTROL), CONTROL_LIMIT)?;
    let guest = wait_until_listed(cluster, GUEST_NAME, GUEST_LIMIT)
        .map_err(|error| format!("all members list the control since {control}, but {error}"))?;
    let lag = guest.duration_since(control).as_secs_f64();
    if lag > MOST_LAG {
        return Err(format!(
            "all members list the control since {control}, and the guest {lag:.1} s later"
        ));
    }
    Ok(lag)
}

/// Returns when the last member began to list the node whose name begins with `name`.
fn wait_until_listed(
    cluster: &mut Cluster,
    name: &str,
    limit: Duration,
) -> Result<Timestamp, String> {
    let begin = Instant::now();
    loop {
        let times = listed_since(cluster, name);
        if times.iter().all(Option::is_some) {
            return Ok(times.into_iter().flatten().max().unwrap());
        }
        if begin.elapsed() > limit {
            return Err(format!("after {limit:?} they list {name} since {times:?}"));
        }
        sleep(Duration::from_millis(500));
    }
}

/// Asks each member since when such a node is in its `Node.list()`.
fn listed_since(cluster: &mut Cluster, name: &str) -> Vec<Option<Timestamp>> {
    let ask =
        |member: &mut BeamNode| match &*member.value(&format!("Fixture.Listing.since({name:?})")) {
            "nil" => None,
            time => Some(Timestamp::from_millisecond(time.parse().unwrap()).unwrap()),
        };
    cluster.nodes.iter_mut().map(ask).collect()
}
