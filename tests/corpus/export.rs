//! Checks the readers of exports and of continuous backups.

use std::io::Read as _;

use beamlink::eventstore::{Encoder, Index, Reader, Record};

/// The size of the signature and the version.
const HEADER: usize = 23;

/// Reads the bytes as they are, and again with right checksums, which a fuzzer cannot guess.
pub(crate) fn event_export(bytes: &[u8]) {
    check(bytes);
    check(&with_checksums(bytes, Encoder::new()));
    check_continuous(bytes);
    check_continuous(&with_checksums(bytes, Encoder::continuous()));
}

fn with_checksums(bytes: &[u8], mut encoder: Encoder) -> Vec<u8> {
    let mut rest = bytes.get(HEADER..).unwrap_or_default();
    while let Some((size, after)) = rest.split_first_chunk() {
        let (body, after) = after.split_at(after.len().min(u32::from_be_bytes(*size) as usize));
        encoder.frame(body);
        rest = after.get(4..).unwrap_or_default();
    }
    encoder.take()
}

/// Each file of a continuous backup that is accepted yields a complete export.
fn check_continuous(bytes: &[u8]) {
    let Ok(index) = Index::read(bytes) else {
        return;
    };
    let read_at = |buffer: &mut [u8], offset| (&bytes[offset as usize..]).read_exact(buffer);
    let mut export = Vec::new();
    index.export(read_at).read_to_end(&mut export).unwrap();
    assert!(read(&export).1);
    check(&export);
}

/// The records that an import would store are sorted, and can be exported again.
fn check(bytes: &[u8]) {
    let (records, _) = read(bytes);
    assert!(records.is_sorted_by(|one, next| one.key < next.key));
    let mut encoder = Encoder::new();
    for record in &records {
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
