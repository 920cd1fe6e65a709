//! The `beamlink` command.

// These macros panic if stdout or stderr is full or closed: `cli::console` is the way to write.
#![deny(clippy::print_stdout, clippy::print_stderr)]
// The published crate has no unit tests: see build.rs in the repository.
#![cfg_attr(test, cfg(workspace))]

mod cli;
mod encoding;
mod http;
mod lock;
mod memory;
#[cfg(feature = "otel")]
mod otel;

fn main() -> std::process::ExitCode {
    cli::run()
}
