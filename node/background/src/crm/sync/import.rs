//! Imports the rows of a synced table in batches, pausing after each to give calls priority.

use std::collections::{BTreeSet, HashSet};
use std::hash::{BuildHasher, RandomState};
use std::sync::Arc;
use std::time::{Duration, Instant};

use strowger_api::CustomerLine;
use strowger_model::command::{Command, CrmChange, ImportBatch, Reply};
use strowger_model::crm::customer::read_customer;
use strowger_model::crm::merge::read_merged;
use strowger_model::crm::{Profile, RejectedRow};
use strowger_model::limits::{IMPORT_COLUMNS, IMPORT_TEXT_BYTES};
use strowger_model::number::E164;
use strowger_model::ports::RowsRead;
use strowger_service::NodeContext;
use strowger_service::cluster::quorum::is_active_leader;
use strowger_service::crm::customers::profile_from_line;
use strowger_service::crm::erased_people::ErasedPeople;
use strowger_service::outbound::do_not_call;
use tokio::runtime::Handle;

use super::SyncJob;
use crate::crm::{limits, propose_paced};

#[derive(Debug, PartialEq, Eq)]
pub enum SyncAbort {
    Failed(String),
    /// This node or the next leader runs the sync again.
    Interrupted,
}

pub struct SyncImporter<'o> {
    pub context: &'o NodeContext,
    pub job: &'o SyncJob,
    runtime: Handle,
    rows: Arc<dyn RowsRead + Send + Sync>,
    erased: ErasedPeople,
    deadline: Instant,
    /// Hashes of the ids received so far.
    seen: HashSet<u64>,
    hasher: RandomState,
    rejected: u64,
    /// Numbers to put on the DNC list before the batch.
    opt_outs: Vec<E164>,
    /// The rows that are not committed yet.
    batch: ImportBatch,
}

impl<'o> SyncImporter<'o> {
    pub fn new(context: &'o NodeContext, job: &'o SyncJob) -> Self {
        Self {
            context,
            job,
            runtime: Handle::current(),
            rows: context.cluster.rows(),
            erased: ErasedPeople::read(context, &*context.cluster.rows(), &job.tenant),
            deadline: Instant::now() + limits::SYNC_TIMEOUT,
            seen: HashSet::new(),
            hasher: RandomState::new(),
            rejected: 0,
            opt_outs: Vec::new(),
            batch: ImportBatch { import: job.name.import_id(), restart: true, ..ImportBatch::default() },
        }
    }

    /// Blocks on a source operation with a timeout, capped at the sync's deadline so that a slow source cannot starve
    /// other syncs.
    pub fn block_on_source<T>(
        &self,
        timeout: Duration,
        operation: impl Future<Output = Result<T, String>>,
    ) -> Result<T, SyncAbort> {
        let stop = &self.context.stop;
        let timeout = timeout.min(self.deadline.saturating_duration_since(Instant::now()));
        let cancellable = async {
            let operation = tokio::time::timeout(timeout, operation);
            stop.run_until_cancelled(operation).await
        };
        match self.runtime.block_on(cancellable) {
            None => Err(SyncAbort::Interrupted),
            Some(Err(_)) => Err(SyncAbort::Failed("the source timed out".to_owned())),
            Some(Ok(result)) => result.map_err(SyncAbort::Failed),
        }
    }

    /// Adds the next row, or its parse error. `columns` lists the customer fields that the source provides.
    pub fn add_row(
        &mut self,
        columns: &BTreeSet<String>,
        line: u64,
        row: Result<CustomerLine, String>,
    ) -> Result<(), SyncAbort> {
        if self.batch.columns != *columns {
            if columns.len() > IMPORT_COLUMNS {
                let what = format!("the source has more than {IMPORT_COLUMNS} columns");
                return Err(SyncAbort::Failed(what));
            }
            if self.batch.count > 0 {
                self.commit(None)?;
            }
            self.batch.columns.clone_from(columns);
        }
        match row.and_then(|row| self.parse_if_changed(row)) {
            Ok(Some(profile)) => self.batch.rows.push(profile),
            Ok(None) => self.batch.unchanged += 1,
            Err(reason) => {
                let mut reason = reason.replace(char::is_control, " ");
                reason.truncate(reason.floor_char_boundary(IMPORT_TEXT_BYTES));
                self.batch.rejects.push(RejectedRow { line, reason });
                self.rejected += 1;
            }
        }
        self.batch.count += 1;
        let changes = self.batch.rows.len() + self.batch.rejects.len();
        let is_full = changes >= limits::IMPORT_COMMAND_ROWS || self.batch.unchanged >= limits::SYNC_CHECKPOINT_ROWS;
        if is_full {
            self.commit(None)?;
        }
        let what = if self.rejected > limits::SYNC_MAX_REJECTED_ROWS {
            format!("more than {} rows were rejected", limits::SYNC_MAX_REJECTED_ROWS)
        } else if self.batch.offset + self.batch.count > limits::SYNC_MAX_ROWS {
            format!("the source has more than {} rows", limits::SYNC_MAX_ROWS)
        } else {
            return Ok(());
        };
        Err(SyncAbort::Failed(what))
    }

    /// Parses a row. Returns `None` if it is unchanged, or if its customer was merged into another one, since every
    /// sync would otherwise commit that row to no effect.
    fn parse_if_changed(&mut self, row: CustomerLine) -> Result<Option<Profile>, String> {
        let id = row.id.trim().to_owned();
        let with_id = |reason: String| {
            if id.is_empty() {
                return reason;
            }
            let id: String = id.chars().take(40).collect();
            format!("customer {id}: {reason}")
        };
        if !self.seen.insert(self.hasher.hash_one(&id)) && !id.is_empty() {
            return Err(with_id("duplicate ID".to_owned()));
        }
        let profile = profile_from_line(&self.job.site, row).map_err(with_id)?;
        self.opt_outs.extend(do_not_call::unlisted_numbers(&*self.rows, &self.job.tenant, &profile));
        if self.erased.would_restore(&*self.rows, &profile) {
            // The reason is stored, so it must not name them.
            return Err("this person was erased; delete them in the source, or add the customer again".to_owned());
        }
        let existing = read_customer(&*self.rows, &self.job.tenant, &profile.id);
        if let Some(existing) = existing {
            if existing.source_hashes.get(&self.batch.import) == Some(&profile.digest()) {
                return Ok(None);
            }
            let merged = profile.clone().overlay(&existing.profile, &self.batch.columns);
            merged.check().map_err(with_id)?;
        } else if read_merged(&*self.rows, &self.job.tenant, &profile.id).is_some() {
            return Ok(None);
        }
        Ok(Some(profile))
    }

    /// Completes the sync. `watermark` is the source's current watermark, and `previous` that of the last sync.
    ///
    /// The watermark does not advance while any row is rejected. Otherwise the row would drop out of the reject list,
    /// and would not be fetched again once it became acceptable.
    pub fn finish(mut self, watermark: &str, previous: Option<&str>) -> Result<(), SyncAbort> {
        let watermark = if self.rejected == 0 { watermark } else { previous.unwrap_or_default() };
        self.commit(Some(self.job.encode_watermark(watermark)))
    }

    /// Commits the pending rows. The last batch carries the watermark.
    fn commit(&mut self, watermark: Option<String>) -> Result<(), SyncAbort> {
        let context = self.context;
        if context.stop.is_cancelled() || !is_active_leader(context) {
            return Err(SyncAbort::Interrupted);
        }
        if Instant::now() > self.deadline {
            return Err(SyncAbort::Failed("the sync timed out".to_owned()));
        }
        if !context.facade.has_disk_space() {
            let reason = "the nodes' disks are nearly full, so writes are rejected";
            return Err(SyncAbort::Failed(reason.to_owned()));
        }
        let next = ImportBatch {
            import: self.batch.import.clone(),
            offset: self.batch.offset + self.batch.count,
            columns: self.batch.columns.clone(),
            ..ImportBatch::default()
        };
        let mut batch = std::mem::replace(&mut self.batch, next);
        batch.last = watermark.is_some();
        batch.watermark = watermark.unwrap_or_default();
        for change in
            do_not_call::global_list_changes(&std::mem::take(&mut self.opt_outs), do_not_call::CUSTOMER_DNC_REASON)
        {
            self.propose(change)?;
        }
        self.propose(CrmChange::Import(batch))
    }

    fn propose(&self, change: CrmChange) -> Result<(), SyncAbort> {
        let context = self.context;
        let command = Command::crm(self.job.tenant.clone(), change);
        let proposal = propose_paced(context, &command, limits::IMPORT_COMMIT_DEADLINE);
        let proposal = context.stop.run_until_cancelled(proposal);
        match self.runtime.block_on(proposal) {
            Some(Ok(Reply::Refused(reason))) => Err(SyncAbort::Failed(reason.to_string())),
            // The cluster is busy, so fail and back off rather than query the source again immediately.
            Some(Err(reason)) => Err(SyncAbort::Failed(reason.to_string())),
            Some(Ok(_)) => Ok(()),
            None => Err(SyncAbort::Interrupted),
        }
    }
}
