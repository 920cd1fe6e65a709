//! Keeps a node registered: with the EPMD of its host, or with an [`EpmdServer`] in this process.

use std::fmt;
use std::io::ErrorKind;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::str::FromStr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use tokio::sync::watch;
use tokio::task::JoinHandle;
use tokio::time::{Instant, sleep};

use super::client::{AskError, RegisterError, Registration, TIME_LIMIT, register};
use super::codec::{NodeEntry, NodeType};
use super::server::{EpmdServer, ServeError, ServerSettings};
use super::{DEFAULT_PORT, registry::NameInUse};
use crate::{NodeName, is_of_visitor, log};

/// How long after a loss, and after each attempt that failed, we try again. A BEAM does so every 2 s.
const RETRY: Duration = Duration::from_millis(500);

/// How long the port must have been without an EPMD before this process serves as one. That is enough for a supervisor to restart
/// the EPMD, and less than the time after which a BEAM registers again.
const TAKE_OVER_AFTER: Duration = Duration::from_secs(1);

/// How many times [`EpmdKeeper::start`] tries while another node is starting or stopping.
const START_ATTEMPTS: u32 = 5;

/// The pause between those, in which the end of the name's last owner reaches EPMD.
const START_PAUSE: Duration = Duration::from_millis(100);

/// Which EPMD a node registers with.
///
/// ```
/// use beamlink::epmd::EpmdMode;
/// assert_eq!("embedded".parse(), Ok(EpmdMode::Embedded));
/// assert_eq!(EpmdMode::default().to_string(), "auto");
/// ```
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, serde::Serialize)]
#[serde(rename_all = "lowercase")]
pub enum EpmdMode {
    /// Uses the host's EPMD, or starts an embedded one if none is running. A node uses no EPMD if
    /// its own port or that of its peers is EPMD's port.
    #[default]
    Auto,
    /// Uses the host's EPMD, and fails if none is running.
    External,
    /// Starts an EPMD inside this process, and fails if the port is in use.
    Embedded,
    /// Uses no EPMD. All nodes need fixed ports, which you configure yourself.
    None,
}

impl EpmdMode {
    const NAMES: [(&'static str, EpmdMode); 4] = [
        ("auto", EpmdMode::Auto),
        ("external", EpmdMode::External),
        ("embedded", EpmdMode::Embedded),
        ("none", EpmdMode::None),
    ];
}

impl fmt::Display for EpmdMode {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let name = Self::NAMES.iter().find(|(_, mode)| mode == self);
        f.write_str(name.map_or("", |(name, _)| name))
    }
}

/// The error returned when a string is not the name of an [`EpmdMode`].
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("unknown EPMD mode {0:?}: expected auto, external, embedded or none")]
pub struct UnknownMode(pub String);

impl FromStr for EpmdMode {
    type Err = UnknownMode;

    fn from_str(text: &str) -> Result<EpmdMode, UnknownMode> {
        let mode = Self::NAMES.iter().find(|(name, _)| *name == text);
        mode.map(|(_, mode)| *mode)
            .ok_or_else(|| UnknownMode(text.into()))
    }
}

/// What an [`EpmdKeeper`] registers, and where.
#[derive(Debug, Clone)]
pub struct EpmdSettings {
    /// Which EPMD to register with.
    pub mode: EpmdMode,
    /// The EPMD port on this host, usually [`DEFAULT_PORT`] or the value of `ERL_EPMD_PORT`.
    pub port: u16,
    /// The addresses on which an embedded EPMD listens besides loopback, as in `ERL_EPMD_ADDRESS`.
    /// If empty, it listens on all addresses.
    pub addresses: Vec<IpAddr>,
    /// Our node's name.
    pub name: NodeName,
    /// The port on which our node accepts distribution connections.
    pub dist_port: u16,
    /// Whether our node is a hidden one.
    pub hidden: bool,
}

impl EpmdSettings {
    /// Creates settings for a visible node, with mode `auto`, EPMD port 4369 and all addresses.
    pub fn new(name: NodeName, dist_port: u16) -> EpmdSettings {
        EpmdSettings {
            mode: EpmdMode::Auto,
            port: DEFAULT_PORT,
            addresses: Vec::new(),
            name,
            dist_port,
            hidden: false,
        }
    }

    fn entry(&self) -> NodeEntry {
        let node_type = if self.hidden {
            NodeType::Hidden
        } else {
            NodeType::Visible
        };
        NodeEntry::new(self.name.name(), self.dist_port, node_type)
    }

    fn epmd(&self) -> SocketAddr {
        (Ipv4Addr::LOCALHOST, self.port).into()
    }

    /// One attempt to be registered; `without` says for how long nobody has served the port.
    async fn attempt(&self, without: Duration) -> Result<ActiveRegistration, EpmdError> {
        let serve = match self.mode {
            EpmdMode::Embedded => return self.serve(),
            EpmdMode::Auto => without >= TAKE_OVER_AFTER,
            EpmdMode::External | EpmdMode::None => false,
        };
        let registered = register(self.epmd(), self.entry(), TIME_LIMIT).await;
        match registered.map_err(EpmdError::from) {
            Ok(registration) => Ok(ActiveRegistration::Client(registration)),
            Err(error) if serve && nobody_listens(&error) => self.serve(),
            Err(error) => Err(error),
        }
    }

    fn serve(&self) -> Result<ActiveRegistration, EpmdError> {
        let server = EpmdServer::bind(ServerSettings {
            port: self.port,
            addresses: self.addresses.clone(),
            ..ServerSettings::default()
        })?;
        let epmd = (Ipv4Addr::LOCALHOST, server.port()).into();
        match server.register(self.entry()) {
            Ok(creation) => Ok(ActiveRegistration::Server { server, creation }),
            Err(NameInUse(name)) => Err(RegisterError::NameTaken { name, epmd }.into()),
        }
    }
}

/// Why our node is not registered.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum EpmdError {
    /// The registration failed, for example with [`RegisterError::NameTaken`].
    #[error(transparent)]
    Register(#[from] RegisterError),
    /// The embedded EPMD could not be started.
    #[error("cannot serve as EPMD: {0}")]
    Serve(#[from] ServeError),
}

/// The state of our registration.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum EpmdState {
    /// We are registered with the EPMD at this address.
    RegisteredWith(SocketAddr),
    /// The node runs an embedded EPMD on this port.
    Serving(u16),
    /// We are not registered, so no node can find us, and we keep trying. Existing connections continue.
    Lost(EpmdError),
    /// The node uses no EPMD ([`EpmdMode::None`]).
    Off,
}

/// How our name is registered at the moment.
#[derive(Debug)]
enum ActiveRegistration {
    Client(Registration),
    Server { server: EpmdServer, creation: u32 },
}

impl ActiveRegistration {
    fn creation(&self) -> u32 {
        match self {
            ActiveRegistration::Client(registration) => registration.creation(),
            ActiveRegistration::Server { creation, .. } => *creation,
        }
    }

    fn state(&self) -> EpmdState {
        match self {
            ActiveRegistration::Client(registration) => {
                EpmdState::RegisteredWith(registration.epmd())
            }
            ActiveRegistration::Server { server, .. } => EpmdState::Serving(server.port()),
        }
    }

    /// Holds the registration of `own`, and returns the reason once it is lost. With the embedded
    /// EPMD, it runs that server and never returns.
    async fn hold(self, own: &NodeName, is_restarting: &AtomicBool) -> AskError {
        match self {
            ActiveRegistration::Client(mut registration) => {
                registration.lost().await;
                let epmd = registration.epmd();
                AskError::Closed { epmd }
            }
            ActiveRegistration::Server { server, .. } => {
                let names = server.names();
                let serving = std::pin::pin!(server.run());
                // Declare the warning after `serving`, so that it is dropped first. It must list
                // the other nodes while they are still registered.
                let _warning = ExitWarning {
                    own,
                    names,
                    is_restarting,
                };
                serving.await
            }
        }
    }
}

/// Warns when it is dropped, if other nodes depend on the EPMD of this process.
struct ExitWarning<'a, F: Fn() -> Vec<String>> {
    own: &'a NodeName,
    names: F,
    is_restarting: &'a AtomicBool,
}

impl<F: Fn() -> Vec<String>> Drop for ExitWarning<'_, F> {
    fn drop(&mut self) {
        let mut others = (self.names)();
        others.retain(|name| name != self.own.name() && !is_of_visitor(name));
        if !others.is_empty() && !self.is_restarting.load(Ordering::Relaxed) {
            log!(
                warn,
                "this node was the EPMD of its host, so no node can dial {others:?} until another \
                 EPMD runs; `epmd -daemon` starts one"
            );
        }
    }
}

/// Keeps a node registered with EPMD. Stopping or dropping the keeper unregisters the node.
///
/// If EPMD exits, the keeper registers with the next EPMD on that port. In mode `auto`, it starts
/// an embedded EPMD if no other appears within a second. BEAMs retry their registration every 2 s,
/// so they register with the embedded one. While it holds the port, the `epmd -daemon` that a new
/// `erl` starts exits by itself.
///
/// ```no_run
/// # async fn example() -> Result<(), Box<dyn std::error::Error>> {
/// use beamlink::epmd::{EpmdKeeper, EpmdSettings};
/// let keeper = EpmdKeeper::start(EpmdSettings::new("rust@localhost".parse()?, 9100)).await?;
/// println!("creation {:?}, {:?}", keeper.creation(), *keeper.state().borrow());
/// keeper.stop().await;
/// # Ok(())
/// # }
/// ```
#[derive(Debug)]
pub struct EpmdKeeper {
    creation: Option<u32>,
    state: watch::Receiver<EpmdState>,
    task: Option<JoinHandle<()>>,
    is_restarting: Arc<AtomicBool>,
}

impl EpmdKeeper {
    /// Registers the node, and returns when that is done.
    pub async fn start(settings: EpmdSettings) -> Result<EpmdKeeper, EpmdError> {
        if settings.mode == EpmdMode::None {
            return Ok(EpmdKeeper {
                creation: None,
                state: watch::Sender::new(EpmdState::Off).subscribe(),
                task: None,
                is_restarting: Arc::default(),
            });
        }
        let active = first_registration(&settings).await?;
        let creation = Some(active.creation());
        let (states, state) = watch::channel(active.state());
        log!(debug, name = settings.name.name(), state = ?active.state(), "registered");
        let is_restarting = Arc::<AtomicBool>::default();
        let task = Some(tokio::spawn(keep(
            settings,
            active,
            states,
            is_restarting.clone(),
        )));
        Ok(EpmdKeeper {
            creation,
            state,
            task,
            is_restarting,
        })
    }

    /// Returns the creation from the first registration, or `None` in mode `none`. As in a BEAM,
    /// registering again with a later EPMD does not change it.
    pub fn creation(&self) -> Option<u32> {
        self.creation
    }

    /// Returns a receiver that tracks the state of the registration.
    pub fn state(&self) -> watch::Receiver<EpmdState> {
        self.state.clone()
    }

    /// Notes that another keeper follows this one at once, so that its stop needs no warning.
    #[doc(hidden)]
    pub fn expect_restart(&self) {
        self.is_restarting.store(true, Ordering::Relaxed);
    }

    /// Begins to unregister, without waiting.
    pub fn unregister(&self) {
        if let Some(task) = &self.task {
            task.abort();
        }
    }

    /// Unregisters the node, and waits until the name and an embedded EPMD's port are released.
    pub async fn stop(mut self) {
        if let Some(task) = self.task.take() {
            task.abort();
            // Wait until the task is dropped. Ignore its result, which only says that it was
            // cancelled.
            let _ = task.await;
        }
    }
}

impl Drop for EpmdKeeper {
    fn drop(&mut self) {
        self.unregister();
    }
}

async fn first_registration(settings: &EpmdSettings) -> Result<ActiveRegistration, EpmdError> {
    let mut attempts = 1;
    loop {
        match settings.attempt(TAKE_OVER_AFTER).await {
            Err(error) if attempts < START_ATTEMPTS && is_transient(&error) => {
                attempts += 1;
                sleep(START_PAUSE).await;
            }
            outcome => return outcome,
        }
    }
}

async fn keep(
    settings: EpmdSettings,
    mut active: ActiveRegistration,
    states: watch::Sender<EpmdState>,
    is_restarting: Arc<AtomicBool>,
) {
    loop {
        let loss = RegisterError::Ask(active.hold(&settings.name, &is_restarting).await);
        report(&states, loss.into());
        active = regain(&settings, &states).await;
        log!(info, name = settings.name.name(), state = ?active.state(), "registered again");
        states.send_replace(active.state());
    }
}

async fn regain(settings: &EpmdSettings, states: &watch::Sender<EpmdState>) -> ActiveRegistration {
    let mut vacant_since = Instant::now();
    loop {
        sleep(RETRY).await;
        match settings.attempt(vacant_since.elapsed()).await {
            Ok(active) => return active,
            Err(error) => {
                if !nobody_listens(&error) {
                    vacant_since = Instant::now();
                }
                report(states, error);
            }
        }
    }
}

/// Tells once why we are not registered, and again when the reason changes.
fn report(states: &watch::Sender<EpmdState>, error: EpmdError) {
    states.send_if_modified(|state| {
        // Do not warn again if the loss is already reported and the new error only says that nobody
        // listens. That follows from the loss of EPMD.
        let is_told = matches!(state, EpmdState::Lost(_)) && nobody_listens(&error);
        let news = EpmdState::Lost(error);
        let changed = *state != news;
        if let (true, EpmdState::Lost(error)) = (changed && !is_told, &news) {
            log!(
                warn,
                "our name is no longer registered: {error}; trying again"
            );
        }
        *state = news;
        changed
    });
}

fn nobody_listens(error: &EpmdError) -> bool {
    let refused = ErrorKind::ConnectionRefused;
    matches!(
        error,
        EpmdError::Register(RegisterError::Ask(AskError::Unreachable { kind, .. })) if *kind == refused
    )
}

/// Returns whether another node that is just starting or stopping may have caused the error.
fn is_transient(error: &EpmdError) -> bool {
    match error {
        // Treat a closed or reset connection as transient, because that is what we see if a node
        // stops while we register with its embedded EPMD.
        EpmdError::Register(RegisterError::Ask(error)) => matches!(
            error,
            AskError::Closed { .. }
                | AskError::Unreachable {
                    kind: ErrorKind::ConnectionReset,
                    ..
                }
        ),
        EpmdError::Register(RegisterError::NameTaken { .. })
        | EpmdError::Serve(ServeError::PortInUse { .. }) => true,
        _ => false,
    }
}

#[cfg(test)]
mod tests;
