//! One-click unsubscribe (RFC 8058). The token in the path is the credential.

use axum::Router;
use axum::extract::Path;
use axum::http::{HeaderMap, Method, header};
use axum::response::{Html, IntoResponse};
use axum::routing::get;
use strowger_background::channels::Subscriber;
use strowger_service::error::{self, ApiError};
use strowger_service::reader::{ApiState, Bypass};

pub(crate) fn public_routes() -> Router<ApiState> {
    Router::new()
        .route("/unsubscribe/{token}", get(unsubscribe).post(unsubscribe))
        .layer(axum::middleware::from_fn(error::enforce_timeout))
        .layer(axum::middleware::map_response(error::rejection_to_json))
}

/// Link scanners fetch every URL in a message, so GET only shows the form.
async fn unsubscribe(
    Bypass(context): Bypass,
    Path(token): Path<String>,
    method: Method,
    headers: HeaderMap,
) -> Result<impl IntoResponse, ApiError> {
    let subscriber = Subscriber::from_token(&context, &token).ok_or_else(|| ApiError::not_found("unsubscribe link"))?;
    let accepted = headers.get(header::ACCEPT_LANGUAGE);
    let (language, title, done) = match accepted.is_some_and(|value| value.as_bytes().starts_with(b"zh")) {
        true => ("zh", "退订", "您已退订。"),
        false => ("en", "Unsubscribe", "You have been unsubscribed."),
    };
    let content = if method == Method::POST {
        subscriber.suppress(&context, "unsubscribed by link").await?;
        format!("<p>{done}</p>")
    } else {
        format!("<form method=post><button name=List-Unsubscribe value=One-Click>{title}</button></form>")
    };
    let page = format!(
        "<!doctype html><html lang={language}><meta name=viewport content=\"width=device-width\">\
         <title>{title}</title><main><h1>{title}</h1>{content}</main></html>"
    );
    let policy = "default-src 'none'; frame-ancestors 'none'";
    Ok(([(header::CACHE_CONTROL, "no-store"), (header::CONTENT_SECURITY_POLICY, policy)], Html(page)))
}
