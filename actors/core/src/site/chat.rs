//! The settings that only web chat accounts have.

use ipnet::IpNet;
use serde::{Deserialize, Serialize};

/// The widget's texts, and the limits of anonymous visitors.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ChatSpec {
    /// The websites that may embed it, in lower case: an origin, `https://*.DOMAIN`, or `*`.
    pub origins: Vec<String>,
    /// The widget's heading.
    pub title: String,
    /// The text above the first message.
    pub greeting: String,
    /// Reverse proxies whose X-Forwarded-For is trusted.
    pub proxies: Vec<IpNet>,
    /// Open widgets per client address and node.
    pub connections_per_address: usize,
    /// New conversations per client address and node.
    pub chats_per_hour: u32,
    /// Requests per client address and node.
    pub messages_per_minute: u32,
    /// E.164 prefixes that visitors may have called; empty disables callbacks.
    pub callback_numbers: Vec<String>,
    /// The caller ID of those calls.
    pub callback_caller_id: String,
    /// Callbacks in any 24 hours, cluster-wide.
    pub callbacks_per_day: usize,
}

impl Default for ChatSpec {
    fn default() -> Self {
        Self {
            origins: Vec::new(),
            title: String::new(),
            greeting: String::new(),
            proxies: Vec::new(),
            connections_per_address: 50,
            chats_per_hour: 30,
            messages_per_minute: 120,
            callback_numbers: Vec::new(),
            callback_caller_id: String::new(),
            callbacks_per_day: 50,
        }
    }
}

impl ChatSpec {
    /// True if a page with this Origin header may embed the chat.
    pub fn allows_origin(&self, origin: &str) -> bool {
        self.origins
            .iter()
            .any(|allowed| match allowed.split_once('*') {
                Some((scheme, domain)) => origin
                    .strip_prefix(scheme)
                    .is_some_and(|host| host.ends_with(domain)),
                None => allowed == origin,
            })
    }
}
