//! The stages of a call, one file for each: what its legs hear there, and what an answer, the end
//! of a leg, a key, a deadline or the death of a node means. The rest of the core asks the stage
//! through `Step`.
//!
//! A new stage needs its data and a variant of [`Stage`] in `call/stage.rs`, an `impl Step` in the `stages` folder of its
//! domain, and a line in `Stage::handler`. A stage that only plays audio implements `Announces` instead.

pub(crate) mod announcement;
pub(crate) mod arriving;
pub(crate) mod bridged;
pub(crate) mod clearing;
pub(crate) mod connect;
pub(crate) mod error_tone;
pub(crate) mod failure;
pub(crate) mod missing_audio;
mod party_loss;
pub(crate) mod playback;
pub(crate) mod ringing;
pub(crate) mod routing;

use crate::acd::stages::waiting;
use crate::call::reconcile::{Audio, CallObserved};
use crate::call::stage::Stage;
use crate::call::{CallRow, Cause, Disposition, LegRow};
use crate::call_state::CallState;
use crate::ids::{CallId, LegId};
use crate::ivr::speech::DtmfDigit;
use crate::state::State;

/// A stage of a call. `self` is what the row says of the stage; `state` holds the row itself.
pub(crate) trait StageHandler {
    /// The state of the call, as lists name it.
    fn state(&self, call: &CallRow) -> CallState;

    /// The audio that a leg should hear.
    fn audio(&self, call: &CallRow, leg: &LegRow, observed: &CallObserved) -> Audio;

    /// Whether a phone that loses its dialog in a failover is redialled.
    fn redials_lost_legs(&self) -> bool {
        true
    }

    /// True when another node can go on with the call if it can resume the caller's leg.
    fn survives_failover(&self, call: &CallRow) -> bool;

    /// The party that the call cannot be without in this stage, if it has left.
    fn missing_party(&self, call: &CallRow) -> Option<&'static str> {
        let is_here = call.caller().is_some_and(LegRow::is_live);
        (!is_here).then_some("caller")
    }

    /// A party that we called has answered on this leg. Unless the stage takes the answer, somebody
    /// else got the call, and the leg ends.
    fn on_answer(&self, state: &mut State, call: CallId, leg: &LegRow) {
        state.mark_ending(call, leg.id, Cause::ELSEWHERE);
    }

    /// Our answer to the caller is committed.
    fn on_caller_answered(&self, _state: &mut State, _call: CallId) {}

    /// How the call ends when the caller hangs up, or the party that was passed on in the caller's
    /// place. `None` if [`StageHandler::on_leg_ended`] decides that.
    fn caller_hangup_ending(&self, cause: Cause) -> Option<(Disposition, Cause)>;

    /// Another leg has ended, and its row says why. Afterwards an agent without a leg in the call is
    /// free.
    fn on_leg_ended(&self, _state: &mut State, _call: CallId, _leg: &LegRow) {}

    /// A deadline of the call has passed: one of this stage, or of an earlier one.
    fn on_deadline(&self, state: &mut State, call: CallId);

    /// The phone of an outgoing leg has not reacted at all for a while.
    fn on_no_response(&self, _state: &mut State, _call: CallId, _leg: LegId) {}

    /// The caller has heard all of the tone or announcement that ends the call.
    fn on_playback_finished(&self, _state: &mut State, _call: CallId) {}

    /// The caller has pressed a key.
    fn on_dtmf(&self, _state: &mut State, _call: CallId, _key: DtmfDigit) {}

    /// Something has come from the caller that the call awaits: sound, or the ACK of our answer.
    fn on_caller_confirmed(&self, _state: &mut State, _call: CallId) {}
}

impl Stage {
    /// The stage, to be asked.
    pub(crate) fn handler(&self) -> &dyn StageHandler {
        match self {
            Self::Ringing(stage) => stage,
            Self::Waiting => &waiting::Waiting,
            Self::Bridged(stage) => stage,
            Self::Confirming(stage) => stage,
            Self::Clearing => &clearing::Clearing,
            Self::Telling(stage) => stage,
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
            Self::Reporting(stage) => stage,
            Self::HotDesk(stage) => stage,
            Self::SecureDtmf(stage) => stage,
            Self::Arriving(stage) => stage,
        }
    }
}

/// How a call ends whose caller has left before an answer.
pub(crate) fn unanswered_ending(cause: Cause) -> (Disposition, Cause) {
    match cause.status {
        200 | 487 => (Disposition::Abandoned, Cause::CANCELLED),
        // The node has refused the caller, for example because it was too busy to commit the call in time.
        _ if cause == Cause::FAILURE => (Disposition::Failed, cause),
        _ => (Disposition::Abandoned, cause),
    }
}

impl CallRow {
    /// Its state, as lists name it.
    pub fn state(&self) -> CallState {
        self.stage.handler().state(self)
    }
}
