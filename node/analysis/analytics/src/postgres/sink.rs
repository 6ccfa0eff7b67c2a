//! The feed's SQL for PostgreSQL: one statement per table and batch, with an array per column.

use tokio_postgres::types::Type;

use super::schema::{columns, qualified};
use super::session::{Parameter, Session};
use crate::feed::{Projected, ReportingDbError, Selection, Sink, SourceKey, limits};
use crate::tables::{TableDecl, Value};

impl Sink for Session {
    fn keep_alive(&mut self) -> Result<(), ReportingDbError> {
        if self.idle_time() > limits::WRITER_LEASE / 5 {
            self.execute_batch("SELECT 1")?;
        }
        Ok(())
    }

    fn sources_where(
        &mut self,
        table: &TableDecl,
        column: &str,
        values: &[String],
    ) -> Result<Vec<SourceKey>, ReportingDbError> {
        let sql = format!("SELECT DISTINCT _source FROM {} WHERE \"{column}\" = ANY($1)", qualified(table));
        let values: Vec<_> = values.iter().map(|value| without_nul(value)).collect();
        let rows = self.query(&sql, &[(&values, Type::TEXT_ARRAY)])?;
        rows.iter().map(|row| Ok(row.try_get(0)?)).collect()
    }

    fn replace(&mut self, table: &TableDecl, old: &Selection, new: &[Projected]) -> Result<(), ReportingDbError> {
        let name = qualified(table);
        match old {
            Selection::Keys(keys) => {
                self.query(&format!("DELETE FROM {name} WHERE _source = ANY($1)"), &[(keys, Type::BYTEA_ARRAY)])?
            }
            Selection::Range(start, end) => self.query(
                &format!("DELETE FROM {name} WHERE _source >= $1 AND _source < $2"),
                &[(start, Type::BYTEA), (end, Type::BYTEA)],
            )?,
        };
        if new.is_empty() {
            return Ok(());
        }
        let (mut names, mut casts, mut arrays) = (Vec::new(), Vec::new(), Vec::new());
        for (position, column) in columns(table) {
            self.keep_alive()?;
            let cells = new.iter().map(|(_, values)| values.get(position).and_then(input_text));
            arrays.push(cells.collect::<Vec<_>>());
            names.push(column.name);
            casts.push(format!("${}::{}[]", arrays.len() + 1, column.kind.postgres()));
        }
        let sources: Vec<&SourceKey> = new.iter().map(|(source, _)| source).collect();
        let mut parameters: Vec<Parameter<'_>> = vec![(&sources, Type::BYTEA_ARRAY)];
        for array in &arrays {
            parameters.push((array, Type::TEXT_ARRAY));
        }
        let (names, casts) = (names.join("\", \""), casts.join(", "));
        let sql = format!("INSERT INTO {name} (_source, \"{names}\") SELECT * FROM unnest($1, {casts})");
        self.query(&sql, &parameters).map(drop)
    }
}

/// Formats a value in PostgreSQL's input syntax. The result must be valid, since a rejected value would fail its batch
/// on every retry.
fn input_text(value: &Value) -> Option<String> {
    if let Value::Date(day) = value
        && day.year() < 1
    {
        return Some(format!("{:04}-{:02}-{:02} BC", (1 - day.year()).min(4_713), day.month(), day.day()));
    }
    value.to_text()
}

fn without_nul(text: &str) -> String {
    text.replace('\0', "\u{fffd}")
}
