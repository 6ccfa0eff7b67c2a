//! The data subject of a request.

use std::sync::Arc;

use strowger_analytics::Analytics;
use strowger_analytics::search::{SearchIndex, SubjectRows};
use strowger_model::conversation::ConversationRow;
use strowger_model::conversation::read::{conversation, customers_at};
use strowger_model::crm::ownership::own_emails;
use strowger_model::crm::shared_address::{SharedAddresses, unambiguous_clients};
use strowger_model::crm::{Customer, DataSubject, keys};
use strowger_model::encoding::decode_row;
use strowger_model::ids::TenantId;
use strowger_model::limits::CUSTOMERS_PER_NUMBER;
use strowger_model::ports::{RowsRead, Table};
use strowger_model::scan::scan_all;
use strowger_model::site::Site;
use strowger_state::crm::personal_data::SubjectScanner;
use strowger_state::tables::conversations::{CLOSED_CONVERSATION, CONVERSATION};

pub struct Subject {
    pub tenant: TenantId,
    pub site: Arc<Site>,
    pub person: DataSubject,
    /// False if the requester may not listen to extension voicemail.
    pub can_access_all_voicemail: bool,
}

impl Subject {
    /// The store, narrowed to the rows that may concern the person.
    pub fn rows<'a>(&'a self, rows: &'a dyn RowsRead, analytics: &'a Analytics) -> SubjectRows<'a> {
        SubjectRows::new(rows, SearchIndex::new(analytics), &self.tenant, &self.person)
    }

    /// A scanner that matches the subject's rows.
    pub fn scanner(&self) -> SubjectScanner<'_> {
        SubjectScanner::new(&self.tenant, &self.site, &self.person)
    }
}

/// A person's open and closed conversations, oldest first.
pub fn conversations_of(rows: &dyn RowsRead, scanner: &SubjectScanner<'_>) -> Vec<ConversationRow> {
    let keys = |table| scanner.disclosed_rows(rows, table, usize::MAX).into_iter();
    let open: Vec<_> = keys(Table::Conversation).filter_map(|key| CONVERSATION.read(rows, &key)).collect();
    let closed =
        keys(Table::ClosedConversation).filter_map(|key| conversation(rows, CLOSED_CONVERSATION.read(rows, &key)?.id));
    let mut found: Vec<_> = closed.chain(open).collect();
    found.sort_by_key(|row| row.id);
    found.dedup_by_key(|row| row.id);
    found
}

/// The customer's shared e-mail addresses that cannot be found through the e-mail index. A site with only web chat has
/// no such index.
pub fn unindexed_shared_emails(rows: &dyn RowsRead, site: &Site, customer: &Customer) -> SharedAddresses {
    let (tenant, id) = (&customer.tenant, &customer.profile.id);
    let sharing = |address: String| {
        let indexed = customers_at(rows, tenant, &address);
        if indexed.len() < CUSTOMERS_PER_NUMBER && indexed.iter().any(|customer| customer.profile.id == *id) {
            return None;
        }
        let holders: Vec<Customer> = scan_all(rows, Table::Customer, keys::customers(tenant), None)
            .filter(|(_, value)| value.windows(address.len()).any(|part| part.eq_ignore_ascii_case(address.as_bytes())))
            .filter_map(|(_, value)| decode_row::<Customer>(&value))
            .filter(|other| own_emails(&other.profile).contains(&address))
            .take(CUSTOMERS_PER_NUMBER)
            .collect();
        let clients = unambiguous_clients(site, customer, &address, &holders)?;
        Some((address, clients))
    };
    own_emails(&customer.profile).into_iter().filter_map(sharing).collect()
}
