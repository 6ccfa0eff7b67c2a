//! Integrates the cluster clock with the node: clock readings are exchanged in lease requests and responses, and clock
//! steps are replicated through the log.

use std::sync::Arc;
use std::time::Duration;

use strowger_lease::{LeaseRequest, LeaseResponse};
use strowger_port::{NodeNumber, Proposal};

use crate::core::Core;
use crate::event::Role;
use crate::liveness::BootTime;
use crate::raft::wall_clock_ms;
use crate::{limits, propose, ticker};

/// How often the leader compares cluster time with the voters' clocks.
const STEER_INTERVAL: Duration = Duration::from_millis(250);
/// The interval during startup, while proposals wait for the result.
const START_INTERVAL: Duration = Duration::from_millis(5);

impl Core {
    /// Cluster time, in ms since 1970 UTC.
    pub fn date_ms(&self) -> u64 {
        self.clock.date_ms(BootTime::now()).unwrap_or_else(wall_clock_ms)
    }

    /// Records the clock reading in a lease request, and returns the timestamp for the response.
    pub fn exchange_clocks(&self, from: NodeNumber, request: &LeaseRequest) -> u64 {
        let now = BootTime::now();
        // An older release sends only its clock offset, which is 0 until measured. So the offset is used only after the
        // startup wait, which gives it time to be measured.
        let derived = || self.clock.is_synced().then(|| wall_clock_ms().saturating_add_signed(request.offset_ms));
        if let Some(system_ms) = request.system_ms.or_else(derived) {
            self.clock.record_reading(from, system_ms, now);
        }
        if self.clock.is_synced() { self.clock.stamp_ms(now) } else { 0 }
    }

    /// Follows the clock of a leader that has granted a lease, which was requested at `sent`.
    pub fn follow_clock(&self, response: &LeaseResponse, sent: BootTime) {
        let (now, system_ms) = (BootTime::now(), wall_clock_ms());
        // An older release sends its system time, which is used only if ours agrees.
        let agrees = system_ms.abs_diff(response.wall_ms) <= limits::CLOCK_OFFSET_MAX_MS.unsigned_abs();
        let stamp_ms = response.stamp_ms.or(agrees.then_some(response.wall_ms));
        if let Some(stamp_ms) = stamp_ms.filter(|ms| *ms > 0 && response.remaining_ms > 0) {
            // The leader read its clock at some point during the round trip. Rounding up keeps the upper bound valid.
            let round_trip = u64::try_from(now.since(sent).as_millis() + 1).unwrap_or(u64::MAX);
            self.clock.follow(stamp_ms..=stamp_ms.saturating_add(round_trip), system_ms, now);
        }
    }
}

/// On the leader: steers cluster time towards the majority of the voters' clocks.
pub async fn steer(core: Arc<Core>) {
    let mut events = core.events.subscribe();
    while !core.stop.is_cancelled() {
        // A step of an earlier leader may still be unapplied, and the error would then be measured against a stale
        // offset.
        if core.is_caught_up_leader() && core.can_lead() {
            steer_once(&core).await;
        } else {
            core.clock.resign();
        }
        if core.leader() != Some(core.node) || core.fenced_off.lock().is_some() {
            core.next_event(&mut events).await;
        } else if core.clock.is_synced() {
            tokio::time::sleep_until(ticker::aligned_deadline(STEER_INTERVAL)).await;
        } else {
            tokio::time::sleep(START_INTERVAL).await;
        }
    }
}

async fn steer_once(core: &Core) {
    let members = core.members();
    let voters = members.iter().filter(|member| member.role == Role::Voter);
    let voters: Vec<NodeNumber> = voters.map(|member| member.node).collect();
    let now = BootTime::now();
    let Some(step) = core.clock.steer((core.node, wall_clock_ms()), &voters, now) else {
        return;
    };
    let by_ms = step.date_ms.cast_signed() - core.date_ms().cast_signed();
    let proposal = Proposal { request: core.next_request(), command: (core.config.encode_step)(step) };
    if propose::append(core, vec![proposal], now).await.is_ok() {
        tracing::info!(by_ms, cause = ?step.cause, "cluster time stepped");
        core.clock.on_step_applied();
    }
}
