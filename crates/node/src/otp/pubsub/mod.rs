//! `Phoenix.PubSub`: broadcasts to and from the processes, channels and LiveViews of Phoenix applications.
//!
//! ```no_run
//! use beamlink::otp::pubsub::Broadcast;
//! use serde::{Deserialize, Serialize};
//!
//! #[derive(Serialize, Deserialize)]
//! struct Price {
//!     cents: u64,
//! }
//!
//! # async fn example(node: beamlink::Node) -> Result<(), Box<dyn std::error::Error>> {
//! let pubsub = node.pubsub("MyApp.PubSub")?;
//! // Phoenix.PubSub.broadcast(MyApp.PubSub, "prices", %{cents: 42})
//! pubsub.broadcast("prices", &Price { cents: 42 }).await?;
//! // MyAppWeb.Endpoint.broadcast("room:1", "price", %{cents: 42})
//! pubsub.endpoint_broadcast("room:1", "price", &Price { cents: 42 }).await?;
//!
//! // Phoenix.PubSub.subscribe(MyApp.PubSub, "room:1")
//! let mut room = pubsub.subscribe::<Broadcast<Price>>("room:1")?;
//! pubsub.ready().await?; // the connected nodes know of the subscription now
//! while let Some(message) = room.recv().await {
//!     match message {
//!         Ok(broadcast) => println!("{}: {}", broadcast.event, broadcast.payload.cents),
//!         Err(error) => eprintln!("{error}"),
//!     }
//! }
//! # Ok(())
//! # }
//! ```
//!
//! The library works with `phoenix_pubsub` 2.0 and later, with the default adapter and any pool
//! size. A broadcast goes to all nodes that are connected at that moment, but a node that has just
//! started [first joins its whole cluster](crate::Node::joined). A
//! [supervised](crate::node::NodeBuilder::from_stdin) program reaches all nodes of its parent's
//! cluster. A topic without subscribers is not an error, but a PubSub that no node has is:
//! see [`PubSubError::NotRunning`].
//!
//! A [visitor](crate::Visitor) lets the node that it visits send each broadcast on to the others,
//! and waits for that. It hears only the broadcasts of that node: see
//! [`SubscriptionError::Unheard`].
//!
//! Messages that would crash processes on other nodes, or close channels in browsers, are refused
//! with a [`PubSubError`].

mod dispatcher;
mod existence;
mod forward;
mod listener;
mod names;
mod onward;
mod payload;
mod payload_check;
mod subscription;
mod subscription_error;
#[cfg(test)]
mod tests;
mod unheard;

use std::sync::Arc;

use futures_util::future::join_all;
use serde::{Deserialize, Serialize};

use super::erpc::RpcError;
use super::kept::TURN_LIMIT;
use crate::NodeName;
use crate::dist::Flags;
use crate::runtime::{
    Caller as _, Destination, NameError, Need, NotJoined, PeerInfo, Runtime, SendError, When,
    memory,
};
use crate::term::{Atom, Pid, SerializeError, Term, to_term};
use crate::throttle::log_throttled;
use dispatcher::Delayed;
use existence::Existence;
use forward::{CHANNELS, Content, Forward, PLAIN};
pub(crate) use listener::all_ready;
use listener::{Listener, Waiting};
use names::ADAPTER;
pub use names::{names, scope};
use onward::nodes_behind;
#[doc(hidden)]
pub use onward::{NotSent, Onward};
use payload::{Keys, checked};
pub use payload::{PayloadError, PayloadFault, check_names};
pub use payload_check::checked_payload;
pub use subscription::Subscription;
pub use subscription_error::SubscriptionError;

/// Why broadcasting or subscribing failed.
#[derive(Debug, Clone, PartialEq, thiserror::Error)]
#[non_exhaustive]
pub enum PubSubError {
    /// The string is not a valid PubSub name.
    #[error("{0:?} is not the name of a PubSub; use the module's name, as in \"MyApp.PubSub\"")]
    Name(String),
    /// All connected BEAMs, at least one, say that they do not run this PubSub, none has been seen
    /// with it since this node started, and nothing subscribes to it here. The broadcast was sent
    /// all the same. A node that does not answer within a second counts as running it.
    ///
    /// It is also the error if this node has not [joined](crate::Node::joined) a cluster, and
    /// neither it nor a connected guest subscribes.
    #[error(
        "no connected node runs the PubSub {0:?}: check its spelling, see the log for refused \
         connections, or wait until the application has started"
    )]
    NotRunning(String),
    /// This node has not [joined](crate::Node::joined) although a member of the cluster runs, or
    /// has stopped. Only the subscribers here and on the connected nodes got the broadcast.
    #[error("the broadcast has not reached the whole cluster: {0}")]
    NotJoined(NotJoined),
    /// Another process of this node is registered under a name that subscriptions need.
    #[error("cannot subscribe: {0}")]
    Taken(NameError),
    /// The node of a [`direct_broadcast`](PubSub::direct_broadcast) or of a visitor that
    /// [reconnects](crate::node::Connect::reconnect) is not connected, or the message cannot be
    /// encoded.
    #[error(transparent)]
    Send(#[from] SendError),
    /// The message is a `Phoenix.Socket` struct, which would crash channels that have no
    /// `handle_out/3`. Use [`endpoint_broadcast`](PubSub::endpoint_broadcast) instead.
    #[error(
        "a Phoenix.Socket struct was not broadcast, because it could crash channels; use \
         endpoint_broadcast"
    )]
    SocketMessage,
    /// The event begins with `phx_`. Phoenix reserves such events: `phx_close`, for example,
    /// permanently closes the channel in the browser.
    #[error(
        "the event {0:?} was not broadcast, because events that begin with phx_ belong to Phoenix; use another name"
    )]
    Event(String),
    /// The payload cannot be converted to JSON. It would crash the process that delivers all
    /// broadcasts on the receiving node. After 16 such crashes within 5 s, all subscribers on that
    /// node would exit too.
    #[error("the payload was not broadcast, because Phoenix cannot convert it to JSON: {0}")]
    Payload(#[from] PayloadError),
    /// The named node, which is in the cluster of a supervised program's parent, has been
    /// unreachable for 15 s, or a visitor that reconnects has lost its node during the broadcast.
    /// All other nodes got the broadcast.
    #[error(
        "the broadcast reached all nodes except {}: this program cannot connect to it; see the \
         log for the reason",
        .0.as_str()
    )]
    Unreachable(Atom),
    /// The named node has not said whether it has Phoenix, so its broadcasts are held. This
    /// broadcast was dropped instead, because 15 s have passed or 16 MiB are waiting. All other
    /// nodes got it.
    #[error(
        "the broadcast reached all nodes except {}, which has not said whether it has Phoenix: it \
         is frozen or overloaded",
        .0.as_str()
    )]
    Unanswered(Atom),
    /// The program is a visitor, and the node that it visits has not sent the broadcast on to the
    /// named node, whose connection is busy or silent. If the visited node itself is named, it has
    /// not answered within 5 s, and any other node may have missed the broadcast.
    #[error(
        "the broadcast may not have reached all nodes, because {} is slow or unreachable; \
         broadcast with a Node, which waits for it",
        .0.as_str()
    )]
    NotForwarded(Atom),
    /// The named node did not answer [`ready`](PubSub::ready) in time.
    #[error("{} has not confirmed the subscriptions: it is slow or unreachable", .0.as_str())]
    Unconfirmed(Atom),
    /// The named node runs a version of Phoenix without `Phoenix.Channel.Server.dispatch/3`, where
    /// the broadcast would crash the PubSub. Nodes that have the function got the broadcast.
    #[error(
        "the broadcast was not sent to {}, nor to any other node whose Phoenix lacks \
         Phoenix.Channel.Server.dispatch/3; with that Phoenix, call the endpoint's broadcast/3 \
         by rpc instead",
        .0.as_str()
    )]
    Dispatcher(Atom),
}

impl From<SerializeError> for PubSubError {
    fn from(error: SerializeError) -> PubSubError {
        PubSubError::Send(error.into())
    }
}

/// `%Phoenix.Socket.Broadcast{}`: what subscribers get when an application calls `MyAppWeb.Endpoint.broadcast/3`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "Elixir.Phoenix.Socket.Broadcast")]
pub struct Broadcast<P> {
    /// The topic, such as `room:1`.
    pub topic: String,
    /// The event, such as `new_message`.
    pub event: String,
    /// The payload.
    pub payload: P,
}

/// The PubSub of a Phoenix application.
#[derive(Debug, Clone)]
pub struct PubSub {
    runtime: Runtime,
    /// The first group, which is also the name of the first worker on each node.
    group: Atom,
    existence: Arc<Existence>,
    keys: Keys,
    queue: usize,
}

impl PubSub {
    /// Returns the PubSub that an application starts with `{Phoenix.PubSub, name: MyApp.PubSub}`.
    ///
    /// # Errors
    /// [`PubSubError::Name`].
    pub fn new(runtime: &Runtime, name: &str) -> Result<PubSub, PubSubError> {
        let error = || PubSubError::Name(name.to_owned());
        let module = name.strip_prefix("Elixir.").unwrap_or(name);
        let is_name = |letter: char| letter.is_alphanumeric() || "_.@?!".contains(letter);
        if module.is_empty() || !module.chars().all(is_name) {
            return Err(error());
        }
        let group = Atom::new(&format!("Elixir.{module}{ADAPTER}")).map_err(|_| error())?;
        Ok(PubSub {
            runtime: runtime.clone(),
            existence: runtime.attached().get(&group),
            group,
            keys: Keys::AsTheyAre,
            queue: memory::share(32, 16 << 20),
        })
    }

    /// Makes [`endpoint_broadcast`](PubSub::endpoint_broadcast) send all keys of a payload as
    /// strings. Use it if the Elixir code that receives the event matches `%{"body" => body}`.
    /// Browsers get the same JSON either way.
    #[must_use]
    pub fn text_keys(mut self) -> PubSub {
        self.keys = Keys::Texts;
        self
    }

    /// Sets how many bytes of messages may wait for each new subscription. The default is 16 MiB,
    /// or 1/32 of the [`memory`] limit.
    #[must_use]
    pub fn queue(mut self, bytes: usize) -> PubSub {
        self.queue = bytes;
        self
    }

    /// Subscribes to a topic (`Phoenix.PubSub.subscribe/2`). It must be called inside a tokio
    /// runtime. A slow subscriber never blocks a sender: messages that do not fit into its queue
    /// are dropped, and it gets an error that says how many.
    ///
    /// Other nodes learn of the subscription a moment later: see [`PubSub::ready`].
    ///
    /// # Errors
    /// [`PubSubError::Taken`].
    pub fn subscribe<T>(&self, topic: &str) -> Result<Subscription<T>, PubSubError> {
        let groups = scope(&self.runtime).map_err(PubSubError::Taken)?;
        // Give the listener a clone of `groups`, so that `start` cannot drop the last handle of the
        // scope. `share` forbids that, because it holds its lock while `start` runs.
        let start = || Listener::start(&self.runtime, &self.group, groups.clone());
        let listener = self.runtime.share(&self.group, start);
        let listener = listener.map_err(PubSubError::Taken)?;
        Ok(Subscription::new(listener, topic, self.queue))
    }

    /// Waits until this node has [joined](crate::Node::joined), and all connected nodes send their
    /// broadcasts to its subscriptions. [`Node::serve_parent`](crate::Node::serve_parent) does this
    /// by itself. The [module](self) has an example. It only logs a warning if no member has come,
    /// or if [no node runs the PubSub](PubSubError::NotRunning), because both may start later.
    ///
    /// # Errors
    /// [`PubSubError::Unconfirmed`] if a node does not answer within 5 s, or if a visitor that
    /// [reconnects](crate::node::Connect::reconnect) cannot reach its node. The subscriptions
    /// remain active.
    pub async fn ready(&self) -> Result<(), PubSubError> {
        let lasting = self.runtime.lasting_line(TURN_LIMIT).await;
        lasting.map_err(PubSubError::Unconfirmed)?;
        let joined = self.runtime.joined(Need::Cluster).await;
        let ready = listener::ready(&self.runtime, &self.group).await;
        ready.map_err(PubSubError::Unconfirmed)?;
        if let Err(error) = joined {
            log_throttled!(warn, %error, "the subscriptions get no broadcasts of members yet");
        } else if let Err(error) = self.check_running(true).await {
            log_throttled!(warn, %error, "the subscriptions get no broadcasts yet");
        }
        Ok(())
    }

    /// Fails if no node runs the PubSub. `has_cluster` says that this node is connected to its
    /// cluster. A silent peer then counts as running the PubSub, and otherwise does not.
    async fn check_running(&self, has_cluster: bool) -> Result<(), PubSubError> {
        let is_denied = self.existence.is_denied(&self.runtime, &self.group).await;
        if self.existence.is_known() || has_cluster && !is_denied {
            return Ok(());
        }
        let name = self.group.as_str().strip_circumfix("Elixir.", ADAPTER);
        Err(PubSubError::NotRunning(name.unwrap_or_default().to_owned()))
    }

    /// Sends a message to the subscribers of a topic on all nodes (`Phoenix.PubSub.broadcast/3`). Waits while 256 KiB are
    /// queued for one of the nodes.
    ///
    /// This waits until the node has [joined](crate::Node::joined). The subscribers on this node
    /// get the message before that.
    ///
    /// If a supervised program is still connecting to a node of its parent, the message is kept
    /// until that succeeds or the node leaves. [`Node::flush`](crate::Node::flush) waits for it.
    ///
    /// # Errors
    /// [`PubSubError::NotRunning`], [`PubSubError::NotJoined`], [`PubSubError::Unanswered`],
    /// [`PubSubError::SocketMessage`], [`PubSubError::Unreachable`], [`PubSubError::NotForwarded`],
    /// or [`PubSubError::Send`] if the message cannot be encoded, or if a visitor that reconnects
    /// cannot reach its node.
    pub async fn broadcast(
        &self,
        topic: &str,
        message: &(impl Serialize + Sync),
    ) -> Result<(), PubSubError> {
        self.to_all(topic, &plain(message)?, PLAIN, None).await
    }

    /// Does the same as [`PubSub::broadcast`], except that `subscription` does not get the message
    /// (`Phoenix.PubSub.broadcast_from/4`).
    ///
    /// # Errors
    /// Those of [`PubSub::broadcast`].
    pub async fn broadcast_from<T>(
        &self,
        subscription: &Subscription<T>,
        topic: &str,
        message: &(impl Serialize + Sync),
    ) -> Result<(), PubSubError> {
        let message = plain(message)?;
        let except = Some(subscription.waiting());
        self.to_all(topic, &message, PLAIN, except).await
    }

    /// Sends a message to the subscribers of a topic on one node (`Phoenix.PubSub.direct_broadcast/4`).
    ///
    /// # Errors
    /// Those of [`PubSub::broadcast`] except [`PubSubError::NotRunning`] and
    /// [`PubSubError::NotJoined`], and [`PubSubError::Send`] if the node is not connected.
    pub async fn direct_broadcast(
        &self,
        node: &NodeName,
        topic: &str,
        message: &(impl Serialize + Sync),
    ) -> Result<(), PubSubError> {
        let message = plain(message)?;
        if node == self.runtime.name() {
            return self.to_own(topic, &message, None).map(drop);
        }
        let forward = Forward {
            topic,
            message: &message,
            dispatcher: PLAIN,
        };
        let to = Destination::Remote(self.group.clone(), node.atom().clone());
        self.send(&to, &forward).await
    }

    /// Sends an event to the browsers that have joined a channel, and to LiveViews and processes that have subscribed
    /// (`MyAppWeb.Endpoint.broadcast/3`). The payload is a struct or a map.
    ///
    /// It may contain the dates and times of [`term::elixir`](crate::term::elixir), and a `Decimal`
    /// if the nodes have that library, as they do with Ecto. The payload `{:binary, bytes}` becomes
    /// a binary frame. As in Phoenix, all clients of the topic must then use version 2 of its
    /// protocol, which phoenix.js does.
    ///
    /// The fields of a struct become atom keys, so Elixir code matches `%{body: body}`. A LiveView,
    /// or a channel that intercepts the event, crashes if none of its clauses matches. If they
    /// match `%{"body" => body}`, use [`PubSub::text_keys`].
    ///
    /// The first such broadcast on a connection asks the node whether it has Phoenix, and waits up
    /// to one second for the answer. Without Phoenix, its subscribers get the [`Broadcast`] as a
    /// plain message. If a node has not answered after that second, all broadcasts to it are held,
    /// in order. They are lost if the program exits, so check the result of
    /// [`Node::flush`](crate::Node::flush) first.
    ///
    /// # Errors
    /// [`PubSubError::Event`], [`PubSubError::Payload`], [`PubSubError::Dispatcher`],
    /// and those of [`PubSub::broadcast`].
    pub async fn endpoint_broadcast(
        &self,
        topic: &str,
        event: &str,
        payload: &(impl Serialize + ?Sized),
    ) -> Result<(), PubSubError> {
        if event.starts_with("phx_") {
            return Err(PubSubError::Event(event.to_owned()));
        }
        let payload = checked(&to_term(payload)?, self.keys)?;
        check_names(topic, event, &payload)?;
        let broadcast = Content::of(&Broadcast {
            topic: topic.to_owned(),
            event: event.to_owned(),
            payload,
        })?;
        self.to_all(topic, &broadcast, CHANNELS, None).await
    }

    /// Closes all WebSockets of a user, those of channels and of LiveViews. `socket_id` is what `id/1` of the socket module returns,
    /// as `users_socket:42`, or the `live_socket_id` in the session.
    ///
    /// # Errors
    /// Those of [`PubSub::endpoint_broadcast`].
    pub async fn disconnect(&self, socket_id: &str) -> Result<(), PubSubError> {
        let payload = Term::Map([].into_iter().collect());
        self.endpoint_broadcast(socket_id, "disconnect", &payload)
            .await
    }

    async fn to_all(
        &self,
        topic: &str,
        message: &Content,
        dispatcher: &'static str,
        except: Option<&Arc<Waiting>>,
    ) -> Result<(), PubSubError> {
        // Let a visitor reconnect before delivering to the local subscribers. If that fails, the
        // error tells the caller that nobody has received the message.
        let lasting = self.runtime.lasting_line(TURN_LIMIT).await;
        let lasting = lasting.map_err(SendError::NotConnected)?;
        let is_subscribed = self.to_own(topic, message, except)?;
        let not_joined = self.runtime.joined(Need::Cluster).await.err().map(Box::new);
        let forward = Forward {
            topic,
            message,
            dispatcher,
        };
        // Use one snapshot of the connections for both the connected and the expected nodes.
        // Otherwise a node that connects or disconnects in between could be missed.
        let peers = self.runtime.peers();
        let mut receivers = self.receivers(&peers);
        let mut unreachable = None;
        for (node, state) in self.runtime.listed_except(&peers) {
            if state.is_overdue {
                unreachable = unreachable.or(state.is_member.then_some(node));
            } else if !self.queue_for(&node, &forward)? {
                receivers.push(Destination::Remote(self.group.clone(), node));
            }
        }
        let sending = receivers.iter().map(async |to| {
            match self.send(to, &forward).await {
                // Report a node of the parent's cluster that stays unreachable. Its queue was full,
                // so this broadcast waited for a connection, and none was made in time.
                Err(PubSubError::Send(SendError::NotConnected(node)))
                    if self.runtime.is_unreachable(&node) =>
                {
                    Err(PubSubError::Unreachable(node))
                }
                // Ignore any other node that has disconnected: it does not need the broadcast.
                Err(PubSubError::Send(SendError::NotConnected(_))) => Ok(()),
                sent => sent,
            }
        });
        // Send to all nodes concurrently, so that a node that does not read cannot delay the
        // others.
        let sent = join_all(sending).await;
        let onward = match self.runtime.is_visit() {
            true => Box::pin(self.send_onward(&peers, &forward)).await,
            false => Ok(()),
        };
        sent.into_iter().collect::<Result<(), _>>()?;
        if !self.existence.is_known() && !is_subscribed {
            let has_cluster =
                matches!(not_joined.as_deref(), None | Some(NotJoined::Unanswered(_)));
            // Box this rare future, so that it does not enlarge that of every broadcast.
            Box::pin(self.check_running(has_cluster)).await?;
        }
        if let Some(error) = not_joined.filter(|error| error.fails_broadcast()) {
            return Err(PubSubError::NotJoined(*error));
        }
        let lost = lasting.filter(|(_, line)| !line.is_up());
        let unreachable = unreachable.or(lost.map(|(node, _)| node));
        unreachable.map_or(onward, |node| Err(PubSubError::Unreachable(node)))
    }

    /// Lets the peers of a visitor send a broadcast on to the nodes that only they can reach.
    async fn send_onward(
        &self,
        peers: &[PeerInfo],
        forward: &Forward<'_>,
    ) -> Result<(), PubSubError> {
        let (mut served, mut first_error) = (Vec::new(), None);
        for peer in peers
            .iter()
            .filter(|peer| peer.flags.contains(Flags::SPAWN))
        {
            let sending = async {
                let mut nodes = nodes_behind(&self.runtime, &peer.name, TURN_LIMIT).await?;
                nodes.retain(|node| !served.contains(node));
                if nodes.is_empty() {
                    return Ok(Vec::new());
                }
                served.extend_from_slice(&nodes);
                let message = forward
                    .message
                    .payload()
                    .map_err(RpcError::Arguments)?
                    .decode();
                let onward = Onward {
                    worker: &self.group,
                    topic: forward.topic,
                    message: &message.map_err(|error| RpcError::Answer(error.into()))?,
                    is_event: forward.dispatcher == CHANNELS,
                };
                onward
                    .send(&self.runtime, &peer.name, &nodes, TURN_LIMIT)
                    .await
            };
            let error = match sending.await {
                Ok(missed) => missed.into_iter().find_map(|(node, why)| match why {
                    // Ignore a node that has disconnected: it does not need the broadcast.
                    NotSent::Disconnected => None,
                    NotSent::Busy | NotSent::Silent => Some(PubSubError::NotForwarded(node)),
                    NotSent::NoDispatcher => Some(PubSubError::Dispatcher(node)),
                }),
                Err(_) => Some(PubSubError::NotForwarded(peer.name.atom().clone())),
            };
            first_error = first_error.or(error);
        }
        first_error.map_or(Ok(()), Err)
    }

    /// Queues a broadcast for a node that is about to be connected. Returns false if it cannot.
    fn queue_for(&self, node: &Atom, forward: &Forward<'_>) -> Result<bool, SerializeError> {
        let to = Destination::Remote(self.group.clone(), node.clone());
        let (broadcast, peer) = (Delayed::new(&to, forward)?, node.clone());
        let size = broadcast.size;
        let resume = move |runtime: &Runtime| broadcast.resume(runtime, &peer);
        Ok(self.runtime.queue_for(node, size, resume))
    }

    /// Delivers a message to the subscribers on this node. Returns false if the PubSub has none.
    fn to_own(
        &self,
        topic: &str,
        message: &Content,
        except: Option<&Arc<Waiting>>,
    ) -> Result<bool, PubSubError> {
        let Some(listener) = self.runtime.shared::<Listener>(&self.group) else {
            return Ok(false);
        };
        listener.deliver(topic, &message.payload()?, except);
        Ok(true)
    }

    async fn send(&self, to: &Destination, forward: &Forward<'_>) -> Result<(), PubSubError> {
        let (runtime, mut forward) = (&self.runtime, Forward { ..*forward });
        if (forward.dispatcher == CHANNELS || runtime.holds_signals())
            && let Destination::Remote(_, node) | Destination::Pid(Pid { node, .. }) = to
            && let Some(connection) = runtime.connection_on_demand(node).await?
        {
            match dispatcher::choose_or_hold(runtime, &connection, to, &forward).await? {
                Some(dispatcher) => forward.dispatcher = dispatcher,
                None => return Ok(()),
            }
        }
        let from = runtime.pid();
        // Write the broadcast at once, because a process may be waiting for an answer to it.
        // Broadcasts that other tasks send during this write still go out together.
        Ok(runtime.send_encoded(from, to, &forward, When::Now).await?)
    }

    /// Returns the first worker of each visible node, by its name: that reaches also a node whose scope has lost its members.
    /// Hidden nodes are receivers only if they are members.
    fn receivers(&self, peers: &[PeerInfo]) -> Vec<Destination> {
        let mut hidden = Vec::new();
        let mut receivers = Vec::with_capacity(peers.len());
        for peer in peers {
            let node = peer.name.atom().clone();
            // A hidden peer gets the broadcast only if it has joined the group (see below). If this
            // node is hidden itself, all its peers count as hidden, so treat them like visible
            // ones.
            if peer.hidden && !self.runtime.is_hidden() {
                hidden.push(node);
            } else {
                receivers.push(Destination::Remote(self.group.clone(), node));
            }
        }
        if !hidden.is_empty()
            && let Some(listener) = self.runtime.shared::<Listener>(&self.group)
        {
            let members = listener.groups().members(self.group.clone());
            let members = members.into_iter().filter(|pid| hidden.contains(&pid.node));
            receivers.extend(members.map(Destination::Pid));
        }
        receivers
    }
}

/// Encodes a message that subscribers get as it is.
fn plain(message: &(impl Serialize + Sync)) -> Result<Content, PubSubError> {
    let content = Content::of(message)?;
    if content.is_socket_message() {
        return Err(PubSubError::SocketMessage);
    }
    Ok(content)
}
