//! Tells an absent tool from a broken one: the first skips a test, the second fails it.

use std::collections::BTreeSet;
use std::fmt;
use std::io::Write as _;
use std::sync::Mutex;

/// A tool or privilege that a test needs and this machine does not have.
///
/// A tool that is installed and does not work is never `Missing`: the harness panics.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Missing(pub String);

impl fmt::Display for Missing {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

/// Checks that `program` is in a directory of `PATH`.
///
/// # Errors
/// Fails if it is not.
pub fn installed(program: &str) -> Result<(), Missing> {
    let path = std::env::var_os("PATH").unwrap_or_default();
    let found = std::env::split_paths(&path).any(|directory| directory.join(program).is_file());
    found
        .then_some(())
        .ok_or_else(|| Missing(format!("{program} is not installed")))
}

/// Checks that this process runs as root, which `purpose` needs.
pub(crate) fn root(purpose: &str) -> Result<(), Missing> {
    let is_root = nix::unistd::Uid::effective().is_root();
    is_root
        .then_some(())
        .ok_or_else(|| Missing(format!("{purpose} needs root")))
}

/// Fails the test because a part of the harness, or a tool that is installed, does not work.
#[track_caller]
pub(crate) fn broken(what: impl fmt::Display, error: impl fmt::Display) -> ! {
    panic!("BROKEN {what}: {error}");
}

/// Unwraps the result of a step that needs nothing that could be missing.
pub(crate) trait OrBroken<T> {
    /// Returns the value, or fails the test and names the step `what`.
    fn or_broken(self, what: impl fmt::Display) -> T;
}

impl<T, E: fmt::Display> OrBroken<T> for Result<T, E> {
    #[track_caller]
    fn or_broken(self, what: impl fmt::Display) -> T {
        match self {
            Ok(value) => value,
            Err(error) => broken(what, error),
        }
    }
}

impl Missing {
    /// Reports that the running test is skipped because of this: see [`skip`].
    pub fn skip(&self) {
        skip("a test", self);
    }

    /// Does the same as [`skip_even_in_ci`].
    pub fn skip_even_in_ci(&self) {
        skip_even_in_ci("a test", self);
    }
}

/// Reports that the running test is skipped because of `missing`. Outside a test's own thread, it
/// reports `name`. `scripts/test` repeats these lines at its end.
///
/// # Panics
/// If `CI` is set, because every test must run there.
pub fn skip(name: &str, missing: &Missing) {
    skip_even_in_ci(name, missing);
    assert!(
        std::env::var_os("CI").is_none(),
        "nothing may be skipped in CI: {name}: {missing}"
    );
}

/// Does the same for a test that needs what no script of ours installs, such as the real ExESDB.
pub fn skip_even_in_ci(name: &str, missing: &Missing) {
    let test = running_test().unwrap_or_else(|| name.to_owned());
    let line = format!("SKIPPED {test}: {missing}\n");
    // Write to stderr directly, because the test runner captures the output of `eprintln!`. Use a
    // single write, so that the output of parallel tests cannot split the line.
    let _ = std::io::stderr().write_all(line.as_bytes());
}

/// Returns whether OTP `release` has a `feature` that came with OTP `since`. If not, it reports the
/// running test as skipped in part. That is no failure in CI, which also runs a current release.
pub fn has_feature(release: u32, since: u32, feature: &str) -> bool {
    if release < since {
        let missing = format!("OTP {release} has no {feature}, which came with OTP {since}");
        skip_even_in_ci("a test", &Missing(missing));
    }
    release >= since
}

/// Reports whether a test ran against a real library or our stand-in, for the summary of
/// `scripts/test`.
pub fn used(library: &str) {
    static REPORTED: Mutex<BTreeSet<String>> = Mutex::new(BTreeSet::new());
    if REPORTED
        .lock()
        .is_ok_and(|mut all| all.insert(library.to_owned()))
    {
        let _ = std::io::stderr().write_all(format!("USED {library}\n").as_bytes());
    }
}

/// Returns the name of the running test. The test runner names each thread after its test.
pub(crate) fn running_test() -> Option<String> {
    let thread = std::thread::current();
    // Recognize a test's name by a `:` or `_` in it. Other threads have names such as `main` and
    // `beamlink-ticks`.
    let test = thread.name().filter(|name| name.contains([':', '_']));
    test.map(str::to_owned)
}
