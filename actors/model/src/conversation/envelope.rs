//! The sender and recipients of an e-mail, from feature level 3.

use serde::{Deserialize, Serialize};

use super::MessageId;
use crate::site::PrivacyLevel;

/// The addressing of an e-mail or draft. It is empty on other channels, and for automatic messages.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct MailEnvelope {
    pub from: String,
    /// The display name of an inbound message, as claimed.
    pub from_name: String,
    /// `To`. A reply without it goes to the customer.
    pub to: Vec<String>,
    pub cc: Vec<String>,
    /// Inbound from a participant other than the customer.
    pub is_third_party: bool,
    /// An inbound auto-reply, such as an out-of-office notice. It needs no agent and is never the default parent of a
    /// reply.
    pub is_automatic: bool,
    /// Part of a side thread: the customer is neither the sender nor a recipient.
    #[serde(rename = "is_side")]
    pub is_side_thread: bool,
    /// The message being answered or forwarded.
    pub parent: Option<MessageId>,
    /// The parent is forwarded, with its attachments.
    pub is_forward: bool,
    /// The parent is quoted below the text.
    pub is_quoting: bool,
    /// The account's signature, rendered for the author.
    pub signature: String,
    /// The author's masking level. Applied to forwarded and quoted text, which the author could otherwise send to
    /// themselves unmasked.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub masking: PrivacyLevel,
}

impl MailEnvelope {
    /// `To` and `Cc`.
    pub fn recipients(&self) -> impl Iterator<Item = &String> {
        self.to.iter().chain(&self.cc)
    }

    /// True if the address is in `To` or `Cc`.
    pub fn is_addressed_to(&self, address: &str) -> bool {
        self.recipients().any(|recipient| is_same_address(recipient, address))
    }

    /// True for the sender and the recipients.
    pub fn involves(&self, address: &str) -> bool {
        is_same_address(&self.from, address) || self.is_addressed_to(address)
    }

    /// Keeps the first occurrence of each recipient.
    pub fn dedup(&mut self) {
        let mut seen = std::collections::BTreeSet::new();
        for list in [&mut self.to, &mut self.cc] {
            list.retain(|address| seen.insert(address.to_lowercase()));
        }
    }
}

/// A recipient who was rejected, or whose copy bounced.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FailedRecipient {
    pub address: String,
    /// The server's response.
    pub error: String,
}

impl FailedRecipient {
    /// The message's error text, listing each failed recipient.
    pub fn summary(failed: &[Self]) -> String {
        let entries: Vec<String> =
            failed.iter().map(|recipient| format!("{} ({})", recipient.address, recipient.error)).collect();
        format!("not delivered to {}", entries.join(", "))
    }
}

/// Compares e-mail addresses, ignoring case.
pub fn is_same_address(address: &str, other: &str) -> bool {
    let lower = address.chars().flat_map(char::to_lowercase);
    lower.eq(other.chars().flat_map(char::to_lowercase))
}
