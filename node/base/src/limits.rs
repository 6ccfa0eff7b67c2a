//! Limits of the daemon, each with its reason and what happens at the limit.

mod board;
mod campaigns;
mod crm;
mod reports;
mod rights;
mod speaking;
mod standing;

use std::time::Duration;

pub use self::board::*;
pub use self::campaigns::*;
pub use self::crm::*;
pub use self::reports::*;
pub use self::rights::*;
pub use self::speaking::*;
pub use self::standing::*;

/// Bytes of a node file; larger ones are refused unread.
pub const NODE_FILE_BYTES_MAX: u64 = 1 << 20;

/// Name servers that a node file may name; more are refused. They are asked one after the other.
pub const NAME_SERVERS_MAX: usize = 8;

/// Bytes of a site file's text; larger ones are refused.
pub const SITE_TEXT_BYTES_MAX: usize = 4 << 20;

/// Size of the log file in MB at which it is rotated, unless the node file says otherwise. With
/// the old files that is 100 MB, which is days for an ordinary exchange.
pub const LOG_MB: u64 = 20;

/// Largest size the node file may say, MB.
pub const LOG_MB_MAX: u64 = 10_000;

/// Old log files kept, unless the node file says otherwise.
pub const LOGS_KEPT: u32 = 4;

/// Most old log files the node file may ask for.
pub const LOGS_KEPT_MAX: u64 = 100;

/// Mistakes of a site file that are told at once; the others follow when these are corrected.
pub const SITE_MISTAKES_MAX: usize = 100;

/// Menus and flows of a site; more are refused. Each way through them is followed when the site is
/// applied.
pub const SCRIPTS_MAX: usize = 500;

/// Values that the flows of a site may set; more are refused. The row of a call has them.
pub const VALUES_MAX: usize = 100;

/// Steps of a flow; more are refused.
pub const FLOW_STEPS_MAX: usize = 64;

/// How often the leader looks for messages that are to be sent by e-mail.
pub const MAIL_LOOK: Duration = Duration::from_secs(5);

/// Age of a message that is sent, ms: by then the nodes have its last second too.
pub const MAIL_AGE_MIN_MS: u64 = 5_000;

/// Age at which the exchange gives up sending a message, ms: three days.
pub const MAIL_AGE_MAX_MS: u64 = 259_200_000;

/// Longest time for sending one message.
pub const MAIL_SENT: Duration = Duration::from_secs(180);

/// Longest wait for one address of a mail server; then its next one is tried.
pub const MAIL_REACHED: Duration = Duration::from_secs(20);

/// How long a mail server that has taken a message may take to say goodbye.
pub const MAIL_GOODBYE: Duration = Duration::from_secs(1);

/// Pause before a message is sent again that could not be sent; twice as long each further time.
pub const MAIL_REST: Duration = Duration::from_secs(30);

/// Longest such pause.
pub const MAIL_REST_MAX: Duration = Duration::from_secs(3_600);

/// Places where the flows of a site may look something up; more are refused. Each may keep a connection
/// and some hundred answers.
pub const LOOK_UPS_MAX: usize = 16;

/// Secret digits for which the agents of a site can ask; more are refused. Agents choose one by its digit.
pub const SECRETS_MAX: usize = 9;

/// Questions that a node has under way at other hosts, for all look-ups together; further ones wait, for
/// as long as their flows allow. Each takes a connection and a thread.
pub const LOOK_UPS_UNDER_WAY: usize = 32;

/// Bytes of the answer to such a question; a longer one counts as none.
pub const LOOK_UP_ANSWER_BYTES: usize = 64 << 10;

/// Answers that are kept for each look-up; for a further one the oldest is forgotten.
pub const LOOK_UP_ANSWERS_KEPT: usize = 500;

/// Questions in a row that a host leaves without an answer; then callers do not wait for it any more.
pub const LOOK_UP_FAILURES: u32 = 5;

/// Pause before such a host is asked again, by the node itself; twice as long each further time.
pub const LOOK_UP_REST: Duration = Duration::from_secs(5);

/// Longest such pause.
pub const LOOK_UP_REST_MAX: Duration = Duration::from_secs(60);

/// Keys in a row about which a host refuses to tell anything; then operators are told, since the fault is hardly
/// in the keys. Callers ask on.
pub const LOOK_UP_REFUSED: u32 = 10;

/// How long a host may ask to be left alone (Retry-After). Then it is asked all the same.
pub const LOOK_UP_LEFT_ALONE: Duration = Duration::from_secs(3_600);

/// How long `strowger look-up test` waits for the answer: as long as a flow may at most.
pub const LOOK_UP_TEST: Duration = Duration::from_secs(5);

/// Bytes of the certificates that a look-up may name; more are refused. They are part of the site.
pub const AUTHORITY_BYTES_MAX: usize = 16 << 10;

/// Files a site may name; more are refused.
pub const SITE_ATTACHMENTS_MAX: usize = 256;

/// Bytes of a template for phones, and of the file it makes; larger ones are refused. Settings of
/// phones have some thousand bytes.
pub const PHONE_FILE_BYTES: usize = 256 << 10;

/// Work that a template for phones may do: some milliseconds.
pub const TEMPLATE_FUEL: u64 = 100_000;

/// Loops and conditions within each other in a template for phones.
pub const TEMPLATE_DEPTH: usize = 50;

/// Connections of phones that fetch their settings, at once; further ones wait.
pub const PHONE_FILE_CONNECTIONS: usize = 64;

/// How long a phone may take to fetch its settings, the commit of its password included.
pub const PHONE_FILE_TIMEOUT: Duration = Duration::from_secs(10);

/// Bytes of the header of a phone's request; a larger one is refused.
pub const PHONE_REQUEST_BYTES: usize = 8 << 10;

/// Files a source may ask for in a row; then it gets nothing for a while. A router may have a
/// hundred phones behind it that start at the same time, and each asks for some files.
pub const PHONE_REQUESTS: u32 = 500;

/// One such request is forgiven after this time.
pub const PHONE_REQUEST_EVERY: Duration = Duration::from_millis(50);

/// Phones that are not there for which a source may ask in a row; then it gets nothing for a while.
/// A router may have many new phones behind it.
pub const PHONE_GUESSES: u32 = 100;

/// One such request is forgiven after this time. To try all addresses of one maker takes months.
pub const PHONE_GUESS_EVERY: Duration = Duration::from_secs(1);

/// How often a node looks at which addresses it is to serve phones their settings.
pub const PHONE_FILES_LOOK: Duration = Duration::from_millis(250);

/// Lifetime of registrations of phones that set themselves up, s: they are told it, and get no
/// longer one. A phone whose server is silent notices it within this time, if it has not called
/// before; one that was removed stops ringing.
pub const PHONE_EXPIRES_S: u32 = 600;

/// Bytes of one file a site names; larger ones are refused.
pub const SITE_ATTACHMENT_BYTES_MAX: usize = 64 << 20;

/// Bytes of all sounds of one site, as the nodes store them; a compressed one that does not fit beside
/// the others is refused. At 16 kB a second these are four and a half hours.
pub const SITE_SOUNDS_BYTES_MAX: usize = 256 << 20;

/// How long a text of a site may take to be spoken; then the site is refused.
pub const TEXT_SPOKEN: Duration = Duration::from_secs(10);

/// How long the texts of a site are spoken in one request: half of its time. The next request goes on.
pub const SITE_SPOKEN: Duration = Duration::from_secs(15);

/// Programs that speak at once; further texts wait. Each takes a processor.
pub const SPEAKING_AT_ONCE: usize = 4;

/// Extensions of one site; more are refused.
pub const EXTENSIONS_MAX: usize = 100_000;

/// Extensions in one import; more are refused. Their secrets travel in one log entry.
pub const EXTENSION_IMPORT_ROWS_MAX: usize = 20_000;

/// Parking places of one site; more are refused. Each phone that dials one looks through the calls.
pub const PARKING_PLACES_MAX: usize = 1_000;

/// Conference rooms of one site; more are refused. Each new call looks through them.
pub const ROOMS_MAX: usize = 100;

/// Entries of one range such as `1001-1020`; more are refused.
pub const RANGE_MAX: usize = 20_000;

/// Queues, agents, numbers, trunks and routes of one site, each.
pub const ENTRIES_MAX: usize = 20_000;

/// Entries of a list that is tried in order (destinations of a trunk, trunks of a route): as
/// many as one call tries.
pub const CHOICES_MAX: usize = strowger_core::limits::TRUNK_ATTEMPTS;

/// Addresses of one host that a call tries before the next destination has its turn. A host with
/// many addresses would use up all attempts of the call, and a backup would never be tried.
pub const ADDRESSES_PER_TURN: usize = 4;

/// Largest weight of such an entry.
pub const WEIGHT_MAX: u32 = 1_000;

/// Largest limit of calls per second for a trunk: the state stores the start times of the last
/// second.
pub const TRUNK_CPS_MAX: u64 = 1_000;

/// Longest time for which call records may be kept, days: a century.
pub const RECORDS_DAYS_MAX: u64 = 36_500;

/// Letters of a name, number or password in a site file.
pub const NAME_LETTERS_MAX: usize = 64;

/// Letters of the password of an account at a carrier; longer ones are refused.
pub const ACCOUNT_PASSWORD_LETTERS_MAX: usize = 128;

/// Letters of a carrier's realm in a site file.
pub const REALM_LETTERS_MAX: usize = 128;

/// Letters of a generated password: 20 of 32 possible letters each, 100 bits.
pub const PASSWORD_LETTERS: usize = 20;

/// Length in ms of the announcement that an agent hears before being connected to the caller. A
/// longer one is refused, since the caller waits for its end.
pub const AGENT_ANNOUNCEMENT_MS_MAX: u64 = 10_000;

/// Bytes of a request body, other than a site upload.
pub const BODY_BYTES_MAX: usize = 64 << 10;

/// Bytes of a site upload: its text and attachments in base64.
pub const UPLOAD_BYTES_MAX: usize = 160 << 20;

/// Longest time for reading a request and answering it.
pub const REQUEST_TIMEOUT: Duration = Duration::from_secs(30);

/// Longest time for a TLS handshake; a slower client is cut off.
pub const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(5);

/// Longest time from a connection (or its handshake) to the header of its first request. A
/// client that sends no request is cut off.
pub const FIRST_REQUEST_TIMEOUT: Duration = Duration::from_secs(10);

/// Longest time from a response to the header of the next request; then the connection is
/// closed. Monitoring usually asks every 60 s or more often, so connections are seldom closed
/// just as a request arrives.
pub const IDLE_TIMEOUT: Duration = Duration::from_secs(75);

/// TCP keep-alive for clients of the HTTP interface: it begins after this silence …
pub const PROBE_AFTER: Duration = Duration::from_secs(30);

/// … at this interval …
pub const PROBE_INTERVAL: Duration = Duration::from_secs(10);

/// … this many times. Then the connection is broken.
pub const PROBES: u32 = 3;

/// A client that has not acknowledged data for this long is cut off. Linux ends keep-alive by
/// this time instead of by the number of probes, so it is as long as all probes together.
pub const UNTAKEN_MAX: Duration = Duration::from_secs(60);

/// Stored quarters of an hour that one response may read; a wider range is refused.
pub const QUARTERS_READ_MAX: usize = 200_000;

/// Stored quarters read at a time.
pub const QUARTERS_PER_READ: usize = 1_024;

/// How often the invariants of the state are checked.
pub const CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// If there are at most this many calls and agents, the whole state is checked, else only its
/// counts.
pub const CHECKED_WHOLE_MAX: usize = 2_000;

/// Broken invariants shown at most.
pub const BREACHES_SHOWN_MAX: usize = 16;

/// Connections to the HTTP interface at once; further ones are closed at once.
pub const CONNECTIONS_MAX: usize = 1_024;

/// Further connections reserved for clients on the node's own machine, so that its health
/// checks are answered when strangers occupy all others.
pub const CONNECTIONS_KEPT: usize = 16;

/// The log says that the interface is full, but not more often than this.
pub const FULL_NOTE_INTERVAL: Duration = Duration::from_secs(10);

/// Event readers at once; further ones are refused.
pub const EVENT_READERS_MAX: usize = 256;
/// Event readers at once with the same token, unless it is an administrator's.
pub const EVENT_READERS_PER_TOKEN: usize = 64;
/// Places among them that only administrators get.
pub const EVENT_READERS_KEPT: usize = 16;
/// How often a far end that stays silent is asked whether it knows the call.
pub const QUESTION_EVERY: Duration = Duration::from_secs(300);
/// How long a phone whose TCP connection was lost may stay away. It registers within
/// [`TCP_EXPIRES_S`], and once more within a minute if that fails.
pub const TCP_RETURN_MAX: Duration = Duration::from_secs(120);

/// Calls that the event stream of a limited token remembers, so that their ends are sent too. Beyond
/// them, it begins anew and knows live calls only.
pub const CALLS_WATCHED: usize = 4_096;

/// Letters of an access token's secret: 32 possible letters each, 260 bits.
pub const TOKEN_LETTERS: usize = 52;

/// How often a node looks whether its file with the admin token is right, beside every renewal.
pub const TOKEN_FILE_LOOK: Duration = Duration::from_secs(10);

/// After a look at the admin token, the next entries of the log are waited for this long, so that a
/// busy node does not look after each.
pub const TOKEN_FILE_REST: Duration = Duration::from_millis(500);

/// Events read from the rows at a time for one reader.
pub const EVENTS_PER_READ: usize = 256;

/// Longest time one write to an event reader may take; a slower reader is cut off.
pub const EVENT_WRITE_TIMEOUT: Duration = Duration::from_secs(5);

/// Interval of pings to event readers. A reader that has vanished is noticed, and readers
/// notice a node that has stopped.
pub const EVENT_PING: Duration = Duration::from_secs(5);

/// Final answers of orphaned legs that wait to be reported: more than a node has legs. If there
/// is no room, the far end repeats its answer, or the row is deleted by its deadline.
pub const RELEASES_WAITING_MAX: usize = 65_536;

/// Records in one answer of a list that is read in pages.
pub const PAGE_MAX: usize = 1_000;

/// Records in one answer when the reader names no limit.
pub const PAGE_DEFAULT: usize = 100;

/// Call records read for one page of a search, whether they meet its conditions or not: some
/// tenths of a second of work. Then the answer says where to go on.
pub const RECORDS_PER_PORTION: usize = 20_000;

/// Length of a call in ms up to which a search by time finds it. Records lie in the order in which
/// calls ended, so the search ends this long after the time asked for. A day is longer than
/// people talk.
pub const CALL_MS_MAX: u64 = 24 * 3_600_000;

/// A change over HTTP is answered with `SW0605` if no majority was reached for this long:
/// within a second, and longer than an election takes on an idle machine.
pub const MAJORITY_WAIT: Duration = Duration::from_millis(900);

/// How often it is checked whether a majority is reached.
pub const MAJORITY_LOOK: Duration = Duration::from_millis(20);

/// Longest wait for the commit of a change asked for over HTTP.
pub const COMMIT_DEADLINE: Duration = Duration::from_secs(5);

/// Longest wait for the commit of a site, which carries all its secrets.
pub const SITE_COMMIT_DEADLINE: Duration = Duration::from_secs(20);

/// Longest wait for another node's answer about itself.
pub const PEER_STATUS_DEADLINE: Duration = Duration::from_millis(300);

/// Longest wait for another node's SIP messages of a call.
pub const LADDER_DEADLINE: Duration = Duration::from_secs(2);

/// Events that are read to find those of one call; later ones are left out.
pub const LADDER_EVENTS_READ: usize = 500_000;

/// How long after the end of a call its last events may come, ms.
pub const LADDER_AFTER_MS: u64 = 60_000;

/// Bytes of a blob sent between nodes in one piece.
pub const BLOB_PIECE_BYTES: usize = 256 << 10;

/// Longest wait for one piece of a blob.
pub const BLOB_PIECE_DEADLINE: Duration = Duration::from_secs(5);

/// How often a node looks for blobs that it lacks.
pub const BLOB_REPAIR_INTERVAL: Duration = Duration::from_secs(2);

/// Passages of recordings that wait to be copied to another node: eight seconds of two hundred
/// recordings. Further ones stay on one node, and an alarm says so.
pub const RECORDED_WAITING: usize = 1_024;

/// Passages sent to another node at once, at most: 1 MB.
pub const RECORDED_AT_ONCE: usize = 32;

/// Longest wait for a node that is to keep or to give passages of recordings. Then another one is asked.
pub const RECORDED_DEADLINE: Duration = Duration::from_secs(2);

/// How soon a node looks again whether a new recording has got its key.
pub const RECORDING_KEY_LOOK: Duration = Duration::from_millis(50);

/// Passages of a recording that are fetched at once to be played at a phone: eight seconds.
pub const REPLAYED_AT_ONCE: usize = 5;

/// Somebody who hears the same recording again within this time is not noted in the audit trail again, ms.
pub const LISTENER_NOTED_MS: u64 = 3_600_000;

/// Listeners remembered for that. Beyond it, some are noted again.
pub const LISTENERS_NOTED: usize = 4_096;

/// How long a link to a recording works, ms.
pub const RECORDING_LINK_MS: u64 = 3_600_000;

/// How long after the end of a call its sound is compared and copied again. By then the last passages are
/// written, and a node that was cut off has noticed that another one has the call.
pub const RECORDING_SETTLED_MS: u64 = 5_000;

/// A recording counts as one without a second copy this long after its end, ms: by then each node has noted
/// the copy that it has, also among a million recordings.
pub const RECORDING_SINGLE_MS: u64 = 3_600_000;

/// If a recording still lacks a copy after a look, or a node still has to do something for it, the node looks
/// again after this time, then after twice as long, and so on.
pub const RECORDING_COMPARED: Duration = Duration::from_secs(10);

/// Such a recording is looked at again after this time at the latest.
pub const RECORDING_LACKED: Duration = Duration::from_secs(600);

/// How often a node asks itself whether there is a reason to look at recordings. Without one it reads no rows.
pub const RECORDINGS_LOOKED: Duration = Duration::from_secs(2);

/// Recordings looked at in one step: some milliseconds of work.
pub const RECORDINGS_PER_STEP: usize = 256;

/// After each step, a node rests for so many times as long as that took. So a walk through a million
/// recordings, when nodes have joined or left, takes ten minutes, and a fiftieth of one processor. It never
/// rests longer than [`RECORDINGS_LOOKED`].
pub const RECORDINGS_REST: u32 = 50;

/// How often a node checks all recordings without a reason: for copies that are missing on its disk, and for
/// sound whose row is gone.
///
/// Both together cost less than a thousandth of one processor. These figures are estimates, not measured:
///
/// - Copies: ten minutes at a fiftieth of a processor are 12 s of work for a million recordings. By
///   [`RECORDINGS_CHECK_REST`] that is spread over seven hours, and takes 0.05 % of a processor meanwhile,
///   however many recordings there are. With more than three million, the check takes longer than a day.
/// - Sound without a row: a name and a row are read for each file, also some 10 µs. A million files are 10 s of
///   work a day, or 0.01 % of a processor. One folder is searched every [`RECORDINGS_SWEPT`].
pub const RECORDINGS_CHECKED: Duration = Duration::from_secs(24 * 3_600);

/// In that check, a node rests after each step for so many times as long as the step took.
pub const RECORDINGS_CHECK_REST: u32 = 2_000;

/// It never rests longer than this, because the machine may have stood still during a step.
pub const RECORDINGS_CHECK_REST_MAX: Duration = Duration::from_secs(60);

/// Pause before each recording that is compared, and before each passage that is fetched for a new copy: 1 MB
/// in a second at most, so that calls and the log hardly notice it. A new copy of a hundred hours of
/// recordings takes two hours.
pub const RECORDING_COPY_PAUSE: Duration = Duration::from_millis(25);

/// How often a node looks whether a caller still speaks, and whether a message is copied.
pub const MESSAGE_LOOK: Duration = Duration::from_millis(150);

/// How long a caller waits for the copy of a message. Then the exchange says that it may be lost.
pub const MESSAGE_COPIED: Duration = Duration::from_secs(10);

/// How often a node looks whether rows of recordings are gone. If one still is at the second look, its sound
/// is deleted: ten minutes after the row at the latest.
pub const RECORDINGS_SWEPT: Duration = Duration::from_secs(300);

/// Entries a node may be behind the leader and still call itself ready.
pub const READY_LAG_MAX: u64 = 1_000;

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

/// Hosts of web pages that a site may name for browsers as phones.
pub const ORIGINS_MAX: usize = 64;

/// The longest file with a certificate or its key.
pub const CERTIFICATE_BYTES_MAX: u64 = 256 * 1_024;

/// Longest time for an orderly shutdown. Then the daemon ends anyway.
pub const DRAIN_TIMEOUT: Duration = Duration::from_secs(5);

/// Longest wait for a node of the demonstration to serve.
pub const DEMO_START_TIMEOUT: Duration = Duration::from_secs(60);

/// Longest wait for the demonstration's nodes to end before they are killed.
pub const DEMO_STOP_TIMEOUT: Duration = Duration::from_secs(8);

/// Longest wait for the entry that made a leg which a phone names. Nodes are some milliseconds apart.
pub const CATCH_UP: Duration = Duration::from_millis(500);

/// Bytes of a number or user name that is copied from a message into rows and records. A longer
/// dialled number is answered 414, a longer caller's number 400. Names in a site have at most
/// 64 letters.
pub const USER_BYTES_MAX: usize = 128;

/// Bytes of a stranger's INVITE; a longer one is answered 513. All of it is written to the log,
/// and phones send about 1,000.
pub const STRANGER_INVITE_BYTES_MAX: usize = 4_096;

/// The part of a service address's RTP ports, in percent, that strangers' calls may occupy. The
/// others are reserved for phones and trunks. A call takes two pairs of ports: one for the
/// caller, one for the far end.
pub const STRANGER_PORTS_PERCENT: usize = 10;

/// The part of all RTP ports that the node may open at once, in percent, that strangers' calls may
/// occupy. It matters where the system allows few open files.
pub const STRANGERS_PORTS_PERCENT: usize = 25;

/// Calls that strangers may begin from one source: this many at once, and one more each
/// [`STRANGER_CALL_EVERY`]. A further one gets 503. Each call leaves a record of some 1.5 kB on
/// every node, so one source causes at most 65 MB a day.
pub const STRANGER_CALLS_BURST: u32 = 20;
/// See [`STRANGER_CALLS_BURST`].
pub const STRANGER_CALL_EVERY: Duration = Duration::from_secs(2);

/// The same for all strangers of a node together: at most 260 MB a day.
pub const STRANGERS_CALLS_BURST: u32 = 200;
/// See [`STRANGERS_CALLS_BURST`].
pub const STRANGERS_CALL_EVERY: Duration = Duration::from_millis(500);

/// The part of [`STRANGERS_CALLS_BURST`] that is kept for sources that have begun no call lately: a
/// few busy ones do not use up all of it.
pub const STRANGERS_CALLS_KEPT: u32 = 50;

/// Sources of strangers' calls that are counted. If there is no room, idle ones are dropped; if
/// none is idle, a new source gets 503.
pub const STRANGER_SOURCES_MAX: usize = 16_384;

/// Calls that one extension may begin at a node: this many at once, and one more each
/// [`EXTENSION_CALL_EVERY`]. A further one gets 503. More than a small switchboard begins, and a
/// stolen password causes at most 260 MB of records a day. Emergency calls have as many for
/// themselves: nobody dials so fast, and a program that does must not fill the disk.
pub const EXTENSION_CALLS_BURST: u32 = 100;
/// See [`EXTENSION_CALLS_BURST`].
pub const EXTENSION_CALL_EVERY: Duration = Duration::from_millis(500);

/// The same for registrations; a further one gets 503. Ten phones of an extension register within a
/// second after a power cut, and then each some times a minute at most.
pub const EXTENSION_REGISTERS_BURST: u32 = 30;
/// See [`EXTENSION_REGISTERS_BURST`].
pub const EXTENSION_REGISTER_EVERY: Duration = Duration::from_millis(500);

/// The same for subscriptions: a phone that starts has one for each of its lamps, 120 at most.
pub const EXTENSION_SUBSCRIBES_BURST: u32 = 400;
/// See [`EXTENSION_SUBSCRIBES_BURST`].
pub const EXTENSION_SUBSCRIBE_EVERY: Duration = Duration::from_millis(200);

/// A source that has begun no more than this at an extension gets the last quarter of these
/// allowances too …
pub const EXTENSION_FEW: u32 = 5;
/// … and is forgiven one after so many times the pause that holds for the extension.
pub const EXTENSION_SOURCES: u32 = 10;

/// Extensions, and pairs of them and sources, that are counted for these limits, each. If there is no
/// room, idle ones are dropped; if none is idle, further ones are not limited.
pub const EXTENSIONS_COUNTED_MAX: usize = 65_536;

/// Refused calls of an extension that leave a record at a node: this many at once, and one more each
/// [`REFUSED_FORGOTTEN_AFTER`], which is as many an hour. Further ones are only counted.
pub const REFUSED_RECORDED: u32 = 20;
/// See [`REFUSED_RECORDED`].
pub const REFUSED_FORGOTTEN_AFTER: Duration = Duration::from_secs(180);

/// The part of a service address's RTP ports, in percent, that the calls of one extension may
/// occupy at a node, with all phones that ring for them. A further call gets 403, a further phone
/// does not ring. It matters where the system allows few open files, and where the addresses share
/// the ports of one public address.
pub const EXTENSION_PORTS_PERCENT: usize = 25;

/// Calls of one fixed device that wait for an answer or for its ACK, at one node; a further one gets
/// 503. No ACK ever follows an INVITE with a forged source.
pub const UNCONFIRMED_PER_DEVICE: usize = 3;

/// The same for all fixed devices at one host, such as a gateway with many lines.
pub const UNCONFIRMED_PER_HOST: usize = 12;

/// Wrong passwords from one source for one account. After that, further answers are not checked
/// for a while.
pub const GUESSES_PER_ACCOUNT: u32 = 5;

/// The same once a source or an account has had [`GUESSES_NOISY`] wrong passwords. A phone that
/// knows its password needs only one attempt.
pub const GUESSES_WHEN_NOISY: u32 = 1;
/// See [`GUESSES_WHEN_NOISY`].
pub const GUESSES_NOISY: u32 = 50;

/// Wrong passwords from one source for any accounts before it is held back as a whole, on every node.
pub const GUESSES_BANNED: u32 = 100;

/// Earlier passwords of an extension with which a wrong one is compared. A phone that has one of them guesses nothing.
pub const FORMER_PASSWORDS: usize = 16;

/// Accounts for which one source has tried a wrong password before every node holds it back for some minutes. A phone
/// hardly ever has so many lines.
pub const ACCOUNTS_GUESSED: u32 = 10;
/// One of these accounts is forgiven after this time: those of a slow guesser count as well.
pub const ACCOUNT_FORGIVEN_AFTER: Duration = Duration::from_secs(360);
/// An account counts again only if it was not tried for this long: phones with a wrong password go on for days.
pub const ACCOUNT_COUNTED_AGAIN: Duration = Duration::from_secs(3_600);

/// Requests from one source that were asked for a password in a row, without any right one, before it is slowed
/// down on every node.
pub const SCANS_SLOWED: u32 = 2_000;

/// One of these is forgiven after this time.
pub const SCAN_FORGIVEN_AFTER: Duration = Duration::from_secs(1);

/// One wrong password is forgiven after this time. A person who corrects a typing mistake waits
/// no longer, and an attacker has at most 2,880 attempts a day at an account.
pub const GUESS_FORGIVEN_AFTER: Duration = Duration::from_secs(30);

/// Sources, accounts and pairs of them whose wrong passwords are counted, each. If there is no
/// room, idle ones are dropped; if none is idle, all are: reaching that costs an attacker more
/// attempts than it gains.
pub const GUESSERS_MAX: usize = 65_536;

/// Failed logins from one source that get their own line in the log: this many at once, and one
/// more each minute. The others are summed up.
pub const LOGIN_LINES_BURST: u32 = 5;
/// See [`LOGIN_LINES_BURST`].
pub const LOGIN_LINE_EVERY: Duration = Duration::from_secs(60);

/// A phone that wants to register, and has been asked for its password so often without an answer, appears
/// in the log.
pub const UNANSWERED_TOLD: u32 = 4;
/// One such question is forgotten after this time.
pub const UNANSWERED_FORGOTTEN_AFTER: Duration = Duration::from_secs(600);

/// Sources whose failed logins appear in the log; those of further sources are only counted.
pub const LOGIN_SOURCES_MAX: usize = 1_024;

/// How often failed logins are summed up: one line in the log for each source, and one entry
/// with an event for each.
pub const LOGINS_SUMMED_UP: Duration = Duration::from_secs(10);

/// How long an extension shows that one of its phones had a wrong password, ms.
pub const LOGIN_SHOWN_MS: u64 = 600_000;
/// Pages of events in which failed logins are looked for, the newest first.
pub const LOGIN_PAGES: usize = 10;

/// Calls in a row that a carrier refuses before an alarm says so. Fewer may be the fault of a number.
pub const REFUSALS_TOLD: u32 = 3;
/// How long alarms about refused calls stand after the last one, ms.
pub const REFUSALS_STAND_MS: u64 = 3_600_000;
/// Numbers for which calls from carriers are counted although the site lacks them. Further ones are not.
pub const LACKING_MAX: usize = 64;

/// How often the leader looks whether a table of customers is to be copied.
pub const COPY_LOOK: Duration = Duration::from_secs(5);

/// Longest time of one copy; after that it counts as failed.
pub const COPY_TIME: Duration = Duration::from_secs(3_600);

/// Longest time in which the host of a table may send nothing. It may have to sort the table first.
pub const COPY_SILENCE: Duration = Duration::from_secs(300);

/// Longest time until the host of a table is reached.
pub const COPY_REACHED: Duration = Duration::from_secs(10);

/// Bytes of a table that is copied, and of one of its rows.
pub const COPY_BYTES: u64 = 1 << 30;
/// See [`COPY_BYTES`].
pub const COPY_ROW_BYTES: usize = 1 << 20;

/// Rows of a table that is copied, and how many of them may be refused.
pub const COPY_ROWS: u64 = 1_000_000;
/// See [`COPY_ROWS`].
pub const COPY_REFUSED: u64 = 10_000;

/// Rows without a change after which the progress of a copy is noted. It pauses then, too.
pub const COPY_NOTED_ROWS: u64 = 2_000;

/// The pause after a copy that has failed; it doubles with each further failure.
pub const COPY_REST_MS: u64 = 60_000;

/// Failures of a copy in a row, after which an alarm tells of them.
pub const COPY_FAILURES_TOLD: u32 = 3;

/// Tables that a site may have copied.
pub const COPIES_MAX: usize = 16;

/// Longest wait until this node has applied an entry that the leader has confirmed, before the
/// result is read here.
pub const APPLY_WAIT: Duration = Duration::from_secs(2);

/// A backup is aborted if its reader or sender does nothing for this long.
pub const BACKUP_STALL_MAX: Duration = Duration::from_secs(60);

/// Bytes of one frame of a backup; a longer one is refused. Rows are sent in pieces of about 1
/// MiB, but a single row may be larger: a site with its secrets.
pub const BACKUP_FRAME_BYTES_MAX: usize = 64 << 20;

/// Skills of one agent in a site file.
pub const SKILLS_PER_AGENT_MAX: usize = 64;

/// Spans of opening hours on one day; more are refused with their line.
pub const SPANS_PER_DAY_MAX: usize = 8;

/// Holidays of one of the hours; more are refused with their line.
pub const HOLIDAYS_MAX: usize = 1_000;

/// Days for which opening hours are worked out ahead.
pub const HOURS_AHEAD_DAYS: i32 = 15;

/// Opening hours are worked out again when less than this is left, in ms. With eight days left,
/// the exchange goes on for more than a week without a leader that could do it.
pub const HOURS_LEFT_MIN_MS: u64 = 8 * 24 * 3_600_000;

/// How often the leader checks whether opening hours have to be worked out. The check costs
/// next to nothing, and a cluster that was off for weeks needs them soon after it has a leader.
pub const HOURS_LOOK: Duration = Duration::from_secs(2);

/// How often a node checks whether newcomers have started.
pub const NEWCOMER_LOOK: Duration = Duration::from_secs(5);

/// A node that has not started so long after it was admitted is an alarm, ms. Its operator needs a
/// moment for that.
pub const NEWCOMER_LATE_MS: u64 = 60_000;

/// If one code has more causes than this, they become one alarm.
pub const CAUSES_OF_CODE_MAX: usize = 5;

/// Names that an alarm lists; further ones are only counted.
pub const ALARM_NAMES_MAX: usize = 100;

/// Pauses whose reasons the alarm of a queue without a free agent names; the others are counted.
pub const PAUSES_IN_LINE: usize = 3;

/// Names in the text of an alarm, besides the first.
pub const ALARM_NAMES_IN_LINE: usize = 5;

/// How long an alarm must be gone before it counts as over, so that one that comes and goes has
/// only one line in the log.
pub const ALARM_GONE: Duration = Duration::from_secs(10);

/// One-way messages of other nodes that wait to be taken in; further ones are dropped, like
/// datagrams.
pub const MESSAGES_WAITING: usize = 4_096;

/// Changes of the session and transfers that the far end of one leg may ask for: this many at once,
/// and one more each [`LEG_CHANGE_EVERY`]. A further one gets 500 with Retry-After. Each of them is
/// written to the log of all nodes, with the SDP; people press such keys a few times a minute.
pub const LEG_CHANGES_BURST: u32 = 12;
/// See [`LEG_CHANGES_BURST`].
pub const LEG_CHANGE_EVERY: Duration = Duration::from_secs(1);

/// Longest lifetime of a registration over a connection, s. The connection is lost with the node that has
/// it. A phone over TLS or behind a NAT can be called again only after it has connected and registered
/// anew, and some phones do so only when their registration is about to end, even if they have seen their
/// connection close. The refreshes of a thousand phones cost all nodes together 5 % of one processor.
pub const TCP_EXPIRES_S: u32 = 60;

/// Outcomes of a site; more are refused. Nobody finds the right one among more.
pub const OUTCOMES_MAX: usize = 200;
/// Levels of an outcome, with `/` between them.
pub const OUTCOME_LEVELS_MAX: usize = 3;

/// Steps of a script for agents; more are refused.
pub const GUIDE_STEPS_MAX: usize = 100;
/// Answers that lead on from one of its steps; more are refused.
pub const GUIDE_CHOICES_MAX: usize = 10;
/// Bytes of what the agent says in one step; a longer text is refused.
pub const GUIDE_TEXT_BYTES_MAX: usize = 2_000;

/// Usual questions of a site; more are refused. Each node keeps their words in memory, in their order.
pub const FAQ_MAX: usize = 10_000;
/// Bytes of all their texts together; more are refused. They are a file on every node.
pub const FAQ_BYTES_MAX: usize = 8 << 20;
/// Answers that one search gives.
pub const FAQ_FOUND_MAX: usize = 50;

/// Bytes of the address of another program's page; a longer one is refused.
pub const POP_BYTES_MAX: usize = 1_000;

/// Contacts that an agent's screen shows of a customer.
pub const DESK_CONTACTS: usize = 10;

/// How long an agent's screen shows a mark that a supervisor has left on a recording, ms: a week.
pub const REVIEWS_SHOWN_MS: u64 = 604_800_000;

/// How long the note on a call waits for further words before it is written again, so that typing does not
/// fill the log of all nodes.
pub const NOTE_EVERY: Duration = Duration::from_secs(2);
