//! How large an input may be. The limits are shares of the [`memory`] limit of this process.

use std::io::{self, BufRead, Read as _};

use beamlink::runtime::memory;

/// The limit of a message if memory has none.
const LARGEST: usize = 1 << 30;

/// Returns how many bytes a message of a node may have. Its text can be six times as long, and is
/// copied twice on its way to JSON.
pub(crate) fn message() -> usize {
    memory::share(64, LARGEST)
}

/// Returns how many bytes a message may have while `nodes` nodes answer at once. A message that
/// waits to be printed takes up to 3.5 times its size.
pub(crate) fn message_among(nodes: usize) -> usize {
    memory::share(8 * nodes.max(8), LARGEST)
}

/// Returns whether this process may use 1 GiB of memory or less.
pub(crate) fn is_small() -> bool {
    message() <= (1 << 30) / 64
}

/// Returns how many terms a message may have, and how many bytes a text: each can become a term.
pub(crate) fn text() -> usize {
    message() / 16
}

/// Returns the size to which a compressed term may expand.
pub(crate) fn inflated() -> usize {
    if message() < LARGEST { text() } else { LARGEST }
}

/// Returns `more than N bytes`, and what to do if a memory limit is the reason.
pub(crate) fn exceeded(limit: usize) -> String {
    format!("more than the limit of {limit} bytes{}", advice())
}

/// Returns the end of a message that says what to do, if memory has a limit.
pub(crate) fn advice() -> &'static str {
    if message() < LARGEST {
        "; raise the memory limit of this command (ulimit -v, or its container) to allow more"
    } else {
        ""
    }
}

/// Reads all of `input`.
///
/// # Errors
/// Fails if it cannot be read, or is longer than [`text`].
pub(crate) fn read_all(input: impl BufRead) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    input.take(text() as u64 + 1).read_to_end(&mut bytes)?;
    checked(bytes, "it")
}

/// Reads a line with its newline. It is empty at the end of the input.
///
/// # Errors
/// As for [`read_all`].
pub(crate) fn read_line(input: impl BufRead) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    input
        .take(text() as u64 + 1)
        .read_until(b'\n', &mut bytes)?;
    checked(bytes, "a line")
}

fn checked(bytes: Vec<u8>, what: &str) -> io::Result<Vec<u8>> {
    if bytes.len() > text() {
        return Err(io::Error::other(format!("{what} has {}", exceeded(text()))));
    }
    Ok(bytes)
}
