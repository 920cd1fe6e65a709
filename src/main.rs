//! The `beamlink` command.

// Forbid `println!`, `eprintln!` and the like, because they panic if stdout or stderr is full or
// closed. Write through `cli::console` instead.
#![deny(clippy::print_stdout, clippy::print_stderr)]

mod cli;
mod http;
mod memory;
#[cfg(feature = "otel")]
mod otel;

use beamlink_wire::{encoding, lock};

fn main() -> std::process::ExitCode {
    memory::refuse_huge_pages();
    memory::save_address_space();
    cli::run()
}
