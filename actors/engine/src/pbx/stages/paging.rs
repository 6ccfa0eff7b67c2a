//! Paging and intercom: calls that request auto-answer.
//!
//! Invariants: paging audio is one-way; neither feature interrupts a call or overrides DND.

use strowger_model::call::stage::{Paging, Stage};
use strowger_model::call::{Cause, DesiredLegState, Disposition, LegRole, LegRow};
use strowger_model::deadline::Deadline;
use strowger_model::ids::{CallId, Extension, TenantKey};
use strowger_model::limits;

use crate::Engine;
use crate::call::stages::{StageHandler, unanswered_ending};

impl StageHandler for Paging {
    fn on_answer(&self, engine: &mut Engine, call: CallId, leg: &LegRow) {
        if let Some(leg) = engine.state.calls.leg_mut(call, leg.id) {
            leg.desired = DesiredLegState::Answer;
        }
        engine.advance_page(call, self);
    }

    fn caller_hangup_ending(&self, _cause: Cause) -> Option<(Disposition, Cause)> {
        None
    }

    fn on_leg_ended(&self, engine: &mut Engine, call: CallId, _leg: &LegRow) {
        engine.advance_page(call, self);
    }

    fn on_deadline(&self, engine: &mut Engine, call: CallId) {
        engine.advance_page(call, self);
    }
}

impl Engine {
    /// Calls an extension with auto-answer. On failure, returns the call's ending.
    pub(crate) fn start_intercom(
        &mut self,
        id: CallId,
        caller: &TenantKey<Extension>,
        to: Extension,
    ) -> Option<(Disposition, Cause)> {
        match self.intercom_rejection(caller, &to) {
            Some(Cause::BUSY) => return Some((Disposition::Busy, Cause::BUSY)),
            Some(cause) => return Some((Disposition::Rejected, cause)),
            None => {}
        }
        let opts_out = self.site(&caller.0)?.extensions.get(&to)?.no_intercom;
        let targets = self.extension_targets(&(caller.0.clone(), to.clone()));
        let failure = self.ring(id, &LegRole::Extension(to), targets);
        for leg in self.state.calls.get_mut(&id)?.legs.iter_mut().skip(1) {
            leg.auto_answer = !opts_out;
        }
        failure
    }

    /// Calls a paging group. On failure, returns the call's ending.
    pub(crate) fn start_page(
        &mut self,
        id: CallId,
        pager: &TenantKey<Extension>,
        number: &str,
    ) -> Option<(Disposition, Cause)> {
        let members = match self.page_members(pager, number) {
            Ok(members) => members,
            Err(cause) => return Some((Disposition::Rejected, cause)),
        };
        let phones_max = (limits::LEGS_PER_CALL - 1) / members.len();
        for member in members {
            let key = (pager.0.clone(), member);
            for target in self.extension_targets(&key).into_iter().take(phones_max) {
                self.add_leg(id, LegRole::Extension(key.1.clone()), target);
            }
        }
        let since = self.state.meta.now;
        let call = self.state.calls.get_mut(&id)?;
        call.stage = Stage::Paging(Paging { since });
        for leg in call.legs.iter_mut().skip(1) {
            leg.auto_answer = true;
        }
        for after_ms in [limits::PAGE_GATHER_MS, limits::PAGE_RING_MS, limits::PAGE_MS] {
            self.state.set_deadline(since.plus(after_ms), Deadline::Call(id));
        }
        None
    }

    /// Advances a page. The paging caller is answered only once the paged phones have answered, so that the start of
    /// the announcement is not clipped. The page ends when either side has hung up.
    fn advance_page(&mut self, id: CallId, page: &Paging) {
        let now = self.state.meta.now;
        let elapsed_ms = now.since(page.since);
        let Some(call) = self.state.calls.get_mut(&id) else {
            return;
        };
        let Some((pager, phones)) = call.legs.split_first_mut() else {
            return;
        };
        let (mut any_ringing, mut any_answered) = (false, false);
        for phone in phones.iter_mut().filter(|phone| phone.is_live()) {
            if phone.desired == DesiredLegState::Alert && elapsed_ms >= limits::PAGE_RING_MS {
                phone.desired = DesiredLegState::End(Cause::ANSWERED_ELSEWHERE);
            }
            any_ringing |= phone.desired == DesiredLegState::Alert;
            any_answered |= phone.desired == DesiredLegState::Answer;
        }
        if !pager.is_live() || !(any_ringing || any_answered) || elapsed_ms >= limits::PAGE_MS {
            let ending = match (pager.answered_at, pager.cause) {
                (Some(_), _) => (Disposition::Answered, Cause::NORMAL),
                (None, Some(cause)) => unanswered_ending(cause),
                (None, None) => (Disposition::NoAnswer, Cause::NO_ANSWER),
            };
            call.answered_at = pager.answered_at;
            return self.clear_call(id, ending);
        }
        if pager.desired == DesiredLegState::Alert
            && any_answered
            && (!any_ringing || elapsed_ms >= limits::PAGE_GATHER_MS)
        {
            pager.desired = DesiredLegState::Answer;
            call.answered_at = Some(now);
        }
    }
}
