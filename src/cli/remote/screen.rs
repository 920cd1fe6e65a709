//! I/O: where lines come from and output goes: a terminal with its line editor, or pipes.

use std::io::{self, BufRead, IsTerminal};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{self, Sender};
use std::thread;

use beamlink::otp::io_device::Encoding;
use beamlink::otp::logger::LogEvent;
use ratatui::crossterm::terminal;

use super::editor::{Question, Terminal};
use super::event::{Event, Events};
use super::history;
use super::leader::{Ask, Input, Job, Size};
use super::output::Output;
use super::text;
use crate::cli::terminal::is_in_colour;
use crate::cli::{console, foreign, limits, stdio};
use crate::encoding::in_utf8;

/// How the shells begin their first line, which a pipe does not get.
const BANNERS: [&str; 2] = ["Interactive Elixir (", "Eshell V"];

/// The hints in the shells' banners that are wrong here, because neither Ctrl+C nor Ctrl+G leaves
/// the shell. They are replaced by a hint to press Ctrl+D.
const WRONG_KEYS: [&str; 3] = [
    "press Ctrl+C to exit",
    "press Ctrl+G to abort",
    "abort with ^G",
];

/// A prompt of more bytes is dropped. Programs that show their progress write without a newline for long.
const LONGEST_PROMPT: usize = 4096;

/// Stands for output that no request waits for.
const NO_JOB: Job = 0;

pub(super) struct Screen {
    /// Where lines are typed; otherwise they are read from stdin.
    terminal: Option<Terminal>,
    stdin: Sender<()>,
    stdout: Sender<(Job, Output, Encoding)>,
    events: Events,
    /// The request for which a line is being read.
    asked: Option<Job>,
    has_asked: bool,
    /// What was printed behind the last newline. The line editor draws it again, as a part of its prompt.
    unfinished: String,
    /// Shared with all output since the last Ctrl+C.
    is_interrupted: Arc<AtomicBool>,
}

impl Screen {
    /// Starts the threads that read and write, and tell `events` what they have done.
    pub(super) fn open(events: &Events) -> Screen {
        Screen {
            terminal: terminal(events),
            stdin: reader(events.clone()),
            stdout: writer(events.clone()),
            events: events.clone(),
            asked: None,
            has_asked: false,
            unfinished: String::new(),
            is_interrupted: Arc::default(),
        }
    }

    pub(super) fn is_terminal(&self) -> bool {
        self.terminal.is_some()
    }

    pub(super) fn size(&self) -> Option<Size> {
        self.terminal.as_ref().and_then(|_| terminal::size().ok())
    }

    /// Asks for a line, unless one is being read. That one then is for the newer request.
    pub(super) fn ask(&mut self, ask: Ask<'_>) {
        self.has_asked = true;
        let before = self.asked.replace(ask.job);
        if before == Some(ask.job) {
            return;
        }
        let Some(terminal) = &self.terminal else {
            if before.is_none() {
                // Ask the stdin thread for a line. The result can be ignored, because that thread
                // runs until the process exits.
                let _ = self.stdin.send(());
            }
            return;
        };
        let mut question = Question {
            prompt: shown(ask.prompt),
            is_secret: ask.is_secret,
            is_continued: ask.is_continued,
            is_for_shell: ask.is_for_shell,
        };
        if before.is_some() {
            terminal.ask_instead(question);
            return;
        }
        let unfinished = std::mem::take(&mut self.unfinished);
        question.prompt.insert_str(0, &unfinished);
        terminal.ask(question);
    }

    /// Notes that the line has been read.
    pub(super) fn typed(&mut self) {
        self.asked = None;
    }

    /// Discards the output that is not written yet.
    pub(super) fn interrupt(&mut self) {
        std::mem::take(&mut self.is_interrupted).store(true, Ordering::Relaxed);
        self.unfinished.clear();
    }

    /// Prints a log event: on the terminal, or else to stderr.
    pub(super) fn log(&mut self, event: &LogEvent) {
        let text = event.text.trim_end();
        if self.terminal.is_none() {
            return console::log(None, event.level, text);
        }
        self.print(
            NO_JOB,
            &format!("[{}] {}\n", event.level, foreign::lines(text)),
        );
    }

    /// Prints a message from beamlink itself: on the terminal if there is one, and otherwise to
    /// stderr.
    pub(super) fn tell(&mut self, message: &str) {
        if self.terminal.is_none() {
            return console::error(message);
        }
        // Begin a new line unless the line editor is active, because the terminal may have echoed a
        // key such as `^C` on the current line.
        let start = if self.asked.is_some() { "" } else { "\n" };
        let message = foreign::line(message);
        self.print(NO_JOB, &format!("{start}beamlink: {message}\n"));
    }

    fn output(&self, text: String) -> Output {
        let is_interrupted = self.is_interrupted.clone();
        Output {
            text,
            is_interrupted,
        }
    }

    /// Like [`Screen::print`], but for a device with this encoding. In Latin-1, the characters may
    /// stand for the bytes of a file, so a pipe gets them all, even those that look like colours.
    pub(super) fn print_in(&mut self, encoding: Encoding, job: Job, text: &str) {
        match encoding {
            Encoding::Unicode => self.print(job, text),
            Encoding::Latin1 if io::stdout().is_terminal() => {
                self.print(job, &String::from_utf8_lossy(&encoding.encode(text)));
            }
            Encoding::Latin1 => self.write(job, text.to_owned(), encoding),
        }
    }

    fn write(&self, job: Job, text: String, encoding: Encoding) {
        // The result can be ignored, because the stdout thread runs until the process exits.
        let _ = self.stdout.send((job, self.output(text), encoding));
    }

    /// Prints `text`, and then sends [`Event::Printed`].
    fn print(&mut self, job: Job, text: &str) {
        let is_banner = !self.has_asked && BANNERS.iter().any(|begin| text.starts_with(begin));
        let Some(terminal) = &self.terminal else {
            let text = match (is_banner, io::stdout().is_terminal()) {
                (true, _) => String::new(),
                (false, true) => shown(text),
                (false, false) => text::plain(text),
            };
            return self.write(job, text, Encoding::Unicode);
        };
        let mut text = shown(text);
        for wrong in WRONG_KEYS.iter().filter(|_| is_banner) {
            text = text.replace(wrong, "press Ctrl+D to exit");
        }
        if self.asked.is_some() {
            let events = self.events.clone();
            terminal.print_above(self.output(text), move || {
                // Ignore a failed send, which only means that the session has ended.
                let _ = events.send(Event::Printed(job));
            });
            return;
        }
        // Remember the unfinished last line, which becomes part of the next prompt. Keep only what
        // follows the last cursor movement: the editor redraws its prompt, and a prompt that clears
        // the screen would erase all that is printed above it.
        match text::last_line(&text) {
            Some(line) => line.clone_into(&mut self.unfinished),
            None => self.unfinished.push_str(&text),
        }
        if self.unfinished.len() > LONGEST_PROMPT {
            self.unfinished.clear();
        }
        self.write(job, text, Encoding::Unicode);
    }
}

/// Leaves the terminal as it was, also if the session is cut off by `--timeout`.
impl Drop for Screen {
    fn drop(&mut self) {
        if let Some(terminal) = &self.terminal
            && self.asked.is_some()
        {
            terminal.restore();
        }
    }
}

/// The text as stdout shows it, which is a terminal.
fn shown(text: &str) -> String {
    text::for_terminal(text, is_in_colour(&io::stdout()))
}

/// Opens the line editor if both stdin and stdout are a terminal.
fn terminal(events: &Events) -> Option<Terminal> {
    if !io::stdin().is_terminal() || !io::stdout().is_terminal() {
        return None;
    }
    let (typed, tabs) = (events.clone(), events.clone());
    // Both callbacks ignore a failed send, which only means that the session has ended.
    let typed = move |input| drop(typed.send(Event::Typed(input)));
    let complete = move |tab| drop(tabs.send(Event::Tab(tab)));
    // If the editor cannot be opened, go on without it. Lines are then read from stdin, with only
    // the terminal's own line editing.
    Terminal::open(history::file(), typed, complete).ok()
}

/// Starts a thread that reads a line of stdin for each message.
fn reader(events: Events) -> Sender<()> {
    let (ask, asked) = mpsc::channel();
    thread::spawn(move || {
        let mut input = None;
        for () in asked {
            let event = match next_line(&mut input) {
                Ok(line) if line.is_empty() => Event::Typed(Input::End),
                Ok(line) => Event::Typed(Input::Lines(line)),
                Err(error) => Event::Unreadable(error),
            };
            let _ = events.send(event);
        }
    });
    ask
}

/// Reads a line of stdin, which is opened at the first call.
fn next_line(input: &mut Option<Box<dyn BufRead>>) -> io::Result<Vec<u8>> {
    match input {
        Some(input) => limits::read_line(input),
        None => limits::read_line(input.insert(stdin()?)),
    }
}

/// Returns stdin as UTF-8 without a byte-order mark. Input in UTF-16 is read to its end first.
fn stdin() -> io::Result<Box<dyn BufRead>> {
    let mut stdin = stdio::stdin();
    match stdin.fill_buf() {
        Ok([0xef, 0xbb, 0xbf, ..]) => stdin.consume(3),
        Ok([0xff, 0xfe, ..] | [0xfe, 0xff, ..] | [_, 0, ..] | [0, ..]) => {
            let bytes = limits::read_all(stdin)?;
            return Ok(Box::new(io::Cursor::new(in_utf8(bytes.into()))));
        }
        _ => {}
    }
    Ok(Box::new(stdin))
}

/// Starts a thread that writes to stdout. The process that prints waits for it, and the connection does not.
fn writer(events: Events) -> Sender<(Job, Output, Encoding)> {
    let (print, texts) = mpsc::channel::<(Job, Output, Encoding)>();
    thread::spawn(move || {
        let mut is_open = true;
        for (job, text, encoding) in texts {
            if is_open
                && let Err(error) =
                    text.write(|part| console::try_print_bytes(&encoding.encode(part)))
            {
                is_open = false;
                let _ = events.send(Event::Closed(error));
            }
            let _ = events.send(Event::Printed(job));
        }
    });
    print
}
