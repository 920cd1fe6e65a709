//! `beamlink gossip listen`: the heartbeats that arrive, and the datagrams that cannot be read.
//!
//! To "look" at a node means to check whether a node on this host could dial it: where its name
//! resolves to, whether its EPMD knows it, and whether its port is open.

use std::collections::HashMap;
use std::io::{self, IsTerminal};
use std::net::IpAddr;
use std::time::{Duration, Instant};

use beamlink::NodeName;
use beamlink::doctor::discovery::{Candidates, HeardNode, Listening, News, Reach};
use beamlink_node::block_on;
use serde_json::{Value, json};
use tokio::runtime::Builder;
use tokio::task::JoinSet;

use super::rows::{self, Row};
use crate::cli::exit::Exit;
use crate::cli::settings::{Listen, ListenFlags, Surroundings};
use crate::cli::signals::Signals;
use crate::cli::visit::{Failure, refused, tell};
use crate::cli::{console, foreign};

/// How often the reachability of a node is checked again. Its heartbeats come every 2.5 s.
const LOOK_AGAIN: Duration = Duration::from_secs(10);
/// The table on a terminal is drawn anew at this pace.
const REDRAW: Duration = Duration::from_secs(1);

/// Show which nodes gossip, and why other datagrams cannot be read
///
/// Listens on all addresses that libcluster nodes are known to use and on the configured one, and sends nothing. If a node
/// runs on this host, it listens only to groups that are joined already, because the node would hear the others, too. On a
/// terminal it shows a live table, otherwise a line for each change and the table at the end. SECRET is the secret that
/// decrypts the heartbeats: `ours` is the first one found, and those of the flags are tried as well. RESOLVES says where a
/// node on this host would dial it. CONNECTED says whether its host is connected to a node of this one; - if that is
/// unknown. ReckonDB nodes are shown if RECKON_DB_CLUSTER_SECRET or one of the flags has their
/// secret.
#[derive(clap::Args)]
pub(crate) struct ListenArgs {
    /// Stop after N seconds [default: at SIGINT or SIGTERM]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(1..))]
    seconds: Option<u32>,
    #[command(flatten)]
    flags: ListenFlags,
}

pub(crate) fn run(args: &ListenArgs) -> Exit {
    let settings = match Listen::resolve(&args.flags, &Surroundings::of_this_process()) {
        Ok(settings) => settings,
        Err(error) => return refused(error, &args.flags),
    };
    for warning in &settings.warnings {
        console::warning(warning);
    }
    let json = settings.json;
    let time = args
        .seconds
        .map(|seconds| Duration::from_secs(seconds.into()));
    match block_on(&mut Builder::new_current_thread(), listen(settings, time)) {
        Ok(Ok(())) => Exit::Done,
        Ok(Err(failure)) => tell(Err(failure), json),
        Err(error) => tell(Err(Failure::new(Exit::NotStarted, error)), json),
    }
}

async fn listen(settings: Listen, time: Option<Duration>) -> Result<(), Failure> {
    let not_started = |error: io::Error| Failure::new(Exit::NotStarted, error);
    let mut signals = Signals::new().map_err(not_started)?;
    let candidates = Candidates::new(settings.candidates);
    let candidates = settings.cookie.iter().fold(candidates, Candidates::cookie);
    let listening = Listening::begin_with(&settings.gossip, candidates, settings.reckon.as_ref());
    for error in listening.errors() {
        console::warning(error);
    }
    if !listening.left_out().0.is_empty() {
        console::warning(listening.left_out());
    }
    if listening.listening().is_empty() {
        return Err(Failure::new(
            Exit::NotStarted,
            "there is nothing to listen on",
        ));
    }
    let mut view = View {
        listening,
        looks: Looks::new(settings.epmd_port),
        way: match (settings.json, io::stdout().is_terminal()) {
            (true, _) => Way::Json,
            (false, true) => Way::Terminal,
            (false, false) => Way::Lines,
        },
    };
    let end = async {
        match time {
            Some(time) => tokio::time::sleep(time).await,
            None => std::future::pending().await,
        }
    };
    // Ignore a failed write to stdout. A closed pipe (`| head`) is not an error, and
    // `console::status` reports any other failure.
    let _ = tokio::select! {
        told = view.run() => told,
        () = end => view.end(),
        _ = signals.next() => view.end(),
    };
    Ok(())
}

/// How it is shown.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Way {
    Terminal,
    Lines,
    Json,
}

struct View {
    listening: Listening,
    looks: Looks,
    way: Way,
}

impl View {
    /// Tells what is heard, for as long as somebody reads it.
    async fn run(&mut self) -> io::Result<()> {
        let mut redraw = tokio::time::interval(REDRAW);
        loop {
            tokio::select! {
                news = self.listening.next() => match news {
                    Some(News::Node(at)) => self.look(at),
                    Some(News::Unreadable(at)) => self.tell_unreadable(at)?,
                    None => return Ok(()),
                },
                (node, source) = self.looks.done() => self.tell_node(&node, source)?,
                _ = redraw.tick() => {
                    self.look_again();
                    self.draw()?;
                }
            }
        }
    }

    fn look(&mut self, at: usize) {
        if let Some(heard) = self.listening.table().nodes().get(at) {
            self.looks.begin(heard, true);
        }
    }

    fn look_again(&mut self) {
        for heard in self.listening.table().nodes() {
            self.looks.again(heard);
        }
    }

    fn row<'a>(&'a self, heard: &'a HeardNode) -> Row<'a> {
        Row {
            heard,
            reach: self.looks.of(heard),
            candidates: self.listening.candidates(),
            is_authenticated: self.listening.table().is_authenticated(heard),
            now: Instant::now(),
        }
    }

    fn tell_node(&self, node: &NodeName, source: IpAddr) -> io::Result<()> {
        let mut rows = self.listening.table().nodes().iter();
        let is_it = |heard: &&HeardNode| heard.node == *node && heard.source.ip() == source;
        match (rows.find(is_it), self.way) {
            (Some(heard), Way::Lines) => {
                console::try_print(&format!("heard {}\n", self.row(heard).line()))
            }
            (Some(heard), Way::Json) => write_json("heard", self.row(heard).json()),
            _ => Ok(()),
        }
    }

    fn tell_unreadable(&self, at: usize) -> io::Result<()> {
        match (self.listening.table().unreadable().get(at), self.way) {
            (Some(row), Way::Lines) => {
                let line = rows::unreadable_line(row, self.listening.table());
                console::try_print(&format!("cannot read {line}\n"))
            }
            (Some(row), Way::Json) => write_json("unreadable", rows::unreadable_json(row)),
            _ => Ok(()),
        }
    }

    fn table(&self) -> String {
        let reach = |heard: &HeardNode| self.looks.of(heard);
        let (table, candidates) = (self.listening.table(), self.listening.candidates());
        rows::table(table, candidates, reach, Instant::now())
    }

    fn draw(&self) -> io::Result<()> {
        if self.way != Way::Terminal {
            return Ok(());
        }
        // Draw over the previous table. `ESC [H` moves the cursor to the top, `ESC [K` erases the
        // rest of each line, and `ESC [J` erases everything below the new table.
        let table = foreign::lines(&self.table()).replace('\n', "\x1b[K\n");
        console::try_print_bytes(format!("\x1b[H{table}\x1b[J").as_bytes())
    }

    fn end(&self) -> io::Result<()> {
        match self.way {
            Way::Terminal => self.draw(),
            Way::Lines => console::try_print(&self.table()),
            Way::Json => {
                let table = self.listening.table();
                let heard = table.nodes().iter().map(|heard| self.row(heard).json());
                let unreadable = table.unreadable().iter().map(rows::unreadable_json);
                let all = json!({
                    "heard": heard.collect::<Vec<_>>(),
                    "unreadable": unreadable.collect::<Vec<_>>(),
                    "unlisted": table.unlisted(),
                    "listening": rows::shown(self.listening.listening()),
                    "left_out": rows::shown(&self.listening.left_out().0),
                });
                write_json("end", all)
            }
        }
    }
}

type Who = (NodeName, IpAddr);

/// The reachability checks that are running, and the last result for each node.
struct Looks {
    epmd_port: u16,
    running: JoinSet<(Who, bool, Reach)>,
    known: HashMap<Who, (Instant, Option<Reach>)>,
}

impl Looks {
    fn new(epmd_port: u16) -> Looks {
        Looks {
            epmd_port,
            running: JoinSet::new(),
            known: HashMap::new(),
        }
    }

    fn of(&self, heard: &HeardNode) -> Option<&Reach> {
        let known = self.known.get(&(heard.node.clone(), heard.source.ip()));
        known.and_then(|(_, reach)| reach.as_ref())
    }

    fn begin(&mut self, heard: &HeardNode, tell: bool) {
        let who = (heard.node.clone(), heard.source.ip());
        let before = self.known.remove(&who).and_then(|(_, reach)| reach);
        self.known.insert(who.clone(), (Instant::now(), before));
        let port = self.epmd_port;
        self.running.spawn(async move {
            let reach = Reach::look(&who.0, who.1, port).await;
            (who, tell, reach)
        });
    }

    fn again(&mut self, heard: &HeardNode) {
        let who = (heard.node.clone(), heard.source.ip());
        let looked = self.known.get(&who).map(|(at, _)| at.elapsed());
        if looked.is_none_or(|looked| looked >= LOOK_AGAIN) {
            self.begin(heard, false);
        }
    }

    /// Waits for the next event to report. Cancelling it loses nothing.
    async fn done(&mut self) -> Who {
        loop {
            match self.running.join_next().await {
                Some(Ok((who, tell, reach))) => {
                    self.known
                        .insert(who.clone(), (Instant::now(), Some(reach)));
                    if tell {
                        return who;
                    }
                }
                Some(Err(_)) => {}
                None => std::future::pending().await,
            }
        }
    }
}

fn write_json(event: &str, mut fields: Value) -> io::Result<()> {
    if let Value::Object(fields) = &mut fields {
        fields.insert("event".to_owned(), event.into());
    }
    console::try_print(&foreign::safe_json(&format!("{fields}\n")))
}
