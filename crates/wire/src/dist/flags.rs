//! Distribution flags: what each side of a connection can do (docs/PROTOCOL.md, 2.3; `lib/kernel/include/dist.hrl`).

use std::fmt;
use std::ops::{BitAnd, BitOr};

/// A set of distribution flags: the capabilities that a node announces in the handshake.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Default)]
pub struct Flags(pub u64);

macro_rules! flags {
    ($($(#[$doc:meta])* $name:ident = $bit:expr;)*) => {
        impl Flags {
            $($(#[$doc])* pub const $name: Flags = Flags($bit);)*
            /// Every flag by its name in `dist.hrl`, without the `DFLAG_`.
            pub const ALL: &'static [(&'static str, Flags)] = &[$((stringify!($name), Flags::$name)),*];
        }
    };
}

flags! {
    /// The node is visible. A connection is hidden if either side lacks this flag.
    PUBLISHED = 0x1;
    /// Obsolete.
    ATOM_CACHE = 0x2;
    /// The node supports references of more than one word.
    EXTENDED_REFERENCES = 0x4;
    /// The node supports monitors. Without this flag, peers do not monitor its processes, so a call
    /// to a server that does not exist waits until it times out.
    DIST_MONITOR = 0x8;
    /// The node supports a separate tag for funs.
    FUN_TAGS = 0x10;
    /// The node supports monitors of registered names.
    DIST_MONITOR_NAME = 0x20;
    /// Obsolete.
    HIDDEN_ATOM_CACHE = 0x40;
    /// The node supports the `NEW_FUN_EXT` encoding of funs.
    NEW_FUN_TAGS = 0x80;
    /// The node supports pids and ports of more than 18 bits.
    EXTENDED_PIDS_PORTS = 0x100;
    /// The node supports the `EXPORT_EXT` encoding of exported functions.
    EXPORT_PTR_TAG = 0x200;
    /// The node supports bitstrings.
    BIT_BINARIES = 0x400;
    /// The node supports the `NEW_FLOAT_EXT` encoding of floats.
    NEW_FLOATS = 0x800;
    /// The node supports Unicode in Erlang's I/O protocol.
    UNICODE_IO = 0x1000;
    /// The node supports an atom cache, which a header before each signal updates. beamlink never
    /// offers it, because it requires strict ordering and a table for each connection.
    DIST_HDR_ATOM_CACHE = 0x2000;
    /// The node supports the `SMALL_ATOM_EXT` encoding of atoms.
    SMALL_ATOM_TAGS = 0x4000;
    /// The node supports atoms in UTF-8.
    UTF8_ATOMS = 0x10000;
    /// The node supports maps.
    MAP_TAG = 0x20000;
    /// The node supports 32-bit creations.
    BIG_CREATION = 0x40000;
    /// Messages to pids name their sender.
    SEND_SENDER = 0x80000;
    /// The node accepts any term as the label of a sequential trace.
    BIG_SEQTRACE_LABELS = 0x100000;
    /// Exit reasons are sent as payloads instead of inside the control message.
    EXIT_PAYLOAD = 0x400000;
    /// Large signals are split into fragments, which may be interleaved with other signals. This
    /// flag changes the format of every frame.
    FRAGMENTS = 0x800000;
    /// The node supports version 6 of the handshake, which OTP 23 introduced.
    HANDSHAKE_23 = 0x1000000;
    /// Unlinks have ids and are acknowledged.
    UNLINK_ID = 0x2000000;
    /// A short form of all flags that OTP 25 made mandatory.
    MANDATORY_25_DIGEST = 0x4000000;
    /// The node supports SPAWN_REQUEST, which `erpc` requires.
    SPAWN = 0x1_0000_0000;
    /// The connecting node asks its peer to assign it a name.
    NAME_ME = 0x2_0000_0000;
    /// The node supports 64-bit pids, and larger ports and references.
    V4_NC = 0x4_0000_0000;
    /// The node supports messages to process aliases.
    ALIAS = 0x8_0000_0000;
    /// The node supports the control message ALTACT_SIG_SEND (OTP 28).
    ALTACT_SIG = 0x20_0000_0000;
    /// The node supports native records (`RECORD_EXT`, OTP 29). Peers send them whether or not this
    /// flag is offered.
    NATIVE_RECORDS = 0x40_0000_0000;
}

/// What every release since OTP 25 asks for.
const MANDATORY_25: Flags = Flags(
    Flags::EXTENDED_REFERENCES.0
        | Flags::FUN_TAGS.0
        | Flags::NEW_FUN_TAGS.0
        | Flags::EXTENDED_PIDS_PORTS.0
        | Flags::EXPORT_PTR_TAG.0
        | Flags::BIT_BINARIES.0
        | Flags::NEW_FLOATS.0
        | Flags::UTF8_ATOMS.0
        | Flags::MAP_TAG.0
        | Flags::BIG_CREATION.0
        | Flags::HANDSHAKE_23.0,
);

/// What OTP 26 to 29 ask for on top. We do not: OTP 25 need not offer it.
const MANDATORY_26: Flags = Flags(Flags::V4_NC.0 | Flags::UNLINK_ID.0);

impl Flags {
    /// The flags that beamlink requires of every peer.
    pub const MANDATORY: Flags = MANDATORY_25;

    /// The flags that a hidden beamlink node offers.
    pub const OFFERED_HIDDEN: Flags = Flags(
        MANDATORY_25.0
            | MANDATORY_26.0
            | Flags::MANDATORY_25_DIGEST.0
            | Flags::DIST_MONITOR.0
            | Flags::DIST_MONITOR_NAME.0
            | Flags::UNICODE_IO.0
            | Flags::SMALL_ATOM_TAGS.0
            | Flags::SEND_SENDER.0
            | Flags::BIG_SEQTRACE_LABELS.0
            | Flags::EXIT_PAYLOAD.0
            | Flags::FRAGMENTS.0
            | Flags::SPAWN.0
            | Flags::ALIAS.0
            | Flags::ALTACT_SIG.0
            | Flags::NATIVE_RECORDS.0,
    );

    /// The flags that a visible beamlink node offers.
    pub const OFFERED: Flags = Flags(Flags::OFFERED_HIDDEN.0 | Flags::PUBLISHED.0);

    /// Returns whether this set contains all flags of `other`.
    pub fn contains(self, other: Flags) -> bool {
        self & other == other
    }

    /// Returns this set, plus the flags that `MANDATORY_25_DIGEST` implies if that flag is set.
    pub fn expanded(self) -> Flags {
        if self.contains(Flags::MANDATORY_25_DIGEST) {
            self | MANDATORY_25
        } else {
            self
        }
    }

    /// Returns the flags of `wanted` that are not in this set.
    pub fn missing(self, wanted: Flags) -> Flags {
        Flags(wanted.0 & !self.0)
    }
}

impl BitAnd for Flags {
    type Output = Flags;

    fn bitand(self, other: Flags) -> Flags {
        Flags(self.0 & other.0)
    }
}

impl BitOr for Flags {
    type Output = Flags;

    fn bitor(self, other: Flags) -> Flags {
        Flags(self.0 | other.0)
    }
}

impl fmt::Display for Flags {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let names = Flags::ALL.iter().filter(|(_, flag)| self.contains(*flag));
        let names: Vec<&str> = names.map(|(name, _)| *name).collect();
        f.write_str(&names.join(", "))
    }
}

impl fmt::Debug for Flags {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Flags({:#x})", self.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_sets_are_those_of_the_running_releases() {
        // erts_internal:get_dflags/0 of OTP 25 and 27 (docs/PROTOCOL.md, 2.3).
        assert_eq!(MANDATORY_25, Flags(0x107_0f84 | 0x10));
        assert_eq!(Flags::OFFERED, Flags(0x6D_07DF_5FBD));
    }

    #[test]
    fn the_digest_stands_for_the_25_set() {
        assert_eq!(Flags::default().missing(MANDATORY_25), MANDATORY_25);
        let digest = Flags::MANDATORY_25_DIGEST.expanded();
        assert_eq!(digest.missing(MANDATORY_25), Flags::default());
    }

    #[test]
    #[ignore = "system"]
    fn the_table_is_that_of_dist_hrl() {
        let Some(header) = dist_hrl() else {
            let missing = interop::Missing("no erlang-dev".to_owned());
            return interop::skip("the_table_is_that_of_dist_hrl", &missing);
        };
        let mut checked = 0;
        for line in header.lines() {
            let Some(rest) = line.strip_prefix("-define(DFLAG_") else {
                continue;
            };
            let (name, value) = rest.split_once(',').unwrap();
            if name == "RESERVED" {
                continue;
            }
            let known = Flags::ALL.iter().find(|(known, _)| *known == name);
            assert_eq!(known.map(|(_, flag)| flag.0), Some(bits(value)), "{name}");
            checked += 1;
        }
        assert!(checked > 25, "{checked}");
    }

    fn dist_hrl() -> Option<String> {
        let libraries = std::fs::read_dir("/usr/lib/erlang/lib").ok()?;
        let kernel = libraries
            .filter_map(Result::ok)
            .map(|entry| entry.path().join("include/dist.hrl"))
            .find(|path| path.exists())?;
        std::fs::read_to_string(kernel).ok()
    }

    /// `16#01).` or `(16#01 bsl 32)).`
    fn bits(value: &str) -> u64 {
        let (_, digits) = value.split_once("16#").unwrap();
        let end = digits.find(|c: char| !c.is_ascii_hexdigit()).unwrap();
        let number = u64::from_str_radix(&digits[..end], 16).unwrap();
        let shift = digits.split_once("bsl ").map_or(0, |(_, shift)| {
            shift
                .trim_end_matches([')', '.', ' '])
                .parse::<u32>()
                .unwrap()
        });
        number << shift
    }
}
