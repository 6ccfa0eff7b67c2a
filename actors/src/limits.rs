//! This crate's limits and timeouts, each with its reason and what happens when it is reached.

use std::time::Duration;

/// Maximum live calls per node; further INVITEs get 503 with Retry-After. A call costs some tens of kilobytes, so this
/// stays far below the machine's memory.
pub const CALLS_MAX: usize = 20_000;

/// Emergency calls that a node accepts beyond [`CALLS_MAX`].
pub const EMERGENCY_CALL_RESERVE: usize = 100;

/// The timeout for a proposal. It is longer than any election, so that a proposal survives a leader failure.
pub const PROPOSE_TIMEOUT: Duration = Duration::from_secs(3);

/// How long a new INVITE may wait for its commit, so that the caller gets either ringback or 503 within a second.
pub const ARRIVAL_TIMEOUT: Duration = Duration::from_millis(900);

/// The minimum time before a node rejects an INVITE whose commit outcome is unknown. It is below [`ARRIVAL_TIMEOUT`],
/// because a proposal gives up early when there is no time left for another attempt.
pub const EARLIEST_REJECTION_MS: u64 = 800;

/// How long an admission confirmation is delayed. If the call is answered in that time, the confirmation needs no
/// commit of its own.
pub const ADMISSION_CONFIRM_DELAY: Duration = Duration::from_millis(50);

/// How long a new owner waits for the admission confirmation from a previous owner, which may be alive.
pub const ADMISSION_CONFIRM_WAIT: Duration = Duration::from_secs(2);

/// How long a rejection is retransmitted until its ACK (RFC 3261, timer H).
pub const REJECTION_ACK_TIMEOUT: Duration = Duration::from_secs(32);

/// The delay before the quarantine error is returned to a proposer, so that retry loops cannot flood the log. It
/// equals [`ARRIVAL_TIMEOUT`] because, if only the leader panicked, the new call exists on the other nodes, and its
/// caller must not be rejected sooner than on a timeout.
pub const QUARANTINE_DELAY: Duration = ARRIVAL_TIMEOUT;

/// The initial limit on a node's new calls that are waiting for their commit.
pub const ARRIVALS_INITIAL: f64 = 256.0;

/// Slow commits alone never push the limit below this. A busy node that commits within [`ARRIVAL_TIMEOUT`] thus still
/// admits 70 calls per second.
pub const ARRIVALS_MIN: f64 = 64.0;

/// The arrival limit while a socket is being flooded.
pub const ARRIVALS_IN_FLOOD: f64 = 48.0;

/// The lowest arrival limit, reached only if every commit times out.
pub const ARRIVALS_FLOOR: f64 = 4.0;

/// The highest arrival limit.
pub const ARRIVALS_MAX: f64 = 1_024.0;

/// The increase per fast commit, which doubles the arrival limit within a few seconds of load.
pub const ARRIVALS_STEP: f64 = 0.25;

/// Headroom above the limit, as a fraction, for challenged requests that return with credentials. Without it, most of
/// the work already done for them would be wasted.
pub const ARRIVALS_CHALLENGED_HEADROOM: f64 = 0.25;

/// Commits up to this latency raise the arrival limit.
pub const COMMIT_FAST: Duration = Duration::from_millis(300);

/// Each commit with at least this latency lowers the limit by [`ARRIVALS_STEP`], if many requests were in flight. The
/// threshold is half of [`ARRIVAL_TIMEOUT`], after which a call is re-proposed and adds load to a busy cluster.
pub const COMMIT_SLOW: Duration = Duration::from_millis(450);

/// A commit with at least this latency cuts the limit immediately if many requests were in flight, since callers would
/// soon hit [`ARRIVAL_TIMEOUT`].
pub const COMMIT_LATE: Duration = Duration::from_millis(750);

/// The commit latency that a cut of the arrival limit aims for.
pub const COMMIT_TARGET: Duration = Duration::from_millis(600);

/// How often an actor reconciles without a wake-up, since wake-ups may be lost.
pub const RECONCILE_INTERVAL: Duration = Duration::from_secs(5);

/// Backoff before observations are proposed again when there was no quorum.
pub const RETRY_DELAY: Duration = Duration::from_millis(200);

/// Attempts by a former owner to report its last observations of a call. Enough for a node that was partitioned for a
/// minute to succeed on rejoining.
pub const HANDOVER_ATTEMPTS: usize = 20;

/// How long after its commit a call may be missing from this node's state.
pub const APPLY_LAG_MAX: Duration = Duration::from_secs(10);

/// How long the end of one bridge leg waits for the end of the other, so that one commit covers both. Two commits cost
/// all nodes much more. Most phones answer a BYE within this time, even over a WAN. It is short because the agent is
/// offered no new call in the meantime.
pub const LINGER: Duration = Duration::from_millis(30);

/// Maximum uncommitted observations per call; a normal call makes a handful. Beyond this, an event source is flooding,
/// and everything but leg ends is dropped.
pub const OUTBOX_MAX: usize = 256;

/// Maximum uncommitted DTMF inputs per call; more than any user enters deliberately.
pub const PENDING_DTMF_MAX: usize = 16;

/// The pause that ends a number dialled in a call or menu, and that separates a feature code from earlier digits.
pub const INTER_DIGIT_TIMEOUT: Duration = Duration::from_secs(3);

/// The inter-digit timeout for secure digits. It is longer because people read them from a card in groups.
pub const SECURE_INTER_DIGIT_TIMEOUT: Duration = Duration::from_secs(6);

/// The pause that separates secure digits from DTMF that may reach the other party. The parties stay unbridged until
/// then, even if the capture was cancelled, or the rest of the number would leak.
pub const SECURE_DTMF_GUARD: Duration = Duration::from_secs(2);

/// How long a digit that may start a feature code is held back before it is relayed. A far-end IVR waits several
/// seconds for input, and few users pause this long within a code. A code dialled more slowly is still recognised.
pub const FEATURE_DIGIT_TIMEOUT: Duration = Duration::from_secs(1);

/// Maximum digits of a number dialled in a call; further ones are ignored.
pub const DIALLED_DIGITS_MAX: usize = 32;

/// Maximum commits of partial input per call, enough for ten long numbers. After that only complete answers are
/// committed, so that an automated caller cannot fill the log; after a failover, the caller has to re-enter the whole
/// number.
pub const PARTIAL_INPUT_COMMITS_MAX: u32 = 150;

/// Maximum reconcile rounds per message; a leg needs a handful at most.
pub const RECONCILE_ROUNDS: usize = 8;

/// The initial delay before retrying to resume a leg whose address or ports are still in use.
pub const RESUME_RETRY_MIN: Duration = Duration::from_millis(1);
/// The maximum delay between attempts to resume a leg.
pub const RESUME_RETRY_MAX: Duration = Duration::from_millis(10);

/// How long a resumed leg waits for its old ports before it takes new ones.
pub const RESUME_PORT_WAIT: Duration = Duration::from_millis(500);

/// A leg is ended if it cannot be resumed for this long because this node cannot bind its address.
pub const RESUME_TIMEOUT: Duration = Duration::from_secs(30);

/// Panics that a call actor survives in place. After that its state counts as corrupt, and it is replaced.
pub const CALL_RESTARTS_MAX: u32 = 8;

/// OPTIONS probes in flight on a node; further ones wait.
pub const PROBES_MAX: usize = 768;

/// Campaign calls that a node requests at once, so that one due call does not start a stampede of idle agents.
pub const DIALS_MAX: usize = 2;

/// How often a call in a handover round checks its pending INVITEs.
pub const HANDOVER_POLL_INTERVAL: Duration = Duration::from_millis(50);
