//! The limits of this crate, each with its reason, beside those that the daemon shares.

use std::time::Duration;

pub use strowger_platform::limits::*;

/// Unknown parameters and fields that a response names; further ones are omitted. Proxies limit a response's headers,
/// nginx to 4 KiB.
pub const UNKNOWN_INPUTS_MAX: usize = 20;

/// Each of those names is truncated to this many bytes.
pub const UNKNOWN_INPUT_BYTES_MAX: usize = 100;

/// Customers at whom one request for a trial looks; the next request goes on. A rule that fits nobody would
/// otherwise take minutes.
pub const CUSTOMERS_TRIED: usize = 20_000;

/// After this time a request for a trial is answered with the customers looked at so far.
pub const CUSTOMERS_TRY_TIME: Duration = Duration::from_secs(2);

/// Customers whom one answer to a trial names.
pub const CUSTOMERS_NAMED: usize = 100;

pub const IMPORT_UPLOAD_ROWS: usize = 1_000;

pub const IMPORT_BYTES_MAX: usize = 16 << 20;

/// A call that is promised for now is due so much later, ms: long enough for the commit on a busy machine.
pub const CALL_BACK_NOW_MS: u64 = 2_000;

/// A value counts as just confirmed if it was so within this time, ms: clocks of nodes may differ by less.
pub const CONFIRMED_JUST_MS: u64 = 5_000;

/// Length of a directory or customer search; a longer one is refused.
pub const DESK_QUERY_CHARS: usize = 100;

/// Results of an agent's customer search: enough to identify a caller, too few to export a list.
pub const DESK_MATCHES: usize = 10;

/// Products that an agent is offered for some words.
pub const PRODUCTS_FOUND_MAX: usize = 20;

/// Cases that are looked at for one part of a list. If few of them are meant, the part is short, and says where the
/// next one begins.
pub const CASES_READ: usize = 10_000;

/// Bytes of a request body, other than a site upload.
pub const BODY_BYTES_MAX: usize = 64 << 10;

/// Bytes of a site upload: its text and 128 MiB of attachments in base64.
pub const UPLOAD_BYTES_MAX: usize = 180 << 20;

/// Longest time for a TLS handshake; a slower client is cut off.
pub const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(5);

/// Longest time from a connection (or its handshake) to the header of its first request. A
/// client that sends no request is cut off.
pub const FIRST_REQUEST_TIMEOUT: Duration = Duration::from_secs(10);

/// Bounded CDR scans behind one call history page; a link continues the search.
pub const HISTORY_SCANS_MAX: usize = 10;

/// Words in a CDR search, each of which is compared with every scanned CDR.
pub const SEARCH_WORDS_MAX: usize = 10;

/// Longest time from a response to the header of the next request; then the connection is
/// closed. Monitoring usually asks every 60 s or more often, so connections are seldom closed
/// just as a request arrives.
pub const IDLE_TIMEOUT: Duration = Duration::from_secs(75);

/// TCP keep-alive for clients of the HTTP interface: it begins after this silence …
pub const PROBE_AFTER: Duration = Duration::from_secs(30);

/// … at this interval …
pub const PROBE_INTERVAL: Duration = Duration::from_secs(10);

/// If there are at most this many calls and agents, the whole state is checked, else only its
/// counts.
pub const CHECKED_WHOLE_MAX: usize = 2_000;

/// Broken invariants shown at most.
pub const BREACHES_SHOWN_MAX: usize = 16;

pub const CHAT_TEXT_CHARS: usize = 4_000;

/// A visitor's frame: the longest message, with every character escaped.
pub const CHAT_FRAME_BYTES: usize = 64 << 10;

/// Concurrent downloads of a node's chat visitors. Each holds an attachment in memory.
pub const CHAT_DOWNLOADS: usize = 8;

/// A chat visitor's picture: enough for a phone's photo.
pub const CHAT_PICTURE_BYTES: usize = 10 << 20;

/// Uploads per client address and node, which bounds the disk space that one address can take.
pub const CHAT_PICTURES_PER_HOUR: u32 = 30;

/// The time for an upload: the largest picture at 1 Mbit/s.
pub const CHAT_UPLOAD_TIMEOUT: Duration = Duration::from_secs(90);

/// The URL of a visitor's page, which every node holds in memory. The rest is cut off.
pub const CHAT_PAGE_URL_BYTES: usize = 500;

/// A WebSocket client that has stopped answering pings for this long counts as gone.
pub const PONG_TIMEOUT: Duration = Duration::from_secs(20);

/// Messages that are read at once for a resuming visitor.
pub const CHAT_PAGE: usize = 50;

/// Interval of status frames, which update the queue position and let the widget detect a dead node.
pub const CHAT_HEARTBEAT: Duration = Duration::from_secs(5);

/// The pause after a refused request or a ping, which bounds the cost of a flood.
pub const CHAT_REFUSAL_DELAY: Duration = Duration::from_millis(100);

/// How long a visitor can read a closed chat, such as the reply to an offline message.
pub const CHAT_RESUME_MS: u64 = 7 * 86_400_000;

/// Callback requests per client address and node, so that one visitor cannot quickly use up the daily limit.
pub const CHAT_CALLBACKS_PER_HOUR: u32 = 3;

pub const EVENT_READERS_MAX: usize = 256;

/// Event readers at once with the same token, unless it is an administrator's.
pub const EVENT_READERS_PER_TOKEN: usize = 64;

/// Places among them that only administrators get.
pub const EVENT_READERS_KEPT: usize = 16;

/// How often a node looks whether its file with the admin token is right, beside every renewal.
pub const TOKEN_FILE_LOOK: Duration = Duration::from_secs(10);

/// After a look at the admin token, the next entries of the log are waited for this long, so that a
/// busy node does not look after each.
pub const TOKEN_FILE_REST: Duration = Duration::from_millis(500);

/// Longest time one write to an event reader may take; a slower reader is cut off.
pub const EVENT_WRITE_TIMEOUT: Duration = Duration::from_secs(5);

/// Interval of pings to event readers. A reader that has vanished is noticed, and readers
/// notice a node that has stopped.
pub const EVENT_PING: Duration = Duration::from_secs(5);

/// Longest wait for the commit of a site, which carries all its secrets.
pub const SITE_COMMIT_DEADLINE: Duration = Duration::from_secs(20);

/// Edits per request. Each scans its section; larger changes belong in a site file.
pub const SITE_EDITS_MAX: usize = 200;

/// Their size as JSON, excluding uploads.
pub const SITE_EDITS_BYTES_MAX: usize = 64 << 10;

/// How often an edit without a base version is tried against concurrent changes before it fails with 409.
pub const SITE_EDIT_ATTEMPTS: u32 = 50;

/// The longest agent loan; anything longer belongs in the configuration.
pub const LOAN_SECONDS_MAX: u64 = 30 * 86_400;

/// Longest wait for another node's answer about itself.
pub const PEER_STATUS_DEADLINE: Duration = Duration::from_millis(300);

/// Longest wait for another node's SIP messages of a call.
pub const LADDER_DEADLINE: Duration = Duration::from_secs(2);

/// Events that are read to find those of one call; later ones are left out.
pub const LADDER_EVENTS_READ: usize = 500_000;

/// How long after the end of a call its last events may come, ms.
pub const LADDER_AFTER_MS: u64 = 60_000;

/// How long an extension shows that one of its phones had a wrong password, ms.
pub const LOGIN_SHOWN_MS: u64 = 600_000;

/// Pages of events in which failed logins are looked for, the newest first.
pub const LOGIN_PAGES: usize = 10;

/// Answers that one search gives.
pub const FAQ_FOUND_MAX: usize = 50;

/// One answer looks for so long for customers whom a formula picks. The next request goes on.
pub const TRY_TIME: Duration = Duration::from_secs(2);

pub const LIST_NAME_BYTES: usize = 100;

/// Bytes of a heading in a lead list, and of an entry in a recycle request.
pub const LIST_HEADING_BYTES: usize = 256;

pub const RECYCLE_ENTRIES: usize = 100;

/// Bytes of lead text in one command, so that it fits a log entry.
pub const LEAD_BATCH_BYTES: usize = 256 << 10;
