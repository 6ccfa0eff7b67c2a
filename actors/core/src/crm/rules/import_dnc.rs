//! DNC entries that an import adds. They name the import as their writer until somebody else adds the same number,
//! and only so long can an undo remove them.

use crate::crm::journal::ImportedChange;
use crate::crm::{WrittenBy, keys};
use crate::ids::TenantId;
use crate::limits;
use crate::number::E164;
use crate::outbound::task::{OptOut, keys as task_keys, read_opt_out};
use crate::ports::{Rows, Table};
use crate::state::State;
use crate::state::command::{ImportBatch, Rejection, Reply};

/// The reason of an entry that comes from a customer's do-not-call field.
pub const FLAGGED: &str = "customer is marked do-not-call";

impl State {
    /// Imports a batch, and adds these numbers to the global DNC list in the same commit.
    pub(crate) fn import_with_dnc(
        &mut self,
        rows: &mut dyn Rows,
        tenant: &TenantId,
        batch: ImportBatch,
        numbers: Vec<E164>,
    ) -> Result<Reply, Rejection> {
        // A row flags the numbers in the file, and those that the customer had before.
        if numbers.len() > batch.rows.len() * 2 * limits::CUSTOMER_NUMBERS {
            return Err(Rejection::Unreadable);
        }
        let mut progress = self.import_batch(rows, tenant, batch)?;
        let (by, mut added) = (WrittenBy::Import(progress.id.clone()), Vec::new());
        for number in numbers {
            let known = read_opt_out(rows, tenant, number);
            if known.as_ref().is_some_and(|entry| entry.by == by) {
                continue;
            }
            self.add_to_dnc(rows, (tenant, None), number, (FLAGGED.to_owned(), None));
            if known.is_none()
                && let Some(entry) = read_opt_out(rows, tenant, number)
            {
                added.push(ImportedChange::Dnc(number, entry.at));
                let entry = OptOut {
                    by: by.clone(),
                    ..entry
                };
                self.writer(rows)
                    .put(Table::OptOut, &task_keys::opt_out(tenant, number), &entry);
            }
        }
        self.append_to_journal(rows, &mut progress, added);
        self.writer(rows).put(
            Table::CustomerImport,
            &keys::import(tenant, &progress.id),
            &progress,
        );
        Ok(Reply::Import(progress))
    }
}
