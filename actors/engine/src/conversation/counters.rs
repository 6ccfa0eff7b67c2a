//! Conversation statistics. A conversation counts once, however often it is requeued or closed; below feature level 3,
//! every occurrence counts.
//!
//! When a conversation is marked as spam or merged as a duplicate, its counts are subtracted from the intervals in
//! which they were recorded.

use std::mem::take;

use strowger_model::conversation::{CloseReason, ConversationCounts, ConversationRow};
use strowger_model::ids::{AgentId, TenantId};
use strowger_model::statistics::counters::{StatsEvent, Subject};
use strowger_model::time::TimeMs;

use super::save::stats_subjects;
use crate::Engine;

impl Engine {
    /// Infers what was already counted for a conversation that began below level 3. Must be called before the phase
    /// changes.
    pub(crate) fn backfill_counts(&self, row: &mut ConversationRow) {
        let counts = &row.counts;
        if !self.has_level(3) || counts.is_accepted || counts.is_revisit || !counts.queues.is_empty() {
            return;
        }
        let is_accepted = row.is_active() || row.handle_ms > 0;
        if is_accepted || row.queue_entry().is_some() {
            row.counts = ConversationCounts {
                queues: row.queues.clone(),
                is_accepted,
                is_handled: is_accepted && row.closed().is_some(),
                ..take(&mut row.counts)
            };
        }
        if let Some(at) = row.queue_entry().map(|queue_entry| queue_entry.entered_at) {
            let queue = Subject::ChannelQueue(row.medium(), row.queue.clone());
            row.counts.counted_events.push((at.0, queue, StatsEvent::Entered));
        }
    }

    /// Counts a conversation as entering its queue, unless it has entered that queue before.
    pub(crate) fn count_queue_entry(&mut self, row: &mut ConversationRow) {
        if self.has_level(3) {
            row.counts.is_revisit = !row.counts.queues.insert(row.queue.clone());
        }
        self.count_queue_event(row, None, StatsEvent::Entered);
    }

    /// Counts an event of the current queue entry. If the conversation has been in this queue before, the event counts
    /// only for an agent who has not handled it yet.
    pub(crate) fn count_queue_event(&mut self, row: &mut ConversationRow, agent: Option<&AgentId>, event: StatsEvent) {
        let subjects = if !row.counts.is_revisit {
            self.count_conversation(row, agent, |counters| counters.record(event));
            self.subjects_with_per_client(row, agent)
        } else if let Some(agent) = agent.filter(|agent| !row.agents.contains(*agent)) {
            let subject = Subject::ChannelAgent(row.medium(), agent.clone());
            self.count_with((row.tenant.clone(), subject.clone()), |counters| counters.record(event));
            vec![subject]
        } else {
            return;
        };
        // Offers and misses are not saved for retraction, because their number is unbounded.
        if self.has_level(3) && !matches!(event, StatsEvent::Offered | StatsEvent::Missed) {
            let now = self.state.meta.now.0;
            row.counts.counted_events.extend(subjects.into_iter().map(|subject| (now, subject, event)));
        }
    }

    pub(crate) fn count_closing(&mut self, row: &mut ConversationRow, reason: CloseReason, outcome: Option<&str>) {
        let was_accepted = row.is_active() || row.counts.is_accepted;
        let agent = row.agent.clone().filter(|_| was_accepted);
        let is_void = matches!(reason, CloseReason::Spam | CloseReason::Merged | CloseReason::Abandoned);
        if agent.is_some() && !is_void && !row.counts.is_handled {
            row.counts.is_handled = self.has_level(3);
            let subjects = self.subjects_with_per_client(row, agent.as_ref());
            row.counts.handled = self.has_level(3).then_some((self.state.meta.now.0, subjects));
            self.count_conversation(row, agent.as_ref(), |counters| counters.handled += 1);
        }
        let is_repeated = self.has_level(3) && outcome == row.outcome.as_deref();
        let Some(name) = outcome.filter(|_| !is_repeated) else {
            return;
        };
        self.retract_outcome(row);
        let (tenant, now) = (&row.tenant, self.state.meta.now);
        let subjects = self.subjects_with_per_client(row, agent.as_ref());
        for subject in &subjects {
            self.count_outcome_at((tenant.clone(), subject.clone()), now, name, 1);
        }
        row.counts.outcome = self.has_level(3).then_some((now.0, subjects));
    }

    /// Removes spam from the statistics. If it is resumed, it is counted again.
    pub(crate) fn retract_spam(&mut self, row: &mut ConversationRow) {
        self.backfill_counts(row);
        self.retract_queue_events(row, |_| false);
        self.retract_outcome(row);
        if let Some(counted) = row.counts.handled.take() {
            self.retract_handled(&row.tenant, counted);
            row.counts.is_handled = false;
        }
    }

    /// Merges the statistics of two conversations so that they count as one. The counts that remain are those of the
    /// older conversation that was accepted, or else those of `target`.
    pub(crate) fn merge_counts(&mut self, source: &mut ConversationRow, target: &mut ConversationRow) {
        self.backfill_counts(source);
        self.backfill_counts(target);
        let is_counted = |row: &ConversationRow| {
            !row.counts.queues.is_empty() && (row.counts.is_accepted || row.queue_entry().is_none())
        };
        let keeps_source = is_counted(source) && (source.id < target.id || !is_counted(target));
        let (kept, duplicate) = match keeps_source {
            true => (&*source, &mut *target),
            false => (&*target, &mut *source),
        };
        // An agent who accepted only the duplicate keeps that count, so each agent is counted once.
        self.retract_queue_events(duplicate, |agent| !kept.agents.contains(agent));
        if keeps_source {
            target.counts.queues.insert(target.queue.clone());
        }
        if target.outcome.is_none() {
            (target.outcome, target.counts.outcome) = (source.outcome.take(), source.counts.outcome.take());
        }
        self.retract_outcome(source);

        let (from, to) = (&mut source.counts, &mut target.counts);
        // Keep the earlier `handled` count, because it may already appear on a billing statement.
        if from.is_handled && (!to.is_handled || from.handled < to.handled) {
            std::mem::swap(&mut from.handled, &mut to.handled);
        }
        if let Some(counted) = from.handled.take() {
            self.retract_handled(&source.tenant, counted);
        }
        to.queues.extend(from.queues.iter().cloned());
        to.is_handled |= from.is_handled;
        to.is_accepted |= from.is_accepted;
    }

    fn retract_queue_events(&mut self, row: &mut ConversationRow, should_retain: impl Fn(&AgentId) -> bool) {
        for (at, subject, event) in take(&mut row.counts.counted_events) {
            if matches!(&subject, Subject::ChannelAgent(_, agent) if should_retain(agent)) {
                row.counts.counted_events.push((at, subject, event));
                continue;
            }
            self.retract_count((row.tenant.clone(), subject), TimeMs(at), |counters| counters.record(event));
            if event == StatsEvent::Entered {
                row.counts.queues.clear();
            }
        }
        row.counts.is_revisit = true;
    }

    fn retract_handled(&mut self, tenant: &TenantId, (at, subjects): (u64, Vec<Subject>)) {
        for subject in subjects {
            self.retract_count((tenant.clone(), subject), TimeMs(at), |counters| counters.handled += 1);
        }
    }

    fn retract_outcome(&mut self, row: &mut ConversationRow) {
        if let Some((at, subjects)) = row.counts.outcome.take()
            && let Some(name) = row.outcome.take()
        {
            for subject in subjects {
                self.count_outcome_at((row.tenant.clone(), subject), TimeMs(at), &name, -1);
            }
        }
    }

    fn subjects_with_per_client(&self, row: &ConversationRow, agent: Option<&AgentId>) -> Vec<Subject> {
        stats_subjects(row, agent)
            .into_iter()
            .flat_map(|subject| self.with_current_client_subject((row.tenant.clone(), subject)))
            .collect()
    }

    /// The time since the customer's message in ms, excluding closed hours.
    pub(crate) fn first_response_time(&self, row: &ConversationRow, since: TimeMs) -> u64 {
        let now = self.state.meta.now;
        let closed_ms = row.counts.closed_baseline.as_ref().and_then(|(name, baseline)| {
            let hours = self.state.hours.get(&(row.tenant.clone(), name.clone()))?;
            hours.closed.total_at(now).checked_sub(*baseline)
        });
        now.since(since).saturating_sub(closed_ms.unwrap_or(0))
    }
}
