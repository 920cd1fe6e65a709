//! `beamlink config`: the effective settings, where they come from, and whether they agree.

use std::path::Path;

use beamlink::doctor::{Checked, Code, Finding};
use serde_json::json;

use super::exit::Exit;
use super::settings::{self, JoiningOrVisiting, Only, RouteReport, Settings, Surroundings};
use super::{console, foreign, visit};

/// Show and check the settings that `join` would use, or the route to a node
///
/// Takes the flags of `join`. Secrets are shown as fingerprints. Exits with 1 if it finds a
/// problem, and with 2 if a value is invalid.
#[derive(clap::Args)]
#[command(mut_arg("via", |it| it.requires("node")))]
#[command(mut_arg("settings-of", |it| it.requires("node")))]
pub(crate) struct ConfigArgs {
    /// Show how commands such as `rpc` would reach this node, and where each part came from
    #[arg(value_name = "NODE")]
    node: Option<String>,
    #[command(flatten)]
    settings: Only<JoiningOrVisiting>,
}

pub(crate) fn run(args: &ConfigArgs) -> Exit {
    let (flags, surroundings) = (&args.settings.flags, Surroundings::of_this_process());
    if let Some(node) = &args.node {
        return match settings::route_report(node, flags, &surroundings) {
            Ok(route) => show_route(&route, args.settings.want_json(&surroundings)),
            Err(error) => visit::refused(error, &args.settings),
        };
    }
    let resolved =
        Settings::even_without_cookie(flags, &surroundings).and_then(|(settings, no_cookie)| {
            let long_names = settings::long_names(flags, &surroundings)?;
            Ok((settings, no_cookie, long_names))
        });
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
        // Compare no name whose host is still open, because `join` adapts it to the cluster.
        long_names: long_names.filter(|_| settings.own_hosts.is_none()),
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

fn show_route(route: &RouteReport, as_json: bool) -> Exit {
    route.warnings.iter().for_each(console::warning);
    let error = route.error.as_ref().map(ToString::to_string);
    if as_json {
        console::print(&as_object(
            json!({"ok": true, "route": route.report.json()}),
            error.as_deref(),
        ));
    } else {
        console::print(&foreign::lines(&route.report.to_string()));
    }
    error.map_or(Exit::Done, |error| {
        console::error(error);
        Exit::Usage
    })
}

/// Returns the output of `--json`: the object `fields`, to which it adds `ok` and any `error`.
fn as_object(mut fields: serde_json::Value, error: Option<&str>) -> String {
    fields["ok"] = error.is_none().into();
    if let Some(message) = error {
        fields["error"] = json!({"kind": Exit::Usage.kind(), "message": message});
    }
    foreign::safe_json(&format!("{fields:#}\n"))
}

fn shown(settings: &Settings, findings: &[Finding], error: Option<&str>) -> String {
    if settings.json {
        let fields = json!({"ok": true, "settings": settings.report.json(), "findings": findings});
        return as_object(fields, error);
    }
    let mut text = settings.report.to_string();
    for finding in findings {
        text.push_str(&format!("\n{finding}\n"));
    }
    text
}
