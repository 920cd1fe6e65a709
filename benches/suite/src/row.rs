//! A row of the table: a workload, the figures of each contender in each round, and the targets for beamlink.

use std::iter::zip;

use serde::{Deserialize, Serialize};

/// Ours, by the name that it has in the table.
pub(crate) const OURS: &str = "beamlink";

/// One workload.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct Row {
    /// What `--only` chooses it by.
    pub(crate) group: String,
    pub(crate) workload: String,
    pub(crate) unit: String,
    pub(crate) cells: Vec<Cell>,
    pub(crate) targets: Vec<Target>,
}

/// The figures of one contender.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct Cell {
    pub(crate) contender: String,
    /// In a run, one figure for each round. In a series, the median of each run.
    pub(crate) figures: Vec<f64>,
}

impl Cell {
    fn sorted(&self) -> Vec<f64> {
        let mut sorted = self.figures.clone();
        sorted.sort_by(f64::total_cmp);
        sorted
    }

    pub(crate) fn median(&self) -> f64 {
        let sorted = self.sorted();
        sorted.get(sorted.len() / 2).copied().unwrap_or(f64::NAN)
    }

    /// The least and the greatest.
    pub(crate) fn range(&self) -> (f64, f64) {
        let sorted = self.sorted();
        let end = |at: Option<&f64>| at.copied().unwrap_or(f64::NAN);
        (end(sorted.first()), end(sorted.last()))
    }
}

/// What is asked of a contender, by itself or beside others: then of their ratio.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct Target {
    pub(crate) of: String,
    pub(crate) beside: Vec<String>,
    pub(crate) bound: Bound,
    pub(crate) figure: f64,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Bound {
    AtMost,
    AtLeast,
}

impl Target {
    pub(crate) fn at_most(figure: f64) -> Target {
        Target {
            of: OURS.to_owned(),
            beside: Vec::new(),
            bound: Bound::AtMost,
            figure,
        }
    }

    pub(crate) fn at_least(figure: f64) -> Target {
        Target {
            bound: Bound::AtLeast,
            ..Target::at_most(figure)
        }
    }

    /// Of another contender than ours.
    pub(crate) fn of(self, contender: &str) -> Target {
        Target {
            of: contender.to_owned(),
            ..self
        }
    }

    /// Times what these have, each of them.
    pub(crate) fn times<S: Into<String>>(self, beside: impl IntoIterator<Item = S>) -> Target {
        Target {
            beside: beside.into_iter().map(Into::into).collect(),
            ..self
        }
    }

    /// `≤ 0.4 × BEAM`.
    pub(crate) fn text(&self) -> String {
        let sign = match self.bound {
            Bound::AtMost => '≤',
            Bound::AtLeast => '≥',
        };
        let of = if self.of == OURS {
            String::new()
        } else {
            format!("{}: ", self.of)
        };
        if self.beside.is_empty() {
            format!("{of}{sign} {}", self.figure)
        } else {
            format!("{of}{sign} {} × {}", self.figure, self.beside.join(", "))
        }
    }

    fn holds(&self, seen: f64) -> bool {
        match self.bound {
            Bound::AtMost => seen <= self.figure,
            Bound::AtLeast => seen >= self.figure,
        }
    }
}

impl Row {
    pub(crate) fn new(
        group: &str,
        workload: impl Into<String>,
        unit: &str,
        cells: Cells,
        targets: Vec<Target>,
    ) -> Row {
        Row {
            group: group.to_owned(),
            workload: workload.into(),
            unit: unit.to_owned(),
            cells: cells.0,
            targets,
        }
    }

    pub(crate) fn cell(&self, contender: &str) -> Option<&Cell> {
        self.cells.iter().find(|cell| cell.contender == contender)
    }

    /// Returns the figure of `contender` divided by that of `other`, run by run.
    pub(crate) fn ratio(&self, contender: &str, other: &str) -> Option<Cell> {
        let pairs = zip(&self.cell(contender)?.figures, &self.cell(other)?.figures);
        Some(Cell {
            contender: other.to_owned(),
            figures: pairs.map(|(ours, theirs)| ours / theirs).collect(),
        })
    }

    /// Returns whether the median of the runs misses `target`, beside any of its contenders.
    pub(crate) fn misses(&self, target: &Target) -> bool {
        let misses = |cell: &Cell| !target.holds(cell.median());
        if target.beside.is_empty() {
            return self.cell(&target.of).is_some_and(misses);
        }
        let ratio = |other: &String| self.ratio(&target.of, other);
        target
            .beside
            .iter()
            .filter_map(ratio)
            .any(|ratio| misses(&ratio))
    }
}

/// Returns the name under which a contender's second setting is measured.
pub(crate) fn tuned(contender: &str) -> String {
    format!("{contender}, tuned")
}

/// Figures as they come, round by round.
#[derive(Debug, Clone, Default)]
pub(crate) struct Cells(Vec<Cell>);

impl Cells {
    pub(crate) fn add(&mut self, contender: &str, figure: f64) {
        match self.0.iter_mut().find(|cell| cell.contender == contender) {
            Some(cell) => cell.figures.push(figure),
            None => self.0.push(Cell {
                contender: contender.to_owned(),
                figures: vec![figure],
            }),
        }
    }

    /// Returns whether the [`tuned`] setting of `contender` is ahead of its default.
    pub(crate) fn is_tuned_better(&self, contender: &str, bound: Bound) -> bool {
        let median = |name: &str| self.medians().find(|it| it.0 == name).map(|it| it.1);
        match (median(contender), median(&tuned(contender)), bound) {
            (Some(default), Some(tuned), Bound::AtMost) => tuned < default,
            (Some(default), Some(tuned), Bound::AtLeast) => tuned > default,
            (default, ..) => default.is_none(),
        }
    }

    /// Keeps one of the two settings of `contender`, under its plain name.
    pub(crate) fn keep(&mut self, contender: &str, is_tuned: bool) {
        let second = tuned(contender);
        let dropped = if is_tuned { contender } else { &second };
        self.0.retain(|cell| cell.contender != dropped);
        if let Some(cell) = self.0.iter_mut().find(|cell| cell.contender == second) {
            contender.clone_into(&mut cell.contender);
        }
    }

    /// The medians by contender.
    pub(crate) fn medians(&self) -> impl Iterator<Item = (&str, f64)> {
        self.0.iter().map(|cell| (&*cell.contender, cell.median()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn row() -> Row {
        let mut cells = Cells::default();
        for (ours, beam) in [(1.0, 10.0), (3.0, 30.0), (2.0, 20.0)] {
            cells.add(OURS, ours);
            cells.add("OTP 25", beam);
        }
        cells.add("OTP 27", 4.0);
        Row::new("calls", "call", "µs", cells, Vec::new())
    }

    #[test]
    fn a_cell_has_a_median_and_a_range() {
        let row = row();
        let cell = row.cell("OTP 25").unwrap();
        assert_eq!((cell.median(), cell.range()), (20.0, (10.0, 30.0)));
    }

    #[test]
    fn a_target_is_missed_if_the_median_misses_it_beside_one_contender() {
        let row = row();
        assert!(!row.misses(&Target::at_most(0.1).times(["OTP 25"])));
        let both = Target::at_most(0.1).times(["OTP 25", "OTP 27"]);
        assert_eq!(both.text(), "≤ 0.1 × OTP 25, OTP 27");
        assert!(row.misses(&both));
        assert!(!row.misses(&Target::at_least(2.0)));
        assert!(row.misses(&Target::at_least(2.5)));
        assert!(row.misses(&Target::at_most(1.5)));
        let mut cells = Cells::default();
        for (ours, beam) in [(1.0, 4.0), (2.0, 2.0), (3.0, 4.0)] {
            cells.add(OURS, ours);
            cells.add("OTP 29", beam);
        }
        let uneven = Row::new("calls", "call", "µs", cells, Vec::new());
        assert!(uneven.misses(&Target::at_most(0.5).times(["OTP 29"])));
        assert!(!uneven.misses(&Target::at_most(0.75).times(["OTP 29"])));
        assert!(!row.misses(&Target::at_least(2.0).times(["OTP 29"])));
    }

    #[test]
    fn a_contender_keeps_its_better_setting() {
        for (bound, best) in [(Bound::AtMost, 1.0), (Bound::AtLeast, 3.0)] {
            let mut cells = Cells::default();
            cells.add("peer", 1.0);
            cells.add(&tuned("peer"), 3.0);
            cells.keep("peer", cells.is_tuned_better("peer", bound));
            assert_eq!(Vec::from_iter(cells.medians()), [("peer", best)]);
        }
    }
}
