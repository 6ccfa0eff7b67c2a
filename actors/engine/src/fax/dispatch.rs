//! The fax outbox: dialling, results and retries. A fax has at most one call, and leaves the outbox only with a status.

use strowger_model::acd::stages::callback_dial::Anchor;
use strowger_model::breaker::dial::{Refund, Refunds};
use strowger_model::call::stage::Stage;
use strowger_model::call::{Caller, Cause, Disposition};
use strowger_model::command::{CallArrived, Rejection, Reply};
use strowger_model::conversation::{
    ConversationRow, InboundMessage, InboundRouting, Medium, Message, MessageId, MessageStatus, read,
};
use strowger_model::deadline::Deadline;
use strowger_model::fax::{FaxAttempt, FaxCall, FaxChange, FaxMailRow, header};
use strowger_model::ids::{AccountId, CallId, Extension, TenantId};
use strowger_model::limits;
use strowger_model::ports::Rows;
use strowger_model::time::TimeMs;

use crate::Engine;
use crate::breaker::admission::DialTarget;
use crate::call::legs::endpoints;
use crate::trunk::channels::DialOutError;

type Fax = (ConversationRow, Message);

impl Engine {
    pub(crate) fn change_fax(
        &mut self,
        rows: &mut dyn Rows,
        tenant: TenantId,
        change: FaxChange,
    ) -> Result<Reply, Rejection> {
        match change {
            FaxChange::Received(new) => self.store_fax(rows, tenant, *new)?,
            FaxChange::Transmitted { attempt, details, error } => self.fax_transmitted(rows, attempt, details, error),
            FaxChange::Mailed(id) => drop(self.state.fax_mail.remove(&id.0)),
        }
        Ok(Reply::Done)
    }

    /// Processes ended fax calls and dials the faxes that are due. Runs after each command.
    pub(crate) fn dispatch_faxes(&mut self, rows: &mut dyn Rows) {
        if !std::mem::take(&mut self.state.batch.fax_due) && self.state.batch.fax_ends.is_empty() {
            return;
        }
        self.process_ended_fax_calls(rows);
        let lines = self.state.accounts.values().filter(|account| account.id.medium() == Medium::Fax);
        let lines: Vec<_> =
            lines.filter_map(|account| Some((account.tenant.clone(), account.id.clone(), account.next_due?))).collect();
        for (tenant, account, next_due) in lines {
            self.dispatch_fax_line(rows, (&tenant, &account), next_due);
        }
        // Process the calls that failed immediately.
        self.process_ended_fax_calls(rows);
    }

    fn store_fax(&mut self, rows: &mut dyn Rows, tenant: TenantId, mut new: InboundMessage) -> Result<(), Rejection> {
        let line = new.account.name().to_owned();
        let spec = self.fax_line(&tenant, &line).cloned().unwrap_or_default();
        new.routing = if spec.queue.is_some() { InboundRouting::Queue } else { InboundRouting::Store };
        let stored = self.receive_message(rows, &tenant, new)?;
        if !stored.duplicate && !spec.email.is_empty() {
            self.state.fax_mail.insert(FaxMailRow { id: stored.message.conversation, tenant, line });
        }
        Ok(())
    }

    fn fax_transmitted(
        &mut self,
        rows: &mut dyn Rows,
        attempt: FaxAttempt,
        details: Vec<(String, String)>,
        error: Option<String>,
    ) {
        let Some(mut fax) = self.load_fax(rows, attempt.message) else {
            return;
        };
        fax.1.content.headers.extend(details);
        match error {
            // A success stops the retries, even if it is reported late.
            None => self.set_fax_status(rows, fax, (MessageStatus::Sent, None), None),
            Some(error) if is_current(&fax.1, attempt) => {
                fax.1.content.headers.insert(header::FAILURES.to_owned(), (attempt.failures + 1).to_string());
                self.retry_fax(rows, fax, error);
            }
            Some(_) => {}
        }
    }

    fn process_ended_fax_calls(&mut self, rows: &mut dyn Rows) {
        for (call, attempt, unanswered) in std::mem::take(&mut self.state.batch.fax_ends) {
            let Some(mut fax) = self.load_fax(rows, attempt.message).filter(|fax| is_current(&fax.1, attempt)) else {
                continue;
            };
            if let Some(refund) = unanswered.and_then(|(disposition, _)| self.refund_of(call, disposition)) {
                self.refund_fax(rows, fax, refund);
                continue;
            }
            fax.1.content.headers.remove(header::REFUNDS);
            match unanswered {
                None => self.set_fax_status(rows, fax, (MessageStatus::Sending, Some(limits::FAX_RESULT_MS)), None),
                Some((_, Cause { status: status @ (404 | 410 | 484 | 604), .. })) => {
                    self.abandon_fax(rows, fax, format!("the number does not exist (SIP {status})"));
                }
                Some((disposition, cause)) => {
                    let error = format!(
                        "{} (SIP {}, Q.850 {})",
                        disposition.as_str().replace('_', " "),
                        cause.status,
                        cause.q850
                    );
                    self.retry_fax(rows, fax, error);
                }
            }
        }
    }

    fn dispatch_fax_line(&mut self, rows: &mut dyn Rows, (tenant, account): (&TenantId, &AccountId), next_due: TimeMs) {
        let now = self.state.meta.now;
        let channels = self.fax_line(tenant, account.name()).map(|spec| spec.channels as usize);
        let calls =
            self.state.calls.values().filter_map(|call| call.fax().filter(|fax| fax.line == account.name())?.attempt);
        let mut live: Vec<MessageId> = calls.map(|attempt| attempt.message).collect();
        for (_, id) in read::outbox(rows, (tenant, account), next_due, limits::CONVERSATION_BATCH)
            .into_iter()
            .take_while(|(due, _)| *due <= now)
        {
            let Some(mut fax) = self.load_fax(rows, id) else {
                continue;
            };
            match (fax.1.status == MessageStatus::Sending, live.contains(&id), channels, self.pick_source_address()) {
                (true, true, ..) => {
                    self.set_fax_status(rows, fax, (MessageStatus::Sending, Some(limits::FAX_LEASE_MS)), None)
                }
                (true, false, ..) => {
                    fax.1.content.headers.insert(header::UNCONFIRMED.to_owned(), "true".to_owned());
                    self.retry_fax(rows, fax, "the call was interrupted and left no result".to_owned());
                }
                (false, false, None, _) => self.abandon_fax(rows, fax, "the fax line was removed".to_owned()),
                (false, false, Some(channels), Some(anchor)) if live.len() < channels => {
                    if let Some(until) = self.fax_held_until(&fax) {
                        self.state.set_deadline(until, Deadline::Fax);
                        continue;
                    }
                    live.push(id);
                    self.dial_fax(rows, fax, anchor);
                }
                // Dispatch runs again when a call ends and frees a channel.
                (false, _, _, Some(_)) => continue,
                (false, _, _, None) => {}
            }
            // More faxes may be due: beyond this batch, or behind calls that failed immediately.
            self.state.set_deadline(now.plus(1_000), Deadline::Fax);
        }
    }

    fn dial_fax(&mut self, rows: &mut dyn Rows, (row, mut message): Fax, (address, epoch, node): Anchor) {
        let headers = &mut message.content.headers;
        let to = headers.get(header::DIAL).cloned().unwrap_or_default();
        let failures = headers.get(header::FAILURES).and_then(|count| count.parse().ok()).unwrap_or(0);
        let line = row.account.name().to_owned();
        let number = self.site(&row.tenant).and_then(|site| site.fax_number(&line)).unwrap_or(&line).clone();
        let fields = endpoints(number.as_str(), to.as_str());
        let from = Caller { number, ..Caller::default() };
        let mut call = self.new_call(CallArrived::new(row.tenant.clone(), address, node, epoch, from, to.clone()));
        let (id, until) = (call.id, self.state.meta.now.plus(limits::FAX_RING_MS));
        headers.insert(header::CALL.to_owned(), id.to_string());
        message.attempts += 1;
        let attempt = Some(FaxAttempt { message: message.id, number: message.attempts, failures });
        call.stage = Stage::from(FaxCall { line, attempt, leg: None, until });
        call.legs.clear();
        call.sends_fax = true;
        call.client.clone_from(&row.client);
        self.state.calls.insert(call);
        self.event("call.dialled", id, fields);
        self.state.set_deadline(until, Deadline::Call(id));
        if let Err(cause) = self.ring_fax_recipient(id, &row.tenant, &message) {
            self.close_call(id, (Disposition::Failed, cause));
        }
        self.set_fax_status(rows, (row, message), (MessageStatus::Sending, Some(limits::FAX_LEASE_MS)), None);
    }

    fn ring_fax_recipient(&mut self, id: CallId, tenant: &TenantId, message: &Message) -> Result<(), Cause> {
        let target = dial_target(message);
        let extension = (tenant.clone(), target.to.into());
        if !self.site(tenant).is_some_and(|site| site.extensions.contains_key(&extension.1)) {
            self.begin_auto_dial(id, message.id.conversation.0, target);
            return self.dial_out(id, None).map_err(DialOutError::cause);
        }
        self.ring_extension(id, &extension)
    }

    fn fax_held_until(&self, (row, message): &Fax) -> Option<TimeMs> {
        let target = dial_target(message);
        let site = self.site(&row.tenant).filter(|site| !site.extensions.contains_key(&Extension::from(target.to)))?;
        let until = self.dial_hold(site, target)?.until;
        // Round up, so that repeated checks coalesce into one deadline.
        Some(TimeMs(until.0.next_multiple_of(500)))
    }

    fn refund_fax(&mut self, rows: &mut dyn Rows, mut fax: Fax, refund: Refund) {
        let Refunds { first, count, strikes, after_ringing, .. } = refund.refunds;
        let line = self.fax_line(&fax.0.tenant, fax.0.account.name());
        let retry_ms = line.map_or(limits::LOST_REDIAL_MS, |line| line.retry_ms);
        let text = format!("{} {count} {strikes} {after_ringing}", first.map_or(0, |call| call.0));
        fax.1.content.headers.insert(header::REFUNDS.to_owned(), text);
        fax.1.attempts = fax.1.attempts.saturating_sub(1);
        self.set_fax_status(
            rows,
            fax,
            (MessageStatus::Queued, Some(refund.delay_ms.unwrap_or(retry_ms))),
            Some(refund.reason),
        );
    }

    fn retry_fax(&mut self, rows: &mut dyn Rows, fax: Fax, error: String) {
        let spec = self.fax_line(&fax.0.tenant, fax.0.account.name());
        match spec.filter(|spec| fax.1.attempts < spec.attempts).map(|spec| spec.retry_ms) {
            Some(retry_ms) => self.set_fax_status(rows, fax, (MessageStatus::Queued, Some(retry_ms)), Some(error)),
            None => self.abandon_fax(rows, fax, error),
        }
    }

    fn abandon_fax(&mut self, rows: &mut dyn Rows, fax: Fax, error: String) {
        let status = if fax.1.content.headers.contains_key(header::UNCONFIRMED) {
            MessageStatus::Unknown
        } else {
            MessageStatus::Failed
        };
        self.set_fax_status(rows, fax, (status, None), Some(error));
    }

    fn set_fax_status(
        &mut self,
        rows: &mut dyn Rows,
        (row, message): Fax,
        (status, due_ms): (MessageStatus, Option<u64>),
        error: Option<String>,
    ) {
        let due = due_ms.map(|ms| self.state.meta.now.plus(ms));
        self.update_message(rows, &row, message, |message| {
            (message.status, message.due, message.error) = (status, due, error)
        });
        self.save_conversation(rows, row);
    }

    fn load_fax(&self, rows: &dyn Rows, id: MessageId) -> Option<Fax> {
        self.load_conversation(rows, id.conversation).zip(read::message(rows, id))
    }
}

fn is_current(message: &Message, attempt: FaxAttempt) -> bool {
    message.status == MessageStatus::Sending && message.attempts == attempt.number
}

fn dial_target(message: &Message) -> DialTarget<'_> {
    let value = |name: &str| message.content.headers.get(name).map_or("", String::as_str);
    let mut numbers = value(header::REFUNDS).split(' ');
    let first = numbers.next().and_then(|id| id.parse::<u64>().ok());
    let mut next = || numbers.next().and_then(|count| count.parse().ok()).unwrap_or(0);
    DialTarget {
        to: value(header::DIAL),
        trunk: None,
        list: None,
        refunds: Refunds {
            first: first.filter(|id| *id > 0).map(CallId),
            count: next(),
            strikes: next(),
            after_ringing: next(),
            known_status: None,
        },
    }
}
