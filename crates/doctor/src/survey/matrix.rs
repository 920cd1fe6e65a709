//! The matrix that says which node lists which.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use super::facts::Facts;
use super::node::Examined;
use super::services::Services;
use crate::NodeName;

/// Records which nodes have each other in `Node.list()`, among the nodes that answered.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Matrix {
    /// The nodes that returned their list. Hidden nodes are left out, because nobody lists them.
    pub nodes: Vec<NodeName>,
    /// The row and column of each node.
    places: HashMap<NodeName, usize>,
    /// Each row says which nodes one node lists.
    rows: Vec<Vec<bool>>,
    /// The pairs of nodes that need no connection, as indices into `nodes`. Each pair is stored in
    /// both orders.
    optional: BTreeSet<(usize, usize)>,
}

impl Matrix {
    /// Makes the matrix of all nodes that answered.
    pub(crate) fn of(all: &[Examined]) -> Matrix {
        Matrix::of_those(all, |_| true)
    }

    /// The same with only some of the nodes.
    pub(crate) fn of_those(all: &[Examined], is_wanted: fn(&Facts) -> bool) -> Matrix {
        Matrix::of_lists(all.iter().filter_map(|node| {
            let facts = node.facts.as_ref()?;
            (!facts.hidden && is_wanted(facts)).then_some((&node.node, &facts.nodes))
        }))
    }

    /// Builds the matrix of the BEAMs, but leaves out each connection over which neither node gets
    /// an answer to its ping. Nodes keep listing such a dead connection for a minute.
    pub(crate) fn working(all: &[Examined], services: &BTreeMap<NodeName, Services>) -> Matrix {
        let mut matrix = Matrix::of_those(all, Facts::is_beam);
        let misses = |one, other| services.get(one).is_some_and(|it| it.misses(other));
        for (one, row) in matrix.nodes.iter().zip(&mut matrix.rows) {
            for (other, lists) in matrix.nodes.iter().zip(row) {
                *lists &= !(misses(one, other) && misses(other, one));
            }
        }
        matrix
    }

    /// Makes the matrix of these nodes, each with those that it lists.
    pub(crate) fn of_lists<'a>(
        lists: impl Iterator<Item = (&'a NodeName, &'a Vec<NodeName>)>,
    ) -> Matrix {
        let (nodes, lists): (Vec<&NodeName>, Vec<&Vec<NodeName>>) = lists.unzip();
        let nodes: Vec<NodeName> = nodes.into_iter().cloned().collect();
        let places: HashMap<NodeName, usize> = nodes.iter().cloned().zip(0..).collect();
        let row = |listed: &Vec<NodeName>| {
            let mut row = vec![false; nodes.len()];
            for place in listed.iter().filter_map(|node| places.get(node)) {
                row[*place] = true;
            }
            row
        };
        let rows = lists.into_iter().map(row).collect();
        Matrix {
            nodes,
            places,
            rows,
            optional: BTreeSet::new(),
        }
    }

    /// Marks the pairs of nodes that are unconnected on purpose as optional. In such a pair, the
    /// two are linked through other nodes, one of them has `connect_all` off, and no discovery
    /// strategy would connect them.
    pub(crate) fn with_topology(
        mut self,
        all: &[Examined],
        services: &BTreeMap<NodeName, Services>,
    ) -> Matrix {
        let is_selective = |it: &&Examined| {
            it.facts
                .as_ref()
                .is_some_and(|facts| facts.connect_all.as_deref() == Some("false"))
        };
        let parts = self.parts();
        for one in all.iter().filter(is_selective) {
            let part = parts.iter().find(|part| part.contains(&one.node));
            for other in all
                .iter()
                .filter(|it| part.is_some_and(|part| part.contains(&it.node)))
            {
                let is_wanted = one.wants(&other.node, services)
                    || other.wants(&one.node, services)
                    || one.gossips() && other.gossips();
                let is_listed = one.lists(&other.node) || other.lists(&one.node);
                if let (false, Some(&one), Some(&other)) = (
                    is_wanted || is_listed,
                    self.places.get(&one.node),
                    self.places.get(&other.node),
                ) {
                    self.optional.extend([(one, other), (other, one)]);
                }
            }
        }
        self
    }

    /// Returns whether the two nodes are not connected on purpose, by `-connect_all false`.
    pub fn is_optional(&self, one: &NodeName, other: &NodeName) -> bool {
        let places = self.places.get(one).zip(self.places.get(other));
        places.is_some_and(|(one, other)| self.optional.contains(&(*one, *other)))
    }

    /// Returns whether `other` is in the `Node.list()` of `one`. Returns `false` if either node is
    /// not in the matrix.
    pub fn lists(&self, one: &NodeName, other: &NodeName) -> bool {
        let places = (self.places.get(one), self.places.get(other));
        matches!(places, (Some(one), Some(other)) if self.rows[*one][*other])
    }

    fn are_connected(&self, one: usize, other: usize) -> bool {
        self.rows[one][other] && self.rows[other][one]
    }

    /// Returns the pairs that are not connected, and should be.
    pub(crate) fn missing(&self) -> Vec<(&NodeName, &NodeName)> {
        let pairs = (0..self.nodes.len())
            .flat_map(|one| (one + 1..self.nodes.len()).map(move |other| (one, other)));
        pairs
            .filter(|(one, other)| !self.are_connected(*one, *other))
            .filter(|pair| !self.optional.contains(pair))
            .map(|(one, other)| (&self.nodes[one], &self.nodes[other]))
            .collect()
    }

    /// Returns the parts of the cluster that have no connection between each other, the largest first.
    pub(crate) fn parts(&self) -> Vec<Vec<NodeName>> {
        let mut is_seen = vec![false; self.nodes.len()];
        let mut parts: Vec<Vec<NodeName>> = Vec::new();
        for start in 0..self.nodes.len() {
            let mut part = Vec::new();
            let mut waiting = vec![start];
            while let Some(node) = waiting.pop() {
                if std::mem::replace(&mut is_seen[node], true) {
                    continue;
                }
                part.push(self.nodes[node].clone());
                let others = 0..self.nodes.len();
                waiting.extend(
                    others.filter(|other| !is_seen[*other] && self.are_connected(node, *other)),
                );
            }
            part.sort();
            parts.extend(Some(part).filter(|part| !part.is_empty()));
        }
        parts.sort_by_key(|part| std::cmp::Reverse(part.len()));
        parts
    }
}
