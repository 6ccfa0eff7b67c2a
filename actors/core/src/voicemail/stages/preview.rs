//! An agent has taken the callback of a customer who has left messages, and hears them before the customer is
//! dialled. Any key ends a message. A customer who has talked with an agent since is dialled only after a key, and
//! somebody whom the exchange may not call is not dialled at all.
//!
//! Invariant: a message counts as heard only if it was played, or nearly all of it.

use crate::acd::agent::Activity;
use crate::acd::callback::CallbackRow;
use crate::call::reconcile::{Audio, CallObserved};
use crate::call::stage::{Stage, VoicemailPreview};
use crate::call::stages::Step;
use crate::call::stages::playback::ANSWERED;
use crate::call::{CallRow, Cause, Disposition, LegRow};
use crate::call_state::CallState;
use crate::ids::{AgentId, CallId, RecordingId};
use crate::ivr::speech::{Announcement, Key, Language};
use crate::limits;
use crate::state::State;
use crate::voicemail::mailbox::MessageRow;

impl Step for VoicemailPreview {
    fn state(&self, _call: &CallRow) -> CallState {
        CallState::Announcing
    }

    fn audio(&self, call: &CallRow, leg: &LegRow, _observed: &CallObserved) -> Audio {
        match self.missing {
            _ if !call.is_callers(leg) => Audio::Silence,
            Some(language) => Audio::Say(language, Announcement::SoundMissing),
            None => Audio::Replay(self.message, 0, 0),
        }
    }

    /// The callback is offered anew instead.
    fn survives_takeover(&self, _call: &CallRow) -> bool {
        false
    }

    fn missing_party(&self, _call: &CallRow) -> Option<&'static str> {
        None
    }

    fn caller_left(&self, _cause: Cause) -> Option<(Disposition, Cause)> {
        None
    }

    /// The agent has hung up. The customer waits on, unless nothing is left to be done.
    fn left(&self, state: &mut State, call: CallId, leg: &LegRow) {
        let row = state.calls.get(&call);
        if row.is_some_and(|row| row.is_callers(leg)) {
            state.leave_message(call, self);
            state.clear_call(call, (Disposition::Abandoned, Cause::CANCELLED));
        }
    }

    fn due(&self, _state: &mut State, _call: CallId) {}

    fn played(&self, state: &mut State, call: CallId) {
        if !state.hears_next_message(call, self)
            && !state.needs_no_call(call)
            && !state.may_not_call(call)
        {
            state.dial_behind_message(call, self);
        }
    }

    fn key(&self, state: &mut State, call: CallId, _key: Key) {
        if !state.hears_next_message(call, self) && !state.may_not_call(call) {
            state.dial_behind_message(call, self);
        }
    }
}

impl CallRow {
    /// True while an agent hears the message of a customer to be called back.
    pub(crate) fn plays_message(&self) -> bool {
        matches!(self.stage, Stage::VoicemailPreview(_))
    }
}

impl State {
    /// The agent has answered, and hears the message first.
    pub(crate) fn hears_message(&mut self, id: CallId, agent: &AgentId, message: RecordingId) {
        let since = self.meta.now;
        let Some(call) = self.calls.get_mut(&id) else {
            return;
        };
        call.stage = Stage::VoicemailPreview(VoicemailPreview {
            agent: agent.clone(),
            message,
            since,
            missing: None,
        });
        let key = (call.tenant.clone(), agent.clone());
        self.count_time(&key);
        if let Some(agent) = self.agents.get_mut(&key) {
            agent.activity = Activity::Talking(id);
            agent.missed = 0;
        }
    }

    /// The agent has heard a message. True if the customer has left another one, which follows.
    fn hears_next_message(&mut self, id: CallId, hearing: &VoicemailPreview) -> bool {
        if hearing.missing.is_none() {
            self.recording_heard(hearing.message);
        }
        let origin = self.calls.get(&id).and_then(|call| call.callback);
        let row = origin.and_then(|origin| self.callbacks.get(&origin));
        let next = row.and_then(|row| self.unheard_message(row));
        // It is still new if its sound is missing.
        let next = next.filter(|next| *next != hearing.message);
        let since = self.meta.now;
        let Some((call, message)) = self.calls.get_mut(&id).zip(next) else {
            return false;
        };
        call.stage = Stage::VoicemailPreview(VoicemailPreview {
            agent: hearing.agent.clone(),
            message,
            since,
            missing: None,
        });
        true
    }

    /// The agent has hung up while a message was played. If the exchange does not call its customer by itself, and the
    /// agent has heard most of the message, nobody else is asked to hear it.
    fn leave_message(&mut self, id: CallId, hearing: &VoicemailPreview) {
        let origin = self.calls.get(&id).and_then(|call| call.callback);
        let row = origin.and_then(|origin| self.callbacks.get(&origin));
        let row = row.filter(|row| row.has_talked || self.not_called(row).is_some());
        let Some(origin) = row.map(|row| row.id) else {
            return;
        };
        if !self.has_heard_most(hearing) {
            return;
        }
        self.recording_heard(hearing.message);
        let row = self.callbacks.get(&origin);
        // The customer may have left another one.
        let is_last = row.is_some_and(|row| self.unheard_message(row).is_none());
        if is_last && !self.needs_no_call(id) {
            self.drop_callback(origin);
            self.event("callback.given_up", origin, []);
        }
    }

    /// True if not much is left of the message that an agent hears, or it was deleted meanwhile.
    fn has_heard_most(&self, hearing: &VoicemailPreview) -> bool {
        let heard_ms = self.meta.now.since(hearing.since);
        let lasts_ms = self.message(hearing.message).map(MessageRow::length_ms);
        let needed_ms = lasts_ms.unwrap_or(0) * limits::MESSAGE_HEARD_PERCENT / 100;
        hearing.missing.is_none() && heard_ms >= needed_ms
    }

    /// Ends the callback of a customer who has talked with an agent since leaving the message. False if the
    /// customer has not.
    fn needs_no_call(&mut self, id: CallId) -> bool {
        let origin = self.calls.get(&id).and_then(|call| call.callback);
        let row = origin.and_then(|origin| self.callbacks.get(&origin));
        let Some(row) = row.filter(|row| row.has_talked) else {
            return false;
        };
        self.take_callback_back(row.id, row.came_in);
        true
    }

    /// Ends the callback of somebody whom the exchange may not call: the number is closed, hidden, or only claimed.
    /// The agent is told so, and sees to it in another way. False for everybody else.
    pub(crate) fn may_not_call(&mut self, id: CallId) -> bool {
        let origin = self.calls.get(&id).and_then(|call| call.callback);
        let row = origin.and_then(|origin| self.callbacks.get(&origin));
        let found = row.and_then(|row| Some((row.id, self.not_called(row)?)));
        let Some((origin, language)) = found else {
            return false;
        };
        self.drop_callback(origin);
        self.event("callback.given_up", origin, []);
        self.tell(id, (language, Announcement::NotCalled), ANSWERED);
        true
    }

    /// The language of the queue, if its customer is one whom the exchange may not call.
    fn not_called(&self, row: &CallbackRow) -> Option<Language> {
        let spec = self.queue_spec(&(row.tenant.clone(), row.queue.clone()))?;
        let rule = spec.treatment.callback.as_ref()?;
        let may_call = self.can_be_dialled(&row.tenant, &row.from, rule);
        (!may_call).then_some(spec.treatment.language)
    }

    fn dial_behind_message(&mut self, id: CallId, hearing: &VoicemailPreview) {
        let agents = self.calls.get(&id).and_then(CallRow::caller);
        if let Some(leg) = agents.map(|leg| leg.id) {
            self.dial_for_agent(id, leg, &hearing.agent);
        }
    }
}
