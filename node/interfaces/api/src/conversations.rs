//! Conversations: interactions by web chat, e-mail, SMS, messenger or fax.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::{AttachmentId, CaseId, CustomerId, InteractionId, Timestamp};

/// A conversation, without its messages.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Conversation {
    /// `int_…`.
    pub id: InteractionId,
    /// `chat`, `email`, `sms`, `connector` or `fax`.
    pub channel: String,
    /// The channel account, such as `email:support`.
    pub account: String,
    /// `in` or `out`.
    pub direction: String,
    /// `deferred`, `waiting`, `assigned`, `offered`, `active`, `pending`, `snoozed` or `closed`.
    pub state: String,
    /// The external party's address.
    pub address: String,
    /// The display name, as claimed.
    pub name: String,
    /// An unverified e-mail address or number.
    pub claimed: Option<String>,
    /// The subject.
    pub subject: String,
    /// The current or last queue.
    pub queue: String,
    /// The position among the queue's waiting conversations of this channel, from 1.
    pub position: Option<u64>,
    /// Wait reason: `closed_hours`, `no_queue`, `kept`, `nobody_at_work`, `nobody_free`, `skills` or `missed`.
    #[serde(rename = "waits_for")]
    pub wait_reason: Option<String>,
    /// The agent who is offered it, handles it, or closed it.
    pub agent: Option<String>,
    /// The agent who is responsible for it, whether signed in or not.
    pub owner: Option<String>,
    /// The display name of `agent`, for agents' tokens.
    pub agent_name: Option<String>,
    /// The display name of `owner`, for agents' tokens.
    pub owner_name: Option<String>,
    /// The end of its snooze.
    pub snoozed_until: Option<Timestamp>,
    /// Why it needs an agent again: `reply`, `bounce`, `snooze`, `timeout` or `assigned`.
    pub reopened: Option<String>,
    /// The conversation that it was merged into.
    pub merged_into: Option<String>,
    /// The number of conversations merged into it. Their messages are appended, so sort by `at` for display.
    #[serde(default)]
    #[schema(required)]
    pub merges: u32,
    /// Its labels, in lower case.
    #[serde(default)]
    #[schema(required)]
    pub labels: Vec<String>,
    /// Added to its score in the queue.
    #[serde(default)]
    #[schema(required)]
    pub priority: i64,
    /// When the offer times out.
    pub offer_ends_at: Option<Timestamp>,
    /// The client.
    pub client: Option<String>,
    /// The customer.
    pub customer: Option<CustomerId>,
    /// The customer's VIP tier.
    pub tier: Option<String>,
    /// The linked case.
    pub case: Option<CaseId>,
    /// The campaign that started it.
    pub campaign: Option<String>,
    /// The customer has ended it.
    pub customer_left: bool,
    /// The visitor of an open web chat.
    pub presence: Option<ChatPresence>,
    /// When it began.
    pub started_at: Timestamp,
    /// When it was last accepted or received a message.
    pub updated_at: Timestamp,
    /// Since when the customer has been waiting for a reply.
    pub unanswered_at: Option<Timestamp>,
    /// When it was closed.
    pub closed_at: Option<Timestamp>,
    /// `resolved`, `abandoned`, `idle`, `automatic`, `imported`, `set_aside`, `spam` or `merged`.
    pub close_reason: Option<String>,
    /// Time in queues.
    pub wait_ms: u64,
    /// Time with agents.
    pub handle_ms: u64,
    /// Time to the first human reply, excluding closed hours.
    pub first_response_ms: Option<u64>,
    /// The sequence number of its last message.
    pub messages: u32,
    /// The outcome.
    pub outcome: Option<String>,
    /// The closing note.
    pub note: String,
    /// The answers to the agent script, as one string.
    pub script: Option<String>,
    /// The survey score, 1 to 5.
    pub score: Option<u8>,
    /// Incremented on every change, including changes to its messages.
    pub revision: u64,
}

/// The presence of a chat visitor. `page` and `typing` are not stored, and do not raise the conversation's `revision`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ChatPresence {
    /// Since when the visitor has been disconnected.
    pub gone_at: Option<Timestamp>,
    /// The last page that the visitor's browser reported, without query or fragment.
    pub page: Option<String>,
    /// The visitor is typing.
    pub typing: bool,
}

/// An agent's typing indicator.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct ChatTyping {
    /// True shows it for 6 s, or until the next reply.
    pub typing: bool,
}

/// A message of a conversation.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ConversationMessage {
    /// The conversation.
    pub interaction: InteractionId,
    /// Its sequence number, from 1.
    pub seq: u32,
    /// When it was committed.
    pub at: Timestamp,
    /// `customer`, `agent`, `note` or `automatic`.
    pub sender: String,
    /// The agent or user who wrote it.
    pub author: Option<String>,
    /// That agent's current display name; only agents get it.
    pub author_name: Option<String>,
    /// The subject of an inbound e-mail, if it is not the conversation's or a reply to that.
    #[serde(default)]
    pub subject: Option<String>,
    /// The agents whom an internal note mentions.
    #[serde(default)]
    pub mentions: Vec<String>,
    /// Plain text.
    pub text: String,
    /// Sanitised HTML.
    pub html: Option<String>,
    /// The text of an inbound e-mail without its trailing quotation; null if there is nothing to fold.
    pub new_text: Option<String>,
    /// Notices about unreadable or omitted content.
    #[serde(default)]
    pub notices: Vec<String>,
    /// The attachment id of the e-mail as it was received; null if it was not kept or addresses are masked.
    pub original: Option<String>,
    /// Channel-specific metadata.
    pub headers: BTreeMap<String, String>,
    /// Its attachments.
    pub attachments: Vec<MessageAttachment>,
    /// `received`, `set_aside`, `queued`, `sending`, `sent`, `delivered`, `failed` or `unknown`.
    pub status: String,
    /// Why it was quarantined (`set_aside`), or why the last attempt failed.
    pub error: Option<String>,
    /// The sender of an e-mail.
    #[serde(default)]
    pub from: Option<String>,
    /// The display name of an inbound e-mail, as claimed.
    #[serde(default)]
    pub from_name: Option<String>,
    /// Its `To` addresses; empty for automatic messages, which go to the customer.
    #[serde(default)]
    pub to: Vec<String>,
    /// Its `Cc` addresses.
    #[serde(default)]
    pub cc: Vec<String>,
    /// It is inbound, from a participant other than the customer.
    #[serde(default)]
    pub third_party: bool,
    /// It belongs to a side thread, such as a forward or its answer: the customer is neither sender nor recipient.
    #[serde(default)]
    pub forwarded: bool,
    /// The message that it forwards.
    #[serde(default)]
    pub forward: Option<u32>,
    /// The message that it quotes.
    #[serde(default)]
    pub quoted: Option<u32>,
    /// The signature that is sent below the text.
    #[serde(default)]
    pub signature: Option<String>,
    /// After a partial delivery, the recipients who did not get it. A retry goes only to them.
    #[serde(default)]
    pub undelivered: Vec<String>,
}

/// An attachment.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct MessageAttachment {
    /// `att_…`.
    pub id: AttachmentId,
    /// The file name.
    pub name: String,
    /// The media type that the sender claims; sniffed for the images of an e-mail.
    pub media_type: String,
    /// Its size.
    pub bytes: u64,
    /// The pages that `…/preview` serves: 1 for a raster image, those of a fax, otherwise 0.
    #[serde(default)]
    pub previews: u32,
}

/// The progress of importing a mailbox's existing mail.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct MailboxImport {
    /// The account, such as `email:support`.
    pub account: String,
    /// `running`, `paused` or `done`.
    pub state: String,
    /// Why it is paused: `open_conversations`, `disk` or `storage_quota`.
    pub paused_by: Option<String>,
    /// Older mail is not queued.
    pub start_at: Option<Timestamp>,
    /// Messages still to examine for the queue.
    pub backlog: u64,
    /// Unread messages that were not queued, because they predate `start_at`.
    pub skipped: u64,
    /// Messages still to examine for the history.
    pub remaining: u64,
    /// Messages stored as history.
    pub imported: u64,
    /// Messages left out of the history, because they are beyond the retention period.
    pub expired: u64,
    /// Messages that could not be downloaded or parsed.
    pub failed: u64,
}

/// A reply, internal note or draft.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
pub struct NewConversationMessage {
    /// An idempotency key: a repeated request stores nothing.
    pub id: Option<String>,
    /// Plain text.
    pub text: String,
    /// The ids of uploaded attachments.
    pub attachments: Vec<String>,
    /// An internal note, which is not sent.
    pub note: bool,
    /// The agents whom an internal note notifies. They must serve a queue that the conversation has been in.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub mentions: Vec<String>,
    /// E-mail: also sends HTML, in which `**bold**`, `_italic_` and lines that start with `- ` are formatted.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub formatted: bool,
    /// E-mail: `To`; by default the customer, or the other side of the side thread in `reply_to`.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub to: Vec<String>,
    /// E-mail: `Cc`.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub cc: Vec<String>,
    /// E-mail: adds the thread's other participants to `cc`.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub reply_all: bool,
    /// E-mail: the message to answer; by default, the latest that the first recipient wrote or received.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub reply_to: Option<u32>,
    /// E-mail: the message to forward with its attachments. Requires `to`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub forward: Option<u32>,
    /// E-mail: quotes the answered message.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub quote: bool,
}

/// The unsent reply of a conversation.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ConversationDraft {
    /// Plain text.
    pub text: String,
    /// Its attachments.
    pub attachments: Vec<MessageAttachment>,
    /// `To`, as typed.
    #[serde(default)]
    pub to: Vec<String>,
    /// `Cc`, as typed.
    #[serde(default)]
    pub cc: Vec<String>,
    /// The message to answer.
    #[serde(default)]
    pub reply_to: Option<u32>,
    /// The message to forward.
    #[serde(default)]
    pub forward: Option<u32>,
    /// The answered message is quoted.
    #[serde(default)]
    pub quote: bool,
    /// The default addressing of an e-mail reply; absent on other channels and below feature level 3.
    #[serde(default)]
    pub defaults: Option<ReplyDefaults>,
}

/// The default addressing of an e-mail reply.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ReplyDefaults {
    /// The account's address or alias.
    pub from: String,
    /// The signature, rendered for the requester; may be empty.
    pub signature: String,
    /// The recipients of a reply.
    pub to: Vec<String>,
    /// The participants that reply-all adds.
    pub cc: Vec<String>,
}

/// An outbound e-mail, SMS or messenger message.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
pub struct NewConversation {
    /// An idempotency key: a repeated request sends nothing.
    pub id: Option<String>,
    /// The account, such as `sms:main`.
    pub account: String,
    /// The recipient; by default, the address of the customer or case. An e-mail takes several, separated by commas;
    /// the first is the customer.
    pub to: String,
    /// The subject of an e-mail.
    pub subject: String,
    /// Plain text.
    pub text: String,
    /// The ids of attachments from `POST /v1/attachments`.
    pub attachments: Vec<String>,
    /// The customer to link.
    pub customer: Option<String>,
    /// The case to link.
    pub case: Option<String>,
    /// E-mail: `Cc`.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub cc: Vec<String>,
}

/// An agent's unsent new message. Its fields are stored as typed.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
pub struct NewConversationDraft {
    /// The idempotency key with which it will be sent.
    pub id: String,
    /// The account, such as `sms:main`.
    pub account: String,
    /// The recipients, separated by commas.
    pub to: String,
    /// E-mail: `Cc`, separated by commas.
    pub cc: String,
    /// The subject of an e-mail.
    pub subject: String,
    /// Plain text.
    pub text: String,
    /// The customer to link.
    pub customer: Option<String>,
    /// The case to link.
    pub case: Option<String>,
}

/// An operation on a conversation.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(tag = "type", rename_all = "snake_case", deny_unknown_fields)]
pub enum ConversationCommand {
    /// Accepts the offer.
    Accept,
    /// Declines the offer.
    Decline,
    /// Takes it from its queue without an offer, if the queue has `allow_picking`.
    Pick,
    /// Adds and removes labels. A conversation can have 10, of 40 characters each; case is ignored.
    Label {
        /// The labels to add.
        #[serde(default)]
        add: Vec<String>,
        /// The labels to remove.
        #[serde(default)]
        remove: Vec<String>,
    },
    /// Transfers it to either a queue or an agent. A closed conversation is reopened.
    Transfer {
        /// The queue.
        queue: Option<String>,
        /// The agent.
        agent: Option<String>,
    },
    /// Parks it until the other side writes. It keeps its owner and takes no capacity.
    Pending,
    /// Like `pending`, but reopens it at the given time at the latest.
    Snooze {
        /// An RFC 3339 time, or a date and time in the site's time zone.
        until: String,
    },
    /// Resumes a parked or closed conversation, or undoes `spam`. If a supervisor resumes it, it is routed to an agent.
    Resume,
    /// Makes an agent its owner, even if busy or signed out.
    Assign {
        /// The agent.
        agent: String,
    },
    /// Moves its messages to another conversation of the same account and person.
    Merge {
        /// The conversation that remains.
        into: String,
    },
    /// Closes it as spam.
    Spam,
    /// Links a customer or a case.
    Link {
        /// The customer.
        customer: Option<String>,
        /// The case.
        case: Option<String>,
    },
    /// Replaces the answers to an agent script.
    Script {
        /// The script's name.
        script: String,
        /// The chosen labels, from the first step on.
        answers: Vec<String>,
    },
    /// Closes it.
    Close {
        /// The outcome.
        outcome: Option<String>,
        /// The note for the timeline.
        note: Option<String>,
    },
    /// Resends a failed or unknown message, or queues a quarantined (`set_aside`) one for an agent.
    Retry {
        /// The message.
        seq: u32,
        /// E-mail: a corrected address. If it replaces the customer's, later replies go there too.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        to: Option<String>,
        /// The wrong address, if several recipients lack the message.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        replaces: Option<String>,
    },
    /// Dismisses a failed, unknown or quarantined (`set_aside`) message.
    Dismiss {
        /// The message.
        seq: u32,
    },
}

/// Commands for several conversations.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct ConversationBulk {
    /// Up to 100 commands, which are applied in order and independently.
    pub items: Vec<ConversationBulkItem>,
}

impl ConversationBulk {
    /// Each item is a commit, and all must fit into the request timeout.
    pub const ITEMS_MAX: usize = 100;
}

/// One command of a bulk request.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct ConversationBulkItem {
    /// The conversation.
    pub id: String,
    /// The operation.
    pub command: ConversationCommand,
    /// The last message that the agent has read. The command fails if an inbound message follows it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub seen: Option<u32>,
}

/// The result of one command of a bulk request.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ConversationBulkResult {
    /// The conversation.
    pub id: String,
    /// Its new state, if the command succeeded.
    pub state: Option<String>,
    /// The error code, if it failed.
    pub code: Option<String>,
    /// The reason.
    pub error: Option<String>,
}

/// An agent's conversations.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct AgentInbox {
    /// Changes with the content; pass it as `after` to wait for a change.
    pub version: String,
    /// Offers are suspended after too many timeouts, until the agent presses Ready.
    pub away: bool,
    /// Capacity by channel.
    pub capacity: BTreeMap<String, u64>,
    /// The accounts of the agent's queues.
    pub accounts: Vec<String>,
    /// The offered and active conversations, oldest first.
    pub interactions: Vec<Conversation>,
    /// Up to 500 other open conversations that the agent owns: those that need work, then parked ones, newest first.
    #[serde(default)]
    #[schema(required)]
    pub owned: Vec<Conversation>,
    /// One of the agent's queues allows picking.
    #[serde(default)]
    #[schema(required)]
    pub can_pick: bool,
    /// Up to 20 undismissed notices, oldest first.
    #[serde(default)]
    #[schema(required)]
    pub notices: Vec<InboxNotice>,
}

/// Points an agent to a conversation.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct InboxNotice {
    /// The conversation.
    pub interaction: InteractionId,
    /// `mention` for a note that mentions the agent, or `merge` if a conversation of theirs was merged with it.
    pub cause: String,
    /// The display name of the agent or user who caused it.
    pub by: String,
    /// When.
    pub at: Timestamp,
}

/// A quarantined (`set_aside`), failed or unknown message.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct MessageProblem {
    /// The conversation.
    pub interaction: InteractionId,
    /// The message.
    pub seq: u32,
    /// When it was committed.
    pub at: Timestamp,
    /// The channel account.
    pub account: String,
    /// The external party's address.
    pub address: String,
    /// `set_aside`, `failed` or `unknown`.
    pub status: String,
    /// The reason.
    pub error: Option<String>,
}
