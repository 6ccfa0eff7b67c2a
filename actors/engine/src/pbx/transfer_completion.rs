//! Transfer execution: routes the transferee to the target, a queue or a parking slot, and recalls it if there is no
//! answer. A caller is requeued when the agent's phone is lost, and can be requeued on a hold timeout (`hold`).
//!
//! [`transfer`](crate::pbx::transfer) maintains the transfer state in the call row.

use strowger_model::call::stage::Stage;
use strowger_model::call::{Caller, Cause, DesiredLegState, Disposition, ForwardInfo, ForwardReason, LegRole, LegRow};
use strowger_model::deadline::Deadline;
use strowger_model::ids::{AgentId, CallId, Extension, LegId, QueueName};
use strowger_model::limits;
use strowger_model::operations::event::Value;
use strowger_model::pbx::dial_plan::{Destination, route};
use strowger_model::pbx::forwarding::ForwardWhen;
use strowger_model::pbx::transfer::{Transfer, TransferProgress};
use strowger_state::pbx::transfer::named_queue;

use crate::Engine;

impl Engine {
    /// Handles a deadline of a bridged call: requeues a caller who has been on hold for too long.
    pub(crate) fn on_hold_deadline(&mut self, id: CallId) {
        let now = self.state.meta.now;
        let Some(call) = self.state.calls.get(&id) else {
            return;
        };
        let Some((until, held)) = self.hold_deadline(call).zip(call.agent_hold()) else {
            return;
        };
        if until > now {
            // The hold was restarted after the deadline was set.
            return self.state.set_deadline(until, Deadline::Call(id));
        }
        if self.is_in_other_call(call, held.leg) {
            return self.state.set_deadline(now.plus(limits::HOLD_RECHECK_MS), Deadline::Call(id));
        }
        let (leg, agent) = (held.leg, held.agent.clone());
        if let Some(queue) = call.origin_queue(leg).cloned() {
            self.return_to_queue(id, (leg, &agent), queue);
            self.exclude_transferor(id);
        }
    }

    pub(crate) fn recall_parked(&mut self, id: CallId, slot: &str) {
        self.event("call.returned", id, [("place", Value::from(slot))]);
        self.ring_transferor(id, Cause::NO_ANSWER);
    }

    /// Routes the call to the target of its last transfer.
    pub(crate) fn route_transfer(&mut self, id: CallId, leg: LegId, transferor: &Caller) -> Result<(), Cause> {
        let call = self.state.calls.get(&id).ok_or(Cause::FAILURE)?;
        let to = call.transfers.last().map(|last| last.to.clone());
        let (to, tenant) = (to.unwrap_or_default(), call.tenant.clone());
        let site = self.site(&tenant).ok_or(Cause::FAILURE)?;
        let queue_destination = named_queue(site, &to).filter(|_| transferor.extension.is_some() && self.has_level(2));
        let destination =
            queue_destination.unwrap_or_else(|| route(site, |hours| self.is_open(&tenant, hours), transferor, &to));
        let destination = self.or_direct_voicemail(site, transferor, &to, destination);
        let is_target = |leg: &LegRow| match &destination {
            Destination::Extension(number) => self.party_at(call, leg).extension.as_ref() == Some(number),
            Destination::Trunk { number, .. } => {
                matches!(&leg.role, LegRole::Trunk(_, dialled) if dialled == number)
            }
            Destination::Queue { .. }
            | Destination::Group(_)
            | Destination::Script(_)
            | Destination::Emergency { .. }
            | Destination::Code(..)
            | Destination::Closed(_)
            | Destination::Parking(_)
            | Destination::Room(_)
            | Destination::Refused(_) => false,
        };
        // The target is already a party of this call.
        let is_loop = call.connected_legs().any(is_target);
        let is_g729_only = call.peers(leg).any(|peer| self.is_g729_only(call, peer));
        self.begin_transfer_ringing(id, leg);
        let first = self.state.calls.caller(id);
        let is_agent = first.is_some_and(|first| matches!(first.role, LegRole::Agent(_)));
        let failure = match destination {
            _ if is_loop => return Err(Cause::from_status(482)),
            Destination::Queue { .. } | Destination::Script(_) | Destination::Parking(_) | Destination::Room(_)
                if is_g729_only =>
            {
                return Err(Cause::NO_CODEC);
            }
            Destination::Extension(extension) => self.route_to_extension(id, &extension, None),
            Destination::Trunk { to, .. } => {
                let transferor = transferor.extension.clone().ok_or(Cause::FORBIDDEN)?;
                let forwarded = ForwardInfo::new(&transferor, &to, ForwardReason::Transfer, None);
                self.ring_trunk(id, None, Some(forwarded))
            }
            // An agent's leg cannot be transferred into a queue.
            Destination::Queue { .. } if is_agent => return Err(Cause::FORBIDDEN),
            Destination::Queue { .. } if self.exceeds_queued_call_limit(id) => {
                return Err(Cause::QUEUED_CALL_LIMIT);
            }
            Destination::Queue { queue, greeting, music } => {
                self.transfer_succeeded(id);
                self.arrive_in_queue(id, queue, greeting, music);
                self.exclude_transferor(id);
                None
            }
            Destination::Group(group) => self.ring_group(id, group, None),
            Destination::Script(_) if is_agent => return Err(Cause::FORBIDDEN),
            Destination::Script(script) => self.route_to_ivr(id, script),
            Destination::Parking(slot) => {
                self.park_by_transfer(id, &slot, transferor)?;
                None
            }
            Destination::Room(room) => {
                if let Some(cause) = self.room_transfer_rejection(id, &room, transferor.extension.as_ref()) {
                    return Err(cause);
                }
                self.transfer_succeeded(id);
                self.route_to_room(id, room, transferor.extension.as_ref())
            }
            Destination::Closed(_) => return Err(Cause::CLOSED),
            Destination::Emergency { .. } | Destination::Code(..) => {
                return Err(Cause::FORBIDDEN);
            }
            Destination::Refused(cause) => return Err(cause),
        };
        failure.map_or(Ok(()), |(_, cause)| Err(cause))
    }

    /// Makes the peer of `leg` the transferee, and enters the ringing stage.
    pub(crate) fn begin_transfer_ringing(&mut self, id: CallId, leg: LegId) {
        let now = self.state.meta.now;
        let until = now.plus(limits::TRANSFER_RING_MS);
        self.cancel_conference_invites(id);
        let Some(call) = self.state.calls.get_mut(&id) else {
            return;
        };
        let other = call.peers(leg).next().map(|other| other.id);
        if let Some(other) = other {
            call.move_leg_first(other);
        }
        call.stage = Stage::ringing(until);
        call.forward = None;
        call.update_hold_time(now);
        self.set_transfer_progress(id, TransferProgress::Ringing);
        self.state.set_deadline(until, Deadline::Call(id));
    }

    /// Handles a hangup by a transferor. Returns true if its transfer is in progress or has just failed, in which case
    /// the call continues with the transferee.
    pub(crate) fn transferor_left(&mut self, id: CallId, leg: LegId) -> bool {
        let Some(call) = self.state.calls.get(&id) else {
            return false;
        };
        let Some(last) = call.transfers.last().filter(|last| last.leg == leg) else {
            return false;
        };
        let transferee = call.peers(leg).next().map(|other| other.id);
        let is_recent = self.state.meta.now.since(last.since) < limits::TRANSFER_GRACE_MS;
        match last.progress {
            TransferProgress::Ringing => {
                self.end_transferor_segment(id);
                true
            }
            // Many phones hang up as soon as their REFER is accepted.
            TransferProgress::Finished(cause)
                if transferee.is_some() && is_recent && cause != Cause::NORMAL && last.period.is_none() =>
            {
                // A transfer that was rejected immediately has not reordered the legs.
                if let Some((call, transferee)) = self.state.calls.get_mut(&id).zip(transferee) {
                    call.move_leg_first(transferee);
                }
                self.end_transferor_segment(id);
                self.ring_transferor(id, cause)
            }
            TransferProgress::Finished(_) | TransferProgress::Recalling(_) => false,
        }
    }

    /// Requeues a caller whose agent's phone was lost mid-call, ahead of all later callers. Returns false if the leg
    /// ended for another reason.
    pub(crate) fn requeue_after_phone_loss(&mut self, id: CallId, leg: &LegRow) -> bool {
        let Some(call) = self.state.calls.get(&id) else {
            return false;
        };
        let queue = leg.cause.and_then(|cause| call.requeue_target(leg.id, cause));
        let (LegRole::Agent(agent), Some(queue)) = (&leg.role, queue.cloned()) else {
            return false;
        };
        let key = (call.tenant.clone(), agent.clone());
        self.return_to_queue(id, (leg.id, agent), queue);
        // The agent is not excluded for this caller, so that no later caller is served first.
        self.phone_lost_in_call(&key);
        true
    }

    pub(crate) fn automatic_transfer(&self, leg: LegId, from: &str, to: String) -> Transfer {
        Transfer { is_automatic: self.has_level(4), ..Transfer::new(leg, from.to_owned(), to, self.state.meta.now) }
    }

    /// Disconnects a party. If that is an agent who is alone with a queue's caller, the caller is requeued.
    pub(crate) fn requeue_or_end_leg(&mut self, id: CallId, leg: LegId) {
        let call = self.state.calls.get(&id).filter(|call| {
            let live = call.legs.iter().filter(|leg| leg.is_live() && !matches!(leg.role, LegRole::Supervisor(_)));
            let is_bridged = call.conference().is_none() && call.peers(leg).count() == 1;
            is_bridged && call.whisper_leg().is_none() && live.count() == 2
        });
        let origin = call.and_then(|call| Some((call.leg(leg)?.role.clone(), call.origin_queue(leg)?.clone())));
        if let Some((LegRole::Agent(agent), queue)) = origin {
            self.return_to_queue(id, (leg, &agent), queue);
        }
        self.mark_ending(id, leg, Cause::NORMAL);
    }

    /// Returns the agent's caller to the queue, ahead of all later callers.
    fn return_to_queue(&mut self, id: CallId, (leg, agent): (LegId, &AgentId), queue: QueueName) {
        let transfer = self.automatic_transfer(leg, agent.as_str(), format!("queue:{queue}"));
        let Some(call) = self.state.calls.get_mut(&id) else {
            return;
        };
        call.transfers.push(transfer);
        self.event("call.requeued", id, [("agent", Value::from(agent.as_str()))]);
        self.release_transferor(id);
        self.enter_other_queue(id, queue);
    }

    /// Recalls a transferor who has hung up. The transferee must be the call's first leg, since ringing always refers
    /// to that leg.
    fn ring_transferor(&mut self, id: CallId, cause: Cause) -> bool {
        let now = self.state.meta.now;
        let until = now.plus(limits::TRANSFER_RING_MS);
        self.set_transfer_progress(id, TransferProgress::Recalling(cause));
        let Some(call) = self.state.calls.get_mut(&id) else {
            return false;
        };
        call.stage = Stage::ringing(until);
        call.forward = None;
        call.update_hold_time(now);
        self.state.set_deadline(until, Deadline::Call(id));
        let call = self.state.calls.get(&id);
        let extension = call.and_then(|call| {
            let leg = call.leg(call.transfers.last()?.leg)?;
            Some((call.tenant.clone(), self.party_at(call, leg).extension?))
        });
        let has_failed = extension.is_none_or(|key| {
            let targets = self.extension_targets(&key);
            self.ring(id, &LegRole::Extension(key.1), targets).is_some()
        });
        !has_failed || self.recall_transfer(id, cause)
    }

    /// Moves an unanswered transferee to the next fallback. Returns false if none is left.
    pub(crate) fn recall_transfer(&mut self, id: CallId, cause: Cause) -> bool {
        let now = self.state.meta.now;
        let progress = self.transfer_progress(id);
        let Some(call) = self.state.calls.get_mut(&id) else {
            return false;
        };
        let last = call.transfers.last();
        let Some((leg, segment)) = last.map(|last| (last.leg, last.period.clone())) else {
            return false;
        };
        let is_ringing =
            |leg: &&mut LegRow| leg.is_live() && leg.desired == DesiredLegState::Alert && !leg.is_monitor();
        for leg in call.legs.iter_mut().skip(1).filter(is_ringing) {
            leg.desired = DesiredLegState::End(Cause::NO_ANSWER);
        }
        match progress {
            None | Some(TransferProgress::Finished(_)) => false,
            Some(TransferProgress::Ringing) if call.leg(leg).is_some_and(LegRow::is_live) => {
                call.stage = Stage::bridged(leg);
                call.update_hold_time(now);
                self.set_transfer_progress(id, TransferProgress::Finished(cause));
                true
            }
            Some(TransferProgress::Ringing) => self.ring_transferor(id, cause),
            Some(TransferProgress::Recalling(cause)) => {
                let call = self.state.calls.get(&id);
                let was_parked = call.is_some_and(|call| self.recalled_from_slot(call).is_some());
                self.set_transfer_progress(id, TransferProgress::Finished(cause));
                let tenant = self.state.calls.get(&id).map(|call| &call.tenant);
                let site = tenant.and_then(|tenant| self.site(tenant));
                let queue = segment
                    .and_then(|segment| segment.queue)
                    .filter(|queue| !self.has_level(3) || site.is_some_and(|site| site.queues.contains_key(queue)));
                let is_requeued = queue.is_some();
                if let Some(queue) = queue {
                    self.enter_other_queue(id, queue);
                }
                is_requeued || was_parked && self.repark(id) || self.recall_failed(id, cause)
            }
        }
    }

    /// Handles a transfer that neither the target nor the recalled transferor answered. The caller gets the voicemail
    /// of one of them, or else an announcement. Returns false below feature level 3.
    fn recall_failed(&mut self, id: CallId, cause: Cause) -> bool {
        let call = self.state.calls.get(&id).filter(|_| self.has_level(3));
        let Some((call, transfer)) = call.and_then(|call| Some((call, call.transfers.last()?))) else {
            return false;
        };
        let (tenant, caller) = (call.tenant.clone(), self.served_party(call).extension);
        let transferor = Extension::from(transfer.by.as_str());
        let mut owners = Vec::new();
        if let Destination::Extension(target) = self.route_forward(id, &transferor, &transfer.to) {
            let when = if cause == Cause::BUSY { ForwardWhen::Busy } else { ForwardWhen::NoAnswer };
            owners.push((target, when));
        }
        owners.push((transferor, ForwardWhen::NoAnswer));
        let has_voicemail = owners.into_iter().any(|(owner, when)| {
            caller.as_ref() != Some(&owner) && self.try_voicemail(id, &(tenant.clone(), owner), when)
        });
        if !has_voicemail {
            self.announce_failure(id, (Disposition::NoAnswer, cause));
        }
        true
    }

    /// Ends an unanswered call, unless voicemail takes it or a transfer is recalled.
    pub(crate) fn end_or_recall(&mut self, id: CallId, ending: (Disposition, Cause)) {
        if !self.try_forwarder_voicemail(id) && !self.recall_transfer(id, ending.1) {
            self.fail_call(id, ending);
        }
    }

    /// Sends the call to the forwarding extension's voicemail after conditional forwarding to an external number has
    /// failed.
    fn try_forwarder_voicemail(&mut self, id: CallId) -> bool {
        let call = self.state.calls.get(&id);
        let Some(call) = call.filter(|call| self.has_level(3) && call.may_forward()) else {
            return false;
        };
        let last = call.legs.iter().rfind(|leg| !leg.is_monitor());
        let failed = last.filter(|leg| {
            matches!(leg.role, LegRole::Trunk(..))
                && leg.answered_at.is_none()
                && leg.started_at >= call.ringing_since()
        });
        let Some(forwarded) = failed.and_then(|leg| leg.forwarded.as_ref()) else {
            return false;
        };
        let (tenant, forwarders) = (call.tenant.clone(), forwarded.forwarders());
        forwarders.into_iter().rev().any(|forwarder| {
            let ForwardReason::Setting(when) = forwarder.reason else {
                return false;
            };
            self.try_voicemail(id, &(tenant.clone(), forwarder.by), when)
        })
    }
}
