//! Image uploads by visitors. All limits except file type and size are checked before the body is read.

use axum::body::{Body, Bytes, to_bytes};
use strowger_model::conversation::{ConversationParty, InboundMessage, MessageContent, MessageId, MessageSender, read};
use strowger_model::ids::InteractionId;
use strowger_model::ports::RowsRead;
use strowger_platform::operator_error::code;
use strowger_service::conversation;
use strowger_service::conversation::chat_limits::Rate;
use strowger_service::conversation::preview::image_type;
use strowger_service::crm::customers::read_blocking;
use strowger_service::error::ApiError;
use tokio::time::timeout;

use super::{REQUEST_ID, Visitor, check_length, has_ended};
use crate::limits;

impl Visitor {
    /// Adds an image to the open chat as a message. Returns after the commit; a repeated `id` stores nothing.
    pub(in crate::api::conversation::chat) async fn send_image(
        &self,
        id: String,
        name: &str,
        body: Body,
    ) -> Result<(), ApiError> {
        check_length("id", &id, 1, 64)?;
        let (client, context) = (&self.client, &self.client.context);
        let chat = self.latest().await?.filter(|row| !has_ended(row));
        let chat = chat.ok_or_else(|| refused("no chat is open", "send a text message first"))?.id;
        let _permit = context.chat.upload(client.address, chat)?;
        let sent = read_blocking(context, move |rows| image_ids(rows, chat)).await?;
        if sent.contains(&id) {
            // Drain the body, or a client that is still uploading would miss the response.
            return read_body(body).await.map(drop);
        }
        let limit = client.images_per_chat()?;
        if sent.len() >= limit {
            return Err(refused(
                &format!("the limit of {limit} images per chat has been reached"),
                "ask the agent for another way to send it",
            ));
        }
        client.check_rate_limit(Rate::Images(limits::CHAT_IMAGES_PER_HOUR))?;
        let bytes = read_body(body).await?;
        let (media_type, extension) = match image_type(&bytes) {
            Some(media_type @ "image/jpeg") => (media_type, "jpg"),
            Some(media_type @ ("image/png" | "image/gif" | "image/webp")) => {
                (media_type, media_type.trim_start_matches("image/"))
            }
            _ => {
                return Err(refused("unsupported image format", "send a PNG, JPEG, GIF or WebP file"));
            }
        };
        // A slow upload must not start a new chat after a close or an erasure.
        if self.row(chat).await?.as_ref().is_none_or(has_ended) {
            return Err(refused("the chat has ended", "start a new chat"));
        }
        let name = file_name(name, extension);
        let mut content = MessageContent::default();
        content.attachments.push(conversation::upload(context, None, &name, media_type, bytes).await?);
        content.headers.insert(REQUEST_ID.to_owned(), id.clone());
        let inbound = InboundMessage {
            account: client.account.clone(),
            from: ConversationParty { address: self.address.clone(), ..ConversationParty::default() },
            content,
            dedup: Some(id),
            ..InboundMessage::default()
        };
        conversation::receive(context, inbound).await.map(drop)
    }
}

/// The request ids of the visitor's images in a chat.
fn image_ids(rows: &dyn RowsRead, conversation: InteractionId) -> Vec<String> {
    (1..u32::MAX)
        .map_while(|seq| read::message(rows, MessageId { conversation, seq }))
        .filter(|message| message.sender == MessageSender::Customer && !message.content.attachments.is_empty())
        .filter_map(|mut message| message.content.headers.remove(REQUEST_ID))
        .collect()
}

async fn read_body(body: Body) -> Result<Bytes, ApiError> {
    let what = match timeout(limits::CHAT_UPLOAD_TIMEOUT, to_bytes(body, limits::CHAT_IMAGE_BYTES)).await {
        Ok(Ok(bytes)) => return Ok(bytes),
        Ok(Err(_)) => format!("the image is incomplete or larger than {} MiB", limits::CHAT_IMAGE_BYTES >> 20),
        Err(_) => "the upload timed out".to_owned(),
    };
    Err(refused(&what, "send a smaller image"))
}

/// Derives the extension from the content, so that an agent's download can only open as an image.
fn file_name(client_name: &str, extension: &str) -> String {
    let stem = client_name.rsplit_once('.').map_or(client_name, |(stem, _)| stem);
    let stem: String = stem.chars().filter(|c| c.is_alphanumeric() || " -_()".contains(*c)).take(100).collect();
    match stem.trim() {
        "" => format!("picture.{extension}"),
        stem => format!("{stem}.{extension}"),
    }
}

fn refused(what: &str, next: &str) -> ApiError {
    ApiError::new(code::CHAT_IMAGE, what, next)
}
