//! DNC entries added by an import. An entry is attributed to the import until another writer adds the same number.
//! After that, undoing the import no longer removes it.

use strowger_model::command::{ImportBatch, Rejection, Reply};
use strowger_model::crm::undo_journal::ImportedChange;
use strowger_model::crm::{WrittenBy, keys};
use strowger_model::ids::TenantId;
use strowger_model::limits;
use strowger_model::number::E164;
use strowger_model::outbound::task::{OptOut, keys as task_keys, read_opt_out};
use strowger_model::ports::{Rows, Table};
use strowger_state::crm::CUSTOMER_DNC_REASON;

use crate::Engine;

impl Engine {
    /// Imports a batch, and adds these numbers to the global DNC list in the same commit.
    pub(crate) fn import_with_dnc(
        &mut self,
        rows: &mut dyn Rows,
        tenant: &TenantId,
        batch: ImportBatch,
        numbers: Vec<E164>,
    ) -> Result<Reply, Rejection> {
        // Each row can add both the numbers in the file and those that the customer already had, hence the factor of
        // two.
        if numbers.len() > batch.rows.len() * 2 * limits::CUSTOMER_NUMBERS {
            return Err(Rejection::Unreadable);
        }
        let mut progress = self.import_batch(rows, tenant, batch)?;
        let (by, mut added) = (WrittenBy::Import(progress.id.clone()), Vec::new());
        for number in numbers {
            let existing = read_opt_out(rows, tenant, number);
            if existing.as_ref().is_some_and(|entry| entry.by == by) {
                continue;
            }
            self.add_to_dnc(rows, (tenant, None), number, (CUSTOMER_DNC_REASON.to_owned(), None));
            if existing.is_none()
                && let Some(entry) = read_opt_out(rows, tenant, number)
            {
                added.push(ImportedChange::Dnc(number, entry.at));
                let entry = OptOut { by: by.clone(), ..entry };
                self.writer(rows).put(Table::OptOut, &task_keys::opt_out(tenant, number), &entry);
            }
        }
        self.append_to_journal(rows, &mut progress, added);
        self.writer(rows).put(Table::CustomerImport, &keys::import(tenant, &progress.id), &progress);
        Ok(Reply::Import(progress))
    }
}
