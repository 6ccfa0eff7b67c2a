//! Preflight checks for dialling or calling back an abandoned caller.

use super::Plan;
use crate::console::app::App;
use crate::console::i18n::english;
use crate::console::model::Topic;

impl App {
    /// Returns a refusal if no callback can be scheduled for the caller.
    pub(super) fn check_callback(&self, caller: &str, name: &str) -> Option<Plan> {
        let abandoned = self.model.abandoned.iter().find(|abandoned_caller| abandoned_caller.id == caller)?;
        let text = match (abandoned.no_callback.as_deref()?, &abandoned.dial) {
            ("queue", Some(_)) => english("callbacks are disabled for queue {queue}; press c to call {who} now"),
            ("queue", None) => english("callbacks are disabled for queue {queue}"),
            _ => english("no outbound route for a callback to {who}"),
        };
        let values = [("queue", abandoned.queue.as_str()), ("who", name)];
        Some(Plan::Refuse(self.translations().format(text, &values)))
    }

    pub(super) fn plan_no_route(&self, name: &str, is_customer: bool) -> Plan {
        // A supervisor scoped to some queues cannot list trunks.
        let knows_trunks = self.model.scheduler.is_loaded(Topic::Trunks) && !self.is_rejected(Topic::Trunks);
        let text = if is_customer {
            english("{who} has no phone number")
        } else if knows_trunks && self.model.trunks.is_empty() {
            english("cannot call {who}: no outbound routes are configured")
        } else {
            english("cannot call {who}: no outbound route matches")
        };
        Plan::Refuse(self.translations().format(text, &[("who", name)]))
    }
}
