//! A remedy as lists of texts and commands, for a reader that lays it out by itself.

use serde::Serialize;

use super::{Effect, Part, Remedy, Role, Step, Steps, passive};

/// The text between two sentences of a remedy.
const FULL_STOP: &str = ". ";

/// One item of a numbered list.
type Item = Vec<Part>;

/// A remedy in parts. In JSON, an item is a list of `{"text": …}` and `{"command": …}`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Outline {
    /// The precaution, which all findings of a report share.
    first: Vec<Item>,
    /// The finding's own advice.
    own: Vec<Item>,
    /// The commands to which that advice refers, in their order.
    commands: Vec<Named>,
    /// The procedure for a start or restart, if the advice needs one.
    restart: Vec<Item>,
    /// Whether that procedure is the remedy, because it lets a node join. The `commands` then
    /// belong to `repair`.
    is_start: bool,
    /// The advice that lets a node join, which the user follows only within that procedure.
    repair: Vec<Item>,
    /// The advice for a member that is gone for good. It replaces `own` and `restart`, and the
    /// `commands` then belong to it.
    removal: Vec<Item>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
struct Named {
    name: &'static str,
    command: String,
}

impl Remedy {
    pub(crate) fn outline(&self) -> Outline {
        let is_removal = |step: &Step| step.role == Some(Role::Removal);
        let (removal, own) = self.steps.0.iter().cloned().partition(is_removal);
        let (removal, mut own) = (Steps(removal), Steps(own));
        // Offer no command that still has its placeholders. Filling them in removes these roles.
        let is_unfilled = |step: &&mut Step| matches!(step.role, Some(Role::Wait | Role::Inspect));
        let unfilled = own.0.iter_mut().filter(is_unfilled);
        unfilled.for_each(Step::mark_placeholders);
        let warning = self.restart.warning.clone();
        // Move the steps that let a node join behind the procedure, which stops the writes first.
        let is_start = warning.has(Role::JoinReference);
        let start = own.0.iter().position(|step| step.effect == Effect::Joins);
        let repair = start.filter(|_| is_start).map(|at| own.0.split_off(at));
        let repair = repair.filter(|_| !self.restart.replaces_start);
        let sentences = match self.restart.precedes_start || !removal.is_empty() {
            true => [warning, own],
            false => [own, warning],
        };
        let mut own = Steps::sentences(sentences.into_iter().filter(|steps| !steps.is_empty()));
        if !self.condition.is_empty() {
            own = self.condition.clone() + passive(". If not: ") + own;
        }
        let commands = self.commands.iter().map(|(purpose, line)| Named {
            name: purpose.name(),
            command: line.to_string(),
        });
        Outline {
            first: self.precaution.iter().map(Steps::as_item).collect(),
            own: own.items(),
            commands: commands.collect(),
            restart: self.restart.procedure.iter().map(Steps::as_item).collect(),
            is_start,
            repair: Steps(repair.unwrap_or_default()).items(),
            removal: removal.items(),
        }
    }
}

impl Steps {
    fn as_item(&self) -> Item {
        joined(self.0.iter().flat_map(|step| step.parts.clone()))
    }

    /// Returns an item for each step that begins a sentence. Other steps continue the item before.
    fn items(&self) -> Vec<Item> {
        let (mut items, mut item) = (Vec::new(), Item::new());
        for step in &self.0 {
            let mut parts = step.parts.clone();
            if cut_full_stop(item.last_mut(), parts.first_mut()) {
                items.push(joined(item.drain(..)));
            }
            item.extend(parts);
        }
        items.push(joined(item));
        items.retain(|item| !item.is_empty());
        items
    }
}

/// Removes the full stop between two steps, and returns whether there was one.
fn cut_full_stop(last: Option<&mut Part>, next: Option<&mut Part>) -> bool {
    match (last, next) {
        (Some(Part::Text(text)), _) if text.ends_with(FULL_STOP) => {
            text.truncate(text.len() - FULL_STOP.len());
        }
        (_, Some(Part::Text(text))) if text.starts_with(FULL_STOP) => {
            text.replace_range(..FULL_STOP.len(), "");
        }
        _ => return false,
    }
    true
}

/// Joins neighbouring texts and patterns, and leaves out the empty texts.
fn joined(parts: impl IntoIterator<Item = Part>) -> Item {
    let mut item = Item::new();
    for part in parts {
        let part = match part {
            Part::Pattern(command) => Part::Text(format!("`{command}`")),
            other => other,
        };
        match (item.last_mut(), part) {
            (_, Part::Text(text)) if text.is_empty() => {}
            (Some(Part::Text(before)), Part::Text(text)) => *before += &text,
            (_, part) => item.push(part),
        }
    }
    item
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::code::Code;
    use crate::remedy::Restart;

    fn text(items: &[Item]) -> Vec<String> {
        let part = |part: &Part| match part {
            Part::Text(text) => text.clone(),
            Part::Command(command) | Part::Shell(command) | Part::Pattern(command) => {
                format!("`{command}`")
            }
        };
        Vec::from_iter(items.iter().map(|item| item.iter().map(part).collect()))
    }

    #[test]
    fn the_items_have_the_whole_text_of_each_remedy() {
        for code in Code::ALL.iter().filter(|code| **code != Code::MemberDown) {
            let remedy = Remedy {
                condition: passive("look"),
                restart: Restart {
                    warning: passive("Take care"),
                    ..Restart::default()
                },
                ..Remedy::of(code.steps())
            };
            let items = text(&remedy.outline().own);
            assert!(items.len() >= 3, "{code}: {items:?}");
            assert_eq!(items.join(FULL_STOP), remedy.to_string());
        }
    }

    #[test]
    fn a_command_is_a_part_of_its_own_with_the_flags_unless_it_has_a_placeholder() {
        let own = |steps| {
            let mut remedy = Remedy::of(steps);
            remedy.add_flags(" --env-file=env");
            remedy.outline().own
        };
        let command = Part::Command("beamlink doctor --env-file=env".to_owned());
        assert_eq!(own(passive("").command("beamlink doctor")), [[command]]);
        for code in [Code::MemberDown, Code::NoQuorum, Code::StoreUnexamined] {
            let own = own(code.steps());
            assert!(text(&own).concat().contains(" --env-file=env`"), "{own:?}");
            assert!(
                own.concat()
                    .iter()
                    .all(|part| matches!(part, Part::Text(_)))
            );
        }
    }

    /// Returns the outline of `code` with the warning "these steps", which has `role`.
    fn with_warning(code: Code, role: Role, replaces_start: bool) -> Outline {
        let mut remedy = Remedy::of(code.steps());
        remedy.restart = Restart {
            warning: passive("these steps").role(role),
            procedure: Vec::new(),
            precedes_start: true,
            replaces_start,
        };
        remedy.outline()
    }

    #[test]
    fn no_step_lets_a_node_join_before_the_procedure() {
        for code in Code::ALL.iter().filter(|code| code.steps().lets_join()) {
            let outline = with_warning(*code, Role::JoinReference, false);
            assert_eq!(text(&outline.own), ["these steps"], "{code}");
            assert!(outline.is_start && !outline.repair.is_empty(), "{code}");
        }
    }

    #[test]
    fn without_a_procedure_the_warning_precedes_the_start() {
        let own = text(&with_warning(Code::NodeUnknown, Role::NoRestart, false).own);
        assert_eq!(own[0], "these steps");
        assert!(own[1].starts_with("start the node"), "{own:?}");
    }

    #[test]
    fn a_member_that_is_down_has_only_the_procedure_and_its_removal() {
        let outline = with_warning(Code::MemberDown, Role::JoinReference, true);
        assert_eq!(text(&outline.own), ["these steps"]);
        assert!(outline.repair.is_empty());
        let removal = text(&outline.removal);
        assert!(matches!(&removal[..], [only] if only.starts_with("Only if it is gone")));
    }
}
