//! Journals the commands of a request under its idempotency key, in the same commit as their effects.

use strowger_model::command::Reply;
use strowger_model::limits;
use strowger_model::operations::idempotency::{
    IdempotencyRow, JournalledStep, KeyedRequest, KeyedResponse, KeyedStep, newest_index, slot_index,
};
use strowger_model::ports::{Rows, RowsRead, Table};
use strowger_model::security::access::Author;

use crate::Engine;

impl Engine {
    /// The reply to return instead of executing the step, if it was already journalled or the key is taken.
    pub(crate) fn replay_keyed_step(&self, rows: &dyn RowsRead, step: &KeyedStep) -> Option<Reply> {
        let row = IdempotencyRow::by_key(rows, &step.request.key)?;
        let taken = Reply::KeyTaken { index: self.state.meta.index };
        if row.request != step.request {
            return Some(taken);
        }
        match row.steps.into_iter().find(|journalled_step| journalled_step.id == step.id) {
            Some(journalled) => Some(journalled.reply.unwrap_or(taken)),
            None => row.status.map(|_| taken),
        }
    }

    /// Journals a step and its reply. Rejected commands had no effect and unfinished ones are meant to be repeated, so
    /// neither is journalled.
    pub(crate) fn journal_keyed_step(&mut self, rows: &mut dyn Rows, author: Author, step: KeyedStep, reply: &Reply) {
        if matches!(reply, Reply::Refused(_) | Reply::More) {
            return;
        }
        let mut row = self.claim_idempotency_key(rows, author, step.request);
        if row.steps.len() < limits::IDEMPOTENCY_STEPS {
            row.steps.push(JournalledStep { id: step.id, reply: Some(reply.clone()) });
            row.checkpoint = step.checkpoint.or(row.checkpoint);
            self.store_idempotency_row(rows, row);
        }
    }

    /// Stores a request's response and blocks any further step. Only the first response that covers all journalled
    /// steps is accepted.
    pub(crate) fn complete_keyed_request(&mut self, rows: &mut dyn Rows, completion: KeyedResponse) -> Reply {
        let mut row = self.claim_idempotency_key(rows, completion.author, completion.request);
        if row.request != completion.request || row.status.is_some() || row.steps.len() as u64 > completion.steps {
            return Reply::KeyTaken { index: self.state.meta.index };
        }
        if completion.response.is_some() {
            row.checkpoint = None;
        }
        (row.status, row.response) = (Some(completion.status), completion.response);
        self.store_idempotency_row(rows, row);
        Reply::Done
    }

    /// The key's row, or a new one that the caller must store.
    fn claim_idempotency_key(&mut self, rows: &mut dyn Rows, author: Author, request: KeyedRequest) -> IdempotencyRow {
        if let Some(row) = IdempotencyRow::by_key(&*rows, &request.key) {
            return row;
        }
        let newest = IdempotencyRow::by_index(&*rows, &newest_index(author));
        let slot = newest.map_or(0, |row| (row.slot + 1) % limits::IDEMPOTENCY_KEYS);
        if let Some(oldest) = rows.get(Table::IdempotencyIndex, &slot_index(author, slot)) {
            self.writer(rows).delete(Table::Idempotency, &oldest);
        }
        let row = IdempotencyRow {
            id: self.mint_id(),
            at: self.state.meta.now,
            author,
            slot,
            request,
            steps: Vec::new(),
            checkpoint: None,
            status: None,
            response: None,
        };
        for entry in row.index_entries() {
            self.writer(rows).put_bytes(Table::IdempotencyIndex, &entry, row.id.to_be_bytes().to_vec());
        }
        row
    }

    fn store_idempotency_row(&mut self, rows: &mut dyn Rows, mut row: IdempotencyRow) {
        // An erasure that overlaps the request may already have scanned past this row.
        if self
            .state
            .erasures
            .values()
            .any(|erasure| erasure.is_customer_deleted && erasure.erased_at.is_none_or(|at| at >= row.at))
        {
            row.drop_personal_payloads();
        }
        self.writer(rows).put(Table::Idempotency, &row.id.to_be_bytes(), &row);
    }
}
