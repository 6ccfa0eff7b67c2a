//! Voicemail boxes of extensions and queues.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use serde::{Deserialize, Serialize};
use smart_default::SmartDefault;

use crate::ids::{BlobId, Extension, MailboxName, QueueName};
use crate::ivr::announcement::Language;
use crate::limits;
use crate::site::{Site, Target};

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, SmartDefault)]
#[serde(default)]
pub struct Mailboxes {
    #[default(limits::VOICEMAIL_RETENTION_DAYS)]
    pub days: u32,
    #[serde(skip_serializing_if = "crate::encoding::is_default")]
    pub all: BTreeMap<MailboxName, MailboxSpec>,
    /// The default operator of extensions' boxes.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub operator: Option<Target>,
    /// The extensions that have passed to another person.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub withheld: BTreeMap<Extension, WithheldSettings>,
}

/// The settings of an extension's previous holder. They have no effect, although the site's files may still list them.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct WithheldSettings {
    pub pin: Option<String>,
    pub email: Option<String>,
    /// The last site version of each recent holder, which identifies that holder's SIP password.
    pub versions: Vec<u64>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum MailboxOwner {
    /// An extension, whose phone retrieves the messages.
    Extension(Extension),
    /// A queue, whose agents call back.
    Queue(QueueName),
}

impl MailboxOwner {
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

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MailboxSpec {
    pub owner: MailboxOwner,
    /// The greeting, unless the owner has recorded one; `None` uses the system prompt.
    pub greeting: Option<BlobId>,
    /// The PIN for retrieval from other phones; without one, only the extension's own phones have access.
    pub pin: Option<String>,
    pub language: Language,
    /// The voicemail-to-email recipient.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub email: Option<String>,
    /// Where callers go when they press 0.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub operator: Option<Target>,
    /// The extensions that share it: they get its MWI, and need no PIN.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub members: BTreeSet<Extension>,
}

impl MailboxSpec {
    pub fn for_owner(owner: MailboxOwner) -> Self {
        Self {
            owner,
            greeting: None,
            pin: None,
            language: Language::default(),
            email: None,
            operator: None,
            members: BTreeSet::new(),
        }
    }
}

impl Mailboxes {
    /// The boxes of which an extension is a member, other than its own.
    pub fn shared_with(&self, extension: &Extension) -> Vec<MailboxName> {
        let shared = self
            .all
            .iter()
            .filter(|(name, spec)| spec.members.contains(extension) && name.as_str() != extension.as_str());
        shared.map(|(name, _)| name.clone()).collect()
    }

    pub fn operators(&self) -> impl Iterator<Item = &Target> {
        self.all.values().filter_map(|spec| spec.operator.as_ref()).chain(&self.operator)
    }
}

impl Site {
    /// The target of the operator digit 0 in a voicemail box. Queues and clients' extensions do not inherit the
    /// tenant's operator.
    pub fn voicemail_operator(&self, mailbox: &MailboxName) -> Option<&Target> {
        let spec = self.mailboxes.all.get(mailbox)?;
        let MailboxOwner::Extension(owner) = &spec.owner else {
            return spec.operator.as_ref();
        };
        let inherits = self.extensions.get(owner)?.client.is_none();
        let inherited = self.mailboxes.operator.as_ref().filter(|_| inherits);
        let operator = spec.operator.as_ref().or(inherited)?;
        (*operator != Target::Extension(owner.clone())).then_some(operator)
    }
}
