//! Sending and listing faxes. Each fax is a conversation whose first message holds the document.

use axum::Json;
use axum::body::{Body, to_bytes};
use axum::extract::{Path, Query};
use serde_json::json;
use strowger_api as api;
use strowger_api::ops::{FaxEnvelope, FaxQuery};
use strowger_dialplan::numbering;
use strowger_media::fax::{Document, FaxError, Program};
use strowger_model::call::Caller;
use strowger_model::conversation::{
    ConversationParty, Medium, Message, MessageContent, MessageId, MessageSender, OutboundMessage,
};
use strowger_model::fax::{header, subject};
use strowger_model::ids::{AccountId, QueueName};
use strowger_model::pbx::dial_plan::{Destination, route};
use strowger_model::site::Site;
use strowger_platform::operator_error::code;
use strowger_service::commit::internal_error;
use strowger_service::crm::customers::non_blank;
use strowger_service::error::ApiError;
use strowger_service::reader::Reader;
use strowger_supervisor::task;
use tokio::sync::Semaphore;

use super::conversation::lists;
use super::pbx::number_normalisation::normalise_numbers;
use crate::limits;

routes! {
    fax_lines => lines,
    fax_list => list,
    fax_show => show,
    fax_send => send,
}

/// Limits concurrent conversions, since each occupies a CPU core and holds its document in memory.
static CONVERSIONS: Semaphore = Semaphore::const_new(2);

pub async fn lines(reader: Reader) -> Result<Json<Vec<api::FaxLine>>, ApiError> {
    let site = reader.site().unwrap_or_default();
    let line = |name: &str| api::FaxLine { name: name.to_owned(), number: site.fax_number(name).cloned() };
    Ok(Json(usable_lines(&reader, &site).into_iter().map(line).collect()))
}

pub async fn list(reader: Reader, Query(page): Query<FaxQuery>) -> Result<Json<Vec<api::Fax>>, ApiError> {
    let filter = json!({ "state": "all", "channel": "fax", "before": page.after, "limit": page.limit,
        "from": page.from, "to": page.to });
    let filter = serde_json::from_value(filter).map_err(|error| ApiError(internal_error(&error)))?;
    let Json(found) = lists::list(reader.clone(), Query(filter)).await?;
    reader
        .blocking(move |reader| Json(found.into_iter().filter_map(|conversation| view(reader, conversation)).collect()))
        .await
}

pub async fn show(reader: Reader, Path(id): Path<String>) -> Result<Json<api::Fax>, ApiError> {
    let fax = view(&reader, reader.conversation(&reader.find(&id)?));
    fax.map(Json).ok_or_else(|| ApiError::not_found(format!("fax {id}")))
}

pub async fn send(reader: Reader, Query(envelope): Query<FaxEnvelope>, body: Body) -> Result<Json<api::Fax>, ApiError> {
    let site = reader.site()?;
    reader.check_rate_limit()?;
    let line = choose_line(&usable_lines(&reader, &site), non_blank(envelope.line))?;
    let (dial, address) = recipient(&reader, &site, envelope.to).await?;
    let document = convert(body).await?;
    let mut content = MessageContent::default();
    content.headers.extend([(header::DIAL.to_owned(), dial), (header::PAGES.to_owned(), document.pages.to_string())]);
    content.attachments.push(reader.upload(None, "fax.pdf", "application/pdf", document.pdf.into()).await?);
    content.attachments.push(reader.upload(None, "fax.tiff", "image/tiff", document.tiff.into()).await?);
    let fax = OutboundMessage {
        account: AccountId::new(Medium::Fax, &line),
        to: ConversationParty { address, ..ConversationParty::default() },
        subject: subject(document.pages),
        content,
        sender: MessageSender::Agent(super::conversation::messages::author(&reader)),
        ..OutboundMessage::default()
    };
    let id = reader.send(fax).await?.id.conversation;
    show(reader, Path(id.to_string())).await
}

/// A line without a queue is usable only by unscoped tokens.
fn usable_lines<'s>(reader: &Reader, site: &'s Site) -> Vec<&'s str> {
    let in_scope = |queue: &QueueName| reader.serves_queue(site, queue);
    let usable = site
        .faxes
        .iter()
        .filter(|(_, spec)| reader.scope.is_unrestricted() || spec.queue.as_ref().is_some_and(in_scope));
    usable.map(|(name, _)| name.as_str()).collect()
}

fn choose_line(usable: &[&str], name: Option<String>) -> Result<String, ApiError> {
    match (name, usable) {
        (_, []) => Err(ApiError::bad_request(
            "no fax line is available",
            "add a [[fax]] section with one of your queues to the site file",
        )),
        (Some(name), _) if usable.contains(&name.as_str()) => Ok(name),
        (Some(name), _) => Err(ApiError::unknown_name("fax line", &name, usable.iter().copied())),
        (None, [only]) => Ok((*only).to_owned()),
        (None, _) => Err(ApiError::bad_request(
            "there are several fax lines",
            &format!("set `line` (--line) to one of {}", usable.join(", ")),
        )),
    }
}

/// The number to dial, and the recipient's address.
async fn recipient(reader: &Reader, site: &Site, to: String) -> Result<(String, String), ApiError> {
    // An unescaped plus sign in a query arrives as a space. Reject it, since the remaining digits would dial a
    // different number.
    let Some(digits) =
        numbering::strip_separators(&to).filter(|_| to.len() <= limits::USER_BYTES_MAX && !to.starts_with(' '))
    else {
        return Err(ApiError::bad_request(
            format!("invalid fax number \"{to:.40}\""),
            "use a number such as +4930555010; in a URL, write + as %2B",
        ));
    };
    let dialled = normalise_numbers(reader, vec![digits]).await.concat();
    let reason = match route(site, |_| true, &Caller::from_extension("".into()), &dialled) {
        Destination::Trunk { to, number } => {
            return Ok((to, numbering::e164(&site.numbering, &number).map_or(number, |number| number.to_string())));
        }
        Destination::Extension(extension) if !reader.scope.is_client_scope() => {
            return Ok((extension.to_string(), extension.to_string()));
        }
        Destination::Refused(_) | Destination::Extension(_) => "no outbound route matches it",
        Destination::Emergency { .. } => "it is an emergency number",
        _ => "it is one of the PBX's own numbers",
    };
    Err(ApiError::bad_request(
        format!("cannot fax to {to}: {reason}"),
        "use an external number, or the extension of a fax machine",
    ))
}

async fn convert(body: Body) -> Result<Document, ApiError> {
    let permit = CONVERSIONS.acquire().await;
    let converted = match to_bytes(body, api::FAX_FILE_BYTES_MAX).await {
        Ok(file) => task::spawn_blocking(move || (Program::current().convert(&file), permit)).await?.0,
        Err(_) => Err(FaxError::Document(format!(
            "the upload is incomplete or larger than {} MB",
            api::FAX_FILE_BYTES_MAX >> 20
        ))),
    };
    converted.map_err(|error| {
        let code = if matches!(error, FaxError::Document(_)) { code::FAX_DOCUMENT } else { code::FAX_UNAVAILABLE };
        ApiError::new(code, error.to_string(), error.remedy())
    })
}

fn view(reader: &Reader, conversation: api::Conversation) -> Option<api::Fax> {
    let message = reader.row::<Message>(MessageId { conversation: conversation.id.parse().ok()?, seq: 1 })?;
    let field = |name: &str| message.content.headers.get(name).cloned();
    let partial = field(header::PARTIAL);
    Some(api::Fax {
        pdf: format!("/v1/interactions/{}/attachments/{}", conversation.id, message.content.attachments.first()?.id),
        line: conversation.account.strip_prefix("fax:")?.to_owned(),
        id: conversation.id,
        at: conversation.started_at,
        direction: conversation.direction,
        number: conversation.address,
        state: if partial.is_some() { "partial" } else { message.status.as_str() }.to_owned(),
        pages: field(header::PAGES)?.parse().ok()?,
        attempts: message.attempts,
        error: partial.or(message.error),
        transport: field(header::TRANSPORT),
        bit_rate: field(header::BIT_RATE).and_then(|rate| rate.parse().ok()),
        call: field(header::CALL).map(api::CallId),
    })
}
