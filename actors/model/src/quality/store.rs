//! Keys, indexes and readers of reviews. Every key ends in the inverted id, so scans return the newest first.

use serde::{Deserialize, Serialize};

use super::review::{Contact, ReviewRow, ReviewState};
use crate::encoding::decode_row;
use crate::ids::{AgentId, ReviewId};
use crate::ports::{RowsRead, Table};
use crate::scan::scan_all;
use crate::time::TimeMs;

/// The times at which a sampling rule recently selected an agent's contacts.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SamplingQuotaRow {
    /// Oldest first.
    pub drawn_at: Vec<TimeMs>,
}

/// A list in [`Table::ReviewIndex`].
#[derive(Clone, Copy, Debug)]
pub enum ReviewIndex<'a> {
    All,
    Contact(Contact),
    State(ReviewState),
    Agent(&'a AgentId),
    AgentState(&'a AgentId, ReviewState),
}

impl ReviewIndex<'_> {
    pub fn prefix(self) -> Vec<u8> {
        let text = match self {
            Self::All => "*".to_owned(),
            Self::Contact(contact) => format!("c{contact}"),
            Self::State(state) => format!("s{}\0", state.as_str()),
            Self::Agent(agent) => format!("a{agent}\0"),
            Self::AgentState(agent, state) => format!("b{agent}\0{}\0", state.as_str()),
        };
        text.into_bytes()
    }

    fn entry(self, id: ReviewId) -> Vec<u8> {
        [self.prefix(), review_key(id).to_vec()].concat()
    }
}

/// A review's key in [`Table::Review`].
pub fn review_key(id: ReviewId) -> [u8; 8] {
    (!id.0).to_be_bytes()
}

impl ReviewRow {
    pub fn index_keys(&self) -> [Vec<u8>; 5] {
        let (work, state) = (&self.work, self.state);
        [
            ReviewIndex::All,
            ReviewIndex::Contact(work.contact),
            ReviewIndex::State(state),
            ReviewIndex::Agent(&work.agent),
            ReviewIndex::AgentState(&work.agent, state),
        ]
        .map(|index| index.entry(self.id))
    }
}

pub fn read_review(rows: &(impl RowsRead + ?Sized), id: ReviewId) -> Option<ReviewRow> {
    decode_row(&rows.get(Table::Review, &review_key(id))?)
}

/// Iterates over the reviews in an index, newest first, starting after the review `after`.
pub fn reviews_by_index<R: RowsRead + ?Sized>(
    rows: &R,
    index: ReviewIndex<'_>,
    after: Option<ReviewId>,
) -> impl Iterator<Item = ReviewRow> {
    scan_all(rows, Table::ReviewIndex, index.prefix(), after.map(|id| index.entry(id)))
        .filter_map(move |(key, _)| read_review(rows, ReviewId(!u64::from_be_bytes(*key.last_chunk::<8>()?))))
}

pub fn reviews_of(rows: &(impl RowsRead + ?Sized), contact: Contact) -> Vec<ReviewRow> {
    reviews_by_index(rows, ReviewIndex::Contact(contact), None).collect()
}
