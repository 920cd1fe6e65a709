//! Connections to peers: dialling and accepting, the handshake, reading and writing, and ticks.

mod accept;
mod ask_name;
mod batch;
mod begin;
mod challenges;
mod closing;
mod connection;
mod cores;
mod dial;
mod handshake_io;
mod leftovers;
mod lifetime;
mod noks;
mod outbox;
mod reader;
mod renewal;
mod route;
#[cfg(feature = "tls")]
mod secure;
mod stream;
mod table;
pub(super) mod ticker;
mod user_timeout;
mod visit;
mod visit_name;
mod visited;
mod watchdog;

pub use accept::Listener;
pub(crate) use ask_name::{ask_name, ask_name_by};
pub(super) use challenges::Challenges;
pub(crate) use connection::Connection;
pub use connection::{DownReason, PeerInfo};
pub(crate) use dial::IfAlive;
pub use dial::{DialError, PeerAddress};
pub use dial::{ask_epmd, connect_tcp, host_addresses, reach, resolve};
pub use handshake_io::HandshakeFailure;
pub(super) use noks::Noks;
pub(super) use outbox::Refused;
pub use outbox::When;
pub use route::Route;
pub use stream::Stream;
pub use table::ConnectionTable;
#[cfg(test)]
pub(crate) use table::{AcceptVerdict, AttemptId, DialVerdict, ReachVerdict, UpVerdict};
pub(super) use user_timeout::UserTimeouts;
pub use visit::VisitSettings;
pub(crate) use visit::lasting_host;
pub(crate) use visit_name::Claim;
pub(crate) use visited::Visited;
