//! Invariants of connected calls: a call stays with the same agent until either party hangs up or transfers, and no
//! node loses its calls while it still holds its lease.
//!
//! They are checked when an entry is first applied on any node.

use std::collections::{BTreeMap, BTreeSet};

use strowger_model::call::Cause;
use strowger_model::call::stage::{Bridged, Stage};
use strowger_model::command::{Action, Command};
use strowger_model::ids::{CallId, LegId};
use strowger_state::State;

use crate::phones::FarEndState;
use crate::world::World;

/// The connected calls, and the commands that may legitimately end them.
#[derive(Debug, Default)]
pub struct ConnectedCalls {
    /// The caller's leg and the far leg of each call.
    bridged: BTreeMap<CallId, (LegId, LegId)>,
    /// Calls that an operator or the quarantine has ended.
    pub hung_up: BTreeSet<CallId>,
    /// Calls that the current entry transfers.
    transferred: BTreeSet<CallId>,
}

impl World {
    /// Tracks an applied command that hangs up or transfers a call.
    pub fn track_command(&mut self, command: &Command) {
        let Command::Act { action, .. } = command else {
            return;
        };
        if let Action::Hangup { call } = action {
            self.checks.connected.hung_up.insert(*call);
        } else if let Action::Transfer { call, .. } | Action::Redirect { call, .. } = action {
            self.checks.connected.transferred.insert(*call);
        }
    }

    /// Checks that a lease which the leader considers expired really has expired. A deposed leader's view does not
    /// matter, since nothing it proposes is committed.
    pub fn check_lease_expired(&mut self, leader: u64, node: u64) {
        if self.raft.leader == Some(leader) && self.has_lease(node) {
            let reason = format!("node {leader} considers node {node} dead while it holds a lease");
            self.record_violation("one-owner", reason);
        }
    }

    /// Checks the connected calls that an entry has changed.
    pub fn check_connected_calls(&mut self, index: u64, state: &State) {
        let before = std::mem::take(&mut self.checks.connected.bridged);
        let transferred = std::mem::take(&mut self.checks.connected.transferred);
        let mut after = BTreeMap::new();
        for call in state.calls.values() {
            if let (Stage::Bridged(Bridged { far }), Some(caller)) = (&call.stage, call.caller()) {
                after.insert(call.id, (caller.id, *far));
            }
        }
        for (call, legs) in before {
            let row = state.calls.get(&call);
            let is_lost = row
                .and_then(|row| row.leg(legs.1))
                .is_some_and(|leg| leg.recovery_until.is_some() && leg.cause == Some(Cause::NO_RESPONSE));
            match after.get(&call) {
                Some(current) if *current == legs => {}
                _ if is_lost && row.is_some_and(|row| !row.is_over()) => self.count("rescued callers"),
                _ if transferred.contains(&call) && state.calls.get(&call).is_some_and(|row| !row.is_over()) => {}
                Some((_, far)) => {
                    let reason = format!("entry {index}: {call} is bridged to {far} instead of {}", legs.1);
                    self.record_violation("one-agent", reason);
                }
                None => {
                    let was_requested = self.checks.connected.hung_up.remove(&call);
                    let are_both_up = [legs.0, legs.1].iter().all(|leg| self.is_far_end_up(*leg));
                    if are_both_up && !was_requested {
                        let reason = format!("entry {index}: {call} ended without a hangup");
                        self.record_violation("call-survival", reason);
                    }
                }
            }
        }
        let connected = &mut self.checks.connected;
        connected.bridged = after;
        connected.hung_up.retain(|call| state.calls.contains_key(call));
    }

    /// True while a leg's far end is in an established call.
    fn is_far_end_up(&self, leg: LegId) -> bool {
        let mut far_ends = self.far_ends.values();
        far_ends.any(|far| far.leg == Some(leg) && far.state == FarEndState::Up)
    }
}
