//! Conversations of the digital channels, without their messages and notes.

use strowger_model::acd::survey::{SCORE, Survey};
use strowger_model::conversation::{CloseReason, ConversationRow, Medium};
use strowger_model::ports::RowsRead;

use super::contacts::{Contact, current_customer, outcome_row, survey_row};
use super::value::seconds;
use super::{Projector, Row};
use crate::periods::period_key;

contact_table! {
    /// One row per chat, e-mail thread, SMS thread or fax, open or closed. A reopened one keeps its row. Imported history and
    /// spam that no agent handled have none.
    CONVERSATIONS "conversations" from [Conversation, ClosedConversation], Contact, [
        on ["conversation_id"], on ["started_at"], sparse ["customer_id"], sparse ["merged_from"], sparse ["_period"]
    ];
    fn conversation_row(contact: &Contact<'_>, row: &ConversationRow) {
        /// The interaction ID.
        conversation_id: Text = contact.id,
        /// `chat`, `email`, `sms`, `fax`, or `connector` for a messenger.
        channel: Text = contact.channel,
        /// The channel account, such as `email:support`.
        account: Text = row.account,
        /// `in` if the customer wrote first, else `out`.
        direction: Text = contact.direction,
        /// When it began.
        started_at: Time = row.started_at,
        /// When it was closed.
        ended_at: Time = contact.ended_at,
        /// The local day of `started_at`.
        local_date: Date = contact.local.date(),
        /// Its local hour.
        local_hour: Integer = contact.local.hour(),
        /// `deferred`, `waiting`, `assigned`, `offered`, `active`, `pending`, `snoozed` or `closed`.
        state: Text = row.state(),
        /// `resolved`, `abandoned`, `idle`, `automatic`, `set_aside`, `spam` or `merged`.
        close_reason: Text = row.closed().map(|(_, reason)| reason.as_str()),
        /// The current or last queue.
        queue: Text = contact.attribution.queue(),
        /// The current or last agent.
        agent: Text = row.agent,
        /// The agent who is responsible for it.
        owner: Text = row.owner_id(),
        /// The end of its snooze.
        snoozed_until: Time = row.snoozed_until(),
        /// The conversation that it was merged into. Exclude such rows to count each conversation once.
        merged_into: Text = row.merged_into,
        /// The priority that a rule gave it.
        priority: Integer = row.priority,
        /// The customer.
        customer_id: Text as Customer = contact.customer,
        /// The original customer ID, if it was merged after the conversation closed.
        merged_from: Text as Customer = row.customer.as_ref().filter(|_| row.customer != contact.customer),
        /// The e-mail address, number or messenger ID; NULL for web chat.
        customer_address: Text as Number = contact.address,
        /// The subject.
        subject: Text as Content = row.subject,
        /// Its labels, separated by commas.
        labels: Text as Content = (!row.labels.is_empty()).then(|| Vec::from_iter(row.labels.iter().cloned()).join(",")),
        /// The last outcome.
        outcome: Text = row.outcome,
        /// The answers to the agent script.
        script: Text as Content = row.script.as_ref().map(|path| path.text()),
        /// The linked case.
        case_id: Text = row.case,
        /// The campaign that started it.
        campaign: Text = row.campaign,
        /// The number of messages, including notes and system messages.
        messages: Integer = row.stored_messages(),
        /// Completed time in queues.
        wait_s: Real = seconds(row.wait_ms),
        /// The time to the first reply by a person, without closed hours.
        first_response_s: Real = row.first_response_ms.map(seconds),
        /// Completed time with agents.
        handle_s: Real = seconds(row.handle_ms),
        _period: Integer = contact.ended_at.filter(|_| row.medium() == Medium::Chat).map(|end| period_key(row.started_at, end)),
    }
}

pub(super) fn project(projector: &Projector, rows: &dyn RowsRead, row: &ConversationRow) -> Vec<Row> {
    if matches!(row.closed(), Some((_, CloseReason::Imported | CloseReason::Spam))) && row.agents.is_empty() {
        return Vec::new();
    }
    let contact = Contact {
        id: row.id.to_string(),
        serial: row.id.0,
        channel: row.medium().as_str(),
        direction: row.direction.as_str(),
        started_at: row.started_at,
        local: projector.local(row.started_at),
        ended_at: row.closed().map(|(at, _)| at),
        customer: current_customer(rows, &row.tenant, row.customer.as_ref()),
        // Omit a web chat visitor's address, because it is derived from their session secret.
        address: (row.medium() != Medium::Chat).then(|| row.party.address.clone()),
        attribution: row.attribution(),
    };
    let mut out = vec![conversation_row(&contact, row)];
    if let Some(outcome) = row.outcome.as_ref().filter(|_| row.closed().is_some()) {
        out.push(outcome_row(&contact, outcome, row.agent.as_ref(), Some(&row.queue), true));
    }
    if let Some(score) = row.score {
        let survey = Survey {
            queue: row.queue.clone(),
            agent: row.agent.clone().unwrap_or_else(|| "".into()),
            answers: [(SCORE.to_owned(), score.to_string())].into(),
            is_over: true,
        };
        out.push(survey_row(&contact, &survey));
    }
    out
}
