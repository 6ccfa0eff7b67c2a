//! The limits of this crate, each with its reason, beside those that the daemon shares.

use std::time::Duration;

pub use strowger_platform::limits::*;

/// How often the leader looks whether somebody is to be erased. It also waits so long for the end of a call with that
/// person.
pub const ERASURE_LOOK: Duration = Duration::from_secs(1);

/// Pause after each portion of erased rows, so that calls get their turn in the log.
pub const ERASURE_PAUSE: Duration = Duration::from_millis(50);

/// Rows that are read at once when a person is looked for.
pub const ERASURE_PAGE: usize = 1_000;

/// How far a search has come is committed at least this often. The next leader repeats no more than that.
pub const ERASURE_NOTED: Duration = Duration::from_secs(10);

/// How often a node looks whether erased data is to leave its disk, and how often it tries that again.
pub const WIPE_EVERY: Duration = Duration::from_secs(60);

/// Erased data leaves the disk so long after the last row about the person, ms. By then the sound of recordings is
/// deleted, and what others erase meanwhile goes with it.
pub const WIPE_AFTER_MS: u64 = 10 * 60_000;

/// A node waits so long at most for those with lower numbers: its disk is busy for a while.
pub const WIPE_TURN_MS: u64 = 2 * 3_600_000;

/// The nodes wait so long at most for one that is down. After that it needs a copy of everything when it is back.
pub const WIPE_DOWN_MS: u64 = 12 * 3_600_000;

/// How often a node looks for single rows that were erased later, such as a recording that had to be kept before.
pub const WIPE_LATE: Duration = Duration::from_secs(12 * 3_600);

/// Calls, events or entries of the audit trail in the file that a person gets; of more, the first.
pub const PERSON_ROWS_MAX: usize = 200_000;
