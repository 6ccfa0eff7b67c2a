//! The connector API for other messengers. A bridge posts inbound messages and receipts, and receives outbound
//! messages as signed webhooks.

use std::convert::Infallible;
use std::sync::Arc;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde::Deserialize;
use serde_json::{Value, json};
use strowger_core::conversation::{
    ConversationParty, ConversationRow, InboundMessage, Message, MessageContent, MessageSender,
    SendResult,
};
use strowger_core::ids::AccountId;
use strowger_delivery::http_post::{self, WebhookClient, WebhookResponse};
use strowger_platform::egress::signing_key;
use strowger_platform::http_client::parse_ca_certificates;
use strowger_service::error::ApiError;
use strowger_service::{NodeContext, conversation};

use crate::attachment::File;
use crate::connector::{Connector, Session, blocking};
use crate::inbound;

/// A message from a messenger's user.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub struct NewMessage {
    id: String,
    from: String,
    name: Option<String>,
    text: Option<String>,
    attachments: Option<Vec<EncodedFile>>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct EncodedFile {
    name: String,
    media_type: String,
    data: String,
}

/// A delivery receipt for an outbound message.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Receipt {
    id: String,
    error: Option<String>,
}

impl NewMessage {
    /// Commits the message, and returns the response body.
    ///
    /// # Errors
    /// When it is invalid or was not committed.
    pub async fn store(self, context: &NodeContext, account: AccountId) -> Result<Value, ApiError> {
        for (field, value) in [("id", &self.id), ("from", &self.from)] {
            if value.trim().is_empty() || value.contains(char::is_control) {
                let what = format!("`{field}` is empty or contains control characters");
                return Err(ApiError::bad_request(
                    what,
                    "use the messenger's identifier",
                ));
            }
        }
        let mut files = Vec::new();
        for (index, file) in self.attachments.unwrap_or_default().into_iter().enumerate() {
            let bytes = STANDARD.decode(&file.data).map_err(|why| {
                ApiError::bad_request(
                    format!("invalid attachments[{index}].data: {why}"),
                    "use padded base64 on one line",
                )
            })?;
            files.push(File::new(&file.name, &file.media_type, bytes));
        }
        let content = MessageContent::text(self.text.unwrap_or_default());
        if content.is_empty() && files.is_empty() {
            return Err(ApiError::bad_request(
                "the message is empty",
                "set `text` or `attachments`",
            ));
        }
        let from = ConversationParty {
            address: self.from,
            name: self.name.unwrap_or_default(),
            ..ConversationParty::default()
        };
        let message = InboundMessage {
            account,
            from,
            content,
            dedup: Some(self.id),
            ..InboundMessage::default()
        };
        let reply = inbound::store(context, message, files).await?;
        Ok(json!({
            "interaction": reply.message.conversation.to_string(),
            "seq": reply.message.seq,
            "duplicate": reply.duplicate,
        }))
    }
}

impl Receipt {
    /// Commits the receipt.
    ///
    /// # Errors
    /// When the account has sent no such message, or the receipt was not committed.
    pub async fn store(self, context: &NodeContext, account: &AccountId) -> Result<(), ApiError> {
        match conversation::record_receipt(context, account, &self.id, self.error).await? {
            true => Ok(()),
            false => Err(ApiError::not_found(format!("sent message {}", self.id))),
        }
    }
}

/// Posts the outbox to the bridge, at least once.
pub(crate) struct Webhook;

impl Connector for Webhook {
    const ACTIVITY: &'static str = "HTTP";

    async fn run(&self, session: &Session) -> Result<Infallible, String> {
        let spec = &session.spec;
        let roots =
            parse_ca_certificates(spec.connector.authorities.as_deref().unwrap_or_default())?;
        loop {
            let key = signing_key(&session.secret()?).ok_or("invalid secret")?;
            let client = WebhookClient::new(&spec.endpoint, key, spec.connector.inside, &roots);
            let client = Arc::new(client.with_credential(session.credential()));
            // While the bridge is down nothing is claimed, so the outbox keeps its order.
            let ping = json!({"type": "ping", "account": session.name});
            post(&client, format!("ping_{}", session.context.now().0), ping).await?;
            while let Some((row, message)) = session.claim_next(true).await? {
                let result = match deliver(session, &client, &row, &message).await {
                    Ok(WebhookResponse::Taken) => SendResult::Sent(vec![message.id.to_string()]),
                    Ok(WebhookResponse::Rejected(why)) => {
                        SendResult::Failed(format!("rejected by the bridge: {why}"))
                    }
                    Err(why) => session.retry(&message, why),
                };
                session.conclude(message.id, result).await?;
            }
            session.await_work().await;
        }
    }
}

async fn deliver(
    session: &Session,
    client: &Arc<WebhookClient>,
    row: &ConversationRow,
    message: &Message,
) -> Result<WebhookResponse, String> {
    let mut attachments = Vec::new();
    for (file, bytes) in session.attachments(message).await? {
        attachments.push(json!({"name": file.name, "media_type": file.media_type, "data": STANDARD.encode(bytes)}));
    }
    let body = json!({
        "type": "message",
        "id": message.id.to_string(),
        "account": session.name,
        "interaction": row.id.to_string(),
        "to": row.party.address,
        "text": message.content.text,
        "automatic": message.sender == MessageSender::Automatic,
        "attachments": attachments,
    });
    // A dot separates the signed fields, so `webhook-id` must not contain one.
    post(client, message.id.to_string().replace('.', "_"), body).await
}

async fn post(
    client: &Arc<WebhookClient>,
    id: String,
    body: Value,
) -> Result<WebhookResponse, String> {
    let client = Arc::clone(client);
    blocking(move || {
        client.send(&http_post::WebhookMessage {
            id,
            body: body.to_string(),
        })
    })
    .await
}
