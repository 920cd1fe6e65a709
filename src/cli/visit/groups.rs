//! `beamlink groups`: the process groups of `pg`.

use std::collections::BTreeMap;

use beamlink::node::Visitor;
use beamlink::otp::erpc::Script;
use beamlink::otp::job::JobBuilder;
use beamlink::term::{Atom, Pid, StructTexts, Term};
use serde_json::{Value, json};

use super::json::json as as_json;
use super::{AT_ONCE, Answer, Command, Failure, Format, Target, aligned, answer, words};
use crate::cli::settings::Visit;

/// A scope, a group and its members.
type Entry = (Term, Term, Vec<Pid>);

/// List the process groups of pg, and their members on all nodes
#[derive(clap::Args)]
#[command(mut_args(Target::optional))]
pub(crate) struct GroupsArgs {
    #[command(flatten)]
    target: Target,
    /// Only the groups of this scope, such as pg or Phoenix.PubSub
    scope: Option<String>,
    #[arg(skip)]
    wanted: Option<Atom>,
}

impl Command for GroupsArgs {
    fn target(&self) -> &Target {
        &self.target
    }

    fn check(&mut self) -> Result<(), Failure> {
        self.wanted = self.scope.as_deref().map(words::atom).transpose()?;
        Ok(())
    }

    async fn run(&self, visitor: &Visitor, settings: &Visit) -> Result<Answer, Failure> {
        // Send the scope's name as a binary, not as an atom. If the node did not have that atom, it
        // would create it and never free it.
        let wanted = self.wanted.as_ref().map(|scope| Term::from(scope.as_str()));
        let job = JobBuilder::from(Script::new(include_bytes!("groups.etf")))
            .bind("Wanted", wanted.unwrap_or_else(|| Term::atom("all")))
            .timeout(settings.timeout.unwrap_or(AT_ONCE));
        let (scopes, entries): (Vec<Term>, Vec<Entry>) =
            job.value(visitor.runtime(), visitor.peer()).await?;
        if let Some(wanted) = &self.wanted
            && !scopes.contains(&Term::Atom(wanted.clone()))
        {
            return Err(no_scope(visitor, wanted, &scopes));
        }
        let names: Vec<Term> = entries.iter().map(|(_, name, _)| name.clone()).collect();
        let structs = match settings.json {
            true => StructTexts::default(),
            false => answer::structs(visitor, &names).await?,
        };
        let shown = names
            .iter()
            .map(|it| Format::Elixir.write_with(it, &structs));
        let groups = rows(entries.into_iter().zip(shown));
        let value = groups.iter().map(Group::json).collect();
        let lines: Vec<Vec<String>> = groups.iter().flat_map(Group::lines).collect();
        Ok(Answer::new(aligned(&lines).trim_end(), value))
    }
}

fn no_scope(visitor: &Visitor, wanted: &Atom, scopes: &[Term]) -> Failure {
    let scopes: Vec<String> = scopes.iter().map(shown).collect();
    let existing = match &scopes[..] {
        [] => "it has none".to_owned(),
        scopes => format!("it has {}", scopes.join(", ")),
    };
    let (wanted, peer) = (shown(&Term::Atom(wanted.clone())), visitor.peer());
    Failure::remote(format!("{peer} has no scope {wanted}: {existing}"))
}

fn shown(term: &Term) -> String {
    term.to_elixir().as_in_shell().to_string()
}

/// A group, with its members by node.
#[derive(Debug)]
struct Group {
    scope: Term,
    name: Term,
    shown_name: String,
    members: BTreeMap<String, Vec<String>>,
}

/// Returns the entries, each with the text of its name, in the order in which they are shown.
fn rows(entries: impl Iterator<Item = (Entry, String)>) -> Vec<Group> {
    let mut rows = Vec::new();
    for ((scope, name, pids), shown_name) in entries {
        let mut members: BTreeMap<String, Vec<String>> = BTreeMap::new();
        for pid in pids {
            let node = members.entry(pid.node.as_str().to_owned());
            node.or_default().push(on_its_node(&pid));
        }
        rows.push(Group {
            scope,
            name,
            shown_name,
            members,
        });
    }
    rows.sort_by_cached_key(|row| (shown(&row.scope), row.shown_name.clone()));
    rows
}

/// The pid as its own node shows it, and as `send` and `call` take it.
fn on_its_node(pid: &Pid) -> String {
    format!("#PID<0.{}.{}>", pid.id, pid.serial)
}

impl Group {
    /// A line for each node.
    fn lines(&self) -> Vec<Vec<String>> {
        let members = self.members.iter();
        let line = |(node, pids): (&String, &Vec<String>)| {
            vec![
                shown(&self.scope),
                self.shown_name.clone(),
                node.clone(),
                pids.join(" "),
            ]
        };
        members.map(line).collect()
    }

    fn json(&self) -> Value {
        json!({
            "scope": as_json(&self.scope),
            "group": as_json(&self.name),
            "members": self.members,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn members_are_sorted_by_node() {
        let pids = "[#Pid<'b@h',7,0,1>, #Pid<'a@h',8,1,1>, #Pid<'b@h',9,0,1>]";
        let found = Term::parse_erlang(&format!("{{pg, {{room, 1}}, {pids}}}")).unwrap();
        let entry = beamlink::term::from_term(&found).unwrap();
        let rows = rows([(entry, "{:room, 1}".to_owned())].into_iter());
        let lines: Vec<_> = rows.iter().flat_map(Group::lines).collect();
        assert_eq!(
            aligned(&lines),
            ":pg  {:room, 1}  a@h  #PID<0.8.1>\n:pg  {:room, 1}  b@h  #PID<0.7.0> #PID<0.9.0>\n"
        );
        assert_eq!(
            rows[0].json().to_string(),
            r##"{"group":["room",1],"members":{"a@h":["#PID<0.8.1>"],"b@h":["#PID<0.7.0>","#PID<0.9.0>"]},"scope":"pg"}"##
        );
    }
}
