//! The limits of this program, with what happens when one is reached.

use std::time::Duration;

/// If a node does not accept the connection within this time, the next one is tried.
pub const CONNECT_TIMEOUT: Duration = Duration::from_millis(300);

/// An operator command waits this long for an answer, then ends with exit code 4.
pub const ANSWER_TIMEOUT: Duration = Duration::from_secs(10);

/// How long a write with an unknown outcome is retried: longer than a failover. Then the user must check the state.
pub const RETRY_PERIOD: Duration = Duration::from_secs(10);

pub const RETRY_PAUSE: Duration = Duration::from_millis(100);

/// How long a node may take to say whether it honours idempotency keys. Then the next one is asked.
pub const RETRY_PROBE_TIMEOUT: Duration = Duration::from_secs(2);

/// Applying a site takes longer, because 10,000 rows and sound files may have to be replicated.
pub const APPLY_TIMEOUT: Duration = Duration::from_secs(60);

/// The longest SQL query, plus its wait for a slot and for the reporting database.
pub const QUERY_TIMEOUT: Duration = Duration::from_secs(180);

/// Longest time for the sound of a recording: an hour of it has 115 MB, and some lines are slow.
pub const SOUND_TIMEOUT: Duration = Duration::from_secs(1_800);

/// The console waits this long for an answer, then tries the next node. So it is attached again
/// within a second after a node falls silent.
pub const CONSOLE_TIMEOUT: Duration = Duration::from_millis(700);

/// The console requests the data it shows at least this often.
pub const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// Data that the screen shows in a corner only is requested this often.
pub const RARE_INTERVAL: Duration = Duration::from_secs(2);

/// Lists that change only when somebody does something, such as cases, are requested after events, and otherwise
/// this often.
pub const QUIET_INTERVAL: Duration = Duration::from_secs(30);

/// Answers that are much work for a node are requested this often.
pub const SELDOM_INTERVAL: Duration = Duration::from_secs(60);

/// The console waits this long for such an answer. It shows other data meanwhile.
pub const LONG_TIMEOUT: Duration = Duration::from_secs(10);

/// For an erasure preview, which reads every table with personal data.
pub const FULL_SCAN_TIMEOUT: Duration = Duration::from_secs(3_600);

/// Cases in a list of the console; with a filter, it looks among more.
pub const CASES_SHOWN: usize = 200;

/// Cases among which a filter looks; the exchange gives no more at once.
pub const CASES_FILTERED: usize = 1_000;

pub const RECORDINGS_SHOWN: usize = 200;

/// Calls with an outcome that the console lists.
pub const TALKS_SHOWN: usize = 200;
/// Open conversations, and problem messages, that the console loads.
pub const CONVERSATIONS_SHOWN: usize = 1_000;
/// The latest messages of a conversation that the console shows.
pub const MESSAGES_SHOWN: u32 = 20;
/// Characters that it shows of each.
pub const MESSAGE_CHARACTERS_SHOWN: usize = 2_000;

pub const TASKS_SHOWN: usize = 200;

pub const MEMBERS_SHOWN: usize = 100;

/// People whom the console names in a dry run of a campaign.
pub const PEOPLE_NAMED: usize = 100;

/// Records of each kind on the card of a customer, and cases.
pub const BELONGINGS_SHOWN: usize = 20;

/// Changes on the card of a customer, and of a case.
pub const CHANGES_SHOWN: usize = 20;

/// Events that follow each other faster than this cause only one request.
pub const COALESCE_INTERVAL: Duration = Duration::from_millis(200);

/// After an answer, the console waits this many times as long as the answer took before it
/// requests the topic again.
pub const REST_FACTOR: u32 = 3;

/// Longest such wait, so that one slow answer does not make the board look dead.
pub const REST_MAX: Duration = Duration::from_secs(1);

/// The console checks its timers this often.
pub const TICK_INTERVAL: Duration = Duration::from_millis(50);

/// News is drawn at most this often. Keys have their effect at once.
pub const DRAW_INTERVAL: Duration = Duration::from_millis(100);

/// Figures older than this are marked stale on the status line.
pub const STALE_AFTER: Duration = Duration::from_millis(1_500);

/// When every node has refused the event stream, the next round starts after this time.
pub const STREAM_RETRY: Duration = Duration::from_millis(250);

/// If a stream brings nothing for this time, not even a ping, its node is taken to be stuck and
/// the next one is tried. Nodes send a ping every 5 s; older versions, which may still run during
/// an upgrade, every 15 s.
pub const STREAM_SILENCE: Duration = Duration::from_secs(31);

/// Longest answer that is read; a longer one is an error.
pub const ANSWER_BYTES_MAX: u64 = 64 * 1024 * 1024;

/// Longest event that is read; a longer one ends the stream.
pub const EVENT_BYTES_MAX: usize = 1024 * 1024;

pub const SITE_BYTES_MAX: u64 = 16 * 1024 * 1024;

/// Largest file of extensions to import; larger ones are refused unread.
pub const EXTENSIONS_BYTES_MAX: u64 = 4 * 1024 * 1024;

/// Largest total size of the files that a site file names: 12 minutes of CD-quality WAV.
pub const ATTACHMENTS_BYTES_MAX: u64 = 128 * 1024 * 1024;

pub const SECRET_BYTES_MAX: u64 = 64 * 1024;

/// Letters read as the answer to a question; further ones are ignored.
pub const ANSWER_LETTERS_MAX: u64 = 64;

/// The console asks this often which nodes there are.
pub const NODES_INTERVAL: Duration = Duration::from_secs(10);

/// If no node has said it, the console asks again after this time.
pub const NODES_RETRY: Duration = Duration::from_secs(1);

/// An operator command asks which nodes there are if the last answer is older than this: on the day on which a cluster
/// is set up, nodes are added one after the other.
pub const NODES_RECENT: Duration = Duration::from_secs(60);

/// Most nodes that can be given; further URLs are refused. No more are learned either.
pub const ENDPOINTS_MAX: usize = 32;

/// Longest filter; further letters are ignored.
pub const FILTER_CHARS_MAX: usize = 64;

/// Longest message to an agent; further letters are ignored. The exchange takes 500 bytes, and a Chinese
/// character has three.
pub const MESSAGE_CHARS_MAX: usize = 160;

/// Longest note on a case that the console takes; further letters are ignored. The exchange takes longer ones.
pub const NOTE_CHARS_MAX: usize = 500;

/// Things that can be open in the console, each from the one before; further ones are not opened.
pub const PAGES_MAX: usize = 16;

/// Agents on the first screen besides those who need a look. No screen has more lines; the list of agents has all.
pub const FIRST_AGENTS_MAX: usize = 100;

/// Messages waiting for the console's loop. When the queue is full, senders wait.
pub const MESSAGES_MAX: usize = 256;

/// Extensions with a wrong password that `doctor` names; further ones are counted.
pub const REFUSED_NAMED: usize = 5;

/// `doctor` reports a node that lacks more entries than this.
pub const LAG_MAX: u64 = 1_000;

/// A certificate that ends sooner should have been renewed months ago.
pub const CERTIFICATE_LEFT_MIN: Duration = Duration::from_secs(60 * 86_400);

/// The same for SIP over TLS. ACME clients renew only 30 days before expiry.
pub const SIP_CERTIFICATE_LEFT_MIN: Duration = Duration::from_secs(14 * 86_400);

/// How often `doctor` asks again while the nodes have applied different entries, because state
/// hashes can be compared only at the same entry.
pub const HASH_ROUNDS: u32 = 5;

/// Pause between those rounds.
pub const HASH_PAUSE: Duration = Duration::from_millis(120);

/// How often `node drain` checks the number of calls on the node.
pub const DRAIN_LOOK: Duration = Duration::from_millis(100);

/// Smallest terminal the console draws on.
pub const TERMINAL_MIN: (u16, u16) = (60, 12);

/// Customers sent in one request; the exchange accepts no more.
pub const IMPORT_ROWS: usize = 1_000;

/// How long an import tries to find a node that accepts its rows before it gives up.
pub const IMPORT_PATIENCE: Duration = Duration::from_secs(60);

pub const IMPORT_RETRY: Duration = Duration::from_millis(500);

/// Rows of an import with a doubt that are named; further ones are only counted.
pub const DOUBTS_TOLD: usize = 5;

/// Call records or tasks listed when no number is given.
pub const RECORDS_USUAL: usize = 100;

/// A watched list is shown again after this pause.
pub const WATCH_PAUSE: Duration = Duration::from_secs(2);

/// Most calls that are listed behind a figure; further ones are left out, with a word.
pub const FIGURE_CALLS_MAX: usize = 10_000;

pub const RECORDS_PAGE: usize = 1_000;

/// `cdr export` says on a terminal how far it is each time it has written this many records.
pub const EXPORT_TOLD_EVERY: usize = 50_000;

/// Extensions that `site new` takes from a table; the exchange takes no more in one import.
pub const NEW_EXTENSIONS_MAX: usize = 20_000;

/// How long `call transfer` waits for the end of its transfer. A busy phone has refused by then; after that the
/// command says that nobody has answered yet.
pub const TRANSFER_GLANCE: Duration = Duration::from_secs(1);

/// The same with `--wait`. Forwards and ring groups may ring one after the other.
pub const TRANSFER_AWAITED: Duration = Duration::from_secs(600);

/// A longer request is sent only when the node asks for it (RFC 9110 §10.1.1). A node that refuses the token closes the
/// connection at once, and its answer would be lost while the rest is still being sent.
pub const UNASKED_BYTES_MAX: usize = 16_384;
