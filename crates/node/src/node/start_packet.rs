//! Decodes the settings that a parent writes to the stdin of a supervised program (docs/PROTOCOL.md, 4.5).

use std::io::{ErrorKind, Read};
use std::net::IpAddr;
use std::path::PathBuf;
use std::str::FromStr;

use serde::{Deserialize, Deserializer, de};
use zeroize::Zeroizing;

use super::parent_error::ParentError;
use crate::term::{Pid, deserialize_borrowed};
use crate::{Cookie, NodeName};

const MAGIC: [u8; 8] = *b"BEAMLINK";
const VERSION: u8 = 1;
/// The largest body, in bytes.
const LARGEST: usize = 1 << 20;

/// Has no `Debug`, because the options of TLS may contain a password.
#[derive(Deserialize)]
pub(super) struct StartPacket {
    pub(super) name: Parsed<NodeName>,
    #[serde(deserialize_with = "cookie")]
    pub(super) cookie: Cookie,
    pub(super) parent: Pid,
    pub(super) peers: Vec<Parsed<NodeName>>,
    pub(super) hidden: bool,
    /// In seconds.
    pub(super) net_ticktime: std::num::NonZeroU32,
    pub(super) ports: Ports,
    pub(super) address: Option<Parsed<IpAddr>>,
    pub(super) tls: Option<TlsFlags>,
    /// The milliseconds from SIGTERM to SIGKILL.
    pub(super) shutdown: Option<u32>,
    /// Whether the program connects to the cluster of its parent. It does unless this is false.
    pub(super) follow: Option<bool>,
    /// Whether the parent writes to stdin again to order the program to stop. It must be true.
    orders_stop: bool,
}

/// How the port of a node is found.
#[derive(Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Ports {
    Epmd(u16),
    Fixed(u16),
}

/// The parent's `-ssl_dist_opt` and `-ssl_dist_optfile`.
#[derive(Deserialize)]
#[cfg_attr(not(feature = "tls"), expect(dead_code))]
pub(super) struct TlsFlags {
    pub(super) arguments: Vec<String>,
    pub(super) optfile: Option<PathBuf>,
}

/// A value that is sent as text.
pub(super) struct Parsed<T>(pub(super) T);

impl<'de, T: FromStr> Deserialize<'de> for Parsed<T> {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        let parsed = String::deserialize(from)?.parse().map(Parsed);
        parsed.map_err(|_| de::Error::custom("not valid"))
    }
}

fn cookie<'de, D: Deserializer<'de>>(from: D) -> Result<Cookie, D::Error> {
    <&[u8]>::deserialize(from).map(Cookie::new)
}

impl StartPacket {
    pub(super) fn read(mut from: impl Read) -> Result<StartPacket, ParentError> {
        let mut fill = |buffer: &mut [u8]| {
            from.read_exact(buffer).map_err(|error| match error.kind() {
                ErrorKind::UnexpectedEof => ParentError::NoSettings,
                _ => ParentError::Io(error),
            })
        };
        let mut head = [0; 9];
        fill(&mut head)?;
        let [magic @ .., version] = head;
        if magic != MAGIC {
            return Err(ParentError::NoSettings);
        }
        if version != VERSION {
            return Err(ParentError::Version(version));
        }
        let mut length = [0; 4];
        fill(&mut length)?;
        let length = u32::from_be_bytes(length) as usize;
        if length > LARGEST {
            return Err(ParentError::Invalid("larger than 1 MiB".to_owned()));
        }
        let mut body = Zeroizing::new(vec![0; length]);
        fill(&mut body)?;
        let [131, term @ ..] = &body[..] else {
            return Err(ParentError::Invalid("not from term_to_binary".to_owned()));
        };
        // Report only the place. The error's own text quotes the value, which may be the cookie.
        let packet: StartPacket = deserialize_borrowed(term).map_err(|error| {
            ParentError::Invalid(if error.path.is_empty() {
                "not a map with all required keys".to_owned()
            } else {
                error.path
            })
        })?;
        match packet.orders_stop {
            true => Ok(packet),
            false => Err(ParentError::Invalid("orders_stop".to_owned())),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::term::Term;

    /// Written by `term_to_binary`: the required keys, and one that a later release might add.
    const BODY: &[u8] =
        b"\x83t\0\0\0\x09w\x06cookiem\0\0\0\x04caf\xe9w\x06hiddenw\x04truew\x05latera\x01w\x04\
        namem\0\0\0\x03r@hw\x0cnet_ticktimea<w\x06parentXw\rnonode@no\
        host\0\0\0`\0\0\0\0\0\0\0\0w\x05peersjw\x05portsh\x02w\x04epmdb\0\0\x11\x11\
        w\x0borders_stopw\x04true";

    fn packet(body: &[u8]) -> Vec<u8> {
        let length = (body.len() as u32).to_be_bytes();
        [b"BEAMLINK\x01", &length[..], body].concat()
    }

    fn refusal(bytes: &[u8]) -> ParentError {
        StartPacket::read(bytes).err().unwrap()
    }

    #[test]
    fn version_1_stays_readable() {
        let read = StartPacket::read(&packet(BODY)[..]).unwrap();
        assert_eq!(read.name.0.as_str(), "r@h");
        assert_eq!(read.cookie, Cookie::new(*b"caf\xe9"));
        assert!(matches!(read.ports, Ports::Epmd(4369)));
    }

    /// The program would outlast a parent that stops it only with SIGTERM.
    #[test]
    fn a_parent_that_does_not_order_the_stop_is_refused() {
        let others = BODY.strip_suffix(b"w\x0borders_stopw\x04true").unwrap();
        for last in [&b"w\x05otherw\x04true"[..], b"w\x0borders_stopw\x05false"] {
            let error = refusal(&packet(&[others, last].concat())).to_string();
            assert!(error.contains("same release"), "{error}");
        }
    }

    #[test]
    fn other_input_is_refused() {
        let whole = packet(BODY);
        for end in 0..whole.len() {
            assert!(matches!(refusal(&whole[..end]), ParentError::NoSettings));
        }
        assert!(matches!(
            refusal(b"a line of text\n"),
            ParentError::NoSettings
        ));
        assert!(matches!(refusal(b"BEAMLINK\x02"), ParentError::Version(2)));
        assert!(matches!(
            refusal(b"BEAMLINK\x01\xff\xff\xff\xff"),
            ParentError::Invalid(_)
        ));
    }

    #[test]
    fn an_error_names_the_key_and_not_the_value() {
        for (text, place) in [
            ("%{cookie: :clique}", "(cookie)"),
            (r#"%{peers: ["a@b", "clique"]}"#, "(peers[1])"),
            (r#""clique""#, "not a map"),
        ] {
            let body = Term::parse_elixir(text).unwrap().to_external().unwrap();
            let error = refusal(&packet(&body));
            let said = format!("{error} {error:?}");
            assert!(said.contains(place) && !said.contains("clique"), "{said}");
        }
    }
}
