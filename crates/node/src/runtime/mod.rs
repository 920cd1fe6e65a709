//! The runtime of a node: its processes, and its connections to peers.
//!
//! A [`Process`] is a tokio task with a *mailbox* for incoming messages. Any node can address it by
//! its *pid*, or by a name that it has registered. Processes behave as the chapter "Processes" of
//! the Erlang Reference Manual describes.
//!
//! A process exits with a [reason](Exit). A [monitor](Process::monitor) reports that exit to
//! another process as a message. A [link](Process::link) sends an *exit signal* instead, which
//! makes the other process exit too, unless the reason is `normal` or that process [traps
//! exits](Process::trap_exit).
//!
//! The [`Runtime`] owns all processes and connections. Most programs get it from
//! [`Node::runtime`](crate::Node::runtime). To *dial* a peer is to open a connection to it, and a
//! *tick* is the keep-alive message of an idle connection. [`crate::dist`] implements the wire
//! format.

mod attached;
pub(crate) mod connect_error;
mod cookies;
mod counters;
pub(crate) mod joining;
pub mod memory;
mod peers;
mod processes;
mod reconnect;
mod shared;
mod signals;
mod usage;

use std::fmt;
use std::pin::Pin;
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, RwLock, Weak};
use std::time::{Duration, Instant};

use foldhash::HashMap;
use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel};
use tokio::sync::{SetOnce, watch};

pub(crate) use connect_error::ConnectError;
pub use counters::{Calls, Counters, LATENCY_BOUNDS, Mailboxes, PeerUsage};
pub(crate) use joining::{Joiner, Need, NotJoined};
#[cfg(test)]
pub(crate) use peers::{AcceptVerdict, AttemptId, DialVerdict, ReachVerdict, UpVerdict};
pub(crate) use peers::{Claim, IfAlive, Visited, ask_name, ask_name_by, lasting_host};
#[doc(hidden)]
pub use peers::{
    ConnectionTable, Stream, When, ask_epmd, connect_tcp, host_addresses, reach, resolve,
};
pub use peers::{
    DialError, DownReason, HandshakeFailure, Listener, PeerAddress, PeerInfo, Route, VisitSettings,
};
pub use processes::{
    AliasMode, Body, CallEnd, Caller, Destination, Exit, Item, MailboxLimit, NameError, NodeKinds,
    Overflow, Process, ProcessHandle, Received, SendError, SpawnOptions, Timer,
};
pub(crate) use processes::{Phase, RunningCall, catch_panic, is_orderly};
pub(crate) use reconnect::Target;
pub(crate) use signals::Line;
pub(crate) use signals::{Connector, Expectation};
pub use signals::{
    OpenCall, Running, SpawnError, SpawnOpt, SpawnRequest, SpawnService, SpawnedProcess,
};
pub use usage::{ProcessInfo, Usage};

use crate::dist::{Flags, Payload};
use crate::lock::Lock;
use crate::term::{Atom, Pid, Reference, Term, count};
use crate::throttle::log_throttled;
use crate::tls::Tls;
use crate::{Cookie, NodeName};
use attached::Attached;
use cookies::Cookies;
pub(crate) use peers::Connection;
use peers::{Challenges, Noks, UserTimeouts, ticker};
use processes::{Budget, Entry, Handles, Lifecycle, Names, shrink};
use reconnect::Reconnector;
use shared::Shared;
pub(crate) use shared::{Held, Shareable};
use signals::Demand;
pub(crate) use signals::Promise;

/// The settings of a runtime.
#[derive(Debug, Clone)]
pub struct RuntimeSettings {
    /// The full name of this node.
    pub name: NodeName,
    /// The cookie that peers must share, until [`Runtime::set_cookie`] is called.
    pub cookie: Cookie,
    /// A number that distinguishes this run of the node from earlier runs with the same name. It
    /// appears in pids, references and the handshake. It must be greater than 3 and differ at every
    /// start.
    pub creation: u32,
    /// Whether the node starts as a hidden node. Peers omit a hidden node from `Node.list()`, and
    /// `global` and `pg` ignore it. [`Runtime::is_hidden`] returns the current state.
    pub hidden: bool,
    /// The keep-alive period, Erlang's `net_ticktime`. A connection is closed if no complete frame
    /// arrives on it for 1.25 times this duration.
    pub net_ticktime: Duration,
    /// The time limit of each stage of a handshake (`net_setuptime`).
    pub setup_time: Duration,
}

/// A change in the connections of a [`Runtime`].
#[derive(Debug, Clone)]
#[non_exhaustive]
pub enum PeerEvent {
    /// A peer is connected.
    Up(PeerInfo),
    /// A connection has ended.
    Down {
        /// The peer.
        info: PeerInfo,
        /// Why it ended.
        reason: DownReason,
    },
    /// An incoming connection was refused, or its handshake failed.
    Refused(HandshakeFailure),
}

/// Decides whether a BEAM that dials us may be connected as a visible node.
type Admits = dyn Fn(NodeName, u32) -> Admission + Send + Sync;
type Admission = Pin<Box<dyn Future<Output = bool> + Send>>;

/// Whether [`Runtime::stop`] was called.
type Stopped = bool;

/// A handle to the processes and connections of a node. Clones refer to the same runtime.
///
/// This is not a tokio runtime; it runs on one.
#[derive(Clone)]
pub struct Runtime(Arc<Core>, Access);

/// A handle for things that the runtime owns itself.
pub(crate) struct WeakRuntime(Weak<Core>);

impl WeakRuntime {
    pub(crate) fn upgrade(&self) -> Option<Runtime> {
        Some(Runtime(self.0.upgrade()?, Access::All))
    }
}

/// What a handle of the runtime may do.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Access {
    All,
    /// Everything except [what an observer must not do](crate::node::Observer::runtime).
    Observe,
}

/// Why a node that was started as a visible one is hidden.
pub(crate) struct Hiding {
    pub(crate) reason: String,
    /// Whether ExESDB is the reason, and not another library.
    pub(crate) is_for_exesdb: bool,
}

struct Core {
    settings: RuntimeSettings,
    /// The tokio runtime in which this node was started.
    tokio: tokio::runtime::Handle,
    is_hidden: AtomicBool,
    hiding: Mutex<Option<Hiding>>,
    processes: RwLock<HashMap<(u32, u32), Arc<Entry>>>,
    names: RwLock<Names>,
    peers: RwLock<HashMap<Atom, Arc<Connection>>>,
    table: Mutex<ConnectionTable>,
    noks: Mutex<Noks>,
    joiner: OnceLock<Arc<dyn Joiner>>,
    /// Locked while a connection begins or ends, so that all processes notice these changes in the same order.
    changes: Mutex<Stopped>,
    common: Arc<Common>,
    spawner: OnceLock<Arc<dyn SpawnService>>,
    admits: OnceLock<Box<Admits>>,
    on_refusal: OnceLock<(Atom, signals::Refuse)>,
    handles: Handles,
    /// For requests whose sender is not known, such as casts to `rex`.
    budget: Budget,
    demand: Demand,
    shared: Shared,
    attached: Attached,
    lifecycle: Lifecycle,
    /// See [`Runtime::set_default_leader`].
    leader: OnceLock<Pid>,
    /// Has a value if the thread of [`Runtime::tick_while_blocked`] was started.
    has_watchdog: SetOnce<()>,
    /// See [`Runtime::set_user_timeouts`].
    user_timeouts: OnceLock<UserTimeouts>,
    caller: OnceLock<Arc<Entry>>,
    events: UnboundedSender<PeerEvent>,
    started: Instant,
    counters: Counters,
    /// When the ticker last looked at all connections, in milliseconds since the start.
    ticked: AtomicU64,
    /// Keeps other visits of this machine from using our name, if this is the runtime of a visit.
    claim: OnceLock<Claim>,
    reconnector: OnceLock<Arc<Reconnector>>,
    /// Set while a reader looks for an answer without sleeping, because only one may do so. It is
    /// always set if none may.
    busy: AtomicBool,
    /// See [`Runtime::limit_messages`].
    largest_message: AtomicUsize,
    most_terms: AtomicUsize,
    /// A peer that was lost with unconfirmed messages since the last [`Runtime::flush`].
    unconfirmed: Mutex<Option<NodeName>>,
    next_pid: AtomicU64,
    next_reference: AtomicU64,
    next_unlink: AtomicU64,
}

/// What all runtimes of one node share.
#[derive(Debug)]
struct Common {
    /// The challenges of running handshakes.
    challenges: Challenges,
    /// The cookies for new handshakes.
    cookies: RwLock<Cookies>,
    /// Notifies its receivers whenever a cookie or a certificate is replaced.
    credentials: watch::Sender<()>,
    /// The time until which we assume that another host runs a node with our name.
    name_clash_until: Mutex<Option<Instant>>,
    /// The hosts of peers that are not at the host in their name.
    hosts: RwLock<HashMap<NodeName, String>>,
    /// See [`Runtime::use_tls`].
    tls: OnceLock<Tls>,
}

impl Runtime {
    /// Starts a runtime, and returns it with a receiver for its connection events.
    ///
    /// This function must be called inside a tokio runtime.
    pub fn start(settings: RuntimeSettings) -> (Runtime, UnboundedReceiver<PeerEvent>) {
        let common = Common {
            challenges: Challenges::default(),
            cookies: RwLock::new(Cookies::new(settings.cookie.clone())),
            credentials: watch::Sender::new(()),
            name_clash_until: Mutex::default(),
            hosts: RwLock::default(),
            tls: OnceLock::new(),
        };
        Runtime::start_with(settings, Arc::new(common))
    }

    /// Starts another runtime of the same node, under another name. Both use the same cookies, also after
    /// [`set_cookie`](Runtime::set_cookie), and the same hosts of peers. Neither of them answers a challenge of the other. Otherwise
    /// a peer without the cookie could connect to one of them with the answer of the other.
    pub(crate) fn start_beside(
        &self,
        settings: RuntimeSettings,
    ) -> (Runtime, UnboundedReceiver<PeerEvent>) {
        Runtime::start_with(settings, self.0.common.clone())
    }

    fn start_with(
        settings: RuntimeSettings,
        common: Arc<Common>,
    ) -> (Runtime, UnboundedReceiver<PeerEvent>) {
        let (events, receiver) = unbounded_channel();
        let core = Arc::new(Core {
            tokio: tokio::runtime::Handle::current(),
            is_hidden: AtomicBool::new(settings.hidden),
            hiding: Mutex::default(),
            processes: RwLock::default(),
            names: RwLock::default(),
            peers: RwLock::default(),
            table: Mutex::new(ConnectionTable::new(settings.name.clone())),
            noks: Mutex::default(),
            joiner: OnceLock::new(),
            changes: Mutex::default(),
            common,
            spawner: OnceLock::new(),
            admits: OnceLock::new(),
            on_refusal: OnceLock::new(),
            handles: Handles::default(),
            budget: Budget::default(),
            demand: Demand::default(),
            shared: Shared::default(),
            attached: Attached::default(),
            lifecycle: Lifecycle::default(),
            leader: OnceLock::new(),
            has_watchdog: SetOnce::new(),
            user_timeouts: OnceLock::new(),
            caller: OnceLock::new(),
            events,
            started: Instant::now(),
            counters: Counters::default(),
            ticked: AtomicU64::new(0),
            claim: OnceLock::new(),
            reconnector: OnceLock::new(),
            busy: AtomicBool::new(false),
            largest_message: AtomicUsize::new(memory::share(8, usize::MAX)),
            most_terms: AtomicUsize::new(memory::share(512, usize::MAX / 16)),
            unconfirmed: Mutex::default(),
            next_pid: AtomicU64::new(1),
            next_reference: AtomicU64::new(1),
            next_unlink: AtomicU64::new(1),
            settings,
        });
        let runtime = Runtime(core, Access::All);
        ticker::start(&runtime);
        (runtime, receiver)
    }

    /// Returns the tokio runtime in which this node was started. Tasks that outlive a call run
    /// there, because the caller may have no runtime, or one that is idle or gone after that call.
    pub(crate) fn tokio(&self) -> &tokio::runtime::Handle {
        &self.0.tokio
    }

    /// Returns a handle that cannot stop the runtime, end its connections, or change its settings.
    pub(crate) fn for_observers(&self) -> Runtime {
        Runtime(self.0.clone(), Access::Observe)
    }

    /// Returns whether this handle must not do `what`, and logs it if so.
    fn refuses(&self, what: &str) -> bool {
        let is_observer = self.1 == Access::Observe;
        if is_observer {
            log_throttled!(warn, "{what} has no effect on the runtime of an observer");
        }
        is_observer
    }

    /// Returns the name of this node.
    pub fn name(&self) -> &NodeName {
        &self.0.settings.name
    }

    /// Returns the settings with which this runtime was started.
    pub fn settings(&self) -> &RuntimeSettings {
        &self.0.settings
    }

    /// Returns whether this is a hidden node now. A node that was started as a visible one is
    /// hidden while it is [beyond the limit of guests](crate::cluster::AtGuestLimit), and
    /// [beside some libraries](crate::node::NodeBuilder::visible).
    pub fn is_hidden(&self) -> bool {
        self.0.is_hidden.load(Ordering::SeqCst)
    }

    /// Returns why this node is hidden, if it was started as a visible one. The text is that of
    /// the event which reported it, such as [`Hidden`](crate::cluster::Event::Hidden).
    pub fn why_hidden(&self) -> Option<String> {
        Some(self.0.hiding.lock().unpoisoned().as_ref()?.reason.clone())
    }

    /// Returns whether this node was started as a visible one, and is hidden because of ExESDB.
    pub(crate) fn is_hidden_for_exesdb(&self) -> bool {
        (self.0.hiding.lock().unpoisoned().as_ref()).is_some_and(|hiding| hiding.is_for_exesdb)
    }

    /// Makes further connections hidden for this reason, or without one visible.
    pub(crate) fn set_hidden(&self, hiding: Option<Hiding>) {
        self.0.is_hidden.store(hiding.is_some(), Ordering::SeqCst);
        *self.0.hiding.lock().unpoisoned() = hiding;
    }

    /// Returns a handle that does not keep the runtime alive.
    pub(crate) fn downgrade(&self) -> WeakRuntime {
        WeakRuntime(Arc::downgrade(&self.0))
    }

    /// Returns the flags that a handshake offers now.
    fn flags(&self) -> Flags {
        if self.is_hidden() {
            Flags::OFFERED_HIDDEN
        } else {
            Flags::OFFERED
        }
    }

    /// Uses TLS for all distribution connections that are opened from now on. Only the first call
    /// has an effect.
    pub fn use_tls(&self, tls: Tls) {
        if !self.refuses("use_tls") {
            let _ = self.0.common.tls.set(tls);
        }
    }

    /// Returns the certificates of this node, if it uses TLS.
    pub fn tls(&self) -> Option<Tls> {
        self.0.common.tls.get().cloned()
    }

    /// Sets the maximum size of an incoming message, in bytes.
    ///
    /// The node closes a connection on which a message is larger, or contains more than
    /// `bytes / 16` terms. Terms are limited because a decoded term takes 40 bytes of memory, even
    /// if it is encoded in a single byte.
    ///
    /// By default, the maximum size is the [`memory`] limit divided by 8, and the maximum number of
    /// terms is that limit divided by 512.
    pub fn limit_messages(&self, bytes: usize) {
        if !self.refuses("limit_messages") {
            self.0.largest_message.store(bytes, Ordering::Relaxed);
            self.0.most_terms.store(bytes / 16, Ordering::Relaxed);
        }
    }

    /// Returns the maximum size of an incoming message, in bytes. See [`Runtime::limit_messages`].
    pub fn largest_message(&self) -> usize {
        self.0.largest_message.load(Ordering::Relaxed)
    }

    /// Returns how many terms a message may have.
    pub(crate) fn most_terms(&self) -> usize {
        self.0.most_terms.load(Ordering::Relaxed)
    }

    /// Returns how many bytes `payload` takes once it is decoded. Its terms are counted only if
    /// they could take a good part of the memory limit.
    pub(crate) fn decoded_size(&self, payload: &Payload) -> usize {
        let terms = match payload.len() > self.most_terms() / 1024 {
            true => count(&payload.bytes()).unwrap_or(0) as usize,
            false => 0,
        };
        payload.len() + terms * size_of::<Term>()
    }

    /// Returns the same for the body of a message.
    pub(crate) fn size_of(&self, body: &Body) -> usize {
        match body {
            Body::Encoded(payload) => self.decoded_size(payload),
            Body::Term(_) => body.size(),
        }
    }

    /// Sets the group leader of the functions that this node calls. Only the first call counts.
    pub(crate) fn set_default_leader(&self, leader: Pid) {
        let _ = self.0.leader.set(leader);
    }

    /// Returns the group leader of the functions that this node calls: `user`, unless one was set.
    pub(crate) fn default_leader(&self) -> Option<Pid> {
        let set = self.0.leader.get().cloned();
        set.or_else(|| self.whereis(&Atom::from_static("user")))
    }

    /// Returns how long ago this runtime was started.
    pub fn uptime(&self) -> Duration {
        self.0.started.elapsed()
    }

    /// Returns how many clones exist.
    #[cfg(test)]
    pub(crate) fn holders(&self) -> usize {
        Arc::strong_count(&self.0)
    }

    /// Returns whether this is the runtime of a visit.
    pub(crate) fn is_visit(&self) -> bool {
        self.0.claim.get().is_some()
    }

    /// Returns whether [`Runtime::stop`] was called.
    pub(crate) fn is_stopped(&self) -> bool {
        *self.changes()
    }

    /// Sets the service that handles requests to spawn a process on this node.
    ///
    /// Only the first call has an effect. Without a service, such requests fail with `notsup`.
    pub fn serve_spawns(&self, service: Arc<dyn SpawnService>) {
        let _ = self.0.spawner.set(service);
    }

    /// Sets the function that decides whether a BEAM which dials us is connected as a visible node. Only the first call counts.
    /// The function gets the name and the creation of the BEAM.
    pub(crate) fn admit_beams_if(
        &self,
        admits: impl Fn(NodeName, u32) -> Admission + Send + Sync + 'static,
    ) {
        let _ = self.0.admits.set(Box::new(admits));
    }

    /// Returns whether a node with these flags may connect. Only a visible BEAM needs permission,
    /// because it may have ExESDB stores that a guest harms by joining and leaving.
    ///
    /// A BEAM is recognized by its offer of an atom cache. Some other nodes, such as Ergo's, offer
    /// one too, and therefore also need permission.
    async fn admits(&self, peer: &NodeName, creation: u32, flags: Flags) -> bool {
        let is_visible_beam = flags.contains(Flags::PUBLISHED | Flags::DIST_HDR_ATOM_CACHE);
        match self.0.admits.get() {
            Some(admits) if is_visible_beam => admits(peer.clone(), creation).await,
            _ => true,
        }
    }

    pub(crate) fn is_connected(&self, node: &NodeName) -> bool {
        self.connection(node.atom()).is_some()
    }

    /// Returns the connected peers, visible and hidden ones.
    pub fn peers(&self) -> Vec<PeerInfo> {
        let peers = self.0.peers.read().unpoisoned();
        peers
            .values()
            .map(|connection| connection.info().clone())
            .collect()
    }

    /// Returns the number of processes.
    pub fn process_count(&self) -> usize {
        let processes = self.0.processes.read().unpoisoned();
        processes.len()
    }

    /// Marks `pid` as a process that the library has spawned for its own use, so that it does not
    /// count as a process of the program.
    pub(crate) fn mark_as_internal(&self, pid: &Pid) {
        if let Some(entry) = self.entry(pid) {
            entry.lock().is_internal = true;
        }
    }

    /// Returns the number of processes that neither the library nor a peer has spawned.
    fn count_program_processes(&self) -> usize {
        let is_of_program = |entry: &Arc<Entry>| {
            let state = entry.alive();
            state.is_some_and(|state| !state.is_internal && state.ties().share.is_none())
        };
        self.entries().into_iter().filter(is_of_program).count()
    }

    /// Returns whether `pid` is a process of this node that has not ended.
    pub fn is_alive(&self, pid: &Pid) -> bool {
        self.entry(pid).is_some()
    }

    /// Makes a new pid.
    pub(crate) fn new_pid(&self) -> Pid {
        let number = self.0.next_pid.fetch_add(1, Ordering::Relaxed);
        Pid {
            node: self.name().atom().clone(),
            // Put only 28 bits into the id, as a BEAM does, because old tools do not support more.
            id: (number & 0x0fff_ffff) as u32,
            serial: (number >> 28) as u32,
            creation: self.0.settings.creation,
        }
    }

    /// Makes a new reference.
    pub(crate) fn new_reference(&self) -> Reference {
        let number = self.0.next_reference.fetch_add(1, Ordering::Relaxed);
        Reference::new(
            self.name().atom().clone(),
            self.0.settings.creation,
            // Put only 18 bits into the first word, because it has that size in every OTP release.
            [(number & 0x3_ffff) as u32, (number >> 18) as u32, 0],
        )
    }

    fn entry(&self, pid: &Pid) -> Option<Arc<Entry>> {
        if pid.creation != self.0.settings.creation || pid.node != *self.name().atom() {
            return None;
        }
        let processes = self.0.processes.read().unpoisoned();
        processes.get(&(pid.id, pid.serial)).cloned()
    }

    fn add(&self, entry: &Arc<Entry>) {
        let key = (entry.pid.id, entry.pid.serial);
        let mut processes = self.0.processes.write().unpoisoned();
        processes.insert(key, entry.clone());
    }

    fn forget(&self, pid: &Pid) {
        let mut processes = self.0.processes.write().unpoisoned();
        processes.remove(&(pid.id, pid.serial));
        shrink::map(&mut processes);
    }

    fn entries(&self) -> Vec<Arc<Entry>> {
        let processes = self.0.processes.read().unpoisoned();
        processes.values().cloned().collect()
    }

    pub(crate) fn connection(&self, node: &Atom) -> Option<Arc<Connection>> {
        let peers = self.0.peers.read().unpoisoned();
        peers.get(node).cloned()
    }

    /// Returns whether `node` has all of these capabilities, or is not connected.
    pub(crate) fn peer_can(&self, node: &Atom, flags: Flags) -> bool {
        self.connection(node)
            .is_none_or(|connection| connection.has(flags))
    }

    pub(crate) fn connections(&self) -> Vec<Arc<Connection>> {
        let peers = self.0.peers.read().unpoisoned();
        peers.values().cloned().collect()
    }

    fn table(&self) -> MutexGuard<'_, ConnectionTable> {
        self.0.table.lock().unpoisoned()
    }

    fn report(&self, event: PeerEvent) {
        // Ignore a failure to send. It happens while the node stops, because the receiver is
        // dropped first.
        let _ = self.0.events.send(event);
    }
}

impl fmt::Debug for Runtime {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Runtime")
            .field("name", self.name())
            .field("creation", &self.0.settings.creation)
            .finish_non_exhaustive()
    }
}
