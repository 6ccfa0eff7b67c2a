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
struct Left;

/// Runs segmentation while this node leads.
pub async fn run(context: Arc<NodeContext>) {
    let mut every = crate::ticker(limits::SORT_LOOK);
    loop {
        every.tick().await;
        let (index, has_led) = (context.state.read().meta.index, is_active_leader(&context));
        run_once(&context).await;
        // Rules, imports and progress all come through the log. A new leader may still lack its lease.
        if has_led || context.cluster.leader() != Some(context.cluster.node()) {
            context.until(|state| state.meta.index != index).await;
        }
    }
}

/// Advances segmentation if this node leads and a round is due. One call begins a round, and the next one runs it.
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
        let own = Arc::clone(context);
        let sorting = task::spawn_blocking(move || {
            let sorter =
                Sorter { rows: own.cluster.rows(), runtime: Handle::current(), context: &own, version, site: &site };
            // An interrupted run resumes on the next tick.
            let _ = sorter.sort();
        });
        if let Err(error) = sorting.await {
            tracing::error!(%error, "customer segmentation failed");
        }
    }
}

/// Segments a site's customers on a blocking thread.
struct Sorter<'o> {
    context: &'o NodeContext,
    runtime: Handle,
    rows: Arc<dyn RowsRead + Send + Sync>,
    version: u64,
    site: &'o Site,
}

impl Sorter<'_> {
    fn sort(&self) -> Result<(), Left> {
        let imported_at = last_import(&*self.rows, &self.site.tenant);
        let wanted = SegmentationRound::for_site(self.site, self.context.now(), imported_at);
        match read_segmentation(&*self.rows, &self.site.tenant) {
            // A round in progress is finished first, even after midnight or an import. Otherwise frequent imports would
            // restart it forever.
            Some(row) if row.ended_at.is_none() && row.round.rules == wanted.rules => self.go_on(&row),
            Some(row) if row.round.covers(&wanted) => Ok(()),
            Some(row) => self.begin(wanted, &row.thresholds),
            None => self.begin(wanted, &Thresholds::new()),
        }
    }

    /// True if the tenant has no customers.
    fn is_empty(&self) -> bool {
        let all = keys::customers(&self.site.tenant);
        let first = self.rows.scan(Table::Customer, &all, None, 1);
        first.is_empty()
    }

    /// Starts a round, after computing the thresholds of any percentile segments.
    fn begin(&self, round: SegmentationRound, before: &Thresholds) -> Result<(), Left> {
        if self.is_empty() {
            return Ok(());
        }
        let rules = SegmentationRules::new(self.site, before);
        let mut thresholds = Thresholds::new();
        if rules.has_percentile_segments() {
            let (mut weighing, now) = (ThresholdScan::default(), self.context.now());
            while !self.work(|| weighing.advance(&*self.rows, &rules, now, limits::SORT_PAGE))? {}
            thresholds = weighing.thresholds(&rules, before);
        }
        self.commit(SegmentationStep::Begin { round, thresholds })
    }

    /// Resumes after the last scanned customer, and runs the round to completion.
    fn go_on(&self, row: &SegmentationRow) -> Result<(), Left> {
        let rules = SegmentationRules::new(self.site, &row.thresholds);
        let mut portion = SegmentationBatch::resume_from(row, applied_index(&*self.rows));
        loop {
            let now = self.context.now();
            let look = |portion: &mut SegmentationBatch| {
                let is_complete = portion.advance(&*self.rows, &rules, now, limits::SORT_PAGE);
                is_complete || portion.looked >= limits::SORT_NOTED
            };
            while !self.work(|| look(&mut portion))? {}
            let next = portion.next(applied_index(&*self.rows));
            let is_last = portion.is_last;
            self.commit(SegmentationStep::Portion(portion))?;
            if is_last {
                return Ok(());
            }
            portion = next;
        }
    }

    /// Runs `work`, then pauses if calls or an import are active.
    fn work<T>(&self, work: impl FnOnce() -> T) -> Result<T, Left> {
        let is_in_force = || {
            let state = self.context.state.read();
            let site = state.sites.get(&self.site.tenant);
            site.is_some_and(|site| site.version == self.version)
        };
        if self.context.stop.is_cancelled() || !is_active_leader(self.context) || !is_in_force() {
            return Err(Left);
        }
        let begun = Instant::now();
        let done = work();
        let took = begun.elapsed();
        let recent = (self.context.now(), limits::SORT_IMPORT_MS);
        let rest = if is_importing(&*self.rows, &self.site.tenant, recent) {
            took * limits::SORT_IMPORT_REST
        } else if self.context.state.read().calls.is_empty() {
            Duration::ZERO
        } else {
            took
        };
        std::thread::sleep(rest.min(limits::SORT_REST_MAX));
        Ok(done)
    }

    fn commit(&self, step: SegmentationStep) -> Result<(), Left> {
        let command = Command::crm(self.site.tenant.clone(), CrmChange::Sort { site_version: self.version, step });
        let committing = propose_paced(self.context, &command, limits::SORT_COMMIT_DEADLINE);
        let committing = self.context.stop.run_until_cancelled(committing);
        match self.runtime.block_on(committing) {
            Some(Ok(Reply::Done)) => Ok(()),
            // Another node has advanced the round, or the site has changed. If the outcome is unknown, the next run
            // reads the committed checkpoint.
            Some(Ok(_) | Err(_)) | None => Err(Left),
        }
    }
}
