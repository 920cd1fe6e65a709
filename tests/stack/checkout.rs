//! What Git makes of the files that Docker runs.

use std::process::Command;

use interop::Missing;

use super::Ran;

/// Checks out the files as Git for Windows does, and prints those that have CRLF.
const WITH_CRLF: &str = r#"git ls-files -z Dockerfile .dockerignore scripts interop src crates |
    git -c core.autocrlf=true checkout-index -z --stdin --prefix "$0/"
cd "$0"; test -s scripts/static-binary; grep -rIl $'\r$' . || true"#;

/// `docker build` used to fail at once, because Bash took the CR for a part of a word.
#[test]
#[ignore = "system"]
fn a_checkout_with_autocrlf_keeps_lf() {
    let checkout = std::path::Path::new(env!("CARGO_MANIFEST_DIR"));
    if !checkout.join(".git").exists() {
        return Missing("this is not a checkout of Git".to_owned()).skip_even_in_ci();
    }
    let directory = tempfile::tempdir().unwrap();
    let mut bash = Command::new("bash");
    bash.args(["-euo", "pipefail", "-c", WITH_CRLF]);
    bash.arg(directory.path()).current_dir(checkout);
    assert_eq!(Ran::of("git", &mut bash).succeeds(), "");
}
