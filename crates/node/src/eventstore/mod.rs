//! A client for the event store ExESDB: appends, reads, subscriptions and snapshots.
//!
//! A [`Store`] holds named *streams* of events, and an event's *version* is its index in its
//! stream. Each *member* node has a copy of the store, its *replica*. One member is the *leader*,
//! and a write needs a majority of the members, the *quorum*. `docs/EVENTSTORE.md` is the manual.
//!
//! ```no_run
//! use beamlink::eventstore::{Expected, NewEvent, Store};
//!
//! # async fn example(node: beamlink::Node) -> Result<(), Box<dyn std::error::Error>> {
//! let store = Store::open(&node, "reg_gh").await?;
//! store.append("order-7", Expected::NoStream, [NewEvent::new("placed", &4200)?]).await?;
//! for event in store.read("order-7").all().await? {
//!     println!("{}: {} cents", event.event_type, event.data.decode::<u64>()?);
//! }
//! # Ok(())
//! # }
//! ```
//!
//! Reads and appends go directly to khepri, the database underneath ExESDB, on the leader's node.
//! Only snapshots are written through the *gateway worker*, the ExESDB process that serves Elixir
//! clients. The public types do not expose ExESDB's internal requests or records.

mod append;
mod backup;
mod error;
mod event;
mod exesdb;
mod fetch;
mod health;
mod known;
mod link;
mod locator;
mod plan;
mod position;
mod read;
mod reading;
mod records;
mod sides;
mod snapshot;
mod store;
mod streams;
mod subscription;
mod turns;
mod view;

#[doc(inline)]
pub use crate::cluster::exesdb::store::{Side, StoreFault};
#[doc(hidden)]
pub use backup::format::{Encoder, Reader, Record};
#[doc(hidden)]
pub use backup::input::Index;
pub use backup::{
    Backup, BackupDirectory, BackupError, BackupStatus, Compared, ComparedFile, Counts, Exclusion,
    FormatError, History, Imported, Kept, RestorePlan, RestoreStage, Saved, StreamConflict,
};
pub use error::{AppendError, PayloadError, StoreError};
pub use event::{Event, NewEvent, Payload};
pub use health::{Health, Member};
pub use plan::Expected;
#[doc(hidden)]
pub use position::Step;
pub use position::{Position, Selection};
pub use read::Pages;
pub use snapshot::Snapshots;
pub use store::{LocalNode, Store};
pub use subscription::Subscription;
