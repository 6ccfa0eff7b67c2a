//! Acknowledging an alarm.

use strowger_api::ops;

use super::{Plan, UserAction, WriteRequest};
use crate::console::app::App;
use crate::console::target::Target;
use crate::console::views::unacknowledged;

impl App {
    /// Asks first, because an acknowledgement cannot be undone.
    pub(super) fn plan_to_acknowledge(&self, target: &Target) -> Plan {
        let words = self.translations();
        let Some(alarm) = unacknowledged(&self.model, target) else {
            return Plan::No(words.translate("no alarm to acknowledge here").to_owned());
        };
        let code = ops::percent_encode(&alarm.code);
        Plan::Sure(UserAction {
            what: words.format("acknowledge alarm {code}", &[("code", code.as_str())]),
            order: WriteRequest::call(ops::alarm_acknowledge(&alarm.code)),
            back: None,
        })
    }
}
