//! Channel accounts: the `[[chat]]`, `[[email]]`, `[[sms]]` and `[[connector]]` sections.

use serde::{Deserialize, Serialize};

use super::AgentSpec;
use crate::conversation::Medium;
use crate::ids::{HoursName, QueueName};

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct AccountSpec {
    pub queue: QueueName,
    /// The URLs of the account's servers. Its secret and credential are valid only for these URLs.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub endpoint: String,
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub has_secret: bool,
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub email: super::EmailSpec,
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub sms: super::SmsSpec,
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub connector: super::ConnectorSpec,
    /// Outside these hours, conversations are deferred.
    pub hours: Option<HoursName>,
    /// Agents are still offered calls while they handle this account's conversations.
    pub interruptible: bool,
    /// Conversations are assigned without an offer.
    pub auto_accept: bool,
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub chat: super::ChatSpec,
    /// The timeout of an offer.
    pub accept_ms: u64,
    /// The service-level target.
    pub sl_ms: u64,
    /// A conversation is requeued if its agent leaves the customer unanswered for this long; 0 = never.
    pub reply_ms: u64,
    /// An answered conversation is closed or parked after this long without a message; 0 = never.
    pub idle_ms: u64,
    /// How long a conversation stays pending, if not the default.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub pending_ms: Option<u64>,
    /// How long an assignment waits for its agent, if not the default.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub assign_ms: Option<u64>,
    /// A reply reopens a closed conversation for this long.
    pub reopen_ms: u64,
    /// The survey question, sent when an agent closes a conversation.
    pub survey: Option<String>,
}

impl AccountSpec {
    /// The account's own queue, followed by the queues of its e-mail routing rules.
    pub fn queues(&self) -> impl Iterator<Item = &QueueName> {
        let routed = self.email.rules.iter().filter_map(|rule| rule.queue.as_ref());
        std::iter::once(&self.queue).chain(routed)
    }

    /// The defaults of a channel.
    pub fn new(medium: Medium) -> Self {
        let [accept_s, sl_s, reply_s, idle_s, reopen_s]: [u64; 5] = match medium {
            Medium::Chat => [30, 30, 300, 900, 0],
            Medium::Sms | Medium::Connector => [60, 300, 1_800, 3_600, 259_200],
            Medium::Email | Medium::Fax => [120, 14_400, 14_400, 3_600, 2_592_000],
        };
        Self {
            interruptible: medium != Medium::Chat,
            accept_ms: accept_s * 1_000,
            sl_ms: sl_s * 1_000,
            reply_ms: reply_s * 1_000,
            idle_ms: idle_s * 1_000,
            reopen_ms: reopen_s * 1_000,
            ..Self::default()
        }
    }
}

impl AgentSpec {
    pub fn capacity_for(&self, medium: Medium) -> usize {
        usize::from(self.capacity.get(&medium).copied().unwrap_or(medium.default_capacity()))
    }
}
