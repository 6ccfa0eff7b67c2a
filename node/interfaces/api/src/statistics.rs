//! Statistics of queues, agents, teams and tenants.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::{NodeId, Timestamp};

/// Statistics for a queue, agent, team or tenant, all-time or for an interval. Ratios are in thousandths, and
/// `null` if the denominator is zero.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
#[schema(as = Figures)]
pub struct CallStats {
    /// Tenant.
    pub tenant: String,
    /// `queue`, `agent`, `team`, `client`, `tier`, `ivr`, `channel`, `agent_channel`, `tenant`, or `all` tenants.
    #[serde(rename = "of")]
    pub subject: String,
    /// Name.
    pub name: String,
    /// Queue name, for queue statistics.
    pub queue: Option<String>,
    /// Start of the interval.
    pub from_at: Option<Timestamp>,
    /// End of the interval, exclusive.
    pub to_at: Option<Timestamp>,
    /// The sum of answered, abandoned, overflowed, callback taken, node lost and waiting. For an
    /// interval: callers who entered the queue in it.
    pub offered: u64,
    /// Answered by an agent.
    pub answered: u64,
    /// Abandoned before answer.
    pub abandoned: u64,
    /// Overflowed to another destination.
    pub overflowed: u64,
    /// Accepted a callback.
    pub callback_taken: u64,
    /// Lost to a node failure while waiting.
    pub node_lost: u64,
    /// Still waiting. For an interval, only calls that arrived in it.
    pub waiting: u64,
    /// Answered within the service level threshold.
    pub answered_in_target: u64,
    /// Abandoned within the service level threshold.
    pub abandoned_in_target: u64,
    /// Short abandons: excluded from SL-C, included in `abandoned`.
    pub short_abandoned: u64,
    /// Formula of `sl_permille`: `SL-A`, `SL-B`, `SL-C` or `SL-D`.
    pub sl_formula: String,
    /// Description of the formula.
    #[serde(rename = "sl_words")]
    pub sl_description: String,
    /// Service level threshold; `null` for totals over queues with different thresholds.
    pub sl_target_ms: Option<u64>,
    /// Service level by `sl_formula`.
    pub sl_permille: Option<u64>,
    /// Answered within the threshold, divided by answered.
    pub sl_a_permille: Option<u64>,
    /// Answered or abandoned within the threshold, divided by answered or abandoned.
    pub sl_b_permille: Option<u64>,
    /// Answered within the threshold, divided by offered less short abandons.
    pub sl_c_permille: Option<u64>,
    /// Answered within the threshold, divided by offered.
    pub sl_d_permille: Option<u64>,
    /// Average speed of answer (ASA).
    pub asa_ms: Option<u64>,
    /// 90th percentile wait of answered calls.
    pub wait_p90_ms: Option<u64>,
    /// Longest wait of an answered call.
    pub wait_max_ms: u64,
    /// Total wait of answered calls.
    pub answered_wait_ms: u64,
    /// Average handling time (AHT): talk, hold and wrap-up.
    pub aht_ms: Option<u64>,
    /// Total talk time of finished calls, excluding hold.
    pub talk_ms: u64,
    /// Total hold time of finished calls.
    pub hold_ms: u64,
    /// Total completed wrap-up time.
    pub wrap_ms: u64,
    /// Total ring time of finished offers.
    pub ring_ms: u64,
    /// Offers to agents.
    pub offers: u64,
    /// Missed offers.
    pub missed: u64,
    /// RONA rate: missed offers divided by offers.
    pub missed_permille: Option<u64>,
    /// Promotional messages played at the caller's request.
    #[serde(default)]
    pub adverts: u64,
    /// Answered calls with an estimated wait time (EWT) on arrival.
    #[serde(rename = "foretold", default)]
    pub estimated: u64,
    /// Their total actual wait.
    #[serde(rename = "foretold_wait_ms", default)]
    pub estimated_calls_wait_ms: u64,
    /// Total error between their estimated and actual waits.
    #[serde(rename = "foretold_off_ms", default)]
    pub estimate_error_ms: u64,
    /// Successful agent transfers, excluding parked calls.
    pub transfers: u64,
    /// Time agents were signed in.
    pub staffed_ms: u64,
    /// Unproductive Not ready time.
    pub paused_ms: u64,
    /// Ring, talk, hold and wrap-up time.
    pub busy_ms: u64,
    /// Occupancy: `busy_ms` divided by `staffed_ms` less `paused_ms`.
    pub occupancy_permille: Option<u64>,
    /// Post-call survey responses with a score from 1 to 5.
    pub surveys: u64,
    /// Percentage of these with a score of 4 or 5.
    pub satisfied_permille: Option<u64>,
    /// Repeat calls: answered callers who returned to the queue within 7 days, counted on return.
    #[serde(rename = "called_again")]
    pub repeat_calls: u64,
    /// First-call resolution rate: answered callers who did not call again.
    pub resolved_permille: Option<u64>,
    /// Quality reviews scored in the interval; absent if there are none.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub reviews: Option<u64>,
    /// Their mean score.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub quality_permille: Option<u64>,
    /// Outbound calls placed by agents.
    pub outbound: u64,
    /// Of these, answered.
    pub outbound_connected: u64,
    /// Their talk time, including hold.
    pub outbound_talk_ms: u64,
    /// Their wrap-up time.
    pub outbound_wrap_ms: u64,
    /// Calls that started in the IVR.
    pub ivr_calls: u64,
    /// Of these, ended as self-service.
    pub self_service: u64,
    /// IVR containment rate: `self_service` as a proportion of `ivr_calls`.
    pub containment_permille: Option<u64>,
    /// The digital channel. This and the next five fields appear only in channel statistics.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub channel: Option<String>,
    /// Conversations that were closed after an agent had accepted them.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub handled: Option<u64>,
    /// Average time to the first reply by a person.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub first_response_ms: Option<u64>,
    /// Messages received.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub messages_in: Option<u64>,
    /// Messages sent.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub messages_out: Option<u64>,
    /// SMS parts that the carrier accepted.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub sms_parts: Option<u64>,
    /// Not ready time by reason code. Unlike `paused_ms`, it includes productive reasons.
    pub pauses: Vec<PauseTime>,
    /// For an interval: the outcomes of the calls that ended in it, the most frequent first. A transferred call has
    /// one for each agent, counted for that agent and the queue for which the agent answered.
    pub outcomes: Vec<OutcomeCount>,
    /// Histogram of answered calls by wait; empty buckets are omitted.
    pub waits: Vec<WaitBucket>,
}

/// Not ready time for one reason code.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct PauseTime {
    /// Reason code; `missed` if set automatically after missed offers.
    pub reason: String,
    /// Duration.
    pub paused_ms: u64,
}

/// Calls with an outcome, or with any outcome of a group.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct OutcomeCount {
    /// A top-level outcome, or the full path of a sub-outcome. CDR filters accept both.
    pub outcome: String,
    /// Number of calls, including sub-outcomes.
    pub calls: u64,
    /// Sub-outcomes; empty unless it is a group.
    #[schema(no_recursion)]
    #[serde(rename = "below")]
    pub children: Vec<OutcomeCount>,
}

/// A bucket of the wait time histogram.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[schema(as = WaitClass)]
pub struct WaitBucket {
    /// Inclusive upper bound; `null` for the last bucket.
    pub le_ms: Option<u64>,
    /// Number of calls.
    pub count: u64,
}

/// A scheduled report.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Report {
    /// Name in the site file.
    pub name: String,
    /// Its subject: `queue`, `agent`, `team`, `client`, `tenant`, `calls` or `statement`.
    #[serde(rename = "of")]
    pub subject: String,
    /// Length of its intervals.
    pub by: String,
    /// `day`, `week` or `month`.
    pub every: String,
    /// `xlsx`, `csv` or `html`; `html and xlsx` for a statement.
    pub format: String,
    /// The client it covers.
    pub client: Option<String>,
    /// Output directory, under `reports` in the node's data directory.
    #[serde(rename = "folder")]
    pub directory: Option<String>,
    /// E-mail recipients.
    pub email: Vec<String>,
    /// End of the last period reported; `null` before the first run.
    pub written_until_at: Option<Timestamp>,
    /// The node that generated and stores the file.
    pub node: Option<NodeId>,
}

/// The display name and definition of a statistic.
#[derive(Clone, Copy, Debug)]
pub struct StatDefinition {
    /// The field of [`CallStats`].
    pub field: &'static str,
    /// Its column name in exported reports, which must stay stable. Screens use [`Self::label`].
    pub title: &'static str,
    /// How it is counted or computed.
    pub description: &'static str,
}

impl StatDefinition {
    /// The name shown on screens and statements.
    pub fn label(&self) -> &'static str {
        match self.field {
            "abandoned" => "abandoned",
            "wait_p90_ms" => "90th percentile wait",
            "offers" => "offers",
            "missed_permille" => "RONA rate",
            "paused_ms" => "not ready",
            "surveys" => "survey responses",
            _ => self.title,
        }
    }
}

const fn define(field: &'static str, title: &'static str, description: &'static str) -> StatDefinition {
    StatDefinition { field, title, description }
}

/// The main statistics, in display order. The description of the service level depends on the queue, and comes from
/// `sl_words`.
pub const STAT_DEFINITIONS: &[StatDefinition] = &[
    define("offered", "offered", "calls that entered the queue"),
    define("answered", "answered", "answered by an agent"),
    define("abandoned", "gave up (abandoned)", "hung up before answer"),
    define("overflowed", "overflowed", "routed elsewhere by an overflow rule"),
    define("callback_taken", "callback taken", "accepted a callback instead of waiting"),
    define("node_lost", "node lost", "lost to a node failure while waiting"),
    define("waiting", "waiting", "still in the queue"),
    define("sl_permille", "service level", ""),
    define("asa_ms", "average speed of answer", "ASA: mean wait of answered calls"),
    define("wait_p90_ms", "wait, nine of ten", "90 % of answered calls waited no longer than this"),
    define("wait_max_ms", "longest wait", "among answered calls"),
    define("aht_ms", "average handling time", "AHT: talk, hold and wrap-up time per answered call"),
    define("offers", "rang at agents", "calls offered to an agent, counting each attempt"),
    define("missed", "ring no answer", "offers the agent did not answer (RONA)"),
    define("missed_permille", "ring no answer, share", "missed offers divided by all offers"),
    define("transfers", "transfers", "calls that agents transferred to a queue or to a party who answered"),
    define("staffed_ms", "signed in", "total agent signed-in time"),
    define("paused_ms", "breaks", "Not ready time with unproductive reason codes"),
    define(
        "occupancy_permille",
        "occupancy",
        "ring, talk, hold and wrap-up time, divided by signed-in time less unproductive Not ready time",
    ),
    define(
        "called_again",
        "called again",
        "answered callers who returned to the queue within 7 days, counted on return",
    ),
    define("resolved_permille", "first-call resolution", "share of answered callers who did not call again"),
    define("surveys", "survey answers", "post-call surveys with a score from 1 to 5"),
    define("satisfied_permille", "satisfied", "share of surveys with a score of 4 or 5 (CSAT)"),
    define("outbound", "outbound calls", "campaign, case and manual calls placed by agents"),
    define("outbound_connected", "outbound connected", "of these, answered"),
    define("outbound_talk_ms", "outbound talk time", "including hold; not part of the average handling time"),
    define("outbound_wrap_ms", "outbound wrap-up", "after campaign calls"),
    define("ivr_calls", "IVR calls", "calls that started in an IVR menu or flow"),
    define("self_service", "self-service", "of these, calls that ended in the IVR after at least one input"),
    define("containment_permille", "IVR containment", "self-service divided by IVR calls"),
];

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_definition_names_a_stats_field() {
        let stats = serde_json::to_value(CallStats::default()).expect("JSON");
        for definition in STAT_DEFINITIONS {
            assert!(stats.get(definition.field).is_some(), "{}", definition.field);
        }
    }
}
