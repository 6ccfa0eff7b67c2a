//! Plays a recording to an extension that the PBX has called. DTMF 4 rewinds and 6 fast-forwards, matching the keypad
//! layout.

use strowger_model::call::stage::{RecordingPlayback, Stage};
use strowger_model::ids::CallId;
use strowger_model::ivr::announcement::DtmfDigit;
use strowger_model::recording::stages::replaying::seek_position;

use crate::Engine;
use crate::call::stages::playback::PlaybackStage;

impl PlaybackStage for RecordingPlayback {
    fn on_digit(&self, engine: &mut Engine, call: CallId, digit: DtmfDigit) {
        let now = engine.state.meta.now;
        let at_ms = self.from_ms.saturating_add(now.since(self.since));
        let Some(from_ms) = seek_position(digit, at_ms) else {
            return;
        };
        let stage = Stage::Replaying(Self {
            recording: self.recording,
            from_ms,
            since: now,
            seeks: self.seeks.wrapping_add(1),
        });
        engine.set_stage(call, stage);
    }
}
