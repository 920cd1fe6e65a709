//! The guide's two commands join a cluster that runs under plain Compose, without our scripts.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::thread::sleep;
use std::time::{Duration, Instant};

use super::{LARGEST_IMAGE, Stack};

/// As ExESDB's own guide has it.
const ENV_FILE: &str = r#"export RELEASE_COOKIE="reg_greenhouse_clique"
export EX_ESDB_CLUSTER_SECRET='dev_cluster_secret_2025'
export EX_ESDB_GOSSIP_MULTICAST_ADDR="255.255.255.255"
"#;

const COMPOSE_FILE: &str = r#"
x-node: &node {image: shop, init: true, stdin_open: true, networks: [ex-esdb-net]}
x-settings: &settings {RELEASE_COOKIE: , EX_ESDB_CLUSTER_SECRET: , EX_ESDB_GOSSIP_MULTICAST_ADDR: }
services:
  node0: {<<: *node, hostname: node0, environment: {<<: *settings, RELEASE_NODE: shop@node0}}
  node1: {<<: *node, hostname: node1, environment: {<<: *settings, RELEASE_NODE: shop@node1}}
  node2: {<<: *node, hostname: node2, environment: {<<: *settings, RELEASE_NODE: shop@node2}}
networks:
  ex-esdb-net: {name: ex-esdb-net}
"#;

/// Makes an image like `rust:1.100-bookworm` of the Debian root in `$root`, and of this host's Rust
/// with its crates.
const RUST_IMAGE: &str = r#"cargo fetch --locked
tar -c --transform 's,^\(bin\|lib\),rust/&,S' -C "$root" . \
    -C "$(rustc --print sysroot)" bin lib -C "${CARGO_HOME:-$HOME/.cargo}" registry |
    docker import --change 'ENV PATH=/rust/bin:/usr/bin CARGO_HOME=/ CARGO_NET_OFFLINE=true' \
        - local-rust"#;

/// Returns the first command in the guide that begins with `start`, without a comment.
fn of_guide(start: &str) -> String {
    let guide = super::GUIDE.replace("\\\n", "");
    let line = guide.lines().find(|line| line.starts_with(start)).unwrap();
    line.split(" #").next().unwrap().to_owned()
}

/// Returns the first text in backticks that begins with `start`.
fn quoted<'a>(text: &'a str, start: &str) -> Option<&'a str> {
    text.split('`').find(|part| part.starts_with(start))
}

fn eventually<T>(what: &str, mut check: impl FnMut() -> Option<T>) -> T {
    let end = Instant::now() + Duration::from_secs(120);
    loop {
        match check() {
            Some(found) => return found,
            None => assert!(Instant::now() < end, "{what}"),
        }
        sleep(Duration::from_secs(1));
    }
}

/// Runs `join` in the background, and waits until each node lists a guest with this host.
fn is_listed_after(stack: &Stack, project: &Path, join: &str, host: &str) {
    let background = format!("cd {project:?}; ({join}) >log 2>&1 &");
    stack.bash(&background).succeeds();
    for at in 0..3 {
        let (container, node) = (format!("shop_node{at}_1"), format!("shop@node{at}"));
        let guest = format!("zz_maint_beamlink@{host}");
        let is_listed = || stack.listed(&container, &node).contains(&guest);
        eventually(join, || is_listed().then_some(()));
    }
    stack.docker(&["stop", "guest"]).succeeds();
    let is_removed = || stack.docker(&["container", "inspect", "guest"]).status != Some(0);
    eventually("the container is removed", || is_removed().then_some(()));
}

#[test]
#[ignore = "long, alone"]
fn two_commands_join_a_cluster_under_plain_compose() {
    let found = interop::gcc_root().and_then(|root| Ok((root, Stack::new()?)));
    let (root, stack) = match found {
        Ok(found) => found,
        Err(missing) => return missing.skip(),
    };
    if std::env::var_os("BEAMLINK_BINARY").is_some() {
        let reason = "the Dockerfile does not build the program with BEAMLINK_BINARY";
        interop::Missing(reason.to_owned()).skip_even_in_ci();
        stack.script("images", &[]).succeeds();
    } else {
        stack
            .bash(&format!("root={root:?}; {RUST_IMAGE}"))
            .succeeds();
        let build = of_guide("docker build") + " --build-arg RUST_IMAGE=local-rust";
        stack.bash(&build).succeeds();
        let size: u64 = stack.inspect("beamlink", "{{.Size}}").parse().unwrap();
        assert!(size < LARGEST_IMAGE, "{size} bytes");
        // Only the image of the nodes is still needed, so the program is not built again.
        let images = r#"docker tag beamlink built
            docker cp "$(docker create built):/beamlink" "$DOCKER_CONFIG"
            BEAMLINK_BINARY=$DOCKER_CONFIG/beamlink scripts/images
            docker tag built beamlink"#;
        stack.bash(images).succeeds();
    }
    let project = stack.exports.path().join("shop");
    fs::create_dir(&project).unwrap();
    fs::write(project.join("docker-compose.yml"), COMPOSE_FILE).unwrap();
    let env_file = project.join(".env.cluster");
    fs::write(&env_file, ENV_FILE).unwrap();
    fs::set_permissions(&env_file, fs::Permissions::from_mode(0o600)).unwrap();
    let in_project = |commands: &str| stack.bash(&format!("cd {project:?}; {commands}"));
    let up = "docker tag ex-esdb-fixture shop; . ./.env.cluster; docker-compose up --detach";
    in_project(up).succeeds();

    is_listed_after(&stack, &project, &of_guide("docker run"), "guest");

    // A container in the network of the host sees what the host sees.
    let on_host = "docker run --rm -i --network host";
    let join = "--name guest beamlink join --name zz_maint_beamlink@host";
    let join = format!("{join} --env-file /dev/stdin <.env.cluster");
    in_project(&format!("({on_host} {join}) >log 2>&1 &")).succeeds();
    let log = || fs::read_to_string(project.join("log")).unwrap();
    let is_warning = |line: &&str| line.contains("do not resolve here");
    let warning = || log().lines().find(is_warning).map(str::to_owned);
    let warning = eventually("join warns", warning);
    stack.docker(&["rm", "--force", "guest"]).succeeds();
    assert!(!log().contains("nodeup"), "{}", log());
    let container = quoted(&warning, "docker run").unwrap();
    let hosts = quoted(&warning, "printf").unwrap();

    let doctor =
        format!("{on_host} beamlink doctor --listen 6 --env-file /dev/stdin <.env.cluster");
    let report = in_project(&doctor).fails(1);
    assert!(report.contains(container), "{report}");
    assert!(report.contains(hosts), "{report}");

    is_listed_after(&stack, &project, container, "guest");
    in_project(&hosts.replace("sudo tee -a /etc/hosts", "tee hosts")).succeeds();
    let with_hosts = format!("{on_host} -v \"$PWD/hosts:/etc/hosts\" {join}");
    is_listed_after(&stack, &project, &with_hosts, "host");
}
