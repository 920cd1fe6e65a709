//! I/O: one run of the user's command, with `far_end.sh` in the shell that it starts.

use std::io::{self, ErrorKind, Read as _, Write as _};
use std::os::unix::net::UnixStream;
use std::process::ExitStatus;
use std::time::{Duration, Instant};

use zeroize::Zeroizing;

use super::answers::{Answer, Answers};
use super::command::Starting;
use super::error::ViaError;

/// The largest answer, which is that of the largest certificate file.
const LARGEST: usize = 16 << 20;
/// The most BEAMs that a far end may list.
const MOST_BEAMS: usize = 4096;
/// A shell that has shown a prompt for so long does not get our input.
const PROMPT_LIMIT: Duration = Duration::from_secs(2);

/// How often a starting command is checked.
const POLL: Duration = Duration::from_millis(50);

/// What the far end says about itself.
#[derive(Default)]
pub(crate) struct FarEnd {
    pub(crate) hostname: String,
    pub(crate) beams: Vec<FarBeam>,
    /// Whether each connection costs it a VM.
    pub(super) relays_by_vm: bool,
}

/// A BEAM at the far end.
pub(crate) struct FarBeam {
    pub(crate) pid: u32,
    pub(crate) command: Zeroizing<Vec<u8>>,
    /// Whether we may read its files, because the remote shell runs as its user or as root.
    pub(crate) is_readable: bool,
    /// The id and the name of its user, if the far end has `stat`.
    pub(crate) owner: Option<u32>,
    pub(crate) user: String,
}

/// A shell at the far end. It exits when this is dropped, because its input ends.
pub(super) struct Shell {
    /// The other end is the command's stdin and stdout.
    socket: UnixStream,
    mark: String,
    answers: Answers,
    /// Whether it waits for a request.
    pub(super) is_idle: bool,
}

impl Shell {
    /// Runs `command`, and waits until the far end has described itself.
    pub(super) fn start(command: &str, limit: Duration) -> Result<(Shell, FarEnd), ViaError> {
        let (socket, theirs) = UnixStream::pair().map_err(failed)?;
        let mut starting = Starting::spawn(command, theirs).map_err(failed)?;
        let mark = format!("beamlink{:016x}", rand::random::<u64>());
        let mut shell = Shell {
            socket,
            answers: Answers::new(&mark),
            mark,
            is_idle: true,
        };
        shell.greet(&mut starting, limit)?;
        starting.detach();
        let far_end = shell.describe(limit)?;
        Ok((shell, far_end))
    }

    /// Sends the script, and skips a banner.
    fn greet(&mut self, command: &mut Starting, limit: Duration) -> Result<(), ViaError> {
        // The first line makes the shell exit if its input is a terminal. An interactive shell
        // would write the whole script to its history file.
        let first_line = format!(" mark={}; [ ! -t 0 ] || exec true", self.mark);
        self.send(format!("{first_line}\n{}", include_str!("far_end.sh")).as_bytes());
        let (begin, mut prompt_since) = (Instant::now(), None);
        while begin.elapsed() < limit {
            let answer = self.next(POLL);
            let said = String::from_utf8_lossy(&self.answers.rest);
            // Remove the escape sequence with which BusyBox asks for the cursor position, so that
            // the prompt before it is recognized.
            let end = said.trim_end_matches("\x1b[6n");
            let is_prompt = end.ends_with("$ ") || end.ends_with("# ");
            prompt_since = is_prompt.then(|| prompt_since.unwrap_or_else(Instant::now));
            let is_terminal = said.contains(&self.mark)
                || prompt_since.is_some_and(|since| since.elapsed() > PROMPT_LIMIT);
            match answer {
                Ok(Some(answer)) if answer.tag == "hello" => return Ok(()),
                Ok(Some(_)) => return Err(ViaError::Terminal),
                _ if is_terminal => return Err(ViaError::Terminal),
                Ok(None) => match command.status() {
                    Some(status) if status.success() => return Err(ViaError::NoInput),
                    Some(status) => return Err(exited(status, &self.answers.rest)),
                    None => std::thread::sleep(POLL),
                },
                Err(ViaError::Silent(_)) => command.lend_terminal().map_err(failed)?,
                Err(error) => return Err(error),
            }
        }
        Err(ViaError::Silent(limit))
    }

    fn describe(&mut self, limit: Duration) -> Result<FarEnd, ViaError> {
        let mut beams = Vec::new();
        while beams.len() <= MOST_BEAMS {
            let Answer { content, tag } = self.expect(limit)?;
            let mut words = tag.split(' ');
            let Some(Ok(pid)) = words.next().map(str::parse) else {
                return Ok(FarEnd {
                    hostname: last_line(&content),
                    beams,
                    relays_by_vm: tag == "vm",
                });
            };
            beams.push(FarBeam {
                pid,
                command: content,
                is_readable: words.next() == Some("readable"),
                owner: words.next().and_then(|id| id.parse().ok()),
                user: words.collect::<Vec<_>>().join(" "),
            });
        }
        Err(failed(format!("it lists more than {MOST_BEAMS} BEAMs")))
    }

    /// Sends the request `verb` for `path` to `far_end.sh`, and returns its output.
    pub(super) fn read(
        &mut self,
        verb: &str,
        path: &str,
        limit: Duration,
    ) -> io::Result<Zeroizing<Vec<u8>>> {
        if path.contains('\n') {
            return Err(ErrorKind::InvalidFilename.into());
        }
        self.request(verb, path);
        let Answer { content, tag } = self.expect(limit).map_err(io::Error::other)?;
        self.is_idle = true;
        match tag.as_str() {
            "ok" => Ok(content),
            _ => Err(io::Error::other(
                reason(&content) + " at the far end, which must run as the node's user",
            )),
        }
    }

    /// Sends `request` to a server, and returns what that sends until it closes the connection.
    pub(super) fn ask(
        &mut self,
        server: (&str, u16),
        request: &[u8],
        limit: Duration,
    ) -> Result<Vec<u8>, ViaError> {
        self.connect("ask", server, limit)?;
        self.send(request);
        let answer = self.expect(limit)?;
        self.is_idle = true;
        Ok(answer.content.to_vec())
    }

    /// Turns the shell into a connection to a server that waits for the client's first message.
    pub(super) fn attach(
        mut self,
        server: (&str, u16),
        limit: Duration,
    ) -> Result<UnixStream, ViaError> {
        self.connect("attach", server, limit)?;
        self.socket.set_read_timeout(None).map_err(failed)?;
        Ok(self.socket)
    }

    fn connect(
        &mut self,
        verb: &str,
        (host, port): (&str, u16),
        limit: Duration,
    ) -> Result<(), ViaError> {
        let unreachable = |reason| ViaError::Unreachable {
            address: format!("{host}:{port}"),
            reason,
        };
        // Accept only a plain host name or address. The host may come from a peer, and it becomes
        // an argument of a program at the far end.
        let host = host.trim_matches(['[', ']']);
        let is_plain = |letter: char| letter.is_ascii_alphanumeric() || "-_.:%".contains(letter);
        if host.is_empty() || host.starts_with('-') || !host.chars().all(is_plain) {
            return Err(unreachable("not a host name or an address".to_owned()));
        }
        self.request(verb, &format!("{host} {port}"));
        let Some(Answer { content, tag }) = self.next(limit)? else {
            return Err(unreachable(reason(&self.answers.rest)));
        };
        self.is_idle = tag == "closed";
        match tag.split(' ').collect::<Vec<_>>()[..] {
            ["open"] => Ok(()),
            ["no_relay"] => Err(ViaError::NoRelay),
            ["full", free, needed] => Err(ViaError::NoRoom {
                free: free.parse().unwrap_or(0),
                needed: needed.parse().unwrap_or(0),
            }),
            _ => Err(unreachable(reason(&content))),
        }
    }

    fn request(&mut self, verb: &str, argument: &str) {
        self.is_idle = false;
        // Begin with a newline, so that the request starts on a line of its own even if an earlier
        // relay has left bytes unread.
        self.send(format!("\n{} {verb} {argument}\n", self.mark).as_bytes());
    }

    fn send(&mut self, bytes: &[u8]) {
        // Ignore a failed write. It means that the command has exited, which the next read reports.
        let _ = self.socket.write_all(bytes);
    }

    fn expect(&mut self, limit: Duration) -> Result<Answer, ViaError> {
        self.next(limit)?.ok_or_else(|| failed("it has exited"))
    }

    /// Returns the next answer, or `None` at the end of the output.
    fn next(&mut self, limit: Duration) -> Result<Option<Answer>, ViaError> {
        let (begin, mut buffer) = (Instant::now(), Zeroizing::new([0; 8192]));
        while self.answers.rest.len() <= LARGEST {
            if let Some(answer) = self.answers.take() {
                return Ok(Some(answer));
            }
            let left = limit.saturating_sub(begin.elapsed());
            if left.is_zero() {
                return Err(ViaError::Silent(limit));
            }
            // Ignore an error. macOS refuses to set the timeout once the other end is closed, but
            // then the read returns at once anyway.
            let _ = self.socket.set_read_timeout(Some(left));
            match self.socket.read(&mut *buffer).map_err(|error| error.kind()) {
                Err(ErrorKind::WouldBlock | ErrorKind::Interrupted) => {}
                Ok(0) | Err(_) => return Ok(None),
                Ok(count) => self.answers.extend(&buffer[..count]),
            }
        }
        Err(failed("it has written more than 16 MiB"))
    }
}

fn exited(status: ExitStatus, output: &[u8]) -> ViaError {
    let what = format!("{status}: {}", last_line(output));
    let what = what.trim_end_matches(": ");
    // Give no advice about the remote shell if the command was killed, or exited with 255, as ssh
    // does if it cannot log in.
    if matches!(status.code(), None | Some(255)) {
        return failed(what);
    }
    let without_shell = "if the far end has no shell, forward the node's port instead";
    failed(match status.code() {
        // Shells and container runtimes exit with 126 or 127 if they cannot run a program.
        Some(126 | 127) => format!("{what}; it did not find a program: {without_shell}"),
        _ => format!(
            "{what}; with the further word `sh`, it must run a shell without a terminal (-t); \
             {without_shell}"
        ),
    })
}

fn failed(why: impl ToString) -> ViaError {
    ViaError::Failed(why.to_string())
}

fn last_line(output: &[u8]) -> String {
    let text = String::from_utf8_lossy(output);
    printable(text.trim().lines().last().unwrap_or_default())
}

/// Returns the end of a message such as `bash: connect: Connection refused`.
fn reason(output: &[u8]) -> String {
    let text = String::from_utf8_lossy(output);
    let line = text
        .trim()
        .lines()
        .next()
        .unwrap_or("the connection failed");
    printable(line.rsplit(": ").next().unwrap_or(line))
}

fn printable(text: &str) -> String {
    text.chars()
        .filter(|it| !it.is_control())
        .take(500)
        .collect()
}
