//! The conversation command handler, and the operations of agents, supervisors and customers.

use strowger_model::command::{Rejection, Reply};
use strowger_model::conversation::keys::{self, AliasKind};
use strowger_model::conversation::{
    CloseReason, ConversationAction as Action, ConversationChange as Change, ConversationPhase, ConversationReply,
    ConversationRow, Medium, MessageContent, MessageId, MessageSender, MessageStatus, NoticeCause, read,
};
use strowger_model::crm::case::{CaseChange, NewCase, read_case};
use strowger_model::crm::customer::read_customer;
use strowger_model::crm::merge::canonical_id;
use strowger_model::desktop::notes::AgentScriptPath;
use strowger_model::ids::{AgentId, CaseId, CustomerId, InteractionId, KindName, QueueName, TenantId};
use strowger_model::limits;
use strowger_model::operations::event::Value;
use strowger_model::ports::{Rows, Table};
use strowger_model::site::OutcomeRule;
use strowger_model::statistics::counters::StatsEvent;

use crate::Engine;
use crate::conversation::save::message_id;
use crate::desktop::outcomes::check_text;

impl Engine {
    pub(crate) fn change_conversation(
        &mut self,
        rows: &mut dyn Rows,
        tenant: TenantId,
        change: Change,
    ) -> Result<ConversationReply, Rejection> {
        change.check().map_err(Rejection::Conflict)?;
        self.state.batch.is_continued = !change.is_audited();
        let mut reply = self.message_reply(MessageId::default(), false);
        match change {
            // A connector may start fetching before its node has applied the restore hold, so enforce the hold here
            // too.
            Change::Receive(strowger_model::conversation::InboundMessage { account, cursor: Some(_), .. })
            | Change::Cursor(account, _)
                if self.state.meta.restore_hold.covers_account(&tenant, &account) =>
            {
                return Err(Rejection::Stale);
            }
            Change::Receive(new) if new.routing.is_unrouted() => reply = self.receive_unrouted(rows, &tenant, &new)?,
            Change::MailImport(account, new) => self.set_mail_import(&tenant, &account, *new)?,
            Change::Receive(mut new) => {
                self.unsubscribe_sender(rows, &tenant, &mut new);
                reply = self.receive_message(rows, &tenant, new)?;
            }
            Change::Start(new) => reply = self.start_conversation(rows, &tenant, new)?,
            Change::Act { id, agent, action } => reply = self.act_on_conversation(rows, (tenant, id), agent, action)?,
            Change::Sms(change) => self.change_sms(rows, tenant, change)?,
            Change::Cursor(account, cursor) => {
                let row = self.account_row(&tenant, &account);
                (row.cursor, row.is_rewound) = (Some(cursor), false);
            }
            Change::Claim { account, max, lease_ms, resend } => {
                reply.claimed = self.claim_messages(rows, &(tenant, account), max, (lease_ms, resend))
            }
            Change::Settle(account, id, result) => self.settle_message(rows, &(tenant, account), id, result)?,
            Change::Rejected(account, id, ids, failed) => {
                self.record_rejected(rows, &(tenant, account), id, (ids, failed))?
            }
            Change::Bounced(account, id, failed) => self.record_bounced(rows, &(tenant, account), id, failed)?,
            Change::Receipt { account, part, error } => {
                reply.message = self.record_receipt(rows, &(tenant, account), part, error).unwrap_or_default()
            }
            Change::Upload { file, conversation, offset, bytes } => {
                reply.attachment = self.upload_attachment(rows, (file, conversation), offset, &bytes)?
            }
            Change::ReserveUpload(bytes) => reply.attachment = self.reserve_upload(rows, bytes),
            Change::CompleteUpload { file, conversation, hash } => {
                reply.attachment = self.complete_upload(rows, (file, conversation), hash)?
            }
            Change::AbortUpload(id) => self.abort_upload(rows, id),
            Change::Presence(changes) => self.record_presence(rows, &tenant, changes),
            Change::SaveComposeDraft(agent, draft) => self.save_compose_draft(rows, (tenant, agent), *draft)?,
            Change::DismissNotice(agent, id) => self.dismiss_notice(&(tenant, agent), id),
        }
        Ok(reply)
    }

    fn act_on_conversation(
        &mut self,
        rows: &mut dyn Rows,
        (tenant, id): (TenantId, InteractionId),
        agent: Option<AgentId>,
        action: Action,
    ) -> Result<ConversationReply, Rejection> {
        let row = self.load_conversation(rows, id).filter(|row| row.tenant == tenant);
        let mut row = row.ok_or_else(|| Rejection::NotFound(format!("interaction {id}")))?;
        // Detect a retry before validating: the first attempt may have changed the phase or the agent, so the retry
        // would fail the checks.
        if let Some(message) = detect_retry(rows, &row, agent.as_ref(), &action) {
            return Ok(self.message_reply(message, true));
        }
        check_phase(&row, &action)?;
        self.check_actor(&row, agent.as_ref(), &action)?;
        if agent.is_some() && matches!(action, Action::Close { .. } | Action::Pending | Action::Snooze(_)) {
            self.check_bounce_seen(rows, &row)?;
        }
        let is_saved = !matches!(action, Action::Delete);
        self.apply_conversation_action(rows, &mut row, agent.as_ref(), action)?;
        let key = agent.map(|agent| (tenant, agent));
        if let Some(key) = key.as_ref().filter(|_| row.is_live_chat()) {
            self.end_assumed_inbox(key);
        }
        let key = key.filter(|key| self.state.agents.get(key).is_some_and(|agent| agent.inbox.missed > 0));
        if let Some(agent) = key.and_then(|key| self.state.agents.get_mut(&key)) {
            agent.inbox.mark_present();
        }
        let reply = self.message_reply(message_id(id, row.messages), false);
        if is_saved {
            self.save_conversation(rows, row);
        }
        Ok(reply)
    }

    fn apply_conversation_action(
        &mut self,
        rows: &mut dyn Rows,
        row: &mut ConversationRow,
        agent: Option<&AgentId>,
        action: Action,
    ) -> Result<(), Rejection> {
        match action {
            Action::Accept => {
                let agent = offered_agent(row)?;
                self.activate_conversation(rows, row, agent);
            }
            Action::Decline => self.decline_conversation(row)?,
            Action::Send { sender, content, dedup } => self.send_reply(rows, row, (sender, content), dedup)?,
            Action::Draft(content) => self.save_reply_draft(rows, row, &content)?,
            Action::ToQueue(queue) => self.transfer_conversation(rows, row, queue)?,
            Action::ToAgent(agent) => self.assign_conversation(rows, row, agent)?,
            Action::Link { customer, case } => self.link_conversation(rows, row, customer, case)?,
            Action::Close { outcome, note } => self.resolve_conversation(rows, row, (outcome, note), agent)?,
            Action::Pending => self.park_conversation(row, None)?,
            Action::Snooze(until) => self.park_conversation(row, Some(until))?,
            Action::Resume => self.resume_conversation(rows, row, agent)?,
            Action::Assign(to) if row.is_live_chat() => self.assign_conversation(rows, row, to)?,
            Action::Assign(to) => self.assign_owner(rows, row, to)?,
            Action::Merge(into) => self.merge_conversation(rows, row, into, agent)?,
            Action::Spam => self.mark_spam(rows, row, agent),
            Action::Pick => self.pick_conversation(rows, row, agent)?,
            Action::Label { add, remove } => self.label_conversation(row, add, &remove)?,
            Action::Script(name, answers) => self.answer_script(row, name, answers)?,
            Action::Leave => self.leave_conversation(rows, row),
            Action::Rate(score @ 1..=5) if row.survey_pending => self.score_conversation(rows, row, score),
            Action::Rate(_) => {
                return Err(Rejection::Conflict("a rating needs a pending survey and a score from 1 to 5".to_owned()));
            }
            Action::Retry(seq) => self.resolve_problem(rows, row, seq, true)?,
            Action::Readdress { seq, replaces, to } => {
                self.correct_recipient(rows, row, seq, (replaces, to))?;
                self.resolve_problem(rows, row, seq, true)?;
            }
            Action::Dismiss(seq) => self.resolve_problem(rows, row, seq, false)?,
            Action::Delete => {
                self.remove_from_timeline(rows, row);
                self.delete_conversation(rows, row);
                self.conversation_event("interaction.deleted", row, []);
            }
        }
        Ok(())
    }

    fn check_actor(&self, row: &ConversationRow, agent: Option<&AgentId>, action: &Action) -> Result<(), Rejection> {
        let Some(agent) = agent else { return Ok(()) };
        let is_last = self.last_agent_of(row) == Some(agent);
        let was_last = row.closed().is_some() && is_last;
        let is_owner = row.closed().is_none() && row.owner_id() == Some(agent);
        let is_allowed = match action {
            Action::Accept | Action::Decline => row.assignee() == Some(agent),
            Action::Retry(_) | Action::Readdress { .. } | Action::Dismiss(_) => is_owner || row.agents.contains(agent),
            Action::Close { .. } | Action::Resume | Action::Assign(_) if was_last => true,
            Action::Spam => was_last || row.is_held_by(agent),
            // These have their own checks.
            Action::Merge(_) | Action::Pick => true,
            // An autosave may arrive just after a close, transfer or sign-out.
            Action::Draft(_) if self.has_level(3) && is_last => true,
            Action::ToAgent(to) if was_last => to == agent,
            _ => is_owner || row.is_active() && row.assignee() == Some(agent),
        };
        match is_allowed {
            true => Ok(()),
            false => {
                Err(Rejection::Conflict(format!("agent {agent} is not handling {}, which is {}", row.id, row.state())))
            }
        }
    }

    fn decline_conversation(&mut self, row: &mut ConversationRow) -> Result<(), Rejection> {
        let agent = offered_agent(row)?;
        self.count_queue_event(row, Some(&agent), StatsEvent::Missed);
        row.owner.take_if(|owner| owner.agent == agent);
        self.conversation_event("interaction.missed", row, [("cause", Value::from("declined"))]);
        self.skip_agent(row, agent);
        // Its maximum wait may have passed during the offer.
        self.state.batch.conversations.review.insert(row.id);
        Ok(())
    }

    fn send_reply(
        &mut self,
        rows: &mut dyn Rows,
        row: &mut ConversationRow,
        (sender, content): (MessageSender, MessageContent),
        dedup: Option<String>,
    ) -> Result<(), Rejection> {
        if content.is_empty() {
            return Err(Rejection::Conflict("the message is empty".to_owned()));
        }
        let is_note = matches!(sender, MessageSender::Note(_));
        match row.medium() {
            Medium::Fax if !is_note => {
                return Err(Rejection::Conflict("a fax cannot be answered with a text message".to_owned()));
            }
            Medium::Sms if !is_note && !content.attachments.is_empty() => {
                return Err(Rejection::Conflict("an SMS cannot have attachments".to_owned()));
            }
            Medium::Chat if !is_note && row.closed().is_some() => {
                return Err(Rejection::Conflict(format!("{} is closed", row.id)));
            }
            _ => {}
        }
        let holder = sender.author().map(AgentId::from).filter(|agent| row.is_held_by(agent));
        self.check_mentions(row, &content.mentions)?;
        let sent = self.append_message(rows, row, sender, content)?;
        for agent in &sent.content.mentions {
            self.notify_agent(row, agent, NoticeCause::Mention, sent.sender.author().unwrap_or_default());
        }
        if let Some(key) = dedup {
            self.put_alias(rows, &reply_alias(row, &key), sent.id);
        }
        if let Some(holder) = holder.filter(|_| !is_note || !self.has_level(3)) {
            if !self.has_level(3) || !has_unrelated_draft(rows, row, &sent.content) {
                self.discard_draft(rows, row);
            }
            if is_queued(row) && row.owner_id() == Some(&holder) {
                self.claim_conversation(rows, row, holder);
                // The owner may be signed out.
                self.state.batch.conversations.review.insert(row.id);
            }
            row.reopened = None;
        }
        Ok(())
    }

    fn save_reply_draft(
        &mut self,
        rows: &mut dyn Rows,
        row: &mut ConversationRow,
        content: &MessageContent,
    ) -> Result<(), Rejection> {
        self.bind_attachments(rows, row, content)?;
        match content.is_blank() {
            true => self.discard_draft(rows, row),
            false => self.writer(rows).put(Table::ConversationDraft, &row.id.0.to_be_bytes(), content),
        }
        // The idle timeout must not close a conversation while its agent is typing.
        row.updated_at = self.state.meta.now;
        Ok(())
    }

    fn transfer_conversation(
        &mut self,
        rows: &dyn Rows,
        row: &mut ConversationRow,
        queue: QueueName,
    ) -> Result<(), Rejection> {
        if self.queue_spec(&(row.tenant.clone(), queue.clone())).is_none() {
            return Err(Rejection::NotFound(format!("queue {queue}")));
        }
        let from = row.agent.clone().filter(|_| row.is_active());
        self.record_conversation_transfer(row, format!("queue:{queue}"));
        (row.owner, row.reopened) = (None, None);
        if let ConversationPhase::Waiting(queue_entry) = &mut row.phase
            && queue_entry.queue == queue
            && self.has_level(3)
        {
            queue_entry.reserved_until = None;
            return Ok(());
        }
        self.enqueue_conversation(rows, row, queue);
        if let Some(agent) = from {
            self.skip_agent(row, agent);
        }
        Ok(())
    }

    fn assign_conversation(
        &mut self,
        rows: &dyn Rows,
        row: &mut ConversationRow,
        id: AgentId,
    ) -> Result<(), Rejection> {
        let key = (row.tenant.clone(), id.clone());
        let can_wait = self.has_level(3) && !row.is_live_chat();
        if can_wait && self.check_signed_in(&key).is_err() {
            return self.assign_owner(rows, row, id);
        }
        self.check_signed_in(&key)?;
        self.check_inbox_connected(&key, row)?;
        let capacity = self
            .site(&row.tenant)
            .and_then(|site| site.agents.get(&id))
            .map_or(0, |spec| spec.capacity_for(row.medium()));
        let is_available = self.state.agents.get(&key).is_some_and(|agent| {
            agent.inbox.load(row.medium()) < capacity && (!row.is_blocking() || self.takes_conversations(agent))
        });
        if !is_available && row.assignee() != Some(&id) {
            if can_wait {
                return self.assign_owner(rows, row, id);
            }
            return Err(Rejection::Conflict(format!(
                "agent {id} is unavailable or has no free {} capacity",
                row.medium().as_str()
            )));
        }
        self.record_conversation_transfer(row, format!("agent:{id}"));
        self.claim_conversation(rows, row, id);
        Ok(())
    }

    fn record_conversation_transfer(&mut self, row: &mut ConversationRow, to: String) {
        if row.is_active() {
            self.count_conversation(row, row.agent.as_ref(), |counters| counters.record(StatsEvent::Transferred));
        }
        // The next agent owes a reply, so the idle timeout must not close it.
        row.unanswered_since.get_or_insert(self.state.meta.now);
        self.conversation_event("interaction.transferred", row, [("to", Value::from(to))]);
    }

    fn label_conversation(
        &mut self,
        row: &mut ConversationRow,
        add: Vec<String>,
        remove: &[String],
    ) -> Result<(), Rejection> {
        let before = row.labels.len();
        row.labels.retain(|label| !remove.contains(label));
        row.labels.extend(add);
        let max = limits::CONVERSATION_LABELS;
        if row.labels.len() > before.max(max) {
            return Err(Rejection::Conflict(format!("{} can have {max} labels; remove one first", row.id)));
        }
        self.conversation_event("interaction.updated", row, []);
        Ok(())
    }

    fn link_conversation(
        &mut self,
        rows: &mut dyn Rows,
        row: &mut ConversationRow,
        customer: Option<CustomerId>,
        case: Option<CaseId>,
    ) -> Result<(), Rejection> {
        if let Some(id) = case.filter(|id| read_case(rows, &row.tenant, *id).is_none()) {
            return Err(Rejection::NotFound(id.to_string()));
        }
        if let Some(id) = customer {
            let canonical = canonical_id(rows, &row.tenant, id.clone());
            if !read_customer(rows, &row.tenant, &canonical)
                .is_some_and(|customer| customer.is_visible_to(row.client.as_ref()))
            {
                return Err(Rejection::NotFound(format!("customer {id}")));
            }
            self.remove_from_timeline(rows, row);
            row.customer = Some(canonical);
            self.identify_party(rows, row);
            self.write_timeline(rows, row);
        }
        row.opened_case &= case.is_none() || case == row.case;
        row.case = case.or(row.case);
        self.conversation_event("interaction.updated", row, []);
        Ok(())
    }

    fn resolve_conversation(
        &mut self,
        rows: &mut dyn Rows,
        row: &mut ConversationRow,
        (outcome, note): (Option<String>, String),
        agent: Option<&AgentId>,
    ) -> Result<(), Rejection> {
        check_text("the note", &note, limits::NOTE_BYTES)?;
        let site = self.site(&row.tenant).cloned().ok_or(Rejection::Stale)?;
        let client = site.client_of_queue(&row.queue);
        let is_required = site.queues.get(&row.queue).is_some_and(|spec| spec.outcome == OutcomeRule::Required);
        if let Some(name) = &outcome {
            self.check_outcome_exists(&row.tenant, client, name)?;
        } else if agent.is_some() && is_required && site.outcomes_for(client).next().is_some() {
            return Err(Rejection::Conflict(format!("queue {} requires an outcome", row.queue)));
        }
        if !note.is_empty() {
            row.note = note;
        }
        if let Some(kind) =
            outcome.as_ref().and_then(|name| site.outcome_case(client, name)).filter(|_| row.case.is_none())
        {
            self.open_conversation_case(rows, row, kind.clone())?;
        }
        if let Some(name) = &outcome {
            self.apply_conversation_outcome(rows, &site, row, name);
        }
        if let Some(owner) = agent.filter(|_| is_queued(row)) {
            self.claim_conversation(rows, row, owner.clone());
        }
        if let Some(question) = self.survey_question(row) {
            row.survey_pending =
                self.append_message(rows, row, MessageSender::Automatic, MessageContent::text(question)).is_ok();
            row.survey_sent = row.survey_pending && self.has_level(3);
        }
        // The idle timeout may have closed it before the agent finished wrap-up.
        let reason = row.closed().map_or(CloseReason::Resolved, |(_, reason)| reason);
        self.close_conversation(rows, row, reason, outcome);
        Ok(())
    }

    /// The survey question, if the customer has had a reply and has not yet been surveyed.
    fn survey_question(&self, row: &ConversationRow) -> Option<String> {
        let is_due = (row.is_active() || row.is_parked())
            && row.first_response_ms.is_some()
            && row.score.is_none()
            && !row.survey_pending
            && !row.survey_sent;
        self.account_spec(&row.tenant, &row.account).filter(|_| is_due)?.survey.clone()
    }

    fn open_conversation_case(
        &mut self,
        rows: &mut dyn Rows,
        row: &mut ConversationRow,
        kind: KindName,
    ) -> Result<(), Rejection> {
        let subject = row.subject.replace(char::is_control, " ");
        let new = NewCase {
            subject: subject[..subject.floor_char_boundary(limits::CASE_SUBJECT_BYTES)].to_owned(),
            customer: row.customer.clone().filter(|id| read_customer(rows, &row.tenant, id).is_some()),
            client: self.site(&row.tenant).and_then(|site| site.client_of_queue(&row.queue)).cloned(),
            number: read::phone_number(&row.party.address),
            note: row.note.clone(),
            agent: row.agent.clone(),
            ..NewCase::new(kind)
        };
        if let Reply::Case { id, .. } = self.change_case(rows, &row.tenant, CaseChange::Open(new))? {
            (row.case, row.opened_case) = (Some(id), true);
        }
        Ok(())
    }

    fn leave_conversation(&mut self, rows: &mut dyn Rows, row: &mut ConversationRow) {
        (row.customer_left, row.updated_at) = (true, self.state.meta.now);
        row.survey_pending |= self.survey_question(row).is_some();
        if row.is_active() || row.offline || row.is_parked() {
            self.conversation_event("interaction.updated", row, []);
        } else {
            self.close_conversation(rows, row, CloseReason::Abandoned, None);
        }
    }

    pub(crate) fn resolve_problem(
        &mut self,
        rows: &mut dyn Rows,
        row: &mut ConversationRow,
        seq: u32,
        retry: bool,
    ) -> Result<(), Rejection> {
        let (id, now) = (message_id(row.id, seq), self.state.meta.now);
        let message = read::message(rows, id).ok_or_else(|| Rejection::NotFound(format!("message {id}")))?;
        let resend = match message.status {
            MessageStatus::Failed | MessageStatus::Unknown if retry && !row.medium().has_outbox() => {
                return Err(Rejection::Conflict(format!("message {id} cannot be retried; send it again")));
            }
            MessageStatus::Failed | MessageStatus::Unknown => retry,
            MessageStatus::SetAside => false,
            status => {
                return Err(Rejection::Conflict(format!("message {id} is {}", status.as_str())));
            }
        };
        if resend {
            self.check_outbox(row)?;
            if matches!(message.sender, MessageSender::Agent(_)) {
                self.settle_bounce(rows, row, seq);
            }
        } else if retry && row.closed().is_some() {
            let queue = row.queue.clone();
            row.unanswered_since = Some(now);
            self.enqueue_conversation(rows, row, queue);
        }
        self.update_message(rows, row, message, |message| {
            message.dismissed = !resend;
            if resend {
                (message.status, message.due, message.attempts) = (MessageStatus::Queued, Some(now), 0);
            }
        });
        Ok(())
    }

    fn answer_script(&self, row: &mut ConversationRow, name: String, answers: Vec<String>) -> Result<(), Rejection> {
        if row.closed().is_some() {
            return Err(Rejection::Conflict(format!("{} is closed", row.id)));
        }
        self.check_script_path(&row.tenant, row.client.as_ref(), &name, &answers)?;
        let path = AgentScriptPath {
            script: name,
            answers,
            by: self.annotation_author(row.agent.as_ref()),
            agent: row.agent.clone(),
            at: self.state.meta.now,
        };
        row.script = (!path.answers.is_empty()).then(|| Box::new(path));
        Ok(())
    }
}

fn reply_alias(row: &ConversationRow, key: &str) -> Vec<u8> {
    keys::alias_key(AliasKind::Outbound, (&row.tenant, &row.account, &row.id.to_string()), key)
}

/// Recognises the retry of an operation whose response was lost.
fn detect_retry(rows: &dyn Rows, row: &ConversationRow, agent: Option<&AgentId>, action: &Action) -> Option<MessageId> {
    let is_same_agent = agent.is_none_or(|agent| row.agent.as_ref() == Some(agent));
    let is_done = match action {
        Action::Send { dedup, .. } => {
            return read::resolve_alias(rows, &reply_alias(row, dedup.as_ref()?));
        }
        Action::Accept | Action::Pick => is_same_agent && row.is_active(),
        Action::Assign(to) if row.is_parked() => row.owner_id() == Some(to),
        Action::ToAgent(to) | Action::Assign(to) => {
            row.is_active() && row.agent.as_ref() == Some(to) || row.is_assigned() && row.owner_id() == Some(to)
        }
        Action::ToQueue(to) => row.queue_entry().is_some() && row.queue == *to && row.owner.is_none(),
        Action::Snooze(until) => row.snoozed_until() == Some(*until),
        Action::Resume => is_same_agent && row.is_active() || agent.is_none() && is_queued(row),
        Action::Merge(into) => row.merged_into == Some(*into),
        Action::Spam => matches!(row.closed(), Some((_, CloseReason::Spam))),
        Action::Close { outcome, note } => {
            row.closed().is_some()
                && (outcome.is_none() || *outcome == row.outcome)
                && (note.is_empty() || *note == row.note)
        }
        Action::Leave => row.customer_left || row.closed().is_some(),
        Action::Rate(score) => row.score == Some(*score),
        _ => false,
    };
    is_done.then_some(message_id(row.id, row.messages))
}

/// Whether the saved draft is unrelated to the sent message: one is addressed to the customer, and the other is a
/// forward or part of a side thread.
fn has_unrelated_draft(rows: &dyn Rows, row: &ConversationRow, sent: &MessageContent) -> bool {
    let Some(draft) = read::draft(rows, row.id).filter(|draft| draft.text != sent.text) else {
        return false;
    };
    let parent = draft.envelope.parent.and_then(|id| read::message(rows, id));
    let is_side_thread =
        draft.envelope.is_forward || parent.is_some_and(|message| message.content.envelope.is_side_thread);
    is_side_thread != (sent.envelope.is_forward || sent.envelope.is_side_thread)
}

fn is_queued(row: &ConversationRow) -> bool {
    matches!(row.phase, ConversationPhase::Deferred | ConversationPhase::Waiting(_))
}

fn check_phase(row: &ConversationRow, action: &Action) -> Result<(), Rejection> {
    if let Some(target) = row.merged_into.filter(|_| *action != Action::Delete) {
        return Err(Rejection::Conflict(format!("{} was merged into {target}; continue there", row.id)));
    }
    if matches!(action, Action::Close { outcome: Some(_), .. }) && row.closed().is_some() && row.outcome.is_some() {
        return Err(Rejection::Conflict(format!("{} is closed and already has an outcome", row.id)));
    }
    Ok(())
}

fn offered_agent(row: &ConversationRow) -> Result<AgentId, Rejection> {
    let agent = row.queue_entry().and(row.assignee()).cloned();
    agent.ok_or_else(|| Rejection::Conflict(format!("{} is {}, not offered", row.id, row.state())))
}
