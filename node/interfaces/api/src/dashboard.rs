//! The supervisor dashboard and abandoned callers.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::Alarm;
use crate::{CallId, CustomerId, Timestamp};

/// The supervisor dashboard. Lists are sorted worst first and truncated to a few dozen entries.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
#[schema(as = Board)]
pub struct Dashboard {
    /// Response timestamp.
    pub at: Timestamp,
    /// The tenant's time zone, such as `Asia/Shanghai`.
    pub timezone: String,
    /// Active calls.
    pub calls: u64,
    /// Agents by state.
    pub agents: BTreeMap<String, u64>,
    /// Totals for all queues, with an empty name.
    pub total: DashboardQueue,
    /// Queues, most at risk first.
    pub queues: Vec<DashboardQueue>,
    /// The digital channels of each queue.
    pub channels: Vec<DashboardChannel>,
    /// The queue that `callers` and `trend` describe: the requested one, or the first.
    pub queue: Option<String>,
    /// Its waiting callers, in service order.
    pub callers: Vec<DashboardCaller>,
    /// Its trend over the last 30 minutes.
    pub trend: DashboardTrend,
    /// Agents who need attention.
    pub notices: Vec<DashboardAgent>,
    /// Calls that look stuck.
    pub stuck: Vec<DashboardCall>,
    /// Abandoned callers not yet reached.
    #[serde(rename = "unreached")]
    pub abandoned_callers: u64,
    /// Active alarms.
    pub alarms: Vec<Alarm>,
    /// Not ready reason codes, in configured order. If any exist, a reason is required.
    pub pause_reasons: Vec<String>,
}

/// A queue on the dashboard.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
#[schema(as = BoardQueue)]
pub struct DashboardQueue {
    /// Name in the site file.
    pub name: String,
    /// Callers waiting.
    pub waiting: u64,
    /// Waiting callers already assigned to an agent, who is ringing or hearing the whisper announcement.
    pub ringing: u64,
    /// Arrival time of the longest-waiting caller; `null` if the queue is empty.
    pub waiting_since_at: Option<Timestamp>,
    /// Agents available for its calls.
    pub free: u64,
    /// Agents ringing, on a call, holding or in wrap-up.
    pub busy: u64,
    /// Agents who are Not ready.
    pub paused: u64,
    /// Agents signed in.
    pub signed_in: u64,
    /// Statistics since midnight in the tenant's time zone; `null` while the node is computing them.
    pub today: Option<DashboardStats>,
    /// Statistics for the last 30 minutes.
    pub half_hour: Option<DashboardStats>,
    /// Formula of the service levels: `SL-A`, `SL-B`, `SL-C` or `SL-D`.
    pub sl_formula: String,
    /// Service level threshold; `null` for totals over queues with different thresholds.
    pub sl_target_ms: Option<u64>,
    /// Service level goal.
    pub sl_goal_permille: Option<u64>,
    /// Additional agents needed to meet the goal, based on the last 30 minutes; `null` if it is met or call volume
    /// is too low.
    pub missing_agents: Option<u64>,
    /// Agents needed at the forecast peak of the next hour; `null` in totals and without a forecast.
    pub needed_next_hour: Option<u64>,
    /// Web chats that are waiting or offered. `waiting` excludes them.
    pub chats: u64,
    /// When the oldest of them entered the queue.
    pub chats_since_at: Option<Timestamp>,
    /// The live thresholds it has reached: `waiting`, `wait`, `service_level` or `abandons`. Empty in totals.
    pub breaches: Vec<String>,
}

impl DashboardQueue {
    /// Waiting calls and chats.
    pub fn all_waiting(&self) -> u64 {
        self.waiting.saturating_add(self.chats)
    }

    /// The arrival of the longest-waiting call or chat.
    pub fn oldest_since_at(&self) -> Option<&str> {
        self.waiting_since_at.iter().chain(&self.chats_since_at).map(Timestamp::as_str).min()
    }

    /// True if it has reached this threshold.
    pub fn is_breached(&self, threshold: &str) -> bool {
        self.breaches.iter().any(|name| name == threshold)
    }
}

/// A digital channel of a queue on the dashboard.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
#[schema(as = BoardChannel)]
pub struct DashboardChannel {
    /// The queue.
    pub queue: String,
    /// `chat`, `email`, `sms`, `connector` or `fax`.
    pub channel: String,
    /// Conversations that are waiting or offered.
    pub waiting: u64,
    /// When the oldest of them entered the queue.
    pub waiting_since_at: Option<Timestamp>,
    /// Statistics since midnight in the tenant's time zone.
    pub today: DashboardStats,
    /// Statistics for the 15-minute intervals that overlap the last 30 minutes.
    pub half_hour: DashboardStats,
    /// Service level threshold; `null` if the accounts differ.
    pub sl_target_ms: Option<u64>,
    /// The queue's service level goal.
    pub sl_goal_permille: u64,
}

/// Queue statistics for a period.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
#[schema(as = BoardService)]
pub struct DashboardStats {
    /// Callers who entered the queue.
    pub offered: u64,
    /// Answered by an agent.
    pub answered: u64,
    /// Abandoned before answer.
    pub abandoned: u64,
    /// Abandon rate, in thousandths of offered calls.
    pub abandoned_permille: Option<u64>,
    /// Service level, in thousandths.
    pub sl_permille: Option<u64>,
    /// Average speed of answer (ASA).
    pub asa_ms: Option<u64>,
    /// Average handling time (AHT) of finished calls: talk, hold and wrap-up.
    pub aht_ms: Option<u64>,
}

/// A waiting caller.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
#[schema(as = BoardCaller)]
pub struct DashboardCaller {
    /// The call.
    pub call: CallId,
    /// Phone number.
    pub from: String,
    /// Customer name, or caller ID name.
    pub name: Option<String>,
    /// The customer, if known.
    pub customer: Option<CustomerId>,
    /// The customer's VIP tier.
    pub tier: Option<String>,
    /// Priority, added to the wait time score.
    pub priority: i64,
    /// When the caller entered the queue.
    pub since_at: Timestamp,
    /// Wait reason: `rings` (offered to `agent`), `kept` (reserved for `agent`), `nobody_at_work`, `nobody_free`,
    /// `skills` (no Ready agent has them), `missed` (every Ready agent missed the call), `turn` (an agent is
    /// available for this or an earlier caller) or `unheard` (nothing received yet from an unauthenticated caller).
    #[serde(rename = "why")]
    pub wait_reason: String,
    /// The agent the call is offered to or reserved for.
    pub agent: Option<String>,
    /// State of that agent.
    pub agent_state: Option<String>,
    /// Calls this caller has abandoned since last being reached.
    #[serde(rename = "gave_up")]
    pub abandoned_calls: u64,
}

/// A queue's trend, one value per minute, oldest first. Lists are shorter during the node's first 30 minutes of
/// uptime.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
#[schema(as = BoardTrend)]
pub struct DashboardTrend {
    /// Waiting callers.
    pub waiting: Vec<u64>,
    /// Available agents.
    pub free: Vec<u64>,
    /// Service level over the preceding 30 minutes, in thousandths.
    pub sl_permille: Vec<Option<u64>>,
}

/// An agent who needs attention.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
#[schema(as = BoardAgent)]
pub struct DashboardAgent {
    /// The id in the site file.
    pub id: String,
    /// Display name of the agent's extension.
    pub name: Option<String>,
    /// State, as in the list of agents.
    pub state: String,
    /// When this state began.
    pub since_at: Timestamp,
    /// The issue: `help` (requested a supervisor), `pause_over` (Not ready for longer than `limit_ms`), `missed`
    /// (Not ready after missed offers), `hold` (long hold), `no_phone`, `long_talk` (`limit_ms` is typical),
    /// `paused`, `pause_follows` or `sign_out_follows`.
    #[serde(rename = "why")]
    pub issue: String,
    /// The current or pending reason code, or the text of a help request.
    pub reason: Option<String>,
    /// The Not ready time limit, or the typical talk time.
    pub limit_ms: Option<u64>,
    /// True if action is needed.
    pub is_urgent: bool,
    /// The active call.
    pub call: Option<CallId>,
}

/// A call that looks stuck.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
#[schema(as = BoardCall)]
pub struct DashboardCall {
    /// The call.
    pub call: CallId,
    /// Caller.
    pub from: String,
    /// Customer name, or caller ID name.
    pub name: Option<String>,
    /// The customer, if known.
    pub customer: Option<CustomerId>,
    /// The agent.
    pub agent: Option<String>,
    /// `no_sound_from` or `no_sound_to` a party, or `hold`.
    #[serde(rename = "why")]
    pub issue: String,
    /// The party with no audio in one direction.
    pub party: Option<String>,
    /// Start time, if known.
    pub since_at: Option<Timestamp>,
}

/// A caller who abandoned a queue and has not been reached since.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
#[schema(as = Unreached)]
pub struct AbandonedCaller {
    /// The first abandoned call.
    pub id: CallId,
    /// Queue of the last abandoned call.
    pub queue: String,
    /// Phone number.
    pub from: String,
    /// Customer name, or caller ID name.
    pub name: Option<String>,
    /// The customer, if known.
    pub customer: Option<CustomerId>,
    /// Number of abandoned calls.
    #[serde(rename = "times")]
    pub abandoned_calls: u64,
    /// Total wait across these calls.
    pub waited_ms: u64,
    /// Time of the first abandon.
    pub since_at: Timestamp,
    /// Time of the last abandon.
    pub last_at: Timestamp,
    /// The last abandoned call, if there were several.
    #[serde(default)]
    pub last_call: Option<CallId>,
    /// The caller's number as dialled from an extension; `null` if there is no outbound route.
    pub dial: Option<String>,
    /// The caller's pending callback in the queue.
    pub callback: Option<CallId>,
    /// Why a callback cannot be scheduled: `queue` (callbacks disabled) or `route` (no outbound route); otherwise
    /// `null`.
    pub no_callback: Option<String>,
    /// An active call with the caller that is not yet connected.
    pub call: Option<CallId>,
    /// `waits` if the caller is queued again, `called` if being called.
    pub live: Option<String>,
}
