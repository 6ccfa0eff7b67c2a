//! This crate's limits and their rationale, in addition to those shared across the daemon.

use std::time::Duration;

pub use strowger_platform::limits::*;

/// Unknown parameters and fields listed in a response; the rest are omitted. Proxies limit response headers, nginx to 4
/// KiB.
pub const UNKNOWN_INPUTS_MAX: usize = 20;

/// Each of those names is truncated to this many bytes.
pub const UNKNOWN_INPUT_BYTES_MAX: usize = 100;

/// Customers scanned per campaign dry run request; the next request resumes from the cursor. A rule that matches no
/// customer would otherwise take minutes.
pub const DRY_RUN_SCAN_MAX: usize = 20_000;

/// Time budget per dry run request, after which it returns partial results.
pub const DRY_RUN_TIME_BUDGET: Duration = Duration::from_secs(2);

/// Matching customers listed per dry run response.
pub const DRY_RUN_MATCHES_MAX: usize = 100;

pub const IMPORT_UPLOAD_ROWS: usize = 1_000;

pub const IMPORT_BYTES_MAX: usize = 16 << 20;

/// Delay of a callback scheduled for "now", in ms: long enough for the commit on a busy machine.
pub const CALL_BACK_NOW_MS: u64 = 2_000;

/// A key field that was confirmed within this many ms counts as just confirmed. The window is larger than the clock
/// skew between nodes.
pub const JUST_CONFIRMED_MS: u64 = 5_000;

/// Maximum length of a directory or customer search.
pub const DESK_QUERY_CHARS: usize = 100;

/// Results of an agent's customer search: enough to identify a caller, too few to export a list.
pub const DESK_MATCHES: usize = 10;

/// Results of an agent's product search.
pub const PRODUCT_RESULTS_MAX: usize = 20;

/// Cases scanned per page. If few of them match, the page is short and carries a cursor.
pub const CASE_SCAN_MAX: usize = 10_000;

/// Bytes of a request body, other than a site upload.
pub const BODY_BYTES_MAX: usize = 64 << 10;

/// Bytes of a site upload: its text and 128 MiB of attachments in base64.
pub const UPLOAD_BYTES_MAX: usize = 180 << 20;

/// TLS handshake timeout.
pub const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(5);

/// Timeout from accept (or the TLS handshake) to the header of the first request.
pub const FIRST_REQUEST_TIMEOUT: Duration = Duration::from_secs(10);

/// Maximum CDR page scans per call history page. If they do not fill the page, a link continues the search.
pub const HISTORY_SCANS_MAX: usize = 10;

/// Words in a CDR search, each of which is compared with every scanned CDR.
pub const SEARCH_WORDS_MAX: usize = 10;

/// Timeout from a response to the header of the next request. Monitoring systems usually poll at least every 60 s, so
/// connections are rarely closed just as a request arrives.
pub const IDLE_TIMEOUT: Duration = Duration::from_secs(75);

/// Idle time before TCP keepalive probes start on API connections.
pub const KEEPALIVE_IDLE: Duration = Duration::from_secs(30);

/// Interval between TCP keepalive probes.
pub const KEEPALIVE_INTERVAL: Duration = Duration::from_secs(10);

/// Up to this many calls, agents and open conversations, all invariants are checked; beyond it, only the counters.
pub const FULL_CHECK_ROWS_MAX: usize = 2_000;

/// The pause after a full check grows by a second for each this many of them.
pub const CHECKED_ROWS_PER_SECOND: usize = 50;

/// Maximum invariant violations reported.
pub const VIOLATIONS_REPORTED_MAX: usize = 16;

pub const CHAT_TEXT_CHARS: usize = 4_000;

/// Maximum size of a visitor's frame: enough for the longest message with every character escaped.
pub const CHAT_FRAME_BYTES: usize = 64 << 10;

/// Concurrent attachment downloads by chat visitors, per node. Each holds an attachment in memory.
pub const CHAT_DOWNLOADS: usize = 8;

/// Maximum size of an image from a chat visitor: enough for a smartphone photo.
pub const CHAT_IMAGE_BYTES: usize = 10 << 20;

/// Uploads per client address and node, which bounds the disk space that one address can take.
pub const CHAT_IMAGES_PER_HOUR: u32 = 30;

/// Upload timeout: enough for the largest image at 1 Mbit/s.
pub const CHAT_UPLOAD_TIMEOUT: Duration = Duration::from_secs(90);

/// A visitor's page URL is truncated to this length, since every node holds it in memory.
pub const CHAT_PAGE_URL_BYTES: usize = 500;

/// A WebSocket client that has not answered pings for this long counts as disconnected.
pub const PONG_TIMEOUT: Duration = Duration::from_secs(20);

/// Messages read per batch for a resuming visitor.
pub const CHAT_PAGE: usize = 50;

/// Interval of status frames, which update the queue position and let the widget detect a dead node.
pub const CHAT_HEARTBEAT: Duration = Duration::from_secs(5);

/// The pause after a refused request or a ping, which bounds the cost of a flood.
pub const CHAT_REFUSAL_DELAY: Duration = Duration::from_millis(100);

/// How long a visitor can read a closed chat, such as the reply to an offline message.
pub const CHAT_RESUME_MS: u64 = 7 * 86_400_000;

/// Callback requests per hour, for each client address on each node, so that one visitor cannot quickly use up the
/// daily limit.
pub const CHAT_CALLBACKS_PER_HOUR: u32 = 3;

pub const EVENT_SUBSCRIBERS_MAX: usize = 256;

/// Concurrent event subscribers per token, except for administrators.
pub const EVENT_SUBSCRIBERS_PER_TOKEN: usize = 64;

/// Subscriber slots reserved for administrators.
pub const EVENT_SUBSCRIBERS_RESERVED: usize = 16;

/// How often a node verifies its admin token file, in addition to every renewal.
pub const TOKEN_FILE_CHECK_INTERVAL: Duration = Duration::from_secs(10);

/// Minimum delay between checks for an admin token renewal, so that a busy node does not check after every log entry.
pub const TOKEN_FILE_DEBOUNCE: Duration = Duration::from_millis(500);

/// Write timeout for an event subscriber; a slower one is disconnected.
pub const EVENT_WRITE_TIMEOUT: Duration = Duration::from_secs(5);

/// Ping interval on the event stream, so that each side detects a dead peer.
pub const EVENT_PING: Duration = Duration::from_secs(5);

/// Commit timeout for a site, which carries all its secrets.
pub const SITE_COMMIT_DEADLINE: Duration = Duration::from_secs(20);

/// Edits per request. Each scans its section; larger changes belong in a site file.
pub const SITE_EDITS_MAX: usize = 200;

/// Maximum JSON size of a request's edits, excluding uploads.
pub const SITE_EDITS_BYTES_MAX: usize = 64 << 10;

/// Attempts for an edit without a base version that races with concurrent changes, before it fails with 409.
pub const SITE_EDIT_ATTEMPTS: u32 = 50;

/// The longest temporary assignment; anything longer belongs in the configuration.
pub const TEMPORARY_ASSIGNMENT_SECONDS_MAX: u64 = 30 * 86_400;

/// Timeout for a peer's status response.
pub const PEER_STATUS_DEADLINE: Duration = Duration::from_millis(300);

/// Timeout for fetching a call's SIP messages from a peer.
pub const LADDER_DEADLINE: Duration = Duration::from_secs(2);

/// Events scanned to find those of one call; later ones are omitted.
pub const LADDER_EVENT_SCAN_MAX: usize = 500_000;

/// How long after a call ends its last events may occur, in ms.
pub const LADDER_AFTER_MS: u64 = 60_000;

/// How long an extension shows a failed login, in ms.
pub const FAILED_LOGIN_WINDOW_MS: u64 = 600_000;

/// Pages of events scanned for failed logins, newest first.
pub const LOGIN_PAGES: usize = 10;

/// Results per FAQ search.
pub const FAQ_RESULTS_MAX: usize = 50;

/// Time budget per segment preview request; the next request resumes from the cursor.
pub const PREVIEW_TIME_BUDGET: Duration = Duration::from_secs(2);

pub const LIST_NAME_BYTES: usize = 100;

/// Bytes of a heading in a lead list, and of an entry in a recycle request.
pub const LIST_HEADING_BYTES: usize = 256;

pub const RECYCLE_ENTRIES: usize = 100;

/// Bytes of lead text per command, so that it fits in a log entry.
pub const LEAD_BATCH_BYTES: usize = 256 << 10;
