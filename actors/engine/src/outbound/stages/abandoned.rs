//! An abandoned call: the campaign's message and the opt-out offer are played to the callee. The opt-out digit is
//! accepted throughout.

use strowger_model::call::stage::{AbandonMessage, AbandonStep, Stage};
use strowger_model::call::{CallRow, Cause, Disposition};
use strowger_model::deadline::Deadline;
use strowger_model::ids::CallId;
use strowger_model::ivr::announcement::{Announcement, DtmfDigit};
use strowger_model::limits;
use strowger_model::outbound::compliance::PredictiveCallStatus;
use strowger_model::time::TimeMs;

use crate::Engine;
use crate::call::stages::StageHandler;

pub(super) const ABANDONED: (Disposition, Cause) = (Disposition::Abandoned, Cause::NORMAL);
/// The first RTP packet leaves within one packet time of the start of playback.
const PACKET_MS: u64 = 20;

impl StageHandler for AbandonMessage {
    fn caller_hangup_ending(&self, _cause: Cause) -> Option<(Disposition, Cause)> {
        Some(ABANDONED)
    }

    fn on_deadline(&self, engine: &mut Engine, call: CallId) {
        // The deadline of an earlier step may still fire.
        if self.until <= engine.state.meta.now {
            self.on_playback_finished(engine, call);
        }
    }

    fn on_playback_finished(&self, engine: &mut Engine, call: CallId) {
        let (step, timeout_ms) = match self.step {
            AbandonStep::Message(_) => (AbandonStep::Offer, limits::ANNOUNCEMENT_TIMEOUT_MS),
            AbandonStep::Offer => (AbandonStep::Input, limits::OPT_OUT_WAIT_MS),
            AbandonStep::Input => return engine.clear_call(call, ABANDONED),
        };
        let until = engine.state.meta.now.plus(timeout_ms);
        engine.enter_abandon_step(call, Self { step, until, language: self.language, waiting_since: None });
    }

    fn on_dtmf(&self, engine: &mut Engine, call: CallId, digit: DtmfDigit) {
        if let Some(row) = engine.state.calls.get(&call).filter(|row| row.accepts_opt_out(digit))
            && let Some(task) = &row.task
        {
            engine.state.batch.tasks.opt_outs.push((row.tenant.clone(), task.number, call));
            engine.announce_and_hang_up(call, (self.language, Announcement::OptedOut), ABANDONED);
        }
    }
}

impl Engine {
    /// Starts the message, in the language of the campaign's queue.
    pub(super) fn play_abandon_message(&mut self, id: CallId, waiting_since: TimeMs) {
        let Some(key) = self.state.calls.get(&id).and_then(CallRow::campaign_key) else {
            return;
        };
        let spec = self.campaign_spec(&key);
        let queue = spec.and_then(|spec| self.site(&key.0)?.queues.get(spec.queue.as_ref()?));
        let stage = AbandonMessage {
            step: AbandonStep::Message(spec.and_then(|spec| spec.dialer.abandon_message)),
            language: queue.map(|queue| queue.treatment.language).unwrap_or_default(),
            until: self.state.meta.now.plus(limits::ANNOUNCEMENT_TIMEOUT_MS),
            waiting_since: self.has_level(3).then_some(waiting_since),
        };
        self.enter_abandon_step(id, stage);
    }

    /// Counts the abandon message as played if it started in time by two measures: log time, which spans a failover,
    /// and the owner node's own measurement, which includes any delay in committing the answer.
    pub(crate) fn abandon_message_started(&mut self, id: CallId, at: TimeMs, waited_ms: u64) {
        let since = self.state.calls.get(&id).and_then(CallRow::abandon_wait_start);
        if since.is_some_and(|since| at.since(since).max(waited_ms) <= limits::ABANDON_MS - PACKET_MS) {
            self.set_pacing_result(id, PredictiveCallStatus::Abandoned);
        }
    }

    fn enter_abandon_step(&mut self, id: CallId, stage: AbandonMessage) {
        self.state.set_deadline(stage.until, Deadline::Call(id));
        self.set_stage(id, Stage::AbandonMessage(stage));
    }
}
