//! Subscriptions of phones to what the phones of a colleague do (busy lamps, RFC 6665).
//!
//! A row holds everything that another node needs to go on telling the phone. The reports (NOTIFY)
//! are not committed. Their numbers (CSeq) are worked out from the index of the log, so that they
//! rise whichever node sends them.

use std::net::IpAddr;

use serde::{Deserialize, Serialize};

use crate::ids::{Extension, TenantId};
use crate::time::TimeMs;

/// The tenant, the extension whose phone is told, and our tag in the dialog with that phone.
pub type SubscriptionKey = (TenantId, Extension, String);

/// A phone that is told what the phones of an extension do.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SubscriptionRow {
    /// The tenant of both extensions.
    pub tenant: TenantId,
    /// The extension whose phone is told.
    pub by: Extension,
    /// Our tag in the dialog with that phone.
    pub tag: String,
    pub watched: Extension,
    /// The Event header of the phone; each report repeats it.
    pub event: String,
    /// The service address at which it subscribed.
    pub address: IpAddr,
    /// CSeq of the phone's last SUBSCRIBE.
    pub cseq: u32,
    /// Index of the log entry that made the subscription.
    pub begun: u64,
    /// Index of the entry that renewed it last. The phone is told after each.
    pub renewed: u64,
    /// When the subscription ends unless the phone renews it.
    pub until: TimeMs,
    /// The SIP dialog with the phone, as another node reads it.
    pub dialog: Vec<u8>,
}

impl SubscriptionRow {
    /// The row of a subscription that the log entry at this index begins.
    pub fn new(wish: Subscribe, index: u64, until: TimeMs) -> Self {
        Self {
            tenant: wish.tenant,
            by: wish.by,
            tag: wish.tag,
            watched: wish.watched,
            event: wish.event,
            address: wish.address,
            cseq: wish.cseq,
            begun: index,
            renewed: index,
            until,
            dialog: wish.dialog,
        }
    }

    pub fn key(&self) -> SubscriptionKey {
        (self.tenant.clone(), self.by.clone(), self.tag.clone())
    }

    /// The number (CSeq) of a report about the state at this index of the log: 1 at the entry that
    /// began the subscription, and one more for each further entry. `None` above the highest number
    /// that SIP allows (RFC 3261 §8.1.1.5), which a busy cluster reaches after a hundred days.
    pub fn cseq_at(&self, index: u64) -> Option<u32> {
        let entries = index.checked_sub(self.begun)?;
        let number = u32::try_from(entries).ok()?.checked_add(1)?;
        (number < 1 << 31).then_some(number)
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Subscribe {
    /// The tenant of both extensions.
    pub tenant: TenantId,
    /// The extension whose phone wants to be told.
    pub by: Extension,
    /// Our tag in the dialog.
    pub tag: String,
    pub watched: Extension,
    pub event: String,
    /// The service address it came to.
    pub address: IpAddr,
    pub cseq: u32,
    /// Lifetime, s; 0 ends the subscription.
    pub expires_s: u32,
    /// The SIP dialog with the phone, as another node reads it.
    pub dialog: Vec<u8>,
    /// True if the phone renews a subscription that it has, false if it begins one.
    pub is_renewal: bool,
}
