//! The nodes that strategies list, all together.

use std::collections::{BTreeMap, BTreeSet};

use crate::NodeName;

/// The most nodes that all strategies together may list. A cluster of BEAMs, each connected with all others, is far smaller.
const MOST: usize = 1024;

/// The lists of all strategies.
#[derive(Debug, Default)]
pub(crate) struct Lists {
    lists: BTreeMap<usize, BTreeSet<NodeName>>,
    /// By how many strategies each node is listed.
    counts: BTreeMap<NodeName, usize>,
}

/// What a new list has changed.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct Change {
    /// Nodes that no strategy listed before.
    pub(crate) added: Vec<NodeName>,
    /// Nodes that no strategy lists any more.
    pub(crate) removed: Vec<NodeName>,
    /// How many nodes were left out, because there are too many.
    pub(crate) left_out: usize,
}

impl Lists {
    /// Replaces the list of `strategy`.
    pub(crate) fn replace(&mut self, strategy: usize, nodes: Vec<NodeName>) -> Change {
        let mut change = Change::default();
        let nodes: BTreeSet<NodeName> = nodes.into_iter().collect();
        let list = self.lists.entry(strategy).or_default();
        for node in list.extract_if(.., |node| !nodes.contains(node)) {
            if let Some(count) = self.counts.get_mut(&node) {
                *count -= 1;
                if *count == 0 {
                    self.counts.remove(&node);
                    change.removed.push(node);
                }
            }
        }
        for node in nodes {
            if list.contains(&node) {
                continue;
            }
            if !self.counts.contains_key(&node) {
                if self.counts.len() >= MOST {
                    change.left_out += 1;
                    continue;
                }
                change.added.push(node.clone());
            }
            *self.counts.entry(node.clone()).or_default() += 1;
            list.insert(node);
        }
        change
    }

    /// The nodes that `strategy` lists.
    pub(crate) fn of(&self, strategy: usize) -> Vec<NodeName> {
        let list = self.lists.get(&strategy);
        list.into_iter().flatten().cloned().collect()
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn node(number: usize) -> NodeName {
        format!("n{number}@host").parse().unwrap()
    }

    #[test]
    fn a_node_is_there_as_long_as_any_strategy_lists_it() {
        let mut lists = Lists::default();
        let added = |nodes| Change {
            added: nodes,
            ..Change::default()
        };
        let removed = |nodes| Change {
            removed: nodes,
            ..Change::default()
        };
        assert_eq!(
            lists.replace(0, vec![node(1), node(2), node(1)]),
            added(vec![node(1), node(2)])
        );
        assert_eq!(lists.replace(1, vec![node(2)]), Change::default());
        assert_eq!(lists.replace(0, vec![]), removed(vec![node(1)]));
        assert_eq!(lists.replace(1, vec![]), removed(vec![node(2)]));
        assert_eq!(lists.counts.len(), 0);
    }

    #[test]
    fn a_list_that_is_too_long_keeps_the_nodes_that_were_there() {
        let mut lists = Lists::default();
        lists.replace(0, vec![node(MOST + 5)]);
        let change = lists.replace(1, (0..MOST + 2).map(node).collect());
        assert_eq!((change.added.len(), change.left_out), (MOST - 1, 3));
        let change = lists.replace(1, (0..MOST + 2).map(node).collect());
        assert_eq!((change.added.len(), change.left_out), (0, 3));
        assert_eq!(lists.replace(0, vec![]).removed, [node(MOST + 5)]);
    }

    proptest! {
        /// The changes add up to the union of all lists.
        #[test]
        fn the_changes_add_up(steps in prop::collection::vec((0usize..3, prop::collection::vec(0usize..12, 0..8)), 1..40)) {
            let mut lists = Lists::default();
            let mut model: [BTreeSet<NodeName>; 3] = Default::default();
            let mut there = BTreeSet::new();
            for (strategy, nodes) in steps {
                let nodes: Vec<NodeName> = nodes.into_iter().map(node).collect();
                model[strategy] = nodes.iter().cloned().collect();
                let change = lists.replace(strategy, nodes);
                for node in change.added {
                    prop_assert!(there.insert(node));
                }
                for node in change.removed {
                    prop_assert!(there.remove(&node));
                }
                prop_assert_eq!(&there, &model.iter().flatten().cloned().collect());
                prop_assert_eq!(lists.of(strategy), model[strategy].iter().cloned().collect::<Vec<_>>());
            }
        }
    }
}
