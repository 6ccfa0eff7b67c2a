//! Limits of idempotency keys.

/// How long a key is retained: long enough for a client's retries across an outage.
pub const IDEMPOTENCY_MS: u64 = super::DAY_MS;

/// Keys of one token or session: a day's worth at one write per second. A further one evicts its oldest.
pub const IDEMPOTENCY_KEYS: u32 = 100_000;

/// Journalled commands of one request. Further ones are repeated by a retry; only inherently idempotent bulk changes
/// have so many.
pub const IDEMPOTENCY_STEPS: usize = 1_024;

/// A stored response or checkpoint, well below a log entry. A larger response is rebuilt from the journal.
pub const IDEMPOTENCY_PAYLOAD_BYTES: usize = 256 << 10;
