//! The settings of `[[email]]` and `[[connector]]` accounts.

use serde::{Deserialize, Serialize};

use crate::ids::{AccountId, LookupName, QueueName};

/// The settings of an e-mail account.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct EmailSpec {
    /// The address in `From`.
    pub address: String,
    pub display_name: Option<String>,
    /// The URL of the IMAP server; `None` if the account only sends.
    pub imap: Option<String>,
    /// The URL of the SMTP server.
    pub smtp: String,
    /// The login, if it differs from the address.
    pub user: Option<String>,
    /// The IMAP folder, if not the inbox.
    pub folder: Option<String>,
    /// The automatic reply sent when a new conversation starts.
    pub auto_reply: Option<String>,
    /// CA certificates (PEM) of both servers.
    #[serde(rename = "authorities")]
    pub ca_certs: Option<String>,
    /// The local date, as YYYY-MM-DD, before which mail is not queued.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub start_date: Option<String>,
    /// Existing mail that is not queued is stored as closed conversations.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub import_history: bool,
    /// The routing rules, in order.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub rules: Vec<EmailRule>,
    /// The SMTP login, if it differs from `user`.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub smtp_user: Option<String>,
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub has_smtp_password: bool,
    /// The base URL of unsubscribe links, if not the `[web]` name.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub unsubscribe_url: Option<String>,
    /// Additional addresses that are delivered to this mailbox.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub aliases: Vec<String>,
    /// Agents reply from the alias that the customer wrote to.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub reply_from_alias: bool,
    /// The signature of agents' messages, with `{agent}` for their name.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub signature: Option<String>,
}

impl crate::site::Site {
    /// An agent's display name, or else that of their extension.
    pub fn agent_name(&self, agent: &crate::ids::AgentId) -> Option<String> {
        let spec = self.agents.get(agent)?;
        spec.name.clone().or_else(|| self.extensions.get(spec.extension.as_ref()?)?.name.clone())
    }

    /// An account's signature for an agent or user. A line with only `{agent}` is dropped if they have no name.
    pub fn email_signature(&self, account: &AccountId, author: &str) -> String {
        let template = self.accounts.get(account).and_then(|spec| spec.email.signature.as_deref());
        let name = self.agent_name(&author.into()).unwrap_or_default();
        let lines = template.unwrap_or_default().lines().filter(|line| !name.is_empty() || line.trim() != "{agent}");
        lines.collect::<Vec<_>>().join("\n").replace("{agent}", &name)
    }
}

impl EmailSpec {
    /// True for the mailbox's address and aliases, with or without a `+tag` (RFC 5233).
    pub fn receives(&self, address: &str) -> bool {
        let Some((local, domain)) = address.rsplit_once('@') else {
            return false;
        };
        let untagged = format!("{}@{domain}", local.split('+').next().unwrap_or(local));
        let mut addresses = self.aliases.iter().chain([&self.address]);
        addresses.any(|known| known.eq_ignore_ascii_case(address) || known.eq_ignore_ascii_case(&untagged))
    }

    /// The IMAP login.
    pub fn user(&self) -> &str {
        self.user.as_deref().unwrap_or(&self.address)
    }

    pub fn smtp_user(&self) -> &str {
        self.smtp_user.as_deref().unwrap_or(self.user())
    }

    pub fn folder(&self) -> &str {
        self.folder.as_deref().unwrap_or("INBOX")
    }
}

/// A routing rule for inbound mail. It matches if every non-empty list has a matching pattern.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct EmailRule {
    /// Recipient addresses, with `*` as a wildcard. All patterns are in lower case.
    pub to: Vec<String>,
    /// Sender addresses, likewise.
    pub from: Vec<String>,
    /// Substrings of the subject.
    pub subject: Vec<String>,
    /// Header names, each with a substring of its value.
    pub headers: Vec<(String, String)>,
    /// The queue of a new conversation.
    pub queue: Option<QueueName>,
    pub priority: Option<i64>,
    /// Marks the mail as spam or not spam, overriding its `X-Spam-Flag` header.
    pub spam: Option<bool>,
}

/// The settings of a connector, an external bridge to a messaging service. Its URL is the account's endpoint.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ConnectorSpec {
    /// Allows an unencrypted URL or a private address.
    #[serde(rename = "inside")]
    pub allow_private: bool,
    /// CA certificates (PEM).
    #[serde(rename = "authorities")]
    pub ca_certs: Option<String>,
}

impl AccountId {
    pub fn secret(&self) -> LookupName {
        LookupName::from(format!("account {self}"))
    }

    /// The secret name of a mailbox's separate SMTP password.
    pub fn smtp_secret(&self) -> LookupName {
        LookupName::from(format!("smtp {self}"))
    }
}
