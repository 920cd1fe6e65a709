//! Datagrams at the gossip port that are not heartbeats, and addresses that cannot be listened on.

use crate::code::Code;
use crate::finding::{Finding, Subject};
use crate::gossip::Malformed;
use crate::heartbeats::{ListenError, Reason, Table, Unreadable};

/// Heartbeats under another secret are not included, because only the nodes know whose secret is wrong. `here` is the name of
/// this host.
pub(crate) fn findings(heartbeats: &Table, errors: &[ListenError], here: &str) -> Vec<Finding> {
    let datagrams = heartbeats.unreadable().iter().filter_map(not_heartbeats);
    let errors = errors.iter().map(|error| {
        let (address, port) = error.to;
        let here = Subject::Host(here.to_owned());
        Finding::new(Code::EarClosed, here, error.error.to_string())
            .evidence("address", format!("{address}:{port}"))
    });
    datagrams.chain(errors).collect()
}

fn not_heartbeats(row: &Unreadable) -> Option<Finding> {
    let code = match row.reason {
        Reason::OtherSecret | Reason::NoSecret => return None,
        // Ignore empty datagrams. A doctor sends them to find out whether it receives its own
        // datagrams.
        Reason::Malformed(Malformed::NotGossip { length: 0 }) => return None,
        Reason::Malformed(Malformed::Json | Malformed::NotATerm { .. }) => Code::CrashingHeartbeats,
        Reason::Malformed(Malformed::NotAlive) => Code::NotAlive,
        _ => Code::NotGossip,
    };
    let count = row.times.count;
    let seen = match row.length {
        0 => format!("{count} datagrams: {}", row.reason),
        length => format!(
            "{count} datagrams, the last one {length} bytes long: {}",
            row.reason
        ),
    };
    let to = row
        .to
        .iter()
        .map(|(address, port)| format!("{address}:{port}"));
    let finding = Finding::new(code, Subject::address(row.source), seen)
        .evidence("sent to", to.collect::<Vec<_>>().join(", "));
    Some(finding.evidence("bytes", row.length))
}

#[cfg(test)]
mod tests {
    use std::net::{Ipv4Addr, SocketAddr};
    use std::time::Instant;

    use super::*;
    use crate::GossipSecret;
    use crate::gossip::Codec;
    use crate::heartbeats::Candidates;

    #[test]
    fn each_kind_is_reported_with_its_sender() {
        let mut table = Table::default();
        let secret = GossipSecret::new("s");
        let sealed = Codec::new(&"a@host".parse().unwrap(), Some(&secret)).encode([1; 16]);
        let packets: [&[u8]; 6] = [
            b"hello, world",
            b"heartbeat::{\"node\":\"a@b\"}",
            b"heartbeat::\x83t\0\0\0\x01w\x04nodew\x0dnonode@nohost",
            b"heartbeat::\x83t\0\0\0\x01w\x04no",
            &sealed,
            b"",
        ];
        for (last, packet) in (2..).zip(packets) {
            let from = SocketAddr::from(([172, 20, 0, last], 9));
            let to = (Ipv4Addr::BROADCAST, 45892);
            table.note(&Candidates::new([]), from, to, packet, Instant::now());
        }
        let found = findings(&table, &[], "here");
        let told: Vec<String> = found
            .iter()
            .map(|finding| format!("{} {}", finding.code, finding.subject))
            .collect();
        let expected = [
            "not-gossip host 172.20.0.2",
            "crashing-heartbeats host 172.20.0.3",
            "not-distributed host 172.20.0.4",
            "not-gossip host 172.20.0.5",
        ];
        assert_eq!(told, expected);
    }
}
