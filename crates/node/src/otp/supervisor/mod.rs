//! Supervisors, which start child processes and restart them when they exit.
//!
//! If the children need too many restarts, the supervisor itself exits, and its own supervisor or
//! your program decides what to do. The behaviour follows OTP's `lib/stdlib/src/supervisor.erl`.
//!
//! ```no_run
//! use beamlink::otp::supervisor::{ChildSpec, Restart, Strategy, Supervisor};
//! use beamlink::runtime::{Process, SpawnOptions};
//! use beamlink::term::Atom;
//!
//! # async fn example(node: beamlink::Node) -> Result<(), Box<dyn std::error::Error>> {
//! let process = |id| {
//!     ChildSpec::process(Atom::from_static(id), SpawnOptions::default(), async |mut process: Process| {
//!         process.receive().await;
//!     })
//! };
//! // The sender needs the connection: if the connection ends, both are started again.
//! let supervisor = Supervisor::new()
//!     .name(Atom::from_static("uplink"))
//!     .strategy(Strategy::RestForOne)
//!     .child(process("connection"))
//!     .child(process("sender"))
//!     .start_handle(node.runtime())
//!     .await?;
//!
//! // Children can also come and go while it runs.
//! let pid = supervisor.start_child(process("job").restart(Restart::Temporary)).await?;
//! supervisor.terminate_child(&pid).await?;
//! println!("{} run", supervisor.count_children().await?.active);
//! println!("gave up, or was ended: {:?}", supervisor.ended().await);
//! # Ok(())
//! # }
//! ```
//!
//! BEAM nodes can manage the supervisor with `Supervisor.which_children({:uplink, :"rust@host"})`,
//! and likewise with `count_children`, `terminate_child`, `restart_child` and `delete_child`. They
//! cannot add children, because children are defined by Rust functions.

mod builder;
mod children;
mod ending;
mod error;
mod handle;
mod requests;
mod running;
mod spec;
mod strategy;
#[cfg(test)]
mod tests;

pub use builder::Supervisor;
pub use children::{Child, ChildCounts, ChildRef, ChildState};
pub use error::{ChildError, SupervisorError};
pub use handle::SupervisorHandle;
pub use spec::{ChildSpec, Restart};
pub use strategy::{AutoShutdown, Strategy};
