//! The board that supervisors watch: what needs somebody, the worst first, and who gave up.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::Alarm;

/// Everything that a supervisor's first screen shows. Lists begin with what is worst, and are cut
/// after some dozens of entries.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct Board {
    /// Time of the answer.
    pub at: String,
    /// The time zone of the site, such as `Asia/Shanghai`.
    pub timezone: String,
    /// Live calls.
    pub calls: u64,
    /// Agents by state.
    pub agents: BTreeMap<String, u64>,
    /// All queues together; its name is empty.
    pub total: BoardQueue,
    /// Queues, the one in danger first.
    pub queues: Vec<BoardQueue>,
    /// The queue to which `callers` and `trend` belong: the one that was asked for, or else the first.
    pub queue: Option<String>,
    /// Those who wait in it, in the order in which they are served.
    pub callers: Vec<BoardCaller>,
    /// How it went there during the last half hour.
    pub trend: BoardTrend,
    /// Agents who need a look.
    pub notices: Vec<BoardAgent>,
    /// Calls that look stuck.
    pub stuck: Vec<BoardCall>,
    /// Callers who gave up and were not reached since.
    pub unreached: u64,
    /// Alarms in force.
    pub alarms: Vec<Alarm>,
    /// Reasons for a pause, in the order of the site. If there are any, a pause needs one.
    pub pause_reasons: Vec<String>,
}

/// A queue on the board.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct BoardQueue {
    /// Name in the site file.
    pub name: String,
    /// Callers waiting.
    pub waiting: u64,
    /// Of these, callers who have an agent already: the phone rings, or the agent still hears who calls.
    pub ringing: u64,
    /// When the caller came who waits longest; `null` while nobody waits.
    pub waiting_since_at: Option<String>,
    /// Agents who could take one of its callers now.
    pub free: u64,
    /// Agents who ring, talk, hold or are in wrap-up.
    pub busy: u64,
    /// Agents on pause.
    pub paused: u64,
    /// Agents signed in.
    pub signed_in: u64,
    /// Outcomes of callers since midnight, by the clock of the site; `null` while the answering node
    /// works that out.
    pub today: Option<BoardService>,
    /// The same of the last half hour.
    pub half_hour: Option<BoardService>,
    /// Formula of the service levels: `SL-A`, `SL-B`, `SL-C` or `SL-D`.
    pub sl_formula: String,
    /// Wait within which callers are to be answered; `null` where queues with different ones are added up.
    pub sl_target_ms: Option<u64>,
    /// The service level that is to be reached.
    pub sl_goal_permille: Option<u64>,
    /// How many more agents at work would reach it, by the calls of the last half hour; `null` if it is
    /// reached, or too few call to say so.
    pub missing_agents: Option<u64>,
}

/// Outcomes of the callers of some time.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct BoardService {
    /// Callers who entered the queue.
    pub offered: u64,
    /// Answered by an agent.
    pub answered: u64,
    /// Left before an answer.
    pub abandoned: u64,
    /// Share of those offered who left before an answer, in thousandths.
    pub abandoned_permille: Option<u64>,
    /// Service level, in thousandths.
    pub sl_permille: Option<u64>,
    /// Mean wait of answered calls.
    pub asa_ms: Option<u64>,
    /// Mean handling time of answered calls whose talk is over: talk, hold and wrap-up.
    pub aht_ms: Option<u64>,
}

/// A caller who waits.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct BoardCaller {
    /// The call.
    pub call: String,
    /// Number.
    pub from: String,
    /// Name of the customer, or the one that came with the call.
    pub name: Option<String>,
    /// The customer, if known.
    pub customer: Option<String>,
    /// Tier of the customer.
    pub tier: Option<String>,
    /// Priority, which counts beside the wait.
    pub priority: i64,
    /// When the caller entered the queue.
    pub since_at: String,
    /// Why the caller still waits: `rings` (at `agent`), `kept` (for `agent`), `nobody_at_work`,
    /// `nobody_free`, `skills` (no free agent has them), `missed` (every free agent has missed the
    /// caller), `turn` (an agent is free for this caller or one before) or `unheard` (nothing has come yet
    /// from a caller who has proved nothing).
    pub why: String,
    /// The agent at whom the call rings, or for whom the caller is kept.
    pub agent: Option<String>,
    /// State of that agent.
    pub agent_state: Option<String>,
    /// How often the caller gave up before, since anybody last talked with the customer.
    pub gave_up: u64,
}

/// How a queue went, one value for each minute, the oldest first. Lists are shorter while the answering
/// node has not run for half an hour.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct BoardTrend {
    /// Callers who waited.
    pub waiting: Vec<u64>,
    /// Agents who could have taken a call.
    pub free: Vec<u64>,
    /// Service level of the half hour before, in thousandths.
    pub sl_permille: Vec<Option<u64>>,
}

/// An agent who needs a look.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct BoardAgent {
    /// The id in the site file.
    pub id: String,
    /// The name that the site gives the agent's extension.
    pub name: Option<String>,
    /// State, as in the list of agents.
    pub state: String,
    /// When this state began.
    pub since_at: String,
    /// The reason for a look: `help` (calls for a supervisor), `pause_over` (longer than `limit_ms`), `missed`
    /// (paused after missed offers), `hold` (a caller is on hold for too long), `no_phone`, `long_talk`
    /// (`limit_ms` is usual), `paused`, `pause_follows` or `sign_out_follows`.
    pub why: String,
    /// Reason of the pause, or of the one that follows; the sentence of an agent who calls for help.
    pub reason: Option<String>,
    /// How long the pause may last, or a talk lasts usually.
    pub limit_ms: Option<u64>,
    /// True if something should be done about it.
    pub is_urgent: bool,
    /// The live call.
    pub call: Option<String>,
}

/// A call that looks stuck.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct BoardCall {
    /// The call.
    pub call: String,
    /// Caller.
    pub from: String,
    /// Name of the customer, or the one that came with the call.
    pub name: Option<String>,
    /// The customer, if known.
    pub customer: Option<String>,
    /// The agent.
    pub agent: Option<String>,
    /// `no_sound_from` or `no_sound_to` a party, or `hold`.
    pub why: String,
    /// The party that is not heard, or hears nothing.
    pub party: Option<String>,
    /// Since when, as far as that is known.
    pub since_at: Option<String>,
}

/// A caller who gave up in a queue, and with whom nobody has talked since.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct Unreached {
    /// The first call in which the caller gave up.
    pub id: String,
    /// The queue in which the caller gave up last.
    pub queue: String,
    /// Number.
    pub from: String,
    /// Name of the customer, or the one that came with the call.
    pub name: Option<String>,
    /// The customer, if known.
    pub customer: Option<String>,
    /// How often the caller gave up.
    pub times: u64,
    /// How long the caller waited in all these calls together.
    pub waited_ms: u64,
    /// When the caller gave up first.
    pub since_at: String,
    /// When the caller gave up last.
    pub last_at: String,
    /// The number that a phone of the house dials to call the caller; `null` if no route leads there.
    pub dial: Option<String>,
    /// The callback that the caller has in the queue.
    pub callback: Option<String>,
    /// Why the caller cannot be put among the callbacks: `queue` (it has none) or `route` (none leads there); `null` if that
    /// is possible.
    pub no_callback: Option<String>,
    /// A live call with the caller in which nobody talks yet.
    pub call: Option<String>,
    /// `waits` if the caller waits in a queue again, `called` if the caller is being called.
    pub live: Option<String>,
}
