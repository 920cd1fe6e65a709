//! Nothing in its past keeps a node out of its cluster.
//!
//! A guest lives through a generated [`History`], in which the real state machines decide: the
//! membership, the visibility and the form of the name. Then nothing changes any more, and three
//! things must hold. The first one wins over the others.
//!
//! 1. The [witness](witness::Witness) has seen no rule of docs/SAFETY.md broken.
//! 2. Each peer lists the guest about as soon as it lists one that has just started.
//! 3. Each peer that answers lists the guest if it would list a BEAM of that name.
//!
//! A history with a hash ring runs twice: for a `join` with a name of its own, and for one with the
//! default name, which renames itself.
//!
//! `HISTORIES=50000` sets the number of seeds. `HISTORY=N` runs only that seed, and prints what
//! happens.

mod guest;
mod history;
mod rule;
mod witness;
mod world;

use std::collections::BTreeMap;
use std::io::Write as _;
use std::sync::LazyLock;

use self::guest::Guest;
use self::history::{History, Millis, Name, Sign, Silence, Source};
use self::rule::Rule;
use self::world::World;

/// How much later a peer may list the guest than it would list a newly started one.
const SOON: Millis = 10_000;
/// Replaces `SOON` for a peer that has refused the guest or kept losing its connection, if the
/// guest gets no sign that this peer has changed.
const UNNOTICED: Millis = 60_000;
/// If a peer does not list the guest after this time, the test assumes that it never will.
const NEVER: Millis = 280_000;

/// How long the guest runs if a peer is silent. It is longer than `PATIENCE`, after which the guest
/// may hide.
const PATIENT: Millis = 450_000;

/// These seeds have rare situations: a hidden guest reappears beside ExESDB, a silent peer
/// restarts during a question, and an avoided release restarts.
const RARE: [u64; 3] = [1_410, 11_710, 20_545];

static TRACED: LazyLock<Option<u64>> = LazyLock::new(|| variable("HISTORY"));

fn variable(name: &str) -> Option<u64> {
    Some(std::env::var(name).ok()?.parse().unwrap())
}

fn is_traced() -> bool {
    TRACED.is_some()
}

#[test]
fn nothing_in_its_past_keeps_a_node_out_of_its_cluster() {
    let count = variable("HISTORIES").unwrap_or(1_000);
    let rare = RARE.into_iter().filter(|seed| *seed >= count);
    match *TRACED {
        Some(seed) => check([seed], |_| true),
        None => check((0..count).chain(rare), |_| true),
    }
}

/// This test checks only the rules about ExESDB and libraries, because a guest is late or stays out
/// in about one history of 5,000.
#[test]
#[ignore = "long"]
fn no_history_from_a_random_seed_harms_exesdb_or_a_library() {
    let first = u64::from(rand::random::<u32>());
    let seeds = first..first + variable("HISTORIES").unwrap_or(10_000);
    // Write past the test harness, which shows the output of `eprintln!` only after a failure.
    writeln!(std::io::stderr(), "the histories have the seeds {seeds:?}").unwrap();
    check(seeds, Rule::protects_cluster);
}

/// Runs the histories of `seeds`, and fails if one breaks a rule that `counts`.
fn check(seeds: impl IntoIterator<Item = u64>, counts: impl Fn(Rule) -> bool) {
    let mut failures = BTreeMap::<_, Vec<u64>>::new();
    for seed in seeds {
        let history = History::generate(seed);
        if is_traced() {
            history.peers.iter().for_each(|peer| eprintln!("{peer:?}"));
            eprintln!(
                "fixed port: {}, {:?}",
                history.has_fixed_port, history.before
            );
        }
        let default_name = history.has_ring().then_some(Name::Default);
        for name in [Name::Own].into_iter().chain(default_name) {
            if let Err(rule) = judge(&history, name)
                && counts(rule)
            {
                failures.entry((rule, name)).or_default().push(seed);
            }
        }
    }
    let lines = failures.iter().map(|((rule, name), seeds)| {
        let (count, first) = (seeds.len(), &seeds[..seeds.len().min(8)]);
        format!("{rule} (name: {name:?}): {count} histories, such as {first:?}\n")
    });
    assert!(failures.is_empty(), "{}", String::from_iter(lines));
}

/// Runs `history` for a guest that starts under `name`. Returns the gravest rule that it breaks.
fn judge(history: &History, name: Name) -> Result<(), Rule> {
    if is_traced() {
        eprintln!("a guest with the name {name:?}:");
    }
    let world = World::new(history, name);
    let mut guest = Guest::start(world, history.is_long, history.is_name_open);
    for (pause, change) in &history.changes {
        guest.run(guest.world.now + pause, |_| false);
        guest.suffer(*change);
    }
    let last_change = guest.world.clone();
    // Run for `SOON` even if all peers list the guest, because it may still have to hide or to
    // change its name.
    guest.run(last_change.now + SOON, |_| false);
    let is_in = |guest: &Guest<'_>| {
        !guest.is_renaming() && (0..history.peers.len()).all(|at| !is_missed(guest, at))
    };
    guest.run(last_change.now + NEVER, is_in);
    if (0..history.peers.len()).any(|at| guest.world.silence(at).is_some()) {
        guest.run(last_change.now + PATIENT, |_| false);
    }
    let gets_work = (0..history.peers.len()).any(|at| gets_work(&guest, at));
    let must_rename = guest.world.name == Name::Default && guest.witness.has_met_ring();
    guest.witness.check(!gets_work, Rule::GetsWork);
    guest.witness.check(!must_rename, Rule::KeepsDefaultName);
    if let Some(rule) = guest.witness.broken_rule {
        return Err(rule);
    }
    if let Some(at) = (0..history.peers.len()).find(|at| is_missed(&guest, *at)) {
        return Err(match listed_if_new(&guest, &last_change, at) {
            Some(_) => Rule::OutUnlikeNewGuest,
            None => Rule::OutUnlikeBeam,
        });
    }
    // Compare the guest with a new one, unless it has restarted under another name since the last
    // change. It is then a new guest itself.
    for at in (0..history.peers.len()).filter(|_| guest.started <= last_change.now) {
        let Some(link) = guest.world.links[at].filter(|link| !link.is_hidden) else {
            continue;
        };
        if link.since > last_change.now + SOON
            && !is_excused(&guest, at)
            && let Some(new) = listed_if_new(&guest, &last_change, at)
            && link.since > deadline(&guest, at, new)
        {
            return Err(Rule::Late);
        }
    }
    Ok(())
}

/// Returns whether a library of the peer `at` has counted the guest for longer than a check takes.
fn gets_work(guest: &Guest<'_>, at: usize) -> bool {
    let world = &guest.world;
    let (Some(link), Some(sign)) = (world.links[at], world.sign(at)) else {
        return false;
    };
    let is_checked = world.now > link.since.max(world.booted_at(at)) + 2_000;
    is_checked && (sign != Sign::Hides || !link.is_hidden)
}

/// Returns whether the peer `at` does not list the guest, although it would list a BEAM.
fn is_missed(guest: &Guest<'_>, at: usize) -> bool {
    let (world, peer) = (&guest.world, &guest.world.history.peers[at]);
    let lists_beam = world.has_cookie(at) && (peer.is_reachable || can_dial(guest, at));
    lists_beam && !world.is_visible_to(at) && !is_excused(guest, at)
}

fn can_dial(guest: &Guest<'_>, at: usize) -> bool {
    let peer = &guest.world.history.peers[at];
    peer.dials && peer.name.is_long() == guest.own.is_long()
}

/// Returns whether a rule lets the guest stay away from the peer `at`.
fn is_excused(guest: &Guest<'_>, at: usize) -> bool {
    let (world, history) = (&guest.world, guest.world.history);
    if world.sign(at).is_some() || guest.witness.has_met_hiding_sign() {
        return true;
    }
    // The guest cannot learn that a ring is gone from a peer that it cannot ask. If that ring has
    // accepted the hidden node, an undecided guest also sends no heartbeats while that peer runs.
    let keeps_ring = |at: usize| {
        let peer = &history.peers[at];
        guest.state.avoids(&peer.name) && (peer.closes_hidden || !peer.is_reachable)
    };
    let silences = |at: usize| {
        let name = &history.peers[at].name;
        world.runs[at].is_some() && guest.state.has_ring_for_hidden_node(name)
    };
    let is_silenced = !guest.state.is_decided() && (0..history.peers.len()).any(silences);
    if keeps_ring(at) && !can_dial(guest, at) || is_silenced && !history.peers[at].is_reachable {
        return true;
    }
    let is_silent = |at: usize| world.has_cookie(at) && world.silence(at).is_some();
    let shows_type = world.silence(at) == Some(Silence::Foreign) && history.peers[at].is_reachable;
    // Excuse the guest if this peer is silent, unless its EPMD shows that it is not a BEAM. Once
    // the guest has met ExESDB, any silent peer is an excuse.
    if is_silent(at) && !shows_type
        || guest.witness.has_met_exesdb() && (0..history.peers.len()).any(is_silent)
    {
        return true;
    }
    let can_be_asked = |at: usize| {
        let peer = &history.peers[at];
        let dials_hidden_node =
            can_dial(guest, at) && peer.source == Source::Heard && !history.has_fixed_port;
        let answers_for_it = |member: usize| {
            member != at && guest.witness.peers[member].is_exesdb && world.is_visible_to(member)
        };
        !peer.closes_hidden && (peer.is_reachable || dials_hidden_node)
            || world.listed_by(at).into_iter().any(answers_for_it)
    };
    if guest.state.why_hidden().is_some() {
        // A hidden guest becomes visible only when a connected node with the defect admits it. So
        // excuse it if such a cluster objects, or if no such node is connected.
        let is_exesdb = |at: &usize| history.peers[*at].has_defect && world.has_cookie(*at);
        let objects = |at: usize| {
            world.clusters[history.peers[at].cluster]
                .objection
                .is_some()
        };
        let mut exesdb = (0..history.peers.len()).filter(is_exesdb);
        return exesdb.clone().any(objects) || exesdb.all(|at| world.links[at].is_none());
    }
    let (peer, past) = (&history.peers[at], &guest.witness.peers[at]);
    // Excuse the guest if an attempt on a peer that it has only heard has failed. The guest then
    // waits long before the next attempt, so only a dial by the peer could connect them sooner.
    let is_stranger = match world.links[at] {
        Some(_) => past.was_stranger,
        None => past.is_stranger(),
    };
    let waits_long = is_stranger && peer.source == Source::Heard;
    waits_long && (!can_dial(guest, at) || peer.closes_hidden)
        || guest.witness.has_met_exesdb() && !can_be_asked(at)
}

/// Returns when the peer `at` lists a guest of the same name that starts at the `last_change`.
fn listed_if_new(guest: &Guest<'_>, last_change: &World<'_>, at: usize) -> Option<Millis> {
    if is_traced() {
        eprintln!("a new guest, for the peer {at}:");
    }
    let mut new = Guest::start(last_change.clone(), guest.own.is_long(), false);
    new.run(last_change.now + NEVER, |new| new.world.is_visible_to(at));
    new.world.is_visible_to(at).then_some(new.world.now)
}

/// Returns the latest time at which the peer `at` must list the guest, given that it would list a
/// newly started guest at the time `new`.
fn deadline(guest: &Guest<'_>, at: usize, new: Millis) -> Millis {
    let (peers, past) = (&guest.world.history.peers, &guest.witness.peers[at]);
    // Allow 11 s after each lost connection. For that long, the guest may neither dial that peer
    // nor send heartbeats.
    let guards = guest.witness.peers.iter().map(|past| past.lost_at + 11_000);
    let admissions = guest
        .world
        .clusters
        .iter()
        .filter_map(|cluster| cluster.admitted_at);
    // Allow 10 s after the guest's start, because it accepts a peer that cannot be asked only then.
    let guards = guards.chain([guest.started + 10_000]);
    // If the peer was silent, allow for one more pause between two questions. These pauses grow to
    // a quarter of the time for which it was silent.
    let silence = peers[at]
        .silence
        .filter(|_| guest.world.silence(at).is_none());
    let pause = silence.map(|(_, length)| guest.world.answers_from(at) + length / 4);
    let guards = guards.chain(pause);
    let waits_end = guards.chain(admissions).chain([past.changed_at, new]).max();
    // Add a margin for slow peers. A new guest dials a configured peer at once, whereas look-ups
    // must find a lost peer for the whole grace period before it is dialled.
    let slowest = peers.iter().map(|peer| peer.latency).max().unwrap_or(0);
    let is_unnoticed = past.was_refusing || past.sign.is_some() || past.short_connections > 3;
    waits_end.unwrap_or(new) + 5 * slowest + if is_unnoticed { UNNOTICED } else { SOON }
}
