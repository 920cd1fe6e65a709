//! Which BEAMs decide the form of our name. [`NameForm`] has the rule.

use super::{Action, State};
use crate::NodeName;
use crate::cluster::NameForm;

impl State {
    /// Returns the BEAM whose form of name, short or long, this node is about to take.
    pub(in crate::cluster::visibility) fn renames_like(&self) -> Option<&NodeName> {
        match &self.form {
            Some(NameForm::Rename(beam)) => Some(beam),
            _ => None,
        }
    }

    /// Decides the form of our name from `beam`, which has proven the cookie and is about to be
    /// asked. Does nothing unless it is the first such BEAM. After that, only
    /// [connected](State::met) BEAMs decide.
    pub(in crate::cluster::visibility) fn asks(&mut self, own: &NodeName, beam: &NodeName) {
        if self.form.is_none() {
            self.met(own, std::slice::from_ref(beam));
        }
    }

    /// Decides the form of our name from the connected `beams`, which have proven the cookie. A
    /// pending rename stays in force.
    pub(in crate::cluster::visibility) fn met(&mut self, own: &NodeName, beams: &[NodeName]) {
        for beam in beams {
            self.is_form_seen[usize::from(beam.is_long())] = true;
        }
        let is_open = self.config.is_name_open && self.form.is_none();
        if self.renames_like().is_none()
            && let Some(form) = NameForm::decide(own, is_open, beams)
        {
            self.set_form(form);
        }
    }

    /// Cancels a pending rename, because this host has no name of the wanted form. This node then
    /// keeps its name, and dials the BEAMs itself.
    pub(in crate::cluster::visibility) fn keep_name(&mut self) {
        if let Some(beam) = self.renames_like() {
            self.set_form(NameForm::DialOnly(beam.clone()));
        }
    }

    fn set_form(&mut self, form: NameForm) {
        if let NameForm::DialOnly(beam) = &form
            && !std::mem::replace(&mut self.is_form_reported, true)
        {
            self.actions.push_back(Action::WarnOfForm(beam.clone()));
        }
        self.form = Some(form);
    }
}
