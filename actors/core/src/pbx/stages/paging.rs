//! Paging and intercom: calls that request auto-answer.
//!
//! Invariants: nobody hears a paged phone; neither interrupts a call or overrides DND.

use std::collections::BTreeSet;

use crate::call::reconcile::{Audio, CallObserved};
use crate::call::stage::{Paging, Stage};
use crate::call::stages::{StageHandler, unanswered_ending};
use crate::call::{
    CallRow, Cause, ConfirmationTone, DesiredLegState, Disposition, LegRole, LegRow,
};
use crate::call_state::CallState;
use crate::ids::{CallId, Extension};
use crate::limits;
use crate::state::{Deadline, State, TenantKey};

impl StageHandler for Paging {
    fn state(&self, call: &CallRow) -> CallState {
        if call.answered_at.is_some() {
            CallState::Announcing
        } else {
            CallState::Ringing
        }
    }

    fn audio(&self, call: &CallRow, leg: &LegRow, observed: &CallObserved) -> Audio {
        let Some(pager) = call.caller().filter(|pager| pager.answered_at.is_some()) else {
            return Audio::Silence;
        };
        if observed
            .legs
            .get(&leg.id)
            .is_none_or(|seen| seen.noticed == 0)
        {
            return Audio::Notice(ConfirmationTone::Done, 1);
        }
        // The pager's mix is empty, which keeps RTP flowing to that phone.
        let source = (leg.id != pager.id && !pager.held).then_some(pager.id);
        Audio::Mix(BTreeSet::from_iter(source))
    }

    fn redials_lost_legs(&self) -> bool {
        false
    }

    fn survives_failover(&self, _call: &CallRow) -> bool {
        true
    }

    fn on_answer(&self, state: &mut State, call: CallId, leg: &LegRow) {
        if let Some(leg) = state
            .calls
            .get_mut(&call)
            .and_then(|row| row.leg_mut(leg.id))
        {
            leg.want = DesiredLegState::Answer;
        }
        state.advance_page(call, self);
    }

    fn caller_hangup_ending(&self, _cause: Cause) -> Option<(Disposition, Cause)> {
        None
    }

    fn on_leg_ended(&self, state: &mut State, call: CallId, _leg: &LegRow) {
        state.advance_page(call, self);
    }

    fn on_deadline(&self, state: &mut State, call: CallId) {
        state.advance_page(call, self);
    }
}

impl State {
    /// The members that a page from `by` would reach now.
    ///
    /// # Errors
    /// The caller may not page, or no member is available.
    pub fn page_members(
        &self,
        by: &TenantKey<Extension>,
        number: &str,
    ) -> Result<Vec<Extension>, Cause> {
        let spec = self
            .site(&by.0)
            .and_then(|site| site.pages.get(number))
            .ok_or(Cause::UNKNOWN_NUMBER)?;
        let is_open = spec.callers.is_empty() && !self.has_static_contact(by);
        if !is_open && !spec.callers.contains(&by.1) {
            return Err(Cause::FORBIDDEN);
        }
        let members = spec
            .members
            .iter()
            .filter(|member| self.auto_answer_refusal(by, member).is_none());
        let members: Vec<Extension> = members.cloned().collect();
        if members.is_empty() {
            Err(Cause::NO_ANSWER)
        } else {
            Ok(members)
        }
    }

    /// Why an intercom call would be rejected now. Anyone can reach the keypad of a door phone.
    pub fn intercom_rejection(&self, by: &TenantKey<Extension>, to: &Extension) -> Option<Cause> {
        if self.has_static_contact(by) {
            Some(Cause::FORBIDDEN)
        } else {
            self.auto_answer_refusal(by, to)
        }
    }

    fn auto_answer_refusal(&self, by: &TenantKey<Extension>, to: &Extension) -> Option<Cause> {
        let key = (by.0.clone(), to.clone());
        if !self.site(&by.0)?.extensions.contains_key(to) {
            Some(Cause::UNKNOWN_NUMBER)
        } else if key == *by || self.is_busy_or_dnd(&key, None) || self.has_other_call(&key, None) {
            Some(Cause::BUSY)
        } else {
            (!self.is_reachable(&key)).then_some(Cause::NOT_REGISTERED)
        }
    }

    /// Calls an extension with auto-answer. Returns how the call ends if that is not possible.
    pub(crate) fn start_intercom(
        &mut self,
        id: CallId,
        by: &TenantKey<Extension>,
        to: Extension,
    ) -> Option<(Disposition, Cause)> {
        match self.intercom_rejection(by, &to) {
            Some(Cause::BUSY) => return Some((Disposition::Busy, Cause::BUSY)),
            Some(cause) => return Some((Disposition::Rejected, cause)),
            None => {}
        }
        let opts_out = self.site(&by.0)?.extensions.get(&to)?.no_intercom;
        let targets = self.extension_targets(&(by.0.clone(), to.clone()));
        let refused = self.ring(id, &LegRole::Extension(to), targets);
        for leg in self.calls.get_mut(&id)?.legs.iter_mut().skip(1) {
            leg.answers = !opts_out;
        }
        refused
    }

    /// Calls a paging group. Returns how the call ends if that is not possible.
    pub(crate) fn start_page(
        &mut self,
        id: CallId,
        by: &TenantKey<Extension>,
        number: &str,
    ) -> Option<(Disposition, Cause)> {
        let members = match self.page_members(by, number) {
            Ok(members) => members,
            Err(cause) => return Some((Disposition::Rejected, cause)),
        };
        let phones_max = (limits::LEGS_PER_CALL - 1) / members.len();
        for member in members {
            let key = (by.0.clone(), member);
            for target in self.extension_targets(&key).into_iter().take(phones_max) {
                self.add_leg(id, LegRole::Extension(key.1.clone()), target);
            }
        }
        let since = self.meta.now;
        let call = self.calls.get_mut(&id)?;
        call.stage = Stage::Paging(Paging { since });
        for leg in call.legs.iter_mut().skip(1) {
            leg.answers = true;
        }
        for after_ms in [
            limits::PAGE_GATHER_MS,
            limits::PAGE_RING_MS,
            limits::PAGE_MS,
        ] {
            self.set_deadline(since.plus(after_ms), Deadline::Call(id));
        }
        None
    }

    /// Answers the pager once the phones are up, so that no words are lost, and ends the page when either side has left.
    fn advance_page(&mut self, id: CallId, page: &Paging) {
        let now = self.meta.now;
        let elapsed_ms = now.since(page.since);
        let Some(call) = self.calls.get_mut(&id) else {
            return;
        };
        let Some((pager, phones)) = call.legs.split_first_mut() else {
            return;
        };
        let (mut any_rings, mut any_listens) = (false, false);
        for phone in phones.iter_mut().filter(|phone| phone.is_live()) {
            if phone.want == DesiredLegState::Alert && elapsed_ms >= limits::PAGE_RING_MS {
                phone.want = DesiredLegState::End(Cause::ELSEWHERE);
            }
            any_rings |= phone.want == DesiredLegState::Alert;
            any_listens |= phone.want == DesiredLegState::Answer;
        }
        if !pager.is_live() || !(any_rings || any_listens) || elapsed_ms >= limits::PAGE_MS {
            let ending = match (pager.answered_at, pager.cause) {
                (Some(_), _) => (Disposition::Answered, Cause::NORMAL),
                (None, Some(cause)) => unanswered_ending(cause),
                (None, None) => (Disposition::NoAnswer, Cause::NO_ANSWER),
            };
            call.answered_at = pager.answered_at;
            return self.clear_call(id, ending);
        }
        if pager.want == DesiredLegState::Alert
            && any_listens
            && (!any_rings || elapsed_ms >= limits::PAGE_GATHER_MS)
        {
            pager.want = DesiredLegState::Answer;
            call.answered_at = Some(now);
        }
    }
}
