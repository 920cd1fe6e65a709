#![no_main]

use beamlink_node::resolve::{files, literal};

libfuzzer_sys::fuzz_target!(|text: &str| {
    for (address, names) in files::entries(text).take(8) {
        for name in names.take(8) {
            assert!(files::addresses(text, name).contains(&address));
        }
    }
    let sources = files::Sources::parse(text);
    assert!(sources.knows_own_name() || !sources.knows_own_name_before_dns());
    assert!(!(sources.knows_own_name() && sources.are_part_of_glibc()));
    let parsed = literal::parse(text, 0, |_| None);
    if let Ok(address) = text.parse::<std::net::Ipv4Addr>() {
        assert_eq!(parsed, Some((address, 0).into()));
    }
});
