//! Makes hosts for tests: network namespaces on a bridge 172.20.0.0/16, the network of ExESDB's containers.

use std::fs::{self, File};
use std::io::Write as _;
use std::panic::resume_unwind;
use std::path::Path;
use std::process::{Command, Stdio};
use std::sync::atomic::{AtomicU32, Ordering};
use std::thread;

use crate::child::send;
use crate::disk::mount;
use crate::link::Link;
use crate::skip::{Missing, OrBroken as _, broken, installed, root};

/// Returns a command that runs in `namespace`, if there is one.
pub(crate) fn within(namespace: Option<&Namespace>, program: &str) -> Command {
    match namespace {
        Some(namespace) => namespace.command(program),
        None => Command::new(program),
    }
}

/// Runs `work` in a thread of its own inside `namespace`. The sockets that it opens stay there.
pub(crate) fn inside<T: Send>(
    namespace: &str,
    work: impl FnOnce() -> T + Send,
) -> Result<T, Missing> {
    let path = format!("/run/netns/{namespace}");
    let file = File::open(&path).or_broken(&path);
    let entered = || enter(&file).map(|()| work());
    let joined = thread::scope(|scope| scope.spawn(entered).join());
    joined.unwrap_or_else(|panic| resume_unwind(panic))
}

/// Moves this thread into a network namespace.
#[cfg(target_os = "linux")]
fn enter(namespace: &File) -> Result<(), Missing> {
    nix::sched::setns(namespace, nix::sched::CloneFlags::CLONE_NEWNET).or_broken("setns");
    Ok(())
}

#[cfg(not(target_os = "linux"))]
fn enter(_: &File) -> Result<(), Missing> {
    Err(Missing("a network namespace needs Linux".to_owned()))
}

/// Runs `ip`, which must succeed.
#[track_caller]
pub(crate) fn ip(arguments: &[&str]) {
    try_ip(arguments).or_broken(format_args!("ip {}", arguments.join(" ")));
}

/// Runs `ip`, and returns its output or its complaint.
pub(crate) fn try_ip(arguments: &[&str]) -> Result<String, String> {
    let output = Command::new("ip").args(arguments).output();
    let output = output.map_err(|error| error.to_string())?;
    let text = |bytes| String::from_utf8_lossy(bytes).trim().to_owned();
    if output.status.success() {
        Ok(text(&output.stdout))
    } else {
        Err(text(&output.stderr))
    }
}

/// Several commands for `namespace`, a line each: to start `ip` costs more than what it does.
fn ip_all(namespace: &str, lines: &[String]) {
    let what = format!("ip {lines:?}");
    let mut ip = Command::new("ip")
        .args(["-n", namespace, "-batch", "-"])
        .stdin(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .or_broken(&what);
    if let Some(mut stdin) = ip.stdin.take() {
        let written = stdin.write_all(lines.join("\n").as_bytes());
        written.or_broken(&what);
    }
    let output = ip.wait_with_output().or_broken(&what);
    if !output.status.success() {
        broken(what, String::from_utf8_lossy(&output.stderr).trim());
    }
}

/// Namespaces have the id of the process that makes them in their names, so that a later one can remove those that are left.
const PREFIX: &str = "bl";

/// A bridge in a namespace of its own, to which hosts are connected.
#[derive(Debug)]
pub struct Bridge {
    name: String,
    hosts: Vec<String>,
}

impl Bridge {
    /// A bridge with a host for each of `names`, at 172.20.0.2 and up. Each knows the others by their names.
    ///
    /// # Errors
    /// Where namespaces cannot be made: they need root.
    pub fn new(names: &[&str]) -> Result<(Bridge, Vec<Namespace>), Missing> {
        Bridge::with(names, address)
    }

    /// The same, but the hosts know each other by IPv6 addresses (fd00:20::2 and up) alone. They have IPv4 ones, too,
    /// for heartbeats.
    ///
    /// # Errors
    /// As [`Bridge::new`], and if the kernel has no IPv6.
    pub fn ipv6(names: &[&str]) -> Result<(Bridge, Vec<Namespace>), Missing> {
        let made = Bridge::with(names, ipv6_address)?;
        for host in &made.1 {
            host.inside(crate::machine::ipv6)??;
            let address = format!("{}/64", ipv6_address(host.at));
            // Turn duplicate address detection off with `nodad`, because no other host can have
            // this address.
            ip(&[
                "-n", &host.name, "addr", "add", &address, "dev", "eth0", "nodad",
            ]);
        }
        Ok(made)
    }

    fn with(
        names: &[&str],
        known_by: fn(usize) -> String,
    ) -> Result<(Bridge, Vec<Namespace>), Missing> {
        static NEXT: AtomicU32 = AtomicU32::new(0);
        root("a network namespace")?;
        installed("ip")?;
        remove_leftovers();
        let number = NEXT.fetch_add(1, Ordering::Relaxed);
        let name = format!("{PREFIX}{}x{number}", std::process::id());
        // Report a failure as `Missing`, which skips the test. Even root usually may not create
        // network namespaces inside a container.
        try_ip(&["netns", "add", &name])
            .map_err(|error| Missing(format!("no network namespaces: {error}")))?;
        let mut bridge = Bridge {
            name: name.clone(),
            hosts: Vec::new(),
        };
        ip(&["-n", &name, "link", "add", "br0", "type", "bridge"]);
        ip(&["-n", &name, "link", "set", "br0", "up"]);
        let table = hosts_table(names, known_by);
        let mut namespaces = Vec::new();
        for (at, host) in names.iter().enumerate() {
            namespaces.push(bridge.connect(host, at, &table));
        }
        Ok((bridge, namespaces))
    }

    fn connect(&mut self, host: &str, at: usize, hosts: &str) -> Namespace {
        let namespace = format!("{}n{at}", self.name);
        let inner = format!("v{at}");
        ip(&["netns", "add", &namespace]);
        self.hosts.push(namespace.clone());
        let mac = mac(at).map(|byte| format!("{byte:02x}")).join(":");
        let cable = [
            format!("link add {inner} type veth peer name eth0 address {mac} netns {namespace}"),
            format!("link set {inner} master br0 up"),
        ];
        ip_all(&self.name, &cable);
        let address = address(at);
        let own = [
            format!("addr add {}", on_the_bridge(&address)),
            "link set lo up".to_owned(),
            "link set eth0 up".to_owned(),
            // Add a default route, because multicast and broadcasts to 255.255.255.255 cannot be
            // sent without a route.
            "route add default dev eth0".to_owned(),
        ];
        ip_all(&namespace, &own);
        // Keep the kernel from giving the gossip port to a socket that asks for any port. Go on if
        // that fails, because containers often mount this directory read-only.
        let reserve = || fs::write("/proc/sys/net/ipv4/ip_local_reserved_ports", "45892");
        let _ = inside(&namespace, reserve);
        let folder = format!("/etc/netns/{namespace}");
        fs::create_dir_all(&folder)
            .and_then(|()| fs::write(format!("{folder}/hosts"), hosts))
            // Configure no name server, so that the lookup of a name that is not in the hosts file
            // fails at once.
            .and_then(|()| fs::write(format!("{folder}/resolv.conf"), ""))
            .or_broken(&folder);
        Namespace {
            name: namespace,
            bridge: self.name.clone(),
            at,
            host: host.to_owned(),
            address,
        }
    }
}

fn address(at: usize) -> String {
    format!("172.20.0.{}", at + 2)
}

fn ipv6_address(at: usize) -> String {
    format!("fd00:20::{:x}", at + 2)
}

/// Returns an address in the form that `ip` takes.
fn on_the_bridge(address: &str) -> String {
    format!("{address}/16 brd 172.20.255.255 dev eth0")
}

/// The address of an interface, as in Ethernet frames.
pub(crate) type Mac = [u8; 6];

/// Locally administered, with the address on the bridge in it.
fn mac(at: usize) -> Mac {
    let [.., high, low] = (at + 2).to_be_bytes();
    [2, 0, 172, 20, high, low]
}

fn hosts_table(names: &[&str], address: fn(usize) -> String) -> String {
    let mut table = "127.0.0.1 localhost\n".to_owned();
    for (at, name) in names.iter().enumerate() {
        table.push_str(&format!("{} {name}\n", address(at)));
    }
    table
}

impl Drop for Bridge {
    fn drop(&mut self) {
        for namespace in self.hosts.iter().chain([&self.name]) {
            remove(namespace);
        }
    }
}

/// Ends the processes that still run in a namespace, such as the EPMD that a BEAM started, and removes it.
fn remove(namespace: &str) {
    // Ignore all errors here, because a leftover namespace does no harm.
    let pids = try_ip(&["netns", "pids", namespace]).unwrap_or_default();
    for pid in pids.split_whitespace().flat_map(str::parse) {
        let _ = send(pid, "KILL");
    }
    let _ = try_ip(&["netns", "del", namespace]);
    let _ = fs::remove_dir_all(format!("/etc/netns/{namespace}"));
}

/// Removes the namespaces of processes that have ended. A killed test cannot clean up.
fn remove_leftovers() {
    let Ok(namespaces) = fs::read_dir("/run/netns") else {
        return;
    };
    for entry in namespaces.flatten() {
        let name = entry.file_name().to_string_lossy().into_owned();
        let owner = name
            .strip_prefix(PREFIX)
            .and_then(|rest| rest.split_once('x'));
        let owner = owner.and_then(|(pid, _)| pid.parse::<u32>().ok());
        if owner.is_some_and(|pid| !Path::new("/proc").join(pid.to_string()).exists()) {
            remove(&name);
        }
    }
}

/// One host: a network namespace with an interface `eth0`.
#[derive(Debug)]
pub struct Namespace {
    name: String,
    bridge: String,
    at: usize,
    host: String,
    address: String,
}

impl Namespace {
    /// The name of the host, as the others know it.
    pub fn host(&self) -> &str {
        &self.host
    }

    /// Its address on the bridge.
    pub fn address(&self) -> &str {
        &self.address
    }

    /// A command that runs on this host.
    pub fn command(&self, program: &str) -> Command {
        let mut command = Command::new("ip");
        command.args(["netns", "exec", &self.name, program]);
        command
    }

    /// Runs `work` in a thread of its own on this host. The sockets that it opens stay there.
    ///
    /// # Errors
    /// Fails on other systems than Linux.
    pub fn inside<T: Send>(&self, work: impl FnOnce() -> T + Send) -> Result<T, Missing> {
        inside(&self.name, work)
    }

    /// Runs `work` like [`Namespace::inside`], but also with this host's table of names.
    ///
    /// # Errors
    /// Fails on other systems than Linux.
    pub fn inside_with_names<T: Send>(
        &self,
        work: impl FnOnce() -> T + Send,
    ) -> Result<T, Missing> {
        self.inside(|| {
            #[cfg(target_os = "linux")]
            nix::sched::unshare(nix::sched::CloneFlags::CLONE_NEWNS).or_broken("unshare");
            mount(["--make-rslave", "/"]);
            for file in ["hosts", "resolv.conf"] {
                let own = format!("/etc/netns/{}/{file}", self.name);
                mount(["--bind", &own, &format!("/etc/{file}")]);
            }
            work()
        })
    }

    /// Moves it to a second bridge, or back. Frames between the bridges are lost without notice.
    pub fn set_apart(&self, is_apart: bool) {
        // Create the second bridge. Ignore the error, because an earlier call may have created it.
        let _ = try_ip(&[
            "-n",
            &self.bridge,
            "link",
            "add",
            "br1",
            "up",
            "type",
            "bridge",
        ]);
        let move_it = format!("link set v{} master br{}", self.at, u8::from(is_apart));
        ip_all(&self.bridge, &[move_it]);
    }

    /// Inserts a [`Link`] with faults between this host and its bridge. `seed` is that of its random choices. A host can have one at a
    /// time. Existing connections continue.
    ///
    /// # Errors
    /// Where there is no `/dev/net/tun`.
    pub fn impair(&self, seed: u64) -> Result<Link, Missing> {
        Link::new(&self.bridge, self.at, seed)
    }

    /// Returns its hosts file: a line with an address and a name for each host.
    pub fn hosts(&self) -> String {
        let path = self.hosts_path();
        fs::read_to_string(&path).or_broken(&path)
    }

    /// Replaces its hosts file. Programs there read it at their next look-up.
    pub fn set_hosts(&self, table: &str) {
        let path = self.hosts_path();
        // Overwrite the file in place instead of renaming a new one over it, because running
        // programs on this host have this file bind-mounted as /etc/hosts.
        fs::write(&path, table).or_broken(&path);
    }

    /// Sets the name server that programs there ask, and their search list. There is none at first.
    pub fn set_name_server(&self, address: &str, search: &str) {
        let path = format!("/etc/netns/{}/resolv.conf", self.name);
        let text = format!("nameserver {address}\nsearch {search}\n");
        fs::write(&path, text).or_broken(&path);
    }

    fn hosts_path(&self) -> String {
        format!("/etc/netns/{}/hosts", self.name)
    }

    /// Takes the interface down, gives it another address, and takes it up again. The tables of hosts are left as they
    /// are.
    pub fn readdress(&mut self, address: &str) {
        self.link_down();
        let change = [
            "addr flush dev eth0".to_owned(),
            format!("addr add {}", on_the_bridge(address)),
        ];
        ip_all(&self.name, &change);
        self.address = address.to_owned();
        self.link_up();
    }

    pub(crate) fn mac(&self) -> Mac {
        mac(self.at)
    }

    /// Makes this host resolve `host` to `address`, or to its real address if that is `None`.
    pub fn resolve(&self, host: &str, address: Option<&str>) {
        let path = format!("/etc/netns/{}/hosts", self.name);
        let table = fs::read_to_string(&path).or_broken(&path);
        // The resolver uses every line that has the name, so the real line must be commented out
        // while the override applies. `ASIDE` is the prefix for that. `WRONG` is the suffix that
        // marks the added line, so that the next call can remove it.
        const ASIDE: &str = "#was ";
        const WRONG: &str = " #";
        let kept = table.lines().filter(|line| !line.ends_with(WRONG));
        let mut table: Vec<String> = kept
            .map(|line| line.trim_start_matches(ASIDE).to_owned())
            .collect();
        if let Some(address) = address {
            for line in &mut table {
                if line.split(' ').nth(1) == Some(host) {
                    line.insert_str(0, ASIDE);
                }
            }
            table.push(format!("{address} {host}{WRONG}"));
        }
        fs::write(&path, table.join("\n") + "\n").or_broken(&path);
    }

    /// Takes the interface down.
    pub fn link_down(&self) {
        ip(&["-n", &self.name, "link", "set", "eth0", "down"]);
    }

    /// Takes the interface up again.
    pub fn link_up(&self) {
        ip(&["-n", &self.name, "link", "set", "eth0", "up"]);
        ip(&[
            "-n", &self.name, "route", "replace", "default", "dev", "eth0",
        ]);
    }
}
