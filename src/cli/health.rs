//! `beamlink health`: a health check for containers, which need no shell and no curl for it.

use std::borrow::Cow;
use std::net::SocketAddr;
use std::time::Duration;

use serde::de::IgnoredAny;

use super::exit::Exit;
use super::http_get;
use super::settings::http_address;
use super::time::time;
use super::{console, foreign};

/// Check the health endpoint of `join --http`; exit with 0 for HTTP 200, else 1
#[derive(clap::Args)]
pub(crate) struct HealthArgs {
    /// URL to check; without a path, /health is checked [default: the address of BEAMLINK_HTTP,
    /// else http://127.0.0.1:4000]
    url: Option<String>,
    /// Time limit for the response
    #[arg(long, value_name = "TIME", default_value = "3", value_parser = time)]
    timeout: Duration,
    /// Print nothing
    #[arg(long, short)]
    quiet: bool,
}

pub(crate) fn run(args: &HealthArgs) -> Exit {
    let url = args.url.clone().unwrap_or_else(|| own(""));
    let url = match http_get::split(&url) {
        // If the URL has no path, check `/health`. The page at `/` is no use for that, because it
        // is served whatever the state of the node is.
        Some((_, _, "/")) => format!("{}/health", url.trim_end_matches('/')),
        _ => url,
    };
    match http_get::get_blocking(&url, args.timeout) {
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

/// The answer of a server; programs read the same value from it if it is JSON.
fn shown(body: &str) -> Cow<'_, str> {
    match serde_json::from_str::<IgnoredAny>(body) {
        // Remove carriage returns, which `safe_json` would escape. In valid JSON they occur only as
        // whitespace between tokens, so the value does not change.
        Ok(_) => foreign::safe_json(&body.replace('\r', "")).into(),
        Err(_) => body.into(),
    }
}

/// `path` on the server of the node that this environment describes.
pub(super) fn own(path: &str) -> String {
    let given = std::env::var("BEAMLINK_HTTP").ok();
    let address = given.as_deref().and_then(http_address);
    let mut address = address.unwrap_or(SocketAddr::from(([127, 0, 0, 1], 4000)));
    if address.ip().is_unspecified() {
        address.set_ip(match address {
            SocketAddr::V4(_) => [127, 0, 0, 1].into(),
            SocketAddr::V6(_) => std::net::Ipv6Addr::LOCALHOST.into(),
        });
    }
    format!("http://{address}{path}")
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
