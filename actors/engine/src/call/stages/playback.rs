//! The part that all stages have in common in which the exchange plays something to the caller, who talks with
//! nobody: a tone, an announcement, a text, a recording, or the words of a mailbox.

use strowger_model::call::stage::TtsPreview;
use strowger_model::call::{Cause, ConfirmationTone, Disposition};
use strowger_model::ids::CallId;
use strowger_model::ivr::speech::DtmfDigit;

use super::StageHandler;
use crate::Engine;

/// How a call ends that the exchange has answered, by either side.
pub(crate) const ANSWERED: (Disposition, Cause) = (Disposition::Answered, Cause::NORMAL);

/// How a stage with `PlaybackAudio` ends, and reacts to DTMF.
pub(crate) trait PlaybackStage {
    /// How the call ends when the caller hangs up, or has heard all of the last sound.
    fn ending(&self, _cause: Cause) -> (Disposition, Cause) {
        ANSWERED
    }

    /// True if the call ends behind the sound.
    fn ends_call(&self) -> bool {
        true
    }

    /// A deadline of the call has passed: one of this stage, or of an earlier one.
    fn on_timeout(&self, _engine: &mut Engine, _call: CallId) {}

    fn on_digit(&self, _engine: &mut Engine, _call: CallId, _key: DtmfDigit) {}
}

impl<T: PlaybackStage> StageHandler for T {
    fn caller_hangup_ending(&self, cause: Cause) -> Option<(Disposition, Cause)> {
        Some(self.ending(cause))
    }

    fn on_deadline(&self, engine: &mut Engine, call: CallId) {
        self.on_timeout(engine, call);
    }

    fn on_playback_finished(&self, engine: &mut Engine, call: CallId) {
        if self.ends_call() {
            engine.clear_call(call, self.ending(Cause::NORMAL));
        }
    }

    fn on_dtmf(&self, engine: &mut Engine, call: CallId, key: DtmfDigit) {
        self.on_digit(engine, call, key);
    }
}

/// Tells a phone that the call it wanted to pick up is gone.
impl PlaybackStage for ConfirmationTone {}

/// Plays a text to an extension that the exchange has called.
impl PlaybackStage for TtsPreview {}
