//! Errors of the reporting database.

use rusqlite::ErrorCode;
use strowger_cluster::StoreError;
use strowger_platform::operator_error::{OperatorError, code};

#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum ReportingDbError {
    /// The backfill has reached this percentage.
    #[error("the reporting database is still backfilling ({0}% done)")]
    Backfilling(u8),
    /// Recent changes are missing.
    #[error("the reporting database has not caught up with recent changes")]
    Behind,
    /// This many source rows are missing.
    #[error("the reporting database is missing rows that cannot be decoded ({0})")]
    Unreadable(usize),
    /// The remaining disk space is reserved for Raft.
    #[error("the reporting database is paused because disk space is low")]
    LowDisk,
    /// The WAL is at its limit.
    #[error("the reporting database is paused until a long-running query ends")]
    WalFull,
    /// The source is unavailable.
    #[error("cannot update the reporting database: {0}")]
    Store(#[from] StoreError),
    #[error("cannot access the reporting database's file: {0}")]
    Io(#[from] std::io::Error),
    #[error("the reporting database failed: {0}")]
    Sqlite(#[from] rusqlite::Error),
    /// PostgreSQL failed. The text has no password.
    #[error("PostgreSQL: {0}")]
    Postgres(String),
    /// PostgreSQL was fed by the cluster with this ID.
    #[error(
        "PostgreSQL contains data from cluster {0}: use another database, or overwrite it with `strowger reporting rebuild --postgres --take-over`"
    )]
    OtherCluster(String),
}

impl ReportingDbError {
    pub(crate) fn is_corruption(&self) -> bool {
        let Self::Sqlite(error) = self else {
            return false;
        };
        matches!(error.sqlite_error_code(), Some(ErrorCode::DatabaseCorrupt | ErrorCode::NotADatabase))
    }
}

impl From<ReportingDbError> for OperatorError {
    fn from(error: ReportingDbError) -> Self {
        let (code, next) = match error {
            ReportingDbError::Backfilling(_) | ReportingDbError::Behind => {
                (code::REPORTING_INCOMPLETE, "try again later; `strowger reporting status` shows the progress")
            }
            ReportingDbError::Unreadable(_)
            | ReportingDbError::LowDisk
            | ReportingDbError::WalFull
            | ReportingDbError::Store(_)
            | ReportingDbError::Io(_)
            | ReportingDbError::Sqlite(_)
            | ReportingDbError::Postgres(_)
            | ReportingDbError::OtherCluster(_) => {
                (code::REPORTING_FAILED, "check `strowger reporting status`, or use another node")
            }
        };
        Self::new(code, error.to_string(), next)
    }
}
