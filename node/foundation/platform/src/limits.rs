//! Limits shared by several of the daemon's crates, each with its rationale. Other limits are in the crate that
//! enforces them.

use std::time::Duration;
/// Maximum scheduled reports per site. The leader generates them sequentially.
pub const REPORTS_MAX: usize = 100;

/// Timeout for a webhook response, after which the event is retried.
pub const WEBHOOK_TIMEOUT: Duration = Duration::from_secs(15);

/// How often the webhook delivery cursor is committed. Events sent since the last checkpoint are redelivered if the
/// node fails.
pub const WEBHOOK_CHECKPOINT_INTERVAL: Duration = Duration::from_secs(1);

/// The checkpoint interval while no event matches the subscription.
pub const WEBHOOK_IDLE_CHECKPOINT_INTERVAL: Duration = Duration::from_secs(60);

/// Maximum characters of a TTS text: two minutes of speech. A longer site prompt is refused; a longer runtime value is
/// truncated.
pub const TTS_CHARS_MAX: usize = 2_000;

/// Timeout for synthesising a value during a call, after which a recorded prompt plays instead.
pub const TTS_VALUE_TIMEOUT: Duration = Duration::from_secs(2);

/// Customers segmented per batch.
pub const SEGMENTATION_BATCH: usize = 200;

/// Concurrent formula previews. More are queued, which leaves the other CPUs to calls.
pub const FORMULA_PREVIEWS_MAX: usize = 1;

/// Maximum matching customers that a preview lists with an explanation.
pub const PREVIEW_MATCHES_MAX: usize = 100;

/// Matching customers that a preview lists by default.
pub const PREVIEW_MATCHES_DEFAULT: usize = 20;

/// Maximum size of a node file; a larger one is refused without being read.
pub const NODE_FILE_BYTES_MAX: u64 = 1 << 20;

/// Maximum DNS servers in a node file. They are queried sequentially.
pub const NAME_SERVERS_MAX: usize = 8;

/// Default log rotation size in MB. With the rotated files that totals 100 MB, which covers days on a typical PBX.
pub const LOG_MB: u64 = 20;

/// Maximum configurable log rotation size in MB.
pub const LOG_MB_MAX: u64 = 10_000;

/// Default number of rotated log files.
pub const ROTATED_LOGS: u32 = 4;

/// Maximum configurable number of rotated log files.
pub const ROTATED_LOGS_MAX: u64 = 100;

/// Connect timeout per address of a mail server, after which the next address is tried.
pub const SMTP_CONNECT_TIMEOUT: Duration = Duration::from_secs(20);

/// Timeout for the reply to QUIT after the server has accepted a message.
pub const SMTP_QUIT_TIMEOUT: Duration = Duration::from_secs(1);

/// Timeout of `strowger lookup test`, equal to the longest lookup timeout that a flow may set.
pub const LOOKUP_TEST_TIMEOUT: Duration = Duration::from_secs(5);

/// Maximum files referenced by a site.
pub const SITE_ATTACHMENTS_MAX: usize = 256;

/// Concurrent phone provisioning connections; further ones wait.
pub const PROVISIONING_CONNECTIONS: usize = 64;

/// Registration expiry of provisioned phones in seconds, both configured on the phone and enforced as the maximum.
/// Within this time an idle phone detects an unresponsive server, and a removed phone stops ringing.
pub const PHONE_EXPIRES_S: u32 = 600;

/// Maximum size of a file referenced by a site: 12 minutes of CD-quality WAV.
pub const SITE_ATTACHMENT_BYTES_MAX: usize = 128 << 20;

/// Timeout for rendering one TTS prompt of a site, after which the site is refused.
pub const TTS_PROMPT_TIMEOUT: Duration = Duration::from_secs(10);

/// Time budget for rendering a site's TTS prompts in one request: half the request timeout. The next request resumes.
pub const TTS_SITE_BUDGET: Duration = Duration::from_secs(15);

/// Maximum extensions per site.
pub const EXTENSIONS_MAX: usize = 100_000;

/// Maximum entries in a failover list (a trunk's destinations, a route's trunks): as many as one call attempts.
pub const FAILOVER_TARGETS_MAX: usize = strowger_model::limits::TRUNK_ATTEMPTS;

/// Maximum characters of a name, number or password in a site file.
pub const NAME_CHARS_MAX: usize = 64;

/// Length of a generated password: 20 characters from an alphabet of 32, or 100 bits.
pub const PASSWORD_CHARS: usize = 20;

pub const REQUEST_TIMEOUT: Duration = Duration::from_secs(30);

/// Unanswered TCP keep-alive probes before an HTTP connection is dropped.
pub const KEEPALIVE_PROBES: u32 = 3;

/// Disconnects a client that has not acknowledged data for this long. On Linux this also overrides the keep-alive probe
/// count, so it equals the duration of all probes.
pub const TCP_USER_TIMEOUT: Duration = Duration::from_secs(60);

pub const CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// Maximum concurrent HTTP API connections; further ones are closed immediately.
pub const CONNECTIONS_MAX: usize = 1_024;

/// Extra connections reserved for local clients, so that health checks succeed when remote clients exhaust the others.
pub const CONNECTIONS_RESERVED: usize = 16;

/// Minimum interval between log messages about an exhausted capacity limit.
pub const OVERLOAD_LOG_INTERVAL: Duration = Duration::from_secs(10);

/// Length of an access token's secret, from an alphabet of 32 characters: 260 bits.
pub const TOKEN_CHARS: usize = 52;

pub const EVENTS_PER_READ: usize = 256;

/// Maximum page size of a paginated list.
pub const PAGE_MAX: usize = 1_000;

/// Page size when the request sets no limit.
pub const PAGE_DEFAULT: usize = 100;

/// An API write fails with `SW0605` after this long without a quorum: under a second, but longer than an election on an
/// idle machine.
pub const QUORUM_WAIT: Duration = Duration::from_millis(900);

/// Commit timeout for an API write.
pub const COMMIT_DEADLINE: Duration = Duration::from_secs(5);

/// Chunk size of blob transfers between nodes.
pub const BLOB_CHUNK_BYTES: usize = 256 << 10;

pub const BLOB_CHUNK_DEADLINE: Duration = Duration::from_secs(5);

/// How often a node checks for missing blobs.
pub const BLOB_REPAIR_INTERVAL: Duration = Duration::from_secs(2);

/// Delay after a call ends before its recording replicas are compared and repaired. By then the last chunks are
/// written, and a partitioned node has noticed that another node owns the call.
pub const RECORDING_SETTLED_MS: u64 = 5_000;

/// A recording counts as under-replicated only this long after its end. By then every node has registered its replica,
/// even with a million recordings.
pub const RECORDING_REPLICATION_GRACE_MS: u64 = 3_600_000;

/// How often the node's status is polled for the service manager, which is notified only of changes.
pub const STATUS_INTERVAL: Duration = Duration::from_secs(1);

/// Validity of a server certificate: one year, since some clients reject much longer lifetimes.
pub const CERTIFICATE_VALID_MS: u64 = 365 * 86_400_000;

/// Age at which a certificate is renewed. That leaves eleven months to fix a failed renewal.
pub const CERTIFICATE_RENEWAL_MS: u64 = 30 * 86_400_000;

/// How far a certificate is backdated, for clients whose clock is slow.
pub const CERTIFICATE_BACKDATE_MS: u64 = 2 * 86_400_000;

/// How often a node checks whether renewal is due. The clock may be stepped at any time.
pub const CERTIFICATE_CHECK_INTERVAL: Duration = Duration::from_secs(5);

/// An alarm is raised this long before an unrenewed certificate expires.
pub const CERTIFICATE_EXPIRY_WARNING_MS: u64 = 14 * 86_400_000;

pub const CERTIFICATE_BYTES_MAX: u64 = 256 * 1_024;

/// Timeout for an outbound HTTP connection, including the proxy tunnel and the TLS handshake.
pub const HTTP_CONNECT_TIMEOUT: Duration = Duration::from_secs(10);

/// Timeout for each read of a response. Exports can take minutes to start.
pub const HTTP_READ_TIMEOUT: Duration = Duration::from_secs(300);

/// Timeout of an OAuth token request. It is longer than a lookup's timeout, because aborting the request could lose a
/// rotated refresh token.
pub const TOKEN_REQUEST_TIMEOUT: Duration = Duration::from_secs(10);

/// How long a request waits for a rotated refresh token to be committed. It covers a leader election.
pub const TOKEN_COMMIT_TIMEOUT: Duration = Duration::from_secs(3);

/// Size of an OAuth token response; larger ones are an error.
pub const TOKEN_RESPONSE_BYTES: u64 = 64 * 1_024;

/// Lifetime of temporary TURN credentials, which must outlast any call that starts with them.
pub const TURN_CREDENTIAL_S: u64 = 86_400;

/// Timeout for a graceful shutdown, after which the daemon exits anyway.
pub const DRAIN_TIMEOUT: Duration = Duration::from_secs(5);

/// How long a node waits to apply the log entry that created a leg, when a phone refers to a leg that it does not know
/// yet. Nodes lag each other by only milliseconds.
pub const CATCH_UP_TIMEOUT: Duration = Duration::from_millis(500);

/// Maximum size of a number or user name copied from a SIP message into rows and records. A longer dialled number is
/// rejected with 414, a longer caller number with 400. Names in a site have at most 64 characters.
pub const USER_BYTES_MAX: usize = 128;

/// Refill interval of the per-source rate limit for guest calls.
pub const GUEST_CALL_INTERVAL: Duration = Duration::from_secs(2);

/// Burst of guest calls from all sources on a node. Their records take at most 260 MB a day.
pub const GUEST_CALLS_TOTAL_BURST: u32 = 200;

/// Refill interval of the per-extension call rate limit.
pub const EXTENSION_CALL_INTERVAL: Duration = Duration::from_millis(500);

/// Burst of REGISTERs per extension; further ones get 503. An extension's ten phones register within a second after a
/// power cut, and then at most a few times a minute each.
pub const EXTENSION_REGISTERS_BURST: u32 = 30;
/// Refill interval for [`EXTENSION_REGISTERS_BURST`].
pub const EXTENSION_REGISTER_INTERVAL: Duration = Duration::from_millis(500);

/// Burst of SUBSCRIBEs per extension. A booting phone sends one per BLF key, up to 120.
pub const EXTENSION_SUBSCRIBES_BURST: u32 = 400;

/// Calls per fixed device and node that are awaiting an answer or its ACK; further ones get 503. An INVITE with a
/// spoofed source is never followed by an ACK.
pub const UNCONFIRMED_PER_DEVICE: usize = 3;

/// The same limit across all fixed devices on one host, such as a multi-line gateway.
pub const UNCONFIRMED_PER_HOST: usize = 12;

/// Failed logins per source and account, after which further attempts are temporarily not verified.
pub const LOGIN_FAILURES_PER_ACCOUNT: u32 = 5;

/// The stricter limit once a source or account has had many failed logins. A phone with the correct password needs only
/// one attempt.
pub const LOGIN_FAILURES_UNDER_ATTACK: u32 = 1;

/// How many previous passwords per extension a failed login is checked against, so that a phone with a stale password
/// is not mistaken for an attacker.
pub const FORMER_PASSWORDS: usize = 16;

/// Capacity of each failed-login table: by source, by account and by both. When one is full, its idle entries are
/// evicted, or all entries if none is idle. Filling a table to force that costs an attacker more attempts than the
/// reset gains.
pub const LOGIN_FAILURE_ENTRIES_MAX: usize = 65_536;

/// A backup is aborted if its reader or sender stalls for this long.
pub const BACKUP_STALL_MAX: Duration = Duration::from_secs(60);

/// How long an alarm must stay inactive before it counts as cleared, so that a flapping alarm is logged only once.
pub const ALARM_CLEAR_DELAY: Duration = Duration::from_secs(10);

/// Queue capacity for one-way messages from other nodes; further ones are dropped, like datagrams.
pub const MESSAGE_QUEUE_CAPACITY: usize = 4_096;

/// Maximum fields that a site defines for customers, or per record kind. A customer or record cannot hold more.
pub const FIELDS_MAX: usize = strowger_model::limits::CUSTOMER_FIELDS;

/// Rows per import command. A call that arrives meanwhile waits until they are applied.
pub const IMPORT_COMMAND_ROWS: usize = 100;

/// Rows per import command while there are no calls.
pub const IMPORT_IDLE_ROWS: usize = 400;

/// While there are calls, an import pauses after each command for its commit time divided by this.
pub const IMPORT_PAUSE_DIVISOR: u32 = 2;

/// The maximum pause between import commands.
pub const IMPORT_PAUSE_MAX: Duration = Duration::from_millis(200);

pub const IMPORT_COMMIT_DEADLINE: Duration = Duration::from_secs(10);

/// Cases per list on the agent desktop: the customer's, and the agent's own.
pub const DESK_CASES: usize = 10;

/// Leads due for follow-up that the agent desktop shows.
pub const DESK_LEADS: usize = 10;
