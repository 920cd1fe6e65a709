//! Nodes that do not agree on TLS with us, and those that use it while others do not.

use crate::NodeName;
use crate::code::Code;
use crate::dist::HandshakeError;
use crate::finding::{Finding, Subject};
use crate::remedy::connects;
use crate::survey::{Examined, Obstacle, Stage};
use crate::tls::{CertificateFault, TlsError};

/// Returns the code for an error; `None` if the error does not say what is wrong.
pub(super) fn code_of(error: &TlsError) -> Option<Code> {
    Some(match error {
        TlsError::Plain => Code::PlainOnly,
        TlsError::NeedsCertificate | TlsError::NoCertificate => Code::CertificateMissing,
        TlsError::Version => Code::TlsVersions,
        TlsError::Cipher => Code::TlsCiphers,
        TlsError::Certificate(fault) | TlsError::Refused(fault) => match fault {
            CertificateFault::Expired(_) => Code::CertificateExpired,
            CertificateFault::NotYetValid(_) => Code::CertificateTooNew,
            CertificateFault::Unverifiable { .. } => Code::CertificateUnverifiable,
            CertificateFault::UnknownAuthority | CertificateFault::SelfSigned => {
                Code::CertificateAuthority
            }
            CertificateFault::OtherHost { .. } => Code::CertificateHost,
            CertificateFault::NoHost { .. } => Code::CertificateWithoutSan,
            CertificateFault::Usage(_) => Code::CertificateUsage,
            _ => return None,
        },
        _ => return None,
    })
}

/// Returns whether [`mixed`] or `certificates.rs` reports the error of a visit.
pub(super) fn is_found_elsewhere(error: &HandshakeError) -> bool {
    match error {
        HandshakeError::Tls => true,
        HandshakeError::NoTls(error) => match error {
            TlsError::Plain => true,
            TlsError::Certificate(_) | TlsError::Refused(_) | TlsError::NeedsCertificate => {
                code_of(error).is_some()
            }
            _ => false,
        },
        _ => false,
    }
}

/// What the texts of the errors above contain. A running node remembers only the text.
const TEXTS: &[(&str, Code)] = &[
    ("it speaks TLS", Code::TlsOnly),
    ("cannot be verified", Code::CertificateUnverifiable),
    ("self-signed", Code::CertificateAuthority),
    ("does not speak TLS", Code::PlainOnly),
    ("requires a certificate", Code::CertificateMissing),
    ("has no certificate", Code::CertificateMissing),
    ("common TLS version", Code::TlsVersions),
    ("common cipher", Code::TlsCiphers),
    ("expired", Code::CertificateExpired),
    ("not valid yet", Code::CertificateTooNew),
    ("authority is not trusted", Code::CertificateAuthority),
    ("subjectAltName", Code::CertificateWithoutSan),
    ("extendedKeyUsage", Code::CertificateUsage),
    ("it is not for", Code::CertificateHost),
];

/// The same for an error of which a running node remembers the text.
pub(super) fn code_in(text: &str) -> Option<Code> {
    let found = TEXTS.iter().find(|(part, _)| text.contains(part));
    found.map(|(_, code)| *code)
}

/// The way in which a node takes part in distribution.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Kind {
    Tls,
    Plain,
}

impl Kind {
    fn other(self) -> Kind {
        match self {
            Kind::Tls => Kind::Plain,
            Kind::Plain => Kind::Tls,
        }
    }

    fn code(self) -> Code {
        match self {
            Kind::Tls => Code::TlsOnly,
            Kind::Plain => Code::PlainOnly,
        }
    }

    fn seen(self) -> &'static str {
        match self {
            Kind::Tls => "distribution over TLS only",
            Kind::Plain => "distribution without TLS only",
        }
    }
}

/// Returns the kind of a node if it is not ours.
fn differs(node: &Examined) -> Option<Kind> {
    match node.stopped()? {
        (_, Obstacle::Handshake(HandshakeError::Tls)) => Some(Kind::Tls),
        (_, Obstacle::Handshake(HandshakeError::NoTls(TlsError::Plain))) => Some(Kind::Plain),
        _ => None,
    }
}

/// Returns whether a node has understood us, whatever it thinks of us.
fn is_like_us(node: &Examined) -> bool {
    let is_reached = node.reach.took(Stage::Tcp).is_some();
    is_reached
        && match node.stopped() {
            Some((Stage::Handshake, Obstacle::Handshake(error))) => !matches!(
                error,
                HandshakeError::Tls
                    | HandshakeError::NoTls(
                        TlsError::Plain | TlsError::Silent(_) | TlsError::Closed
                    )
                    | HandshakeError::Garbage(_)
                    | HandshakeError::Silent { .. }
            ),
            _ => true,
        }
}

/// Finds the nodes that use TLS while most do not, and the other way round.
pub(super) fn mixed(all: &[Examined]) -> Vec<Finding> {
    let differing: Vec<&NodeName> = names(all, |node| differs(node).is_some());
    let Some(kind) = all.iter().find_map(differs) else {
        return Vec::new();
    };
    let like_us = names(all, is_like_us);
    let of_node = |kind: Kind, node: &NodeName| {
        let seen = format!("it speaks {}, unlike other nodes", kind.seen());
        Finding::new(kind.code(), Subject::Node(node.clone()), seen)
    };
    // Count the guests only if there are no other nodes.
    let members = names(all, |node| !node.is_guest());
    let count = |nodes: &[&NodeName]| {
        let counts = |node: &&&NodeName| members.is_empty() || members.contains(node);
        nodes.iter().filter(counts).count()
    };
    if count(&like_us) > 0 && count(&differing) <= count(&like_us) {
        let found = differing.into_iter().map(|node| of_node(kind, node));
        return found.collect();
    }
    let odd = like_us.into_iter().map(|node| of_node(kind.other(), node));
    let mut found: Vec<Finding> = odd.collect();
    let seen = match (differing.as_slice(), found.is_empty()) {
        ([node], _) => format!("{node} speaks {}", kind.seen()),
        (many, true) => format!("all {} nodes speak {}", many.len(), kind.seen()),
        (many, false) => format!("{} nodes speak {}", many.len(), kind.seen()),
    };
    let remedy = match kind {
        Kind::Tls => {
            "give this command the options of the cluster: --tls-optfile with the file that -ssl_dist_optfile names, or \
             --tls-cert, --tls-key and --tls-ca"
        }
        Kind::Plain => "run this command without the TLS options",
    };
    let nodes: Vec<&str> = differing.iter().map(|node| node.as_str()).collect();
    let finding = Finding::new(kind.code(), Subject::Host("here".to_owned()), seen)
        .means(
            "this command has different TLS settings and could not examine them: this is not a \
             problem with the nodes",
        )
        .advise(connects(remedy))
        .evidence("nodes", nodes.join(" "));
    found.push(finding.hint());
    found
}

fn names(all: &[Examined], is_wanted: impl Fn(&Examined) -> bool) -> Vec<&NodeName> {
    let wanted = all.iter().filter(|node| is_wanted(node));
    wanted.map(|node| &node.node).collect()
}

#[cfg(test)]
mod tests {
    use std::time::{Duration, SystemTime};

    use super::*;
    use crate::survey::Reach;

    fn node(name: &str, error: Option<HandshakeError>) -> Examined {
        Examined {
            node: format!("{name}@h").parse().unwrap(),
            reach: Reach {
                passed: vec![(Stage::Tcp, Duration::ZERO)],
                stopped: error.map(|error| (Stage::Handshake, Obstacle::Handshake(error))),
                ..Reach::default()
            },
            facts: None,
            stores: None,
            others: Vec::new(),
        }
    }

    fn found(all: &[Examined]) -> Vec<String> {
        let shown = |finding: &Finding| {
            format!(
                "{:?} {} {}",
                finding.severity, finding.code, finding.subject
            )
        };
        mixed(all).iter().map(shown).collect()
    }

    #[test]
    fn the_few_are_at_fault() {
        let tls = |name| node(name, Some(HandshakeError::Tls));
        let plain = |name| node(name, Some(HandshakeError::NoTls(TlsError::Plain)));
        let sound = |name| node(name, None);
        assert_eq!(found(&[sound("a"), sound("b")]), [""; 0]);
        assert_eq!(found(&[tls("a"), tls("b")]), ["Hint tls-only host here"]);
        assert_eq!(found(&[plain("a")]), ["Hint plain-only host here"]);
        assert_eq!(found(&[tls("a"), sound("b")]), ["Fault tls-only a@h"]);
        assert_eq!(found(&[plain("a"), sound("b")]), ["Fault plain-only a@h"]);
        let most = [tls("a"), tls("b"), sound("c")];
        assert_eq!(
            found(&most),
            ["Fault plain-only c@h", "Hint tls-only host here"]
        );
        let refuses = node("b", Some(HandshakeError::NotAllowed));
        assert_eq!(found(&[tls("a"), refuses]), ["Fault tls-only a@h"]);
    }

    #[test]
    fn the_text_of_an_error_says_as_much_as_the_error() {
        let wanted = || "node0".to_owned();
        let faults = [
            CertificateFault::Expired(Some(SystemTime::UNIX_EPOCH)),
            CertificateFault::Expired(None),
            CertificateFault::NotYetValid(Some(SystemTime::UNIX_EPOCH)),
            CertificateFault::NotYetValid(None),
            CertificateFault::UnknownAuthority,
            CertificateFault::OtherHost {
                wanted: wanted(),
                names: vec!["node1".to_owned()],
            },
            CertificateFault::NoHost { wanted: wanted() },
            CertificateFault::Usage("clientAuth"),
            CertificateFault::SelfSigned,
            CertificateFault::Unverifiable {
                reason: "it is self-signed".to_owned(),
                fingerprint: String::new(),
            },
            CertificateFault::Other("odd".to_owned()),
        ];
        let refused = faults.iter().cloned().map(TlsError::Refused);
        let certificates = faults.iter().cloned().map(TlsError::Certificate);
        let others = [
            TlsError::Plain,
            TlsError::Closed,
            TlsError::NeedsCertificate,
            TlsError::NoCertificate,
            TlsError::Version,
            TlsError::Cipher,
            TlsError::Other("odd".to_owned()),
        ];
        for error in refused.chain(certificates).chain(others) {
            let text = HandshakeError::NoTls(error.clone()).to_string();
            assert_eq!(code_in(&text), code_of(&error), "{text}");
        }
        assert_eq!(
            code_in(&HandshakeError::Tls.to_string()),
            Some(Code::TlsOnly)
        );
    }
}
