//! Finds and erases the rows that refer to a data subject.
//!
//! The leader first deletes all customer records, then searches the tables for one subject at a time, through the
//! search index or by a scan. It holds no lock and erases in small batches, so calls are not delayed. The cursor is
//! committed, and the next leader resumes from it.

use std::sync::Arc;
use std::time::{Duration, Instant};

use strowger_analytics::search::{SearchIndex, SubjectRows};
use strowger_model::command::{Command, CrmChange, Reply};
use strowger_model::crm::{EraseBatch, ErasureMatch, ErasureRow};
use strowger_model::limits::ERASED_AT_ONCE;
use strowger_model::ports::{RowsRead, Table};
use strowger_model::site::Site;
use strowger_platform::runtime::at_low_priority;
use strowger_service::NodeContext;
use strowger_service::cluster::quorum::is_active_leader;
use strowger_state::crm::personal_data::{ErasureAction, SubjectScanner, searched_tables};
use strowger_supervisor::task;

use crate::gdpr::limits;

/// Runs erasures while this node leads.
pub async fn run(context: Arc<NodeContext>) {
    let mut every = crate::ticker(limits::ERASURE_LOOK);
    loop {
        context.until(|state| state.erasures.values().any(|row| row.person.is_some())).await;
        every.tick().await;
        while let Some(next) = next(&context) {
            if let Err(why) = go_on(&context, next).await {
                tracing::debug!(why, "retrying erasure");
                break;
            }
            // Leave room in the log for call commands.
            tokio::time::sleep(limits::ERASURE_PAUSE).await;
        }
    }
}

enum Next {
    /// The customer record has not been deleted yet.
    Card(ErasureRow),
    /// The tables remain to be searched.
    Search(ErasureRow, Arc<Site>),
}

/// The next step of the oldest erasure that is not blocked by a call, if this node leads. Customer records go first, so
/// that none stays readable during another subject's search.
fn next(context: &NodeContext) -> Option<Next> {
    if !is_active_leader(context) {
        return None;
    }
    let state = context.state.read();
    let open = || {
        let rows = state.erasures.values();
        rows.filter(|row| row.person.is_some())
    };
    let is_free = |row: &&ErasureRow| !state.is_erasure_blocked(row);
    let card = open().filter(|row| !row.is_card_gone).find(is_free);
    if let Some(row) = card {
        return Some(Next::Card(row.clone()));
    }
    let row = open().filter(|row| row.is_card_gone).find(is_free)?;
    let site = state.site(&row.tenant)?;
    Some(Next::Search(row.clone(), Arc::clone(site)))
}

async fn go_on(context: &NodeContext, next: Next) -> Result<(), String> {
    let (row, found, next) = match next {
        // The cursor is `Some`, so that this batch cannot complete the erasure.
        Next::Card(row) => (row, Vec::new(), Some(ErasureMatch::new(Table::Cdr, b""))),
        Next::Search(row, site) => {
            let (rows, analytics) = (context.cluster.rows(), Arc::clone(&context.analytics));
            let searching = task::spawn_blocking(move || {
                let (found, next) = at_low_priority(|| {
                    let index = SearchIndex::new(&analytics);
                    search(&*rows, index, &site, &row, limits::ERASURE_NOTED)
                });
                (row, found, next)
            });
            searching.await.map_err(|why| why.to_string())?
        }
    };
    let portion = EraseBatch { erasure: row.id, found, next };
    let command = Command::crm(row.tenant.clone(), CrmChange::EraseOn(portion));
    let proposing = context.commands.propose(&command, limits::COMMIT_DEADLINE);
    match proposing.await {
        // An immediate retry would be refused again, and each attempt costs a log entry.
        Ok(Reply::Refused(refusal)) => Err(refusal.to_string()),
        Ok(_) => Ok(()),
        Err(why) => Err(why.to_string()),
    }
}

/// Resumes the search from the cursor, until a batch is full or `budget` is spent. Returns the matches and the new
/// cursor, which is `None` when the search is complete.
pub fn search<'a>(
    rows: &'a dyn RowsRead,
    index: SearchIndex<'a>,
    site: &Site,
    row: &'a ErasureRow,
    patience: Duration,
) -> (Vec<ErasureMatch>, Option<ErasureMatch>) {
    let began = Instant::now();
    let mut found = Vec::new();
    let Some(person) = &row.person else {
        return (found, None);
    };
    let traces = SubjectScanner::new(&row.tenant, site, person);
    let rows = &SubjectRows::new(rows, index, &row.tenant, person);
    let tables = searched_tables();
    let mut last = row.searched.clone();
    let is_last = |last: &ErasureMatch, table: Table| last.table == table as u8;
    let first = last.as_ref().and_then(|last| {
        let mut tables = tables.iter();
        tables.position(|table| is_last(last, *table))
    });
    for table in tables.iter().skip(first.unwrap_or(0)) {
        let last = last.take().filter(|last| is_last(last, *table));
        let mut after = last.map(|last| last.key);
        loop {
            let page = rows.scan(*table, &[], after.as_deref(), limits::ERASURE_PAGE);
            let Some((end, _)) = page.last() else { break };
            for (key, value) in &page {
                if traces.action_for(rows, *table, key, value) != ErasureAction::Stays {
                    found.push(ErasureMatch::new(*table, key.clone()));
                }
                if found.len() >= ERASED_AT_ONCE {
                    return (found, Some(ErasureMatch::new(*table, key.clone())));
                }
            }
            if began.elapsed() >= patience {
                return (found, Some(ErasureMatch::new(*table, end.clone())));
            }
            after = Some(end.clone());
        }
        // The action for a call's other rows depends on its CDR, so the CDRs are erased before those are searched.
        if *table == Table::Cdr
            && !found.is_empty()
            && let Some(end) = after
        {
            return (found, Some(ErasureMatch::new(*table, end)));
        }
    }
    (found, None)
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use strowger_model::crm::DataSubject;
    use strowger_model::crm::erasure::ErasedCounts;
    use strowger_model::encoding::encode_row;
    use strowger_model::ids::ErasureId;
    use strowger_model::ports::Row;
    use strowger_model::time::TimeMs;

    use super::*;

    struct Few(BTreeMap<(Table, Vec<u8>), Vec<u8>>);

    impl RowsRead for Few {
        fn get(&self, table: Table, key: &[u8]) -> Option<Vec<u8>> {
            self.0.get(&(table, key.to_vec())).cloned()
        }

        fn scan(&self, table: Table, _: &[u8], after: Option<&[u8]>, limit: usize) -> Vec<Row> {
            let rows =
                self.0.iter().filter(|((of, key), _)| *of == table && after.is_none_or(|after| key.as_slice() > after));
            let rows = rows.map(|((_, key), value)| (key.clone(), value.clone()));
            rows.take(limit).collect()
        }
    }

    #[test]
    fn records_of_calls_are_erased_before_others_are_searched() {
        let note = encode_row(&BTreeMap::from([("note", "call 030 12345678")]));
        let row = |table: Table| ((table, vec![1]), note.clone());
        let rows = Few(BTreeMap::from([row(Table::Cdr), row(Table::Interaction)]));
        let mut erasure = ErasureRow {
            id: ErasureId(1),
            tenant: "t".into(),
            asked_at: TimeMs(0),
            by: String::new(),
            marks: Vec::new(),
            person: Some(DataSubject::from_number("+493012345678".parse().expect("a number"))),
            is_card_gone: true,
            searched: None,
            counts: ErasedCounts::default(),
            tables: Default::default(),
            client: None,
            original_id: None,
            manual_actions: Vec::new(),
            archive_objects: Vec::new(),
            held: Vec::new(),
            gone_at: None,
            index: 0,
            confirmed_at: None,
        };
        let site = Site::default();
        for (table, is_last) in [(Table::Cdr, false), (Table::Interaction, true)] {
            let (found, next) = search(&rows, SearchIndex::default(), &site, &erasure, limits::ERASURE_NOTED);
            assert_eq!(found, [ErasureMatch::new(table, vec![1])]);
            assert_eq!(next.is_none(), is_last, "{table:?}");
            erasure.searched = next;
        }
    }
}
