//! Lead lists, and the lead data of tasks.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::Timestamp;

/// A campaign's lead list.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct LeadList {
    /// The campaign.
    pub campaign: String,
    /// Its name within the campaign.
    pub name: String,
    /// `active`, `paused`, `expired` or `deleted`.
    pub state: String,
    /// The running bulk operation: `recycle`, `expire`, `delete` or `reassign`.
    pub operation: Option<String>,
    /// Lists with a higher priority are dialled first.
    pub priority: i32,
    /// When its open leads are closed.
    pub expires_at: Option<Timestamp>,
    /// When it was created.
    pub created_at: Timestamp,
    /// The headings of its files, in order.
    pub columns: Vec<String>,
    /// All its leads.
    pub leads: u64,
    /// Open leads.
    #[serde(rename = "left")]
    pub open: u64,
    /// Leads with at least one attempt.
    pub attempted: u64,
    /// Reached leads.
    pub reached: u64,
    /// Converted leads.
    pub converted: u64,
    /// Leads by result.
    pub results: BTreeMap<String, u64>,
    /// Leads that the latest recycle has reopened.
    pub recycled: u64,
    /// Leads that the latest recycle selected but left closed: on the DNC list, superseded by a newer lead, or at the
    /// call limit.
    pub not_recycled: u64,
}

/// Changes to a list's settings. Omitted fields are unchanged.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
pub struct LeadListEdit {
    /// Pauses or resumes it.
    pub paused: Option<bool>,
    /// Higher is dialled first; the default is 0.
    pub priority: Option<i32>,
    /// `now`, `never`, RFC 3339, or a date or time in the tenant's time zone.
    pub expires: Option<String>,
}

/// Selects the leads to recycle: those that match any entry.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
pub struct RecycleRequest {
    /// Results, such as `no_answer`.
    pub results: Vec<String>,
    /// Outcomes of the last call, or their groups.
    pub outcomes: Vec<String>,
    /// File statuses that have finished a lead, such as `NI`.
    pub statuses: Vec<String>,
}

/// How an import treats a row. Later variants are stricter.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum LeadTreatment {
    /// The lead is dialled.
    Dial,
    /// It is stored, but not dialled.
    Finished,
    /// It is stored, and its numbers are added to the DNC list.
    Dnc,
    /// Only its numbers are added to the DNC list.
    Suppress,
}

/// The lead data of a new task.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
pub struct LeadRequest {
    /// The client's own ID, which identifies the lead within its campaign.
    pub external_id: Option<String>,
    /// The person's name.
    pub name: Option<String>,
    /// The person's e-mail address, if it is not in an e-mail column.
    pub email: Option<String>,
    /// Further numbers; the first two are dialled.
    pub alternates: Vec<String>,
    /// Its status, such as `NEW` or `SALE`. An unknown one needs `treatment`.
    pub status: Option<String>,
    /// Overrides what `status` and the DNC marks in `columns` imply.
    pub treatment: Option<LeadTreatment>,
    /// Any other values, by heading.
    pub columns: BTreeMap<String, String>,
}

/// The lead data of a task.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct TaskLead {
    /// Its list; `null` once that is deleted.
    pub list: Option<String>,
    /// The client's own ID.
    pub external_id: String,
    /// The person's name.
    pub name: String,
    /// The person's e-mail addresses.
    pub emails: Vec<String>,
    /// The numbers that are dialled besides `number`.
    pub alternates: Vec<String>,
    /// Surplus and replaced numbers, which are not dialled.
    pub other_numbers: Vec<String>,
    /// Its status in the file.
    pub status: String,
    /// True if its next attempt takes precedence over all lists.
    pub priority: bool,
    /// The non-empty cells of its row, by heading.
    pub columns: BTreeMap<String, String>,
}

/// The progress of undoing a lead import.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct LeadImportUndo {
    /// The list that was imported into.
    pub list: String,
    /// When the import began.
    pub imported_at: Timestamp,
    /// False once the undo is complete.
    pub running: bool,
    /// New leads that were taken off the list.
    pub removed: u64,
    /// Existing leads that got their status, numbers and columns back.
    pub restored: u64,
    /// DNC entries that were removed.
    pub dnc_removed: u64,
    /// Leads and DNC entries that stay, because another import or an opt-out has since changed or confirmed them.
    pub kept: u64,
}
