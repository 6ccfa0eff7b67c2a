//! Conversation transitions (queued, accepted, closed), with their statistics and timeline entries.

use strowger_model::acd::survey::{SATISFIED, SCORE};
use strowger_model::call::{Disposition, QueueEntry};
use strowger_model::conversation::read::customers_at;
use strowger_model::conversation::{
    CloseReason, ConversationOwner, ConversationPhase, ConversationRow, Medium, ReopenCause,
};
use strowger_model::crm::customer::read_customer;
use strowger_model::crm::{Channel, Customer, Interaction, keys};
use strowger_model::ids::{AgentId, QueueName};
use strowger_model::limits;
use strowger_model::operations::event::Value;
use strowger_model::ports::{Rows, Table};
use strowger_model::quality::Contact;
use strowger_model::security::ownership::NameKind;
use strowger_model::site::Target;
use strowger_model::statistics::counters::StatsEvent;

use crate::Engine;

impl Engine {
    /// Links the conversation to the customer with the party's address, unless several customers share it. Chat
    /// visitors are never matched by address.
    pub(crate) fn identify_party(&self, rows: &dyn Rows, row: &mut ConversationRow) -> Option<Customer> {
        let customer = match &row.customer {
            Some(id) => read_customer(rows, &row.tenant, id)?,
            None if row.medium() == Medium::Chat => return None,
            None => {
                let mut found = customers_at(rows, &row.tenant, &row.party.address);
                found.retain(|customer| customer.is_visible_to(row.client.as_ref()));
                found.pop().filter(|_| found.is_empty())?
            }
        };
        row.customer = Some(customer.profile.id.clone());
        row.tier = customer.tier().map(ToString::to_string);
        Some(customer)
    }

    /// The queue that a conversation can enter now: its current queue, or the account's queue if the current one was
    /// removed.
    pub(crate) fn admitting_queue(&self, row: &ConversationRow) -> Option<QueueName> {
        // Business hours apply only to new work, not to transfers.
        let is_new = is_new_work(row) && !awaits_owner(row);
        let site = self.site(&row.tenant).filter(|_| !is_new || self.account_is_open(&row.tenant, &row.account))?;
        let fallback = site.accounts.get(&row.account).map(|spec| &spec.queue);
        std::iter::once(&row.queue).chain(fallback).find(|queue| site.queues.contains_key(*queue)).cloned()
    }

    /// Ends the current phase, and puts the conversation into a queue or defers it.
    pub(crate) fn enqueue_conversation(&mut self, rows: &dyn Rows, row: &mut ConversationRow, queue: QueueName) {
        self.end_conversation_phase(row, StatsEvent::Overflowed);
        self.drop_departed_owner(row);
        let now = self.state.meta.now;
        // An owned conversation keeps its original queue position. If it went to the back of the backlog, it would
        // never be offered to its owner.
        let is_reopened = row.closed().is_some() && row.owner.is_none();
        (row.queue, row.survey_pending) = (queue, false);
        row.queues.insert(row.queue.clone());
        let (Some(queue), Some(site)) = (self.admitting_queue(row), self.site(&row.tenant).cloned()) else {
            row.phase = ConversationPhase::Deferred;
            return self.conversation_event("interaction.deferred", row, []);
        };
        row.queues.insert(queue.clone());
        row.queue = queue.clone();
        let customer = self.identify_party(rows, row);
        // The pools require `order` to increase with `since`. A requeued conversation keeps its original queue
        // position.
        let (order, since) = if is_reopened { (self.mint_id(), now) } else { (row.id.0, row.started_at) };
        let spec = site.queues.get(&queue);
        let (preferred, sticky_ms) = self.conversation_reservation(row, customer.as_ref()).unzip();
        row.phase = ConversationPhase::Waiting(Box::new(QueueEntry {
            priority: row
                .tier
                .as_ref()
                .and_then(|tier| site.tiers.get(tier))
                .copied()
                .unwrap_or(0)
                .saturating_add(row.priority),
            step: spec.map_or(0, |spec| spec.step_at(0)),
            reserved_until: sticky_ms.map(|ms| now.plus(ms)),
            preferred,
            ..QueueEntry::new(queue, order, now, since)
        }));
        self.count_queue_entry(row);
        self.conversation_event("interaction.queued", row, []);
        if let Some(queue) = self.conversation_overflow(row, true) {
            self.enqueue_conversation(rows, row, queue);
        }
    }

    /// Re-enqueues a conversation in its own queue.
    pub(crate) fn requeue_conversation(&mut self, rows: &dyn Rows, row: &mut ConversationRow) {
        let queue = row.queue.clone();
        self.enqueue_conversation(rows, row, queue);
    }

    /// The agent for whom a conversation is reserved as it enters its queue, and for how many ms.
    fn conversation_reservation(&self, row: &ConversationRow, customer: Option<&Customer>) -> Option<(AgentId, u64)> {
        let (site, settings) = (self.site(&row.tenant)?, self.conversation_settings(row));
        if awaits_owner(row) {
            let hold_ms = settings.assign_ms.unwrap_or(limits::ASSIGNMENT_MS);
            return Some((row.owner_id()?.clone(), hold_ms));
        }
        let sticky_ms = site
            .tier_spec(row.tier.as_deref())
            .and_then(|tier| tier.own_agent_ms)
            .or(site.queues.get(&row.queue).map(|spec| spec.sticky_ms))
            .unwrap_or(0);
        let last = self.last_agent_of(row);
        let (agent, sticky_ms) = match row.owner_id().or(last) {
            Some(agent) => (agent, sticky_ms.max(settings.accept_ms)),
            None => (customer?.preferred_agent()?, sticky_ms),
        };
        let is_working = self.conversation_pool(row)?.working.contains(agent);
        (is_new_work(row) && sticky_ms > 0 && is_working).then(|| (agent.clone(), sticky_ms))
    }

    /// The current or last agent, unless their ID has since been reassigned.
    pub(crate) fn last_agent_of<'r>(&self, row: &'r ConversationRow) -> Option<&'r AgentId> {
        let ownership_history = self.ownership_history(&row.tenant);
        row.agent.as_ref().filter(|agent| {
            ownership_history.is_same_generation(NameKind::Agent, agent.as_str(), row.id.0)
                || row.owner.is_some() && row.owner == self.ownership_for(row, agent)
        })
    }

    /// The ownership record for `agent`; `None` if the conversation cannot have an owner, or the agent was removed.
    pub(crate) fn ownership_for(&self, row: &ConversationRow, agent: &AgentId) -> Option<ConversationOwner> {
        let exists = self.site(&row.tenant)?.agents.contains_key(agent);
        (exists && self.has_level(3) && !row.is_live_chat()).then(|| ConversationOwner {
            agent: agent.clone(),
            generation: self.ownership_history(&row.tenant).generation_of(NameKind::Agent, agent.as_str()),
        })
    }

    /// Clears an owner who was removed, replaced, or moved to another client. Returns whether it did.
    pub(crate) fn drop_departed_owner(&self, row: &mut ConversationRow) -> bool {
        let current = row.owner_id().and_then(|agent| self.ownership_for(row, agent));
        row.owner.take_if(|owner| Some(&*owner) != current.as_ref()).is_some()
    }

    /// The queue that a waiting conversation overflows to. Overflow targets other than queues apply only to calls, and
    /// a conversation never enters the same queue twice.
    pub(crate) fn conversation_overflow(&self, row: &ConversationRow, is_entering: bool) -> Option<QueueName> {
        let queue_entry =
            row.queue_entry().filter(|queue_entry| queue_entry.offers.is_empty() && !row.is_assigned())?;
        let queue = (row.tenant.clone(), row.queue.clone());
        let rules = &self.queue_spec(&queue)?.treatment;
        let unstaffed =
            rules.unstaffed.as_ref().filter(|_| is_entering && !self.channel_is_staffed(&queue, row.medium()));
        let over_length = rules
            .max_length
            .as_ref()
            .filter(|(max, _)| is_entering && self.conversations_waiting(&queue, row.medium()) >= *max as usize);
        let over_wait =
            rules.max_wait.as_ref().filter(|(ms, _)| self.state.meta.now.since(queue_entry.entered_at) >= *ms);
        [unstaffed, over_length.map(|rule| &rule.1), over_wait.map(|rule| &rule.1)].into_iter().find_map(|target| {
            match target {
                Some(Target::Queue(queue)) if !row.queues.contains(queue) => Some(queue.clone()),
                _ => None,
            }
        })
    }

    /// Ends the current phase, and assigns the conversation to an agent.
    pub(crate) fn activate_conversation(&mut self, rows: &dyn Rows, row: &mut ConversationRow, agent: AgentId) {
        self.backfill_counts(row);
        if let Some(queue_entry) = row.queue_entry() {
            row.wait_ms += self.state.meta.now.since(queue_entry.entered_at);
            let answered = self.answered_event(row);
            self.count_queue_event(row, Some(&agent), answered);
        }
        let is_returning_agent = row.counts.is_accepted && row.agents.contains(&agent);
        self.end_handling(row);
        if let Some(agent) = self.state.agents.get_mut(&(row.tenant.clone(), agent.clone())) {
            agent.inbox.accepted += u64::from(!is_returning_agent);
        }
        self.identify_party(rows, row);
        row.agents.insert(agent.clone());
        row.owner = self.ownership_for(row, &agent);
        row.counts.is_accepted = self.has_level(3);
        (row.agent, row.phase, row.updated_at) =
            (Some(agent), ConversationPhase::Active(self.state.meta.now), self.state.meta.now);
        self.conversation_event("interaction.accepted", row, []);
    }

    /// The `Answered` event for a waiting conversation that is accepted now.
    pub(crate) fn answered_event(&self, row: &ConversationRow) -> StatsEvent {
        let wait_ms = row.queue_entry().map_or(0, |queue_entry| self.state.meta.now.since(queue_entry.entered_at));
        StatsEvent::Answered { wait_ms, in_target: wait_ms <= self.conversation_settings(row).sl_ms }
    }

    /// Records the time spent in the current phase, as wait time or handle time. Leaving a queue is counted as the
    /// `departure` event.
    pub(crate) fn end_conversation_phase(&mut self, row: &mut ConversationRow, departure: StatsEvent) {
        self.backfill_counts(row);
        if let Some(queue_entry) = row.queue_entry() {
            row.wait_ms += self.state.meta.now.since(queue_entry.entered_at);
            self.count_queue_event(row, None, departure);
        }
        self.end_handling(row);
    }

    fn end_handling(&mut self, row: &mut ConversationRow) {
        let (ConversationPhase::Active(since), Some(agent)) = (&row.phase, row.agent.clone()) else {
            return;
        };
        let talk_ms = self.state.meta.now.since(*since);
        row.handle_ms += talk_ms;
        self.count_conversation(row, Some(&agent), |counters| {
            counters.record(StatsEvent::TalkTime { talk_ms, hold_ms: 0 })
        });
        if let Some(agent) = self.state.agents.get_mut(&(row.tenant.clone(), agent)) {
            agent.inbox.handle_ms += talk_ms;
        }
    }

    pub(crate) fn close_conversation(
        &mut self,
        rows: &mut dyn Rows,
        row: &mut ConversationRow,
        reason: CloseReason,
        outcome: Option<String>,
    ) {
        let now = self.state.meta.now;
        let wait_ms = row.queue_entry().map_or(0, |queue_entry| now.since(queue_entry.entered_at));
        let in_target = wait_ms <= self.conversation_settings(row).sl_ms;
        let short_ms =
            self.queue_spec(&(row.tenant.clone(), row.queue.clone())).map_or(0, |spec| spec.short_abandon_ms);
        // A conversation that a supervisor closes in the queue does not count against the service level.
        let short = reason != CloseReason::Abandoned || wait_ms < short_ms;
        let departure = match reason == CloseReason::Merged {
            true => self.answered_event(row),
            false => StatsEvent::Abandoned { in_target, short },
        };
        self.end_conversation_phase(row, departure);
        self.count_closing(row, reason, outcome.as_deref());
        if reason == CloseReason::Automatic && row.owner.is_none() {
            row.owner = row.agent.as_ref().and_then(|agent| self.ownership_for(row, agent));
        }
        row.reopened = None;
        row.outcome = outcome.or(row.outcome.take());
        (row.phase, row.unanswered_since) = (ConversationPhase::Closed(now, reason), None);
        if !self.has_level(3) {
            self.discard_draft(rows, row);
        }
        if matches!(reason, CloseReason::Spam | CloseReason::Merged) {
            row.survey_pending = false;
            self.remove_from_timeline(rows, row);
        } else {
            self.state.batch.reviews.finished.insert(Contact::Conversation(row.id));
            self.write_timeline(rows, row);
        }
        let fields = [("reason", Value::from(reason.as_str())), ("outcome", row.outcome.clone().into())];
        self.conversation_event("interaction.closed", row, fields);
    }

    pub(crate) fn discard_draft(&mut self, rows: &mut dyn Rows, row: &ConversationRow) {
        if rows.get(Table::ConversationDraft, &row.id.0.to_be_bytes()).is_some() {
            self.writer(rows).delete(Table::ConversationDraft, &row.id.0.to_be_bytes());
        }
    }

    pub(crate) fn score_conversation(&mut self, rows: &mut dyn Rows, row: &mut ConversationRow, score: u8) {
        (row.score, row.survey_pending) = (Some(score), false);
        self.state.batch.reviews.finished.insert(Contact::Conversation(row.id));
        self.count_conversation(row, row.agent.as_ref(), |counters| {
            counters.record(StatsEvent::Surveyed { satisfied: score >= SATISFIED })
        });
        self.write_timeline(rows, row);
        self.conversation_event("interaction.surveyed", row, [("score", Value::from(u64::from(score)))]);
    }

    pub(crate) fn write_timeline(&mut self, rows: &mut dyn Rows, row: &ConversationRow) {
        let customer = row.customer.as_ref().and_then(|id| read_customer(rows, &row.tenant, id));
        let (Some(mut customer), Some((closed_at, reason))) = (customer, row.closed()) else {
            return;
        };
        let (tenant, id) = (&row.tenant, customer.profile.id.clone());
        let entry = Interaction {
            id: row.id,
            tenant: tenant.clone(),
            customer: id.clone(),
            at: row.started_at,
            channel: Channel::Digital(row.medium()),
            direction: row.direction,
            call: None,
            queue: Some(row.queue.clone()).filter(|queue| !queue.as_str().is_empty()),
            agent: row.agent.clone(),
            disposition: match reason {
                CloseReason::Resolved | CloseReason::Idle | CloseReason::Imported => Disposition::Answered,
                CloseReason::Abandoned => Disposition::Abandoned,
                CloseReason::Automatic => Disposition::SelfService,
                CloseReason::SetAside => Disposition::Failed,
                CloseReason::Spam | CloseReason::Merged => return,
            },
            wait_ms: row.wait_ms,
            talk_ms: row.handle_ms,
            survey: row.score.iter().map(|score| (SCORE.to_owned(), score.to_string())).collect(),
            outcome: row.outcome.clone(),
            note: row.note.clone(),
            offer: None,
            script_paths: row.script.iter().map(|path| path.text()).collect(),
            voicemail: None,
            campaign: row.campaign.clone(),
        };
        if customer.last_contact_at <= Some(closed_at) {
            customer.last_contact_at = Some(closed_at);
            customer.last_agent = row.agent.clone().or(customer.last_agent.take());
        }
        let mut writer = self.writer(rows);
        writer.put(Table::Interaction, &keys::interaction(tenant, &id, row.started_at, row.id), &entry);
        writer.put(Table::Customer, &keys::customer(tenant, &id), &customer);
        self.mark_customer_dirty(tenant, &id);
    }

    pub(crate) fn remove_from_timeline(&mut self, rows: &mut dyn Rows, row: &ConversationRow) {
        if let Some(customer) = &row.customer {
            self.writer(rows)
                .delete(Table::Interaction, &keys::interaction(&row.tenant, customer, row.started_at, row.id));
            self.mark_customer_dirty(&row.tenant, customer);
        }
    }
}

/// Whether the conversation is new work rather than a transfer from a queue or an agent.
fn is_new_work(row: &ConversationRow) -> bool {
    row.queue_entry().is_none() && !row.is_active()
}

fn awaits_owner(row: &ConversationRow) -> bool {
    row.reopened == Some(ReopenCause::Assigned) && row.owner.is_some()
}
