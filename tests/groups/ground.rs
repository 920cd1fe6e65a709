//! An EPMD, BEAMs that come and go, and nodes of this library in this process, on loopback.

use std::path::Path;
use std::time::Duration;

use beamlink::epmd::EpmdMode;
use beamlink::{Cookie, Node, NodeName};
use interop::{BeamNode, BeamOptions, Epmd, Missing, Otp};

const COOKIE: &str = "groups";
/// Ten times and more what anything here takes.
pub(crate) const LIMIT: Duration = Duration::from_secs(30);
/// Our name.
pub(crate) const OWN: &str = "zz_maint_rust@localhost";

pub(crate) struct Ground {
    otp: Otp,
    epmd: Epmd,
    pub(crate) tokio: tokio::runtime::Runtime,
}

impl Ground {
    fn new() -> Result<Ground, Missing> {
        Ok(Ground {
            otp: Otp::chosen()?,
            epmd: Epmd::start(interop::tcp(), None)?,
            tokio: tokio::runtime::Runtime::new().unwrap(),
        })
    }

    /// Starts BEAMs of these names, all at once.
    pub(crate) fn beams(&self, names: &[&str]) -> Vec<BeamNode> {
        let options = names.iter().map(|name| {
            let name = format!("{name}@localhost");
            BeamOptions::new(&self.otp, &name, COOKIE, self.epmd.port())
        });
        BeamNode::start_all(options.collect()).unwrap()
    }

    pub(crate) fn node(&self, name: &str, hidden: bool) -> Node {
        let builder = Node::builder(name)
            .cookie(Cookie::new(COOKIE))
            .epmd(EpmdMode::External)
            .epmd_port(self.epmd.port())
            .hidden(hidden);
        self.tokio.block_on(builder.start()).unwrap()
    }

    pub(crate) fn cookie(&self) -> Cookie {
        Cookie::new(COOKIE)
    }

    pub(crate) fn epmd_port(&self) -> u16 {
        self.epmd.port()
    }

    pub(crate) fn connect(&self, node: &Node, name: &str) {
        let peer: NodeName = format!("{name}@localhost").parse().unwrap();
        self.run(node.connect(&peer)).unwrap();
    }

    /// Runs `future` to its end, which must come.
    #[track_caller]
    pub(crate) fn run<T>(&self, future: impl Future<Output = T>) -> T {
        let limited = async { tokio::time::timeout(LIMIT, future).await };
        self.tokio.block_on(limited).expect("it ends in time")
    }

    /// Waits until `value` returns `expected`.
    #[track_caller]
    pub(crate) fn until<T: PartialEq + std::fmt::Debug>(&self, value: impl Fn() -> T, expected: T) {
        let begin = std::time::Instant::now();
        loop {
            let value = value();
            if value == expected {
                return;
            }
            assert!(begin.elapsed() < LIMIT, "{value:?}, not {expected:?}");
            std::thread::sleep(Duration::from_millis(5));
        }
    }
}

/// Kills the process of a scope, and waits until its supervisor has logged that and started the scope again.
pub(crate) fn kill_scope(beam: &mut BeamNode, scope: &str) {
    beam.value(&format!(
        "old = Process.whereis({scope}); :persistent_term.put(:old, old); Process.exit(old, :kill)"
    ));
    let is_new = format!("Process.whereis({scope}) not in [nil, :persistent_term.get(:old)]");
    beam.wait_until(&is_new, "true", LIMIT);
    beam.value("Fixture.Log.clear()");
}

/// Starts a PubSub with so many workers.
pub(crate) fn start_pubsub(beam: &mut BeamNode, size: usize) {
    if let Ok(path) = std::env::var("PHOENIX_PUBSUB_PATH") {
        let lib = Path::new(&path).join("lib/phoenix");
        for file in [
            "pubsub/adapter.ex",
            "pubsub/pg2.ex",
            "pubsub/application.ex",
            "pubsub/supervisor.ex",
            "pubsub.ex",
        ] {
            let file = std::fs::read(lib.join(file)).unwrap();
            let source = base64(&file);
            beam.value(&format!("Fixture.PubSub.load({source:?})"));
        }
    }
    let started = beam.value(&format!("Fixture.PubSub.start(MyApp.PubSub, {size})"));
    assert_eq!(started, ":ok");
}

/// Encodes a source file for a line of the control channel.
fn base64(bytes: &[u8]) -> String {
    const DIGITS: &[u8; 64] = b"ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
    let mut text = String::new();
    for chunk in bytes.chunks(3) {
        let bits = (0..3).fold(0, |bits, at| {
            bits << 8 | usize::from(chunk.get(at).copied().unwrap_or(0))
        });
        for at in 0..4 {
            let digit = DIGITS[bits >> (18 - 6 * at) & 63];
            text.push(if at > chunk.len() { '=' } else { digit.into() });
        }
    }
    text
}

/// Runs the test, or says that it is skipped, and why.
pub(crate) fn on_ground(name: &str, test: impl FnOnce(&Ground)) {
    match Ground::new() {
        Ok(ground) => test(&ground),
        Err(missing) => interop::skip(name, &missing),
    }
}
