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
            // Signals that the consultation target can be dialled.
            None if leg.id == self.asks => Audio::Tone(ConfirmationTone::Done),
            None => Audio::Silence,
        }
    }

    fn survives_failover(&self, call: &CallRow) -> bool {
        let mut others = [Some(self.asks), self.asked].into_iter().flatten();
        others.all(|leg| call.leg(leg).is_some_and(LegRow::is_resumable))
    }

    fn missing_party(&self, call: &CallRow) -> Option<&'static str> {
        if !call.caller().is_some_and(LegRow::is_live) {
            return Some("party on hold");
        }
        let mut others = [Some(self.asks), self.asked].into_iter().flatten();
        let are_here = others.all(|leg| call.leg(leg).is_some_and(LegRow::is_live));
        (!are_here).then_some("party that asks or is asked")
    }
}

impl CallRow {
    /// The transferor's leg during an attended transfer, whether it is dialling, hearing ringback or consulting.
    pub fn consulting_leg(&self) -> Option<LegId> {
        if let Stage::Consulting(consulting) = &self.stage {
            return Some(consulting.asks);
        }
        let asks = self.transfers.last().is_some_and(|last| last.asks_first);
        self.transferor_leg().filter(|_| asks)
    }

    /// The transferor's leg while the transfer target rings. Until it hangs up, it can still retrieve the call.
    pub fn transferor_leg(&self) -> Option<LegId> {
        let last = self.transfers.last().filter(|_| self.is_ringing())?;
        let rings = last.progress == TransferProgress::Rings;
        let leg = self.leg(last.leg).filter(|_| rings)?;
        (leg.is_live() && leg.want == DesiredLegState::Answer).then_some(leg.id)
    }

    /// The other leg of an answered consultation.
    pub fn consult_peer(&self, leg: LegId) -> Option<&LegRow> {
        let Stage::Consulting(Consulting { asks, asked, .. }) = &self.stage else {
            return None;
        };
        let asked = (*asked)?;
        let other = if leg == *asks {
            asked
        } else if leg == asked {
            *asks
        } else {
            return None;
        };
        self.leg(other)
    }

    /// True while this leg is dialling a consultation target.
    pub fn is_dialling_consult(&self, leg: LegId) -> bool {
        matches!(&self.stage, Stage::Consulting(one) if one.asks == leg && one.asked.is_none())
    }
}
