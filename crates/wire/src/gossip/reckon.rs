//! Recognises the datagrams of ReckonDB, which share port and group with libcluster's Gossip.

use super::body::{SMALL_ATOM_UTF8_EXT, VERSION};

const SMALL_TUPLE_EXT: u8 = 104;
/// The tag that OTP writes before release 26.
const ATOM_EXT: u8 = 100;

/// Whether a datagram begins as those of ReckonDB do: `{gossip_v2, …}`, or `{gossip, …}` up to reckon-db 5.0.
pub fn is_of_reckon_db(packet: &[u8]) -> bool {
    let text = match packet {
        [
            VERSION,
            SMALL_TUPLE_EXT,
            4,
            SMALL_ATOM_UTF8_EXT,
            length,
            text @ ..,
        ]
        | [VERSION, SMALL_TUPLE_EXT, 4, ATOM_EXT, 0, length, text @ ..] => {
            text.get(..usize::from(*length))
        }
        _ => None,
    };
    matches!(text, Some(b"gossip_v2" | b"gossip"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn both_forms_of_all_releases_are_recognised() {
        for packet in [
            b"\x83h\x04w\x09gossip_v2m\0\0".as_slice(),
            b"\x83h\x04d\0\x09gossip_v2m\0\0",
            b"\x83h\x04w\x06gossipw\x03a@b",
            b"\x83h\x04d\0\x06gossipd\0\x03a@b",
        ] {
            assert!(is_of_reckon_db(packet));
            assert!(!is_of_reckon_db(&packet[..10]));
        }
        assert!(!is_of_reckon_db(b"\x83h\x04w\x07gossip_v2m"));
        assert!(!is_of_reckon_db(b"heartbeat::\x83t"));
        assert!(!is_of_reckon_db(b""));
    }
}
