//! Feeds session results into a voice bot's circuit breaker. Only bots used by a campaign have one.
//!
//! A health probe has no callee and may pass although real sessions fail. A successful probe therefore only half-opens
//! the breaker, which allows one trial call.

use strowger_model::breaker::{BreakerRow, CallProvider, FailedItem};
use strowger_model::call::CallRow;
use strowger_model::command::Reply;
use strowger_model::deadline::Deadline;
use strowger_model::ids::{CallId, TenantId};
use strowger_model::ivr::flow::bot::{BotFailure, BotStatus};
use strowger_model::limits;
use strowger_state::breaker::BreakerKey;

use crate::Engine;

#[derive(Clone, Copy, PartialEq, Eq)]
enum SessionFault {
    /// An error before any response, which only the bot can have caused.
    Refused,
    /// No response in time. The bot may have waited for the callee to speak.
    Silent,
    /// The call ended before any response.
    Hangup,
    /// An error soon after the first response.
    Aborted,
}

impl Engine {
    pub(crate) fn bot_recovered(&mut self, tenant: TenantId, bot: String) -> Reply {
        let key = (tenant, CallProvider::Bot(bot));
        if let Some(open) = self.state.breakers.get_mut(&key).and_then(|row| row.open.as_mut()) {
            open.is_half_open = true;
        }
        Reply::Done
    }

    /// Counts a session that has lasted long enough as a success.
    pub(crate) fn confirm_bot_session(&mut self, id: CallId) -> Option<()> {
        let since = self.auto_dial_of(id)?.bot_active_at?;
        (self.state.meta.now.since(since) >= limits::BOT_HEALTHY_MS).then_some(())?;
        self.evaluate_bot_session(id, &BotStatus::Completed, "")
    }

    /// Updates the breaker with the new status of a call's bot session. `Connecting` denotes the end of the call.
    pub(crate) fn evaluate_bot_session(&mut self, id: CallId, status: &BotStatus, error: &str) -> Option<()> {
        use BotFailure::{Disconnected, Idle, InvalidMessage, MaxDuration, Timeout, Unreachable};
        let call = self.state.calls.get(&id).filter(|_| self.has_level(3))?;
        let session =
            call.bot_session().filter(|session| matches!(session.status, BotStatus::Connecting | BotStatus::Active))?;
        self.site(&call.tenant).filter(|site| site.is_campaign_bot(&session.bot))?;
        let key = (call.tenant.clone(), CallProvider::Bot(session.bot.clone()));
        let (dialled, now) = (call.caller().map(|leg| (leg.id, leg.started_at))?, self.state.meta.now);
        let fault = match (status, session.status == BotStatus::Active) {
            (BotStatus::Active, true) => return None,
            (BotStatus::Active, false) => {
                if self.state.breakers.get(&key).is_some_and(BreakerRow::is_cleared_by_progress) {
                    self.record_leg_success(&key, dialled);
                }
                let dial = self.auto_dial_mut(id).filter(|dial| dial.bot_served != Some(true))?;
                (dial.bot_served, dial.bot_active_at, dial.refund) = (Some(true), Some(now), None);
                // The bot may still fail soon after its first response, so the session is confirmed only after this
                // delay.
                self.state.set_deadline(now.plus(limits::BOT_HEALTHY_MS), Deadline::Call(id));
                return Some(());
            }
            (BotStatus::Connecting, false) => SessionFault::Hangup,
            (BotStatus::Failed(Timeout | Idle | MaxDuration), false) => SessionFault::Silent,
            (BotStatus::Failed(Unreachable | Disconnected | InvalidMessage), false) => SessionFault::Refused,
            (BotStatus::Failed(Unreachable | Disconnected | InvalidMessage | Timeout), true) => {
                let dial = self.auto_dial_mut(id)?;
                dial.bot_active_at.take()?;
                dial.bot_served = None;
                SessionFault::Aborted
            }
            (BotStatus::Connecting | BotStatus::Completed | BotStatus::Handover(_) | BotStatus::Failed(_), _) => {
                self.record_leg_success(&key, dialled);
                let dial = self.auto_dial_mut(id)?;
                (dial.bot_served, dial.bot_active_at, dial.refund) = (Some(true), None, None);
                return Some(());
            }
        };
        let mut reason = match fault {
            SessionFault::Silent | SessionFault::Hangup => "it sent no audio".to_owned(),
            SessionFault::Refused | SessionFault::Aborted if error.is_empty() => {
                format!("it {status}")
            }
            SessionFault::Refused | SessionFault::Aborted => error.to_owned(),
        };
        reason.truncate(reason.floor_char_boundary(limits::CARRIER_TEXT_BYTES));
        self.fail_bot_session(&key, id, fault, &reason)
    }

    fn fail_bot_session(&mut self, key: &BreakerKey, id: CallId, fault: SessionFault, reason: &str) -> Option<()> {
        let call = self.state.calls.get(&id)?;
        let task = call.task.as_ref().filter(|_| call.is_unattended() && call.answered_at.is_none());
        let (task, leg) = (task.map(|task| task.id), call.caller()?.id);
        if fault == SessionFault::Hangup && task.is_none() {
            return None;
        }
        let was_refunded = self.auto_dial_of(id).is_some_and(|dial| dial.refunds.after_ringing > 0);
        let row = self.breaker_mut(key);
        // If an otherwise healthy bot fails the same task again, the failure is charged to the task.
        let is_charged =
            matches!(fault, SessionFault::Hangup | SessionFault::Aborted) || was_refunded && row.open.is_none();
        row.add_failure(FailedItem {
            item: id.0,
            leg,
            provider_faults: 0,
            is_suspect: false,
            is_late: fault == SessionFault::Aborted,
            charged: task.filter(|_| is_charged).map(|task| (task, id)),
        });
        let is_open =
            row.open.is_some() || fault == SessionFault::Refused && !is_charged || self.has_bot_streak(key, id);
        if is_open {
            let open = self.open_breaker(key, reason);
            open.needs_audio |= matches!(fault, SessionFault::Silent | SessionFault::Hangup);
            if std::mem::take(&mut open.is_half_open) {
                open.probes = open.probes.saturating_add(1);
            }
        }
        let dial = self.auto_dial_mut(id).filter(|dial| task.is_some() && dial.bot_served != Some(true))?;
        dial.bot_served = Some(false);
        if is_open || !is_charged {
            dial.refund = dial.refunds.refund_after_ringing(format!("{}: {reason}", key.1));
        }
        Some(())
    }

    /// Whether enough consecutive sessions have failed to open the breaker. A still active session that was dialled
    /// between them breaks the streak.
    fn has_bot_streak(&self, key: &BreakerKey, failed: CallId) -> bool {
        let legs = self.state.breakers.get(key).and_then(BreakerRow::tripping_legs);
        let (Some((first, last)), CallProvider::Bot(bot)) = (legs, &key.1) else {
            return false;
        };
        !self.state.calls.values().any(|call| {
            call.id != failed
                && call.caller().is_some_and(|leg| (first..last).contains(&leg.id))
                && call.bot_session().is_some_and(|session| session.bot == *bot && session.status == BotStatus::Active)
        })
    }

    /// Refunds the ringing calls that would reach a failed bot, and returns them for cancellation.
    pub(crate) fn refund_calls_to_failed_bots(&mut self) -> Vec<CallId> {
        let failed_bot = |call: &CallRow| {
            call.auto_dialling()?;
            let row = self.state.breakers.values().find(|row| {
                row.open.as_ref().is_some_and(|open| !open.is_half_open) && self.may_reach_bot(call, row)
            })?;
            Some((call.id, row.provider.clone()))
        };
        let affected: Vec<_> = self.state.calls.values().filter_map(failed_bot).collect();
        for (id, bot) in &affected {
            if let Some(dial) = self.auto_dial_mut(*id) {
                dial.refund = dial.refunds.refund_after_ringing(format!("cancelled because {bot} failed"));
            }
        }
        affected.into_iter().map(|(id, _)| id).collect()
    }
}
