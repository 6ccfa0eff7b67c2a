//! Suspends openraft's tick while leadership is stable.
//!
//! The tick fires five times per heartbeat on every node, only to compare two deadlines. A leader instead triggers its
//! heartbeats on the shared [`beat`], and a follower resumes the tick before its election timeout can expire.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use openraft::ServerState;
use openraft::type_config::async_runtime::watch::WatchReceiver;
use parking_lot::Mutex;
use tokio::time::{Instant, sleep_until};

use crate::beat;
use crate::config::Timing;
use crate::core::Core;

/// Tracks the `AppendEntries` requests that this node accepted, each of which restarts its election timeout.
#[derive(Default)]
pub struct LeaderContact {
    last: Mutex<Option<Instant>>,
}

impl LeaderContact {
    /// Records an accepted request.
    pub fn record(&self, arrived: Instant) {
        *self.last.lock() = Some(arrived);
    }

    /// How long a follower needs no tick; `None` if that is less than a heartbeat interval.
    fn suspension(&self, now: Instant, timing: Timing) -> Option<Duration> {
        let earliest_election = (*self.last.lock())? + timing.election_min;
        let left = earliest_election.saturating_duration_since(now);
        (left >= timing.heartbeat).then_some(left)
    }
}

/// Runs until the node or Raft stops.
pub async fn run(core: Arc<Core>) {
    let timing = core.config.timing;
    let mut server = core.raft.server_metrics();
    // False for one interval after each change of vote, role or membership.
    let mut is_stable = false;
    loop {
        let is_leader = server.borrow_watched().state == ServerState::Leader;
        let suspension = match (is_stable, is_leader) {
            (false, _) => None,
            (true, true) => Some(timing.heartbeat),
            (true, false) => core.leader_contact.suspension(Instant::now(), timing),
        };
        core.raft.runtime_config().tick(suspension.is_none());
        let next = beat::aligned_deadline(suspension.unwrap_or(timing.heartbeat));
        let sends_heartbeat = is_stable && is_leader && !core.stalled.load(Ordering::Relaxed);
        if sends_heartbeat && core.raft.trigger().heartbeat().await.is_err() {
            return;
        }
        is_stable = tokio::select! {
            biased;
            () = core.stop.cancelled() => return,
            changed = server.changed() => match changed {
                Ok(()) => false,
                Err(_) => return,
            },
            () = sleep_until(next) => true,
        };
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tick_resumes_before_the_shortest_election_timeout() {
        for timing in [Timing::NORMAL, Timing::STARVED] {
            let (contact, start) = (LeaderContact::default(), Instant::now());
            assert_eq!(contact.suspension(start, timing), None);
            contact.record(start);
            let after = |silence| contact.suspension(start + silence, timing);
            let left = timing.election_min - timing.heartbeat;
            assert_eq!(after(timing.heartbeat), Some(left));
            assert_eq!(after(left + Duration::from_millis(1)), None);
            assert_eq!(after(timing.election_max), None);
        }
    }
}
