//! What the probe needs to load its code: free atoms, and a code server that answers.
//!
//! A script may need both itself, so these checks call only functions that are always loaded.
//!
//! In this module, a *look* is one call of `process_info` for the probe's process or for a server
//! that loads modules.

use std::time::Duration;

use serde::de::DeserializeOwned;

use super::name::name;
use super::{ProbeError, error};
use crate::NodeName;
use crate::otp::erpc::{self, Request, RpcError};
use crate::runtime::Runtime;
use crate::term::{Atom, Pid, Term};

/// The number of free atoms that the node must have before the probe starts. The first run of the
/// probe creates up to about 2,000 atoms, and a node crashes if its atom table is full.
const NEEDED_ATOMS: u64 = 3000;

/// How long the node may take for one call. It equals the time limit for starting a job.
const CALL_LIMIT: Duration = Duration::from_secs(30);

/// The time between two checks of whether the probe is waiting for a module to load.
const PERIOD: Duration = Duration::from_secs(3);

/// The probe gives up after this many checks in a row have found it waiting without progress.
const LOOKS: u32 = 3;

/// A process whose reductions rose by less than this has made no progress. The checks themselves
/// cost a waiting process a few reductions.
const REDUCTIONS_OF_LOOKS: u64 = 20;

/// The registered names of the servers that load modules. A process that calls one of them waits in
/// a function of the module with the same name.
const SERVERS: [&str; 2] = ["code_server", "erl_prim_loader"];

async fn call<T: DeserializeOwned>(
    runtime: &Runtime,
    node: &NodeName,
    function: &'static str,
    arguments: Vec<Term>,
) -> Result<T, ProbeError> {
    let request = Request::of(node, ("erlang", function), arguments);
    error::read(&erpc::call(runtime, request.timeout(CALL_LIMIT)).await?)
}

/// Returns whether the node has loaded the application `ex_esdb`, or `false` if it does not tell.
async fn has_exesdb(runtime: &Runtime, node: &NodeName) -> bool {
    // Send the name as a string first. A request with the atom would add it to a table that may be
    // full.
    let name = vec![Term::charlist("ex_esdb")];
    let Ok(name) = call::<Term>(runtime, node, "list_to_existing_atom", name).await else {
        return false;
    };
    let request = Request::of(
        node,
        ("application", "get_key"),
        vec![name, Term::atom("vsn")],
    );
    let version = erpc::call(runtime, request.timeout(CALL_LIMIT)).await;
    version.is_ok_and(|version| version.as_tuple().is_some())
}

/// Fails if the atoms that the probe creates could fill the node's atom table.
pub(super) async fn check_atoms(runtime: &Runtime, node: &NodeName) -> Result<(), ProbeError> {
    let ask = |item| call::<u64>(runtime, node, "system_info", vec![Term::atom(item)]);
    match tokio::try_join!(ask("atom_limit"), ask("atom_count")) {
        // A beamlink node reports the limit 0, which no BEAM does.
        Ok((limit @ 1.., count)) if limit.saturating_sub(count) < NEEDED_ATOMS => {
            Err(ProbeError::AtomLimit {
                node: node.clone(),
                count,
                limit,
                has_exesdb: has_exesdb(runtime, node).await,
            })
        }
        Err(error @ ProbeError::Rpc(RpcError::Timeout(_))) => Err(error),
        // Ignore any other error. Starting the job, which comes next, reports it with a better
        // explanation.
        _ => Ok(()),
    }
}

/// The result of one `process_info` call for a process.
struct Look {
    function: (Atom, Atom, u8),
    status: Atom,
    messages: u64,
    reductions: u64,
}

impl Look {
    fn is_ready(&self) -> bool {
        matches!(self.status.as_str(), "running" | "runnable")
    }
}

async fn look(runtime: &Runtime, node: &NodeName, pid: Pid) -> Option<Look> {
    let items = [
        "current_function",
        "status",
        "message_queue_len",
        "reductions",
    ];
    let arguments = vec![pid.into(), Term::list(items.map(Term::atom))];
    let answer: Term = call(runtime, node, "process_info", arguments).await.ok()?;
    let value = |index: usize| answer.as_list()?.get(index)?.as_tuple()?.get(1);
    Some(Look {
        function: error::read(value(0)?).ok()?,
        status: error::read(value(1)?).ok()?,
        messages: error::read(value(2)?).ok()?,
        reductions: error::read(value(3)?).ok()?,
    })
}

async fn look_at_server(runtime: &Runtime, node: &NodeName, server: &'static str) -> Option<Look> {
    let pid = call(runtime, node, "whereis", vec![Term::atom(server)]).await;
    look(runtime, node, pid.ok()?).await
}

/// Returns the name of the module-loading server that the probe is waiting for, or `None` if it is
/// not blocked. Also returns a count of reductions, which rises if the probe makes progress.
async fn find_wait(
    runtime: &Runtime,
    node: &NodeName,
    worker: Option<&Pid>,
) -> Option<(&'static str, u64)> {
    // Report no wait if either server is running or runnable. On an overloaded node, loading a
    // module takes long even though no server is blocked.
    let code_server = look_at_server(runtime, node, SERVERS[0]).await?;
    let loader = look_at_server(runtime, node, SERVERS[1]).await;
    if code_server.is_ready() || loader.is_some_and(|loader| loader.is_ready()) {
        return None;
    }
    if let Some(worker) = worker {
        let own = look(runtime, node, worker.clone()).await?;
        let is_called = |server: &&str| *server == own.function.0.as_str() && !own.is_ready();
        return Some((SERVERS.into_iter().find(is_called)?, own.reductions));
    }
    // The probe's job has not started, so there is no process of ours to examine. Assume that the
    // job is waiting for the code server, unless that server is idle.
    let is_idle = code_server.messages == 0 && code_server.function.0.as_str() == SERVERS[0];
    (!is_idle).then_some((SERVERS[0], code_server.reductions))
}

/// Returns an error once the probe has been stuck for several seconds waiting for a module to load.
/// Otherwise it never returns. `worker` is the probe's process on the node, if that has started.
pub(super) async fn watch(runtime: &Runtime, node: &NodeName, worker: Option<Pid>) -> ProbeError {
    let (mut looks, mut first_reductions) = (0, 0);
    loop {
        tokio::time::sleep(PERIOD).await;
        let Some((server, reductions)) = find_wait(runtime, node, worker.as_ref()).await else {
            looks = 0;
            continue;
        };
        if looks == 0 || reductions.abs_diff(first_reductions) >= REDUCTIONS_OF_LOOKS {
            (looks, first_reductions) = (0, reductions);
        }
        looks += 1;
        if looks >= LOOKS
            && let Some(seen) = look_at_server(runtime, node, server).await
        {
            let (module, function, arity) = seen.function;
            let function = Term::tuple([module.into(), function.into(), i64::from(arity).into()]);
            return ProbeError::Loading {
                node: node.clone(),
                server: server.to_owned(),
                status: seen.status.as_str().to_owned(),
                function: name(&function),
                messages: seen.messages,
            };
        }
    }
}
