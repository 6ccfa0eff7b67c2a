//! An extension or ring group was rung in vain: nobody answers in time, or the phones refuse. The call goes where the
//! extension forwards it, into its mailbox, to the next members of the group, or it ends.

use strowger_model::call::{CallRow, Cause, DesiredLegState, Disposition, ForwardReason, LegRole, LegRow};
use strowger_model::ids::{CallId, Extension, TenantKey};
use strowger_model::pbx::calls::is_ringing_leg;
use strowger_model::pbx::forwarding::ForwardWhen;
use strowger_state::pbx::forward::is_forwarded_by;

use crate::Engine;
use crate::acd::offer::is_device_failure;

/// True for a phone that named another number instead of ringing (RFC 3261 §21.3).
fn is_redirection(cause: Cause) -> bool {
    (300..400).contains(&cause.status)
}

/// True if a phone of the party at this leg has sent the call to a number that leads nowhere.
fn was_misled(call: &CallRow, leg: &LegRow) -> bool {
    let mut wrong = call.not_forwarded.iter();
    wrong.any(|one| {
        let is_own = matches!(&leg.role, LegRole::Extension(own) if *own == one.by);
        one.why == ForwardReason::Phone && is_own
    })
}

impl Engine {
    /// Sends a call on for which the phones of an extension have rung as long as the extension
    /// wants. True if it has gone on.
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
                self.stop_phones(id, &LegRole::Extension(key.1), Cause::NO_ANSWER);
                return true;
            }
        }
        false
    }

    fn stop_phones(&mut self, id: CallId, role: &LegRole, cause: Cause) {
        self.end_legs(id, cause, |leg| is_ringing_leg(leg) && leg.role == *role);
    }

    /// Somebody declines at a screen while the phones of an extension ring, of which this leg is one. The
    /// call goes on as if the phones had said that they are busy.
    pub(crate) fn decline_at_extension(&mut self, id: CallId, leg: &LegRow) {
        let LegRole::Extension(extension) = &leg.role else {
            return;
        };
        self.stop_phones(id, &leg.role, Cause::BUSY);
        // Where nobody else is called, the end of the legs says enough.
        let Some(call) = self.state.calls.get(&id).filter(|call| call.is_ringing()) else {
            return;
        };
        let key = (call.tenant.clone(), extension.clone());
        let forwards = call.may_forward() && !is_forwarded_by(call, extension);
        let via = leg.forwarded.as_ref();
        if !(forwards && self.try_forward(id, &key, ForwardWhen::Busy, via)) {
            self.callee_legs_failed(id);
        }
    }

    /// A phone has not taken a call. If it was the last one of its extension that rang, the call
    /// goes where the extension forwards such calls. True if it has gone on.
    pub(crate) fn forward_rejected(&mut self, id: CallId, leg: &LegRow) -> bool {
        let LegRole::Extension(extension) = &leg.role else {
            return false;
        };
        // A phone that we told to stop has refused nothing.
        if leg.want != DesiredLegState::Alert {
            return false;
        }
        let Some(call) = self.state.calls.get(&id).filter(|call| call.may_forward()) else {
            return false;
        };
        // The phones of an extension are rung in one commit.
        let is_own = |one: &&LegRow| one.role == leg.role && one.started_at == leg.started_at;
        let own = || call.legs.iter().filter(is_own);
        if own().any(is_ringing_leg) || is_forwarded_by(call, extension) {
            return false;
        }
        // Phones that we told to stop say nothing.
        let refused = own().filter(|one| one.want == DesiredLegState::Alert);
        let causes: Vec<Cause> = refused.filter_map(|one| one.cause).collect();
        if causes.is_empty() {
            return false;
        }
        let key = (call.tenant.clone(), extension.clone());
        let when = self.refused_like(&key, &causes);
        self.try_forward(id, &key, when, leg.forwarded.as_ref())
    }

    /// The forward for calls that the phones of an extension have refused like this.
    fn refused_like(&self, key: &TenantKey<Extension>, causes: &[Cause]) -> ForwardWhen {
        let row = self.state.forwarding.get(key);
        let has_other = row.is_some_and(|row| row.target_for(ForwardWhen::NoAnswer).is_some());
        // A phone that sent the call to a wrong number is not busy: nobody answers there. Somebody may have declined at
        // another one.
        let is_declined = |cause: &Cause| !is_device_failure(*cause) && !is_redirection(*cause);
        if causes.iter().copied().all(is_device_failure) {
            ForwardWhen::Unreachable
        } else if has_other && !causes.iter().any(is_declined) {
            ForwardWhen::NoAnswer
        } else {
            ForwardWhen::Busy
        }
    }

    /// Takes the call to the next place its dialled party's phones named, unless one of these
    /// rings already. True when the call has gone on.
    pub(crate) fn follow_forward(&mut self, id: CallId) -> bool {
        while let Some(forwarded) = self.next_forward(id) {
            if self.forward_to(id, &forwarded) {
                return true;
            }
        }
        false
    }

    /// Nobody has answered a group: its next member rings, or the call goes on. False unless a
    /// group or Follow Me rings for the call.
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

    /// Follow Me has timed out, or no phone is left ringing: a remaining delay is skipped, or the call goes on.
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

    /// No phone of the dialled party is left ringing. A party that was passed on comes back; any other caller
    /// is told the best of their answers (RFC 3261 §16.7 step 6).
    ///
    /// Unlike in step 5, a phone that answers 6xx does not speak for the others: common phones send
    /// 603 when somebody presses "decline", and mean that phone.
    pub(crate) fn callee_legs_failed(&mut self, id: CallId) {
        let Some(call) = self.state.calls.get(&id) else {
            return;
        };
        // Only phones of the dialled party count: not those of agents, nor a party that has already
        // talked.
        let since = call.ringing_since();
        let is_far = |leg: &&LegRow| {
            let is_party = matches!(leg.role, LegRole::Extension(_) | LegRole::Trunk(..));
            is_party && leg.want != DesiredLegState::Answer && leg.started_at >= since
        };
        let far = || call.legs.iter().filter(is_far);
        // A leg that is to end will not take the call any more.
        let rung = |leg: &LegRow| leg.is_live() && !matches!(leg.want, DesiredLegState::End(_));
        if far().any(rung) || call.awaits_redial() || self.advance_ring_group(id) {
            return;
        }
        let Some(call) = self.state.calls.get(&id) else {
            return;
        };
        let far = || call.legs.iter().filter(is_far);
        // A phone that was told to stop does not say why the call fails: we know that.
        let causes = far().filter_map(|leg| match leg.want {
            DesiredLegState::End(Cause::ELSEWHERE) => None,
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
        let beyond = |leg: &LegRow| matches!(leg.role, LegRole::Trunk(..));
        let beyond = far().any(beyond);
        let went_astray = far().any(|leg| was_misled(call, leg));
        let ending = match best.status {
            // A fault between the exchange and a trunk says nothing about the number, so the caller
            // may try again. Any other status is passed on as it came.
            401 | 407 | 408 | 481 | 500..=599 if beyond => {
                (Disposition::Failed, Cause { status: 503, q850: best.q850 })
            }
            404 | 405 if beyond => (Disposition::Rejected, best),
            // Beside a phone that sent the call to a wrong number, another one may be switched off.
            300..=399 | 408 if went_astray => (Disposition::Failed, Cause::NOT_FORWARDED),
            486 | 600 => (Disposition::Busy, Cause::BUSY),
            // Somebody declined; the caller hears busy.
            603 => (Disposition::Rejected, Cause::BUSY),
            408 => (Disposition::NoAnswer, Cause::NO_ANSWER),
            480 => (Disposition::NoAnswer, best),
            // With 401, 404 or 405 a phone refuses the exchange, not the caller, who asked for an
            // extension that exists.
            401 | 404 | 405 | 407 | 481 => (Disposition::Failed, Cause::NOT_REGISTERED),
            400..=499 => (Disposition::Rejected, best),
            // If the caller's exchange got the 6xx, it would give up its other attempts too.
            600..=699 => (Disposition::Rejected, Cause { status: 480, q850: best.q850 }),
            // The exchange itself had no port or leg left: trying again soon may help.
            503 if best == Cause::CONGESTION => (Disposition::Failed, best),
            // A failure at the far end, a redirection that leads nowhere, or a phone that answered and hung
            // up at once: none of these statuses tells the caller anything.
            _ => (Disposition::Failed, Cause { status: 480, q850: best.q850 }),
        };
        self.end_or_recall(id, ending);
    }
}
