//! A remedy as data: its steps, their commands, and what each step does to a node.
//!
//! The passes that add precautions, remove repairs, merge findings or add flags read these fields.
//! None reads the text, which only the `Display` implementations here create. So a rewording
//! cannot drop a precaution.

mod outline;

use std::fmt;
use std::ops::Add;

use serde::Serialize;

pub use outline::Outline;

/// What a step does to a node, from the least to the most dangerous for an ExESDB replica.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Effect {
    /// The user only waits or looks.
    Nothing,
    /// The step may start a node or connect it. A node that is alone in its store then deletes its
    /// replica.
    Connects,
    /// The step starts a node or a replica, or lets it go on booting. An ExESDB node then
    /// acknowledges appends to an empty store, which it deletes to join the others.
    Joins,
    /// The step takes effect only when a running node starts again. It deletes its replica then.
    Restarts,
}

/// Marks a step that a later pass completes, removes or must not hide.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Role {
    /// The placeholder for the first node that the finding is about.
    Node,
    /// The command `beamlink inspect`, with a placeholder for that node.
    Inspect,
    /// The wait for the replicas of a store, with placeholders for the node and their number.
    Wait,
    /// The first steps of the rescue of a split store, without the commands for the examined nodes.
    StopWrites,
    /// The advice to connect a node by hand, which a connected node does not need.
    ByHand,
    /// A warning against any restart.
    NoRestart,
    /// The words that point to the procedure for restarts.
    Reference,
    /// The words that point to the procedure for a node that joins its store.
    JoinReference,
    /// The start of nodes other than those that the finding is about.
    OtherNodes,
    /// The warning for nodes of which nothing shows that they run ExESDB.
    IfExEsdb,
    /// The advice to repair a store that is not ExESDB's with the tools of its application.
    OtherTools,
    /// The advice for a member that is gone for good, which replaces the steps before it.
    Removal,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
enum Part {
    Text(String),
    /// A `beamlink` command that needs the flags with which the doctor has reached the nodes.
    Command(String),
    /// The command of another program, which gets no flags.
    #[serde(rename = "command")]
    Shell(String),
    /// A `beamlink` command with a placeholder. The page shows it as text, without a button to copy
    /// it, because it would fail when pasted.
    Pattern(String),
}

#[derive(Debug, Clone, PartialEq, Eq)]
struct Step {
    parts: Vec<Part>,
    effect: Effect,
    role: Option<Role>,
}

impl Step {
    fn mark_placeholders(&mut self) {
        for part in &mut self.parts {
            if let Part::Command(command) = part {
                *part = Part::Pattern(std::mem::take(command));
            }
        }
    }
}

/// A list of steps. `+` joins two lists, and adds no text between them.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Steps(Vec<Step>);

/// Returns a step with [`Effect::Nothing`].
pub(crate) fn passive(text: impl Into<String>) -> Steps {
    Steps::new(Effect::Nothing, text)
}

/// Returns a step with [`Effect::Connects`].
pub(crate) fn connects(text: impl Into<String>) -> Steps {
    Steps::new(Effect::Connects, text)
}

/// Returns a step with [`Effect::Joins`].
pub(crate) fn joins(text: impl Into<String>) -> Steps {
    Steps::new(Effect::Joins, text)
}

/// Returns a step with [`Effect::Restarts`].
pub(crate) fn restarts(text: impl Into<String>) -> Steps {
    Steps::new(Effect::Restarts, text)
}

impl Steps {
    pub(crate) fn new(effect: Effect, text: impl Into<String>) -> Steps {
        let (parts, role) = (vec![Part::Text(text.into())], None);
        Steps(vec![Step {
            parts,
            effect,
            role,
        }])
    }

    /// Appends a `beamlink` command to the last step.
    pub(crate) fn command(self, command: impl Into<String>) -> Steps {
        self.with_last(|step| step.parts.push(Part::Command(command.into())))
    }

    /// Appends the command of another program to the last step.
    pub(crate) fn shell(self, command: String) -> Steps {
        self.with_last(|step| step.parts.push(Part::Shell(command)))
    }

    /// Appends a `beamlink` command with a placeholder to the last step.
    pub(crate) fn pattern(self, command: String) -> Steps {
        self.with_last(|step| step.parts.push(Part::Pattern(command)))
    }

    /// Marks all `beamlink` commands as ones with a placeholder.
    pub(crate) fn with_placeholders(mut self) -> Steps {
        self.0.iter_mut().for_each(Step::mark_placeholders);
        self
    }

    /// Appends `text` to the last step.
    pub(crate) fn text(self, text: impl Into<String>) -> Steps {
        self.with_last(|step| step.parts.push(Part::Text(text.into())))
    }

    /// Gives the last step a role.
    pub(crate) fn role(self, role: Role) -> Steps {
        self.with_last(|step| step.role = Some(role))
    }

    fn with_last(mut self, change: impl FnOnce(&mut Step)) -> Steps {
        if let Some(step) = self.0.last_mut() {
            change(step);
        }
        self
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns the most dangerous effect of the steps.
    pub(crate) fn effect(&self) -> Effect {
        let effects = self.0.iter().map(|step| step.effect);
        effects.max().unwrap_or(Effect::Nothing)
    }

    /// Returns whether a step has [`Effect::Joins`], even if another one is more dangerous.
    pub(crate) fn lets_join(&self) -> bool {
        self.0.iter().any(|step| step.effect == Effect::Joins)
    }

    pub(crate) fn has(&self, role: Role) -> bool {
        self.0.iter().any(|step| step.role == Some(role))
    }

    /// Replaces each step that has `role` by `steps`.
    pub(crate) fn fill(&mut self, role: Role, steps: &Steps) {
        let fill = |step: Step| match step.role == Some(role) {
            true => steps.0.clone(),
            false => vec![step],
        };
        self.0 = self.0.drain(..).flat_map(fill).collect();
    }

    /// Returns the steps with a capital first letter.
    pub(crate) fn capitalized(mut self) -> Steps {
        let first = self.0.first_mut().and_then(|step| step.parts.first_mut());
        if let Some(Part::Text(text)) = first
            && let Some(letter) = text.get_mut(..1)
        {
            letter.make_ascii_uppercase();
        }
        self
    }

    /// Joins `sentences` by full stops.
    pub(crate) fn sentences(sentences: impl IntoIterator<Item = Steps>) -> Steps {
        let joined = sentences
            .into_iter()
            .reduce(|all, next| all.text(". ") + next);
        joined.unwrap_or_default()
    }

    fn add_flags(&mut self, flags: &str) {
        for part in self.0.iter_mut().flat_map(|step| &mut step.parts) {
            if let Part::Command(command) | Part::Pattern(command) = part {
                *command += flags;
            }
        }
    }
}

impl Add for Steps {
    type Output = Steps;

    fn add(mut self, other: Steps) -> Steps {
        self.0.extend(other.0);
        self
    }
}

impl fmt::Display for Steps {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut parts = self.0.iter().flat_map(|step| &step.parts);
        parts.try_for_each(|part| match part {
            Part::Text(text) => f.write_str(text),
            Part::Command(command) | Part::Shell(command) | Part::Pattern(command) => {
                write!(f, "`{command}`")
            }
        })
    }
}

/// What a command below a finding is for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Purpose {
    /// The one command that the remedy means by "the command that the doctor prints".
    Fix,
    Remove,
    Replace,
    Export,
    Resume,
    Delete,
    Join,
    Wait,
    Import,
    Compare,
    Archive,
}

impl Purpose {
    /// Returns the name of the evidence that shows such a command.
    pub(crate) fn name(self) -> &'static str {
        match self {
            Purpose::Fix => "command",
            Purpose::Remove => "remove",
            Purpose::Replace => "replace",
            Purpose::Export => "export",
            Purpose::Resume => "resume",
            Purpose::Delete => "delete",
            Purpose::Join => "join",
            Purpose::Wait => "wait",
            Purpose::Import => "import",
            Purpose::Compare => "compare",
            Purpose::Archive => "archive",
        }
    }
}

/// Shell commands of which each runs only if the one before it has succeeded.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct CommandLine {
    /// The `beamlink` commands, which need the flags with which the doctor has reached the nodes.
    pub(crate) calls: Vec<String>,
    /// A final command of another program.
    pub(crate) last: Option<String>,
}

impl CommandLine {
    pub(crate) fn of(calls: impl Into<Vec<String>>) -> CommandLine {
        let (calls, last) = (calls.into(), None);
        CommandLine { calls, last }
    }
}

impl From<String> for CommandLine {
    fn from(call: String) -> CommandLine {
        CommandLine::of([call])
    }
}

impl fmt::Display for CommandLine {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let commands = self.calls.iter().chain(&self.last).map(String::as_str);
        f.write_str(&Vec::from_iter(commands).join(" && "))
    }
}

/// The text between the advice to save the events first and a finding's own remedy.
const OTHER_ADVICE: &str = ". The other advice: ";

/// What to do about ExESDB's replicas before a restart, or before a node joins its store.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Restart {
    /// The sentence that says what a restart costs.
    pub(crate) warning: Steps,
    /// The numbered steps, if the state of the stores allows a restart.
    pub(crate) procedure: Vec<Steps>,
    /// Whether the user must read the warning before the finding's advice to let a node join.
    pub(crate) precedes_start: bool,
    /// Whether the page omits the finding's own start, because the procedure has the same one.
    pub(crate) replaces_start: bool,
}

/// All that a finding tells the user to do.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Remedy {
    /// The sentences on saving ExESDB's events, which follow the word "first". All findings of a
    /// report have the same.
    pub(crate) precaution: Vec<Steps>,
    /// What to do instead if a node belongs to another cluster.
    pub(crate) condition: Steps,
    /// The finding's own advice.
    pub(crate) steps: Steps,
    /// Empty unless the remedy needs the restart of a node beside ExESDB, or lets one join.
    pub(crate) restart: Restart,
    /// The commands that the finding shows as evidence.
    pub(crate) commands: Vec<(Purpose, CommandLine)>,
}

impl Remedy {
    pub(crate) fn of(steps: Steps) -> Remedy {
        Remedy {
            steps,
            ..Remedy::default()
        }
    }

    /// Returns the most dangerous thing that the remedy does to a node.
    pub(crate) fn effect(&self) -> Effect {
        self.condition.effect().max(self.steps.effect())
    }

    pub(crate) fn needs_restart(&self) -> bool {
        self.effect() == Effect::Restarts
    }

    pub(crate) fn forbids_restart(&self) -> bool {
        self.steps.has(Role::NoRestart) || self.restart.warning.has(Role::NoRestart)
    }

    pub(crate) fn has_command(&self, purpose: Purpose) -> bool {
        self.commands.iter().any(|(known, _)| *known == purpose)
    }

    pub(crate) fn add_flags(&mut self, flags: &str) {
        let lists = self
            .precaution
            .iter_mut()
            .chain(&mut self.restart.procedure);
        for steps in lists.chain([&mut self.condition, &mut self.steps]) {
            steps.add_flags(flags);
        }
        for call in self
            .commands
            .iter_mut()
            .flat_map(|(_, line)| &mut line.calls)
        {
            *call += flags;
        }
    }
}

impl fmt::Display for Remedy {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if !self.precaution.is_empty() {
            let precaution = Steps::sentences(self.precaution.iter().cloned());
            write!(f, "first {precaution}{OTHER_ADVICE}")?;
        }
        if !self.condition.is_empty() {
            write!(f, "{}. If not: ", self.condition)?;
        }
        write!(f, "{}", self.steps)?;
        if !self.restart.warning.is_empty() {
            write!(f, ". {}", self.restart.warning)?;
        }
        let mut procedure = (1..).zip(&self.restart.procedure);
        procedure.try_for_each(|(number, step)| write!(f, ". Step {number}: {step}"))
    }
}

/// Returns the text of a remedy without the advice to save the lone replicas. It is for `top`,
/// which gets only that text, from another process.
#[doc(hidden)]
pub fn without_precaution(remedy: &str) -> &str {
    remedy
        .split_once(OTHER_ADVICE)
        .map_or(remedy, |(_, rest)| rest)
}
