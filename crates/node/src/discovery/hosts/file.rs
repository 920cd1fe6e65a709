//! The file `.hosts.erlang`.

use std::env;
use std::fs::File;
use std::io::{self, Read as _};
use std::path::{Path, PathBuf};

use super::MOST_HOSTS;
use crate::term::{ParseError, Term};

pub(super) const NAME: &str = ".hosts.erlang";

/// The longest file that is read: the most hosts with the longest names.
const LONGEST: u64 = 1024 * 260;

/// Why there is no list of hosts.
#[derive(Debug, thiserror::Error)]
pub(super) enum FileError {
    #[error("no {NAME} in {}", shown(.0))]
    Missing(Vec<PathBuf>),
    #[error("{}: {error}", path.display())]
    Unreadable { path: PathBuf, error: io::Error },
    #[error("{}, line {line}: {error}", path.display())]
    Line {
        path: PathBuf,
        line: usize,
        error: LineError,
    },
}

/// What is wrong with a line.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub(super) enum LineError {
    #[error(transparent)]
    Term(#[from] ParseError),
    #[error("{0:?} is not a host: write a quoted atom followed by a period, as in 'build1'.")]
    Host(Term),
}

fn shown(folders: &[PathBuf]) -> String {
    let folders: Vec<String> = folders
        .iter()
        .map(|folder| folder.display().to_string())
        .collect();
    folders.join(", ")
}

/// Reads the first file that exists.
pub(super) fn hosts() -> Result<Vec<String>, FileError> {
    let folders: Vec<PathBuf> = [
        Some(PathBuf::from(".")),
        env::var_os("HOME").map(PathBuf::from),
        otp_root(),
    ]
    .into_iter()
    .flatten()
    .collect();
    read_first(folders)
}

fn read_first(folders: Vec<PathBuf>) -> Result<Vec<String>, FileError> {
    for folder in &folders {
        let path = folder.join(NAME);
        match read(&path) {
            Ok(text) => {
                return parse(&text).map_err(|(line, error)| FileError::Line { path, line, error });
            }
            Err(error) if error.kind() == io::ErrorKind::NotFound => {}
            Err(error) => return Err(FileError::Unreadable { path, error }),
        }
    }
    Err(FileError::Missing(folders))
}

fn read(path: &Path) -> io::Result<String> {
    let mut text = String::new();
    File::open(path)?.take(LONGEST).read_to_string(&mut text)?;
    Ok(text)
}

/// Returns the hosts in the file, or the first line that is wrong, counted from 1. The file has one host on each line.
fn parse(text: &str) -> Result<Vec<String>, (usize, LineError)> {
    let mut hosts = Vec::new();
    // Skip the byte-order mark that editors on Windows put at the start of a file.
    let text = text.strip_prefix('\u{feff}').unwrap_or(text);
    for (at, line) in text.lines().enumerate() {
        let line = line.trim();
        if line.is_empty() || line.starts_with('%') {
            continue;
        }
        let term = Term::parse_erlang(line).map_err(|error| (at + 1, error.into()))?;
        match term.as_atom() {
            Some(host) => hosts.push(host.to_owned()),
            None => return Err((at + 1, LineError::Host(term))),
        }
        if hosts.len() == MOST_HOSTS {
            break;
        }
    }
    Ok(hosts)
}

/// Returns what `code:root_dir/0` would: a BEAM tells its children, and otherwise `erl` is a link into it.
fn otp_root() -> Option<PathBuf> {
    if let Some(root) = env::var_os("ROOTDIR") {
        return Some(root.into());
    }
    let path = env::var_os("PATH")?;
    let erl = env::split_paths(&path).find_map(|folder| folder.join("erl").canonicalize().ok())?;
    // `erl` is at `ROOT/bin/erl`, so the root is two levels above it.
    Some(erl.parent()?.parent()?.to_owned())
}

#[cfg(test)]
mod tests {
    use std::fs;

    use proptest::prelude::*;

    use super::*;

    #[test]
    fn the_file_of_the_documentation() {
        let text = "% our hosts\n'super.eua.ericsson.se'.\n\n  'renat.eua.ericsson.se'. % the old one\nbuild1.\n";
        let hosts = ["super.eua.ericsson.se", "renat.eua.ericsson.se", "build1"];
        assert_eq!(parse(text).unwrap(), hosts);
        assert_eq!(parse("").unwrap(), [""; 0]);
        assert_eq!(parse("\u{feff}'a'.\r\n'b'.\r\n").unwrap(), ["a", "b"]);
    }

    #[test]
    fn a_wrong_line_is_named() {
        let (line, error) = parse("'a'.\nb c.\n").unwrap_err();
        assert_eq!(line, 2);
        assert!(matches!(error, LineError::Term(_)), "{error}");
        let (line, error) = parse("{host, 1}.").unwrap_err();
        let said =
            "{host,1} is not a host: write a quoted atom followed by a period, as in 'build1'.";
        assert_eq!((line, error.to_string().as_str()), (1, said));
    }

    #[test]
    fn the_first_file_counts() {
        let folders = [0; 3].map(|_| tempfile::tempdir().unwrap());
        let paths: Vec<PathBuf> = folders.iter().map(|dir| dir.path().to_owned()).collect();
        let error = read_first(paths.clone()).unwrap_err();
        assert!(error.to_string().starts_with("no .hosts.erlang in /"));
        fs::write(paths[2].join(NAME), "'c'.").unwrap();
        assert_eq!(read_first(paths.clone()).unwrap(), ["c"]);
        fs::write(paths[1].join(NAME), "'b'.").unwrap();
        assert_eq!(read_first(paths.clone()).unwrap(), ["b"]);
        fs::write(paths[0].join(NAME), "'a").unwrap();
        let error = read_first(paths).unwrap_err().to_string();
        assert!(error.contains(".hosts.erlang, line 1: "), "{error}");
    }

    proptest! {
        #[test]
        fn no_text_does_harm(text in "(['a-z0-9.% \n{}\\\\]|\\PC){0,80}") {
            let _ = parse(&text);
        }
    }
}
