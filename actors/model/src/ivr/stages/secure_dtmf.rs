//! Secure DTMF entry: its audio and call state.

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
            None if leg.id == self.types && observed.answering == Some(prompt) => Audio::Silence,
            None if leg.id == self.types => Audio::MenuPrompt(self.sound, prompt),
            None => music(),
            Some(_) if leg.id == self.types => Audio::Silence,
            Some(SecureDtmfOutcome::Valid) => Audio::Tone(ConfirmationTone::Done),
            Some(_) => Audio::Tone(ConfirmationTone::Refused),
        }
    }

    fn survives_failover(&self, call: &CallRow) -> bool {
        call.leg(self.far).is_some_and(LegRow::is_resumable)
    }

    fn missing_party(&self, call: &CallRow) -> Option<&'static str> {
        let here = call.secure_dtmf_legs().filter(|leg| leg.is_live()).count();
        (here < 2).then_some("party of the talk")
    }
}

impl SecureDtmf {
    pub fn is_party(&self, call: &CallRow, leg: LegId) -> bool {
        leg == self.far || call.is_first(leg)
    }

    /// Digit timeout after the prompt, ms. `None` once there is an outcome.
    pub(crate) fn digit_timeout_ms(&self) -> Option<u64> {
        self.outcome.is_none().then_some(self.wait_ms)
    }
}

impl CallRow {
    pub fn confiding(&self) -> Option<&SecureDtmf> {
        match &self.stage {
            Stage::SecureDtmf(confiding) => Some(confiding),
            _ => None,
        }
    }

    /// The two legs whose conversation resumes after secure DTMF entry.
    pub fn secure_dtmf_legs(&self) -> impl Iterator<Item = &LegRow> {
        let far = self.confiding().map(|confiding| confiding.far);
        let first = self.caller().filter(|_| far.is_some());
        first.into_iter().chain(far.and_then(|far| self.leg(far)))
    }

    pub fn secure_dtmf_requester(&self) -> Option<LegId> {
        let confiding = self.confiding()?;
        let mut both = self.secure_dtmf_legs().map(|leg| leg.id);
        both.find(|leg| *leg != confiding.types)
    }

    pub fn secure_dtmf_name(&self) -> Option<&str> {
        let confiding = self.confiding()?;
        let is_typed = confiding.outcome.is_none();
        is_typed.then_some(confiding.secret.as_str())
    }

    /// The leg whose DTMF answers the current prompt: the caller, or the party entering secure digits.
    pub fn prompted_leg(&self) -> Option<LegId> {
        let types = self.confiding().map(|confiding| confiding.types);
        types.or_else(|| self.caller().map(|first| first.id))
    }
}
