//! The commands that change conversations, their reply, and their wake-ups.

use serde::{Deserialize, Serialize};

use super::message::check_sizes;
use super::{Attachment, ComposeDraft, ConversationParty, FailedRecipient, MessageContent, MessageId, MessageSender};
use crate::ids::{
    AccountId, AgentId, AttachmentId, BlobId, CampaignName, CaseId, CustomerId, InteractionId, QueueName,
};
use crate::limits;
use crate::time::TimeMs;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "Routing")]
pub enum InboundRouting {
    /// It is routed to an agent.
    #[default]
    Queue,
    /// A chat's offline form: it is routed too, but the visitor is not waiting, so calls may interrupt it.
    Offline,
    /// It is stored and opens nothing, like an auto-reply or an opt-out.
    Store,
    /// It is unreadable for this reason, and is listed as a problem.
    SetAside(String),
    /// It becomes a conversation of its own, closed as spam.
    Spam,
    /// It predates the account, and is stored in a closed conversation.
    History {
        /// Its original date.
        at: crate::time::TimeMs,
        /// The account sent it to `from`.
        is_sent: bool,
    },
}

impl InboundRouting {
    /// True for spam and history, which are only stored.
    pub fn is_unrouted(&self) -> bool {
        matches!(self, Self::Spam | Self::History { .. })
    }
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "Inbound")]
pub struct InboundMessage {
    /// The receiving account. A fax needs no configured account if `queue` is set.
    pub account: AccountId,
    pub from: ConversationParty,
    /// The subject of a new conversation.
    pub subject: String,
    pub content: MessageContent,
    /// The source's id, unique per account and sender. A repeated id stores only the cursor.
    pub dedup: Option<String>,
    /// The account's new cursor.
    pub cursor: Option<String>,
    /// The conversation to continue, if its account and address match.
    pub conversation: Option<InteractionId>,
    /// Threading keys, scoped to the account and address. The first key that is already known selects the conversation,
    /// and all of the keys then map to that conversation.
    pub thread: Vec<String>,
    /// The queue of a new conversation, instead of the account's.
    pub queue: Option<QueueName>,
    /// The priority of a new conversation.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub priority: i64,
    pub routing: InboundRouting,
    /// If it opens a new conversation, the account's auto-reply is queued in the same commit.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub acknowledge: bool,
}

/// A message that starts a conversation, or joins the party's open SMS or messenger conversation.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "Outbound")]
pub struct OutboundMessage {
    pub account: AccountId,
    pub to: ConversationParty,
    pub subject: String,
    pub content: MessageContent,
    /// Its origin. A reply is routed to that agent first.
    pub sender: MessageSender,
    /// An idempotency key, unique per account and recipient.
    pub dedup: Option<String>,
    /// The customer, if not the one with this address.
    pub customer: Option<CustomerId>,
    pub case: Option<CaseId>,
    pub campaign: Option<CampaignName>,
    /// The queue of a new conversation, instead of the account's.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub queue: Option<QueueName>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum SendResult {
    /// Accepted, with the provider's id of each part. Receipts and threading keys may name them.
    Sent(Vec<String>),
    /// Certainly not sent; try again.
    Retry {
        /// The backoff.
        after_ms: u64,
        error: String,
    },
    /// Rejected permanently.
    Failed(String),
    /// Possibly sent.
    Unknown(String),
    /// Like `Retry`, but the provider may be at fault, so the attempt does not count.
    Released {
        /// The backoff.
        after_ms: u64,
        error: String,
    },
}

impl SendResult {
    /// Converts the result to the closest one that this feature level supports.
    #[must_use]
    pub fn at_level(self, level: u32) -> Self {
        match self {
            Self::Released { after_ms, error } if level < 3 => Self::Retry { after_ms, error },
            known => known,
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ConversationAction {
    Accept,
    Decline,
    /// Adds a reply or an internal note.
    Send {
        sender: MessageSender,
        content: MessageContent,
        /// An idempotency key.
        dedup: Option<String>,
    },
    /// Saves the draft; an empty one deletes it.
    Draft(MessageContent),
    /// Transfers it to a queue, reopening it if necessary.
    ToQueue(QueueName),
    /// Assigns it to an agent, reopening it if necessary.
    ToAgent(AgentId),
    Link {
        customer: Option<CustomerId>,
        case: Option<CaseId>,
    },
    /// Replaces the answers to the named agent script; none deletes them.
    Script(String, Vec<String>),
    Close {
        outcome: Option<String>,
        /// The note for the timeline.
        note: String,
    },
    /// The customer ends it.
    Leave,
    /// The customer answers the survey, with 1 to 5.
    Rate(u8),
    /// Resends a failed or unknown message, or queues a quarantined one for an agent.
    Retry(u32),
    /// Resends a failed or unknown e-mail to a corrected address.
    Readdress {
        /// The message.
        seq: u32,
        /// The wrong address, if several recipients lack the message.
        replaces: Option<String>,
        /// The corrected address.
        to: String,
    },
    /// Acknowledges such a message.
    Dismiss(u32),
    /// Deletes it with its messages and attachments.
    Delete,
    /// Parks it until the customer replies.
    Pending,
    /// Parks it until this time, or until the customer replies.
    Snooze(TimeMs),
    /// Assigns a parked or closed conversation to the acting agent, or else routes it.
    Resume,
    /// Makes this agent its owner, even if busy or signed out.
    Assign(AgentId),
    /// Moves its messages to this conversation, and closes it.
    Merge(InteractionId),
    Spam,
    /// The acting agent takes it from its queue, without an offer.
    Pick,
    Label {
        add: Vec<String>,
        remove: Vec<String>,
    },
}

/// A web chat participant, whose connection affects routing.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename = "ChatParticipant")]
pub enum Participant {
    Agent(AgentId),
    Visitor(InteractionId),
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ConversationChange {
    /// Stores an inbound message.
    Receive(InboundMessage),
    /// Queues an outbound message.
    Start(OutboundMessage),
    Act {
        id: InteractionId,
        /// The acting agent, who must hold it; `None` for supervisors and channels.
        agent: Option<AgentId>,
        action: ConversationAction,
    },
    /// Records parts of an SMS, an opt-out or an opt-in.
    Sms(super::sms::SmsChange),
    Cursor(AccountId, String),
    /// Sets a mailbox's import state, if its revision is the next one.
    MailImport(AccountId, Box<super::MailImport>),
    Claim {
        account: AccountId,
        /// The batch size.
        max: u32,
        /// The lease within which the messages must be settled.
        lease_ms: u64,
        /// The receiver deduplicates, so a message with an expired lease is claimed again instead of becoming unknown.
        resend: bool,
    },
    Settle(AccountId, MessageId, SendResult),
    /// Records that an e-mail was accepted under these ids, except for some recipients.
    Rejected(AccountId, MessageId, Vec<String>, Vec<FailedRecipient>),
    /// Records the bounces of an e-mail with several recipients.
    Bounced(AccountId, MessageId, Vec<FailedRecipient>),
    Receipt {
        account: AccountId,
        /// The provider's id.
        part: String,
        error: Option<String>,
    },
    /// Stores a chunk of an attachment in rows. Offset 0 mints its id.
    Upload {
        file: Attachment,
        /// Its conversation, if already known.
        conversation: Option<InteractionId>,
        /// The position of `bytes` in the file.
        offset: u64,
        /// [`limits::UPLOAD_BYTES`], or the rest of the file.
        #[serde(with = "crate::encoding::bytes")]
        bytes: Vec<u8>,
    },
    /// Mints the id under which nodes store a file of this size. The row protects it from garbage collection.
    ReserveUpload(u64),
    /// Makes a reserved attachment usable, once a majority of the voters has its file on disk.
    CompleteUpload {
        /// The attachment, with the reserved id and size.
        file: Attachment,
        /// Its conversation, if already known.
        conversation: Option<InteractionId>,
        /// BLAKE3 of the content.
        hash: BlobId,
    },
    /// Deletes a reservation. A completed upload stays.
    AbortUpload(AttachmentId),
    /// Records who has connected (true) or disconnected. Unknown participants are ignored.
    Presence(Vec<(Participant, bool)>),
    /// Saves an agent's new message; a blank one deletes the draft.
    SaveComposeDraft(AgentId, Box<ComposeDraft>),
    /// Removes an agent's notices about a conversation.
    DismissNotice(AgentId, InteractionId),
}

impl ConversationChange {
    /// False for routine traffic, which the transcript records and which would flood the audit log.
    pub fn is_audited(&self) -> bool {
        match self {
            Self::Act { action, .. } => !matches!(
                action,
                ConversationAction::Send { .. } | ConversationAction::Draft(_) | ConversationAction::Script(..)
            ),
            other => matches!(other, Self::Start(_)),
        }
    }

    /// Checks the size limits.
    pub fn check(&self) -> Result<(), String> {
        match self {
            Self::Receive(message) => {
                check_envelope(&message.from, &message.subject, &message.content)?;
                let keys = message.thread.iter().chain(&message.dedup).chain(&message.cursor);
                check_keys(message.thread.len(), keys)
            }
            Self::Start(message) => {
                check_envelope(&message.to, &message.subject, &message.content)?;
                check_keys(0, message.dedup.iter())
            }
            Self::Act { action: ConversationAction::Send { content, dedup, .. }, .. } => {
                content.check().and(check_keys(0, dedup.iter()))
            }
            Self::Act { action: ConversationAction::Draft(content), .. } => content.check(),
            Self::Act { action: ConversationAction::Close { note, .. }, .. } => {
                check_sizes(&[("bytes of note", note.len(), limits::NOTE_BYTES)])
            }
            Self::Act { action: ConversationAction::Label { add, remove }, .. } => check_sizes(&[
                ("labels", add.len().max(remove.len()), limits::CONVERSATION_LABELS),
                (
                    "characters of label",
                    add.iter().map(|label| label.chars().count()).max().unwrap_or(0),
                    limits::TAG_CHARACTERS,
                ),
            ]),
            Self::SaveComposeDraft(_, draft) => draft.check(),
            Self::Cursor(_, key) | Self::Receipt { part: key, .. } => check_keys(0, std::iter::once(key)),
            Self::Settle(_, _, SendResult::Sent(parts)) | Self::Sms(super::sms::SmsChange::Accepted(_, _, parts)) => {
                check_keys(parts.len(), parts.iter())
            }
            Self::MailImport(_, import) => check_keys(0, std::iter::once(&import.folder)),
            Self::Presence(changes) => check_sizes(&[("presence changes", changes.len(), limits::CONVERSATION_BATCH)]),
            Self::Rejected(_, _, _, failed) | Self::Bounced(_, _, failed) => {
                check_keys(failed.len(), failed.iter().flat_map(|recipient| [&recipient.address, &recipient.error]))
            }
            Self::Act { action: ConversationAction::Readdress { to, .. }, .. } => {
                check_sizes(&[("bytes of address", to.len(), limits::LABEL_BYTES)])
            }
            Self::ReserveUpload(bytes) => check_sizes(&[(
                "bytes of attachment",
                usize::try_from(*bytes).unwrap_or(usize::MAX),
                limits::ATTACHMENT_BYTES,
            )]),
            Self::Upload { file, .. } | Self::CompleteUpload { file, .. } => check_sizes(&[
                ("bytes of file name", file.name.len(), limits::LABEL_BYTES),
                ("bytes of media type", file.media_type.len(), limits::LABEL_BYTES),
                ("bytes of attachment", usize::try_from(file.bytes).unwrap_or(usize::MAX), limits::ATTACHMENT_BYTES),
            ]),
            Self::Act { .. }
            | Self::Claim { .. }
            | Self::Settle(..)
            | Self::Sms(_)
            | Self::AbortUpload(_)
            | Self::DismissNotice(..) => Ok(()),
        }
    }
}

pub fn check_envelope(party: &ConversationParty, subject: &str, content: &MessageContent) -> Result<(), String> {
    content.check()?;
    check_sizes(&[
        ("bytes of address", party.address.len().max(party.claimed.len()), limits::LABEL_BYTES),
        ("bytes of name", party.name.len(), limits::LABEL_BYTES),
        ("bytes of subject", subject.len(), limits::LABEL_BYTES),
    ])
}

fn check_keys<'k>(count: usize, keys: impl Iterator<Item = &'k String>) -> Result<(), String> {
    let longest = keys.map(String::len).max().unwrap_or(0);
    check_sizes(&[("ids", count, limits::THREAD_KEYS), ("bytes of id", longest, limits::LABEL_BYTES)])
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ConversationReply {
    /// The log index of the change.
    pub index: u64,
    /// The message that was stored or updated.
    pub message: MessageId,
    /// It had been stored before.
    pub duplicate: bool,
    pub claimed: Vec<MessageId>,
    pub attachment: AttachmentId,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum WakeTopic {
    /// A conversation or one of its messages.
    Conversation(InteractionId),
    /// Any conversation that this agent holds, or held until now.
    Inbox(AgentId),
}
