//! Limits of erasures.

use super::{CUSTOMER_NUMBERS, MERGED_INTO_ONE};

/// Maximum erasures that are in progress or not yet confirmed by every node. Reaching it means a burst of requests, or
/// a long node outage during which no erasure can be confirmed.
pub const ERASURES: usize = 1_000;

/// Tombstones per person: one for the customer id, each merged id and each number.
pub const ERASURE_MARKS: usize = 1 + MERGED_INTO_ONE + CUSTOMER_NUMBERS;

/// Recordings under legal hold that an erasure response lists; further ones are omitted.
pub const ERASURE_HELD: usize = 200;

/// Rows erased per command; the rest follow in the next one. Each is read and rewritten, which delays call control.
pub const ERASED_AT_ONCE: usize = 50;
