//! The table of all rows, as Markdown and as JSON.

use serde_json::{Value, json};

use crate::row::{Cell, OURS, Row};
use crate::series::Series;
use crate::short;

/// Four digits at most, none too many.
pub(crate) fn shown(figure: f64) -> String {
    let size = figure.abs();
    let digits = match size {
        _ if !figure.is_finite() => return "–".to_owned(),
        _ if size >= 100.0 => 0,
        _ if size >= 10.0 => 1,
        _ if size >= 1.0 => 2,
        _ => 3,
    };
    let plain = format!("{figure:.digits$}");
    let (whole, rest) = plain
        .split_once('.')
        .map_or((&*plain, ""), |(whole, rest)| (whole, rest));
    let mut grouped = String::new();
    for (at, digit) in whole.chars().enumerate() {
        let left = whole.len() - at;
        if at > 0 && left % 3 == 0 && !grouped.ends_with('-') {
            grouped.push(',');
        }
        grouped.push(digit);
    }
    if rest.is_empty() {
        grouped
    } else {
        format!("{grouped}.{rest}")
    }
}

/// Formats the least and the greatest figure: `80.1–90.5`, or one figure if they are alike.
pub(crate) fn range(cell: &Cell) -> String {
    let (least, greatest) = cell.range();
    match (shown(least), shown(greatest)) {
        (least, greatest) if least == greatest => least,
        (least, greatest) => format!("{least}–{greatest}"),
    }
}

/// `87.2 (80.1–90.5)`.
fn cell(cell: &Cell) -> String {
    match (shown(cell.median()), range(cell)) {
        (median, range) if median == range => median,
        (median, range) => format!("{median} ({range})"),
    }
}

/// Formats the range of beamlink's figure divided by that of `other`.
pub(crate) fn ratio(row: &Row, other: &Cell) -> String {
    let ratio = row.ratio(OURS, &other.contender);
    ratio.as_ref().map_or_else(|| "–".to_owned(), range)
}

fn line(row: &Row) -> String {
    let ours = row.cell(OURS).map_or_else(|| "–".to_owned(), cell);
    let (others, ratios): (Vec<String>, Vec<String>) = row
        .cells
        .iter()
        .filter(|cell| cell.contender != OURS)
        .map(|other| {
            (
                format!("{}: {}", other.contender, cell(other)),
                ratio(row, other),
            )
        })
        .unzip();
    let workload = if row.unit.is_empty() {
        row.workload.clone()
    } else {
        format!("{}, {}", row.workload, row.unit)
    };
    format!(
        "| {workload} | {ours} | {} | {} |\n",
        others.join("<br>"),
        ratios.join("<br>"),
    )
}

/// The document, with the title of each group that has rows.
pub(crate) fn markdown(series: &Series, titles: &[(&str, &str)]) -> String {
    let Series {
        machine,
        runs,
        rounds,
        rows,
        plots,
    } = series;
    let mut out = format!(
        "# Results of `./scripts/bench`\n\n{}\n- Runs: {runs}. Rounds in a run: {rounds}, but one \
         for a restore and for `inspect --watch`.\n\n\
         Each figure is the median of the runs, followed by their range. A ratio is beamlink's \
         figure\ndivided by the other one of the same run, and is given as its range over the \
         runs. For a time or a\nsize, less than 1 favours beamlink; for a rate, more does. p50 is the \
         median of single calls, and\np99 their 99th percentile. \
         [PERFORMANCE.md](../docs/PERFORMANCE.md) has the method and the limits.\n",
        machine.lines()
    );
    out.push_str(&format!("\n## In short\n\n{}", short::table(series)));
    for (group, title) in titles {
        let mine: Vec<&Row> = rows.iter().filter(|row| row.group == *group).collect();
        if mine.is_empty() {
            continue;
        }
        out.push_str(&format!("\n## {title}\n\n"));
        out.push_str("| workload | beamlink | others | ratio |\n");
        out.push_str("|---|---|---|---|\n");
        out.extend(mine.into_iter().map(line));
    }
    if !plots.is_empty() {
        out.push_str("\n## How the cost grows\n");
        for plot in plots {
            out.push_str(&format!(
                "\n![{}](../docs/images/{}.svg)\n",
                plot.title, plot.file
            ));
        }
    }
    out
}

pub(crate) fn json(series: &Series) -> Value {
    let row = |row: &Row| {
        let targets = row.targets.iter();
        let targets = targets.map(|it| json!({"asks": it.text(), "met": !row.misses(it)}));
        json!({
            "group": row.group,
            "workload": row.workload,
            "unit": row.unit,
            "cells": row.cells,
            "targets": Vec::from_iter(targets),
        })
    };
    json!({
        "machine": series.machine,
        "runs": series.runs,
        "rounds": series.rounds,
        "rows": Vec::from_iter(series.rows.iter().map(row)),
        "plots": series.plots,
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::series::tests::run;

    fn series() -> Series {
        let figures = |ours| [(OURS, ours), ("OTP 28", 4.0), ("ei", 0.5)];
        Series::of(&[1.0, 3.0, 2.0].map(|ours| run("call", &figures(ours)))).unwrap()
    }

    #[test]
    fn figures_have_four_digits_at_most() {
        let all = [0.1234, 1.234, 12.34, 123.4, 12_345.6, -5.5, f64::NAN];
        assert_eq!(
            all.map(shown),
            ["0.123", "1.23", "12.3", "123", "12,346", "-5.50", "–"]
        );
    }

    #[test]
    fn a_line_has_figures_and_ratios_but_no_targets() {
        let text = markdown(&series(), &[("calls", "Calls"), ("terms", "Terms")]);
        let line = "| call, µs | 2.00 (1.00–3.00) | OTP 28: 4.00<br>ei: 0.500 \
                    | 0.250–0.750<br>2.00–6.00 |\n";
        assert!(text.contains(line), "{text}");
        assert!(
            !text.contains("target") && text.contains("## Calls") && !text.contains("## Terms"),
            "{text}"
        );
    }

    #[test]
    fn the_json_has_the_same() {
        let value = json(&series());
        assert_eq!(value["runs"], 3);
        let row = &value["rows"][0];
        assert_eq!(row["cells"][0]["figures"], json!([1.0, 3.0, 2.0]));
        assert_eq!(row["targets"][0]["met"], false);
        assert_eq!(value["machine"]["cores"], 2);
    }
}
