//! [`Analytics`], the node's handle to its reporting replicas.

mod jobs;
mod peer;

use std::path::Path;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use rusqlite::Connection;
use strowger_api::ReportingCopy;
use strowger_cluster::Cluster;
use strowger_model::ids::NodeId;
use strowger_platform::config::reporting::PostgresConfig;
use strowger_state::SharedState;
use tokio::sync::Notify;
use tokio::task::JoinHandle;
use tokio::time::{Instant, sleep};
use tokio_util::sync::CancellationToken;

pub use self::peer::PeerRequest;
use crate::feed::{self, Coverage, Progress, ReportingDbError, limits};
use crate::postgres::PostgresReplica;
use crate::sqlite::SqliteReplica;

/// The reporting database of a node. Do not call its blocking methods while the state is locked.
pub struct Analytics {
    cluster: Cluster,
    state: SharedState,
    sqlite: SqliteReplica,
    postgres: OnceLock<PostgresReplica>,
    /// Wakes the background job for work that no log entry triggers.
    wake: Notify,
}

impl Analytics {
    /// Creates the handle. The SQLite file is created or opened on first use.
    pub fn new(cluster: &Cluster, state: &SharedState) -> Arc<Self> {
        Arc::new(Self {
            sqlite: SqliteReplica::new(cluster.clone(), state.clone()),
            cluster: cluster.clone(),
            state: state.clone(),
            postgres: OnceLock::new(),
            wake: Notify::new(),
        })
    }

    /// Adds the PostgreSQL replica, which [`Self::run_postgres`] feeds until `stop`.
    pub fn configure_postgres(&self, config: PostgresConfig, stop: CancellationToken) {
        self.postgres.get_or_init(|| PostgresReplica::new(self.cluster.clone(), self.state.clone(), config, stop));
    }

    /// The SQLite file, for read-only use after [`Self::catch_up`].
    pub fn path(&self) -> &Path {
        self.sqlite.path()
    }

    /// Updates the SQLite file until it has every change that this node has applied, or until the timeout. Blocks.
    ///
    /// # Errors
    /// The feed failed. A timeout is reported in the progress instead.
    pub fn catch_up(&self, timeout: Duration) -> Result<Progress, ReportingDbError> {
        self.catch_up_with(timeout, Coverage::All)
    }

    /// Like [`Self::catch_up`], but does not wait for the rows of an import unless the query `sql` may read them.
    pub fn catch_up_for_query(&self, sql: &str, timeout: Duration) -> Result<Progress, ReportingDbError> {
        if feed::may_read_bulk_rows(sql) {
            return self.catch_up(timeout);
        }
        let progress = self.catch_up_with(timeout, Coverage::WithoutBulk)?;
        Ok(Progress { is_current: progress.is_current_without_bulk, ..progress })
    }

    fn catch_up_with(&self, timeout: Duration, coverage: Coverage) -> Result<Progress, ReportingDbError> {
        let result = self.sqlite.catch_up(timeout, coverage);
        if !result.as_ref().is_ok_and(Progress::is_complete) {
            self.wake.notify_one();
        }
        result
    }

    /// The file's progress after its last batch.
    pub fn progress(&self) -> Progress {
        self.sqlite.health.lock().progress.clone()
    }

    /// Begins a read transaction on the SQLite file without catching up first. Blocks.
    pub fn read(&self) -> Result<Connection, ReportingDbError> {
        Ok(self.sqlite.read()?.0)
    }

    /// Catches up, and begins a read transaction on the whole history. Blocks.
    pub fn read_complete(&self) -> Result<Connection, ReportingDbError> {
        let head = *self.cluster.journal_head().borrow();
        self.catch_up(limits::PURGE_WAIT)?;
        let (db, checkpoint) = self.sqlite.read()?;
        checkpoint.progress(head).require_complete()?;
        Ok(db)
    }

    /// Catches up, and begins a read transaction. `None` if the file is incomplete or fails. Blocks.
    pub(crate) fn snapshot(&self, timeout: Duration, coverage: Coverage) -> Option<Connection> {
        let head = *self.cluster.journal_head().borrow();
        self.catch_up_with(timeout, coverage).ok().filter(|progress| progress.covers(coverage))?;
        let (db, checkpoint) = self.sqlite.read().map_err(|error| self.report_error(&error)).ok()?;
        checkpoint.progress(head).covers(coverage).then_some(db)
    }

    /// Logs a failed read, and rebuilds the file if it is corrupt. Blocks.
    pub(crate) fn report_error(&self, error: &ReportingDbError) {
        tracing::warn!(%error, "cannot read the reporting database");
        if error.is_corruption()
            && let Err(error) = self.rebuild()
        {
            tracing::warn!(%error, "cannot rebuild the reporting database");
        }
    }

    /// Deletes the file, and starts its backfill. Blocks.
    pub fn rebuild(&self) -> Result<(), ReportingDbError> {
        let result = self.sqlite.rebuild("requested by an operator or after a failed query");
        self.wake.notify_one();
        result
    }

    /// Waits briefly until PostgreSQL, if configured, has all of this node's changes. False on a timeout.
    pub async fn wait_for_postgres(&self) -> bool {
        let head = *self.cluster.journal_head().borrow();
        let deadline = Instant::now() + limits::PURGE_WAIT;
        let is_behind = |postgres: &PostgresReplica| {
            let health = postgres.health.lock();
            health.progress.index < head || !health.progress.pending.is_empty()
        };
        while self.postgres.get().is_some_and(is_behind) {
            if Instant::now() >= deadline {
                return false;
            }
            sleep(limits::BATCH_INTERVAL / 4).await;
        }
        true
    }

    /// Purges all traces of rows deleted up to the applied entry `upto`.
    ///
    /// # Errors
    /// The purge failed and must be retried.
    pub async fn purge(self: &Arc<Self>, upto: u64) -> Result<(), ReportingDbError> {
        let result = self.blocking(move |this| this.sqlite.purge(upto)).await;
        self.wake.notify_one();
        result
    }

    /// The status of this node's SQLite replica, and of PostgreSQL as this node sees it.
    pub fn status(&self) -> Vec<ReportingCopy> {
        let node = NodeId(self.cluster.node());
        let sqlite = self.sqlite.health.lock().view(node.to_string(), "sqlite");
        let postgres = self.postgres.get().map(|replica| replica.health.lock().view(node.to_string(), "postgres"));
        std::iter::once(sqlite).chain(postgres).collect()
    }

    async fn blocking<T: Send + 'static>(self: &Arc<Self>, work: impl FnOnce(&Self) -> T + Send + 'static) -> T {
        let this = Arc::clone(self);
        join(tokio::task::spawn_blocking(move || work(&this))).await
    }
}

/// Propagates a panic to the supervisor.
async fn join<T>(task: JoinHandle<T>) -> T {
    match task.await {
        Ok(result) => result,
        Err(error) if error.is_panic() => std::panic::resume_unwind(error.into_panic()),
        // The runtime is shutting down.
        Err(_) => std::future::pending().await,
    }
}
