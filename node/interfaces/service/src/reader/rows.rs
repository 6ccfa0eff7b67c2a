//! Typed access to rows. A hidden row is indistinguishable from a missing one.

use std::str::FromStr;

use strowger_model::scan::scan_all;
use strowger_state::State;

use super::Reader;
use super::rules::{DiskRow, IdentifiedRow, MemoryRow};
use crate::commit::{wait_applied, wait_stored};
use crate::crm::customers::read_blocking;
use crate::error::ApiError;

impl Reader {
    /// A row in memory.
    pub fn get<R: MemoryRow>(&self, key: &R::Key) -> Option<R> {
        let state = self.state();
        let row = R::table(&state).get(key);
        row.filter(|row| row.is_visible(self, &state)).cloned()
    }

    /// The rows of a table in memory.
    pub fn list<R: MemoryRow>(&self) -> Vec<R> {
        let state = self.state();
        let rows = R::table(&state).values();
        rows.filter(|row| row.is_visible(self, &state)).cloned().collect()
    }

    /// Waits briefly until this node has applied a committed change to a row in memory.
    pub async fn wait_applied<R: MemoryRow>(&self, key: &R::Key, is_done: impl Fn(Option<&R>) -> bool) {
        let check = |state: &State| {
            let row = R::table(state).get(key);
            is_done(row.filter(|row| row.is_visible(self, state)))
        };
        wait_applied(&self.context, check).await;
    }

    pub fn row_by_key<R: DiskRow>(&self, key: &[u8]) -> Option<R> {
        self.admit_at(key, R::TABLE.read(self.rows(), key)?)
    }

    pub fn row<R: IdentifiedRow>(&self, id: R::Id) -> Option<R> {
        self.admit(R::load(self, id)?)
    }

    /// The row that a request names, or a 404.
    pub fn find<R: IdentifiedRow<Id: FromStr>>(&self, id: &str) -> Result<R, ApiError> {
        let row = id.parse().ok().and_then(|id| self.row(id));
        row.ok_or_else(|| ApiError::not_found(format!("{} {id}", R::NOUN)))
    }

    /// The rows of a key range on disk, read lazily. Use it within [`Self::blocking`].
    pub fn scan<R: DiskRow>(&self, prefix: Vec<u8>, after: Option<Vec<u8>>) -> impl Iterator<Item = R> {
        scan_all(self.rows(), R::TABLE.table, prefix, after)
            .filter_map(|(key, value)| self.admit_at(&key, R::TABLE.decode(&key, &value)?))
    }

    /// Runs a long read on a blocking thread.
    pub async fn blocking<T: Send + 'static>(
        &self,
        read: impl FnOnce(&Self) -> T + Send + 'static,
    ) -> Result<T, ApiError> {
        let reader = self.clone();
        read_blocking(&self.context, move |_| read(&reader)).await
    }

    /// Repeats a read until this node has stored a committed change; `None` after a timeout.
    pub async fn wait_stored<T: Send + 'static>(
        &self,
        read: impl Fn(&Self) -> Option<T> + Clone + Send + 'static,
    ) -> Result<Option<T>, ApiError> {
        let reader = self.clone();
        wait_stored(&self.context, move |_| read(&reader)).await
    }
}
