//! Views of lead lists, and of the lead data of tasks.

use strowger_api as api;
use strowger_model::ids::{CampaignName, TaskId, TenantId};
use strowger_model::outbound::import_journal::LeadUndo;
use strowger_model::outbound::lead::Lead;
use strowger_model::outbound::list::{LeadList, SweepAction, read_lists};
use strowger_model::outbound::task::keys;
use strowger_model::ports::{RowsRead, Table};
use strowger_model::time::TimeMs;

use crate::limits::FUTURE_TASKS_SCAN_MAX;

/// A list with its counters.
pub fn list(row: &LeadList, now: TimeMs) -> api::LeadList {
    let state = match row {
        _ if row.is_deleted() => "deleted",
        _ if row.has_ended(now) => "expired",
        _ if row.is_paused => "paused",
        _ => "active",
    };
    let operation = row.sweep.as_ref().map(|sweep| match sweep.action {
        SweepAction::Recycle(_) => "recycle",
        SweepAction::Expire => "expire",
        SweepAction::Delete => "delete",
        SweepAction::Reassign => "reassign",
    });
    let mut results = row.counts.results.clone();
    for (result, count) in &row.shared.results {
        *results.entry(result.clone()).or_default() += count;
    }
    api::LeadList {
        campaign: row.campaign.to_string(),
        name: row.name.clone(),
        state: state.to_owned(),
        operation: operation.map(str::to_owned),
        priority: row.priority,
        expires_at: row.expires_at.map(Into::into),
        created_at: row.created_at.into(),
        columns: row.columns.clone(),
        leads: row.counts.tasks.total() + row.shared.tasks.total(),
        open: row.counts.tasks.remaining() + row.shared.tasks.remaining(),
        attempted: row.counts.attempted + row.shared.attempted,
        reached: row.counts.tasks.reached + row.shared.tasks.reached,
        converted: row.counts.converted + row.shared.converted,
        results,
        recycled: row.recycled,
        not_recycled: row.not_recycled,
    }
}

pub fn undo(row: &LeadUndo) -> api::LeadImportUndo {
    api::LeadImportUndo {
        list: row.import.list_name.clone(),
        imported_at: row.import.at.into(),
        running: row.is_running(),
        removed: row.removed,
        restored: row.restored,
        dnc_removed: row.dnc_removed,
        kept: row.kept,
    }
}

/// A task's lead data. The `list` field holds the list's id, which the caller may replace with its name.
pub(super) fn lead(row: &Lead) -> Option<api::TaskLead> {
    (*row != Lead::default()).then(|| api::TaskLead {
        list: row.list.map(|list| list.to_string()),
        external_id: row.external_id.clone(),
        name: row.name.clone(),
        emails: row.emails.clone(),
        alternates: row.alternates.iter().map(ToString::to_string).collect(),
        other_numbers: row.other_numbers.iter().map(ToString::to_string).collect(),
        status: row.status.clone(),
        priority: row.is_priority,
        columns: row.columns.iter().cloned().collect(),
    })
}

/// A campaign's waiting tasks that cannot be dialled now: those in inactive lists, and those scheduled for later.
pub(super) struct HeldTasks {
    /// The lists that are paused or have ended.
    pub(super) inactive_lists: Vec<LeadList>,
    /// Up to [`FUTURE_TASKS_SCAN_MAX`] other tasks that are scheduled for later.
    pub(super) scheduled: Vec<TaskId>,
}

impl HeldTasks {
    pub(super) fn read(rows: &dyn RowsRead, tenant: &TenantId, campaign: &str, now: TimeMs) -> Self {
        let campaign = CampaignName::from(campaign);
        let (active, inactive_lists): (Vec<LeadList>, Vec<LeadList>) =
            read_lists(rows, tenant, &campaign).into_iter().partition(|list| list.is_active(now));
        let partitions = active
            .iter()
            .flat_map(|list| list.partitions.iter().map(move |partition| list.partition_prefix(partition)));
        let scheduled = std::iter::once(keys::waiting(tenant, &campaign))
            .chain(partitions)
            .flat_map(|prefix| {
                let after = keys::by_time(prefix.clone(), now, TaskId(u64::MAX));
                rows.scan(Table::TaskIndex, &prefix, Some(&after), FUTURE_TASKS_SCAN_MAX)
            })
            .filter_map(|(key, _)| keys::id_of(&key))
            .take(FUTURE_TASKS_SCAN_MAX)
            .collect();
        Self { inactive_lists, scheduled }
    }
}
