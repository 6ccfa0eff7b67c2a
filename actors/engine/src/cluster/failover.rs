//! Call failover. A service address gets a new holder when its node fails, restarts or drains, and its calls resume on
//! that holder. Where nodes cannot take over each other's addresses, calls instead move to an address that another node
//! holds.
//!
//! Invariants: a resumed call keeps its queue position, agent, timestamps, caller leg and answered legs. Legs that were
//! only ringing are redialled, because their progress is unknown (but see `continued_invite` and `handover`). A call
//! that no node can resume ends as `node_lost`.

use std::net::IpAddr;

use strowger_model::call::{
    CallRow, Cause, DesiredLegState, Disposition, ForwardInfo, LegRole, LegRow, ObservedLegState,
};
use strowger_model::cluster::calls::Anchor;
use strowger_model::cluster::handover::LegHandover;
use strowger_model::command::Reply;
use strowger_model::ids::{AgentId, CallId, Extension, LegId, NodeId, TenantKey, TrunkName};
use strowger_model::operations::event::Value;
use strowger_state::Wake;
use strowger_state::cluster::failover::unassigned_addresses;

use crate::Engine;
use crate::trunk::channels::DialOutError;

/// Whether an outbound leg is ringing or awaiting a redial.
pub(super) fn has_ringing_legs(call: &CallRow) -> bool {
    let mut outbound = call.legs.iter().filter(|leg| leg.target.is_some());
    call.awaits_redial() || outbound.any(|leg| leg.is_live() && leg.desired != DesiredLegState::Answer)
}

/// A party that was ringing, with its forwarding chain, if any.
type RingingParty = (LegRole, Option<ForwardInfo>);

impl Engine {
    /// Moves the calls of a node whose addresses have new holders, or are held by another
    /// incarnation of it.
    pub(crate) fn move_calls(&mut self, owner: NodeId) {
        let is_current = |call: &&CallRow| {
            let row = self.state.addresses.get(&call.address);
            row.is_some_and(|row| row.holder == Some(owner) && row.epoch == call.address_epoch)
        };
        let calls = self.calls_of(owner).filter(|call| !is_current(call));
        let calls: Vec<CallId> = calls.map(|call| call.id).collect();
        for id in calls {
            match self.successor(id) {
                Some(anchor) => self.move_call(id, anchor),
                None => {
                    self.orphan_legs(id);
                    self.close_call(id, (Disposition::NodeLost, Cause::NODE_LOST));
                }
            }
        }
    }

    /// Moves a node's calls to addresses held by other nodes. This applies only to calls that change address on
    /// failover, and only to those at `from` if it is given.
    pub(crate) fn evacuate_calls(&mut self, owner: NodeId, from: Option<IpAddr>) {
        self.evacuate_calls_if(owner, |call| from.is_none_or(|from| call.address == from));
    }

    pub(super) fn evacuate_calls_if(&mut self, owner: NodeId, predicate: impl Fn(&CallRow) -> bool) {
        let calls = self.calls_of(owner).filter(|call| predicate(call));
        let calls = calls.filter(|call| self.changes_address_on_failover(call) && self.can_resume(call));
        let calls: Vec<CallId> = calls.map(|call| call.id).collect();
        for id in calls {
            if let Some(anchor) = self.address_on_other_node(id, owner) {
                self.move_call(id, anchor);
            }
        }
    }

    /// The address, epoch and node at which a call resumes; `None` if no node can resume it.
    fn successor(&self, id: CallId) -> Option<Anchor> {
        // A drain waits for a ringing customer-first call, so `can_resume` excludes it.
        let survives = |call: &&CallRow| self.can_resume(call) || self.continuable_leg(call).is_some();
        let call = self.state.calls.get(&id).filter(survives)?;
        let row = self.state.addresses.get(&call.address);
        let anchor = row.and_then(|row| Some((row.address, row.epoch, row.holder?)));
        if anchor.is_some() || !self.changes_address_on_failover(call) {
            return anchor;
        }
        // The call has lost its address, so a draining node or another address of its owner is better than none.
        let on_any_node = || self.address_on_other_node(id, NodeId::default()).filter(|_| self.has_level(4));
        self.address_on_other_node(id, call.owner).or_else(on_any_node)
    }

    fn move_call(&mut self, id: CallId, anchor: Anchor) {
        // A far end recognises its INVITE's transaction only at the original address.
        let call = self.state.calls.get(&id).filter(|call| call.address == anchor.0);
        let handed_over: Vec<LegId> = call.map_or_else(Vec::new, |call| {
            let outbound = call.legs.iter().filter(|leg| leg.target.is_some() && leg.is_in_setup());
            outbound.filter(|leg| call.can_hand_over(leg)).map(|leg| leg.id).collect()
        });
        let continued = call.and_then(|call| self.continuable_leg(call)).filter(|leg| !handed_over.contains(leg));
        let kept: Vec<LegId> = handed_over.iter().copied().chain(continued).collect();
        let ringing = self.orphan_ringing_legs(id, &kept);
        let moved_at = self.has_level(4).then_some(self.state.meta.now);
        let Some(call) = self.state.calls.get_mut(&id) else {
            return;
        };
        let epoch = call.epoch;
        if let Some(leg) = continued.and_then(|leg| call.leg_mut(leg)) {
            // Only the first failover sets this, because every later owner must rebuild the same original INVITE.
            leg.invite_epoch.get_or_insert(epoch);
        }
        for leg in call.legs.iter_mut().filter(|leg| handed_over.contains(&leg.id)) {
            if let Some(LegHandover::Ringing { epoch, checkpoint }) = leg.handover.take() {
                (leg.invite_epoch, leg.pending_invite) = (Some(epoch), Some(checkpoint));
            }
        }
        let is_recording = call.recording.running().is_some() && call.is_recordable();
        if moved_at.is_some() && call.recording.id.is_some() && !is_recording {
            call.recording.paused_epochs.insert(epoch);
        }
        call.move_to(anchor);
        call.moved_at = moved_at;
        self.state.moved.insert(id);
        // A call that waits for `cps_out` is dialled at its deadline.
        let should_redial = call.is_ringing() && call.paced_since.is_none() || call.is_originating();
        let tenant = call.tenant.clone();
        let fields = [
            ("node", Value::from(call.owner.to_string())),
            ("address", call.address.to_string().into()),
            ("epoch", u64::from(call.epoch).into()),
        ];
        self.event("call.moved", id, fields);
        self.prune_monitors(id);
        if continued.is_some() || !handed_over.is_empty() && ringing.is_empty() {
            return;
        }
        if should_redial {
            self.redial_parties(id, tenant, &ringing);
        } else {
            self.redial_added_parties(id, ringing.iter().map(|(role, _)| role));
        }
    }

    /// Orphans the unanswered outbound legs except `kept`; the new owner notifies their far ends. Offers are
    /// cancelled without being counted. Returns the parties that were ringing.
    fn orphan_ringing_legs(&mut self, id: CallId, kept: &[LegId]) -> Vec<RingingParty> {
        let now = self.state.meta.now;
        let is_unanswered =
            |leg: &&LegRow| leg.target.is_some() && leg.observed == ObservedLegState::Fresh && !kept.contains(&leg.id);
        let has_any = |call: &&CallRow| call.legs.iter().any(|leg| is_unanswered(&leg));
        let Some(call) = self.state.calls.get(&id).filter(has_any).cloned() else {
            return Vec::new();
        };
        let mut ringing: Vec<RingingParty> = Vec::new();
        for leg in call.legs.iter().filter(is_unanswered) {
            // The call continues and may ring this phone again, so it must not show a missed call.
            self.orphan_leg(&call, leg, Cause::ANSWERED_ELSEWHERE);
            if let LegRole::Agent(agent) = &leg.role {
                self.end_offer(id, agent);
            }
            if let Some(row) = self.state.calls.leg_mut(id, leg.id) {
                row.observed = ObservedLegState::Ended;
                row.ended_at = Some(now);
                (row.cause, row.pending_invite) = (Some(Cause::NODE_LOST), None);
            }
            self.close_lost_bill(leg.id);
            self.state.joined.remove(&leg.id);
            self.untrack_outbound_leg(id, leg);
            self.free_leg_extension(id, &leg.role);
            if leg.external.is_some() && matches!(leg.role, LegRole::Trunk(..)) {
                // The phone is busy until the carrier releases the lost leg, so `redial_released_leg` redials it later.
                if leg.desired == DesiredLegState::Alert
                    && let Some(ringing) = self.state.calls.get_mut(&id).and_then(CallRow::ringing_mut)
                {
                    ringing.redial.push(leg.id);
                }
                continue;
            }
            let party = (leg.role.clone(), leg.forwarded.clone());
            if !ringing.contains(&party) {
                ringing.push(party);
            }
        }
        for (role, _) in &ringing {
            let LegRole::Agent(agent) = role else {
                continue;
            };
            let key: TenantKey<AgentId> = (call.tenant.clone(), agent.clone());
            let has_live_leg = self.state.calls.get(&id).is_some_and(|row| Self::has_live_agent_leg(row, agent));
            if !has_live_leg {
                self.release_agent(&key, &call);
            }
        }
        if self.has_level(4) {
            // A party whose legs were already being cancelled is not rung again.
            let lost = || call.legs.iter().filter(is_unanswered).filter(|leg| leg.is_in_setup());
            ringing.retain(|(role, forwarded)| lost().any(|leg| (&leg.role, &leg.forwarded) == (role, forwarded)));
        }
        ringing
    }

    /// Redials the parties that were ringing when the call moved.
    fn redial_parties(&mut self, id: CallId, tenant: strowger_model::ids::TenantId, ringing: &[RingingParty]) {
        if self.state.emergencies.contains(&id) {
            // Redialled at the end of this command.
            self.state.undialled.insert(id);
            return self.remove_lost_attempts(id);
        }
        let mut first_failure = None;
        for (role, forwarded) in ringing {
            let failure = match role {
                LegRole::Extension(extension) => {
                    let key: TenantKey<Extension> = (tenant.clone(), extension.clone());
                    let targets = self.extension_targets(&key);
                    self.add_legs(id, role, targets, forwarded.as_ref())
                }
                LegRole::Trunk(..) => {
                    self.remove_lost_attempts(id);
                    match self.dial_out(id, forwarded.clone()) {
                        Ok(()) => return,
                        // The lost leg's channel is freed once the far end releases it.
                        Err(DialOutError::Full) => {
                            return self.requeue_forward(id, forwarded.as_ref());
                        }
                        Err(DialOutError::Exhausted) => Some((Disposition::Failed, Cause::CONGESTION)),
                        Err(DialOutError::Limited(limit)) => Some((Disposition::Rejected, limit.cause())),
                    }
                }
                LegRole::Caller | LegRole::Agent(_) | LegRole::Supervisor(_) => None,
            };
            first_failure = first_failure.or(failure);
        }
        if !self.state.calls.get(&id).is_some_and(has_ringing_legs) && !self.advance_ring_group(id) {
            let fallback = (Disposition::Failed, Cause::CONGESTION);
            self.end_or_recall(id, first_failure.unwrap_or(fallback));
        }
    }

    /// Redials a lost leg once the carrier has released it, so that its phone is no longer busy. `None` unless it
    /// awaits a redial.
    fn redial_released_leg(&mut self, id: CallId, leg: LegId) -> Option<()> {
        let call = self.state.calls.get(&id)?;
        let index = call.ringing()?.redial.iter().position(|lost| *lost == leg)?;
        let lost = call.leg(leg).cloned();
        self.state.calls.get_mut(&id)?.ringing_mut()?.redial.remove(index);
        if lost.and_then(|lost| self.redial_external(id, &lost)).is_none() {
            self.callee_legs_failed(id);
        }
        Some(())
    }

    pub(crate) fn retry_trunk(&mut self, id: CallId) {
        let is_waiting = self.state.calls.get(&id).is_some_and(|call| call.is_ringing() && !has_ringing_legs(call));
        let can_retry = is_waiting && !self.state.emergencies.contains(&id);
        if can_retry && !self.follow_forward(id) && self.dial_out(id, None).is_err() {
            self.end_or_recall(id, (Disposition::Failed, Cause::CONGESTION));
        }
    }

    /// Removes trunk attempts that ended with their node: they did not fail, so the same destination may be retried.
    fn remove_lost_attempts(&mut self, id: CallId) {
        if let Some(call) = self.state.calls.get_mut(&id) {
            call.legs.retain(|leg| !(leg.is_external_party() && leg.cause == Some(Cause::NODE_LOST)));
        }
    }

    /// Drops orphaned legs whose far ends have sent a final response.
    pub(crate) fn orphaned_legs_released(&mut self, legs: &[LegId]) -> Reply {
        for leg in legs {
            self.drop_orphaned_leg(*leg);
        }
        Reply::Done
    }

    pub(crate) fn on_orphaned_leg_deadline(&mut self, leg: LegId) {
        if let Some((trunk, call)) = self.drop_orphaned_leg(leg) {
            self.warn_unconfirmed_release(&trunk, leg, call);
        }
    }

    fn drop_orphaned_leg(&mut self, leg: LegId) -> Option<(TenantKey<TrunkName>, CallId)> {
        let row = self.state.orphaned_legs.remove(&leg)?;
        let trunk = (row.tenant, row.trunk?);
        self.free_channel(&trunk, leg);
        if self.redial_released_leg(row.call, leg).is_none() {
            self.retry_trunk(row.call);
        }
        Some((trunk, row.call))
    }

    pub(crate) fn assign_addresses(&mut self) {
        for address in unassigned_addresses(&self.state.addresses) {
            if let Some(holder) = self.holder_or_last_resort(address) {
                self.move_address(address, holder);
            }
        }
        self.colocate_paired_addresses();
    }

    pub(crate) fn colocate_paired_addresses(&mut self) {
        let rows = self.state.addresses.values().filter(|row| row.follows.is_some());
        let rows = rows.map(|row| (row.address, row.holder, self.holder_or_last_resort(row.address)));
        let misplaced: Vec<_> = rows.filter(|(_, current, next)| current != next).collect();
        for (address, previous, next) in misplaced {
            if let Some(holder) = next {
                self.move_address(address, holder);
            } else if let Some(row) = self.state.addresses.get_mut(&address) {
                row.holder = None;
                self.state.batch.wakes.push(Wake::Cluster);
            }
            // It may have been placed independently under an earlier site, and have calls of its own.
            if let Some(previous) = previous {
                self.move_calls(previous);
            }
        }
    }
}
