//! A view of the store for subject access requests and erasures, in which table scans skip rows that are unrelated to
//! the data subject.

use std::cell::OnceCell;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound;

use strowger_model::conversation::ConversationRow;
use strowger_model::crm::case::case_key;
use strowger_model::crm::{DataSubject, keys};
use strowger_model::encoding::decode_row;
use strowger_model::ids::{CustomerId, TenantId};
use strowger_model::ports::{Row, RowsRead, Table};
use strowger_model::scan::scan_all;
use strowger_state::tables::calls::CDR;

use super::event_filter::EventFilter;
use super::lookup::SearchIndex;
use super::subjects::{self, TABLES, audit_words, call_link, parent_link};
use super::terms::{Field, Query};

/// Maximum parent links per index lookup, since FTS5 compares all operands of an OR for each result.
const LINKS_PER_LOOKUP: usize = 100;

type Candidates = BTreeMap<Table, BTreeSet<Vec<u8>>>;

/// Wraps the store so that a full-table scan returns every row that belongs to the person or mentions them, and few
/// others. Other reads pass through unchanged, as do scans of indexed tables while the index is unavailable.
pub struct SubjectRows<'a> {
    rows: &'a dyn RowsRead,
    index: SearchIndex<'a>,
    tenant: &'a TenantId,
    person: &'a DataSubject,
    direct: OnceCell<Option<Candidates>>,
    /// The direct candidates and their child rows. Computed separately because it reads every direct candidate, and
    /// most steps of an erasure do not need it.
    with_children: OnceCell<Option<Candidates>>,
}

impl<'a> SubjectRows<'a> {
    pub fn new(rows: &'a dyn RowsRead, index: SearchIndex<'a>, tenant: &'a TenantId, person: &'a DataSubject) -> Self {
        Self { rows, index, tenant, person, direct: OnceCell::new(), with_children: OnceCell::new() }
    }

    fn candidates(&self, table: Table) -> Option<&BTreeSet<Vec<u8>>> {
        let inherits = subjects::find(table)?.inherits;
        let direct = self.direct.get_or_init(|| self.find_direct()).as_ref()?;
        match inherits {
            true => self.with_children.get_or_init(|| self.find_children(direct)).as_ref()?.get(&table),
            false => direct.get(&table),
        }
    }

    fn find_direct(&self) -> Option<Candidates> {
        let person = self.person;
        let addresses = || person.emails.iter().chain(person.attributable_addresses());
        let numbers = person.numbers.iter().chain(&person.shared);
        let identity = Query::any([
            Query::one_of(Field::Customer, person.ids()),
            Query::one_of(Field::Address, addresses().map(|address| address.to_lowercase())),
            Query::any(numbers.map(|number| Query::number(&number.to_string()))),
            Query::is(Field::Erased, ""),
        ]);
        let names = addresses().chain([&person.name]).map(String::as_str).chain(person.ids().map(CustomerId::as_str));
        let name_queries = names
            .filter(|name| !name.is_empty())
            .map(|name| Query::all(audit_words(name).map(|word| Query::is(Field::Word, word))));
        let audited = Query::any(name_queries.chain([identity.clone()]));
        let mut found = Candidates::new();
        for table in TABLES.iter().map(|table| table.table) {
            let query = if table == Table::Audit { &audited } else { &identity };
            // A name that consists only of punctuation has no index terms, so that table must be scanned instead.
            if *query != Query::Everything {
                found.insert(table, self.index.keys(table, query, usize::MAX)?.into_iter().collect());
            }
        }
        // An anonymous case is erased with the conversation that opened it.
        for table in [Table::Conversation, Table::ClosedConversation] {
            let case = |key: &Vec<u8>| decode_row::<ConversationRow>(&self.rows.get(table, key)?)?.case;
            let cases: Vec<_> = found.get(&table)?.iter().filter_map(case).collect();
            found.get_mut(&Table::Case)?.extend(cases.into_iter().map(|id| case_key(self.tenant, id)));
        }
        Some(found)
    }

    fn find_children(&self, direct: &Candidates) -> Option<Candidates> {
        let mut found = direct.clone();
        let mut links: Vec<_> =
            self.person.ids().map(|id| parent_link(Table::Customer, &keys::customer(self.tenant, id))).collect();
        for (table, keys) in direct {
            links.extend(keys.iter().filter_map(|key| self.link_to(*table, key)));
        }
        while !links.is_empty() {
            let batch = links.split_off(links.len().saturating_sub(LINKS_PER_LOOKUP));
            let query = Query::any(batch.iter().map(|link| Query::is(Field::Parent, link)));
            for table in TABLES.iter().filter(|table| table.inherits).map(|table| table.table) {
                for key in self.index.keys(table, &query, usize::MAX)? {
                    if found.get_mut(&table)?.insert(key.clone()) {
                        links.extend(self.link_to(table, &key));
                    }
                }
            }
        }
        Some(found)
    }

    fn link_to(&self, table: Table, key: &[u8]) -> Option<Vec<u8>> {
        Some(match table {
            Table::Cdr => call_link(CDR.read(self.rows, key)?.call),
            Table::Conversation => {
                parent_link(Table::ClosedConversation, &Vec::from_iter(key.iter().map(|byte| !byte)))
            }
            _ => parent_link(table, key),
        })
    }
}

impl RowsRead for SubjectRows<'_> {
    fn get(&self, table: Table, key: &[u8]) -> Option<Vec<u8>> {
        self.rows.get(table, key)
    }

    fn scan(&self, table: Table, prefix: &[u8], after: Option<&[u8]>, limit: usize) -> Vec<Row> {
        if table == Table::Event && prefix.is_empty() {
            let filter = EventFilter::new(self.person);
            return scan_all(self.rows, table, Vec::new(), after.map(<[u8]>::to_vec))
                .filter(|(_, event)| filter.may_match(event))
                .take(limit)
                .collect();
        }
        let Some(keys) = prefix.is_empty().then(|| self.candidates(table)).flatten() else {
            return self.rows.scan(table, prefix, after, limit);
        };
        keys.range::<[u8], _>((after.map_or(Bound::Unbounded, Bound::Excluded), Bound::Unbounded))
            .filter_map(|key| Some((key.clone(), self.rows.get(table, key)?)))
            .take(limit)
            .collect()
    }
}
