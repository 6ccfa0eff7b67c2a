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
pub const UNBIND_TIMEOUT: Duration = Duration::from_secs(1);
/// The pause after throttling, a failed commit, or a receipt that overtook the gateway's response.
pub const RETRY_PAUSE: Duration = Duration::from_secs(1);
pub const RECEIPT_ATTEMPTS: u32 = 4;
/// A gateway's response.
pub const RESPONSE_BYTES: u64 = 64 << 10;
/// A sender or message id from a carrier.
pub const ID_CHARACTERS: usize = 128;
/// Partly sent texts whose progress is held in memory, below feature level 3. A further one fails.
pub const PARTIAL_TEXTS: usize = 1_000;
/// The longest validity period at an SMSC, which also covers a handset that is switched off.
pub const VALIDITY: Duration = Duration::from_secs(3 * 86_400);
/// The longest `ValidityPeriod` that Twilio accepts.
pub const TWILIO_VALIDITY: Duration = Duration::from_secs(36_000);
/// SMSCs may reject a shorter validity period although they support the field.
pub const SHORT_VALIDITY: Duration = Duration::from_secs(3_600);
/// Texts whose receipts are checked for faults of the account. At a high rate, they are a sample.
pub const WATCHED_TEXTS: usize = 32;
/// The wait for such a receipt. Some carriers report only failures.
pub const RECEIPT_TIMEOUT: Duration = Duration::from_secs(60);
/// Consecutive texts whose identical rejections count as the account's fault.
pub const REJECTED_STREAK: usize = 3;
/// The same for "undeliverable", which is usually about the recipient.
pub const UNDELIVERABLE_STREAK: usize = 20;
/// Failed health checks after which a text is the probe, in case only the check is broken.
pub const HEALTH_CHECKS: u32 = 8;
/// The media of an MMS together. Further files remain links, as for the next three limits.
pub const MMS_BYTES: u64 = 16 << 20;
/// The time to download them. Twilio abandons a callback after 15 s.
pub const MMS_TIMEOUT: Duration = Duration::from_secs(8);
/// Requests for one file, including redirects and retries.
pub const MMS_REQUESTS: u32 = 5;
/// MMS that a node holds in memory.
pub const MMS_CONCURRENT: usize = 8;
