//! The limits of this crate, each with its reason, beside those that the daemon shares.

use std::time::Duration;

pub use strowger_platform::limits::*;

/// Addresses of one host that a call tries before the next destination has its turn. A host with
/// many addresses would use up all attempts of the call, and a backup would never be tried.
pub const ADDRESSES_PER_TURN: usize = 4;

/// How often a far end that stays silent is asked whether it knows the call.
pub const QUESTION_EVERY: Duration = Duration::from_secs(300);

/// How long a phone whose TCP connection was lost may stay away. It registers within
/// `TCP_EXPIRES_S`, and once more within a minute if that fails.
pub const TCP_RETURN_MAX: Duration = Duration::from_secs(120);

/// Final answers of orphaned legs that wait to be reported: more than a node has legs. If there
/// is no room, the far end repeats its answer, or the row is deleted by its deadline.
pub const RELEASES_WAITING_MAX: usize = 65_536;

/// How often a node looks whether a caller still speaks, and whether a message is copied.
pub const MESSAGE_LOOK: Duration = Duration::from_millis(150);

/// How long a caller waits for the copy of a message. Then the exchange says that it may be lost.
pub const MESSAGE_COPIED: Duration = Duration::from_secs(10);

/// How long screening waits for a voicemail's last chunk.
pub const MESSAGE_WRITTEN: Duration = Duration::from_secs(2);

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
/// `STRANGER_CALL_EVERY`. A further one gets 503. Each call leaves a record of some 1.5 kB on
/// every node, so one source causes at most 65 MB a day.
pub const STRANGER_CALLS_BURST: u32 = 20;

/// See `STRANGERS_CALLS_BURST`.
pub const STRANGERS_CALL_EVERY: Duration = Duration::from_millis(500);

/// The part of `STRANGERS_CALLS_BURST` that is kept for sources that have begun no call lately: a
/// few busy ones do not use up all of it.
pub const STRANGERS_CALLS_KEPT: u32 = 50;

/// Sources of strangers' calls that are counted. If there is no room, idle ones are dropped; if
/// none is idle, a new source gets 503.
pub const STRANGER_SOURCES_MAX: usize = 16_384;

/// Calls that one extension may begin at a node: this many at once, and one more each
/// `EXTENSION_CALL_EVERY`. A further one gets 503. More than a small switchboard begins, and a
/// stolen password causes at most 260 MB of records a day. Emergency calls have as many for
/// themselves: nobody dials so fast, and a program that does must not fill the disk.
pub const EXTENSION_CALLS_BURST: u32 = 100;

/// See `EXTENSION_SUBSCRIBES_BURST`.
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
/// `REFUSED_FORGOTTEN_AFTER`, which is as many an hour. Further ones are only counted.
pub const REFUSED_RECORDED: u32 = 20;

/// See `REFUSED_RECORDED`.
pub const REFUSED_FORGOTTEN_AFTER: Duration = Duration::from_secs(180);

/// The part of a service address's RTP ports, in percent, that the calls of one extension may
/// occupy at a node, with all phones that ring for them. A further call gets 403, a further phone
/// does not ring. It matters where the system allows few open files, and where the addresses share
/// the ports of one public address.
pub const EXTENSION_PORTS_PERCENT: usize = 25;

/// See `GUESSES_WHEN_NOISY`.
pub const GUESSES_NOISY: u32 = 50;

/// Wrong passwords from one source for any accounts before it is held back as a whole, on every node.
pub const GUESSES_BANNED: u32 = 100;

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

/// Failed logins from one source that get their own line in the log: this many at once, and one
/// more each minute. The others are summed up.
pub const LOGIN_LINES_BURST: u32 = 5;

/// See `LOGIN_LINES_BURST`.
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

/// Calls in a row that a carrier refuses before an alarm says so. Fewer may be the fault of a number.
pub const REFUSALS_TOLD: u32 = 3;

/// How long alarms about refused calls stand after the last one, ms.
pub const REFUSALS_STAND_MS: u64 = 3_600_000;

/// Numbers for which calls from carriers are counted although the site lacks them. Further ones are not.
pub const LACKING_MAX: usize = 64;

/// Opening hours are worked out again when less than this is left, in ms. With eight days left,
/// the exchange goes on for more than a week without a leader that could do it.
pub const HOURS_LEFT_MIN_MS: u64 = 8 * 24 * 3_600_000;

/// How often the leader checks whether opening hours have to be worked out. The check costs
/// next to nothing, and a cluster that was off for weeks needs them soon after it has a leader.
pub const HOURS_LOOK: Duration = Duration::from_secs(2);

/// Changes of the session and transfers that the far end of one leg may ask for: this many at once,
/// and one more each `LEG_CHANGE_EVERY`. A further one gets 500 with Retry-After. Each of them is
/// written to the log of all nodes, with the SDP; people press such keys a few times a minute.
pub const LEG_CHANGES_BURST: u32 = 12;

/// See `LEG_CHANGES_BURST`.
pub const LEG_CHANGE_EVERY: Duration = Duration::from_secs(1);

/// Longest lifetime of a registration over a connection, s. The connection is lost with the node that has
/// it. A phone over TLS or behind a NAT can be called again only after it has connected and registered
/// anew, and some phones do so only when their registration is about to end, even if they have seen their
/// connection close. The refreshes of a thousand phones cost all nodes together 5 % of one processor.
pub const TCP_EXPIRES_S: u32 = 60;

/// How often a media stream checks its timeouts. A bot's data is committed at most this often.
pub const STREAM_CHECK: Duration = Duration::from_millis(250);

/// A server that has sent nothing for this long is pinged.
pub const STREAM_PING: Duration = Duration::from_secs(1);

/// The longest pause before a listen-only stream reconnects.
pub const STREAM_BACKOFF_MAX: Duration = Duration::from_secs(16);

/// The lifetime of a stream's alarm, because this node may get no further call that could clear it.
pub const STREAM_ALARM: Duration = Duration::from_secs(900);

/// Frames and marks that wait to be sent to a bot: enough to clear a full playout buffer with a mark on every frame.
/// Beyond it, the session fails.
pub const BOT_OUTPUTS: usize = 16_384;

/// DTMF digits that wait for a bot's connection; further ones are dropped.
pub const BOT_DIGITS: usize = 256;

/// The mean µ-law magnitude above which a frame counts as speech: about -40 dBFS.
pub const BOT_SPEECH_LEVEL: usize = 24;

/// Speech extends `first_audio_s` to at most this multiple, since it may be noise.
pub const BOT_SPEECH_FACTOR: u64 = 5;

/// A write or ping may take this multiple of `timeout_s`: simple bots stop reading during a lookup.
pub const STREAM_STALL_FACTOR: u32 = 4;
