//! The echo test: its audio and call state.

use crate::call::reconcile::{Audio, CallObserved};
use crate::call::stage::EchoTest;
use crate::call::stages::StageView;
use crate::call::{CallRow, LegRow};
use crate::call_state::CallState;
use crate::ivr::announcement::Announcement;

impl StageView for EchoTest {
    fn state(&self, _call: &CallRow) -> CallState {
        CallState::Announcing
    }

    fn audio(&self, _call: &CallRow, leg: &LegRow, _observed: &CallObserved) -> Audio {
        match self.intro {
            Some(language) => Audio::Say(language, Announcement::EchoIntro),
            None => Audio::Mix([leg.id].into()),
        }
    }

    fn survives_failover(&self, _call: &CallRow) -> bool {
        true
    }
}
