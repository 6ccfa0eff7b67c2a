//! This crate's limits, with their rationale. Re-exports the daemon-wide limits.

use std::time::Duration;

pub use strowger_platform::limits::*;

/// Addresses of one host that a call tries before moving on to the next destination. Otherwise a host with many
/// addresses would use up all attempts, and the backup would never be tried.
pub const ADDRESSES_PER_DESTINATION: usize = 4;

/// Minimum interval between dialog probes to a far end that sends no RTP.
pub const DIALOG_PROBE_INTERVAL: Duration = Duration::from_secs(300);

/// How long a phone may take to reconnect after losing its TCP connection. It re-registers within `TCP_EXPIRES_S`, and
/// retries within a minute if that fails.
pub const TCP_RECONNECT_TIMEOUT: Duration = Duration::from_secs(120);

/// Queue capacity for the final responses of orphaned legs; more than a node has legs. On overflow, the far end
/// retransmits its response, or the row expires.
pub const PENDING_RELEASES_MAX: usize = 65_536;

/// Poll interval for silence detection and replication of a caller's recording.
pub const MESSAGE_POLL_INTERVAL: Duration = Duration::from_millis(150);

/// How long a caller waits for a message to be replicated before being warned that it may be lost.
pub const MESSAGE_REPLICATION_TIMEOUT: Duration = Duration::from_secs(10);

/// How long the silence check waits for a voicemail's last chunk.
pub const MESSAGE_WRITE_TIMEOUT: Duration = Duration::from_secs(2);

/// Maximum size of a guest's INVITE; a larger one gets 513. It is written to the Raft log in full, and phones send
/// about 1,000 bytes.
pub const GUEST_INVITE_BYTES_MAX: usize = 4_096;

/// Percentage of a service address's RTP ports that guest calls may use. The rest is reserved for phones and trunks. A
/// call takes two port pairs, one per leg.
pub const GUEST_PORTS_PERCENT: usize = 10;

/// Percentage of the node's total RTP port capacity that guest calls may use. This matters when the open file limit is
/// low.
pub const GUEST_PORTS_TOTAL_PERCENT: usize = 25;

/// Burst size for guest calls per source, refilled by one every `GUEST_CALL_INTERVAL`. Excess calls get 503. Each call
/// stores a CDR of about 1.5 kB on every node, so one source adds at most 65 MB a day.
pub const GUEST_CALLS_BURST: u32 = 20;

/// Refill interval for `GUEST_CALLS_TOTAL_BURST`.
pub const GUEST_CALL_TOTAL_INTERVAL: Duration = Duration::from_millis(500);

/// The share of `GUEST_CALLS_TOTAL_BURST` reserved for sources without recent calls, so that a few busy sources cannot
/// exhaust it.
pub const GUEST_CALLS_RESERVED: u32 = 50;

/// Maximum guest sources tracked. When full, idle sources are evicted; if none is idle, a new source gets 503.
pub const GUEST_SOURCES_MAX: usize = 16_384;

/// Burst size for calls per extension and node, refilled by one every `EXTENSION_CALL_INTERVAL`. Excess calls get 503.
/// This is more than a small switchboard needs, and caps the CDRs from a stolen password at 260 MB a day. Emergency
/// calls have a separate budget of the same size: no person dials that fast, and an autodialler must not fill the disk.
pub const EXTENSION_CALLS_BURST: u32 = 100;

/// Refill interval for `EXTENSION_SUBSCRIBES_BURST`.
pub const EXTENSION_SUBSCRIBE_INTERVAL: Duration = Duration::from_millis(200);

/// The per-source burst size. The last quarter of an extension's rate limit is reserved for sources that stay within
/// it.
pub const EXTENSION_SOURCE_BURST: u32 = 5;

/// The per-source refill interval, as a multiple of the extension's.
pub const EXTENSION_SOURCE_INTERVAL_FACTOR: u32 = 10;

/// Maximum extensions, and maximum extension-source pairs, tracked for these limits. When full, idle entries are
/// evicted; if none is idle, new ones are not limited.
pub const EXTENSIONS_TRACKED_MAX: usize = 65_536;

/// Burst size for CDRs of refused calls per extension and node, refilled by one every `REFUSED_CDR_INTERVAL` (a full
/// burst per hour). Excess calls are only counted.
pub const REFUSED_CDRS_BURST: u32 = 20;

/// Refill interval for `REFUSED_CDRS_BURST`.
pub const REFUSED_CDR_INTERVAL: Duration = Duration::from_secs(180);

/// Percentage of a service address's RTP ports that one extension's calls, including their forks, may use on a node.
/// Beyond it, a call gets 403 and a fork is not rung. This matters when the open file limit is low, or the addresses
/// share the ports of one public address.
pub const EXTENSION_PORTS_PERCENT: usize = 25;

/// Failed logins by a source, or for an account, after which `LOGIN_FAILURES_UNDER_ATTACK` applies.
pub const LOGIN_ATTACK_THRESHOLD: u32 = 50;

/// Failed logins from one source, across all accounts, before it is banned cluster-wide.
pub const BAN_LOGIN_FAILURES: u32 = 100;

/// Distinct accounts with failed logins from one source before it is banned cluster-wide for some minutes. Few phones
/// have that many lines.
pub const BAN_FAILED_ACCOUNTS: u32 = 10;

/// Decay interval for `BAN_FAILED_ACCOUNTS`; long enough to catch a slow brute-force attack.
pub const FAILED_ACCOUNT_DECAY: Duration = Duration::from_secs(360);

/// An account is counted again only after this long without an attempt, because a phone with a wrong password retries
/// for days.
pub const FAILED_ACCOUNT_RECOUNT_AFTER: Duration = Duration::from_secs(3_600);

/// Consecutive challenged requests from one source, without a successful login, before it is throttled cluster-wide.
pub const SCAN_THRESHOLD: u32 = 2_000;

/// Decay interval for `SCAN_THRESHOLD`.
pub const SCAN_DECAY: Duration = Duration::from_secs(1);

/// Decay interval for one failed login. A user who corrects a typo waits no longer than this, and an attacker gets at
/// most 2,880 attempts per account and day.
pub const LOGIN_FAILURE_DECAY: Duration = Duration::from_secs(30);

/// Burst size for individually logged login failures per source, refilled by one a minute. The rest are summarised.
pub const LOGIN_LOG_BURST: u32 = 5;

/// Refill interval for `LOGIN_LOG_BURST`.
pub const LOGIN_LOG_INTERVAL: Duration = Duration::from_secs(60);

/// Ignored REGISTER challenges after which a phone is logged.
pub const IGNORED_CHALLENGE_THRESHOLD: u32 = 4;

/// Decay interval for `IGNORED_CHALLENGE_THRESHOLD`.
pub const IGNORED_CHALLENGE_DECAY: Duration = Duration::from_secs(600);

/// Maximum sources whose failed logins are logged; the rest are only counted.
pub const LOGIN_SOURCES_MAX: usize = 1_024;

/// Interval of the failed login summary: one log line per source, and one Raft entry with an event per source.
pub const LOGIN_SUMMARY_INTERVAL: Duration = Duration::from_secs(10);

/// Consecutive carrier rejections that raise an alarm. Fewer may be caused by a single bad number.
pub const REJECTION_ALARM_THRESHOLD: u32 = 3;

/// How long a rejection alarm stays raised after the last rejected call.
pub const REJECTION_ALARM_TTL_MS: u64 = 3_600_000;

/// Maximum unconfigured numbers for which inbound calls from carriers are counted.
pub const UNKNOWN_NUMBERS_MAX: usize = 64;

/// Opening hours are recomputed when less than this remains. Eight days let the cluster run for over a week without a
/// leader that can recompute them.
pub const HOURS_HORIZON_MIN_MS: u64 = 8 * 24 * 3_600_000;

/// How often the leader checks whether opening hours need recomputing. The check is cheap, and a cluster that was down
/// for weeks needs them soon after electing a leader.
pub const HOURS_POLL_INTERVAL: Duration = Duration::from_secs(2);

/// Burst size for session changes and transfers per leg, refilled by one every `LEG_CHANGE_INTERVAL`. Excess requests
/// get 500 with Retry-After. Each is written to the Raft log with its SDP; users need only a few per minute.
pub const LEG_CHANGES_BURST: u32 = 12;

/// Refill interval for `LEG_CHANGES_BURST`.
pub const LEG_CHANGE_INTERVAL: Duration = Duration::from_secs(1);

/// Maximum registration expiry over a connection. The connection is lost with its node. A phone over TLS or behind NAT
/// is then unreachable until it reconnects and re-registers, and some phones do that only just before expiry, even if
/// they saw the connection close. Refreshes from a thousand phones cost 5 % of one CPU across the cluster.
pub const TCP_EXPIRES_S: u32 = 60;

/// How often a media stream checks its timeouts. A bot's data is committed at most this often.
pub const STREAM_CHECK_INTERVAL: Duration = Duration::from_millis(250);

/// A server that has sent nothing for this long is pinged.
pub const STREAM_PING_INTERVAL: Duration = Duration::from_secs(1);

/// The longest pause before a listen-only stream reconnects.
pub const STREAM_BACKOFF_MAX: Duration = Duration::from_secs(16);

/// The lifetime of a stream's alarm, because this node may get no further call that could clear it.
pub const STREAM_ALARM_TTL: Duration = Duration::from_secs(900);

/// Frames and marks queued for a bot: enough to clear a full playout buffer with a mark on every frame. On overflow,
/// the session fails.
pub const BOT_OUTPUTS: usize = 16_384;

/// DTMF digits queued for a bot's connection; further ones are dropped.
pub const BOT_DIGITS: usize = 256;

/// The mean µ-law magnitude above which a frame counts as speech: about -40 dBFS.
pub const BOT_SPEECH_LEVEL: usize = 24;

/// Caller speech pauses a bot's `first_audio_s` timer, but extends it to at most this multiple, since the speech may
/// really be noise.
pub const BOT_SPEECH_FACTOR: u64 = 5;

/// A WebSocket write or ping may take this multiple of `timeout_s`, because simple bots stop reading while they perform
/// a lookup.
pub const STREAM_STALL_FACTOR: u32 = 4;
