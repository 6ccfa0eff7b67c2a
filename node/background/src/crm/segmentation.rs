//! Re-segments all customers after a rule change, after an import if there are percentile segments, and daily for
//! time-based rules.
//!
//! The leader computes segments from its replica and commits the changes in batches, together with a checkpoint from
//! which the next leader resumes. Calls have priority: while any are active, the job pauses for as long as each batch
//! took. It pauses longer during an import, which segments its own customers as they arrive.

use std::sync::Arc;
use std::time::{Duration, Instant};

use strowger_model::command::{Command, CrmChange, Reply};
use strowger_model::crm::segmentation::{
    SegmentationBatch, SegmentationRound, SegmentationRow, SegmentationRules, SegmentationStep, ThresholdScan,
    Thresholds, applied_index, read_segmentation,
};
use strowger_model::crm::{is_importing, keys, last_import};
use strowger_model::ports::{RowsRead, Table};
use strowger_model::site::Site;
use strowger_service::NodeContext;
use strowger_service::cluster::quorum::is_active_leader;
use strowger_supervisor::task;
use tokio::runtime::Handle;

use crate::crm::{limits, propose_paced};

/// The run was interrupted; this node or the next leader resumes it.
struct Interrupted;

/// Runs segmentation while this node leads.
pub async fn run(context: Arc<NodeContext>) {
    let mut ticker = crate::ticker(limits::SEGMENTATION_POLL_INTERVAL);
    loop {
        ticker.tick().await;
        let (index, was_leader) = (context.state.read().meta.index, is_active_leader(&context));
        run_once(&context).await;
        // Rules, imports and progress all arrive through the log, so wait for a new entry. A new leader that is still
        // waiting for its lease keeps polling instead.
        if was_leader || context.cluster.leader() != Some(context.cluster.node()) {
            context.until(|state| state.meta.index != index).await;
        }
    }
}

/// Advances segmentation if this node is the leader and a round is due. One invocation starts a round, and the next one
/// processes it.
pub async fn run_once(context: &Arc<NodeContext>) {
    if !is_active_leader(context) {
        return;
    }
    let sites: Vec<(u64, Arc<Site>)> = {
        let state = context.state.read();
        let sites = state.sites.values();
        sites.map(|row| (row.version, Arc::clone(&row.site))).collect()
    };
    for (version, site) in sites {
        let context_handle = Arc::clone(context);
        let job = task::spawn_blocking(move || {
            let segmenter = Segmenter {
                rows: context_handle.cluster.rows(),
                runtime: Handle::current(),
                context: &context_handle,
                version,
                site: &site,
            };
            // An interrupted run resumes on the next tick.
            let _ = segmenter.run();
        });
        if let Err(error) = job.await {
            tracing::error!(%error, "customer segmentation failed");
        }
    }
}

/// Segments a site's customers on a blocking thread.
struct Segmenter<'o> {
    context: &'o NodeContext,
    runtime: Handle,
    rows: Arc<dyn RowsRead + Send + Sync>,
    version: u64,
    site: &'o Site,
}

impl Segmenter<'_> {
    fn run(&self) -> Result<(), Interrupted> {
        let imported_at = last_import(&*self.rows, &self.site.tenant);
        let desired = SegmentationRound::for_site(self.site, self.context.now(), imported_at);
        match read_segmentation(&*self.rows, &self.site.tenant) {
            // A round in progress is finished first, even after midnight or an import. Otherwise frequent imports would
            // restart it forever.
            Some(row) if row.ended_at.is_none() && row.round.rules == desired.rules => self.resume(&row),
            Some(row) if row.round.covers(&desired) => Ok(()),
            Some(row) => self.begin(desired, &row.thresholds),
            None => self.begin(desired, &Thresholds::new()),
        }
    }

    /// True if the tenant has no customers.
    fn is_empty(&self) -> bool {
        let prefix = keys::customers(&self.site.tenant);
        let first = self.rows.scan(Table::Customer, &prefix, None, 1);
        first.is_empty()
    }

    /// Starts a round, after computing the thresholds of any percentile segments.
    fn begin(&self, round: SegmentationRound, previous: &Thresholds) -> Result<(), Interrupted> {
        if self.is_empty() {
            return Ok(());
        }
        let rules = SegmentationRules::new(self.site, previous);
        let mut thresholds = Thresholds::new();
        if rules.has_percentile_segments() {
            let (mut scan, now) = (ThresholdScan::default(), self.context.now());
            while !self.throttled(|| scan.advance(&*self.rows, &rules, now, limits::SEGMENTATION_BATCH))? {}
            thresholds = scan.thresholds(&rules, previous);
        }
        self.commit(SegmentationStep::Begin { round, thresholds })
    }

    /// Resumes after the last scanned customer, and runs the round to completion.
    fn resume(&self, row: &SegmentationRow) -> Result<(), Interrupted> {
        let rules = SegmentationRules::new(self.site, &row.thresholds);
        let mut batch = SegmentationBatch::resume_from(row, applied_index(&*self.rows));
        loop {
            let now = self.context.now();
            let advance = |batch: &mut SegmentationBatch| {
                let is_complete = batch.advance(&*self.rows, &rules, now, limits::SEGMENTATION_BATCH);
                is_complete || batch.scanned >= limits::SEGMENTATION_CHECKPOINT_ROWS
            };
            while !self.throttled(|| advance(&mut batch))? {}
            let next = batch.next(applied_index(&*self.rows));
            let is_last = batch.is_last;
            self.commit(SegmentationStep::Batch(batch))?;
            if is_last {
                return Ok(());
            }
            batch = next;
        }
    }

    /// Runs `work`, then pauses if calls or an import are active.
    fn throttled<T>(&self, work: impl FnOnce() -> T) -> Result<T, Interrupted> {
        let is_current_site = || {
            let state = self.context.state.read();
            let site = state.sites.get(&self.site.tenant);
            site.is_some_and(|site| site.version == self.version)
        };
        if self.context.stop.is_cancelled() || !is_active_leader(self.context) || !is_current_site() {
            return Err(Interrupted);
        }
        let started = Instant::now();
        let result = work();
        let elapsed = started.elapsed();
        let recent = (self.context.now(), limits::IMPORT_ACTIVE_WINDOW_MS);
        let pause = if is_importing(&*self.rows, &self.site.tenant, recent) {
            elapsed * limits::SEGMENTATION_IMPORT_PAUSE_FACTOR
        } else if self.context.state.read().calls.is_empty() {
            Duration::ZERO
        } else {
            elapsed
        };
        std::thread::sleep(pause.min(limits::SEGMENTATION_PAUSE_MAX));
        Ok(result)
    }

    fn commit(&self, step: SegmentationStep) -> Result<(), Interrupted> {
        let command = Command::crm(self.site.tenant.clone(), CrmChange::Resegment { site_version: self.version, step });
        let proposal = propose_paced(self.context, &command, limits::SEGMENTATION_COMMIT_DEADLINE);
        let proposal = self.context.stop.run_until_cancelled(proposal);
        match self.runtime.block_on(proposal) {
            Some(Ok(Reply::Done)) => Ok(()),
            // Another node has advanced the round, or the site has changed. If the outcome is unknown, the next run
            // reads the committed checkpoint.
            Some(Ok(_) | Err(_)) | None => Err(Interrupted),
        }
    }
}
