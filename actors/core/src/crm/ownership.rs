//! Which rows belong to a person. Each table declares how its rows identify somebody, and [`Traces::is_subject`] decides.

use super::customer::read_customer;
use super::merge::present_id;
use super::personal_data::Traces;
use crate::call::Caller;
use crate::ids::{CustomerId, TenantId};
use crate::ports::{RowsRead, Table};

/// How a row identifies its data subject.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Identity {
    /// The row's tenant.
    pub tenant: TenantId,
    /// The customer that it is linked to.
    pub customer: Option<CustomerId>,
    /// The other party's phone numbers, in any format.
    pub numbers: Vec<String>,
    /// The other party's e-mail addresses.
    pub emails: Vec<String>,
}

impl Identity {
    pub(crate) fn new(tenant: &TenantId, customer: Option<&CustomerId>) -> Self {
        Self {
            tenant: tenant.clone(),
            customer: customer.cloned(),
            numbers: Vec::new(),
            emails: Vec::new(),
        }
    }

    pub(crate) fn at<N: ToString>(mut self, numbers: impl IntoIterator<Item = N>) -> Self {
        self.numbers
            .extend(numbers.into_iter().map(|number| number.to_string()));
        self
    }

    pub(crate) fn caller(self, from: &Caller) -> Self {
        self.at([&from.number]).at(from.e164)
    }
}

impl Traces<'_> {
    /// True if a row with this identity belongs to the person.
    pub fn is_subject(&self, rows: &dyn RowsRead, table: Table, row: &Identity) -> bool {
        let (tenant, person) = (self.tenant, self.person);
        let has_number = |number: &String| match table {
            Table::Cdr | Table::Recording | Table::Case | Table::Task => self.has(number),
            _ => person.has(number),
        };
        let is_other = |id: &CustomerId| match table {
            Table::Case => true,
            Table::Cdr | Table::Recording => read_customer(rows, tenant, id).is_some(),
            Table::Conversation | Table::ClosedConversation => {
                read_customer(rows, tenant, &present_id(rows, tenant, id.clone())).is_some()
            }
            _ => false,
        };
        let has_address = row.numbers.iter().any(has_number)
            || row
                .emails
                .iter()
                .any(|address| person.emails.contains(address));
        row.tenant == *tenant
            && (person.is_customer(row.customer.as_ref())
                || has_address && !row.customer.as_ref().is_some_and(is_other))
    }
}
