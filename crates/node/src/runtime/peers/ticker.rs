//! Sends ticks, and ends connections whose peer is silent. One timer serves all connections.

use std::collections::HashMap;
use std::sync::Weak;
use std::sync::atomic::Ordering;
use std::time::Duration;

use super::connection::{DownReason, millis};
use super::renewal::{Renewals, Seen};
use super::watchdog::BLOCKED;
use crate::NodeName;
use crate::dist::Liveness;
use crate::runtime::{Access, Core, Runtime};
use crate::task;

/// Starts the timer. It ends with the runtime.
pub(crate) fn start(runtime: &Runtime) {
    let core: Weak<Core> = std::sync::Arc::downgrade(&runtime.0);
    let period = (runtime.settings().net_ticktime / 16)
        .clamp(Duration::from_millis(50), Duration::from_millis(250));
    task::spawn(async move {
        let mut timer = tokio::time::interval(period);
        timer.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
        let mut silences = Silences::default();
        let mut renewals = Renewals::default();
        loop {
            timer.tick().await;
            let Some(core) = core.upgrade() else {
                return;
            };
            let runtime = Runtime(core, Access::All);
            runtime.tick(&mut silences);
            runtime.renew(&mut renewals);
        }
    });
}

/// For how many quarters of `net_ticktime` each peer has been silent.
type Silences = HashMap<NodeName, u32>;

impl Runtime {
    /// Returns the time since the keep-alive timer last checked the connections. The timer runs at
    /// least every 250 ms, unless the node is overloaded.
    pub fn since_tick(&self) -> Duration {
        let last = Duration::from_millis(self.0.ticked.load(Ordering::Relaxed));
        self.uptime().saturating_sub(last)
    }

    /// Ends a connection whose keys are almost used up. The membership connects it again.
    fn renew(&self, renewals: &mut Renewals) {
        if self.is_visit() {
            // Do not close the connection of a visit: its calls would fail, and most visits do not
            // reconnect.
            return;
        }
        let connections = self.connections();
        let seen = connections.iter().map(|connection| {
            let (received, sent) = connection.traffic();
            Seen {
                id: connection.id(),
                wear: connection.wear(),
                bytes: received + sent,
            }
        });
        let chosen = renewals.choose(self.uptime(), seen);
        let chosen = chosen.and_then(|id| connections.iter().find(|known| known.id() == id));
        if let Some(connection) = chosen {
            connection.close(DownReason::KeysUsedUp);
        }
    }

    fn tick(&self, silences: &mut Silences) {
        let now = self.uptime();
        let gap = self.since_tick();
        // If this timer was blocked, do not close silent connections in this round. The readers
        // were blocked too, so the ticks of the peers may still be unread.
        let was_blocked = gap > BLOCKED && self.0.has_watchdog.initialized();
        let gap = u64::try_from(gap.as_micros()).unwrap_or(u64::MAX);
        let counters = self.counters();
        counters.longest_gap.fetch_max(gap, Ordering::Relaxed);
        self.0.ticked.store(millis(now), Ordering::Relaxed);
        let quarter = (self.settings().net_ticktime / 4).max(Duration::from_millis(1));
        let before = std::mem::take(silences);
        for connection in self.connections() {
            match connection.liveness(now) {
                Liveness::Quiet => {}
                Liveness::TickDue => connection.tick(now),
                Liveness::Dead if was_blocked => connection.tick(now),
                Liveness::Dead => connection.close(DownReason::NetTickTimeout),
            }
            let silent = connection.silent(now).as_millis() / quarter.as_millis();
            let silent = u32::try_from(silent).unwrap_or(u32::MAX);
            if silent > 0 {
                let peer = &connection.info().name;
                let known = before.get(peer).copied().unwrap_or(0);
                let more = u64::from(silent.saturating_sub(known));
                counters.tick_misses.fetch_add(more, Ordering::Relaxed);
                silences.insert(peer.clone(), silent);
            }
        }
    }
}
