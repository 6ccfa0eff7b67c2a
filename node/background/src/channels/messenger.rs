//! The connector API for other messengers. A bridge posts inbound messages and receipts, and receives outbound
//! messages as signed webhooks.

use std::sync::Arc;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use parking_lot::Mutex;
use serde::Deserialize;
use serde_json::{Value, json};
use strowger_model::conversation::{
    ConversationParty, ConversationRow, InboundMessage, Message, MessageContent, MessageSender,
};
use strowger_model::ids::AccountId;
use strowger_platform::egress::signing_key;
use strowger_platform::external_error::{Failure, Scope};
use strowger_platform::http_client::parse_ca_certificates;
use strowger_service::error::ApiError;
use strowger_service::{NodeContext, conversation};

use crate::channels::attachment::File;
use crate::channels::connector::Session;
use crate::channels::inbound;
use crate::channels::outbox::Transport;
use crate::delivery::http_post::{WebhookClient, WebhookMessage};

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
    pub async fn store(self, context: &NodeContext, account: AccountId) -> Result<Value, ApiError> {
        for (field, value) in [("id", &self.id), ("from", &self.from)] {
            if value.trim().is_empty() || value.contains(char::is_control) {
                let what = format!("`{field}` is empty or contains control characters");
                return Err(ApiError::bad_request(what, "use the messenger's identifier"));
            }
        }
        let mut files = Vec::new();
        for (index, file) in self.attachments.unwrap_or_default().into_iter().enumerate() {
            let bytes = STANDARD.decode(&file.data).map_err(|error| {
                ApiError::bad_request(
                    format!("invalid attachments[{index}].data: {error}"),
                    "use padded base64 on one line",
                )
            })?;
            files.push(File::new(&file.name, &file.media_type, bytes));
        }
        let content = MessageContent::text(self.text.unwrap_or_default());
        if content.is_empty() && files.is_empty() {
            return Err(ApiError::bad_request("the message is empty", "set `text` or `attachments`"));
        }
        let from = ConversationParty {
            address: self.from,
            name: self.name.unwrap_or_default(),
            ..ConversationParty::default()
        };
        let message = InboundMessage { account, from, content, dedup: Some(self.id), ..InboundMessage::default() };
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
#[derive(Default)]
pub(crate) struct Webhook {
    /// Cached with its signing secret, which can change without a connector restart.
    client: Mutex<Option<(String, Arc<WebhookClient>)>>,
}

impl Transport for Webhook {
    const PROTOCOL: &'static str = "HTTP";
    const DEDUPLICATES: bool = true;

    async fn probe(&self, session: &Session) -> Result<(), Failure> {
        let ping = json!({"type": "ping", "account": session.name});
        match self.post(session, format!("ping_{}", session.context.now().0), ping).await {
            Err(failure) if failure.scope != Scope::Permanent => Err(Failure { scope: Scope::Provider, ..failure }),
            // A bridge that rejects pings is still up.
            _ => Ok(()),
        }
    }

    async fn send(&self, session: &Session, row: &ConversationRow, message: &Message) -> Result<Vec<String>, Failure> {
        let mut attachments = Vec::new();
        for (file, bytes) in session.attachments(message).await? {
            attachments.push(json!({"name": file.name, "media_type": file.media_type, "data": STANDARD.encode(bytes)}));
        }
        let body = json!({
            "type": "message",
            "id": message.external_id(),
            "account": session.name,
            "interaction": row.id.to_string(),
            "to": row.party.address,
            "text": message.content.text,
            "automatic": message.sender == MessageSender::Automatic,
            "attachments": attachments,
        });
        // A dot separates the signed fields, so `webhook-id` must not contain one.
        let id = message.external_id();
        match self.post(session, id.replace('.', "_"), body).await {
            Ok(()) => Ok(vec![id]),
            Err(failure) if failure.scope == Scope::Permanent => {
                Err(Failure::permanent(format!("rejected by the bridge: {failure}")))
            }
            Err(failure) => Err(failure),
        }
    }
}

impl Webhook {
    async fn post(&self, session: &Session, id: String, body: Value) -> Result<(), Failure> {
        let client = self.client(session).map_err(Failure::provider)?;
        strowger_supervisor::blocking(move || client.send(&WebhookMessage { id, body: body.to_string() })).await
    }

    fn client(&self, session: &Session) -> Result<Arc<WebhookClient>, String> {
        let (spec, secret) = (&session.spec, session.secret()?);
        if let Some((cached_secret, client)) = &*self.client.lock()
            && *cached_secret == secret
        {
            return Ok(Arc::clone(client));
        }
        let roots = parse_ca_certificates(spec.connector.ca_certs.as_deref().unwrap_or_default())?;
        let key = signing_key(&secret).ok_or("invalid secret")?;
        let client = WebhookClient::new(&spec.endpoint, key, spec.connector.allow_private, &roots);
        let client = Arc::new(client.with_credential(session.credential()));
        *self.client.lock() = Some((secret, Arc::clone(&client)));
        Ok(client)
    }
}
