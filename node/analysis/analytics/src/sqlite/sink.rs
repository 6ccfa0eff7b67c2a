//! The feed's SQL for SQLite.

use rusqlite::{Connection, ToSql, params_from_iter};
use strowger_model::call::cdr::CdrRow;
use strowger_model::ports::{RowsRead, Table};

use crate::feed::{Change, Checkpoint, Projected, ReportingDbError, Selection, Sink, SourceKey, index_ddl};
use crate::search;
use crate::tables::{self, TableDecl};

pub(super) fn schema() -> String {
    let mut statements = vec![
        "CREATE TABLE _feed (identity TEXT, is_complete INTEGER, checkpoint TEXT);
         INSERT INTO _feed VALUES ('', 0, '');"
            .to_owned(),
    ];
    for table in tables::ALL {
        let columns = table.columns.iter();
        let columns: Vec<_> = columns.map(|column| format!("\"{}\" {}", column.name, column.kind.sqlite())).collect();
        let name = format!("\"{}\"", table.name);
        statements.push(format!("CREATE TABLE {name} ({}, _source BLOB);", columns.join(", ")));
        statements.push(index_ddl(table, &name, |_| true));
    }
    statements.push(search::schema());
    statements.concat()
}

pub(super) fn save(db: &Connection, checkpoint: &Checkpoint) -> rusqlite::Result<()> {
    db.prepare_cached("UPDATE _feed SET is_complete = ?, checkpoint = ?")?
        .execute((checkpoint.is_complete(), checkpoint.to_json()))
        .map(drop)
}

/// `None` if the file is empty, or belongs to another cluster or schema.
pub(super) fn load(db: &Connection, identity: &str) -> rusqlite::Result<Option<Checkpoint>> {
    let exists = "SELECT count(*) FROM pragma_table_info('_feed') WHERE name = 'checkpoint'";
    if !db.query_row(exists, (), |row| row.get::<_, bool>(0))? {
        return Ok(None);
    }
    let query = "SELECT max(checkpoint) FROM _feed WHERE identity = ?";
    let text: Option<String> = db.query_row(query, [identity], |row| row.get(0))?;
    Ok(text.as_deref().and_then(Checkpoint::from_json))
}

/// True if the source of any row lies between the lowest and the highest of `keys`, inclusive.
fn has_rows_between(db: &Connection, table: &str, keys: &[SourceKey]) -> rusqlite::Result<bool> {
    let (Some(lowest), Some(highest)) = (keys.iter().min(), keys.iter().max()) else {
        return Ok(false);
    };
    let sql = format!("SELECT 1 FROM \"{table}\" WHERE _source BETWEEN ? AND ?");
    db.prepare_cached(&sql)?.exists([lowest, highest])
}

pub(super) struct SqliteSink<'a>(pub &'a Connection);

impl Sink for SqliteSink<'_> {
    fn sources_where(
        &mut self,
        table: &TableDecl,
        column: &str,
        values: &[String],
    ) -> Result<Vec<SourceKey>, ReportingDbError> {
        let sql = format!("SELECT _source FROM \"{}\" WHERE \"{column}\" = ?", table.name);
        let (mut select, mut sources) = (self.0.prepare_cached(&sql)?, Vec::new());
        for value in values {
            for source in select.query_map([value], |row| row.get(0))? {
                sources.push(source?);
            }
        }
        Ok(sources)
    }

    fn replace(&mut self, table: &TableDecl, old: &Selection, new: &[Projected]) -> Result<(), ReportingDbError> {
        let name = table.name;
        let delete = |condition: &str| self.0.prepare_cached(&format!("DELETE FROM \"{name}\" WHERE {condition}"));
        match old {
            // New rows sort after existing ones, so a single range check usually avoids one DELETE per key.
            Selection::Keys(keys) if !has_rows_between(self.0, name, keys)? => {}
            Selection::Keys(keys) => {
                let mut statement = delete("_source = ?")?;
                for key in keys {
                    statement.execute([key])?;
                }
            }
            Selection::Range(start, end) => {
                delete("_source >= ? AND _source < ?")?.execute([start, end])?;
            }
        }
        if new.is_empty() {
            return Ok(());
        }
        let placeholders = "?, ".repeat(table.columns.len());
        let mut insert = self.0.prepare_cached(&format!("INSERT INTO \"{name}\" VALUES ({placeholders}?)"))?;
        for (source, values) in new {
            let cells = values.iter().map(|value| value as &dyn ToSql);
            insert.execute(params_from_iter(cells.chain([source as &dyn ToSql])))?;
        }
        Ok(())
    }

    fn indexed(&self) -> &'static [Table] {
        search::sources()
    }

    fn index(
        &mut self,
        rows: &dyn RowsRead,
        table: Table,
        changes: &[Change],
        cdr: Option<&CdrRow>,
    ) -> Result<(), ReportingDbError> {
        Ok(search::update(self.0, rows, table, changes, cdr)?)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn replace_deletes_exactly_the_selected_keys() {
        let table = tables::find("calls").expect("declared");
        for (keys, remaining) in
            [(vec![], 2), (vec![5, 6], 2), (vec![1, 5], 2), (vec![4, 5], 1), (vec![2, 1], 1), (vec![2], 1)]
        {
            let db = Connection::open_in_memory().expect("opened");
            db.execute_batch("CREATE TABLE calls (_source BLOB); INSERT INTO calls VALUES (x'02'), (x'04')")
                .expect("created");
            let old = Selection::Keys(keys.iter().map(|key| vec![*key]).collect());
            SqliteSink(&db).replace(table, &old, &[]).expect("replaced");
            let count = db.query_row("SELECT count(*) FROM calls", (), |row| row.get::<_, i64>(0));
            assert_eq!(count.expect("counted"), remaining, "{keys:?}");
        }
    }
}
