//! The feed's SQL for SQLite.

use rusqlite::{Connection, ToSql, params_from_iter};
use strowger_core::ports::{RowsRead, Table};

use crate::feed::{
    Change, Checkpoint, CopyError, Projected, Selection, Sink, SourceKey, index_ddl,
};
use crate::search;
use crate::tables::{self, TableDecl};

/// The DDL of an empty copy.
pub(super) fn schema() -> String {
    let mut statements = vec![
        "CREATE TABLE _feed (identity TEXT, is_complete INTEGER, checkpoint TEXT);
         INSERT INTO _feed VALUES ('', 0, '');"
            .to_owned(),
    ];
    for table in tables::ALL {
        let columns = table.columns.iter();
        let columns: Vec<_> = columns
            .map(|column| format!("\"{}\" {}", column.name, column.kind.sqlite()))
            .collect();
        let name = format!("\"{}\"", table.name);
        statements.push(format!(
            "CREATE TABLE {name} ({}, _source BLOB);",
            columns.join(", ")
        ));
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

/// `None` if the file is empty, or is of another cluster or schema.
pub(super) fn load(db: &Connection, identity: &str) -> rusqlite::Result<Option<Checkpoint>> {
    let exists = "SELECT count(*) FROM pragma_table_info('_feed') WHERE name = 'checkpoint'";
    if !db.query_row(exists, (), |row| row.get::<_, bool>(0))? {
        return Ok(None);
    }
    let query = "SELECT max(checkpoint) FROM _feed WHERE identity = ?";
    let text: Option<String> = db.query_row(query, [identity], |row| row.get(0))?;
    Ok(text.as_deref().and_then(Checkpoint::from_json))
}

pub(super) struct SqliteSink<'a>(pub &'a Connection);

impl Sink for SqliteSink<'_> {
    fn sources_where(
        &mut self,
        table: &TableDecl,
        column: &str,
        values: &[String],
    ) -> Result<Vec<SourceKey>, CopyError> {
        let sql = format!(
            "SELECT _source FROM \"{}\" WHERE \"{column}\" = ?",
            table.name
        );
        let (mut select, mut sources) = (self.0.prepare_cached(&sql)?, Vec::new());
        for value in values {
            for source in select.query_map([value], |row| row.get(0))? {
                sources.push(source?);
            }
        }
        Ok(sources)
    }

    fn replace(
        &mut self,
        table: &TableDecl,
        old: &Selection,
        new: &[Projected],
    ) -> Result<(), CopyError> {
        let name = table.name;
        let delete = |condition: &str| {
            self.0
                .prepare_cached(&format!("DELETE FROM \"{name}\" WHERE {condition}"))
        };
        match old {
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
        let places = "?, ".repeat(table.columns.len());
        let mut insert = self
            .0
            .prepare_cached(&format!("INSERT INTO \"{name}\" VALUES ({places}?)"))?;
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
    ) -> Result<(), CopyError> {
        Ok(search::update(self.0, rows, table, changes)?)
    }
}
