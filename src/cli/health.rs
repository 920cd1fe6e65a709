//! `beamlink health`: a health check for containers, which need no shell and no curl for it.

use std::borrow::Cow;
use std::time::Duration;

use serde::Deserialize;
use serde::de::IgnoredAny;

use super::exit::Exit;
use super::http_get::{self, Answer};
use super::time::time;
use super::{console, foreign, own_server};

/// Check the health endpoint of `join --http`; exit with 0 for HTTP 200, else 1
#[derive(clap::Args)]
pub(crate) struct HealthArgs {
    /// URL to check; without a path, /health is checked [default: the beamlink at BEAMLINK_HTTP,
    /// else at port 4364 or 4000 of 127.0.0.1]
    url: Option<String>,
    /// Time limit for the response
    #[arg(long, value_name = "TIME", default_value = "3", value_parser = time)]
    timeout: Duration,
    /// Print nothing
    #[arg(long, short)]
    quiet: bool,
}

/// The fields that tell beamlink's `/health` from that of another program.
#[derive(Deserialize)]
#[expect(dead_code, reason = "only their presence counts")]
struct OwnHealth {
    node: String,
    alive: bool,
    ready: bool,
    peers: usize,
    registered: bool,
}

pub(crate) fn run(args: &HealthArgs) -> Exit {
    let answer = match &args.url {
        Some(url) => ask(url, args.timeout),
        None => own_server::get::<OwnHealth>("/health", args.timeout).map(|found| found.answer),
    };
    match answer {
        Ok(answer) => {
            if !args.quiet {
                console::print(&format!("{}\n", shown(answer.body.trim_end())));
            }
            match answer.status {
                200 => Exit::Done,
                _ => Exit::NotStarted,
            }
        }
        Err(error) => {
            if !args.quiet {
                console::error(error);
            }
            Exit::NotStarted
        }
    }
}

fn ask(url: &str, limit: Duration) -> Result<Answer, String> {
    let url = match http_get::split(url) {
        // If the URL has no path, check `/health`. The page at `/` is no use for that, because it
        // is served whatever the state of the node is.
        Some((_, _, "/")) => format!("{}/health", url.trim_end_matches('/')),
        _ => url.to_owned(),
    };
    http_get::get_blocking(&url, limit).map_err(|error| error.to_string())
}

/// The answer of a server; programs read the same value from it if it is JSON.
fn shown(body: &str) -> Cow<'_, str> {
    match serde_json::from_str::<IgnoredAny>(body) {
        // Remove carriage returns, which `safe_json` would escape. In valid JSON they occur only as
        // whitespace between tokens, so the value does not change.
        Ok(_) => foreign::safe_json(&body.replace('\r', "")).into(),
        Err(_) => body.into(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn json_is_read_as_the_server_wrote_it() {
        let body = "{\r\n\t\"a\": \"\u{ad}\u{7f}\u{85}\"\r\n}";
        let printed = shown(body);
        assert_eq!(foreign::lines(&printed), printed);
        let [read, written] = [&*printed, body].map(serde_json::from_str::<serde_json::Value>);
        assert_eq!(read.unwrap(), written.unwrap());
        assert_eq!(shown("ok\u{ad}"), "ok\u{ad}");
    }
}
