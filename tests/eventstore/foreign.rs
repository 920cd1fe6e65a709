//! Stores of khepri that do not belong to ExESDB.

use beamlink::eventstore::Expected::Any;
use beamlink::eventstore::{BackupError, Store, StoreError};

use crate::eventstore::ground::{OpenStore, on_ground};
use crate::eventstore::sides::run;

#[test]
fn a_store_without_exesdb() {
    on_ground(&[is_neither_exported_nor_repaired]);
}

/// The export once saved "0 events" of such a store, and the doctor's next command deleted its
/// replica.
fn is_neither_exported_nor_repaired(ground: &mut OpenStore) {
    ground.append("kept", Any, "a").unwrap();
    let directory = tempfile::tempdir().unwrap();
    let node = ground.cluster.members[0].name().to_owned();
    let exports = |status, ground: &OpenStore| {
        ["", "--replica"].map(|flag| {
            let line = format!("beamlink events export file --force --node {node} {flag}");
            run(ground, &directory, &line, status)
        })
    };
    // The store's processes do not belong to the application, so they keep running. One member that
    // has loaded it is enough.
    for member in 0..3 {
        ground.ask(member, ":ok = :application.stop(:ex_esdb)");
    }
    for member in 0..3 {
        exports(0, ground);
        ground.ask(member, ":ok = :application.unload(:ex_esdb)");
    }
    let file = directory.path().join("file");
    std::fs::remove_file(&file).unwrap();
    for said in exports(17, ground) {
        assert!(
            said.contains("has loaded the application ex_esdb"),
            "{said}"
        );
    }
    assert_eq!(ground.run(Store::names(&ground.node)).unwrap(), ["reg_gh"]);
    let store = ground.run(Store::open(&ground.node, "reg_gh")).unwrap();
    let saved = ground.run(store.backup().save(&file));
    assert!(
        matches!(
            saved,
            Err(BackupError::Store(StoreError::Incompatible { .. }))
        ),
        "{saved:?}"
    );
    assert_eq!(directory.path().read_dir().unwrap().count(), 0);
    run(
        ground,
        &directory,
        &format!("beamlink events health --node {node}"),
        0,
    );

    ground.cluster.members.pop().unwrap().kill9();
    let doctor = format!("beamlink doctor {node} --only exesdb");
    let said = run(ground, &directory, &doctor, 1);
    assert!(
        said.contains("member-down") && said.contains("use the tools"),
        "{said}"
    );
    assert!(!said.contains("remove_member"), "{said}");
}
