//! Access tokens and the audit trail.

use serde::{Deserialize, Serialize};
use strowger_types::audit_chain;
use utoipa::ToSchema;

use crate::{Timestamp, TokenId};

/// The request header with a reason for the audit log, as percent-encoded UTF-8.
pub const REASON_HEADER: &str = "strowger-reason";

/// An access token, without its secret.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Token {
    /// `tok_…`.
    pub id: TokenId,
    /// Name of the user or application; may be empty.
    pub name: String,
    /// `admin`, `supervisor`, `team_lead`, `agent`, `reader`, `auditor` or `user`.
    pub role: String,
    /// Tenant.
    pub tenant: String,
    /// The token's agent; only for the role `agent`.
    pub agent: Option<String>,
    /// The extension of the role `user`.
    #[serde(default)]
    pub extension: Option<String>,
    /// Queue scope; empty if unrestricted.
    pub queues: Vec<String>,
    /// The teams of the role `team_lead`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub teams: Vec<String>,
    /// Client scope.
    #[serde(default)]
    pub client: Option<String>,
    /// It supports AMI's MD5 login.
    #[serde(default)]
    pub ami: bool,
    /// It has the auto-answer grant.
    #[serde(default)]
    pub auto_answer: bool,
    /// When it was created.
    pub created_at: Timestamp,
    /// Name of the token that created it.
    pub created_by: String,
    /// Expiry time; `null` if valid until revoked.
    pub expires_at: Option<Timestamp>,
}

/// A request to create a token.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[schema(as = TokenWish)]
pub struct TokenRequest {
    /// `admin`, `supervisor`, `team_lead`, `agent`, `reader`, `auditor` or `user`.
    pub role: String,
    /// Name of the user or application.
    #[serde(default)]
    pub name: String,
    /// The token's agent; required for the role `agent`.
    #[serde(default)]
    pub agent: Option<String>,
    /// The extension of the role `user`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub extension: Option<String>,
    /// Limits a supervisor or reader to these queues.
    #[serde(default)]
    pub queues: Vec<String>,
    /// The teams of the role `team_lead`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub teams: Vec<String>,
    /// Limits a supervisor or reader to this client.
    #[serde(default)]
    pub client: Option<String>,
    /// Lifetime in days; if omitted, valid until revoked.
    #[serde(default)]
    pub days: Option<u64>,
    /// Enables AMI's MD5 login, for which the secret is stored encrypted.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub ami: bool,
    /// Lets a supervisor make the phones in its scope auto-answer.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub auto_answer: bool,
}

/// A token that was just created. Its secret is shown only here.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct NewToken {
    /// The token itself.
    pub token: String,
    /// Id.
    pub id: TokenId,
    /// Expiry time; `null` if valid until revoked.
    pub expires_at: Option<Timestamp>,
}

/// The new admin token of the cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct AdminToken {
    /// The token itself.
    pub token: String,
    /// True if the request used the old token, which is now invalid.
    pub was_used: bool,
}

/// An audit log entry.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct AuditEntry {
    /// Pagination cursor; pass it as `before`.
    pub cursor: String,
    /// When it was committed.
    pub at: Timestamp,
    /// The name of the token.
    pub by: String,
    /// The id of the token; `null` for the admin token of the cluster.
    pub token: Option<String>,
    /// The command, such as `agent pause`.
    pub what: String,
    /// The target, such as an agent, call or version; may be empty.
    pub on: String,
    /// `done`, `refused`, or `failed` for a query.
    pub outcome: String,
    /// Why it was rejected, or the error code of a failed query.
    pub error: Option<String>,
    /// The author's reason, from the `Strowger-Reason` header.
    #[serde(default)]
    pub reason: Option<String>,
}

/// An audit log entry as it is hashed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct AuditRecord {
    /// Its position in the log.
    pub cursor: String,
    /// When it was committed, in Unix milliseconds.
    pub at_ms: u64,
    /// The author's name.
    pub by: String,
    /// The id of the author's token.
    pub token: Option<String>,
    /// The operation.
    pub what: String,
    /// The object of the operation.
    pub on: String,
    /// Whether the operation was refused.
    pub refused: bool,
    /// Why it was refused.
    pub error: Option<String>,
    /// The author's reason.
    pub reason: Option<String>,
    /// `null` if the details were redacted by an erasure.
    pub salt: Option<String>,
    /// The hash of the details.
    pub details_hash: Option<String>,
    /// The previous entry's `hash`; empty for the first.
    pub previous: Option<String>,
    /// `null` for an entry from before feature level 4.
    pub hash: Option<String>,
}

impl AuditRecord {
    /// Whether the entry matches its hashes.
    pub fn is_intact(&self) -> bool {
        let details_hash = self.details_hash.as_deref().unwrap_or_default();
        let entry = audit_chain::Entry {
            previous: self.previous.as_deref().unwrap_or_default(),
            cursor: &self.cursor,
            at_ms: self.at_ms,
            by: &self.by,
            token: self.token.as_deref().unwrap_or_default(),
            what: &self.what,
            refused: self.refused,
            details_hash,
        };
        let details = |salt| audit_chain::details_hash(salt, &self.on, self.error.as_deref(), self.reason.as_deref());
        self.hash == Some(entry.hash()) && self.salt.as_deref().is_none_or(|salt| details(salt) == details_hash)
    }
}
