//! Decides whether a caller hears an announcement when a call fails, and in which language.

use crate::call::CallRow;
use crate::ivr::announcement::Language;
use crate::site::Site;

impl CallRow {
    pub fn needs_failure_treatment(&self) -> bool {
        let is_answered = self.caller().is_some_and(|leg| self.is_served_leg(leg) && leg.is_established());
        // A campaign agent sees the result on screen, and an announcement would delay the next call.
        let is_campaign_agent = self.task.is_some() && self.from.extension.is_some() && self.transfers.is_empty();
        is_answered && !is_campaign_agent && self.emergency.is_none()
    }

    /// The language of the caller's queue, or else of the last menu, flow or mailbox.
    pub fn failure_language(&self, site: &Site) -> Language {
        let menu = self.menus.last();
        let exit = self.exits.last().filter(|exit| menu.is_none_or(|menu| menu.from < exit.at));
        let queue = self.queue_entry.as_ref().map(|entry| &entry.queue).or(exit.map(|exit| &exit.queue));
        match queue.and_then(|queue| site.queues.get(queue)) {
            Some(queue) => queue.treatment.language,
            None => site.ivr_language(menu.map(|menu| &menu.script)),
        }
    }
}
