//! libcluster's Gossip as a strategy. It sends our heartbeats, so that BEAMs dial us, and reports
//! the nodes whose heartbeats arrive, so that the driver can dial them.

use std::io;
use std::net::{IpAddr, Ipv4Addr};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use beamlink_wire::is_hidden_node;
use tokio::sync::watch;
use tokio::time::{Instant, sleep};

use super::{Presence, Rejection, Report, Reporter, Strategy, is_here};
use crate::gossip::{Codec, Gossip, GossipSocket, Heard, Received, Schedule, Source, Verdict};
use crate::lock::Lock;
use crate::log;
use crate::tally::Tally;
use crate::timer::until;
use crate::{GossipSecret, NodeName, gossip};

/// How often the network interfaces are read again.
pub(super) const REFRESH: Duration = Duration::from_secs(3);

/// The most datagrams that are read in one turn, so that a flood cannot delay our own heartbeats.
const AT_ONCE: usize = 64;

/// The pause after a socket error. An error such as "too many open files" would return at once.
pub(super) const REST: Duration = Duration::from_millis(100);

/// The pause between two heartbeats that name the hidden node, while no BEAM is heard. A libcluster
/// node that cannot reach this host spends 7 s on each of them, and sends no heartbeat meanwhile.
const LONGER_THAN_A_DIAL: Duration = Duration::from_secs(8);

/// What is wrong if another host gossips under our name.
pub(super) const OUR_NAME: &str = "another node gossips under our name; rename one of the two";

/// The counters and secrets of the heartbeats, which the strategy shares with the node.
#[derive(Debug)]
pub(crate) struct Traffic {
    heard: Mutex<Heard>,
    /// Heartbeats that went out, and that did not.
    sent: [AtomicU64; 2],
    /// The secrets, our own first. `None` means that those of the settings still apply.
    secrets: watch::Sender<Option<Vec<GossipSecret>>>,
}

impl Default for Traffic {
    fn default() -> Traffic {
        Traffic {
            heard: Mutex::default(),
            sent: Default::default(),
            secrets: watch::Sender::new(None),
        }
    }
}

impl Traffic {
    /// Returns how many datagrams of each kind have arrived.
    pub(crate) fn datagrams(&self) -> gossip::Tally {
        *self.heard.lock().unpoisoned().totals()
    }

    /// Returns what each remembered address has sent, and the number of datagrams from others.
    pub(crate) fn sources(&self) -> (Vec<(IpAddr, Source)>, u64) {
        let heard = self.heard.lock().unpoisoned();
        let sources = heard.sources();
        let sources = sources.map(|(address, source)| (address, source.clone()));
        (sources.collect(), heard.unlisted())
    }

    /// Returns how many heartbeats were sent, and how many failed.
    pub(crate) fn sent(&self) -> [u64; 2] {
        self.sent
            .each_ref()
            .map(|count| count.load(Ordering::Relaxed))
    }

    /// Changes the secrets, that of our own heartbeats first.
    pub(crate) fn set_secrets(&self, secrets: Vec<GossipSecret>) {
        self.secrets.send_replace(Some(secrets));
    }
}

/// The strategy. It gets an open socket, so that a port in use fails the start of the node.
#[derive(Debug)]
pub(crate) struct Heartbeats {
    pub(crate) socket: GossipSocket,
    pub(crate) settings: Gossip,
    /// Further addresses of the socket.
    pub(crate) also_at: Vec<Ipv4Addr>,
    pub(crate) traffic: Arc<Traffic>,
}

impl Strategy for Heartbeats {
    fn name(&self) -> String {
        let groups = std::iter::once(&self.settings.multicast_addr).chain(&self.also_at);
        let groups: Vec<String> = groups.map(Ipv4Addr::to_string).collect();
        format!(
            "gossip on {}, port {}",
            groups.join(" and "),
            self.socket.port()
        )
    }

    async fn run(self, reporter: Reporter) {
        let own = reporter.own_name();
        let mut presence = reporter.presence();
        let mut exchange = Exchange {
            codec: codec(own, self.settings.secrets()),
            schedule: Schedule::new(Instant::now().into_std()),
            rejected: Tally::new(),
            presence: presence.borrow_and_update().clone(),
            socket: self.socket,
            traffic: self.traffic,
            reporter,
            hidden_node_named_at: None,
        };
        exchange.run(presence).await;
    }
}

/// The heartbeats of a running node, in both directions.
struct Exchange {
    socket: GossipSocket,
    codec: Codec,
    schedule: Schedule,
    traffic: Arc<Traffic>,
    rejected: Tally<Rejection>,
    presence: Presence,
    reporter: Reporter,
    /// When a heartbeat last named the hidden node, unless a member has been heard since.
    hidden_node_named_at: Option<Instant>,
}

impl Exchange {
    async fn run(&mut self, mut presence: watch::Receiver<Presence>) {
        let mut refresh = tokio::time::interval(REFRESH);
        let traffic = self.traffic.clone();
        let mut secrets = traffic.secrets.subscribe();
        loop {
            let counted = self.rejected.next_due().map(Instant::from_std);
            tokio::select! {
                received = next(&self.socket, &self.codec) => self.received(received).await,
                () = until(self.heartbeat_due()) => self.send(),
                () = until(counted) => self.report_counted().await,
                // An interface that comes up after our start must join the multicast group, too.
                _ = refresh.tick() => self.refresh_interfaces(),
                // The driver says which name we may announce, and when.
                Ok(()) = presence.changed() => {
                    let presence = presence.borrow_and_update().clone();
                    self.appear(presence);
                }
                Ok(()) = secrets.changed() => {
                    if let Some(secrets) = &*secrets.borrow_and_update() {
                        self.codec = codec(self.reporter.own_name(), secrets.iter());
                    }
                }
            }
        }
    }

    /// Returns when to send the next heartbeat, or `None` while we must stay silent.
    fn heartbeat_due(&self) -> Option<Instant> {
        let due: Instant = self.schedule.due().into();
        Some(due.max(self.presence.silent_until?))
    }

    /// Sends a heartbeat at once if the node may now be announced under its own name.
    fn appear(&mut self, presence: Presence) {
        let is_shown =
            |presence: &Presence| presence.name.as_ref() == Some(self.reporter.own_name());
        if is_shown(&presence) && !is_shown(&self.presence) {
            self.schedule.hurry(Instant::now().into_std());
        }
        self.presence = presence;
    }

    /// Chooses the name that BEAMs shall dial now.
    fn choose_name(&mut self) -> Option<NodeName> {
        let name = self.presence.name.clone()?;
        if name != *self.reporter.own_name() {
            let is_recent = |named_at: Instant| named_at.elapsed() < LONGER_THAN_A_DIAL;
            if self.hidden_node_named_at.is_some_and(is_recent) {
                return None;
            }
            self.hidden_node_named_at = Some(Instant::now());
        }
        Some(name)
    }

    fn send(&mut self) {
        let (name, mut packets) = (self.choose_name(), Vec::new());
        if let Some(name) = &name {
            self.codec.announce(name);
            // rand's generator for a thread is a secure one (ChaCha, seeded by the system).
            packets = self.codec.encode_all(rand::random);
        }
        // libcluster 3.6.1 drops a heartbeat with a second key, so other guests get their own.
        if name.as_ref() != Some(self.reporter.own_name()) {
            self.codec.hide(None);
            packets.extend(self.codec.encode_all(rand::random));
        }
        let sent = packets
            .iter()
            .try_for_each(|packet| self.socket.send(packet));
        self.traffic.sent[usize::from(sent.is_err())].fetch_add(1, Ordering::Relaxed);
        let now = Instant::now().into_std();
        if let Some(turn) = self.schedule.sent(sent, now, rand::random()) {
            log!(warn, "{turn}");
        }
    }

    /// Handles a datagram, and those that have arrived after it.
    async fn received(&mut self, first: io::Result<Received>) {
        self.handle_datagram(first).await;
        for _ in 1..AT_ONCE {
            match self.socket.try_next(&self.codec) {
                Some(received) => self.handle_datagram(received).await,
                None => break,
            }
        }
    }

    async fn handle_datagram(&mut self, received: io::Result<Received>) {
        let Received { from, verdict } = match received {
            Ok(received) => received,
            Err(error) => return log!(debug, %error, "the gossip socket reported an error"),
        };
        // It may be our own echo, and its guest sends a second heartbeat with its real name.
        if let Verdict::Heartbeat(node) | Verdict::PlainButSecret(node) = &verdict
            && is_hidden_node(node)
        {
            return;
        }
        let now = Instant::now().into_std();
        let heard = self.traffic.heard.lock();
        heard.unpoisoned().note(from.ip(), &verdict, now);
        match verdict {
            Verdict::Heartbeat(node) => {
                if node.is_of_member() {
                    self.hidden_node_named_at = None;
                }
                self.reporter.heard(node, from).await;
            }
            // The network returns our own heartbeats. From another host, they mean a name clash.
            Verdict::OwnEcho if is_here(from.ip()) => {}
            Verdict::OwnEcho => {
                if let Some(runtime) = &self.reporter.surroundings().runtime {
                    runtime.note_namesake();
                }
                self.reject(from.ip(), Rejection::OurName, || OUR_NAME.to_owned())
                    .await;
            }
            verdict => {
                let reason = Rejection::Datagram(verdict.kind());
                self.reject(from.ip(), reason, || verdict.to_string()).await;
            }
        }
    }

    /// Reports the first bad datagram at once, and counts further ones: anybody can send a flood.
    async fn reject(&mut self, from: IpAddr, reason: Rejection, detail: impl FnOnce() -> String) {
        let now = Instant::now().into_std();
        if self.rejected.note(Some(from), reason, now) {
            let report = Report::Rejected {
                reason,
                address: Some(from),
                detail: Some(detail()),
                count: 1,
            };
            self.reporter.report(report).await;
        }
    }

    async fn report_counted(&mut self) {
        for counted in self.rejected.due(Instant::now().into_std()) {
            let report = Report::Rejected {
                reason: counted.reason,
                address: counted.source,
                detail: None,
                count: counted.count,
            };
            self.reporter.report(report).await;
        }
    }

    fn refresh_interfaces(&self) {
        for notice in self.socket.refresh() {
            log!(info, "{notice}");
        }
    }
}

/// Creates the codec for these secrets. The first one is our own.
fn codec<'a>(own: &NodeName, mut secrets: impl Iterator<Item = &'a GossipSecret>) -> Codec {
    let codec = Codec::new(own, secrets.next());
    secrets.fold(codec, Codec::also).in_either_form()
}

async fn next(socket: &GossipSocket, codec: &Codec) -> io::Result<Received> {
    let received = socket.next(codec).await;
    if received.is_err() {
        sleep(REST).await;
    }
    received
}
