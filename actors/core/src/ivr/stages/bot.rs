//! A caller who talks to a voice bot. The row names the bot and has its data, so a new owner can reconnect.

use crate::call::CallRow;
use crate::call::stage::Stage;
use crate::ids::{CallId, HoursName, LegId};
use crate::ivr::flow::bot::{BotReport, BotSession, BotStatus};
use crate::limits;
use crate::operations::event::Value;
use crate::state::State;

impl CallRow {
    /// Records the start of a session, if the caller has just reached a bot step.
    pub(crate) fn open_bot_session(&mut self) {
        let bot = self.ivr().and_then(|ivr| ivr.bot.clone());
        if let Some((bot, visit)) = bot.zip(self.menus.last_mut()) {
            if visit.bots.len() >= limits::ANSWERS_PER_MENU {
                visit.bots.remove(0);
            }
            visit.bots.push(BotSession {
                bot,
                status: BotStatus::Connecting,
            });
        }
    }
}

impl State {
    /// Attaches a bot's data, and continues the flow if its session is over. A report of an earlier step changes nothing.
    pub(crate) fn bot_reported(
        &mut self,
        id: CallId,
        (leg, prompt): (LegId, u32),
        report: BotReport,
    ) -> Option<()> {
        let call = self
            .calls
            .get(&id)
            .filter(|call| call.caller().is_some_and(|caller| caller.id == leg))?;
        let ivr = call.ivr().filter(|ivr| ivr.run.prompt == prompt)?;
        let (bot, mut run) = (ivr.bot.clone()?, ivr.run.clone());
        let is_open = |hours: &HoursName| self.is_open(&call.tenant, hours);
        run.canaries = self.canary_choices(id);
        let (status, next) = run.apply_bot_report(self.site(&call.tenant)?, &is_open, &bot, report);
        let outcome = status.as_str();
        let visit = self.calls.get_mut(&id)?.menus.last_mut();
        if let Some(session) = visit.and_then(|visit| visit.bots.last_mut()) {
            session.status = status;
        }
        if let Some(next) = next {
            self.event(
                "call.bot_ended",
                id,
                [("bot", Value::from(bot)), ("outcome", outcome.into())],
            );
            let ending = self.advance_ivr(id, run, next)?;
            self.clear_call(id, ending);
        } else {
            self.attach_flow_data(id, &mut run);
            self.mark_canaries(id, &mut run);
            if let Stage::Ivr(ivr) = &mut self.calls.get_mut(&id)?.stage {
                ivr.run = run;
            }
        }
        Some(())
    }
}
