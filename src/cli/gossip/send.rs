//! `beamlink gossip send`: one heartbeat.

use std::net::Ipv4Addr;
use std::time::SystemTime;

use beamlink::NodeName;
use beamlink::gossip::{Codec, GossipSocket, authenticated};
use serde_json::json;

use crate::cli::console;
use crate::cli::exit::Exit;
use crate::cli::settings::{Heartbeat, HeartbeatFlags, Surroundings};
use crate::cli::visit::{Answer, Failure, refused, tell};

/// Send one heartbeat for a node
///
/// Every libcluster node that can read it connects to the node at once, logs a warning if that
/// fails, and keeps the name in its atom table. Send it only for a running node of your own.
#[derive(clap::Args)]
pub(crate) struct SendArgs {
    /// The node, as name@host
    #[arg(long, value_name = "NAME@HOST")]
    name: NodeName,
    #[command(flatten)]
    flags: HeartbeatFlags,
}

pub(crate) fn run(args: &SendArgs) -> Exit {
    let settings = match Heartbeat::resolve(&args.flags, &Surroundings::of_this_process()) {
        Ok(settings) => settings,
        Err(error) => return refused(error, &args.flags),
    };
    for warning in &settings.warnings {
        console::warning(warning);
    }
    let node = &args.name;
    console::warning(format_args!(
        "libcluster nodes that receive this heartbeat will connect to {node} at once; if it is \
         not running, they log the failure and keep its name permanently"
    ));
    tell(send(node, &settings), settings.json)
}

fn send(node: &NodeName, settings: &Heartbeat) -> Result<Answer, Failure> {
    let gossip = &settings.gossip;
    let failed = |error: &dyn std::error::Error| Failure::new(Exit::NotStarted, error);
    let socket =
        GossipSocket::open_with(gossip, &settings.also_at).map_err(|error| failed(&error))?;
    let time = authenticated::unix_millis(SystemTime::now());
    let packet = match &settings.authenticated_by {
        Some(key) => authenticated::encode(key, node, time, rand::random()),
        None => Codec::new(node, gossip.secret.as_ref()).encode(rand::random()),
    };
    socket.send(&packet).map_err(|error| failed(&error))?;
    let address = |group: &Ipv4Addr| format!("{group}:{}", gossip.port);
    let to = address(&gossip.multicast_addr);
    let also_to: Vec<String> = settings.also_at.iter().map(address).collect();
    let key = match (&gossip.secret, settings.authenticated_by.is_some()) {
        (Some(secret), true) => format!("authenticated with {secret}"),
        (None, true) => "authenticated with the cookie".to_owned(),
        (Some(secret), false) => format!("encrypted with {secret}"),
        (None, false) => "plain".to_owned(),
    };
    let length = packet.len();
    let mut told = json!({
        "node": node.as_str(),
        "to": to,
        "bytes": length,
        "secret": gossip.secret.as_ref().map(ToString::to_string),
    });
    if !also_to.is_empty() {
        told["also_to"] = also_to.clone().into();
    }
    let to = [vec![to], also_to].concat().join(" ");
    let text = format!("sent {length} bytes to {to}: a heartbeat of {node}, {key}");
    Ok(Answer::new(text, told))
}
