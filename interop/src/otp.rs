//! Finds the installed OTP releases: that of this host, and those that `scripts/otp-root` has installed in folders of their own.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::LazyLock;

use crate::child::with_env;
use crate::net::{Namespace, within};
use crate::skip::{self, Missing, installed};

/// Enters a root: how the namespace resolves names, and what the BEAM reads of the kernel, seen from inside; all in a
/// mount namespace of its own, which ends with it. A fresh root may lack the files to mount over.
const ENTER: &str = r#"for file in hosts resolv.conf; do
    [ -e "/etc/$file" ] || continue
    [ -e "$0/etc/$file" ] || : >"$0/etc/$file"
    mount --bind "/etc/$file" "$0/etc/$file" || exit
done
mount --bind /proc "$0/proc" && mount --rbind /dev "$0/dev" &&
    exec chroot "$0" "$@""#;

/// Where `scripts/install-test-tools` puts what it does not install on this host.
fn cache() -> PathBuf {
    let cache = std::env::var_os("BEAMLINK_OTP_CACHE");
    cache.map_or_else(|| PathBuf::from("/var/cache/beamlink-otp"), PathBuf::from)
}

/// Returns the full path of `path` in the cache of test tools. Reports the tool `what` as missing
/// if the cache lacks the file `proof`, which shows that the tool is installed.
fn cached(what: &str, path: &str, proof: &str) -> Result<PathBuf, Missing> {
    let missing = || Missing(format!("no {what}: run scripts/install-test-tools --all"));
    let is_installed = cache().join(proof).exists();
    is_installed.then(|| cache().join(path)).ok_or_else(missing)
}

/// The folder with RabbitMQ, which runs on this host's own OTP.
pub(crate) fn rabbitmq() -> Result<PathBuf, Missing> {
    cached("RabbitMQ", "rabbitmq", "rabbitmq/usr/lib/rabbitmq")
}

/// Returns the directory with the programs of Kubernetes, etcd and CoreDNS.
///
/// # Errors
/// Fails if they are not installed.
pub fn kubernetes() -> Result<PathBuf, Missing> {
    cached(
        "Kubernetes",
        "kubernetes/bin",
        "kubernetes/bin/kube-apiserver",
    )
}

/// Returns the program of Docker's Compose 2.
///
/// # Errors
/// Fails if it is not installed.
pub fn compose2() -> Result<PathBuf, Missing> {
    let program = "compose2/bin/docker-compose";
    cached("Compose 2", program, program)
}

/// Returns the root directory of a Debian with gcc and make.
///
/// # Errors
/// Fails if it is not installed.
pub fn gcc_root() -> Result<PathBuf, Missing> {
    cached("Debian root with gcc", "gcc", "gcc/usr/bin/make")
}

/// Returns the root directory of a Docker that has the containerd image store.
pub(crate) fn docker_root() -> Result<PathBuf, Missing> {
    cached("Docker with containerd", "docker", "docker/usr/bin/docker")
}

/// The OTP version of the `erl` in `PATH`. We run `erl` to get it instead of reading the files near
/// the program, because `erl` may be a version manager's shim outside the installation.
static HOST_VERSION: LazyLock<String> = LazyLock::new(|| {
    let print = r#"Release = erlang:system_info(otp_release),
        File = filename:join([code:root_dir(), "releases", Release, "OTP_VERSION"]),
        io:put_chars(case file:read_file(File) of {ok, Full} -> Full; _ -> Release end), halt()."#;
    let mut erl = with_env(Command::new("erl"), &[]);
    erl.args(["-boot", "no_dot_erlang", "-noshell", "-eval", print]);
    let printed = erl.output().map(|output| output.stdout).unwrap_or_default();
    String::from_utf8_lossy(&printed).trim().to_owned()
});

/// An installed OTP with Elixir.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Otp {
    /// `None`: this host's own.
    root: Option<PathBuf>,
    name: String,
}

impl Otp {
    /// This host's own OTP (25 on Debian bookworm).
    ///
    /// # Errors
    /// When there is no Elixir.
    pub fn host() -> Result<Otp, Missing> {
        installed("elixir")?;
        Ok(Otp {
            root: None,
            name: "host".to_owned(),
        })
    }

    /// The OTP of another Debian release: `trixie` (27) or `sid` (29), as `scripts/otp-root` made it.
    ///
    /// # Errors
    /// When it was not made, or this process is not root.
    pub fn of(suite: &str) -> Result<Otp, Missing> {
        let root = cache().join(suite);
        if root.join("usr/bin/elixir").exists() {
            skip::root(&format!("the OTP of {suite}"))?;
            Ok(Otp {
                root: Some(root),
                name: suite.to_owned(),
            })
        } else {
            Err(Missing(format!(
                "no OTP of {suite}: run scripts/otp-root {suite}"
            )))
        }
    }

    /// Returns the OTP of this name: `host`, `otp25` to `otp29`, or a suite for [`Otp::of`].
    ///
    /// # Errors
    /// Fails if it is not installed.
    pub fn named(name: &str) -> Result<Otp, Missing> {
        match name {
            "host" => Otp::host(),
            // OTP 25 has no chroot, so use the host's OTP if it is that release.
            // `scripts/install-test-tools` requires Debian bookworm, which has OTP 25.
            "otp25" => match Otp::host()? {
                host if host.version().starts_with("25") => Ok(host),
                _ => Err(Missing("no OTP 25: this host has another one".to_owned())),
            },
            "otp27" => Otp::of("trixie"),
            "otp29" => Otp::of("sid"),
            suite => Otp::of(suite),
        }
    }

    /// Returns the releases for a test that repeats on each: those that `TEST_OTP` names, with
    /// commas between them, or else this host's own.
    pub fn each() -> Vec<Result<Otp, Missing>> {
        Otp::names().split(',').map(Otp::named).collect()
    }

    fn names() -> String {
        std::env::var("TEST_OTP").unwrap_or_else(|_| "host".to_owned())
    }

    /// Returns the first and the last of [`Otp::each`], for a test that takes minutes on each. It
    /// reports the others as skipped.
    pub fn first_and_last() -> Vec<Result<Otp, Missing>> {
        let mut all = Otp::each();
        let others = all.drain(1..(all.len() - 1).max(1));
        for (otp, name) in others.zip(Otp::names().split(',').skip(1)) {
            match otp {
                Ok(_) => Missing(format!(
                    "it is too long for each release: set TEST_OTP={name}"
                ))
                .skip_even_in_ci(),
                Err(missing) => missing.skip(),
            }
        }
        all
    }

    /// Returns the release for a test that runs on one: the first of [`Otp::each`].
    ///
    /// # Errors
    /// Fails if it is not installed.
    pub fn chosen() -> Result<Otp, Missing> {
        Otp::each().swap_remove(0)
    }

    /// Returns all installed releases, for benchmarks, and names the others on stderr.
    pub fn all() -> Vec<Otp> {
        let report = |missing: &Missing| eprintln!("SKIPPED an OTP release: {missing}");
        let all = ["host", "trixie", "sid"].map(Otp::named).into_iter();
        all.flat_map(|otp| otp.inspect_err(report)).collect()
    }

    /// Its version, as `25.2.3`; empty where the installation does not say it.
    pub fn version(&self) -> String {
        let Some(root) = &self.root else {
            return HOST_VERSION.clone();
        };
        let releases = std::fs::read_dir(root.join("usr/lib/erlang/releases"));
        let files = releases.into_iter().flatten().flatten();
        let versions = files
            .filter_map(|entry| std::fs::read_to_string(entry.path().join("OTP_VERSION")).ok());
        versions.max().unwrap_or_default().trim().to_owned()
    }

    /// `host`, `trixie` or `sid`.
    pub fn name(&self) -> &str {
        &self.name
    }

    pub(crate) fn root(&self) -> Option<&Path> {
        self.root.as_deref()
    }

    /// A command of this OTP, on the host `namespace` if there is one.
    pub fn command(&self, namespace: Option<&Namespace>, program: &str) -> Command {
        let Some(root) = &self.root else {
            return within(namespace, program);
        };
        let mut command = match namespace {
            Some(namespace) => namespace.command("sh"),
            None => {
                let mut command = Command::new("unshare");
                command.args(["--mount", "sh"]);
                command
            }
        };
        command.args(["-c", ENTER]).arg(root).arg(program);
        // Set `HOME` to /root, because the test's own home directory may not exist inside the
        // chroot.
        command.env("HOME", "/root");
        command
    }
}
