//! `beamlink config`: the effective settings, where they come from, and whether they agree.

use std::path::Path;

use beamlink::doctor::{Checked, Code, Finding};
use serde_json::json;

use super::exit::Exit;
use super::settings::{self, Flags, Settings, Surroundings};
use super::{console, foreign};

/// Show and check the settings that `join` would use
///
/// Takes the flags of `join`. Secrets are shown as fingerprints. Exits with 1 if it finds a
/// problem, and with 2 if a value is invalid.
#[derive(clap::Args)]
pub(crate) struct ConfigArgs {
    #[command(flatten)]
    flags: Flags,
}

pub(crate) fn run(args: &ConfigArgs) -> Exit {
    let surroundings = Surroundings::of_this_process();
    let resolved = Settings::even_without_cookie(&args.flags, &surroundings).and_then(
        |(settings, no_cookie)| {
            let long_names = settings::long_names(&args.flags, &surroundings)?;
            Ok((settings, no_cookie, long_names))
        },
    );
    let (settings, no_cookie, long_names) = match resolved {
        Ok(resolved) => resolved,
        Err(error) => {
            console::error(error);
            return Exit::Usage;
        }
    };
    for warning in &settings.warnings {
        console::warning(warning);
    }
    let files = settings.secret_files();
    let files: Vec<(&Path, u32)> = files.iter().map(|(path, mode)| (&**path, *mode)).collect();
    let checked = Checked {
        name: &settings.name,
        long_names,
        cookie: &settings.cookie,
        gossip: settings.gossip.as_ref(),
        files: &files,
    };
    let mut findings = checked.findings();
    if no_cookie.is_some() {
        findings.retain(|finding| finding.code != Code::WeakCookie);
    }
    let no_cookie = no_cookie.map(|error| error.to_string());
    console::print(&shown(&settings, &findings, no_cookie.as_deref()));
    match (no_cookie, findings.is_empty()) {
        (Some(error), _) => {
            console::error(error);
            Exit::Usage
        }
        (None, true) => Exit::Done,
        (None, false) => Exit::Findings,
    }
}

fn shown(settings: &Settings, findings: &[Finding], error: Option<&str>) -> String {
    if settings.json {
        let mut all = json!({"ok": true, "settings": settings.report.json(), "findings": findings});
        if let Some(message) = error {
            all["ok"] = false.into();
            all["error"] = json!({"kind": Exit::Usage.kind(), "message": message});
        }
        return foreign::safe_json(&format!("{all:#}\n"));
    }
    let mut text = settings.report.to_string();
    for finding in findings {
        text.push_str(&format!("\n{finding}\n"));
    }
    text
}
