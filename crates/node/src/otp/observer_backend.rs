//! What `observer` asks of the node that is chosen in it (`observer_backend.erl` in
//! `runtime_tools`). If a call fails, it reports the node as down and returns to its own.

use super::erlang::{self, pair};
use crate::runtime::Runtime;
use crate::term::Term;

pub(super) const MODULE: &str = "observer_backend";

/// The items of `erlang:system_info/1` on the tab "System". Those of atoms, ports and ETS are left
/// out: `observer` would divide by their limits, which are 0.
const SYSTEM: [&str; 12] = [
    "otp_release",
    "version",
    "system_architecture",
    "smp_support",
    "threads",
    "logical_processors",
    "logical_processors_online",
    "logical_processors_available",
    "schedulers",
    "schedulers_online",
    "process_count",
    "process_limit",
];

/// Calls a function of the module. Returns `None` if there is no such function.
pub(super) fn call(runtime: &Runtime, function: &str, arguments: &[Term]) -> Option<Term> {
    match (function, arguments) {
        ("sys_info", []) => Some(sys_info(runtime)),
        ("get_port_list" | "get_socket_list" | "socket_info", []) | ("get_table_list", [_, _]) => {
            Some(Term::nil())
        }
        _ => None,
    }
}

fn sys_info(runtime: &Runtime) -> Term {
    let info = |item| erlang::system_info(runtime, &Term::atom(item)).unwrap_or(Term::nil());
    let (received, sent) = runtime.traffic();
    let others = [
        pair("uptime", erlang::millis(runtime.uptime())),
        pair("run_queue", Term::from(0)),
        pair("io_input", erlang::number(received)),
        pair("io_output", erlang::number(sent)),
        pair("schedulers_available", info("schedulers_online")),
        pair("thread_pool_size", Term::from(0)),
        pair("wordsize_internal", info("wordsize")),
        pair("wordsize_external", info("wordsize")),
        pair("alloc_info", Term::nil()),
    ];
    let system = SYSTEM.map(|item| pair(item, info(item)));
    let memory = erlang::MEMORY.map(|item| pair(item, erlang::memory_item(item)));
    Term::list(system.into_iter().chain(others).chain(memory))
}
