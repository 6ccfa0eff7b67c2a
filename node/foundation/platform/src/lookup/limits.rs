//! The limits of this crate, each with its reason, beside those that the daemon shares.

use std::time::Duration;

pub use crate::limits::*;

/// Questions that a node has under way at other hosts, for all look-ups together; further ones wait, for
/// as long as their flows allow. Each takes a connection and a thread.
pub const LOOK_UPS_UNDER_WAY: usize = 32;

/// Bytes of the answer to such a question; a longer one counts as none.
pub const LOOK_UP_ANSWER_BYTES: usize = 64 << 10;

/// Answers that are kept for each look-up; for a further one the oldest is forgotten.
pub const LOOK_UP_ANSWERS_KEPT: usize = 500;

/// Questions in a row that a host leaves without an answer; then callers do not wait for it any more.
pub const LOOK_UP_FAILURES: u32 = 5;

/// Pause before such a host is asked again, by the node itself; twice as long each further time.
pub const LOOK_UP_REST: Duration = Duration::from_secs(5);

/// Longest such pause.
pub const LOOK_UP_REST_MAX: Duration = Duration::from_secs(60);

/// Keys in a row about which a host refuses to tell anything; then operators are told, since the fault is hardly
/// in the keys. Callers ask on.
pub const LOOK_UP_REFUSED: u32 = 10;

/// How long a host may ask to be left alone (Retry-After). Then it is asked all the same.
pub const LOOK_UP_LEFT_ALONE: Duration = Duration::from_secs(3_600);
