//! Changes of ownership: assignment to a colleague, picking, resumption, and spam.

use strowger_model::acd::agent::AgentActivity;
use strowger_model::command::Rejection;
use strowger_model::conversation::{CloseReason, ConversationPhase, ConversationRow, ReopenCause};
use strowger_model::ids::AgentId;
use strowger_model::limits;
use strowger_model::operations::event::Value;
use strowger_model::ports::Rows;
use strowger_model::statistics::counters::StatsEvent;

use crate::Engine;

impl Engine {
    /// Makes an agent the owner. A parked conversation stays parked; any other is reserved until the agent is free.
    pub(crate) fn assign_owner(
        &mut self,
        rows: &dyn Rows,
        row: &mut ConversationRow,
        agent: AgentId,
    ) -> Result<(), Rejection> {
        let spec = self.site(&row.tenant).and_then(|site| site.agents.get(&agent));
        let spec = spec.ok_or_else(|| Rejection::NotFound(format!("agent {agent}")))?;
        if spec.capacity_for(row.medium()) == 0 {
            return Err(Rejection::Conflict(format!(
                "agent {agent} has no {} capacity; choose another agent",
                row.medium().as_str()
            )));
        }
        row.owner = self.ownership_for(row, &agent);
        if row.is_active() {
            self.count_conversation(row, row.agent.as_ref(), |counters| counters.record(StatsEvent::Transferred));
        }
        let to = Value::from(format!("agent:{agent}"));
        self.conversation_event("interaction.transferred", row, [("to", to)]);
        if row.is_parked() {
            return Ok(());
        }
        row.reopened = Some(ReopenCause::Assigned);
        row.unanswered_since.get_or_insert(self.state.meta.now);
        let hold_ms = self.conversation_settings(row).assign_ms;
        let presence = self.channel_presence(&(row.tenant.clone(), agent.clone()), row.medium());
        if presence.is_some_and(|presence| presence.ready.is_some()) || row.assignee() == Some(&agent) {
            self.claim_conversation(rows, row, agent);
        } else if let ConversationPhase::Waiting(queue_entry) = &mut row.phase {
            queue_entry.offers.clear();
            queue_entry.skipped_agents.clear();
            queue_entry.preferred = Some(agent);
            queue_entry.reserved_until = Some(self.state.meta.now.plus(hold_ms.unwrap_or(limits::ASSIGNMENT_MS)));
        } else {
            self.requeue_conversation(rows, row);
        }
        Ok(())
    }

    /// Assigns a conversation to an agent without an offer. If it was never queued, it is counted for its queue now.
    pub(crate) fn claim_conversation(&mut self, rows: &dyn Rows, row: &mut ConversationRow, agent: AgentId) {
        self.backfill_counts(row);
        if self.has_level(3) && row.counts.queues.is_empty() {
            self.count_queue_entry(row);
            let answered = self.answered_event(row);
            self.count_queue_event(row, Some(&agent), answered);
        }
        self.activate_conversation(rows, row, agent);
    }

    /// Resumes a conversation with the acting agent, even above their capacity. Without an agent, it is routed.
    pub(crate) fn resume_conversation(
        &mut self,
        rows: &dyn Rows,
        row: &mut ConversationRow,
        agent: Option<&AgentId>,
    ) -> Result<(), Rejection> {
        if matches!(row.closed(), Some((_, CloseReason::Spam | CloseReason::SetAside))) {
            row.unanswered_since = Some(self.state.meta.now);
        }
        let Some(agent) = agent else {
            self.reopen_conversation(rows, row, None);
            return Ok(());
        };
        let key = (row.tenant.clone(), agent.clone());
        self.check_signed_in(&key)?;
        let load = self.state.agents.get(&key).map_or(0, |agent| agent.inbox.load(row.medium()));
        if load >= usize::from(limits::CAPACITY_MAX) {
            return Err(Rejection::Conflict(format!(
                "agent {agent} has {load} active conversations; close some first"
            )));
        }
        row.survey_pending = false;
        self.claim_conversation(rows, row, agent.clone());
        Ok(())
    }

    /// Gives a waiting conversation to the acting agent, even above their capacity.
    pub(crate) fn pick_conversation(
        &mut self,
        rows: &dyn Rows,
        row: &mut ConversationRow,
        agent: Option<&AgentId>,
    ) -> Result<(), Rejection> {
        let refuse = |reason: &str| Rejection::Conflict(format!("cannot pick {}: {reason}", row.id));
        let id = agent.ok_or_else(|| refuse("only an agent can; assign it instead"))?;
        if let Some(reason) = self.pick_rejection(row, id) {
            return Err(refuse(reason));
        }
        let key = (row.tenant.clone(), id.clone());
        if row.is_blocking() && self.known_agent(&key)?.activity != AgentActivity::Idle {
            return Err(refuse("a live chat must wait until the call and its wrap-up have ended"));
        }
        self.check_inbox_connected(&key, row)?;
        self.resume_conversation(rows, row, agent)
    }

    pub(crate) fn mark_spam(&mut self, rows: &mut dyn Rows, row: &mut ConversationRow, agent: Option<&AgentId>) {
        // Record the acting agent even if they were only offered the conversation, so that they can still see it and
        // undo this.
        if let Some(agent) = agent {
            row.agents.insert(agent.clone());
            row.agent = Some(agent.clone());
        }
        self.retract_spam(row);
        self.close_conversation(rows, row, CloseReason::Spam, None);
    }
}
