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
    pub inside: bool,
    /// CA certificates (PEM); `None` uses the default roots.
    pub authorities: Option<String>,
    /// The privacy level of event payloads.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub shows: PrivacyLevel,
    /// Simultaneous requests. Unless it exceeds 1, events keep their total order.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub concurrency: Option<u32>,
}

impl WebhookSpec {
    pub fn subscribes_to(&self, kind: &str) -> bool {
        self.events.iter().any(|wanted| match wanted.strip_suffix('*') {
            Some(family) => kind.starts_with(family),
            None => kind == wanted,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_star_stands_for_a_family() {
        let spec =
            WebhookSpec { events: vec!["call.ended".to_owned(), "agent.*".to_owned()], ..WebhookSpec::default() };
        for (kind, is_wanted) in
            [("call.ended", true), ("call.queued", false), ("agent.state", true), ("agents", false)]
        {
            assert_eq!(spec.subscribes_to(kind), is_wanted, "{kind}");
        }
    }
}
