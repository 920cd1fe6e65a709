//! Finds out which cookie the nodes have that refuse ours, and says so in the findings.

use std::net::SocketAddr;
use std::time::Duration;

use tokio::net::TcpStream;
use tokio::time::timeout;

use super::CookieSource;
use super::guess::{
    DASH_MEANS, DASH_REMEDY, Guess, guesses, has_dash, place_in_use, unknown_means,
};
use crate::code::Code;
use crate::finding::{Finding, Subject};
use crate::findings::{is_of_connected_node, is_of_odd_node};
use crate::node::Visitor;
use crate::remedy::restarts;
use crate::survey::Examined;
use crate::tls::Tls;
use crate::{Cookie, NodeName};

/// The time limit for a connection, and for each step of its handshake. The node answered a moment ago.
const LIMIT: Duration = Duration::from_secs(2);
/// The highest number of handshakes. The node logs a line for each that fails.
const MOST: usize = 12;

/// Adds the source of the cookie `own` to the findings about nodes that rejected it. The source is
/// looked up in `places`.
pub fn name_cookie(findings: &mut [Finding], own: &Cookie, places: &[CookieSource]) {
    explain(findings, own, places, &[]);
}

/// Like [`name_cookie`], but also tries other cookies on the nodes that rejected `own`.
///
/// It tries the cookies in `places`, and variants of `own` that result from common mistakes, with
/// at most 12 attempts in total. The findings then say which cookie works, without its value.
/// `findings` and `nodes` must come from the same [`Report`](crate::Report).
///
/// Each attempt with a wrong cookie adds a line to the node's log.
///
/// [`Report::try_cookies`](crate::Report::try_cookies) does this for nodes that use TLS, too.
///
/// # Panics
/// Panics if called outside a Tokio runtime that has I/O and time enabled.
pub async fn try_cookies(
    findings: &mut [Finding],
    nodes: &[Examined],
    own: &Cookie,
    places: &[CookieSource],
) {
    try_cookies_over(None, findings, nodes, own, places).await;
}

/// Does the same over TLS, if there is `tls`.
pub(crate) async fn try_cookies_over(
    tls: Option<&Tls>,
    findings: &mut [Finding],
    nodes: &[Examined],
    own: &Cookie,
    places: &[CookieSource],
) {
    let refusing = nodes.iter().filter(|node| {
        let is_about = |finding| is_about(finding, &node.node, findings);
        node.refuses_cookie() && findings.iter().any(is_about)
    });
    let mut guesses = guesses(own, places);
    let mut fitting = Vec::new();
    let mut left = MOST;
    for node in refusing {
        for at in 0..guesses.len().min(left) {
            left -= 1;
            if accepts(node, &guesses[at].cookie, tls).await {
                fitting.push((node.node.clone(), guesses[at].clone()));
                // Move this guess to the front, because the next node probably has the same cookie.
                guesses[..=at].rotate_right(1);
                break;
            }
        }
    }
    explain(findings, own, places, &fitting);
}

/// Returns whether the finding says that `node` refuses our cookie.
fn is_about(finding: &Finding, node: &NodeName, all: &[Finding]) -> bool {
    let names_it = |other: &Finding| {
        matches!(other.code, Code::CookieMismatch | Code::OtherCluster)
            && other.subject.nodes().contains(node)
    };
    finding.code == Code::CookieMismatch
        && match &finding.subject {
            Subject::Node(subject) => {
                subject == node || is_of_odd_node(finding) && !all.iter().any(names_it)
            }
            // A finding about a host says that no node accepts our cookie, so it includes `node`.
            Subject::Host(_) => true,
            Subject::Nodes(_) => false,
        }
}

async fn accepts(node: &Examined, cookie: &Cookie, tls: Option<&Tls>) -> bool {
    let (Some(ip), Some(port)) = (node.reach.address, node.reach.port) else {
        return false;
    };
    let address = SocketAddr::new(ip, port);
    let Ok(Ok(stream)) = timeout(LIMIT, TcpStream::connect(address)).await else {
        return false;
    };
    let visit = Visitor::to(&node.node, cookie.clone()).setup_time(LIMIT);
    visit.maybe_tls(tls).over(stream, address).await.is_ok()
}

/// Writes into the findings where our cookie comes from, and for the nodes in `fitting` which one they have.
fn explain(
    findings: &mut [Finding],
    own: &Cookie,
    places: &[CookieSource],
    fitting: &[(NodeName, Guess)],
) {
    let Some(place) = place_in_use(own, places) else {
        return;
    };
    let all = findings.to_vec();
    for finding in findings {
        let is_ours = match &finding.subject {
            _ if finding.code != Code::CookieMismatch || is_of_connected_node(finding) => continue,
            Subject::Host(_) => true,
            Subject::Node(_) => false,
            Subject::Nodes(_) => continue,
        };
        let mut fitting = fitting.iter();
        let is_odd = is_of_odd_node(finding);
        match fitting.find(|(node, _)| is_about(finding, node, &all)) {
            // If the finding is about the only node that has our cookie, keep its remedy. The
            // remedy of the guess would change the other nodes instead.
            Some((node, guess)) if is_odd => finding.means = guess.means(node, place),
            None if is_odd => finding.means = format!("only this node has the cookie from {place}"),
            Some((node, guess)) => {
                finding.means = guess.means(node, place);
                finding.revise(|remedy| remedy.steps = guess.remedy(is_ours));
            }
            None => finding.means = unknown_means(place, is_ours),
        }
        if has_dash(own) {
            finding.means.push_str(DASH_MEANS);
            finding.prepend(restarts(format!("{DASH_REMEDY}. Otherwise ")));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_warning_about_exesdb_stays_before_the_remedy_of_a_guess() {
        let (own, node) = (Cookie::new("-monster"), "a@h".parse::<NodeName>().unwrap());
        let places = [own.clone(), Cookie::new("other")].map(|cookie| CookieSource {
            place: "/run/secrets/cookie".to_owned(),
            cookie: Some(cookie),
            mode: None,
        });
        let here = Finding::new(Code::CookieMismatch, Subject::Host("here".into()), "seen");
        let mut found = [here.remedy("give this command their cookie")];
        let context = crate::findings::Context {
            expects_exesdb: true,
            could_not_look: true,
            named_are_silent: true,
        };
        crate::findings::add_precautions(&mut found, &[], &Default::default(), context);
        let guess = guesses(&own, &places).remove(0);
        explain(&mut found, &own, &places, &[(node, guess.clone())]);
        assert!(found[0].remedy.starts_with("first save the events"));
        assert!(found[0].remedy.ends_with(&guess.remedy(true).to_string()));
    }

    #[test]
    fn each_finding_names_the_source_of_our_cookie() {
        let own = Cookie::new("-monster");
        let places = [CookieSource {
            place: "/run/secrets/cookie".to_owned(),
            cookie: Some(own.clone()),
            mode: None,
        }];
        let node: NodeName = "a@h".parse().unwrap();
        let here = Subject::Host("here".to_owned());
        let mut findings = [here, Subject::Node(node.clone())]
            .map(|subject| Finding::new(Code::CookieMismatch, subject, "seen"));
        let pair = Subject::Nodes(vec![node.clone(), node]);
        let others = [
            Finding::new(Code::CookieMismatch, pair, "seen"),
            Finding::new(Code::NodeFrozen, Subject::Host("h".to_owned()), "seen"),
        ];
        name_cookie(&mut findings, &own, &places);
        for finding in &findings {
            assert!(finding.means.contains("/run/secrets/cookie"), "{finding}");
            assert!(finding.means.contains("begins with '-'"), "{finding}");
            assert!(finding.remedy.starts_with(DASH_REMEDY), "{finding}");
        }
        let mut same = others.clone();
        name_cookie(&mut same, &own, &places);
        assert_eq!(same, others);
    }
}
