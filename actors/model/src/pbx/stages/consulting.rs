//! A consultation call: its audio and call state.

use crate::call::reconcile::{Audio, CallObserved};
use crate::call::stage::{Consulting, Stage};
use crate::call::stages::StageView;
use crate::call::{CallRow, ConfirmationTone, DesiredLegState, LegRow};
use crate::call_state::CallState;
use crate::ids::LegId;
use crate::pbx::transfer::TransferProgress;

impl StageView for Consulting {
    fn state(&self, _call: &CallRow) -> CallState {
        CallState::Held
    }

    fn audio(&self, call: &CallRow, leg: &LegRow, _observed: &CallObserved) -> Audio {
        match call.consult_peer(leg.id) {
            _ if leg.held => Audio::Silence,
            _ if call.is_caller_leg(leg) => call.hold_audio(),
            Some(other) if other.held => call.hold_audio(),
            Some(other) => Audio::Bridge(other.id),
            // The tone prompts the initiator to dial the consultation target.
            None if leg.id == self.initiator => Audio::Tone(ConfirmationTone::Success),
            None => Audio::Silence,
        }
    }

    fn survives_failover(&self, call: &CallRow) -> bool {
        let mut others = [Some(self.initiator), self.consulted].into_iter().flatten();
        others.all(|leg| call.leg(leg).is_some_and(LegRow::is_resumable))
    }

    fn missing_party(&self, call: &CallRow) -> Option<&'static str> {
        if !call.caller().is_some_and(LegRow::is_live) {
            return Some("party on hold");
        }
        let mut others = [Some(self.initiator), self.consulted].into_iter().flatten();
        let all_live = others.all(|leg| call.leg(leg).is_some_and(LegRow::is_live));
        (!all_live).then_some("consulting or consulted party")
    }
}

impl CallRow {
    /// The transferor's leg during an attended transfer, whether it is dialling, hearing ringback or consulting.
    pub fn consulting_leg(&self) -> Option<LegId> {
        if let Stage::Consulting(consulting) = &self.stage {
            return Some(consulting.initiator);
        }
        let is_attended = self.transfers.last().is_some_and(|last| last.is_attended);
        self.transferor_leg().filter(|_| is_attended)
    }

    /// The transferor's leg while the transfer target rings. Until it hangs up, it can still retrieve the call.
    pub fn transferor_leg(&self) -> Option<LegId> {
        let last = self.transfers.last().filter(|_| self.is_ringing())?;
        let is_ringing = last.progress == TransferProgress::Ringing;
        let leg = self.leg(last.leg).filter(|_| is_ringing)?;
        (leg.is_live() && leg.desired == DesiredLegState::Answer).then_some(leg.id)
    }

    /// The other leg of an answered consultation.
    pub fn consult_peer(&self, leg: LegId) -> Option<&LegRow> {
        let Stage::Consulting(Consulting { initiator, consulted: target, .. }) = &self.stage else {
            return None;
        };
        let target = (*target)?;
        let other = if leg == *initiator {
            target
        } else if leg == target {
            *initiator
        } else {
            return None;
        };
        self.leg(other)
    }

    /// True while this leg is dialling a consultation target.
    pub fn is_dialling_consult(&self, leg: LegId) -> bool {
        matches!(&self.stage, Stage::Consulting(consulting) if consulting.initiator == leg && consulting.consulted.is_none())
    }
}
