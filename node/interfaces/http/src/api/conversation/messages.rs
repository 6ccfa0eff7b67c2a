//! Transcripts, replies, drafts and new outbound messages.

use axum::extract::{Path, Query};
use axum::{Extension, Json};
use strowger_api as api;
use strowger_api::ops::MessageQuery;
use strowger_model::conversation::{
    AttachmentRow, ConversationAction as Action, ConversationParty, ConversationRow, MailEnvelope, Medium,
    MessageContent, MessageSender, OutboundMessage, read,
};
use strowger_model::crm::field::is_email;
use strowger_model::crm::{Case, Customer};
use strowger_model::ids::{AccountId, CustomerId, QueueName};
use strowger_model::limits::ATTACHMENTS;
use strowger_model::site::Site;
use strowger_platform::masking::MaskExempt;
use strowger_service::conversation;
use strowger_service::crm::customers::{non_blank, parse_number};
use strowger_service::error::{ApiError, Body};
use strowger_service::reader::Reader;
use strowger_service::reader::addressing::parse_email_address;
use strowger_service::security::principal::Principal;
use strowger_service::view::conversation as view;

use super::visible_case;
use crate::limits;

pub async fn list(
    reader: Reader,
    Path(id): Path<String>,
    Query(page): Query<MessageQuery>,
) -> Result<Json<Vec<api::ConversationMessage>>, ApiError> {
    let (reader, row) = reader.open_conversation(&id).await?;
    let after = page.after.unwrap_or(0);
    let limit = page.limit.unwrap_or(200).min(limits::PAGE_MAX);
    reader.messages(&row, after, limit).await.map(Json)
}

pub async fn send(
    reader: Reader,
    Path(id): Path<String>,
    Body(new): Body<api::NewConversationMessage>,
) -> Result<Json<api::ConversationMessage>, ApiError> {
    let row = reader.find(&id)?;
    reader.check_rate_limit()?;
    let sender = if new.note { MessageSender::Note(author(&reader)) } else { MessageSender::Agent(author(&reader)) };
    let envelope = reader.reply_envelope(&row, &new)?;
    let mut content = build_content(&reader, new.text, new.attachments, envelope)?;
    if !new.mentions.is_empty() {
        if !new.note {
            return Err(ApiError::bad_request("only an internal note can have `mentions`", "set `note` to true"));
        }
        reader.require_level(4, "`mentions`")?;
        content.mentions = new.mentions.into_iter().map(Into::into).collect();
    }
    if new.formatted {
        if new.note || row.medium() != Medium::Email {
            return Err(ApiError::bad_request("only an e-mail can be formatted", "omit `formatted`"));
        }
        content.html = conversation::formatting::to_html(&content.text);
    }
    let action = Action::Send { sender, content, dedup: dedup_key(&reader, new.id) };
    Ok(Json(reader.render_message(reader.reply(&row, action).await?)))
}

/// An agent's draft is not masked, or the agent would send the masked text.
type Draft = (Option<Extension<MaskExempt>>, Json<api::ConversationDraft>);

fn draft_view(reader: &Reader, row: &ConversationRow, content: MessageContent) -> Draft {
    let (envelope, is_agent) = (*content.envelope, reader.agent().is_some());
    let display = |addresses: Vec<String>| {
        if is_agent { addresses } else { reader.masked_addresses(addresses) }
    };
    let parent = envelope.parent.map(|id| id.seq);
    (
        is_agent.then_some(Extension(MaskExempt)),
        Json(api::ConversationDraft {
            text: content.text,
            attachments: content.attachments.iter().map(view::attachment).collect(),
            to: display(envelope.to),
            cc: display(envelope.cc),
            reply_to: parent.filter(|_| !envelope.is_forward),
            forward: parent.filter(|_| envelope.is_forward),
            quote: envelope.is_quoting,
            defaults: reader.reply_defaults(row, &author(reader)),
        }),
    )
}

pub async fn draft(reader: Reader, Path(id): Path<String>) -> Result<Draft, ApiError> {
    let row = reader.find::<ConversationRow>(&id)?;
    let content = reader.row_by_key::<MessageContent>(&row.id.0.to_be_bytes());
    Ok(draft_view(&reader, &row, content.unwrap_or_default()))
}

pub async fn save_draft(
    reader: Reader,
    Path(id): Path<String>,
    Body(new): Body<api::NewConversationMessage>,
) -> Result<Draft, ApiError> {
    let row = reader.find(&id)?;
    reader.check_rate_limit()?;
    let envelope = reader.draft_envelope(&row, &new)?;
    let content = build_content(&reader, new.text, new.attachments, envelope)?;
    reader.act(&row, Action::Draft(content.clone())).await?;
    Ok(draft_view(&reader, &row, content))
}

pub async fn start(
    reader: Reader,
    Body(new): Body<api::NewConversation>,
) -> Result<Json<api::ConversationMessage>, ApiError> {
    let site = reader.site()?;
    reader.check_rate_limit()?;
    let (account, queue) = sending_account(&reader, &site, &new.account)?;
    if account.medium() == Medium::Sms && !new.attachments.is_empty() {
        return Err(ApiError::bad_request("an SMS cannot have attachments", "send a link instead"));
    }
    let (case, requested) = (visible_case(&reader, new.case)?, non_blank(new.customer));
    reader.permit_resources(requested.iter().map(|id| ("customer", id.as_str())))?;
    let mut customer = None;
    if let Some(id) = requested.as_deref().map(CustomerId::from).or_else(|| case.as_ref()?.content.customer.clone()) {
        let not_found = ApiError::not_found(format!("customer {id} for {account}"));
        let found = match &case {
            Some(case) if requested.is_none() => reader.customer_of_case(case),
            _ => reader.customer(id.as_str()),
        };
        customer = Some(found.filter(|found| found.is_visible_to(site.client_of_queue(&queue))).ok_or(not_found)?);
    }
    let (address, envelope) =
        recipients(&reader, account.medium(), (&new.to, &new.cc), (customer.as_ref(), case.as_ref()))?;
    let content = build_content(&reader, new.text, new.attachments, envelope)?;
    if content.is_empty() || new.subject.contains(char::is_control) {
        return Err(ApiError::bad_request(
            "the message is empty, or its subject has control characters",
            "give a `text` and a one-line `subject`",
        ));
    }
    let outbound = OutboundMessage {
        queue: site.accounts.get(&account).filter(|spec| spec.queue != queue).and(Some(queue)),
        account,
        to: ConversationParty { address, ..ConversationParty::default() },
        subject: new.subject,
        content,
        sender: MessageSender::Agent(author(&reader)),
        dedup: dedup_key(&reader, new.id),
        customer: customer.map(|customer| customer.profile.id),
        case: case.map(|case| case.id),
        campaign: None,
    };
    Ok(Json(reader.render_message(reader.send(outbound).await?)))
}

/// Finds a sending account by id, and returns it with the first of its queues that the principal serves.
fn sending_account(reader: &Reader, site: &Site, name: &str) -> Result<(AccountId, QueueName), ApiError> {
    let usable: Vec<_> = site
        .accounts
        .iter()
        .filter(|(id, _)| id.medium().has_outbox())
        .filter_map(|(id, spec)| Some((id, spec.queues().find(|queue| reader.serves_queue(site, queue))?)))
        .collect();
    let found = usable.iter().find(|(id, _)| id.as_str() == name);
    let found = found.map(|&(id, queue)| (id.clone(), queue.clone()));
    found.ok_or_else(|| ApiError::unknown_name("sending account", name, usable.iter().map(|(id, _)| id.as_str())))
}

/// The primary recipient's address, and the envelope for an e-mail with additional recipients.
fn recipients(
    reader: &Reader,
    medium: Medium,
    (to, cc): (&str, &[String]),
    linked: (Option<&Customer>, Option<&Case>),
) -> Result<(String, MailEnvelope), ApiError> {
    let mut addresses =
        to.split(|c: char| c == ',' && medium == Medium::Email).map(str::trim).filter(|address| !address.is_empty());
    let site = reader.site()?;
    let address = recipient(&site, medium, addresses.next().unwrap_or_default(), linked)
        .map_err(|what| ApiError::bad_request(what, "give the recipient's address in `to`"))?;
    let mut envelope = MailEnvelope {
        to: addresses.map(parse_email_address).collect::<Result<_, _>>()?,
        cc: cc.iter().map(|address| parse_email_address(address)).collect::<Result<_, _>>()?,
        ..MailEnvelope::default()
    };
    if envelope != MailEnvelope::default() {
        reader.require_envelopes(medium)?;
        envelope.to.insert(0, address.clone());
    }
    Ok((address, envelope))
}

fn recipient(
    site: &Site,
    medium: Medium,
    to: &str,
    (customer, case): (Option<&Customer>, Option<&Case>),
) -> Result<String, String> {
    let missing = || "the recipient's address is unknown or ambiguous".to_owned();
    match (medium, to) {
        (Medium::Sms, "") => {
            let number =
                case.and_then(|case| case.content.number).or_else(|| customer?.profile.numbers.first().copied());
            number.map(|number| number.to_string()).ok_or_else(missing)
        }
        (Medium::Email, "") => {
            let mut emails = customer.map(|customer| read::emails(&customer.profile)).unwrap_or_default();
            emails.pop_first().filter(|_| emails.is_empty()).ok_or_else(missing)
        }
        (_, "") => Err(missing()),
        (Medium::Sms, _) => parse_number(&site.numbering, to).map(|number| number.to_string()),
        (Medium::Email, _) if !is_email(&to.to_lowercase()) => Err(format!("invalid e-mail address \"{to}\"")),
        _ => Ok(to.to_owned()),
    }
}

pub(crate) fn author(principal: &Principal) -> String {
    principal.agent().map_or_else(|| principal.name.clone(), |agent| agent.to_string())
}

/// Idempotency keys are scoped per author, so that two authors using the same key do not collide.
fn dedup_key(principal: &Principal, id: Option<String>) -> Option<String> {
    non_blank(id).map(|id| format!("{}\n{id}", author(principal)))
}

/// Builds the message content. Attachment ownership is checked later, by the state machine's `apply`.
fn build_content(
    reader: &Reader,
    text: String,
    ids: Vec<String>,
    envelope: MailEnvelope,
) -> Result<MessageContent, ApiError> {
    if ids.len() > ATTACHMENTS {
        return Err(conversation::message_too_large_error(format!(
            "{} attachments exceed the limit of {ATTACHMENTS}",
            ids.len()
        )));
    }
    let mut content = MessageContent::text(text);
    *content.envelope = envelope;
    for id in ids {
        content.attachments.push(reader.find::<AttachmentRow>(&id)?.file);
    }
    Ok(content)
}
