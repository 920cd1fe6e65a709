//! The few figures that a reader wants first, and their place in the README.

use crate::row::{Cell, OURS, Row};
use crate::series::Series;
use crate::table::{ratio, shown};

/// Between these lines of a document the suite puts its short table.
const BEGIN: &str = "<!-- bench: ./scripts/bench writes this table -->\n";
const END: &str = "<!-- bench: end -->\n";

/// The beginning of a workload's name, and its label. `OTP` stands for the first release.
const CHOSEN: [(&str, &str); 3] = [
    ("time to join", "Time from start until five nodes list it"),
    ("idle `beamlink join`", "Resident memory, idle"),
    ("`beamlink apply", "One call from a shell"),
];

/// Returns the short table, and below it the conditions of its figures.
pub(crate) fn table(series: &Series) -> String {
    let release = series.machine.otp.first().map_or("OTP", String::as_str);
    let mut out = format!("| | beamlink | {release} in its place | ratio | others, and ratio |\n");
    out.push_str("|---|---:|---:|---:|---|\n");
    for (start, label) in CHOSEN {
        let start = start.replace("OTP", release);
        let mut rows = series.rows.iter();
        if let Some(row) = rows.find(|row| row.workload.starts_with(&start)) {
            out.push_str(&line(label, row));
        }
    }
    out.push_str(&format!(
        "\nEach figure is the median of {} runs against {release}. A ratio is beamlink's figure \
         divided by the\nother one, as its range over the runs. beamlink is built as by \
         `cargo install`.\n",
        series.runs
    ));
    out
}

fn line(label: &str, row: &Row) -> String {
    let figure = |cell: &Cell| format!("{} {}", shown(cell.median()), row.unit);
    let is_beam = |name: &str| name.starts_with("OTP") || name == "Elixir";
    let beam = row.cells.iter().find(|cell| is_beam(&cell.contender));
    let others: Vec<String> = row
        .cells
        .iter()
        .filter(|cell| cell.contender != OURS && !is_beam(&cell.contender))
        .map(|cell| format!("{}: {}, {}", cell.contender, figure(cell), ratio(row, cell)))
        .collect();
    format!(
        "| {label} | {} | {} | {} | {} |\n",
        row.cell(OURS).map(figure).unwrap_or_default(),
        beam.map(figure).unwrap_or_default(),
        beam.map(|beam| ratio(row, beam)).unwrap_or_default(),
        others.join("<br>")
    )
}

/// `document` with `table` between the marks; `None` when it has none.
pub(crate) fn put(document: &str, table: &str) -> Option<String> {
    let (before, rest) = document.split_once(BEGIN)?;
    let (_, after) = rest.split_once(END)?;
    Some(format!("{before}{BEGIN}\n{table}\n{END}{after}"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::series::tests::run;

    #[test]
    fn the_short_table_has_ours_the_beam_and_the_others() {
        let figures = |ours| [(OURS, ours), ("OTP 28", 100.0), ("erl_dist", 80.0)];
        let runs = [40.0, 50.0, 80.0].map(|it| run("time to join", &figures(it)));
        let text = table(&Series::of(&runs).unwrap());
        let line = "| 50.0 µs | 100 µs | 0.400–0.800 | erl_dist: 80.0 µs, 0.500–1.00 |\n";
        assert!(text.contains(line), "{text}");
        assert!(text.contains("3 runs against OTP 28"), "{text}");
    }

    #[test]
    fn it_is_put_between_the_marks_and_again() {
        let document = format!("before\n{BEGIN}old\n{END}after\n");
        let once = put(&document, "| a |\n").unwrap();
        assert_eq!(once, format!("before\n{BEGIN}\n| a |\n\n{END}after\n"));
        assert_eq!(put(&once, "| a |\n").unwrap(), once);
        assert_eq!(put("no marks", "| a |\n"), None);
    }
}
