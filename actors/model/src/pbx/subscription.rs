//! BLF subscriptions (RFC 6665).
//!
//! A row holds everything that another node needs to keep sending NOTIFYs after a failover. NOTIFYs are not committed.
//! Their CSeq is derived from the log index, so it increases whichever node sends them.

use std::net::IpAddr;

use serde::{Deserialize, Serialize};

use crate::ids::{Extension, TenantId};
use crate::time::TimeMs;

/// The tenant, the subscribing extension, and our dialog tag.
pub type SubscriptionKey = (TenantId, Extension, String);

/// A phone's subscription to an extension's dialog state.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SubscriptionRow {
    /// The tenant of both extensions.
    pub tenant: TenantId,
    #[serde(rename = "by")]
    pub subscriber: Extension,
    /// Our dialog tag.
    pub tag: String,
    pub watched: Extension,
    /// The Event header of the SUBSCRIBE, echoed in each NOTIFY.
    pub event: String,
    /// The service address at which it subscribed.
    pub address: IpAddr,
    /// CSeq of the phone's last SUBSCRIBE.
    pub cseq: u32,
    /// Log index of the initial SUBSCRIBE.
    #[serde(rename = "begun")]
    pub created_index: u64,
    /// Log index of the last refresh. Each refresh triggers a NOTIFY.
    #[serde(rename = "renewed")]
    pub refreshed_index: u64,
    /// Expiry time, unless refreshed.
    pub until: TimeMs,
    /// The serialised SIP dialog, for failover.
    pub dialog: Vec<u8>,
}

impl SubscriptionRow {
    /// Creates the row for a subscription committed at log index `index`.
    pub fn new(request: Subscribe, index: u64, until: TimeMs) -> Self {
        Self {
            tenant: request.tenant,
            subscriber: request.subscriber,
            tag: request.tag,
            watched: request.watched,
            event: request.event,
            address: request.address,
            cseq: request.cseq,
            created_index: index,
            refreshed_index: index,
            until,
            dialog: request.dialog,
        }
    }

    pub fn key(&self) -> SubscriptionKey {
        (self.tenant.clone(), self.subscriber.clone(), self.tag.clone())
    }

    /// The CSeq of a NOTIFY for the state at this log index: 1 at the entry that created the subscription, plus one for
    /// each later entry. Returns `None` once that exceeds SIP's maximum CSeq (RFC 3261 §8.1.1.5), which takes about 100
    /// days on a busy cluster.
    pub fn cseq_at(&self, index: u64) -> Option<u32> {
        let entries = index.checked_sub(self.created_index)?;
        let number = u32::try_from(entries).ok()?.checked_add(1)?;
        (number < 1 << 31).then_some(number)
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Subscribe {
    /// The tenant of both extensions.
    pub tenant: TenantId,
    #[serde(rename = "by")]
    pub subscriber: Extension,
    /// Our dialog tag.
    pub tag: String,
    pub watched: Extension,
    pub event: String,
    /// The service address that received the SUBSCRIBE.
    pub address: IpAddr,
    pub cseq: u32,
    /// Lifetime, s; 0 ends the subscription.
    pub expires_s: u32,
    /// The serialised SIP dialog, for failover.
    pub dialog: Vec<u8>,
    /// True for a refresh, false for an initial SUBSCRIBE.
    pub is_renewal: bool,
}
