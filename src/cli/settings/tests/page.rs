//! `docs/CONFIGURATION.md` has a row for each setting.

use std::fmt::Write;

use super::super::table::{self, Setting};

const PAGE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/docs/CONFIGURATION.md");
const BEGIN: &str = "settings_page -->\n";
const END: &str = "\n<!-- end -->";

fn rows() -> String {
    let mut text = String::new();
    let mut heading = "";
    for setting in table::all() {
        if setting.heading != heading {
            heading = setting.heading;
            let columns = "| key | flag | variables | default | |\n|---|---|---|---|---|";
            writeln!(text, "\n## {heading}\n\n{columns}").unwrap();
        }
        writeln!(text, "{}", row(setting)).unwrap();
    }
    text
}

fn row(setting: &Setting) -> String {
    let code = |text: &&str| format!("`{text}`");
    let variables: Vec<String> = setting.env.iter().map(code).collect();
    let default = setting.default.as_ref().map(code);
    let cells = [
        code(&setting.key),
        format!("`--{}`", setting.flag),
        variables.join(", "),
        default.unwrap_or_default(),
        setting.help.replace('<', "\\<"),
    ];
    format!(
        "| {} |",
        cells.map(|cell| cell.replace('|', "\\|")).join(" | ")
    )
}

#[test]
fn the_settings_page_has_the_table() {
    let page = std::fs::read_to_string(PAGE).unwrap();
    let (before, rest) = page.split_once(BEGIN).unwrap();
    let (table, after) = rest.split_once(END).unwrap();
    if std::env::var_os("WRITE_DOCS").is_some() {
        let page = [before, BEGIN, &rows(), END, after].concat();
        return std::fs::write(PAGE, page).unwrap();
    }
    assert!(
        table == rows(),
        "write it again: WRITE_DOCS=1 cargo test --bin beamlink settings_page"
    );
}
