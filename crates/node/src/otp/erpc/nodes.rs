//! Learns at once when the connections of a BEAM change, without polling it.

use super::execute::execute_plainly;
use super::request::RpcError;
use super::script::Script;
use crate::NodeName;
use crate::runtime::Runtime;
use crate::term::Term;

/// The nodes to which a BEAM is connected. The default value differs from every real answer, so
/// `changed` returns at once for it.
#[derive(Debug, Clone, Default)]
pub(crate) struct Nodes(Vec<Term>);

impl Nodes {
    pub(crate) fn visible(&self) -> Vec<NodeName> {
        self.0.first().map(NodeName::all_in).unwrap_or_default()
    }

    pub(crate) fn hidden(&self) -> Vec<NodeName> {
        self.0.get(1).map(NodeName::all_in).unwrap_or_default()
    }
}

/// Waits until the nodes of `peer` may differ from `known`, and returns them. It has no time limit.
pub(crate) async fn changed(
    runtime: &Runtime,
    peer: &NodeName,
    known: Nodes,
) -> Result<Nodes, RpcError> {
    let script = Script::new(include_bytes!("nodes/changed.etf"));
    let request = script.bind("Known", Term::tuple(known.0)).request(peer);
    let answer = execute_plainly(runtime, request).await?;
    Ok(Nodes(answer.as_tuple().unwrap_or_default().to_vec()))
}
