//! I/O: finds the places from which a BEAM of this host may take its cookie.

use std::path::{Path, PathBuf};

use beamlink::Cookie;
use beamlink::doctor::host::CookieSource;

use super::file;
use super::origin::Origin;
use super::processes::command_lines;
use super::secret_file::{self, Access, latin1};
use super::source::Surroundings;

/// Returns the place from which our cookie came, then the others that exist, in the order of OTP: the variable that a release
/// passes as `-setcookie`, and the two files. The files of the releases that run on this host are the last ones.
pub(crate) fn cookie_sources(
    surroundings: &Surroundings,
    cookie: &Cookie,
    origin: Option<Origin>,
) -> Vec<CookieSource> {
    let variable = |name: &str| {
        let value = surroundings.var(name)?;
        let bytes = value.to_str().and_then(latin1);
        Some(CookieSource {
            place: format!("env {name}"),
            cookie: bytes.map(Cookie::new),
            mode: None,
        })
    };
    let folder = |name| surroundings.var(name).map(Path::new);
    let paths = secret_file::default_paths(folder("HOME"), folder("XDG_CONFIG_HOME"));
    let paths = paths.iter().flatten();
    // Record the permissions only for the two default cookie files, because OTP checks the
    // permissions of no others.
    let default_files = paths.filter_map(|path| Some((path, file::mode(path).ok()?)));
    let default_files = default_files.map(|(path, mode)| CookieSource {
        mode: Some(mode),
        ..of_file(path)
    });
    let releases = release_cookies(Path::new("/proc"));
    let others = variable("RELEASE_COOKIE")
        .into_iter()
        .chain(default_files)
        .chain(releases.iter().map(|path| of_file(path)));
    let mut others: Vec<CookieSource> = others.collect();
    let Some(place) = origin.and_then(place) else {
        return others;
    };
    let known = others.iter().position(|source| source.place == place);
    let in_use = match known {
        Some(at) => others.remove(at),
        None => CookieSource {
            place,
            cookie: Some(cookie.clone()),
            mode: None,
        },
    };
    others.insert(0, in_use);
    others
}

fn of_file(path: &Path) -> CookieSource {
    let read = secret_file::cookie(path, Access::Any);
    CookieSource {
        place: path.display().to_string(),
        cookie: read.ok().map(|(cookie, _)| cookie),
        mode: None,
    }
}

/// Returns the name of the place as it is in the list, or `None` if there is no cookie.
fn place(origin: Origin) -> Option<String> {
    match origin {
        Origin::Default => None,
        Origin::File { path, .. } => Some(path.display().to_string()),
        origin => Some(origin.to_string()),
    }
}

/// Returns the files in which `mix release` put the cookies of the releases that run here. Such a release was started with
/// `-boot FOLDER/releases/VERSION/start`. `proc` is `/proc`.
fn release_cookies(proc: &Path) -> Vec<PathBuf> {
    let cookie = |(_, words): (u32, Vec<String>)| {
        let mut words = words.iter();
        words.find(|word| *word == "-boot")?;
        let script = Path::new(words.next()?);
        let releases = script.parent()?.parent()?;
        let cookie = releases.join("COOKIE");
        (releases.ends_with("releases") && cookie.is_file()).then_some(cookie)
    };
    let commands = command_lines(proc).into_iter();
    let mut found: Vec<PathBuf> = commands.filter_map(cookie).collect();
    found.sort();
    found.dedup();
    found
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_place_in_use_comes_first_and_once() {
        let surroundings = Surroundings {
            vars: [("RELEASE_COOKIE".to_owned(), "b".into())].into(),
            hostname: "here".to_owned(),
            etc: "/nonexistent".into(),
            own_address: |_| None,
        };
        let places = |cookie: &str, origin| -> Vec<String> {
            let sources = cookie_sources(&surroundings, &Cookie::new(cookie), Some(origin));
            let in_use = sources
                .iter()
                .position(|it| it.cookie == Some(Cookie::new(cookie)));
            assert_eq!(in_use, Some(0));
            sources.into_iter().map(|source| source.place).collect()
        };
        let named_by = Some(Box::new(Origin::Flag("cookie-file")));
        let path = Path::new("/run/secrets/cookie").into();
        assert_eq!(
            places("a", Origin::File { path, named_by })[..2],
            ["/run/secrets/cookie", "env RELEASE_COOKIE"]
        );
        let found = places("b", Origin::Env("RELEASE_COOKIE"));
        assert_eq!(
            found
                .iter()
                .filter(|place| *place == "env RELEASE_COOKIE")
                .count(),
            1
        );
    }

    #[test]
    fn the_cookie_of_a_release_is_found_by_its_process() {
        let folder = tempfile::tempdir().unwrap();
        let releases = folder.path().join("app/releases");
        std::fs::create_dir_all(releases.join("0.1.0")).unwrap();
        let start = releases.join("0.1.0/start").display().to_string();
        for (pid, words) in [
            ("7", vec!["beam.smp", "--", "-boot", &start, "-boot_var"]),
            ("8", vec!["beam.smp", "--", "-boot", &start]),
            ("9", vec!["beam.smp", "-boot", "start_clean"]),
            ("10", vec!["beam.smp", "-boot"]),
            ("self", vec![]),
        ] {
            let process = folder.path().join("proc").join(pid);
            std::fs::create_dir_all(&process).unwrap();
            std::fs::write(process.join("cmdline"), words.join("\0")).unwrap();
        }
        let found = || release_cookies(&folder.path().join("proc"));
        assert!(found().is_empty());
        let cookie = releases.join("COOKIE");
        std::fs::write(&cookie, "made").unwrap();
        assert_eq!(found(), [cookie]);
    }
}
