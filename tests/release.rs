//! Makes a release, installs each of its files where there is neither Rust nor Erlang, and joins a cluster from there.

// The packages and their network namespaces are for Linux.
#![cfg(target_os = "linux")]

use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{Duration, Instant};

use interop::{BeamNode, BeamOptions, Docker, Epmd, Missing, Otp};
use nix::sched::{CloneFlags, setns};
use serde_json::Value;

const CHECKOUT: &str = env!("CARGO_MANIFEST_DIR");
const VERSION: &str = env!("CARGO_PKG_VERSION");
/// From the release folder to every `Node.list()`. It takes about a second.
const LIMIT: Duration = Duration::from_secs(60);
/// The nodes gossip on loopback in the network namespace of the test's own Docker.
const JOIN: &str =
    "join --cookie clique --multicast-if 127.0.0.1 --multicast-addr 233.252.1.32 --name";

struct Release {
    docker: Docker,
    folder: tempfile::TempDir,
}

impl Release {
    /// Runs a script in the folder that contains `dist`, and returns its output.
    #[track_caller]
    fn bash(&self, script: &str) -> String {
        let mut bash = self.docker.command("bash");
        bash.args(["-eo", "pipefail", "-c", script]);
        succeeds(bash.env("CHECKOUT", CHECKOUT).current_dir(&self.folder))
    }

    /// Moves this thread, and the programs that it starts later, into the network of the Docker daemon.
    fn enter_network(&self) {
        let socket = self.bash(r#"printf %s "${DOCKER_HOST#unix://}""#);
        let daemon = tokio::runtime::Runtime::new().unwrap().block_on(async {
            let stream = tokio::net::UnixStream::connect(socket).await.unwrap();
            stream.peer_cred().unwrap().pid().unwrap()
        });
        let network = File::open(format!("/proc/{daemon}/ns/net")).unwrap();
        setns(network, CloneFlags::CLONE_NEWNET).unwrap();
    }

    /// Runs `install`, which must end with a command for beamlink in the container `name`, and waits until it has joined.
    fn joins(&self, otp: &Otp, name: &str, install: &str) {
        // A new cluster each time, because a second guest would wait for its turn.
        let nodes = ["a", "b"].map(|node| {
            BeamOptions::new(otp, &format!("{node}_{name}@localhost"), "clique", 4369)
                .env("FIXTURE_GOSSIP", "on")
                .env("FIXTURE_MULTICAST_IF", "127.0.0.1")
                .env("EX_ESDB_GOSSIP_MULTICAST_ADDR", "233.252.1.32")
        });
        let mut nodes = BeamNode::start_all(nodes.into()).unwrap();
        let guest = format!("zz_maint_{name}@localhost");
        let run = format!("docker run --detach --network host --name {name}");
        let begin = Instant::now();
        self.bash(&format!("RUN='{run}'; {install} {JOIN} {guest}"));
        for node in &mut nodes {
            while node.value(&format!(":{guest:?} in Node.list()")) != "true" {
                let log = || self.bash(&format!("docker logs {name} 2>&1"));
                assert!(begin.elapsed() < LIMIT, "{name}: {}", log());
                std::thread::sleep(Duration::from_millis(50));
            }
        }
        assert!(begin.elapsed() < LIMIT, "{name}");
        println!("{name}: in every Node.list() after {:?}", begin.elapsed());
        self.bash(&format!("docker stop {name}"));
    }
}

#[track_caller]
fn succeeds(command: &mut Command) -> String {
    let output = command.output().unwrap();
    let said = String::from_utf8_lossy(&output.stdout).into_owned();
    let complained = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{command:?}: {said}{complained}");
    said
}

fn bare_debian() -> Result<PathBuf, Missing> {
    let cache = std::env::var_os("BEAMLINK_OTP_CACHE");
    let root = PathBuf::from(cache.unwrap_or("/var/cache/beamlink-otp".into())).join("bare");
    let missing = Missing("no bare Debian: run scripts/otp-root bare".to_owned());
    root.exists().then_some(root).ok_or(missing)
}

/// Returns the arguments of `docker run` that run `script` in a bare Debian, in the release folder.
fn in_debian(script: &str) -> String {
    format!(r#"--volume "$PWD/dist:/dist:ro" --workdir /dist bare sh -exc '{script}' sh"#)
}

#[test]
#[ignore = "long, alone"]
fn each_file_of_a_release_is_installed_and_joins_a_cluster() {
    if let Err(missing) = install_each_file() {
        missing.skip();
    }
}

fn install_each_file() -> Result<(), Missing> {
    let (otp, debian) = (Otp::host()?, bare_debian()?);
    let release = Release {
        docker: Docker::start()?,
        folder: tempfile::tempdir().unwrap(),
    };
    release.bash(r#""$CHECKOUT/scripts/release" dist; cd dist; sha256sum --check SHA256SUMS"#);
    release.bash(r#"umask 077; TZ=Asia/Tokyo "$CHECKOUT/scripts/release" 'once more'; diff -r dist 'once more'"#);
    the_components_are_listed(&release);
    release.bash(&format!("tar -C {debian:?} -c . | docker import - bare"));

    release.enter_network();
    let _epmd = Epmd::start(4369, None)?;
    let package = in_debian(r#"dpkg -i ./*.deb; exec beamlink "$@""#);
    release.joins(&otp, "package", &format!("$RUN {package}"));
    // The names in [package.metadata.binstall].
    let name = format!(
        "beamlink-{}-unknown-linux-gnu-v{VERSION}",
        std::env::consts::ARCH
    );
    let archive = in_debian(&format!(
        r#"tar -C /opt -xf {name}.tar.gz; exec /opt/{name}/beamlink "$@""#
    ));
    release.joins(&otp, "archive", &format!("$RUN {archive}"));
    let image = format!("docker load --input dist/beamlink-image-*; $RUN beamlink:{VERSION}");
    release.joins(&otp, "image", &image);

    the_package_is_complete_and_can_be_upgraded_and_removed(&release);
    the_image_has_the_settings_of_the_stack(&release);
    mix_fetches_the_archive(&release, &name);
    Ok(())
}

fn the_components_are_listed(release: &Release) {
    let list: Value = serde_json::from_str(&release.bash("cat dist/*.cdx.json")).unwrap();
    let components = list["components"].as_array().unwrap();
    let find = |name: &str| components.iter().find(|found| found["name"] == name);
    assert!(find("glibc").is_some() && find("proptest").is_none());
    let licences =
        release.bash("tar -xOf dist/*-linux-*.tar.gz --wildcards '*/THIRD-PARTY-LICENSES'");
    for name in ["tokio", "ring", "tikv-jemalloc-sys"] {
        let checksum = find(name).unwrap()["hashes"][0]["content"].as_str();
        assert_eq!(checksum.map(str::len), Some(64), "{name}");
        assert!(licences.contains(&format!("==== {name} ")), "{name}");
    }
}

fn the_package_is_complete_and_can_be_upgraded_and_removed(release: &Release) {
    let script = in_debian(
        r#"test -z "$(command -v erl || command -v cargo)"
        dpkg -i ./*.deb
        test -z "$(dpkg --verify beamlink)"
        grep "^ExecStart=/usr/bin/beamlink join" /usr/lib/systemd/system/beamlink.service
        grep "^ExecStart=/usr/bin/beamlink epmd" /usr/lib/systemd/system/beamlink-epmd.service
        zgrep cookie /usr/share/man/man1/beamlink-doctor.1.gz
        bash -c ". /usr/share/bash-completion/completions/beamlink; complete -p beamlink"
        dpkg-deb --raw-extract ./*.deb /tmp/next
        sed -i "s/^Version: .*/&+next/" /tmp/next/DEBIAN/control
        dpkg-deb -Znone --build /tmp/next /tmp/next.deb
        echo clique >/etc/beamlink/cookie
        dpkg -i /tmp/next.deb
        dpkg-query --show beamlink | grep +next
        beamlink --version
        grep clique /etc/beamlink/cookie
        rm /etc/beamlink/cookie
        dpkg --purge beamlink
        test -z "$(find /etc /usr -name "*beamlink*")""#,
    );
    release.bash(&format!("docker run --network none {script}"));
}

fn the_image_has_the_settings_of_the_stack(release: &Release) {
    let last_stage = r#"sed -n '/^COPY/d; /^FROM scratch/,$p' "$CHECKOUT/Dockerfile""#;
    release.bash(&format!("{last_stage} | docker build --tag stack -"));
    let filter = r#".[0].Config | [.User, .Healthcheck, .ExposedPorts, .Entrypoint, .Cmd, (.Env[] | select(startswith("PATH=") | not))]"#;
    let settings = |image: &str| release.bash(&format!("docker inspect {image} | jq '{filter}'"));
    assert_eq!(settings(&format!("beamlink:{VERSION}")), settings("stack"));
}

fn mix_fetches_the_archive(release: &Release, name: &str) {
    let project = format!(
        r#"defmodule App do
          use Mix.Project
          def project, do: [app: :app, version: "1.0.0", config_path: "config.exs", deps: [{{:beamlink, path: "{CHECKOUT}/elixir"}}]]
        end"#
    );
    let checksum = &release.bash(&format!("grep {name}.tar.gz dist/SHA256SUMS"))[..64];
    let config = format!(
        r#"import Config
        config :beamlink, version: "{VERSION}", from: "dist", checksums: %{{"{}-unknown-linux-gnu" => "{checksum}"}}"#,
        std::env::consts::ARCH
    );
    fs::write(release.folder.path().join("mix.exs"), project).unwrap();
    fs::write(release.folder.path().join("config.exs"), config).unwrap();
    let said = release.bash("mix beamlink --version");
    assert!(said.ends_with(&format!("beamlink {VERSION}\n")), "{said}");
}

#[test]
fn the_mix_project_has_the_version_of_the_crate() {
    let project = fs::read_to_string(Path::new(CHECKOUT).join("elixir/mix.exs")).unwrap();
    assert!(project.contains(&format!("version: \"{VERSION}\"")));
}
