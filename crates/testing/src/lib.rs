//! Tests Rust code against the nodes of a mix project. It needs the feature `testing`, and `elixir`
//! in `PATH`.
//!
//! ```no_run
//! use beamlink::testing::Mix;
//!
//! # async fn example() -> Result<(), beamlink::Error> {
//! let mut cluster = Mix::project("../my_app").nodes(3).start().await?;
//! let sum: i64 = cluster[0].apply("Elixir.Enum", "sum", (vec![1, 2],)).await?;
//! cluster.partition(&[2]).await?;
//! assert_eq!(cluster[0].eval::<usize>("length(Node.list())").await?, 1);
//! # Ok(())
//! # }
//! ```
//!
//! Each [`Cluster`] has its own EPMD, cookie, directory and thread, so tests can run in parallel.
//! Its processes are killed when it is dropped, or when the test process dies.

mod beam;
mod children;
mod cluster;
mod error;
mod health;
mod mix;
mod network;
#[doc(hidden)]
pub mod process;
mod project;
mod service;
mod settings;
mod thread;

pub use beam::Beam;
pub use cluster::Cluster;
pub use error::TestError;
pub use mix::Mix;
pub use network::{Link, LinkEnd};
pub use service::Service;
pub use settings::NodeSettings;
