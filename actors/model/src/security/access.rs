//! Access tokens, their roles, and the audit trail.
//!
//! Only the hash of a token's secret is stored, so it cannot be recovered from the state, a backup or the log. AMI's
//! MD5 login needs the secret itself, so AMI tokens also store it encrypted. A token's role, agent and queues are
//! immutable: to change them, revoke it and create another.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use strowger_types::{audit_chain, named_enum};

use crate::ids::{AgentId, ClientName, Extension, QueueName, TeamName, TenantId, TokenId};
use crate::limits;
use crate::site::Site;
use crate::time::TimeMs;

/// The name of the admin token in events and in the audit trail.
pub const ADMIN: &str = "admin";

/// The role name of a supervisor who is limited to teams.
pub const TEAM_LEAD: &str = "team_lead";

named_enum! {
    /// A token's role.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
    pub enum Role {
        /// Full access.
        Admin = "admin",
        /// Views and manages agents, queues, calls and customers.
        Supervisor = "supervisor",
        /// Controls only the agent's own state and calls.
        Agent = "agent",
        /// Read-only access to lists and statistics, for wallboards and monitoring.
        Reader = "reader",
        /// Has an extension but no agent, and uses the portal.
        User = "user",
        /// Reads the audit log, the configuration and records, and changes nothing.
        Auditor = "auditor",
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TokenRow {
    /// Also the prefix of the token string.
    pub id: TokenId,
    pub spec: TokenSpec,
    pub created_at: TimeMs,
    /// The name of the token that created it.
    pub created_by: String,
    pub ends_at: Option<TimeMs>,
    /// True for a login session of the user with its name.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub is_session: bool,
    /// Its secret is stored encrypted, for AMI's MD5 login.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub ami: bool,
    /// It may make the phones in its scope auto-answer.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub auto_answer: bool,
}

/// The options of a new token for CTI connectors.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct TokenOptions {
    /// The secret, encrypted under [`TokenSpec::ami_secret_name`].
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub ami_secret: Option<Vec<u8>>,
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub auto_answer: bool,
}

impl TokenRow {
    /// The name recorded for its commands: its name, or else its id.
    pub fn label(&self) -> String {
        if self.spec.name.is_empty() { self.id.to_string() } else { self.spec.name.clone() }
    }

    pub fn is_valid(&self, now: TimeMs) -> bool {
        self.ends_at.is_none_or(|end| now < end)
    }
}

/// A token's properties, fixed at creation.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TokenSpec {
    /// The tenant whose queues, agents and calls it is for.
    pub tenant: TenantId,
    /// The name of a person or API client; may be empty.
    pub name: String,
    pub role: Role,
    /// Required for the agent role, and not allowed for any other.
    pub agent: Option<AgentId>,
    /// The queue scope of a supervisor or reader; empty means unrestricted.
    pub queues: BTreeSet<QueueName>,
    /// BLAKE3 of its secret.
    pub hash: [u8; 32],
    /// The client that it is scoped to, or that employs its agent.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub client: Option<ClientName>,
    /// True for a client's administrator. Its `role` is supervisor, so that it never passes a check for cluster
    /// administrators.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub is_client_admin: bool,
    /// The teams of a team lead, whose `role` is supervisor.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub teams: BTreeSet<TeamName>,
    /// The user's extension, for tokens with the `user` role.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub extension: Option<Extension>,
}

impl TokenSpec {
    /// The name under which its encrypted AMI secret is stored. It is derived from the hash, because the token has no
    /// id yet when the secret is encrypted.
    pub fn ami_secret_name(&self) -> Extension {
        Extension::from(format!("ami {}", blake3::hash(&self.hash).to_hex()))
    }

    /// The role as users see it.
    pub fn role_name(&self) -> &'static str {
        if !self.teams.is_empty() {
            return TEAM_LEAD;
        }
        let role = if self.is_client_admin { Role::Admin } else { self.role };
        role.as_str()
    }

    /// True for an administrator of the cluster or of a client.
    pub fn is_administrator(&self) -> bool {
        self.role == Role::Admin || self.is_client_admin
    }

    /// True for an agent login that a client controls.
    pub fn is_client_agent(&self) -> bool {
        self.agent.is_some() && self.client.is_some()
    }

    /// True if the token's agent, client and extension all exist in `site`, and the extension is not assigned to an
    /// agent.
    pub fn has_owner_in(&self, site: &Site) -> bool {
        self.agent.as_ref().is_none_or(|agent| site.agents.contains_key(agent))
            && self.client.as_ref().is_none_or(|client| site.clients.contains_key(client))
            && self.extension.as_ref().is_none_or(|extension| {
                site.extensions.contains_key(extension)
                    && site.agents.values().all(|agent| agent.extension.as_ref() != Some(extension))
            })
    }

    /// The extension at which its softphone registers.
    pub fn softphone_extension<'a>(&'a self, site: &'a Site) -> Option<&'a Extension> {
        match &self.agent {
            Some(agent) => site.agents.get(agent)?.extension.as_ref(),
            None => self.extension.as_ref(),
        }
    }

    /// True if both tokens have the same name but a different role, agent or extension, so that the audit log could not
    /// tell their holders apart.
    pub fn impersonates(&self, other: &Self) -> bool {
        self.name == other.name
            && (self.role != other.role || self.agent != other.agent || self.extension != other.extension)
    }

    /// Runs the checks that do not need the site.
    pub fn validate(&self) -> Result<(), String> {
        if self.name.len() > limits::TOKEN_NAME_BYTES {
            let max = limits::TOKEN_NAME_BYTES;
            return Err(format!("the name of the token has more than {max} bytes"));
        }
        if self.name.chars().any(char::is_control) || self.name.trim() != self.name {
            return Err("the name of the token has control characters or blanks around it".into());
        }
        // The audit trail identifies authors by token name.
        if self.name == ADMIN || self.name.parse::<TokenId>().is_ok() {
            let name = &self.name;
            return Err(format!("\"{name}\" is the name of another token"));
        }
        if self.queues.len() > limits::TOKEN_QUEUES {
            let max = limits::TOKEN_QUEUES;
            return Err(format!("a token is limited to at most {max} queues"));
        }
        let (role, with_agent) = (self.role, self.agent.is_some());
        if (role == Role::Agent) != with_agent {
            let reason = match role {
                Role::Agent => "the token of an agent needs the agent",
                _ => "only the token of an agent names an agent",
            };
            return Err(reason.into());
        }
        let is_limited = !self.queues.is_empty() || self.client.is_some() && !with_agent;
        if is_limited && !matches!(role, Role::Supervisor | Role::Reader) {
            let reason = "only tokens of supervisors and readers can be limited to queues or a client";
            return Err(reason.into());
        }
        if !self.teams.is_empty() && (is_limited || role != Role::Supervisor) {
            return Err("a team lead is limited to teams, not to queues or a client".into());
        }
        if self.teams.len() > limits::TOKEN_QUEUES {
            return Err(format!("a team lead has at most {} teams", limits::TOKEN_QUEUES));
        }
        if !self.queues.is_empty() && self.client.is_some() {
            return Err("a token is limited to queues or to a client, not to both".into());
        }
        Ok(())
    }
}

/// The token that authorised a command.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Author {
    Admin {
        /// The number of admin token rotations so far.
        renewals: u64,
    },
    /// A token created through the API.
    Token(TokenId),
}

/// An audit trail entry for a command from a user or API client.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AuditRow {
    /// Commit time.
    pub at: TimeMs,
    /// The name of the token.
    pub by: String,
    /// Its id; `None` for the admin token.
    pub token: Option<TokenId>,
    /// The operation, such as `agent pause`.
    #[serde(rename = "what")]
    pub operation: String,
    /// The object of the operation; may be empty.
    #[serde(rename = "on")]
    pub target: String,
    /// The rejection reason; `None` on success.
    pub refused: Option<String>,
    /// The author's reason for the change.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub reason: Option<String>,
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub link: Option<AuditLink>,
}

/// An entry's place in the hash chain. Its own hash is stored as the next entry's `previous`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AuditLink {
    pub previous: String,
    pub details_hash: String,
    /// Deleted when the details are redacted, so that their hash does not give them away.
    pub salt: Option<String>,
}

impl AuditRow {
    /// The hash of the entry with this key, if it is in the chain.
    pub fn hash(&self, key: u64) -> Option<String> {
        let link = self.link.as_ref()?;
        let entry = audit_chain::Entry {
            previous: &link.previous,
            cursor: &format!("{key:016x}"),
            at_ms: self.at.0,
            by: &self.by,
            token: &self.token.map(|token| token.to_string()).unwrap_or_default(),
            what: &self.operation,
            refused: self.refused.is_some(),
            details_hash: &link.details_hash,
        };
        Some(entry.hash())
    }
}
