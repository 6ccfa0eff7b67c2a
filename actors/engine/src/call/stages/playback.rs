//! Shared behaviour of the stages that only play audio to an unbridged caller: a tone, an announcement, TTS, a
//! recording or voicemail prompts.

use strowger_model::call::stage::TtsPreview;
use strowger_model::call::{Cause, ConfirmationTone, Disposition};
use strowger_model::ids::CallId;
use strowger_model::ivr::announcement::DtmfDigit;

use super::StageHandler;
use crate::Engine;

/// The disposition and cause of a call that the PBX answered, whichever side hangs up.
pub(crate) const ANSWERED: (Disposition, Cause) = (Disposition::Answered, Cause::NORMAL);

/// Ending and DTMF handling for a stage with `PlaybackAudio`.
pub(crate) trait PlaybackStage {
    /// The call's ending when the caller hangs up or playback finishes.
    fn ending(&self, _cause: Cause) -> (Disposition, Cause) {
        ANSWERED
    }

    /// Whether the call ends when playback finishes.
    fn ends_call(&self) -> bool {
        true
    }

    /// A call deadline has expired. It may have been set by an earlier stage.
    fn on_timeout(&self, _engine: &mut Engine, _call: CallId) {}

    fn on_digit(&self, _engine: &mut Engine, _call: CallId, _digit: DtmfDigit) {}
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

    fn on_dtmf(&self, engine: &mut Engine, call: CallId, digit: DtmfDigit) {
        self.on_digit(engine, call, digit);
    }
}

/// Plays the tone that signals that the call to be picked up is gone.
impl PlaybackStage for ConfirmationTone {}

/// Plays a TTS preview to an extension that the PBX has called.
impl PlaybackStage for TtsPreview {}
