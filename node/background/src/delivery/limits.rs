//! Limits and timeouts of outbound delivery, in addition to the daemon's shared limits.

use std::time::Duration;

pub use strowger_platform::limits::*;

/// Bytes read of a webhook response; the rest is discarded.
pub const WEBHOOK_RESPONSE_BYTES: u64 = 16_384;

pub const SMTP_REPLY_TIMEOUT: Duration = Duration::from_secs(60);
/// Timeout for `NOOP` and `RSET`. Exceeding it only costs a reconnect.
pub const SMTP_NOOP_TIMEOUT: Duration = Duration::from_secs(10);
/// Timeout for transferring an e-mail and receiving the final reply.
pub const SMTP_TRANSFER_TIMEOUT: Duration = Duration::from_secs(300);
/// How long probes of a failing account reuse one connection, since Gmail blocks accounts that log in too often.
pub const SMTP_PROBE_SESSION: Duration = Duration::from_secs(120);
/// Idle timeout of the connection for notifications. It is short, since Exchange Online allows only three connections
/// per mailbox.
pub const NOTIFICATION_IDLE_TIMEOUT: Duration = Duration::from_secs(2);
/// Total size of the replies before STARTTLS. A server that sends more is disconnected.
pub const SMTP_PLAINTEXT_BYTES: u64 = 64 << 10;
