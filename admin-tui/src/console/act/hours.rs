//! Night mode: an override of business hours until their next scheduled change.

use std::time::Instant;

use strowger_api::Action;

use super::{Plan, deed, follow_site};
use crate::console::app::App;
use crate::console::keys::Verb;
use crate::console::target::Target;
use crate::console::words::english;

impl App {
    /// Toggles night mode. Hours without a scheduled change ask for a duration.
    pub(super) fn plan_night_mode(&self, target: &Target, now: Instant) -> Plan {
        let Some(hours) = self.model.hours.iter().find(|one| one.name == target.id) else {
            return self.no_plan();
        };
        let open = hours.state != "open";
        if open && hours.overridden_until_at.is_some() {
            return self.plan(Verb::Follow, target);
        }

        let change = hours.next_change_at.as_deref().unwrap_or_default();
        let Some(ms) = self.model.until_ms(change, now) else {
            return self.plan(if open { Verb::Open } else { Verb::Close }, target);
        };
        let text = if open {
            english("open {hours} until {time}")
        } else {
            english("close {hours} until {time}")
        };
        let what = self.translations().format(
            text,
            &[
                ("hours", &hours.name),
                ("time", &self.model.local_time(change)),
            ],
        );
        let action = Action::HoursOverride {
            hours: hours.name.clone(),
            open: Some(open),
            for_s: Some(ms.div_ceil(1_000)),
        };
        Plan::Now(deed(what, action, Some(follow_site(hours.name.clone()))))
    }
}
