//! Per-stage handling of answers, hangups, DTMF and deadlines, dispatched through [`StageHandler`].
//!
//! A new stage needs a [`Stage`] variant and an `impl StageView` in the model and, in this crate, an `impl
//! StageHandler` in its domain's `stages` directory and an arm in [`handler`]. A stage that only plays audio implements
//! `PlaybackAudio` and `PlaybackStage` instead.

mod announcement;
mod awaiting_ack;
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
use strowger_model::ivr::announcement::DtmfDigit;

use crate::Engine;

/// Event handlers of a stage. `self` is a copy of the stage's data; the engine holds the call's row.
pub(crate) trait StageHandler {
    /// An outbound leg was answered. By default the call counts as answered elsewhere, and the leg ends.
    fn on_answer(&self, engine: &mut Engine, call: CallId, leg: &LegRow) {
        engine.mark_ending(call, leg.id, Cause::ANSWERED_ELSEWHERE);
    }

    /// Our answer to the caller is committed.
    fn on_caller_answered(&self, _engine: &mut Engine, _call: CallId) {}

    /// The call's disposition and cause when the caller, or a transferee in the caller's role, hangs up. `None` defers
    /// to [`StageHandler::on_leg_ended`].
    fn caller_hangup_ending(&self, cause: Cause) -> Option<(Disposition, Cause)>;

    /// Another leg has ended, with the cause in its row. Afterwards, an agent with no leg left in the call is released.
    fn on_leg_ended(&self, _engine: &mut Engine, _call: CallId, _leg: &LegRow) {}

    /// A call deadline has expired. It may have been set by an earlier stage.
    fn on_deadline(&self, engine: &mut Engine, call: CallId);

    /// An outbound leg has timed out without any response.
    fn on_no_response(&self, _engine: &mut Engine, _call: CallId, _leg: LegId) {}

    /// The stage's tone or announcement has finished playing.
    fn on_playback_finished(&self, _engine: &mut Engine, _call: CallId) {}

    fn on_dtmf(&self, _engine: &mut Engine, _call: CallId, _digit: DtmfDigit) {}

    /// The caller is confirmed: media, or the ACK of our answer, has arrived.
    fn on_caller_confirmed(&self, _engine: &mut Engine, _call: CallId) {}
}

pub(crate) fn handler(stage: &Stage) -> &dyn StageHandler {
    match stage {
        Stage::Ringing(stage) => stage,
        Stage::Waiting => &Waiting,
        Stage::Bridged(stage) => stage,
        Stage::ErrorTone(stage) => stage,
        Stage::Clearing => &Clearing,
        Stage::Announcement(stage) => stage,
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
        Stage::FeatureCodeResult(stage) => stage,
        Stage::HotDesk(stage) => stage,
        Stage::SecureDtmf(stage) => stage,
        Stage::AwaitingAck(stage) => stage,
    }
}

pub(crate) fn unanswered_ending(cause: Cause) -> (Disposition, Cause) {
    match cause.status {
        200 | 487 => (Disposition::Abandoned, Cause::CANCELLED),
        // The node rejected the caller, for example because it was too busy to commit the call in time.
        _ if cause == Cause::FAILURE => (Disposition::Failed, cause),
        _ => (Disposition::Abandoned, cause),
    }
}
