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
    /// The procedure for restarts, if the advice needs one.
    restart: Vec<Item>,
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
        let warning = self.restart.warning.clone();
        // Remove the step that says to start the member, because the procedure starts it.
        let joins = warning.has(Role::JoinReference);
        if !removal.is_empty() && joins {
            let start = own.0.iter().position(|step| step.effect == Effect::Joins);
            own.0.truncate(start.unwrap_or(own.0.len()));
        }
        // Put the warning first, because a start loses events unless the writes have stopped.
        let sentences = match joins || !removal.is_empty() {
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

/// Joins neighbouring texts, and leaves out the empty ones.
fn joined(parts: impl IntoIterator<Item = Part>) -> Item {
    let mut item = Item::new();
    for part in parts {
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
            Part::Command(command) => format!("`{command}`"),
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
                    procedure: Vec::new(),
                },
                ..Remedy::of(code.steps())
            };
            let items = text(&remedy.outline().own);
            assert!(items.len() >= 3, "{code}: {items:?}");
            assert_eq!(items.join(FULL_STOP), remedy.to_string());
        }
    }

    #[test]
    fn a_command_is_a_part_of_its_own_with_the_flags() {
        let mut remedy = Remedy::of(Code::MemberDown.steps());
        remedy.add_flags(" --env-file=env");
        let own = serde_json::to_value(remedy.outline().own).unwrap();
        let wait = "beamlink validate NODE --replicas N --wait 120 --env-file=env";
        assert_eq!(own[0][1], serde_json::json!({"command": wait}));
    }

    #[test]
    fn the_writes_stop_before_any_step_that_starts_a_node() {
        let mut remedy = Remedy::of(Code::NodeUnknown.steps());
        remedy.restart.warning = passive("these steps").role(Role::JoinReference);
        let own = text(&remedy.outline().own);
        assert_eq!(own[0], "these steps");
        assert!(own[1].starts_with("start the node"), "{own:?}");
    }

    /// The page said "start the node" before "stop the writes", and then showed `remove`.
    #[test]
    fn a_member_that_is_down_gets_the_warning_first_and_its_removal_apart() {
        let outline = |warning| {
            let mut remedy = Remedy::of(Code::MemberDown.steps());
            remedy.restart.warning = warning;
            remedy.outline()
        };
        let with_procedure = outline(passive("these steps").role(Role::JoinReference));
        assert_eq!(text(&with_procedure.own), ["these steps"]);
        let removal = text(&with_procedure.removal);
        assert!(matches!(&removal[..], [only] if only.starts_with("Only if it is gone")));
        let own = text(&outline(passive("Take care")).own);
        assert!(
            matches!(&own[..], [first, next] if first == "Take care" && next.starts_with("start"))
        );
    }
}
