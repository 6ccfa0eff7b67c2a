//! Limits that several crates of the daemon share, each with its reason. The others are in the crate that enforces them.

use std::time::Duration;
/// Reports that a site may want; more are refused. The leader writes them one after the other.
pub const REPORTS_MAX: usize = 100;

/// How long a receiver may take to answer. After that the event is sent again.
pub const WEBHOOK_ANSWER: Duration = Duration::from_secs(15);

/// How often the state is told how far the sending of events has come: those since then are sent twice
/// when the node dies.
pub const WEBHOOK_NOTE: Duration = Duration::from_secs(1);

/// The same while no event is wanted.
pub const WEBHOOK_NOTE_IDLE: Duration = Duration::from_secs(60);

/// Letters of a text that is spoken: two minutes of speech. A longer text of a site is refused; the end of
/// a longer value is left out.
pub const TEXT_LETTERS_MAX: usize = 2_000;

/// How long a caller waits for a value that is spoken during the call; then a recorded sentence stands for
/// it.
pub const VALUE_SPOKEN: Duration = Duration::from_secs(2);

/// Customers worked out between two rests.
pub const SORT_PAGE: usize = 200;

/// Formulas that are tried at once; more have to wait, so that calls keep the other processors.
pub const TRIES_MAX: usize = 1;

/// Customers in one answer who are shown with the reason.
pub const PICKED_MAX: usize = 100;

/// The same unless the request says how many.
pub const PICKED: usize = 20;

/// Bytes of a node file; larger ones are refused unread.
pub const NODE_FILE_BYTES_MAX: u64 = 1 << 20;

/// Name servers that a node file may name; more are refused. They are asked one after the other.
pub const NAME_SERVERS_MAX: usize = 8;

/// Size of the log file in MB at which it is rotated, unless the node file says otherwise. With
/// the old files that is 100 MB, which is days for an ordinary exchange.
pub const LOG_MB: u64 = 20;

/// Largest size the node file may say, MB.
pub const LOG_MB_MAX: u64 = 10_000;

/// Old log files kept, unless the node file says otherwise.
pub const LOGS_KEPT: u32 = 4;

/// Most old log files the node file may ask for.
pub const LOGS_KEPT_MAX: u64 = 100;

/// Longest wait for one address of a mail server; then its next one is tried.
pub const MAIL_REACHED: Duration = Duration::from_secs(20);

/// How long a mail server that has taken a message may take to say goodbye.
pub const MAIL_GOODBYE: Duration = Duration::from_secs(1);

/// How long `strowger look-up test` waits for the answer: as long as a flow may at most.
pub const LOOK_UP_TEST: Duration = Duration::from_secs(5);

/// Files a site may name; more are refused.
pub const SITE_ATTACHMENTS_MAX: usize = 256;

/// Connections of phones that fetch their settings, at once; further ones wait.
pub const PHONE_FILE_CONNECTIONS: usize = 64;

/// Lifetime of registrations of phones that set themselves up, s: they are told it, and get no
/// longer one. A phone whose server is silent notices it within this time, if it has not called
/// before; one that was removed stops ringing.
pub const PHONE_EXPIRES_S: u32 = 600;

/// Bytes of one file a site names: 12 minutes of CD-quality WAV. Larger ones are refused.
pub const SITE_ATTACHMENT_BYTES_MAX: usize = 128 << 20;

/// How long a text of a site may take to be spoken; then the site is refused.
pub const TEXT_SPOKEN: Duration = Duration::from_secs(10);

/// How long the texts of a site are spoken in one request: half of its time. The next request goes on.
pub const SITE_SPOKEN: Duration = Duration::from_secs(15);

/// Extensions of one site; more are refused.
pub const EXTENSIONS_MAX: usize = 100_000;

/// Entries of a list that is tried in order (destinations of a trunk, trunks of a route): as
/// many as one call tries.
pub const CHOICES_MAX: usize = strowger_model::limits::TRUNK_ATTEMPTS;

/// Letters of a name, number or password in a site file.
pub const NAME_LETTERS_MAX: usize = 64;

/// Letters of a generated password: 20 of 32 possible letters each, 100 bits.
pub const PASSWORD_LETTERS: usize = 20;

pub const REQUEST_TIMEOUT: Duration = Duration::from_secs(30);

/// … this many times. Then the connection is broken.
pub const PROBES: u32 = 3;

/// A client that has not acknowledged data for this long is cut off. Linux ends keep-alive by
/// this time instead of by the number of probes, so it is as long as all probes together.
pub const UNTAKEN_MAX: Duration = Duration::from_secs(60);

pub const CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// Connections to the HTTP interface at once; further ones are closed at once.
pub const CONNECTIONS_MAX: usize = 1_024;

/// Further connections reserved for clients on the node's own machine, so that its health
/// checks are answered when strangers occupy all others.
pub const CONNECTIONS_KEPT: usize = 16;

/// The log says that the interface is full, but not more often than this.
pub const FULL_NOTE_INTERVAL: Duration = Duration::from_secs(10);

/// Letters of an access token's secret: 32 possible letters each, 260 bits.
pub const TOKEN_LETTERS: usize = 52;

pub const EVENTS_PER_READ: usize = 256;

/// Records in one answer of a list that is read in pages.
pub const PAGE_MAX: usize = 1_000;

/// Records in one answer when the reader names no limit.
pub const PAGE_DEFAULT: usize = 100;

/// A change over HTTP is answered with `SW0605` if no majority was reached for this long:
/// within a second, and longer than an election takes on an idle machine.
pub const MAJORITY_WAIT: Duration = Duration::from_millis(900);

/// Longest wait for the commit of a change asked for over HTTP.
pub const COMMIT_DEADLINE: Duration = Duration::from_secs(5);

/// Bytes of a blob sent between nodes in one piece.
pub const BLOB_PIECE_BYTES: usize = 256 << 10;

pub const BLOB_PIECE_DEADLINE: Duration = Duration::from_secs(5);

/// How often a node looks for blobs that it lacks.
pub const BLOB_REPAIR_INTERVAL: Duration = Duration::from_secs(2);

/// How long after the end of a call its sound is compared and copied again. By then the last passages are
/// written, and a node that was cut off has noticed that another one has the call.
pub const RECORDING_SETTLED_MS: u64 = 5_000;

/// A recording counts as one without a second copy this long after its end, ms: by then each node has noted
/// the copy that it has, also among a million recordings.
pub const RECORDING_SINGLE_MS: u64 = 3_600_000;

/// How often the service manager is told whether the node serves. It is told only of changes.
pub const STATUS_INTERVAL: Duration = Duration::from_secs(1);

/// Validity of the certificate for HTTPS from its making: a year, since some clients refuse those
/// that last much longer.
pub const CERTIFICATE_VALID_MS: u64 = 365 * 86_400_000;

/// After this time it is replaced. If that fails, eleven months are left to find out why.
pub const CERTIFICATE_RENEWAL_MS: u64 = 30 * 86_400_000;

/// It is valid for so long before its making, for clients whose clock is behind.
pub const CERTIFICATE_BEFORE_MS: u64 = 2 * 86_400_000;

/// How often the node looks whether it has to be replaced. A clock may be set at any time.
pub const CERTIFICATE_LOOK: Duration = Duration::from_secs(5);

/// An operator is told so long before the end of a certificate that nobody has replaced.
pub const CERTIFICATE_ENDS_MS: u64 = 14 * 86_400_000;

pub const CERTIFICATE_BYTES_MAX: u64 = 256 * 1_024;

/// Timeout for an outbound HTTP connection, including the proxy tunnel and the TLS handshake.
pub const HTTP_CONNECT: Duration = Duration::from_secs(10);

/// Timeout for each read of a response. Exports can take minutes to start.
pub const HTTP_READ: Duration = Duration::from_secs(300);

/// Timeout of an OAuth token request. It outlasts a lookup, since aborting could lose a rotated refresh token.
pub const TOKEN_REQUEST: Duration = Duration::from_secs(10);

/// How long a request waits for a rotated refresh token to be committed. It covers a leader election.
pub const TOKEN_COMMIT: Duration = Duration::from_secs(3);

/// Size of an OAuth token response; larger ones are an error.
pub const TOKEN_RESPONSE_BYTES: u64 = 64 * 1_024;

/// Lifetime of temporary TURN credentials, which must outlast any call that starts with them.
pub const TURN_CREDENTIAL_S: u64 = 86_400;

/// Longest time for an orderly shutdown. Then the daemon ends anyway.
pub const DRAIN_TIMEOUT: Duration = Duration::from_secs(5);

/// Longest wait for the entry that made a leg which a phone names. Nodes are some milliseconds apart.
pub const CATCH_UP: Duration = Duration::from_millis(500);

/// Bytes of a number or user name that is copied from a message into rows and records. A longer
/// dialled number is answered 414, a longer caller's number 400. Names in a site have at most
/// 64 letters.
pub const USER_BYTES_MAX: usize = 128;

/// See `STRANGER_CALLS_BURST`.
pub const STRANGER_CALL_EVERY: Duration = Duration::from_secs(2);

/// The same for all strangers of a node together: at most 260 MB a day.
pub const STRANGERS_CALLS_BURST: u32 = 200;

/// See `EXTENSION_CALLS_BURST`.
pub const EXTENSION_CALL_EVERY: Duration = Duration::from_millis(500);

/// The same for registrations; a further one gets 503. Ten phones of an extension register within a
/// second after a power cut, and then each some times a minute at most.
pub const EXTENSION_REGISTERS_BURST: u32 = 30;
/// See [`EXTENSION_REGISTERS_BURST`].
pub const EXTENSION_REGISTER_EVERY: Duration = Duration::from_millis(500);

/// The same for subscriptions: a phone that starts has one for each of its lamps, 120 at most.
pub const EXTENSION_SUBSCRIBES_BURST: u32 = 400;

/// Calls of one fixed device that wait for an answer or for its ACK, at one node; a further one gets
/// 503. No ACK ever follows an INVITE with a forged source.
pub const UNCONFIRMED_PER_DEVICE: usize = 3;

/// The same for all fixed devices at one host, such as a gateway with many lines.
pub const UNCONFIRMED_PER_HOST: usize = 12;

/// Wrong passwords from one source for one account. After that, further answers are not checked
/// for a while.
pub const GUESSES_PER_ACCOUNT: u32 = 5;

/// The same once a source or an account has had `GUESSES_NOISY` wrong passwords. A phone that
/// knows its password needs only one attempt.
pub const GUESSES_WHEN_NOISY: u32 = 1;

/// Earlier passwords of an extension with which a wrong one is compared. A phone that has one of them guesses nothing.
pub const FORMER_PASSWORDS: usize = 16;

/// Sources, accounts and pairs of them whose wrong passwords are counted, each. If there is no
/// room, idle ones are dropped; if none is idle, all are: reaching that costs an attacker more
/// attempts than it gains.
pub const GUESSERS_MAX: usize = 65_536;

/// A backup is aborted if its reader or sender does nothing for this long.
pub const BACKUP_STALL_MAX: Duration = Duration::from_secs(60);

/// How long an alarm must be gone before it counts as over, so that one that comes and goes has
/// only one line in the log.
pub const ALARM_GONE: Duration = Duration::from_secs(10);

/// One-way messages of other nodes that wait to be taken in; further ones are dropped, like
/// datagrams.
pub const MESSAGES_WAITING: usize = 4_096;

/// Fields of customers, or of a kind of record, in a site; more are refused. A customer or record can have no more.
pub const FIELDS_MAX: usize = strowger_model::limits::CUSTOMER_FIELDS;

/// Rows in one command of an import. A call that arrives just then waits until they are
/// applied.
pub const IMPORT_COMMAND_ROWS: usize = 200;

/// The same while there are no calls.
pub const IMPORT_QUIET_ROWS: usize = 400;

/// While there are calls, an import pauses after each command for this part of the time that its commit took …
pub const IMPORT_REST_SHARE: u32 = 2;

/// … but not longer than this.
pub const IMPORT_REST_MAX: Duration = Duration::from_millis(200);

pub const IMPORT_COMMIT_DEADLINE: Duration = Duration::from_secs(10);

/// Cases that an agent's screen shows of a customer, and of those for which the agent works.
pub const DESK_CASES: usize = 10;

/// Leads that an agent's screen shows among those with which the agent is to go on.
pub const DESK_LEADS: usize = 10;
