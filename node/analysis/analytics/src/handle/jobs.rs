//! The background jobs that feed the replicas and raise their alarms.

use std::sync::Arc;
use std::time::Instant;

use strowger_cluster::ticker::aligned_deadline;
use strowger_platform::alarms::NodeAlarms;
use strowger_platform::operator_error::code;
use strowger_platform::runtime::SideRuntime;
use tokio::runtime::Handle;
use tokio::time::{sleep, sleep_until};

use super::{Analytics, join};
use crate::feed::{ReportingDbError, limits};
use crate::postgres::PostgresReplica;

impl Analytics {
    /// Runs the SQLite feed loop.
    pub async fn run_sqlite(self: Arc<Self>, alarms: NodeAlarms) {
        // A dedicated runtime lets the feed's CPU time be measured separately. If it cannot be created, the feed uses
        // the caller's.
        let side = SideRuntime::strict("reporting-feed");
        let runtime = side.as_ref().map_or_else(|_| Handle::current(), |side| side.handle().clone());
        let mut head = self.cluster.journal_head();
        loop {
            self.sqlite.health.lock().behind_since.get_or_insert_with(Instant::now);
            sleep_until(aligned_deadline(limits::BATCH_INTERVAL)).await;
            head.mark_unchanged();
            if self.drain_sqlite(&runtime, &alarms).await {
                tokio::select! {
                    Ok(()) = head.changed() => {}
                    () = self.wake.notified() => {}
                    () = sleep(limits::IDLE_INTERVAL) => {}
                }
            }
        }
    }

    /// Runs the daily maintenance of the SQLite file.
    pub async fn run_maintenance(self: Arc<Self>) {
        loop {
            sleep(limits::MAINTENANCE_INTERVAL).await;
            if let Err(error) = self.blocking(|this| this.sqlite.maintain()).await {
                tracing::warn!(%error, "cannot maintain the reporting database");
            }
        }
    }

    /// Runs the PostgreSQL feed loop, as the writer or a standby.
    pub async fn run_postgres(self: Arc<Self>, alarms: NodeAlarms) {
        while let Some(postgres) = self.postgres.get() {
            let started = Instant::now();
            let has_more = self.blocking(|this| this.postgres.get().is_some_and(PostgresReplica::step)).await;
            let alarm = postgres.health.lock().alarm("the PostgreSQL reporting database");
            set_alarm(&alarms, code::REPORTING_POSTGRES, alarm, "check the database, and [reporting] in the node file");
            if has_more {
                self.yield_to_calls(started).await;
            } else {
                sleep_until(aligned_deadline(limits::BATCH_INTERVAL)).await;
            }
        }
    }

    /// Feeds batches until none is left. False if some are left for later, or after an error.
    async fn drain_sqlite(self: &Arc<Self>, runtime: &Handle, alarms: &NodeAlarms) -> bool {
        loop {
            let (started, cursor) = (Instant::now(), self.progress().index);
            let this = Arc::clone(self);
            let result = join(runtime.spawn(async move { this.sqlite.step() })).await;
            let alarm = self.sqlite.health.lock().alarm("the reporting database");
            // The disk and the store have their own alarms.
            let alarm =
                alarm.filter(|_| !matches!(result, Err(ReportingDbError::LowDisk | ReportingDbError::Store(_))));
            set_alarm(alarms, code::REPORTING_FAILED, alarm, "check `strowger reporting status`");
            match result {
                Ok(progress) if !progress.is_current_without_bulk => {}
                Ok(progress) if !progress.is_current && self.cluster.is_bulk_writing() => {
                    // A cursor that moves during an import is racing the journal's limit.
                    if progress.index == cursor {
                        return false;
                    }
                }
                Ok(progress) if progress.has_work() => self.yield_to_calls(started).await,
                result => return result.is_ok(),
            }
        }
    }

    /// Throttles a backfill, or the rows of an import, to a third of a CPU core while calls are in progress.
    async fn yield_to_calls(&self, started: Instant) {
        let has_calls = !self.state.read().calls.is_empty();
        if has_calls {
            sleep((started.elapsed() * 2).min(limits::BATCH_INTERVAL)).await;
        }
    }
}

fn set_alarm(alarms: &NodeAlarms, code: &'static str, what: Option<String>, next: &str) {
    match what {
        Some(what) => alarms.warning(code, "reporting", what, next),
        None => alarms.clear(code, "reporting"),
    }
}
