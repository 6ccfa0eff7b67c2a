//! Operations queries.

use std::collections::BTreeMap;
use std::fmt;

use strowger_model::command::Command;
use strowger_model::ids::{CallId, TenantId};
use strowger_model::operations::dead_letter::{DeadLetterRow, Delivery};
use strowger_model::operations::restore_hold::{HeldWork, RestoreHoldChange};
use strowger_model::ports::{FEATURE_LEVEL, Table};
use strowger_model::time::TimeMs;

use crate::State;

impl State {
    /// False if the receiver was removed from the site, or now serves another client.
    pub fn can_resend(&self, row: &DeadLetterRow) -> bool {
        self.site(&row.tenant).is_some_and(|site| match &row.delivery {
            Delivery::Event { webhook, client, .. } => {
                site.webhooks.get(webhook).is_some_and(|spec| spec.client == *client)
            }
            Delivery::Call { crm, .. } => site.crms.get(crm).is_some_and(|spec| spec.calls.is_some()),
        })
    }
}

/// The first commands to apply to a cluster that is restored at wall-clock time `now`, from data of any feature level.
///
/// They end by starting the restore hold, which suspends outbound work. No node is up at that point, so nothing can be
/// dialled before the hold begins. Operators inspect the hold with `strowger restore status`, and end it with `strowger
/// restore resume`.
///
/// The e-mail connector recognises erased senders by the markers in `Table::Erasure` and `Table::Erased`. A restore
/// must therefore keep the markers of all erasures made after the backup, and their key, even for people who are not in
/// the restored data.
pub fn restore_commands(now: TimeMs) -> [Command; 3] {
    [
        Command::Restored,
        Command::RaiseLevel { level: FEATURE_LEVEL },
        Command::RestoreHold(RestoreHoldChange::Begin(now)),
    ]
}

impl State {
    /// The number of erasures that a restore has brought back data for. One that waits for the end of a call is not
    /// counted, because it could wait indefinitely.
    pub fn reapplied_erasures(&self) -> usize {
        let pending = self.erasures.values().filter(|row| row.original_id.is_some() && row.subject.is_some());
        pending.filter(|row| !self.is_erasure_blocked(row)).count()
    }

    pub fn held_callbacks(&self) -> Vec<CallId> {
        let (hold, ids) = (&self.meta.restore_hold, self.callbacks.keys().copied());
        ids.filter(|id| hold.covers(&HeldWork::Callbacks, id.index())).collect()
    }

    /// The number of voicemails and faxes from before the restore that have not been e-mailed.
    pub fn held_mail(&self) -> usize {
        let voicemail = self.messages.values().filter(|row| row.is_mail_due);
        let faxes = self.fax_mail.values().map(|row| row.id.index());
        let all = voicemail.map(|row| row.id.index()).chain(faxes);
        all.filter(|index| *index <= self.meta.restore_hold.index).count()
    }
}

/// The last key that pruning deleted in each table. These cursors only avoid rescanning tombstones and affect no
/// result, so they may differ between nodes and are omitted from debug output.
#[derive(Default)]
pub struct PruneCursors {
    pub tables: BTreeMap<Table, Vec<u8>>,
    pub tasks: BTreeMap<TenantId, Vec<u8>>,
}

impl fmt::Debug for PruneCursors {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str("Pruned")
    }
}
