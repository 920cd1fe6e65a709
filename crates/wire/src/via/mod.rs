//! I/O: reaches another host through the stdin and stdout of a command such as `ssh`.
//!
//! The *far end* is the host or container that the command reaches. A *relay* is the program there
//! that copies bytes between the command and a TCP connection: `bash`, `nc` or a small Erlang VM.

pub mod answers;
mod command;
mod error;
mod pace;
mod shell;

use std::os::unix::net::UnixStream;
use std::path::Path;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;
use std::{fmt, io};

use zeroize::Zeroizing;

pub use error::ViaError;
#[doc(hidden)]
pub use pace::LoginPace;

use crate::epmd::{NamesReply, Request};
use crate::lock::Lock;
pub(crate) use shell::FarBeam;
use shell::{FarEnd, Shell};

/// The time limit of each step at the far end, as for a connection of a BEAM (`net_setuptime`).
const STEP_LIMIT: Duration = Duration::from_secs(7);

/// A tunnel to another host or a container, through a command such as `ssh db1` or
/// `kubectl exec -i shop-0 --`. Connections are opened from that host or container, the *far end*.
///
/// The command runs once for each connection, with `sh` appended as an argument. It shares this
/// program's stderr and terminal, so it can ask for a password. All methods block. Most programs
/// only need `beamlink::connect(".").via(command)`.
///
/// ```no_run
/// # fn main() -> Result<(), beamlink::Error> {
/// let via = beamlink::node::Via::open("ssh db1", None)?;
/// println!("{:?}", via.names("localhost", 4369)?);
/// # Ok(())
/// # }
/// ```
#[derive(Clone)]
pub struct Via(Arc<Shared>);

struct Shared {
    command: String,
    limit: Duration,
    far_end: FarEnd,
    /// The shells that wait for a request. The lock is held while another one starts, because
    /// sshd refuses many logins at once.
    idle: Mutex<Vec<Shell>>,
    /// How often a request has found no idle shell, and so has started the command.
    starts: AtomicU64,
    /// Held while a VM starts, so that the next one sees how much memory is left.
    vm: Mutex<()>,
}

impl Via {
    /// Runs the shell command `command`, and waits until the far end responds. `limit` is the
    /// timeout for each start of the command, and defaults to two minutes.
    ///
    /// # Errors
    /// Fails if the command is empty, fails, does not pass its stdin on, or opens a terminal.
    pub fn open(command: &str, limit: Option<Duration>) -> Result<Via, ViaError> {
        // Refuse an empty command. With `sh` appended, it would start a shell on this host.
        if command.trim().is_empty() {
            return Err(ViaError::Empty);
        }
        let limit = limit.unwrap_or(Duration::from_secs(120));
        let (shell, far_end) = Shell::start(command, limit)?;
        Ok(Via(Arc::new(Shared {
            command: command.to_owned(),
            limit,
            far_end,
            idle: Mutex::new(vec![shell]),
            starts: AtomicU64::new(0),
            vm: Mutex::default(),
        })))
    }

    /// Runs the command anew, to see the BEAMs that the far end has now.
    #[doc(hidden)]
    pub fn reopen(&self) -> Result<Via, ViaError> {
        Via::open(&self.0.command, Some(self.0.limit))
    }

    /// Starts the command in advance for the next `count` connections, so that any password prompts
    /// appear now and not later.
    ///
    /// # Errors
    /// See [`Via::open`].
    pub fn reserve(&self, count: usize) -> Result<(), ViaError> {
        let mut idle = self.0.idle.lock().unpoisoned();
        while idle.len() < count {
            idle.push(Shell::start(&self.0.command, self.0.limit)?.0);
        }
        Ok(())
    }

    /// Returns the names and ports of the nodes that the EPMD at `host` knows.
    ///
    /// # Errors
    /// Fails if the command fails, or if the far end gets no answer from an EPMD within 7 s.
    pub fn names(&self, host: &str, epmd_port: u16) -> Result<Vec<(String, u16)>, ViaError> {
        let _turn = self.turn();
        let mut shell = self.take()?;
        let names = self.ask_epmd(&mut shell, (host, epmd_port));
        self.keep(shell);
        names
    }

    /// Connects from the far end to `host` and `port`. The server there must wait for the client to
    /// send first.
    ///
    /// # Errors
    /// Fails if the command fails, or if the far end lacks memory or cannot connect within 7 s.
    pub fn connect(&self, host: &str, port: u16) -> Result<UnixStream, ViaError> {
        let _turn = self.turn();
        self.take()?.attach((host, port), self.step_limit())
    }

    /// Asks EPMD for the port of the node `name@host`, and connects to it in the same run of the
    /// command. Returns that port, too.
    ///
    /// # Errors
    /// Fails like [`Via::names`] and [`Via::connect`], or if EPMD does not know the node.
    pub fn connect_to_node(
        &self,
        name: &str,
        host: &str,
        epmd_port: u16,
    ) -> Result<(UnixStream, u16), ViaError> {
        let _turn = self.turn();
        let mut shell = self.take()?;
        let found = self
            .ask_epmd(&mut shell, (host, epmd_port))
            .and_then(|names| {
                let found = names.into_iter().find(|(known, _)| known == name);
                found.ok_or_else(|| ViaError::UnknownName {
                    address: format!("{host}:{epmd_port}"),
                    name: name.to_owned(),
                })
            });
        match found {
            Ok((_, port)) => Ok((shell.attach((host, port), self.step_limit())?, port)),
            Err(error) => {
                self.keep(shell);
                Err(error)
            }
        }
    }

    /// Returns the command, unless it may contain a secret.
    #[doc(hidden)]
    pub fn shown(&self) -> Option<&str> {
        let command = self.0.command.to_lowercase();
        let parts = ["=", "pass", "token", "secret", "cookie", "://"];
        (!parts.iter().any(|part| command.contains(part))).then_some(&self.0.command)
    }

    /// Returns a new [`LoginPace`] for the command.
    #[doc(hidden)]
    pub fn login_pace(&self) -> LoginPace {
        LoginPace::of(&self.0.command)
    }

    /// Returns a number that grows whenever a request starts the command.
    #[doc(hidden)]
    pub fn starts(&self) -> u64 {
        self.0.starts.load(Ordering::Relaxed)
    }

    /// Returns whether the next request can use a run of the command that already exists. It does
    /// not block, and returns `false` while another request is starting the command.
    #[doc(hidden)]
    pub fn has_idle_shell(&self) -> bool {
        self.0.idle.try_lock().is_ok_and(|idle| !idle.is_empty())
    }

    pub(crate) fn read(&self, path: &Path) -> io::Result<Zeroizing<Vec<u8>>> {
        self.request("read", path)
    }

    /// Returns the far end's listening sockets as lines of `/proc/net/tcp`, and the file
    /// descriptors of a process as lines of `ls -l`. `process` is that process's directory in
    /// `/proc`.
    pub(crate) fn sockets(&self, process: &Path) -> io::Result<Zeroizing<Vec<u8>>> {
        self.request("sockets", process)
    }

    fn request(&self, verb: &str, path: &Path) -> io::Result<Zeroizing<Vec<u8>>> {
        let mut shell = self.take().map_err(io::Error::other)?;
        let content = shell.read(verb, &path.to_string_lossy(), self.step_limit());
        self.keep(shell);
        content
    }

    pub(crate) fn far_end(&self) -> &FarEnd {
        &self.0.far_end
    }

    fn ask_epmd(
        &self,
        shell: &mut Shell,
        epmd: (&str, u16),
    ) -> Result<Vec<(String, u16)>, ViaError> {
        let request = Request::Names.encode().unwrap_or_default();
        let reason = match shell.ask(epmd, &request, self.step_limit()) {
            Ok(reply) => match NamesReply::decode(&reply) {
                Ok(reply) => return Ok(reply.nodes),
                Err(_) => "another program answers there".to_owned(),
            },
            Err(ViaError::Unreachable { reason, .. }) => reason,
            Err(error) => return Err(error),
        };
        let address = format!("{}:{}", epmd.0, epmd.1);
        Err(ViaError::NoEpmd { address, reason })
    }

    fn step_limit(&self) -> Duration {
        STEP_LIMIT.min(self.0.limit)
    }

    fn turn(&self) -> Option<MutexGuard<'_, ()>> {
        self.0
            .far_end
            .relays_by_vm
            .then(|| self.0.vm.lock().unpoisoned())
    }

    fn take(&self) -> Result<Shell, ViaError> {
        let mut idle = self.0.idle.lock().unpoisoned();
        match idle.pop() {
            Some(shell) => Ok(shell),
            None => {
                self.0.starts.fetch_add(1, Ordering::Relaxed);
                Ok(Shell::start(&self.0.command, self.0.limit)?.0)
            }
        }
    }

    fn keep(&self, shell: Shell) {
        if shell.is_idle {
            self.0.idle.lock().unpoisoned().push(shell);
        }
    }
}

/// Leaves out the command, which may contain a token.
impl fmt::Debug for Via {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Via")
            .field(&self.far_end().hostname)
            .finish()
    }
}
