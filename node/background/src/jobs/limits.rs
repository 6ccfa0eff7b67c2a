//! The retry policy and the runner's limits.

use std::time::Duration;

use strowger_platform::failure::Backoff;
pub use strowger_platform::limits::COMMIT_DEADLINE;

/// Between the attempts of a job that is itself at fault.
pub const RETRY: Backoff = Backoff::from_secs(1, 900);
/// Attempts before a temporary error makes a dead letter: about three days, as mail servers allow.
pub const ATTEMPTS: u32 = 320;
/// Between probes. The limit bounds the delay after a provider has recovered.
pub const PROBE: Backoff = Backoff::from_secs(1, 15);
/// Different jobs in a row whose unclassified errors count as the provider's.
pub const STREAK: usize = 3;
/// Between probes after as many unknown outcomes, when each probe may cost a job.
pub const LOSS_PROBE: Backoff = Backoff::from_secs(15, 900);
/// How long an idle queue remembers unknown outcomes.
pub const LOSS_MEMORY: Duration = Duration::from_secs(3_600);
/// New jobs in a row whose deferral counts as the provider's fault, such as a relay without DNS.
pub const DEFERRAL_STREAK: usize = 50;
/// The same for generic rejections. A receiver that rejects some event types causes shorter runs.
pub const REJECTION_STREAK: usize = 20;
/// Unclassified errors that make a dead letter once other jobs have succeeded.
pub const POISON_FAILURES: u32 = 5;
/// The longest delay of a job whose errors nothing explains. Its requests may be billed.
pub const UNPROVEN_DELAY_MAX: Duration = Duration::from_secs(120);
/// Such errors that make a dead letter while the breaker is closed: about a day.
pub const UNPROVEN_FAILURES: u32 = 780;
/// Unclassified errors after which the next job of the lane is tried, to learn whose fault they are.
pub const OVERTAKE_AFTER: u32 = 6;
/// A shorter pause raises the alarm only if its probe fails too.
pub const ALARM_PAUSE: Duration = Duration::from_secs(5);
/// Jobs in memory per queue, at about 250 bytes each. The rest wait in their source.
pub const WINDOW: usize = 2_048;
/// The free places for which a fetch is worthwhile.
pub const REFILL: usize = 256;
/// The default timeout; adapters have shorter ones for each step.
pub const ATTEMPT_TIMEOUT: Duration = Duration::from_secs(300);
/// The default debounce, which keeps a busy log from costing a scan per entry.
pub const DEBOUNCE: Duration = Duration::from_millis(500);
/// The wait for a lease or a quorum.
pub const CLUSTER_RETRY: Duration = Duration::from_millis(500);
