//! The embedded desktop: its frame, its login popup, and the script for the host page.
//!
//! The frame exchanges messages only with the origin in its URL, which is checked here. The browser checks the actual
//! ancestors against `frame-ancestors`.

use axum::Router;
use axum::extract::Query;
use axum::http::{HeaderMap, HeaderValue, StatusCode, header};
use axum::response::{IntoResponse, Response};
use axum::routing::{MethodRouter, get};
use serde::Deserialize;
use strowger_service::reader::{ApiState, Bypass};

use super::pages;

/// The error for a disallowed origin. It is sent as plain text without `frame-ancestors`, so that the integrator can
/// read it inside the frame.
const EMBED_DENIED: &str =
    "This website may not embed the agent desktop. Add its origin to embed_origins under [tenant].\n";

#[derive(Deserialize)]
struct FrameQuery {
    #[serde(default)]
    origin: String,
}

pub(super) fn routes() -> Router<ApiState> {
    Router::new()
        .route("/agent/embed", get(frame))
        .route("/agent/embed/login", get(popup))
        .route(
            "/agent/embed.js",
            host_file("text/javascript; charset=utf-8", include_str!("../../../../../web/embed/host.js")),
        )
        .route(
            "/agent/embed.d.ts",
            host_file("text/plain; charset=utf-8", include_str!("../../../../../web/embed/embed.d.ts")),
        )
}

/// Removes the COOP header, so that the login popup can reach the frame that opened it.
pub(crate) async fn keep_opener(mut response: Response) -> Response {
    response.headers_mut().remove("cross-origin-opener-policy");
    response
}

async fn frame(Bypass(context): Bypass, headers: HeaderMap, Query(query): Query<FrameQuery>) -> Response {
    let allowed = context.site().map(|site| site.embed_origins.clone()).unwrap_or_default();
    if !allowed.iter().any(|pattern| origin_matches(pattern, &query.origin)) {
        return (StatusCode::FORBIDDEN, EMBED_DENIED).into_response();
    }
    let mut response = pages::asset_response(&context, &headers, "embed.html");
    let ancestors = format!("frame-ancestors {}", allowed.join(" "));
    if let Some(policy) = response.headers_mut().get_mut(header::CONTENT_SECURITY_POLICY) {
        let text = String::from_utf8_lossy(policy.as_bytes()).replace("frame-ancestors 'none'", &ancestors);
        if let Ok(widened) = HeaderValue::from_str(&text) {
            *policy = widened;
        }
    }
    response
}

async fn popup(Bypass(context): Bypass, headers: HeaderMap) -> Response {
    keep_opener(pages::asset_response(&context, &headers, "embed/popup.html")).await
}

fn host_file(media_type: &'static str, text: &'static str) -> MethodRouter<ApiState> {
    let headers = [
        ("content-type", media_type),
        ("cache-control", "no-cache"),
        ("x-content-type-options", "nosniff"),
        // Browsers fetch modules with CORS.
        ("access-control-allow-origin", "*"),
    ];
    get(move || async move { (headers, text) })
}

fn origin_matches(allowed: &str, origin: &str) -> bool {
    let Some((scheme, domain)) = allowed.split_once('*') else {
        return allowed == origin;
    };
    let is_host_byte = |byte: u8| byte.is_ascii_alphanumeric() || b".-_".contains(&byte);
    origin
        .strip_prefix(scheme)
        .and_then(|host| host.strip_suffix(domain))
        .is_some_and(|subdomain| subdomain.bytes().all(is_host_byte))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn wildcard_matches_only_subdomains() {
        let allowed = "https://*.example.com";
        assert!(origin_matches(allowed, "https://eu.crm.example.com"));
        for other in [
            "https://example.com",
            "https://notexample.com",
            "http://crm.example.com",
            "https://crm.example.com:8443",
            "https://other.example/.example.com",
        ] {
            assert!(!origin_matches(allowed, other), "{other}");
        }
    }
}
