//! The static program of a release resolves names on a Debian 13 whose NSS modules would crash it.

use std::fs;
use std::path::PathBuf;
use std::process::{Command, Stdio};

use interop::{BeamNode, BeamOptions, Bridge, Epmd, Missing, Namespace, Otp};

use super::ground::{EPMD_PORT, NameServer};

/// `hosts:` lines of `nsswitch.conf` that Linux distributions use.
const MODULES: [&str; 6] = [
    "files dns",
    "files myhostname dns",
    "files dns myhostname",
    "files mdns4_minimal [NOTFOUND=return] dns",
    "files myhostname resolve [!UNAVAIL=return] dns",
    "mymachines files dns",
];

/// Mounts the directory `$2` as `/etc` of the root `$1`, and runs a command there.
const ENTER: &str = r#"root=$1 etc=$2; shift 2; hostname own
    mount --bind "$etc" "$root/etc"; mount -t proc proc "$root/proc"
    exec env -i "$(command -v chroot)" "$root" "$@""#;

struct Debian<'a> {
    host: &'a Namespace,
    root: PathBuf,
    etc: tempfile::TempDir,
}

impl Debian<'_> {
    fn new(host: &Namespace) -> Result<Debian<'_>, Missing> {
        let cache = std::env::var_os("BEAMLINK_OTP_CACHE");
        let root = PathBuf::from(cache.unwrap_or("/var/cache/beamlink-otp".into())).join("nss");
        if !root.exists() {
            return Err(Missing("run scripts/otp-root nss".to_owned()));
        }
        let etc = tempfile::tempdir().unwrap();
        fs::copy(static_binary(), etc.path().join("beamlink")).unwrap();
        Ok(Debian { host, root, etc })
    }

    fn write(&self, file: &str, text: &str) {
        fs::write(self.etc.path().join(file), text).unwrap();
    }

    /// Runs beamlink without any variables, and checks its exit status and a part of its output.
    #[track_caller]
    fn expect(&self, arguments: &str, status: i32, part: &str) {
        let mut command = self.host.command("unshare");
        command.args(["--mount", "--uts", "sh", "-ec", ENTER, "sh"]);
        command.arg(&self.root).arg(self.etc.path());
        let output = command.arg("/etc/beamlink").args(arguments.split(' '));
        let output = output.output().unwrap();
        let said = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
        let modules = fs::read_to_string(self.etc.path().join("nsswitch.conf")).unwrap();
        assert!(
            output.status.code() == Some(status) && said.contains(part),
            "{arguments}, with {modules}: {}: {said}",
            output.status
        );
    }
}

/// Builds the program, unless `TEST_STATIC_BINARY` names one.
fn static_binary() -> PathBuf {
    if let Some(path) = std::env::var_os("TEST_STATIC_BINARY") {
        return path.into();
    }
    let checkout = PathBuf::from(env!("CARGO_MANIFEST_DIR"));
    let mut script = Command::new(checkout.join("scripts/static-binary"));
    let output = script.stderr(Stdio::inherit()).output().unwrap();
    assert!(output.status.success());
    checkout.join(String::from_utf8(output.stdout).unwrap().trim_end())
}

#[test]
#[ignore = "long, alone"]
fn the_static_program_loads_no_nss_module() {
    if let Err(missing) = resolve_names() {
        missing.skip();
    }
}

fn resolve_names() -> Result<(), Missing> {
    let (_bridge, hosts) = Bridge::new(&["own", "db", "other"])?;
    let [own, db, other] = &hosts[..] else {
        unreachable!()
    };
    let debian = Debian::new(own)?;
    own.inside(interop::ipv6)??;
    let server = NameServer::start(db, &["--local=/#/".to_owned()])?;
    server.set(&[
        (db.address().to_owned(), "db.internal"),
        (db.address().to_owned(), "db.shop.internal"),
        // These must lose against the hosts file and against the search list.
        (other.address().to_owned(), "listed.internal"),
        (other.address().to_owned(), "db.shop"),
    ]);
    let _knows_nothing = NameServer::start(other, &["--local=/#/".to_owned()])?;
    let _epmds = [own, db].map(|host| Epmd::start(EPMD_PORT, Some(host)));
    let _app = BeamNode::start(BeamOptions::new(&Otp::host()?, "app@db", "c", EPMD_PORT).on(db))?;

    let servers = format!(
        "nameserver {}\nnameserver {}",
        db.address(),
        other.address()
    );
    let resolv_conf = format!("{servers}\nsearch guests internal\noptions ndots:2\n");
    debian.write("resolv.conf", &resolv_conf);
    debian.write("hosts", &format!("{} listed\n", db.address()));
    for modules in MODULES {
        debian.write("nsswitch.conf", &format!("hosts: {modules}\n"));
        debian.expect("ping app@db --cookie c", 0, "pong");
        for name in ["db", "db.internal.", "db.shop", "listed"] {
            debian.expect(&format!("names {name}"), 0, "name app at port");
        }
        for name in ["localhost", "x.localhost", "127.1", "::1%lo"] {
            debian.expect(&format!("names {name}"), 0, "up and running");
        }
        if modules.contains("myhostname") {
            debian.expect("names own", 0, "up and running");
        } else {
            debian.expect("names own", 10, "cannot resolve own");
        }
        debian.expect("names unknown", 10, "Name or service not known");
        debian.expect("health http://db:9/", 1, "cannot connect to db:9");
    }
    debian.write("nsswitch.conf", "hosts: files myhostname dns\n");
    debian.expect("ping app@db", 2, "HOME is not set");
    debian.expect("doctor --cookie c app@db", 0, "app@db");

    // Nothing listens at the first server. Waiting for it would take longer than the command may.
    let dead_first = format!("nameserver 127.0.0.1\n{resolv_conf}options timeout:30\n");
    debian.write("resolv.conf", &dead_first);
    debian.expect("names db", 0, "name app at port");

    fs::remove_file(debian.etc.path().join("resolv.conf")).unwrap();
    debian.expect("names listed", 0, "name app at port");
    debian.expect("names own", 0, "up and running");
    debian.expect("names db.internal", 10, "/etc/resolv.conf: No such file");
    // Like glibc, it then asks a name server on this host.
    let local = NameServer::start(own, &[])?;
    local.set(&[(db.address().to_owned(), "db.internal")]);
    debian.expect("names db.internal", 0, "name app at port");
    Ok(())
}
