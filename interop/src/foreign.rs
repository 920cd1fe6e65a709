//! Starts *foreign* nodes, which are nodes that are not BEAMs: one in C with `ei`, and one in Java
//! with JInterface.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use crate::child::Running;
use crate::skip::{Missing, OrBroken as _, installed};

const C_SOURCE: &str = include_str!("foreign/node.c");
const JAVA_SOURCE: &str = include_str!("foreign/Node.java");
/// Where Debian's erlang-jinterface puts it.
const JINTERFACE: &str = "/usr/share/java/OtpErlang.jar";
/// A machine that is busy with other tests starts a JVM slowly.
const START: Duration = Duration::from_secs(60);

/// A node that is not a BEAM. It ends when it is dropped.
#[derive(Debug)]
pub struct ForeignNode {
    running: Running,
    name: String,
    /// Holds its program; removed with it.
    _folder: Folder,
}

impl ForeignNode {
    /// Compiles and starts `alive@localhost`, a node made of `ei`, and waits until EPMD knows it.
    ///
    /// # Errors
    /// When there is no C compiler, or no erlang-dev.
    pub fn in_c(alive: &str, cookie: &str, epmd: u16) -> Result<ForeignNode, Missing> {
        installed("cc")?;
        let interface = fs::read_dir("/usr/lib/erlang/lib")
            .map_err(|error| Missing(format!("erlang-dev: {error}")))?
            .flatten()
            .map(|entry| entry.path())
            .find(|path| path.join("lib/libei.a").exists())
            .ok_or_else(|| Missing("no erlang-dev".to_owned()))?;
        let folder = Folder::new(alive);
        let (source, program) = (folder.0.join("node.c"), folder.0.join("node"));
        fs::write(&source, C_SOURCE).or_broken(source.display());
        let compiled = Command::new("cc")
            .args(["-Wall", "-Werror", "-o"])
            .args([&program, &source])
            .arg("-I")
            .arg(interface.join("include"))
            .arg(interface.join("lib/libei.a"))
            .arg("-lpthread")
            .status()
            .or_broken("cc");
        assert!(compiled.success(), "the C node compiles");
        Ok(ForeignNode::start(
            Command::new(program),
            folder,
            alive,
            cookie,
            epmd,
        ))
    }

    /// Starts `alive@localhost`, a node made of JInterface, and waits until EPMD knows it.
    ///
    /// # Errors
    /// When there is no JDK, or no erlang-jinterface.
    pub fn in_java(alive: &str, cookie: &str, epmd: u16) -> Result<ForeignNode, Missing> {
        installed("java")?;
        if !Path::new(JINTERFACE).exists() {
            return Err(Missing("no erlang-jinterface".to_owned()));
        }
        let folder = Folder::new(alive);
        let source = folder.0.join("Node.java");
        fs::write(&source, JAVA_SOURCE).or_broken(source.display());
        let mut command = Command::new("java");
        // Tune the JVM for a fast start instead of for throughput, because the node runs for only a
        // few seconds.
        command.args(["-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC"]);
        command.args(["-cp", JINTERFACE]).arg(source);
        Ok(ForeignNode::start(command, folder, alive, cookie, epmd))
    }

    fn start(
        mut command: Command,
        folder: Folder,
        alive: &str,
        cookie: &str,
        epmd: u16,
    ) -> ForeignNode {
        let program = command.get_program().to_string_lossy().into_owned();
        command.args([alive, cookie]);
        let env = [("ERL_EPMD_PORT".to_owned(), epmd.to_string())];
        let running = Running::start(command, &env).or_broken(&program);
        let ready = running
            .stdout
            .wait(0, START, |line| (line == "ready").then_some(()));
        assert!(
            ready.is_some(),
            "{program} is ready: {:?}",
            running.stderr.all()
        );
        ForeignNode {
            running,
            name: format!("{alive}@localhost"),
            _folder: folder,
        }
    }

    /// Its full name.
    pub fn name(&self) -> &str {
        &self.name
    }

    /// Returns what it wrote to stderr.
    pub fn stderr(&self) -> String {
        self.running.stderr.all().join("\n")
    }
}

/// A folder that goes when it is dropped.
#[derive(Debug)]
struct Folder(PathBuf);

impl Folder {
    fn new(name: &str) -> Folder {
        let folder = format!("beamlink-{name}-{}", crate::ports::tcp());
        let folder = std::env::temp_dir().join(folder);
        fs::create_dir_all(&folder).expect("the folder for temporary files can be written");
        Folder(folder)
    }
}

impl Drop for Folder {
    fn drop(&mut self) {
        // Ignore errors, because leftover temporary files do no harm.
        let _ = fs::remove_dir_all(&self.0);
    }
}
