//! This crate's limits and timeouts, with their rationale and the behaviour when they are reached.

use std::time::Duration;

pub use strowger_lease::limits::{
    CLOCK_OFFSET_MAX_MS, CRASH_HOLD_DOWN, HEARTBEAT_INTERVAL, LEASE_MARGIN, LEASE_MAX, LEASE_RENEWAL,
};

/// A node skips every second lease renewal while at least this much of its lease remains. Only the longer leases used
/// on hosts with few cores exceed it.
pub const RENEWAL_SKIP_THRESHOLD: Duration = Duration::from_millis(700);

/// Proposals in one log entry. More wait for the next entry.
pub const PROPOSALS_PER_ENTRY_MAX: usize = 256;

/// Bytes of commands in one log entry. Only large commands reach this before the count above.
pub const ENTRY_BYTES_MAX: usize = 1 << 20;

/// Entries that the leader replicates concurrently; further proposals accumulate meanwhile.
pub const ENTRIES_IN_FLIGHT_MAX: usize = 4;

/// The leader starts a new entry once the previous ones have completed, or once the latest has been in flight this
/// long. Nearby nodes complete entries faster than this, so only distant nodes use pipelining.
pub const PIPELINE_DELAY: Duration = Duration::from_millis(10);

/// The longest that a follower delays a deferred proposal in order to forward it in a batch.
pub const FORWARD_BATCH_DELAY: Duration = Duration::from_millis(10);
/// The longest that the leader delays a deferred proposal in order to batch it into an entry.
pub const ENTRY_BATCH_DELAY: Duration = Duration::from_millis(30);

pub const CPU_SAMPLE_INTERVAL: Duration = Duration::from_millis(500);
/// CPU utilisation from which the leader lets other threads run before it starts an entry, to batch their proposals.
pub const CPU_SATURATED: f64 = 0.85;
/// CPU utilisation below which the leader stops doing so. The gap to [`CPU_SATURATED`] allows for the CPU time
/// that batching itself saves.
pub const CPU_RECOVERED: f64 = 0.6;

/// A batch of this many proposals skips the batching delays.
pub const BATCH_TARGET: usize = 16;

/// Once [`BATCH_TARGET`] is reached, proposals that arrive within this gap form a burst and share an entry.
pub const BURST_GAP: Duration = Duration::from_millis(1);
/// The longest that an entry waits for a burst to end.
pub const BURST_MAX: Duration = Duration::from_millis(20);

/// A deferred proposal waits for at most this many mean intervals between proposals. If none has arrived by then, the
/// proposers are probably waiting for this one.
pub const BATCH_DELAY_INTERVALS: u32 = 4;

/// How long a commit notification may be delayed if the follower need not act on the entry immediately.
pub const COMMIT_NOTIFY_DELAY: Duration = Duration::from_millis(50);

/// Replaces [`COMMIT_NOTIFY_DELAY`] while the log is busy, that is, after [`BUSY_ENTRIES`] consecutive entries less
/// than this far apart.
pub const COMMIT_NOTIFY_DELAY_BUSY: Duration = Duration::from_millis(100);
/// See [`COMMIT_NOTIFY_DELAY_BUSY`]. A single call produces fewer entries.
pub const BUSY_ENTRIES: u32 = 12;

/// If an entry is not committed within this time, it is also sent to the spare followers, those not needed for a
/// quorum.
pub const SPARE_TIMEOUT: Duration = Duration::from_millis(10);
/// Command bytes buffered for a spare follower before they are flushed.
pub const BACKLOG_BYTES_MAX: usize = 512 << 10;

/// A reconnected follower is notified of every commit immediately for this long: its lease may have lapsed, in which
/// case it cannot act until it has caught up.
pub const COMMIT_NOTIFY_EAGER_PERIOD: Duration = Duration::from_secs(2);

/// Proposals queued on one node. Further ones fail immediately with `NoQuorum`.
pub const PROPOSALS_WAITING_MAX: usize = 16_384;

/// Size of one command. The largest is a site with the encrypted secrets of 100,000 extensions, about 17 MB. A larger
/// one fails immediately with `NoQuorum`.
pub const COMMAND_BYTES_MAX: usize = 32 << 20;

/// Bytes of one request or response between nodes. Larger ones are refused.
pub const RPC_BYTES_MAX: usize = 64 << 20;

/// Concurrent requests per peer (QUIC streams); more are held by flow control.
pub const STREAMS_PER_PEER_MAX: u32 = 1_024;

/// One-way messages queued per peer; beyond this, sending fails.
pub const MESSAGES_QUEUED_MAX: usize = 4_096;

/// Datagram buffer per connection, for notifications of under 200 bytes each. When it is full, the oldest are dropped.
pub const DATAGRAM_BUFFER_BYTES: usize = 32 << 10;

/// Maximum size of a one-way message.
pub const MESSAGE_BYTES_MAX: usize = 1 << 20;

/// Log entries cached for replication and apply, in addition to those not yet on disk. Older ones are read from disk.
pub const LOG_CACHE_ENTRIES_MAX: usize = 4_096;

/// Encoded size of the cached entries. An import entry takes hundreds of kilobytes.
pub const LOG_CACHE_BYTES_MAX: usize = 8 << 20;

/// Size of the log on disk above which it is compacted, regardless of the entry count.
pub const LOG_BYTES_MAX: u64 = 128 << 20;
/// Log size retained by that compaction, for followers that are slightly behind.
pub const LOG_BYTES_RETAINED: u64 = 64 << 20;
/// Granularity at which the log size is tracked.
pub const LOG_MARK_BYTES: u64 = 4 << 20;
/// How often the size of the log is checked.
pub const LOG_CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// Log operations combined into one synced write.
pub const LOG_BATCH_MAX: usize = 1_024;

/// Operations waiting for the log thread; appends wait when it is full.
pub const LOG_QUEUE_MAX: usize = 4_096;

/// Extra write batch capacity for the log position that is written with the rows or entries.
pub const BATCH_POSITION_BYTES: usize = 1 << 10;

/// Entries applied in one write batch.
pub const APPLY_ENTRIES_MAX: usize = 256;

/// How long applied rows may stay in the write-behind buffer. After a crash, their entries are replayed.
pub const BUFFERED_TIME_MAX: Duration = Duration::from_secs(1);
/// The buffer is also flushed after writes of this size. That takes a few milliseconds, for which the next entry waits.
pub const BUFFERED_BYTES_MAX: usize = 512 << 10;

/// Bytes of rows in one chunk of a snapshot.
pub const SNAPSHOT_CHUNK_BYTES: usize = 1 << 20;

/// A snapshot transfer that makes no progress for this long is aborted and restarted.
pub const SNAPSHOT_IDLE_MAX: Duration = Duration::from_secs(10);

/// How long a starting node waits for a leader before it serves local reads. Covers an amnesia check with one peer
/// down, and an election.
pub const STARTUP_WAIT: Duration = Duration::from_secs(3);

/// How often an unavailable node reports to its peers.
pub const PROGRESS_INTERVAL: Duration = Duration::from_secs(1);

/// Without an update for this long, a node no longer counts as catching up.
pub const PROGRESS_TTL: Duration = Duration::from_secs(5);

/// How long a fenced node delays its rejection of log entries, which the leader would otherwise resend immediately.
pub const REJECTION_DELAY: Duration = Duration::from_millis(200);

/// How long the leader keeps the snapshot of an interrupted repair. Erased data stays on its disk meanwhile.
pub const REPAIR_IDLE_MAX: Duration = Duration::from_secs(600);

/// How long a repair waits for the data directory, for a leader or for one chunk. Longer than [`REDIAL_HOLD_MAX`],
/// after which peers redial a stopped node.
pub const REPAIR_TIMEOUT: Duration = Duration::from_secs(10);

/// Bytes that one step of the scrub reads: a few milliseconds of work.
pub const SCRUB_STEP_BYTES: usize = 256 << 10;

/// Maximum number of voters. Further nodes remain learners.
pub const VOTERS_MAX: usize = 5;

/// A learner at most this many entries behind becomes a voter.
pub const CATCH_UP_LAG_MAX: u64 = 1_000;

/// Maximum number of members, including learners.
pub const MEMBERS_MAX: usize = 64;

/// Timeout for dialling a peer, including the handshake.
pub const DIAL_TIMEOUT: Duration = Duration::from_millis(1_000);

/// A crashed peer is not dialled for this long. Normally the crash detector, which retries every
/// [`WATCH_REDIAL_INTERVAL`], finds it sooner; this limit matters only if the detector is blocked.
pub const REDIAL_HOLD_MAX: Duration = Duration::from_secs(5);

/// A QUIC connection on which nothing arrives for this long is closed.
pub const IDLE_TIMEOUT: Duration = Duration::from_millis(3_000);

/// How often a packet is sent to keep an idle QUIC connection open.
pub const KEEP_ALIVE: Duration = Duration::from_millis(500);

/// Packets that may arrive before an ACK is sent. A typical entry has fewer, so the ACK is piggybacked on the response.
pub const ACK_THRESHOLD_PACKETS: u32 = 16;

/// Initial congestion window, well above [`ACK_THRESHOLD_PACKETS`].
pub const INITIAL_WINDOW_BYTES: u64 = 128 << 10;

/// Delay before retrying a datagram when the socket's send buffer is full.
pub const SEND_RETRY_DELAY: Duration = Duration::from_millis(1);

/// Unidirectional streams, for one-way messages, that a member may have open.
pub const MESSAGE_STREAMS_MAX: u32 = 8;

/// Join requests served concurrently; further ones queue.
pub const CONCURRENT_JOINS_MAX: usize = 4;

/// Unauthenticated connections to the crash detector and to the join endpoint. Beyond this, the oldest connection of
/// the source with the most is evicted.
pub const UNAUTHENTICATED_MAX: usize = 64;

/// Deadline for responding to a join request.
pub const JOIN_TIMEOUT: Duration = Duration::from_secs(15);

/// Deadline for a watcher to send its greeting, or a joining node its request.
pub const AUTH_TIMEOUT: Duration = Duration::from_secs(2);

/// How long a node waits for the commit of a join token that a joining node presents.
pub const TOKEN_WAIT: Duration = Duration::from_secs(1);

/// Bytes of entries in one request to a follower. A single entry is sent whatever its size.
pub const APPEND_BYTES_MAX: usize = 2 << 20;

/// The lowest supported bandwidth to a follower, in bytes per second. A request's deadline grows with its size at this
/// rate.
pub const APPEND_RATE_MIN: usize = 1 << 20;

/// If a write takes longer than this, the disk counts as stalled: the node gives up its lease and leadership until the
/// write completes. A merely busy disk never takes this long to sync.
pub const DISK_STALL_MAX: Duration = Duration::from_secs(5);

/// How often the duration of writes is checked.
pub const DISK_CHECK_INTERVAL: Duration = Duration::from_millis(250);

/// Timeout of one attempt to get a read index.
pub const READ_ROUND_TIMEOUT: Duration = Duration::from_millis(500);

/// Commit notifications that wait for Raft. Further ones are dropped, and the next heartbeat replaces them.
pub const NOTIFICATIONS_QUEUED_MAX: usize = 256;

/// How often a node samples its own latencies. After packet loss it also reports this often, to measure the links.
pub const HEALTH_SAMPLE_INTERVAL: Duration = Duration::from_millis(50);
/// How often a node otherwise reports its latencies to its peers.
pub const HEALTH_REPORT_INTERVAL: Duration = Duration::from_millis(250);
/// A peer's report is ignored after this time.
pub const HEALTH_REPORT_TTL: Duration = Duration::from_secs(2);
/// An idle node syncs its disk this often, to measure it.
pub const DISK_PROBE_INTERVAL: Duration = Duration::from_millis(500);
/// How often RocksDB's compaction backlog is read.
pub const WRITE_PRESSURE_INTERVAL: Duration = Duration::from_millis(500);

/// Tasks that wait for a cluster event recheck after this time, in case one was lost.
pub const EVENT_TIMEOUT: Duration = Duration::from_secs(1);

/// A node whose lease has expired is denied a new one for this long. It is being declared down, and must apply that
/// entry before it acts again.
pub const DECLARE_DOWN_HOLD: Duration = Duration::from_millis(250);

/// Timeout of the reconnect that distinguishes a confirmed crash from a suspected one.
pub const CRASH_PROBE_TIMEOUT: Duration = Duration::from_millis(200);

/// After an inconclusive probe, a refused connection still confirms the crash for this long.
pub const CRASH_CONFIRM_WINDOW: Duration = Duration::from_secs(2);

/// How often the crash detector redials a disconnected peer.
pub const WATCH_REDIAL_INTERVAL: Duration = Duration::from_millis(50);

/// Heartbeat interval for a peer that does not respond or does not need fast heartbeats.
pub const SLOW_HEARTBEAT_INTERVAL: Duration = Duration::from_secs(1);

/// `TCP_USER_TIMEOUT`: a connection whose heartbeats go unacknowledged for this long is re-established.
pub const HEARTBEAT_TCP_TIMEOUT: Duration = Duration::from_secs(2);

/// After one crash detector connection closes, the others are monitored for a close for this long.
pub const PEER_CLOSE_WINDOW: Duration = Duration::from_millis(100);

/// Interval between probes of a host whose heartbeats are overdue.
pub const PROBE_INTERVAL: Duration = Duration::from_millis(5);
pub const PROBE_TIMEOUT: Duration = Duration::from_millis(100);

/// Interval between polls of the voters about a silent node.
pub const SILENCE_POLL_INTERVAL: Duration = Duration::from_millis(1);
pub const SILENCE_POLL_TIMEOUT: Duration = Duration::from_millis(100);

/// Timeout for fetching the leader's last log index during a lease revalidation.
pub const REVALIDATION_TIMEOUT: Duration = Duration::from_millis(500);

/// After the leader fails, the remaining voters start elections this far apart, beginning with the one that has the
/// most complete log.
pub const ELECTION_STAGGER: Duration = Duration::from_millis(30);

/// How long a survivor waits for the log positions of the others.
pub const POSITION_TIMEOUT: Duration = Duration::from_millis(25);

/// Caps the measured RTT that is added to [`ELECTION_STAGGER`] and [`POSITION_TIMEOUT`].
pub const ELECTION_RTT_MAX: Duration = Duration::from_millis(100);

/// How often a leader with clock skew retries the leadership transfer.
pub const STEP_DOWN_RETRY_INTERVAL: Duration = Duration::from_millis(500);

/// How often a starting node repeats its amnesia check with its peers.
pub const AMNESIA_RETRY_INTERVAL: Duration = Duration::from_millis(50);

/// Timeout of the amnesia check, which includes a disk sync on the peer.
pub const AMNESIA_TIMEOUT: Duration = Duration::from_millis(1_000);

/// How often a node reports its position to its peers. The loss of entries that it acknowledged after the last report
/// goes undetected.
pub const AMNESIA_REPORT_INTERVAL: Duration = Duration::from_millis(1_000);

/// Events buffered for a slow subscriber; beyond this, it misses the oldest.
pub const EVENTS_QUEUED_MAX: usize = 256;

/// Maximum size of a bootstrap request or response.
pub const JOIN_BYTES_MAX: usize = 64 << 10;

/// The default lifetime of a CA, in days. It is long, because replacing the CA affects every phone that uses TLS.
pub const CA_DAYS_DEFAULT: u32 = 3_650;

/// Lifetimes of a CA that an operator may choose, in days.
pub const CA_DAYS: std::ops::RangeInclusive<u32> = 1..=10_950;

/// Timeout for a member to store a CA rotation step. A slower member blocks the next step.
pub const CA_REQUEST_TIMEOUT: Duration = Duration::from_millis(1_500);

/// How often a CA rotation step is resent to a member that has not confirmed it.
pub const CA_PUSH_INTERVAL: Duration = Duration::from_secs(2);

/// A connection authenticated by a retired CA stays open this long after it is replaced, so that requests in flight can
/// finish.
pub const RETIRED_CONNECTION_DRAIN: Duration = Duration::from_secs(3);

pub const TOKEN_TTL_MAX: Duration = Duration::from_secs(7 * 24 * 3600);

/// Unused join tokens, including expired ones that are still retained. Beyond this, new tokens are refused.
pub const TOKENS_MAX: usize = 256;

/// TCP keep-alive idle time on crash detector connections.
pub const WATCH_IDLE: Duration = Duration::from_secs(5);

/// TCP keep-alive probe interval.
pub const WATCH_INTERVAL: Duration = Duration::from_secs(2);

/// Unanswered keep-alive probes that close the connection.
pub const WATCH_RETRIES: u32 = 3;

/// Files that the store keeps open for reading. Further files are opened for each read.
pub const STORE_FILES_MAX: i32 = 512;

/// Timeout for purging the log before a wipe. It is exceeded while a follower still reads those entries; the wipe is
/// then retried later.
pub const WIPE_PURGE_WAIT: Duration = Duration::from_secs(30);

/// How often a wipe checks that the log is purged and all views of old rows are released.
pub const WIPE_POLL_INTERVAL: Duration = Duration::from_millis(50);

/// How long a wipe waits for views of old rows to be released. A backup holds one while it runs.
pub const WIPE_VIEW_WAIT: Duration = Duration::from_secs(10);

/// Wipe markers read per batch.
pub const WIPE_MARKERS_MAX: usize = 10_000;

/// Rows less than this many bytes apart on disk are wiped as one range.
pub const WIPE_GAP_BYTES: u64 = 64 << 20;

/// The change journal keeps one to two segments of this size. One holds an import of a million rows. A consumer that
/// falls further behind has to rescan.
pub const JOURNAL_SEGMENT_BYTES: u64 = 128 << 20;

/// A command that stores this many rows is bulk work. That of a call stores a few dozen.
pub const BULK_ROWS_MIN: usize = 200;
/// Bulk work counts as over after this long without such a command.
pub const BULK_PAUSE_MAX: Duration = Duration::from_secs(1);

/// How many recent leaders the journal remembers. It cannot verify a consumer's position from before these.
pub const JOURNAL_LEADERS_MAX: usize = 256;
