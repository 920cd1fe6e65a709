//! The loop of a server: receives, hands out, replies, ends.

use std::any::type_name;

use serde::de::DeserializeOwned;
use tokio::sync::oneshot;

use super::message::{Call, Message, refusal, sent};
use super::server::{Answer, Context, GenServer, Info, ReplyTo, ServerOptions, StartError, Wants};
use super::sys::{Effect, System, asks_for_state, tell_state};
use crate::otp::functions::Raised;
use crate::runtime::{
    Body, Exit, Process, ProcessHandle, Received, Runtime, SpawnOptions, catch_panic,
};
use crate::term::{Atom, DeserializeError, Pid};
use crate::throttle::log_throttled;

/// Starts `server` in a new process, and waits until [`GenServer::init`] has returned.
///
/// # Errors
/// See [`StartError`].
pub async fn start<S: GenServer>(
    runtime: &Runtime,
    server: S,
    options: ServerOptions,
) -> Result<ProcessHandle, StartError> {
    runtime.tick_while_blocked();
    let (started, starting) = oneshot::channel();
    let spawn = SpawnOptions {
        mailbox: options.mailbox,
        trap_exit: options.trap_exit,
    };
    let name = options.name.clone();
    let handle = runtime.spawn_handle(spawn, |process| run(process, server, options, started));
    match (starting.await, name) {
        (Ok(Ok(())), _) => Ok(handle),
        (Ok(Err(error)), _) => Err(error),
        (Err(_), _) => Err(StartError::Init(handle.ended().await.reason().clone())),
    }
}

async fn run<S: GenServer>(
    mut process: Process,
    mut server: S,
    options: ServerOptions,
    started: oneshot::Sender<Result<(), StartError>>,
) -> Exit {
    if let Some(parent) = &options.parent {
        process.link(parent);
    }
    if let Some(name) = &options.name
        && process.register(name).is_err()
    {
        let refused = StartError::NameTaken(name.clone());
        return never_was(&process, &options, started, refused, Exit::normal());
    }
    let mut wants = Wants::default();
    let mut context = Context {
        process: &mut process,
        wants: &mut wants,
    };
    let init = catch_panic(server.try_init(&mut context)).await;
    let refused = match init {
        Ok(Ok(())) => None,
        Ok(Err(raised)) => Some(raised.into()),
        Err(panic) => Some(Exit::with(panic)),
    };
    if let Some(exit) = refused {
        let refused = StartError::Init(exit.reason().clone());
        return never_was(&process, &options, started, refused, exit);
    }
    if options.parent.is_none() {
        process.become_root(options.name.as_ref().map_or(type_name::<S>(), Atom::as_str));
    }
    let _ = started.send(Ok(()));
    let mut serving = Serving {
        process,
        server,
        system: System::new(type_name::<S>(), options.parent.clone()),
        parent: options.parent,
        wants,
    };
    let ended = catch_panic(serving.serve()).await;
    let exit = ended.unwrap_or_else(Exit::with);
    // Ignore a panic in `terminate`: the server exits with the same reason.
    let _ = catch_panic(serving.server.terminate(exit.reason())).await;
    exit
}

/// Reports to the caller of `start` that the server did not start, and returns `exit`. It unlinks
/// the parent first, which gets the reason as a return value and needs no exit signal as well.
fn never_was(
    process: &Process,
    options: &ServerOptions,
    started: oneshot::Sender<Result<(), StartError>>,
    refused: StartError,
    exit: Exit,
) -> Exit {
    if let Some(parent) = &options.parent {
        process.unlink(parent);
    }
    // Unregister the name before reporting the error, so that the caller can start the server again
    // at once.
    let runtime = process.runtime();
    runtime.drop_names(options.name.as_slice(), process.pid());
    // Ignore a failure to send: the process that started the server may have exited.
    let _ = started.send(Err(refused));
    exit
}

struct Serving<S: GenServer> {
    process: Process,
    server: S,
    system: System,
    parent: Option<Pid>,
    wants: Wants<S::Continue>,
}

impl<S: GenServer> Serving<S> {
    async fn serve(&mut self) -> Exit {
        loop {
            if let Some(exit) = self.wants.stop.take() {
                return exit;
            }
            if let Some(what) = self.wants.go_on.take() {
                let mut context = Context {
                    process: &mut self.process,
                    wants: &mut self.wants,
                };
                if let Err(raised) = self.server.try_handle_continue(what, &mut context).await {
                    return raised.into();
                }
                continue;
            }
            let (idle, ended_by) = (self.wants.idle, [self.parent.as_ref()]);
            let received = self.system.receive(&mut self.process, idle, &ended_by);
            let Some(received) = received.await else {
                self.info(Info::Timeout).await;
                continue;
            };
            if let Some(exit) = self.take(received).await {
                return exit;
            }
        }
    }

    /// Hands out one thing; it may be the end.
    async fn take(&mut self, received: Received) -> Option<Exit> {
        match received {
            Received::Message(body) => return self.message(Message::of(body)).await,
            Received::Exit { from, reason } => {
                if self.parent.as_ref() == Some(&from) {
                    return Some(Exit::with(reason));
                }
                self.info(Info::Exit { from, reason }).await;
            }
            Received::Down {
                reference,
                item,
                reason,
            } => {
                let down = Info::Down {
                    reference,
                    item,
                    reason,
                };
                self.info(down).await;
            }
            Received::NodeUp { node, hidden } => self.info(Info::NodeUp { node, hidden }).await,
            Received::NodeDown { node, hidden } => self.info(Info::NodeDown { node, hidden }).await,
        }
        None
    }

    async fn message(&mut self, message: Message) -> Option<Exit> {
        if !matches!(message, Message::System(..)) {
            self.system.count_in();
        }
        match message {
            Message::Call(call, request) => self.call(call, request).await,
            Message::Cast(request) => {
                if let Some(request) = understood("a cast", request) {
                    self.wants.idle = None;
                    let mut context = Context {
                        process: &mut self.process,
                        wants: &mut self.wants,
                    };
                    let handled = self.server.try_handle_cast(request, &mut context).await;
                    handled.unwrap_or_else(|raised| log_failure::<S>("a cast", &raised));
                }
            }
            Message::Info(message) => {
                if let Some(message) = understood("a message", message) {
                    self.info(Info::Message(message)).await;
                }
            }
            Message::System(call, request) => return self.system(call, request).await,
        }
        None
    }

    async fn call(&mut self, call: Call, request: Body) {
        let request = match request.typed::<S::Call>() {
            Ok(request) => request,
            Err(error) => return self.refuse(call, &error).await,
        };
        let from = ReplyTo::new(call, &self.process);
        self.wants.idle = None;
        let mut context = Context {
            process: &mut self.process,
            wants: &mut self.wants,
        };
        let answer = self
            .server
            .try_handle_call(request, from.clone(), &mut context)
            .await;
        match answer {
            Ok(Answer::Reply(reply)) => {
                self.system.count_out();
                from.reply(&reply).await;
            }
            Ok(Answer::Later) => {}
            Err(raised) => {
                log_failure::<S>("a call", &raised);
                from.refuse(Exit::from(raised).reason().clone()).await;
            }
        }
    }

    /// The caller asks for what we do not know: it hears of that, and we go on.
    async fn refuse(&mut self, call: Call, error: &DeserializeError) {
        log_throttled!(warn, from = ?call.from(), %error, server = type_name::<S>(), "cannot decode a request");
        let reply = refusal("bad_request", error);
        let (runtime, pid) = (self.process.runtime(), self.process.pid());
        sent(call.reply(runtime, pid, &reply).await);
    }

    async fn info(&mut self, info: Info<S::Info>) {
        self.wants.idle = None;
        let mut context = Context {
            process: &mut self.process,
            wants: &mut self.wants,
        };
        let handled = self.server.try_handle_info(info, &mut context).await;
        handled.unwrap_or_else(|raised| log_failure::<S>("a message", &raised));
    }

    async fn system(&mut self, call: Call, request: Body) -> Option<Exit> {
        let Ok(request) = request.term() else {
            return None;
        };
        let state = self.server.state();
        if asks_for_state(&request) {
            tell_state(&self.process, call, state);
            return None;
        }
        let (reply, effect) = self.system.answer(&self.process, &request, &state);
        let (runtime, pid) = (self.process.runtime(), self.process.pid());
        sent(call.reply(runtime, pid, &reply).await);
        match effect {
            Effect::GoOn => None,
            Effect::Terminate(reason) => Some(Exit::with(reason)),
        }
    }
}

fn log_failure<S>(what: &str, error: &Raised) {
    log_throttled!(warn, %error, server = type_name::<S>(), "{what} has failed");
}

/// What a message says, or `None` with a line in the log.
fn understood<T: DeserializeOwned>(what: &str, body: Body) -> Option<T> {
    match body.typed() {
        Ok(value) => Some(value),
        Err(error) => {
            log_throttled!(warn, %error, "dropped {what} that cannot be decoded");
            None
        }
    }
}
