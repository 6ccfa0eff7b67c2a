//! Transfers that the user has begun. Each of them counts as done only when an event says so.

use std::time::Instant;

use strowger_api::Event;

use super::act::{UserAction, WriteRequest};
use super::app::{App, Effect};
use crate::error::Failure;
use crate::transfer::{Transfer, TransferResult};

/// The transfer that a deed begins or completes.
fn transfer_of(deed: &UserAction) -> Option<Transfer> {
    match &deed.order {
        WriteRequest::Command(action) => Transfer::from_action(action),
        WriteRequest::Request(..) | WriteRequest::Operation(_) => None,
    }
}

impl App {
    /// Notes transfers before they are sent, because the event of their end may come before the answer.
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

    /// Takes in the answer to a deed. A transfer that was accepted has only begun.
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

    /// Tells the user of the transfers that have ended with this event.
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

    /// Events may have been missed, so the end of a transfer may never be told.
    pub(super) fn mark_transfers_unknown(&mut self) {
        if let Some(deed) = std::mem::take(&mut self.passing).pop() {
            let values = [("deed", deed.what.as_str())];
            let text = self.translations().format("result unknown, check the Calls view: {deed}", &values);
            self.show_error(text);
        }
    }
}
