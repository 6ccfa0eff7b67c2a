//! Conversations: interactions by web chat, e-mail, SMS, messenger or fax.
//!
//! Only the rows of open conversations are held in memory. Closed ones, messages and the metadata of attachments are
//! history rows. From level 3, the content of an attachment is a file outside the log.

mod agent_work;
pub mod change;
mod envelope;
pub mod index;
pub mod keys;
pub mod keywords;
mod mail_import;
mod medium;
mod message;
mod ownership;
pub mod participants;
pub mod read;
pub mod reply_text;
mod row;
pub mod sms;

pub use self::agent_work::{ComposeDraft, ComposeDraftRow, InboxNotice, NoticeCause};
pub use self::change::{
    ConversationAction, ConversationChange, ConversationReply, InboundMessage, InboundRouting, OutboundMessage,
    Participant, SendResult, WakeTopic,
};
pub use self::envelope::{FailedRecipient, MailEnvelope, is_same_address};
pub use self::mail_import::{MailImport, MailPass};
pub use self::medium::Medium;
pub use self::message::{
    Attachment, AttachmentFile, AttachmentRow, Message, MessageContent, MessageId, MessageSender, MessageStatus,
};
pub use self::ownership::{ConversationCounts, ConversationOwner, ReopenCause};
pub use self::row::{AccountRow, CloseReason, ConversationParty, ConversationPhase, ConversationRow, Inbox, InboxSlot};
