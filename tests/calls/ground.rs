//! A BEAM with the fixture, and a beamlink node in this process, connected over loopback.

use std::time::{Duration, Instant};

use beamlink::cluster::MembershipConfig;
use beamlink::{Node, NodeName};
use interop::{BeamNode, BeamOptions, Missing, Otp};

use crate::harness::{Loopback, extends};

pub(crate) const COOKIE: &str = "calls";
/// Ten times and more what anything here takes.
pub(crate) const LIMIT: Duration = Duration::from_secs(20);
/// Our name.
pub(crate) const OWN: &str = "zz_maint_rust@localhost";
/// Its.
pub(crate) const PEER: &str = "app@localhost";

pub(crate) struct Pair {
    pub(crate) beam: BeamNode,
    /// `None` once it goes: it is stopped inside tokio.
    node: Option<Node>,
    pub(crate) host: Loopback,
    membership: MembershipConfig,
}
extends!(Pair, host: Loopback);

impl Pair {
    pub(crate) fn new(otp: &Otp) -> Result<Pair, Missing> {
        Pair::ticking(otp, 60)
    }

    /// With this `net_ticktime`, in seconds.
    pub(crate) fn ticking(otp: &Otp, net_ticktime: u32) -> Result<Pair, Missing> {
        Pair::with(otp, net_ticktime, MembershipConfig::default())
    }

    /// With a node whose pause for ExESDB is longer than any test waits.
    pub(crate) fn with_long_guard(otp: &Otp) -> Result<Pair, Missing> {
        let membership = MembershipConfig {
            guard: 10 * LIMIT,
            ..MembershipConfig::default()
        };
        Pair::with(otp, 60, membership)
    }

    fn with(otp: &Otp, net_ticktime: u32, membership: MembershipConfig) -> Result<Pair, Missing> {
        let host = Loopback::new(otp, COOKIE, LIMIT)?;
        let beam = BeamNode::start(host.beam_options(PEER).net_ticktime(net_ticktime))?;
        let node = Some(start(&host, net_ticktime, &membership));
        let mut ground = Pair {
            beam,
            node,
            host,
            membership,
        };
        ground.connect();
        Ok(ground)
    }

    pub(crate) fn stop_node(&mut self) {
        if let Some(node) = self.node.take() {
            self.tokio.block_on(node.stop());
        }
    }

    /// Ends our node and starts it again at once. Returns how long it took until it was connected.
    pub(crate) fn restart(&mut self) -> Duration {
        self.stop_node();
        let begin = Instant::now();
        self.node = Some(start(&self.host, 60, &self.membership));
        self.connect();
        begin.elapsed()
    }

    /// Another BEAM on the same host.
    pub(crate) fn another(&self, name: &str, cookie: &str) -> BeamNode {
        let options = BeamOptions::new(&self.otp, name, cookie, self.epmd.port());
        BeamNode::start(options).unwrap()
    }

    /// Connects the two as soon as an earlier connection is gone. Our node dials.
    pub(crate) fn connect(&mut self) {
        let gone = async {
            while !self.node().nodes().is_empty() {
                tokio::time::sleep(Duration::from_millis(1)).await;
            }
        };
        self.run(gone);
        self.run(self.node().connect(&peer())).unwrap();
        self.beam
            .wait_until("Node.list()", &format!("[:{OWN}]"), LIMIT);
    }

    pub(crate) fn node(&self) -> &Node {
        self.node
            .as_ref()
            .expect("it is there until the ground goes")
    }

    /// Asks the BEAM for the value of an Elixir expression, in which `rust` is our node.
    #[track_caller]
    pub(crate) fn ask(&mut self, expression: &str) -> String {
        self.beam.value(&format!("{PRELUDE} {expression}"))
    }

    /// Empties the log after a call to `:crasher`. Its supervisor may report the crash after the
    /// caller has seen it, but does so before the restart.
    pub(crate) fn clear_reports_of_crasher(&mut self) {
        let is_back = "is_pid(Process.whereis(:crasher))";
        self.beam.wait_until(is_back, "true", LIMIT);
        self.expect("Fixture.Log.clear()", ":ok");
    }

    /// The value must be this.
    #[track_caller]
    pub(crate) fn expect(&mut self, expression: &str, expected: &str) {
        assert_eq!(self.ask(expression), expected, "{expression}");
    }

    /// The value must match this pattern.
    #[track_caller]
    pub(crate) fn expect_match(&mut self, expression: &str, pattern: &str) {
        let matched = format!(
            "value = ({expression}); if match?({pattern}, value), do: :as_expected, else: value"
        );
        assert_eq!(self.ask(&matched), ":as_expected", "{expression}");
    }
}

fn start(host: &Loopback, net_ticktime: u32, membership: &MembershipConfig) -> Node {
    let net_ticktime = Duration::from_secs(net_ticktime.into());
    let node = host.builder(OWN).net_ticktime(net_ticktime);
    let node = node.membership(membership.clone());
    host.tokio.block_on(node.start()).unwrap()
}

impl Drop for Pair {
    fn drop(&mut self) {
        if let Some(node) = self.node.take() {
            self.tokio.block_on(node.stop());
        }
    }
}

/// What the questions need.
const PRELUDE: &str = "rust = :\"zz_maint_rust@localhost\"; \
    caught = fn call -> try do call.() catch kind, reason -> {kind, reason} end end; \
    down = fn ref -> receive do {:DOWN, ^ref, _, _, reason} -> reason after 10000 -> :hang end end; \
    next = fn -> receive do message -> message after 10000 -> :hang end end; \
    until = fn value -> Enum.find_value(1..1000, fn _ -> Process.sleep(10); value.() end) end; \
    _ = {rust, caught, down, next, until};";

pub(crate) fn peer() -> NodeName {
    PEER.parse().unwrap()
}

/// Runs `test` with each release of [`Otp::each`].
pub(crate) fn with_each(mut test: impl FnMut(&mut Pair)) {
    on_each(Pair::new, &mut test);
}

/// Runs `test` with the OTP of this host only: for what takes long, and does not depend on the release.
pub(crate) fn with_one(mut test: impl FnMut(&mut Pair)) {
    on(&[Otp::host()], Pair::new, &mut test);
}

/// As [`with_each`], with a tick every second.
pub(crate) fn ticking_with_each(mut test: impl FnMut(&mut Pair)) {
    on_each(|otp| Pair::ticking(otp, 4), &mut test);
}

fn on_each(ground: impl Fn(&Otp) -> Result<Pair, Missing>, test: &mut dyn FnMut(&mut Pair)) {
    on(&Otp::each(), ground, test);
}

fn on(
    releases: &[Result<Otp, Missing>],
    ground: impl Fn(&Otp) -> Result<Pair, Missing>,
    test: &mut dyn FnMut(&mut Pair),
) {
    for otp in releases {
        match otp.clone().and_then(|otp| ground(&otp)) {
            Ok(mut ground) => {
                test(&mut ground);
                assert_eq!(
                    ground.beam.log(),
                    "[]",
                    "the BEAM has nothing to complain of"
                );
            }
            Err(missing) => missing.skip(),
        }
    }
}
