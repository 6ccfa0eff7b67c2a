//! Failure treatment: what an answered caller hears when routing fails. After the 200 OK, no SIP status can make the
//! carrier or phone play a tone, so a plain BYE would sound like a dropped call.
//!
//! Routing enters through `State::fail_call`. The CDR keeps the failure's disposition and cause.

use super::playback::ANSWERED;
use crate::call::stage::Stage;
use crate::call::{CallRow, Cause, DesiredLegState, Disposition, ObservedLegState};
use crate::ids::CallId;
use crate::ivr::flow::ScriptRun;
use crate::ivr::speech::{Announcement, CallFailure, Language};
use crate::site::{Script, Site};
use crate::state::State;

impl CallRow {
    pub(super) fn needs_failure_treatment(&self) -> bool {
        let is_answered = self.caller().is_some_and(|leg| {
            self.is_served_leg(leg)
                && leg.seen == ObservedLegState::Answered
                && leg.want == DesiredLegState::Answer
        });
        // A campaign agent sees the result on screen, and an announcement would delay the next call.
        let is_campaign_agent =
            self.task.is_some() && self.from.extension.is_some() && self.transfers.is_empty();
        is_answered && !is_campaign_agent && self.emergency.is_none()
    }

    /// The language of the caller's queue, or else of the last menu, flow or mailbox.
    fn failure_language(&self, site: &Site) -> Language {
        let menu = self.menus.last();
        let exit = self
            .exits
            .last()
            .filter(|exit| menu.is_none_or(|menu| menu.from < exit.at));
        let queue = self
            .visit
            .as_ref()
            .map(|visit| &visit.queue)
            .or(exit.map(|exit| &exit.queue));
        match queue.and_then(|queue| site.queues.get(queue)) {
            Some(queue) => queue.treatment.language,
            None => site.ivr_language(menu.map(|menu| &menu.script)),
        }
    }
}

impl State {
    /// Ends a call that cannot be connected. An answered caller hears why first.
    pub(crate) fn announce_failure(&mut self, id: CallId, ending: (Disposition, Cause)) {
        let what = Announcement::CallFailed(CallFailure::from_status(ending.1.status));
        if self.play_failure(id, what, ending).is_none() {
            self.clear_call(id, ending);
        }
    }

    /// A menu or flow hangs up on an answered caller. Returns the ending, unless a pending notice plays first.
    pub(crate) fn end_ivr(&mut self, id: CallId, run: &ScriptRun) -> Option<(Disposition, Cause)> {
        let ending = run.failure.unwrap_or(ANSWERED);
        let call = self.calls.get_mut(&id)?;
        call.return_path.clear();
        let recalls = call.is_transferring() && run.failure.is_some();
        let playing = run
            .notice
            .filter(|_| !recalls)
            .and_then(|notice| self.play_failure(id, notice, ending));
        playing.is_none().then_some(ending)
    }

    /// Releases everything but the caller, who hears `what`. `None` if the call gets no announcement.
    pub(super) fn play_failure(
        &mut self,
        id: CallId,
        what: Announcement,
        ending: (Disposition, Cause),
    ) -> Option<()> {
        let call = self
            .calls
            .get(&id)
            .filter(|call| self.has_level(3) && call.needs_failure_treatment())?;
        let language = self
            .site(&call.tenant)
            .map(|site| call.failure_language(site))
            .unwrap_or_default();
        let ending = call.recorded_ending(ending);
        self.abandon_transfer(id);
        self.report_unanswered_call(id, ending);
        self.dequeue_call(id, ending.0);
        let call = self.calls.get_mut(&id)?;
        call.ending = Some(ending);
        call.paced_since = None;
        if let Some(visit) = &mut call.visit {
            visit.offers.clear();
            visit.meant_until = None;
        }
        for leg in call.legs.iter_mut().skip(1).filter(|leg| leg.is_live()) {
            leg.want = DesiredLegState::End(Cause::NORMAL);
        }
        self.announce_and_hang_up(id, (language, what), ending);
        Some(())
    }

    /// Each choice allows one return to the menu, so a silent caller cannot loop.
    pub(crate) fn remember_menu(&mut self, id: CallId, run: &ScriptRun) {
        if self.has_level(3)
            && let Some(call) = self.calls.get_mut(&id)
        {
            call.return_path = run.menu_path();
        }
    }

    /// Abandons the failed target. Returns the menu to enter and its `back` history, if the caller can return.
    pub(crate) fn prepare_menu_return(&mut self, id: CallId) -> Option<(Script, Vec<Script>)> {
        let now = self.meta.now;
        let call = self.calls.get(&id)?;
        let (menu, before) = call.return_path.split_last()?;
        let site = self.site(&call.tenant)?;
        let exists = site.scripts().any(|script| script == *menu)
            || menu
                .mailbox()
                .is_some_and(|name| site.mailboxes.all.contains_key(name));
        if !(exists && call.is_ringing() && call.needs_failure_treatment()) {
            return None;
        }
        let path = (menu.clone(), before.to_vec());
        self.cancel_ringing_legs(id);
        let call = self.calls.get_mut(&id)?;
        call.return_path.clear();
        call.returned_at = now;
        (call.forward, call.outside, call.paced_since) = (None, None, None);
        Some(path)
    }

    /// Puts the reason before the prompt of the menu that the caller has just re-entered.
    pub(crate) fn explain_menu_return(
        &mut self,
        id: CallId,
        before: Vec<Script>,
        ending: (Disposition, Cause),
    ) {
        let site = self
            .calls
            .get(&id)
            .and_then(|call| self.site(&call.tenant))
            .cloned();
        if let Some((call, site)) = self.calls.get_mut(&id).zip(site)
            && let Stage::Ivr(ivr) = &mut call.stage
        {
            ivr.run.before = before;
            ivr.run.failure = Some(ending);
            ivr.run.notice = Some(Announcement::TargetFailed(CallFailure::from_status(
                ending.1.status,
            )));
            ivr.text = ivr.run.composed_prompt(&site);
        }
    }
}
