//! Mailboxes of a site: which extensions and queues have one.

use std::collections::BTreeMap;
use std::fmt;

use serde::{Deserialize, Serialize};
use smart_default::SmartDefault;

use crate::ids::{BlobId, Extension, MailboxName, QueueName};
use crate::ivr::speech::Language;
use crate::limits;

/// The mailboxes of a site.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, SmartDefault)]
#[serde(default)]
pub struct Mailboxes {
    /// Days for which messages are kept.
    #[default(limits::MAILBOX_DAYS)]
    pub days: u32,
    /// Mailboxes by name.
    #[serde(skip_serializing_if = "crate::encoding::is_default")]
    pub all: BTreeMap<MailboxName, MailboxSpec>,
}

/// The extension or queue that has a mailbox.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum MailboxOwner {
    /// An extension: its phone hears the messages.
    Extension(Extension),
    /// A queue: its agents call back.
    Queue(QueueName),
}

impl MailboxOwner {
    /// The name of the mailbox.
    pub fn mailbox(&self) -> MailboxName {
        match self {
            Self::Extension(extension) => MailboxName::from(extension.as_str()),
            Self::Queue(queue) => MailboxName::from(queue.as_str()),
        }
    }
}

impl fmt::Display for MailboxOwner {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Extension(extension) => write!(out, "extension:{extension}"),
            Self::Queue(queue) => write!(out, "queue:{queue}"),
        }
    }
}

/// A mailbox.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MailboxSpec {
    /// The extension or queue that has it.
    pub owner: MailboxOwner,
    /// Heard by callers, unless the owner has spoken a greeting; `None` = words of the exchange.
    pub greeting: Option<BlobId>,
    /// Typed at other phones to hear the messages; without it only the phones of the extension can.
    pub pin: Option<String>,
    /// Language of the words of the exchange.
    pub language: Language,
    /// The address that gets each message by e-mail; `None` = nobody does.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub email: Option<String>,
}

impl MailboxSpec {
    /// A mailbox with everything as usual.
    pub fn for_owner(owner: MailboxOwner) -> Self {
        Self {
            owner,
            greeting: None,
            pin: None,
            language: Language::default(),
            email: None,
        }
    }
}
