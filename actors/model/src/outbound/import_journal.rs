//! The undo journal of lead imports.
//!
//! A task names the last import that changed or confirmed it, and a DNC entry names the list that added it. An undo
//! reverts only what still names its import, so a status that another source has repeated stays in force.

use serde::{Deserialize, Serialize};

use crate::crm::WrittenBy;
use crate::ids::{CampaignName, ClientName, ListId, TaskId, TenantId};
use crate::number::E164;
use crate::outbound::task::{OptOut, Task};
use crate::time::TimeMs;

const TASK_ROWS: u8 = 2;

/// An import that can be undone. It may consist of many commands.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LeadImport {
    pub id: u64,
    /// Chosen by the sender, and equal in all its commands.
    pub run: u64,
    pub campaign: CampaignName,
    pub list: ListId,
    pub list_name: String,
    pub at: TimeMs,
    pub by: WrittenBy,
    /// The client whose DNC list took the marked numbers; `None` for the global list.
    pub dnc_list: Option<ClientName>,
}

/// A campaign's running or latest undo.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LeadUndo {
    pub import: LeadImport,
    /// The key of the last reverted journal row; `None` once the undo is complete.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub after: Option<(u8, u64)>,
    /// New leads that were deleted or withdrawn.
    pub removed: u64,
    /// Existing leads that were restored.
    pub restored: u64,
    pub dnc_removed: u64,
    /// Leads and DNC entries that another import or an opt-out has since changed or confirmed.
    pub kept: u64,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LeadJournalRow {
    pub tenant: TenantId,
    /// The campaign of the changed task, or else of the import.
    pub campaign: CampaignName,
    pub import: u64,
    pub at: TimeMs,
    pub change: LeadChange,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum LeadChange {
    /// A DNC entry was added, or taken over from another import.
    Dnc { number: E164, previous: Option<Box<OptOut>> },
    /// A task was changed; this is its previous row.
    Task(Box<Task>),
    /// Leads were created (`None`), or their status was confirmed after this earlier import had set it.
    Marked(Vec<(TaskId, Option<u64>)>),
}

impl LeadImport {
    /// The author of its DNC entries. Imports into one list share it, since they are undone newest first.
    pub fn author(&self) -> WrittenBy {
        WrittenBy::Import(format!("{}/{}", self.campaign, self.list_name))
    }
}

impl LeadUndo {
    pub fn is_running(&self) -> bool {
        self.after.is_some()
    }
}

impl LeadJournalRow {
    /// Its order within the import. DNC entries come first, because a lead reopens only once they are gone.
    pub fn position(&self) -> (u8, u64) {
        match &self.change {
            LeadChange::Dnc { number, .. } => (1, u64::from_be_bytes(number.to_be_bytes())),
            LeadChange::Task(task) => (TASK_ROWS, task.id.0),
            LeadChange::Marked(leads) => (3, leads.first().map_or(0, |(id, _)| id.0)),
        }
    }

    pub fn key(&self) -> Vec<u8> {
        journal_key(self.import, self.position())
    }
}

pub fn journal_key(import: u64, (kind, item): (u8, u64)) -> Vec<u8> {
    [&import.to_be_bytes()[..], &[kind], &item.to_be_bytes()].concat()
}

/// The key of a task's previous row.
pub fn task_journal_key(import: u64, task: TaskId) -> Vec<u8> {
    journal_key(import, (TASK_ROWS, task.0))
}
