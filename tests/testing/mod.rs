//! `beamlink::testing`, as a user's tests use it, against the mix project in `shop/`.

mod endings;
mod exits;
mod faults;
mod links;
mod messages;
mod phoenix;
mod services;
mod settings;
mod starts;

use beamlink::testing::Mix;

type Outcome = Result<(), beamlink::Error>;

/// Returns the project, or reports that the test is skipped.
fn shop() -> Option<Mix> {
    has_elixir().then(|| project("shop"))
}

/// Returns a project of this directory, with a build for each OTP release.
fn project(name: &str) -> Mix {
    let otp = interop::Otp::host().unwrap().version();
    let build = format!("{}/{name}-{otp}", env!("CARGO_TARGET_TMPDIR"));
    Mix::project(format!("tests/testing/{name}")).env("MIX_BUILD_PATH", build)
}

fn has_elixir() -> bool {
    let report = |missing: &_| interop::skip("beamlink::testing", missing);
    interop::installed("elixir").inspect_err(report).is_ok()
}
