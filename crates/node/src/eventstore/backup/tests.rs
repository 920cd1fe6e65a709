//! Properties of the format, and of the file that an export creates.

use std::collections::BTreeMap;
use std::fs;
use std::io::{Read as _, Write as _};
use std::os::unix::fs::{PermissionsExt as _, symlink};
use std::path::Path;

use rand::rngs::StdRng;
use rand::{RngExt as _, SeedableRng as _};

use super::error::BackupError;
use super::format::{Encoder, FormatError, Key, Reader, Record};
use super::input::Index;
use super::loss::Kept;
use super::target::{Target, identity};
use crate::eventstore::fetch::Limit;
use crate::term::Term;

fn term(text: &str) -> Term {
    Term::parse_erlang(text).unwrap()
}

fn records(seed: u64) -> Vec<Record> {
    let mut random = StdRng::seed_from_u64(seed);
    let names = ["a", "'end'", "<<>>", "<<\"a\">>", "<<255,13,10>>"].map(term);
    let values = ["#{id => <<1,200>>}", "[1|2.5]", "{'end',0,0,0}", "<<1:3>>"].map(term);
    let mut all = BTreeMap::new();
    for _ in 0..random.random_range(0..6) {
        let [stream, source] = [(); 2].map(|()| names[random.random_range(0..5)].clone());
        let source = random.random_bool(0.3).then_some(source);
        let versions = match source {
            Some(_) => vec![[0, 7, u64::MAX][random.random_range(0..3)]],
            None => (0..random.random_range(1..4)).collect(),
        };
        for version in versions {
            let key = Key {
                source: source.clone(),
                stream: stream.clone(),
                version,
            };
            all.insert(key, values[random.random_range(0..4)].clone());
        }
    }
    let records = all.into_iter().map(|(key, value)| Record { key, value });
    records.collect()
}

fn encoded(records: &[Record]) -> Vec<u8> {
    let (mut encoder, mut bytes) = (Encoder::new(), Vec::new());
    for record in records {
        encoder.add(record).unwrap();
        bytes.extend(encoder.take());
    }
    [bytes, encoder.finish()].concat()
}

/// Returns the records that an import would store, and how it would end.
fn decoded(bytes: &[u8]) -> (Vec<Record>, Result<(), FormatError>) {
    let mut records = Vec::new();
    let end = Reader::new(bytes).and_then(|mut reader| {
        while let Some(record) = reader.next()? {
            records.push(record);
        }
        Ok(())
    });
    (records, end)
}

#[test]
fn an_export_is_read_back_exactly() {
    for seed in 0..500 {
        let records = records(seed);
        let (read, end) = decoded(&encoded(&records));
        end.unwrap();
        assert_eq!(read, records, "seed {seed}");
    }
}

#[test]
fn a_cut_or_changed_export_fails_and_yields_no_wrong_record() {
    for seed in 0..20 {
        let records = records(seed);
        let bytes = encoded(&records);
        for at in 0..bytes.len() {
            let (read, end) = decoded(&bytes[..at]);
            assert!(records.starts_with(&read), "seed {seed}, cut at {at}");
            let is_cut = |length| length == at as u64;
            assert!(matches!(end, Err(FormatError::Incomplete { length }) if is_cut(length)));
            let mut changed = bytes.clone();
            changed[at] ^= 1 << (at % 8);
            let (read, end) = decoded(&changed);
            assert!(end.is_err() && records.starts_with(&read), "{seed}, {at}");
        }
    }
}

#[test]
fn a_right_checksum_does_not_excuse_wrong_records() {
    for (frames, reason) in [
        ("[{event,a,2,x},{event,a,1,x}]", "out of order"),
        ("[{event,a,0,x},{event,a,0,x}]", "out of order"),
        ("[{event,b,0,x},{event,a,1,x}]", "out of order"),
        ("[{snapshot,s,a,0,x},{event,a,0,x}]", "out of order"),
        ("[{event,{if_name_matches,any,undefined},0,x}]", "not an"),
        ("[{snapshot,94,a,0,x}]", "not an event"),
        ("[{event,a,-1,x}]", "not an event"),
        ("[{event,a,0,x},{'end',1,2,0}]", "right counts"),
        ("[{'end',0,0,0}]", "more bytes follow"),
    ] {
        let mut encoder = Encoder::new();
        for frame in term(frames).as_list().unwrap() {
            encoder.frame(&frame.to_external().unwrap());
        }
        let error = decoded(&encoder.finish()).1.unwrap_err().to_string();
        assert!(error.contains(reason), "{frames}: {error}");
    }
}

/// Returns a file of a continuous backup, and the offset after each record.
fn appended(records: &[Record]) -> (Vec<u8>, Vec<usize>) {
    let mut encoder = Encoder::continuous();
    let (mut bytes, mut ends) = (encoder.take(), Vec::new());
    for record in records {
        encoder.add(record).unwrap();
        bytes.extend(encoder.take());
        ends.push(bytes.len());
    }
    (bytes, ends)
}

/// Returns the records that an import takes from a file of a continuous backup.
fn indexed(bytes: &[u8]) -> Result<Vec<Record>, FormatError> {
    let read_at = |buffer: &mut [u8], offset| (&bytes[offset as usize..]).read_exact(buffer);
    let mut export = Vec::new();
    Index::read(bytes)?
        .export(read_at)
        .read_to_end(&mut export)?;
    let (records, end) = decoded(&export);
    end.map(|()| records)
}

#[test]
fn a_continuous_backup_is_read_in_order_and_its_last_record_wins() {
    for seed in 0..200 {
        let records = records(seed);
        let mut arrived = records.clone();
        arrived.sort_by_key(|record| (record.key.version, record.key.source.is_none()));
        let overwritten = arrived.iter().map(|record| Record {
            value: term("overwritten"),
            ..record.clone()
        });
        let (bytes, _) = appended(&Vec::from_iter(overwritten.chain(arrived.clone())));
        assert_eq!(indexed(&bytes).unwrap(), records, "seed {seed}");
        assert!(matches!(decoded(&bytes).1, Err(FormatError::Continuous)));
    }
}

#[test]
fn only_a_torn_last_record_of_a_continuous_backup_is_ignored() {
    for seed in 0..20 {
        let records = records(seed);
        let (bytes, ends) = appended(&records);
        for at in 23..bytes.len() {
            let whole = &records[..ends.partition_point(|end| *end <= at)];
            assert_eq!(
                indexed(&bytes[..at]).unwrap(),
                whole,
                "seed {seed}, cut at {at}"
            );
            // Zeros that begin inside a checksum cannot be told from damage.
            if !ends.iter().any(|end| (end - 3..*end).contains(&at)) {
                let zeroed = [&bytes[..at], &[0; 300]].concat();
                assert_eq!(
                    indexed(&zeroed).unwrap(),
                    whole,
                    "seed {seed}, zeros at {at}"
                );
            }
            for bit in 0..8 {
                let mut changed = bytes.clone();
                changed[at] ^= 1 << bit;
                let is_damaged = matches!(indexed(&changed), Err(FormatError::Damaged { .. }));
                assert!(is_damaged, "seed {seed}, bit {bit} at {at}");
            }
        }
    }
}

#[test]
fn an_event_after_a_gap_is_read_but_has_no_place_in_a_history() {
    let (records, end) = decoded(&export_of("a0x a2y b1z"));
    end.unwrap();
    assert_eq!(records.len(), 3);
    assert_eq!(indexed(&appended(&records).0).unwrap(), records[..1]);
}

#[test]
fn a_conversion_as_text_is_named() {
    let bytes = encoded(&records(1));
    let each = |convert: fn(u8) -> Vec<u8>| bytes.iter().copied().flat_map(convert).collect();
    for converted in [
        each(|byte| if byte == 10 { vec![13, 10] } else { vec![byte] }),
        each(|byte| if byte == 13 { vec![] } else { vec![byte] }),
        [vec![0xff, 0xfe], each(|byte| vec![byte, 0])].concat(),
        ["\u{feff}".as_bytes(), &bytes].concat(),
        String::from_utf8_lossy(&bytes).into_owned().into_bytes(),
    ] {
        assert!(matches!(decoded(&converted).1, Err(FormatError::Converted)));
    }
    let json = decoded(b"{\"type\":\"placed\"}\n").1;
    assert!(matches!(json, Err(FormatError::NotAnExport)));
    let newer = decoded(b"\x89beamlink events\r\n\n\0\0\0\x03").1;
    assert!(matches!(newer, Err(FormatError::Version(3))));
}

#[test]
fn the_first_version_of_the_format_stays_readable() {
    let (records, end) = decoded(include_bytes!(
        "../../../../../fuzz/corpus/event_export/real"
    ));
    end.unwrap();
    let keys: Vec<String> = records.iter().map(|it| it.key.to_string()).collect();
    let expected = [
        "event 0 of stream \"order-1\"",
        "event 1 of stream \"order-1\"",
        "snapshot 1 of stream \"order-1\" (source \"total\")",
    ];
    assert_eq!(keys, expected);
}

#[tokio::test]
async fn a_file_appears_only_when_it_is_published() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("export");
    let files = || fs::read_dir(&directory).unwrap().count();
    let written = |path, replace, text: &str| {
        let (target, mut file) = Target::create(path, replace).unwrap();
        file.write_all(text.as_bytes()).unwrap();
        target
    };
    drop(written(&path, false, "dropped"));
    assert_eq!(files(), 0);

    let [first, second] = ["first", "second"].map(|text| written(&path, false, text));
    assert!(!path.exists());
    first.publish(Limit::NONE, false).await.unwrap();
    assert!(matches!(
        second.publish(Limit::NONE, false).await,
        Err(BackupError::Exists(_))
    ));
    let again = Target::create(&path, false);
    assert!(matches!(again, Err(BackupError::Exists(_))));
    drop(written(&path, true, "dropped"));
    assert_eq!(fs::read_to_string(&path).unwrap(), "first");
    assert_eq!(path.metadata().unwrap().permissions().mode() & 0o077, 0);

    let link = directory.path().join("link");
    symlink(&path, &link).unwrap();
    written(&link, true, "third")
        .publish(Limit::NONE, false)
        .await
        .unwrap();
    assert_eq!(fs::read_to_string(&path).unwrap(), "third");
    assert!(Target::create(directory.path(), true).is_err());
    assert_eq!(files(), 3, "the file, the link, and the old file");
}

/// An export once took each error of `stat` for a missing file, and then replaced the old one.
#[test]
fn a_file_that_cannot_be_examined_is_not_absent() {
    let directory = tempfile::tempdir().unwrap();
    let circle = directory.path().join("circle");
    assert_eq!(identity(&circle).unwrap(), None);
    symlink(&circle, &circle).unwrap();
    assert!(identity(&circle).unwrap().is_some());
    assert!(identity(&circle.join("export")).is_err());
}

/// Returns an export with one event for each word: its stream, its version and its value.
fn export_of(words: &str) -> Vec<u8> {
    let record = |word: &str| Record {
        key: Key {
            source: word.starts_with('s').then(|| term("source")),
            stream: word[..1].into(),
            version: word[1..2].parse().unwrap(),
        },
        value: word[2..].into(),
    };
    encoded(&words.split_whitespace().map(record).collect::<Vec<_>>())
}

async fn replace(path: &Path, bytes: &[u8]) -> Option<Kept> {
    let (target, mut file) = Target::create(path, true).unwrap();
    file.write_all(bytes).unwrap();
    target.publish(Limit::NONE, false).await.unwrap()
}

#[tokio::test]
async fn an_old_file_is_kept_unless_the_new_one_has_all_its_events() {
    let directory = tempfile::tempdir().unwrap();
    let (path, new) = (
        directory.path().join("export"),
        export_of("a0x a1x c0x s0x"),
    );
    let mut all_kept = Vec::new();
    for (old, reason) in [
        (Vec::new(), None),
        (export_of(""), None),
        (export_of("a0x c0x"), None),
        (export_of("a0x a1x c0x s0y s1x"), None),
        (export_of("a0x a1x a2x"), Some("1 of its 3 events")),
        (export_of("a0x a1y"), Some("first event 1 of stream \"a\"")),
        (export_of("b0x d0x"), Some("2 of its 2 events")),
        (new[..new.len() - 1].to_vec(), Some("incomplete")),
        (b"\x1f\x8b compressed".to_vec(), Some("not an export")),
    ] {
        fs::write(&path, &old).unwrap();
        match (replace(&path, &new).await, reason) {
            (Some(kept), Some(reason)) if kept.reason.contains(reason) => {
                all_kept.push((kept.path, old));
            }
            (None, None) => {}
            wrong => panic!("{wrong:?}"),
        }
        assert_eq!(fs::read(&path).unwrap(), new);
    }
    for (path, old) in all_kept {
        assert_eq!(fs::read(path).unwrap(), old);
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn exports_at_the_same_time_destroy_no_events() {
    for _ in 0..10 {
        let directory = tempfile::tempdir().unwrap();
        let exports = (0..8).map(|value| export_of(&format!("a0{value}")));
        let mut tasks = tokio::task::JoinSet::new();
        for export in exports.clone() {
            let path = directory.path().join("export");
            tasks.spawn(async move { replace(&path, &export).await });
        }
        assert_eq!(tasks.join_all().await.iter().flatten().count(), 7);
        let files = fs::read_dir(&directory).unwrap();
        let mut found: Vec<_> = files
            .map(|it| fs::read(it.unwrap().path()).unwrap())
            .collect();
        found.sort();
        assert_eq!(found, exports.collect::<Vec<_>>());
    }
}

#[test]
fn a_record_over_the_limit_is_told_from_a_damaged_one() {
    let read = |bytes: &[u8], bytes_limit, terms| {
        let limit = Limit {
            bytes: bytes_limit,
            terms,
        };
        let read = Reader::within(bytes, limit).unwrap().next();
        read.map_or_else(|error| error.to_string(), |_| "fits".to_owned())
    };
    let mut export = export_of(&format!("a0{}", "x".repeat(100)));
    assert_eq!(read(&export, 200, 5), "fits");
    assert!(read(&export, 200, 4).ends_with("5 terms, more than the limit of 4 terms"));
    assert!(read(&export, 50, 5).ends_with("more than the limit of 50 bytes"));
    export[60] ^= 1;
    assert!(read(&export, 50, 5).contains("checksum"));
}
