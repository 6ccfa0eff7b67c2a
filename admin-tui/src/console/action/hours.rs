//! Night mode: an override of business hours until their next scheduled change, or until it is toggled off.

use std::time::Instant;

use strowger_api::Action;

use super::{Plan, clear_override, command_action};
use crate::console::app::App;
use crate::console::i18n::english;
use crate::console::keys::Verb;
use crate::console::target::Target;

/// Duration of an override that lasts until toggled off: one day less than the maximum, to allow for clock skew.
const UNTIL_TOGGLED_S: u64 = 365 * 86_400;

impl App {
    /// Toggles night mode. If the business hours have no upcoming scheduled change, prompts for a duration.
    pub(super) fn plan_night_mode(&self, target: &Target, now: Instant) -> Plan {
        let Some(hours) = self.model.hours.iter().find(|hours| hours.name == target.id) else {
            return self.refuse_unavailable();
        };
        let open = hours.state != "open";
        if open && hours.overridden_until_at.is_some() {
            return self.plan(Verb::ClearOverride, target);
        }

        let change = hours.next_change_at.as_deref().unwrap_or_default();
        let (text, for_s) = match self.model.until_ms(change, now) {
            _ if !open && hours.night_until_toggled => (english("close {hours} until toggled"), UNTIL_TOGGLED_S),
            None => return self.plan(if open { Verb::ForceOpen } else { Verb::ForceClosed }, target),
            Some(ms) if open => (english("open {hours} until {time}"), ms.div_ceil(1_000)),
            Some(ms) => (english("close {hours} until {time}"), ms.div_ceil(1_000)),
        };
        let description =
            self.translations().format(text, &[("hours", &hours.name), ("time", &self.model.local_time(change))]);
        let action = Action::HoursOverride { hours: hours.name.clone(), open: Some(open), for_s: Some(for_s) };
        let action = command_action(description, action, Some(clear_override(hours.name.clone())));
        // After hours, a user who toggles night mode probably does not mean to open, so confirm.
        Plan::confirm_if(open, action)
    }
}
