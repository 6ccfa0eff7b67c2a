//! Search index lookups. Every lookup blocks, and returns `None` if the index cannot answer it and the caller must scan
//! the store instead.

use std::cell::{Cell, OnceCell};
use std::ops::Range;
use std::rc::Rc;
use std::time::Duration;

use rusqlite::Connection;
use strowger_model::ports::Table;

use super::store::{self, Collection};
use super::terms::{Field, Query};
use crate::Analytics;
use crate::feed::Coverage::{All, WithoutBulk};
use crate::feed::{BULK_TABLES, Coverage};

/// How long a search waits for the latest writes to be indexed.
const CATCH_UP: Duration = Duration::from_secs(2);
/// The shorter timeout during a backfill, which would finish in time only for a small store.
const CATCH_UP_BACKFILL: Duration = Duration::from_millis(100);

/// A snapshot of the index, taken at the first lookup, with every write that the node had applied by then.
/// It pins the WAL, so drop it between pages. The default has no index.
#[derive(Default)]
pub struct SearchIndex<'a> {
    analytics: Option<&'a Analytics>,
    snapshot: OnceCell<Option<Rc<Connection>>>,
    /// For lookups that need not wait until an import is indexed.
    snapshot_without_bulk: OnceCell<Option<Rc<Connection>>>,
    has_failed: Cell<bool>,
}

impl<'a> SearchIndex<'a> {
    pub fn new(analytics: &'a Analytics) -> Self {
        Self { analytics: Some(analytics), ..Self::default() }
    }

    /// The index in a complete replica.
    pub fn from_connection(db: Rc<Connection>) -> Self {
        Self { snapshot: OnceCell::from(Some(db)), ..Self::default() }
    }

    /// True if it is complete, apart from the rows of a recent import, and no lookup has failed.
    pub fn is_available(&self) -> bool {
        self.read(WithoutBulk, |_| Ok(())).is_some()
    }

    /// The first candidates in a range of ids.
    pub fn ids(
        &self,
        collection: Collection,
        query: &Query,
        range: Range<u64>,
        newest_first: bool,
        limit: usize,
    ) -> Option<Vec<u64>> {
        match query {
            Query::Everything => None,
            Query::Nothing => Some(Vec::new()),
            Query::Match(expression) => {
                self.read(WithoutBulk, |db| collection.ids(db, expression, range, newest_first, limit))
            }
        }
    }

    /// The keys of all candidates in a table with personal data; `None` also if there are more than `limit`.
    pub fn keys(&self, table: Table, query: &Query, limit: usize) -> Option<Vec<Vec<u8>>> {
        let probe_limit = limit.saturating_add(1);
        let keys = if *query == Query::Everything {
            return None;
        } else if table == Table::Cdr {
            let ids = self.ids(Collection::Calls, query, 0..u64::MAX, false, probe_limit)?;
            ids.iter().map(|id| id.to_be_bytes().to_vec()).collect()
        } else {
            self.read(if BULK_TABLES.contains(&table) { All } else { WithoutBulk }, |db| {
                store::keys(db, table, query, probe_limit)
            })?
        };
        (keys.len() <= limit).then_some(keys)
    }

    /// The keys of the newest candidates in the customers' contact history. `before` is a time followed by an id.
    pub fn contacts(&self, query: &Query, before: u128, limit: u16) -> Option<Vec<Vec<u8>>> {
        self.read(WithoutBulk, |db| store::contacts(db, query, before, limit))
    }

    /// The indexed queue, agent, outcome or disposition names that `is_selected` accepts, including names since removed
    /// from the site.
    pub fn names(&self, field: Field, is_selected: impl Fn(&str) -> bool) -> Option<Vec<String>> {
        let mut names = self.read(WithoutBulk, |db| store::names(db, field))?;
        names.retain(|name| is_selected(name));
        Some(names)
    }

    /// Matches the rows with any of the names that [`Self::names`] selects.
    pub fn named(&self, field: Field, is_selected: impl Fn(&str) -> bool) -> Query {
        self.names(field, is_selected).map_or(Query::Everything, |names| Query::one_of(field, names))
    }

    fn read<T>(&self, coverage: Coverage, read: impl FnOnce(&Connection) -> rusqlite::Result<T>) -> Option<T> {
        let has_all = self.snapshot.get().is_some_and(Option::is_some);
        let snapshot = if coverage == All || has_all { &self.snapshot } else { &self.snapshot_without_bulk };
        let db = snapshot.get_or_init(|| self.open(coverage)).as_ref().filter(|_| !self.has_failed.get())?;
        read(db)
            .map_err(|error| {
                self.has_failed.set(true);
                if let Some(analytics) = self.analytics {
                    analytics.report_error(&error.into());
                }
            })
            .ok()
    }

    fn open(&self, coverage: Coverage) -> Option<Rc<Connection>> {
        let analytics = self.analytics?;
        let timeout = if analytics.progress().pending.is_empty() { CATCH_UP } else { CATCH_UP_BACKFILL };
        analytics.snapshot(timeout, coverage).map(Rc::new)
    }
}
