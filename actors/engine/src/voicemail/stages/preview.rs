//! Voicemail preview: an agent who takes a callback listens to the customer's messages before the customer is dialled.
//! Any DTMF digit skips a message. A customer who has since spoken to an agent is dialled only after a digit, and one
//! who cannot be called back is not dialled at all.
//!
//! Invariant: a message counts as heard only if all or nearly all of it was played.

use strowger_model::acd::agent::AgentActivity;
use strowger_model::acd::callback::CallbackRow;
use strowger_model::call::stage::{Stage, VoicemailPreview};
use strowger_model::call::{Cause, Disposition, LegRow};
use strowger_model::ids::{AgentId, CallId, RecordingId};
use strowger_model::ivr::announcement::{Announcement, DtmfDigit, Language};
use strowger_model::limits;
use strowger_model::voicemail::mailbox::VoicemailRow;

use crate::Engine;
use crate::call::stages::StageHandler;
use crate::call::stages::playback::ANSWERED;

impl StageHandler for VoicemailPreview {
    fn caller_hangup_ending(&self, _cause: Cause) -> Option<(Disposition, Cause)> {
        None
    }

    /// If the agent hangs up, the callback stays queued unless no message remains to be heard and no call to be made.
    fn on_leg_ended(&self, engine: &mut Engine, call: CallId, leg: &LegRow) {
        let row = engine.state.calls.get(&call);
        if row.is_some_and(|row| row.is_caller_leg(leg)) {
            engine.preview_interrupted(call, self);
            engine.clear_call(call, (Disposition::Abandoned, Cause::CANCELLED));
        }
    }

    fn on_deadline(&self, _engine: &mut Engine, _call: CallId) {}

    fn on_playback_finished(&self, engine: &mut Engine, call: CallId) {
        if !engine.play_next_message(call, self)
            && !engine.cancel_redundant_callback(call)
            && !engine.end_barred_callback(call)
        {
            engine.dial_after_preview(call, self);
        }
    }

    fn on_dtmf(&self, engine: &mut Engine, call: CallId, _digit: DtmfDigit) {
        if !engine.play_next_message(call, self) && !engine.end_barred_callback(call) {
            engine.dial_after_preview(call, self);
        }
    }
}

impl Engine {
    /// Starts playing the message to the agent who has answered.
    pub(crate) fn start_voicemail_preview(&mut self, id: CallId, agent: &AgentId, message: RecordingId) {
        let since = self.state.meta.now;
        let Some(call) = self.state.calls.get_mut(&id) else {
            return;
        };
        call.stage = Stage::VoicemailPreview(VoicemailPreview { agent: agent.clone(), message, since, missing: None });
        let key = (call.tenant.clone(), agent.clone());
        self.count_agent_time(&key);
        if let Some(agent) = self.state.agents.get_mut(&key) {
            agent.activity = AgentActivity::Talking(id);
            agent.missed = 0;
        }
    }

    /// Marks the current message as heard, and plays the customer's next one. Returns false if there is none.
    fn play_next_message(&mut self, id: CallId, preview: &VoicemailPreview) -> bool {
        if preview.missing.is_none() {
            self.mark_recording_heard(preview.message);
        }
        let row = self.callback_of_call(id);
        let next = row.and_then(|row| self.unplayed_voicemail(row));
        // The current message stays unheard if its audio is missing.
        let next = next.filter(|next| *next != preview.message);
        let since = self.state.meta.now;
        let Some((call, message)) = self.state.calls.get_mut(&id).zip(next) else {
            return false;
        };
        call.stage =
            Stage::VoicemailPreview(VoicemailPreview { agent: preview.agent.clone(), message, since, missing: None });
        true
    }

    /// Handles the agent hanging up during playback. If the customer would not be dialled automatically and most of the
    /// message was played, it is not offered to another agent.
    fn preview_interrupted(&mut self, id: CallId, preview: &VoicemailPreview) {
        let row = self.callback_of_call(id);
        let row = row.filter(|row| row.reached_agent || self.barred_callback_language(row).is_some());
        let Some(callback_id) = row.map(|row| row.id) else {
            return;
        };
        if !self.has_heard_most(preview) {
            return;
        }
        self.mark_recording_heard(preview.message);
        let row = self.state.callbacks.get(&callback_id);
        // The customer may have left another message.
        let is_last = row.is_some_and(|row| self.unplayed_voicemail(row).is_none());
        if is_last && !self.cancel_redundant_callback(id) {
            self.drop_callback(callback_id);
            self.event("callback.given_up", callback_id, []);
        }
    }

    /// Whether most of the message has been played, or it has since been deleted.
    fn has_heard_most(&self, preview: &VoicemailPreview) -> bool {
        let played_ms = self.state.meta.now.since(preview.since);
        let duration_ms = self.voicemail(preview.message).map(VoicemailRow::length_ms);
        let needed_ms = duration_ms.unwrap_or(0) * limits::MESSAGE_HEARD_PERCENT / 100;
        preview.missing.is_none() && played_ms >= needed_ms
    }

    /// Cancels the callback if the customer has spoken to an agent since leaving the message. Returns whether it did.
    fn cancel_redundant_callback(&mut self, id: CallId) -> bool {
        let row = self.callback_of_call(id);
        let Some(row) = row.filter(|row| row.reached_agent) else {
            return false;
        };
        self.cancel_callback(row.id, row.repeat_call);
        true
    }

    /// Ends a callback whose number is barred, withheld or unverified, with an announcement so that the agent can
    /// follow up another way. Returns false for any other callback.
    pub(crate) fn end_barred_callback(&mut self, id: CallId) -> bool {
        let row = self.callback_of_call(id);
        let found = row.and_then(|row| Some((row.id, self.barred_callback_language(row)?)));
        let Some((callback_id, language)) = found else {
            return false;
        };
        self.drop_callback(callback_id);
        self.event("callback.given_up", callback_id, []);
        self.announce_and_hang_up(id, (language, Announcement::CallbackSkipped), ANSWERED);
        true
    }

    /// The queue's prompt language if the customer cannot be called back; otherwise `None`.
    fn barred_callback_language(&self, row: &CallbackRow) -> Option<Language> {
        let spec = self.queue_spec(&(row.tenant.clone(), row.queue.clone()))?;
        let rule = spec.treatment.callback.as_ref()?;
        let may_call = self.is_caller_dialable(&row.tenant, &row.from, rule);
        (!may_call).then_some(spec.treatment.language)
    }

    fn dial_after_preview(&mut self, id: CallId, preview: &VoicemailPreview) {
        let agent_leg = self.state.calls.caller(id);
        if let Some(leg) = agent_leg.map(|leg| leg.id) {
            self.dial_for_agent(id, leg, &preview.agent);
        }
    }
}
