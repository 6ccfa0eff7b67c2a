//! Limits and timeouts of connectors.

use std::time::Duration;

/// Throttling of at least this duration raises the alarm immediately.
pub const THROTTLING_ALARM: Duration = Duration::from_secs(5);
/// Upper bound on the backoff that an IMAP server may request.
pub const THROTTLING_MAX: Duration = Duration::from_secs(3_600);
/// Consecutive failures that raise the alarm. Servers drop connections routinely, so one is too few.
pub const FAILURES_BEFORE_ALARM: u32 = 3;
/// A connector without a success for this long is restarted, and raises the alarm.
pub const STALL_TIMEOUT: Duration = Duration::from_secs(600);
/// The timeout of a login or a short response.
pub const RESPONSE_TIMEOUT: Duration = Duration::from_secs(60);
/// The timeout for transferring one e-mail.
pub const TRANSFER_TIMEOUT: Duration = Duration::from_secs(300);
/// How often a sender with an empty outbox checks its server.
pub const PROBE_INTERVAL: Duration = Duration::from_secs(300);
/// After a failover, how long the new node waits for the result of a message that the old node claimed. A result that
/// arrives later is still recorded.
pub const CLAIM_LEASE: Duration = Duration::from_secs(30);
/// The delay after a claim that was not committed.
pub const CLAIM_RETRY: Duration = Duration::from_millis(500);
/// Maximum delay before an idle sender picks up a new message.
pub const OUTBOX_DEBOUNCE: Duration = Duration::from_millis(20);
/// Long enough to reuse the connection in the slowest campaign, which sends one message a minute.
pub const SMTP_IDLE_TIMEOUT: Duration = Duration::from_secs(120);

/// IDLE is renewed this often: well within the 29 minutes of RFC 2177, and within NAT timeouts.
pub const IDLE_RENEWAL: Duration = Duration::from_secs(120);
/// The polling interval for servers without IDLE.
pub const POLL_INTERVAL: Duration = Duration::from_secs(30);
/// UIDs of a backlog that are held in memory. The rest are listed afterwards.
pub const LISTED_MESSAGES: usize = 10_000;
/// Maximum gaps in a cursor; this many fit in its 1 KiB.
pub const CURSOR_GAPS: usize = 40;
/// A UID that the server has not listed for at least this long counts as expunged.
pub const GAP_LIFETIME: Duration = Duration::from_secs(86_400);
/// A download that looks truncated is accepted once its length has been stable for this long.
pub const TRUNCATION_TIMEOUT: Duration = Duration::from_secs(900);
/// Maximum size of an encoded e-mail, enough for 25 MB of attachments in base64. Only a prefix of a larger one is
/// downloaded.
pub const EMAIL_BYTES: u32 = 36 << 20;
/// Bytes downloaded of an oversized e-mail. The text precedes the attachments.
pub const EMAIL_PREFIX_BYTES: u32 = 1 << 20;
/// Maximum header size of a MIME part.
pub const HEADER_BYTES: usize = 256 << 10;
/// Maximum size of a subject, name or other header value; longer ones are truncated.
pub const LABEL_BYTES: usize = 1 << 10;
pub const MIME_PARTS: usize = 200;
/// Maximum multipart nesting; each level rescans its content.
pub const MIME_DEPTH: usize = 20;
/// Maximum stored size of a message's text, and of its HTML.
pub const BODY_BYTES: usize = 256 << 10;
/// Notices about the MIME parts of one e-mail. They count towards the size of its metadata.
pub const NOTICES: usize = 4;
/// Maximum length of the file name in an image placeholder, which HTML can repeat without limit.
pub const IMAGE_NAME_BYTES: usize = 64;
/// Maximum size of an HTML body, excluding pasted images. A larger one is truncated, and attached in full.
pub const HTML_BYTES: usize = 4 << 20;
/// Maximum HTML nesting. Deeper tags are dropped, but their text is kept.
pub const HTML_DEPTH: usize = 100;
/// Message-IDs in the `References` of a reply.
pub const REFERENCES: u32 = 20;
/// A sender gets at most one auto-reply in this period, which breaks loops with autoresponders that do not identify
/// themselves.
pub const AUTO_REPLY_INTERVAL_MS: u64 = 86_400_000;

/// Without a `start_date`, the first connection queues unread mail from the last two weeks.
pub const DEFAULT_START_MS: u64 = 14 * 86_400_000;
/// Mail that arrived within an hour before the first connection counts as new, and gets the auto-reply.
pub const FRESH_MAIL_MS: u64 = 3_600_000;
/// Messages per metadata fetch in a background pass.
pub const PASS_BATCH: usize = 200;
/// How long a background pass runs before the connector checks for new mail.
pub const PASS_SLICE: Duration = Duration::from_secs(1);
/// How often a paused pass checks whether it can continue.
pub const PASS_POLL: Duration = Duration::from_secs(5);
/// Download attempts per message, over about two minutes, before a pass skips it.
pub const PASS_ATTEMPTS: u32 = 8;

/// Maximum request size of the connector API; larger requests get 413.
pub const REQUEST_BYTES: usize = 16 << 20;
/// Concurrent requests to the connector API per node, each held in memory; further ones get 503.
pub const CONCURRENT_REQUESTS: usize = 16;
/// The sustained rate of the connector API per account and node; further requests get 503.
pub const REQUESTS_PER_SECOND: u32 = 100;
/// Burst size of the connector API, for a bridge's backlog.
pub const REQUEST_BURST: u32 = 1_000;
