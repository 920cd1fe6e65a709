//! Nodes and guests start in different orders.

use super::{CALM, nodes, seconds};
use crate::scenario::Step::{Passes, Starts, Whole};
use crate::scenario::{Kind, Peer, Scenario, Who};

pub(super) fn scenarios() -> Vec<Scenario> {
    vec![
        Scenario::new(
            "the guest starts first",
            3,
            vec![
                Starts(vec![Who::Guest]),
                Passes(seconds(1)),
                Starts(nodes(0..3)),
                Whole("start"),
            ],
        ),
        Scenario::new(
            "the guest starts before the last node",
            3,
            vec![
                Starts(nodes(0..2)),
                Whole("two"),
                Starts(vec![Who::Guest]),
                Whole("guest joins"),
                Starts(vec![Who::Node(2)]),
                Whole("the last joins"),
            ],
        )
        .mixed(),
        Scenario::new(
            "the guest starts last",
            3,
            vec![
                Starts(nodes(0..3)),
                Whole("start"),
                Starts(vec![Who::Guest]),
                Whole("guest joins"),
            ],
        )
        .mixed(),
        Scenario::new(
            "three nodes and the guest start at once",
            3,
            vec![
                Starts([nodes(0..3), vec![Who::Guest]].concat()),
                Whole("start"),
            ],
        ),
        Scenario::new(
            "four nodes and the guest start at once",
            4,
            vec![
                Starts([nodes(0..4), vec![Who::Guest]].concat()),
                Whole("start"),
            ],
        ),
        Scenario::new(
            "two guests start together",
            3,
            vec![
                Starts(nodes(0..3)),
                Whole("start"),
                Passes(CALM),
                Starts(vec![Who::Guest, Who::Another(1)]),
                Whole("both join"),
            ],
        ),
        Scenario::new(
            "four guests start together",
            3,
            vec![
                Starts(nodes(0..3)),
                Whole("start"),
                Passes(CALM),
                Starts(vec![
                    Who::Guest,
                    Who::Another(1),
                    Who::Another(2),
                    Who::Another(3),
                ]),
                Whole("all four join"),
            ],
        )
        .excused(
            Kind::Together,
            "A request to all visible nodes goes to seven nodes instead of three",
        ),
        seed_topology(),
    ]
}

/// Five nodes, a gateway and the guest start one after the other, and form a full mesh of seven.
fn seed_topology() -> Scenario {
    let mut steps = Vec::new();
    for at in 0..6 {
        steps.extend([Starts(vec![Who::Node(at)]), Whole("one more")]);
    }
    steps.extend([Passes(CALM), Starts(vec![Who::Guest]), Whole("guest joins")]);
    Scenario::new(
        "five ExESDB nodes, a gateway and the guest, one after the other",
        5,
        steps,
    )
    .peer(Peer::new("ex_esdb_gater", "gater00"))
    .mixed()
}
