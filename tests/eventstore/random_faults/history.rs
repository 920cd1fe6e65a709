//! What the clients saw, and the checker. It knows nothing of the faults, or of beamlink.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Mutex;
use std::time::{Duration, Instant};

/// The client with a subscription. It stops with the writers, so it may lack the last events.
pub(super) const SUBSCRIBER: &str = "subscriber";

/// The ids of the events in each stream.
pub(super) type Streams = BTreeMap<String, Vec<String>>;

#[derive(Debug, Clone)]
pub(super) enum Outcome {
    /// The last of these events has this version.
    Acknowledged(Append, usize),
    Refused(Append, String),
    Unknown(Append),
    /// What a client has read of one stream, or of all.
    Read(Option<String>, Streams),
    /// The stream, the version and the id of each event that one run of `tail` has printed.
    Followed(Vec<(String, usize, String)>),
    /// A fault, a remedy, or a request that has failed without any promise.
    Note(String),
    /// The doctor has advised deleting a replica.
    Deletion(String),
    /// A BEAM has confirmed that a node has stayed outside the store since this time of the run.
    Outside(Duration),
    /// Something that a client knows to be wrong.
    Wrong(String),
}

#[derive(Debug, Clone)]
pub(super) struct Append {
    pub(super) stream: String,
    pub(super) ids: Vec<String>,
    /// The length that the stream must have before.
    pub(super) length: Option<usize>,
}

#[derive(Debug, Clone)]
pub(super) struct Operation {
    client: String,
    begin: Duration,
    end: Duration,
    pub(super) outcome: Outcome,
}

pub(super) struct History {
    start: Instant,
    operations: Mutex<Vec<Operation>>,
}

impl History {
    pub(super) fn new() -> History {
        History {
            start: Instant::now(),
            operations: Mutex::default(),
        }
    }

    /// Adds an operation that has just ended.
    pub(super) fn add(&self, client: &str, begin: Instant, outcome: Outcome) {
        self.operations.lock().unwrap().push(Operation {
            client: client.to_owned(),
            begin: begin - self.start,
            end: self.start.elapsed(),
            outcome,
        });
    }

    pub(super) fn note(&self, text: String) {
        self.add("-", Instant::now(), Outcome::Note(text));
    }

    pub(super) fn now(&self) -> Duration {
        self.start.elapsed()
    }

    /// Returns the length of `stream` after the last acknowledged append.
    pub(super) fn length(&self, stream: &str) -> usize {
        let operations = self.operations.lock().unwrap();
        let lengths = operations.iter().filter_map(Operation::acknowledged);
        let own = lengths.filter(|(name, _)| *name == stream);
        own.map(|(_, length)| length).max().unwrap_or(0)
    }

    pub(super) fn operations(&self) -> Vec<Operation> {
        self.operations.lock().unwrap().clone()
    }
}

impl Operation {
    /// Returns the stream and its new length if this is an acknowledged append.
    pub(super) fn acknowledged(&self) -> Option<(&str, usize)> {
        match &self.outcome {
            Outcome::Acknowledged(append, last) => Some((&append.stream, last + 1)),
            _ => None,
        }
    }
}

impl fmt::Display for Operation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (begin, end) = (self.begin.as_secs_f32(), self.end.as_secs_f32());
        write!(f, "{begin:7.2} {end:7.2} {:12} ", self.client)?;
        match &self.outcome {
            Outcome::Read(_, streams) => {
                let lengths = streams.iter().map(|(stream, ids)| (stream, ids.len()));
                write!(f, "Read({:?})", BTreeMap::from_iter(lengths))
            }
            Outcome::Followed(events) => write!(f, "Followed({} events)", events.len()),
            Outcome::Refused(append, reason) => write!(f, "Refused({append:?}) {reason}"),
            Outcome::Note(text) | Outcome::Deletion(text) | Outcome::Wrong(text) => {
                f.write_str(text.trim())
            }
            outcome => write!(f, "{outcome:?}"),
        }
    }
}

/// Returns each operation that contradicts what the store has in the end, with the reason.
pub(super) fn violations(operations: &[Operation], stored: &Streams) -> Vec<String> {
    let of = |stream: &str| stored.get(stream).map_or(&[][..], Vec::as_slice);
    let mut copies = BTreeMap::<&String, usize>::new();
    for id in stored.values().flatten() {
        *copies.entry(id).or_default() += 1;
    }
    let mut followed = BTreeMap::<&str, BTreeMap<&str, usize>>::new();
    let mut found = Vec::new();
    for operation in operations {
        let mut require = |holds: bool, reason: &str| {
            found.extend((!holds).then(|| format!("{reason}: {operation}")));
        };
        let most = |append: &Append| append.ids.iter().filter_map(|id| copies.get(id)).max();
        match &operation.outcome {
            Outcome::Acknowledged(append, last) => {
                let events = of(&append.stream).get(..=*last).unwrap_or_default();
                require(events.ends_with(&append.ids), "lost or moved");
                require(most(append) <= Some(&1), "stored twice");
                let fits = (append.length).is_none_or(|it| it + append.ids.len() == last + 1);
                require(fits, "not at the expected version");
            }
            Outcome::Refused(append, _) => require(most(append).is_none(), "refused, but stored"),
            Outcome::Unknown(append) => require(most(append) <= Some(&1), "stored twice"),
            Outcome::Read(only, streams) => {
                let mut read = streams.iter();
                require(read.all(|(it, ids)| of(it).starts_with(ids)), "not stored");
                let before = operations.iter().filter(|it| it.end < operation.begin);
                let is_read = |(stream, length): (&str, usize)| {
                    only.as_ref().is_some_and(|only| only != stream)
                        || streams.get(stream).map_or(0, Vec::len) >= length
                };
                let mut acknowledged = before.filter_map(Operation::acknowledged);
                require(acknowledged.all(is_read), "lacks acknowledged events");
            }
            Outcome::Followed(events) => {
                let lengths = followed.entry(&operation.client).or_default();
                for (stream, version, id) in events {
                    let length = lengths.entry(stream).or_default();
                    require(version <= length, "a gap");
                    require(of(stream).get(*version) == Some(id), "not stored");
                    *length = version + 1;
                }
            }
            Outcome::Wrong(_) => require(false, "wrong"),
            Outcome::Deletion(_) => {
                let confirms = |it: &Operation| {
                    let Outcome::Outside(since) = it.outcome else {
                        return false;
                    };
                    since < operation.end && operation.begin < it.end
                };
                require(operations.iter().any(confirms), "needless deletion");
            }
            Outcome::Note(_) | Outcome::Outside(_) => {}
        }
    }
    followed.remove(SUBSCRIBER);
    for (client, lengths) in followed {
        let has_all =
            |(stream, ids): (&String, &Vec<_>)| lengths.get(&**stream) == Some(&ids.len());
        found.extend((!stored.iter().all(has_all)).then(|| format!("{client} lacks the end")));
    }
    found.dedup();
    found
}

/// Returns each kind of operation that the run lacks. Without one, it has not tested that kind.
pub(super) fn omissions(operations: &[Operation]) -> Vec<&'static str> {
    let kinds = operations.iter().map(|operation| {
        let is_library = operation.client.starts_with("store");
        match (&operation.outcome, is_library) {
            (Outcome::Acknowledged(..), false) => "an append by a command",
            (Outcome::Acknowledged(..), true) => "an append by the library",
            (Outcome::Read(Some(_), _), false) => "a read by a command",
            (Outcome::Read(Some(_), _), true) => "a read by the library",
            (Outcome::Read(None, _), _) => "an export",
            (Outcome::Unknown(_), _) => "an append with an unknown outcome",
            _ => "",
        }
    });
    let kinds = Vec::from_iter(kinds);
    let mut required = vec![
        "an append by a command",
        "an append by the library",
        "a read by a command",
        "a read by the library",
        "an export",
        "an append with an unknown outcome",
    ];
    required.retain(|kind| !kinds.contains(kind));
    required
}

#[test]
fn the_checker_finds_each_kind_of_violation() {
    use Outcome::{Acknowledged, Followed, Read, Refused, Unknown};
    let ids = |words: &str| Vec::from_iter(words.split_whitespace().map(str::to_owned));
    let stream = |words| Streams::from([("s".to_owned(), ids(words))]);
    let append = |words, length| Append {
        stream: "s".to_owned(),
        ids: ids(words),
        length,
    };
    let event = |version, id: &str| ("s".to_owned(), version, id.to_owned());
    for (outcome, expected) in [
        (Acknowledged(append("a b", Some(0)), 1), ""),
        (Acknowledged(append("x", None), 1), "lost or moved"),
        (Acknowledged(append("c", None), 2), "stored twice"),
        (Acknowledged(append("b", Some(0)), 1), "not at the expected"),
        (Refused(append("b", None), String::new()), "refused, but"),
        (Unknown(append("c", None)), "stored twice"),
        (Outcome::Deletion(String::new()), "needless deletion"),
        (Read(None, stream("a x")), "not stored"),
        (Read(None, Streams::new()), "lacks acknowledged"),
        (Read(Some("other".to_owned()), Streams::new()), ""),
        (Followed(vec![event(0, "a"), event(3, "c")]), "a gap"),
        (Followed(vec![event(0, "a")]), "tail lacks the end"),
    ] {
        let operations = [(0, Acknowledged(append("a", None), 0)), (1, outcome)];
        let operations = operations.map(|(second, outcome)| Operation {
            client: "tail".to_owned(),
            begin: Duration::from_secs(second),
            end: Duration::from_secs(second),
            outcome,
        });
        let found = violations(&operations, &stream("a b c c")).join("\n");
        let is_right = found.starts_with(expected) && found.is_empty() == expected.is_empty();
        assert!(is_right, "{expected}: {found}");
    }
}
