//! Operations for users, tokens, the audit trail and fraud limits.

use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use super::JsonObject;
use crate::*;

operations! {
    /// Lists outbound call limits that are configured or in use, and client quotas. A client sees only its quotas.
    limit_list(): GET "/v1/limits" -> [Limit],
        "limit list" [OrClient, OrClient, No], Standard,
        ui [Key("of limit"), Fields("of limit used most reached_at")];
    /// Returns the limits of an extension (`extension:1001` or `1001`), client (`client:acme`) or trunk
    /// (`trunk:carrier`), with the calls they recently rejected or disconnected.
    ///
    /// It lists the last 20 such calls. Reaching a limit also emits `limit.reached`.
    limit_show(of): GET "/v1/limits/{of}" -> LimitReport,
        "limit show" [All, All, No], Standard, errors [404];
    /// Describes the installed certificate. The key is never returned.
    certificate_show(): GET "/v1/certificate" -> InstalledCertificate,
        "certificate show" [No, No, No], Standard, errors [404];
    /// Installs or replaces the certificate for the `[web]` name on all nodes. Connections and calls continue.
    certificate_install(): PUT "/v1/certificate" body(CertificateUpload) -> InstalledCertificate,
        "certificate install" [No, No, No], Standard, errors [400, 409], ui [Hidden];
    /// Removes the certificate. Nodes fall back to `[tls]` in their node files, or to the cluster's CA.
    certificate_remove(): DELETE "/v1/certificate" -> _,
        "certificate remove" [No, No, No], Standard, errors [404];
    /// Lists IP addresses banned after failed authentication or account scanning.
    ///
    /// SIP is also rate-limited without a ban. The node file's `per_source_rps` applies per IPv4 address or IPv6 /64,
    /// with a double burst, separately to INVITE, REGISTER and other requests. Responses, ACK, BYE and CANCEL get eight
    /// times the rate, trunks and static devices get four times, and non-SIP traffic has a small separate quota. Each
    /// phone with a registration or call has its own quota, up to eight quotas per address. Part of the shared quota is
    /// reserved for quiet senders, so that they can register during a flood. The excess is dropped, and counted in
    /// `strowger_dropped_total` as `rate_limited`.
    ///
    /// - An extension may send a burst of 30 REGISTER requests per node, then 2 a second. The excess gets 503.
    /// - A node holds 262,144 transactions for about 30 s each. Once half are used, a source gets an eighth (503,
    ///   `table_full`).
    /// - A dialog may have a burst of 64 messages other than BYE, ACK and CANCEL, then 20 a second. Further requests
    ///   get 503 with `Retry-After: 1`, and provisional responses are dropped (`leg_flooded`).
    /// - Session changes and transfers are replicated, so a dialog may have 12, then one a second. The excess gets 500
    ///   with `Retry-After: 1`.
    /// - A busy node drops a leg's event backlog (`report_backlog`).
    ban_list(): GET "/v1/bans" -> [Ban],
        "ban list" [All, All, No], Standard,
        ui [Key("source account node"), Fields("source account why until_at reason")];
    /// Temporarily bans an IP address or network. Phones already registered from it are unaffected.
    ban_add(): POST "/v1/bans" body(NewBan) -> ManualBan,
        "ban add" [All, No, No], Standard, errors [400, 409, 503], ui [Destructive];
    /// Lifts a ban. The source is banned again if the abuse continues.
    ///
    /// Encode the `/` of a network as `%2F`.
    ban_lift(source): DELETE "/v1/bans/{source}" -> _,
        "ban lift" [All, No, No], Standard, errors [400, 404, 503];
    /// Lists the users that the caller may manage.
    user_list(): GET "/v1/users" -> [User],
        "user list" [Queues, No, No], Account, ui [Fields("name role login disabled queues last_login_at client")];
    /// Adds a user, and returns the invitation link.
    user_add(): POST "/v1/users" body(NewUser) -> UserInvitation,
        "user add" [Queues, No, No], Account, errors [400, 404, 409], ui [Fields("name role queues"), Secret("link")];
    /// Returns a user.
    user_show(name): GET "/v1/users/{name}" -> User,
        "user show" [Queues, No, No], Account, errors [404], ui [Hidden];
    /// Changes a user's role or scope, which ends the user's sessions. Credentials are kept.
    user_set(name): PATCH "/v1/users/{name}" query(UserPrecondition) body(UserEdit) -> User,
        "user set" [ClientAdmin, No, No], Account + Essential, errors [400, 404, 409],
        ui [Fields("role queues client"), Destructive];
    /// Discards a user's password, single sign-on identity, TOTP key, PIN and sessions, and returns a new invitation link.
    user_reset(name): POST "/v1/users/{name}/reset" query(UserPrecondition) -> UserInvitation,
        "user reset" [Queues, No, No], Account + Essential, errors [404, 409], ui [Secret("link"), Destructive];
    /// Sets an agent's hot desking PIN, and lifts its lockout.
    user_pin(name): PUT "/v1/users/{name}/pin" query(UserPrecondition) body(AgentPin) -> AgentPin,
        "user pin" [Queues, No, No], Account + Essential, errors [400, 404, 409], ui [Secret("pin"), Destructive];
    /// Ends all sessions of a user, and signs the agent out.
    ///
    /// Their event streams and softphone registrations end too, but a call in progress continues.
    user_logout(name): POST "/v1/users/{name}/logout" query(UserPrecondition) -> _,
        "user logout" [Queues, No, No], Account + Essential, errors [404, 409], ui [Destructive];
    /// Ends a user's sessions, event streams and softphone registrations, signs the agent out, and refuses further logins.
    ///
    /// Hot desking is refused too. Desk phones and forwarding stay as they are.
    user_disable(name): POST "/v1/users/{name}/disable" query(UserPrecondition) -> _,
        "user disable" [Queues, No, No], Account + Essential, errors [404, 409], ui [Destructive];
    /// Lets a disabled user log in again, with the same credentials.
    user_enable(name): POST "/v1/users/{name}/enable" query(UserPrecondition) -> _,
        "user enable" [Queues, No, No], Account + Essential, errors [404, 409];
    /// Removes a user and all sessions. The agent is signed out, and stays in the site configuration.
    ///
    /// Removing a portal user also revokes the extension's tokens. Removing an agent, extension or client from the site
    /// configuration removes its users, and disables its forwarding, password, agent tokens and the phones provisioned
    /// solely for it. A rollback restores them for 30 days.
    user_remove(name): DELETE "/v1/users/{name}" query(UserPrecondition) -> _,
        "user remove" [Queues, No, No], Account, errors [404, 409];
    /// Shows the user or token that made the request.
    session_show(): GET "/v1/session" -> LoginSession,
        "session show" [Yes, Yes, Yes], Account + Portal;
    /// Lists the operations that the caller may use on at least one object, as `METHOD PATH` or a command's `type`.
    session_permissions(): GET "/v1/session/permissions" -> [String],
        "session permissions" [Yes, Yes, Yes], Account + Status, ui [Hidden];
    /// Returns the session cookie as a bearer token, with which a page fails over to other nodes' addresses.
    session_token(): POST "/v1/session/token" -> SessionToken,
        "session token" [Yes, Yes, Yes], Account + Essential + Portal + Repeatable, errors [400], ui [Hidden];
    /// Changes the user's password, and ends the user's other sessions.
    account_password(): PUT "/v1/session/password" body(PasswordChange) -> _,
        "account password" [Yes, Yes, Yes], Account + Essential + Portal, errors [400], ui [Hidden];
    /// Generates a TOTP key, which `PUT` then enables.
    account_totp_key(): POST "/v1/session/totp" -> TotpKey,
        "account totp" [Yes, Yes, Yes], Account + Essential + Portal + Repeatable, errors [400], ui [Hidden];
    /// Enables or disables TOTP, and ends the user's other sessions.
    ///
    /// A code has 6 digits and lasts 30 s, with one step of tolerance, and works once in the cluster. Keys are stored
    /// encrypted, so after a restore without the cluster key, users with TOTP need a reset.
    account_totp(): PUT "/v1/session/totp" body(TotpChange) -> _,
        "account totp" [Yes, Yes, Yes], Account + Essential + Portal, errors [400], ui [Hidden];
    /// Sets the agent's own hot desking PIN.
    ///
    /// PINs are stored as salted hashes, which do not resist an offline search, so protect backups. Six wrong PINs in a
    /// row lock hot desking for 15 minutes.
    account_pin(): PUT "/v1/session/pin" body(AgentPin) -> AgentPin,
        "account pin" [No, No, Own], Account + Essential, errors [400];
    /// Signs the agent out, ends the session and clears its cookie. An access token stays valid.
    logout(): POST "/v1/logout" -> _,
        "logout" [Yes, Yes, Yes], Account + Essential + Portal + Repeatable, errors [503], ui [Hidden];
    /// Creates an access token. The secret is returned only once, in this response.
    token_create(): POST "/v1/tokens" body(TokenRequest) -> NewToken,
        "token create" [ClientAdmin, No, No], Standard, errors [400, 404, 409],
        ui [Title("token add"), Fields("name role queues days"), Secret("token")];
    /// Lists active access tokens, without their secrets.
    token_list(): GET "/v1/tokens" -> [Token],
        "token list" [ClientAdmin, No, No], Standard, ui [Fields("name role queues expires_at created_by id")];
    /// Revokes an access token by id or name.
    ///
    /// It takes effect immediately on every node, and closes the token's event streams.
    token_revoke(id): DELETE "/v1/tokens/{id}" -> _,
        "token revoke" [ClientAdmin, No, No], Standard, errors [404];
    /// Rotates the admin token. Every node revokes the old token and writes the new one to its token file.
    token_renew_admin(): POST "/v1/tokens/renew-admin" -> AdminToken,
        "token renew-admin" [No, No, No], Standard + Essential, errors [503], ui [Secret("token"), Destructive];
    /// SCIM 2.0: lists users. The filters `userName eq "…"` and `externalId eq "…"` are supported.
    ///
    /// The SCIM operations follow RFC 7644, also in their errors. They store `userName`, `externalId` and `active`, and
    /// ignore other attributes. See [single sign-on](../../operations/single-sign-on.md).
    scim_list(): GET "/scim/v2/Users" query(ScimQuery) -> _,
        "user list" [No, No, No], Standard + Unlisted, ui [Hidden];
    /// SCIM 2.0: creates a user who logs in with single sign-on.
    scim_create(): POST "/scim/v2/Users" body(JsonObject) -> _,
        "user add" [No, No, No], Standard + Unlisted, ui [Hidden];
    /// SCIM 2.0: returns a user.
    scim_show(id): GET "/scim/v2/Users/{id}" -> _,
        "user show" [No, No, No], Standard + Unlisted, ui [Hidden];
    /// SCIM 2.0: replaces a user's attributes.
    scim_replace(id): PUT "/scim/v2/Users/{id}" body(JsonObject) -> _,
        "user set" [No, No, No], Standard + Essential + Unlisted, ui [Hidden];
    /// SCIM 2.0: changes a user's attributes. A deactivated user is logged out at once.
    scim_patch(id): PATCH "/scim/v2/Users/{id}" body(JsonObject) -> _,
        "user set" [No, No, No], Standard + Essential + Unlisted, ui [Hidden];
    /// SCIM 2.0: removes a user.
    scim_remove(id): DELETE "/scim/v2/Users/{id}" -> _,
        "user remove" [No, No, No], Standard + Essential + Unlisted, ui [Hidden];
    /// SCIM 2.0: describes the supported features.
    scim_config(): GET "/scim/v2/ServiceProviderConfig" -> _,
        "user list" [No, No, No], Standard + Unlisted, ui [Hidden];
    /// SCIM 2.0: describes the stored attributes.
    scim_schemas(): GET "/scim/v2/Schemas" -> _,
        "user list" [No, No, No], Standard + Unlisted, ui [Hidden];
    /// Exports the audit log with its hash chain, oldest first.
    ///
    /// `hash` is the SHA-256 of `previous`, `cursor`, `at_ms`, `by`, `token`, `what`, `refused` and `details_hash`.
    /// `details_hash` is that of `salt`, `on`, `error` and `reason`. Each field is hashed as a netstring, such as
    /// `5:admin,`; a number is decimal, a boolean `true` or `false`, and `null` is empty. An erasure redacts the details
    /// and deletes the salt, so that the chain still verifies and the details cannot be guessed.
    audit_export(): GET "/v1/audit/export" query(AuditExportQuery) -> [AuditRecord],
        "audit export" [No, No, No], Standard, errors [400], ui [Hidden];
    /// Lists audit log entries, newest first.
    ///
    /// Any write may give a reason of one line and up to 256 bytes, percent-encoded in the `Strowger-Reason` header.
    audit(): GET "/v1/audit" query(AuditQuery) -> [AuditEntry],
        "audit" [No, No, No], Standard, errors [400], ui [Title("Audit log"), Fields("at by what on outcome reason error")];
    /// Lists security findings in the site configuration and tokens.
    audit_findings(): GET "/v1/audit/findings" -> [AuditFinding],
        "audit findings" [No, No, No], Standard, ui [Title("Security findings")];
    /// Logs in with a password. Returns a bearer token, or sets a cookie if `X-Requested-With: strowger` is sent.
    ///
    /// A session lasts 16 hours, and a user's ninth session ends the oldest. Sessions are replicated, and a restore
    /// from backup keeps users but ends sessions. In a browser, agents arrive at their desktop, portal users at the
    /// portal, readers at the wallboard, and others at `/account`.
    ///
    /// Passwords are hashed with Argon2id (19 MiB, t=2, p=1), at most two at a time per node. The cookie is `HttpOnly`
    /// and `SameSite=Lax`, and `Secure` over HTTPS. API requests with it must be same-origin, and changes need
    /// `X-Requested-With: strowger`. To fail over between node addresses, pages fetch the session token and hold it in
    /// memory.
    login(): POST "/v1/login" body(LoginRequest) -> SessionToken,
        "login" Public, Login, errors [401, 429];
    /// Accepts an invitation with a new password, and logs in.
    accept_invitation(): POST "/v1/login/invitation" body(AcceptInvitation) -> SessionToken,
        "accept invitation" Public, Login, errors [400, 404];
}

/// An optimistic locking precondition.
#[derive(Debug, Deserialize, IntoParams)]
pub struct UserPrecondition {
    /// Fails with 409 unless the user still has this `version`.
    pub version: Option<u64>,
}

/// Audit log filters.
#[derive(Debug, Deserialize, IntoParams)]
pub struct AuditQuery {
    /// Number of most recent entries. Default 100, maximum 1,000.
    pub last: Option<usize>,
    /// Only entries before this cursor.
    pub before: Option<String>,
    /// Start time, inclusive: RFC 3339, or a date in the tenant's time zone.
    pub from: Option<String>,
    /// End time, exclusive.
    pub to: Option<String>,
    /// Filter by token name or id.
    pub by: Option<String>,
}

/// A risk in the configuration.
#[derive(Debug, Serialize, ToSchema)]
pub struct AuditFinding {
    /// The risk.
    pub what: String,
    /// The affected objects.
    #[serde(rename = "about")]
    pub entities: Vec<String>,
    /// Suggested fix.
    pub next: String,
}

/// A page of SCIM users.
#[derive(Debug, Deserialize, IntoParams)]
#[serde(rename_all = "camelCase")]
pub struct ScimQuery {
    /// Such as `userName eq "amy@example.com"`.
    pub filter: Option<String>,
    /// The first result, from 1.
    pub start_index: Option<i64>,
    /// Page size, at most 1,000.
    pub count: Option<i64>,
}

/// A page of the audit log's export.
#[derive(Debug, Deserialize, IntoParams)]
pub struct AuditExportQuery {
    /// Only entries after this cursor.
    pub after: Option<String>,
    /// Page size, at most 1,000.
    pub limit: Option<usize>,
}
