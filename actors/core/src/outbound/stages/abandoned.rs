//! An abandoned call: the callee hears the campaign's message and the opt-out offer. The opt-out digit works throughout.

use crate::call::reconcile::{Audio, CallObserved};
use crate::call::stage::{AbandonMessage, AbandonStep, Stage};
use crate::call::stages::StageHandler;
use crate::call::{CallRow, Cause, Disposition, LegRow};
use crate::call_state::CallState;
use crate::ids::CallId;
use crate::ivr::speech::{Announcement, DtmfDigit};
use crate::limits;
use crate::outbound::compliance::PredictiveCallStatus;
use crate::state::{Deadline, State};
use crate::time::TimeMs;

/// How an abandoned call ends.
pub(super) const ABANDONED: (Disposition, Cause) = (Disposition::Abandoned, Cause::NORMAL);
/// The digit that the prompt `opt-out-offer` names.
const OPT_OUT_DIGIT: char = '9';
/// The first RTP packet leaves within one packet time of the start of playback.
const PACKET_MS: u64 = 20;

impl Audio {
    /// True if the call must be told when this starts to play.
    pub fn may_be_abandon_message(&self) -> bool {
        matches!(
            self,
            Self::MenuPrompt(_, 0) | Self::Say(_, Announcement::NoAgent)
        )
    }
}

impl CallRow {
    /// The start of the callee's wait, if the abandon message is to be timed.
    pub fn abandon_wait_start(&self) -> Option<TimeMs> {
        let Stage::AbandonMessage(stage) = &self.stage else {
            return None;
        };
        stage.waiting_since
    }

    /// True if this digit adds the callee to the do-not-call list.
    pub(crate) fn accepts_opt_out(&self, key: DtmfDigit) -> bool {
        key.as_char() == OPT_OUT_DIGIT && matches!(self.stage, Stage::AbandonMessage(_))
    }
}

impl StageHandler for AbandonMessage {
    fn state(&self, _call: &CallRow) -> CallState {
        CallState::Announcing
    }

    fn audio(&self, call: &CallRow, leg: &LegRow, _observed: &CallObserved) -> Audio {
        match self.step {
            _ if !call.is_caller_leg(leg) => Audio::Silence,
            AbandonStep::Message(Some(message)) => Audio::MenuPrompt(message, 0),
            AbandonStep::Message(None) => Audio::Say(self.language, Announcement::NoAgent),
            AbandonStep::Offer => Audio::Say(self.language, Announcement::OptOutOffer),
            AbandonStep::Input => Audio::Silence,
        }
    }

    fn survives_failover(&self, _call: &CallRow) -> bool {
        true
    }

    fn caller_hangup_ending(&self, _cause: Cause) -> Option<(Disposition, Cause)> {
        Some(ABANDONED)
    }

    fn on_deadline(&self, state: &mut State, call: CallId) {
        if self.until <= state.meta.now {
            self.on_playback_finished(state, call);
        }
    }

    fn on_playback_finished(&self, state: &mut State, call: CallId) {
        let (step, timeout_ms) = match self.step {
            AbandonStep::Message(_) => (AbandonStep::Offer, limits::TELLING_MS),
            AbandonStep::Offer => (AbandonStep::Input, limits::OPT_OUT_WAIT_MS),
            AbandonStep::Input => return state.clear_call(call, ABANDONED),
        };
        let until = state.meta.now.plus(timeout_ms);
        state.enter_abandon_step(
            call,
            Self {
                step,
                until,
                language: self.language,
                waiting_since: None,
            },
        );
    }

    fn on_dtmf(&self, state: &mut State, call: CallId, key: DtmfDigit) {
        if let Some(row) = state
            .calls
            .get(&call)
            .filter(|row| row.accepts_opt_out(key))
            && let Some(task) = &row.task
        {
            state
                .batch
                .tasks
                .opt_outs
                .push((row.tenant.clone(), task.number, call));
            state.announce_and_hang_up(call, (self.language, Announcement::OptedOut), ABANDONED);
        }
    }
}

impl State {
    /// Starts the message, in the language of the campaign's queue.
    pub(super) fn play_abandon_message(&mut self, id: CallId, waiting_since: TimeMs) {
        let Some(key) = self.calls.get(&id).and_then(CallRow::campaign_key) else {
            return;
        };
        let spec = self.campaign_spec(&key);
        let queue = spec.and_then(|spec| self.site(&key.0)?.queues.get(spec.queue.as_ref()?));
        let stage = AbandonMessage {
            step: AbandonStep::Message(spec.and_then(|spec| spec.dialer.abandon_message)),
            language: queue
                .map(|queue| queue.treatment.language)
                .unwrap_or_default(),
            until: self.meta.now.plus(limits::TELLING_MS),
            waiting_since: self.has_level(3).then_some(waiting_since),
        };
        self.enter_abandon_step(id, stage);
    }

    /// Counts the message if it is on time both by the log, which spans a failover, and by the owner's measurement,
    /// which includes a late commit of the answer.
    pub(crate) fn abandon_message_started(&mut self, id: CallId, at: TimeMs, waited_ms: u64) {
        let since = self.calls.get(&id).and_then(CallRow::abandon_wait_start);
        if since
            .is_some_and(|since| at.since(since).max(waited_ms) <= limits::ABANDON_MS - PACKET_MS)
        {
            self.set_pacing_result(id, PredictiveCallStatus::Abandoned);
        }
    }

    fn enter_abandon_step(&mut self, id: CallId, stage: AbandonMessage) {
        self.set_deadline(stage.until, Deadline::Call(id));
        if let Some(call) = self.calls.get_mut(&id) {
            call.stage = Stage::AbandonMessage(stage);
        }
    }
}
