//! Users, invitations and login sessions. Types that carry a password do not implement `Debug`.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::Timestamp;

/// A user, without credentials.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct User {
    /// Login name.
    pub name: String,
    /// `admin`, `supervisor`, `team_lead`, `agent`, `reader`, `auditor` or `user`.
    pub role: String,
    /// The user's agent; only for the role `agent`.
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
    pub client: Option<String>,
    /// `invited`, `expired` (the invitation), `password` or `sso`.
    pub login: String,
    /// Whether logins are refused.
    #[serde(default)]
    pub disabled: bool,
    /// Whether TOTP is enabled.
    pub totp: bool,
    /// Agent number for hot desking.
    pub agent_number: Option<String>,
    /// `set` or `locked`; `null` without a PIN.
    pub pin: Option<String>,
    /// Number of active sessions.
    pub sessions: u64,
    /// Time of the last login.
    pub last_login_at: Option<Timestamp>,
    /// Changes with the role, scope and credentials, and is never shared with another user of this name.
    #[serde(default)]
    pub version: u64,
}

/// A change of role or scope. Omitted fields are kept, as far as the new role has them.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct UserEdit {
    /// `admin`, `supervisor`, `team_lead`, `agent`, `reader`, `auditor` or `user`. A new role or scope ends the user's sessions.
    pub role: Option<String>,
    /// The agent of the role `agent`.
    pub agent: Option<String>,
    /// The extension of the role `user`.
    pub extension: Option<String>,
    /// Limits a supervisor or reader to these queues; empty for all queues.
    pub queues: Option<Vec<String>>,
    /// The teams of the role `team_lead`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub teams: Option<Vec<String>>,
    /// Limits the user to this client; empty for no limit.
    pub client: Option<String>,
    /// Agent number for hot desking.
    pub agent_number: Option<String>,
}

/// A request to add a user.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct NewUser {
    /// Login name; case-insensitive.
    pub name: String,
    /// `admin`, `supervisor`, `team_lead`, `agent`, `reader`, `auditor` or `user`.
    pub role: String,
    /// The agent of the role `agent`; defaults to `name`.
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
    pub client: Option<String>,
    /// Agent number for hot desking; assigned if omitted.
    pub agent_number: Option<String>,
}

/// A single-use invitation. Its link is shown only here.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct UserInvitation {
    /// Login name.
    pub user: String,
    /// The page on which the user chooses a password or single sign-on.
    pub link: String,
    /// Expiry time.
    pub expires_at: Timestamp,
    /// Agent number for hot desking.
    pub agent_number: Option<String>,
    /// What a new user does not inherit from the extension's previous owner.
    #[serde(default)]
    pub warning: Option<String>,
}

/// A password login.
#[derive(Clone, Serialize, Deserialize, ToSchema)]
pub struct LoginRequest {
    /// Login name.
    pub user: String,
    /// Password.
    pub password: String,
    /// TOTP code, if the user has enabled TOTP.
    pub code: Option<String>,
}

/// A request to accept an invitation.
#[derive(Clone, Serialize, Deserialize, ToSchema)]
pub struct AcceptInvitation {
    /// The part of the link after `#`.
    pub invitation: String,
    /// The new password.
    pub password: String,
}

/// The bearer token of a session.
#[derive(Clone, Serialize, Deserialize, ToSchema)]
pub struct SessionToken {
    /// `null` if a cookie was set instead.
    pub token: Option<String>,
}

/// The identity behind a request.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct LoginSession {
    /// Name of the user or token.
    pub name: String,
    /// `admin`, `supervisor`, `team_lead`, `agent`, `reader`, `auditor` or `user`.
    pub role: String,
    /// The agent; only for the role `agent`.
    pub agent: Option<String>,
    /// `null` for an access token.
    pub user: Option<User>,
    /// The site's calling code, such as `49`; empty if it has none.
    #[serde(default)]
    pub country: String,
    /// The site's time zone, such as `Europe/Berlin`.
    #[serde(default)]
    pub timezone: String,
}

/// A request to change one's password.
#[derive(Clone, Serialize, Deserialize, ToSchema)]
pub struct PasswordChange {
    /// The current password.
    pub password: String,
    /// The new password.
    pub new_password: String,
}

/// A TOTP key for an authenticator app. It has no effect until it is confirmed.
#[derive(Clone, Serialize, Deserialize, ToSchema)]
pub struct TotpKey {
    /// The key in Base32.
    pub secret: String,
    /// The `otpauth:` URI.
    pub uri: String,
    /// The URI as a QR code: one string per row, `1` for a dark module.
    pub qr: Vec<String>,
}

/// A request to enable or disable TOTP.
#[derive(Clone, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct TotpChange {
    /// The current password.
    pub password: String,
    /// The key to enable; `null` disables TOTP.
    pub secret: Option<String>,
    /// A current code of that key.
    pub code: Option<String>,
}

/// A hot desking PIN.
#[derive(Clone, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct AgentPin {
    /// 4 to 12 digits. If a request omits it, the response has a random one.
    pub pin: Option<String>,
}
