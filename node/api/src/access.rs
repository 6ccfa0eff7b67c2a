//! Access tokens and the audit trail.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// An access token, without its secret.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Token {
    /// `tok_…`.
    pub id: String,
    /// The name of the person or program; empty if none was given.
    pub name: String,
    /// `admin`, `supervisor`, `agent` or `reader`.
    pub role: String,
    /// The tenant it is for.
    pub tenant: String,
    /// The agent who uses it; only with the role `agent`.
    pub agent: Option<String>,
    /// The queues it is limited to; empty if it is not limited.
    pub queues: Vec<String>,
    /// The client company it is limited to.
    #[serde(default)]
    pub client: Option<String>,
    /// When it was created.
    pub created_at: String,
    /// The name of the token with which it was created.
    pub created_by: String,
    /// When it stops working; `null` if it works until it is revoked.
    pub expires_at: Option<String>,
}

/// The properties of a token to be created.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct TokenWish {
    /// `admin`, `supervisor`, `agent` or `reader`.
    pub role: String,
    /// The name of a person or program.
    #[serde(default)]
    pub name: String,
    /// The agent who will use it; needed with the role `agent`.
    #[serde(default)]
    pub agent: Option<String>,
    /// Limits a supervisor or reader to these queues.
    #[serde(default)]
    pub queues: Vec<String>,
    /// Limits a supervisor or reader to this client company.
    #[serde(default)]
    pub client: Option<String>,
    /// Days until it stops working; without them it works until it is revoked.
    #[serde(default)]
    pub days: Option<u64>,
}

/// A token that was just created. Its secret is shown only here.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct NewToken {
    /// The token itself.
    pub token: String,
    /// Its id.
    pub id: String,
    /// When it stops working; `null` if it works until it is revoked.
    pub expires_at: Option<String>,
}

/// The new admin token of the cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct AdminToken {
    /// The token itself.
    pub token: String,
    /// True if the request was made with the old one, which does not work any more.
    pub was_used: bool,
}

/// A command of a person or program, in the audit trail.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct AuditEntry {
    /// Position in the trail; give it as `before` to read on.
    pub cursor: String,
    /// When it was committed.
    pub at: String,
    /// The name of the token.
    pub by: String,
    /// The id of the token; `null` for the admin token of the cluster.
    pub token: Option<String>,
    /// The command, such as `agent pause`.
    pub what: String,
    /// The agent, call, version … concerned; may be empty.
    pub on: String,
    /// `done` or `refused`.
    pub outcome: String,
    /// Why it was refused.
    pub error: Option<String>,
}
