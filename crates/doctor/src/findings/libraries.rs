//! Guests to which a library of the cluster gives work that they cannot do, or would give it.

use std::collections::{BTreeMap, BTreeSet};

use crate::NodeName;
use crate::cluster::{Library, ROUTER_EFFECT, ROUTER_REMEDY, Ring, Signs};
use crate::code::Code;
use crate::finding::{Finding, Subject};
use crate::remedy::{connects, passive, restarts};
use crate::survey::{Facts, Survey};

/// What a library on one node means for one guest.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
enum Effect {
    /// It counts the guest, which is visible there.
    Counts,
    /// Its ring accepts the guest's name.
    Ring { is_connected: bool, remedy: String },
    /// It would count the guest, which is not visible there.
    Hides,
    /// It has a ring that may accept the guest's name.
    Unreadable,
    /// It has a router that keeps the nodes which were connected at its start.
    Keeps,
}

pub(super) fn findings(survey: &Survey) -> Vec<Finding> {
    let answered =
        (survey.nodes.iter()).filter_map(|node| Some((&node.node, node.facts.as_ref()?)));
    // Skip the guests of other clusters, for which the survey has also read the signs.
    let belongs = |guest: &NodeName| {
        let mut facts = answered.clone().map(|(_, facts)| facts);
        survey.named.contains(guest) || facts.any(|facts| facts.is_connected_to(guest))
    };
    let mut users: BTreeMap<(&NodeName, Library, Effect), Vec<&str>> = BTreeMap::new();
    for (node, facts) in answered.clone() {
        let services = survey.services.get(node);
        let Some(Ok(libraries)) = services.map(|services| &services.libraries) else {
            continue;
        };
        let mut note = |guest, (library, effect)| {
            let users = users.entry((guest, library, effect)).or_default();
            users.push(node.as_str());
        };
        for (guest, signs) in libraries.signs.iter().filter(|(guest, _)| belongs(guest)) {
            for effect in effects(guest, signs, facts) {
                note(guest, effect);
            }
        }
        for (guest, _) in answered.clone().filter(|(_, guest)| !guest.is_beam()) {
            let is_counted = facts.is_connected_to(guest) && !Library::Swarm.ignores(guest, false);
            if libraries.has_swarm && is_counted {
                note(guest, (Library::Swarm, Effect::Counts));
            }
        }
    }
    let users = users.into_iter();
    users
        .map(|((guest, library, effect), users)| finding(guest, library, effect, &users.join(", ")))
        .collect()
}

/// Returns what the `signs` of the node with these `facts` mean for `guest`. A guest may be visible
/// to one node, hidden from another, and not connected to a third.
fn effects(guest: &NodeName, signs: &Signs, facts: &Facts) -> BTreeSet<(Library, Effect)> {
    let counting = match facts.nodes.contains(guest) {
        true => Effect::Counts,
        false => Effect::Hides,
    };
    let hides = signs
        .hides
        .iter()
        .map(|library| (*library, counting.clone()));
    let rings = signs.rings.iter().map(|ring| {
        let (is_connected, remedy) = (facts.is_connected_to(guest), ring.advice(guest));
        (
            ring.library,
            Effect::Ring {
                is_connected,
                remedy,
            },
        )
    });
    let unreadable = signs.unreadable.iter();
    let unreadable = unreadable.map(|library| (*library, of_unreadable(guest, signs, *library)));
    let router = signs
        .keeps_guest
        .then_some((Library::Cachex, Effect::Keeps));
    hides.chain(rings).chain(unreadable).chain(router).collect()
}

/// Returns what the rings of `library` that cannot be read mean for `guest`.
fn of_unreadable(guest: &NodeName, signs: &Signs, library: Library) -> Effect {
    let with_guest = signs.unreadable_with_guest;
    let Some(ring) = with_guest.filter(|ring| ring.library == library) else {
        return Effect::Unreadable;
    };
    // Do not advise a `remsh` name if the guest has one already, and the ring lists it all the
    // same.
    let ring = Ring {
        ignores_safe_name: ring.ignores_safe_name && !library.ignores(guest, false),
        ..ring
    };
    Effect::Ring {
        is_connected: true,
        remedy: ring.advice(guest),
    }
}

/// Returns the finding for `guest` beside `library`, which runs on the nodes `users`.
fn finding(guest: &NodeName, library: Library, effect: Effect, users: &str) -> Finding {
    let found = |seen: &str| {
        let seen = format!("{library} on {users} {seen}");
        Finding::new(Code::GuestCounted, Subject::Node(guest.clone()), seen)
    };
    let counted = || found(library.effect()).advise(connects(library.remedy()));
    match effect {
        Effect::Counts if library == Library::Swarm => counted().hint(),
        Effect::Counts => counted(),
        Effect::Ring {
            is_connected: true,
            remedy,
        } => found("has a ring that gives keys to this node").advise(restarts(remedy)),
        Effect::Ring { remedy, .. } => found("has a ring that would give keys to this node")
            .means("a guest stays away from such a node, so it is not in that Node.list/0")
            .advise(restarts(remedy)),
        Effect::Hides => found("would give work to this node if it were visible")
            .means("a guest hides beside that library, so it is only in Node.list(:hidden)")
            .advise(passive(
                "nothing, unless the guest must be in Node.list/0; see docs/SAFETY.md",
            ))
            .hint(),
        Effect::Unreadable => found("has a ring whose lists cannot be read")
            .means("if that ring takes the guest, the keys that it gives to it are lost")
            .advise(match library.ignores(guest, false) {
                true => passive("nothing, unless the application has changed the ring's lists"),
                false => connects(library.remedy()),
            })
            .hint(),
        Effect::Keeps => found(ROUTER_EFFECT).advise(restarts(ROUTER_REMEDY)).hint(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster::Ring;
    use crate::severity::Severity::{self, Fault, Hint};
    use crate::survey::{Examined, Libraries, Reach, Services};

    /// What is found for a guest beside a node with these signs. `hidden` is `None` if the two are
    /// not connected.
    fn found(is_named: bool, hidden: Option<bool>, signs: &Signs) -> Vec<Severity> {
        let guest: NodeName = "guest@h".parse().unwrap();
        let nodes = vec![Examined {
            node: "app@h".parse().unwrap(),
            reach: Reach::default(),
            facts: Some(Facts {
                machine: Some("BEAM".to_owned()),
                nodes: Vec::from_iter((hidden == Some(false)).then(|| guest.clone())),
                connections: Vec::from_iter(hidden.map(|_| (guest.clone(), [127, 0, 0, 1].into()))),
                ..Facts::default()
            }),
            stores: None,
            others: Vec::new(),
        }];
        let services = Services {
            libraries: Ok(Libraries {
                has_swarm: false,
                signs: BTreeMap::from([(guest.clone(), signs.clone())]),
            }),
            ..Services::default()
        };
        let findings = findings(&Survey {
            services: BTreeMap::from([(nodes[0].node.clone(), services)]),
            nodes,
            named: Vec::from_iter(is_named.then_some(guest)),
            ..Survey::default()
        });
        findings.iter().map(|finding| finding.severity).collect()
    }

    #[test]
    fn a_ring_is_a_fault_and_a_library_from_which_the_guest_hides_is_a_hint() {
        let [mut quantum, mut ring, mut router] = [(); 3].map(|()| Signs::default());
        quantum.hides.push(Library::Quantum);
        ring.rings.push(Ring {
            library: Library::Libring,
            ignores_safe_name: true,
            creation: 1,
        });
        router.keeps_guest = true;
        for (hidden, of_quantum) in [(Some(false), Fault), (Some(true), Hint), (None, Hint)] {
            assert_eq!(found(true, hidden, &quantum), [of_quantum]);
            assert_eq!(found(true, hidden, &ring), [Fault]);
            assert_eq!(found(false, hidden, &ring).is_empty(), hidden.is_none());
            assert_eq!(found(true, hidden, &router), [Hint]);
            assert_eq!(found(true, hidden, &Signs::default()), []);
        }
    }

    #[test]
    fn a_ring_that_cannot_be_read_is_a_fault_only_if_it_lists_the_guest() {
        let mut signs = Signs::default();
        signs.unreadable = vec![Library::Libring, Library::Cachex];
        assert_eq!(found(false, Some(false), &signs), [Hint, Hint]);
        signs.unreadable_with_guest = Some(Ring {
            library: Library::Libring,
            ignores_safe_name: true,
            creation: 1,
        });
        assert_eq!(found(false, Some(false), &signs), [Fault, Hint]);
    }
}
