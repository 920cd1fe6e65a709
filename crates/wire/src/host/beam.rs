//! A BEAM that runs on a host.

use std::collections::BTreeSet;
use std::fmt;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use zeroize::Zeroizing;

use super::flags::Flags;
use super::processes::{command_lines, words};
use super::secret_file::{self, Access};
use crate::via::{FarBeam, Via};
use crate::{Cookie, proc_net};

/// The limit on the file descriptors that are searched for a process's sockets. If a process has
/// this many, its descriptors are not used. `far_end.sh` has the same limit.
const MOST_DESCRIPTORS: usize = 1000;

/// A running BEAM.
#[derive(Clone)]
pub struct Beam {
    /// Its directory in `/proc`.
    pub process: PathBuf,
    /// The flags on its command line, which has those of all other places, too.
    pub flags: Flags<()>,
    /// Whether its user is not one that we trust. Anybody can choose the flags.
    pub is_foreign: bool,
    /// The id of the user who runs the process, if it is known.
    pub(super) owner: Option<u32>,
    /// The user who runs the process, if we may not use its cookie: a name, or `#` and the id. It
    /// is `None` if we are that user or root.
    pub(super) other_user: Option<String>,
    /// Whether it is a remote shell, or a relay of ours.
    pub(super) is_shell: bool,
}

/// The ports on which a BEAM may listen.
pub struct Ports {
    /// Their numbers.
    pub numbers: BTreeSet<u16>,
    /// Whether the ports were found among the BEAM's own file descriptors. Otherwise they are the
    /// ports of all processes of its user.
    pub(super) are_certain: bool,
}

impl Beam {
    /// Returns the BEAMs of all users that have our network. `proc` is `/proc`.
    pub fn running(proc: &Path) -> Vec<Beam> {
        let own = rustix::process::geteuid().as_raw();
        let beam = |(pid, words): (u32, Vec<String>)| {
            // Skip processes without `-bindir`. They are not BEAMs, because `erl` gives this flag
            // to each BEAM.
            words.iter().find(|word| *word == "-bindir")?;
            let process = proc.join(pid.to_string());
            let owner = process.metadata().ok()?.uid();
            let user = || user_name(owner).unwrap_or_else(|| format!("#{owner}"));
            Some(Beam {
                is_foreign: ![0, own].contains(&owner),
                owner: Some(owner),
                other_user: (![0, owner].contains(&own)).then(user),
                ..Beam::new(process, words)
            })
        };
        command_lines(proc).into_iter().filter_map(beam).collect()
    }

    pub(super) fn at_far_end(via: &Via) -> Vec<Beam> {
        let beam = |far: &FarBeam| {
            let name = Some(far.user.clone()).filter(|name| is_user_name(name));
            let user = name.or(far.owner.map(|owner| format!("#{owner}")));
            Beam {
                is_foreign: !far.is_readable,
                owner: far.owner,
                other_user: (!far.is_readable).then(|| user.unwrap_or_else(|| "USER".to_owned())),
                ..Beam::new(format!("/proc/{}", far.pid).into(), words(&far.command))
            }
        };
        let beams = via.far_end().beams.iter().map(beam);
        // Skip processes without `-bindir`, such as one that is exiting and has lost its command
        // line.
        beams
            .filter(|it| it.flags.value("bindir").is_some())
            .collect()
    }

    pub(super) fn new(process: PathBuf, words: Vec<String>) -> Beam {
        let words: Vec<_> = words.into_iter().map(Zeroizing::new).collect();
        Beam {
            process,
            flags: Flags::parse(&words, &()),
            is_foreign: false,
            owner: None,
            other_user: None,
            is_shell: words
                .iter()
                .any(|word| ["-remsh", "--remsh", "-beamlink_relay"].contains(&word.as_str())),
        }
    }

    pub(super) fn pid(&self) -> impl fmt::Display {
        self.process.file_name().unwrap_or_default().display()
    }

    /// Returns the cookie with which this BEAM was started. As in OTP's `auth`, that is the value
    /// of `-setcookie`, which a release passes, or else the content of `.erlang.cookie`.
    pub(super) fn cookie(&self, via: Option<&Via>) -> Option<Cookie> {
        if let Some(text) = self.flags.cookie() {
            return match text.is_ascii() || self.reads_utf8(via) {
                true => secret_file::latin1(text).map(Cookie::new),
                false => Some(Cookie::new(text)),
            };
        }
        let read = |path: PathBuf| {
            let path = path_of(&self.process, &path, via);
            match via {
                Some(via) => Some(Cookie::new(secret_file::without_line_ends(
                    &via.read(&path).ok()?,
                ))),
                // Refuse a file that belongs to another user than the BEAM, unless the BEAM is
                // root's. Anybody can choose `-home`, and could otherwise make root read another
                // user's cookie.
                None if ![Some(0), Some(path.metadata().ok()?.uid())].contains(&self.owner) => None,
                None => Some(secret_file::cookie(&path, Access::OwnerOnly).ok()?.0),
            }
        };
        let [at_home, _] = secret_file::default_paths(self.flags.home().map(Path::new), None);
        at_home.and_then(read).or_else(|| {
            let [config] = self.variables(["XDG_CONFIG_HOME"], via);
            let home = self.flags.value("home").map(Path::new);
            let [_, at_config] = secret_file::default_paths(home, config.as_ref().map(Path::new));
            read(at_config?)
        })
    }

    /// Returns whether this BEAM decodes its arguments as UTF-8. That depends on its locale, unless
    /// a flag decides it.
    fn reads_utf8(&self, via: Option<&Via>) -> bool {
        let [all, kind, language, path] =
            self.variables(["LC_ALL", "LC_CTYPE", "LANG", "PATH"], via);
        let locale = all.or(kind).or(language).unwrap_or_default().to_lowercase();
        // Assume UTF-8 if the environment could not be read. A missing `PATH` shows that, because
        // `erl` always sets it.
        let by_locale = path.is_none() || locale.contains("utf-8") || locale.contains("utf8");
        self.flags.chooses_utf8().unwrap_or(by_locale)
    }

    /// Returns the values of these variables in the BEAM's environment, with `None` for one that is
    /// unset or empty.
    fn variables<const N: usize>(
        &self,
        names: [&str; N],
        via: Option<&Via>,
    ) -> [Option<String>; N] {
        let all = self.read("environ", via);
        names.map(|name| {
            let mut entries = all.split(|byte| *byte == 0);
            let value = entries.find_map(|it| it.strip_prefix(name.as_bytes())?.strip_prefix(b"="));
            Some(String::from_utf8_lossy(value?).into_owned()).filter(|it| !it.is_empty())
        })
    }

    /// Returns the TCP ports on which it may listen, or `None` if the system does not say.
    pub fn ports(&self, via: Option<&Via>) -> Option<Ports> {
        let (mut sockets, descriptors): (Vec<_>, Vec<String>) = match via {
            Some(via) => {
                let listed = via.sockets(&self.process).ok()?;
                let listed = String::from_utf8_lossy(&listed);
                let targets = listed.lines().filter_map(|line| line.split_once(" -> "));
                let sockets = listed.lines().filter_map(proc_net::line);
                (
                    sockets.collect(),
                    targets.map(|it| it.1.to_owned()).collect(),
                )
            }
            None => {
                let links = self.process.join("fd").read_dir().into_iter().flatten();
                let links = links.flatten().take(MOST_DESCRIPTORS);
                let targets = links.filter_map(|link| link.path().read_link().ok());
                let targets = targets.map(|it| it.display().to_string());
                (proc_net::sockets("tcp"), targets.collect())
            }
        };
        sockets.retain(|socket| socket.state == proc_net::LISTEN);
        sockets.first()?;
        let are_certain = ![0, MOST_DESCRIPTORS].contains(&descriptors.len());
        sockets.retain(|socket| match are_certain {
            true => descriptors.contains(&format!("socket:[{}]", socket.inode)),
            false => self.owner.is_none_or(|owner| owner == socket.uid),
        });
        if !are_certain && self.has_exited(via) {
            sockets.clear();
        }
        let numbers = sockets.iter().map(|socket| socket.local.port()).collect();
        Some(Ports {
            numbers,
            are_certain,
        })
    }

    /// Returns whether the process is gone or exiting. It checks the command line, because an
    /// exiting process loses that before its file descriptors.
    fn has_exited(&self, via: Option<&Via>) -> bool {
        self.read("cmdline", via).is_empty()
    }

    /// Reads the file `name` in the process's directory in `/proc`. Returns no bytes if it cannot
    /// be read.
    fn read(&self, name: &str, via: Option<&Via>) -> Zeroizing<Vec<u8>> {
        let path = self.process.join(name);
        let content = match via {
            Some(via) => via.read(&path),
            None => std::fs::read(path).map(Zeroizing::new),
        };
        content.unwrap_or_default()
    }
}

/// Two BEAMs of a host are equal if they are the same process.
impl PartialEq for Beam {
    fn eq(&self, other: &Beam) -> bool {
        self.process == other.process
    }
}

impl Eq for Beam {}

/// Leaves out the flags, which may contain a cookie.
impl fmt::Debug for Beam {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Beam").field(&self.process).finish()
    }
}

fn user_name(uid: u32) -> Option<String> {
    let users = std::fs::read_to_string("/etc/passwd").ok()?;
    let uid = uid.to_string();
    let line = users
        .lines()
        .find(|it| it.split(':').nth(2) == Some(&uid))?;
    Some(line.split(':').next()?.to_owned()).filter(|name| is_user_name(name))
}

/// Returns whether `name` is a user name that is safe to print in a shell command. `UNKNOWN` is not
/// one: `stat` prints it for a user without a name.
fn is_user_name(name: &str) -> bool {
    let is_plain = |letter: char| letter.is_ascii_alphanumeric() || "._-@".contains(letter);
    !["", "UNKNOWN"].contains(&name) && name.chars().all(is_plain)
}

/// Returns where we find the file that a process calls `path`. `process` is its directory in
/// `/proc`. It has its own working directory, and in a container its own root directory.
pub fn path_of(process: &Path, path: &Path, via: Option<&Via>) -> PathBuf {
    let inside = match path.strip_prefix("/") {
        Ok(relative) => process.join("root").join(relative),
        Err(_) => process.join("cwd").join(path),
    };
    let identity = |path: &Path| path.metadata().ok().map(|it| (it.dev(), it.ino()));
    match via.is_some() || identity(&inside).is_some_and(|it| Some(it) != identity(path)) {
        true => inside,
        false => path.to_owned(),
    }
}
