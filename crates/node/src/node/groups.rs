//! Process groups and PubSub of a node.

use super::methods::methods_of;
use super::{Node, NodeHandle};
use crate::otp::pg::Groups;
use crate::otp::pubsub::{PubSub, PubSubError};
use crate::runtime::NameError;
use crate::term::Atom;

methods_of! { Node, NodeHandle => {
    /// Returns the process groups of a `pg` scope, and starts the scope on this node if it is not
    /// running (`pg:start_link/1`). Erlang's default scope is named `pg`.
    ///
    /// ```no_run
    /// # fn example(node: &beamlink::Node) -> Result<(), Box<dyn std::error::Error>> {
    /// let groups = node.groups("my_scope")?;
    /// println!("{:?}", groups.members(beamlink::term::Atom::from_static("workers")));
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Errors
    /// Fails if another process is registered under the name of the scope.
    ///
    /// # Panics
    /// Panics if `scope` has more than 255 characters.
    pub fn groups(&self, scope: &str) -> Result<Groups, NameError> {
        Groups::start(self.runtime(), &Atom::named(scope))
    }

    /// Returns a handle to the PubSub of a Phoenix application. `name` is the name under which the
    /// application starts it, as in `{Phoenix.PubSub, name: MyApp.PubSub}`.
    ///
    /// ```no_run
    /// # async fn example(node: beamlink::Node) -> Result<(), Box<dyn std::error::Error>> {
    /// node.pubsub("MyApp.PubSub")?.broadcast("prices", &42).await?;
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Errors
    /// Fails if `name` is not a valid PubSub name.
    pub fn pubsub(&self, name: &str) -> Result<PubSub, PubSubError> {
        PubSub::new(self.runtime(), name)
    }
} }
