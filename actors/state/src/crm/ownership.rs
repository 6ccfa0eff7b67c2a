//! Whether a row belongs to the data subject of an export or erasure.

use strowger_model::acd::abandoned::is_same_number;
use strowger_model::crm::Customer;
use strowger_model::crm::customer::read_customer;
use strowger_model::crm::merge::canonical_id;
use strowger_model::crm::ownership::{SubjectIdentity, third_parties};
use strowger_model::ids::{ClientName, CustomerId};
use strowger_model::ports::{RowsRead, Table};

use super::personal_data::SubjectScanner;

impl SubjectScanner<'_> {
    /// True if a row belongs to the data subject. That is the case if it is linked to their customer record. It is also
    /// the case if it contains a number or e-mail address that no one else has within the row's client, and belongs to
    /// no other customer or client.
    pub fn is_subject(
        &self,
        rows: &dyn RowsRead,
        table: Table,
        row: &SubjectIdentity,
        client: &dyn Fn() -> Option<ClientName>,
    ) -> bool {
        let (tenant, person) = (self.tenant, self.person);
        let Some(scope) = &person.scope else {
            return self.is_subject_legacy(rows, table, row);
        };
        let is_from =
            |addresses: &[String]| row.emails.iter().any(|address| addresses.contains(&address.to_ascii_lowercase()));
        if row.tenant != *tenant {
            return false;
        }
        // Mail from a third party, such as a dealer, is linked to the customer whose record lists that address, but
        // still belongs to the third party.
        if person.is_customer(row.customer.as_ref()) {
            return !is_from(&scope.third_parties);
        }
        let numbers =
            self.numbers.iter().filter(|known| row.numbers.iter().any(|number| is_same_number(known, number)));
        let emails = self.emails.iter().filter(|known| is_from(std::slice::from_ref(*known)));
        let matches: Vec<&String> = numbers.chain(emails).collect();
        if matches.is_empty() {
            return false;
        }
        let client = client();
        let is_mislinked = |other: Customer| {
            is_from(&third_parties(&other.profile))
                || person.customer.is_some() && !other.is_visible_to(client.as_ref())
        };
        matches.iter().any(|known| !person.is_ambiguous(known, client.as_ref()))
            && self.other_customer(rows, row.customer.clone()).is_none_or(is_mislinked)
            && person.covers_client(|| client.clone())
    }

    /// The ownership rule of feature levels 1 and 2.
    fn is_subject_legacy(&self, rows: &dyn RowsRead, table: Table, row: &SubjectIdentity) -> bool {
        let (tenant, person) = (self.tenant, self.person);
        let has_number = |number: &String| match table {
            Table::Cdr | Table::Recording | Table::Case | Table::Task => self.matches_number(number),
            _ => person.owns_number(number),
        };
        let is_other = |id: &CustomerId| match table {
            Table::Case => true,
            Table::Cdr | Table::Recording => read_customer(rows, tenant, id).is_some(),
            Table::Conversation | Table::ClosedConversation => {
                read_customer(rows, tenant, &canonical_id(rows, tenant, id.clone())).is_some()
            }
            _ => false,
        };
        let has_address =
            row.numbers.iter().any(has_number) || row.emails.iter().any(|address| person.emails.contains(address));
        row.tenant == *tenant
            && (person.is_customer(row.customer.as_ref())
                || has_address && !row.customer.as_ref().is_some_and(is_other))
    }
}
