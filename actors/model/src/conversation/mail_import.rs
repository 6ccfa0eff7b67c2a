//! The progress of the IMAP passes that run beside the cursor, so that they never delay new mail.

use serde::{Deserialize, Serialize};

use crate::time::TimeMs;

/// One pass over a range of UIDs.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct MailPass {
    /// The last UID that it has handled.
    pub position: u32,
    /// The last UID of its range.
    pub end: u32,
    /// Messages still to examine, as of its last listing.
    pub remaining: u64,
    /// Messages that were too old for it.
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
    /// Rises by one with every commit, which fences a connector that has been replaced.
    pub revision: u64,
    /// The mailbox, folder and UIDVALIDITY, as in the cursor.
    pub folder: String,
    /// When the folder was first opened at feature level 3.
    pub connected_at: TimeMs,
    /// The start without a `start_date`; zero for an account that was connected at level 2.
    pub default_start: TimeMs,
    /// The start that `backlog` applies.
    pub start: TimeMs,
    /// Queues the unread mail that the first connection found.
    pub backlog: MailPass,
    /// Stores the rest of that mail as closed conversations; `None` without `import_history`.
    pub history: Option<MailPass>,
    /// The retention period that `history` applies, ms.
    pub retention_ms: u64,
    /// Queues new mail that was left on the server at the limit of open conversations.
    pub overflow: MailPass,
    /// Messages stored as history. The state machine counts them, so a failover cannot skew the number.
    pub imported: u64,
}
