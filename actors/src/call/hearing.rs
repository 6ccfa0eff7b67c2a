//! Legs whose audio begins only now. Until then they could not be connected, so that is done again. And callers who
//! have proved nothing, or nothing but an address: the row has to say when something has come from them.

use strowger_model::call::CallRow;
use strowger_model::call::reconcile::Audio;
use strowger_model::command::Observation;
use strowger_model::ids::LegId;

use super::CallState;

/// True if a leg that hears this hears `source` among others.
fn has_in_mix(audio: &Audio, source: LegId) -> bool {
    matches!(audio, Audio::Mix(sources) if sources.contains(&source))
}

impl CallState {
    /// The audio of a caller's leg may begin only now. Until then it could not be connected with a
    /// far end, so that is done again for both.
    pub(super) fn reconnect_audio(&mut self, caller: LegId) {
        for (id, leg) in &mut self.observed.legs {
            let hears = leg.audio == Audio::Bridge(caller) || has_in_mix(&leg.audio, caller);
            if *id == caller || hears {
                leg.audio = Audio::Silence;
            }
        }
    }

    /// Proposes once that something has come from a silent stranger, or the ACK from a caller who is known by an address
    /// alone.
    pub(super) fn report_caller_activity(&mut self, row: Option<&CallRow>) {
        let awaited = |row: &CallRow| row.silent_guest_leg().or(row.leg_awaiting_ack());
        let Some(leg) = row.and_then(awaited) else {
            return;
        };
        if !self.outbox.has_pending_activity(leg) && self.context.legs.has_remote_activity(leg) {
            self.outbox.push(Observation::LegHeard { leg });
        }
    }

    /// Proposes the start of playback, if the row waits for that of its abandon message.
    pub(super) fn report_abandon_message(&mut self, leg: LegId) {
        if self.row_matches(|_, row| row.abandon_wait_start().is_some()) {
            let waited = self.callee_ready_at.map(|at| at.elapsed()).unwrap_or_default();
            let waited_ms = u64::try_from(waited.as_millis()).unwrap_or(u64::MAX);
            self.outbox.push(Observation::AbandonMessageStarted { leg, waited_ms });
        }
    }

    /// This leg was taken up. A mix that was made before lacks it.
    pub(super) fn refresh_mixes(&mut self, source: LegId) {
        let legs = self.observed.legs.values_mut();
        for leg in legs.filter(|leg| has_in_mix(&leg.audio, source)) {
            leg.audio = Audio::Silence;
        }
    }
}
