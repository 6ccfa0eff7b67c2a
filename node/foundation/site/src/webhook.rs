//! The `[[webhook]]` section.

use std::net::IpAddr;

use axum::http::Uri;
use strowger_model::ids::WebhookName;
use strowger_model::site::WebhookSpec;
use strowger_platform::egress::{is_internal, signing_key};
use strowger_platform::operator_error::{OperatorError, code};
use strowger_platform::toml_reader::{Located, Section};

use super::carrier::parse_password;
use super::keys::SiteKey;
use super::read::{SiteReader, check_limit, insert_unique, invalid_value, read_name, value_error};
use super::{bind, display};
use crate::limits;

type WebhookKey = SiteKey<WebhookSpec>;

pub(super) const WEBHOOK: &[WebhookKey] = &[
    WebhookKey::manual("name", "\"shop\"", "webhook name").since(1).required(),
    WebhookKey::bound(
        "url",
        "\"https://shop.example/calls\"",
        "URL that receives events as JSON",
        |hook| bind::checked(&mut hook.url, check_url),
    ).since(1)
    .details(
        "It must use HTTPS, with a certificate that is trusted publicly or through `ca_file`. To prevent SSRF, \
         redirects are not followed, and hosts that resolve to local or private addresses are rejected, unless \
         `allow_private` is set.",
    )
    .required(),
    WebhookKey::texts(
        "events",
        "[\"call.ended\", \"callback.*\"]",
        "event types to send, as shown by `strowger events`; `call.*` matches all call events. Empty if only case actions use the webhook",
        |_, hook, texts| {
            for text in texts {
                check_event_type(&text)?;
                if hook.events.len() >= limits::WEBHOOK_EVENTS_MAX {
                    let next = "use a wildcard such as call.*";
                    return Err(value_error("too many event types", next, text.location));
                }
                hook.events.push(text.value);
            }
            Ok(())
        },
    ).since(1)
    .required()
    .display_with(|hook| display::list(&hook.events)),
    WebhookKey::manual(
        "secret_file",
        "\"shop.secret\"",
        "file containing only the secret that signs each request; stored encrypted and never displayed",
    ).since(1)
    .details(
        "The key is the literal secret or, after a `whsec_` prefix, the base64-decoded remainder.",
    )
    .required(),
    WebhookKey::bound(
        "client",
        "\"acme\"",
        "restricts events to this client",
        |hook| bind::client(&mut hook.client),
    ).since(1),
    WebhookKey::bound(
        "ca_file",
        "\"company-ca.pem\"",
        "CA certificates (PEM) that replace the default trust store",
        |hook| bind::ca_file(&mut hook.ca_certs),
    ).since(1),
    WebhookKey::flag(
        "allow_private",
        "false",
        "whether the URL may use a loopback or private address, such as 127.0.0.1 or 192.168.1.4, \
         and `http:`. Otherwise these are blocked",
        |hook| &mut hook.allow_private,
    ).since(1)
    .details(
        "Any node may send, so a loopback receiver must run on every node.",
    ),
    WebhookKey::enumeration(
        "show_numbers",
        "\"full\"",
        "external parties in events: `full`, `last 4` (last four digits) or `none` (no numbers or names)",
        |hook| &mut hook.privacy,
    ).since(1),
    WebhookKey::number(
        "concurrency",
        "32",
        1..=128,
        "maximum concurrent requests. Above 1, events are ordered per call, conversation or agent; \
         otherwise all are in order",
        |hook| &mut hook.concurrency,
    ).since(3)
    .details(
        "With one request at a time, a receiver that takes 300 ms gets three events a second. Allow twice the \
         events per second times the response time in seconds.",
    ),
    WebhookKey::flag("otlp", "false", "whether to send each call as an OpenTelemetry trace (OTLP/HTTP with JSON)", |hook| &mut hook.otlp)
        .since(4)
        .details(
            "`url` is a collector's `/v1/traces`, and `events` must include `call.ended`, which gives a span for the call \
             and each of its legs and segments. Every other call event adds a span without duration, such as \
             `call.moved` for a failover.",
        ),
];

pub(super) fn check_url(text: &Located<String>) -> Result<(), OperatorError> {
    let uri: Option<Uri> = text.value.parse().ok();
    let is_valid = uri.as_ref().is_some_and(|uri| {
        let is_http = matches!(uri.scheme_str(), Some("https" | "http"));
        let has_userinfo = uri.authority().is_some_and(|authority| authority.as_str().contains('@'));
        is_http && uri.host().is_some_and(|host| !host.is_empty()) && !has_userinfo
    });
    if is_valid && text.value.len() <= limits::WEBHOOK_URL_BYTES && !text.value.contains('#') {
        return Ok(());
    }
    let next = "use a URL such as https://shop.example/calls";
    Err(invalid_value(text, "a valid destination URL", next))
}

/// Returns an error message and hint if a URL is unencrypted or has a private address. `allow_private` permits both;
/// see [`WebhookSpec`].
pub(super) fn rejection_reason(url: &str, allow_private: bool) -> Option<(&'static str, &'static str)> {
    let uri: Uri = url.parse().unwrap_or_default();
    let host = uri.host().unwrap_or_default().trim_matches(['[', ']']);
    let is_private = host == "localhost" || host.parse::<IpAddr>().is_ok_and(is_internal);
    if allow_private {
        None
    } else if uri.scheme_str() == Some("http") {
        let what = "data would be sent to this URL unencrypted";
        Some((what, "use an https URL"))
    } else if is_private {
        let what = "the URL has a loopback or private address";
        Some((what, "add allow_private = true to allow it"))
    } else {
        None
    }
}

fn check_event_type(text: &Located<String>) -> Result<(), OperatorError> {
    let stem = text.value.strip_suffix('*').unwrap_or(&text.value);
    let is_valid_char = |c: char| c.is_ascii_lowercase() || matches!(c, '.' | '_');
    let is_type_prefix = stem.ends_with('.') && stem.len() > 1;
    let is_well_formed = stem.chars().all(is_valid_char) && text.value.len() <= 64;
    if is_well_formed && (is_type_prefix == text.value.ends_with('*')) && !stem.is_empty() {
        return Ok(());
    }
    let next = "use a type such as call.ended or call.*; see `strowger events`";
    Err(invalid_value(text, "a valid event type", next))
}

impl SiteReader<'_> {
    pub(super) fn webhook(&mut self, mut section: Section<'_, '_>) -> Result<(), OperatorError> {
        let spec = self.read_keys(&[WEBHOOK], &mut section)?;
        let name = read_name(&mut section, "name")?;
        let location = section.location_of("url");
        if let Some((what, next)) = rejection_reason(&spec.url, spec.allow_private) {
            return Err(value_error(what, next, location));
        }
        if spec.otlp && !(spec.subscribes_to("call.ended") && spec.events.iter().all(|kind| kind.starts_with("call.")))
        {
            let what = "an OTLP webhook needs call.ended, and takes only call events";
            return Err(value_error(what, "use events = [\"call.*\"]", section.location_of("events")));
        }
        let path = section.required("secret_file")?;
        let secret = parse_password(&path, self.attachment(&path)?)?;
        check_signing_secret(&path, &secret)?;
        let webhook_name = WebhookName::from(name.value.as_str());
        self.parsed.webhooks.insert(webhook_name, secret);
        let webhooks = &mut self.parsed.site.webhooks;
        check_limit(webhooks.len(), limits::WEBHOOKS_MAX, "webhooks", &location)?;
        insert_unique(webhooks, "webhook", &name, spec)
    }
}

pub(super) fn check_signing_secret(path: &Located<String>, secret: &str) -> Result<(), OperatorError> {
    if signing_key(secret).is_none() {
        let what = format!("the secret in \"{}\" is incomplete", path.value);
        let next = "copy it again: whsec_ must be followed by base64";
        return Err(OperatorError::new(code::SITE_ATTACHMENT, what, next).at(path.location.clone()));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::super::read;

    #[test]
    fn validates_webhook_urls_and_event_types() {
        let site = |lines: &str| {
            let text = format!(
                "[cluster]\nservice_addresses = [\"192.0.2.1\"]\n[tenant]\nname = \"t\"\n\
                 domain = \"t.example\"\n[[webhook]]\nname = \"a\"\nsecret_file = \"s\"\n{lines}"
            );
            let files = BTreeMap::from([("s".to_owned(), b"geheim\n".to_vec())]);
            read("site.toml", &text, &files).map(|_| ())
        };
        let events = "events = [\"call.ended\", \"agent.*\"]";
        for (lines, expected) in [
            (format!("url = \"https://shop.example/a?b=1\"\n{events}"), ""),
            (format!("url = \"http://127.0.0.1:9\"\ninside = true\n{events}"), ""),
            (format!("url = \"http://shop.example\"\n{events}"), "unencrypted"),
            (format!("url = \"https://[::1]/\"\n{events}"), "allow_private = true"),
            (format!("url = \"https://169.254.1.1/\"\n{events}"), "allow_private = true"),
            (format!("url = \"https://192.168.1.4/\"\n{events}"), "allow_private = true"),
            (format!("url = \"https://a:b@shop.example/\"\n{events}"), "is not a valid destination URL"),
            ("url = \"https://s.example/\"\nevents = [\"call*\"]".to_owned(), "valid event type"),
            ("url = \"https://s.example/\"\nevents = [\"*\"]".to_owned(), "valid event type"),
            ("url = \"https://s.example/\"".to_owned(), "is missing `events`"),
        ] {
            let message = site(&lines).map_or_else(|error| error.to_string(), |()| String::new());
            let is_expected = if expected.is_empty() { message.is_empty() } else { message.contains(expected) };
            assert!(is_expected, "{lines}: {message}");
        }
    }
}
