//! Figures of queues, agents, teams and tenants.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// Figures of a queue, agent, team or tenant: since the cluster was created, or of an interval.
/// Shares are in thousandths; `null` where there is nothing to divide by.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct Figures {
    /// The company whose exchange it is.
    pub tenant: String,
    /// `queue`, `agent`, `team`, `client`, `tier`, `ivr`, `tenant`, or `all` tenants.
    pub of: String,
    /// Its name.
    pub name: String,
    /// Queue, when it is one.
    pub queue: Option<String>,
    /// Beginning of the interval.
    pub from_at: Option<String>,
    /// End of the interval. The next interval begins at this moment.
    pub to_at: Option<String>,
    /// The sum of answered, abandoned, overflowed, callback taken, node lost and waiting. For an
    /// interval: callers who entered the queue in it.
    pub offered: u64,
    /// Answered by an agent.
    pub answered: u64,
    /// Left before an answer.
    pub abandoned: u64,
    /// Left for another destination by rule.
    pub overflowed: u64,
    /// Left with a callback.
    pub callback_taken: u64,
    /// Lost while waiting because a node died.
    pub node_lost: u64,
    /// Still waiting. For an interval: of those who came in it.
    pub waiting: u64,
    /// Answered within the target of their queue.
    pub answered_in_target: u64,
    /// Abandoned within the target of their queue.
    pub abandoned_in_target: u64,
    /// Abandoned so soon that they do not count in SL-C; counted in `abandoned` too.
    pub short_abandoned: u64,
    /// Formula of `sl_permille`: `SL-A`, `SL-B`, `SL-C` or `SL-D`.
    pub sl_formula: String,
    /// The same in words.
    pub sl_words: String,
    /// Target of the service level; `null` where queues with different targets are added up.
    pub sl_target_ms: Option<u64>,
    /// Service level by `sl_formula`.
    pub sl_permille: Option<u64>,
    /// Share of those answered that were answered within the target.
    pub sl_a_permille: Option<u64>,
    /// Share of those answered or abandoned for whom that happened within the target.
    pub sl_b_permille: Option<u64>,
    /// Share of those offered, without short abandons, that were answered within the target.
    pub sl_c_permille: Option<u64>,
    /// Share of all offered that were answered within the target.
    pub sl_d_permille: Option<u64>,
    /// Mean wait of answered calls.
    pub asa_ms: Option<u64>,
    /// The wait that nine of ten answered calls did not exceed.
    pub wait_p90_ms: Option<u64>,
    /// Longest wait of an answered call.
    pub wait_max_ms: u64,
    /// Sum of the waits of answered calls.
    pub answered_wait_ms: u64,
    /// Mean handling time of answered calls: talk, hold and wrap-up.
    pub aht_ms: Option<u64>,
    /// Sum of talk without hold of calls that are over.
    pub talk_ms: u64,
    /// Sum of hold of calls that are over.
    pub hold_ms: u64,
    /// Sum of wrap-ups that are over.
    pub wrap_ms: u64,
    /// Sum of the ringing of offers that are over.
    pub ring_ms: u64,
    /// Offers to agents.
    pub offers: u64,
    /// Offers not taken.
    pub missed: u64,
    /// Share of the offers that were missed.
    pub missed_permille: Option<u64>,
    /// Adverts played because callers asked for them.
    #[serde(default)]
    pub adverts: u64,
    /// Answered callers whose wait had been estimated when they came.
    #[serde(default)]
    pub foretold: u64,
    /// Sum of their real waits.
    #[serde(default)]
    pub foretold_wait_ms: u64,
    /// Sum of the differences between their estimated and real waits.
    #[serde(default)]
    pub foretold_off_ms: u64,
    /// Callers whom agents have passed on successfully, without those who were parked.
    pub transfers: u64,
    /// Time agents were signed in.
    pub staffed_ms: u64,
    /// Of this, paused for reasons that do not count as work.
    pub paused_ms: u64,
    /// Of this, ringing, talking, holding or in wrap-up.
    pub busy_ms: u64,
    /// Share of the time signed in and not paused that was busy.
    pub occupancy_permille: Option<u64>,
    /// Callers who have said after the talk how it was, with a score from 1 to 5.
    pub surveys: u64,
    /// Share of these with a score of 4 or 5.
    pub satisfied_permille: Option<u64>,
    /// Answered callers who came to the same queue again within 7 days, counted when they came.
    pub called_again: u64,
    /// First-call resolution: share of those answered who did not.
    pub resolved_permille: Option<u64>,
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
    /// IVR containment rate: `self_service` as a share of `ivr_calls`.
    pub containment_permille: Option<u64>,
    /// Pause time by reason. Unlike `paused_ms`, it includes productive pauses.
    pub pauses: Vec<PauseTime>,
    /// For an interval: the outcomes of the calls that ended in it, the most frequent first. A transferred call has
    /// one for each agent, counted for that agent and the queue for which the agent answered.
    pub outcomes: Vec<OutcomeCount>,
    /// Answered calls by class of their wait; classes without any are left out.
    pub waits: Vec<WaitClass>,
}

/// Pause time for one reason.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct PauseTime {
    /// The reason; `missed` for automatic pauses after unanswered offers.
    pub reason: String,
    /// The time.
    pub paused_ms: u64,
}

/// Calls with an outcome, or with any outcome of a group.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct OutcomeCount {
    /// The first level of the outcome, or the whole of it below that. Lists of records take both.
    pub outcome: String,
    /// Number of calls, with all outcomes below.
    pub calls: u64,
    /// The outcomes below it; none if it is no group.
    #[schema(no_recursion)]
    pub below: Vec<OutcomeCount>,
}

/// Answered calls whose wait lies in one class.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct WaitClass {
    /// Longest wait of the class; `null` for the last class, which has no limit.
    pub le_ms: Option<u64>,
    /// Number of calls.
    pub count: u64,
}

/// A report that the exchange writes by itself.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Report {
    /// Its name in the site file.
    pub name: String,
    /// Its subject: `queue`, `agent`, `team`, `client`, `tenant`, `calls` or `statement`.
    pub of: String,
    /// Length of its intervals.
    pub by: String,
    /// `day` or `month`.
    pub every: String,
    /// `xlsx` or `csv`; `html and xlsx` for a statement.
    pub format: String,
    /// The client company of which it tells.
    pub client: Option<String>,
    /// Its folder below `reports` in the data folder of the node.
    pub folder: Option<String>,
    /// The addresses that get it by e-mail.
    pub email: Vec<String>,
    /// The end of the last period that was written; `null` before the first one.
    pub written_until_at: Option<String>,
    /// The node that has written it, and has the file.
    pub node: Option<String>,
}

/// A figure as people read it.
#[derive(Clone, Copy, Debug)]
pub struct Meaning {
    /// The field of [`Figures`].
    pub field: &'static str,
    /// Its name in the trade.
    pub title: &'static str,
    /// How it is counted or computed.
    pub words: &'static str,
}

const fn means(field: &'static str, title: &'static str, words: &'static str) -> Meaning {
    Meaning {
        field,
        title,
        words,
    }
}

/// The figures that people ask for, in the order in which they are shown. The words of the service level
/// depend on the queue: they are in `sl_words`.
pub const MEANINGS: &[Meaning] = &[
    means("offered", "offered", "callers who came into the queue"),
    means("answered", "answered", "answered by an agent"),
    means("abandoned", "gave up (abandoned)", "left before an answer"),
    means(
        "overflowed",
        "overflowed",
        "went on elsewhere by a rule of the queue",
    ),
    means(
        "callback_taken",
        "callback taken",
        "asked to be called back instead of waiting",
    ),
    means(
        "node_lost",
        "node lost",
        "lost while waiting because a node failed",
    ),
    means("waiting", "waiting", "are still waiting"),
    means("sl_permille", "service level", ""),
    means(
        "asa_ms",
        "average speed of answer",
        "how long the answered callers had waited, divided by their number",
    ),
    means(
        "wait_p90_ms",
        "wait, nine of ten",
        "nine of ten answered callers did not wait longer",
    ),
    means("wait_max_ms", "longest wait", "of an answered caller"),
    means(
        "aht_ms",
        "average handling time",
        "talk, hold and wrap-up, divided by the answered callers",
    ),
    means(
        "offers",
        "rang at agents",
        "times that a caller rang at an agent",
    ),
    means(
        "missed",
        "ring no answer",
        "of these, times that the agent did not answer",
    ),
    means(
        "missed_permille",
        "ring no answer, share",
        "not answered, divided by all that rang",
    ),
    means(
        "transfers",
        "transfers",
        "callers whom agents passed on to somebody who answered, or to a queue",
    ),
    means(
        "staffed_ms",
        "signed in",
        "how long agents were signed in, all together",
    ),
    means(
        "paused_ms",
        "breaks",
        "of this, on breaks that do not count as work",
    ),
    means(
        "occupancy_permille",
        "occupancy",
        "time ringing, talking, on hold and in wrap-up, divided by the time signed in without breaks",
    ),
    means(
        "called_again",
        "called again",
        "answered callers who came to the same queue again within 7 days, counted when they came",
    ),
    means(
        "resolved_permille",
        "first-call resolution",
        "answered callers who did not, divided by all answered",
    ),
    means(
        "surveys",
        "survey answers",
        "callers who gave the talk a mark from 1 to 5",
    ),
    means(
        "satisfied_permille",
        "satisfied",
        "of these, marks of 4 or 5",
    ),
    means(
        "outbound",
        "outbound calls",
        "campaign, case and manual calls placed by agents",
    ),
    means(
        "outbound_connected",
        "outbound connected",
        "of these, answered",
    ),
    means(
        "outbound_talk_ms",
        "outbound talk time",
        "including hold; not part of the average handling time",
    ),
    means(
        "outbound_wrap_ms",
        "outbound wrap-up",
        "after campaign calls",
    ),
    means(
        "ivr_calls",
        "IVR calls",
        "calls that started in a menu or flow",
    ),
    means(
        "self_service",
        "self-service",
        "of these, calls that ended in the IVR after at least one input",
    ),
    means(
        "containment_permille",
        "IVR containment",
        "self-service divided by IVR calls",
    ),
];

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_meaning_is_that_of_a_figure() {
        let figures = serde_json::to_value(Figures::default()).expect("JSON");
        for one in MEANINGS {
            assert!(figures.get(one.field).is_some(), "{}", one.field);
        }
    }
}
