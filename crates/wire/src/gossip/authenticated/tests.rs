use proptest::prelude::*;

use super::*;
use crate::gossip::tests::unhex;

fn node(number: usize) -> NodeName {
    format!("n{number}@host").parse().unwrap()
}

/// The datagrams were captured from nodes on OTP 27.
#[test]
fn the_vectors_decode_and_encode_to_the_same_bytes() {
    for (secret, name, time, packet) in [
        (
            "vector-secret-one",
            "shop@node0",
            1_798_904_999_004,
            "4c4341470122b689a775a01a618853fa58bd097b93fcaa6f735c946bd757b2ba5cee55\
             03beb3825b5502a8c4bd6d52ffa28ebd",
        ),
        (
            "VECTORCOOKIE2",
            "app@10.0.0.7",
            1_798_904_999_552,
            "4c43414701a5562c7b44e9d3d273376e9b367275933614d62fd29ab42ca3ac3d41bcf3\
             beddc0a89927e9504f106f4a9e098ce3ff73",
        ),
        (
            "größer-xxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxx",
            "zz_maint_beamlink@guest",
            1_798_905_000_085,
            "4c43414701cd0adb2f6a3a57ee3cf5aabe16c19e81be1fba790eb9cfcda8997333cbcc\
             f87e04e66e1673d43e3525b4b978f59be30b49f94c29c670c4dd47085f",
        ),
    ] {
        let (secret, packet) = (GossipSecret::new(secret), unhex(packet));
        let (name, nonce) = (name.parse().unwrap(), packet[5..17].try_into().unwrap());
        assert_eq!(encode(&secret, &name, time, nonce), packet);
        assert_eq!(decode(&secret, &packet), Some((Ok(name), time)));
    }
}

#[test]
fn the_cookie_is_taken_in_utf8_and_only_without_a_secret() {
    let (cookie, secret) = (Cookie::new(*b"gr\xf6\xdfer"), GossipSecret::new("s"));
    assert_eq!(secret_or_cookie(None, &cookie), "größer".into());
    assert_eq!(secret_or_cookie(Some(&secret), &cookie), secret);
}

#[test]
fn a_flood_of_names_displaces_none_and_is_forgotten() {
    let mut accepted = Accepted::default();
    let taken = (0..2 * MAX_NAMES).filter(|number| accepted.insert(&node(*number), 1, 1));
    assert_eq!(taken.count(), MAX_NAMES);
    assert!(!accepted.insert(&node(0), 1, 1 + MAX_CLOCK_SKEW));
    assert!(accepted.insert(&node(0), 2, 1 + MAX_CLOCK_SKEW));
    assert!(accepted.insert(&node(MAX_NAMES), 40_000, 40_000));
    assert_eq!(accepted.times.len(), 1);
}

#[test]
fn a_name_is_accepted_again_after_all_clocks_were_set_back() {
    let mut accepted = Accepted::default();
    assert!(accepted.insert(&node(0), 3_600_000, 3_600_000));
    assert!(accepted.insert(&node(0), 1, 1));
}

proptest! {
    #![proptest_config(ProptestConfig {
        rng_seed: proptest::test_runner::RngSeed::Fixed(361),
        failure_persistence: None,
        ..ProptestConfig::default()
    })]

    #[test]
    fn only_an_unchanged_heartbeat_decodes_and_only_with_its_secret(
        secret in ".{1,80}",
        name in "[a-z]{1,100}@[a-z]{1,154}",
        (time, nonce, index) in any::<(u64, [u8; 12], prop::sample::Index)>(),
        mask in 1..=u8::MAX,
    ) {
        let (other, secret) = (GossipSecret::new(format!("{secret}.")), GossipSecret::new(secret));
        let name = name.parse().unwrap();
        let mut packet = encode(&secret, &name, time, nonce);
        prop_assert!(has_format(&packet));
        prop_assert_eq!(decode(&secret, &packet), Some((Ok(name), time)));
        prop_assert_eq!(decode(&other, &packet), None);
        prop_assert_eq!(decode(&secret, &packet[..index.index(packet.len())]), None);
        *index.get_mut(&mut packet) ^= mask;
        prop_assert_eq!(decode(&secret, &packet), None);
    }

    #[test]
    fn forgetting_names_changes_no_result(
        steps in prop::collection::vec((0..3usize, 0..4u64, 0..=6u64), 0..60),
    ) {
        let (mut accepted, mut last, mut now) = (Accepted::default(), [None; 3], MAX_CLOCK_SKEW);
        for (number, pause, offset) in steps {
            now += pause * 10_000;
            let time = now - MAX_CLOCK_SKEW + offset * 10_000;
            prop_assert_eq!(accepted.insert(&node(number), time, now), Some(time) > last[number]);
            last[number] = last[number].max(Some(time));
        }
    }
}
