//! Finds out whether the environment is that of an ExESDB node.

use super::foreign_variables;
use super::source::Sources;

/// The variables from which ExESDB takes the settings of its gossip and its store.
const VARIABLES: [&str; 13] = [
    SECRET,
    "EX_ESDB_CLUSTER_PORT",
    "EX_ESDB_CLUSTER_INTERFACE",
    "EX_ESDB_GOSSIP_MULTICAST_ADDR",
    "EX_ESDB_STORE_ID",
    "EX_ESDB_STORE_DESCRIPTION",
    "EX_ESDB_STORE_TAGS",
    "EX_ESDB_DATA_DIR",
    "EX_ESDB_DB_TYPE",
    "EX_ESDB_TIMEOUT",
    "EX_ESDB_PUB_SUB",
    "EX_ESDB_READER_IDLE_MS",
    "EX_ESDB_WRITER_IDLE_MS",
];

/// The only variable that has a meaning if it is empty.
pub const SECRET: &str = "EX_ESDB_CLUSTER_SECRET";

/// Returns whether one of the variables is set. Those that Kubernetes sets for a service named like ExESDB do not count.
pub fn is_configured(sources: &Sources<'_>) -> bool {
    let mut set = VARIABLES.iter().filter_map(|name| sources.variable(name));
    set.any(|found| !foreign_variables::is_service(found.text()))
        || sources.empty_variable(SECRET).is_some()
}
