//! The session cookie and its CSRF protection.
//!
//! `SameSite` alone would trust sibling subdomains and other ports, so the origin of each request is checked too.

use axum::extract::Request;
use axum::http::{HeaderMap, HeaderName, header};
use strowger_model::security::user::SESSION_MS;
use strowger_platform::operator_error::code;
use strowger_service::error::ApiError;

pub(super) const SESSION: &str = "strowger_session";
/// The cookie that holds a pending single sign-on attempt.
pub(super) const SSO: &str = "strowger_sso";

pub(super) fn header_text<'h>(headers: &'h HeaderMap, name: &str) -> Option<&'h str> {
    headers.get(name)?.to_str().ok()
}

pub(super) fn read<'h>(headers: &'h HeaderMap, name: &str) -> Option<&'h str> {
    // Split as bytes: cookies of other applications on the domain need not be ASCII.
    let lines = headers.get_all(header::COOKIE).iter();
    let pairs = lines.flat_map(|line| line.as_bytes().split(|byte| *byte == b';'));
    pairs
        .filter_map(|pair| std::str::from_utf8(pair).ok())
        .find_map(|pair| pair.trim().strip_prefix(name)?.strip_prefix('='))
}

/// A `Set-Cookie` header for a page of this origin. Only loopback is served without TLS.
pub(super) fn set(name: &str, value: &str, lifetime_ms: u64, origin: Option<&str>) -> (HeaderName, String) {
    let is_plain = origin.is_some_and(|origin| origin.starts_with("http:"));
    let secure = if is_plain { "" } else { "; Secure" };
    let seconds = lifetime_ms / 1_000;
    (header::SET_COOKIE, format!("{name}={value}; Path=/; Max-Age={seconds}; HttpOnly; SameSite=Lax{secure}"))
}

pub(super) fn set_session(token: &str, origin: Option<&str>) -> (HeaderName, String) {
    set(SESSION, token, SESSION_MS, origin)
}

/// The token in the session cookie.
///
/// # Errors
/// Fails if the request may be cross-site.
pub fn session(request: &Request) -> Result<Option<&str>, ApiError> {
    let headers = request.headers();
    let Some(token) = read(headers, SESSION) else {
        return Ok(None);
    };
    // Other sites may link to pages, but not to the API, where some reads have side effects.
    let is_link = is_navigation(request) && !request.uri().path().starts_with("/v1/");
    if !request.method().is_safe() {
        require_own_page(headers)?;
    } else if !is_link {
        require_same_origin(headers)?;
    }
    Ok(Some(token))
}

/// True for a top-level browser navigation.
pub fn is_navigation(request: &Request) -> bool {
    request.method().is_safe() && header_text(request.headers(), "sec-fetch-dest") == Some("document")
}

/// True if the request has the custom header that our pages send and HTML forms cannot.
pub(super) fn is_from_page(headers: &HeaderMap) -> bool {
    header_text(headers, "x-requested-with") == Some("strowger")
}

pub(super) fn require_own_page(headers: &HeaderMap) -> Result<(), ApiError> {
    require_same_origin(headers)?;
    is_from_page(headers).then_some(()).ok_or_else(cross_site)
}

pub(super) fn require_same_origin(headers: &HeaderMap) -> Result<(), ApiError> {
    let is_same = match (header_text(headers, "sec-fetch-site"), header_text(headers, "origin")) {
        (Some(site), _) => matches!(site, "same-origin" | "none"),
        // WebSocket handshakes may lack fetch metadata, but always have an origin.
        (None, Some(origin)) => {
            origin.split_once("://").is_some_and(|(_, host)| Some(host) == header_text(headers, "host"))
        }
        (None, None) => true,
    };
    is_same.then_some(()).ok_or_else(cross_site)
}

fn cross_site() -> ApiError {
    let next = "send it from the same origin with `X-Requested-With: strowger`, or use a bearer token";
    ApiError::new(code::CROSS_SITE, "the request failed the CSRF check", next)
}
