use std::time::{Duration, SystemTime};

use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject as _;

use super::*;
use crate::survey::{Examined, Reach, Services, Stage, TlsRole};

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
            tls: Ok(Some(tls)),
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

/// Returns the attempt of `x@from` to reach `x@to`. `alert` is its name and the rest of its text.
fn probe(from: &str, to: &str, alert: &str) -> Probe {
    let (name, _) = alert.split_once(' ').unwrap();
    Probe {
        from: format!("x@{from}").parse().unwrap(),
        to: format!("x@{to}").parse().unwrap(),
        is_connected: false,
        outcome: ProbeOutcome::Tls {
            alert: name.to_owned(),
            description: alert.to_owned(),
        },
    }
}

/// Returns a survey in which `x@b` has this certificate at this time, and `x@a` a good one.
fn with_b(certificate: usize, now: u64, probes: &[Probe]) -> Survey {
    let mut survey = survey(vec![tls(A, CA, now), tls(certificate, CA, now)]);
    survey.probes = probes.to_vec();
    survey
}

const OTHER_HOST: &str =
    "handshake_failure generated CLIENT ALERT {bad_cert,hostname_check_failed}";

#[test]
fn the_finding_names_both_nodes_the_file_and_the_fault() {
    assert_eq!(shown(&with_b(B, JUNE, &[])), [""; 0]);
    let refused = "x@b: x@a refuses the certificate of x@b, /etc/app/cert.pem";
    let dates = probe("a", "b", "certificate_expired generated CLIENT ALERT");
    let vague = probe("b", "a", "handshake_failure received SERVER ALERT");
    for (certificate, now, probe, code, fault) in [
        (
            A,
            JUNE,
            probe("a", "b", OTHER_HOST),
            "other-host",
            "it is not for b, but for a",
        ),
        (
            SERVER_ONLY,
            JUNE,
            vague,
            "usage",
            "its extendedKeyUsage lacks clientAuth",
        ),
        (
            B,
            END + DAY,
            dates.clone(),
            "expired",
            "it expired on 2027-01-01",
        ),
        (B, 0, dates, "not-yet-valid", "it is not valid yet"),
    ] {
        let found = shown(&with_b(certificate, now, &[probe]));
        let expected = format!("Fault certificate-{code} {refused}: {fault}");
        assert!(
            found.len() == 1 && found[0].starts_with(&expected),
            "{found:?}"
        );
    }
}

#[test]
fn connected_nodes_do_not_refuse_each_other() {
    let connected = Probe {
        is_connected: true,
        ..probe("a", "b", OTHER_HOST)
    };
    let found = shown(&with_b(A, JUNE, &[connected]));
    assert!(
        found[0].starts_with("Hint certificate-other-host x@b: x@a would"),
        "{found:?}"
    );
}

#[test]
fn otp_25_gets_no_advice_that_it_ignores() {
    let mut survey = with_b(A, JUNE, &[probe("a", "b", OTHER_HOST)]);
    assert!(
        findings(&survey)[0]
            .remedy
            .contains("server_name_indication")
    );
    for services in survey.services.values_mut() {
        services.tls.as_mut().unwrap().as_mut().unwrap().release = 25;
    }
    assert_eq!(
        findings(&survey)[0].remedy,
        "issue a certificate with subjectAltName=DNS:b"
    );
}

#[test]
fn a_certificate_that_expires_soon_is_a_hint() {
    let soon = shown(&with_b(B, END - 10 * DAY - 1, &[]));
    let seen = "/etc/app/cert.pem or its authority expires in 10 days";
    assert_eq!(
        soon[1],
        format!("Hint certificate-expires-soon x@b: {seen}")
    );
    assert_eq!(shown(&with_b(B, END - 31 * DAY, &[])), [""; 0]);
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
    let mut survey = survey(vec![tls(A, CA, JUNE), bare]);
    survey.probes = vec![probe("b", "a", "handshake_failure received SERVER ALERT")];
    let found = shown(&survey);
    let seen = "x@a refuses x@b, which has no certificate for connecting to others";
    assert_eq!(found, [format!("Fault certificate-missing x@b: {seen}")]);
}

#[test]
fn another_authority_is_one_finding() {
    let odd = tls(STRANGER, OTHER_CA, JUNE);
    let mut survey = survey(vec![tls(A, CA, JUNE), odd, tls(C, CA, JUNE)]);
    let pairs = [("a", "b"), ("b", "a"), ("b", "c"), ("c", "b")];
    let refusal = |(from, to)| probe(from, to, "unknown_ca generated CLIENT ALERT");
    survey.probes = pairs.map(refusal).to_vec();
    let found = shown(&survey);
    assert_eq!(found.len(), 1, "{found:?}");
    let seen = "x@a refuses the certificate of x@b, ";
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
