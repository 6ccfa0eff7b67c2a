//! Lead lists. A list is a small row held in memory, and its leads are tasks stored on disk.
//!
//! Waiting leads are indexed by **partition**: a list has one partition for each set of calling hours, and separate
//! ones for priority leads. The list's row stores the first lead of each partition. The dialler therefore never scans
//! the tombstones of leads that were already dialled, and can skip a paused list or a closed time zone without reading
//! its leads.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::encoding::decode_row;
use crate::ids::{CampaignName, ListId, TaskId, TenantId};
use crate::limits;
use crate::outbound::campaign::TaskCounts;
use crate::outbound::task::{Task, keys};
use crate::ports::{RowsRead, Table};
use crate::time::TimeMs;

/// The list of leads that are loaded without naming one.
pub const DEFAULT_LIST: &str = "default";

pub type ListKey = (TenantId, CampaignName, ListId);

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct LeadList {
    pub id: ListId,
    pub tenant: TenantId,
    pub campaign: CampaignName,
    /// Its name within the campaign.
    pub name: String,
    /// Lists with a higher priority are dialled first.
    pub priority: i32,
    /// Its leads are not contacted.
    pub is_paused: bool,
    /// When its open leads are closed.
    pub expires_at: Option<TimeMs>,
    pub created_at: TimeMs,
    /// When it or a lead was last changed.
    pub changed_at: TimeMs,
    /// Incremented by each command, so that a node can tell when it has applied one.
    pub revision: u64,
    /// The headings of its files, in order.
    pub columns: Vec<String>,
    /// The counters of the leads that it dials.
    pub counts: ListCounts,
    /// The partitions that have waiting leads.
    #[serde(rename = "lanes")]
    pub partitions: Vec<LeadPartition>,
    /// The running bulk operation.
    pub sweep: Option<ListSweep>,
    /// Leads that the latest recycle has reopened.
    pub recycled: u64,
    /// Leads that the latest recycle selected, but could not reopen.
    pub not_recycled: u64,
    /// The counters of its leads that another list dials.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub shared: ListCounts,
    /// Its settings have changed, so a [`SweepAction::Reassign`] is pending.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub needs_reassign: bool,
}

/// The counters of a list. Leads that retention or an erasure has deleted still count.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ListCounts {
    /// Leads by state.
    pub tasks: TaskCounts,
    /// Leads with at least one attempt.
    pub attempted: u64,
    pub converted: u64,
    /// Leads by [`Task::lead_result`].
    pub results: BTreeMap<String, u64>,
}

/// The waiting leads of a list that share their calling hours and priority.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "Lane")]
pub struct LeadPartition {
    /// See [`Lead::zone`](crate::outbound::lead::Lead::zone).
    pub zone: u32,
    /// It holds priority leads.
    pub is_priority: bool,
    /// When its first lead is due.
    pub due: TimeMs,
    /// Its first lead.
    pub head: TaskId,
    /// Its calling hours were closed, and are not checked again before this time.
    pub closed_until: TimeMs,
}

/// A bulk operation, which visits a list's leads in steps.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ListSweep {
    pub action: SweepAction,
    /// The line and id of the last visited lead.
    pub after: Option<(u64, TaskId)>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum SweepAction {
    /// Reopens the selected leads.
    Recycle(RecycleFilter),
    /// Closes the open leads.
    Expire,
    /// Deletes the leads, then the list.
    Delete,
    /// Moves each lead that is on several lists to the one that should dial it.
    Reassign,
}

/// Selects the leads that match any of its entries.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RecycleFilter {
    /// Values of [`Task::lead_result`].
    pub results: Vec<String>,
    /// Outcomes of the last call, or their groups.
    pub outcomes: Vec<String>,
    /// File statuses that have finished a lead.
    pub statuses: Vec<String>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum ListError {
    #[error("list {0} has expired")]
    Expired(String),
    /// A bulk operation is running.
    #[error("list {0} is still being recycled, closed or deleted")]
    Busy(String),
    /// See [`limits::LISTS_PER_CAMPAIGN`].
    #[error("a campaign can have at most {} lists", limits::LISTS_PER_CAMPAIGN)]
    TooManyLists,
    /// See [`limits::LIST_COLUMNS`].
    #[error("a list can have at most {} columns", limits::LIST_COLUMNS)]
    TooManyColumns,
    #[error("list {0} has no import that can be undone")]
    NothingToUndo(String),
    #[error("an import into list {0} is being undone")]
    Undoing(String),
}

impl LeadList {
    pub fn new((tenant, campaign, id): ListKey, name: String, now: TimeMs) -> Self {
        Self { id, tenant, campaign, name, created_at: now, changed_at: now, ..Self::default() }
    }

    pub fn list_key(&self) -> ListKey {
        (self.tenant.clone(), self.campaign.clone(), self.id)
    }

    /// True while its leads are being deleted.
    pub fn is_deleted(&self) -> bool {
        self.sweep.as_ref().is_some_and(|sweep| sweep.action == SweepAction::Delete)
    }

    /// True once it has expired or was deleted.
    pub fn has_ended(&self, now: TimeMs) -> bool {
        self.is_deleted() || self.expires_at.is_some_and(|at| at <= now)
    }

    /// True while its leads may be contacted.
    pub fn is_active(&self, now: TimeMs) -> bool {
        !self.is_paused && !self.has_ended(now)
    }

    /// The prefix of a partition's index rows.
    pub fn partition_prefix(&self, partition: &LeadPartition) -> Vec<u8> {
        keys::lead_partition(&self.tenant, self.id, partition.zone, partition.is_priority)
    }

    /// Appends the missing headings, all or nothing.
    pub fn add_columns<'h>(&mut self, headings: impl IntoIterator<Item = &'h String>) -> Result<(), ListError> {
        let previous_len = self.columns.len();
        for heading in headings {
            if !self.columns.contains(heading) {
                self.columns.push(heading.clone());
            }
            if self.columns.len() > limits::LIST_COLUMNS {
                self.columns.truncate(previous_len);
                return Err(ListError::TooManyColumns);
            }
        }
        Ok(())
    }

    /// Counts a lead, and adds it to its partition.
    pub fn add_lead(&mut self, task: &Task) {
        self.counts.add(task);
        if !task.is_waiting() {
            return;
        }
        let (due, head) = (task.claimable_at(), task.id);
        let (zone, is_priority) = (task.lead.zone, task.lead.is_priority);
        let mut partitions = self.partitions.iter_mut();
        match partitions.find(|partition| (partition.zone, partition.is_priority) == (zone, is_priority)) {
            Some(partition) => (partition.due, partition.head) = (partition.due, partition.head).min((due, head)),
            None => self.partitions.push(LeadPartition { zone, is_priority, due, head, closed_until: TimeMs(0) }),
        }
    }

    /// The reverse of [`Self::add_lead`].
    pub fn remove_lead(&mut self, rows: &(impl RowsRead + ?Sized), task: &Task) {
        self.counts.remove(task);
        self.advance_past(rows, task.id);
    }

    /// If this lead is the head of a partition, advances the partition to the next lead.
    pub fn advance_past(&mut self, rows: &(impl RowsRead + ?Sized), id: TaskId) {
        let Some(index) = self.partitions.iter().position(|partition| partition.head == id) else {
            return;
        };
        let partition = self.partitions[index];
        let prefix = self.partition_prefix(&partition);
        // Starting after the old head avoids the tombstones of the leads already dialled.
        let after = keys::by_time(prefix.clone(), partition.due, id);
        let next = rows.scan(Table::TaskIndex, &prefix, Some(&after), 1).pop();
        if let Some((due, head)) = next.and_then(|(key, _)| keys::time_of(&key).zip(keys::id_of(&key))) {
            self.partitions[index] = LeadPartition { due, head, ..partition };
        } else {
            self.partitions.remove(index);
        }
    }
}

impl LeadPartition {
    /// When the dialler next polls this partition.
    pub fn ready_at(&self) -> TimeMs {
        self.due.max(self.closed_until)
    }
}

impl ListCounts {
    pub fn add(&mut self, task: &Task) {
        self.tasks.add(task);
        self.adjust(task, 1);
    }

    pub fn remove(&mut self, task: &Task) {
        self.tasks.remove(task);
        self.adjust(task, -1);
    }

    fn adjust(&mut self, task: &Task, sign: i64) {
        let result = self.results.entry(task.lead_result().to_owned()).or_default();
        for (counter, applies) in
            [(result, true), (&mut self.attempted, task.is_attempted()), (&mut self.converted, task.is_converted())]
        {
            *counter = counter.saturating_add_signed(sign * i64::from(applies));
        }
        self.results.retain(|_, counter| *counter > 0);
    }
}

impl Task {
    pub fn list_key(&self) -> Option<ListKey> {
        let id = self.lead.list?;
        Some((self.tenant.clone(), self.campaign.clone(), id))
    }
}

/// A campaign's stored lists, oldest first.
pub fn read_lists(rows: &(impl RowsRead + ?Sized), tenant: &TenantId, campaign: &CampaignName) -> Vec<LeadList> {
    let stored = rows.scan(Table::LeadList, &keys::lists(tenant, campaign), None, limits::LISTS_PER_CAMPAIGN);
    stored.iter().filter_map(|(_, row)| decode_row(row)).collect()
}
