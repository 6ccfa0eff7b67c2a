//! Detects whether a site uses system prompts from a prompt pack.

use super::{AfterHoursAction, Site};
use crate::ivr::announcement::Language;

impl Site {
    pub(crate) fn uses_prompt_pack(&self) -> bool {
        let queues = self.queues.values().map(|queue| queue.treatment.language);
        let mailboxes = self.mailboxes.all.values().map(|mailbox| mailbox.language);
        let rooms = self.rooms.values().map(|room| room.language);
        let closed = self.numbers.values().filter_map(|number| match number.hours.as_ref()?.1 {
            AfterHoursAction::Announce(language) => Some(language),
            AfterHoursAction::To(_) => None,
        });
        let mut languages = queues.chain(mailboxes).chain(rooms).chain(closed);
        languages.any(|language| matches!(language, Language::Pack(_)))
    }
}
