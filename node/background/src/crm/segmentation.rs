//! Sorts all customers anew after a change of the rules in the site, after an import if there is a segment of the best,
//! and once a day, because time passes.
//!
//! The leader works them out from its copy of the rows and commits what has changed, some customers at a time. How far
//! it has come is committed as well: the next leader goes on there. Calls go before: while there are any, the work
//! rests as long as it has lasted. It rests longer while a file is imported: those customers are sorted as they come.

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

/// The work has ended early: another node goes on, or this one later.
struct Left;

/// Sorts customers for ever, as long as this node leads.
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

/// Goes on with sorting all customers, if this node leads and they are not sorted. A look at all of them begins with
/// one turn, and the next one goes through with it.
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
            // If it was left, the next turn goes on.
            let _ = sorter.sort();
        });
        if let Err(error) = sorting.await {
            tracing::error!(%error, "customer segmentation failed");
        }
    }
}

/// Sorts the customers of a site, on a thread that may block.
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
            // One that lasts beyond midnight, or during which a file was imported, is ended first. With a file every
            // few minutes it would otherwise never end.
            Some(row) if row.ended_at.is_none() && row.round.rules == wanted.rules => self.go_on(&row),
            Some(row) if row.round.covers(&wanted) => Ok(()),
            Some(row) => self.begin(wanted, &row.thresholds),
            None => self.begin(wanted, &Thresholds::new()),
        }
    }

    /// True if nobody is there to be sorted.
    fn is_empty(&self) -> bool {
        let all = keys::customers(&self.site.tenant);
        let first = self.rows.scan(Table::Customer, &all, None, 1);
        first.is_empty()
    }

    /// Begins with the first customer. Before that, it looks from which values on customers are among the best.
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

    /// Goes on behind the last customer who was looked at, until nobody is left.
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

    /// Does some work, and rests afterwards if there are calls or an import.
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
            // Another node has gone on, or another site is in force. Without an answer, the rows say how far it is.
            Some(Ok(_) | Err(_)) | None => Err(Left),
        }
    }
}
