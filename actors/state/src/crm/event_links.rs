//! Decides which customer an event belongs to, for data exports and erasure. Relatives may share a phone number, so the
//! number alone is not enough.

use strowger_model::call::cdr::read_cdr;
use strowger_model::conversation::read::conversation;
use strowger_model::crm::Customer;
use strowger_model::crm::customer::read_customer;
use strowger_model::crm::merge::canonical_id;
use strowger_model::encoding::{decode_row, encode_row};
use strowger_model::ids::{CallId, CustomerId};
use strowger_model::operations::dead_letter::{DeadLetterRow, Delivery};
use strowger_model::operations::event::EventRow;
use strowger_model::operations::job::JobRow;
use strowger_model::outbound::task::read_task;
use strowger_model::ports::{RowsRead, Table};

use super::personal_data::{ErasureAction, SubjectScanner};
use crate::tables::calls::{CALL, CDR};

/// The event field that lists the other customers with the caller's number. It is never exported.
pub const OTHER_CUSTOMERS: &str = "others";

impl SubjectScanner<'_> {
    /// The event as it may be disclosed to the data subject; `None` if it does not mention them, or belongs to another
    /// customer.
    pub fn disclosed_event(&self, rows: &dyn RowsRead, key: &[u8], value: &[u8]) -> Option<EventRow> {
        let mut event: EventRow = decode_row(value)?;
        event.fields.retain(|(name, _)| name != OTHER_CUSTOMERS);
        let is_mention = self.action_for(rows, Table::Event, key, &encode_row(&event)) != ErasureAction::Keep;
        (is_mention && !self.is_other_customers_event(rows, &event)).then_some(event)
    }

    /// True for a spending, event, dead letter or job row that is not linked to a customer other than the data subject.
    pub(super) fn logs_unlinked_contact(&self, rows: &dyn RowsRead, table: Table, value: &[u8]) -> bool {
        match table {
            Table::Spending => true,
            Table::Event => {
                decode_row::<EventRow>(value).is_some_and(|event| !self.is_other_customers_event(rows, &event))
            }
            Table::DeadLetter => decode_row::<DeadLetterRow>(value).is_some_and(|row| match &row.delivery {
                Delivery::Event { event, .. } => !self.is_other_customers_event(rows, event),
                Delivery::Call { call, .. } => self.other_customer(rows, self.call_link(rows, *call)).is_none(),
            }),
            Table::Job => decode_row::<JobRow>(value).is_some_and(|row| match &row.event {
                Some(event) => !self.is_other_customers_event(rows, event),
                None => {
                    let call = row.status.job.entity.parse().ok();
                    self.other_customer(rows, call.and_then(|call| self.call_link(rows, call))).is_none()
                }
            }),
            _ => false,
        }
    }

    /// The linked customer, unless it is the data subject or was deleted.
    pub(super) fn other_customer(&self, rows: &dyn RowsRead, link: Option<CustomerId>) -> Option<Customer> {
        let id = link.filter(|id| !self.person.is_customer(Some(id)))?;
        read_customer(rows, self.tenant, &canonical_id(rows, self.tenant, id))
    }

    fn is_other_customers_event(&self, rows: &dyn RowsRead, event: &EventRow) -> bool {
        let entity = event.entity.as_str();
        let call: Option<CallId> = entity.parse().ok().or_else(|| event.text("call")?.parse().ok());
        let links = [
            event.text("customer").map(CustomerId::from),
            event.kind.starts_with("customer.").then(|| CustomerId::from(entity)),
            call.and_then(|call| self.call_link(rows, call)),
            entity.parse().ok().and_then(|id| conversation(rows, id)?.customer),
            entity.parse().ok().and_then(|id| read_task(rows, self.tenant, id)?.customer),
        ];
        links.into_iter().any(|link| self.other_customer(rows, link).is_some())
    }

    /// The customer linked to a call; `None` if the call's CDR belongs to the data subject whatever its link.
    fn call_link(&self, rows: &dyn RowsRead, call: CallId) -> Option<CustomerId> {
        match read_cdr(rows, call) {
            Some(cdr) if self.owns(rows, &CDR, &cdr) => None,
            Some(cdr) => cdr.customer,
            None => CALL.read(rows, &call.0.to_be_bytes())?.customer,
        }
    }
}
