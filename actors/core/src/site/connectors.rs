//! The settings of `[[email]]` and `[[connector]]` accounts.

use serde::{Deserialize, Serialize};

use crate::ids::{AccountId, LookUpName};

/// A mailbox.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct EmailSpec {
    /// The address in `From`.
    pub address: String,
    /// The name in `From`.
    pub display_name: Option<String>,
    /// The URL of the IMAP server; `None` if the account only sends.
    pub imap: Option<String>,
    /// The URL of the SMTP server.
    pub smtp: String,
    /// The login, if it differs from the address.
    pub user: Option<String>,
    /// The IMAP folder, if not the inbox.
    pub folder: Option<String>,
    /// The acknowledgement of a new conversation.
    pub auto_reply: Option<String>,
    /// CA certificates (PEM) of both servers.
    pub authorities: Option<String>,
    /// The SMTP login, if it differs from `user`.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub smtp_user: Option<String>,
    /// SMTP has a password of its own.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub has_smtp_password: bool,
    /// The base URL of unsubscribe links, if not the `[web]` name.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub unsubscribe_url: Option<String>,
}

impl EmailSpec {
    /// The IMAP login.
    pub fn user(&self) -> &str {
        self.user.as_deref().unwrap_or(&self.address)
    }

    /// The SMTP login.
    pub fn smtp_user(&self) -> &str {
        self.smtp_user.as_deref().unwrap_or(self.user())
    }

    /// The folder to import from.
    pub fn folder(&self) -> &str {
        self.folder.as_deref().unwrap_or("INBOX")
    }
}

/// The bridge to a messenger. Its URL is the account's endpoint.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ConnectorSpec {
    /// The URL may be unencrypted, or have a private address.
    pub inside: bool,
    /// CA certificates (PEM).
    pub authorities: Option<String>,
}

impl AccountId {
    /// The name under which the account's secret is stored.
    pub fn secret(&self) -> LookUpName {
        LookUpName::from(format!("account {self}"))
    }

    /// The same for a mailbox's separate SMTP password.
    pub fn smtp_secret(&self) -> LookUpName {
        LookUpName::from(format!("smtp {self}"))
    }
}
