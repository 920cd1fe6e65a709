//! Compiles the mix project `elixir_fixture`, once for each OTP release and each version of its sources.

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::fs::{self, File};
use std::hash::{DefaultHasher, Hash as _, Hasher as _};
use std::io;
use std::path::{Path, PathBuf};

use beamlink_testing::Mix;

use crate::beam::BeamNode;
use crate::otp::Otp;
use crate::skip::OrBroken as _;

/// What mix.exs looks at: the real libcluster instead of the fixture's own gossip.
const LIBCLUSTER_PATH: &str = "LIBCLUSTER_PATH";
const FIXTURE_HEX: &str = "FIXTURE_HEX";

const REAL: &str = "the real libcluster";
const STAND_IN: &str = "our stand-in for libcluster";

/// A compiled copy of the project. Its paths are those that its OTP sees.
pub(crate) struct Fixture {
    place: PathBuf,
    /// The directories of its modules.
    pub(crate) modules: Vec<PathBuf>,
}

impl Fixture {
    /// Returns the copy for `otp`, or panics if it does not compile.
    pub(crate) fn of(otp: &Otp) -> Fixture {
        make(otp).or_broken(format_args!("the fixture for {}", otp.name()))
    }

    pub(crate) fn mix(&self) -> Mix {
        let mix = Mix::project(self.place.join("project"));
        let env = mix_env(&self.place).into_iter();
        env.fold(mix, |mix, (name, value)| mix.env(name, value))
    }
}

fn mix_env(place: &Path) -> Vec<(&'static str, OsString)> {
    let mut env = vec![
        ("MIX_ENV", "prod".into()),
        ("MIX_BUILD_PATH", place.join("build").into()),
        ("LC_ALL", "C.UTF-8".into()),
    ];
    if std::env::var_os(LIBCLUSTER_PATH).is_some() {
        env.push((LIBCLUSTER_PATH, place.join("libcluster").into()));
    }
    env
}

/// Compiles the fixture for `otp`, as the start of the first node would.
///
/// # Errors
/// Fails if the real libraries were chosen and cannot be fetched, or if it does not compile.
pub fn compile_fixture(otp: &Otp) -> io::Result<()> {
    make(otp).map(drop)
}

/// Asks `node` which implementation of Gossip it runs, and returns a phrase that names it.
pub fn gossip_library(node: &mut BeamNode) -> &'static str {
    match &*node.value("Code.ensure_loaded?(Cluster.Strategy.Gossip)") {
        "true" => REAL,
        _ => STAND_IN,
    }
}

/// Returns the same phrase for the implementation that the environment has chosen.
pub fn chosen_gossip_library() -> &'static str {
    let has_hex = std::env::var_os(FIXTURE_HEX).is_some_and(|it| it == "1");
    match has_hex || std::env::var_os(LIBCLUSTER_PATH).is_some() {
        true => REAL,
        false => STAND_IN,
    }
}

fn make(otp: &Otp) -> io::Result<Fixture> {
    let sources = sources()?;
    let mut hasher = DefaultHasher::new();
    (&sources, otp.version(), std::env::var_os(FIXTURE_HEX)).hash(&mut hasher);
    // Name the build directory after the hash. All checkouts on a machine share the chroot of an
    // OTP release, and they may have different versions of the sources.
    let name = format!("{:016x}", hasher.finish());
    let (outside, inside) = match otp.root() {
        None => {
            let target = concat!(env!("CARGO_MANIFEST_DIR"), "/../target/fixture");
            (PathBuf::from(target), PathBuf::from(target))
        }
        Some(root) => (root.join("beamlink"), PathBuf::from("/beamlink")),
    };
    fs::create_dir_all(&outside)?;
    // Take a file lock, because several test processes may try to compile the fixture at the same
    // time.
    let lock = File::create(outside.join(format!("{name}.lock")))?;
    lock.lock()?;
    let (outside, inside) = (outside.join(&name), inside.join(&name));
    let done = outside.join("done");
    if !done.exists() {
        for (path, text) in &sources {
            let path = outside.join(path);
            fs::create_dir_all(path.parent().unwrap_or(&outside))?;
            fs::write(path, text)?;
        }
        mix(otp, &inside)?;
        File::create(done)?;
    }
    let libraries = fs::read_dir(outside.join("build/lib"))?;
    let names = libraries.filter_map(|entry| Some(entry.ok()?.file_name()));
    let modules = names.map(|name| inside.join("build/lib").join(name).join("ebin"));
    Ok(Fixture {
        modules: modules.collect(),
        place: inside,
    })
}

/// The files to compile by their place: those of the fixture in `project`, those of libcluster in `libcluster`.
fn sources() -> io::Result<BTreeMap<PathBuf, Vec<u8>>> {
    let fixture = Path::new(concat!(env!("CARGO_MANIFEST_DIR"), "/../elixir_fixture"));
    let mut found = BTreeMap::new();
    read(fixture, Path::new("project"), &mut found)?;
    if let Some(libcluster) = std::env::var_os(LIBCLUSTER_PATH) {
        let lib = Path::new(&libcluster).join("lib");
        read(&lib, Path::new("libcluster/lib"), &mut found).map_err(|error| {
            let lib = lib.display();
            io::Error::other(format!("{LIBCLUSTER_PATH}: cannot read {lib}: {error}"))
        })?;
    }
    Ok(found)
}

fn read(from: &Path, to: &Path, found: &mut BTreeMap<PathBuf, Vec<u8>>) -> io::Result<()> {
    for entry in fs::read_dir(from)? {
        let entry = entry?;
        let place = to.join(entry.file_name());
        if entry.file_type()?.is_dir() {
            if !["_build", "deps", "test"]
                .iter()
                .any(|built| entry.file_name() == *built)
            {
                read(&entry.path(), &place, found)?;
            }
        } else {
            found.insert(place, fs::read(entry.path())?);
        }
    }
    Ok(())
}

/// Compiles what lies in `place`, a path as the OTP sees it.
fn mix(otp: &Otp, place: &Path) -> io::Result<()> {
    let run = |task: &str, failure: &str| {
        let mut command = otp.command(None, "sh");
        command.args(["-c", &format!("cd \"$0/project\" && mix {task}")]);
        let output = command.arg(place).envs(mix_env(place)).output()?;
        let said = [output.stderr, output.stdout].concat();
        let said = String::from_utf8_lossy(&said);
        match output.status.success() {
            true => Ok(()),
            false => Err(io::Error::other(format!("{failure}:\n{}", said.trim()))),
        }
    };
    let [has_path, has_hex] =
        [LIBCLUSTER_PATH, FIXTURE_HEX].map(|it| std::env::var_os(it).is_some());
    if has_hex {
        let failure = "the real libcluster cannot be fetched from Hex. Install Hex (mix local.hex, \
            mix local.rebar) and check the network, or set LIBCLUSTER_PATH to its sources. \
            Mix said";
        run("deps.get", failure)?;
    }
    // Treat warnings as errors only if the real libcluster is not used, so that its warnings do not
    // fail the build.
    let task = match has_path || has_hex {
        true => "compile",
        false => "compile --warnings-as-errors",
    };
    run(task, "the fixture does not compile")
}
