//! A user who may run `docker`, and has neither root nor Rust, follows the guide.

use std::os::unix::fs::MetadataExt as _;
use std::os::unix::process::CommandExt as _;
use std::path::Path;

use super::{GUIDE, Ran, Stack, command_in};

const UID: u32 = 54_321;

/// Puts local images under the public names, and a checkout into the user's home. The `cargo` in
/// that image hands out a finished program, because `own_cluster` tests the real build.
const PREPARE: &str = r#"scripts/images
docker tag beamlink-otp elixir:1.18-otp-27-slim
docker build --tag rust:1.100-bookworm - <<'END'
FROM beamlink-otp
COPY --from=beamlink /beamlink /built
RUN echo 'echo host: any' >/usr/bin/rustc && chmod +x /usr/bin/rustc
RUN echo "install -D /built target/any/optimized/beamlink" >/bin/cargo && chmod +x /bin/cargo
RUN echo 'echo Compiling' >>/bin/cargo
END
docker rmi beamlink beamlink-binary beamlink-otp ex-esdb-{fixture,node,gater-node}
cp -r --parents Dockerfile .dockerignore scripts interop/ex-esdb elixir_fixture "$home"
cp -r "$DOCKER_CONFIG" "$home/.docker"
cd "$home"
ln -s interop/ex-esdb/.env.cluster .
chown -hR "$uid" ."#;

const STOP: &str = "./scripts/stop-cluster.sh";

struct User {
    stack: Stack,
    /// The group that may use the daemon's socket.
    group: u32,
}

impl User {
    fn new(stack: Stack) -> User {
        let home = stack.exports.path();
        let prepare = format!("home={home:?} uid={UID}; {PREPARE}");
        stack.bash(&prepare).succeeds();
        let socket = stack
            .bash(r#"printf %s "${DOCKER_HOST#unix://}""#)
            .succeeds();
        let group = Path::new(&socket).metadata().unwrap().gid();
        User { stack, group }
    }

    /// Runs commands of the shell in the user's checkout, and with the user's variables.
    fn run_as(&self, uid: u32, commands: &str) -> Ran {
        let home = self.stack.exports.path();
        let mut bash = self.stack.command("bash");
        for name in ["EX_ESDB_EXPORTS", "XDG_STATE_HOME", "DOCKER_CONFIG"] {
            bash.env_remove(name);
        }
        bash.env("HOME", home).current_dir(home);
        bash.envs((uid == 0).then(|| ("SUDO_UID", UID.to_string())));
        bash.uid(uid).gid(self.group).args(["-ec", commands]);
        Ran::of(commands, &mut bash)
    }

    fn run(&self, commands: &str) -> Ran {
        self.run_as(UID, commands)
    }

    fn sudo(&self, commands: &str) -> Ran {
        self.run_as(0, commands)
    }

    fn has_the_event(&self) -> bool {
        self.stack.events(&["streams"]).contains("order-7")
    }
}

#[test]
#[ignore = "long, alone"]
fn the_guide_works_without_root_and_after_sudo() {
    let user = match Stack::current() {
        Ok(stack) => User::new(stack),
        Err(missing) => return missing.skip(),
    };
    let start = command_in(GUIDE, "./scripts/start-cluster-multicast.sh");
    user.run(&start).succeeds();
    user.stack.events(&["append", "order-7", "placed", "1"]);
    user.run(&command_in(GUIDE, "(umask 077")).succeeds();
    user.run("mv store.events remote.events").succeeds();
    let function = format!("beamlink() {{ {}; }}", command_in(GUIDE, "docker run --rm"));
    let with_function = |commands: &str| user.run(&format!("{function}; {commands}"));
    with_function(&command_in(GUIDE, "beamlink events export")).succeeds();
    with_function("beamlink events compare *.events && test -O store.events").succeeds();
    // These exports used to succeed, and then vanished with the container.
    for directory in ["..", "/state", "/dev/shm"] {
        let export = format!("{function}; beamlink events export {directory}/store.events");
        user.sudo(&export).fails(19);
    }

    // The build prints this word if it runs our `cargo`.
    let compiles_after = |edit: &str| {
        let build = format!("{edit}; docker build --progress plain . 2>&1");
        user.run(&build).succeeds().contains("Compiling")
    };
    assert!(!compiles_after(
        "echo | tee -a interop/ex-esdb/{.env.cluster,*.yaml}"
    ));
    assert!(compiles_after("echo >>scripts/static-binary"));
    user.run(&format!("{STOP} --volumes; rm -rf .local .docker/buildx"))
        .succeeds();

    // Root is the first to create the directory of the exports.
    let start = format!("{start} --nodes 1");
    user.sudo(&start).succeeds();
    assert!(!user.has_the_event());
    // The only node is alone in its store, so the import needs the command of its refusal.
    let import = "beamlink events import store.events";
    let named = format!("{import} --node ex_esdb@node0");
    assert!(with_function(import).fails(17).contains(&named));
    with_function(&named).succeeds();
    user.run(STOP).succeeds();
    user.sudo(&format!("{start} && {STOP}")).succeeds();
    user.run(&start).succeeds();
    assert!(user.has_the_event());

    let elsewhere = "export EX_ESDB_EXPORTS=$HOME/opt/more/exports";
    user.sudo(&format!(
        "mkdir opt; {elsewhere}; DOCKER_CONFIG=~/.docker HOME=/ {start}"
    ))
    .succeeds();
    user.run(&format!("{elsewhere}; {STOP}; {start}"))
        .succeeds();

    user.sudo("chown -R 0 .local/state/beamlink/ex-esdb-exports/pending")
        .succeeds();
    let said = user.run(&start).fails(1);
    assert!(said.contains("/ex-esdb-exports/pending."), "{said}");
    let cure = command_in(&said, "sudo").replace("sudo ", "");
    user.sudo(&cure).succeeds();
    user.run(&start).succeeds();
    assert!(user.has_the_event());
    user.run(STOP).succeeds();
}
