//! `strowger query`: read-only SQL on the reporting database.

use std::fs::File;
use std::io::{self, Read};
use std::path::{Path, PathBuf};

use serde_json::Value;
use strowger_api::{QueryResult, SQL_BYTES_MAX, SqlQuery, ops};

use crate::cli::Session;
use crate::error::{Exit, Failure, describe_read_error};
use crate::render::{self, shape};
use crate::text;

/// A query, or a request for the schema.
#[derive(Debug, clap::Args)]
#[command(group = clap::ArgGroup::new("input").required(true))]
pub struct QueryArgs {
    /// One SELECT statement in SQLite's dialect, or - to read it from stdin
    #[arg(group = "input")]
    sql: Option<String>,
    /// Read the statement from a file
    #[arg(long, group = "input")]
    file: Option<PathBuf>,
    /// List the tables, or the columns of one
    #[arg(long, group = "input", value_name = "TABLE", conflicts_with_all = ["period", "timeout", "allow_incomplete"])]
    schema: Option<Option<String>>,
    /// Sets :from, :to, :first_day and :last_day: today (default), last-month, 7d, 2026-11 or a range A..B
    #[arg(long)]
    period: Option<String>,
    /// Time limit; 20 by default, at most 120
    #[arg(long, value_name = "SECONDS")]
    timeout: Option<u64>,
    /// Run even while history is being backfilled
    #[arg(long)]
    allow_incomplete: bool,
}

pub fn run(session: &Session, args: QueryArgs) -> Result<Exit, Failure> {
    if let Some(table) = args.schema {
        return print_schema(session, table);
    }
    let sql = match args.sql.filter(|sql| sql != "-") {
        Some(sql) => sql,
        None => read_sql(args.file.as_deref().filter(|path| *path != Path::new("-")))?,
    };
    let query = SqlQuery { sql, period: args.period, timeout_s: args.timeout, allow_incomplete: args.allow_incomplete };
    print_result(session, &session.client.send(ops::sql_query(), &query)?)
}

/// Prints the rows to stdout and the warnings to stderr.
pub(super) fn print_result(session: &Session, result: &QueryResult) -> Result<Exit, Failure> {
    for warning in &result.warnings {
        eprintln!("warning: {}", text::sanitise(warning));
    }
    session.print(&render::result_set(session.output, &result.columns, &result.rows))
}

fn print_schema(session: &Session, table: Option<String>) -> Result<Exit, Failure> {
    if table.is_none() {
        return session.list(ops::sql_schema(), &shape::SQL_TABLE);
    }
    let tables: Value = session.client.call(ops::sql_schema().params(&[("table", table)]).json())?;
    let columns: Vec<Value> = session.client.decode(&tables[0]["columns"])?;
    session.print_rows(&shape::SQL_COLUMN, &columns)
}

/// Reads a file, or else stdin.
fn read_sql(path: Option<&Path>) -> Result<String, Failure> {
    let name = path.unwrap_or(Path::new("stdin")).display();
    let failure = |reason: &str| {
        Failure::usage(
            format!("cannot read SQL from {name}: {reason}"),
            format!("pass UTF-8 text of at most {SQL_BYTES_MAX} bytes"),
        )
    };
    let (mut bytes, limit) = (Vec::new(), SQL_BYTES_MAX as u64 + 1);
    let read = match path {
        Some(path) => File::open(path).and_then(|file| file.take(limit).read_to_end(&mut bytes)),
        None => io::stdin().take(limit).read_to_end(&mut bytes),
    };
    if read.map_err(|error| failure(&describe_read_error(&error)))? > SQL_BYTES_MAX {
        return Err(failure("it is too long"));
    }
    String::from_utf8(bytes).map_err(|_| failure("it is not UTF-8"))
}
