//! Limits of erasures.

use super::{CUSTOMER_NUMBERS, MERGES_PER_CUSTOMER};

/// Maximum erasures that are in progress or not yet confirmed by every node. Reaching it means a burst of requests, or
/// a long node outage during which no erasure can be confirmed.
pub const ERASURES: usize = 1_000;

/// Tombstones per person: one for the customer id, each merged id and each number.
pub const ERASURE_TOMBSTONES: usize = 1 + MERGES_PER_CUSTOMER + CUSTOMER_NUMBERS;

/// Recordings under legal hold that an erasure response lists; further ones are omitted.
pub const ERASURE_HELD: usize = 200;

/// Rows erased per command; the rest follow in the next one. Each is read and rewritten, which delays call control.
pub const ERASURE_BATCH: usize = 50;
