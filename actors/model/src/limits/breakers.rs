//! Limits of the circuit breakers of trunks and bots, and of `cps_out`.

use strowger_types::backoff::Backoff;

pub const BREAKER_FAILURES: usize = 3;

/// Failed items that a breaker tracks; the oldest is dropped.
pub const BREAKER_STREAK: usize = 32;

/// Consecutive identical callee failures that open a breaker. Even if 70% of a list's numbers are dead, only about one
/// call in 4,000 completes such a run by chance.
pub const IDENTICAL_RESULTS: usize = 20;

/// Consecutive ring timeouts that open a breaker. Higher, because no answer is the normal result on many lists.
pub const IDENTICAL_NO_ANSWERS: usize = 100;

/// Callee results that a breaker tracks; the oldest is dropped.
pub const BREAKER_RESULTS: usize = 128;

/// A bot session has succeeded once it has lasted this long after the first response, ms.
pub const BOT_HEALTHY_MS: u64 = 20_000;

/// The delay before a bot is probed, by the number of failed trial calls. Each of them rings a callee.
pub const TRIAL_BACKOFF: Backoff = Backoff::from_secs(2, 300);

/// The delay before a probe, by the number of failed probes.
pub const PROBE_BACKOFF: Backoff = Backoff::from_secs(2, 30);

/// The maximum delay between probes, ms. A probe may ring an agent, so during a long outage the delay grows to a tenth
/// of the outage's duration.
pub const PROBE_DELAY_MAX_MS: u64 = 300_000;

/// A probe without a result is followed by another after this time, ms.
pub const PROBE_TIMEOUT_MS: u64 = 10_000;

/// The longest `Retry-After` that is honoured, ms.
pub const CARRIER_RETRY_AFTER_MAX_MS: u64 = 3_600_000;

/// After a breaker closes, the dial rate starts at one call per second and doubles this often, ms.
pub const SLOW_START_STEP_MS: u64 = 5_000;

/// Steps until the rate is unlimited again.
pub const SLOW_START_STEPS: u64 = 6;

/// The window of `cps_out`, ms: a second, plus a margin for the jitter between commit and INVITE.
pub const CPS_OUT_WINDOW_MS: u64 = 1_100;

/// A caller waits this long for `cps_out`, and then gets congestion, ms.
pub const CPS_OUT_WAIT_MS: u64 = 10_000;

/// Held work is checked again after this time at the latest, ms.
pub const DIAL_RECHECK_MS: u64 = 2_000;

/// Ringing counts as proof of a healthy trunk only after this time, since some carriers send 180 before they route a
/// call, ms.
pub const RINGING_HEALTHY_MS: u64 = 1_000;

/// A call that is rejected within this time and without an 18x has not rung, ms.
pub const INSTANT_REJECTION_MS: u64 = 2_000;

/// A call that lasts this long without an answer has timed out, ms.
pub const NO_PROGRESS_MS: u64 = 14_000;

/// The delay before a refunded item is redialled, by the number of earlier refunds.
pub const REFUND_BACKOFF: Backoff = Backoff::from_secs(1, 30);

/// Maximum refunds for an item that fails in isolation, with no other calls to compare against. Further failures
/// consume an attempt.
pub const ISOLATED_FAILURE_REFUNDS_MAX: u32 = 20;

/// How many more failures, after the trunk has accepted other calls, make an item lose an attempt.
pub const STRIKES: u32 = 2;

/// Replaces [`STRIKES`] if the breaker has opened since the item first failed: the carrier may be flapping.
pub const STRIKES_AFTER_OUTAGE: u32 = 6;

/// Maximum refunds per item for calls that may have rung the callee. Further calls consume attempts.
pub const REFUNDS_AFTER_RINGING_MAX: u32 = 3;

/// A callback or fax that was lost with its node is redialled after this time, ms.
pub const LOST_REDIAL_MS: u64 = 15_000;
