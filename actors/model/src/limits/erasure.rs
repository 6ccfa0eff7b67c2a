//! Limits of erasures.

use super::{CUSTOMER_NUMBERS, MERGED_INTO_ONE};

/// People who are being erased, or whom a node has not confirmed yet. Further ones are refused: there are too many at
/// once, or a node has been down for long, and nobody can say that these people are gone.
pub const ERASURES: usize = 1_000;

/// Marks of one person: of the id, of those that the customer had before, and of each number.
pub const ERASURE_MARKS: usize = 1 + MERGED_INTO_ONE + CUSTOMER_NUMBERS;

/// Recordings of a person that somebody has to keep, and that the answer names; of more, the first.
pub const ERASURE_HELD: usize = 200;

/// Rows of a person in one command; others follow with the next one. Each is read and written anew, and calls wait
/// for that.
pub const ERASED_AT_ONCE: usize = 50;
