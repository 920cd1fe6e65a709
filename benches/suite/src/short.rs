//! The few figures that a reader wants first, and their place in the README.

use crate::row::{Cell, OURS, Row};
use crate::table::shown;

/// Between these lines of a document the suite puts its short table.
const BEGIN: &str = "<!-- bench: ./scripts/bench writes this table -->\n";
const END: &str = "<!-- bench: end -->\n";

/// The beginning of a workload's name, and its label. The first OTP release counts.
const CHOSEN: [(&str, &str); 6] = [
    ("time to join", "Time from start until five nodes list it"),
    ("idle `beamlink join`", "Resident memory, idle"),
    (
        "`GenServer.call` to OTP",
        "`GenServer.call` to a BEAM, median",
    ),
    (
        "`GenServer.call` from OTP",
        "`GenServer.call` from a BEAM, median",
    ),
    ("messages to OTP", "Small messages to a BEAM"),
    (
        "`beamlink apply",
        "One call from a shell (`beamlink apply`)",
    ),
];

/// Returns the short table: workload, beamlink, a BEAM in its place, and all others.
pub(crate) fn table(rows: &[Row]) -> String {
    let mut out = "| | beamlink | a BEAM in its place | others |\n".to_owned();
    out.push_str("|---|---:|---:|---|\n");
    for (start, label) in CHOSEN {
        if let Some(row) = rows.iter().find(|row| row.workload.starts_with(start)) {
            out.push_str(&line(label, row));
        }
    }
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
        .map(|cell| format!("{}: {}", cell.contender, figure(cell)))
        .collect();
    format!(
        "| {label} | {} | {} | {} |\n",
        row.cell(OURS).map(figure).unwrap_or_default(),
        beam.map(figure).unwrap_or_default(),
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
    use crate::row::Cells;

    #[test]
    fn the_short_table_has_ours_the_beam_and_the_others() {
        let mut cells = Cells::default();
        for (name, figure) in [
            (OURS, 50.0),
            ("OTP 25", 100.0),
            ("OTP 27", 90.0),
            ("ei_rpc", 80.0),
        ] {
            cells.add(name, figure);
        }
        let row = Row::new(
            "calls",
            "`GenServer.call` to OTP 25, p50",
            "µs",
            cells,
            Vec::new(),
        );
        let text = table(&[row]);
        let line = "| `GenServer.call` to a BEAM, median | 50.0 µs | 100 µs | ei_rpc: 80.0 µs |\n";
        assert!(text.ends_with(line), "{text}");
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
