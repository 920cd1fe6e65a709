#![no_main]

use std::time::SystemTime;

use beamlink::tls::{Fingerprint, Summary, client_fault, parse_file};

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| {
    let certificates = parse_file(bytes);
    let summary = Summary::of(&certificates, &certificates);
    for name in summary.into_iter().flat_map(|summary| summary.common_names) {
        assert!(!name.contains(char::is_control));
    }
    let _ = client_fault(bytes, SystemTime::UNIX_EPOCH);
    if let Ok(fingerprint) = String::from_utf8_lossy(bytes).parse::<Fingerprint>() {
        assert_eq!(fingerprint.to_string().parse(), Ok(fingerprint));
    }
});
