//! Playback of a recording: its audio and call state.

use crate::call::CallRow;
use crate::call::reconcile::{Audio, CallObserved};
use crate::call::stage::{RecordingPlayback, Stage};
use crate::call::stages::playback::PlaybackAudio;
use crate::ids::RecordingId;
use crate::ivr::announcement::DtmfDigit;
use crate::limits;
use crate::time::TimeMs;

/// The playback position after a seek digit; `None` for any other digit.
pub fn seek_position(digit: DtmfDigit, at_ms: u64) -> Option<u64> {
    match digit.as_char() {
        '4' => Some(at_ms.saturating_sub(limits::RECORDING_SEEK_MS)),
        '6' => Some(at_ms.saturating_add(limits::RECORDING_SEEK_MS)),
        _ => None,
    }
}

impl Stage {
    /// Starts playback from the beginning.
    pub fn replaying(recording: RecordingId, now: TimeMs) -> Self {
        Self::Replaying(RecordingPlayback { recording, from_ms: 0, since: now, seeks: 0 })
    }
}

impl PlaybackAudio for RecordingPlayback {
    fn playback_audio(&self, _call: &CallRow, _observed: &CallObserved) -> Audio {
        Audio::Replay(self.recording, self.from_ms, self.seeks)
    }
}

impl CallRow {
    /// True if this digit seeks in the recording being played.
    pub fn is_seek_digit(&self, digit: DtmfDigit) -> bool {
        matches!(self.stage, Stage::Replaying(_)) && seek_position(digit, 0).is_some()
    }
}
