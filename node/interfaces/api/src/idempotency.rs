//! The headers for safe retries.

use crate::ops::{Access, Flag, Operation};

/// The request header that makes a write safe to retry.
pub const IDEMPOTENCY_KEY_HEADER: &str = "idempotency-key";
/// Its maximum length.
pub const IDEMPOTENCY_KEY_BYTES: usize = 255;
/// The response header that is `true` if the request had been received before.
pub const IDEMPOTENT_REPLAYED_HEADER: &str = "idempotent-replayed";
/// The response header with the retention of keys, in ms. It is absent while keys are ignored.
pub const IDEMPOTENCY_WINDOW_HEADER: &str = "strowger-idempotency-window-ms";

impl Operation {
    /// False if it ignores the key, because it has no principal or is safe to repeat.
    pub fn takes_idempotency_key(&self) -> bool {
        self.method != "GET" && self.access != Access::Public && !self.flags.contains(&Flag::Repeatable)
    }
}
