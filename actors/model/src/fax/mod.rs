//! Sending and receiving faxes. A fax is stored as a conversation whose first message holds the document. Outbound
//! faxes wait in the conversation outbox.

mod stages;

use serde::{Deserialize, Serialize};

use crate::conversation::{InboundMessage, MessageId};
use crate::ids::{InteractionId, LegId, TenantId};
use crate::time::TimeMs;

pub mod header {
    pub const PAGES: &str = "pages";
    /// `t38` or `g711`.
    pub const TRANSPORT: &str = "transport";
    /// The modem speed.
    pub const BIT_RATE: &str = "bit-rate";
    pub const REMOTE_ID: &str = "remote-id";
    /// The last call.
    pub const CALL: &str = "call";
    /// Inbound: why pages may be missing.
    pub const PARTIAL: &str = "partial";
    /// Outbound: the number in dial plan format.
    pub const DIAL: &str = "dial";
    /// Outbound: attempts that were answered and then failed.
    pub const FAILURES: &str = "failures";
    /// Outbound: the calls that did not count as attempts, encoded as first call, count, strikes and calls that rang.
    pub const REFUNDS: &str = "refunds";
    /// Outbound: present if an attempt left no result.
    pub const UNCONFIRMED: &str = "unconfirmed";
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FaxCall {
    pub line: String,
    /// The outbound attempt; `None` when receiving.
    pub attempt: Option<FaxAttempt>,
    /// The leg that ends at the modem; `None` while the recipient rings.
    pub leg: Option<LegId>,
    /// The ring timeout, and then the maximum duration.
    pub until: TimeMs,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FaxAttempt {
    pub message: MessageId,
    /// Counts from 1.
    pub number: u32,
    /// Earlier transmissions that failed.
    pub failures: u32,
}

/// A received fax that has not been e-mailed yet.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FaxMailRow {
    pub id: InteractionId,
    pub tenant: TenantId,
    pub line: String,
}

/// A result from a node. It may arrive after the call has ended.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum FaxChange {
    /// Pages were received. The line decides the queue and routing.
    Received(Box<InboundMessage>),
    /// A transmission is over.
    Transmitted {
        attempt: FaxAttempt,
        /// Headers that describe it.
        details: Vec<(String, String)>,
        /// `None` if every page was confirmed.
        error: Option<String>,
    },
    /// A received fax no longer needs to be e-mailed.
    Mailed(InteractionId),
}

pub fn subject(pages: u32) -> String {
    format!("Fax, {pages} {}", if pages == 1 { "page" } else { "pages" })
}
