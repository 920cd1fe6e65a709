use std::time::{Duration, SystemTime, UNIX_EPOCH};

use proptest::prelude::*;

use super::codec::{REMEMBERED, TOLERANCE};
use super::{ReckonCodec, ReckonVerdict};
use crate::{GossipSecret, NodeName};

const SECRET: &str = "dev_cluster_secret_2025";
const TIME: Duration = Duration::from_millis(1_760_000_000_123);
const MINUTE: Duration = Duration::from_secs(60);

// `term_to_binary({gossip_v2, <<"a@host">>, TIME, crypto:mac(hmac, sha256, SECRET, <<TIME:64, "a@host">>)})`.
const OF_OTP_27: &str = "8368047709676f737369705f76326d000000066140686f73746e06007bc02cc899016d00000020bdb96a5027cbb6908c9b9407dea038f81a2391d347ff9bef6a779292ad9497af";
const OF_OTP_25: &str = "836804640009676f737369705f76326d000000066140686f73746e06007bc02cc899016d00000020bdb96a5027cbb6908c9b9407dea038f81a2391d347ff9bef6a779292ad9497af";
// `term_to_binary({gossip, 'a@host', SECRET, TIME})`.
const OLD: [&str; 2] = [
    "8368047706676f7373697077066140686f73746d000000176465765f636c75737465725f7365637265745f323032356e06007bc02cc89901",
    "836804640006676f737369706400066140686f73746d000000176465765f636c75737465725f7365637265745f323032356e06007bc02cc89901",
];

fn unhex(text: &str) -> Vec<u8> {
    let byte = |at| u8::from_str_radix(&text[at..at + 2], 16).unwrap();
    (0..text.len()).step_by(2).map(byte).collect()
}

fn codec(secret: &str) -> ReckonCodec {
    ReckonCodec::new(GossipSecret::new(secret))
}

fn a() -> NodeName {
    "a@host".parse().unwrap()
}

fn time() -> SystemTime {
    UNIX_EPOCH + TIME
}

#[test]
fn datagrams_are_those_of_a_beam() {
    assert_eq!(codec(SECRET).encode(&a(), time()), unhex(OF_OTP_27));
    for packet in [OF_OTP_27, OF_OTP_25] {
        let verdict = codec(SECRET).decode(&unhex(packet), time());
        assert_eq!(verdict, ReckonVerdict::Announced(a()));
    }
}

#[test]
fn a_datagram_counts_once_and_only_for_a_minute() {
    let packet = unhex(OF_OTP_27);
    let at = |now| codec(SECRET).decode(&packet, now);
    let more = Duration::from_millis(1);
    let announced = ReckonVerdict::Announced(a());
    assert_eq!(at(time() + MINUTE), announced);
    assert_eq!(at(time() - MINUTE), announced);
    let (node, by) = (a(), MINUTE + more);
    let late = ReckonVerdict::Late { node, by };
    assert_eq!(at(time() + by), late);
    let node = a();
    assert_eq!(at(time() - by), ReckonVerdict::Early { node, by });

    let mut codec = codec(SECRET);
    let early = time() - MINUTE;
    assert_eq!(codec.decode(&packet, early), announced);
    assert_eq!(codec.decode(&packet, early), ReckonVerdict::Replayed(a()));
    let last = codec.decode(&packet, time() + MINUTE);
    assert_eq!(last, ReckonVerdict::Replayed(a()));
    assert_eq!(codec.decode(&packet, time() + by), late);
}

#[test]
fn what_is_not_accepted_has_a_reason() {
    let theirs = codec("theirs").decode(&unhex(OF_OTP_27), time());
    assert_eq!(theirs, ReckonVerdict::OtherSecret(a()));
    for old in OLD {
        for (secret, is_ours) in [(SECRET, true), ("theirs", false)] {
            let verdict = codec(secret).decode(&unhex(old), time());
            let node = a();
            assert_eq!(verdict, ReckonVerdict::SecretInClear { node, is_ours });
            assert!(!format!("{verdict} {verdict:?}").contains(SECRET));
        }
    }
    let mut ours = codec(SECRET);
    let packet = ours.encode(&a(), time());
    assert_eq!(ours.decode(&packet, time()), ReckonVerdict::OwnEcho);
    let nobody = "nonode@nohost".parse().unwrap();
    let packet = codec(SECRET).encode(&nobody, time());
    assert_eq!(ours.decode(&packet, time()), ReckonVerdict::NotAlive);
    for packet in [
        b"".as_slice(),
        b"heartbeat::\x83t\0\0\0\0",
        b"\x83h\x04w\x09gossip_v2",
    ] {
        assert_eq!(ours.decode(packet, time()), ReckonVerdict::NotReckonDb);
    }
}

#[test]
fn the_memory_is_bounded() {
    let mut codec = codec(SECRET);
    for number in 0..REMEMBERED as u64 + 10 {
        codec.encode(&a(), time() + Duration::from_millis(number));
    }
    assert_eq!(codec.remembered(), REMEMBERED);
    let later = time() + Duration::from_millis(2 * TOLERANCE.unsigned_abs());
    codec.encode(&a(), later);
    assert_eq!(codec.remembered(), 1);
}

proptest! {
    #[test]
    fn any_change_of_a_datagram_is_noticed(at in 0usize..70, bit in 0u32..8) {
        let mut packet = unhex(OF_OTP_27);
        packet[at] ^= 1 << bit;
        let verdict = codec(SECRET).decode(&packet, time());
        prop_assert!(matches!(verdict, ReckonVerdict::OtherSecret(_) | ReckonVerdict::NotReckonDb), "{verdict:?}");
    }

    #[test]
    fn any_bytes_are_judged(bytes in prop::collection::vec(any::<u8>(), 0..200), before_1970: bool, seconds: u64) {
        let time = Duration::from_secs(seconds % (1 << 50));
        let now = if before_1970 { UNIX_EPOCH.checked_sub(time) } else { UNIX_EPOCH.checked_add(time) };
        let now = now.unwrap_or(UNIX_EPOCH);
        for head in [b"".as_slice(), b"\x83h\x04w\x09gossip_v2", b"\x83h\x04w\x06gossip"] {
            codec(SECRET).decode(&[head, &bytes].concat(), now);
        }
    }

    #[test]
    fn each_secret_and_name_is_read_back(name in "[a-z]{1,20}@[a-zé.]{1,200}", secret: Vec<u8>) {
        let node: NodeName = name.parse().unwrap();
        let secret = GossipSecret::new(secret);
        let packet = ReckonCodec::new(secret.clone()).encode(&node, time());
        prop_assert_eq!(ReckonCodec::new(secret).decode(&packet, time()), ReckonVerdict::Announced(node));
    }
}
