//! Checks the reader of exports.

use beamlink::eventstore::{Encoder, Reader, Record};

/// The size of the signature and the version.
const HEADER: usize = 23;

/// Reads the bytes as they are, and again with right checksums, which a fuzzer cannot guess.
pub(crate) fn event_export(bytes: &[u8]) {
    check(bytes);
    let (mut encoder, mut rest) = (Encoder::new(), bytes.get(HEADER..).unwrap_or_default());
    while let Some((size, after)) = rest.split_first_chunk() {
        let (body, after) = after.split_at(after.len().min(u32::from_be_bytes(*size) as usize));
        encoder.frame(body);
        rest = after.get(4..).unwrap_or_default();
    }
    check(&encoder.take());
}

/// The records that an import would store are sorted, have no gap, and can be exported again.
fn check(bytes: &[u8]) {
    let (records, _) = read(bytes);
    assert!(records.is_sorted_by(|one, next| one.key < next.key));
    let mut encoder = Encoder::new();
    for (at, record) in records.iter().enumerate() {
        if record.key.source.is_none() && record.key.version > 0 {
            assert!(record.key.continues(&records[at - 1].key));
        }
        encoder.add(record).unwrap();
    }
    assert_eq!(read(&encoder.finish()), (records, true));
}

/// Returns the intact records, and whether the export is complete.
fn read(bytes: &[u8]) -> (Vec<Record>, bool) {
    let mut records = Vec::new();
    let end = Reader::new(bytes).and_then(|mut reader| {
        while let Some(record) = reader.next()? {
            records.push(record);
        }
        Ok(())
    });
    (records, end.is_ok())
}
