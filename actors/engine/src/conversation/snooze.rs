//! Pending and snoozed conversations, and reopening a parked or closed one on a message, a bounce or a deadline.
//!
//! Every parked conversation has a deadline, so none depends on its owner's return.

use strowger_model::command::Rejection;
use strowger_model::conversation::{
    CloseReason, ConversationPhase, ConversationRow, Medium, MessageSender, ReopenCause, participants, read,
};
use strowger_model::ids::InteractionId;
use strowger_model::limits;
use strowger_model::operations::event::Value;
use strowger_model::ports::Rows;
use strowger_model::time::TimeMs;

use crate::Engine;
use crate::conversation::save::message_id;

/// For this long after a bounce, the agent is assumed not to have seen it.
const BOUNCE_NOTICE_MS: u64 = 5_000;

impl Engine {
    pub(crate) fn park_conversation(
        &mut self,
        row: &mut ConversationRow,
        until: Option<TimeMs>,
    ) -> Result<(), Rejection> {
        let now = self.state.meta.now;
        if let Some(reason) = self.parking_rejection(row, until) {
            return Err(Rejection::Conflict(reason));
        }
        // A conversation accepted below feature level 3 has no owner yet.
        if row.is_active() && row.owner.is_none() {
            row.owner = self.last_agent_of(row).and_then(|agent| self.ownership_for(row, agent));
        }
        let departure = self.answered_event(row);
        self.end_conversation_phase(row, departure);
        row.phase = until.map_or(ConversationPhase::Pending(now), ConversationPhase::Snoozed);
        row.reopened = None;
        let fields = [("state", Value::from(row.state())), ("until", until.map(TimeMs::rfc3339).into())];
        self.conversation_event("interaction.parked", row, fields);
        Ok(())
    }

    fn parking_rejection(&self, row: &ConversationRow, until: Option<TimeMs>) -> Option<String> {
        let (id, now, max) = (row.id, self.state.meta.now, limits::PARKED_CONVERSATIONS);
        let account = (row.tenant.clone(), row.account.clone());
        let parked = self.state.conversation_index.parked.get(&account);
        if row.is_live_chat() {
            Some(format!("{id} is a live chat; transfer or close it instead"))
        } else if row.closed().is_some() {
            Some(format!("{id} is closed; resume it first"))
        } else if until.is_some_and(|until| until <= now || until.since(now) > limits::SNOOZE_MS_MAX) {
            Some("a snooze must end in the future, within a year".to_owned())
        } else if !row.is_parked() && parked.is_some_and(|count| *count >= max) {
            Some(format!("{} has {max} pending and snoozed conversations; close some", row.account))
        } else {
            None
        }
    }

    /// Parks, requeues or closes an answered conversation that is idle or whose agent has left, to free the agent's
    /// capacity.
    pub(crate) fn release_answered(&mut self, rows: &mut dyn Rows, row: &mut ConversationRow, is_idle: bool) {
        let has_draft = read::draft(rows, row.id).is_some();
        let stays_open = !is_idle || row.medium() == Medium::Email || has_draft;
        if stays_open && self.park_conversation(row, None).is_ok() {
            return;
        }
        match has_draft {
            true => self.reopen_conversation(rows, row, Some(ReopenCause::Timeout)),
            false => self.close_conversation(rows, row, CloseReason::Idle, None),
        }
    }

    /// Ends a snooze or pending state that is due. A pending conversation with a draft or an unanswered message is also
    /// reopened if its owner was just removed.
    pub(crate) fn review_parked(&mut self, rows: &mut dyn Rows, row: &mut ConversationRow, is_orphaned: bool) {
        let is_due = self.conversation_deadline(row).is_some_and(|due| due <= self.state.meta.now);
        if row.snoozed_until().is_some() {
            if is_due {
                self.reopen_conversation(rows, row, Some(ReopenCause::Snooze));
            }
        } else if (is_due || is_orphaned)
            && (row.awaiting_reply_since().is_some() || read::draft(rows, row.id).is_some())
        {
            self.reopen_conversation(rows, row, Some(ReopenCause::Timeout));
        } else if is_due {
            self.close_conversation(rows, row, CloseReason::Idle, None);
        }
    }

    /// Requeues a conversation, reserved for its owner if they are working.
    pub(crate) fn reopen_conversation(
        &mut self,
        rows: &dyn Rows,
        row: &mut ConversationRow,
        cause: Option<ReopenCause>,
    ) {
        row.reopened = cause.filter(|_| self.has_level(3));
        if let Some(cause) = row.reopened {
            self.conversation_event("interaction.reopened", row, [("cause", Value::from(cause.as_str()))]);
        }
        self.requeue_conversation(rows, row);
    }

    /// Routes a conversation after an inbound message that needs an agent.
    pub(crate) fn route_inbound(&mut self, rows: &dyn Rows, row: &mut ConversationRow, is_new: bool) {
        if is_new {
            self.requeue_conversation(rows, row);
        } else if row.is_parked() || row.closed().is_some() {
            self.reopen_conversation(rows, row, Some(ReopenCause::Reply));
        } else if row.is_assigned() {
            // The next review cancels the reservation unless the owner is working.
            row.reopened = Some(ReopenCause::Reply);
            let until = self.state.meta.now.plus(self.conversation_settings(row).accept_ms);
            if let ConversationPhase::Waiting(queue_entry) = &mut row.phase {
                queue_entry.reserved_until = Some(until);
            }
            self.state.batch.conversations.review.insert(row.id);
        }
    }

    /// Loads the conversation that continues a thread, following the pointer to the target if it was merged.
    pub(crate) fn load_thread(&self, rows: &dyn Rows, id: InteractionId) -> Option<ConversationRow> {
        let row = self.load_conversation(rows, id)?;
        match row.merged_into {
            Some(target) => self.load_conversation(rows, target),
            None => Some(row),
        }
    }

    /// Schedules a conversation to be reopened at the end of the command, if the failed message was an agent's reply.
    pub(crate) fn record_failed_message(&mut self, row: &ConversationRow, sender: &MessageSender) {
        // No agent is responsible for a notification sent by an integration.
        let is_agent_work = row.agent.is_some() || row.first_response_ms.is_some() || row.closed().is_none();
        let is_reply = matches!(sender, MessageSender::Agent(_)) && row.medium() != Medium::Fax;
        if is_reply && is_agent_work && self.has_level(3) {
            self.state.batch.conversations.bounced.insert(row.id);
        }
    }

    pub(crate) fn reopen_bounced(&mut self, rows: &mut dyn Rows) {
        for id in std::mem::take(&mut self.state.batch.conversations.bounced) {
            let row = self.load_conversation(rows, id);
            let Some(mut row) = row.filter(|row| !matches!(row.closed(), Some((_, CloseReason::Spam)))) else {
                continue;
            };
            row.unanswered_since.get_or_insert(self.state.meta.now);
            row.customer_left = false;
            if row.is_parked() || row.closed().is_some() {
                self.reopen_conversation(rows, &mut row, Some(ReopenCause::Bounce));
            } else if !row.is_assigned() {
                row.reopened = Some(ReopenCause::Bounce);
            }
            self.save_conversation(rows, row);
        }
    }

    /// Guards against a bounce that arrives between an agent's Send and Close, where closing would hide it.
    pub(crate) fn check_bounce_seen(&self, rows: &dyn Rows, row: &ConversationRow) -> Result<(), Rejection> {
        let (ConversationPhase::Active(accepted), Some(ReopenCause::Bounce)) = (&row.phase, row.reopened) else {
            return Ok(());
        };
        let is_recent =
            row.unanswered_since.is_some_and(|at| at > *accepted && self.state.meta.now.since(at) < BOUNCE_NOTICE_MS);
        let start = message_id(row.id, 0);
        match read::problems(rows, Some(start), 1).pop() {
            Some(id) if is_recent && id.conversation == row.id => {
                Err(Rejection::Conflict(format!("message {id} has just failed; retry or dismiss it first")))
            }
            _ => Ok(()),
        }
    }

    /// Treats a resent reply as answering the customer, unless they have written since. This lets a bulk retry drain
    /// the queue.
    pub(crate) fn settle_bounce(&mut self, rows: &dyn Rows, row: &mut ConversationRow, seq: u32) {
        if row.reopened != Some(ReopenCause::Bounce) {
            return;
        }
        let latest = participants::recent_messages(rows, row)
            .find(|message| message.id.seq == seq || message.sender == MessageSender::Customer);
        if latest.is_some_and(|message| message.id.seq == seq)
            && (row.is_active() || self.park_conversation(row, None).is_ok())
        {
            // A resent forward is not a reply to the customer.
            let last = participants::recent_messages(rows, row)
                .find(|message| message.sender != MessageSender::Automatic && !message.content.envelope.is_side_thread);
            if last.is_some_and(|message| message.sender != MessageSender::Customer) {
                row.unanswered_since = None;
            }
            (row.reopened, row.updated_at) = (None, self.state.meta.now);
        }
    }
}
