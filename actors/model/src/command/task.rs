//! Commands for campaign tasks and DNC lists.

use serde::{Deserialize, Serialize};

use super::{LeadBatch, LeadsImported, ListChange};
use crate::ids::{AgentId, CallId, CampaignName, ClientName, ListId, TaskId};
use crate::number::E164;
use crate::outbound::campaign::ListScan;
use crate::outbound::task::NewTask;
use crate::time::TimeMs;

/// Changes to tasks, campaigns and opt-outs.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum TaskChange {
    /// An agent takes the next task: the agent's phone rings, then the customer is dialled.
    Next {
        agent: AgentId,
        /// Only from this campaign.
        campaign: Option<CampaignName>,
        /// The dialer assigned the task; the agent did not request it.
        #[serde(rename = "is_paced")]
        is_auto_dialled: bool,
    },
    /// Starts the next calls of a predictive campaign.
    #[serde(rename = "Pace")]
    Pacing(PacingPlan),
    /// Reports the service level of a campaign's queue, for blending.
    Blend {
        campaign: CampaignName,
        /// The service level; `None` without callers.
        sl_permille: Option<u64>,
    },
    /// Creates a task, unless the customer already has an open one.
    Add(NewTask),
    /// Adds the next batch of customers, from a file or a selection rule, to a campaign's list.
    List(TaskBatch),
    /// Closes a task. A call in progress is its last.
    Drop {
        task: TaskId,
        /// May be empty.
        #[serde(rename = "why")]
        reason: String,
    },
    /// Schedules the next call at the time that the customer requested.
    #[serde(rename = "Again")]
    Reschedule {
        task: TaskId,
        at: TimeMs,
        /// The agent who must make that call, if any.
        agent: Option<AgentId>,
    },
    Pause {
        campaign: CampaignName,
        on: bool,
    },
    OptOut(Vec<NewOptOut>),
    ClientOptOut {
        client: ClientName,
        entries: Vec<NewOptOut>,
    },
    ClientOptIn {
        client: ClientName,
        number: E164,
    },
    /// Removes a number from the DNC list.
    OptIn {
        number: E164,
    },
    /// Like [`TaskChange::Next`], but the agent reads the screen pop first, and then dials or skips.
    Preview {
        agent: AgentId,
        /// Only from this campaign.
        campaign: Option<CampaignName>,
        /// The customer is dialled only after a command or DTMF digit confirms it. If false, as in older logs, dialling
        /// starts when the agent answers.
        #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
        confirm: bool,
    },
    /// Starts the due tasks of an agentless campaign, within its limits.
    Agentless(CampaignName),
    Convert {
        task: TaskId,
        /// False withdraws the report.
        converted: bool,
    },
    /// Loads leads into a list.
    Import(LeadBatch),
    ChangeList {
        campaign: CampaignName,
        list: ListId,
        change: ListChange,
    },
    /// Like [`TaskChange::Add`], but refused if the person's lead in the campaign is finished.
    AddUnlessFinished(NewTask),
    /// Undoes a lead import, which must be the latest one into its list.
    UndoLeadImport {
        campaign: CampaignName,
        import: u64,
    },
}

/// The calls that the pacer requests. `apply` starts those that pass the abandon limit and all other checks.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "Pace")]
pub struct PacingPlan {
    pub campaign: CampaignName,
    /// Its latest call, as the pacer saw it. A plan made from an older state is refused.
    pub after: Option<CallId>,
    /// Calls without a reserved agent.
    #[serde(rename = "surplus")]
    pub overdial: usize,
    /// Reserved agents; one call is placed for each.
    pub reserved: Vec<AgentId>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TaskBatch {
    pub campaign: CampaignName,
    /// The tasks, at most [`crate::limits::TASKS_PER_COMMAND`].
    pub tasks: Vec<NewTask>,
    /// The progress of the campaign's selection rule; `None` for tasks from a file.
    #[serde(rename = "round", default, skip_serializing_if = "crate::encoding::is_default")]
    pub scan: Option<ListScan>,
    /// Skips people whom the campaign has already reached.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub skip_reached: bool,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NewOptOut {
    pub number: E164,
    /// May be empty.
    #[serde(rename = "why", default, skip_serializing_if = "crate::encoding::is_default")]
    pub reason: String,
    /// The call in which the customer opted out.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub call: Option<CallId>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum TaskReply {
    #[serde(rename = "Made")]
    Created {
        task: TaskId,
        is_new: bool,
    },
    /// The agent's phone is ringing; the customer is dialled next.
    #[serde(rename = "Begun")]
    Started {
        task: TaskId,
        call: CallId,
    },
    /// Customers were added to a list.
    Listed {
        /// New tasks.
        #[serde(rename = "made")]
        created: u64,
        /// Customers who were already on the list.
        known: u64,
        /// Customers who cannot be called: the 0-based index in the batch, and the reason.
        refused: Vec<(u64, String)>,
        /// Customers skipped by `skip_reached`.
        #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
        reached: u64,
    },
    Imported(Box<LeadsImported>),
}
