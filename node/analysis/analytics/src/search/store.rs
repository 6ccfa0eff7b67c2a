//! The SQL tables of the index.

use std::ops::Range;

use rusqlite::{Connection, OptionalExtension, Result, params};
use strowger_model::ports::Table;

use super::terms::{Document, Field, Query, hash};

/// An FTS5 table.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Collection {
    /// CDRs, by their id.
    Calls,
    /// Open and closed conversations with their messages, by their id.
    Conversations,
    /// Cases, by their id.
    Cases,
    /// Recordings with their transcripts, by their id.
    Recordings,
    /// Rows of any table, by their id in `_search_keys`.
    Rows,
}

pub(super) const COLLECTIONS: [Collection; 5] =
    [Collection::Calls, Collection::Conversations, Collection::Cases, Collection::Recordings, Collection::Rows];

pub(super) fn schema() -> String {
    let options = "content='', contentless_delete=1, detail=none, tokenize=ascii";
    COLLECTIONS.map(|collection| format!("CREATE VIRTUAL TABLE {} USING fts5(terms, {options});", collection.name())).concat()
        + "CREATE TABLE _search_keys (id INTEGER PRIMARY KEY, source INTEGER, key BLOB, hash INTEGER, UNIQUE (source, key));
           CREATE TABLE _search_names (field INTEGER, name TEXT, PRIMARY KEY (field, name)) WITHOUT ROWID;"
}

fn rowid(id: u64) -> i64 {
    i64::try_from(id).unwrap_or(i64::MAX)
}

impl Collection {
    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Calls => "_search_calls",
            Self::Conversations => "_search_conversations",
            Self::Cases => "_search_cases",
            Self::Recordings => "_search_recordings",
            Self::Rows => "_search_rows",
        }
    }

    pub(super) fn replace(self, db: &Connection, id: u64, document: Option<&Document>) -> Result<()> {
        let (table, rowid) = (self.name(), rowid(id));
        let Some(document) = document else {
            return db.prepare_cached(&format!("DELETE FROM {table} WHERE rowid = ?"))?.execute([rowid]).map(drop);
        };
        for (field, name) in &document.names {
            db.prepare_cached("INSERT OR IGNORE INTO _search_names VALUES (?, ?)")?
                .execute(params![*field as u8, name])?;
        }
        db.prepare_cached(&format!("INSERT OR REPLACE INTO {table} (rowid, terms) VALUES (?, ?)"))?
            .execute(params![rowid, document.terms])
            .map(drop)
    }

    pub(super) fn ids(
        self,
        db: &Connection,
        expression: &str,
        range: Range<u64>,
        newest_first: bool,
        limit: usize,
    ) -> Result<Vec<u64>> {
        let order = if newest_first { "DESC" } else { "ASC" };
        let sql =
            format!("SELECT rowid FROM {} (?) WHERE rowid >= ? AND rowid < ? ORDER BY rowid {order}", self.name());
        db.prepare_cached(&sql)?
            .query_map(params![expression, rowid(range.start), rowid(range.end)], |row| {
                row.get(0).map(i64::cast_unsigned)
            })?
            .take(limit)
            .collect()
    }
}

/// Replaces a document of [`Collection::Rows`]. The write is skipped if the terms are unchanged, which is common
/// because most row updates change only counters.
pub(super) fn replace_row(db: &Connection, table: Table, key: &[u8], document: Option<Document>) -> Result<()> {
    let document = document.filter(|document| !document.terms.is_empty());
    let new_hash = document.as_ref().map(|document| hash(document.terms.as_bytes()).cast_signed());
    let old: Option<(i64, i64)> = db
        .prepare_cached("SELECT id, hash FROM _search_keys WHERE source = ? AND key = ?")?
        .query_row(params![table as u8, key], |row| Ok((row.get(0)?, row.get(1)?)))
        .optional()?;
    if let Some((id, old_hash)) = old {
        if new_hash == Some(old_hash) {
            return Ok(());
        }
        db.prepare_cached("DELETE FROM _search_keys WHERE id = ?")?.execute([id])?;
        Collection::Rows.replace(db, id.cast_unsigned(), None)?;
    }
    let Some(mut document) = document else {
        return Ok(());
    };
    document.add(Field::Table, table.name());
    let id = db.prepare_cached("INSERT INTO _search_keys (source, key, hash) VALUES (?, ?, ?)")?.insert(params![
        table as u8,
        key,
        new_hash
    ])?;
    Collection::Rows.replace(db, id.cast_unsigned(), Some(&document))
}

const MATCHING_ROWS: &str = "_search_rows (?) CROSS JOIN _search_keys ON id = _search_rows.rowid";

/// The expression for a table's matching rows; `None` if there are none.
fn table_expression(table: Table, query: &Query) -> Option<String> {
    match Query::all([query.clone(), Query::is(Field::Table, table.name())]) {
        Query::Match(expression) => Some(expression),
        Query::Everything | Query::Nothing => None,
    }
}

/// The keys of a table's matching rows, in no particular order.
pub(super) fn keys(db: &Connection, table: Table, query: &Query, limit: usize) -> Result<Vec<Vec<u8>>> {
    let Some(expression) = table_expression(table, query) else {
        return Ok(Vec::new());
    };
    db.prepare_cached(&format!("SELECT key FROM {MATCHING_ROWS}"))?
        .query_map([expression], |row| row.get(0))?
        .take(limit)
        .collect()
}

/// The keys of the newest matching contacts. A contact's key ends in its inverted time and id.
pub(super) fn contacts(db: &Connection, query: &Query, before: u128, limit: u16) -> Result<Vec<Vec<u8>>> {
    let Some(expression) = table_expression(Table::Interaction, query) else {
        return Ok(Vec::new());
    };
    db.prepare_cached(&format!(
        "SELECT key FROM {MATCHING_ROWS} WHERE substr(key, -16) > ? ORDER BY substr(key, -16) LIMIT ?"
    ))?
    .query_map(params![expression, (!before).to_be_bytes().as_slice(), limit], |row| row.get(0))?
    .collect()
}

pub(super) fn names(db: &Connection, field: Field) -> Result<Vec<String>> {
    db.prepare_cached("SELECT name FROM _search_names WHERE field = ?")?
        .query_map([field as u8], |row| row.get(0))?
        .collect()
}

#[cfg(test)]
mod tests {
    use strowger_model::transcript::phrase_match::Phrase;

    use super::*;
    use crate::search::Zone;

    fn index_text(db: &Connection, collection: Collection, id: u64, text: &str) {
        let mut document = Document::default();
        document.add_text(Zone::Text, text);
        collection.replace(db, id, Some(&document)).expect("a write");
    }

    #[test]
    fn words_and_digits_are_found_newest_first() {
        let phrase = |text| Query::phrase(Zone::Text, &Phrase::new(text).expect("a word"));
        let collection = Collection::Calls;
        let db = Connection::open_in_memory().expect("SQLite");
        db.execute_batch(&schema()).expect("the schema");
        index_text(&db, collection, 1, "replaced");
        index_text(&db, collection, 1, "Refunds: call 030 / 1234-567, room 815");
        index_text(&db, collection, 2, "我要退款 ＡＮＤ Lee@a.example");
        index_text(&db, collection, 3, "退货的款 refund");
        index_text(&db, collection, 4, "refund, out of range");
        for (query, expected) in [
            (phrase("replaced"), vec![]),
            (phrase("refund"), vec![3]),
            (phrase("REFUND*"), vec![3, 1]),
            (phrase("退"), vec![3, 2]),
            (phrase("退款"), vec![2]),
            (phrase("AND"), vec![2]),
            (phrase("lee@a.example"), vec![2]),
            (Query::digits("012345"), vec![1]),
            (Query::digits("567"), vec![1]),
            (Query::digits("815"), vec![1]),
            (Query::digits("7815"), vec![]),
        ] {
            let Query::Match(expression) = query else { panic!("{query:?}") };
            assert_eq!(collection.ids(&db, &expression, 1..4, true, 9).expect("ids"), expected, "{expression}");
        }
    }
}
