//! The audio and call state while an outage notice is played.

use crate::acd::outage::CALLBACK_DIGIT;
use crate::call::reconcile::{Audio, CallObserved};
use crate::call::stage::{OutageNotice, Stage};
use crate::call::stages::StageView;
use crate::call::{CallRow, LegRow};
use crate::call_state::CallState;
use crate::ivr::announcement::{Announcement, DtmfDigit, QueueAnnouncement};

impl StageView for OutageNotice {
    fn state(&self, _call: &CallRow) -> CallState {
        CallState::Announcing
    }

    fn audio(&self, call: &CallRow, leg: &LegRow, _observed: &CallObserved) -> Audio {
        match (self.notice, self.offer) {
            _ if !call.is_caller_leg(leg) => Audio::Silence,
            (Some(notice), _) => Audio::MenuPrompt(notice, 0),
            (None, Some(language)) => {
                let offer =
                    QueueAnnouncement { callback: DtmfDigit::parse(CALLBACK_DIGIT), ..QueueAnnouncement::default() };
                Audio::Say(language, Announcement::Waiting(offer))
            }
            (None, None) => Audio::Silence,
        }
    }

    fn survives_failover(&self, _call: &CallRow) -> bool {
        true
    }
}

impl CallRow {
    pub fn enter_outage(&mut self, stage: OutageNotice) {
        self.stage = Stage::Outage(stage);
    }

    /// True if this digit requests a callback now. It also works during the notice.
    pub fn accepts_outage_callback(&self, digit: DtmfDigit) -> bool {
        digit.as_char() == CALLBACK_DIGIT && matches!(&self.stage, Stage::Outage(stage) if stage.offer.is_some())
    }
}
