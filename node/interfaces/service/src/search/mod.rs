//! Full-text search, and the search index lookups that select candidate rows for filtered lists.

pub mod terms;

use std::ops::Range;

use strowger_analytics::search::{Collection, SearchIndex};
pub use strowger_analytics::search::{Field, Query};
use strowger_model::crm::merge::merged_into;
use strowger_model::ids::{CustomerId, TenantId};
use strowger_model::ports::{RowsRead, Table};
use strowger_model::scan::scan_all;

use crate::reverse_scan::newest_first;
use crate::security::access_scope::AccessScope;

/// Candidates per index lookup.
const PAGE: usize = 256;

/// The index query that selects the calls and conversations which may be in scope.
pub(crate) fn scope_query(scope: &AccessScope) -> Query {
    scope_attribute(scope).map_or(Query::Everything, |(field, values)| Query::one_of(field, values))
}

/// The index field and values that select a scope's rows; `None` if the scope is unrestricted.
pub(crate) fn scope_attribute(scope: &AccessScope) -> Option<(Field, Vec<String>)> {
    if let Some(teams) = scope.teams() {
        return Some((Field::Agent, teams.agents.iter().map(ToString::to_string).collect()));
    }
    Some(match scope {
        AccessScope::Everything => return None,
        AccessScope::Queues(queues, _) => (Field::Queue, queues.iter().map(ToString::to_string).collect()),
        AccessScope::Client(client) => (Field::Client, vec![client.name.to_string()]),
        AccessScope::Agent(agent, _) => (Field::Agent, vec![agent.to_string()]),
        AccessScope::Extension(_) => (Field::Agent, Vec::new()),
    })
}

/// The rows of a customer, including those under the ids of merged duplicates.
pub(crate) fn customer_query(rows: &dyn RowsRead, tenant: &TenantId, id: &CustomerId) -> Query {
    let former = merged_into(rows, tenant, id);
    Query::one_of(Field::Customer, former.iter().map(|row| &row.from).chain([id]))
}

/// The ids that may match a query, newest first. If the index cannot answer, falls back to all remaining stored ids.
/// Blocks.
pub(crate) fn candidates<'a>(
    rows: &'a dyn RowsRead,
    index: &'a SearchIndex<'_>,
    collection: Collection,
    query: Query,
    mut range: Range<u64>,
) -> Box<dyn Iterator<Item = u64> + 'a> {
    let pages = std::iter::from_fn(move || -> Option<Box<dyn Iterator<Item = u64> + 'a>> {
        let remaining = Some(std::mem::take(&mut range)).filter(|remaining| !remaining.is_empty())?;
        let Some(page) = index.ids(collection, &query, remaining.clone(), true, PAGE) else {
            return Some(Box::new(
                stored_ids(rows, collection, remaining.end).take_while(move |id| *id >= remaining.start),
            ));
        };
        if let Some(last) = page.get(PAGE - 1) {
            range = remaining.start..*last;
        }
        Some(Box::new(page.into_iter()))
    });
    Box::new(pages.flatten())
}

fn stored_ids(rows: &dyn RowsRead, collection: Collection, before: u64) -> Box<dyn Iterator<Item = u64> + '_> {
    let id = |(key, _): (Vec<u8>, Vec<u8>)| key.last_chunk().copied().map(u64::from_be_bytes);
    let all = |table| -> Vec<u64> {
        scan_all(rows, table, Vec::new(), None).filter_map(id).take_while(|id| *id < before).collect()
    };
    match collection {
        Collection::Calls => Box::new(newest_first(rows, Table::Cdr, before).filter_map(id)),
        Collection::Recordings => Box::new(newest_first(rows, Table::Recording, before).filter_map(id)),
        Collection::Cases => Box::new(all(Table::Case).into_iter().rev()),
        Collection::Conversations => {
            let mut open = all(Table::Conversation);
            let closed = scan_all(rows, Table::ClosedConversation, Vec::new(), Some((!before).to_be_bytes().into()));
            let mut closed = closed.filter_map(id).map(|id| !id).peekable();
            Box::new(std::iter::from_fn(move || {
                let newest = *open.last().max(closed.peek())?;
                open.pop_if(|id| *id == newest);
                closed.next_if_eq(&newest);
                Some(newest)
            }))
        }
        Collection::Rows => unreachable!("these rows are looked up by key"),
    }
}
