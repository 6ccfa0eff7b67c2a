//! The limits of this crate, each with its reason, beside those that the daemon shares.

use std::time::Duration;

pub use strowger_platform::limits::*;

/// Bytes of such an answer that are read; a receiver that sends more is not heard to the end.
pub const WEBHOOK_ANSWER_BYTES: u64 = 16_384;

pub const SMTP_REPLY_TIMEOUT: Duration = Duration::from_secs(60);
/// The timeout of `NOOP` and `RSET`. Missing it costs only a new connection.
pub const SMTP_NOOP_TIMEOUT: Duration = Duration::from_secs(10);
/// The timeout for transferring an e-mail and getting the server's verdict.
pub const SMTP_TRANSFER_TIMEOUT: Duration = Duration::from_secs(300);
/// How long probes of a failing account share a connection. Gmail blocks accounts that log in too often.
pub const SMTP_PROBE_SESSION: Duration = Duration::from_secs(120);
/// How long the connection for notifications stays idle. Exchange Online allows a mailbox three connections.
pub const NOTIFICATION_IDLE_TIMEOUT: Duration = Duration::from_secs(2);
/// The replies before STARTTLS together. A server that sends more is disconnected.
pub const SMTP_PLAINTEXT_BYTES: u64 = 64 << 10;
