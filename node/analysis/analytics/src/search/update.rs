//! Applies the change feed to the index.

use std::collections::BTreeSet;
use std::sync::LazyLock;

use rusqlite::{Connection, Result};
use strowger_model::call::cdr::CdrRow;
use strowger_model::encoding::decode_row;
use strowger_model::ids::CallId;
use strowger_model::ports::{RowsRead, Table};
use strowger_state::tables::calls::{CDR, RECORDING};
use strowger_state::tables::conversations::{CLOSED_CONVERSATION, CONVERSATION};

use super::store::{self, Collection};
use super::subjects::{self, call_link};
use super::terms::{Document, Field, Query};
use crate::feed::Change;

/// Increment on any change to the terms, including the order of [`Field`]. The index is then rebuilt.
const VERSION: u32 = 7;

pub(crate) fn schema() -> String {
    format!("/* terms {VERSION} of {:?} */ {}", sources(), store::schema())
}

/// The indexed source tables. All searchable text is personal data, so these are the tables indexed by data subject.
pub(crate) fn sources() -> &'static [Table] {
    static SOURCES: LazyLock<Vec<Table>> = LazyLock::new(|| subjects::TABLES.iter().map(|table| table.table).collect());
    &SOURCES
}

/// Replaces the documents of changed rows, which are in key order. `cdr` is the decoded row of a single change.
pub(crate) fn update(
    db: &Connection,
    rows: &dyn RowsRead,
    table: Table,
    changes: &[Change],
    cdr: Option<&CdrRow>,
) -> Result<()> {
    if let (Some(cdr), [(key, Some(value))]) = (cdr, changes) {
        let document = subjects::describe_row(&CDR, rows, key, value, cdr);
        return replace_call(db, rows, key, Some(document));
    }
    update_subjects(db, rows, table, changes)?;
    let leading_ids = changes.iter().filter_map(|(key, _)| key.first_chunk().copied().map(u64::from_be_bytes));
    // FTS5 starts a new segment whenever a rowid decreases, so ids are sorted.
    match table {
        Table::Conversation | Table::ConversationMessage => update_conversations(db, rows, leading_ids.collect()),
        Table::ClosedConversation => update_conversations(db, rows, leading_ids.map(|key| !key).collect()),
        Table::Recording | Table::Transcript => leading_ids.into_iter().try_for_each(|id| {
            let document = RECORDING.read(rows, &id.to_be_bytes()).map(|row| Document::recording(rows, &row));
            Collection::Recordings.replace(db, id, document.as_ref())
        }),
        Table::Case => changes.iter().try_for_each(|(key, value)| {
            let document = value.as_deref().and_then(decode_row).map(|row| Document::case(rows, &row));
            Collection::Cases.replace(db, trailing_id(key), document.as_ref())
        }),
        _ => Ok(()),
    }
}

fn update_subjects(db: &Connection, rows: &dyn RowsRead, table: Table, changes: &[Change]) -> Result<()> {
    let Some(declared) = subjects::find(table) else {
        return Ok(());
    };
    for (key, value) in changes {
        let document = value.as_ref().map(|value| (declared.describe)(rows, key, value));
        if table == Table::Cdr {
            replace_call(db, rows, key, document)?;
        } else {
            store::replace_row(db, table, key, document)?;
        }
    }
    Ok(())
}

fn replace_call(db: &Connection, rows: &dyn RowsRead, key: &[u8], document: Option<Document>) -> Result<()> {
    Collection::Calls.replace(db, trailing_id(key), document.as_ref())?;
    if let Some(call) = document.and_then(|document| document.erased_call) {
        mark_recordings(db, rows, call)?;
    }
    Ok(())
}

/// Reindexes an erased call's recordings, to mark them as erased. The CDR no longer identifies the person, so the
/// erasure could not otherwise find them.
fn mark_recordings(db: &Connection, rows: &dyn RowsRead, call: CallId) -> Result<()> {
    for key in store::keys(db, Table::Recording, &Query::is(Field::Parent, call_link(call)), usize::MAX)? {
        let value = rows.get(Table::Recording, &key);
        update_subjects(db, rows, Table::Recording, &[(key, value)])?;
    }
    Ok(())
}

/// Reindexes conversations under their stored customer id rather than the id after merges, because a merge can be
/// undone without rewriting the conversation.
fn update_conversations(db: &Connection, rows: &dyn RowsRead, ids: BTreeSet<u64>) -> Result<()> {
    for id in ids {
        let row =
            CONVERSATION.read(rows, &id.to_be_bytes()).or_else(|| CLOSED_CONVERSATION.read(rows, &(!id).to_be_bytes()));
        Collection::Conversations.replace(db, id, row.map(|row| Document::conversation(rows, &row)).as_ref())?;
    }
    Ok(())
}

fn trailing_id(key: &[u8]) -> u64 {
    key.last_chunk().copied().map_or(0, u64::from_be_bytes)
}
