//! The current session and its user's own account: password, TOTP, PIN and logout.

use axum::Json;
use axum::extract::{ConnectInfo, Request};
use axum::http::HeaderMap;
use axum::response::{AppendHeaders, IntoResponse, Response};
use serde_json::{Value, json};
use strowger_api as api;
use strowger_model::command::{Action, Command};
use strowger_model::security::access::Author;
use strowger_model::security::user::UserChange;
use strowger_service::commit::wait_applied;
use strowger_service::crm::fields;
use strowger_service::error::{ApiError, Body};
use strowger_service::idempotency;
use strowger_service::reader::{Bypass, Reader};
use strowger_service::security::login::{self, credentials};
use strowger_service::security::permissions::{self, Permissions};
use strowger_service::security::principal::{Principal, set_audit_target};
use strowger_service::tenant;

use super::{Peer, cookie, users};

pub async fn show(Bypass(context): Bypass) -> Result<Json<api::LoginSession>, ApiError> {
    let principal = Principal::current()?;
    let sessions = context.state.read().sessions_of(&principal.name).len() as u64;
    let user = login::current_user(&context).ok();
    let locale = context.site().ok().map(|site| fields::locale(&site)).unwrap_or_default();
    Ok(Json(api::LoginSession {
        role: principal.role_name().to_owned(),
        agent: principal.agent().map(|agent| agent.to_string()),
        name: principal.name,
        user: user.map(|user| users::view(&user, sessions, context.now())),
        country: locale.country,
        timezone: locale.timezone,
    }))
}

pub async fn permitted() -> Result<Json<Vec<String>>, ApiError> {
    let principal = Principal::current()?;
    let permitted = permissions::all().filter(|operation| operation.permits(principal.role, &principal.scope));
    Ok(Json(permitted.map(api::ops::Operation::id).collect()))
}

pub async fn token(request: Request) -> Result<Json<api::SessionToken>, ApiError> {
    let token = cookie::session(&request)?
        .ok_or_else(|| ApiError::bad_request("missing session cookie", "log in at /login"))?;
    Ok(Json(api::SessionToken { token: Some(token.to_owned()) }))
}

pub async fn set_password(
    Bypass(context): Bypass,
    ConnectInfo(peer): ConnectInfo<Peer>,
    Body(request): Body<api::PasswordChange>,
) -> Result<Json<Value>, ApiError> {
    context.check_rate_limit(&Principal::current()?)?;
    let user = login::reauthenticate(&context, request.password, peer.0.ip()).await?;
    let hash = login::hash_new_password(&context, &user, request.new_password).await?;
    idempotency::prepare_response(&json!({}));
    login::change(&context, &user, UserChange::Password(hash)).await?;
    Ok(Json(json!({})))
}

pub async fn new_totp_key(Bypass(context): Bypass) -> Result<Json<api::TotpKey>, ApiError> {
    credentials::new_totp_key(login::current_user(&context)?.name()).map(Json)
}

pub async fn set_totp(
    Bypass(context): Bypass,
    ConnectInfo(peer): ConnectInfo<Peer>,
    Body(request): Body<api::TotpChange>,
) -> Result<Json<Value>, ApiError> {
    context.check_rate_limit(&Principal::current()?)?;
    let user = login::reauthenticate(&context, request.password, peer.0.ip()).await?;
    let code = request.code.unwrap_or_default();
    let totp = request.secret.map(|secret| credentials::confirm_totp_key(&secret, &code, context.now())).transpose()?;
    let totp = totp.map(|(key, step)| (context.vault.seal_totp_key(&user, &key), step));
    set_audit_target(if totp.is_some() { "on" } else { "off" });
    idempotency::prepare_response(&json!({}));
    login::change(&context, &user, UserChange::Totp(totp)).await?;
    Ok(Json(json!({})))
}

pub async fn set_pin(
    Bypass(context): Bypass,
    Body(request): Body<api::AgentPin>,
) -> Result<Json<api::AgentPin>, ApiError> {
    context.check_rate_limit(&Principal::current()?)?;
    let user = login::current_user(&context)?;
    users::store_pin(&Reader::new(context)?, &user, request).await
}

pub async fn logout(Bypass(context): Bypass, headers: HeaderMap) -> Result<Response, ApiError> {
    let principal = Principal::current()?;
    context.check_rate_limit(&principal)?;
    let tenant = tenant(&context.state.read());
    if let Some((tenant, agent)) = tenant.zip(principal.agent()) {
        set_audit_target(&format!("agent {agent}"));
        let command = Command::Act { id: String::new(), tenant, action: Action::SignOut { agent } };
        context.commit(&command).await?;
    }
    if let Author::Token(token) = principal.author
        && login::current_user(&context).is_ok()
    {
        set_audit_target(&format!("session {token}"));
        context.commit(&Command::TokenRevoke { token }).await?;
        wait_applied(&context, |state| !state.tokens.contains_key(&token)).await;
    }
    // Clear the cookie only if it belongs to this session: a tab that uses its own token must not log out the browser's
    // cookie session.
    let owner = cookie::read(&headers, cookie::SESSION).and_then(|token| context.authenticate(token));
    let is_same_session = owner.is_none_or(|owner| owner.author == principal.author);
    let cleared = is_same_session.then(|| cookie::set(cookie::SESSION, "", 0, cookie::header_text(&headers, "origin")));
    Ok((AppendHeaders(cleared), Json(json!({}))).into_response())
}
