//! Commands that load and manage lead lists.

use serde::{Deserialize, Serialize};

use crate::ids::{CampaignName, ClientName, TaskId};
use crate::outbound::lead::Lead;
use crate::outbound::list::RecycleFilter;
use crate::outbound::task::NewTask;
use crate::time::TimeMs;

/// Leads for a list, which is created if necessary.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct LeadBatch {
    pub campaign: CampaignName,
    pub list: String,
    /// Applied to the list before any lead is added.
    pub settings: ListSettings,
    /// The file's headings, in order.
    pub columns: Vec<String>,
    /// At most [`crate::limits::TASKS_PER_COMMAND`].
    pub leads: Vec<NewLead>,
    /// Also adds people whose lead is finished.
    pub recycle: bool,
    /// The client whose DNC list takes the marked numbers; `None` for the global list.
    pub dnc_list: Option<ClientName>,
    /// Batches for one list with the same value form one import, which can be undone.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub run: Option<u64>,
}

impl LeadBatch {
    pub fn new(campaign: CampaignName, list: &str, leads: Vec<NewLead>) -> Self {
        Self { campaign, list: list.to_owned(), leads, ..Self::default() }
    }
}

/// A row of a lead file.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NewLead {
    /// The contact and schedule.
    pub task: NewTask,
    /// The rest of the row.
    pub lead: Lead,
    /// The action that its status or DNC flag implies.
    pub action: LeadAction,
}

impl From<NewTask> for NewLead {
    fn from(task: NewTask) -> Self {
        Self { task, lead: Lead::default(), action: LeadAction::Dial }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum LeadAction {
    /// Adds an open lead, unless the person is already in the campaign.
    Dial,
    /// Closes the person's lead, or adds a finished one.
    Finish,
    /// Adds the numbers to the DNC list, and closes the person's lead or adds a closed one.
    DoNotCall,
    /// Like [`LeadAction::DoNotCall`], but adds no lead.
    Suppress,
}

/// Changes to a list's settings; `None` keeps the value.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ListSettings {
    pub is_paused: Option<bool>,
    pub priority: Option<i32>,
    pub expiry: Option<ListExpiry>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ListExpiry {
    Never,
    /// Immediately.
    Now,
    At(TimeMs),
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ListChange {
    Set(ListSettings),
    /// Reopens the selected leads.
    Recycle(RecycleFilter),
    Delete,
}

/// The result of a [`LeadBatch`]. Rows are identified by their index in it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct LeadsImported {
    /// New open leads.
    #[serde(rename = "made")]
    pub created: u64,
    /// Rows whose person has an open lead.
    pub known: u64,
    /// The subset whose lead is also on another list, or on none.
    pub elsewhere: u64,
    /// Rows whose person has a finished lead.
    pub skipped: u64,
    /// Rows whose status marks them as finished.
    pub finished: u64,
    /// Rows that are marked do-not-call, or on the DNC list.
    pub dnc: Vec<u64>,
    /// Invalid rows, with the reason.
    pub refused: Vec<(u64, String)>,
    /// The last lead that counts in `created` or `known`.
    pub task: Option<TaskId>,
    /// Rows that changed the numbers or columns of a lead on this list.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub updated: u64,
    /// Rows that match an open lead only by ID. That lead is unchanged.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub ambiguous: Vec<u64>,
    /// New leads that share their number with another account.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub shared: u64,
}
