//! The server: a trait, and what its functions are given.

use std::fmt;
use std::future::Future;
use std::marker::PhantomData;
use std::time::Duration;

use futures_util::FutureExt as _;
use serde::Serialize;
use serde::de::DeserializeOwned;

use super::message::{Call, refusal, sent};
use crate::otp::functions::Raised;
use crate::runtime::{
    Destination, Exit, Item, MailboxLimit, Process, RunningCall, Runtime, SendError,
};
use crate::term::{Atom, ExitReason, Pid, Reference, Term, Typed};
use crate::throttle::log_throttled;

/// The Rust counterpart of Elixir's `GenServer` behaviour. BEAM nodes reach it with
/// `GenServer.call({:counter, :"rust@host"}, request)`. Its messages are converted with serde
/// ([how](crate::term#typed-values)).
///
/// A request that does not deserialize as `Call` gets the reply `{:error, {:bad_request, text}}`. A
/// cast or other message of the wrong type is logged and dropped, so it cannot crash the server.
/// Use [`Term`] as the type to accept every term. To use `?` in a callback, implement the one whose
/// name begins with `try_` instead. [`from_fn`](super::from_fn) makes a server of one closure.
///
/// ```no_run
/// use beamlink::otp::gen_server::{Answer, Context, GenServer, ReplyTo};
/// use serde::{Deserialize, Serialize};
///
/// struct Counter(i64);
///
/// #[derive(Deserialize)]
/// #[serde(rename_all = "snake_case")]
/// enum Call {
///     Get,       // :get
///     Add(i64),  // {:add, n}
/// }
///
/// impl GenServer for Counter {
///     type Call = Call;
///     type Reply = i64;
///     type Cast = Call;
///     type Info = beamlink::term::Term;
///     type Continue = ();
///
///     async fn handle_call(&mut self, call: Call, _: ReplyTo<i64>, _: &mut Context<'_, Self>) -> Answer<i64> {
///         if let Call::Add(number) = call {
///             self.0 += number;
///         }
///         Answer::Reply(self.0)
///     }
/// }
///
/// # async fn example(node: beamlink::Node) -> Result<(), Box<dyn std::error::Error>> {
/// node.start_server(Counter(0)).name("counter").start().await?;
/// # Ok(())
/// # }
/// ```
pub trait GenServer: Sized + Send + 'static {
    /// The type of call requests.
    type Call: DeserializeOwned + Send;
    /// The type of replies to calls.
    type Reply: Serialize + Send + Sync;
    /// The type of cast requests.
    type Cast: DeserializeOwned + Send;
    /// The type of messages that are neither calls nor casts.
    type Info: DeserializeOwned + Send;
    /// The type of the value passed to [`Context::continue_with`].
    type Continue: Send;

    /// Initializes the server before it handles any message. The code that starts the server waits
    /// for this method to return.
    ///
    /// # Errors
    /// Return an error to abort the start. The caller gets its reason in [`StartError::Init`].
    fn init(
        &mut self,
        context: &mut Context<'_, Self>,
    ) -> impl Future<Output = Result<(), Exit>> + Send {
        let _ = context;
        async { Ok(()) }
    }

    /// Handles a call. Return the reply, or reply [later](Answer::Later) through `from`. Implement
    /// this method or [`GenServer::try_handle_call`]. By default, a call stops the server with
    /// `bad_call`, as in Elixir.
    fn handle_call(
        &mut self,
        request: Self::Call,
        from: ReplyTo<Self::Reply>,
        context: &mut Context<'_, Self>,
    ) -> impl Future<Output = Answer<Self::Reply>> + Send {
        let _ = (request, from);
        context.stop(Exit::with(Term::atom("bad_call")));
        async { Answer::Later }
    }

    /// Handles a cast.
    fn handle_cast(
        &mut self,
        request: Self::Cast,
        context: &mut Context<'_, Self>,
    ) -> impl Future<Output = ()> + Send {
        let _ = (request, context);
        async {}
    }

    /// Handles a message that is neither a call nor a cast.
    fn handle_info(
        &mut self,
        info: Info<Self::Info>,
        context: &mut Context<'_, Self>,
    ) -> impl Future<Output = ()> + Send {
        let _ = (info, context);
        async {}
    }

    /// Runs before the next message is received, if a callback has called `continue_with`.
    fn handle_continue(
        &mut self,
        what: Self::Continue,
        context: &mut Context<'_, Self>,
    ) -> impl Future<Output = ()> + Send {
        let _ = (what, context);
        async {}
    }

    /// Takes the place of [`GenServer::init`], so that `?` works on any error, also on anyhow's.
    ///
    /// # Errors
    /// An error aborts the start.
    fn try_init(
        &mut self,
        context: &mut Context<'_, Self>,
    ) -> impl Future<Output = Result<(), Raised>> + Send {
        let init = self.init(context);
        async {
            init.await
                .map_err(|exit| Raised::Exit(exit.reason().clone()))
        }
    }

    /// Takes the place of [`GenServer::handle_call`], so that `?` works on any error.
    ///
    /// # Errors
    /// The caller gets `{:error, {:rust_error, text}}`, or `{:error, reason}` for a [`Raised`] of
    /// your own. The error is logged, and the server keeps running.
    fn try_handle_call(
        &mut self,
        request: Self::Call,
        from: ReplyTo<Self::Reply>,
        context: &mut Context<'_, Self>,
    ) -> impl Future<Output = Result<Answer<Self::Reply>, Raised>> + Send {
        self.handle_call(request, from, context).map(Ok)
    }

    /// Takes the place of [`GenServer::handle_cast`], so that `?` works on any error.
    ///
    /// # Errors
    /// The error is logged, and the server keeps running.
    fn try_handle_cast(
        &mut self,
        request: Self::Cast,
        context: &mut Context<'_, Self>,
    ) -> impl Future<Output = Result<(), Raised>> + Send {
        self.handle_cast(request, context).map(Ok)
    }

    /// Takes the place of [`GenServer::handle_info`], so that `?` works on any error.
    ///
    /// # Errors
    /// The error is logged, and the server keeps running.
    fn try_handle_info(
        &mut self,
        info: Info<Self::Info>,
        context: &mut Context<'_, Self>,
    ) -> impl Future<Output = Result<(), Raised>> + Send {
        self.handle_info(info, context).map(Ok)
    }

    /// Takes the place of [`GenServer::handle_continue`], so that `?` works on any error.
    ///
    /// # Errors
    /// The server stops with the error, because the work that it had begun is not done.
    fn try_handle_continue(
        &mut self,
        what: Self::Continue,
        context: &mut Context<'_, Self>,
    ) -> impl Future<Output = Result<(), Raised>> + Send {
        self.handle_continue(what, context).map(Ok)
    }

    /// Cleans up before the server exits with `reason`.
    ///
    /// This method runs after [`Context::stop`], a panic in a handler, or `sys:terminate/2`. It
    /// also runs when the parent exits, if the server traps exits. For a server without a parent,
    /// it runs during [`Node::stop`](crate::Node::stop). It does not run if the server is killed,
    /// or if `init` fails.
    fn terminate(&mut self, reason: &Term) -> impl Future<Output = ()> + Send {
        let _ = reason;
        async {}
    }

    /// Returns the state that `:sys.get_state/1` and `:sys.get_status/1` report for this server.
    /// The default is the atom `undefined`.
    fn state(&self) -> Term {
        Term::atom("undefined")
    }
}

/// The result of handling a call.
#[derive(Debug, Clone, PartialEq)]
pub enum Answer<R> {
    /// Sends this reply to the caller.
    Reply(R),
    /// The reply will be sent later, through the call's [`ReplyTo`].
    Later,
}

/// A handle for replying to one call. It can be moved to another task, and can outlive the server.
pub struct ReplyTo<R> {
    call: Call,
    runtime: Runtime,
    server: Pid,
    running: RunningCall,
    reply: PhantomData<fn(R)>,
}

impl<R: Serialize + Sync> ReplyTo<R> {
    pub(super) fn new(call: Call, process: &Process) -> ReplyTo<R> {
        ReplyTo {
            call,
            runtime: process.runtime().clone(),
            server: process.pid().clone(),
            running: process.runtime().begin_call(),
            reply: PhantomData,
        }
    }

    /// Replies with `{error, Reason}`, regardless of the server's reply type `R`.
    pub(super) async fn refuse(self, reason: Term) {
        let reply = Term::tuple([Term::atom("error"), reason]);
        sent(self.call.reply(&self.runtime, &self.server, &reply).await);
    }

    /// Returns the caller.
    pub fn pid(&self) -> &Pid {
        self.call.from()
    }

    /// Sends the reply. It is lost if the caller has gone or has stopped waiting. If the reply cannot be expressed as a
    /// term, such as NaN, the caller gets `{:error, {:bad_reply, text}}`.
    pub async fn reply(self, reply: &R) {
        let send = async |reply| self.call.reply(&self.runtime, &self.server, reply).await;
        let result = match send(&Typed(reply)).await {
            Err(SendError::Encode(error)) => {
                log_throttled!(error, to = ?self.call.from(), %error, "cannot encode a reply");
                send(&refusal("bad_reply", &error)).await
            }
            result => result,
        };
        sent(result);
    }
}

impl<R> Clone for ReplyTo<R> {
    fn clone(&self) -> ReplyTo<R> {
        ReplyTo {
            call: self.call.clone(),
            runtime: self.runtime.clone(),
            server: self.server.clone(),
            running: self.running.clone(),
            reply: PhantomData,
        }
    }
}

impl<R> fmt::Debug for ReplyTo<R> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("ReplyTo").field(&self.call).finish()
    }
}

/// A message or event for [`GenServer::handle_info`]: anything other than a call or a cast.
#[derive(Debug, Clone, PartialEq)]
#[non_exhaustive]
pub enum Info<T> {
    /// A message.
    Message(T),
    /// A monitored process has exited, or did not exist.
    Down {
        /// The reference that was returned when the monitor was created.
        reference: Reference,
        /// The pid or name that was monitored.
        item: Item,
        /// The exit reason.
        reason: Term,
    },
    /// An exit signal has arrived, usually from a linked process, and this server traps exits.
    Exit {
        /// The process that exited or sent the signal.
        from: Pid,
        /// The exit reason.
        reason: Term,
    },
    /// A node has connected. Subscribe with [`Process::monitor_nodes`].
    NodeUp {
        /// Its name.
        node: Atom,
        /// Whether it is a hidden node.
        hidden: bool,
    },
    /// A monitored node has disconnected.
    NodeDown {
        /// Its name.
        node: Atom,
        /// Whether it was a hidden node.
        hidden: bool,
    },
    /// No message arrived within the time set by [`Context::idle_timeout`].
    Timeout,
}

/// Gives a callback access to the server's process, and controls what the server does next.
pub struct Context<'a, S: GenServer> {
    pub(super) process: &'a mut Process,
    pub(super) wants: &'a mut Wants<S::Continue>,
}

/// What a server has asked for.
#[derive(Debug)]
pub(super) struct Wants<C> {
    pub(super) go_on: Option<C>,
    pub(super) stop: Option<Exit>,
    pub(super) idle: Option<Duration>,
}

impl<C> Default for Wants<C> {
    fn default() -> Wants<C> {
        Wants {
            go_on: None,
            stop: None,
            idle: None,
        }
    }
}

impl<S: GenServer> Context<'_, S> {
    /// Returns the server's process, which can create links, monitors and timers, and make calls.
    pub fn process(&mut self) -> &mut Process {
        self.process
    }

    /// Returns the pid of the server.
    pub fn pid(&self) -> &Pid {
        self.process.pid()
    }

    /// Schedules [`GenServer::handle_continue`] to run with `what` before the next message is
    /// handled.
    pub fn continue_with(&mut self, what: S::Continue) {
        self.wants.go_on = Some(what);
    }

    /// Stops the server with `reason` after the current callback returns. If that callback returns
    /// a reply, the reply is still sent.
    pub fn stop(&mut self, reason: impl Into<Exit>) {
        self.wants.stop = Some(reason.into());
    }

    /// Delivers [`Info::Timeout`] if no message arrives within `time`. This applies only to the
    /// wait for the next message.
    pub fn idle_timeout(&mut self, time: Duration) {
        self.wants.idle = Some(time);
    }

    /// Sends `message` to this server after `delay`. The returned timer can cancel it.
    pub fn send_after(&self, delay: Duration, message: Term) -> crate::runtime::Timer {
        let own = Destination::Pid(self.process.pid().clone());
        self.process.send_after(delay, own, message)
    }
}

impl<S: GenServer> fmt::Debug for Context<'_, S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Context").field(self.process).finish()
    }
}

/// The options for starting a server.
#[derive(Debug, Clone, Default)]
pub struct ServerOptions {
    /// The name under which to register the server on this node.
    pub name: Option<Atom>,
    /// The parent process, usually a supervisor. The server is linked to it, and exits when it
    /// does. If the parent's exit reason is `normal`, that requires `trap_exit`.
    pub parent: Option<Pid>,
    /// The capacity of the server's mailbox.
    pub mailbox: MailboxLimit,
    /// Whether exit signals are passed to [`GenServer::handle_info`] instead of stopping the
    /// server. An exit signal from the parent still stops it.
    pub trap_exit: bool,
}

/// Why a server did not start.
#[derive(Debug, Clone, PartialEq, thiserror::Error)]
#[non_exhaustive]
pub enum StartError {
    /// `already_started`: the name is taken.
    #[error("the name {} is already registered", .0.as_str())]
    NameTaken(Atom),
    /// `init` returned an error or panicked, or the parent has exited. The term is the exit reason.
    #[error("init failed: {}", ExitReason(.0))]
    Init(Term),
}
