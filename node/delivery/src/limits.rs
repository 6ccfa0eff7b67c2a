//! The limits of this crate, each with its reason, beside those that the daemon shares.

pub use strowger_platform::limits::*;

/// Bytes of such an answer that are read; a receiver that sends more is not heard to the end.
pub const WEBHOOK_ANSWER_BYTES: u64 = 16_384;
