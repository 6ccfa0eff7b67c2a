//! The PostgreSQL replica, which any configured node can write to.
//!
//! Each write transaction locks the row in `strowger._feed` and reads the checkpoint from it. This provides fencing:
//! nodes keep no checkpoint between transactions, so a former writer cannot overwrite newer rows. The writer's lease
//! only avoids lock contention.
//!
//! A node writes only if its snapshot includes the entry that the checkpoint has `seen`. The server aborts the
//! transaction of a frozen node after 5 s. The lease is independent of Raft leadership, so any node that reaches the
//! server can take over.

mod schema;
mod session;
mod sink;
mod tls;

use std::time::{Duration, Instant};

use parking_lot::{FairMutex, Mutex};
use strowger_cluster::Cluster;
use strowger_model::ids::NodeId;
use strowger_platform::config::reporting::PostgresConfig;
use strowger_state::SharedState;
use tokio_postgres::types::Type;
use tokio_util::sync::CancellationToken;

use self::schema::Catalog;
use self::session::Session;
use crate::feed::{self, Checkpoint, Progress, ReportingDbError, limits};
use crate::health::Health;

pub(crate) struct PostgresReplica {
    cluster: Cluster,
    state: SharedState,
    config: PostgresConfig,
    stop: CancellationToken,
    session: FairMutex<Option<Session>>,
    pub health: Mutex<Health>,
}

/// The row in `strowger._feed`. Ages are measured by the server's clock.
struct Control {
    cluster: String,
    writer: String,
    since_write: Duration,
    since_sync: Duration,
    layout: String,
    checkpoint: Option<Checkpoint>,
}

impl PostgresReplica {
    pub fn new(cluster: Cluster, state: SharedState, config: PostgresConfig, stop: CancellationToken) -> Self {
        Self { cluster, state, config, stop, session: FairMutex::default(), health: Mutex::default() }
    }

    /// Writes one batch if this node is the writer, and otherwise reads the writer's progress. Returns true if this
    /// node has more to write.
    pub fn step(&self) -> bool {
        let started = Instant::now();
        let outcome = self.transaction(|session| self.feed(session));
        let mut health = self.health.lock();
        match outcome {
            Ok((control, has_more)) => {
                let progress = control.checkpoint.map_or_else(Progress::default, |checkpoint| checkpoint.progress(0));
                health.record(started, &Ok(progress));
                health.behind_since = started.checked_sub(control.since_sync);
                health.other_writer =
                    Some(control.writer).filter(|writer| !writer.is_empty() && *writer != self.node());
                has_more
            }
            Err(error) => {
                health.record(started, &Err(error));
                false
            }
        }
    }

    /// Clears the checkpoint, so that the writer rewrites all rows in place. `take_over` allows overwriting another
    /// cluster's data.
    pub fn resync(&self, take_over: bool) -> Result<(), ReportingDbError> {
        let cluster = self.cluster.cluster_id().to_string();
        self.transaction(|session| {
            schema::bootstrap(session, &cluster)?;
            if let Some(control) = Control::read(session, "FOR UPDATE")?.filter(|_| !take_over) {
                control.check_cluster(&cluster)?;
            }
            let sql = "UPDATE strowger._feed SET cluster = $1, is_complete = false, layout = '', checkpoint = ''";
            session.query(sql, &[(&cluster, Type::TEXT)])
        })?;
        self.health.lock().restart();
        Ok(())
    }

    fn transaction<T>(
        &self,
        work: impl FnOnce(&mut Session) -> Result<T, ReportingDbError>,
    ) -> Result<T, ReportingDbError> {
        let mut slot = self.session.lock();
        let mut session = match slot.take() {
            Some(session) => session,
            None => Session::connect(&self.config, &self.stop)?,
        };
        session.begin()?;
        let result = work(&mut session)?;
        session.execute_batch("COMMIT")?;
        *slot = Some(session);
        Ok(result)
    }

    fn feed(&self, session: &mut Session) -> Result<(Control, bool), ReportingDbError> {
        let cluster = self.cluster.cluster_id().to_string();
        schema::bootstrap(session, &cluster)?;
        let deleted = || ReportingDbError::Postgres("the row of strowger._feed was deleted".to_owned());
        let observed = Control::read(session, "")?.ok_or_else(deleted)?;
        observed.check_cluster(&cluster)?;
        if self.may_write(&observed)
            && let Some(mut locked) = Control::read(session, "FOR UPDATE SKIP LOCKED")?
            && self.may_write(&locked)
        {
            locked.check_cluster(&cluster)?;
            let has_more = self.write(session, &mut locked)?;
            return Ok((locked, has_more));
        }
        Ok((observed, false))
    }

    fn may_write(&self, control: &Control) -> bool {
        let is_vacant = control.writer.is_empty() || control.since_write > limits::WRITER_LEASE;
        (is_vacant || control.writer == self.node())
            && self.cluster.lease_valid()
            && self.cluster.unavailable().is_none()
    }

    fn write(&self, session: &mut Session, control: &mut Control) -> Result<bool, ReportingDbError> {
        let catalog = Catalog::read(session)?;
        if catalog.fingerprint() != control.layout {
            catalog.migrate(session)?;
            control.layout = Catalog::read(session)?.fingerprint();
            control.checkpoint = None;
        }
        let view = self.cluster.journal()?;
        let index = view.position().index;
        let mut checkpoint = match &control.checkpoint {
            Some(stored) if view.can_resume(stored.cursor, stored.seen) => stored.clone(),
            // The replica already reflects log entries that are not yet visible on this node, so wait for them.
            Some(stored) if stored.seen.index > index && !self.is_lost(stored.seen.index, control) => {
                return Ok(false);
            }
            _ => {
                tracing::info!("backfilling the reporting database in PostgreSQL");
                Checkpoint::start(&view)
            }
        };
        let site = feed::current_site(&self.state);
        feed::advance(session, &mut checkpoint, &view, site.as_deref(), true, feed::Coverage::All)?;
        let progress = checkpoint.progress(index);
        control.writer = self.node();
        session.query(
            "UPDATE strowger._feed SET writer = $1, layout = $2, checkpoint = $3, is_complete = $4,
                 written_at = clock_timestamp(), synced_at = CASE WHEN $5 THEN now() ELSE synced_at END",
            &[
                (&control.writer, Type::TEXT),
                (&control.layout, Type::TEXT),
                (&checkpoint.to_json(), Type::TEXT),
                (&(site.is_some() && checkpoint.is_complete()), Type::BOOL),
                (&progress.is_current, Type::BOOL),
            ],
        )?;
        if progress.is_current {
            control.since_sync = Duration::ZERO;
        }
        control.checkpoint = Some(checkpoint);
        Ok(progress.has_work())
    }

    /// True if the entry at `index` will never reach this node, because `recover` discarded it.
    fn is_lost(&self, index: u64, control: &Control) -> bool {
        index > self.cluster.stats().last_log
            && (self.cluster.is_caught_up_leader() || control.since_write > limits::LOST_LOG_AFTER)
    }

    fn node(&self) -> String {
        NodeId(self.cluster.node()).to_string()
    }
}

impl Control {
    fn read(session: &mut Session, lock: &str) -> Result<Option<Self>, ReportingDbError> {
        let sql = format!(
            "SELECT cluster, writer, layout, checkpoint,
                 (extract(epoch FROM clock_timestamp() - written_at) * 1000)::bigint,
                 (extract(epoch FROM clock_timestamp() - synced_at) * 1000)::bigint
             FROM strowger._feed {lock}"
        );
        let Some(row) = session.query(&sql, &[])?.pop() else {
            return Ok(None);
        };
        // A clock that steps back must not extend the lease.
        let age = |ms: i64| Duration::from_millis(ms.unsigned_abs());
        Ok(Some(Self {
            cluster: row.try_get(0)?,
            writer: row.try_get(1)?,
            layout: row.try_get(2)?,
            checkpoint: Checkpoint::from_json(row.try_get(3)?),
            since_write: age(row.try_get(4)?),
            since_sync: age(row.try_get(5)?),
        }))
    }

    fn check_cluster(&self, cluster_id: &str) -> Result<(), ReportingDbError> {
        if self.cluster == cluster_id {
            return Ok(());
        }
        Err(ReportingDbError::OtherCluster(self.cluster.clone()))
    }
}
