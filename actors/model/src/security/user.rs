//! Users: people who log in with a password or single sign-on, or with a PIN on a phone.
//!
//! A login session is an expiring token with the user's name, role and scope, so authorisation and
//! revocation are the same for both. Nodes verify credentials; only hashes enter the log.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use super::access::{Role, TEAM_LEAD, TokenSpec};
use crate::ids::{AgentId, ClientName, Extension, QueueName, TeamName, TenantId};
use crate::site::Site;
use crate::time::TimeMs;

/// Users per cluster; they are held in memory.
pub const USERS_MAX: usize = 10_000;
/// Sessions per user. A further login ends the oldest.
pub const SESSIONS_MAX: usize = 8;
/// Lifetime of a session: long enough for a full shift, but short enough to expire before the next one.
pub const SESSION_MS: u64 = 16 * 3_600_000;
/// Lifetime of an invitation link.
pub const INVITATION_MS: u64 = 7 * 24 * 3_600_000;
/// Consecutive wrong PINs that lock hot desking for a user. Each further one locks it again.
pub const PIN_FAILURES_MAX: u32 = 6;
/// Duration of that lockout.
pub const PIN_LOCKOUT_MS: u64 = 15 * 60_000;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct UserRow {
    /// Distinguishes it from earlier users of the same name.
    pub id: u64,
    /// Changes whenever the credentials, role or scope change, so that a login verified against the old values is
    /// rejected.
    pub revision: u64,
    /// The template for the user's session tokens; each session replaces `hash` with its own.
    pub access: TokenSpec,
    /// The hash of the open invitation's secret, and its expiry.
    pub invitation: Option<([u8; 32], TimeMs)>,
    /// `None` until the invitation is accepted.
    pub credential: Option<Credential>,
    /// The last TOTP time step used, if TOTP is enabled (RFC 6238 §5.2).
    pub totp_step: Option<u64>,
    /// An agent's number for hot desking.
    pub agent_number: Option<String>,
    /// An agent's PIN for hot desking.
    pub pin: Option<PinHash>,
    /// Consecutive wrong PINs, and the time of the last.
    pub pin_failures: Option<(u32, TimeMs)>,
    pub last_login_at: Option<TimeMs>,
    /// The user cannot log in or hot-desk.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub is_disabled: bool,
    /// Set if a queue-scoped supervisor issued the last invitation.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub inviter: Option<Inviter>,
    /// The id minted at the last change of role or scope.
    #[serde(rename = "regrant_id", default, skip_serializing_if = "crate::encoding::is_default")]
    pub access_change_id: Option<u64>,
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub directory: Option<DirectoryEntry>,
}

/// A user as the identity provider knows them. Such a user needs no invitation, and role mappings decide their access.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DirectoryEntry {
    /// It may change, whereas the login name is fixed.
    pub user_name: String,
    pub external_id: Option<String>,
}

/// The role and scope of the members of a group at the identity provider.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RoleMapping {
    pub group: String,
    /// As users write it.
    pub role: String,
    pub queues: BTreeSet<QueueName>,
    pub teams: BTreeSet<TeamName>,
    pub client: Option<ClientName>,
}

impl RoleMapping {
    /// The access of the user with this login name. An agent's ID is that name, with or without its domain.
    pub fn access(&self, site: &Site, name: &str) -> Result<TokenSpec, String> {
        let is_team_lead = self.role == TEAM_LEAD;
        let role =
            Role::from_name(&self.role).filter(|role| *role != Role::User).or(is_team_lead.then_some(Role::Supervisor));
        let role = role.ok_or("the role must be admin, supervisor, team_lead, agent, reader or auditor")?;
        if is_team_lead == self.teams.is_empty() {
            return Err("the role team_lead needs `teams`, and no other role has them".to_owned());
        }
        let find = |id: &str| site.agents.keys().find(|agent| agent.as_str().to_lowercase() == id).cloned();
        let agent =
            || find(name).or_else(|| find(name.split_once('@')?.0)).ok_or_else(|| format!("no agent matches {name}"));
        let is_client_admin = role == Role::Admin && self.client.is_some();
        let access = TokenSpec {
            tenant: site.tenant.clone(),
            name: name.to_owned(),
            role: if is_client_admin { Role::Supervisor } else { role },
            agent: (role == Role::Agent).then(agent).transpose()?,
            queues: self.queues.clone(),
            hash: [0; 32],
            client: self.client.clone(),
            is_client_admin,
            teams: self.teams.clone(),
            extension: None,
        };
        access.validate().map(|()| access)
    }
}

/// The queue-scoped supervisor who issued an invitation. The supervisor could redeem the invitation themselves, so the
/// user's access to earlier history is limited to that supervisor's queues.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Inviter {
    /// Ids from this one on were minted after the invitation.
    pub first_id: u64,
    /// The issuer's queues.
    pub queues: BTreeSet<QueueName>,
}

impl UserRow {
    /// The login name.
    pub fn name(&self) -> &str {
        &self.access.name
    }

    /// The id minted when the user's scope was granted. If a name in the scope is later reused, the grant still refers
    /// to the object that had the name at that time.
    pub fn grant_id(&self) -> u64 {
        self.access_change_id.unwrap_or(self.id)
    }

    pub fn agent_key(&self) -> Option<(TenantId, AgentId)> {
        Some((self.access.tenant.clone(), self.access.agent.clone()?))
    }

    /// The secret name of its encrypted TOTP key.
    pub fn totp_secret(&self) -> (TenantId, Extension) {
        (self.access.tenant.clone(), Extension::from(format!("totp {}", self.id)))
    }

    /// True while wrong PINs have locked hot desking.
    pub fn is_pin_locked(&self, now: TimeMs) -> bool {
        self.pin_failures.is_some_and(|(count, last)| count >= PIN_FAILURES_MAX && now.since(last) < PIN_LOCKOUT_MS)
    }

    /// True if both users have the same name, agent, extension, agent number or single sign-on identity.
    pub fn collides_with(&self, other: &Self) -> bool {
        self.name() == other.name()
            || self.access.agent.is_some() && self.access.agent == other.access.agent
            || self.access.extension.is_some() && self.access.extension == other.access.extension
            || self.agent_number.is_some() && self.agent_number == other.agent_number
            || self.credential.is_some() && self.credential == other.credential
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Credential {
    /// An Argon2id hash in PHC format.
    Password(String),
    Oidc {
        /// The `iss` claim.
        issuer: String,
        /// The `sub` claim.
        subject: String,
    },
}

/// A salted PIN hash. A PIN is too short for any hash to resist offline brute force; online guessing is stopped by the
/// lockout.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PinHash {
    salt: [u8; 32],
    hash: [u8; 32],
}

impl std::fmt::Debug for PinHash {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        out.write_str("PinHash")
    }
}

impl PinHash {
    /// Hashes a PIN with a random salt.
    pub fn new(pin: &str, salt: [u8; 32]) -> Self {
        let hash = blake3::keyed_hash(&salt, pin.as_bytes()).into();
        Self { salt, hash }
    }

    /// Compares in constant time.
    pub fn matches(&self, pin: &str) -> bool {
        blake3::keyed_hash(&self.salt, pin.as_bytes()) == self.hash
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NewUser {
    /// Name, role and scope. Its `hash` field holds the hash of the invitation's secret.
    pub access: TokenSpec,
    /// An agent's number; `None` assigns one.
    pub agent_number: Option<String>,
    /// Only for a new user, who then gets no invitation.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub directory: Option<DirectoryEntry>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum UserChange {
    /// Starts a session.
    Login {
        /// The hash of its secret.
        hash: [u8; 32],
        /// The client's IP address.
        source: String,
        /// The time step of the verified TOTP code.
        totp_step: Option<u64>,
        /// The credential that the user chose when accepting an invitation. Setting it consumes the invitation.
        enrol: Option<Credential>,
    },
    /// Audits a failed login from this IP address.
    LoginFailed(String),
    /// Replaces the password hash, and ends all sessions but the author's.
    Password(String),
    /// Enables TOTP with an encrypted key and the time step that confirmed it, or disables it. Ends other sessions.
    Totp(Option<(Vec<u8>, u64)>),
    /// Sets the PIN, and lifts its lockout.
    Pin(PinHash),
    /// Discards all credentials and sessions, and opens an invitation with this hash.
    Reset([u8; 32]),
    /// Ends all sessions, and signs the agent out.
    Logout,
    /// Like `Logout`, and deletes the user.
    Remove,
    /// Like `Logout`, and refuses further logins. The credentials are kept.
    Disable,
    /// Permits logins again.
    Enable,
    /// Replaces the role, scope and agent number; the name and `hash` are ignored. A new role or scope ends all sessions.
    Access(Box<NewUser>),
    /// Replaces what the identity provider has said about the user.
    Directory(DirectoryEntry),
}
