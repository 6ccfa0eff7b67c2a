//! The audio and call state of a bridged call.

use crate::acd::stages::waiting::waiting_audio;
use crate::call::reconcile::{Audio, CallObserved, whisper_to_play};
use crate::call::stage::{Bridged, Stage};
use crate::call::stages::StageView;
use crate::call::{CallRow, LegRow};
use crate::call_state::CallState;
use crate::ids::LegId;

impl Stage {
    pub fn bridged(far: LegId) -> Self {
        Self::Bridged(Bridged { far })
    }
}

impl StageView for Bridged {
    fn state(&self, call: &CallRow) -> CallState {
        if call.is_held() { CallState::Held } else { CallState::Bridged }
    }

    fn audio(&self, call: &CallRow, leg: &LegRow, observed: &CallObserved) -> Audio {
        match whisper_to_play(call, observed) {
            // During the agent's whisper announcement, the caller still hears the queue's audio.
            Some(_) if call.is_caller_leg(leg) => waiting_audio(call, observed),
            Some(announcement) if call.whisper_leg() == Some(leg.id) => Audio::Whisper(announcement),
            _ => bridged_audio(call, leg),
        }
    }

    fn survives_failover(&self, call: &CallRow) -> bool {
        call.leg(self.far).is_some_and(LegRow::is_resumable)
    }

    fn missing_party(&self, call: &CallRow) -> Option<&'static str> {
        if !call.caller().is_some_and(LegRow::is_live) {
            return Some("caller");
        }
        let live = call.connected_legs().filter(|leg| leg.is_live()).count();
        (live < 2).then_some("far end")
    }
}

/// The audio for a bridged leg: the other leg, unless either is on hold.
fn bridged_audio(row: &CallRow, leg: &LegRow) -> Audio {
    match row.peers(leg.id).next() {
        _ if leg.held => Audio::Silence,
        Some(other) if other.recovery_until.is_some() => row.hold_audio(),
        Some(other) if other.held => row.hold_music.map_or(Audio::Silence, Audio::Music),
        Some(other) => Audio::Bridge(other.id),
        None => Audio::Silence,
    }
}
