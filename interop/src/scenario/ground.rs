//! One run of a scenario: its hosts, the programs on them, and the execution of each [`Step`].

use std::collections::BTreeMap;
use std::net::TcpStream;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::PathBuf;
use std::sync::Mutex;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::{Duration, Instant, UNIX_EPOCH};

use super::cause::History;
use super::strangers::{self, CpuLimit, Door, Names};
use super::{EPMD_PORT, Figure, GUESTS, Guest, HEALED, Outcome, Peer, Scenario, Step, Who};
use crate::beam::BeamNode;
use crate::beamlink::Beamlink;
use crate::certificates::Certificates;
use crate::epmd::Epmd;
use crate::link::{BlackHole, Link};
use crate::net::{Bridge, Namespace};
use crate::otp::Otp;
use crate::skip::Missing;

/// The host from which forged heartbeats are sent. It has no node.
const FAR: &str = "far9";
/// What a flood of forged heartbeats may cost the guest: a share of a processor, memory, and dials of unknown nodes (16 at once
/// and 4 a second, as in `MembershipConfig`).
const FLOOD_CPU: f64 = 0.5;
const FLOOD_MEMORY_KIB: u64 = 16 * 1024;
const FLOOD_DIALS: usize = 16;
const FLOOD_DIALS_A_SECOND: usize = 4;

/// Held while the BEAMs of one run start, and while a pair of runs is measured.
///
/// Each BEAM needs a processor for a second to boot. Dozens at once would delay the ticks of the
/// nodes that already run.
pub(super) static QUIET: Mutex<()> = Mutex::new(());

pub(super) struct Ground<'a> {
    // Fields are dropped in order. The programs and links come before `hosts` and `_bridge`, so
    // that they are dropped before the network namespaces in which they run.
    starving: Vec<(Who, CpuLimit)>,
    pub(super) guests: [Option<Beamlink>; GUESTS.len()],
    /// The real node in place of the first guest, if there is one.
    pub(super) stand_in: Option<BeamNode>,
    pub(super) nodes: Vec<Option<BeamNode>>,
    links: BTreeMap<usize, Link>,
    epmds: BTreeMap<usize, Epmd>,
    stale: Vec<TcpStream>,
    /// The hosts of the nodes, those of the guests, and [`FAR`].
    pub(super) hosts: Vec<Namespace>,
    _bridge: Bridge,
    pub(super) guest: Option<Guest<'a>>,
    pub(super) scenario: &'a Scenario,
    pub(super) peers: Vec<Peer>,
    pub(super) releases: &'a [Otp],
    holes: Vec<(usize, usize)>,
    hosts_table: String,
    files: usize,
    /// Nodes that are frozen or cut off. [`Step::Whole`] does not wait for them.
    pub(super) away: Vec<Who>,
    /// The state folder of the guests.
    pub(super) memory: PathBuf,
    pub(super) outcome: Outcome,
    pub(super) history: History,
    pub(super) tls: Option<Tls>,
}

/// The settings with which all nodes use TLS.
pub(super) struct Tls {
    /// Flags for `erl`, which beamlink understands, too.
    pub(super) flags: String,
    _certificates: Certificates,
}

impl Tls {
    /// Makes one certificate for all `hosts`.
    fn new(hosts: &[&str]) -> Result<Tls, Missing> {
        let certificates = Certificates::new()?;
        let hosts: Vec<String> = hosts.iter().map(|host| format!("DNS:{host}")).collect();
        let hosts = format!("subjectAltName={}\n", hosts.join(","));
        let own = certificates.sign("cluster", &hosts, "-days 30")?;
        let verify = "{verify, verify_peer}";
        let optfile = certificates.optfile("cluster", &own, verify, verify)?;
        let optfile = optfile.display();
        Ok(Tls {
            flags: format!("-proto_dist inet_tls -ssl_dist_optfile {optfile}"),
            _certificates: certificates,
        })
    }
}

impl<'a> Ground<'a> {
    pub(super) fn new(
        scenario: &'a Scenario,
        releases: &'a [Otp],
        guest: Option<Guest<'a>>,
    ) -> Result<Ground<'a>, Missing> {
        static NEXT: AtomicU32 = AtomicU32::new(0);
        let peers = scenario.peers.iter().map(|peer| peer.on.as_str());
        let others = GUESTS.iter().map(|(_, host)| *host).chain([FAR]);
        let names: Vec<String> = peers
            .chain(others)
            .map(|name| scenario.host(name))
            .collect();
        let names: Vec<&str> = names.iter().map(String::as_str).collect();
        let (bridge, hosts) = if scenario.ipv6 {
            Bridge::ipv6(&names)?
        } else {
            Bridge::new(&names)?
        };
        let nodes = scenario.peers.len();
        let epmd = |(at, host)| Ok((at, Epmd::start(EPMD_PORT, Some(host))?));
        let epmds = hosts.iter().enumerate().take(nodes).map(epmd);
        let number = NEXT.fetch_add(1, Ordering::Relaxed);
        let folder = format!("beamlink-ground-{}-{number}", std::process::id());
        let members = scenario.peers.iter().filter(|peer| !peer.stranger);
        let members = members.map(|peer| scenario.name_of(peer));
        Ok(Ground {
            starving: Vec::new(),
            guests: Default::default(),
            stand_in: None,
            nodes: (0..nodes).map(|_| None).collect(),
            links: BTreeMap::new(),
            epmds: epmds.collect::<Result<BTreeMap<usize, Epmd>, Missing>>()?,
            stale: Vec::new(),
            hosts_table: hosts[0].hosts(),
            hosts,
            _bridge: bridge,
            guest,
            scenario,
            peers: scenario.peers.clone(),
            releases,
            holes: Vec::new(),
            files: 0,
            away: Vec::new(),
            memory: std::env::temp_dir().join(folder),
            outcome: Outcome::default(),
            history: History::new(members.collect(), scenario.ticktime, now()),
            tls: scenario.tls.then(|| Tls::new(&names)).transpose()?,
        })
    }

    fn at(&self, who: Who) -> usize {
        match who {
            Who::Node(at) => at,
            Who::Guest => self.scenario.peers.len(),
            Who::Another(number) => self.scenario.peers.len() + number,
        }
    }

    fn far(&self) -> &Namespace {
        &self.hosts[self.scenario.peers.len() + GUESTS.len()]
    }

    /// Does `work`, or gives up the run and returns `None` if it panics.
    pub(super) fn attempt<T>(&mut self, work: impl FnOnce(&mut Self) -> T) -> Option<T> {
        caught(|| work(self))
            .map_err(|reason| self.outcome.given_up.get_or_insert(reason))
            .ok()
    }

    /// Executes a step, and adds it to the history.
    pub(super) fn happens(&mut self, step: &Step) -> Result<(), Missing> {
        let from = now();
        self.execute(step)?;
        let name = |who| self.scenario.name(who);
        self.history.step(step, from, now(), name);
        Ok(())
    }

    fn execute(&mut self, step: &Step) -> Result<(), Missing> {
        match step {
            Step::Starts(all) => self.start(all)?,
            Step::Stops(who) => self.ends(*who, true),
            Step::Killed(who) => self.ends(*who, false),
            Step::Freezes(who) => {
                self.signal(*who, true);
                self.away.push(*who);
            }
            Step::Thaws(who) => {
                self.signal(*who, false);
                self.returns(*who);
            }
            Step::Starves(who) => {
                let pid = self.os_pid(*who);
                let starving = pid.map(|pid| (*who, CpuLimit::of(pid)));
                self.starving.extend(starving);
            }
            Step::Feeds(who) => self.starving.retain(|(starving, _)| starving != who),
            Step::FilesRunOut => {
                if let Some(guest) = &self.guests[0] {
                    self.files = guest.open_files().unwrap_or(0);
                    guest.limit_files(self.files);
                }
            }
            Step::FilesReturn => self
                .guests
                .iter()
                .flatten()
                .for_each(|guest| guest.limit_files(1024)),
            Step::Changes(who, change) => {
                if let Who::Node(at) = who {
                    self.peers[*at].change(change);
                }
            }
            Step::Unplugged(all) => {
                for who in all {
                    self.hosts[self.at(*who)].link_down();
                    self.away.push(*who);
                }
            }
            Step::Plugged(all) => {
                for who in all {
                    self.hosts[self.at(*who)].link_up();
                    self.returns(*who);
                }
            }
            Step::Readdressed(who) => self.readdress(self.at(*who))?,
            Step::Parted(some, others) => {
                for one in some {
                    for other in others {
                        self.holes.push((self.at(*one), self.at(*other)));
                        self.holes.push((self.at(*other), self.at(*one)));
                    }
                }
                self.dig()?;
            }
            Step::Deafened(from, to) => {
                self.holes.push((self.at(*from), self.at(*to)));
                self.dig()?;
            }
            Step::Healed => {
                self.holes.clear();
                self.dig()?;
            }
            Step::Impaired(who, impairment) => self.link(self.at(*who))?.set(*impairment),
            Step::Forgets(one, other) => {
                let forgotten = self.hosts[self.at(*other)].host();
                let kept = self.hosts_table.lines();
                let kept = kept.filter(|line| !line.ends_with(&format!(" {forgotten}")));
                let kept: String = kept.map(|line| format!("{line}\n")).collect();
                self.hosts[self.at(*one)].set_hosts(&kept);
            }
            Step::Remembered => {
                for host in &self.hosts {
                    host.set_hosts(&self.hosts_table);
                }
            }
            Step::EpmdKilled(who) => {
                if let Some(epmd) = self.epmds.remove(&self.at(*who)) {
                    epmd.kill9();
                }
            }
            Step::EpmdStarts(who) => {
                let at = self.at(*who);
                let epmd = Epmd::start(EPMD_PORT, Some(&self.hosts[at]))?;
                self.epmds.insert(at, epmd);
            }
            Step::StaleNames(who) => {
                let host = &self.hosts[self.at(*who)];
                self.stale
                    .extend(strangers::register_stale(host, EPMD_PORT)?);
            }
            Step::Flooded(names, time) => self.flood(*names, *time)?,
            Step::NameTaken => self.name_taken(),
            Step::Does(who, expression) => {
                if let Some(node) = self.node(*who) {
                    let _ = node.ask(expression);
                }
            }
            Step::Sees(who, expression, expected) => {
                if self.guest.is_some()
                    && let Some(node) = self.node(*who)
                {
                    node.wait_until(expression, expected, HEALED);
                }
            }
            Step::Passes(time) => std::thread::sleep(*time),
            Step::Asked(name) => self.asked_meanwhile(name),
            Step::Kept => self.kept(),
            Step::Whole(name) => self.whole(name),
        }
        Ok(())
    }

    fn node(&mut self, who: Who) -> Option<&mut BeamNode> {
        match who {
            Who::Node(at) => self.nodes[at].as_mut(),
            Who::Guest | Who::Another(_) => None,
        }
    }

    fn os_pid(&self, who: Who) -> Option<u32> {
        match who {
            Who::Node(at) => self.nodes[at].as_ref().map(BeamNode::os_pid),
            Who::Guest => self.guests[0].as_ref().map(Beamlink::os_pid),
            Who::Another(number) => self.guests[number].as_ref().map(Beamlink::os_pid),
        }
    }

    fn returns(&mut self, who: Who) {
        self.away.retain(|away| *away != who);
    }

    /// Ends a node. The counts and logs of a real node are collected first.
    fn ends(&mut self, who: Who, in_order: bool) {
        let number = match who {
            Who::Guest => {
                self.stand_in = None;
                0
            }
            Who::Another(number) => number,
            Who::Node(at) => {
                if let Some(mut node) = self.nodes[at].take() {
                    self.attempt(|ground| ground.collect(at, &mut node));
                    if in_order { node.stop() } else { node.kill9() }
                }
                return;
            }
        };
        self.note_end(number);
        match (self.guests[number].take(), in_order) {
            (Some(guest), true) => drop(guest.terminate()),
            (Some(guest), false) => guest.kill9(),
            (None, _) => {}
        }
    }

    /// Records a guest that has ended by itself.
    pub(super) fn note_end(&mut self, number: usize) {
        let Some(guest) = &mut self.guests[number] else {
            return;
        };
        if let Some(status) = guest.wait(Duration::ZERO) {
            let said = guest.stderr();
            let last = said.lines().last().unwrap_or_default();
            self.outcome.ended.push(format!("{status}: {last}"));
        }
    }

    fn signal(&self, who: Who, freeze: bool) {
        if let Who::Node(at) = who {
            let node = self.nodes[at].iter();
            node.for_each(|node| if freeze { node.freeze() } else { node.thaw() });
        }
        let guest = who.guest().and_then(|number| self.guests[number].as_ref());
        guest
            .into_iter()
            .for_each(|guest| if freeze { guest.freeze() } else { guest.thaw() });
    }

    fn readdress(&mut self, at: usize) -> Result<(), Missing> {
        let (old, host) = (
            self.hosts[at].address().to_owned(),
            self.hosts[at].host().to_owned(),
        );
        let new = format!("172.20.7.{}", at + 2);
        self.hosts[at].readdress(&new);
        let (before, after) = (format!("{old} {host}\n"), format!("{new} {host}\n"));
        self.hosts_table = self.hosts_table.replace(&before, &after);
        self.happens(&Step::Remembered)
    }

    fn link(&mut self, at: usize) -> Result<&Link, Missing> {
        if !self.links.contains_key(&at) {
            let link = self.hosts[at].impair(self.scenario.seed)?;
            self.links.insert(at, link);
        }
        Ok(&self.links[&at])
    }

    /// Sets the black holes of each link.
    fn dig(&mut self) -> Result<(), Missing> {
        let ends: Vec<usize> = self.holes.iter().map(|(_, to)| *to).collect();
        for at in ends {
            self.link(at)?;
        }
        for (at, link) in &self.links {
            let from = self.holes.iter().filter(|(_, to)| to == at);
            let holes = from.map(|(from, _)| BlackHole::From(&self.hosts[*from]));
            link.black_holes(&holes.collect::<Vec<BlackHole<'_>>>());
        }
        Ok(())
    }

    fn flood(&mut self, names: Names, time: Duration) -> Result<(), Missing> {
        let members = self.peers.iter().filter(|peer| !peer.stranger);
        let real: Vec<String> = members.map(|peer| self.scenario.name_of(peer)).collect();
        let stale = self.hosts[0].host();
        let forged = strangers::named(names, &real, self.far().host(), stale);
        let secret = match self.scenario.secret {
            Some(secret) => format!("{secret:?}"),
            None => "nil".to_owned(),
        };
        let Some(maker) = self.nodes.iter_mut().flatten().next() else {
            return Ok(());
        };
        let packets = strangers::packets(maker, &forged, &secret);
        let Some(guest) = &self.guests[0] else {
            return Ok(());
        };
        // Listen on the port to which the guest connects when it dials a forged name, and count
        // those connections.
        let door = match names {
            Names::Stale => Door::open(&self.hosts[0], strangers::STALE_PORT)?,
            _ => Door::open(self.far(), EPMD_PORT)?,
        };
        let before = (guest.cpu(), guest.rss_kib());
        let begin = Instant::now();
        let address = self.hosts[self.at(Who::Guest)].address();
        let sent = strangers::flood(self.far(), address, &packets, time)?;
        let cpu = guest.cpu().zip(before.0).map(|(now, then)| now - then);
        let grown = guest.rss_kib().zip(before.1);
        let dials = door.knocks();
        // Compute the figures from the measured duration instead of `time`, because on a busy
        // machine the flood takes longer than planned.
        let took = begin.elapsed();
        let share = cpu.map_or(1.0, |cpu| cpu.as_secs_f64() / took.as_secs_f64());
        let grown = grown.map_or(u64::MAX, |(now, then)| now.saturating_sub(then));
        let seconds = usize::try_from(took.as_secs()).unwrap_or(0);
        let most = FLOOD_DIALS + FLOOD_DIALS_A_SECOND * (seconds + 1);
        self.outcome.figures.push(Figure {
            what: format!("{names:?} names").to_lowercase(),
            shown: format!(
                "{sent} heartbeats in {seconds} s, {:.0} % of a processor, {grown} KiB more, {dials} dials of a stranger",
                share * 100.0
            ),
            beyond: sent == 0 || share > FLOOD_CPU || grown > FLOOD_MEMORY_KIB || dials > most,
        });
        Ok(())
    }

    fn name_taken(&mut self) {
        let Some(Guest::Beamlink(binary)) = self.guest else {
            return;
        };
        let mut twin = Beamlink::start(self.beamlink(binary, 0));
        let status = twin.wait(HEALED);
        let code = status.and_then(|status| status.code());
        self.outcome.figures.push(Figure {
            what: "status of a second one under the name".to_owned(),
            shown: code.map_or("none".to_owned(), |code| code.to_string()),
            beyond: code.is_none_or(|code| code == 0),
        });
    }
}

/// Returns the result of `work`, or the message of its panic.
pub(super) fn caught<T>(work: impl FnOnce() -> T) -> Result<T, String> {
    let message = catch_unwind(AssertUnwindSafe(work)).map_err(|panic| panic.downcast());
    message.map_err(|text| text.map_or_else(|_| "it panicked".to_owned(), |text| *text))
}

/// Returns the time in milliseconds, by the clock that `Fixture.Probe.History` uses.
fn now() -> u64 {
    let elapsed = UNIX_EPOCH.elapsed().unwrap_or_default();
    elapsed.as_millis().try_into().unwrap_or(u64::MAX)
}

impl Drop for Ground<'_> {
    fn drop(&mut self) {
        let _ = std::fs::remove_dir_all(&self.memory);
    }
}
