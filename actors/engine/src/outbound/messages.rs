//! A campaign's SMS and e-mail in the outbox: content, limits, the last check before sending, and delivery status.

use strowger_model::conversation::{
    ConversationParty, ConversationRow, Medium, Message, MessageContent, MessageId, MessageStatus, OutboundMessage,
    read,
};
use strowger_model::crm::case::appointment::{BOOKING_HEADER, is_current_booking};
use strowger_model::ids::AccountId;
use strowger_model::limits;
use strowger_model::number::E164;
use strowger_model::outbound::personalisation::{EMAIL, NAME, address_key, is_address_key, render_template};
use strowger_model::outbound::task::{Task, TaskState, is_do_not_call, read_task};
use strowger_model::ports::{Rows, RowsRead};
use strowger_model::security::spending::{Limit, Payer};
use strowger_model::site::{CampaignSpec, ContentSpec, LimitSpec, Site};
use strowger_model::time::TimeMs;
use strowger_state::outbound::{TASK_HEADER, task_id};

use crate::Engine;

pub(crate) enum WithholdReason {
    /// The message stays in the outbox.
    Until(TimeMs),
    /// The message is never sent.
    Cancelled(&'static str),
}

impl WithholdReason {
    pub(crate) fn apply_to(self, message: &mut Message) {
        match self {
            Self::Until(due) => message.due = Some(due),
            Self::Cancelled(reason) => {
                (message.status, message.due, message.dismissed) = (MessageStatus::Failed, None, true);
                message.error = Some(reason.to_owned());
            }
        }
    }
}

impl Engine {
    pub(crate) fn agentless_exclusion(
        &self,
        rows: &dyn RowsRead,
        (site, spec): (&Site, &CampaignSpec),
        task: &Task,
    ) -> Option<(TaskState, &'static str)> {
        let values = spec
            .content
            .is_agentless()
            .then(|| spec.content.task_variables(rows, task, self.state.meta.feature_level))?;
        let address = values.get(EMAIL).and_then(|address| address_key(address));
        if address.is_some_and(|key| is_do_not_call(rows, site, &task.campaign, key)) {
            return Some((TaskState::DoNotCall, "the recipient has unsubscribed"));
        }
        if task.data.appointment.is_some_and(|at| at <= self.state.meta.now) {
            return Some((TaskState::Done, "the appointment has passed"));
        }
        let counts = &self.state.campaigns.get(&(task.tenant.clone(), task.campaign.clone()))?.responses;
        counts.is_over_quota(&spec.content, &values, &task.response).then_some((TaskState::Done, "its quota is full"))
    }

    pub(crate) fn message_limit(&self, (site, spec): (&Site, &CampaignSpec), number: E164) -> Option<Limit> {
        let payer = site.client_of_campaign(spec).map(|client| (site.tenant.clone(), Payer::Client(client.clone())));
        let client_limits = payer.as_ref().and_then(|payer| self.limits_of(payer));
        let (site_numbers, to) = (&site.tariff.numbers, site.normalize_number(&number.to_string()));
        let is_allowed = LimitSpec::default().allows_number(site_numbers, &to, true)
            && client_limits.is_none_or(|client_limits| client_limits.allows_number(site_numbers, &to, false));
        if spec.content.medium() == Some(Medium::Sms) && !is_allowed {
            return Some(Limit::Numbers);
        }
        let (client_limits, spent) = (client_limits?, self.state.spending.get(payer.as_ref()?));
        if client_limits.hours.as_ref().is_some_and(|hours| !self.is_open(&site.tenant, hours)) {
            return Some(Limit::Hours);
        }
        let (periods, cost) = (site.tariff.periods(self.state.meta.now), spec.content.message_cost?);
        let budgets = [
            (Limit::CostPerDay, client_limits.cost_per_day, spent.map_or(0, |row| row.day.in_period(periods.day).cost)),
            (
                Limit::CostPerMonth,
                client_limits.cost_per_month,
                spent.map_or(0, |row| row.month.in_period(periods.month).cost),
            ),
        ];
        budgets.into_iter().find_map(|(limit, max, spent)| (spent.saturating_add(cost) > max?).then_some(limit))
    }

    /// Counts a message against its client's spending limits.
    pub(crate) fn charge_message(&mut self, site: &Site, spec: &CampaignSpec) -> Option<()> {
        let (periods, cost) = (site.tariff.periods(self.state.meta.now), spec.content.message_cost?);
        let key = (site.tenant.clone(), Payer::Client(site.client_of_campaign(spec)?.clone()));
        self.limits_of(&key).filter(|limits| limits.limits_cost())?;
        let row = self.spending_row(&key);
        for (spent, period) in [(&mut row.day, periods.day), (&mut row.month, periods.month)] {
            *spent = spent.in_period(period);
            spent.cost = spent.cost.saturating_add(cost);
        }
        Some(())
    }

    /// Rechecks a queued message before it is sent. During a provider outage, the recipient may have opted out, the
    /// appointment may have changed, or the calling hours may have ended.
    pub(crate) fn withhold_reason(
        &self,
        rows: &dyn Rows,
        row: &ConversationRow,
        message: &Message,
    ) -> Option<WithholdReason> {
        if self.has_level(3)
            && message.status == MessageStatus::Queued
            && let Some(tag) = message.content.headers.get(BOOKING_HEADER)
            && !is_current_booking(rows, &row.tenant, tag, self.state.meta.now)
        {
            return Some(WithholdReason::Cancelled("the appointment has changed or begun"));
        }
        if message.status == MessageStatus::Queued && self.is_action_text_blocked(rows, row, message) == Some(true) {
            return Some(WithholdReason::Cancelled("the recipient has opted out"));
        }
        let id = task_id(message).filter(|_| message.status == MessageStatus::Queued)?;
        let (site, now): (&Site, _) = (self.site(&row.tenant)?, self.state.meta.now);
        let Some(task) = read_task(rows, &row.tenant, id).filter(|task| !task.is_last) else {
            return Some(WithholdReason::Cancelled("the task was cancelled"));
        };
        let is_current = task.response.message.as_ref().is_some_and(|queued_message| queued_message.id == message.id);
        if self.has_level(3) && (!is_current || task.state == TaskState::Due) {
            return Some(WithholdReason::Cancelled("the task was rescheduled"));
        }
        // A failed message may be retried after its recipient was imported again.
        let queued = task.response.message.as_ref();
        if self.has_level(3)
            && queued.is_some_and(|queued_message| {
                task.is_superseded(rows, queued_message.at, self.state.meta.feature_level)
            })
        {
            return Some(WithholdReason::Cancelled("the recipient has a newer task"));
        }
        // The checks below depend on the date, and a wrong one could cancel the message for good.
        if self.state.meta.clock.is_unconfirmed() {
            return Some(WithholdReason::Until(now.plus(limits::CAMPAIGN_RECHECK_MS)));
        }
        let Some(spec) = site.campaign(&task.campaign).filter(|spec| spec.is_valid_at(now)) else {
            return Some(WithholdReason::Cancelled("the campaign has ended"));
        };
        if is_do_not_call(rows, site, &task.campaign, task.number) || self.dnc_entry_of(rows, site, &task).is_some() {
            return Some(WithholdReason::Cancelled("the recipient has opted out"));
        }
        if let Some((_, reason)) = self.agentless_exclusion(rows, (site, spec), &task) {
            return Some(WithholdReason::Cancelled(reason));
        }
        if self.list_of(&task).is_some_and(|list| list.has_ended(now)) {
            return Some(WithholdReason::Cancelled("the lead's list has ended"));
        }
        let is_paused = self.is_list_inactive(&task)
            || self.state.campaigns.get(&(task.tenant, task.campaign)).is_some_and(|row| row.is_paused);
        let must_wait =
            is_paused || self.calling_hours_open_at(site, spec, task.number, &task.lead.time_zones).is_some();
        must_wait.then_some(WithholdReason::Until(now.plus(limits::CAMPAIGN_RECHECK_MS)))
    }

    /// A queued campaign message with the campaign's current content. `None` for other messages, and for an SMS that
    /// is partly sent.
    pub(crate) fn recompose_message(
        &self,
        rows: &dyn Rows,
        row: &ConversationRow,
        message: &Message,
    ) -> Option<Result<OutboundMessage, String>> {
        let is_unsent = message.status == MessageStatus::Queued && message.accepted.is_empty();
        let id = task_id(message).filter(|_| is_unsent && self.has_level(3))?;
        let task = read_task(rows, &row.tenant, id)?;
        let content = &self.site(&row.tenant)?.campaign(&task.campaign)?.content;
        if content.medium() != Some(row.medium()) {
            return Some(Err("the campaign has changed its channel".to_owned()));
        }
        Some(compose(rows, content, &row.account, &task, self.state.meta.feature_level))
    }

    /// Closes the task of a message that is deleted before it was sent.
    pub(crate) fn cancel_task_delivery(
        &mut self,
        rows: &mut dyn Rows,
        row: &ConversationRow,
        message: &Message,
    ) -> Option<()> {
        let id = task_id(message).filter(|_| self.has_level(3) && message.due.is_some())?;
        let before = read_task(rows, &row.tenant, id)?;
        let mut task = before.clone();
        let queued = task.response.message.as_mut();
        queued.filter(|queued| queued.id == message.id)?.status = MessageStatus::Failed;
        if task.state == TaskState::Sending {
            (task.state, task.note) = (TaskState::Done, "the message was deleted".to_owned());
            // Omit the customer from the event: the deletion may be part of an erasure that has already scanned the
            // events.
            let anonymous = Task { customer: None, ..task.clone() };
            self.task_event("task.done", &anonymous, None);
        }
        self.write_task(rows, Some(&before), task);
        Some(())
    }

    /// Takes a deferred message out of its campaign's backlog, so that other recipients do not wait for it.
    pub(crate) fn defer_task_delivery(
        &mut self,
        rows: &mut dyn Rows,
        row: &ConversationRow,
        id: MessageId,
    ) -> Option<()> {
        let message = read::message(rows, id)?;
        let before = read_task(rows, &row.tenant, task_id(&message)?)?;
        let mut task = before.clone();
        let queued = task.response.message.as_mut();
        queued.filter(|queued| queued.id == id && !queued.is_deferred)?.is_deferred = true;
        task.note = message.error.unwrap_or_default();
        self.task_event("task.updated", &task, None);
        self.write_task(rows, Some(&before), task);
        Some(())
    }

    /// Copies a campaign message's status to its task, which is open while the message is in the outbox.
    pub(crate) fn update_task_delivery(
        &mut self,
        rows: &mut dyn Rows,
        row: &ConversationRow,
        message: &Message,
    ) -> Option<()> {
        let before = read_task(rows, &row.tenant, task_id(message)?)?;
        let mut task = before.clone();
        let queued = task.response.message.as_mut().filter(|queued| queued.id == message.id)?;
        (queued.status, queued.is_deferred) = (message.status, false);
        task.is_reached = matches!(message.status, MessageStatus::Sent | MessageStatus::Delivered);
        task.note = message.error.clone().unwrap_or_default();
        let is_pending = message.due.is_some();
        if is_pending && task.state == TaskState::Done && !task.is_last {
            task.state = TaskState::Sending;
        } else if !is_pending && task.state == TaskState::Sending {
            task.state = TaskState::Done;
            self.task_event("task.done", &task, None);
        }
        self.task_event("task.updated", &task, None);
        self.write_task(rows, Some(&before), task);
        Some(())
    }
}

/// A task's message, or why it can never be sent.
pub(crate) fn compose(
    rows: &dyn Rows,
    spec: &ContentSpec,
    account: &AccountId,
    task: &Task,
    level: u32,
) -> Result<OutboundMessage, String> {
    let (values, creative) = (spec.task_variables(rows, task, level), spec.creative_for(spec.variant_of(task)));
    let (address, separator) = match account.medium() == Medium::Email {
        true => (Some(render_template("{email}", &values)?).filter(|address| address_key(address).is_some()), "\n\n"),
        false => ((!is_address_key(task.number)).then(|| task.number.to_string()), "\n"),
    };
    let mut content =
        MessageContent::text(render_template(&creative.text.unwrap_or_default(), &values)? + separator + &spec.footer);
    content.headers.insert(TASK_HEADER.to_owned(), task.id.to_string());
    let to = ConversationParty {
        address: address.ok_or("invalid address")?,
        name: values.get(NAME).cloned().unwrap_or_default(),
        claimed: String::new(),
    };
    let subject = render_template(&creative.subject.unwrap_or_default(), &values)?;
    Ok(OutboundMessage {
        account: account.clone(),
        to,
        subject,
        content,
        customer: task.customer.clone(),
        case: task.case,
        campaign: Some(task.campaign.clone()),
        ..OutboundMessage::default()
    })
}
