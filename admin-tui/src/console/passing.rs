//! Tracks transfers started by the user. A transfer completes only when an event confirms it.

use std::time::Instant;

use strowger_api::Event;

use super::act::{UserAction, WriteRequest};
use super::app::{App, Effect};
use crate::error::Failure;
use crate::transfer::{Transfer, TransferResult};

/// The transfer that an action starts or completes.
fn transfer_of(deed: &UserAction) -> Option<Transfer> {
    match &deed.order {
        WriteRequest::Command(action) => Transfer::from_action(action),
        WriteRequest::Request(..) | WriteRequest::Operation(_) => None,
    }
}

impl App {
    /// Registers transfers before sending, because the completion event may arrive before the response.
    pub(super) fn track_transfers(&mut self, effects: &[Effect]) {
        for effect in effects {
            let Effect::Do(deed) = effect else {
                continue;
            };
            if let WriteRequest::Command(action) = &deed.order {
                let is_taken_back = |one: Transfer| one.is_cancelled_by(action);
                self.passing.retain(|begun| !transfer_of(begun).is_some_and(is_taken_back));
            }
            if transfer_of(deed).is_some() {
                self.passing.push(UserAction::clone(deed));
                self.done_at = None;
            }
        }
    }

    /// Handles an action's response. An accepted transfer is still pending.
    pub(super) fn on_action_response(&mut self, deed: UserAction, outcome: Result<(), Failure>, now: Instant) {
        if transfer_of(&deed).is_some() {
            if outcome.is_ok() {
                return;
            }
            if let Some(place) = self.passing.iter().rposition(|one| *one == deed) {
                self.passing.remove(place);
            }
        }
        self.show_result(deed, outcome, now);
    }

    /// Reports the transfers that this event ends.
    pub(super) fn end_transfers(&mut self, event: &Event, now: Instant) {
        for deed in std::mem::take(&mut self.passing) {
            let Some(ending) = transfer_of(&deed).and_then(|one| one.result(event)) else {
                self.passing.push(deed);
                continue;
            };
            self.is_dirty = true;
            match ending {
                TransferResult::Taken => self.show_result(deed, Ok(()), now),
                TransferResult::Failed(why) => {
                    let words = self.translations();
                    let values = [("deed", deed.what.as_str()), ("why", words.translate(why))];
                    let text = words.format("failed: {deed}: {why}", &values);
                    self.show_error(text);
                }
            }
        }
    }

    /// Called when events may have been missed, so a transfer's result may never arrive.
    pub(super) fn mark_transfers_unknown(&mut self) {
        if let Some(deed) = std::mem::take(&mut self.passing).pop() {
            let values = [("deed", deed.what.as_str())];
            let text = self.translations().format("result unknown, check the Calls view: {deed}", &values);
            self.show_error(text);
        }
    }
}
