//! Operations for conversations on digital channels.

use serde::Deserialize;
use utoipa::IntoParams;

use crate::*;

operations! {
    /// Lists conversations, newest first.
    ///
    /// Agents get their own. With `customer`, `address` or `related` they get those of their queues, which is audited.
    ///
    /// Agents see what they are offered or have handled, and can read whatever has been in a queue that they serve now.
    /// Supervisors see what was in their queues, and clients what was only in theirs. Readers without a client see no
    /// content.
    interaction_list(): GET "/v1/interactions" query(ConversationQuery) -> [Conversation],
        "interaction list" [Queues, Queues, Own], Standard, errors [400],
        ui [Title("Conversations"), Fields("started_at channel state address queue agent subject")];
    /// Returns an open or closed conversation.
    ///
    /// An agent can read, but not change, any conversation that has been in a queue that they serve now, with its
    /// messages and attachments but without its draft. A login that belongs to a client reads only that client's, and a
    /// reused queue name gives no access to its predecessor's.
    ///
    /// Such a read is audited once an hour per login and node, unless it is the agent's current work. An agent's lists
    /// and searches of past conversations are audited with the IDs returned. Auditing needs quorum; without it, agents
    /// can still open the conversations that they have handled.
    interaction_show(id): GET "/v1/interactions/{id}" -> Conversation,
        "interaction show" [Queues, Queues, Own], Standard, errors [404];
    /// Lists a conversation's messages and internal notes, oldest first.
    ///
    /// An inbound e-mail's `new_text` is its text above a trailing quotation. It is null without one, and for forwards
    /// and inline answers.
    interaction_transcript(id): GET "/v1/interactions/{id}/messages" query(MessageQuery) -> [ConversationMessage],
        "interaction transcript" [Queues, Client, Own], Standard, errors [404],
        ui [Key("seq"), Fields("at sender text status")];
    /// Downloads an attachment. It is never served with the sender's media type, so a browser does not run it.
    interaction_attachment(id, attachment):
        GET "/v1/interactions/{id}/attachments/{attachment}" -> ("application/octet-stream"),
        "interaction attachment" [Queues, Client, Own], Standard, errors [404];
    /// Returns an attachment that is a PNG, JPEG, GIF, WebP or BMP image, or a page of a fax as a PNG.
    ///
    /// `Content-Type` is the image's type, sniffed from the content. Any other attachment has no preview.
    interaction_preview(id, attachment):
        GET "/v1/interactions/{id}/attachments/{attachment}/preview" query(AttachmentPreviewQuery) -> ("application/octet-stream"),
        "interaction preview" [Queues, Client, Own], Standard, errors [400, 404, 409];
    /// Lists the connected mailboxes, with the progress of importing their existing mail.
    ///
    /// The import checks for new mail after each second of work, and resumes after a failover. It pauses with SW1196 at
    /// 5,000 open conversations, on a low disk, or near a client's storage quota. A message is `failed` if it is
    /// unparsable, or not downloadable in eight attempts. It is then quarantined if it was due for the queue, and
    /// otherwise logged by UID.
    interaction_imports(): GET "/v1/email-imports" -> [MailboxImport],
        "interaction imports" [No, No, No], Standard,
        ui [Title("E-mail imports"), Fields("account state imported remaining failed")];
    /// Sends an e-mail, SMS or messenger message. A reply enters the account's queue.
    ///
    /// The e-mails of a conversation, and all texts to one recipient, leave in order: later ones wait for a retry.
    /// Campaign messages are exempt. A provider fault pauses the account, and no message expires meanwhile.
    interaction_send(): POST "/v1/interactions" body(NewConversation) -> ConversationMessage,
        "interaction send" [Queues, No, Own], Message, errors [400, 404, 409, 413],
        ui [Fields("account to subject text")];
    /// Sends a reply, forwards an e-mail, or adds an internal note.
    ///
    /// After a timeout or a 5xx response, repeat the request on any node: a message with the same `id` is stored once.
    interaction_reply(id): POST "/v1/interactions/{id}/messages" body(NewConversationMessage) -> ConversationMessage,
        "interaction reply" [Queues, No, Own], Message + Essential, errors [400, 404, 409, 413],
        ui [Fields("text note")];
    /// Uploads an attachment for a new conversation. It expires after a day unless this token sends it.
    attachment_upload(): POST "/v1/attachments" query(AttachmentQuery) body(FileBody) -> MessageAttachment,
        "interaction upload" [Internal, No, Own], Message, errors [400, 413];
    /// Uploads an attachment for a reply or draft.
    interaction_upload(id): POST "/v1/interactions/{id}/attachments" query(AttachmentQuery) body(FileBody) -> MessageAttachment,
        "interaction upload" [Queues, No, Own], Message, errors [400, 404, 413];
    /// Returns a conversation's draft, which may be empty.
    interaction_draft(id): GET "/v1/interactions/{id}/draft" -> ConversationDraft,
        "interaction draft" [Queues, No, Own], Standard, errors [404], ui [Hidden];
    /// Saves the text, attachments and recipients of a draft. The agent's next message deletes it, unless only one of the two is a reply to the customer.
    ///
    /// A draft keeps its recipients as typed. It stays with its conversation until it is sent or discarded, also after
    /// a transfer or closing.
    interaction_save_draft(id): PUT "/v1/interactions/{id}/draft" body(NewConversationMessage) -> ConversationDraft,
        "interaction draft" [No, No, Own], Message, errors [404, 409, 413];
    /// Accepts, declines, picks, transfers, assigns, parks, merges, labels, links or closes a conversation, or retries or dismisses one of its messages.
    ///
    /// After a timeout or a 5xx response, repeat the request on any node: a repeated `accept`, `transfer`, `assign`,
    /// `merge` or `close` changes nothing.
    interaction_command(id): POST "/v1/interactions/{id}/commands" query(ConversationCommandQuery) body(ConversationCommand) -> Conversation,
        "interaction command" [Queues, No, Own], Message + Essential, errors [400, 404, 409];
    /// Shows or hides the typing indicator in the visitor's chat widget. Other channels ignore it.
    ///
    /// The indicator lasts 6 s.
    interaction_typing(id): PUT "/v1/interactions/{id}/typing" body(ChatTyping) -> ChatTyping,
        "interaction typing" [Queues, No, Own], Message + Essential + Repeatable, errors [404], ui [Hidden];
    /// Applies commands to several conversations, with a result for each.
    ///
    /// Takes up to 100 `items`, and returns a `state` or `error` for each.
    interaction_bulk(): POST "/v1/interaction-commands" body(ConversationBulk) -> [ConversationBulkResult],
        "interaction command" [Queues, No, Own], Message + Essential, errors [400], ui [Hidden];
    /// Deletes a conversation with its messages, attachments and timeline entry. Unsent messages are cancelled.
    interaction_delete(id): DELETE "/v1/interactions/{id}" -> Conversation,
        "interaction delete" [No, No, No], Standard, errors [404];
    /// Lists quarantined (`set_aside`), failed and unknown messages that have not been retried or dismissed, newest
    /// first.
    ///
    /// An inbound message is acknowledged only after its commit, and stored once per id.
    ///
    /// An outbound message is `queued` or `sending` in the outbox, `sent` once the provider has accepted it, and
    /// `delivered` once every part has a receipt. A chat visitor gets a `sent` message when connected. It is `failed`
    /// if it was rejected or undeliverable. It is `unknown` if a node or connection failed during sending, or if it was
    /// in the outbox of a restored backup.
    interaction_problems(): GET "/v1/message-problems" query(ProblemQuery) -> [MessageProblem],
        "interaction problems" [Queues, Queues, Own], Standard,
        ui [Key("interaction seq"), Fields("at account address status error")];
    /// Returns an agent's offered, active and owned conversations.
    ///
    /// An agent's client long-polls this, posts the command `{"type": "accept"}`, and refetches the messages whenever a
    /// conversation's `revision` changes. It replies with a message such as
    /// `{"id": "7f3a", "text": "It ships today."}`, and ends with `{"type": "close"}`. The `interaction.*` events carry
    /// no text or addresses.
    ///
    /// An agent is offered chats only while their inbox is connected, which a client achieves on any node in one of
    /// these ways:
    ///
    /// - It requests this, or `GET /v1/interactions?agent=ID` for open conversations, with the agent's, a supervisor's
    ///   or an administrator's token. It must do so every 30 s, or start a long poll within 10 s of the last response.
    /// - It requests `GET /v1/interactions` with the agent's token every 30 s.
    /// - It keeps `/v1/events` open with the agent's token.
    ///
    /// A program that follows all agents with one stream or list looks like a supervisor's console, so give its agents
    /// `assume_inbox = true`. Conversely, set `capacity = {chat = 0}` for agents whose event stream only drives a
    /// screen pop.
    ///
    /// `GET /v1/agents` has `inbox_connected` and `chats`, and an open chat has the visitor's `presence`. Each of these
    /// changes the inbox's `version`.
    interaction_inbox(id): GET "/v1/agents/{id}/inbox" query(InboxQuery) -> AgentInbox,
        "interaction inbox" [Queues, No, Own], Standard, errors [404], ui [Hidden];
    /// Dismisses the requesting agent's notices about a conversation, and returns their inbox.
    interaction_dismiss_notice(id): DELETE "/v1/interactions/{id}/notices" -> AgentInbox,
        "interaction inbox" [No, No, Own], Message, errors [404], ui [Hidden];
    /// Returns an agent's draft of a new message, which may be empty.
    interaction_compose_draft(id): GET "/v1/agents/{id}/draft" -> NewConversationDraft,
        "interaction draft" [No, No, Own], Standard, errors [404], ui [Hidden];
    /// Saves an agent's draft of a new message for 30 days. One without `text`, `subject` and `cc` deletes it.
    interaction_save_compose_draft(id): PUT "/v1/agents/{id}/draft" body(NewConversationDraft) -> _,
        "interaction draft" [No, No, Own], Message, errors [400, 404, 409, 413], ui [Hidden];
}

/// The precondition of a command.
#[derive(Debug, Deserialize, IntoParams)]
pub struct ConversationCommandQuery {
    /// The last message that the agent has read. The command fails with 409 if an inbound message follows it.
    pub seen: Option<u32>,
}

/// A page of a preview.
#[derive(Debug, Deserialize, IntoParams)]
pub struct AttachmentPreviewQuery {
    /// From 1, the default, to the attachment's `previews`.
    pub page: Option<u32>,
}

/// The metadata of an upload.
#[derive(Debug, Deserialize, IntoParams)]
pub struct AttachmentQuery {
    /// The file name.
    pub name: String,
    /// The media type.
    #[serde(rename = "type")]
    pub media_type: Option<String>,
}

/// Filters of conversations.
#[derive(Debug, Deserialize, IntoParams)]
pub struct ConversationQuery {
    /// `open` (the default), `closed`, `all`, `deferred`, `waiting`, `assigned`, `offered`, `active`, `pending`,
    /// `snoozed`, `unparked` (open, but neither pending nor snoozed) or `spam`.
    pub state: Option<String>,
    /// `chat`, `email`, `sms`, `connector` or `fax`.
    pub channel: Option<String>,
    /// An account, such as `email:support`.
    pub account: Option<String>,
    /// A queue that it has been in.
    pub queue: Option<String>,
    /// An agent who is offered it or has handled it.
    pub agent: Option<String>,
    /// The agent who owns it.
    pub owner: Option<String>,
    /// A label that it has.
    pub label: Option<String>,
    /// Only the waiting conversations that the requesting agent may pick, which is audited.
    pub pickable: Option<bool>,
    /// A customer id.
    pub customer: Option<String>,
    /// A case id.
    pub case: Option<String>,
    /// The external party's address; a number as E.164.
    pub address: Option<String>,
    /// A conversation id: lists the others with the same customer or address, within its client.
    pub related: Option<String>,
    /// The earliest start: `today`, `yesterday`, a date or an RFC 3339 time.
    pub from: Option<String>,
    /// The latest start, exclusive.
    pub to: Option<String>,
    /// The last id of the previous page.
    pub before: Option<String>,
    /// The page size.
    pub limit: Option<usize>,
}

/// A long poll.
#[derive(Debug, Deserialize, IntoParams)]
pub struct InboxQuery {
    /// Waits up to 20 s for a `version` other than this.
    pub after: Option<String>,
}

/// A page of problem messages.
#[derive(Debug, Deserialize, IntoParams)]
pub struct ProblemQuery {
    /// The last entry of the previous page, such as `int_00000000019A2.3`.
    pub after: Option<String>,
    /// The maximum number of entries.
    pub limit: Option<usize>,
}

/// A page of a transcript.
#[derive(Debug, Deserialize, IntoParams)]
pub struct MessageQuery {
    /// The last sequence number of the previous page.
    ///
    /// Messages that a merge has moved here are listed last, so that this finds them. Transcripts on screen show them
    /// by time.
    pub after: Option<u32>,
    /// The page size; 200 by default. Large messages shorten a page.
    pub limit: Option<usize>,
}
