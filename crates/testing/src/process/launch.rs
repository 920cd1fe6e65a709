//! The arguments and variables that make `elixir` a node of a test.

use std::process::Command;

/// The settings of one node.
#[derive(Debug, Clone, Copy)]
pub struct Launch<'a> {
    /// `name@host`.
    pub name: &'a str,
    /// The cookie.
    pub cookie: &'a str,
    /// The port of EPMD.
    pub epmd_port: u16,
    /// Whether it listens only on loopback, and relies on an EPMD that is already running.
    pub is_on_loopback: bool,
    /// Whether idle schedulers spin, as by default. That takes the cores from other tests.
    pub spins: bool,
    /// More flags for `erl`.
    pub erl: &'a str,
}

impl Launch<'_> {
    /// Adds the settings to a command that runs `elixir`.
    pub fn apply(&self, command: &mut Command) {
        let mut erl = self.erl.to_owned();
        if self.is_on_loopback {
            let loopback = match erl.contains("inet6_") {
                true => "{0,0,0,0,0,0,0,1}",
                false => "{127,0,0,1}",
            };
            erl += &format!(" -kernel inet_dist_use_interface {loopback} -start_epmd false");
        }
        if !self.spins {
            erl += " +sbwt none +sbwtdcpu none +sbwtdio none";
        }
        let host = self.name.rsplit('@').next().unwrap_or_default();
        let is_long = host.contains(['.', ':']);
        command
            .args([if is_long { "--name" } else { "--sname" }, self.name])
            .args(["--cookie", self.cookie, "--erl", &erl])
            .env("ERL_EPMD_PORT", self.epmd_port.to_string())
            .env("ERL_CRASH_DUMP_SECONDS", "0");
    }
}
