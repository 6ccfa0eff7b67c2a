//! [`CallRow`] methods for voice bot sessions.

use crate::call::CallRow;
use crate::collections::push_bounded;
use crate::ivr::flow::bot::{BotSession, BotStatus};
use crate::limits;

impl CallRow {
    pub fn bot_session(&self) -> Option<&BotSession> {
        self.ivr()?.bot.as_ref()?;
        self.menus.last()?.bots.last()
    }

    /// Records the start of a session, if the caller has just reached a bot step.
    pub fn open_bot_session(&mut self) {
        let bot = self.ivr().and_then(|ivr| ivr.bot.clone());
        if let Some((bot, session)) = bot.zip(self.menus.last_mut()) {
            let status = BotStatus::Connecting;
            push_bounded(&mut session.bots, limits::ANSWERS_PER_MENU, BotSession { bot, status });
        }
    }
}
