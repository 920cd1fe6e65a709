//! `beamlink groups`: the process groups of `pg`.

use std::collections::BTreeMap;

use beamlink::node::Visitor;
use beamlink::otp::job::Job;
use beamlink::term::{Atom, Pid, StructTexts, Term};
use serde_json::{Value, json};

use super::json::json as as_json;
use super::{AT_ONCE, Answer, Command, Failure, Format, Target, aligned, answer, words};
use crate::cli::settings::Visit;

const SCOPES: &str = include_str!("groups.erl");

/// List the process groups of pg, and their members on all nodes
#[derive(clap::Args)]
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
        // As a binary: the node would keep an unknown atom for good.
        let wanted = self.wanted.as_ref().map(|scope| Term::from(scope.as_str()));
        let job = Job::builder(SCOPES)
            .bind("Wanted", wanted.unwrap_or_else(|| Term::atom("all")))
            .timeout(settings.timeout.unwrap_or(AT_ONCE));
        let found = job.run(visitor.runtime(), visitor.peer()).await?;
        let [scopes, groups] = found.as_tuple().unwrap_or_default() else {
            return Err(Failure::remote("unexpected answer from the node"));
        };
        let structs = if settings.json {
            StructTexts::default()
        } else {
            answer::structs(visitor, std::slice::from_ref(groups)).await?
        };
        let groups = rows(groups, &structs);
        if let Some(wanted) = &self.wanted {
            let scopes = scopes.as_list().unwrap_or_default();
            if !scopes.contains(&Term::Atom(wanted.clone())) {
                return Err(no_scope(visitor, wanted, scopes));
            }
        }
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

/// Reads `[{Scope, [{Group, Pids}]}]`, and sorts it as it is shown.
fn rows(scopes: &Term, structs: &StructTexts) -> Vec<Group> {
    let mut rows = Vec::new();
    for (scope, groups) in pairs(scopes) {
        for (name, pids) in pairs(groups) {
            let mut members: BTreeMap<String, Vec<String>> = BTreeMap::new();
            let pids = pids.as_list().unwrap_or_default().iter();
            for pid in pids.filter_map(Term::as_pid) {
                let node = members.entry(pid.node.as_str().to_owned());
                node.or_default().push(on_its_node(pid));
            }
            let scope = scope.clone();
            rows.push(Group {
                scope,
                name: name.clone(),
                shown_name: Format::Elixir.write_with(name, structs),
                members,
            });
        }
    }
    rows.sort_by_cached_key(|row| (shown(&row.scope), row.shown_name.clone()));
    rows
}

fn pairs(term: &Term) -> impl Iterator<Item = (&Term, &Term)> {
    let pairs = term.as_list().unwrap_or_default().iter();
    pairs.filter_map(|pair| match pair.as_tuple()? {
        [key, value] => Some((key, value)),
        _ => None,
    })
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
        let found = format!("[{{pg, [{{{{room, 1}}, {pids}}}]}}]");
        let rows = rows(
            &Term::parse_erlang(&found).unwrap(),
            &StructTexts::default(),
        );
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
