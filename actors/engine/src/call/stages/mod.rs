//! How each stage of a call reacts to an answer, a hangup, DTMF and a deadline. Rules reach a stage through
//! [`StageHandler`].
//!
//! A new stage needs a variant of [`Stage`] and an `impl StageView` in the model, and here an `impl StageHandler` in
//! the `stages` folder of its domain and a line in [`handler`]. A stage that only plays audio implements
//! `PlaybackAudio` and `PlaybackStage` instead.

mod announcement;
mod arriving;
mod bridged;
mod clearing;
mod connect;
mod failure;
mod missing_audio;
mod party_loss;
pub(crate) mod playback;
mod ringing;
mod routing;

use strowger_model::acd::stages::waiting::Waiting;
use strowger_model::call::stage::Stage;
use strowger_model::call::stages::clearing::Clearing;
use strowger_model::call::{Cause, Disposition, LegRow};
use strowger_model::ids::{CallId, LegId};
use strowger_model::ivr::speech::DtmfDigit;

use crate::Engine;

/// How a stage reacts to events. `self` is a copy of the stage's data; the engine holds the call's row.
pub(crate) trait StageHandler {
    /// A party that we called has answered on this leg. Unless the stage takes the answer, somebody
    /// else got the call, and the leg ends.
    fn on_answer(&self, engine: &mut Engine, call: CallId, leg: &LegRow) {
        engine.mark_ending(call, leg.id, Cause::ELSEWHERE);
    }

    /// Our answer to the caller is committed.
    fn on_caller_answered(&self, _engine: &mut Engine, _call: CallId) {}

    /// How the call ends when the caller hangs up, or the party that was passed on in the caller's
    /// place. `None` if [`StageHandler::on_leg_ended`] decides that.
    fn caller_hangup_ending(&self, cause: Cause) -> Option<(Disposition, Cause)>;

    /// Another leg has ended, and its row says why. Afterwards an agent without a leg in the call is
    /// free.
    fn on_leg_ended(&self, _engine: &mut Engine, _call: CallId, _leg: &LegRow) {}

    /// A deadline of the call has passed: one of this stage, or of an earlier one.
    fn on_deadline(&self, engine: &mut Engine, call: CallId);

    /// The phone of an outgoing leg has not reacted at all for a while.
    fn on_no_response(&self, _engine: &mut Engine, _call: CallId, _leg: LegId) {}

    /// The caller has heard all of the tone or announcement that ends the call.
    fn on_playback_finished(&self, _engine: &mut Engine, _call: CallId) {}

    fn on_dtmf(&self, _engine: &mut Engine, _call: CallId, _key: DtmfDigit) {}

    /// Something has come from the caller that the call awaits: sound, or the ACK of our answer.
    fn on_caller_confirmed(&self, _engine: &mut Engine, _call: CallId) {}
}

pub(crate) fn handler(stage: &Stage) -> &dyn StageHandler {
    match stage {
        Stage::Ringing(stage) => stage,
        Stage::Waiting => &Waiting,
        Stage::Bridged(stage) => stage,
        Stage::Confirming(stage) => stage,
        Stage::Clearing => &Clearing,
        Stage::Telling(stage) => stage,
        Stage::Dialling(stage) => stage,
        Stage::Offering(stage) => stage,
        Stage::Originating(stage) => stage,
        Stage::Preview(stage) => stage,
        Stage::Outdial(stage) => stage,
        Stage::Detecting(stage) => stage,
        Stage::Connecting(stage) => stage,
        Stage::AbandonMessage(stage) => stage,
        Stage::Pickup(stage) => stage,
        Stage::Parked(stage) => stage,
        Stage::SlotReserved(stage) => stage,
        Stage::Paging(stage) => stage,
        Stage::EchoTest(stage) => stage,
        Stage::Training(stage) => stage,
        Stage::Fax(stage) => stage,
        Stage::Outage(stage) => stage,
        Stage::Consulting(stage) => stage,
        Stage::Conference(stage) => stage,
        Stage::ConferencePin(stage) => stage,
        Stage::Replaying(stage) => stage,
        Stage::Ivr(stage) => stage.as_ref(),
        Stage::TtsPreview(stage) => stage,
        Stage::VoicemailDeposit(stage) => stage,
        Stage::VoicemailRetrieval(stage) => stage,
        Stage::VoicemailPreview(stage) => stage,
        Stage::Reporting(stage) => stage,
        Stage::HotDesk(stage) => stage,
        Stage::SecureDtmf(stage) => stage,
        Stage::Arriving(stage) => stage,
    }
}

pub(crate) fn unanswered_ending(cause: Cause) -> (Disposition, Cause) {
    match cause.status {
        200 | 487 => (Disposition::Abandoned, Cause::CANCELLED),
        // The node has refused the caller, for example because it was too busy to commit the call in time.
        _ if cause == Cause::FAILURE => (Disposition::Failed, cause),
        _ => (Disposition::Abandoned, cause),
    }
}
