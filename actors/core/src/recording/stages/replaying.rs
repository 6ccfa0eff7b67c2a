//! Somebody of the house listens to a recording at a phone, which the exchange has called. Keys skip:
//! 4 goes back, 6 goes forward, as they lie on the phone.

use crate::call::CallRow;
use crate::call::reconcile::{Audio, CallObserved};
use crate::call::stage::{RecordingPlayback, Stage};
use crate::call::stages::playback::PlaybackStage;
use crate::ids::{CallId, RecordingId};
use crate::ivr::speech::DtmfDigit;
use crate::limits;
use crate::state::State;
use crate::time::TimeMs;

/// Where a key leads; `None` if it leads nowhere.
fn skipped(key: DtmfDigit, at_ms: u64) -> Option<u64> {
    match key.as_char() {
        '4' => Some(at_ms.saturating_sub(limits::RECORDING_SKIP_MS)),
        '6' => Some(at_ms.saturating_add(limits::RECORDING_SKIP_MS)),
        _ => None,
    }
}

impl Stage {
    /// A recording is played from its beginning.
    pub(crate) fn replaying(recording: RecordingId, now: TimeMs) -> Self {
        Self::Replaying(RecordingPlayback {
            recording,
            from_ms: 0,
            since: now,
            skips: 0,
        })
    }
}

impl PlaybackStage for RecordingPlayback {
    fn playback_audio(&self, _call: &CallRow, _observed: &CallObserved) -> Audio {
        Audio::Replay(self.recording, self.from_ms, self.skips)
    }

    fn on_digit(&self, state: &mut State, call: CallId, key: DtmfDigit) {
        let now = state.meta.now;
        let at_ms = self.from_ms.saturating_add(now.since(self.since));
        let Some(from_ms) = skipped(key, at_ms) else {
            return;
        };
        if let Some(call) = state.calls.get_mut(&call) {
            call.stage = Stage::Replaying(Self {
                recording: self.recording,
                from_ms,
                since: now,
                skips: self.skips.wrapping_add(1),
            });
        }
    }
}

impl CallRow {
    /// True if this key skips in the recording that the caller hears.
    pub(crate) fn is_seek_digit(&self, key: DtmfDigit) -> bool {
        matches!(self.stage, Stage::Replaying(_)) && skipped(key, 0).is_some()
    }
}
