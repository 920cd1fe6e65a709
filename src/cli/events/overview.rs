//! `beamlink events streams` and `beamlink events health`.

use beamlink::eventstore::Store;
use beamlink::node::Visitor;
use serde_json::json;

use super::action::Action;
use crate::cli::foreign;
use crate::cli::settings::Visit;
use crate::cli::visit::{Answer, Failure, aligned};

#[derive(clap::Args)]
pub(super) struct Streams {}

impl Action for Streams {
    async fn run(&self, store: Store, _: &Visitor, _: &Visit) -> Result<Answer, Failure> {
        let streams = store.streams().await?;
        let rows = streams
            .iter()
            .map(|(name, version)| [name.clone(), version.to_string()]);
        let values = streams
            .iter()
            .map(|(name, version)| json!({"stream": name, "version": version}));
        Ok(Answer::new(
            table(["STREAM", "VERSION"], rows),
            values.collect(),
        ))
    }
}

#[derive(clap::Args)]
pub(super) struct Health {}

impl Action for Health {
    async fn run(&self, store: Store, _: &Visitor, _: &Visit) -> Result<Answer, Failure> {
        let (name, health) = (store.name(), store.health().await);
        let rows = health.members.iter().map(|member| {
            let state = match &health.leader {
                Some(leader) if *leader == member.node => "leader",
                _ if member.running => "running",
                _ => "down",
            };
            let worker = if member.has_worker { "yes" } else { "no" };
            [member.node.as_str(), state, worker].map(str::to_owned)
        });
        let table = table(["MEMBER", "STATE", "WORKER"], rows);
        if let Err(error) = health.writable() {
            return Err(Failure::remote(format!("{name}: {error}\n{table}")));
        }
        let value = json!({"store": name, "leader": health.leader, "members": health.members});
        Ok(Answer::new(
            format!("{name} accepts appends\n{table}"),
            value,
        ))
    }
}

fn table<const N: usize>(head: [&str; N], rows: impl Iterator<Item = [String; N]>) -> String {
    let mut lines = vec![head.map(str::to_owned).to_vec()];
    lines.extend(rows.map(|row| row.map(|cell| foreign::line(&cell).into_owned()).to_vec()));
    aligned(&lines).trim_end().to_owned()
}
