//! Limits of SMS connectors.

use std::time::Duration;

/// A PDU with the largest `message_payload`. A longer one ends the session.
pub const PDU_BYTES: usize = 66 << 10;
/// Unacknowledged texts, and receipts, per session. The SMSC is asked to redeliver further ones.
pub const WINDOW: usize = 256;
/// For a connection, or a response from the carrier.
pub const TIMEOUT: Duration = Duration::from_secs(20);
/// Between `enquire_link` requests; SMSCs commonly drop a bind after a minute of silence.
pub const KEEPALIVE: Duration = Duration::from_secs(25);
/// A message that a failed node was sending becomes unknown after this.
pub const LEASE: Duration = Duration::from_secs(30);
/// Attempts at a throttled part.
pub const THROTTLED_ATTEMPTS: u32 = 15;
/// The pause after each, and after a receipt that overtook the gateway's response.
pub const RETRY_PAUSE: Duration = Duration::from_secs(1);
/// Attempts to match such a receipt.
pub const RECEIPT_ATTEMPTS: u32 = 4;
/// A gateway's response.
pub const RESPONSE_BYTES: u64 = 64 << 10;
/// A sender or message id from a carrier.
pub const ID_CHARACTERS: usize = 128;
