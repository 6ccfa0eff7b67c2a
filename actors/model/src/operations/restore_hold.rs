//! Outbound work that is held after a restore, because the old cluster may have done it since the backup.
//!
//! Queued messages and faxes need no hold: `Command::Restored` gives them the status `unknown`, and only a user resends
//! them.

use std::collections::BTreeSet;
use std::fmt;

use serde::{Deserialize, Serialize};

use crate::ids::{AccountId, CampaignName, TenantId};
use crate::time::TimeMs;

/// A source of outbound work.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum HeldWork {
    /// A campaign. It is paused meanwhile.
    Campaign(TenantId, CampaignName),
    /// A channel account. It neither sends nor reads its mailbox.
    Account(TenantId, AccountId),
    /// The callbacks in the backup.
    Callbacks,
    /// Voicemail-to-e-mail, fax-to-e-mail and reports from before the restore, and notices about targets.
    Notifications,
}

impl fmt::Display for HeldWork {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Campaign(_, name) => write!(out, "campaign:{name}"),
            Self::Account(_, id) => write!(out, "{id}"),
            Self::Callbacks => out.write_str("callbacks"),
            Self::Notifications => out.write_str("notifications"),
        }
    }
}

/// The work held since the last restore. Resets to the default when the last item is released.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RestoreHold {
    pub at: TimeMs,
    /// Its log index. Ids up to here come from the backup.
    pub index: u64,
    /// The items that are still held.
    pub work: BTreeSet<HeldWork>,
    /// Campaigns that were paused in the backup. They may have run since, but ending their hold does not start them.
    pub paused: BTreeSet<HeldWork>,
}

impl RestoreHold {
    /// True if `work` is held, and the log entry at `index` precedes the restore.
    pub fn covers(&self, work: &HeldWork, index: u64) -> bool {
        index <= self.index && self.work.contains(work)
    }

    /// True if the report for a period that ended at `end` must not be e-mailed yet.
    pub fn covers_report(&self, end: TimeMs) -> bool {
        end <= self.at && self.work.contains(&HeldWork::Notifications)
    }

    /// True while this account is held.
    pub fn covers_account(&self, tenant: &TenantId, id: &AccountId) -> bool {
        self.work.contains(&HeldWork::Account(tenant.clone(), id.clone()))
    }

    /// Removes an item. False if it was not held.
    pub fn release(&mut self, work: &HeldWork) -> bool {
        self.paused.remove(work);
        let was_held = self.work.remove(work);
        if self.work.is_empty() {
            *self = Self::default();
        }
        was_held
    }
}

/// A change of the hold. Items that are not held are ignored.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum RestoreHoldChange {
    /// Holds all work that a restore at this time could repeat.
    Begin(TimeMs),
    /// Lets these items continue with their backlog.
    Resume(Vec<HeldWork>),
    /// Cancels the held callbacks.
    DiscardCallbacks,
    /// Treats the held notifications as sent.
    DiscardNotifications,
}
