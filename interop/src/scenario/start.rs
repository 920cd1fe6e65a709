//! Starts the nodes and guests of a scenario.

use std::path::Path;

use super::ground::{Ground, QUIET};
use super::{COOKIE, EPMD_PORT, Guest, Step, Who};
use crate::beam::{BeamNode, BeamOptions};
use crate::beamlink::{Beamlink, BeamlinkOptions};
use crate::skip::Missing;

/// Flags with which a BEAM uses one scheduler and no processor time while it waits, because dozens of them share a few
/// processors.
const SPARING: &str = "+S 1:1 +SDcpu 1:1 +sbwt none +sbwtdcpu none +sbwtdio none";

/// Flags with which a BEAM loads the modules of TLS at boot, as a release does.
///
/// Otherwise it loads them during its first handshake. On a busy machine that takes longer than
/// `net_ticktime` ([`Incident::SlowHandshake`](super::Incident::SlowHandshake)).
const LOAD_TLS: &str = "-eval '[begin application:load(App), \
    {ok, Modules} = application:get_key(App, modules), code:ensure_modules_loaded(Modules) end \
    || App <- [crypto, asn1, public_key, ssl]]'";

impl Ground<'_> {
    pub(super) fn start(&mut self, all: &[Who]) -> Result<(), Missing> {
        // Take the `QUIET` lock only if real nodes start. A guest alone must not wait for the lock,
        // because scenarios depend on the moment at which it starts.
        let has_nodes = all.iter().any(|who| who.guest().is_none());
        let quiet = has_nodes.then(|| QUIET.lock());
        if let Some(Guest::Beam(deeds)) = self.guest
            && all.contains(&Who::Guest)
        {
            let mut stand_in = BeamNode::start(self.stand_in())?;
            stand_in.value(deeds);
            self.stand_in = Some(stand_in);
        }
        if let Some(Guest::Beamlink(binary)) = self.guest {
            for (number, who) in Who::guests().enumerate() {
                if all.contains(&who) {
                    self.guests[number] = Some(Beamlink::start(self.beamlink(binary, number)));
                }
            }
        }
        let number = |who: &Who| match who {
            Who::Node(at) => Some(*at),
            Who::Guest | Who::Another(_) => None,
        };
        let numbers: Vec<usize> = all.iter().filter_map(number).collect();
        let options: Result<Vec<_>, Missing> = numbers.iter().map(|at| self.beam(*at)).collect();
        let started = BeamNode::start_all(options?)?;
        for (at, mut node) in numbers.into_iter().zip(started) {
            node.value("Fixture.Probe.History.start()");
            self.nodes[at] = Some(node);
        }
        drop(quiet);
        Ok(())
    }

    /// Returns whether the nodes have different OTP releases. `pg` is then off: that of OTP 25 crashes again and again, because
    /// later ones send it `{discover, Pid, 1}`.
    pub(super) fn is_mixed(&self) -> bool {
        self.releases.len() > 1
    }

    /// Returns the options of a real node in place of the guest.
    fn stand_in(&self) -> BeamOptions<'_> {
        let scenario = self.scenario;
        let name = scenario.guest(0);
        let options = BeamOptions::new(&self.releases[0], &name, COOKIE, EPMD_PORT)
            .on(&self.hosts[scenario.peers.len()])
            .net_ticktime(scenario.ticktime)
            .erl(SPARING)
            .env("FIXTURE_GOSSIP", "on")
            .env("FIXTURE_BROADCAST_ONLY", "true")
            .env("EX_ESDB_GOSSIP_MULTICAST_ADDR", "172.20.255.255");
        let options = match &self.tls {
            Some(tls) => options.erl(&tls.flags).env("ERL_AFLAGS", LOAD_TLS),
            None => options,
        };
        match scenario.secret {
            Some(secret) => options.env("EX_ESDB_CLUSTER_SECRET", secret),
            None => options,
        }
    }

    /// Returns whether the guest with this number runs.
    pub(super) fn is_here(&self, number: usize) -> bool {
        self.guests[number].is_some() || (number == 0 && self.stand_in.is_some())
    }

    pub(super) fn beamlink(&self, binary: &Path, number: usize) -> BeamlinkOptions<'_> {
        let scenario = self.scenario;
        let binary = if scenario.members {
            let member = binary.with_file_name("examples").join("member");
            let path = member.display();
            assert!(
                member.exists(),
                "no {path}: run cargo build --package interop --example member"
            );
            member
        } else {
            binary.to_owned()
        };
        let options = BeamlinkOptions::new(binary)
            .on(&self.hosts[scenario.peers.len() + number])
            .env("HOME", "/nonexistent")
            .env("RELEASE_COOKIE", COOKIE)
            .env("BEAMLINK_NAME", &scenario.guest(number))
            .env("BEAMLINK_NET_TICKTIME", &scenario.ticktime.to_string())
            .env("EX_ESDB_GOSSIP_MULTICAST_ADDR", "172.20.255.255")
            .args(&["--broadcast-only"]);
        let options = match scenario.secret {
            Some(secret) => options.env("EX_ESDB_CLUSTER_SECRET", secret),
            None => options,
        };
        let options = match &self.tls {
            Some(tls) => options.env("ERL_FLAGS", &tls.flags),
            None => options,
        };
        // Pass `--force-visible` if the scenario starts several guests. The nodes imitate the bug
        // that makes ExESDB erase its store, so beamlink would otherwise keep all guests but one
        // hidden.
        let starts_another = |step: &Step| match step {
            Step::Starts(all) => all.iter().any(|who| matches!(who, Who::Another(_))),
            _ => false,
        };
        let options = match scenario.steps.iter().any(starts_another) {
            true => options.args(&["--force-visible"]),
            false => options,
        };
        if scenario.remembers {
            options.args(&["--state-dir", &self.memory.to_string_lossy()])
        } else {
            options
        }
    }

    fn beam(&self, at: usize) -> Result<BeamOptions<'_>, Missing> {
        let peer = &self.peers[at];
        let name = self.scenario.name_of(peer);
        let otp = &self.releases[at % self.releases.len()];
        let mut options = BeamOptions::new(otp, &name, &peer.cookie, EPMD_PORT)
            .on(&self.hosts[at])
            .net_ticktime(peer.ticktime)
            .erl(SPARING)
            .env("FIXTURE_GOSSIP", "on")
            .env("FIXTURE_PG", if self.is_mixed() { "off" } else { "on" })
            .env("FIXTURE_EXESDB", if peer.stranger { "off" } else { "on" })
            .env("FIXTURE_BROADCAST_ONLY", "true")
            .env("EX_ESDB_GOSSIP_MULTICAST_ADDR", "172.20.255.255");
        if self.scenario.secret.is_some() {
            options = options.env("EX_ESDB_CLUSTER_SECRET", &peer.secret);
        }
        if self.scenario.rabbitmq {
            let data = self.memory.join(format!("rabbitmq{at}"));
            options = options.rabbitmq(&data)?;
        }
        if let Some(tls) = &self.tls {
            options = options.erl(&tls.flags).env("ERL_AFLAGS", LOAD_TLS);
        }
        let flags = peer.erl.iter();
        Ok(flags.fold(options, |options, flag| options.erl(flag)))
    }
}
