//! CRM: the methods of a call's rows that this domain uses.

use crate::call::CallRow;

impl CallRow {
    /// True while no agent is offered the call, because it may soon be known who calls.
    pub fn awaits_screen_pop(&self) -> bool {
        self.card.as_ref().is_some_and(|card| card.until.is_some())
    }
}
