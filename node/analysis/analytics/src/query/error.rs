//! Query errors, with their remedies.

use rusqlite::{Error, ErrorCode};
use serde::{Deserialize, Serialize};
use strowger_platform::operator_error::{OperatorError, code};
use strowger_platform::toml_reader::nearest;

use super::{Job, dialect_hints, lexer, limits, views};

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum QueryError {
    /// The statement is wrong or not permitted.
    Invalid {
        what: String,
        /// Its line and column.
        position: Option<String>,
        /// The remedy.
        next: String,
    },
    /// The query exceeded its time limit, in seconds.
    Timeout(u64),
    Memory,
    ResultSize,
    ValueSize,
    Corrupt,
    /// The file or the process failed.
    Unavailable(String),
}

impl QueryError {
    pub(super) fn invalid(what: impl Into<String>, next: impl Into<String>) -> Self {
        Self::Invalid { what: what.into(), position: None, next: next.into() }
    }

    pub(super) fn not_select() -> Self {
        Self::invalid("queries are read-only: only SELECT is allowed", "start the statement with SELECT or WITH")
    }

    pub(super) fn from_sqlite(error: Error, job: &Job) -> Self {
        let (code, what, offset) = match error {
            Error::SqlInputError { error, msg, offset, .. } => (error.code, msg, usize::try_from(offset).ok()),
            Error::SqliteFailure(failure, _) => (failure.code, error.to_string(), None),
            other => (ErrorCode::Unknown, other.to_string(), None),
        };
        match code {
            ErrorCode::OperationInterrupted => Self::Timeout(job.timeout.as_secs()),
            ErrorCode::OutOfMemory => Self::Memory,
            ErrorCode::TooBig => Self::ValueSize,
            ErrorCode::DatabaseCorrupt | ErrorCode::NotADatabase => Self::Corrupt,
            ErrorCode::Unknown | ErrorCode::TypeMismatch | ErrorCode::AuthorizationForStatementDenied => {
                // SQLite reports no offset for an unknown table.
                let table = || lexer::find(&job.sql, what.strip_prefix("no such table: ")?);
                let position = offset.or_else(table).and_then(|offset| lexer::position(&job.sql, offset));
                let next = match suggestion(&what, &job.sql) {
                    Some(name) => format!("did you mean {name}?"),
                    None => dialect_hints::sqlite_equivalent(&what, &job.sql)
                        .unwrap_or("correct the SQL; `strowger query --schema [TABLE]` lists tables and columns")
                        .to_owned(),
                };
                Self::Invalid { what, position, next }
            }
            _ => Self::Unavailable(what),
        }
    }
}

fn suggestion(what: &str, sql: &str) -> Option<String> {
    let (kind, name) = what.strip_prefix("no such ")?.split_once(": ")?;
    let name = name.rsplit('.').next()?;
    let known: Vec<&str> = match kind {
        "table" => views::tables().map(|table| table.name).collect(),
        "column" => lexer::tables_in(sql)
            .flat_map(views::columns)
            .map(|column| column.name)
            .filter(|known| *known != name)
            .collect(),
        _ => return None,
    };
    nearest(name, known.iter().copied()).map(str::to_owned)
}

impl From<QueryError> for OperatorError {
    fn from(error: QueryError) -> Self {
        let limit = |what: String, next: &str| Self::new(code::QUERY_LIMIT, what, next);
        let unavailable = |reason: &str| {
            Self::new(
                code::QUERY_UNAVAILABLE,
                format!("cannot run the query: {reason}"),
                "try again, or check `strowger reporting status`",
            )
        };
        match error {
            QueryError::Invalid { what, position, next } => {
                Self { location: position, ..Self::new(code::QUERY_INVALID, what, next) }
            }
            QueryError::Timeout(seconds) => limit(
                format!("the query exceeded its time limit of {seconds} s"),
                "select a shorter period, and check its joins and recursion",
            ),
            QueryError::Memory => limit(
                format!("the query exceeded its memory limit of {} MB", limits::MEMORY_MB),
                "sort or group fewer rows and columns",
            ),
            QueryError::ResultSize => limit(
                format!(
                    "the result exceeds the limit of {} rows, {} values or {} MB",
                    limits::ROWS_MAX,
                    limits::VALUES_MAX,
                    limits::RESULT_MB
                ),
                "aggregate, add LIMIT, or select a shorter period",
            ),
            QueryError::ValueSize => {
                limit(format!("a value exceeds the limit of {} MB", limits::VALUE_MB), "build shorter strings")
            }
            QueryError::Corrupt => unavailable("the reporting database is corrupt and will be rebuilt"),
            QueryError::Unavailable(reason) => unavailable(&reason),
        }
    }
}
