//! Process groups and PubSub of a node.

use super::methods::methods_of;
use super::{Node, NodeHandle};
use crate::otp::pg::Groups;
use crate::otp::pubsub::{PubSub, PubSubError};
use crate::runtime::NameError;
use crate::term::Atom;

methods_of! { Node, NodeHandle => {
    /// Starts a scope of `pg`, or returns the one that runs already (`pg:start_link/1`). The scope that Erlang's functions without a
    /// scope use is `pg`.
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
    /// When the name has more than 255 characters.
    pub fn groups(&self, scope: &str) -> Result<Groups, NameError> {
        Groups::start(self.runtime(), &Atom::named(scope))
    }

    /// Returns the PubSub of a Phoenix application, by the name with which the application starts it
    /// (`{Phoenix.PubSub, name: MyApp.PubSub}`).
    ///
    /// ```no_run
    /// # async fn example(node: beamlink::Node) -> Result<(), Box<dyn std::error::Error>> {
    /// node.pubsub("MyApp.PubSub")?.broadcast("prices", &42).await?;
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Errors
    /// Fails if the text is not such a name.
    pub fn pubsub(&self, name: &str) -> Result<PubSub, PubSubError> {
        PubSub::new(self.runtime(), name)
    }
} }
