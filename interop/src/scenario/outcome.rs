//! The results of a run, and the harm that follows from comparing runs.

use std::collections::BTreeMap;
use std::fmt;
use std::time::Duration;

use super::Incident;
use super::settled::HANG;

/// The results of a run.
#[derive(Debug, Clone, Default)]
pub struct Outcome {
    /// Why the run was given up, if it was. Its nodes were still asked for their history.
    pub given_up: Option<String>,
    /// Each lost connection between real nodes and each reset of a store, with its events.
    pub incidents: Vec<(Incident, String)>,
    /// Messages of a guest to `global` of a real node about lost connections. A guest must send none.
    pub blamed: Vec<String>,
    /// The exit statuses and last lines of guests that ended by themselves.
    pub ended: Vec<String>,
    /// Warnings and errors that real nodes logged, without those about the guest.
    pub log: Vec<String>,
    /// The number of lines about the guest that OTP logs for any node that is silent or refused.
    pub about_guest: usize,
    /// The number of lines that nodes outside the cluster logged.
    pub by_strangers: usize,
    /// How long each question of the final probe took on the slowest node, in µs.
    pub probe: BTreeMap<String, u64>,
    /// The result of each [`Step::Asked`](super::Step::Asked).
    pub meanwhile: Vec<(&'static str, Duration)>,
    /// How long each [`Step::Whole`](super::Step::Whole) took.
    pub whole: Vec<(&'static str, Duration)>,
    /// The most nodeups, or nodedowns, of one guest at one node within ten seconds.
    pub flaps: usize,
    /// That node, and its nodeups and nodedowns of guests.
    pub flapping: String,
    /// What else was measured.
    pub figures: Vec<Figure>,
}

/// A measured value of the guest that has a limit.
#[derive(Debug, Clone)]
pub struct Figure {
    /// Its name.
    pub what: String,
    /// Its value, for the table.
    pub shown: String,
    /// Whether it is beyond its limit.
    pub beyond: bool,
}

/// What kind of harm.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Kind {
    /// A guest sent `global` of a real node a message about a lost connection.
    Blame,
    /// A guest ended by itself.
    Ended,
    /// A guest came or went more than once within ten seconds.
    Flaps,
    /// A real node lost another one without a traced cause.
    Losses,
    /// A real node logged what it does not without a guest.
    Log,
    /// A question of the final probe took longer.
    Probe,
    /// All questions of the final probe together took longer.
    Together,
    /// A question hung during the fault.
    Meanwhile,
    /// A store was reset without a traced cause.
    Resets,
    /// The guest itself exceeded a limit.
    Guest,
    /// The cluster did not become whole, or a node did not answer.
    Stuck,
}

impl Kind {
    fn of_probe(what: &str) -> Kind {
        match what {
            "together" => Kind::Together,
            _ => Kind::Probe,
        }
    }
}

/// Something that was worse with a guest.
#[derive(Debug, Clone)]
pub struct Harm {
    /// What kind.
    pub kind: Kind,
    /// What it was.
    pub text: String,
    /// In each run, with and without.
    readings: [Vec<u64>; 2],
}

impl fmt::Display for Harm {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let [with, without] = self.readings.each_ref().map(|all| {
            let all: Vec<String> = all.iter().map(u64::to_string).collect();
            all.join(", ")
        });
        if self.readings[0].is_empty() {
            f.write_str(&self.text)
        } else {
            write!(f, "{}: {with}; without: {without}", self.text)
        }
    }
}

impl Harm {
    /// Returns whether answers only came later than without a guest, and took less than `limit` in each run.
    pub(super) fn is_delay_below(&self, limit: Duration) -> bool {
        let [with, _] = &self.readings;
        let is_short = |micros: &u64| Duration::from_micros(*micros) < limit;
        matches!(self.kind, Kind::Probe | Kind::Together) && with.iter().all(is_short)
    }

    /// Creates harm that needs no comparison. `place` names the run in which it happened.
    pub(super) fn new(kind: Kind, place: &str, text: &str) -> Harm {
        Harm {
            kind,
            text: short(&format!("{place}: {text}")),
            readings: Default::default(),
        }
    }
}

/// Shortens a text to one line of a table.
fn short(text: &str) -> String {
    let one_line = text.replace(['\n', '|'], " ");
    match one_line.char_indices().nth(400) {
        Some((at, _)) => format!("{} …", &one_line[..at]),
        None => one_line,
    }
}

/// Returns the lowest or the highest value without this number of outliers.
fn lowest(values: &[u64], outliers: usize) -> Option<u64> {
    let mut values = values.to_vec();
    values.sort_unstable();
    values.get(outliers).copied()
}

fn highest(values: &[u64], outliers: usize) -> Option<u64> {
    let mut values = values.to_vec();
    values.sort_unstable();
    values.iter().rev().nth(outliers).copied()
}

/// Returns whether the value with a guest is harm. Small differences in time are not, because a loaded machine causes them.
fn is_worse(kind: Kind, with: u64, without: u64) -> bool {
    match kind {
        Kind::Probe => with > without * 12 / 10 + 5_000,
        // Allow the total of all questions to double. A guest is one more node that must answer,
        // and on a busy machine each answer has to wait for a processor.
        Kind::Together => with > without * 2 + 10_000,
        // Use a wide margin, so that only a hang counts. This time is noisy: it is measured only
        // once, and while other scenarios start nodes.
        Kind::Meanwhile => with > without * 2 + 500_000,
        _ => with > without,
    }
}

/// Returns whether the probe was slower with a guest, and may be faster if it is repeated.
pub(super) fn is_slower(with: &Outcome, without: &Outcome) -> bool {
    let hangs = with.probe.values().any(|micros| *micros >= HANG);
    !hangs
        && with.probe.iter().any(|(what, micros)| {
            let alone = without.probe.get(what).copied().unwrap_or(0);
            is_worse(Kind::of_probe(what), *micros, alone)
        })
}

/// The numbers that are compared: for each possible harm, its value and a description.
type Readings = BTreeMap<(Kind, String), (u64, String)>;

impl Outcome {
    /// Returns the harm that fails a scenario if it happens once.
    pub(super) fn certain_harm(&self) -> Vec<(Kind, String)> {
        let mut harm = Vec::new();
        for message in &self.blamed {
            let text = format!("a guest reported a lost connection to `global`: {message}");
            harm.push((Kind::Blame, text));
        }
        for exit in &self.ended {
            harm.push((Kind::Ended, format!("a guest exited by itself: {exit}")));
        }
        if self.flaps > 1 {
            let text = format!("a guest came or went twice within 10 s: {}", self.flapping);
            harm.push((Kind::Flaps, text));
        }
        for (incident, text) in &self.incidents {
            harm.extend(incident.harm().map(|kind| (kind, text.clone())));
        }
        harm
    }

    fn readings(&self) -> Readings {
        let mut readings = Readings::new();
        let mut read = |kind, what: &str, value: u64, text: String| {
            readings.insert((kind, what.to_owned()), (value, text));
        };
        for line in &self.log {
            read(
                Kind::Log,
                &gist(line),
                1,
                format!("runs in which this was logged: {}", short(line)),
            );
        }
        for figure in self.figures.iter().filter(|figure| figure.beyond) {
            let text = format!(
                "runs in which {} was too much ({})",
                figure.what, figure.shown
            );
            read(Kind::Guest, &figure.what, 1, text);
        }
        for (what, time) in &self.meanwhile {
            let micros = time.as_micros().try_into().unwrap_or(u64::MAX);
            let text = format!("what a node asked {what}, the longest, in µs");
            read(Kind::Meanwhile, what, micros, text);
        }
        for (what, micros) in &self.probe {
            read(
                Kind::of_probe(what),
                what,
                *micros,
                format!("{what}, in µs"),
            );
        }
        readings
    }
}

/// Returns what is worse with a guest, over all pairs of runs.
///
/// With more than one pair, the best run with a guest and the worst run without are left out. With five pairs, harm is then a lower
/// quartile with a guest that is above the upper quartile without.
pub(super) fn worse(pairs: &[&[Outcome; 2]]) -> Vec<Harm> {
    let [with, without]: [Vec<Readings>; 2] =
        [0, 1].map(|side| pairs.iter().map(|pair| pair[side].readings()).collect());
    let told = with.iter().flatten();
    let told: BTreeMap<&(Kind, String), &String> =
        told.map(|(key, (_, text))| (key, text)).collect();
    let outliers = usize::from(pairs.len() > 1);
    let mut found = Vec::new();
    for (key, text) in told {
        let values = |all: &[Readings]| -> Vec<u64> {
            let value = |readings: &Readings| readings.get(key).map_or(0, |(value, _)| *value);
            all.iter().map(value).collect()
        };
        let (kind, with, without) = (key.0, values(&with), values(&without));
        let compared = (lowest(&with, outliers), highest(&without, outliers));
        // Also require that the guest's run is worse within at least one pair. The two runs of a
        // pair see the same machine load, whereas runs of different pairs may not.
        let mut both = with.iter().zip(&without);
        let in_a_pair = both.any(|(with, without)| is_worse(kind, *with, *without));
        if let (Some(low), Some(high)) = compared
            && in_a_pair
            && is_worse(kind, low, high)
        {
            found.push(Harm {
                kind,
                text: text.clone(),
                readings: [with, without],
            });
        }
    }
    found
}

/// Removes from a log line what differs between runs: numbers, the name of the node, and the details after the first sentence.
fn gist(line: &str) -> String {
    let mut gist = String::new();
    for letter in line.chars().take(80) {
        match letter {
            '0'..='9' if gist.ends_with('0') => {}
            '0'..='9' => gist.push('0'),
            _ => gist.push(letter),
        }
    }
    gist
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_line_that_only_names_another_node_is_the_same() {
        assert_eq!(
            gist("[error] ex_esdb@node12: down"),
            gist("[error] ex_esdb@node3: down")
        );
        assert_ne!(gist("[error] one"), gist("[error] other"));
    }

    #[test]
    fn harm_is_what_is_worse_than_without() {
        let without = Outcome {
            log: vec!["[warning] node1 is late".to_owned()],
            probe: [("ping".to_owned(), 1_000)].into(),
            ..Outcome::default()
        };
        let mut with = without.clone();
        with.log = vec!["[warning] node2 is late".to_owned()];
        with.probe.insert("ping".to_owned(), 6_200);
        assert!(worse(&[&[with.clone(), without.clone()]]).is_empty());
        with.log.push("[error] what now".to_owned());
        with.probe.insert("ping".to_owned(), 6_201);
        let harm = worse(&[&[with, without]]);
        let kinds: Vec<Kind> = harm.iter().map(|harm| harm.kind).collect();
        assert_eq!(kinds, [Kind::Log, Kind::Probe]);
    }

    #[test]
    fn a_delay_has_a_limit_and_other_harm_has_none() {
        let harm = |kind, with: &[u64]| Harm {
            kind,
            text: "ping, in µs".to_owned(),
            readings: [with.to_vec(), vec![500; with.len()]],
        };
        let limit = Duration::from_millis(200);
        assert!(harm(Kind::Probe, &[9_000, 14_000]).is_delay_below(limit));
        assert!(!harm(Kind::Probe, &[9_000, 201_000]).is_delay_below(limit));
        assert!(!harm(Kind::Losses, &[1]).is_delay_below(limit));
    }

    /// Returns whether a question is slower with a guest, given its times in tenths of a second.
    fn is_harm(times: &[[u64; 2]]) -> bool {
        let run = |tenths: u64| Outcome {
            probe: [("ping".to_owned(), tenths * 100_000)].into(),
            ..Outcome::default()
        };
        let pairs: Vec<[Outcome; 2]> = times.iter().map(|pair| pair.map(run)).collect();
        !worse(&Vec::from_iter(&pairs)).is_empty()
    }

    #[test]
    fn of_five_pairs_the_quartiles_decide() {
        assert!(!is_harm(&[[3, 0], [0, 2], [1, 1], [4, 4], [0, 0]]));
        assert!(!is_harm(&[[9, 0], [0, 0], [0, 0], [0, 0], [0, 0]]));
        assert!(is_harm(&[[3, 2], [4, 2], [0, 1], [3, 9], [5, 0]]));
    }

    #[test]
    fn it_is_tried_again_while_it_may_come_to_harm() {
        assert!(is_harm(&[[3, 0]]));
        assert!(is_harm(&[[3, 0], [0, 0]]));
        assert!(!is_harm(&[[3, 0], [0, 0], [0, 0]]));
        assert!(!is_harm(&[[2, 2], [9, 9]]));
        assert!(!is_harm(&[[3, 0], [2, 4], [2, 4]]));
    }
}
