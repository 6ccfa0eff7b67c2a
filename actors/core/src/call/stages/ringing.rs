//! Phones of the dialled party ring: those of an extension, or a number beyond a trunk.
//!
//! An attempt that fails is followed by the next one: another destination of the trunk, or the
//! place to which the extension or its phone forwards the call. The call ends when no phone is
//! left.

use super::{StageHandler, unanswered_ending};
use crate::call::reconcile::{Audio, CallObserved};
use crate::call::stage::{Ringing, Stage};
use crate::call::{
    CallRow, Cause, DesiredLegState, Disposition, LegRole, LegRow, ObservedLegState,
};
use crate::call_state::CallState;
use crate::ids::{CallId, LegId};
use crate::pbx::ring_group::GroupRing;
use crate::state::State;
use crate::time::TimeMs;

impl Stage {
    /// Phones of the dialled party ring, until `until` at the latest.
    pub(crate) fn ringing(until: TimeMs) -> Self {
        Self::Ringing(Ringing {
            until,
            ..Ringing::default()
        })
    }

    /// Members of a ring group ring, until `until` at the latest.
    pub(crate) fn ringing_group(until: TimeMs, group: GroupRing) -> Self {
        let group = Some(group);
        Self::Ringing(Ringing {
            until,
            group,
            ..Ringing::default()
        })
    }
}

impl Ringing {
    /// True for a ring group or Follow Me, whose phones' own forwarding and timeouts do not apply.
    pub(crate) fn is_list(&self) -> bool {
        self.group.is_some() || self.follow_me.is_some()
    }
}

impl CallRow {
    /// The state of a call that rings.
    pub(crate) fn ringing(&self) -> Option<&Ringing> {
        match &self.stage {
            Stage::Ringing(ringing) => Some(ringing),
            _ => None,
        }
    }

    pub(crate) fn ringing_mut(&mut self) -> Option<&mut Ringing> {
        match &mut self.stage {
            Stage::Ringing(ringing) => Some(ringing),
            _ => None,
        }
    }

    /// True while phones ring that may forward the call.
    pub(crate) fn may_forward(&self) -> bool {
        self.ringing().is_some_and(|ringing| !ringing.is_list())
    }

    /// True while an external leg waits to be redialled after a node failure.
    pub(crate) fn awaits_redial(&self) -> bool {
        self.ringing()
            .is_some_and(|ringing| !ringing.redial.is_empty())
    }
}

impl StageHandler for Ringing {
    fn state(&self, call: &CallRow) -> CallState {
        if call.is_transferring() {
            CallState::Transferring
        } else {
            CallState::Ringing
        }
    }

    fn audio(&self, call: &CallRow, leg: &LegRow, observed: &CallObserved) -> Audio {
        let consulting = call.consulting_leg();
        let early = observed.early.and_then(|early| call.leg(early));
        let early =
            early.filter(|early| early.seen == ObservedLegState::Fresh && early.id != leg.id);
        let progress = early.map_or(Audio::Ringing, |early| Audio::Bridge(early.id));
        let has_early_session = observed
            .legs
            .get(&leg.id)
            .is_some_and(|seen| seen.told_early);
        match call.caller() {
            // Attended transfer: the party that consults hears the ringing tone or early media.
            _ if consulting == Some(leg.id) => progress,
            // The exchange has rung the caller first. The caller now hears the ringing tone or early media.
            Some(caller) if caller.id == leg.id && call.was_originated() => progress,
            // Sent on from a queue, or passed on: the caller was answered before, and hears music
            // until the next answer.
            Some(caller) if caller.id == leg.id && leg.seen == ObservedLegState::Answered => {
                call.hold_audio()
            }
            // After our 183 the phone makes no ringback of its own, even if the early media has ended.
            Some(caller) if caller.id == leg.id && has_early_session => progress,
            Some(caller) if caller.id == leg.id => {
                observed.early.map_or(Audio::Silence, Audio::Bridge)
            }
            // The new leg with early media is bridged. A party that has passed the caller on gets silence.
            Some(caller)
                if observed.early == Some(leg.id) && leg.seen == ObservedLegState::Fresh =>
            {
                Audio::Bridge(consulting.unwrap_or(caller.id))
            }
            _ => Audio::Silence,
        }
    }

    fn survives_failover(&self, call: &CallRow) -> bool {
        // A customer who is called for a campaign would be rung a second time.
        !call.is_dialling_task()
    }

    fn on_answer(&self, state: &mut State, call: CallId, leg: &LegRow) {
        match leg.role {
            LegRole::Extension(_) | LegRole::Trunk(..) => {
                if state.connect_originator(call, leg.id).is_none() {
                    state.connect_answered_leg(call, leg.id);
                }
            }
            LegRole::Caller | LegRole::Agent(_) | LegRole::Supervisor(_) => {
                state.mark_ending(call, leg.id, Cause::ELSEWHERE);
            }
        }
    }

    fn caller_hangup_ending(&self, cause: Cause) -> Option<(Disposition, Cause)> {
        Some(unanswered_ending(cause))
    }

    fn on_leg_ended(&self, state: &mut State, call: CallId, leg: &LegRow) {
        state.transferor_left(call, leg.id);
        if matches!(leg.role, LegRole::Extension(_) | LegRole::Trunk(..)) {
            state.attempt_failed(call, leg);
        }
    }

    fn on_deadline(&self, state: &mut State, call: CallId) {
        state.follow_me_due(call);
        if state.forward_unanswered(call) || self.until > state.meta.now {
            return;
        }
        if !state.advance_ring_group(call) {
            state.end_or_recall(call, (Disposition::NoAnswer, Cause::NO_ANSWER));
        }
    }

    fn on_no_response(&self, state: &mut State, call: CallId, leg: LegId) {
        state.attempt_timed_out(call, leg);
    }
}

impl State {
    /// Dials a call that has waited for `cps_out`, or lets it wait for the next slot.
    pub(crate) fn dial_paced(&mut self, id: CallId) {
        let call = self.calls.get(&id);
        let Some(call) = call.filter(|call| call.paced_since.is_some() && call.can_wait_for_slot())
        else {
            return;
        };
        // A waiting call does not count for `calls_out`.
        let station = call
            .from
            .extension
            .clone()
            .map(|extension| (call.tenant.clone(), extension));
        if self.comes_too_late(call) {
            self.fail_call(id, (Disposition::Rejected, Cause::CLOSED));
        } else if station.is_some_and(|station| !self.is_below_outbound_limit(&station)) {
            self.fail_call(id, (Disposition::Rejected, Cause::CALLS_OUT));
        } else if self.dial_out(id, None).is_err() {
            self.fail_call(id, (Disposition::Failed, Cause::CONGESTION));
        }
    }

    /// A phone of the dialled party has refused, or could not be reached: the next attempt follows.
    pub(crate) fn attempt_failed(&mut self, id: CallId, leg: &LegRow) {
        // An external leg has failed over already.
        let is_trunk = leg.is_outside_party();
        if is_trunk && self.emergencies.contains(&id) {
            // `rules::emergency` dials the next trunk for the calls that are noted here.
            self.undialled.insert(id);
            return;
        }
        let may_fail_over = leg.cause.is_some_and(Self::is_failover_cause);
        let again = is_trunk && leg.want == DesiredLegState::Alert && may_fail_over;
        let again = again && self.dial_out(id, leg.forwarded.clone()).is_ok();
        if !again && !self.follow_forward(id) && !self.forward_rejected(id, leg) {
            self.callee_legs_failed(id);
        }
    }

    /// A destination has not responded in time: the next one is tried, and this attempt is cancelled. If there
    /// is no next one, the call goes on waiting for this one.
    pub(crate) fn attempt_timed_out(&mut self, id: CallId, leg: LegId) {
        let Some(call) = self.calls.get(&id) else {
            return;
        };
        let waiting = call.leg(leg).filter(|row| {
            matches!(row.transport_role(), LegRole::Trunk(..))
                && row.seen == crate::call::ObservedLegState::Fresh
                && row.want == DesiredLegState::Alert
        });
        let Some(waiting) = waiting.cloned() else {
            return;
        };
        if self.emergencies.contains(&id) {
            // The first answer gets the call, so an attempt that might still ring is not cancelled.
            return self.dial_emergency(id);
        }

        // This leg is marked as ending for a moment, so that limits do not count it against its replacement.
        self.mark_ending(id, leg, Cause::from_status(408));
        let has_next = self.dial_next_trunk(id, &waiting);
        if let Some(row) = self.calls.get_mut(&id).and_then(|call| call.leg_mut(leg)) {
            row.want = DesiredLegState::Alert;
        }
        if has_next {
            self.update_trunk_health(id, leg, Some(Cause::SILENCE));
            self.mark_ending(id, leg, Cause::from_status(408));
        }
    }
}
