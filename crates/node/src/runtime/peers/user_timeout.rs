//! Makes a BEAM drop its connection to this hidden node once this node is lost or frozen.
//!
//! OTP blocks in its tick to a hidden peer whose socket is full, and so never notices that the peer
//! is silent. Senders are then suspended, and the BEAM cannot stop. So we set TCP's *user timeout*
//! on the BEAM's end: its kernel closes the socket if data waits for that long without any
//! progress. OTP's option `send_timeout` would also close living connections on slow links.
//!
//! All requests here are calls to servers that every BEAM runs, so they start no process there.

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::watch;
use tokio::time::{Instant, sleep};

use super::connection::Connection;
use super::watchdog::STUCK;
use crate::dist::Flags;
use crate::runtime::{CallEnd, Caller as _, Item, Runtime};
use crate::term::{Pid, Reference, Term};
use crate::{NodeName, task};

/// How old a connection is at the first request, so that a short command makes none.
const FIRST_REQUEST: Duration = Duration::from_secs(2);
/// How often the peer is asked for its `net_ticktime`, which can change while it runs.
const POLL: Duration = Duration::from_secs(60);
/// An answer that takes less time has not waited behind much data.
const QUICK_ANSWER: Duration = Duration::from_secs(1);

// These constants are those of Linux. Other systems give the options' numbers other meanings.
const IPPROTO_TCP: i64 = 6;
const TCP_CONGESTION: i64 = 13;
const TCP_CA_NAME_MAX: i64 = 16;
const TCP_USER_TIMEOUT: i64 = 18;

/// Which connections of a hidden node get a user timeout.
#[derive(Debug)]
pub(in crate::runtime) struct UserTimeouts {
    /// The one peer whose connection gets none.
    except: Option<NodeName>,
}

impl Runtime {
    /// Sets a user timeout on each connection that comes up from now on while this node is hidden,
    /// but not on that to `except`. Only the first call has an effect.
    pub(crate) fn set_user_timeouts(&self, except: Option<NodeName>) {
        let _ = self.0.user_timeouts.set(UserTimeouts { except });
    }

    /// Spawns the task that maintains the user timeout of a new `connection`, if it gets one.
    pub(super) fn start_user_timeout(&self, connection: &Arc<Connection>) {
        let (info, wanted) = (connection.info(), self.0.user_timeouts.get());
        let is_wanted = wanted.is_some_and(|wanted| wanted.except.as_ref() != Some(&info.name));
        // Ask only a peer with the `SPAWN` flag. Nodes written in C or Java lack it, and would pass
        // the request to their application code.
        if !(is_wanted && self.is_hidden() && info.hidden && connection.has(Flags::SPAWN)) {
            return;
        }
        let (runtime, connection) = (self.clone(), connection.clone());
        task::spawn(async move {
            let (sender, ticktime) = watch::channel(None);
            let maintain = async {
                sleep(FIRST_REQUEST).await;
                tokio::join!(
                    runtime.follow_ticktime(&connection, sender),
                    runtime.update_user_timeout(&connection, ticktime),
                )
            };
            tokio::select! {
                _ = connection.closed() => {}
                _ = maintain => {}
            }
        });
    }

    /// Asks the peer for its `net_ticktime` regularly, and sends each answer to `sender`. A visit
    /// also adopts the value, because it has no setting for the tick time.
    async fn follow_ticktime(
        &self,
        connection: &Connection,
        sender: watch::Sender<Option<Duration>>,
    ) {
        loop {
            if let Some(ticktime) = self.ask_ticktime(connection).await {
                if self.is_visit() {
                    connection.set_ticktime(ticktime.max(self.settings().net_ticktime));
                }
                sender.send_replace(Some(ticktime));
            }
            sleep(POLL).await;
        }
    }

    /// Sets the user timeout once the peer has shown that it runs on Linux, and again whenever its
    /// value changes. Returns only if the peer is older than OTP 25, is not on Linux, or has
    /// refused to tell.
    async fn update_user_timeout(
        &self,
        connection: &Connection,
        mut ticktime: watch::Receiver<Option<Duration>>,
    ) -> Option<()> {
        // Leave out a peer before OTP 25, which lacks this flag. Its `net_kernel` waits for the
        // connection during `getopts` and `setopts`, so an outage could block it for minutes.
        connection.has(Flags::MANDATORY_25_DIGEST).then_some(())?;
        self.is_on_linux(connection).await?.then_some(())?;
        ticktime.changed().await.ok()?;
        let mut current = None;
        loop {
            let has_watchdog = self.0.has_watchdog.initialized();
            let value = option_value((*ticktime.borrow_and_update())?, has_watchdog);
            if current.replace(value) != Some(value) {
                let value = Term::Binary(value.to_vec().into());
                let option = raw_option(TCP_USER_TIMEOUT, value);
                // Ignore the answer. If the peer refuses the option, the connection works as
                // before.
                self.call_options(connection, "setopts", [option]).await;
            }
            tokio::select! {
                changed = ticktime.changed() => changed.ok()?,
                _ = self.0.has_watchdog.wait(), if !has_watchdog => {}
            }
        }
    }

    async fn ask_ticktime(&self, connection: &Connection) -> Option<Duration> {
        let request = Term::atom("ticktime");
        read_ticktime(&self.call_peer(connection, "net_kernel", request).await?)
    }

    /// Returns whether the peer runs on Linux, by reading a socket option that only Linux has.
    async fn is_on_linux(&self, connection: &Connection) -> Option<bool> {
        // Over TLS, ask for `read_ahead` first, because OTP 25 and 26.0 crash the connection if the
        // system lacks a raw option. All releases before 27.1 refuse `read_ahead` without reading
        // further, and we then ask `rex` instead.
        let guard = self.tls().map(|_| Term::atom("read_ahead"));
        let is_guarded = guard.is_some();
        let congestion = raw_option(TCP_CONGESTION, Term::from(TCP_CA_NAME_MAX));
        let options = guard.into_iter().chain([congestion]);
        let answer = self.call_options(connection, "getopts", options).await?;
        match answer.as_tuple()?.last()?.as_list() {
            Some(options) => Some(options.iter().any(names_an_algorithm)),
            None if is_guarded => self.is_on_linux_by_rex(connection).await,
            None => None,
        }
    }

    /// Asks the peer for its operating system as `rpc:block_call/4` does, which runs the function
    /// inside the server `rex`.
    async fn is_on_linux_by_rex(&self, connection: &Connection) -> Option<bool> {
        // Wait until an answer arrives quickly, which shows that little data waits for us. Unlike
        // `net_kernel`, `rex` is suspended if it replies into a full buffer, and then serves
        // nobody.
        loop {
            let begin = Instant::now();
            self.ask_ticktime(connection).await?;
            if begin.elapsed() < QUICK_ANSWER {
                break;
            }
            sleep(FIRST_REQUEST).await;
        }
        let request = Term::tuple([
            Term::atom("block_call"),
            Term::atom("erlang"),
            Term::atom("system_info"),
            Term::list([Term::atom("os_type")]),
            Term::Pid(self.pid().clone()),
        ]);
        let linux = Term::tuple(["unix", "linux"].map(Term::atom));
        Some(self.call_peer(connection, "rex", request).await? == linux)
    }

    /// Reads or sets socket options on the peer's end of `connection`. `function` is `getopts` or
    /// `setopts`, as in the module `net_kernel`.
    async fn call_options(
        &self,
        connection: &Connection,
        function: &'static str,
        options: impl IntoIterator<Item = Term>,
    ) -> Option<Term> {
        let own = Term::Atom(self.name().atom().clone());
        let request = Term::tuple([Term::atom(function), own, Term::list(options)]);
        self.call_peer(connection, "net_kernel", request).await
    }

    /// Calls the peer's registered `server`, and waits for its answer without a time limit, so
    /// that requests do not pile up at a server that hangs.
    async fn call_peer(
        &self,
        connection: &Connection,
        server: &str,
        request: Term,
    ) -> Option<Term> {
        // Send nothing once the connection has closed, because the call could open a new one.
        if connection.closing().is_some() {
            return None;
        }
        let message = |from: &Pid, reference: &Reference| {
            let reference = Term::from(reference.clone());
            let tag = Term::list_with_tail([Term::atom("alias")], reference);
            let from = Term::tuple([Term::Pid(from.clone()), tag]);
            Term::tuple([Term::atom("$gen_call"), from, request])
        };
        let server = Item::from((server, &connection.info().name));
        let call = self.open_call(self, server, message).await.ok()?;
        match call.end().await {
            CallEnd::Answer(answer) => answer.term().ok(),
            _ => None,
        }
    }
}

/// Reads the answer `Milliseconds` or `{ongoing_change_to, Milliseconds}`.
fn read_ticktime(answer: &Term) -> Option<Duration> {
    let millis = answer.as_tuple().and_then(<[Term]>::last);
    let millis = u32::try_from(millis.unwrap_or(answer).as_int()?).ok()?;
    Some(Duration::from_millis(millis.into()))
}

/// Returns the value of the socket option, which is a C `int` of milliseconds. It is twice the tick
/// time, because TCP doubles its pauses between retransmissions, so that a connection needs up to
/// twice as long as an outage to recover. A program with the watchdog thread gets more time,
/// because it may block for that long without reading.
fn option_value(ticktime: Duration, has_watchdog: bool) -> [u8; 4] {
    let blocked = if has_watchdog { STUCK } else { Duration::ZERO };
    let millis = i32::try_from((2 * ticktime + blocked).as_millis()).unwrap_or(i32::MAX);
    // Set the highest bit of the first byte, which adds at most 128 ms. A big-endian peer then
    // reads a negative number and refuses it, instead of reading a time that may be too short.
    (millis | 0x80).to_le_bytes()
}

/// Returns the TCP option `number`. `argument` is the value to set, or the number of bytes to read.
fn raw_option(number: i64, argument: Term) -> Term {
    let (level, number) = (Term::from(IPPROTO_TCP), Term::from(number));
    Term::tuple([Term::atom("raw"), level, number, argument])
}

/// Returns whether `option` is `{raw, _, _, Name}`, where `Name` begins like that of an algorithm
/// for congestion control, such as `cubic`. Another system may return a number there.
fn names_an_algorithm(option: &Term) -> bool {
    let name = option
        .as_tuple()
        .and_then(|parts| parts.get(3)?.as_binary()?.get(..2));
    name.is_some_and(|name| name.iter().all(u8::is_ascii_lowercase))
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn no_peer_reads_a_timeout_that_is_too_short(
            millis: u32, shift in 0..32u32, has_watchdog: bool,
        ) {
            let millis = millis >> shift;
            let value = option_value(Duration::from_millis(millis.into()), has_watchdog);
            let wanted = 2 * i64::from(millis) + if has_watchdog { 600_000 } else { 0 };
            let excess = i64::from(i32::from_le_bytes(value)) - wanted.min(i32::MAX.into());
            prop_assert!((0..=128).contains(&excess), "{excess}");
            prop_assert!(i32::from_be_bytes(value) < 0);
        }
    }

    #[test]
    fn only_the_name_of_an_algorithm_means_linux() {
        let is_linux = |text| names_an_algorithm(&Term::parse_erlang(text).unwrap());
        assert!(is_linux("{raw,6,13,<<98,98,114,0,0,0,0,0>>}"));
        for other in [
            "{raw,6,13,<<1,0,0,0>>}",
            "{raw,6,13,<<>>}",
            "{read_ahead,false}",
        ] {
            assert!(!is_linux(other), "{other}");
        }
    }

    #[test]
    fn only_a_number_of_milliseconds_is_a_tick_time() {
        let read = |text| read_ticktime(&Term::parse_erlang(text).unwrap());
        assert_eq!(read("8000"), Some(Duration::from_secs(8)));
        assert_eq!(
            read("{ongoing_change_to,9000}"),
            Some(Duration::from_secs(9))
        );
        for other in ["ignored", "-1", "{}", "{error,enotsup}"] {
            assert_eq!(read(other), None, "{other}");
        }
    }
}
