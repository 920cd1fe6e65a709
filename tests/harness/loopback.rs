//! One host on loopback: a private EPMD, BEAMs, and nodes of the library in this process.

use std::time::Duration;

use beamlink::epmd::EpmdMode;
use beamlink::node::NodeBuilder;
use beamlink::{Cookie, Node};
use interop::{BeamNode, BeamOptions, Epmd, Missing, Otp};
use tokio::runtime::Runtime;

/// An EPMD on a free port, and the settings that all nodes registered there share.
pub(crate) struct Loopback {
    pub(crate) tokio: Runtime,
    pub(crate) epmd: Epmd,
    pub(crate) otp: Otp,
    cookie: &'static str,
    limit: Duration,
}

impl Loopback {
    /// Starts the EPMD. `limit` is the timeout of [`Loopback::run`] and [`Loopback::until`].
    pub(crate) fn new(
        otp: &Otp,
        cookie: &'static str,
        limit: Duration,
    ) -> Result<Loopback, Missing> {
        Ok(Loopback {
            epmd: Epmd::start(interop::tcp(), None)?,
            tokio: Runtime::new().unwrap(),
            otp: otp.clone(),
            cookie,
            limit,
        })
    }

    pub(crate) fn cookie(&self) -> Cookie {
        Cookie::new(self.cookie)
    }

    /// Returns the options of a BEAM with this full name.
    pub(crate) fn beam_options(&self, name: &str) -> BeamOptions<'static> {
        BeamOptions::new(&self.otp, name, self.cookie, self.epmd.port())
    }

    /// Starts a BEAM `NAME@localhost` for each name, all at once.
    pub(crate) fn beams(&self, names: &[&str]) -> Vec<BeamNode> {
        let options = |name: &&str| self.beam_options(&format!("{name}@localhost"));
        BeamNode::start_all(names.iter().map(options).collect()).unwrap()
    }

    /// Returns a builder for a node of the library with this full name.
    pub(crate) fn builder(&self, name: &str) -> NodeBuilder {
        Node::builder(name)
            .cookie(self.cookie())
            .epmd(EpmdMode::External)
            .epmd_port(self.epmd.port())
    }

    /// Starts a node of the library.
    pub(crate) fn node(&self, name: &str, hidden: bool) -> Node {
        self.run(self.builder(name).hidden(hidden).start()).unwrap()
    }

    /// Connects `node` to `NAME@localhost`.
    pub(crate) fn connect(&self, node: &Node, name: &str) {
        let peer = format!("{name}@localhost").parse().unwrap();
        self.run(node.connect(&peer)).unwrap();
    }

    /// Returns the output of `future`, which must finish within the limit.
    #[track_caller]
    pub(crate) fn run<T>(&self, future: impl Future<Output = T>) -> T {
        let limited = async { tokio::time::timeout(self.limit, future).await };
        self.tokio.block_on(limited).expect("it ends in time")
    }

    /// Waits until `value` returns `expected`.
    #[track_caller]
    pub(crate) fn until<T: PartialEq + std::fmt::Debug>(
        &self,
        mut value: impl FnMut() -> T,
        expected: T,
    ) {
        let begin = std::time::Instant::now();
        loop {
            let value = value();
            if value == expected {
                return;
            }
            assert!(begin.elapsed() < self.limit, "{value:?}, not {expected:?}");
            std::thread::sleep(Duration::from_millis(5));
        }
    }
}
