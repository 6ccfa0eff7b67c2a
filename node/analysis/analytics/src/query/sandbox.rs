//! Validates a statement and runs it in this process.
//!
//! A statement is first compiled in an empty database that has only the documented tables, all in the `temp` schema. If
//! it compiles there, its table names can resolve only to the viewer's temporary views in the real database. An
//! authorizer alone could not ensure that, because it cannot distinguish a view from a CTE of the same name.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Instant;

use parking_lot::Mutex;
use rusqlite::config::DbConfig;
use rusqlite::hooks::{AuthAction, AuthContext, Authorization};
use rusqlite::limits::Limit;
use rusqlite::types::ValueRef;
use rusqlite::{Connection, OpenFlags, Statement};
use serde_json::Value;

use super::{Job, PERIOD_PARAMETERS, QueryError, Rows, functions, lexer, limits, views};

/// Virtual machine instructions between two checks of the deadline.
const PROGRESS_STEPS: i32 = 10_000;

/// Functions that give access to files, raw pointers or SQLite's error log.
const DENIED_FUNCTIONS: [&str; 5] = ["load_extension", "fts3_tokenizer", "fts5", "rtreecheck", "sqlite_log"];

/// The accesses recorded by the authorizer.
#[derive(Default)]
struct Accesses {
    reads: BTreeMap<String, BTreeSet<String>>,
    denied: Option<QueryError>,
}

/// Runs a job without the memory limit and the hard timeout, which need a [process](super::process).
pub fn execute(job: &Job) -> Result<Rows, QueryError> {
    let Some(path) = &job.path else {
        return compile(job);
    };
    let open = || {
        let flags = OpenFlags::SQLITE_OPEN_READ_ONLY | OpenFlags::SQLITE_OPEN_NO_MUTEX;
        let db = Connection::open_with_flags(path, flags)?;
        db.execute_batch("PRAGMA temp_store = MEMORY; PRAGMA cache_size = -16384; BEGIN")?;
        let is_complete: bool = db.query_row("SELECT is_complete FROM _feed", [], |row| row.get(0))?;
        Ok((db, is_complete))
    };
    let (db, is_complete) = open().map_err(|error| setup_error(error, job))?;
    Ok(Rows { is_partial: !is_complete, ..execute_on(db, job)? })
}

/// Like [`execute`], on an open database.
pub fn execute_on(mut db: Connection, job: &Job) -> Result<Rows, QueryError> {
    let compiled = compile(job)?;
    let (views, sets) = views::for_viewer(&job.viewer);
    functions::add_internal(&db, sets, &job.viewer.masking)
        .and_then(|()| restrict(&mut db, job, &views))
        .map_err(|error| setup_error(error, job))?;
    let rows = fetch(&db, job).map_err(|error| match error {
        // SQLite may evaluate an expression before the view's filter, and quote a hidden row's value.
        QueryError::Invalid { .. } if !job.viewer.filters.is_empty() => {
            QueryError::invalid("an SQL expression failed", "run the SQL with `strowger query` to see the error")
        }
        other => other,
    })?;
    Ok(Rows { rows, ..compiled })
}

fn compile(job: &Job) -> Result<Rows, QueryError> {
    lexer::check(&job.sql)?;
    let mut db = Connection::open_in_memory().map_err(|error| setup_error(error, job))?;
    let schema = format!("PRAGMA temp_store = MEMORY; {}", views::empty_views());
    let accesses = restrict(&mut db, job, &schema).map_err(|error| setup_error(error, job))?;
    let statement = prepare(&db, job);
    let Accesses { reads, denied } = std::mem::take(&mut *accesses.lock());
    let statement = denied.map_or(statement, Err)?;
    let mut parameters = (1..=statement.parameter_count()).filter_map(|index| statement.parameter_name(index));
    let uses_period = parameters.any(|name| PERIOD_PARAMETERS.contains(&name));
    let columns = unique_names(statement.column_names());
    Ok(Rows { columns, reads, uses_period, ..Rows::default() })
}

/// Creates the views, and then permits nothing but reading.
fn restrict(db: &mut Connection, job: &Job, views: &str) -> rusqlite::Result<Arc<Mutex<Accesses>>> {
    functions::add_public(db, &job.timezone)?;
    super::math::add(db)?;
    db.execute_batch(views)?;
    db.execute_batch("PRAGMA query_only = ON")?;
    db.set_db_config(DbConfig::SQLITE_DBCONFIG_DEFENSIVE, true)?;
    // Otherwise SQLite treats a misspelt, double-quoted column name as a string literal.
    db.set_db_config(DbConfig::SQLITE_DBCONFIG_DQS_DML, false)?;
    db.set_limit(Limit::SQLITE_LIMIT_ATTACHED, 0)?;
    db.set_limit(Limit::SQLITE_LIMIT_LENGTH, limits::VALUE_MB << 20)?;
    let deadline = Instant::now() + job.timeout;
    db.progress_handler(PROGRESS_STEPS, Some(move || Instant::now() >= deadline))?;
    let accesses = Arc::<Mutex<Accesses>>::default();
    let shared = Arc::clone(&accesses);
    db.authorizer(Some(move |context: AuthContext<'_>| shared.lock().authorize(context.action)))?;
    Ok(accesses)
}

impl Accesses {
    fn authorize(&mut self, action: AuthAction<'_>) -> Authorization {
        let error = match action {
            AuthAction::Read { table_name, .. } if is_built_in(table_name) => QueryError::invalid(
                format!("access to {table_name} is not allowed"),
                "`strowger query --schema` lists the tables",
            ),
            AuthAction::Read { table_name, column_name } => {
                self.reads.entry(table_name.to_ascii_lowercase()).or_default().insert(column_name.to_owned());
                return Authorization::Allow;
            }
            AuthAction::Function { function_name } if DENIED_FUNCTIONS.contains(&function_name) => {
                QueryError::invalid(format!("function {function_name} is not allowed"), "remove it")
            }
            AuthAction::Select | AuthAction::Recursive | AuthAction::Function { .. } => {
                return Authorization::Allow;
            }
            _ => QueryError::not_select(),
        };
        self.denied.get_or_insert(error);
        Authorization::Deny
    }
}

/// True for the tables that every SQLite database has, other than the JSON functions.
fn is_built_in(table: &str) -> bool {
    let table = table.to_ascii_lowercase();
    ["sqlite_", "pragma_", "dbstat", "fts3", "fts4", "fts5"].iter().any(|prefix| table.starts_with(prefix))
}

fn prepare<'d>(db: &'d Connection, job: &Job) -> Result<Statement<'d>, QueryError> {
    let failed = |error| QueryError::from_sqlite(error, job);
    let mut statement = db.prepare(&job.sql).map_err(failed)?;
    if !statement.readonly() || statement.is_explain() != 0 {
        return Err(QueryError::not_select());
    }
    for index in 1..=statement.parameter_count() {
        let name = statement.parameter_name(index).unwrap_or("?");
        let Some(value) = job.parameters.get(name) else {
            let next = format!("use {} or :now", PERIOD_PARAMETERS.join(", "));
            return Err(QueryError::invalid(format!("unknown parameter {name}"), next));
        };
        statement.raw_bind_parameter(index, value.as_str()).map_err(failed)?;
    }
    Ok(statement)
}

fn fetch(db: &Connection, job: &Job) -> Result<Vec<Vec<Value>>, QueryError> {
    let failed = |error| QueryError::from_sqlite(error, job);
    let mut statement = prepare(db, job)?;
    let width = statement.column_count();
    let (mut cursor, mut rows, mut bytes) = (statement.raw_query(), Vec::new(), 0);
    while let Some(row) = cursor.next().map_err(failed)? {
        if rows.len() == limits::ROWS_MAX || (rows.len() + 1) * width > limits::VALUES_MAX {
            return Err(QueryError::ResultSize);
        }
        let mut values = Vec::with_capacity(width);
        for column in 0..width {
            let value = to_json(row.get_ref(column).map_err(failed)?);
            if value.is_string() {
                bytes += value.to_string().len();
            }
            if bytes > limits::RESULT_MB << 20 {
                return Err(QueryError::ResultSize);
            }
            values.push(value);
        }
        rows.push(values);
    }
    Ok(rows)
}

fn to_json(value: ValueRef<'_>) -> Value {
    match value {
        ValueRef::Null => Value::Null,
        ValueRef::Integer(number) => number.into(),
        ValueRef::Real(number) if number.is_finite() => number.into(),
        ValueRef::Real(number) => number.to_string().into(),
        ValueRef::Text(bytes) => functions::strip_tags(&String::from_utf8_lossy(bytes)).into(),
        ValueRef::Blob(bytes) => hex::encode(bytes).into(),
    }
}

/// Appends a counter to duplicate column names, which would otherwise overwrite each other in a JSON object.
fn unique_names<'n>(names: impl Iterator<Item = &'n str>) -> Vec<String> {
    let mut used = BTreeSet::new();
    let unique = |name: &str| {
        let (mut unique, mut count) = (name.to_owned(), 1);
        while !used.insert(unique.clone()) {
            count += 1;
            unique = format!("{name}:{count}");
        }
        unique
    };
    names.map(unique).collect()
}

/// Converts an error from the sandbox's own setup SQL, which must not be reported as a mistake in the user's query.
fn setup_error(error: rusqlite::Error, job: &Job) -> QueryError {
    match QueryError::from_sqlite(error, job) {
        QueryError::Invalid { what, .. } => QueryError::Unavailable(what),
        other => other,
    }
}
