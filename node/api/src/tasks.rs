//! Campaigns, their tasks, and the numbers that nobody may dial for them.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::CustomerReject;

/// A list of calls that agents make. `due`, `later`, `dialling`, `again`, `done` and `never` add up to `all`.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Campaign {
    /// Its name in the site file.
    pub name: String,
    /// Its name as people read it.
    pub title: String,
    /// `calling`, `paused`, `closed` outside its hours or with no call left for today, `later` before its first day,
    /// or `over` after its last one.
    pub state: String,
    /// The client company for which the calls are made.
    pub client: Option<String>,
    /// The queue whose agents call.
    pub queue: Option<String>,
    /// `preview` or `progressive`.
    pub pace: String,
    /// The opening hours in which customers are called.
    #[serde(default)]
    pub hours: String,
    /// When these hours open or close next.
    #[serde(default)]
    pub hours_change_at: Option<String>,
    /// Why no agent can take a task now: `nobody_at_work`, `on_pause`, `busy`, or `callers_wait`, who come first.
    /// `null` if one can, or if nobody may be called now.
    #[serde(default)]
    pub held_up: Option<String>,
    /// The rule about the customers who are to be called.
    pub when: Option<String>,
    /// Tasks for which nobody has called yet, and which can be called now.
    pub due: u64,
    /// Tasks for which nobody has called yet, and whose time is still to come.
    #[serde(default)]
    pub later: u64,
    /// Tasks for which an agent is calling.
    pub dialling: u64,
    /// Tasks for which somebody will call again.
    pub again: u64,
    /// Open tasks: the four above together.
    pub left: u64,
    /// Tasks that are done.
    pub done: u64,
    /// Tasks whose customers do not want to be called.
    pub never: u64,
    /// All tasks it ever had.
    pub all: u64,
    /// Tasks in which an agent has talked with the customer.
    pub reached: u64,
    /// Calls that were begun today.
    pub calls_today: u64,
    /// Calls that may be made on a day; `null` without limit.
    pub calls_per_day: Option<u64>,
    /// The last look of the rule at all customers.
    pub round: Option<CampaignRound>,
}

/// A look of a rule at all customers.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct CampaignRound {
    /// When it began.
    pub begun_at: String,
    /// When it ended; `null` while it goes on.
    pub ended_at: Option<String>,
    /// Customers looked at.
    pub customers: u64,
    /// Tasks made.
    pub made: u64,
}

/// A part of the answer to who would be called. Nothing is made.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct CampaignTrial {
    /// Customers looked at.
    pub customers: u64,
    /// Customers about whom the rule is.
    pub found: u64,
    /// Those of them who would get a task.
    pub callable: u64,
    /// The first of them, with the reasons.
    pub people: Vec<CampaignPerson>,
    /// Where the next part begins; `null` after the last one.
    pub next: Option<String>,
}

/// A customer about whom the rule of a campaign is.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct CampaignPerson {
    /// The customer.
    pub customer: String,
    /// The name.
    pub name: String,
    /// The number that would be called.
    pub number: Option<String>,
    /// Why the rule holds, line by line.
    pub why: Vec<String>,
    /// Why nobody will call all the same.
    pub hindrance: Option<String>,
}

/// A call that agents have to make.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Task {
    /// Its id, such as `task_0000000001A46`.
    pub id: String,
    /// The campaign.
    pub campaign: String,
    /// `due`, `dialling`, `again`, `done` or `never`.
    pub state: String,
    /// The customer to be called.
    pub customer: Option<String>,
    /// The name of that customer.
    #[serde(default)]
    pub name: Option<String>,
    /// The number to be called.
    pub number: String,
    /// Nobody calls before this time.
    pub due_at: String,
    /// The agent who has promised to call.
    pub agent: Option<String>,
    /// The case for which it is.
    pub case: Option<String>,
    /// The reason of the call.
    pub why: String,
    /// Why it waits or has ended, if that is not plain from its attempts.
    pub note: String,
    /// The consent on which the campaign relied when the task was made.
    pub consent: String,
    /// When it was made.
    pub made_at: String,
    /// The token or the import with which it was made; `null` if a rule has made it.
    pub made_by: Option<String>,
    /// When it was changed last.
    pub changed_at: String,
    /// True if an agent has talked with the customer.
    pub reached: bool,
    /// The calls that were made for it, oldest first.
    pub attempts: Vec<TaskAttempt>,
}

/// A part of a list of tasks.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct TaskPage {
    /// The tasks.
    pub tasks: Vec<Task>,
    /// Where the next part begins; `null` after the last one.
    pub next: Option<String>,
}

/// A call that was made for a task.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct TaskAttempt {
    /// The call.
    pub call: String,
    /// When the agent took the task.
    pub at: String,
    /// The number that was called.
    pub number: String,
    /// The agent.
    pub agent: String,
    /// How the call ended, as in records; `null` while it goes on.
    pub disposition: Option<String>,
    /// The outcome that the agent has chosen.
    pub outcome: Option<String>,
    /// Its recording, if there is one and it is still kept. Only single tasks say it.
    #[serde(default)]
    pub recording: Option<String>,
}

/// The wish for a task.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct TaskWish {
    /// The campaign.
    pub campaign: String,
    /// The customer to be called, by id.
    #[serde(default)]
    pub customer: Option<String>,
    /// The number to be called; the main one of the customer unless given.
    #[serde(default)]
    pub number: Option<String>,
    /// Nobody calls before this time: RFC 3339, or a day or time of the tenant's time zone.
    #[serde(default)]
    pub due: Option<String>,
    /// The agent who has promised to call. After an hour, others may do it too.
    #[serde(default)]
    pub agent: Option<String>,
    /// The reason of the call, for the agent.
    #[serde(default)]
    pub why: Option<String>,
}

/// Another time for the call of a task.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct TaskEdit {
    /// Nobody calls before this time: `now`, RFC 3339, or a day or time of the tenant's time zone.
    pub due: String,
}

/// The next call with the customer of a talk, on which both have agreed.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct NextCall {
    /// The campaign; that of the talk unless given.
    pub campaign: Option<String>,
    /// The time: RFC 3339, or a day or time of the tenant's time zone.
    pub at: String,
    /// True if anybody may call then, and not first the agent whose token it is.
    pub anybody: bool,
    /// The reason of the call, for the agent.
    pub why: Option<String>,
}

/// The next rows of a file of people who are to be called. Sent twice, they make no second tasks.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct TaskUpload {
    /// The rows, at most 1,000.
    pub rows: Vec<TaskLine>,
}

/// One row of such a file.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct TaskLine {
    /// Line of the file, from 1.
    pub line: u64,
    /// As in [`TaskWish`].
    #[serde(default)]
    pub customer: Option<String>,
    /// As in [`TaskWish`].
    #[serde(default)]
    pub number: Option<String>,
    /// As in [`TaskWish`].
    #[serde(default)]
    pub due: Option<String>,
    /// As in [`TaskWish`].
    #[serde(default)]
    pub agent: Option<String>,
    /// As in [`TaskWish`].
    #[serde(default)]
    pub why: Option<String>,
}

/// The fate of such rows.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct TasksTaken {
    /// New tasks.
    pub made: u64,
    /// People who had an open task in the campaign already.
    pub known: u64,
    /// Lines that were refused.
    pub rejects: Vec<CustomerReject>,
}

/// A number that nobody may dial for campaigns.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct OptOut {
    /// The number.
    pub number: String,
    /// Since when.
    pub at: String,
    /// The token or the import with which it was noted; `null` if it follows from a call.
    pub by: Option<String>,
    /// The reason.
    pub why: String,
    /// The call in which the customer has said so.
    pub call: Option<String>,
}

/// Numbers that nobody is to dial for campaigns any more.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct OptOutWish {
    /// The numbers, at most 1,000, as dialled in the tenant's country or with country code.
    pub numbers: Vec<String>,
    /// The reason.
    #[serde(default)]
    pub why: Option<String>,
}

/// Campaigns on the screen of an agent.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct DeskTasks {
    /// Those for which the agent calls, in the order in which they come.
    pub campaigns: Vec<DeskCampaign>,
    /// Callers who wait for this agent. While there are some, the agent gets no task.
    pub callers_first: u64,
    /// The task of the call on the desk, also while the agent's own phone rings for it.
    pub task: Option<DeskTask>,
}

/// A campaign on the screen of an agent.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct DeskCampaign {
    /// Its name, for `task_next`.
    pub name: String,
    /// Its name as people read it.
    pub title: String,
    /// True while customers may be called.
    pub calling: bool,
    /// Open tasks, without those that the agent cannot take yet.
    pub left: u64,
}

/// The task of the call on the desk.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct DeskTask {
    /// Its id.
    pub id: String,
    /// The campaign.
    pub campaign: String,
    /// The campaign's name as people read it.
    pub title: String,
    /// The reason of the call.
    pub why: String,
    /// The consent on which the call relies.
    pub consent: String,
    /// The case for which it is.
    pub case: Option<String>,
    /// When the customer wants to be called again, if that was noted.
    pub again_at: Option<String>,
    /// All calls for it, this one included.
    pub attempts: Vec<TaskAttempt>,
}
