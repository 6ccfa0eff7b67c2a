//! Defines the audio and the reported call state of each stage. The stages' event handlers are in the engine.

mod announcement;
mod awaiting_ack;
mod bridged;
pub mod clearing;
mod error_tone;
mod failure;
pub(crate) mod playback;
mod ringing;

use crate::acd::stages::waiting;
use crate::call::reconcile::{Audio, CallObserved};
use crate::call::stage::Stage;
use crate::call::{CallRow, LegRow};
use crate::call_state::CallState;

/// The properties of a stage that can be derived from the call alone, without the rest of the cluster state.
pub trait StageView {
    fn state(&self, call: &CallRow) -> CallState;

    fn audio(&self, _call: &CallRow, _leg: &LegRow, _observed: &CallObserved) -> Audio {
        Audio::Silence
    }

    /// Whether a phone that loses its dialog in a failover is redialled.
    fn redials_lost_legs(&self) -> bool {
        true
    }

    /// True if another node can continue the call, provided that it can resume the caller's leg.
    fn survives_failover(&self, call: &CallRow) -> bool;

    /// The name of a party that this stage requires, if it has left.
    fn missing_party(&self, call: &CallRow) -> Option<&'static str> {
        let is_live = call.caller().is_some_and(LegRow::is_live);
        (!is_live).then_some("caller")
    }
}

impl Stage {
    /// The audio and the call state of this stage.
    pub fn view(&self) -> &dyn StageView {
        match self {
            Self::Ringing(stage) => stage,
            Self::Waiting => &waiting::Waiting,
            Self::Bridged(stage) => stage,
            Self::ErrorTone(stage) => stage,
            Self::Clearing => &clearing::Clearing,
            Self::Announcement(stage) => stage,
            Self::Dialling(stage) => stage,
            Self::Offering(stage) => stage,
            Self::Originating(stage) => stage,
            Self::Preview(stage) => stage,
            Self::Outdial(stage) => stage,
            Self::Detecting(stage) => stage,
            Self::Connecting(stage) => stage,
            Self::AbandonMessage(stage) => stage,
            Self::Pickup(stage) => stage,
            Self::Parked(stage) => stage,
            Self::SlotReserved(stage) => stage,
            Self::Paging(stage) => stage,
            Self::EchoTest(stage) => stage,
            Self::Training(stage) => stage,
            Self::Fax(stage) => stage,
            Self::Outage(stage) => stage,
            Self::Consulting(stage) => stage,
            Self::Conference(stage) => stage,
            Self::ConferencePin(stage) => stage,
            Self::Replaying(stage) => stage,
            Self::Ivr(stage) => stage.as_ref(),
            Self::TtsPreview(stage) => stage,
            Self::VoicemailDeposit(stage) => stage,
            Self::VoicemailRetrieval(stage) => stage,
            Self::VoicemailPreview(stage) => stage,
            Self::FeatureCodeResult(stage) => stage,
            Self::HotDesk(stage) => stage,
            Self::SecureDtmf(stage) => stage,
            Self::AwaitingAck(stage) => stage,
        }
    }
}

impl CallRow {
    pub fn state(&self) -> CallState {
        self.stage.view().state(self)
    }
}
