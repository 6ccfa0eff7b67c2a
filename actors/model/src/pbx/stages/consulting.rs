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
            // The number can be dialled now.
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
    /// The leg of a party that asks another one before it passes the first party of the call on. It
    /// dials the number, hears the ringing tone, or talks there.
    pub fn consulting_leg(&self) -> Option<LegId> {
        if let Stage::Consulting(consulting) = &self.stage {
            return Some(consulting.asks);
        }
        let asks = self.transfers.last().is_some_and(|last| last.asks_first);
        self.transferor_leg().filter(|_| asks)
    }

    /// The leg of a party that passes another one on and has not hung up, while phones ring for that one. It can
    /// still take the other one back.
    pub fn transferor_leg(&self) -> Option<LegId> {
        let last = self.transfers.last().filter(|_| self.is_ringing())?;
        let rings = last.progress == TransferProgress::Rings;
        let leg = self.leg(last.leg).filter(|_| rings)?;
        (leg.is_live() && leg.want == DesiredLegState::Answer).then_some(leg.id)
    }

    /// For the party that asks: the leg of the one that has answered it; and the other way round.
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

    /// True while the phone of a leg dials the number of the party that is to be asked.
    pub fn is_dialling_consult(&self, leg: LegId) -> bool {
        matches!(&self.stage, Stage::Consulting(one) if one.asks == leg && one.asked.is_none())
    }
}
