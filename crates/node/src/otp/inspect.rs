//! Asks a peer for the text of structs that have their own `Inspect`, which may hide fields.

use std::collections::{HashMap, HashSet};
use std::time::Duration;

use super::chardata;
use super::erpc::{RpcError, Script};
use super::job::JobBuilder;
use crate::NodeName;
use crate::dist::Flags;
use crate::runtime::Runtime;
use crate::term::{Atom, StructTexts, Term};

/// How many structs one job inspects.
const BATCH: usize = 2000;

/// How long one job may take.
const LIMIT: Duration = Duration::from_secs(30);

/// Remembers which modules of a peer have their own `Inspect`.
#[derive(Debug, Default)]
pub struct Inspector {
    is_custom: HashMap<Atom, bool>,
}

impl Inspector {
    /// Returns the peer's text for each such struct in `terms`. Asks nothing if there is no struct.
    ///
    /// # Errors
    /// Fails if a job does. The terms must then not be shown raw.
    pub async fn texts(
        &mut self,
        runtime: &Runtime,
        peer: &NodeName,
        terms: &[Term],
    ) -> Result<StructTexts, RpcError> {
        // Do not ask a peer that cannot spawn processes. It is a C or Java node, which has no
        // `Inspect`.
        if !runtime.peer_can(peer.atom(), Flags::SPAWN) {
            return Ok(StructTexts::default());
        }
        let mut unknown = HashSet::new();
        StructTexts::find(terms, |module| {
            if !self.is_custom.contains_key(module) {
                unknown.insert(module.clone());
            }
            false
        });
        if !unknown.is_empty() {
            let modules: Vec<Atom> = unknown.into_iter().collect();
            let asked = Term::list(modules.iter().cloned().map(Term::Atom));
            let job = job(include_bytes!("inspect/custom.etf")).bind("Modules", asked);
            let answers: Vec<bool> = match job.value(runtime, peer).await {
                // The peer evaluates no code, as is the case for another beamlink node. Assume that
                // no module has its own `Inspect`.
                Err(RpcError::Undefined { .. }) => vec![false; modules.len()],
                answers => answers?,
            };
            self.is_custom.extend(modules.into_iter().zip(answers));
        }
        let structs = StructTexts::find(terms, |module| self.is_custom.get(module) != Some(&false));
        let creation = runtime.peers().into_iter().find(|it| it.name == *peer);
        let mut texts = StructTexts::of_node(peer.atom(), creation.map_or(0, |it| it.creation));
        for batch in structs.chunks(BATCH) {
            let asked = Term::list(batch.iter().map(|map| Term::Map((*map).clone())));
            let job = job(include_bytes!("inspect/texts.etf")).bind("Structs", asked);
            let answers: Vec<Term> = job.value(runtime, peer).await?;
            for (at, map) in batch.iter().enumerate() {
                match answers.get(at).and_then(chardata::unicode) {
                    Some(text) => texts.insert(map, text),
                    None => texts.hide(map),
                }
            }
        }
        Ok(texts)
    }
}

fn job(parsed: &'static [u8]) -> JobBuilder {
    JobBuilder::from(Script::new(parsed)).timeout(LIMIT)
}
