//! Login routes that need no session: the pages, password login, invitations and single sign-on.

pub mod account;
pub mod cookie;
mod sso;
pub mod users;

use axum::extract::{ConnectInfo, DefaultBodyLimit, Request};
use axum::http::{HeaderMap, HeaderValue, header};
use axum::response::{IntoResponse, Redirect, Response};
use axum::routing::{MethodRouter, get, post};
use axum::{Json, Router, middleware};
use serde::Deserialize;
use serde_json::{Value, json};
use strowger_api as api;
use strowger_model::security::access::Role;
use strowger_model::security::user::{Credential, SESSION_MS};
use strowger_platform::masking::MaskExempt;
use strowger_service::error::{self, ApiError, Body};
use strowger_service::reader::{ApiState, Bypass};
use strowger_service::security::login;
use strowger_service::security::login::oidc::url_encode;
use strowger_service::security::principal::unauthorized;

use crate::api::listen::Peer;

/// Body limit for unauthenticated requests: enough for the longest password, fully JSON-escaped.
const BODY_BYTES_MAX: usize = 8 << 10;
/// Lifetime of a cookie with a reader token: wallboards run unattended.
const WALLBOARD_COOKIE_MS: u64 = 365 * strowger_model::limits::DAY_MS;
const POLICY: &str = "default-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'; \
                      object-src 'none'; require-trusted-types-for 'script'";

macro_rules! page_file {
    ($name:literal) => {
        include_str!(concat!("../../../../../../web/login/", $name))
    };
}

/// Routes without authentication: `operations`, and the pages.
pub fn public_routes(operations: Router<ApiState>) -> Router<ApiState> {
    let page = |text| asset("text/html; charset=utf-8", text);
    operations
        .route("/", get(home))
        .route("/login", page(page_file!("login.html")))
        .route(
            "/login/popup",
            page(page_file!("login.html")).layer(middleware::map_response(crate::api::embed::keep_opener)),
        )
        .route("/invite", page(page_file!("invite.html")))
        .route("/account", page(page_file!("account.html")))
        .route("/login/options", post(options))
        .route("/login/token", post(with_token))
        .route("/login/sso", post(sso::begin))
        .route("/login/callback", get(sso::callback))
        .route_layer(DefaultBodyLimit::max(BODY_BYTES_MAX))
        .route_layer(middleware::from_fn(error::enforce_timeout))
        .route_layer(middleware::map_response(mark_private))
}

/// Marks a response as uncacheable and exempt from masking, since it contains no caller data.
pub(crate) async fn mark_private(mut response: Response) -> Response {
    response.headers_mut().insert(header::CACHE_CONTROL, HeaderValue::from_static("no-store"));
    response.extensions_mut().insert(MaskExempt);
    response
}

fn asset(media_type: &'static str, text: &'static str) -> MethodRouter<ApiState> {
    let headers = [
        ("content-type", media_type),
        ("content-security-policy", POLICY),
        ("x-content-type-options", "nosniff"),
        ("referrer-policy", "same-origin"),
        ("cross-origin-opener-policy", "same-origin"),
    ];
    get(move || async move { (headers, text) })
}

/// Redirects to the page for the user's role.
async fn home(Bypass(context): Bypass, headers: HeaderMap) -> Redirect {
    let principal = cookie::read(&headers, cookie::SESSION).and_then(|token| context.authenticate(token));
    Redirect::to(match principal.map(|principal| principal.role) {
        None => "/login",
        Some(Role::Agent) => "/agent",
        Some(Role::User) => "/portal",
        Some(Role::Reader) => "/wall",
        Some(Role::Admin | Role::Supervisor | Role::Auditor) => "/account",
    })
}

/// The response to an unauthenticated request: the login page for a browser, else the error.
pub fn challenge(request: &Request, error: ApiError) -> Response {
    // Older browsers and some proxies omit the fetch metadata.
    let header = |name| cookie::header_text(request.headers(), name);
    let wants_page = request.method().is_safe()
        && !request.uri().path().starts_with("/v1/")
        && header("authorization").or(header("sec-fetch-dest")).is_none()
        && header("accept").is_some_and(|types| types.starts_with("text/html"));
    match request.uri().path_and_query().filter(|_| wants_page || cookie::is_navigation(request)) {
        Some(next) => Redirect::to(&format!("/login?next={}", url_encode(next.as_str()))).into_response(),
        None => error.into_response(),
    }
}

#[derive(Deserialize)]
struct OptionsRequest {
    invitation: Option<String>,
}

/// Returns whether single sign-on is available, and the user that an invitation belongs to.
async fn options(Bypass(context): Bypass, Body(request): Body<OptionsRequest>) -> Result<Json<Value>, ApiError> {
    let user = request.invitation.map(|secret| login::invited_user(&context, &secret)).transpose()?;
    let (sso, name) = (context.logins.provider.get().is_some(), user.map(|user| user.access.name));
    Ok(Json(json!({"sso": sso, "user": name})))
}

pub async fn with_password(
    Bypass(context): Bypass,
    ConnectInfo(peer): ConnectInfo<Peer>,
    headers: HeaderMap,
    Body(request): Body<api::LoginRequest>,
) -> Result<Response, ApiError> {
    cookie::require_same_origin(&headers)?;
    let token = login::with_password(&context, request, peer.0.ip()).await?;
    Ok(session_response(&headers, token))
}

pub async fn accept_invitation(
    Bypass(context): Bypass,
    ConnectInfo(peer): ConnectInfo<Peer>,
    headers: HeaderMap,
    Body(request): Body<api::AcceptInvitation>,
) -> Result<Response, ApiError> {
    cookie::require_same_origin(&headers)?;
    let user = login::invited_user(&context, &request.invitation)?;
    let hash = login::hash_new_password(&context, &user, request.password).await?;
    let token = login::start_session(&context, &user, peer.0.ip(), None, Some(Credential::Password(hash))).await?;
    Ok(session_response(&headers, token))
}

/// Stores an access token in the cookie.
async fn with_token(
    Bypass(context): Bypass,
    headers: HeaderMap,
    Body(request): Body<api::SessionToken>,
) -> Result<Response, ApiError> {
    cookie::require_own_page(&headers)?;
    let token = request.token.unwrap_or_default();
    let principal = context.authenticate(&token).ok_or_else(|| unauthorized("invalid, expired or revoked token"))?;
    let lifetime_ms = if principal.role == Role::Reader { WALLBOARD_COOKIE_MS } else { SESSION_MS };
    let cookie = cookie::set(cookie::SESSION, &token, lifetime_ms, cookie::header_text(&headers, "origin"));
    Ok(([cookie], Json(api::SessionToken { token: None })).into_response())
}

fn session_response(headers: &HeaderMap, token: String) -> Response {
    if !cookie::is_from_page(headers) {
        return Json(api::SessionToken { token: Some(token) }).into_response();
    }
    let cookie = cookie::set_session(&token, cookie::header_text(headers, "origin"));
    ([cookie], Json(api::SessionToken { token: None })).into_response()
}
