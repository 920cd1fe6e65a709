//! Which signals a peer understands. The flags of the handshake decide it, as in `erts/emulator/beam/dist.c`: nodes made
//! of `ei` or JInterface know far fewer than a BEAM, and end the connection for one that they do not know.

use super::control::Control;
use super::flags::Flags;
use super::frame::Payload;
use crate::term::{Encode, SerializeError, Term};

/// What every BEAM since OTP 25 knows: to it, each signal goes as it is.
const BEAM: Flags = Flags(
    Flags::DIST_MONITOR.0
        | Flags::DIST_MONITOR_NAME.0
        | Flags::SEND_SENDER.0
        | Flags::EXIT_PAYLOAD.0
        | Flags::UNLINK_ID.0
        | Flags::SPAWN.0
        | Flags::ALIAS.0,
);

/// Monitors need both: a peer that knows no monitors of names is sent none at all.
const MONITORS: Flags = Flags(Flags::DIST_MONITOR.0 | Flags::DIST_MONITOR_NAME.0);

/// What is sent to a peer for a signal.
#[derive(Debug, Clone, PartialEq)]
pub enum Outgoing {
    /// The signal itself.
    Same,
    /// An older form of it. The payload goes with it only if that form has one ([`Control::has_payload`]).
    Older(Control),
    /// Nothing, because the peer does not know this signal. A monitor then only reports the loss of the connection.
    Nothing,
}

impl Control {
    /// Adapts this signal to a peer that supports `flags`. The result says whether to send the
    /// signal unchanged, in an older form, or not at all.
    ///
    /// # Errors
    /// Fails if the older form includes the payload, and the payload cannot be encoded.
    pub fn towards(
        &self,
        flags: Flags,
        payload: Option<&dyn Encode>,
    ) -> Result<Outgoing, SerializeError> {
        if flags.contains(BEAM) {
            return Ok(Outgoing::Same);
        }
        let reason = || -> Result<Box<Term>, SerializeError> {
            let encoded = payload.map(Payload::of).transpose()?;
            let decoded = encoded.and_then(|encoded| encoded.decode().ok());
            Ok(Box::new(
                decoded.unwrap_or_else(|| Term::atom("undecodable_reason")),
            ))
        };
        let carries_reasons = flags.contains(Flags::EXIT_PAYLOAD);
        Ok(match self {
            Control::MonitorP { .. }
            | Control::DemonitorP { .. }
            | Control::MonitorPExit { .. }
            | Control::PayloadMonitorPExit { .. }
                if !flags.contains(MONITORS) =>
            {
                Outgoing::Nothing
            }
            Control::SpawnRequest(_) if !flags.contains(Flags::SPAWN) => Outgoing::Nothing,
            Control::AliasSend { .. } if !flags.contains(Flags::ALIAS) => Outgoing::Nothing,
            Control::PayloadExit { from, to } if !carries_reasons => {
                Outgoing::Older(Control::Exit {
                    from: from.clone(),
                    to: to.clone(),
                    reason: reason()?,
                })
            }
            Control::PayloadExit2 { from, to } if !carries_reasons => {
                Outgoing::Older(Control::Exit2 {
                    from: from.clone(),
                    to: to.clone(),
                    reason: reason()?,
                })
            }
            Control::PayloadMonitorPExit {
                from,
                to,
                reference,
            } if !carries_reasons => Outgoing::Older(Control::MonitorPExit {
                from: from.clone(),
                to: to.clone(),
                reference: reference.clone(),
                reason: reason()?,
            }),
            Control::SendSender { to, .. } if !flags.contains(Flags::SEND_SENDER) => {
                Outgoing::Older(Control::Send { to: to.clone() })
            }
            Control::UnlinkId { from, to, .. } if !flags.contains(Flags::UNLINK_ID) => {
                Outgoing::Older(Control::UnlinkId {
                    id: 0,
                    from: from.clone(),
                    to: to.clone(),
                })
            }
            Control::UnlinkIdAck { .. } if !flags.contains(Flags::UNLINK_ID) => Outgoing::Nothing,
            _ => Outgoing::Same,
        })
    }
}
