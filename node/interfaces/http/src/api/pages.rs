//! The web pages for agents and wallboards. Their files are embedded in the binary and need no token, because they
//! contain no data: a page fetches that with the logged-in user's token.
//!
//! When its node fails, a page fails over to another. Its content security policy therefore lists all node addresses,
//! and [`cors`] allows cross-node requests.
//!
//! The desktop in `node/web/desk` is served as written. Only the npm libraries are bundled, by this crate's build
//! script; `vendor` has their lockfile, and `vendor/lucide.js` lists the icons. The user portal (`portal.js`) shares
//! the desktop's store, softphone, voicemail and history.
//!
//! - `packaging/dev/lint/scripts.sh` checks the JSDoc types. The test `typescript` generates `api.d.ts` from OpenAPI,
//!   with each schema that a `types.d.ts` names as `api.Name`.
//! - A button with its shortcut is a row in `actions.js`, and a side tab is a row in `tools.js`.
//! - Input that belongs to one customer goes into `Conversation` (calls) or `Thread` (digital channels), and is saved
//!   by `Autosave`.

use std::hash::{DefaultHasher, Hash, Hasher};
use std::net::IpAddr;
use std::sync::LazyLock;

use axum::Json;
use axum::extract::{Path, Request};
use axum::http::uri::Authority;
use axum::http::{HeaderMap, HeaderName, HeaderValue, Method, StatusCode, header};
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};
use axum::routing::{MethodRouter, get};
use strowger_service::NodeContext;
use strowger_service::error::ApiError;
use strowger_service::reader::{ApiState, Bypass};

pub(super) struct StaticAsset {
    /// Its path below `/page/`.
    pub name: &'static str,
    pub text: &'static str,
}

macro_rules! files {
    ($($name:literal)*) => {
        &[$(StaticAsset { name: $name, text: include_str!(concat!("../../../../web/", $name)) }),*]
    };
}

/// First-party assets.
pub(super) static FILES: &[StaticAsset] = files![
    "agent.html"
    "agent.js"
    "desk/actions.js"
    "desk/agent-history.js"
    "desk/appointment.js"
    "desk/attachments.js"
    "desk/audio.js"
    "desk/autosave.js"
    "desk/case-draft.js"
    "desk/cases.js"
    "desk/click-to-dial.js"
    "desk/compose.js"
    "desk/conversations.js"
    "desk/customers.js"
    "desk/dialog.js"
    "desk/directory.js"
    "desk/editor.js"
    "desk/faq.js"
    "desk/header.js"
    "desk/history.js"
    "desk/inbox.js"
    "desk/key-field.js"
    "desk/keyboard.js"
    "desk/layout.js"
    "desk/leads.js"
    "desk/message-log.js"
    "desk/message.js"
    "desk/notifications.js"
    "desk/overview.js"
    "desk/phone-lock.js"
    "desk/phone-panel.js"
    "desk/presence.js"
    "desk/recipients.js"
    "desk/recovery.js"
    "desk/required-fields.js"
    "desk/saved-call.js"
    "desk/screen-pop.js"
    "desk/script.js"
    "desk/search.js"
    "desk/session.js"
    "desk/settings.js"
    "desk/shortcuts.js"
    "desk/sip-socket.js"
    "desk/softphone.js"
    "desk/stage.js"
    "desk/store.js"
    "desk/summary.js"
    "desk/thread-actions.js"
    "desk/thread-details.js"
    "desk/thread-list.js"
    "desk/thread-panel.js"
    "desk/thread.js"
    "desk/timeline.js"
    "desk/tools.js"
    "desk/transcript.js"
    "desk/ui.js"
    "desk/viewer.js"
    "desk/voicemail.js"
    "desk/waiting.js"
    "desk/wrap-up.js"
    "embed.html"
    "embed.css"
    "embed/bridge.js"
    "embed/frame.js"
    "embed/popup.html"
    "embed/popup.js"
    "embed/storage.js"
    "login.js"
    "login/account.js"
    "login/forms.js"
    "login/invite.js"
    "login/login.js"
    "login/style.css"
    "link.js"
    "retry.js"
    "dom.js"
    "say.js"
    "language.js"
    "navigation.js"
    "theme.css"
    "agent.css"
    "inbox.css"
    "portal.html"
    "portal.css"
    "portal.js"
    "portal/calls.js"
    "portal/forwarding.js"
    "review.html"
    "review.css"
    "review.js"
    "review/comments.js"
    "review/detail.js"
    "review/list.js"
    "review/player.js"
    "review/scorecard.js"
    "review/store.js"
    "review/transcript.js"
    "wall.html"
    "wall.js"
    "wall.css"
];

macro_rules! bundles {
    ($($name:literal => $file:literal)*) => {
        &[$(StaticAsset { name: $name, text: include_str!(concat!(env!("OUT_DIR"), "/", $file)) }),*]
    };
}

/// The npm libraries, as `build.rs` bundles them.
static LIBRARIES: &[StaticAsset] = bundles![
    "jssip.js" => "jssip.js"
    "vendor/htm.js" => "htm.js"
    "vendor/lucide.js" => "lucide.js"
    "vendor/preact.js" => "preact.js"
];

/// A path prefix below `/page/` that is derived from the assets' content, so that browsers can cache them indefinitely.
/// Pages with a softphone use it: over a slow link, revalidating each module would make a reload take longer than the
/// call's RTP timeout.
static VERSION: LazyLock<String> = LazyLock::new(|| {
    let mut hasher = DefaultHasher::new();
    for file in FILES.iter().chain(LIBRARIES) {
        file.text.hash(&mut hasher);
    }
    format!("v-{:x}/", hasher.finish())
});

impl StaticAsset {
    fn content_type(&self) -> &'static str {
        match self.name.rsplit('.').next() {
            Some("html") => "text/html; charset=utf-8",
            Some("css") => "text/css; charset=utf-8",
            _ => "text/javascript; charset=utf-8",
        }
    }
}

pub async fn serve_asset(Bypass(context): Bypass, headers: HeaderMap, Path(name): Path<String>) -> Response {
    asset_response(&context, &headers, &name)
}

pub(super) fn page(name: &'static str) -> MethodRouter<ApiState> {
    get(move |Bypass(context): Bypass, headers: HeaderMap| async move { asset_response(&context, &headers, name) })
}

pub(super) fn asset_response(context: &NodeContext, request_headers: &HeaderMap, name: &str) -> Response {
    let caching = match name.starts_with(VERSION.as_str()) {
        true => "max-age=31536000, immutable",
        false => "no-cache",
    };
    // During an upgrade, a page may ask for another build's version.
    let versioned = name.strip_prefix("v-").and_then(|rest| rest.split_once('/'));
    let name = versioned.map_or(name, |(_, name)| name);
    let mut files = FILES.iter().chain(LIBRARIES);
    let Some(file) = files.find(|file| file.name == name) else {
        return ApiError::not_found(format!("file {name}")).into_response();
    };
    let policy =
        content_security_policy(&node_addresses(context), request_port(request_headers), &context.websocket_urls());
    let opener = HeaderName::from_static("cross-origin-opener-policy");
    let headers = [
        (header::CONTENT_TYPE, file.content_type()),
        (header::CACHE_CONTROL, caching),
        (header::CONTENT_SECURITY_POLICY, policy.as_str()),
        (header::X_CONTENT_TYPE_OPTIONS, "nosniff"),
        (header::REFERRER_POLICY, "no-referrer"),
        // Prevents an opener from keeping a reference to this window.
        (opener, "same-origin-allow-popups"),
    ];
    if matches!(name, "agent.html" | "embed.html" | "portal.html") {
        let page = file.text.replace("/page/", &format!("/page/{}", *VERSION));
        return (headers, page).into_response();
    }
    (headers, file.text).into_response()
}

/// The port on which the browser reached this node. All nodes serve the same port.
pub(super) fn request_port(request_headers: &HeaderMap) -> Option<u16> {
    let host = request_headers.get(header::HOST)?.to_str().ok()?;
    host.parse::<Authority>().ok()?.port_u16()
}

/// The content security policy (CSP level 3): load resources from this node only, connect to `nodes` and to the
/// softphone's `sip_servers`, and forbid framing.
pub(super) fn content_security_policy(nodes: &[IpAddr], port: Option<u16>, sip_servers: &[String]) -> String {
    let port = port.map(|port| format!(":{port}")).unwrap_or_default();
    let mut connect_src = "'self'".to_owned();
    // CSP source expressions cannot contain IPv6 addresses.
    for node in nodes.iter().filter(|node| node.is_ipv4()) {
        let [http, ws] = match node.is_loopback() {
            true => ["http", "ws"],
            false => ["https", "wss"],
        };
        connect_src.push_str(&format!(" {http}://{node}{port} {ws}://{node}{port}"));
    }
    for server in sip_servers.iter().filter(|server| !server.contains('[')) {
        connect_src.push_str(&format!(" {server}"));
    }
    format!(
        "default-src 'self'; connect-src {connect_src}; base-uri 'none'; form-action 'none'; \
         img-src 'self' blob:; media-src 'self' blob:; frame-src blob:; \
         frame-ancestors 'none'; object-src 'none'; require-trusted-types-for 'script'"
    )
}

/// The nodes' API addresses, with those that are up first.
pub(super) fn node_addresses(context: &NodeContext) -> Vec<IpAddr> {
    let state = context.state.read();
    let nodes = state.nodes.values().map(|row| (!row.up, row.address));
    let mut nodes: Vec<(bool, IpAddr)> = nodes.collect();
    nodes.sort_unstable();
    nodes.into_iter().map(|(_, address)| address).collect()
}

pub async fn addresses(Bypass(context): Bypass) -> Json<Vec<String>> {
    let nodes = node_addresses(&context);
    Json(nodes.iter().map(ToString::to_string).collect())
}

/// Allows cross-origin requests (CORS). They still need a token, which browsers never add automatically. Paths outside
/// `/v1/` are excluded, since some of them need no token; the pages' texts are public.
pub async fn cors(request: Request, next: Next) -> Response {
    let (headers, path) = (request.headers(), request.uri().path());
    if !headers.contains_key(header::ORIGIN) || !(path.starts_with("/v1/") || path == "/page/language.json") {
        return next.run(request).await;
    }
    let is_preflight =
        request.method() == Method::OPTIONS && headers.contains_key(header::ACCESS_CONTROL_REQUEST_METHOD);
    let mut response = match is_preflight {
        true => StatusCode::NO_CONTENT.into_response(),
        false => next.run(request).await,
    };
    let mut set_header = |name: HeaderName, value: &'static str| {
        let value = HeaderValue::from_static(value);
        response.headers_mut().insert(name, value);
    };
    set_header(header::ACCESS_CONTROL_ALLOW_ORIGIN, "*");
    set_header(header::ACCESS_CONTROL_EXPOSE_HEADERS, "*");
    if is_preflight {
        set_header(header::ACCESS_CONTROL_ALLOW_METHODS, "GET, POST, PUT, PATCH, DELETE");
        set_header(
            header::ACCESS_CONTROL_ALLOW_HEADERS,
            "authorization, content-type, idempotency-key, prefer, strowger-reason",
        );
        // Browsers cache a preflight for at most two hours.
        set_header(header::ACCESS_CONTROL_MAX_AGE, "7200");
    }
    response
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn pages_have_no_external_hosts_or_injection_sinks() {
        for StaticAsset { name, text } in FILES {
            for (at, _) in text.match_indices("://") {
                let rest = &text[at + 3..];
                assert!(rest.starts_with("${"), "{name} names a host: {rest:.40}");
            }
            for banned in [
                "innerHTML",
                "outerHTML",
                "insertAdjacentHTML",
                "document.write",
                "eval(",
                "Function(",
                "javascript:",
                " style=",
                " onclick=",
                "<script>",
                "<style",
            ] {
                assert!(!text.contains(banned), "{name} has {banned}");
            }
        }
    }

    #[test]
    fn referenced_assets_are_served() {
        let files = FILES.iter().chain(LIBRARIES);
        let known: BTreeSet<&str> = files.map(|file| file.name).collect();
        let mut used = BTreeSet::new();
        for StaticAsset { name, text } in FILES {
            let directory = &name[..name.rfind('/').map_or(0, |slash| slash + 1)];
            let code = text.lines().filter(|line| !line.contains("@import"));
            for line in code {
                for (marker, base) in [("\"/page/", ""), ("'./", directory), ("'../", "")] {
                    for rest in line.split(marker).skip(1) {
                        let path = rest.split(['"', '\'']).next().unwrap_or_default();
                        let path = format!("{base}{path}");
                        assert!(known.contains(path.as_str()), "{name} loads {path}");
                        used.insert(path);
                    }
                }
            }
        }
        for library in LIBRARIES {
            assert!(used.contains(library.name), "{} is unused", library.name);
        }
    }

    #[test]
    fn csp_allows_connections_only_to_nodes_and_sip_servers() {
        let nodes: [IpAddr; 2] = [[127, 0, 0, 2].into(), [192, 0, 2, 12].into()];
        let sip_servers = ["wss://192.0.2.20:5443", "wss://[2001:db8::1]:5443"].map(str::to_owned);
        let policy = content_security_policy(&nodes, Some(8080), &sip_servers);
        let expected = "connect-src 'self' http://127.0.0.2:8080 ws://127.0.0.2:8080 \
                      https://192.0.2.12:8080 wss://192.0.2.12:8080 wss://192.0.2.20:5443;";
        assert!(policy.contains(expected), "{policy}");
        assert!(policy.starts_with("default-src 'self';"), "{policy}");
    }
}
