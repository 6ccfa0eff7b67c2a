//! The digital channels.

use serde::{Deserialize, Serialize};
use strowger_types::named_enum;

use crate::ids::AccountId;

named_enum! {
    /// A digital channel. Agents have a capacity for each. Ordered by urgency, highest first.
    #[derive(
        Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
    )]
    pub enum Medium {
        /// Web chat.
        #[default]
        Chat = "chat",
        Sms = "sms",
        /// A messenger behind the connector API.
        Connector = "connector",
        /// E-mail.
        Email = "email",
        Fax = "fax",
    }
}

impl Medium {
    /// Concurrent conversations of an agent without a configured `capacity`.
    pub fn default_capacity(self) -> u16 {
        match self {
            Self::Chat | Self::Sms | Self::Connector => 3,
            Self::Email | Self::Fax => 1,
        }
    }

    /// True if a connector or the fax modem sends its messages. A chat visitor reads them from the conversation.
    pub fn has_outbox(self) -> bool {
        matches!(self, Self::Sms | Self::Connector | Self::Email | Self::Fax)
    }

    /// True if a party has one conversation at a time.
    pub fn threads_by_address(self) -> bool {
        matches!(self, Self::Chat | Self::Sms | Self::Connector)
    }

    /// The subject kinds of its per-queue and per-agent statistics, as stored in keys.
    pub fn subject_kinds(self) -> (&'static str, &'static str) {
        match self {
            Self::Chat => ("chat_queue", "chat_agent"),
            Self::Sms => ("sms_queue", "sms_agent"),
            Self::Connector => ("connector_queue", "connector_agent"),
            Self::Email => ("email_queue", "email_agent"),
            Self::Fax => ("fax_queue", "fax_agent"),
        }
    }
}

impl AccountId {
    /// The account with this name, such as `email:support`.
    pub fn new(medium: Medium, name: &str) -> Self {
        Self::from(format!("{}:{name}", medium.as_str()))
    }

    pub fn medium(&self) -> Medium {
        self.as_str().split(':').next().and_then(Medium::from_name).unwrap_or_default()
    }

    /// Its `name` in the site file.
    pub fn name(&self) -> &str {
        self.as_str().split_once(':').map_or("", |(_, name)| name)
    }
}
