//! Limits of idempotency keys.

/// How long a key is retained: long enough for a client's retries across an outage.
pub const IDEMPOTENCY_MS: u64 = super::DAY_MS;

/// Maximum keys per token or session, which is a day's worth at one write per second. At the limit, the oldest key is
/// evicted.
pub const IDEMPOTENCY_KEYS: u32 = 100_000;

/// Maximum commands journalled per request. A retry repeats any further ones, but only bulk changes that are inherently
/// idempotent have that many.
pub const IDEMPOTENCY_STEPS: usize = 1_024;

/// Maximum size of a stored response or checkpoint, well below the size limit of a log entry. A larger response is
/// rebuilt from the journal.
pub const IDEMPOTENCY_PAYLOAD_BYTES: usize = 256 << 10;
