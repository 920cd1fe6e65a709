//! The continuous backup, by `join --backup` and by the library.

use std::fs;
use std::io::{Read as _, Write as _};
use std::net::TcpStream;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use beamlink::eventstore::Expected::Any;
use beamlink::eventstore::{BackupDirectory, BackupError, Payload};
use interop::{Beamlink, BeamlinkOptions, SpawnGuarded as _};
use rand::rngs::StdRng;
use rand::{RngExt as _, SeedableRng as _};
use serde_json::{Value, json};
use tokio::task::JoinSet;

use crate::eventstore::backup::{export, wipe};
use crate::eventstore::commands::{BEAMLINK, done, events, output, start};
use crate::eventstore::ground::{COOKIE, LIMIT, OpenStore, eventually, on_ground};
use crate::eventstore::sides::run;

#[test]
fn a_store_is_copied_continuously() {
    on_ground(&[
        an_erased_store_is_reported_and_restored,
        an_overwritten_event_is_kept_without_an_alarm,
        a_killed_backup_loses_nothing,
        a_program_gets_the_same_backup,
        a_dead_leader_does_not_begin_a_new_file,
    ]);
}

/// A `join --backup` with an HTTP server.
struct Guest {
    beamlink: Beamlink,
    http: String,
}

impl Guest {
    fn start(directory: &Path, arguments: &[&str]) -> Guest {
        let (http, name) = (format!("127.0.0.1:{}", interop::tcp()), interop::tcp());
        let options = BeamlinkOptions::new(BEAMLINK)
            .args(&["--name", &format!("zz_maint_backup{name}@localhost")])
            .args(&["--no-gossip", "--dist-addr", "127.0.0.1", "--http", &http])
            .args(arguments)
            .env("BEAMLINK_BACKUP", directory.to_str().unwrap())
            .env("RELEASE_COOKIE", COOKIE);
        let beamlink = Beamlink::start(options);
        Guest { beamlink, http }
    }

    fn beside(ground: &OpenStore, directory: &Path, visibility: &str) -> Guest {
        let port = ground.epmd.port().to_string();
        let peer = ground.cluster.members[0].name();
        Guest::start(
            directory,
            &["--epmd-port", &port, "--peer", peer, visibility],
        )
    }

    fn alone(directory: &Path) -> Guest {
        let port = interop::tcp().to_string();
        Guest::start(
            directory,
            &["--epmd-port", &port, "--epmd-addr", "127.0.0.1"],
        )
    }

    fn get(&self, path: &str) -> String {
        let (mut socket, mut answer) = (eventually(|| TcpStream::connect(&self.http).ok()), vec![]);
        write!(socket, "GET {path} HTTP/1.0\r\n\r\n").unwrap();
        socket.read_to_end(&mut answer).unwrap();
        let answer = String::from_utf8(answer).unwrap();
        answer.split_once("\r\n\r\n").unwrap().1.to_owned()
    }

    fn wait_for_missing(&self, count: u64) {
        self.wait_for("missing", count);
    }

    fn wait_for(&self, kind: &str, count: u64) {
        let line = format!("beamlink_backup_{kind}_events{{store=\"reg_gh\"}} {count}\n");
        eventually(|| self.get("/metrics").contains(&line).then_some(()));
    }
}

/// Returns the names in the directory of the store.
fn names(directory: &Path) -> String {
    let entries = fs::read_dir(directory.join("reg_gh")).into_iter().flatten();
    let mut names = Vec::from_iter(entries.map(|entry| entry.unwrap().file_name()));
    names.sort();
    Vec::from_iter(names.iter().map(|name| name.to_str().unwrap())).join(" ")
}

/// Waits until a file of the backup has `text`.
fn wait_until_saved(directory: &Path, text: &str) {
    let has_text = |name: &str| {
        let bytes = fs::read(directory.join("reg_gh").join(name)).unwrap_or_default();
        String::from_utf8_lossy(&bytes).contains(text)
    };
    eventually(|| names(directory).split(' ').any(has_text).then_some(()));
}

fn an_erased_store_is_reported_and_restored(ground: &mut OpenStore) {
    let directory = tempfile::tempdir().unwrap();
    let (path, shown) = (directory.path(), directory.path().display());
    ground.append("order", Any, "first second").unwrap();
    let guest = Guest::beside(ground, path, "--hidden=false");
    guest.wait_for_missing(0);
    let mut second = Guest::beside(ground, path, "--hidden");
    assert_eq!(second.beamlink.wait(LIMIT).unwrap().code(), Some(1));
    second
        .beamlink
        .wait_stderr(LIMIT, |line| line.contains("another backup uses"));

    ground.append("other", Any, "third").unwrap();
    let (snapshots, state) = (ground.store.snapshots("total", "other"), Payload::default());
    ground.run(snapshots.save(0, &state)).unwrap();
    wait_until_saved(path, "total");
    let said = done(ground, &format!("compare {shown}"));
    let expected = "reg_gh has all that is in 1 file\nthe newest event of the backup is from 20";
    assert!(said.starts_with(expected), "{said}");

    wipe(ground);
    ground.append("order", Any, "newer").unwrap();
    let late = ground.store.snapshots("late-source", "order");
    ground.run(late.save(0, &state)).unwrap();
    wait_until_saved(path, "late-source");
    guest.wait_for_missing(3);
    let ready: Value = serde_json::from_str(&guest.get("/readyz")).unwrap();
    let warning = ready["warnings"][0].as_str().unwrap();
    assert!(warning.contains("that reg_gh lacks, 3 in all"), "{ready}");
    assert!(
        warning.contains("000001.events with its mark 000001.lost"),
        "{ready}"
    );
    let page: Value = serde_json::from_str(&guest.get("/api/cluster")).unwrap();
    assert_eq!(page["backups"][0]["missing_events"], json!(3));
    let said = output(start(ground, &format!("compare {shown}"), ""), 17);
    assert!(
        said.contains("in the streams order, other. `beamlink events restore"),
        "{said}"
    );

    let command = warning.split('`').nth(1).unwrap();
    let said = run(ground, &directory, &format!("{command} --replace"), 0);
    assert!(said.contains("stored 3 events and 1 snapshot,"), "{said}");
    assert_eq!(ground.ids("order"), "first second");
    assert_eq!(ground.ids("order.conflict-1"), "newer");
    guest.wait_for_missing(0);
    eventually(|| (names(path) == "000002.events restored").then_some(()));

    let mut piped = events(ground, "import -").spawn_guarded().unwrap();
    let file = fs::read(path.join("reg_gh/restored/000001.events")).unwrap();
    piped.stdin.take().unwrap().write_all(&file).unwrap();
    assert!(output(piped, 2).contains("only as a regular file"));
    let said = output(
        start(ground, &format!("import {shown}/reg_gh/restored/.."), ""),
        0,
    );
    // The file still has the late snapshot that the restore has deleted.
    assert!(said.starts_with("stored nothing"), "{said}");
    let empty = tempfile::tempdir().unwrap();
    let said = output(
        start(ground, &format!("import {}", empty.path().display()), ""),
        2,
    );
    assert!(said.contains("has no saved events"), "{said}");
}

fn an_overwritten_event_is_kept_without_an_alarm(ground: &mut OpenStore) {
    let directory = tempfile::tempdir().unwrap();
    ground.append("raced", Any, "loser later").unwrap();
    let guest = Guest::beside(ground, directory.path(), "--hidden");
    guest.wait_for_missing(0);
    let leader = ground.leader();
    ground.ask(leader, r#"overwrite("raced", ["winner"])"#);
    guest.wait_for("overwritten", 1);
    guest.wait_for_missing(0);
    assert_eq!(names(directory.path()), "000001.events");
    let said = done(ground, &format!("compare {}", directory.path().display()));
    assert!(said.contains("has overwritten 1 of the events"), "{said}");
    assert!(!said.contains("has all"), "{said}");
    let ready: Value = serde_json::from_str(&guest.get("/readyz")).unwrap();
    let command = ready["warnings"][0].as_str().unwrap().split('`').nth(1);
    run(ground, &directory, said.split('`').nth(1).unwrap(), 0);
    run(ground, &directory, command.unwrap(), 0);
    assert_eq!(ground.ids("raced"), "winner later");
    assert_eq!(ground.ids("raced.conflict-1"), "loser");
    guest.wait_for("overwritten", 0);
}

fn a_killed_backup_loses_nothing(ground: &mut OpenStore) {
    let (directory, mut random) = (tempfile::tempdir().unwrap(), StdRng::seed_from_u64(1));
    let ids: String = (0..300).map(|id| format!("{id} ")).collect();
    for round in 0..6 {
        let guest = Guest::beside(ground, directory.path(), "--hidden");
        ground
            .append(&format!("s{}", round % 3), Any, &ids)
            .unwrap();
        std::thread::sleep(Duration::from_millis(random.random_range(0..300)));
        guest.beamlink.kill9();
    }
    let guest = Guest::beside(ground, directory.path(), "--hidden");
    guest.wait_for_missing(0);
    assert_eq!(names(directory.path()).split(' ').count(), 1);
    guest.beamlink.kill9();
    let before = export(ground);
    wipe(ground);
    done(ground, &format!("import {}", directory.path().display()));
    assert!(export(ground) == before);
}

fn a_program_gets_the_same_backup(ground: &mut OpenStore) {
    let temporary = tempfile::tempdir().unwrap();
    let path = &temporary.path().join("new/backup");
    let directory = ground.run(BackupDirectory::open(path)).unwrap();
    let second = ground.run(BackupDirectory::open(path));
    assert!(matches!(second, Err(BackupError::Locked(_))), "{second:?}");
    assert_eq!(directory.status()[0].age, None);
    let mut tasks = JoinSet::new();
    for _ in 0..400 {
        let (store, directory) = (ground.store.clone(), directory.clone());
        let follow = async move { store.backup().follow(&directory).await };
        tasks.spawn_on(follow, ground.tokio.handle());
    }
    ground.append("program", Any, "followed").unwrap();
    wait_until_saved(path, "followed");
    eventually(|| directory.status()[0].age);
    assert_eq!(names(path), "000001.events");
    let files = ground.run(ground.store.backup().open_files(path)).unwrap();
    let [(_, file)]: [_; 1] = files.try_into().unwrap();
    let compared = ground.run(ground.store.backup().compare(file)).unwrap();
    assert_eq!(compared.missing, 0);
    // Dropping the futures stops the thread, which then releases the directory.
    drop((tasks, directory));
    eventually(|| ground.run(BackupDirectory::open(path)).ok());
}

fn a_dead_leader_does_not_begin_a_new_file(ground: &mut OpenStore) {
    let directory = tempfile::tempdir().unwrap();
    let guest = Guest::beside(ground, directory.path(), "--hidden");
    guest.wait_for_missing(0);
    eventually(|| guest.get("/readyz").contains("\"peers\":3").then_some(()));
    let leader = ground.leader();
    ground.cluster.members.remove(leader).kill9();
    ground.append("order", Any, "after-the-election").unwrap();
    wait_until_saved(directory.path(), "after-the-election");
    assert_eq!(names(directory.path()), "000001.events");
}

#[test]
fn a_directory_that_cannot_be_written_stops_join_at_its_start() {
    let file = tempfile::NamedTempFile::new().unwrap();
    let mut guest = Guest::alone(&file.path().join("backup"));
    assert_eq!(guest.beamlink.wait(LIMIT).unwrap().code(), Some(1));
    guest
        .beamlink
        .wait_stderr(LIMIT, |line| line.contains("not started: cannot use"));
    assert!(guest.beamlink.events().is_empty());
}

#[test]
fn a_disk_that_hangs_stops_only_the_backup() {
    // Opening a FIFO for writing hangs until somebody reads it.
    let directory = tempfile::tempdir().unwrap();
    let lock = directory.path().join(".lock");
    assert!(
        Command::new("mkfifo")
            .arg(&lock)
            .status()
            .unwrap()
            .success()
    );
    let guest = Guest::alone(directory.path());
    let metrics = guest.get("/metrics");
    assert!(
        metrics.contains("backup_age_seconds{store=\"\"} +Inf\n"),
        "{metrics}"
    );
    assert!(guest.get("/readyz").contains("without a complete backup"));
    guest
        .beamlink
        .wait_stderr(LIMIT, |line| line.contains("waits for its disk"));
    assert!(guest.beamlink.terminate().unwrap().success());
}
