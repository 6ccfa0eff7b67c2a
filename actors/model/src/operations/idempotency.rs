//! Idempotency keys: the journal of an API request's commands, and its stored response.

use serde::{Deserialize, Serialize};

use crate::command::Reply;
use crate::encoding::{decode_row, encode_row};
use crate::ports::{RowsRead, Table};
use crate::security::access::Author;
use crate::time::TimeMs;

/// Identifies one execution of a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct KeyedRequest {
    /// A hash of the token and the `Idempotency-Key`.
    pub key: [u8; 16],
    /// A keyed hash of the method, target and body.
    pub fingerprint: [u8; 16],
    /// A random id for this execution. A retry must copy it from the stored row, which proves that the retry has read
    /// the checkpoint.
    pub execution: u64,
}

/// Data that only the holder of the token and key can decrypt.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SealedPayload {
    #[serde(with = "crate::encoding::bytes")]
    pub bytes: Vec<u8>,
    /// It may contain customer data. It cannot be searched, so every erasure deletes it.
    pub is_personal: bool,
}

/// Marks a command as one step of an idempotent request. Each step is applied at most once.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct KeyedStep {
    pub request: KeyedRequest,
    /// Unique within the request, and the same in its retries.
    pub id: u64,
    /// The state from which a retry resumes after this step.
    pub checkpoint: Option<SealedPayload>,
}

/// Completes a request.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct KeyedResponse {
    /// The author whose quota the key counts against.
    pub author: Author,
    pub request: KeyedRequest,
    /// How many steps the response accounts for.
    pub steps: u64,
    pub status: u16,
    /// `None` if it is too large to store.
    pub response: Option<SealedPayload>,
}

/// A committed step.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct JournalledStep {
    /// [`KeyedStep::id`].
    pub id: u64,
    /// `None` once the person it referred to has been erased.
    pub reply: Option<Reply>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct IdempotencyRow {
    /// Minted, so rows are in order of age.
    pub id: u64,
    /// The time of its first commit.
    pub at: TimeMs,
    /// Its token or session.
    pub author: Author,
    /// Its position in the author's ring of keys.
    pub slot: u32,
    /// The execution that committed first.
    pub request: KeyedRequest,
    /// The commands that were accepted.
    pub steps: Vec<JournalledStep>,
    /// The checkpoint of the latest step.
    pub checkpoint: Option<SealedPayload>,
    /// The HTTP status, once the request is complete.
    pub status: Option<u16>,
    pub response: Option<SealedPayload>,
}

impl IdempotencyRow {
    /// The row for a [`KeyedRequest::key`].
    pub fn by_key(rows: &dyn RowsRead, key: &[u8; 16]) -> Option<Self> {
        Self::by_index(rows, &request_index(key))
    }

    pub fn by_index(rows: &dyn RowsRead, index: &[u8]) -> Option<Self> {
        let id = rows.get(Table::IdempotencyIndex, index)?;
        decode_row(&rows.get(Table::Idempotency, &id)?)
    }

    pub fn index_entries(&self) -> [Vec<u8>; 3] {
        [request_index(&self.request.key), slot_index(self.author, self.slot), newest_index(self.author)]
    }

    pub fn drop_personal_payloads(&mut self) {
        self.checkpoint.take_if(|sealed| sealed.is_personal);
        self.response.take_if(|sealed| sealed.is_personal);
    }
}

/// The index entries that still point to the row with this stored key.
pub fn live_index_entries(rows: &dyn RowsRead, id: &[u8]) -> Vec<Vec<u8>> {
    let row = rows.get(Table::Idempotency, id).and_then(|row| decode_row::<IdempotencyRow>(&row));
    let entries = row.into_iter().flat_map(|row| row.index_entries());
    entries.filter(|entry| rows.get(Table::IdempotencyIndex, entry).as_deref() == Some(id)).collect()
}

fn request_index(key: &[u8; 16]) -> Vec<u8> {
    [b"k".as_slice(), key.as_slice()].concat()
}

pub fn newest_index(author: Author) -> Vec<u8> {
    [b"a".to_vec(), encode_row(&author)].concat()
}

pub fn slot_index(author: Author, slot: u32) -> Vec<u8> {
    [newest_index(author), slot.to_be_bytes().to_vec()].concat()
}
