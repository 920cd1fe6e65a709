//! The operator's application starts only beside its database, so a copy that runs alone cannot be
//! exported.

use super::{Ran, Stack, command_in};

/// The database has its name only as an alias, as under Compose. The image `broken` never starts.
const PREPARE: &str = r#"scripts/images
docker build --tag shop - <<'END'
FROM ex-esdb-fixture
LABEL beamlink.stand-in=""
CMD getent hosts db && exec /opt/ex_esdb/bin/ex_esdb start
END
printf 'FROM shop\nCMD ["false"]' | docker build --tag broken -
docker network create ex-esdb-net
docker run --detach --name shop-db-1 --network ex-esdb-net --network-alias db shop sleep infinity"#;

const START: &str = "scripts/start-cluster-multicast.sh --nodes 3 --no-gater --no-beamlink";
const STOP: &str = "scripts/stop-cluster.sh";

/// Checks that a script has named the unexported copies, and has ended with `status`.
#[track_caller]
fn names_copies(ran: Ran, status: i32) -> String {
    let said = ran.fails(status);
    assert!(said.contains("may have further events"), "{said}");
    assert_eq!(said.contains("only a reminder"), status == 0, "{said}");
    said
}

/// Runs the command in the message `said` for each copy that it names.
fn export_copies(stack: &Stack, said: &str, service: &str) -> Ran {
    let command = command_in(said, "bash -c").replace("CONTAINER", service);
    let is_copy = |line: &&str| line.starts_with('/') && line.ends_with(".tar");
    let copies = said.lines().filter(is_copy);
    let commands = copies.map(|copy| command.replace("COPY.tar", copy) + "\n");
    stack.bash(&String::from_iter(commands))
}

#[test]
#[ignore = "long, alone"]
fn an_unexported_copy_fails_a_script_unless_a_majority_was_exported() {
    let stack = match Stack::new() {
        Ok(stack) => stack,
        Err(missing) => return missing.skip(),
    };
    stack.bash(PREPARE).succeeds();
    let said = stack
        .bash(&format!("EX_ESDB_IMAGE=shop {START}"))
        .succeeds();
    let listed = stack.bash(&command_in(&said, "docker run")).succeeds();
    assert!(listed.contains("ex_esdb@node2"), "{listed}");
    stack.events(&["append", "order-7", "placed", "1"]);

    stack.docker(&["kill", "ex-esdb2"]).succeeds();
    names_copies(stack.bash(STOP), 0);
    let said = names_copies(stack.bash(START), 0);
    let refused = export_copies(&stack, &said, "ex-esdb0").fails(2);
    assert!(refused.contains("must not meet the copy"), "{refused}");
    let exported = export_copies(&stack, &said, "shop-db-1").succeeds();
    assert!(exported.contains("Exported: reg_gh"), "{exported}");
    let networks = stack.inspect("shop-db-1", "{{len .NetworkSettings.Networks}}");
    assert_eq!(networks, "1");

    // The advice must not depend on the /beamlink of a node, which may be old, or down as here.
    let upgrade = format!("EX_ESDB_HEALTH_LIMIT=30 EX_ESDB_IMAGE=broken {START}");
    let said = stack.bash(&upgrade).fails(1);
    assert!(!said.contains("docker exec"), "{said}");
    let report = stack.bash(&command_in(&said, "docker run")).all;
    assert!(report.contains("nodes answered"), "{report}");

    // The start script has to export the majority itself, because it stops none of its nodes.
    stack.docker(&["stop", "ex-esdb0"]).succeeds();
    stack.bash(START).succeeds();
    stack.docker(&["kill", "ex-esdb0"]).succeeds();
    let changed = format!("EX_ESDB_MEMORY=900m {START}");
    let said = names_copies(stack.bash(&changed), 0);
    export_copies(&stack, &said, "shop-db-1").succeeds();

    // The last node has no majority, and a later script cannot make up for that.
    stack.docker(&["kill", "ex-esdb1", "ex-esdb2"]).succeeds();
    names_copies(stack.bash(STOP), 1);
    let said = names_copies(stack.bash(START), 1);
    export_copies(&stack, &said, "shop-db-1").succeeds();
    let said = stack.bash(START).fails(0);
    assert!(!said.contains("not exported"), "{said}");
    assert!(stack.events(&["streams"]).contains("order-7"));
}
