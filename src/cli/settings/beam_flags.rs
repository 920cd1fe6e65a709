//! The flags of the BEAMs on this host: those of running nodes, and those that `erl` would get.
//!
//! `erl` reads them from `ERL_AFLAGS`, the command line, `ERL_FLAGS` and `ERL_ZFLAGS`. The command
//! line is that of an Elixir release, with its `vm.args`, or of RabbitMQ.

use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use beamlink::NodeName;
use beamlink::epmd::DEFAULT_PORT;
use zeroize::Zeroizing;

use super::file;
use super::origin::Origin;
use super::peer::port;
use super::processes::command_lines;
use super::source::{Sources, Surroundings};
use crate::encoding::in_utf8;

/// What the flags say about TLS.
#[derive(Debug)]
pub(super) struct BeamTls {
    /// The file of `-ssl_dist_optfile`.
    pub(super) optfile: Option<PathBuf>,
    /// The arguments of `-ssl_dist_opt`.
    pub(super) arguments: Vec<Zeroizing<String>>,
    /// The place of `-proto_dist`.
    pub(super) origin: Origin,
}

/// A flag with its values.
struct Flag {
    name: String,
    values: Vec<Zeroizing<String>>,
    origin: Origin,
}

/// What was read about the BEAMs. Each part is read once, when it is needed.
#[derive(Default)]
pub(super) struct Beams {
    pub(super) configured: Option<BeamFlags>,
    pub(super) running: Option<Vec<BeamFlags>>,
    /// Whether the port of the node to visit is known, so that its EPMD does not matter.
    pub(super) knows_port: bool,
}

/// The flags of one BEAM.
pub(super) struct BeamFlags {
    flags: Vec<Flag>,
    /// Its working directory, if it runs and that can be seen.
    pub(super) directory: Option<PathBuf>,
    /// Whether it belongs to a user who is neither us nor root. Anybody can choose these flags.
    pub(super) is_foreign: bool,
}

impl BeamFlags {
    /// Returns the flags of all nodes that run on this host. `proc` is `/proc`. Their command lines
    /// have the flags of all places.
    pub(super) fn running(proc: &Path) -> Vec<BeamFlags> {
        let each = command_lines(proc).into_iter().map(|(number, words)| {
            let words: Vec<_> = words.into_iter().map(Zeroizing::new).collect();
            let process = proc.join(number.to_string());
            let origin = Origin::File {
                path: process.join("cmdline").into(),
                named_by: None,
            };
            (flags(&words, &origin), process)
        });
        let is_named = |flag: &Flag| ["name", "sname"].contains(&flag.name.as_str());
        let nodes = each.filter(|(flags, _)| flags.iter().any(is_named));
        let own = rustix::process::geteuid().as_raw();
        let beam = |(flags, process): (_, PathBuf)| BeamFlags {
            flags,
            directory: process.join("cwd").read_link().ok(),
            is_foreign: !process
                .metadata()
                .is_ok_and(|it| [0, own].contains(&it.uid())),
        };
        nodes.map(beam).collect()
    }

    /// Returns the flags that a BEAM would get in our environment.
    pub(super) fn configured(
        sources: &Sources<'_>,
        surroundings: &Surroundings,
        warnings: &mut Vec<String>,
    ) -> BeamFlags {
        BeamFlags {
            flags: configured(sources, surroundings, warnings),
            directory: None,
            is_foreign: false,
        }
    }

    fn named(&self, name: &'static str) -> impl Iterator<Item = &Flag> {
        self.flags.iter().filter(move |flag| flag.name == name)
    }

    fn value(&self, name: &'static str) -> Option<&str> {
        self.named(name)
            .next()?
            .values
            .first()
            .map(|it| it.as_str())
    }

    /// Returns whether these are the flags of `node`. `host` is the short name of this host.
    pub(super) fn is_of(&self, node: &NodeName, host: &str) -> bool {
        let short = node.host().split('.').next();
        let is_here = short.is_some_and(|short| [host, "localhost"].contains(&short));
        let mut names = ["name", "sname"]
            .into_iter()
            .filter_map(|it| self.value(it));
        names.any(|name| {
            name == node.as_str() || is_here && name.split('@').next() == Some(node.name())
        })
    }

    /// Returns the port of its EPMD. `erl` turns `ERL_EPMD_PORT` into this flag.
    pub(super) fn epmd_port(&self) -> u16 {
        self.value("epmd_port")
            .and_then(port)
            .unwrap_or(DEFAULT_PORT)
    }

    pub(super) fn starts_epmd(&self) -> bool {
        self.value("start_epmd") != Some("false")
    }

    /// Returns the port at which it dials all nodes instead of asking EPMD.
    pub(super) fn peer_port(&self) -> Option<(u16, Origin)> {
        let old = self
            .named("erl_epmd_port")
            .map(|flag| (flag, flag.values.first()));
        // The name since OTP 27.
        let new = self.named("kernel").map(|flag| {
            let mut values = flag.values.iter();
            values.find(|value| value.as_str() == "erl_epmd_node_listen_port");
            (flag, values.next())
        });
        new.chain(old)
            .find_map(|(flag, value)| Some((port(value?)?, flag.origin.clone())))
    }

    /// Returns `None` if it does not use TLS.
    pub(super) fn tls(&self, warnings: &mut Vec<String>) -> Option<BeamTls> {
        let protocol = self.named("proto_dist").next()?;
        if let Some(second) = self.named("proto_dist").nth(1) {
            warnings.push(format!(
                "-proto_dist is set by both {} and {}: a BEAM then accepts unencrypted \
                 distribution, so beamlink does not use TLS",
                protocol.origin, second.origin
            ));
            return None;
        }
        let arguments = self
            .named("ssl_dist_opt")
            .flat_map(|it| it.values.iter().cloned());
        let tls = BeamTls {
            optfile: self.value("ssl_dist_optfile").map(PathBuf::from),
            arguments: arguments.collect(),
            origin: protocol.origin.clone(),
        };
        let is_tls = match self.value("proto_dist")? {
            "inet_tcp" | "inet6_tcp" => false,
            "inet_tls" | "inet6_tls" => true,
            // A wrapper, such as EMQX's `ekka` or CouchDB's `couch`.
            _ => tls.optfile.is_some() || !tls.arguments.is_empty(),
        };
        is_tls.then_some(tls)
    }
}

fn configured(
    sources: &Sources<'_>,
    surroundings: &Surroundings,
    warnings: &mut Vec<String>,
) -> Vec<Flag> {
    let variable = |name| {
        let found = sources.variable(name);
        found.map_or_else(Vec::new, |found| {
            flags(&words(found.text(), false), &found.origin)
        })
    };
    let mut command = variable("ELIXIR_ERL_OPTIONS");
    if let Some((path, named_by)) = vm_args(sources, surroundings) {
        match file::read(&path) {
            Ok(content) => {
                let text = in_utf8(content.bytes);
                let text = Zeroizing::new(String::from_utf8_lossy(&text).into_owned());
                let origin = Origin::File {
                    path: path.into(),
                    named_by: Some(named_by.into()),
                };
                command.extend(flags(&words(&text, true), &origin));
            }
            Err(error) => warnings.push(format!("{named_by} is ignored: {error}")),
        }
    }
    for name in [
        "RABBITMQ_CTL_ERL_ARGS",
        "RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS",
    ] {
        if command.iter().all(|flag| flag.name != "proto_dist") {
            command.extend(variable(name));
        }
    }
    let mut flags = variable("ERL_AFLAGS");
    flags.extend(command);
    flags.extend(variable("ERL_FLAGS"));
    flags.extend(variable("ERL_ZFLAGS"));
    flags
}

/// Returns the `vm.args` of the release whose variables are set, and the variable that leads to it.
fn vm_args(sources: &Sources<'_>, surroundings: &Surroundings) -> Option<(PathBuf, Origin)> {
    if let Some(found) = sources.variable("RELEASE_VM_ARGS") {
        return Some((PathBuf::from(found.text()), found.origin));
    }
    let root = sources.variable("RELEASE_ROOT")?;
    let releases = Path::new(root.text()).join("releases");
    let version = match surroundings.var("RELEASE_VSN") {
        Some(version) => version.to_str()?.to_owned(),
        None => {
            // The version of ERTS, and that of the release.
            let versions = file::read(&releases.join("start_erl.data")).ok()?.bytes;
            let versions = str::from_utf8(&versions).ok()?;
            versions.split_whitespace().nth(1)?.to_owned()
        }
    };
    let path = releases.join(version).join("vm.args");
    path.is_file().then_some((path, root.origin))
}

/// Cuts a command line as `erl` does. Within quotes a backslash is itself. Only files have comments.
fn words(text: &str, is_file: bool) -> Vec<Zeroizing<String>> {
    let mut words = Vec::new();
    let mut word: Option<Zeroizing<String>> = None;
    let mut letters = text.chars();
    while let Some(letter) = letters.next() {
        match letter {
            '#' if is_file => {
                words.extend(word.take());
                letters.by_ref().find(|letter| *letter == '\n');
            }
            letter if letter.is_ascii_whitespace() => words.extend(word.take()),
            quote @ ('"' | '\'') => {
                let quoted = letters.by_ref().take_while(|letter| *letter != quote);
                word.get_or_insert_default().extend(quoted);
            }
            '\\' => word.get_or_insert_default().extend(letters.next()),
            letter => word.get_or_insert_default().push(letter),
        }
    }
    words.extend(word);
    words
}

/// Returns the flags among `words`. Those with a `+` are for the emulator.
fn flags(words: &[Zeroizing<String>], origin: &Origin) -> Vec<Flag> {
    let mut flags: Vec<Flag> = Vec::new();
    let mut takes_values = false;
    for word in words {
        match word.strip_prefix('-') {
            // Everything behind it is for the application.
            Some("extra") => break,
            Some("-") => takes_values = false,
            Some(name) => {
                takes_values = true;
                flags.push(Flag {
                    name: name.to_owned(),
                    values: Vec::new(),
                    origin: origin.clone(),
                });
            }
            None if word.starts_with('+') => takes_values = false,
            None => {
                if let Some(flag) = flags.last_mut().filter(|_| takes_values) {
                    flag.values.push(word.clone());
                }
            }
        }
    }
    flags
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each was tried on OTP 25, in `ERL_FLAGS` and in a file for `-args_file`.
    #[test]
    fn words_are_those_of_erl() {
        let cut = |text, is_file| -> Vec<String> {
            let words = words(text, is_file);
            words.iter().map(|word| word.to_string()).collect()
        };
        for (text, expected) in [
            (r#"a\ b c\\d e\"f"#, &["a b", r"c\d", "e\"f"][..]),
            (r#""q\"r" s"#, &[r"q\r s"]),
            ("'a b'c \"d e\"f", &["a bc", "d ef"]),
            ("a \"\" b\r\n${HOME}\t", &["a", "", "b", "${HOME}"]),
        ] {
            assert_eq!(cut(text, false), expected, "{text}");
            assert_eq!(cut(text, true), expected, "{text}");
        }
        assert_eq!(cut("a#b #c\nd", false), ["a#b", "#c", "d"]);
        assert_eq!(cut("a#b #c\nd", true), ["a", "d"]);
    }

    #[test]
    fn the_flags_of_a_running_node_are_found_by_its_name() {
        let proc = tempfile::tempdir().unwrap();
        for (number, command) in [
            (
                "7",
                "beam.smp -- -root /otp -- -sname app -proto_dist inet_tls -ssl_dist_optfile /a",
            ),
            (
                "8",
                "beam.smp -- -name b@10.0.0.1 -proto_dist inet6_tls -ssl_dist_opt client_verify verify_none",
            ),
            (
                "9",
                "beam.smp -- -sname plain -proto_dist inet_tcp -ssl_dist_optfile /a",
            ),
            (
                "10",
                "beam.smp -- -sname emqx -proto_dist ekka -ssl_dist_optfile /e",
            ),
            ("11", "beam.smp -- -sname wrapped -proto_dist ekka"),
        ] {
            let process = proc.path().join(number);
            std::fs::create_dir(&process).unwrap();
            std::fs::write(process.join("cmdline"), command.replace(' ', "\0")).unwrap();
        }
        let running = BeamFlags::running(proc.path());
        let found = |node: &str| {
            let beam = running
                .iter()
                .find(|it| it.is_of(&node.parse().unwrap(), "node7"));
            beam?.tls(&mut Vec::new())
        };
        assert_eq!(found("emqx@node7").unwrap().optfile, Some("/e".into()));
        assert_eq!(found("app@node7").unwrap().optfile, Some("/a".into()));
        assert_eq!(found("b@10.0.0.1").unwrap().arguments.len(), 2);
        for node in ["app@node8", "b@10.0.0.2", "plain@node7", "wrapped@node7"] {
            assert!(found(node).is_none(), "{node}");
        }
    }

    #[test]
    fn flags_have_the_values_up_to_the_next_one() {
        let words = words(
            "x -a b c +K true -- d -e -f g -extra -proto_dist inet_tls",
            false,
        );
        let found = flags(&words, &Origin::Default);
        let shown: Vec<String> = found
            .iter()
            .map(|flag| format!("{} {}", flag.name, flag.values.len()))
            .collect();
        assert_eq!(shown, ["a 2", "e 0", "f 1"]);
    }
}
