//! `/`: the page in one answer, joined from the files in `page/`.

use std::sync::LazyLock;

use axum::http::header;
use axum::response::{IntoResponse, Response};
use sha2::{Digest, Sha256};

const HTML: &str = include_str!("page/page.html");
const STYLE: &str = include_str!("page/page.css");
const SOURCES: &str = concat!(
    include_str!("page/names.js"),
    include_str!("page/layout.js"),
    include_str!("page/picture.js"),
    include_str!("page/history.js"),
    include_str!("page/fill.js"),
    include_str!("page/steps.js"),
    include_str!("page/procedures.js"),
    include_str!("page/verdict.js"),
    include_str!("page/dismissals.js"),
    include_str!("page/findings.js"),
    include_str!("page/page.js"),
);

/// The sources without their indentation and their lines of comments. Each line that begins with
/// `//`, `/**` or `*` is dropped whole, so no line of code may begin that way.
static SCRIPT: LazyLock<String> = LazyLock::new(|| {
    let lines = SOURCES.split_inclusive('\n').map(str::trim_start);
    let is_comment = |line: &str| ["//", "/**", "*"].iter().any(|mark| line.starts_with(mark));
    lines.filter(|line| !is_comment(line)).collect()
});

static PAGE: LazyLock<String> = LazyLock::new(|| {
    HTML.replace("/*style*/", STYLE)
        .replace("/*script*/", &SCRIPT)
});

/// Allows only the content of the page itself, and the events of this server.
static POLICY: LazyLock<String> = LazyLock::new(|| {
    format!(
        "default-src 'none'; script-src 'sha256-{}'; style-src 'sha256-{}'; connect-src 'self'; img-src data:; \
         base-uri 'none'; form-action 'none'; frame-ancestors 'none'",
        digest(&SCRIPT),
        digest(STYLE)
    )
});

fn digest(text: &str) -> String {
    data_encoding::BASE64.encode(&Sha256::digest(text))
}

pub(super) async fn page() -> Response {
    let headers = [
        (header::CONTENT_TYPE, "text/html; charset=utf-8"),
        (header::CONTENT_SECURITY_POLICY, POLICY.as_str()),
        (header::REFERRER_POLICY, "no-referrer"),
    ];
    (headers, PAGE.as_str()).into_response()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn it_is_small_and_whole() {
        assert!(PAGE.len() < 60_000, "{} bytes", PAGE.len());
        assert!(PAGE.contains("<style>") && !PAGE.contains("/*script*/"));
        // Digests are of what the elements hold, to the last byte.
        assert!(PAGE.contains(&format!("<style>{STYLE}</style>")));
        assert!(PAGE.contains(&format!("<script>{}</script>", *SCRIPT)));
        assert!(!SCRIPT.contains("</script") && !STYLE.contains("</style"));
    }
}
