//! Renders conversations for the API, for the `why` command and for alarms.

mod content;
pub mod mail_import;

use strowger_api as api;
use strowger_model::conversation::{Attachment, ConversationPhase, ConversationRow, Medium, Message};
use strowger_model::time::TimeMs;
use strowger_platform::operator_error::code;
use strowger_state::State;

pub use self::content::changed_subject;
use super::operations::alarms::Finding;
use crate::conversation::preview::is_raster;

fn text(value: Option<impl ToString>) -> Option<String> {
    value.map(|value| value.to_string())
}

/// One conversation, unmasked.
pub fn conversation(state: &State, row: &ConversationRow, now: TimeMs) -> api::Conversation {
    let (queue_entry, closed) = (row.queue_entry(), row.closed());
    let active_ms = if let ConversationPhase::Active(since) = row.phase { now.since(since) } else { 0 };
    api::Conversation {
        id: row.id.into(),
        channel: row.medium().as_str().to_owned(),
        account: row.account.to_string(),
        direction: row.direction.as_str().to_owned(),
        state: row.state().to_owned(),
        address: row.party.address.clone(),
        name: row.party.name.clone(),
        claimed: Some(row.party.claimed.clone()).filter(|claimed| !claimed.is_empty()),
        subject: row.subject.clone(),
        queue: row.queue.to_string(),
        position: state.conversation_position(row).filter(|_| !row.is_assigned()),
        wait_reason: text(state.conversation_wait_reason(row)),
        agent: text(row.assignee().or(closed.and(row.agent.as_ref()))),
        owner: text(row.owner_id()),
        agent_name: None,
        owner_name: None,
        snoozed_until: row.snoozed_until().map(Into::into),
        reopened: row.reopened.map(|cause| cause.as_str().to_owned()),
        merged_into: text(row.merged_into),
        merges: u32::try_from(row.merged.len()).unwrap_or(u32::MAX),
        labels: row.labels.iter().cloned().collect(),
        priority: row.priority,
        offer_ends_at: queue_entry.and_then(|queue_entry| queue_entry.offers.first()).map(|offer| offer.until.into()),
        client: text(row.client.as_ref()),
        customer: row.customer.as_ref().map(Into::into),
        tier: row.tier.clone(),
        case: row.case.map(Into::into),
        campaign: text(row.campaign.as_ref()),
        customer_left: row.customer_left,
        presence: None,
        started_at: row.started_at.into(),
        updated_at: row.updated_at.into(),
        unanswered_at: row.awaiting_reply_since().map(Into::into),
        closed_at: closed.map(|(at, _)| at.into()),
        close_reason: closed.map(|(_, reason)| reason.as_str().to_owned()),
        wait_ms: row.wait_ms + queue_entry.map_or(0, |queue_entry| now.since(queue_entry.entered_at)),
        handle_ms: row.handle_ms + active_ms,
        first_response_ms: row.first_response_ms,
        messages: row.stored_messages(),
        outcome: row.outcome.clone(),
        note: row.note.clone(),
        script: row.script.as_ref().map(|path| path.text()),
        score: row.score,
        revision: row.revision,
    }
}

pub fn message(row: &Message) -> api::ConversationMessage {
    let envelope = &row.content.envelope;
    let non_empty = |text: &str| (!text.is_empty()).then(|| text.to_owned());
    let parent = envelope.parent.filter(|id| id.conversation == row.id.conversation).map(|id| id.seq);
    api::ConversationMessage {
        interaction: row.id.conversation.into(),
        seq: row.id.seq,
        at: row.at.into(),
        sender: row.sender.as_str().to_owned(),
        author: text(row.sender.author()),
        author_name: None,
        subject: None,
        mentions: row.content.mentions.iter().map(ToString::to_string).collect(),
        text: row.content.text.clone(),
        html: row.content.html.clone(),
        new_text: content::new_text(row),
        notices: row.content.notices.clone(),
        original: text(row.content.original.as_ref().map(|file| file.id)),
        headers: row.content.headers.clone(),
        attachments: content::attachments(&row.content),
        status: row.status.as_str().to_owned(),
        error: row.error.clone(),
        from: non_empty(&envelope.from),
        from_name: non_empty(&envelope.from_name),
        to: envelope.to.clone(),
        cc: envelope.cc.clone(),
        third_party: envelope.is_third_party,
        forwarded: envelope.is_side_thread,
        forward: parent.filter(|_| envelope.is_forward),
        quoted: parent.filter(|_| envelope.is_quoting),
        signature: non_empty(&envelope.signature),
        undelivered: row.undelivered.iter().map(|recipient| recipient.address.clone()).collect(),
    }
}

pub fn attachment(file: &Attachment) -> api::MessageAttachment {
    api::MessageAttachment {
        id: file.id.into(),
        name: file.name.clone(),
        media_type: file.media_type.clone(),
        bytes: file.bytes,
        previews: u32::from(is_raster(&file.media_type)),
    }
}

/// The routing state of a conversation, in a sentence.
pub fn routing_summary(conversation: &api::Conversation) -> String {
    let (queue, wait_s, agent) =
        (&conversation.queue, conversation.wait_ms / 1_000, conversation.agent.as_deref().unwrap_or("nobody"));
    let reason = match conversation.wait_reason.as_deref() {
        Some("closed_hours") => "it is outside business hours",
        Some("no_queue") => "its queue is not in the site configuration",
        Some("kept") => "it is reserved for the customer's agent",
        Some("missed") => "the available agents have missed or declined it",
        Some("skills") => "no available agent has the required skills",
        Some("nobody_at_work") if conversation.channel == "chat" => "no agent is on duty with a connected inbox",
        Some("nobody_at_work") => "no agent is on duty on this channel",
        _ => "all agents are busy or at capacity",
    };
    let owner = conversation.owner.as_deref().unwrap_or("nobody");
    let state = match (conversation.state.as_str(), &conversation.close_reason) {
        (_, Some(reason)) => {
            format!("was closed ({reason}) after a wait of {wait_s} s, handled by {agent}")
        }
        ("pending", _) => format!("is pending, owned by {owner}"),
        ("snoozed", _) => format!("is snoozed, owned by {owner}"),
        ("assigned", _) => format!("is assigned to {owner}, who is busy or signed out"),
        ("deferred", _) => format!("is deferred: {reason}"),
        ("waiting", _) => format!("has waited {wait_s} s in {queue}: {reason}"),
        ("offered", _) => format!("is offered to {agent} after {wait_s} s in {queue}"),
        _ => format!("is handled by {agent} after {wait_s} s in {queue}"),
    };
    format!("The conversation on {} {state}.", conversation.account)
}

pub(super) fn findings(state: &State) -> Vec<Finding> {
    let mut found = Vec::new();
    for row in state.accounts.values() {
        let account = row.id.as_str();
        found.extend(mail_import::findings(state, row));
        if row.problems > 0 {
            let what =
                format!("{account} has messages that are quarantined or may not have been delivered: {}", row.problems);
            found.push(
                Finding::new(
                    code::MESSAGE_PROBLEMS,
                    account,
                    what,
                    "list them with `strowger interaction problems`, then retry or dismiss them",
                )
                .warning(),
            );
        }
        let open = state.open_conversations(&row.tenant, &row.id);
        let is_removed = row.id.medium() != Medium::Fax && state.account_spec(&row.tenant, &row.id).is_none();
        if is_removed && (row.outbox > 0 || open > 0) {
            let what = format!(
                "{account} was removed with pending work (open conversations: {open}, unsent messages: {})",
                row.outbox
            );
            found.push(
                Finding::new(
                    code::ACCOUNT_REMOVED,
                    account,
                    what,
                    "restore the account, or close or delete its conversations",
                )
                .warning(),
            );
        }
    }
    found
}
