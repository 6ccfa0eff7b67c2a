//! User administration. Administrators manage all users, client administrators manage their client's users, and
//! supervisors manage the agents in their scope.

use std::net::SocketAddr;

use axum::Json;
use axum::extract::{Path, Query};
use axum::http::HeaderMap;
use axum::http::uri::Authority;
use serde_json::{Value, json};
use strowger_api as api;
use strowger_api::ops::UserPrecondition;
use strowger_model::command::Command;
use strowger_model::ids::TenantId;
use strowger_model::security::access::{Role, TEAM_LEAD, TokenSpec};
use strowger_model::security::user::{Credential, INVITATION_MS, NewUser, UserChange, UserRow};
use strowger_model::time::TimeMs;
use strowger_platform::config::oidc::is_loopback_host;
use strowger_platform::operator_error::code;
use strowger_platform::secrets::{generate_token_secret, secret_hash};
use strowger_service::error::{ApiError, Body};
use strowger_service::idempotency;
use strowger_service::reader::{Bypass, Reader};
use strowger_service::security::login::credentials;
use strowger_service::security::principal::set_audit_target;

use super::cookie;
use crate::api::security::tokens;
use crate::api::site::predecessors::withhold_from_user;

const AGENT_NUMBER_DIGITS_MAX: usize = 10;

pub async fn list(reader: Reader) -> Result<Json<Vec<api::User>>, ApiError> {
    let (users, now) = (reader.users(), reader.now());
    let users = users.iter().map(|(user, sessions)| view(user, *sessions, now));
    Ok(Json(users.collect()))
}

pub async fn show(reader: Reader, Path(name): Path<String>) -> Result<Json<api::User>, ApiError> {
    find(&reader, &credentials::normalise_name(&name))
}

fn find(reader: &Reader, name: &str) -> Result<Json<api::User>, ApiError> {
    let found = reader.users().into_iter().find(|(user, _)| user.name() == name);
    let (user, sessions) = found.ok_or_else(|| ApiError::not_found(format!("user {name:.80}")))?;
    Ok(Json(view(&user, sessions, reader.now())))
}

pub(super) fn view(user: &UserRow, sessions: u64, now: TimeMs) -> api::User {
    let login = match &user.credential {
        Some(Credential::Password(_)) => "password",
        Some(Credential::Oidc { .. }) => "sso",
        None if user.invitation.is_some_and(|(_, expiry)| now < expiry) => "invited",
        None if user.directory.is_some() => "sso",
        None => "expired",
    };
    let pin = if user.is_pin_locked(now) { "locked" } else { "set" };
    let access = &user.access;
    api::User {
        name: access.name.clone(),
        role: access.role_name().to_owned(),
        agent: access.agent.as_ref().map(ToString::to_string),
        extension: access.extension.as_ref().map(ToString::to_string),
        teams: access.teams.iter().map(ToString::to_string).collect(),
        queues: access.queues.iter().map(ToString::to_string).collect(),
        client: access.client.as_ref().map(ToString::to_string),
        login: login.to_owned(),
        disabled: user.is_disabled,
        totp: user.totp_step.is_some(),
        agent_number: user.agent_number.clone(),
        pin: user.pin.is_some().then(|| pin.to_owned()),
        sessions,
        last_login_at: user.last_login_at.map(Into::into),
        version: user.revision,
    }
}

pub async fn add(
    reader: Reader,
    Bypass(context): Bypass,
    headers: HeaderMap,
    Body(request): Body<api::NewUser>,
) -> Result<Json<api::UserInvitation>, ApiError> {
    let secret = idempotency::pinned("secret", generate_token_secret());
    let tenant = reader.tenant();
    let new = validate(request, tenant, &secret)?;
    reader.authorise_new(&new.access)?;
    if !reader.has_level(2) {
        return Err(ApiError::upgrade_pending("users need feature level 2"));
    }
    let mut warning = reader.check_extension_reuse(&new.access)?;
    let (name, extension) = (new.access.name.clone(), new.access.extension.clone());
    set_audit_target(&format!("{name} ({})", new.access.role_name()));
    reader.commit(&Command::UserAdd(Box::new(new))).await?;
    reader.wait_applied::<UserRow>(&name, |row| row.is_some()).await;
    if let Some((extension, warning)) = extension.zip(warning.as_mut())
        && let Some(withheld) = withhold_from_user(&context, &extension).await?
    {
        *warning = format!("{warning}. Also, {withheld}");
    }
    Ok(Json(api::UserInvitation { warning, ..invitation(&reader, &headers, name, &secret) }))
}

pub async fn set(
    reader: Reader,
    Bypass(context): Bypass,
    Path(name): Path<String>,
    Query(precondition): Query<UserPrecondition>,
    Body(edit): Body<api::UserEdit>,
) -> Result<Json<api::User>, ApiError> {
    let user = reader.managed_user(&name, precondition.version)?;
    reader.require_level(3, "changing a user's role or scope")?;
    let inherits_queues = edit.queues.is_none();
    let request = merge(view(&user, 0, reader.now()), edit);
    let mut new = validate(request, reader.tenant(), "")?;
    new.access.hash = user.access.hash;
    // Reject a stale queue rather than dropping it: that could leave an empty queue list, which means unrestricted
    // access.
    if inherits_queues
        && !new.access.queues.is_empty()
        && let Some(queue) = reader.stale_queue(&user)
    {
        let what = format!("queue {queue} was removed or replaced after it was granted");
        return Err(ApiError::new(code::REFUSED, what, "set the user's queues too"));
    }
    reader.authorise_edit(&user, &new.access)?;
    set_audit_target(&format!("{} ({}; was {})", user.name(), describe(&new.access), describe(&user.access)));
    let extension = new.access.extension.clone().filter(|extension| user.access.extension.as_ref() != Some(extension));
    reader.change_user(&user, UserChange::Access(Box::new(new))).await?;
    if let Some(extension) = extension {
        withhold_from_user(&context, &extension).await?;
    }
    find(&reader, user.name())
}

/// Completes an edit with the stored values that still apply. An empty string clears a field.
fn merge(old: api::User, edit: api::UserEdit) -> api::NewUser {
    let pick = |new: Option<String>, old: Option<String>, applies: bool| {
        new.or(old.filter(|_| applies)).filter(|text| !text.is_empty())
    };
    let role = edit.role.unwrap_or(old.role);
    let has_role = |expected: Role| role == expected.as_str();
    let client = pick(edit.client, old.client, true);
    let keeps_queues = client.is_none() && (has_role(Role::Supervisor) || has_role(Role::Reader));
    api::NewUser {
        name: old.name,
        agent: pick(edit.agent, old.agent, has_role(Role::Agent)),
        agent_number: pick(edit.agent_number, old.agent_number, has_role(Role::Agent)),
        extension: pick(edit.extension, old.extension, has_role(Role::User)),
        teams: edit.teams.or((role == TEAM_LEAD).then_some(old.teams)).unwrap_or_default(),
        queues: edit.queues.or(keeps_queues.then_some(old.queues)).unwrap_or_default(),
        client,
        role,
    }
}

/// A role and scope, for the audit log.
fn describe(access: &TokenSpec) -> String {
    let mut parts = vec![access.role_name().to_owned()];
    parts.extend(access.agent.iter().map(ToString::to_string));
    parts.extend(access.extension.iter().map(ToString::to_string));
    parts.extend(access.client.iter().map(|name| format!("client:{name}")));
    parts.extend(access.queues.iter().map(|name| format!("queue:{name}")));
    parts.extend(access.teams.iter().map(|name| format!("team:{name}")));
    parts.join(" ")
}

fn validate(request: api::NewUser, tenant: TenantId, secret: &str) -> Result<NewUser, ApiError> {
    let name = credentials::normalise_name(&request.name);
    credentials::check_name(&name)?;
    let is_agent = request.role == Role::Agent.as_str();
    if let Some(number) = &request.agent_number {
        let is_number =
            (1..=AGENT_NUMBER_DIGITS_MAX).contains(&number.len()) && number.bytes().all(|byte| byte.is_ascii_digit());
        if !is_number || !is_agent {
            let next = format!("use up to {AGENT_NUMBER_DIGITS_MAX} digits, and the role agent");
            return Err(ApiError::bad_request(format!("invalid agent number \"{number:.20}\""), &next));
        }
    }
    let access = api::TokenRequest {
        role: request.role,
        name,
        agent: request.agent.or(is_agent.then_some(request.name)),
        extension: request.extension,
        teams: request.teams,
        queues: request.queues,
        client: request.client,
        ..api::TokenRequest::default()
    };
    let access = tokens::token_spec(access, tenant, secret, "see docs/operations/users.md")?;
    Ok(NewUser { access, agent_number: request.agent_number, directory: None })
}

pub async fn reset(
    reader: Reader,
    Path(name): Path<String>,
    Query(precondition): Query<UserPrecondition>,
    headers: HeaderMap,
) -> Result<Json<api::UserInvitation>, ApiError> {
    let (user, secret) =
        (reader.managed_user(&name, precondition.version)?, idempotency::pinned("secret", generate_token_secret()));
    reader.change_user(&user, UserChange::Reset(secret_hash(&secret))).await?;
    Ok(Json(invitation(&reader, &headers, user.access.name, &secret)))
}

pub async fn logout(
    reader: Reader,
    Path(name): Path<String>,
    Query(precondition): Query<UserPrecondition>,
) -> Result<Json<Value>, ApiError> {
    apply(&reader, &name, precondition.version, UserChange::Logout).await
}

pub async fn disable(
    reader: Reader,
    Path(name): Path<String>,
    Query(precondition): Query<UserPrecondition>,
) -> Result<Json<Value>, ApiError> {
    apply(&reader, &name, precondition.version, UserChange::Disable).await
}

pub async fn enable(
    reader: Reader,
    Path(name): Path<String>,
    Query(precondition): Query<UserPrecondition>,
) -> Result<Json<Value>, ApiError> {
    apply(&reader, &name, precondition.version, UserChange::Enable).await
}

async fn apply(reader: &Reader, name: &str, version: Option<u64>, change: UserChange) -> Result<Json<Value>, ApiError> {
    let user = reader.managed_user(name, version)?;
    if matches!(change, UserChange::Disable | UserChange::Enable) {
        reader.require_level(3, "disabling or enabling a user")?;
    }
    idempotency::prepare_response(&json!({"name": user.name()}));
    reader.change_user(&user, change).await?;
    Ok(Json(json!({"name": user.name()})))
}

pub async fn remove(
    reader: Reader,
    Path(name): Path<String>,
    Query(precondition): Query<UserPrecondition>,
) -> Result<Json<Value>, ApiError> {
    apply(&reader, &name, precondition.version, UserChange::Remove).await
}

pub async fn set_pin(
    reader: Reader,
    Path(name): Path<String>,
    Query(precondition): Query<UserPrecondition>,
    Body(request): Body<api::AgentPin>,
) -> Result<Json<api::AgentPin>, ApiError> {
    let user = reader.managed_user(&name, precondition.version)?;
    store_pin(&reader, &user, request).await
}

pub(super) async fn store_pin(
    reader: &Reader,
    user: &UserRow,
    request: api::AgentPin,
) -> Result<Json<api::AgentPin>, ApiError> {
    if user.agent_number.is_none() {
        return Err(ApiError::bad_request(format!("user {} is not an agent", user.name()), "only agents have a PIN"));
    }
    let is_generated = request.pin.is_none();
    let (pin, hash) = credentials::new_pin(request.pin)?;
    reader.change_user(user, UserChange::Pin(hash)).await?;
    Ok(Json(api::AgentPin { pin: is_generated.then_some(pin) }))
}

fn invitation(reader: &Reader, headers: &HeaderMap, user: String, secret: &str) -> api::UserInvitation {
    // The secret goes in the fragment, which is never sent, so proxies cannot log it and mail scanners cannot consume
    // it.
    let link = format!("{}/invite#{secret}", origin(reader, headers));
    let expires_at = reader.now().plus(INVITATION_MS).into();
    let agent_number = reader.get::<UserRow>(&user).and_then(|row| row.agent_number);
    api::UserInvitation { user, link, expires_at, warning: None, agent_number }
}

/// The origin at which users on other hosts reach the cluster.
fn origin(reader: &Reader, headers: &HeaderMap) -> String {
    if let Some(web) = &reader.site().unwrap_or_default().web {
        return web.origin();
    }
    let host = cookie::header_text(headers, "host").and_then(|host| host.parse::<Authority>().ok());
    let host = host.unwrap_or_else(|| Authority::from_static("localhost"));
    if !is_loopback_host(host.host()) {
        return format!("https://{host}");
    }
    let node = reader.node_address();
    match node.filter(|node| !node.is_loopback()).zip(host.port_u16()) {
        Some((node, port)) => format!("https://{}", SocketAddr::new(node, port)),
        None => format!("http://{host}"),
    }
}
