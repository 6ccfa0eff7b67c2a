//! The audio and call state during secure DTMF entry.

use crate::call::reconcile::{Audio, CallObserved};
use crate::call::stage::{SecureDtmf, Stage};
use crate::call::stages::StageView;
use crate::call::{CallRow, ConfirmationTone, LegRow};
use crate::call_state::CallState;
use crate::desktop::notes::SecureDtmfOutcome;
use crate::ids::LegId;

impl StageView for SecureDtmf {
    fn state(&self, _call: &CallRow) -> CallState {
        CallState::Held
    }

    fn audio(&self, call: &CallRow, leg: &LegRow, observed: &CallObserved) -> Audio {
        let (prompt, is_party) = (call.prompts, self.is_party(call, leg.id));
        let music = || call.hold_music.map_or(Audio::Silence, Audio::Music);
        match self.outcome {
            _ if leg.held || !is_party => Audio::Silence,
            // The first digit interrupts the prompt.
            None if leg.id == self.input_leg && observed.interrupted_prompt == Some(prompt) => Audio::Silence,
            None if leg.id == self.input_leg => Audio::MenuPrompt(self.prompt, prompt),
            None => music(),
            Some(_) if leg.id == self.input_leg => Audio::Silence,
            Some(SecureDtmfOutcome::Valid) => Audio::Tone(ConfirmationTone::Success),
            Some(_) => Audio::Tone(ConfirmationTone::Error),
        }
    }

    fn survives_failover(&self, call: &CallRow) -> bool {
        call.leg(self.far).is_some_and(LegRow::is_resumable)
    }

    fn missing_party(&self, call: &CallRow) -> Option<&'static str> {
        let live = call.secure_dtmf_legs().filter(|leg| leg.is_live()).count();
        (live < 2).then_some("connected party")
    }
}

impl SecureDtmf {
    pub fn is_party(&self, call: &CallRow, leg: LegId) -> bool {
        leg == self.far || call.is_first_leg(leg)
    }

    /// Digit timeout after the prompt, ms. `None` once there is an outcome.
    pub(crate) fn digit_timeout_ms(&self) -> Option<u64> {
        self.outcome.is_none().then_some(self.wait_ms)
    }
}

impl CallRow {
    pub fn secure_dtmf(&self) -> Option<&SecureDtmf> {
        match &self.stage {
            Stage::SecureDtmf(capture) => Some(capture),
            _ => None,
        }
    }

    /// The two legs whose conversation resumes after secure DTMF entry.
    pub fn secure_dtmf_legs(&self) -> impl Iterator<Item = &LegRow> {
        let far = self.secure_dtmf().map(|capture| capture.far);
        let caller = self.caller().filter(|_| far.is_some());
        caller.into_iter().chain(far.and_then(|far| self.leg(far)))
    }

    pub fn secure_dtmf_requester(&self) -> Option<LegId> {
        let capture = self.secure_dtmf()?;
        let mut legs = self.secure_dtmf_legs().map(|leg| leg.id);
        legs.find(|leg| *leg != capture.input_leg)
    }

    pub fn secure_dtmf_name(&self) -> Option<&str> {
        let capture = self.secure_dtmf()?;
        let is_pending = capture.outcome.is_none();
        is_pending.then_some(capture.secret.as_str())
    }

    /// The leg whose DTMF answers the current prompt: the caller, or the party entering secure digits.
    pub fn prompted_leg(&self) -> Option<LegId> {
        let input_leg = self.secure_dtmf().map(|capture| capture.input_leg);
        input_leg.or_else(|| self.caller().map(|caller| caller.id))
    }
}
