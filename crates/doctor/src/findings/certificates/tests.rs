use std::time::{Duration, SystemTime};

use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject as _;

use super::*;
use crate::survey::{Examined, Reach, Services, Stage};

/// The certificates in `tests.pem`, which `make` writes.
const CA: usize = 0;
const OTHER_CA: usize = 1;
const A: usize = 2;
const B: usize = 3;
const C: usize = 4;
/// For `b`, without subjectAltName.
const COMMON_NAME: usize = 5;
/// For `b`, with extendedKeyUsage=serverAuth.
const SERVER_ONLY: usize = 6;
/// For `b`, of the other authority.
const STRANGER: usize = 7;

/// 2026-06-01 and 2027-01-01, when all certificates end.
const JUNE: u64 = 1_780_272_000;
const END: u64 = 1_798_761_600;
const DAY: u64 = 24 * 3600;

fn der(at: usize) -> Vec<u8> {
    let all = CertificateDer::pem_slice_iter(include_bytes!("tests.pem"));
    all.map(|one| one.unwrap().to_vec()).nth(at).unwrap()
}

fn time(seconds: u64) -> SystemTime {
    SystemTime::UNIX_EPOCH + Duration::from_secs(seconds)
}

/// A node that verifies others, with this certificate and authority.
fn tls(certificate: usize, authority: usize, now: u64) -> TlsUse {
    let role = |checks_host| TlsRole {
        certfile: Some("/etc/app/cert.pem".to_owned()),
        chain: vec![der(certificate)],
        cacertfile: Some("/etc/app/ca.pem".to_owned()),
        authorities: vec![der(authority)],
        verifies: true,
        requires: true,
        checks_host,
        ..TlsRole::default()
    };
    TlsUse {
        clock: time(now),
        asked: time(now),
        release: 29,
        server: role(false),
        client: role(true),
    }
}

/// The nodes x@a, x@b, …, each with its use of TLS.
fn survey(uses: Vec<TlsUse>) -> Survey {
    let mut survey = Survey::default();
    for (host, tls) in ["a", "b", "c"].into_iter().zip(uses) {
        let services = Services {
            tls: Some(tls),
            ..Services::default()
        };
        let node = format!("x@{host}").parse().unwrap();
        survey.services.insert(node, services);
    }
    survey
}

fn shown(survey: &Survey) -> Vec<String> {
    let one = |finding: &Finding| {
        let severity = finding.severity;
        let (code, subject, seen) = (finding.code, &finding.subject, &finding.seen);
        format!("{severity:?} {code} {subject}: {seen}")
    };
    findings(survey).iter().map(one).collect()
}

/// What is found if `x@b` has this certificate at this time, and `x@a` a good one.
fn with_b(certificate: usize, now: u64) -> Vec<String> {
    shown(&survey(vec![tls(A, CA, now), tls(certificate, CA, now)]))
}

#[test]
fn the_finding_names_both_nodes_the_file_and_the_fault() {
    assert_eq!(with_b(B, JUNE), [""; 0]);
    let refused = "x@a refuses the certificate of x@b, /etc/app/cert.pem";
    for (certificate, expected) in [
        (
            A,
            format!("Fault certificate-other-host x@b: {refused}: it is not for b, but for a"),
        ),
        (
            COMMON_NAME,
            format!(
                "Fault certificate-without-san x@b: {refused}: it names no host in subjectAltName, so it is not for b"
            ),
        ),
        (
            SERVER_ONLY,
            format!(
                "Fault certificate-usage x@b: {refused}: its extendedKeyUsage lacks clientAuth"
            ),
        ),
        (
            STRANGER,
            format!(
                "Fault certificate-authority-unknown x@b: {refused}: its authority is not trusted; do both nodes have the same CA file?"
            ),
        ),
    ] {
        assert_eq!(with_b(certificate, JUNE), [expected]);
    }
}

#[test]
fn the_time_of_a_certificate() {
    let late = with_b(B, END + DAY);
    let ended = "x@a refuses the certificate of x@b, /etc/app/cert.pem: it expired on 2027-01-01";
    assert_eq!(late.len(), 2, "both have: {late:?}");
    assert_eq!(late[1], format!("Fault certificate-expired x@b: {ended}"));
    let early = with_b(B, 0);
    assert!(
        early[1].starts_with("Fault certificate-not-yet-valid x@b: ")
            && early[1].contains("not valid yet, but from 2026-01-01"),
        "{early:?}"
    );
    let soon = with_b(B, END - 10 * DAY - 1);
    let hint = "Hint certificate-expires-soon x@b: /etc/app/cert.pem expires in 10 days";
    assert_eq!(soon[1], hint);
    assert_eq!(with_b(B, END - 31 * DAY), [""; 0]);
}

#[test]
fn a_wrong_clock_is_named() {
    let mut behind = tls(A, CA, JUNE);
    behind.clock = time(JUNE - 61);
    let found = shown(&survey(vec![behind, tls(B, CA, JUNE)]));
    assert_eq!(
        found,
        ["Hint certificate-not-yet-valid x@a: its clock is 61 s behind ours"]
    );
}

#[test]
fn a_certificate_that_nobody_checks_is_no_fault() {
    let mut uses = vec![tls(A, CA, JUNE), tls(STRANGER, CA, JUNE)];
    for tls in &mut uses {
        tls.client.verifies = false;
        tls.server.verifies = false;
    }
    assert_eq!(shown(&survey(uses)), [""; 0]);
}

#[test]
fn a_common_name_is_enough_until_otp_29() {
    let mut old = tls(A, CA, JUNE);
    old.release = 27;
    let found = shown(&survey(vec![old, tls(COMMON_NAME, CA, JUNE)]));
    assert_eq!(found.len(), 1);
    assert!(
        found[0].starts_with("Hint certificate-without-san x@b: "),
        "{found:?}"
    );
}

#[test]
fn a_node_without_client_options_is_refused() {
    let mut bare = tls(B, CA, JUNE);
    bare.client = TlsRole {
        is_without: true,
        ..TlsRole::default()
    };
    let found = shown(&survey(vec![tls(A, CA, JUNE), bare]));
    let seen = "x@a refuses x@b, which has no certificate for connecting to others";
    assert_eq!(found, [format!("Fault certificate-missing x@b: {seen}")]);
}

#[test]
fn another_authority_is_one_finding() {
    let odd = tls(STRANGER, OTHER_CA, JUNE);
    let found = shown(&survey(vec![tls(A, CA, JUNE), odd, tls(C, CA, JUNE)]));
    assert_eq!(found.len(), 1, "{found:?}");
    let seen = "x@a and 1 more refuse the certificate of x@b, ";
    let expected = format!("Fault certificate-authority-unknown x@b: {seen}");
    assert!(found[0].starts_with(&expected), "{found:?}");
}

#[test]
fn our_own_visits_say_what_the_nodes_cannot() {
    let mut survey = survey(vec![tls(A, CA, JUNE)]);
    let expired = CertificateFault::Expired(Some(time(END)));
    for (host, error) in [
        ("a", TlsError::Certificate(expired)),
        ("b", TlsError::NeedsCertificate),
        ("c", TlsError::NeedsCertificate),
    ] {
        survey.nodes.push(Examined {
            node: format!("x@{host}").parse().unwrap(),
            reach: Reach {
                stopped: Some((
                    Stage::Handshake,
                    Obstacle::Handshake(HandshakeError::NoTls(error)),
                )),
                ..Reach::default()
            },
            facts: None,
            stores: None,
            others: Vec::new(),
        });
    }
    let seen =
        "this command refuses the certificate of x@a, /etc/app/cert.pem: it expired on 2027-01-01";
    assert_eq!(
        shown(&survey),
        [
            format!("Fault certificate-expired x@a: {seen}"),
            "Fault certificate-missing host here: x@b requires a certificate, and this command has none".to_owned(),
        ]
    );
}
