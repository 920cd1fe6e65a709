//! I/O: everything that a command writes to stdout and stderr.
//!
//! A closed pipe (`| head`) is not a fault: the reader has seen enough. After any other failure, such as a full disk, the command
//! ends with [`Exit::Unwritten`] and says why. A command that runs code must not just exit in
//! either case: see `visit/printed.rs`.

use std::fmt::Display;
use std::io::{self, ErrorKind, Write};
use std::sync::OnceLock;
use std::sync::atomic::{AtomicBool, Ordering};

use anstream::{AutoStream, ColorChoice};
use beamlink::NodeName;

use super::exit::Exit;
use super::{foreign, stdio};

/// Why something is missing from stdout.
static OUTPUT_LOST: OnceLock<String> = OnceLock::new();

/// Whether a message is missing from stderr.
static MESSAGE_LOST: AtomicBool = AtomicBool::new(false);

/// Writes text for people to stdout. Characters that would control the terminal are escaped.
pub(crate) fn print(text: &str) {
    print_bytes(foreign::lines(text).as_bytes());
}

/// Writes bytes to stdout as they are.
pub(crate) fn print_bytes(bytes: &[u8]) {
    // The error can be ignored here: it has been recorded, and `status` reports it at the end.
    let _ = try_print_bytes(bytes);
}

/// Like [`print`], for a command that goes on writing.
///
/// # Errors
/// Stdout takes no more: the command should end.
pub(crate) fn try_print(text: &str) -> io::Result<()> {
    try_print_bytes(foreign::lines(text).as_bytes())
}

/// Like [`print_bytes`], for a command that goes on writing.
///
/// # Errors
/// Stdout takes no more: the command should end.
pub(crate) fn try_print_bytes(bytes: &[u8]) -> io::Result<()> {
    let written = write(stdio::stdout(), bytes);
    note_output(&written);
    written
}

/// Writes `beamlink: MESSAGE` to stderr.
pub(crate) fn error(message: impl Display) {
    let line = foreign::without_passwords(&format!("beamlink: {message}\n"));
    let written = write(stdio::stderr(), foreign::lines(&line).as_bytes());
    note_message(&written);
}

/// Writes a log event of a node to stderr: `[LEVEL] TEXT`.
pub(crate) fn log(label: Option<&NodeName>, level: impl Display, text: &str) {
    let line = foreign::labelled(label, &format!("[{level}] {text}\n"));
    let written = write(stdio::stderr(), foreign::lines(&line).as_bytes());
    note_message(&written);
}

/// Writes `beamlink: warning: MESSAGE` to stderr.
pub(crate) fn warning(message: impl Display) {
    error(format_args!("warning: {message}"));
}

/// Tells what a person may want to know.
pub(crate) fn note(message: impl Display) {
    error(format_args!("note: {message}"));
}

/// Writes the help that was asked for, or what is wrong with the command line, and returns the status for it.
pub(crate) fn help_or_usage(error: &clap::Error) -> Exit {
    // Choose the colours as clap does, but write the text ourselves, because clap fails on a stream
    // that would block.
    let styled = error.render();
    let text = |choice| match choice {
        ColorChoice::Never => styled.to_string(),
        _ => styled.ansi().to_string(),
    };
    if !error.use_stderr() {
        print_bytes(text(AutoStream::choice(&io::stdout())).as_bytes());
        return Exit::Done;
    }
    // Print a message that contains a password without that password, and without colours.
    let plain = styled.to_string();
    let mut shown = foreign::without_passwords(&plain);
    if shown == plain {
        shown = text(AutoStream::choice(&io::stderr()));
    }
    note_message(&write(stdio::stderr(), shown.as_bytes()));
    Exit::Usage
}

/// Returns the status for a command that did its work and would end with `exit`, and reports output that was lost. If only a
/// message was lost, a status that says what went wrong is kept.
pub(crate) fn status(exit: Exit) -> Exit {
    match OUTPUT_LOST.get() {
        // Print no second message: a command that returns `Unwritten` has reported the error
        // itself.
        Some(_) if exit == Exit::Unwritten => exit,
        Some(why) => {
            error(format_args!("cannot write to stdout: {why}"));
            Exit::Unwritten
        }
        None if exit == Exit::Done && MESSAGE_LOST.load(Ordering::Relaxed) => Exit::Unwritten,
        None => exit,
    }
}

/// Whether `error` says that nobody reads any more.
pub(crate) fn is_closed(error: &io::Error) -> bool {
    error.kind() == ErrorKind::BrokenPipe
}

fn note_output(written: &io::Result<()>) {
    if let Err(error) = written
        && !is_closed(error)
    {
        // `set` fails if an error is recorded already. Only the first error is reported.
        let _ = OUTPUT_LOST.set(error.to_string());
    }
}

fn note_message(written: &io::Result<()>) {
    if written.as_ref().is_err_and(|error| !is_closed(error)) {
        MESSAGE_LOST.store(true, Ordering::Relaxed);
    }
}

fn write(mut to: impl Write, bytes: &[u8]) -> io::Result<()> {
    to.write_all(bytes)?;
    to.flush()
}
