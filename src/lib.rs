//! **beamlink** is an Erlang distribution node. A program with this library joins a cluster of
//! Elixir and Erlang nodes, calls them, and is called by them. It runs on tokio, and needs no
//! Erlang on its host.
//!
//! The default features bring the whole command, with over 250 crates, so turn them off. A service
//! or a client needs only the package `beamlink-node`.
//!
//! ```toml
//! [dependencies]
//! beamlink = { path = "../beamlink", default-features = false }
//! ```
//!
//! This example calls a node that was started by `iex --sname app@localhost`:
//!
//! ```no_run
//! # async fn example() -> Result<(), beamlink::Error> {
//! let app = beamlink::connect("app@localhost").await?;
//! let sum: i64 = app.apply("Elixir.Enum", "sum", (vec![1, 2, 3],)).await?;
//! # assert_eq!(sum, 6);
//! # Ok(())
//! # }
//! ```
//!
//! # Concepts
//!
//! Erlang and Elixir programs run in a virtual machine, the BEAM. A BEAM with a name, such as
//! `app@localhost`, is a **node**, and nodes that are connected over TCP form a **cluster**. The
//! node at the other end of a connection is a **peer**.
//!
//! To connect, you need the peer's [`NodeName`] and the cluster's password, its [`Cookie`]. Anybody
//! who has the cookie can run any code on the nodes. You need no port: beamlink gets it from
//! **EPMD**, a small name server on the peer's host.
//!
//! A **visible** node appears in Elixir's `Node.list()`, and some libraries give work to every node
//! in that list. A **hidden** node can call and be called just the same, but is not listed there.
//!
//! Code on a node runs in **processes**, which are like tasks with a mailbox each. A **GenServer**
//! is a process that owns some state and answers requests. Messages, arguments and results are
//! **terms**, which serde [converts](term#typed-values) from and to your types.
//!
//! Your program can take part in three ways:
//!
//! - [`connect`] makes a **visit**: a hidden connection to one node, without a port of its own.
//!   Begin here if you only want to call the node.
//! - [`Node::from_env_file`] starts a **guest**: a node that finds a cluster, stays in it, and can
//!   be called. It is visible by default.
//! - [`serve`] runs a **supervised program**, which an Elixir application starts and restarts.
//!
//! The library logs through `tracing`. If a guest does not connect, [`Node::events`] says why.
//!
//! # The types that programs use
//!
//! | for | types |
//! |---|---|
//! | connecting | [`Visitor`](node::Visitor), [`Node`], [`NodeBuilder`](node::NodeBuilder), [`NodeHandle`](node::NodeHandle), [`NodeName`], [`Cookie`] |
//! | following the cluster | [`MemberEvent`](cluster::MemberEvent) |
//! | values | [`Term`](term::Term), [`Atom`](term::Atom), [`Pid`](term::Pid) |
//! | serving | [`GenServer`](otp::gen_server::GenServer), [`Answer`](otp::gen_server::Answer), [`Context`](otp::gen_server::Context), [`ReplyTo`](otp::gen_server::ReplyTo), [`Process`](runtime::Process), [`PubSub`](otp::pubsub::PubSub) |
//! | errors | [`Error`], [`RpcError`](otp::erpc::RpcError), [`CallError`](otp::gen_server::CallError), [`Raised`](otp::Raised) |
//!
//! # What you want to do
//!
//! | task | begin with | you will also need |
//! |---|---|---|
//! | call one node from outside | [`connect`] | [`Visitor`](node::Visitor), [`Route`](runtime::Route) |
//! | start a node and find its cluster | [`Node::from_env_file`], [`Node::builder`] | [`NodeBuilder`](node::NodeBuilder), [`NodeName`], [`Cookie`], [`Gossip`](gossip::Gossip), [`GossipSecret`], [strategies](discovery) |
//! | run under an Elixir supervisor | [`serve`] | [`NodeBuilder::from_stdin`](node::NodeBuilder::from_stdin), [`Node::serve_parent`], [`ParentError`](node::ParentError) |
//! | see nodes come and go | [`Node::member_events`], [`Node::members`] | [`Node::events`], [`Event`](cluster::Event), [`DownReason`](cluster::DownReason), [`Refusal`](cluster::Refusal), [`Outage`](cluster::Outage) |
//! | call a function of a node | [`Node::apply`], [`Node::multicall`], [`Node::rpc_cast`] | [`Apply`](node::Apply), [`RpcError`](otp::erpc::RpcError) |
//! | run Elixir or Erlang code on a node | [`Node::eval`], [`Node::eval_erlang`] | [`Eval`](otp::eval::Eval), [`Evaluated`](otp::eval::Evaluated) |
//! | watch a node with Erlang code | [`Job`](otp::job::Job) | [`Report`](otp::job::Report) |
//! | call a GenServer, or send a message | [`Node::call_server`], [`Node::cast`], [`Node::send`] | [`CallError`](otp::gen_server::CallError), [`SendError`](runtime::SendError) |
//! | use the node in other tasks, handlers and servers | [`Node::handle`] | [`NodeHandle`](node::NodeHandle), [`Context::call`](otp::gen_server::Context::call), [`Process::call`](runtime::Process::call) |
//! | send to, and hear from, Phoenix PubSub, channels and LiveViews | [`Node::pubsub`] | [`PubSub`](otp::pubsub::PubSub), [`Subscription`](otp::pubsub::Subscription), [`Broadcast`](otp::pubsub::Broadcast) |
//! | group processes of the whole cluster (`pg`) | [`Node::groups`] | [`Groups`](otp::pg::Groups), [`GroupEvents`](otp::pg::GroupEvents) |
//! | call `{:global, name}` or `{:via, module, name}`, and register a global name | [`Node::global`], [`Node::via`] | [`Registry`](otp::registry::Registry) |
//! | append, read and follow the events of ExESDB | `eventstore::Store` | the feature `eventstore` |
//! | let other nodes call a function | [`Node::export`], [`Node::export_async`], [`Node::export_blocking`], [`Node::export_stream`] | [`Raised`](otp::Raised), [`Cancel`](otp::Cancel) |
//! | write a GenServer | [`GenServer`](otp::gen_server::GenServer), [`Node::start_server`] | [`Answer`](otp::gen_server::Answer), [`Context`](otp::gen_server::Context), [`ReplyTo`](otp::gen_server::ReplyTo), [`Info`](otp::gen_server::Info) |
//! | restart servers that exit | [`Supervisor`](otp::supervisor::Supervisor) | [`ChildSpec`](otp::supervisor::ChildSpec), [`Restart`](otp::supervisor::Restart) |
//! | write a process with links and monitors | [`Node::spawn`] | [`Process`](runtime::Process), [`Received`](runtime::Received), [`ProcessHandle`](runtime::ProcessHandle), [`MailboxLimit`](runtime::MailboxLimit) |
//! | use `?` on all of this | [`Error`] | [`Exit`](runtime::Exit) |
//! | convert between Rust types and terms | [how they correspond](term#typed-values) | [`Term`](term::Term), [`Atom`](term::Atom), [`Pid`](term::Pid), [`to_term`](term::to_term), [`from_term`](term::from_term) |
//! | use dates, `Decimal`, `MapSet` and keyword lists | [`term::elixir`] | |
//! | test against a mix project | `testing::Mix` | the feature `testing` |
//! | report health and metrics | [`Node::observer`] | [`Observer`](node::Observer) |
//! | find the process that makes a node slow | [`Probe`](probe::Probe) | [`Trace`](probe::Trace) |
//! | find out why a cluster does not form | [`Doctor`](doctor::Doctor) | [`Report`](doctor::Report), [`Finding`](doctor::Finding) |
//!
//! [The guide] has an example for most of these tasks, and the repository has [whole programs].
//!
//! [`protocols`] is only for those who implement a node of their own.
//!
#![doc = concat!("[The guide]: ", env!("CARGO_PKG_REPOSITORY"), "/blob/HEAD/docs/LIBRARY.md")]
#![doc = concat!("[whole programs]: ", env!("CARGO_PKG_REPOSITORY"), "/tree/HEAD/examples")]

pub mod probe;

#[doc(inline)]
pub use beamlink_doctor as doctor;
#[cfg(feature = "eventstore")]
#[doc(inline)]
pub use beamlink_node::eventstore;
#[doc(inline)]
pub use beamlink_node::node::{connect, serve};
#[doc(inline)]
pub use beamlink_node::{Error, Node, cluster, discovery, node, otp, protocols, runtime};
#[doc(inline)]
pub use beamlink_term as term;
#[cfg(feature = "testing")]
#[doc(inline)]
pub use beamlink_testing as testing;
#[doc(inline)]
pub use beamlink_wire::{Cookie, GossipSecret, NodeName, NodeNameError, gossip, tls};
#[doc(hidden)]
pub use beamlink_wire::{dist, epmd, throttle};

/// Compiles the examples of the README and of the pages that have some.
#[cfg(doctest)]
#[cfg_attr(feature = "testing", doc = include_str!("../README.md"))]
#[doc = include_str!("../docs/ELIXIR.md")]
#[doc = include_str!("../docs/LIBRARY.md")]
#[cfg_attr(feature = "dns", doc = include_str!("../docs/DISCOVERY.md"))]
#[cfg_attr(feature = "tls", doc = include_str!("../docs/TLS.md"))]
#[cfg_attr(feature = "eventstore", doc = include_str!("../docs/EVENTSTORE.md"))]
#[cfg_attr(feature = "testing", doc = include_str!("../docs/TESTING.md"))]
#[cfg_attr(feature = "testing", doc = include_str!("../docs/guides/test-a-mix-project.md"))]
struct Examples;

/// The connection to one node that [`connect`] returns.
pub type Visitor = node::Visitor;
