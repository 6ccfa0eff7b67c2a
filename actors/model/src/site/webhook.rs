//! Addresses to which the exchange sends its events.

use serde::{Deserialize, Serialize};

use crate::ids::ClientName;
use crate::site::PrivacyLevel;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct WebhookSpec {
    pub url: String,
    /// Types of events; one that ends in `.*` stands for a whole family.
    pub events: Vec<String>,
    /// Only events of this client company.
    pub client: Option<ClientName>,
    /// The address may lie on the machine of a node, or in a private network.
    pub inside: bool,
    /// Certificates of the authorities that may vouch for the host, in PEM; `None` = the usual ones.
    pub authorities: Option<String>,
    /// How much of people outside the events tell.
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
