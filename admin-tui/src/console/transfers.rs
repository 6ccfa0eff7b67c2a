//! Tracks transfers started by the user. A transfer completes only when an event confirms it.

use std::time::Instant;

use strowger_api::Event;

use super::action::{UserAction, WriteRequest};
use super::app::{App, Effect};
use crate::error::Failure;
use crate::transfer::{Transfer, TransferResult};

/// The transfer that an action starts or completes.
fn transfer_of(user_action: &UserAction) -> Option<Transfer> {
    match &user_action.request {
        WriteRequest::Command(action) => Transfer::from_action(action),
        WriteRequest::Request(..) | WriteRequest::Operation(_) => None,
    }
}

impl App {
    /// Registers transfers before sending, because the completion event may arrive before the response.
    pub(super) fn track_transfers(&mut self, effects: &[Effect]) {
        for effect in effects {
            let Effect::Execute(user_action) = effect else {
                continue;
            };
            if let WriteRequest::Command(action) = &user_action.request {
                let is_cancelled = |transfer: Transfer| transfer.is_cancelled_by(action);
                self.pending_transfers.retain(|started| !transfer_of(started).is_some_and(is_cancelled));
            }
            if transfer_of(user_action).is_some() {
                self.pending_transfers.push(UserAction::clone(user_action));
                self.last_action_at = None;
            }
        }
    }

    /// Handles an action's response. An accepted transfer is still pending.
    pub(super) fn on_action_response(&mut self, action: UserAction, outcome: Result<(), Failure>, now: Instant) {
        if transfer_of(&action).is_some() {
            if outcome.is_ok() {
                return;
            }
            if let Some(index) = self.pending_transfers.iter().rposition(|pending| *pending == action) {
                self.pending_transfers.remove(index);
            }
        }
        self.show_result(action, outcome, now);
    }

    /// Reports the transfers that this event ends.
    pub(super) fn end_transfers(&mut self, event: &Event, now: Instant) {
        for action in std::mem::take(&mut self.pending_transfers) {
            let Some(result) = transfer_of(&action).and_then(|transfer| transfer.result(event)) else {
                self.pending_transfers.push(action);
                continue;
            };
            self.is_dirty = true;
            match result {
                TransferResult::Completed => self.show_result(action, Ok(()), now),
                TransferResult::Failed(reason) => {
                    let translations = self.translations();
                    let values = [("deed", action.description.as_str()), ("why", translations.translate(reason))];
                    let text = translations.format("failed: {deed}: {why}", &values);
                    self.show_error(text);
                }
            }
        }
    }

    /// Called when events may have been missed, so a transfer's result may never arrive.
    pub(super) fn mark_transfers_unknown(&mut self) {
        if let Some(action) = std::mem::take(&mut self.pending_transfers).pop() {
            let values = [("deed", action.description.as_str())];
            let text = self.translations().format("result unknown, check the Calls view: {deed}", &values);
            self.show_error(text);
        }
    }
}
