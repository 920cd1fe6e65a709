use std::time::{Duration, UNIX_EPOCH};

use super::*;

const NOW: u64 = 1_800_000_000_000;

fn name(text: &str) -> NodeName {
    text.parse().unwrap()
}

fn format(settings: &Gossip, is_authenticated: bool) -> Format {
    Format::new(&name("us@host"), settings, is_authenticated)
}

fn encode(format: &mut Format, node: Option<&str>) -> Vec<Vec<u8>> {
    let now = UNIX_EPOCH + Duration::from_millis(NOW);
    format.encode(node.map(name).as_ref(), &"cookie".into(), now)
}

fn decode(format: &mut Format, packet: &[u8]) -> Decoded {
    let now = UNIX_EPOCH + Duration::from_millis(NOW);
    format.decode(packet, &"cookie".into(), now)
}

#[test]
fn only_an_authentic_fresh_and_newer_heartbeat_is_accepted() {
    let mut format = format(&Gossip::default().old_secret("old".into()), true);
    let accepted = || Decoded::Verdict(Verdict::Heartbeat(name("a@host")));
    let forged = Decoded::Verdict(Verdict::Undecryptable { length: 47 });
    for (secret, node, time, expected) in [
        ("forged", "a@host", NOW, forged),
        ("cookie", "a@host", NOW - 30_001, Decoded::Stale(31)),
        ("cookie", "a@host", NOW + 30_001, Decoded::Stale(31)),
        ("cookie", "a@host", NOW - 30_000, accepted()),
        ("old", "a@host", NOW - 30_000, Decoded::Ignored),
        ("old", "a@host", NOW + 30_000, accepted()),
        ("cookie", "a@host", NOW, Decoded::Ignored),
        ("cookie", "remsh16@host", NOW, Decoded::Ignored),
        ("cookie", "us@host", NOW, Decoded::Verdict(Verdict::OwnEcho)),
        ("cookie", "us@host", NOW, Decoded::Ignored),
    ] {
        let packet = authenticated::encode(&secret.into(), &name(node), time, [0; 12]);
        assert_eq!(
            decode(&mut format, &packet),
            expected,
            "{secret} {node} {time}"
        );
    }
}

/// For one length in 16, an authenticated heartbeat looks like one with another secret.
#[test]
fn the_other_strategy_is_named_for_each_secret_and_each_length_of_a_name() {
    let with = |secret: &str| Gossip::default().secret(secret.into());
    let all = [Gossip::default(), with("one"), with("two")];
    for (ours, theirs) in (0..9).map(|pair| (&all[pair / 3], &all[pair % 3])) {
        for (switch, expected) in [(false, Mismatch::Authenticated), (true, Mismatch::Classic)] {
            for length in 1..=16 {
                let node = format!("{}@host", "a".repeat(length));
                for packet in encode(&mut format(theirs, !switch), Some(&node)) {
                    let decoded = decode(&mut format(ours, switch), &packet);
                    assert_eq!(decoded, Decoded::OtherStrategy(expected));
                }
            }
        }
    }
}

#[test]
fn only_the_chosen_format_is_sent() {
    for (node, counts) in [
        (Some("us@host"), [1, 1]),
        (Some("remsh16@host"), [2, 1]),
        (None, [1, 0]),
    ] {
        for (switch, count) in [false, true].into_iter().zip(counts) {
            let packets = encode(&mut format(&Gossip::default(), switch), node);
            let formats = packets
                .iter()
                .map(|packet| authenticated::has_format(packet));
            assert_eq!(Vec::from_iter(formats), vec![switch; count], "{node:?}");
        }
    }
}

#[test]
fn the_cookie_stays_before_an_old_secret_and_an_empty_secret_is_refused() {
    let mut format = format(&Gossip::default().secret("first".into()), true);
    assert!(format.set_secrets(&Secrets {
        current: None,
        old: Some("old".into())
    }));
    assert!(!format.set_secrets(&Secrets {
        current: Some("".into()),
        old: None
    }));
    let packets = encode(&mut format, Some("us@host"));
    assert_ne!(packets[0][5..17], packets[1][5..17], "a nonce was reused");
    for (secret, packet) in ["cookie", "old"].into_iter().zip(packets) {
        let decoded = authenticated::decode(&secret.into(), &packet);
        assert_eq!(decoded, Some((Ok(name("us@host")), NOW)));
    }
}
