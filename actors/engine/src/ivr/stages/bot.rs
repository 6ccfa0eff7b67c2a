//! Voice bot sessions. The call row holds the bot's name and data, so a new owner can reconnect.

use strowger_model::call::stage::Stage;
use strowger_model::call::{Cause, Disposition};
use strowger_model::command::Rejection;
use strowger_model::ids::{CallId, Extension, HoursName, LegId, QueueName};
use strowger_model::ivr::flow::IvrAction;
use strowger_model::ivr::flow::bot::{BotReport, BotStatus};
use strowger_model::operations::event::Value;
use strowger_model::site::{IvrTarget, Site, Target};

use crate::Engine;

impl Engine {
    /// Attaches a bot's data, and continues the flow if its session has ended. Reports for earlier steps are ignored.
    pub(crate) fn bot_reported(&mut self, id: CallId, (leg, prompt): (LegId, u32), report: BotReport) -> Option<()> {
        let call = self.state.calls.get(&id).filter(|call| call.caller().is_some_and(|caller| caller.id == leg))?;
        let ivr = call.ivr().filter(|ivr| ivr.run.prompt == prompt)?;
        let (bot, mut run) = (ivr.bot.clone()?, ivr.run.clone());
        let is_open = |hours: &HoursName| self.is_open(&call.tenant, hours);
        run.canaries = self.canary_choices(id);
        let error = report.error.clone();
        let (status, next) = run.apply_bot_report(self.site(&call.tenant)?, &is_open, &bot, report);
        let outcome = status.as_str();
        if status != BotStatus::Connecting {
            self.evaluate_bot_session(id, &status, &error);
        }
        if matches!(status, BotStatus::Failed(_)) {
            for ringing in self.refund_calls_to_failed_bots() {
                self.clear_call(ringing, (Disposition::Failed, Cause::CANCELLED));
            }
        }
        let menu = self.state.calls.get_mut(&id)?.menus.last_mut();
        if let Some(session) = menu.and_then(|menu| menu.bots.last_mut()) {
            session.status = status;
        }
        if let Some(next) = next {
            self.event("call.bot_ended", id, [("bot", Value::from(bot)), ("outcome", outcome.into())]);
            let ending = self.advance_ivr(id, run, next)?;
            self.fail_call(id, ending);
        } else {
            self.attach_flow_data(id, &mut run);
            self.mark_canaries(id, &mut run);
            if let Stage::Ivr(ivr) = &mut self.state.calls.get_mut(&id)?.stage {
                ivr.run = run;
            }
        }
        Some(())
    }

    /// Ends a bot session with a blind transfer by command. `None` if the caller is not at a bot step.
    pub(crate) fn transfer_from_bot(&mut self, id: CallId, to: &str) -> Option<Result<(), Rejection>> {
        let call = self.state.calls.get(&id).filter(|_| self.has_level(3))?;
        let (bot, run) = (call.bot_session()?.bot.clone(), call.ivr()?.run.clone());
        let site = self.site(&call.tenant)?;
        let step = run.bot_step(site).into_iter();
        let exit_target = step.flat_map(|step| step.handover.iter().chain([&step.otherwise])).find_map(|exit| {
            let IvrTarget::To(target) = exit else {
                return None;
            };
            let is_number = matches!(target, Target::External(number) if number == to);
            (is_number || exit.to_string() == to).then(|| target.clone())
        });
        let Some(target) = exit_target.or_else(|| internal_target(site, to)) else {
            return Some(Err(Rejection::NoBotDestination(to.to_owned())));
        };
        let status = BotStatus::Handover(IvrTarget::To(target.clone()).to_string());
        self.evaluate_bot_session(id, &status, "");
        self.event("call.bot_ended", id, [("bot", Value::from(bot)), ("outcome", status.as_str().into())]);
        self.state.calls.get_mut(&id)?.menus.last_mut()?.bots.last_mut()?.status = status;
        self.continue_ivr(id, run, IvrAction::Exit(target));
        Some(Ok(()))
    }
}

/// Resolves `to` to an extension, a number's target or a queue. Other destinations are not allowed, because a bot has
/// no extension and therefore no dialling permissions.
pub(crate) fn internal_target(site: &Site, to: &str) -> Option<Target> {
    let extension = Extension::from(to.strip_prefix("extension:").unwrap_or(to));
    if site.extensions.contains_key(&extension) {
        return Some(Target::Extension(extension));
    }
    let queue = QueueName::from(to.strip_prefix("queue:").unwrap_or(to));
    let number = site.numbers.get(to).map(|number| number.target.clone());
    number.or_else(|| site.queues.contains_key(&queue).then_some(Target::Queue(queue)))
}
