//! Handles the standard input and output of remote code.
//!
//! An Erlang process prints and reads by sending requests to another process, its *group leader*,
//! and blocks until it gets a reply. See "The Erlang I/O Protocol" in the stdlib User's Guide. This
//! node's default group leader is named `user`, and logs the output. Use [`group_leader`] to
//! capture output instead.
//!
//! Output is acknowledged after it is written, so a slow consumer slows down the process that
//! prints. Requests for input fail unless the caller has supplied input. While one process waits
//! for a line, others can still print.

mod blocking;
mod input;

use std::collections::VecDeque;
use std::panic::resume_unwind;
use std::time::Duration;

use tokio::sync::oneshot;
use tokio::task::JoinSet;

use blocking::Blocking;
pub(crate) use input::ReadLine;
use input::{Input, Options};

use super::erpc::{self, Request};
use super::gen_server::{self, Asked, next};
use super::io_device::Encoding;
use super::io_request::{self, IoRequest, error};
use super::logger::{self, LogEvent};
use crate::NodeName;
use crate::log;
use crate::runtime::{Destination, Item, Process, ProcessHandle, Runtime, SpawnOptions};
use crate::term::{Atom, Pid, Term};

/// How long a peer may take to format what it wants printed.
const FORMAT_LIMIT: Duration = Duration::from_secs(5);

/// Output for `user` is logged at `info`. Output that the peer would have to format first is
/// logged unformatted.
pub(super) async fn run(process: Process) {
    serve(process, Streams::default().into()).await;
}

/// Spawns a group leader that passes all output of its processes to `print`.
///
/// The group leader runs until you stop it through the returned handle. `print` may block: it is
/// called on a blocking thread, with one string at a time, while the printing process waits.
pub fn group_leader(runtime: &Runtime, print: impl FnMut(&str) + Send + 'static) -> ProcessHandle {
    let streams = Streams {
        output: Some(Print::Text(Box::new(print))),
        ..Streams::default()
    };
    let open = Open::from(streams);
    runtime.spawn_handle(SpawnOptions::default(), |process| serve(process, open))
}

/// Takes what remote code prints.
pub(crate) enum Print {
    /// Takes the characters, whatever the device's encoding is.
    Text(Sink<str>),
    /// Takes their bytes in the device's encoding, and written bytes as they are.
    Bytes(Sink<[u8]>),
}

type Sink<T> = Box<dyn FnMut(&T) + Send>;
type Log = Sink<LogEvent>;

/// What remote code writes and reads. All of them may block.
#[derive(Default)]
pub(crate) struct Streams {
    /// Takes what is printed; unset, it is logged.
    pub(crate) output: Option<Print>,
    /// Takes log events; unset, they are logged.
    pub(crate) log: Option<Log>,
    /// Reads a line; unset, input is refused.
    pub(crate) input: Option<ReadLine>,
    /// Whether input is returned as lists of characters, as Erlang's shell does, and not as binaries.
    pub(crate) lists: bool,
}

impl Streams {
    /// Whether the caller handles any of them.
    pub(crate) fn is_any(&self) -> bool {
        self.output.is_some() || self.log.is_some() || self.input.is_some()
    }
}

/// The streams of a group leader that runs.
struct Open {
    output: Option<Blocking<(String, Encoding), ()>>,
    /// Whether `output` takes bytes.
    takes_bytes: bool,
    log: Option<Blocking<LogEvent, ()>>,
    input: Option<Input>,
    options: Options,
    /// How long a peer may take to format what it wants printed.
    format_limit: Duration,
}

impl From<Streams> for Open {
    fn from(streams: Streams) -> Open {
        Open {
            takes_bytes: matches!(streams.output, Some(Print::Bytes(_))),
            output: streams.output.map(|mut print| {
                Blocking::new(
                    move |(text, encoding): (String, Encoding)| match &mut print {
                        Print::Text(print) => print(&text),
                        Print::Bytes(print) => print(&encoding.encode(&text)),
                    },
                )
            }),
            log: streams
                .log
                .map(|mut log| Blocking::new(move |event: LogEvent| log(&event))),
            input: streams.input.map(Input::new),
            options: Options {
                binary: !streams.lists,
                encoding: Encoding::Unicode,
            },
            format_limit: FORMAT_LIMIT,
        }
    }
}

impl Open {
    /// Prints `text`. False when tokio ends.
    async fn print(&mut self, text: String) -> bool {
        self.print_in(self.options.encoding, text).await
    }

    /// Prints the bytes for which the characters of `bytes` stand. An output that takes only text
    /// gets them as UTF-8 if they are valid, and otherwise as Latin-1.
    async fn write(&mut self, bytes: String) -> bool {
        if self.takes_bytes {
            return self.print_in(Encoding::Latin1, bytes).await;
        }
        let text = Encoding::Unicode.decode(Encoding::Latin1.encode(&bytes).into_owned());
        self.print(text.unwrap_or(bytes)).await
    }

    async fn print_in(&mut self, encoding: Encoding, text: String) -> bool {
        match &mut self.output {
            Some(print) => print.call((text, encoding)).await.is_some(),
            None => {
                // Record it as a string, whose control characters a subscriber escapes.
                log!(info, text = text.trim_suffix('\n'), "output for user");
                true
            }
        }
    }
}

/// A group leader for one piece of work. It ends with the work, and also if nobody waits for the work any more.
pub(super) struct Leader {
    runtime: Runtime,
    handle: ProcessHandle,
    /// A channel that is closed when the process has stopped serving requests, and so cannot print
    /// any more.
    serving: oneshot::Receiver<()>,
}

impl Leader {
    /// Starts a group leader for one call or evaluation, whose timeout is `limit`.
    pub(super) fn start(runtime: &Runtime, streams: Streams, limit: Duration) -> Leader {
        let open = Open {
            format_limit: FORMAT_LIMIT.min(limit),
            ..streams.into()
        };
        let (alive, serving) = oneshot::channel();
        let handle = runtime.spawn_handle(SpawnOptions::default(), async move |process| {
            let _alive = alive;
            serve(process, open).await;
        });
        runtime.mark_as_internal(handle.pid());
        Leader {
            runtime: runtime.clone(),
            handle,
            serving,
        }
    }

    pub(super) fn pid(&self) -> &Pid {
        self.handle.pid()
    }

    /// Ends it once it has handled every log event that has arrived. Nothing is printed after this returns.
    /// Output that the peer has sent ahead waits for its reader, unless the work has timed out.
    pub(super) async fn end(mut self, has_timed_out: bool) {
        let limit = if has_timed_out {
            FORMAT_LIMIT
        } else {
            Duration::MAX
        };
        let own = self.runtime.name().atom().clone();
        let proxy = Item::Name(Atom::from_static(logger::NAME), own);
        for server in [proxy, Item::Pid(self.pid().clone())] {
            let _ = gen_server::call(&self.runtime, server, &flush(), limit).await;
        }
        self.handle.exit(Term::atom("kill"));
        // Wait only until the process has stopped serving requests, not for its complete exit.
        // Sending its exit signals may take much longer if a peer does not read.
        let _ = (&mut self.serving).await;
    }
}

impl Drop for Leader {
    fn drop(&mut self) {
        self.handle.exit(Term::atom("kill"));
    }
}

/// The request that is answered once all earlier messages are handled.
pub(super) fn flush() -> Term {
    Term::atom("flush")
}

async fn serve(mut process: Process, mut open: Open) {
    // `reading` has the task that answers the current request for input. Further requests for input
    // wait in `waiting` until that task has finished.
    let mut reading = JoinSet::new();
    let mut waiting = VecDeque::new();
    loop {
        let message = tokio::select! {
            Some(read) = reading.join_next() => {
                match read {
                    Ok(input) => open.input = Some(input),
                    Err(error) => match error.try_into_panic() {
                        Ok(panic) => resume_unwind(panic),
                        Err(_) => return,
                    },
                }
                match waiting.pop_front() {
                    Some(message) => message,
                    None => continue,
                }
            }
            asked = next(&mut process) => match asked {
                Asked::Info(message) => message,
                Asked::Call(call, request) => {
                    if request == flush() {
                        call.answer(&process, &Term::atom("ok"));
                    }
                    continue;
                }
                Asked::Cast(_) => continue,
            }
        };
        if let Some(event) = logger::event(&process, &message).await {
            match &mut open.log {
                Some(log) => drop(log.call(event).await),
                None => event.trace(),
            }
            continue;
        }
        let Some((from, reply_as, request)) = io_request::parts(&message) else {
            continue;
        };
        if !reading.is_empty() && reads(request) {
            waiting.push_back(message);
            continue;
        }
        let (runtime, own) = (process.runtime(), process.pid());
        let (to, reply_as) = (from.clone(), reply_as.clone());
        let request = IoRequest::of(request);
        let IoRequest::Get(prompt, wanted, encoding) = request else {
            let reply = answer(runtime, from, request, &mut open).await;
            io_reply(runtime, own, to, reply_as, reply);
            continue;
        };
        match ask(prompt, &mut open).await {
            Ok(mut input) => {
                let (runtime, own, options) = (runtime.clone(), own.clone(), open.options);
                // Read the input in a separate task, so that other processes can print meanwhile.
                reading.spawn(async move {
                    let reply = input
                        .answer(&runtime, &to, (wanted, encoding), options)
                        .await;
                    io_reply(&runtime, &own, to, reply_as, reply);
                    input
                });
            }
            Err(refusal) => io_reply(runtime, own, to, reply_as, refusal),
        }
    }
}

/// Answers a request. It does not wait for a peer that reads nothing: others print, too.
fn io_reply(runtime: &Runtime, own: &Pid, from: Pid, reply_as: Term, reply: Term) {
    let message = Term::tuple([Term::atom("io_reply"), reply_as, reply]);
    runtime.answer(own, &Destination::Pid(from), message);
}

/// Returns whether a request, or one in its list, asks for input.
fn reads(request: &Term) -> bool {
    let is_get = |request| matches!(IoRequest::of(request), IoRequest::Get(..));
    match IoRequest::of(request) {
        IoRequest::Requests(requests) => requests.iter().any(is_get),
        request => matches!(request, IoRequest::Get(..)),
    }
}

async fn answer(runtime: &Runtime, from: &Pid, request: IoRequest<'_>, open: &mut Open) -> Term {
    let IoRequest::Requests(requests) = request else {
        return one(runtime, from, request, open).await;
    };
    for request in requests {
        let reply = one(runtime, from, IoRequest::of(request), open).await;
        if reply != Term::atom("ok") {
            return reply;
        }
    }
    Term::atom("ok")
}

async fn one(runtime: &Runtime, from: &Pid, request: IoRequest<'_>, open: &mut Open) -> Term {
    match request {
        IoRequest::PutChars(text) => put_chars(text, open).await,
        IoRequest::PutBytes(bytes) => match open.write(bytes).await {
            true => Term::atom("ok"),
            false => error("terminated"),
        },
        IoRequest::PutResult(_, (_, _, arguments)) if open.output.is_none() => {
            log!(info, arguments = %Term::list(arguments).to_erlang(), "output for user");
            Term::atom("ok")
        }
        IoRequest::PutResult(encoding, (module, function, arguments)) => {
            let limit = open.format_limit;
            let chars = remote(runtime, from, &module, &function, arguments, limit).await;
            put_chars(chars.and_then(|it| io_request::text(encoding, &it)), open).await
        }
        IoRequest::SetOptions(options) => {
            match open.options.encoding.after(options) {
                Some(encoding) => open.options.encoding = encoding,
                None => return error("enotsup"),
            }
            for option in options {
                match (option.as_atom(), option.as_tuple()) {
                    (Some("binary"), _) => open.options.binary = true,
                    (Some("list"), _) => open.options.binary = false,
                    (_, Some([name, value])) if name.as_atom() == Some("binary") => {
                        open.options.binary = *value == Term::from(true);
                    }
                    _ => {}
                }
            }
            Term::atom("ok")
        }
        IoRequest::GetOptions => Term::list([
            Term::tuple([Term::atom("binary"), Term::from(open.options.binary)]),
            Term::tuple([Term::atom("encoding"), open.options.encoding.name()]),
        ]),
        IoRequest::Get(prompt, wanted, encoding) => match ask(prompt, open).await {
            Ok(mut input) => {
                let reply = input
                    .answer(runtime, from, (wanted, encoding), open.options)
                    .await;
                open.input = Some(input);
                reply
            }
            Err(refusal) => refusal,
        },
        IoRequest::GetGeometry(_) | IoRequest::GetPassword => error("enotsup"),
        IoRequest::Requests(_) | IoRequest::Unknown => error("request"),
    }
}

/// Prints the prompt of a request for input, and takes out of `open` what reads.
///
/// # Errors
/// The answer, if nothing can be read.
async fn ask(prompt: String, open: &mut Open) -> Result<Input, Term> {
    if open.input.is_none() {
        return Err(error("enotsup"));
    }
    if !prompt.is_empty() && !open.print(prompt).await {
        return Err(error("terminated"));
    }
    open.input.take().ok_or_else(|| error("enotsup"))
}

/// Calls a function on the node of `from`; `None` if that fails.
async fn remote(
    runtime: &Runtime,
    from: &Pid,
    module: &Atom,
    function: &Atom,
    arguments: Vec<Term>,
    limit: Duration,
) -> Option<Term> {
    let peer = NodeName::new(from.node.as_str()).ok()?;
    let request = Request::new(&peer, module, function, arguments);
    erpc::call(runtime, request.timeout(limit)).await.ok()
}

async fn put_chars(text: Option<String>, open: &mut Open) -> Term {
    let Some(text) = text else {
        return error("put_chars");
    };
    match open.print(text).await {
        true => Term::atom("ok"),
        false => error("terminated"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::otp::tests::runtime;
    use crate::runtime::Received;

    /// A line that never comes must hold up neither the end of the call, nor what others print.
    #[tokio::test]
    async fn others_are_served_while_a_line_is_awaited() {
        let runtime = runtime();
        let (line, lines) = std::sync::mpsc::channel();
        let (printed, mut prints) = tokio::sync::mpsc::unbounded_channel();
        let streams = Streams {
            output: Some(Print::Text(Box::new(move |text| {
                printed.send(text.to_owned()).unwrap()
            }))),
            input: Some(ReadLine::Text(Box::new(move || lines.recv().ok()))),
            ..Streams::default()
        };
        let leader = Leader::start(&runtime, streams, FORMAT_LIMIT);
        let to = Destination::Pid(leader.pid().clone());
        let (replied, mut replies) = tokio::sync::mpsc::unbounded_channel();
        runtime.spawn(
            SpawnOptions::default(),
            async move |mut process: Process| {
                let unicode = || Term::atom("unicode");
                let prompt =
                    |text: &str| Term::tuple([Term::atom("get_line"), unicode(), text.into()]);
                let print = Term::tuple([Term::atom("put_chars"), unicode(), "hello".into()]);
                for (number, request) in [(1, prompt("first")), (2, prompt("next")), (3, print)] {
                    let own = Term::Pid(process.pid().clone());
                    let head = Term::atom("io_request");
                    let request = Term::tuple([head, own, Term::from(number), request]);
                    process.send(to.clone(), request).await.unwrap();
                }
                for _ in 0..2 {
                    let Received::Message(body) = process.receive().await else {
                        panic!("a reply");
                    };
                    let _ = replied.send(body.term().unwrap().to_erlang().to_string());
                }
            },
        );
        for text in ["first", "hello"] {
            let printed = tokio::time::timeout(FORMAT_LIMIT, prints.recv()).await;
            let printed = printed.inspect_err(|_| line.send("late\n".to_owned()).unwrap());
            assert_eq!(printed.unwrap().unwrap(), text);
        }
        // The reply comes after the output, so a line that is sent now could overtake it.
        let reply = tokio::time::timeout(FORMAT_LIMIT, replies.recv()).await;
        line.send("line\n".to_owned()).unwrap();
        assert_eq!(reply.unwrap().unwrap(), "{io_reply,3,ok}");
        assert_eq!(prints.recv().await.unwrap(), "next");
        let reply = replies.recv().await.unwrap();
        assert_eq!(reply, "{io_reply,1,<<\"line\\n\">>}");
        let ended = tokio::time::timeout(FORMAT_LIMIT / 2, leader.end(false)).await;
        drop(line);
        ended.expect("it does not wait for a line");
    }
}
