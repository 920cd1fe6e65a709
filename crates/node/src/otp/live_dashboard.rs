//! What Phoenix LiveDashboard asks of the node that is chosen in it: to run `Phoenix.LiveDashboard.SystemInfo`, a module of
//! its own, which it sends to each node. Nothing can be loaded here, and a dashboard whose module does not answer crashes
//! (seen in its releases 0.4 to 0.8): so that its pages open, the functions of that module are answered with what we know.

use super::erlang;
use crate::runtime::{ProcessInfo, Runtime};
use crate::term::{Pid, Term};

pub(super) const MODULE: &str = "Elixir.Phoenix.LiveDashboard.SystemInfo";

/// Calls a function of the module; `None` when there is none, or not with such arguments.
pub(super) fn call(runtime: &Runtime, function: &str, arguments: &[Term]) -> Option<Term> {
    Some(match (function, arguments) {
        ("capabilities_callback", [_]) => capabilities(),
        // The optional second argument lists environment variables. Ignore it: this node never
        // reveals their values.
        ("info_callback", [_] | [_, _]) => info(runtime),
        ("usage_callback", []) => usage(runtime),
        ("processes_callback", [search, by, direction, limit, state @ ..]) => {
            let (rows, count) = processes(runtime, search, by, direction, limit);
            match state {
                // LiveDashboard before 0.5 passes no state, and expects none in the result.
                [] => Term::tuple([rows, count]),
                _ => Term::tuple([rows, count, map([])]),
            }
        }
        ("process_info_callback", [Term::Pid(pid)]) => process(runtime, pid),
        // These tables are always empty here. The result is the list of rows and their number.
        (
            "applications_info_callback" | "ports_callback" | "ets_callback" | "sockets_callback",
            [_, _, _, _],
        ) => Term::tuple([Term::nil(), Term::from(0)]),
        ("memory_allocators_callback", [_]) => Term::tuple([Term::nil(), map([])]),
        _ => return None,
    })
}

fn map<const N: usize>(pairs: [(&'static str, Term); N]) -> Term {
    let pairs = pairs.into_iter();
    Term::Map(pairs.map(|(key, value)| (Term::atom(key), value)).collect())
}

/// Which of the applications, modules and processes that its pages need are here.
fn capabilities() -> Term {
    map([
        // The dashboard expects the MD5 of its module here. Return an empty string, because this
        // node never has a module that the dashboard sends.
        ("system_info", Term::from("")),
        ("dashboard_running?", Term::from(false)),
        ("applications", Term::nil()),
        ("modules", Term::nil()),
        ("processes", Term::nil()),
    ])
}

fn info(runtime: &Runtime) -> Term {
    let none = || Term::from("None");
    let about = map([
        ("banner", system(runtime, "system_version")),
        (
            "system_architecture",
            system(runtime, "system_architecture"),
        ),
        ("elixir_version", none()),
        ("phoenix_version", none()),
        ("app_version", none()),
    ]);
    let limits = map([
        ("atoms", system(runtime, "atom_limit")),
        ("ports", system(runtime, "port_limit")),
        ("processes", system(runtime, "process_limit")),
    ]);
    map([
        ("system_info", about),
        ("system_limits", limits),
        ("system_usage", usage(runtime)),
        ("environment", Term::atom("nil")),
    ])
}

fn usage(runtime: &Runtime) -> Term {
    let (received, sent) = runtime.traffic();
    let total = erlang::memory_item("total");
    let none = || Term::from(0);
    let memory = map([
        ("total", total.clone()),
        ("process", none()),
        ("atom", none()),
        ("binary", none()),
        ("code", none()),
        ("ets", none()),
        ("other", total),
    ]);
    map([
        ("atoms", none()),
        ("ports", none()),
        ("processes", system(runtime, "process_count")),
        (
            "io",
            Term::tuple([erlang::number(received), erlang::number(sent)]),
        ),
        ("uptime", erlang::millis(runtime.uptime())),
        ("memory", memory),
        ("total_run_queue", none()),
        ("cpu_run_queue", none()),
    ])
}

fn system(runtime: &Runtime, item: &'static str) -> Term {
    erlang::system_info(runtime, &Term::atom(item)).unwrap_or_else(|_| Term::nil())
}

/// Those whose name has `search` in it, at most `limit`, and how many there are.
fn processes(
    runtime: &Runtime,
    search: &Term,
    by: &Term,
    direction: &Term,
    limit: &Term,
) -> (Term, Term) {
    let search = search.as_binary().map(|text| String::from_utf8_lossy(text));
    let infos = runtime.processes().into_iter().filter_map(|pid| {
        let info = runtime.process_info(&pid)?;
        let name = info.names.first().map_or("", |name| name.as_str());
        let wanted = search.as_ref().is_none_or(|search| {
            let name = name.to_lowercase();
            name.contains(&**search)
        });
        wanted.then_some((pid, info))
    });
    let mut infos: Vec<(Pid, ProcessInfo)> = infos.collect();
    infos.sort_by_key(|(_, info)| match by.as_atom() {
        Some("memory") => info.waiting_bytes,
        Some("message_queue_len") => info.waiting,
        _ => 0,
    });
    if direction.as_atom() == Some("desc") {
        infos.reverse();
    }
    let count = erlang::count(infos.len());
    let limit = limit.as_int().and_then(|limit| usize::try_from(limit).ok());
    let rows = infos.iter().take(limit.unwrap_or(usize::MAX)).map(row);
    (Term::list(rows), count)
}

fn row((pid, info): &(Pid, ProcessInfo)) -> Term {
    let name = info.names.first().map_or("", |name| name.as_str());
    let mut items = vec![
        erlang::pair("pid", Term::Pid(pid.clone())),
        erlang::pair("name_or_initial_call", Term::from(name)),
        erlang::pair("reductions_diff", Term::from(0)),
    ];
    for item in [
        "memory",
        "reductions",
        "message_queue_len",
        "current_function",
    ] {
        items.extend(erlang::process_item(info, item).map(|value| erlang::pair(item, value)));
    }
    Term::list(items)
}

/// `{ok, Items}`, or `error` when it does not live.
fn process(runtime: &Runtime, pid: &Pid) -> Term {
    let Some(info) = runtime.process_info(pid) else {
        return Term::atom("error");
    };
    let items = erlang::PROCESS.into_iter().filter_map(|item| {
        let value = erlang::process_item(&info, item)?;
        Some(erlang::pair(item, value))
    });
    // Add the items that the dashboard also expects. `ancestors` is empty, because we do not know
    // which process started this one. `monitors` has bare pids, without the tag `process`.
    let others = [
        erlang::pair("ancestors", Term::nil()),
        erlang::pair("monitors", erlang::pids(&info.monitors)),
        erlang::pair("monitored_by", erlang::pids(&info.monitored_by)),
    ];
    Term::tuple([Term::atom("ok"), Term::list(items.chain(others))])
}
