//! SIGHUP: reads the cookie, the secrets and the certificates again from where they came. Existing connections stay.

use beamlink::tls::Tls;
use beamlink::{Cookie, GossipSecret, Node};

use super::settings::{Flags, Settings, Surroundings};
use super::signals::Hangup;

/// What can change while the node runs.
#[derive(Debug, PartialEq, Eq)]
struct Secrets {
    cookie: Cookie,
    gossip: Option<GossipSecret>,
    old: Option<GossipSecret>,
}

impl Secrets {
    fn of(settings: &Settings) -> Secrets {
        let gossip = settings.gossip.as_ref();
        Secrets {
            cookie: settings.cookie.clone(),
            gossip: gossip.and_then(|gossip| gossip.secret.clone()),
            old: gossip.and_then(|gossip| gossip.old_secret.clone()),
        }
    }
}

/// Gives the certificates that were read now to the node.
fn reload_tls(node: &Node, held: Option<&Tls>, read: Option<&Tls>) {
    match (held, read) {
        (Some(held), Some(read)) => {
            held.replace_by(read);
            node.runtime().note_new_credentials();
            tracing::info!("SIGHUP: reloaded the certificates; new connections use them");
        }
        (None, None) => {}
        _ => tracing::warn!("SIGHUP: TLS cannot be turned on or off while the node is running"),
    }
}

/// Reloads the cookie, the gossip secrets and the certificates at each SIGHUP.
pub(super) struct Reload<'a> {
    settings: &'a Settings,
    flags: &'a Flags,
    hangup: Hangup,
    held: Secrets,
}

impl<'a> Reload<'a> {
    pub(super) fn new(settings: &'a Settings, flags: &'a Flags, hangup: Hangup) -> Reload<'a> {
        let held = Secrets::of(settings);
        Reload {
            settings,
            flags,
            hangup,
            held,
        }
    }

    /// Reloads the secrets into `node` at each SIGHUP. If they were reloaded before `node` started,
    /// as can happen before a rename, it first applies those. Returns only if a SIGHUP means that
    /// the terminal has closed.
    pub(super) async fn run(&mut self, node: &Node) {
        let Reload {
            settings,
            flags,
            hangup,
            held,
        } = self;
        if *held != Secrets::of(settings) {
            node.set_cookie(held.cookie.clone());
            node.set_gossip_secret(held.gossip.clone(), held.old.clone());
        }
        loop {
            hangup.next().await;
            if hangup.has_lost_terminal() {
                return;
            }
            let flags = Flags::clone(flags);
            // Read the settings on a blocking thread, so that the node's main loop continues.
            // Reading can hang, because a file may be a pipe, or on a network drive that does not
            // answer.
            let read = beamlink_node::on_thread(move || {
                Settings::resolve(&flags, &Surroundings::of_this_process())
            });
            let read = match read.await {
                // Refuse the reload if it turns AuthenticatedGossip on or off. The node keeps the
                // format with which it started. With settings that are meant for plain Gossip, it
                // could end up sending its heartbeats with a key that comes from the cookie.
                Ok(Ok(new)) if new.is_gossip_authenticated != settings.is_gossip_authenticated => {
                    Err("AuthenticatedGossip can be turned on or off only by a restart".to_owned())
                }
                Ok(Ok(settings)) => Ok((Secrets::of(&settings), settings.node.tls)),
                Ok(Err(error)) => Err(error.to_string()),
                Err(error) => Err(error.to_string()),
            };
            let (read, tls) = match read {
                Ok(read) => read,
                Err(error) => {
                    tracing::error!("SIGHUP: reload failed, nothing was changed: {error}");
                    continue;
                }
            };
            if read.cookie != held.cookie {
                tracing::info!("SIGHUP: new handshakes use the cookie {}", read.cookie);
                node.set_cookie(read.cookie.clone());
            }
            if (&read.gossip, &read.old) != (&held.gossip, &held.old) {
                let shown = |secret: &Option<GossipSecret>| {
                    secret
                        .as_ref()
                        .map_or("none".to_owned(), GossipSecret::to_string)
                };
                let (gossip, old) = (shown(&read.gossip), shown(&read.old));
                tracing::info!(
                    "SIGHUP: heartbeats use the secret {gossip}; the old secret is {old}"
                );
                node.set_gossip_secret(read.gossip.clone(), read.old.clone());
            }
            if read == *held {
                tracing::info!("SIGHUP: the cookie and the secrets are unchanged");
            }
            reload_tls(node, settings.tls.as_ref(), tls.as_ref());
            *held = read;
        }
    }
}
