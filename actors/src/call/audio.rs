//! Reconnects the audio of legs whose media starts late, and reports first activity from callers who are
//! unauthenticated or identified only by IP address.

use strowger_model::call::CallRow;
use strowger_model::call::reconcile::Audio;
use strowger_model::command::Observation;
use strowger_model::ids::LegId;

use super::CallState;

/// Whether `audio` is a mix that includes `source`.
fn mix_includes(audio: &Audio, source: LegId) -> bool {
    matches!(audio, Audio::Mix(sources) if sources.contains(&source))
}

impl CallState {
    /// Resets the audio of a caller's leg and its peers so that it is connected again. The leg may have had no media
    /// until now.
    pub(super) fn reconnect_audio(&mut self, caller: LegId) {
        for (id, leg) in &mut self.observed.legs {
            let is_peer = leg.audio == Audio::Bridge(caller) || mix_includes(&leg.audio, caller);
            if *id == caller || is_peer {
                // Only the observed state changes. The next reconcile sees the difference and sets the audio again.
                leg.audio = Audio::Silence;
            }
        }
    }

    /// Proposes, once, the first activity from a silent guest, or the ACK from a caller identified only by IP address.
    pub(super) fn report_caller_activity(&mut self, row: Option<&CallRow>) {
        let awaited = |row: &CallRow| row.silent_guest_leg().or(row.leg_awaiting_ack());
        let Some(leg) = row.and_then(awaited) else {
            return;
        };
        if !self.outbox.has_pending_activity(leg) && self.context.legs.has_remote_activity(leg) {
            self.outbox.push(Observation::LegVerified { leg });
        }
    }

    /// Proposes the start of playback, if the row is waiting for its abandon message to start.
    pub(super) fn report_abandon_message(&mut self, leg: LegId) {
        if self.row_matches(|_, row| row.abandon_wait_start().is_some()) {
            let waited = self.callee_ready_at.map(|at| at.elapsed()).unwrap_or_default();
            let waited_ms = u64::try_from(waited.as_millis()).unwrap_or(u64::MAX);
            self.outbox.push(Observation::AbandonMessageStarted { leg, waited_ms });
        }
    }

    /// Rebuilds the mixes that include a resumed leg, since those built earlier lack it.
    pub(super) fn refresh_mixes(&mut self, source: LegId) {
        let legs = self.observed.legs.values_mut();
        for leg in legs.filter(|leg| mix_includes(&leg.audio, source)) {
            leg.audio = Audio::Silence;
        }
    }
}
