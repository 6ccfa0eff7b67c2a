//! This crate's limits with their rationale, plus those shared with the daemon.

use std::time::Duration;

pub use strowger_platform::limits::*;

/// Rows per list of the supervisor dashboard, such as callers or agents; worst first.
pub const DASHBOARD_ROWS: usize = 50;

/// How long the desktop shows why an agent's call was not answered, ms.
pub const UNANSWERED_SHOWN_MS: u64 = 10_000;

/// A call is flagged to supervisors once its talk time exceeds both this and three times the average, ms.
pub const LONG_CALL_MS: u64 = 600_000;

/// Minimum calls per half hour for assessing staffing.
pub const SAMPLE_CALLS_MIN: u64 = 10;

/// Minimum interval between scans of all agents and queues for dashboards with the same permissions. Within it,
/// consoles share one snapshot.
pub const DASHBOARD_REFRESH_MIN: Duration = Duration::from_millis(100);

/// Live lists are refreshed at most this often. It is the console's shortest polling interval.
pub const LIVE_FRAME: Duration = Duration::from_millis(200);

/// Unchanged rows of a live list are rendered again within this time, which matches the interval at which audio quality
/// is scored.
pub const LIVE_SWEEP: Duration = Duration::from_secs(5);

/// A live list of up to this many rows is swept completely at every refresh.
pub const LIVE_FULL_SWEEP_ROWS: usize = 50;

/// Capacity of a response cache, with LRU eviction.
pub const RESPONSE_CACHE_ENTRIES: usize = 64;

/// Maximum age of a cached response while the state is unchanged. Audio quality and alarms change independently of the
/// state.
pub const RESPONSE_CACHE_TTL: Duration = Duration::from_millis(250);

/// Future tasks scanned for a campaign's statistics. Any beyond this count as due.
pub const FUTURE_TASKS_SCAN_MAX: usize = 500;

/// Cases scanned to list the open ones on the desktop.
pub const DESK_CASES_SCAN_MAX: usize = 200;

/// A customer's most recent records shown on the desktop.
pub const DESK_RECORDS: usize = 6;

/// Products scanned per search; the rest are found only by id.
pub const PRODUCTS_SCAN_MAX: usize = 5_000;

/// Timeout of a provisioning request, including the commit of the phone's password.
pub const PROVISIONING_TIMEOUT: Duration = Duration::from_secs(10);

/// Maximum header size of a provisioning request, in bytes.
pub const PROVISIONING_HEADER_BYTES: usize = 8 << 10;

/// Burst of provisioning requests allowed per source. A hundred phones behind one router may boot at once, each
/// fetching several files.
pub const PROVISIONING_BURST: u32 = 500;

/// Refill interval of the provisioning rate limit.
pub const PROVISIONING_REFILL: Duration = Duration::from_millis(50);

/// Burst of requests for unknown phones allowed per source. A router may have many new phones behind it.
pub const UNKNOWN_PHONE_BURST: u32 = 100;

/// Refill interval of the unknown-phone limit. Enumerating one vendor's MAC addresses takes months at this rate.
pub const UNKNOWN_PHONE_REFILL: Duration = Duration::from_secs(1);

/// How often a node checks which addresses it should serve provisioning files on.
pub const PROVISIONING_POLL_INTERVAL: Duration = Duration::from_millis(250);

/// Calls tracked by a scoped token's event stream, so that their end events are delivered too. On overflow it resets to
/// the live calls.
pub const CALLS_WATCHED: usize = 4_096;

/// Directory entries in one response. The agent narrows a longer list by typing.
pub const DIRECTORY_ENTRIES: usize = 50;

/// Age of the oldest call in an agent's history. CDRs have no index by agent, so this bounds the scan.
pub const DESK_HISTORY_MS: u64 = 7 * 24 * 3_600_000;

pub const DESK_HISTORY_PAGE: usize = 30;

/// CDRs scanned per search page, matching or not: a few hundred milliseconds of work. The response then carries a
/// cursor.
pub const CDRS_PER_BATCH: usize = 20_000;

/// The longest call that a search by time can find, ms. CDRs are ordered by end time, so the scan extends this far past
/// the requested range. No real call lasts a day.
pub const CALL_MS_MAX: u64 = 24 * 3_600_000;

/// A node that has been without quorum for this long serves no local reads or event streams either.
pub const STALE_AFTER: Duration = Duration::from_secs(5);

/// How long a request waits for a node with quorum to catch up with the leader.
pub const READ_BARRIER_TIMEOUT: Duration = Duration::from_secs(4);

/// The longest that a batch of bulk work waits for a store to finish compacting. The bound keeps requests progressing.
pub const WRITE_PRESSURE_WAIT: Duration = Duration::from_secs(2);

/// Polling interval while waiting for quorum or for an entry to be applied.
pub const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// Repeated playback of a recording by the same principal within this window is audited once, ms.
pub const PLAYBACK_AUDIT_WINDOW_MS: u64 = 3_600_000;

/// Playbacks tracked for that deduplication. Beyond this, some are audited again.
pub const PLAYBACK_AUDIT_ENTRIES: usize = 4_096;

pub const RECORDING_LINK_MS: u64 = 3_600_000;

/// Log entries by which a node may lag the leader and still report ready.
pub const READY_LAG_MAX: u64 = 1_000;

/// Maximum wait for this node to apply an entry confirmed by the leader before reading the result locally.
pub const APPLY_WAIT: Duration = Duration::from_secs(2);

/// How long a retry waits for the response of an unfinished request before it resumes that request itself.
pub const IDEMPOTENCY_GRACE: Duration = Duration::from_millis(500);

/// How long a response waits to be stored under its idempotency key. Then it is sent anyway.
pub const IDEMPOTENCY_COMPLETE: Duration = Duration::from_secs(2);

/// How many times a request rereads its key after losing a race to a concurrent retry. After that, it reports an
/// unknown outcome.
pub const IDEMPOTENCY_ATTEMPTS: usize = 4;

/// How often a node checks whether newly admitted nodes have started.
pub const UNSTARTED_NODE_POLL_INTERVAL: Duration = Duration::from_secs(5);

/// Grace period for the operator to start an admitted node before an alarm is raised, ms.
pub const UNSTARTED_NODE_GRACE_MS: u64 = 60_000;

/// Above this many causes, the alarms of one code are merged into one.
pub const CAUSES_PER_CODE_MAX: usize = 5;

/// Names listed in an alarm; the rest are only counted.
pub const ALARM_NAMES_MAX: usize = 100;

/// Pause reasons listed in the alarm for a queue with no free agent; the rest are counted.
pub const ALARM_PAUSES_INLINE: usize = 3;

/// How many names an alarm's text lists after the first one.
pub const ALARM_NAMES_INLINE: usize = 5;

/// A customer's contacts shown on the desktop.
pub const DESK_CONTACTS: usize = 10;

/// How long the desktop shows a supervisor's mark on a recording, ms: one week.
pub const REVIEWS_SHOWN_MS: u64 = 604_800_000;

/// Debounce interval of call notes, so that typing does not flood the replicated log.
pub const NOTE_DEBOUNCE: Duration = Duration::from_secs(2);

/// An alarm is raised if a node still holds erased personal data after this long, ms.
pub const WIPE_OVERDUE_MS: u64 = 24 * 3_600_000;

/// Concurrent personal data exports per node. Each one scans all CDRs.
pub const PERSONAL_DATA_EXPORTS_MAX: usize = 2;

/// Task pages scanned per request; the next request continues from there.
pub const TASK_PAGES: usize = 200;

/// Maximum cases scanned for a count; with more, the period must be shortened.
pub const CASES_COUNT_MAX: usize = 100_000;

/// Appointments examined for one page. The cursor continues after them.
pub const APPOINTMENTS_READ: usize = 5_000;

/// Limit on the tokens and non-agent users that a client administrator may create, so that one client cannot exhaust
/// the cluster's quota.
pub const CLIENT_CREDENTIALS_MAX: usize = 50;
