//! The progress of background passes over an IMAP mailbox's existing mail. They run independently of the cursor for new
//! mail, so that they never delay it.

use serde::{Deserialize, Serialize};

use crate::time::TimeMs;

/// One pass over a range of UIDs.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct MailPass {
    /// The last UID processed.
    pub position: u32,
    /// The last UID in the range.
    pub end: u32,
    /// Messages still to examine, as of its last listing.
    pub remaining: u64,
    /// Messages skipped as too old.
    pub skipped: u64,
    /// Messages that could not be downloaded or parsed.
    pub failed: u64,
}

impl MailPass {
    /// A pass over all UIDs up to `end`.
    pub fn up_to(end: u32) -> Self {
        Self { end, ..Self::default() }
    }

    pub fn is_done(&self) -> bool {
        self.position >= self.end
    }
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct MailImport {
    /// Incremented by every commit, which fences a replaced connector.
    pub revision: u64,
    /// The mailbox, folder and UIDVALIDITY, as in the cursor.
    pub folder: String,
    /// When the folder was first opened at feature level 3.
    pub connected_at: TimeMs,
    /// The start time if no `start_date` is configured; zero for an account that was connected at level 2.
    pub default_start: TimeMs,
    /// The start time in effect for `backlog`.
    pub start: TimeMs,
    /// Queues the unread mail that the first connection found.
    pub backlog: MailPass,
    /// Stores the rest of that mail as closed conversations; `None` without `import_history`.
    pub history: Option<MailPass>,
    /// The retention period in effect for `history`, ms.
    pub retention_ms: u64,
    /// Queues new mail that was left on the server at the limit of open conversations.
    pub overflow: MailPass,
    /// Messages stored as history. The state machine counts them, so a failover cannot skew the number.
    pub imported: u64,
}
