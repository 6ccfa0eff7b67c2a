//! Limits of SMS connectors.

use std::time::Duration;

/// Fits a PDU with the largest `message_payload`. A longer PDU ends the session.
pub const PDU_BYTES: usize = 66 << 10;
/// Maximum unacknowledged texts per session, with the same limit for receipts. The SMSC is asked to redeliver any
/// further ones.
pub const WINDOW: usize = 256;
/// Timeout for connecting, and for a response from the carrier.
pub const TIMEOUT: Duration = Duration::from_secs(20);
/// Interval between `enquire_link` requests; SMSCs commonly drop a bind after a minute of silence.
pub const KEEPALIVE: Duration = Duration::from_secs(25);
pub const UNBIND_TIMEOUT: Duration = Duration::from_secs(1);
/// The delay after throttling, a failed commit, or a receipt that overtook the gateway's response.
pub const RETRY_DELAY: Duration = Duration::from_secs(1);
pub const RECEIPT_ATTEMPTS: u32 = 4;
/// Maximum size of a gateway response.
pub const RESPONSE_BYTES: u64 = 64 << 10;
/// Maximum length of a sender or message id from a carrier.
pub const ID_CHARACTERS: usize = 128;
/// Partially sent texts tracked in memory below feature level 3. Further ones fail.
pub const PARTIAL_TEXTS: usize = 1_000;
/// The longest validity period at an SMSC, which also covers a handset that is switched off.
pub const VALIDITY: Duration = Duration::from_secs(3 * 86_400);
/// The longest `ValidityPeriod` that Twilio accepts.
pub const TWILIO_VALIDITY: Duration = Duration::from_secs(36_000);
/// An SMSC may reject a validity period shorter than this even if it supports the field.
pub const SHORT_VALIDITY: Duration = Duration::from_secs(3_600);
/// Texts whose receipts are monitored for account errors. At a high rate, this is a sample.
pub const WATCHED_TEXTS: usize = 32;
/// Timeout for a monitored receipt. Some carriers report only failures.
pub const RECEIPT_TIMEOUT: Duration = Duration::from_secs(60);
/// Consecutive identical rejections that indicate an account error.
pub const REJECTED_STREAK: usize = 3;
/// Consecutive "undeliverable" receipts that indicate an account error. Higher, because the cause is usually the
/// recipient.
pub const UNDELIVERABLE_STREAK: usize = 20;
/// Failed health checks after which a real text is sent as the probe, in case only the check is broken.
pub const HEALTH_CHECKS: u32 = 8;
/// Maximum total media size of an MMS. A file that exceeds any of the MMS limits remains a link.
pub const MMS_BYTES: u64 = 16 << 20;
/// Timeout for downloading all media of an MMS. Twilio abandons a callback after 15 s.
pub const MMS_TIMEOUT: Duration = Duration::from_secs(8);
/// Requests for one file, including redirects and retries.
pub const MMS_REQUESTS: u32 = 5;
/// Concurrent MMS downloads per node, each held in memory.
pub const MMS_CONCURRENT: usize = 8;
