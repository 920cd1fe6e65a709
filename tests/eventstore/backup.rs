//! Exports and imports, by the library and by the commands.

use std::fs::{self, File};
use std::io::{Cursor, Read as _, Write as _};
use std::path::Path;
use std::pin::Pin;
use std::sync::Mutex;

use beamlink::eventstore::Expected::Any;
use beamlink::eventstore::{BackupError, Imported, NewEvent, Payload};
use interop::SpawnGuarded as _;
use rustix::process::{Pid, Signal, kill_process};
use serde_json::{Value, json};

use crate::eventstore::commands::{done, events, output, start};
use crate::eventstore::ground::{OpenStore, eventually, on_ground};
use crate::eventstore::{copies, faults, search};

/// All events and snapshots, as a BEAM reads them.
const RECORDS: &str = "(any = {:if_name_matches, :any, :undefined}; \
    for path <- [[:streams, any, any], [:snapshots, any, any, any]], \
    do: :khepri_adv.get_many(:reg_gh, path, %{props_to_return: [:payload]}))";

#[test]
fn a_store_is_exported_and_imported() {
    on_ground(&[
        an_empty_store_has_an_export,
        fill,
        a_wiped_store_gets_the_exact_records_back,
        a_cut_export_stores_no_gap,
        two_imports_run_at_once,
        other_records_are_not_overwritten,
        a_reset_fails_the_export_and_the_import,
        an_export_has_what_the_store_had_at_its_start,
        a_failed_export_leaves_no_file,
        a_terminal_gets_progress_and_no_export,
        a_better_file_is_kept,
        a_count_that_may_be_too_low_says_so,
        // These share the cluster, because another one would take seconds to start.
        wipe,
        copies::odd_terms_are_copied_exactly,
        copies::lines_of_several_streams_need_merge,
        copies::tail_continues_from_its_position,
        copies::tail_says_that_it_has_not_caught_up,
        search::settings_come_from_files,
        copies::an_unknown_outcome_prints_the_pending_lines,
    ]);
}

fn on_leader(ground: &mut OpenStore, expression: &str) -> String {
    let leader = ground.leader();
    ground.ask(leader, expression)
}

pub(super) fn wipe(ground: &mut OpenStore) {
    let delete = if ground.cluster.is_real() {
        ":khepri.delete(:reg_gh, [name])"
    } else {
        "Fixture.EventStore.Khepri.delete([name])"
    };
    let wipe = format!("for name <- [:streams, :snapshots], do: {delete}");
    assert_eq!(on_leader(ground, &wipe), "[:ok, :ok]");
}

pub(super) fn export(ground: &OpenStore) -> Vec<u8> {
    let exported = events(ground, "export -").output().unwrap();
    assert!(exported.status.success(), "{exported:?}");
    exported.stdout
}

fn import(ground: &OpenStore, bytes: &[u8]) -> Result<Imported, BackupError> {
    ground.run(ground.store.backup().import(Cursor::new(bytes.to_vec())))
}

pub(super) fn length(ground: &OpenStore, stream: &str) -> u64 {
    let version = ground.run(ground.store.version(stream)).unwrap();
    version.map_or(0, |version| version + 1)
}

/// Returns a function that calls `act` once, at the first report of at least `records`.
fn once_at<'a>(records: u64, act: impl FnOnce() + Send + 'a) -> impl Fn(u64, Option<u64>) + 'a {
    let act = Mutex::new(Some(act));
    move |done, _| {
        if let Some(act) = act.lock().unwrap().take_if(|_| done >= records) {
            act();
        }
    }
}

fn an_empty_store_has_an_export(ground: &mut OpenStore) {
    assert_eq!(
        import(ground, &export(ground)).unwrap(),
        Imported::default()
    );
}

/// Stores 126 events in 5 streams, and 2 snapshots. An export needs several requests for them.
fn fill(ground: &mut OpenStore) {
    let large = [(); 3].map(|()| NewEvent::new("large", &"x".repeat(600_000)).unwrap());
    ground
        .run(ground.store.append("large", Any, large))
        .unwrap();
    let ids: String = (0..120).map(|id| format!("{id} ")).collect();
    ground.append("long", Any, &ids).unwrap();
    ground.append("short", Any, "a").unwrap();
    let odd = "%{event(<<1, 200>>) | event_type: :placed, data_content_type: \"text/plain\", \
        data: {2 ** 70, [1 | 2.5], <<1::3>>, self(), &Enum.map/2}}";
    let odd = format!(
        "GenServer.call(worker(), {{:append_events, :reg_gh, :atom, [{odd}]}}, 60_000); \
         :khepri.put(:reg_gh, [:streams, <<255>>, \"000000\"], %{{event_id: nil}}); \
         :khepri.put(:reg_gh, [:snapshots, \"sum\", \"gone\", \"0000000003\"], {{:any, 1}})"
    );
    assert_eq!(on_leader(ground, &odd), ":ok");
    let (snapshots, state) = (ground.store.snapshots("sum", "long"), Payload::default());
    ground.run(snapshots.save(99, &state)).unwrap();
}

fn a_wiped_store_gets_the_exact_records_back(ground: &mut OpenStore) {
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("export").display().to_string();
    on_leader(ground, &format!(":persistent_term.put(:before, {RECORDS})"));
    let said = done(ground, &format!("export {file}"));
    let counts = "126 events in 5 streams and 2 snapshots";
    assert_eq!(said, format!("exported {counts} from reg_gh\n"));
    wipe(ground);
    let said = done(ground, &format!("import {file} --json"));
    let expected = json!({"store": "reg_gh", "streams": 5, "events": 126, "snapshots": 2,
        "stored_events": 126, "stored_snapshots": 2, "stored_is_lower_bound": false,
        "renamed": 0});
    let said: Value = serde_json::from_str(&said).unwrap();
    assert_eq!(said["value"], expected);
    let is_same = format!(":persistent_term.get(:before) === {RECORDS}");
    assert_eq!(on_leader(ground, &is_same), "true");
    assert!(export(ground) == fs::read(&file).unwrap());
    let said = done(ground, &format!("import {file}"));
    assert!(said.starts_with("stored nothing;"), "{said}");
    let said = output(start(ground, &format!("export {file}"), ""), 2);
    assert!(said.contains("--force"), "{said}");
    done(ground, &format!("export {file} --force"));
}

fn a_cut_export_stores_no_gap(ground: &mut OpenStore) {
    let whole = export(ground);
    let cut = &whole[..whole.len() - 9000];
    let mut file = tempfile::NamedTempFile::new().unwrap();
    file.write_all(cut).unwrap();
    wipe(ground);
    let mut named = events(ground, &format!("import {}", file.path().display()));
    let mut redirected = events(ground, "import -");
    for command in [&mut named, redirected.stdin(file.reopen().unwrap())] {
        let said = output(command.spawn_guarded().unwrap(), 2);
        assert!(said.contains("incomplete") && said.contains("nothing was stored"));
    }
    assert!(ground.run(ground.store.streams()).unwrap().is_empty());
    let mut piped = events(ground, "import -").spawn_guarded().unwrap();
    piped.stdin.take().unwrap().write_all(cut).unwrap();
    assert!(output(piped, 2).contains("the records before that were stored"));
    let partial = length(ground, "long");
    assert!((1..120).contains(&partial), "{partial}");
    let imported = import(ground, &whole).unwrap();
    assert_eq!(imported.stored_events, 122 - partial);
    assert!(export(ground) == whole);
}

fn two_imports_run_at_once(ground: &mut OpenStore) {
    let whole = export(ground);
    wipe(ground);
    let [first, second] = [(); 2].map(|()| {
        let (store, input) = (ground.store.clone(), Cursor::new(whole.clone()));
        let import = async move { store.backup().import(input).await };
        ground.tokio.spawn(import)
    });
    let [first, second] = [first, second].map(|task| ground.run(task).unwrap().unwrap());
    assert_eq!(first.stored_events + second.stored_events, 126);
    assert!(export(ground) == whole);
}

fn other_records_are_not_overwritten(ground: &mut OpenStore) {
    let whole = export(ground);
    wipe(ground);
    ground.append("long", Any, "newer").unwrap();
    let error = import(ground, &whole).unwrap_err();
    let BackupError::Conflict { count: 1, first } = &error else {
        panic!("{error}");
    };
    assert_eq!(first, "event 0 of stream \"long\"");
    assert_eq!(ground.ids("long"), "newer");
    let snapshots = ground.store.snapshots("sum", "long").versions();
    assert_eq!(ground.run(snapshots), Ok(vec![]));
    assert_eq!((length(ground, "large"), length(ground, "short")), (3, 1));
    wipe(ground);
    import(ground, &whole).unwrap();
}

fn a_reset_fails_the_export_and_the_import(ground: &mut OpenStore) {
    let (whole, store) = (export(ground), ground.store.clone());
    let tokio = ground.tokio.handle().clone();
    // The reset comes between two requests, and then after the last one.
    for records in [1, 128] {
        let backup = store
            .backup()
            .on_progress(once_at(records, || wipe(ground)));
        let exported = tokio.block_on(backup.export(std::io::sink()));
        assert!(matches!(exported, Err(BackupError::Reset(_))), "{records}");
        import(ground, &whole).unwrap();
    }
    for records in [50, 128] {
        wipe(ground);
        let backup = store
            .backup()
            .on_progress(once_at(records, || wipe(ground)));
        let imported = tokio.block_on(backup.import(Cursor::new(whole.clone())));
        assert!(matches!(imported, Err(BackupError::Reset(_))), "{records}");
        assert_eq!(length(ground, "long"), 0, "it would begin with a gap");
    }
    import(ground, &whole).unwrap();
}

fn an_export_has_what_the_store_had_at_its_start(ground: &mut OpenStore) {
    let (store, tokio) = (ground.store.clone(), ground.tokio.handle().clone());
    let write = || drop(on_leader(ground, "append(\"short\", \"later\")"));
    let backup = store.backup().on_progress(once_at(1, write));
    let export: Pin<Box<dyn Future<Output = _> + Send>> = Box::pin(backup.export(std::io::sink()));
    let counts = tokio.block_on(export).unwrap();
    assert_eq!((counts.events, length(ground, "short")), (126, 2));
}

fn a_failed_export_leaves_no_file(ground: &mut OpenStore) {
    let mut closed = events(ground, "export -");
    let closed = closed
        .stdout(crate::harness::closed_pipe())
        .spawn_guarded()
        .unwrap();
    assert!(output(closed, 19).contains("cannot write the export"));
    let mut full = events(ground, "export -");
    let full = full.stdout(File::create("/dev/full").unwrap());
    assert!(output(full.spawn_guarded().unwrap(), 19).contains("No space"));

    let directory = tempfile::tempdir().unwrap();
    let files = |directory: &Path| fs::read_dir(directory).unwrap().count();
    // The export creates its temporary file, and then waits for the suspended leader.
    let server = if ground.cluster.is_real() {
        ":reg_gh"
    } else {
        "Fixture.EventStore.Raft"
    };
    let leader = ground.leader();
    ground.ask(leader, &format!(":sys.suspend({server})"));
    let mut stopped = events(ground, "export file");
    let stopped = stopped.current_dir(&directory).spawn_guarded().unwrap();
    eventually(|| (files(directory.path()) == 1).then_some(()));
    assert!(!directory.path().join("file").exists());
    kill_process(Pid::from_child(&stopped), Signal::TERM).unwrap();
    assert!(output(stopped, 19).contains("stopped by SIGTERM"));
    ground.ask(leader, &format!(":sys.resume({server})"));
    assert_eq!(files(directory.path()), 0);
}

fn a_terminal_gets_progress_and_no_export(ground: &mut OpenStore) {
    let terminal = nix::pty::openpty(None, None).unwrap();
    let slave = || terminal.slave.try_clone().unwrap();
    let refused = events(ground, "export -")
        .stdout(slave())
        .spawn_guarded()
        .unwrap();
    assert!(output(refused, 2).contains("terminal"));
    let shown = events(ground, "export -").stderr(slave()).output().unwrap();
    assert!(shown.status.success());
    let mut first = [0; 29];
    File::from(terminal.master).read_exact(&mut first).unwrap();
    assert_eq!(&first, b"\r\x1b[Kexported 0 of 129 records");
}

fn a_better_file_is_kept(ground: &mut OpenStore) {
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("export").display().to_string();
    let kept = |number: u32| format!("{file}.kept-{number}");
    let (force, scheduled) = (
        format!("export {file} --force"),
        format!("export {file} --force --fail-on-loss"),
    );
    done(ground, &force);
    let good = fs::read(&file).unwrap();
    wipe(ground);
    let said = done(ground, &force);
    assert!(
        said.contains(&kept(1)) && said.contains("127 of its 127"),
        "{said}"
    );

    ground.append("a", Any, "1 2").unwrap();
    done(ground, &scheduled);
    let small = fs::read(&file).unwrap();
    // After this reset, the store and its stream are longer than before.
    wipe(ground);
    ground.append("a", Any, "3 4 5").unwrap();
    let said = output(start(ground, &scheduled, ""), 17);
    assert!(said.contains("was not replaced"), "{said}");
    assert_eq!(fs::read_dir(&directory).unwrap().count(), 2);
    let said = events(ground, &format!("{force} --json")).output().unwrap();
    let said: Value = serde_json::from_slice(&said.stdout).unwrap();
    assert_eq!(said["value"]["kept"]["path"], kept(2));
    assert!(fs::read(kept(1)).unwrap() == good && fs::read(kept(2)).unwrap() == small);

    wipe(ground);
    let backup = || ground.store.backup().replace(true);
    let refused = ground.run(backup().fail_on_loss(true).save(&file));
    assert!(matches!(refused, Err(BackupError::Loss { .. })));
    ground.run(backup().export_file(&file)).unwrap();
    assert!(Path::new(&kept(3)).exists());
}

fn a_count_that_may_be_too_low_says_so(ground: &mut OpenStore) {
    ground.append("lost", Any, "unanswered").unwrap();
    let whole = export(ground);
    wipe(ground);
    let leader = ground.leader();
    faults::logs(ground, "suspend");
    let words = format!("import - --node {}", ground.cluster.members[leader].name());
    let mut import = events(ground, &words).spawn_guarded().unwrap();
    import.stdin.take().unwrap().write_all(&whole).unwrap();
    // The write goes on, but its answer is lost.
    ground.wait(leader, "holds?(log(), \"unanswered\")");
    assert_ne!(ground.ask(leader, "kill_requests()"), "0");
    faults::logs(ground, "resume");
    let said = output(import, 0);
    assert!(said.starts_with("stored at least 0 events"), "{said}");
}
