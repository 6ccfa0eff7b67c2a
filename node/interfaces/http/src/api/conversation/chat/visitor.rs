//! Visitor operations. A visitor sees only their own conversations, without internal notes or agent ids.

mod image_upload;

use strowger_dialplan::phone;
use strowger_model::acd::web_callback::WebCallback;
use strowger_model::command::Command;
use strowger_model::conversation::{
    ConversationAction, ConversationParty, ConversationRow, InboundMessage, InboundRouting, Message, MessageContent,
    MessageId, MessageSender, read,
};
use strowger_model::ids::{AgentId, InteractionId};
use strowger_model::site::Site;
use strowger_platform::operator_error::code;
use strowger_platform::secrets::secret_hash;
use strowger_service::conversation;
use strowger_service::conversation::chat_limits::Rate;
use strowger_service::conversation::presence::Side;
use strowger_service::crm::customers::read_blocking;
use strowger_service::error::ApiError;
use strowger_service::view::acd::agent_name;
use strowger_state::State;

use super::admission::Client;
use super::protocol::{Action, Frame, NewMessage};
use crate::limits;

/// The message header carrying the request id, which lets the widget recognise its own messages.
const REQUEST_ID: &str = "request-id";
/// The author of the note that holds the survey comment.
const SURVEY_AUTHOR: &str = "visitor survey";

pub(super) struct Visitor {
    client: Client,
    address: String,
    /// The last message delivered.
    cursor: MessageId,
}

impl Visitor {
    pub(super) fn new(client: Client, secret: &str, after: &str) -> Result<Self, ApiError> {
        check_length("visitor", secret, 32, 128)?;
        let cursor = if after.is_empty() { MessageId::default() } else { parse_cursor(after)? };
        // Letters only, because masking and erasure would treat long digit runs as phone numbers.
        let hash: String = secret_hash(secret).iter().map(|byte| char::from(b'a' + byte % 26)).collect();
        Ok(Self { client, address: format!("visitor-{hash}"), cursor })
    }

    /// The conversation that the cursor is in.
    pub(super) fn conversation(&self) -> InteractionId {
        self.cursor.conversation
    }

    /// The current conversation, if it belongs to this visitor and has not ended.
    pub(super) fn open_chat(&self) -> Option<InteractionId> {
        let state = self.client.context.state.read();
        let row = state.conversations.get(&self.conversation())?;
        (self.owns(row) && !has_ended(row)).then_some(row.id)
    }

    /// The frames after the cursor, and whether more are ready. The last batch ends with the status.
    pub(super) async fn updates(&mut self) -> Result<(Vec<Frame>, bool), ApiError> {
        let (site, question) = (self.client.site()?, self.client.spec()?.survey);
        let row = self.row(self.conversation()).await?;
        let mut frames = Vec::new();
        if let Some(row) = row.as_ref().filter(|row| row.messages > self.cursor.seq) {
            // The in-memory state may be ahead of the stored messages.
            let index = self.client.context.state.read().meta.index;
            conversation::wait_readable(&self.client.context, index).await;
            let page = conversation::messages(&self.client.context, row.id, self.cursor.seq, limits::CHAT_PAGE).await?;
            let is_full = page.len() == limits::CHAT_PAGE;
            self.cursor = page.last().map_or(self.cursor, |last| last.id);
            frames.extend(page.into_iter().filter_map(|message| message_frame(&site, question.as_ref(), message)));
            if is_full {
                return Ok((frames, true));
            }
        }
        // A message that raced with the agent's close has started a new conversation.
        if row.as_ref().is_none_or(has_ended)
            && let Some(next) = self.latest().await?.filter(|next| next.id > self.conversation())
        {
            self.cursor = MessageId { conversation: next.id, seq: 0 };
            return Ok((frames, true));
        }
        frames.push(self.status(&site, row.as_ref(), question));
        Ok((frames, false))
    }

    fn status(&self, site: &Site, row: Option<&ConversationRow>, question: Option<String>) -> Frame {
        let context = &self.client.context;
        let now = context.now();
        let state = context.state.read();
        let active = row.filter(|row| row.is_active());
        Frame::Status {
            state: match row {
                None => "new",
                Some(row) if has_ended(row) => "ended",
                Some(row) if row.is_active() => "active",
                Some(_) => "queued",
            },
            online: active.is_some() || self.is_online(&state),
            position: row.and_then(|row| state.conversation_position(row)),
            wait_ms: row.and_then(ConversationRow::queue_entry).map(|queue_entry| now.since(queue_entry.entered_at)),
            typing: active.is_some_and(|row| context.presence.is_typing(row.id, Side::Agent)),
            agent: active.and_then(|row| agent_name(site, row.agent.as_ref()?)),
            survey: question.filter(|_| row.is_some_and(|row| row.survey_pending)),
        }
    }

    fn is_online(&self, state: &State) -> bool {
        let Client { tenant, account, .. } = &self.client;
        state.account_is_open(tenant, account) && state.account_is_staffed(tenant, account)
    }

    /// Loads a conversation, if this visitor may see it.
    async fn row(&self, id: InteractionId) -> Result<Option<ConversationRow>, ApiError> {
        let context = &self.client.context;
        let mut row = context.state.read().conversations.get(&id).cloned();
        if row.is_none() && id != InteractionId::default() {
            row = read_blocking(context, move |rows| read::conversation(rows, id)).await?;
        }
        Ok(row.filter(|row| self.may_see(row)))
    }

    async fn latest(&self) -> Result<Option<ConversationRow>, ApiError> {
        let (tenant, account, address) =
            (self.client.tenant.clone(), self.client.account.clone(), self.address.clone());
        let row =
            read_blocking(&self.client.context, move |rows| read::latest(rows, &tenant, &account, &address)).await?;
        Ok(row.filter(|row| self.may_see(row)))
    }

    fn owns(&self, row: &ConversationRow) -> bool {
        row.account == self.client.account && row.party.address == self.address
    }

    fn may_see(&self, row: &ConversationRow) -> bool {
        self.owns(row)
            && row.closed().is_none_or(|(at, _)| self.client.context.now().since(at) < limits::CHAT_RESUME_MS)
    }

    pub(super) async fn attachment(&self, cursor: &str, index: usize) -> Result<Vec<u8>, ApiError> {
        let (context, id) = (&self.client.context, parse_cursor(cursor)?);
        let not_found = || ApiError::not_found("attachment");
        self.row(id.conversation).await?.ok_or_else(not_found)?;
        let message = read_blocking(context, move |rows| read::message(rows, id)).await?;
        let message =
            message.filter(|message| !matches!(message.sender, MessageSender::Note(_))).ok_or_else(not_found)?;
        conversation::download(context, message.content.attachments.get(index).ok_or_else(not_found)?.id).await
    }

    /// Handles a request, returning once it is committed.
    pub(super) async fn handle(&self, id: &str, action: Action) -> Result<(), ApiError> {
        self.client.count_request()?;
        check_length("id", id, 1, 64)?;
        match action {
            Action::Message(message) => self.send(id, message).await,
            Action::Callback { number } => self.request_callback(&number).await,
            Action::Survey { score, comment } => self.rate(score, comment).await,
            Action::End => match self.latest().await?.filter(|row| !has_ended(row)) {
                Some(row) => self.act(row.id, ConversationAction::Leave).await,
                None => Ok(()),
            },
        }
    }

    async fn send(&self, id: &str, NewMessage { text, name, email }: NewMessage) -> Result<(), ApiError> {
        check_length("text", text.trim(), 1, limits::CHAT_TEXT_CHARS)?;
        check_length("name", &name, 0, 100)?;
        check_length("email", &email, 0, 254)?;
        let context = &self.client.context;
        let is_new = self.row(self.conversation()).await?.as_ref().is_none_or(has_ended);
        if is_new {
            self.client.check_rate_limit(Rate::Chats(self.client.spec()?.chat.chats_per_hour))?;
        }
        let is_offline = is_new && !self.is_online(&context.state.read());
        let mut content = MessageContent::text(text.trim());
        content.headers.insert(REQUEST_ID.to_owned(), id.to_owned());
        let single_line = |text: &str| text.trim().replace(char::is_control, " ");
        let inbound = InboundMessage {
            account: self.client.account.clone(),
            from: ConversationParty {
                address: self.address.clone(),
                name: single_line(&name),
                claimed: single_line(&email),
            },
            content,
            dedup: Some(id.to_owned()),
            routing: if is_offline { InboundRouting::Offline } else { InboundRouting::Queue },
            ..InboundMessage::default()
        };
        conversation::receive(context, inbound).await.map(drop)
    }

    async fn rate(&self, score: u8, comment: String) -> Result<(), ApiError> {
        check_length("comment", &comment, 0, 500)?;
        let row = self.latest().await?.filter(|row| row.survey_pending || row.score == Some(score));
        let row =
            row.ok_or_else(|| ApiError::bad_request("no survey is open", "answer once, after the chat has ended"))?;
        if row.survey_pending {
            self.act(row.id, ConversationAction::Rate(score)).await?;
        }
        if comment.trim().is_empty() {
            return Ok(());
        }
        let (sender, dedup) =
            (MessageSender::Note(SURVEY_AUTHOR.to_owned()), Some(format!("{SURVEY_AUTHOR} {}", row.id)));
        self.act(row.id, ConversationAction::Send { sender, content: MessageContent::text(comment), dedup }).await
    }

    async fn request_callback(&self, number: &str) -> Result<(), ApiError> {
        let Client { context, tenant, account, .. } = &self.client;
        let refused = |what: String| ApiError::new(code::CHAT_CALLBACK, what, "check the number, or send a message");
        check_length("number", number, 1, 32)?;
        let number = phone::parse(&self.client.site()?.numbering, number).map_err(refused)?;
        self.client.check_rate_limit(Rate::Callbacks(limits::CHAT_CALLBACKS_PER_HOUR))?;
        let command = Command::WebCallback(WebCallback { tenant: tenant.clone(), account: account.clone(), number });
        match context.commit(&command).await {
            Err(ApiError(error)) if error.code == code::REFUSED => {
                // The actual reason could reveal that another visitor has requested a callback to this number.
                tracing::warn!(code = code::CHAT_CALLBACK, %account, error = %error.what, "callback request refused");
                Err(refused("this number cannot be called back".to_owned()))
            }
            result => result.map(drop),
        }
    }

    async fn act(&self, id: InteractionId, action: ConversationAction) -> Result<(), ApiError> {
        conversation::act(&self.client.context, id, None, action).await.map(drop)
    }
}

fn has_ended(row: &ConversationRow) -> bool {
    row.customer_left || row.closed().is_some()
}

/// A message as the visitor sees it. The survey question is part of the status instead.
fn message_frame(site: &Site, question: Option<&String>, message: Message) -> Option<Frame> {
    let mut content = message.content;
    let (from, agent) = match message.sender {
        MessageSender::Note(_) => return None,
        MessageSender::Automatic if question == Some(&content.text) => return None,
        MessageSender::Automatic => ("agent", None),
        MessageSender::Agent(id) => ("agent", agent_name(site, &AgentId::from(id.as_str()))),
        MessageSender::Customer => ("visitor", None),
    };
    Some(Frame::Message {
        cursor: message.id.to_string(),
        id: content.headers.remove(REQUEST_ID),
        at: message.at.rfc3339(),
        from,
        agent,
        text: content.text,
        attachments: content.attachments.into_iter().map(|file| file.name).collect(),
    })
}

fn parse_cursor(text: &str) -> Result<MessageId, ApiError> {
    MessageId::parse(text).ok_or_else(|| ApiError::bad_request("invalid cursor", "use the `cursor` of a message"))
}

fn check_length(field: &str, text: &str, min: usize, max: usize) -> Result<(), ApiError> {
    let length = text.chars().count();
    if (min..=max).contains(&length) {
        return Ok(());
    }
    Err(ApiError::bad_request(format!("`{field}` has {length} characters"), &format!("use {min} to {max}")))
}
