//! The ringing stage: an extension's phones, or a number over a trunk.
//!
//! A failed attempt is followed by the next trunk destination, or by the forwarding target of the extension or its
//! phone. The call ends when no target is left.

use strowger_model::call::stage::Ringing;
use strowger_model::call::{Cause, DesiredLegState, Disposition, LegRole, LegRow};
use strowger_model::ids::{CallId, LegId};

use super::{StageHandler, unanswered_ending};
use crate::Engine;

impl StageHandler for Ringing {
    fn on_answer(&self, engine: &mut Engine, call: CallId, leg: &LegRow) {
        match leg.role {
            LegRole::Extension(_) | LegRole::Trunk(..) => {
                if engine.connect_originator(call, leg.id).is_none() {
                    engine.connect_answered_leg(call, leg.id);
                }
            }
            LegRole::Caller | LegRole::Agent(_) | LegRole::Supervisor(_) => {
                engine.mark_ending(call, leg.id, Cause::ANSWERED_ELSEWHERE);
            }
        }
    }

    fn caller_hangup_ending(&self, cause: Cause) -> Option<(Disposition, Cause)> {
        Some(unanswered_ending(cause))
    }

    fn on_leg_ended(&self, engine: &mut Engine, call: CallId, leg: &LegRow) {
        engine.transferor_left(call, leg.id);
        if matches!(leg.role, LegRole::Extension(_) | LegRole::Trunk(..)) {
            engine.attempt_failed(call, leg);
        }
    }

    fn on_deadline(&self, engine: &mut Engine, call: CallId) {
        engine.on_follow_me_deadline(call);
        if engine.forward_unanswered(call) || self.until > engine.state.meta.now {
            return;
        }
        if !engine.advance_ring_group(call) {
            engine.end_or_recall(call, (Disposition::NoAnswer, Cause::NO_ANSWER));
        }
    }

    fn on_no_response(&self, engine: &mut Engine, call: CallId, leg: LegId) {
        engine.attempt_timed_out(call, leg);
    }
}

impl Engine {
    pub(crate) fn dial_paced(&mut self, id: CallId) {
        let call = self.state.calls.get(&id);
        let Some(call) = call.filter(|call| call.paced_since.is_some() && call.can_wait_for_slot()) else {
            return;
        };
        // A paced call does not count towards `calls_out` while it waits, so check the limit again.
        let station = call.from.extension.clone().map(|extension| (call.tenant.clone(), extension));
        if self.is_outside_calling_hours(call) {
            self.fail_call(id, (Disposition::Rejected, Cause::CLOSED));
        } else if station.is_some_and(|station| !self.is_below_outbound_limit(&station)) {
            self.fail_call(id, (Disposition::Rejected, Cause::OUTBOUND_CALL_LIMIT));
        } else if self.dial_out(id, None).is_err() {
            self.fail_call(id, (Disposition::Failed, Cause::CONGESTION));
        }
    }

    /// Starts the next attempt after a callee leg was rejected or unreachable.
    pub(crate) fn attempt_failed(&mut self, id: CallId, leg: &LegRow) {
        // An external leg has failed over already.
        let is_trunk = leg.is_external_party();
        if is_trunk && self.state.emergencies.contains(&id) {
            // The emergency rules dial the next trunk for calls in `undialled`.
            self.state.undialled.insert(id);
            return;
        }
        let may_fail_over = leg.cause.is_some_and(Self::is_failover_cause);
        let retry = is_trunk && leg.desired == DesiredLegState::Alert && may_fail_over;
        let retry = retry && self.dial_out(id, leg.forwarded.clone()).is_ok();
        if !retry && !self.follow_forward(id) && !self.forward_rejected(id, leg) {
            self.callee_legs_failed(id);
        }
    }

    /// Fails over to the next destination after a response timeout, and cancels this attempt. If there is none, the
    /// call keeps waiting for this one.
    pub(crate) fn attempt_timed_out(&mut self, id: CallId, leg: LegId) {
        let Some(call) = self.state.calls.get(&id) else {
            return;
        };
        let waiting = call.leg(leg).filter(|row| {
            matches!(row.transport_role(), LegRole::Trunk(..))
                && row.observed == strowger_model::call::ObservedLegState::Fresh
                && row.desired == DesiredLegState::Alert
        });
        let Some(waiting) = waiting.cloned() else {
            return;
        };
        if self.state.emergencies.contains(&id) {
            // The first answer wins, so an attempt that might still ring is not cancelled.
            return self.dial_emergency(id);
        }

        // Temporarily mark the leg as ending, so that it does not count against the limits for its replacement.
        self.mark_ending(id, leg, Cause::from_status(408));
        let has_next = self.dial_next_trunk(id, &waiting);
        // Undo the mark. Without a replacement the leg keeps waiting; with one, the breaker must see a timeout, not a
        // leg that we cancelled.
        if let Some(row) = self.state.calls.leg_mut(id, leg) {
            row.desired = DesiredLegState::Alert;
        }
        if has_next {
            self.update_trunk_health(id, leg, Some(Cause::NO_RESPONSE));
            self.mark_ending(id, leg, Cause::from_status(408));
        }
    }
}
