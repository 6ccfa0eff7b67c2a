//! Feeds a bot's breaker. Only bots that a campaign uses have one, and a probe session closes it.

use crate::breaker::dial::{DialHold, HoldCause};
use crate::breaker::{CallProvider, FailedItem};
use crate::call::CallRow;
use crate::ids::{CallId, TenantId};
use crate::ivr::flow::bot::{BotFailure, BotStatus};
use crate::limits;
use crate::site::{ContentSpec, Site};
use crate::state::State;
use crate::state::command::Reply;

impl State {
    /// The outage of a bot that a campaign's flows lead to.
    pub(crate) fn bot_hold(&self, site: &Site, content: &ContentSpec) -> Option<DialHold> {
        self.breakers.values().find_map(|row| {
            let (CallProvider::Bot(name), Some(open)) = (&row.provider, &row.open) else {
                return None;
            };
            (row.tenant == site.tenant && site.leads_to_bot(content, name)).then(|| DialHold {
                provider: row.provider.clone(),
                cause: HoldCause::Open(open.reason.clone()),
                until: self.meta.now.plus(limits::DIAL_RECHECK_MS),
            })
        })
    }

    /// A probe has found a bot working.
    pub(crate) fn bot_recovered(&mut self, tenant: TenantId, bot: String) -> Reply {
        self.close_breaker(&(tenant, CallProvider::Bot(bot)));
        Reply::Done
    }

    /// Judges the first news of a call's bot session. `Connecting` stands for a call that ends without any.
    pub(crate) fn judge_bot_session(&mut self, id: CallId, status: &BotStatus) -> Option<()> {
        let call = self.calls.get(&id).filter(|_| self.has_level(3))?;
        let bot = call
            .bot_session()
            .filter(|session| session.status == BotStatus::Connecting)?
            .bot
            .clone();
        self.site(&call.tenant)
            .filter(|site| site.is_campaign_bot(&bot))?;
        let (key, leg) = (
            (call.tenant.clone(), CallProvider::Bot(bot)),
            call.caller()?.id,
        );
        let task = call
            .task
            .as_ref()
            .filter(|_| call.is_unattended() && call.answered_at.is_none());
        let task = task.map(|task| task.id);
        let is_hangup = *status == BotStatus::Connecting;
        // Silence may be the callee's doing, if the bot waits to be spoken to.
        let is_silent = match status {
            BotStatus::Connecting => task.map(|_| true)?,
            BotStatus::Failed(BotFailure::Timeout | BotFailure::Idle | BotFailure::MaxDuration) => {
                true
            }
            BotStatus::Failed(
                BotFailure::Unreachable | BotFailure::Disconnected | BotFailure::InvalidMessage,
            ) => false,
            BotStatus::Active
            | BotStatus::Completed
            | BotStatus::Handover(_)
            | BotStatus::Failed(BotFailure::InvalidHandover) => {
                self.close_breaker(&key);
                let dial = self.auto_dial_mut(id)?;
                (dial.bot_responded, dial.refund) = (Some(true), None);
                return Some(());
            }
        };
        let reason = if is_silent {
            "it sent no audio".to_owned()
        } else {
            format!("it {status}")
        };
        let row = self.breaker_mut(&key);
        row.add_failure(FailedItem {
            item: id.0,
            leg,
            certain: 0,
            is_suspect: false,
            charged: task.filter(|_| is_hangup).map(|task| (task, id)),
        });
        let is_open = row.open.is_some() || !is_silent || row.tripping_legs().is_some();
        if is_open {
            self.open_breaker(&key, &reason).needs_audio |= is_silent;
        }
        let dial = self
            .auto_dial_mut(id)
            .filter(|dial| task.is_some() && dial.bot_responded != Some(true))?;
        dial.bot_responded = Some(false);
        if is_open || !is_hangup {
            dial.refund = dial.rung_refund(format!("{}: {reason}", key.1), limits::DIAL_RECHECK_MS);
        }
        Some(())
    }

    /// Refunds the ringing calls that would meet a failed bot, and returns them for cancellation.
    pub(crate) fn refund_calls_to_failed_bots(&mut self) -> Vec<CallId> {
        let hold = |call: &CallRow| {
            call.auto_dialling().filter(|_| !call.is_over())?;
            let site = self.site(&call.tenant)?;
            let content = &site.campaign(&call.task.as_ref()?.campaign)?.content;
            Some((call.id, self.bot_hold(site, content)?))
        };
        let held: Vec<_> = self.calls.values().filter_map(hold).collect();
        for (id, hold) in &held {
            if let Some(dial) = self.auto_dial_mut(*id) {
                dial.refund =
                    dial.rung_refund(format!("cancelled because {} failed", hold.provider), 0);
            }
        }
        held.into_iter().map(|(id, _)| id).collect()
    }
}
