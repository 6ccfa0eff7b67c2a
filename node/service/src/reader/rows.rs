//! Typed access to rows. A hidden row is indistinguishable from a missing one.

use std::str::FromStr;

use strowger_core::scan::scan_all;
use strowger_core::state::State;

use super::Reader;
use super::rules::{Identified, Resident, Stored};
use crate::commit::{applied, stored};
use crate::crm::customers::reading;
use crate::error::Refused;

impl Reader {
    /// A row in memory.
    pub fn get<R: Resident>(&self, key: &R::Key) -> Option<R> {
        let state = self.state();
        let row = R::table(&state).get(key);
        row.filter(|row| row.is_visible(self, &state)).cloned()
    }

    /// The rows of a table in memory.
    pub fn list<R: Resident>(&self) -> Vec<R> {
        let state = self.state();
        let rows = R::table(&state).values();
        rows.filter(|row| row.is_visible(self, &state))
            .cloned()
            .collect()
    }

    /// Waits briefly until this node has applied a committed change to a row in memory.
    pub async fn applied<R: Resident>(&self, key: &R::Key, is_done: impl Fn(Option<&R>) -> bool) {
        let check = |state: &State| {
            let row = R::table(state).get(key);
            is_done(row.filter(|row| row.is_visible(self, state)))
        };
        applied(&self.context, check).await;
    }

    /// A row on disk, by its key.
    pub fn at<R: Stored>(&self, key: &[u8]) -> Option<R> {
        self.admit_at(key, R::TABLE.read(self.rows(), key)?)
    }

    /// A row on disk, by its id.
    pub fn row<R: Identified>(&self, id: R::Id) -> Option<R> {
        self.admit(R::load(self, id)?)
    }

    /// The row that a request names, or a 404.
    pub fn find<R: Identified<Id: FromStr>>(&self, id: &str) -> Result<R, Refused> {
        let row = id.parse().ok().and_then(|id| self.row(id));
        row.ok_or_else(|| Refused::not_found(format!("{} {id}", R::NOUN)))
    }

    /// The rows of a key range on disk, read lazily. Use it within [`Self::blocking`].
    pub fn scan<R: Stored>(
        &self,
        prefix: Vec<u8>,
        after: Option<Vec<u8>>,
    ) -> impl Iterator<Item = R> {
        scan_all(self.rows(), R::TABLE.table, prefix, after)
            .filter_map(|(key, value)| self.admit_at(&key, R::TABLE.decode(&key, &value)?))
    }

    /// Runs a long read on a blocking thread.
    pub async fn blocking<T: Send + 'static>(
        &self,
        read: impl FnOnce(&Self) -> T + Send + 'static,
    ) -> Result<T, Refused> {
        let reader = self.clone();
        reading(&self.context, move |_| read(&reader)).await
    }

    /// Repeats a read until this node has stored a committed change; `None` after a timeout.
    pub async fn stored<T: Send + 'static>(
        &self,
        read: impl Fn(&Self) -> Option<T> + Clone + Send + 'static,
    ) -> Result<Option<T>, Refused> {
        let reader = self.clone();
        stored(&self.context, move |_| read(&reader)).await
    }
}
