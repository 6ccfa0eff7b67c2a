//! The dead-letter list: records rejected deliveries and resends them.

use strowger_model::call::cdr::read_cdr;
use strowger_model::command::{Rejection, Reply};
use strowger_model::ids::TenantId;
use strowger_model::operations::dead_letter::{DEAD_LETTERS_MAX, DeadLetterChange, DeadLetterRow, Delivery};
use strowger_model::ports::Rows;
use strowger_state::store::truncate_for_audit;

use crate::Engine;

impl Engine {
    pub(crate) fn change_dead_letters(&mut self, rows: &mut dyn Rows, change: DeadLetterChange) -> Reply {
        match change {
            DeadLetterChange::Rejected(tenant, delivery, reason) => {
                return self.add_dead_letter(tenant, *delivery, truncate_for_audit(reason));
            }
            DeadLetterChange::Resend(ids) => ids.into_iter().for_each(|id| self.resend_dead_letter(rows, id)),
            DeadLetterChange::Remove(ids) => ids.iter().for_each(|id| drop(self.state.dead_letters.remove(id))),
        }
        Reply::Done
    }

    fn add_dead_letter(&mut self, tenant: TenantId, delivery: Delivery, reason: String) -> Reply {
        let dead_letters = self.state.dead_letters.values();
        let same_receiver =
            dead_letters.filter(|row| row.tenant == tenant && row.delivery.receiver() == delivery.receiver());
        let existing = same_receiver.clone().find(|row| row.delivery == delivery).map(|row| (row.id, row.at));
        if existing.is_none() && same_receiver.count() >= DEAD_LETTERS_MAX {
            return Reply::Refused(Rejection::Conflict("its dead-letter list is full".to_owned()));
        }
        let (id, at) = existing.unwrap_or_else(|| (self.mint_id(), self.state.meta.now));
        self.state.dead_letters.insert(DeadLetterRow { id, tenant, delivery, reason, at, is_resending: false });
        Reply::Done
    }

    fn resend_dead_letter(&mut self, rows: &mut dyn Rows, id: u64) {
        let Some(row) = self.state.dead_letters.get(&id).filter(|row| self.can_resend(row)).cloned() else {
            return;
        };
        match &row.delivery {
            Delivery::Event { .. } => self.state.dead_letters.insert(DeadLetterRow { is_resending: true, ..row }),
            Delivery::Call { crm, call } => {
                self.state.dead_letters.remove(&id);
                if let Some(cdr) = read_cdr(&*rows, *call).filter(|cdr| !cdr.is_erased) {
                    self.queue_crm_write(rows, crm, &cdr);
                }
            }
        }
    }
}
