//! Starts and kills the scopes of `pg` and PubSub on BEAMs.

use std::path::Path;
use std::time::Duration;

use interop::{BeamNode, Otp};

pub(crate) use crate::harness::Loopback;

const COOKIE: &str = "groups";
/// Ten times and more what anything here takes.
pub(crate) const LIMIT: Duration = Duration::from_secs(30);
/// Our name.
pub(crate) const OWN: &str = "zz_maint_rust@localhost";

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
    interop::used(
        match &*beam.value("Code.ensure_loaded?(Phoenix.PubSub.Application)") {
            "true" => "the real phoenix_pubsub",
            _ => "our stand-in for phoenix_pubsub",
        },
    );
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
pub(crate) fn on_ground(test: impl FnOnce(&Loopback)) {
    let host = Otp::chosen().and_then(|otp| Loopback::new(&otp, COOKIE, LIMIT));
    crate::harness::on_ground(host, |host| test(&host));
}
