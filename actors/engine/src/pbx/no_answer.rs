//! Unanswered calls to an extension or ring group, after a ring timeout or a rejection. The call is forwarded, sent to
//! voicemail, offered to the next group members, or ended.

use strowger_model::call::{CallRow, Cause, DesiredLegState, Disposition, ForwardReason, LegRole, LegRow};
use strowger_model::ids::{CallId, Extension, TenantKey};
use strowger_model::pbx::calls::is_ringing_leg;
use strowger_model::pbx::forwarding::ForwardWhen;
use strowger_state::pbx::forward::is_forwarded_by;

use crate::Engine;
use crate::acd::offer::is_device_failure;

/// Whether the cause is a 3xx redirect (RFC 3261 §21.3).
fn is_redirection(cause: Cause) -> bool {
    (300..400).contains(&cause.status)
}

/// Whether a phone of this leg's extension redirected the call to an unreachable number.
fn has_failed_redirect(call: &CallRow, leg: &LegRow) -> bool {
    let mut failed = call.failed_forwards.iter();
    failed.any(|forward| {
        let is_same_extension = matches!(&leg.role, LegRole::Extension(extension) if *extension == forward.by);
        forward.reason == ForwardReason::Phone && is_same_extension
    })
}

impl Engine {
    /// Forwards a call whose extension has reached its no-answer timeout. Returns true if it was forwarded.
    pub(crate) fn forward_unanswered(&mut self, id: CallId) -> bool {
        let now = self.state.meta.now;
        let Some(call) = self.state.calls.get(&id).filter(|call| call.may_forward()) else {
            return false;
        };
        let is_due = |leg: &LegRow| {
            let LegRole::Extension(extension) = &leg.role else {
                return None;
            };
            let key = (call.tenant.clone(), extension.clone());
            let after_ms = self.no_answer_timeout_ms(id, &key)?;
            let is_due = leg.started_at.plus(after_ms) <= now && !is_forwarded_by(call, extension);
            is_due.then(|| (key, leg.forwarded.clone()))
        };
        let due: Vec<_> = call.legs.iter().filter(|leg| is_ringing_leg(leg)).filter_map(is_due).collect();
        for (key, via) in due {
            if self.try_forward(id, &key, ForwardWhen::NoAnswer, via.as_ref()) {
                self.cancel_phones(id, &LegRole::Extension(key.1), Cause::NO_ANSWER);
                return true;
            }
        }
        false
    }

    fn cancel_phones(&mut self, id: CallId, role: &LegRole, cause: Cause) {
        self.end_legs(id, cause, |leg| is_ringing_leg(leg) && leg.role == *role);
    }

    /// Declines, from the desktop, a call that is ringing at this leg's extension. It proceeds as if the phones had
    /// responded busy.
    pub(crate) fn decline_at_extension(&mut self, id: CallId, leg: &LegRow) {
        let LegRole::Extension(extension) = &leg.role else {
            return;
        };
        self.cancel_phones(id, &leg.role, Cause::BUSY);
        // Outside the ringing stage, ending the legs is enough.
        let Some(call) = self.state.calls.get(&id).filter(|call| call.is_ringing()) else {
            return;
        };
        let key = (call.tenant.clone(), extension.clone());
        let can_forward = call.may_forward() && !is_forwarded_by(call, extension);
        let via = leg.forwarded.as_ref();
        if !(can_forward && self.try_forward(id, &key, ForwardWhen::Busy, via)) {
            self.callee_legs_failed(id);
        }
    }

    /// Handles a phone's rejection. If it was the extension's last ringing phone, applies the matching forward. Returns
    /// true if the call was forwarded.
    pub(crate) fn forward_rejected(&mut self, id: CallId, leg: &LegRow) -> bool {
        let LegRole::Extension(extension) = &leg.role else {
            return false;
        };
        // A cancelled leg is not a rejection.
        if leg.desired != DesiredLegState::Alert {
            return false;
        }
        let Some(call) = self.state.calls.get(&id).filter(|call| call.may_forward()) else {
            return false;
        };
        // The phones of an extension are rung in one commit.
        // The start time therefore excludes the legs of an earlier attempt at the same extension.
        let is_sibling = |other: &&LegRow| other.role == leg.role && other.started_at == leg.started_at;
        let siblings = || call.legs.iter().filter(is_sibling);
        if siblings().any(is_ringing_leg) || is_forwarded_by(call, extension) {
            return false;
        }
        // Ignore the causes of cancelled legs.
        let rejected = siblings().filter(|leg| leg.desired == DesiredLegState::Alert);
        let causes: Vec<Cause> = rejected.filter_map(|leg| leg.cause).collect();
        if causes.is_empty() {
            return false;
        }
        let key = (call.tenant.clone(), extension.clone());
        let when = self.forward_condition(&key, &causes);
        self.try_forward(id, &key, when, leg.forwarded.as_ref())
    }

    /// The forwarding condition that matches these rejection causes.
    fn forward_condition(&self, key: &TenantKey<Extension>, causes: &[Cause]) -> ForwardWhen {
        let row = self.state.forwarding.get(key);
        let has_no_answer_target = row.is_some_and(|row| row.target_for(ForwardWhen::NoAnswer).is_some());
        // A failed redirect counts as no answer, not busy, unless another phone declined.
        let is_declined = |cause: &Cause| !is_device_failure(*cause) && !is_redirection(*cause);
        if causes.iter().copied().all(is_device_failure) {
            ForwardWhen::Unreachable
        } else if has_no_answer_target && !causes.iter().any(is_declined) {
            ForwardWhen::NoAnswer
        } else {
            ForwardWhen::Busy
        }
    }

    /// Follows the next redirect target, unless one is already ringing. Returns true if the call was forwarded.
    pub(crate) fn follow_forward(&mut self, id: CallId) -> bool {
        while let Some(forwarded) = self.next_forward(id) {
            if self.forward_to(id, &forwarded) {
                return true;
            }
        }
        false
    }

    /// Advances an unanswered ring group to its next member or its fallback. Returns false unless a group or Follow Me
    /// is ringing.
    pub(crate) fn advance_ring_group(&mut self, id: CallId) -> bool {
        let group = self.state.calls.get(&id).and_then(CallRow::ring_group);
        let Some(group) = group.cloned() else {
            return self.advance_follow_me(id).is_some();
        };
        self.cancel_ringing_legs(id);
        if let Some(ending) = self.ring_members(id, group) {
            self.end_or_recall(id, ending);
        }
        true
    }

    /// Follow Me has timed out, or no phone is left ringing: skips any remaining delay, or else forwards or ends the
    /// call.
    fn advance_follow_me(&mut self, id: CallId) -> Option<()> {
        let ringing = self.state.calls.get(&id)?.ringing()?;
        let (ring, is_timeout) = (ringing.follow_me.clone()?, ringing.until <= self.state.meta.now);
        if !is_timeout && self.ring_delayed_follow_me(id).is_some() {
            return Some(());
        }
        let call = self.state.calls.get(&id)?;
        let key = (call.tenant.clone(), ring.extension.clone());
        let when = if is_timeout { ForwardWhen::NoAnswer } else { ring.failure(call) };
        self.cancel_ringing_legs(id);
        self.restart_ring_timeout(id);
        if !self.try_forward(id, &key, when, ring.via.as_ref()) {
            let ending = if when == ForwardWhen::Busy {
                (Disposition::Busy, Cause::BUSY)
            } else {
                (Disposition::NoAnswer, Cause::NO_ANSWER)
            };
            self.end_or_recall(id, ending);
        }
        Some(())
    }

    /// Handles the failure of all callee legs. A transferred party is recalled; any other caller gets the best response
    /// (RFC 3261 §16.7 step 6).
    ///
    /// Contrary to step 5, a 6xx does not cancel the other branches, because common phones send 603 when the user
    /// declines the call on that phone only.
    pub(crate) fn callee_legs_failed(&mut self, id: CallId) {
        let Some(call) = self.state.calls.get(&id) else {
            return;
        };
        // Only the dialled party's legs count, not agent legs or a party that was already connected.
        let since = call.ringing_since();
        let is_callee = |leg: &&LegRow| {
            let is_party = matches!(leg.role, LegRole::Extension(_) | LegRole::Trunk(..));
            is_party && leg.desired != DesiredLegState::Answer && leg.started_at >= since
        };
        let callees = || call.legs.iter().filter(is_callee);
        // A leg that is being ended can no longer answer.
        let is_ringing = |leg: &LegRow| leg.is_live() && !matches!(leg.desired, DesiredLegState::End(_));
        if callees().any(is_ringing) || call.awaits_redial() || self.advance_ring_group(id) {
            return;
        }
        let Some(call) = self.state.calls.get(&id) else {
            return;
        };
        let callees = || call.legs.iter().filter(is_callee);
        // For a cancelled leg, use our own cause instead of the phone's response.
        let causes = callees().filter_map(|leg| match leg.desired {
            DesiredLegState::End(Cause::ANSWERED_ELSEWHERE) => None,
            DesiredLegState::End(cause) => Some(cause),
            DesiredLegState::Alert | DesiredLegState::Answer => leg.cause,
        });
        let rank = |cause: &Cause| match cause.status {
            600..=699 => 0,
            486 => 1,
            480 => 2,
            400..=407 | 409..=499 => 3,
            408 => 4,
            _ => 5,
        };
        let best = causes.min_by_key(rank).unwrap_or(Cause::NO_ANSWER);
        let is_trunk = |leg: &LegRow| matches!(leg.role, LegRole::Trunk(..));
        let via_trunk = callees().any(is_trunk);
        let redirect_failed = callees().any(|leg| has_failed_redirect(call, leg));
        let ending = match best.status {
            // A failure between the PBX and a trunk is unrelated to the dialled number, so respond with 503 to let the
            // caller retry. Any other status is relayed unchanged.
            401 | 407 | 408 | 481 | 500..=599 if via_trunk => {
                (Disposition::Failed, Cause { status: 503, q850: best.q850 })
            }
            404 | 405 if via_trunk => (Disposition::Rejected, best),
            // One phone's redirect failed, and another phone may be switched off (408).
            300..=399 | 408 if redirect_failed => (Disposition::Failed, Cause::NOT_FORWARDED),
            486 | 600 => (Disposition::Busy, Cause::BUSY),
            // Declined; the caller gets busy.
            603 => (Disposition::Rejected, Cause::BUSY),
            408 => (Disposition::NoAnswer, Cause::NO_ANSWER),
            480 => (Disposition::NoAnswer, best),
            // With 401, 404 or 405 the phone is rejecting the PBX, not the caller, who dialled a valid extension.
            401 | 404 | 405 | 407 | 481 => (Disposition::Failed, Cause::NOT_REGISTERED),
            400..=499 => (Disposition::Rejected, best),
            // Relaying a 6xx would make the upstream switch abandon its other branches too.
            600..=699 => (Disposition::Rejected, Cause { status: 480, q850: best.q850 }),
            // We ran out of ports or legs, so a retry may succeed.
            503 if best == Cause::CONGESTION => (Disposition::Failed, best),
            // A far-end failure, a failed redirect, or an answer followed by an immediate hangup: none of these
            // statuses is meaningful to the caller.
            _ => (Disposition::Failed, Cause { status: 480, q850: best.q850 }),
        };
        self.end_or_recall(id, ending);
    }
}
