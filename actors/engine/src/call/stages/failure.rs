//! Failure treatment: the announcement played to an answered caller when routing fails. After the 200 OK, no SIP status
//! can make the carrier or phone play a tone, so a plain BYE would sound like a dropped call.
//!
//! Routing enters through `Engine::fail_call`. The CDR keeps the failure's disposition and cause.

use strowger_model::call::stage::Stage;
use strowger_model::call::{Cause, DesiredLegState, Disposition};
use strowger_model::ids::CallId;
use strowger_model::ivr::announcement::{Announcement, CallFailure};
use strowger_model::ivr::flow::ScriptRun;
use strowger_model::site::Script;

use super::playback::ANSWERED;
use crate::Engine;

impl Engine {
    /// Ends a call that cannot be connected, first announcing the reason to an answered caller.
    pub(crate) fn announce_failure(&mut self, id: CallId, ending: (Disposition, Cause)) {
        let announcement = Announcement::CallFailed(CallFailure::from_status(ending.1.status));
        if self.play_failure(id, announcement, ending).is_none() {
            self.clear_call(id, ending);
        }
    }

    /// Handles a menu or flow that hangs up on an answered caller. Returns the call's ending, or `None` if a pending
    /// notice is played first.
    pub(crate) fn end_ivr(&mut self, id: CallId, run: &ScriptRun) -> Option<(Disposition, Cause)> {
        let ending = run.failure.unwrap_or(ANSWERED);
        let call = self.state.calls.get_mut(&id)?;
        call.return_path.clear();
        let recalls = call.is_transferring() && run.failure.is_some();
        let playing = run.notice.filter(|_| !recalls).and_then(|notice| self.play_failure(id, notice, ending));
        playing.is_none().then_some(ending)
    }

    /// Releases all legs but the caller's, and plays `announcement`. `None` if the call gets no announcement.
    pub(super) fn play_failure(
        &mut self,
        id: CallId,
        announcement: Announcement,
        ending: (Disposition, Cause),
    ) -> Option<()> {
        let call = self.state.calls.get(&id).filter(|call| self.has_level(3) && call.needs_failure_treatment())?;
        let language = self.site(&call.tenant).map(|site| call.failure_language(site)).unwrap_or_default();
        let ending = call.recorded_ending(ending);
        self.abandon_transfer(id);
        self.report_unanswered_call(id, ending);
        self.dequeue_call(id, ending.0);
        let call = self.state.calls.get_mut(&id)?;
        call.ending = Some(ending);
        call.paced_since = None;
        if let Some(queue_entry) = &mut call.queue_entry {
            queue_entry.offers.clear();
            queue_entry.reserved_until = None;
        }
        for leg in call.legs.iter_mut().skip(1).filter(|leg| leg.is_live()) {
            leg.desired = DesiredLegState::End(Cause::NORMAL);
        }
        self.announce_and_hang_up(id, (language, announcement), ending);
        Some(())
    }

    /// Remembers the menu to return to if the chosen target fails. Each choice allows only one return, so a silent
    /// caller cannot loop.
    pub(crate) fn remember_menu(&mut self, id: CallId, run: &ScriptRun) {
        if self.has_level(3)
            && let Some(call) = self.state.calls.get_mut(&id)
        {
            call.return_path = run.menu_path();
        }
    }

    /// Abandons the failed target. Returns the menu to enter and its `back` history, if the caller can return.
    pub(crate) fn prepare_menu_return(&mut self, id: CallId) -> Option<(Script, Vec<Script>)> {
        let now = self.state.meta.now;
        let call = self.state.calls.get(&id)?;
        let (menu, history) = call.return_path.split_last()?;
        let site = self.site(&call.tenant)?;
        let exists = site.scripts().any(|script| script == *menu)
            || menu.mailbox().is_some_and(|name| site.mailboxes.all.contains_key(name));
        if !(exists && call.is_ringing() && call.needs_failure_treatment()) {
            return None;
        }
        let path = (menu.clone(), history.to_vec());
        self.cancel_ringing_legs(id);
        let call = self.state.calls.get_mut(&id)?;
        call.return_path.clear();
        call.returned_at = now;
        (call.forward, call.external_target, call.paced_since) = (None, None, None);
        Some(path)
    }

    /// Prepends the failure reason to the prompt of the menu that the caller has just re-entered.
    pub(crate) fn explain_menu_return(&mut self, id: CallId, history: Vec<Script>, ending: (Disposition, Cause)) {
        let site = self.state.calls.get(&id).and_then(|call| self.site(&call.tenant)).cloned();
        if let Some((call, site)) = self.state.calls.get_mut(&id).zip(site)
            && let Stage::Ivr(ivr) = &mut call.stage
        {
            ivr.run.back_stack = history;
            ivr.run.failure = Some(ending);
            ivr.run.notice = Some(Announcement::TargetFailed(CallFailure::from_status(ending.1.status)));
            ivr.text = ivr.run.composed_prompt(&site);
        }
    }
}
