//! Describes a node by the variables that `beamlink join` reads.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use futures_util::future::BoxFuture;

use super::error::SettingsError;
use super::flags::Flags;
use super::node::NodeSettings;
use super::own_name;
use super::resolve::Resolver;
use super::source::{Sources, Surroundings};
use crate::node::{HostFinder, NodeBuilder, StartError};
use crate::{Node, log};

impl Node {
    /// Returns a builder with all that `beamlink join --env-file PATH` takes from the file and the
    /// environment: the cookie, the gossip secret and groups, other ways of discovery, the ports,
    /// TLS, the name, and the care for ExESDB. A variable of the environment wins over the file,
    /// and a method of the builder wins over both. It blocks while it reads the files.
    ///
    /// The node is called `zz_maint_beamlink`, unless `BEAMLINK_NAME` or [`NodeBuilder::name`] says
    /// otherwise. If that name has no host, the start finds out whether the cluster's names are
    /// short or long. With Gossip, it waits up to 5 s for a member, and otherwise takes a short
    /// name. The node [joins with either form](crate::cluster::Event::OtherNameForm).
    ///
    /// ```no_run
    /// # async fn example() -> Result<(), beamlink::Error> {
    /// let node = beamlink::Node::from_env_file(".env.cluster")?.start().await?;
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Errors
    /// Returns [`StartError::Settings`], which names the variable and its line, if a file cannot be
    /// read, or a value is invalid or needs a feature that is off. A missing cookie fails only the
    /// start, so that [`NodeBuilder::cookie`] can give it.
    pub fn from_env_file(path: impl AsRef<Path>) -> Result<NodeBuilder, StartError> {
        builder(Some(path.as_ref().to_owned()))
    }

    /// Does what [`Node::from_env_file`] does with the environment alone, or with the file that
    /// `BEAMLINK_ENV_FILE` names.
    ///
    /// # Errors
    /// As [`Node::from_env_file`].
    pub fn from_env() -> Result<NodeBuilder, StartError> {
        builder(None)
    }
}

fn builder(env_file: Option<PathBuf>) -> Result<NodeBuilder, StartError> {
    let (settings, no_cookie) =
        read(env_file).map_err(|it| StartError::Settings(it.to_string()))?;
    let mut builder = settings.builder();
    if let Some(error) = no_cookie {
        (builder.cookie, builder.cookie_error) = (None, Some(error.to_string()));
    }
    if settings.own_hosts.is_some() {
        let find = move |builder| -> BoxFuture<'static, _> {
            Box::pin(find_host(settings.clone(), builder))
        };
        builder.host_finder = Some(HostFinder(Arc::new(find)));
    }
    Ok(builder)
}

/// Returns the host part for our node name, in the form (short, long or an address) that the nodes
/// of `builder`'s cluster use. Returns `None` if that form cannot be found out.
async fn find_host(variables: NodeSettings, builder: NodeBuilder) -> Option<String> {
    if let Some((peer, _)) = builder.peers.get(variables.peers.len()) {
        return own_name::host_like(variables.own_hosts.as_ref()?, peer).await;
    }
    let settings = NodeSettings {
        cookie: builder.cookie?,
        gossip: builder.gossip,
        is_gossip_authenticated: builder.is_gossip_authenticated,
        gossip_also_at: builder.gossip_also_at,
        epmd_port: builder.epmd_port,
        peer_port: builder.peer_port,
        tls: builder.tls,
        ..variables
    };
    // Unlike the command, a program waits for a heartbeat if no list shows the form. Its node
    // cannot be restarted under another name later, because the program's servers run on it.
    let by_heartbeats = own_name::by_heartbeats(&settings);
    own_name::by_lists(&builder.strategies, &settings, by_heartbeats).await
}

/// Reads the settings. A missing cookie does not fail the call: its error is the second value.
fn read(env_file: Option<PathBuf>) -> Result<(NodeSettings, Option<SettingsError>), SettingsError> {
    let flags = Flags {
        env_file,
        ..Flags::default()
    };
    let surroundings = Surroundings::of_this_process();
    let mut from = Resolver::new(Sources::read(&flags, &surroundings)?);
    let (settings, no_cookie) = NodeSettings::read(&mut from)?;
    for warning in &from.warnings {
        log!(warn, "{warning}");
    }
    Ok((settings, no_cookie))
}
