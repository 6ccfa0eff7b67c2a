//! Orders about campaigns: their tasks, and the numbers that nobody may dial for them.

use serde::{Deserialize, Serialize};

use super::{LeadBatch, LeadsImported, ListChange};
use crate::ids::{AgentId, CallId, CampaignName, ClientName, ListId, TaskId};
use crate::number::E164;
use crate::outbound::campaign::ListScan;
use crate::outbound::task::NewTask;
use crate::time::TimeMs;

/// Changes of tasks, campaigns and opt-outs. Decisions.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum TaskChange {
    /// An agent takes the next task: the phone of the agent rings, and then the customer is called.
    Next {
        agent: AgentId,
        /// Only from this campaign.
        campaign: Option<CampaignName>,
        /// The exchange gives the task to an agent who has not asked for it.
        is_paced: bool,
    },
    /// Starts the next calls of a predictive campaign.
    Pace(PacingPlan),
    /// Reports the service level of a campaign's queue, for blending.
    Blend {
        campaign: CampaignName,
        /// The service level; `None` without callers.
        sl_permille: Option<u64>,
    },
    /// Makes a task, unless an open one is there for the same customer.
    Add(NewTask),
    /// Puts the next customers of a file, or those whom a rule has found, on the list of a campaign.
    List(TaskBatch),
    /// Ends a task. If an agent is calling, no further call follows that one.
    Drop {
        task: TaskId,
        /// The reason; may be empty.
        why: String,
    },
    /// Notes when the customer wants to be called again.
    Again {
        task: TaskId,
        at: TimeMs,
        /// The agent who will call then, if others should not.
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
    /// A number may be dialled for campaigns again.
    OptIn {
        number: E164,
    },
    /// Like [`TaskChange::Next`], but the agent reads the screen pop first, and then dials or skips.
    Preview {
        agent: AgentId,
        /// Only from this campaign.
        campaign: Option<CampaignName>,
        /// Only a command or a DTMF digit dials. Without it, as in older logs, answering the phone does.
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
}

/// The calls that the pacer asks for. `apply` starts those that the abandon limit and all other checks admit.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "Pace")]
pub struct PacingPlan {
    pub campaign: CampaignName,
    /// Its latest call, as the pacer saw it. A plan made from an older state is refused.
    pub after: Option<CallId>,
    /// Calls without a reserved agent.
    pub surplus: usize,
    /// Agents who get a call of their own.
    pub reserved: Vec<AgentId>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TaskBatch {
    pub campaign: CampaignName,
    /// The tasks, at most [`crate::limits::TASKS_PER_COMMAND`].
    pub tasks: Vec<NewTask>,
    /// How far the rule of the campaign has looked at customers; `None` for tasks of a file.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub round: Option<ListScan>,
    /// Leaves out the people whom the campaign has already reached.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub skip_reached: bool,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NewOptOut {
    pub number: E164,
    /// The reason; may be empty.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub why: String,
    /// The call in which the customer has said so.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub call: Option<CallId>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum TaskReply {
    Made {
        task: TaskId,
        is_new: bool,
    },
    /// The agent's phone rings, and the customer is called next.
    Begun {
        task: TaskId,
        call: CallId,
    },
    /// Customers were put on a list.
    Listed {
        /// New tasks.
        made: u64,
        /// Customers who were on the list already.
        known: u64,
        /// Those who cannot be called: place in the batch from 0, and reason.
        refused: Vec<(u64, String)>,
        /// Those whom `skip_reached` left out.
        #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
        reached: u64,
    },
    Imported(Box<LeadsImported>),
}
