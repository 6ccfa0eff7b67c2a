//! The stages of a call, one file for each: what its legs hear there, and what an answer, the end
//! of a leg, a key, a deadline or the death of a node means. The rest of the core asks the stage
//! through `Step`.
//!
//! A new stage is a file here with its data and an `impl Step`, a variant of [`Stage`], and a line
//! in `Stage::step`. If the exchange only plays something to the caller there, `impl Announces` is enough.

mod announcing;
mod arriving;
mod bridged;
mod clearing;
mod collecting;
mod conference;
mod confiding;
mod confirming;
mod consulting;
mod dialling;
mod entering;
mod fetching;
mod guided;
mod hearing;
mod leading;
mod leaving;
mod mailbox;
mod offering;
mod parked;
mod prompting;
mod replaying;
mod reporting;
mod ringing;
mod saying;
mod spoken;
mod talk;
mod telling;
mod unplayed;
mod waiting;

use self::announcing::{ANSWERED, Announces};
pub use self::arriving::Arriving;
pub use self::bridged::Bridged;
pub use self::collecting::{Collecting, CollectingStep};
pub use self::conference::Conference;
pub use self::confiding::Confiding;
pub use self::consulting::{Consulting, Dials};
pub(crate) use self::dialling::Anchor;
pub use self::dialling::Dialling;
pub use self::entering::Entering;
pub use self::fetching::Fetching;
pub use self::guided::Guided;
pub use self::hearing::Hearing;
pub use self::leaving::{Leaving, LeavingStep};
pub use self::mailbox::Speaking;
pub use self::offering::Offering;
pub use self::parked::Parked;
pub use self::prompting::Prompting;
pub use self::replaying::Replaying;
pub use self::ringing::Ringing;
pub use self::saying::Saying;
pub use self::spoken::SpokenAnswer;
pub use self::telling::Telling;
use super::State;
use crate::call::{CallRow, Cause, Disposition, LegRow, Stage};
use crate::call_state::CallState;
use crate::ids::{CallId, LegId};
use crate::ivr::speech::Key;
use crate::reconcile::{Audio, CallObserved};

/// A stage of a call. `self` is what the row says of the stage; `state` holds the row itself.
pub(crate) trait Step {
    /// The state of the call, as lists name it.
    fn state(&self, call: &CallRow) -> CallState;

    /// The audio that a leg should hear.
    fn audio(&self, call: &CallRow, leg: &LegRow, observed: &CallObserved) -> Audio;

    /// True when another node can go on with the call if it can resume the caller's leg.
    fn survives_takeover(&self, call: &CallRow) -> bool;

    /// The party that the call cannot be without in this stage, if it has left.
    fn missing_party(&self, call: &CallRow) -> Option<&'static str> {
        let is_here = call.caller().is_some_and(LegRow::is_live);
        (!is_here).then_some("caller")
    }

    /// A party that we called has answered on this leg. Unless the stage takes the answer, somebody
    /// else got the call, and the leg ends.
    fn answered(&self, state: &mut State, call: CallId, leg: &LegRow) {
        state.mark_ending(call, leg.id, Cause::ELSEWHERE);
    }

    /// Our answer to the caller is committed.
    fn caller_up(&self, _state: &mut State, _call: CallId) {}

    /// How the call ends when the caller hangs up, or the party that was passed on in the caller's
    /// place. `None` if [`Step::left`] decides that.
    fn caller_left(&self, cause: Cause) -> Option<(Disposition, Cause)>;

    /// Another leg has ended, and its row says why. Afterwards an agent without a leg in the call is
    /// free.
    fn left(&self, _state: &mut State, _call: CallId, _leg: &LegRow) {}

    /// A deadline of the call has passed: one of this stage, or of an earlier one.
    fn due(&self, state: &mut State, call: CallId);

    /// The phone of an outgoing leg has not reacted at all for a while.
    fn silent(&self, _state: &mut State, _call: CallId, _leg: LegId) {}

    /// The caller has heard all of the tone or announcement that ends the call.
    fn played(&self, _state: &mut State, _call: CallId) {}

    /// The caller has pressed a key.
    fn key(&self, _state: &mut State, _call: CallId, _key: Key) {}

    /// Something has come from the caller that the call awaits: sound, or the ACK of our answer.
    fn heard(&self, _state: &mut State, _call: CallId) {}
}

impl Stage {
    /// The stage, to be asked.
    pub(crate) fn step(&self) -> &dyn Step {
        match self {
            Self::Ringing(stage) => stage,
            Self::Waiting => &waiting::Waiting,
            Self::Bridged(stage) => stage,
            Self::Confirming(stage) => stage,
            Self::Clearing => &clearing::Clearing,
            Self::Telling(stage) => stage,
            Self::Dialling(stage) => stage,
            Self::Offering(stage) => stage,
            Self::Prompting(stage) => stage,
            Self::Fetching(stage) => stage,
            Self::Parked(stage) => stage,
            Self::Consulting(stage) => stage,
            Self::Conference(stage) => stage,
            Self::Entering(stage) => stage,
            Self::Replaying(stage) => stage,
            Self::Guided(stage) => stage.as_ref(),
            Self::Saying(stage) => stage,
            Self::Leaving(stage) => stage,
            Self::Collecting(stage) => stage,
            Self::Hearing(stage) => stage,
            Self::Reporting(stage) => stage,
            Self::Confiding(stage) => stage,
            Self::Arriving(stage) => stage,
        }
    }
}

/// How a call ends whose caller has left before an answer.
fn unanswered(cause: Cause) -> (Disposition, Cause) {
    match cause.status {
        200 | 487 => (Disposition::Abandoned, Cause::CANCELLED),
        // The node has refused the caller, for example because it was too busy to commit the call in time.
        _ if cause == Cause::FAILURE => (Disposition::Failed, cause),
        _ => (Disposition::Abandoned, cause),
    }
}
