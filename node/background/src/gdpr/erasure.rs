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
use strowger_model::limits::ERASURE_BATCH;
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
    let mut ticker = crate::ticker(limits::ERASURE_POLL_INTERVAL);
    loop {
        context.until(|state| state.erasures.values().any(|row| row.subject.is_some())).await;
        ticker.tick().await;
        while let Some(step) = next_step(&context) {
            if let Err(reason) = run_step(&context, step).await {
                tracing::debug!(reason, "retrying erasure");
                break;
            }
            // Leave room in the log for call commands.
            tokio::time::sleep(limits::ERASURE_PAUSE).await;
        }
    }
}

enum Step {
    /// The customer record has not been deleted yet.
    DeleteCustomer(ErasureRow),
    /// The tables remain to be searched.
    Search(ErasureRow, Arc<Site>),
}

/// The next step of the oldest erasure that is not blocked by a call, if this node leads. Customer records go first, so
/// that none stays readable during another subject's search.
fn next_step(context: &NodeContext) -> Option<Step> {
    if !is_active_leader(context) {
        return None;
    }
    let state = context.state.read();
    let pending = || {
        let rows = state.erasures.values();
        rows.filter(|row| row.subject.is_some())
    };
    let is_unblocked = |row: &&ErasureRow| !state.is_erasure_blocked(row);
    let undeleted = pending().filter(|row| !row.is_customer_deleted).find(is_unblocked);
    if let Some(row) = undeleted {
        return Some(Step::DeleteCustomer(row.clone()));
    }
    let row = pending().filter(|row| row.is_customer_deleted).find(is_unblocked)?;
    let site = state.site(&row.tenant)?;
    Some(Step::Search(row.clone(), Arc::clone(site)))
}

async fn run_step(context: &NodeContext, step: Step) -> Result<(), String> {
    let (row, matches, cursor) = match step {
        // The cursor is `Some`, so that this batch cannot complete the erasure.
        Step::DeleteCustomer(row) => (row, Vec::new(), Some(ErasureMatch::new(Table::Cdr, b""))),
        Step::Search(row, site) => {
            let (rows, analytics) = (context.cluster.rows(), Arc::clone(&context.analytics));
            let handle = task::spawn_blocking(move || {
                let (found, next) = at_low_priority(|| {
                    let index = SearchIndex::new(&analytics);
                    search(&*rows, index, &site, &row, limits::ERASURE_CHECKPOINT_INTERVAL)
                });
                (row, found, next)
            });
            handle.await.map_err(|reason| reason.to_string())?
        }
    };
    let batch = EraseBatch { erasure: row.id, matches, next: cursor };
    let command = Command::crm(row.tenant.clone(), CrmChange::ContinueErasure(batch));
    let proposal = context.commands.propose(&command, limits::COMMIT_DEADLINE);
    match proposal.await {
        // An immediate retry would be refused again, and each attempt costs a log entry.
        Ok(Reply::Refused(refusal)) => Err(refusal.to_string()),
        Ok(_) => Ok(()),
        Err(reason) => Err(reason.to_string()),
    }
}

/// Resumes the search from the cursor, until a batch is full or `budget` is spent. Returns the matches and the new
/// cursor, which is `None` when the search is complete.
pub fn search<'a>(
    rows: &'a dyn RowsRead,
    index: SearchIndex<'a>,
    site: &Site,
    row: &'a ErasureRow,
    budget: Duration,
) -> (Vec<ErasureMatch>, Option<ErasureMatch>) {
    let started = Instant::now();
    let mut matches = Vec::new();
    let Some(person) = &row.subject else {
        return (matches, None);
    };
    let scanner = SubjectScanner::new(&row.tenant, site, person);
    let rows = &SubjectRows::new(rows, index, &row.tenant, person);
    let tables = searched_tables();
    let mut cursor = row.cursor.clone();
    let is_in_table = |cursor: &ErasureMatch, table: Table| cursor.table == table as u8;
    let first = cursor.as_ref().and_then(|cursor| {
        let mut tables = tables.iter();
        tables.position(|table| is_in_table(cursor, *table))
    });
    for table in tables.iter().skip(first.unwrap_or(0)) {
        let cursor = cursor.take().filter(|cursor| is_in_table(cursor, *table));
        let mut after = cursor.map(|cursor| cursor.key);
        loop {
            let page = rows.scan(*table, &[], after.as_deref(), limits::ERASURE_PAGE);
            let Some((end, _)) = page.last() else { break };
            for (key, value) in &page {
                if scanner.action_for(rows, *table, key, value) != ErasureAction::Keep {
                    matches.push(ErasureMatch::new(*table, key.clone()));
                }
                if matches.len() >= ERASURE_BATCH {
                    return (matches, Some(ErasureMatch::new(*table, key.clone())));
                }
            }
            if started.elapsed() >= budget {
                return (matches, Some(ErasureMatch::new(*table, end.clone())));
            }
            after = Some(end.clone());
        }
        // The action for a call's other rows depends on its CDR, so the CDRs are erased before those are searched.
        if *table == Table::Cdr
            && !matches.is_empty()
            && let Some(end) = after
        {
            return (matches, Some(ErasureMatch::new(*table, end)));
        }
    }
    (matches, None)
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

    struct FakeRows(BTreeMap<(Table, Vec<u8>), Vec<u8>>);

    impl RowsRead for FakeRows {
        fn get(&self, table: Table, key: &[u8]) -> Option<Vec<u8>> {
            self.0.get(&(table, key.to_vec())).cloned()
        }

        fn scan(&self, table: Table, _: &[u8], after: Option<&[u8]>, limit: usize) -> Vec<Row> {
            let rows = self.0.iter().filter(|((row_table, key), _)| {
                *row_table == table && after.is_none_or(|after| key.as_slice() > after)
            });
            let rows = rows.map(|((_, key), value)| (key.clone(), value.clone()));
            rows.take(limit).collect()
        }
    }

    #[test]
    fn cdrs_are_erased_before_other_tables_are_searched() {
        let note = encode_row(&BTreeMap::from([("note", "call 030 12345678")]));
        let row = |table: Table| ((table, vec![1]), note.clone());
        let rows = FakeRows(BTreeMap::from([row(Table::Cdr), row(Table::Interaction)]));
        let mut erasure = ErasureRow {
            id: ErasureId(1),
            tenant: "t".into(),
            requested_at: TimeMs(0),
            by: String::new(),
            tombstones: Vec::new(),
            subject: Some(DataSubject::from_number("+493012345678".parse().expect("a number"))),
            is_customer_deleted: true,
            cursor: None,
            counts: ErasedCounts::default(),
            tables: Default::default(),
            client: None,
            original_id: None,
            manual_actions: Vec::new(),
            archive_objects: Vec::new(),
            held: Vec::new(),
            erased_at: None,
            index: 0,
            confirmed_at: None,
        };
        let site = Site::default();
        for (table, is_last) in [(Table::Cdr, false), (Table::Interaction, true)] {
            let (found, next) =
                search(&rows, SearchIndex::default(), &site, &erasure, limits::ERASURE_CHECKPOINT_INTERVAL);
            assert_eq!(found, [ErasureMatch::new(table, vec![1])]);
            assert_eq!(next.is_none(), is_last, "{table:?}");
            erasure.cursor = next;
        }
    }
}
