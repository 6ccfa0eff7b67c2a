//! Acknowledging an alarm.

use strowger_api::ops;

use super::{Plan, UserAction, WriteRequest};
use crate::console::app::App;
use crate::console::i18n::english;
use crate::console::target::Target;
use crate::console::views::find_unacknowledged;

impl App {
    /// Plans the acknowledgement with a confirmation, because it cannot be undone.
    pub(super) fn plan_acknowledge(&self, target: &Target) -> Plan {
        let Some(alarm) = find_unacknowledged(&self.model, target) else {
            return self.refuse(english("no alarm to acknowledge here"));
        };
        let code = ops::percent_encode(&alarm.code);
        let description = self.translations().format("acknowledge alarm {code}", &[("code", code)]);
        let request = WriteRequest::call(ops::alarm_acknowledge(&alarm.code));
        Plan::Confirm(UserAction::new(&description, request, None))
    }
}
