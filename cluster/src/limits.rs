//! Every limit of this crate, with its reason and what happens when it is reached.

use std::time::Duration;

pub use strowger_lease::limits::{CLOCK_OFFSET_MAX_MS, LEASE_MARGIN, LEASE_MAX, LEASE_RENEWAL, PULSE, VERDICT_HOLD};

/// While this much of its lease is left, a node leaves out every second renewal. Only the long leases of machines
/// with few processors have so much.
pub const LEASE_AMPLE: Duration = Duration::from_millis(700);

/// Proposals in one log entry. More wait for the next entry.
pub const PROPOSALS_PER_ENTRY_MAX: usize = 256;

/// Bytes of commands in one log entry. Only large commands reach this before the count above.
pub const ENTRY_BYTES_MAX: usize = 1 << 20;

/// Entries that the leader replicates at the same time; further proposals gather meanwhile.
pub const ENTRIES_IN_FLIGHT_MAX: usize = 4;

/// An entry starts when those before it are done, or when the last of them has taken this long.
/// Between nearby nodes an entry takes less; between distant ones, several are under way.
pub const HEADWAY: Duration = Duration::from_millis(10);

/// How long a proposal that is not in haste waits for another one with which it can go to the leader,
pub const COMPANY_WAIT: Duration = Duration::from_millis(10);
/// and how long it waits there for one with which it can share an entry.
pub const ENTRY_COMPANY_WAIT: Duration = Duration::from_millis(30);

pub const CPU_SAMPLE_INTERVAL: Duration = Duration::from_millis(500);
/// CPU utilisation from which the leader delays entries to batch more proposals.
pub const CPU_SATURATED: f64 = 0.85;
/// It stops below this utilisation. The margin covers the CPU that batching saves.
pub const CPU_RECOVERED: f64 = 0.6;

/// If so many entries began within [`SPACING_SPAN`], the next one keeps the whole distance of
/// [`ENTRY_GAP`]; after fewer, it keeps a part of it.
pub const SPACING_ENTRIES: u32 = 10;
/// See [`SPACING_ENTRIES`].
pub const SPACING_SPAN: Duration = Duration::from_millis(250);
/// So many proposals wait neither for that distance nor for further ones: they have company enough.
pub const SPACING_ENOUGH: usize = 16;
/// The longest distance between the beginnings of two entries. It is short beside the way of a call,
/// which takes a few entries.
pub const ENTRY_GAP: Duration = Duration::from_millis(30);
/// After so many entries in a row that waited in vain, none waits until two proposals meet again:
/// then somebody sends one command after the other, and waits for each.
pub const SPACING_VAIN: u32 = 4;

/// While enough proposals wait and the next follows within this time, they are a burst and share an entry,
pub const BURST_PAUSE: Duration = Duration::from_millis(1);
/// which waits for the end of the burst no longer than this.
pub const BURST_MAX: Duration = Duration::from_millis(20);

/// After a pause of this length there is so little to do that no proposal waits for another.
pub const LULL: Duration = Duration::from_millis(50);

/// How late a follower may learn of the commit of an entry that it need not act on at once.
pub const NEWS_LATE: Duration = Duration::from_millis(50);

/// The same while the log is busy: after [`BUSY_ENTRIES`] entries of which each came within this time of
/// the one before.
pub const NEWS_LATE_BUSY: Duration = Duration::from_millis(100);
/// See [`NEWS_LATE_BUSY`]. One call alone has fewer.
pub const BUSY_ENTRIES: u32 = 12;

/// If an entry is not committed within this time, the spare followers get it too.
pub const SPARE_AWAITED: Duration = Duration::from_millis(10);
/// Bytes of commands that are held back for a spare follower. With more they are sent.
pub const BACKLOG_BYTES_MAX: usize = 512 << 10;

/// A follower that was found again learns of every commit at once for this long: it may have been
/// without a lease, and then acts again only when it has caught up.
pub const NEWS_EAGER: Duration = Duration::from_secs(2);

/// Proposals waiting on one node. Further ones are answered `NoQuorum` at once.
pub const PROPOSALS_WAITING_MAX: usize = 16_384;

/// Bytes of one command. The largest is a site with the sealed secrets of a hundred thousand
/// extensions, some 17 MB. A larger one is answered `NoQuorum` at once.
pub const COMMAND_BYTES_MAX: usize = 32 << 20;

/// Bytes of one request or response between nodes. Larger ones are refused.
pub const RPC_BYTES_MAX: usize = 64 << 20;

/// Requests served at once for one peer (QUIC streams); more wait in flow control.
pub const STREAMS_PER_PEER_MAX: u32 = 1_024;

/// One-way messages queued for one peer; more are refused to the sender.
pub const MESSAGES_QUEUED_MAX: usize = 4_096;

/// Bytes of requests without an answer (datagrams) that wait on one connection; beyond it the
/// oldest are dropped. Each has less than 200 bytes.
pub const NOTICES_BYTES_MAX: usize = 32 << 10;

/// Bytes of one one-way message.
pub const MESSAGE_BYTES_MAX: usize = 1 << 20;

/// Entries of the log kept in memory for replication and apply. Entries that are not on disk yet
/// are kept in addition. Older ones are read from disk.
pub const LOG_CACHE_ENTRIES_MAX: usize = 4_096;

/// Bytes of these entries, in their encoded form. The rows of an import take hundreds of
/// kilobytes.
pub const LOG_CACHE_BYTES_MAX: usize = 8 << 20;

/// Bytes of the log on disk. A longer one loses its oldest part, whatever the number of its entries,
pub const LOG_BYTES_MAX: u64 = 128 << 20;
/// so that this much is left for followers that are a little behind.
pub const LOG_BYTES_KEPT: u64 = 64 << 20;
/// The size of the log is noted each time it has grown by this.
pub const LOG_MARK_BYTES: u64 = 4 << 20;
/// How often the size of the log is checked.
pub const LOG_LOOK: Duration = Duration::from_secs(1);

/// Most operations on the log that are combined into one synced write.
pub const LOG_GATHER_MAX: usize = 1_024;

/// Operations waiting for the log thread; appends wait when it is full.
pub const LOG_QUEUE_MAX: usize = 4_096;

/// Room that a write batch has beside its rows or entries, for the position in the log that is written with them.
pub const BATCH_POSITION_BYTES: usize = 1 << 10;

/// Entries applied in one write batch.
pub const APPLY_ENTRIES_MAX: usize = 256;

/// Applied entries whose rows nobody else reads are written when there are so many of them. That many may have
/// to be applied again after a crash.
pub const HELD_ENTRIES_MAX: u64 = 256;
/// They are also written when they have changed so many rows, which takes a few milliseconds.
pub const HELD_ROWS_MAX: usize = 4_096;

/// Bytes of rows in one chunk of a snapshot.
pub const SNAPSHOT_CHUNK_BYTES: usize = 1 << 20;

/// A snapshot transfer that makes no progress for this long is given up and started anew.
pub const SNAPSHOT_IDLE_MAX: Duration = Duration::from_secs(10);

/// How long after its start a node waits for a leader before it answers from its own data: an amnesia check with one
/// peer down, and an election.
pub const STARTUP_WAIT: Duration = Duration::from_secs(3);

/// How often an unavailable node reports to its peers.
pub const PROGRESS_INTERVAL: Duration = Duration::from_secs(1);

/// Without news for this long, a node no longer counts as catching up.
pub const PROGRESS_TTL: Duration = Duration::from_secs(5);

/// How long a fenced node delays its refusal of log entries, which the leader would otherwise resend at once.
pub const REFUSAL_DELAY: Duration = Duration::from_millis(200);

/// How long the leader keeps the snapshot of an interrupted repair. Erased data stays on its disk meanwhile.
pub const REPAIR_IDLE_MAX: Duration = Duration::from_secs(600);

/// How long a repair waits for the data directory, for a leader or for one chunk. Longer than [`GONE_MAX`], after which
/// peers dial a stopped node again.
pub const REPAIR_TIMEOUT: Duration = Duration::from_secs(10);

/// Bytes that one step of the scrub reads: a few milliseconds of work.
pub const SCRUB_STEP_BYTES: usize = 256 << 10;

/// Voters of a cluster. Further nodes remain learners.
pub const VOTERS_MAX: usize = 5;

/// A learner at most this many entries behind becomes a voter.
pub const CATCH_UP_LAG_MAX: u64 = 1_000;

/// Members of a cluster, voters and learners.
pub const MEMBERS_MAX: usize = 64;

/// Time for dialling a peer, handshake included.
pub const DIAL_TIMEOUT: Duration = Duration::from_millis(1_000);

/// A peer whose process has ended is not dialled for this long. Normally the death watch, which
/// looks for it every [`DEATH_REDIAL`], finds it earlier; this limit matters only if the watch is
/// blocked.
pub const GONE_MAX: Duration = Duration::from_secs(5);

/// A QUIC connection on which nothing arrives for this long is closed.
pub const IDLE_TIMEOUT: Duration = Duration::from_millis(3_000);

/// How often a packet is sent to keep an idle QUIC connection open.
pub const KEEP_ALIVE: Duration = Duration::from_millis(500);

/// So many packets may arrive before they are acknowledged. An entry of the usual size has fewer, so that
/// the answer to it carries the acknowledgement.
pub const UNACKNOWLEDGED_PACKETS: u32 = 16;

/// Bytes that a new connection may send without an acknowledgement: well above those packets.
pub const FIRST_WINDOW_BYTES: u64 = 128 << 10;

/// Pause before a datagram is sent again for which the kernel had no room.
pub const SEND_AGAIN: Duration = Duration::from_millis(1);

/// One-way streams a member may have open: messages that need no answer.
pub const MESSAGE_STREAMS_MAX: u32 = 8;

/// Newcomers served at the same time; further ones wait for their turn.
pub const NEWCOMERS_MAX: usize = 4;

/// Connections to the death watch and to the joining port whose other side has not proved its
/// membership yet. Beyond this limit, the source with the most of them loses its oldest.
pub const UNPROVED_MAX: usize = 64;

/// Longest time until a newcomer gets its answer.
pub const JOIN_WAIT: Duration = Duration::from_secs(15);

/// Longest time until a watcher sends its greeting, or a newcomer its request.
pub const PROOF_WAIT: Duration = Duration::from_secs(2);

/// How long a node waits for the commit of a join token that a newcomer shows.
pub const TOKEN_WAIT: Duration = Duration::from_secs(1);

/// Bytes of entries in one request to a follower. A single entry is sent whatever its size.
pub const APPEND_BYTES_MAX: usize = 2 << 20;

/// Bytes per second of the slowest network that a follower may be connected over. The deadline of
/// a request grows with its size at this rate.
pub const APPEND_RATE_MIN: usize = 1 << 20;

/// If one write takes longer than this, the disk counts as not answering: the node gives up its
/// lease and its leadership until the write is done. No sync of a disk that is merely busy takes
/// this long.
pub const DISK_STALL_MAX: Duration = Duration::from_secs(5);

/// How often the duration of writes is checked.
pub const DISK_LOOK: Duration = Duration::from_millis(250);

/// Tasks that wait for an event of the cluster look again after this time, in case one was lost.
pub const EVENT_AWAITED: Duration = Duration::from_secs(1);

/// A node whose lease was found to have run out gets no new one for this long. It is being
/// declared down, and must see that in the log before it acts again.
pub const DECLARING: Duration = Duration::from_millis(250);

/// Time limit for the reconnect that distinguishes certain death from suspicion.
pub const DEATH_PROBE_TIMEOUT: Duration = Duration::from_millis(200);

/// After an inconclusive probe, a refused connection still confirms the crash for this long.
pub const DEATH_CONFIRM_WINDOW: Duration = Duration::from_secs(2);

/// How often the death watch dials a peer it has no connection to.
pub const DEATH_REDIAL: Duration = Duration::from_millis(50);

/// Time between two pulses to a peer that does not answer them, or that has no need of them.
pub const PULSE_RARE: Duration = Duration::from_secs(1);

/// A connection whose pulses the other machine has not acknowledged for this long is made anew.
pub const PULSE_UNTAKEN_MAX: Duration = Duration::from_secs(2);

/// After one connection of the death watch has ended, the end of the others is awaited for this long.
pub const END_AWAITED: Duration = Duration::from_millis(100);

/// Time between two probes of a machine whose pulses are missing,
pub const PROBE_PAUSE: Duration = Duration::from_millis(5);
/// and how long each waits for its answer.
pub const PROBE_WAIT: Duration = Duration::from_millis(100);

/// Time between two questions to the voters about a silent node,
pub const SILENCE_LOOK: Duration = Duration::from_millis(1);
/// and how long each waits for its answer.
pub const SILENCE_WAIT: Duration = Duration::from_millis(100);

/// How long a node that checks whether it was declared down waits for the end of the leader's log.
pub const CHECK_WAIT: Duration = Duration::from_millis(500);

/// Survivors of a dead leader stand for election at this interval, the most complete log first.
pub const ELECTION_STAGGER: Duration = Duration::from_millis(30);

/// How long a survivor waits for the log positions of the others.
pub const POSITION_TIMEOUT: Duration = Duration::from_millis(25);

/// Both grow with the measured round-trip time, of which at most this much counts.
pub const ELECTION_RTT_MAX: Duration = Duration::from_millis(100);

/// How often a leader whose clock is wrong tries to hand over leadership.
pub const HAND_OVER_AGAIN: Duration = Duration::from_millis(500);

/// How often a starting node repeats its amnesia check with its peers.
pub const AMNESIA_PAUSE: Duration = Duration::from_millis(50);

/// How long a peer may take to answer the amnesia check, since it syncs what it is told.
pub const AMNESIA_TIMEOUT: Duration = Duration::from_millis(1_000);

/// How often a node tells its peers its position. Entries that it acknowledged after the last
/// report are not noticed when they are missing from an older copy of its data.
pub const AMNESIA_REPORT: Duration = Duration::from_millis(1_000);

/// Events kept for a slow listener; if it is slower still, it misses the oldest.
pub const EVENTS_QUEUED_MAX: usize = 256;

/// Bytes of a bootstrap request or response.
pub const JOIN_BYTES_MAX: usize = 64 << 10;

/// Default lifetime of a CA, in days. Replacing it touches every TLS phone, so it is long.
pub const CA_DAYS_DEFAULT: u32 = 3_650;

/// Lifetimes of a CA that an operator may choose, in days.
pub const CA_DAYS: std::ops::RangeInclusive<u32> = 1..=10_950;

/// Time for a member to store a step of a CA rotation. A slower one holds up the next step.
pub const CA_REQUEST_TIMEOUT: Duration = Duration::from_millis(1_500);

/// How often that step is sent again to a member that has not confirmed it.
pub const CA_PUSH_INTERVAL: Duration = Duration::from_secs(2);

/// A connection of a retired CA stays open this long after its replacement, for requests in flight.
pub const RETIRED_CONNECTION_DRAIN: Duration = Duration::from_secs(3);

pub const TOKEN_TTL_MAX: Duration = Duration::from_secs(7 * 24 * 3600);

/// Join tokens kept. Beyond it the oldest expired ones are deleted; if there are none, new tokens
/// are refused.
pub const TOKENS_MAX: usize = 256;

/// Silence on a connection of the death watch before the kernel probes the other host.
pub const WATCH_IDLE: Duration = Duration::from_secs(5);

/// Time between two such probes.
pub const WATCH_INTERVAL: Duration = Duration::from_secs(2);

/// Number of unanswered probes that end the connection.
pub const WATCH_RETRIES: u32 = 3;

/// Files that the store keeps open for reading. Further files are opened for each read.
pub const STORE_FILES_MAX: i32 = 512;

/// Time for purging the log before deleted data is wiped; it takes longer while a follower still
/// reads these entries. Then it is tried again later.
pub const WIPE_PURGE_WAIT: Duration = Duration::from_secs(30);

/// How often it is checked whether the log is purged, and whether all views of old rows are gone.
pub const WIPE_LOOK: Duration = Duration::from_millis(50);

/// How long a wipe waits for the end of those views. A backup keeps one for as long as it runs.
pub const WIPE_VIEW_WAIT: Duration = Duration::from_secs(10);

/// Notes about remains that are read at once.
pub const WIPE_NOTES_MAX: usize = 10_000;

/// Rows with less than this between them are wiped together, in bytes on disk.
pub const WIPE_GAP_BYTES: u64 = 64 << 20;

/// The change journal keeps one to two segments of this size. A consumer that falls further behind has to rescan.
pub const JOURNAL_SEGMENT_BYTES: u64 = 32 << 20;

/// Leader changes across which the journal can verify a consumer's position.
pub const JOURNAL_LEADERS_MAX: usize = 256;
