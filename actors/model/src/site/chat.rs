//! Settings specific to web chat accounts.

use ipnet::IpNet;
use serde::{Deserialize, Serialize};
use smart_default::SmartDefault;

/// The widget's texts, and the limits of anonymous visitors.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, SmartDefault)]
pub struct ChatSpec {
    /// The websites that may embed it, in lower case: an origin, `https://*.DOMAIN`, or `*`.
    pub origins: Vec<String>,
    pub title: String,
    /// The text above the first message.
    pub greeting: String,
    /// Reverse proxies whose X-Forwarded-For is trusted.
    pub proxies: Vec<IpNet>,
    /// Open widgets per client address and node.
    #[default(50)]
    pub connections_per_address: usize,
    /// New conversations per client address and node.
    #[default(30)]
    pub chats_per_hour: u32,
    /// Requests per client address and node.
    #[default(120)]
    pub messages_per_minute: u32,
    /// E.164 prefixes to which visitors may request a callback; empty disables callbacks.
    pub callback_numbers: Vec<String>,
    /// The caller ID of those calls.
    pub callback_caller_id: String,
    /// Callbacks in any 24 hours, cluster-wide.
    #[default(50)]
    pub callbacks_per_day: usize,
    /// Images that a visitor may send in one chat; 0 disables uploads.
    #[default(default_images())]
    #[serde(default = "default_images", skip_serializing_if = "is_default_images")]
    pub pictures_per_chat: usize,
}

fn default_images() -> usize {
    10
}

fn is_default_images(count: &usize) -> bool {
    *count == default_images()
}

impl ChatSpec {
    /// True if a page with this Origin header may embed the chat.
    pub fn allows_origin(&self, origin: &str) -> bool {
        self.origins.iter().any(|allowed| match allowed.split_once('*') {
            Some((scheme, domain)) => origin.strip_prefix(scheme).is_some_and(|host| host.ends_with(domain)),
            None => allowed == origin,
        })
    }
}
