//! Follows a user from `mix new` to a release. `elixir/test` has the quick tests of services.

mod values;

use std::path::Path;
use std::process::Command;

use interop::{Epmd, Missing, Otp};

const CHECKOUT: &str = env!("CARGO_MANIFEST_DIR");

/// Both dependencies come from the last commit of the checkout, by a git URL.
#[test]
#[ignore = "long"]
fn a_new_project_goes_from_the_generator_to_a_cluster_of_releases() {
    let epmd: Result<Epmd, Missing> = Otp::host().and_then(|_| Epmd::start(interop::tcp(), None));
    let epmd = match epmd {
        Ok(epmd) => epmd,
        Err(missing) => return missing.skip(),
    };
    let directory = tempfile::tempdir().unwrap();
    let mut script = Command::new(Path::new(CHECKOUT).join("tests/service/new_project.bash"));
    script
        .current_dir(&directory)
        .env("CHECKOUT", CHECKOUT)
        .env("ERL_EPMD_PORT", epmd.port().to_string())
        .env("UNUSED_PORT", interop::tcp().to_string());
    assert!(script.status().unwrap().success());
}
