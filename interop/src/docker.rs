//! Starts a Docker daemon in namespaces of its own, so that it does not affect other containers and networks of this machine.

use std::fs;
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::process::{Command, Output};
use std::thread;
use std::time::{Duration, Instant};

use crate::child::Running;
use crate::otp::docker_root;
use crate::skip::{Missing, OrBroken as _, broken, installed, root};

const START_LIMIT: Duration = Duration::from_secs(60);
const END_LIMIT: Duration = Duration::from_secs(10);

/// Folders and control groups contain the id of the process that makes them, so that a later one can remove those that are left.
const PREFIX: &str = "bl-docker-";

/// The daemon is process 1 of its namespace, so everything that it has started ends with it. It ends at the latest with the
/// thread that started it. Its bridges and their rules are in a network namespace, its mounts in a mount namespace.
const UNSHARED: [&str; 11] = [
    "--pdeathsig",
    "KILL",
    "unshare",
    "--net",
    "--mount",
    "--pid",
    "--fork",
    "--kill-child",
    "--mount-proc",
    "sh",
    "-ec",
];
const START: &str = r#"ip link set lo up; exec "$@""#;

/// Shell commands that hide the socket of the host's containerd under an empty tmpfs. If the daemon
/// saw that socket, it would store its images in the host's containerd.
const HIDE_CONTAINERD: &str = "mkdir -p /run/containerd; mount -t tmpfs none /run/containerd;";

/// The programs to take from the installation of the newer Docker, each with its directory there.
/// `runc` is left out, so the host's is used, because the newer one needs a newer C library.
const PROGRAMS: [(&str, &str); 5] = [
    ("usr/sbin", "dockerd"),
    ("usr/bin", "docker"),
    ("usr/bin", "containerd"),
    ("usr/bin", "containerd-shim-runc-v2"),
    ("usr/libexec/docker/cli-plugins", "docker-buildx"),
];

/// A running daemon; it ends when it is dropped, and with it all containers.
#[derive(Debug)]
pub struct Docker {
    name: String,
    daemon: Running,
}

impl Docker {
    /// Starts a daemon without images, and waits until it answers.
    ///
    /// # Errors
    /// Without root, or where Docker and docker-compose are not installed.
    pub fn start() -> Result<Docker, Missing> {
        Docker::start_from(None)
    }

    /// Starts a newer daemon that keeps its images in containerd, as Docker 29 does by default.
    /// The `PATH` of its commands has `docker-buildx`, which is not yet a plug-in of the client.
    ///
    /// # Errors
    /// Fails as [`Docker::start`] does, or if `scripts/otp-root docker` has not run.
    pub fn start_with_containerd() -> Result<Docker, Missing> {
        Docker::start_from(Some(&docker_root()?))
    }

    fn start_from(newer: Option<&Path>) -> Result<Docker, Missing> {
        root("a Docker daemon")?;
        installed("dockerd")?;
        installed("docker-compose")?;
        remove_leftovers();
        let name = format!("{PREFIX}{}", std::process::id());
        let folder = folder(&name);
        fs::create_dir_all(&folder).or_broken(&name);
        let place = |inside: &str| folder.join(inside).to_string_lossy().into_owned();
        let mut command = Command::new("setpriv");
        command.args(UNSHARED).env("PATH", search_path(&name));
        if let Some(newer) = newer {
            fs::create_dir(place("bin")).or_broken(&name);
            for (directory, program) in PROGRAMS {
                let link = folder.join("bin").join(program);
                symlink(newer.join(directory).join(program), link).or_broken(program);
            }
            let config = r#"{"features": {"containerd-snapshotter": true}}"#;
            fs::write(place("daemon.json"), config).or_broken(&name);
            command.args([&format!("{HIDE_CONTAINERD} {START}"), "sh", "dockerd"]);
            command.args(["--config-file", &place("daemon.json")]);
        } else {
            // Start the host's Docker without the default bridge, which its older builder does not
            // need. The newer Docker above keeps that bridge, because BuildKit needs it.
            command.args([START, "sh", "dockerd", "--bridge", "none"]);
        }
        command.args(["--data-root", &place("data"), "--exec-root", &place("exec")]);
        command.args(["--pidfile", &place("pid"), "--host", &socket(&name)]);
        // Put the containers' control groups under this daemon's name, so that `remove` can find
        // and delete them.
        command.args(["--cgroup-parent", &format!("/{name}")]);
        command.args(["--exec-opt", "native.cgroupdriver=cgroupfs"]);
        command.args(["--log-level", "warn"]);
        let daemon = Running::start(command, &[]).or_broken("dockerd");
        let docker = Docker { name, daemon };
        docker.ready();
        Ok(docker)
    }

    fn ready(&self) {
        let begin = Instant::now();
        while !self.docker(&["version"]).status.success() {
            if begin.elapsed() > START_LIMIT {
                let said = self.daemon.stderr.all().join("\n");
                broken("dockerd does not answer", said);
            }
            thread::sleep(Duration::from_millis(100));
        }
    }

    /// A command whose `docker` and `docker-compose` speak to this daemon.
    pub fn command(&self, program: impl AsRef<Path>) -> Command {
        let mut command = Command::new(program.as_ref());
        command.env("DOCKER_HOST", socket(&self.name));
        command.env("PATH", search_path(&self.name));
        command
    }

    /// What `docker` with these arguments says and how it ends.
    ///
    /// # Panics
    /// When there is no `docker`.
    #[track_caller]
    pub fn docker(&self, arguments: &[&str]) -> Output {
        match self.command("docker").args(arguments).output() {
            Ok(output) => output,
            Err(error) => panic!("docker: {error}"),
        }
    }
}

impl Drop for Docker {
    fn drop(&mut self) {
        self.daemon.kill();
        // Retry the removal until the directory is gone, because the daemon's child processes exit
        // a moment after the daemon.
        let begin = Instant::now();
        while folder(&self.name).exists() && begin.elapsed() < END_LIMIT {
            remove(&self.name);
            thread::sleep(Duration::from_millis(20));
        }
        remove(&self.name);
    }
}

fn folder(name: &str) -> PathBuf {
    std::env::temp_dir().join(name)
}

/// Returns a `PATH` in which the daemon's own programs come first.
fn search_path(name: &str) -> String {
    let inherited = std::env::var("PATH").unwrap_or_default();
    format!("{}:{inherited}", folder(name).join("bin").display())
}

fn socket(name: &str) -> String {
    format!("unix://{}", folder(name).join("socket").display())
}

/// Removes what a daemon that has ended leaves. It harms nobody if that fails.
fn remove(name: &str) {
    let _ = fs::remove_dir_all(folder(name));
    for controller in fs::read_dir("/sys/fs/cgroup")
        .into_iter()
        .flatten()
        .flatten()
    {
        remove_group(&controller.path().join(name));
    }
    remove_group(&Path::new("/sys/fs/cgroup").join(name));
}

/// A control group can be removed when there is none in it; its files do not count.
fn remove_group(group: &Path) {
    for inside in fs::read_dir(group).into_iter().flatten().flatten() {
        if inside.path().is_dir() {
            remove_group(&inside.path());
        }
    }
    let _ = fs::remove_dir(group);
}

/// Removes what is left of processes that have ended. A killed test cannot clean up.
fn remove_leftovers() {
    for entry in fs::read_dir(std::env::temp_dir())
        .into_iter()
        .flatten()
        .flatten()
    {
        let name = entry.file_name().to_string_lossy().into_owned();
        let owner = name
            .strip_prefix(PREFIX)
            .and_then(|pid| pid.parse::<u32>().ok());
        if owner.is_some_and(|pid| !Path::new("/proc").join(pid.to_string()).exists()) {
            remove(&name);
        }
    }
}
