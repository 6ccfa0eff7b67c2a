//! Webhook endpoints.

use serde::{Deserialize, Serialize};

use crate::ids::ClientName;
use crate::site::PrivacyLevel;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct WebhookSpec {
    pub url: String,
    /// The subscribed event types; a trailing `.*` is a wildcard.
    pub events: Vec<String>,
    /// Restricts delivery to this client's events.
    pub client: Option<ClientName>,
    /// Allows a loopback or private address.
    #[serde(rename = "inside")]
    pub allow_private: bool,
    /// CA certificates (PEM); `None` uses the default roots.
    #[serde(rename = "authorities")]
    pub ca_certs: Option<String>,
    /// The privacy level of event payloads.
    #[serde(rename = "shows", default, skip_serializing_if = "crate::encoding::is_default")]
    pub privacy: PrivacyLevel,
    /// The maximum number of concurrent requests. Events are delivered strictly in order unless this exceeds 1.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub concurrency: Option<u32>,
    /// Call events are sent as OpenTelemetry spans.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub otlp: bool,
}

impl WebhookSpec {
    pub fn subscribes_to(&self, kind: &str) -> bool {
        self.events.iter().any(|pattern| match pattern.strip_suffix('*') {
            Some(prefix) => kind.starts_with(prefix),
            None => kind == pattern,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn wildcard_matches_an_event_prefix() {
        let spec =
            WebhookSpec { events: vec!["call.ended".to_owned(), "agent.*".to_owned()], ..WebhookSpec::default() };
        for (kind, expected) in [("call.ended", true), ("call.queued", false), ("agent.state", true), ("agents", false)]
        {
            assert_eq!(spec.subscribes_to(kind), expected, "{kind}");
        }
    }
}
