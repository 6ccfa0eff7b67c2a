//! Counts a conversation once, however often it returns to a queue or is closed. Below feature level 3, each time counts.

use super::save::stats_subjects;
use crate::conversation::{CloseReason, ConversationCounts, ConversationRow};
use crate::ids::AgentId;
use crate::state::State;
use crate::statistics::tally::{Fact, Subject};
use crate::time::TimeMs;

impl State {
    /// Infers what was counted of a conversation that began below level 3. Call it before the phase changes.
    pub(crate) fn backfill_counts(&self, row: &mut ConversationRow) {
        if !self.has_level(3) || row.counts.is_accepted || !row.counts.queues.is_empty() {
            return;
        }
        let is_accepted = row.is_active() || row.handle_ms > 0;
        if is_accepted || row.queue_entry().is_some() {
            row.counts = ConversationCounts {
                queues: row.queues.clone(),
                is_accepted,
                is_handled: is_accepted && row.closed().is_some(),
                ..std::mem::take(&mut row.counts)
            };
        }
    }

    /// Counts a conversation as offered to its queue, unless it has been before.
    pub(crate) fn count_queue_entry(&mut self, row: &mut ConversationRow) {
        if self.has_level(3) {
            row.counts.is_revisit = !row.counts.queues.insert(row.queue.clone());
        }
        self.count_queue_fact(row, None, Fact::Entered);
    }

    /// Counts a fact of the current queue entry. A revisit counts only for an agent who is new to the conversation.
    pub(crate) fn count_queue_fact(
        &mut self,
        row: &ConversationRow,
        agent: Option<&AgentId>,
        fact: Fact,
    ) {
        if !row.counts.is_revisit {
            self.count_conversation(row, agent, |tally| tally.record(fact));
        } else if let Some(agent) = agent.filter(|agent| !row.agents.contains(*agent)) {
            let subject = Subject::ChannelAgent(row.medium(), agent.clone());
            self.count_with((row.tenant.clone(), subject), |tally| tally.record(fact));
        }
    }

    /// Counts a conversation that is about to close as handled, with its outcome.
    pub(crate) fn count_closing(
        &mut self,
        row: &mut ConversationRow,
        reason: CloseReason,
        outcome: Option<&str>,
    ) {
        let was_worked = row.is_active() || row.counts.is_accepted;
        let agent = row.agent.clone().filter(|_| was_worked);
        let is_void = matches!(
            reason,
            CloseReason::Spam | CloseReason::Merged | CloseReason::Abandoned
        );
        if agent.is_some() && !is_void && !row.counts.is_handled {
            row.counts.is_handled = self.has_level(3);
            self.count_conversation(row, agent.as_ref(), |tally| tally.handled += 1);
        }
        let is_repeated = self.has_level(3) && outcome == row.outcome.as_deref();
        let Some(name) = outcome.filter(|_| !is_repeated) else {
            return;
        };
        let (tenant, now) = (&row.tenant, self.meta.now);
        if let Some(((at, subjects), former)) = row.counts.outcome.take().zip(row.outcome.as_ref())
        {
            for subject in subjects {
                self.count_outcome_at((tenant.clone(), subject), TimeMs(at), former, -1);
            }
        }
        let subjects: Vec<Subject> = stats_subjects(row, agent.as_ref())
            .into_iter()
            .flat_map(|subject| self.with_current_share((tenant.clone(), subject)))
            .collect();
        for subject in &subjects {
            self.count_outcome_at((tenant.clone(), subject.clone()), now, name, 1);
        }
        row.counts.outcome = self.has_level(3).then_some((now.0, subjects));
    }

    /// The time since the customer wrote, without closed hours, ms.
    pub(crate) fn first_response_time(&self, row: &ConversationRow, since: TimeMs) -> u64 {
        let now = self.meta.now;
        let closed_ms = row
            .counts
            .closed_baseline
            .as_ref()
            .and_then(|(name, baseline)| {
                let hours = self.hours.get(&(row.tenant.clone(), name.clone()))?;
                hours.closed.total_at(now).checked_sub(*baseline)
            });
        now.since(since).saturating_sub(closed_ms.unwrap_or(0))
    }
}
