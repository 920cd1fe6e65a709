//! `beamlink top`: shows one node in a terminal, or the cluster as the HTTP server of a beamlink node reports it.

mod draw;
mod ending;
mod hour;
mod model;
mod node;
mod screen;
mod style;
mod table;

use std::sync::mpsc::{Receiver, channel};
use std::time::Duration;

use ratatui::Frame;
use ratatui::crossterm::event::KeyEvent;

use super::exit::Exit;
use super::settings::{Start, Surroundings, VisitFlags};
use super::time::time;
use super::visit::all::{self, All};
use super::visit::{self, Target};
use super::{console, http_get, own_server};
use crate::http::ClusterView;
use model::{Step, Top};
use node::TopNode;
use screen::Screen;

/// The time limit for an answer.
const LIMIT: Duration = Duration::from_secs(5);
const SHORTEST_DELAY: Duration = Duration::from_millis(200);
const LONGEST_DELAY: Duration = Duration::from_secs(3600);

/// Watch the load of a node or a cluster in the terminal
///
/// With NODE: the processes, ETS tables, schedulers, memory and connections of any Erlang or Elixir
/// node. With --json, or if the output is not a terminal, it prints them once. With URL: the
/// cluster as `beamlink join --http` sees it; only --delay applies then.
#[derive(clap::Args)]
pub(crate) struct TopArgs {
    /// A node, or the server of `join --http` [default: the address of BEAMLINK_HTTP, else such a
    /// server at port 4364 or 4000 of 127.0.0.1, else the only node of this host, else any node of
    /// the cluster in --env-file]
    #[arg(value_name = "NODE|URL")]
    watched: Option<String>,
    /// Refresh interval
    #[arg(long, short, value_name = "TIME", default_value = "2", value_parser = time)]
    delay: Duration,
    #[command(flatten)]
    all: All,
    #[command(flatten)]
    flags: VisitFlags,
}

/// The cluster, or why the node did not return it.
type Answer = Result<ClusterView, String>;

pub(crate) fn run(args: TopArgs) -> Exit {
    let delay = args.delay.clamp(SHORTEST_DELAY, LONGEST_DELAY);
    let of_node = |node: Option<&String>, flags| {
        all::run(TopNode::new(
            Target::new(node.cloned(), flags),
            delay,
            args.all.all,
        ))
    };
    let surroundings = Surroundings::of_this_process();
    let first = match &args.watched {
        Some(node) if is_node(node) => return of_node(Some(node), args.flags),
        None if args.all.all || args.flags.have_via(&surroundings) => {
            return of_node(None, args.flags);
        }
        Some(_) if args.all.all => {
            console::error("--all needs a NODE");
            return Exit::Usage;
        }
        Some(url) => {
            let url = format!("{}/api/cluster", url.trim_end_matches('/'));
            ask(&url).map(|view| (url, view))
        }
        None => own_server::get("/api/cluster", LIMIT).map(|found| (found.url, found.body)),
    };
    let is_given = args.watched.is_some() || std::env::var_os("BEAMLINK_HTTP").is_some();
    let (url, first) = match first {
        Ok(first) => first,
        Err(_) if !is_given && Start::has_node(&args.flags, &surroundings) => {
            return of_node(None, args.flags);
        }
        Err(error) => {
            console::error(error);
            return Exit::NotStarted;
        }
    };
    match screen::show(Top::new(first), &watch(url, delay), &ending::watch()) {
        Ok(()) => Exit::Done,
        Err(failure) => visit::tell(Err(failure), false),
    }
}

/// Returns whether `text` is meant as a node. `localhost:4000` is not: its error should name the missing `http://`.
fn is_node(text: &str) -> bool {
    !text.contains("://") && (text.contains(['@', '=']) || !text.contains(':'))
}

fn ask(url: &str) -> Answer {
    let answer = http_get::get_blocking(url, LIMIT).map_err(|error| error.to_string())?;
    if answer.status != 200 {
        let line = answer.body.lines().next().unwrap_or_default();
        return Err(format!(
            "{url} responded with status {}: {line}",
            answer.status
        ));
    }
    let view = serde_json::from_str(&answer.body);
    view.map_err(|error| {
        format!("{url} is not a beamlink node, or runs a different version: {error}")
    })
}

/// Asks again and again, in a thread that ends with the process.
fn watch(url: String, delay: Duration) -> Receiver<Answer> {
    let (sender, answers) = channel();
    std::thread::spawn(move || {
        loop {
            std::thread::sleep(delay);
            if sender.send(ask(&url)).is_err() {
                return;
            }
        }
    });
    answers
}

impl Screen for Top {
    type Answer = Answer;

    fn take(&mut self, answer: Answer) {
        Top::take(self, answer);
    }

    fn key(&mut self, key: KeyEvent) -> Step {
        Top::key(self, key)
    }

    fn draw(&self, frame: &mut Frame<'_>) {
        draw::draw(frame, self);
    }
}
