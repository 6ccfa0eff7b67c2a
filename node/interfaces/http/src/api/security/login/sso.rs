//! Single sign-on: the browser redirects to the identity provider and back.

use axum::Json;
use axum::extract::{ConnectInfo, Query};
use axum::http::HeaderMap;
use axum::response::{AppendHeaders, IntoResponse, Redirect, Response};
use serde::Deserialize;
use serde_json::json;
use strowger_platform::operator_error::code;
use strowger_service::error::{ApiError, Body};
use strowger_service::reader::Bypass;
use strowger_service::security::login::oidc::{self, PENDING_MS, PendingSsoLogin, url_encode};

use super::{Peer, cookie};

/// A longer path would overflow the cookie.
const NEXT_BYTES_MAX: usize = 1_024;

#[derive(Deserialize)]
pub(super) struct SsoBeginRequest {
    next: Option<String>,
    invitation: Option<String>,
}

pub(super) async fn begin(
    Bypass(context): Bypass,
    headers: HeaderMap,
    Body(request): Body<SsoBeginRequest>,
) -> Result<Response, ApiError> {
    cookie::require_own_page(&headers)?;
    // The Origin header can be trusted here: the provider accepts only registered redirect URIs, and the cookie is sent
    // back only to this host.
    let origin = cookie::header_text(&headers, "origin")
        .ok_or_else(|| ApiError::bad_request("missing Origin header", "use the login page"))?;
    let next = request.next.filter(|path| is_local_path(path)).unwrap_or_else(|| "/".to_owned());
    let (url, pending) = oidc::begin(&context, origin.to_owned(), next, request.invitation).await?;
    let cookie = cookie::set(cookie::SSO, &pending, PENDING_MS, Some(origin));
    Ok(([cookie], Json(json!({"url": url}))).into_response())
}

/// Prevents an open redirect. Browsers read `\` as `/`, and skip tabs and line breaks.
fn is_local_path(path: &str) -> bool {
    let is_plain = path.bytes().all(|byte| byte.is_ascii_graphic() && byte != b'\\');
    is_plain && path.len() <= NEXT_BYTES_MAX && path.starts_with('/') && !path.starts_with("//")
}

#[derive(Default, Deserialize)]
#[serde(default)]
pub(super) struct SsoCallbackQuery {
    state: String,
    code: Option<String>,
    error: String,
}

pub(super) async fn callback(
    Bypass(context): Bypass,
    ConnectInfo(peer): ConnectInfo<Peer>,
    headers: HeaderMap,
    Query(query): Query<SsoCallbackQuery>,
) -> Response {
    let pending =
        cookie::read(&headers, cookie::SSO).and_then(|sealed| PendingSsoLogin::open(&context, sealed, &query.state));
    let Some(pending) = pending else {
        return Redirect::to(&format!("/login?error={}", code::SSO_FAILED)).into_response();
    };
    let result = match query.code {
        Some(grant) => oidc::finish(&context, &pending, grant, peer.0.ip()).await,
        None => Err(oidc::sso_failure_error(&format!("the provider returned {:.100}", query.error))),
    };
    let origin = Some(pending.origin.as_str());
    let mut cookies = vec![cookie::set(cookie::SSO, "", 0, origin)];
    let target = match (result, &pending.invitation) {
        (Ok(token), _) => {
            cookies.push(cookie::set_session(&token, origin));
            pending.next
        }
        (Err(ApiError(error)), Some(invitation)) => {
            format!("/invite?error={}#{invitation}", error.code)
        }
        (Err(ApiError(error)), None) => format!("/login?error={}&next={}", error.code, url_encode(&pending.next)),
    };
    (AppendHeaders(cookies), Redirect::to(&target)).into_response()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn redirects_stay_on_this_origin() {
        assert!(is_local_path("/wall?queue=main"));
        for path in ["", "//example.com", "/\\example.com", "/\t/example.com", "https://example.com"] {
            assert!(!is_local_path(path), "{path}");
        }
    }
}
