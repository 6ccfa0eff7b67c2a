//! The retry policy and the runner's limits.

use std::time::Duration;

use strowger_platform::external_error::Backoff;
pub use strowger_platform::limits::COMMIT_DEADLINE;

/// Backoff between attempts after a job-specific error.
pub const RETRY_BACKOFF: Backoff = Backoff::from_secs(1, 900);
/// Attempts before a temporary error dead-letters the job: about three days, as mail servers allow.
pub const ATTEMPTS: u32 = 320;
/// Backoff between probes. Its cap bounds the delay after a provider has recovered.
pub const PROBE_BACKOFF: Backoff = Backoff::from_secs(1, 15);
/// This many different jobs failing in a row with unclassified errors count as a provider fault.
pub const STREAK: usize = 3;
/// Backoff between probes after [`STREAK`] unknown outcomes, when each probe may lose a job.
pub const LOSS_PROBE_BACKOFF: Backoff = Backoff::from_secs(15, 900);
/// How long an idle queue remembers unknown outcomes.
pub const LOSS_MEMORY: Duration = Duration::from_secs(3_600);
/// Consecutive deferrals of new jobs that count as a provider fault, such as a relay without DNS.
pub const DEFERRAL_STREAK: usize = 50;
/// Consecutive generic rejections that count as a provider fault. A receiver that rejects only some event types causes
/// shorter runs.
pub const REJECTION_STREAK: usize = 20;
/// Unclassified errors that dead-letter a job once other jobs have succeeded.
pub const POISON_FAILURES: u32 = 5;
/// Maximum retry delay while it is unknown whether the job or the provider is at fault. Retries slow down to this rate
/// because each request may be billed.
pub const UNATTRIBUTED_DELAY_MAX: Duration = Duration::from_secs(120);
/// While the breaker is closed, a job is dead-lettered after this many errors that cannot be attributed to the job or
/// the provider. That takes about a day.
pub const UNATTRIBUTED_FAILURES: u32 = 780;
/// Unclassified errors after which the next job in the partition is tried, to distinguish a poison job from an outage.
pub const OVERTAKE_AFTER: u32 = 6;
/// A pause of at least this long raises the alarm immediately; a shorter one does so only if the following probe fails
/// too.
pub const ALARM_PAUSE: Duration = Duration::from_secs(5);
/// Jobs in memory per queue, at about 250 bytes each. The rest wait in their source.
pub const WINDOW: usize = 2_048;
/// More jobs are fetched only when the window has at least this many free slots.
pub const REFILL: usize = 256;
/// The default timeout; adapters have shorter ones for each step.
pub const ATTEMPT_TIMEOUT: Duration = Duration::from_secs(300);
/// The default delay between fetches, so that a busy Raft log does not trigger a scan for every entry.
pub const DEBOUNCE: Duration = Duration::from_millis(500);
/// Retry delay while there is no lease or quorum.
pub const CLUSTER_RETRY: Duration = Duration::from_millis(500);
