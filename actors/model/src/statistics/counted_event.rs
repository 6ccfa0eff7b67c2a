//! Statistics events as they were counted. They are stored on the call and kept in its CDR, so that every statistic can
//! be drilled down to its calls: the events in an interval's CDRs sum to its statistics.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use strowger_types::named_enum;

use super::counters::{StatsEvent, Subject};
use crate::ids::{AgentId, ClientName, QueueName};
use crate::time::TimeMs;

/// A statistics event of a call, and the subjects it was counted for.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "Counted")]
pub struct CountedEvent {
    pub at: TimeMs,
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub queue: Option<QueueName>,
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub agent: Option<AgentId>,
    #[serde(rename = "fact")]
    pub event: StatsEvent,
}

impl CountedEvent {
    pub fn has_subject(&self, subject: &Subject) -> bool {
        match subject {
            Subject::Queue(queue) => self.queue.as_ref() == Some(queue),
            Subject::Agent(agent) => self.agent.as_ref() == Some(agent),
            // These are derived from the call, not from the event.
            Subject::Tier(_)
            | Subject::Ivr(_)
            | Subject::PerClient(_)
            | Subject::Client(_)
            | Subject::ChannelQueue(..)
            | Subject::ChannelAgent(..) => false,
        }
    }
}

/// One agent's outcome of a call, as statistics count it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CountedOutcome {
    /// The current outcome.
    pub name: String,
    /// The agent credited: the one who selected it, or else the last one on the call.
    pub agent: AgentId,
    /// The queue credited: the one for which the agent answered.
    pub queue: Option<QueueName>,
    /// The client credited directly, if the outcome is not already counted in one of a client's queues.
    pub client: Option<ClientName>,
}

impl CountedOutcome {
    pub fn subjects(&self) -> impl Iterator<Item = Subject> {
        let queue = self.queue.iter().cloned().map(Subject::Queue);
        let client = self.client.iter().cloned().map(Subject::Client);
        std::iter::once(Subject::Agent(self.agent.clone())).chain(queue).chain(client)
    }
}

/// Call counts by current outcome, for one queue or agent and the 15-minute interval in which the calls ended. They are
/// separate from the interval's other counters, whose row is rewritten for every event and would be bloated by these
/// names.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "OutcomeTally")]
pub struct OutcomeCounters {
    /// Outcomes with a zero count are omitted.
    pub calls: BTreeMap<String, u64>,
}

impl OutcomeCounters {
    /// Adds `change` to an outcome's count. It saturates at 0, because a call that predates outcome counting may still
    /// be given a different outcome.
    pub fn adjust(&mut self, name: &str, change: i64) {
        let calls = self.calls.get(name).copied().unwrap_or(0);
        match calls.saturating_add_signed(change) {
            0 => self.calls.remove(name),
            calls => self.calls.insert(name.to_owned(), calls),
        };
    }
}

named_enum! {
    /// A statistic that supports drill-down to its calls. In display order, and named after the API field if there is
    /// one.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
    pub enum DrillDownStat {
        /// Entered the queue.
        Offered = "offered",
        /// Answered by an agent.
        Answered = "answered",
        /// Answered within the queue's target.
        AnsweredInTarget = "answered_in_target",
        /// Answered after the target.
        AnsweredLate = "answered_late",
        /// Abandoned before an answer.
        Abandoned = "abandoned",
        /// Abandoned too soon to count against the service level.
        ShortAbandoned = "short_abandoned",
        /// Routed elsewhere by an overflow rule.
        Overflowed = "overflowed",
        CallbackTaken = "callback_taken",
        NodeLost = "node_lost",
        /// Offered to an agent who did not answer.
        Missed = "missed",
        /// Transferred by an agent.
        Transfers = "transfers",
        /// Rated by the caller in a post-call survey.
        Surveys = "surveys",
        /// A repeat call after an answered one.
        CalledAgain = "called_again",
        /// Arrived after hours.
        Closed = "closed",
        /// Answered and given an outcome. This is not a statistics event, since it may still change: see
        /// [`CountedOutcome`].
        Outcomes = "outcomes",
        /// Placed by an agent.
        Outbound = "outbound",
        /// Served by the IVR alone.
        SelfService = "self_service",
    }
}

impl DrillDownStat {
    pub fn counts(self, event: StatsEvent) -> bool {
        match (self, event) {
            (Self::Offered, StatsEvent::Entered)
            | (Self::Answered, StatsEvent::Answered { .. })
            | (Self::Abandoned, StatsEvent::Abandoned { .. })
            | (Self::Overflowed, StatsEvent::Overflowed)
            | (Self::CallbackTaken, StatsEvent::CallbackTaken)
            | (Self::NodeLost, StatsEvent::NodeLost)
            | (Self::Missed, StatsEvent::Missed)
            | (Self::Transfers, StatsEvent::Transferred)
            | (Self::Surveys, StatsEvent::Surveyed { .. })
            | (Self::CalledAgain, StatsEvent::RepeatCall)
            | (Self::Outbound, StatsEvent::Outbound { .. })
            | (Self::SelfService, StatsEvent::Ivr { contained: true })
            | (Self::Closed, StatsEvent::AfterHours) => true,
            (Self::AnsweredInTarget, StatsEvent::Answered { in_target, .. }) => in_target,
            (Self::AnsweredLate, StatsEvent::Answered { in_target, .. }) => !in_target,
            (Self::ShortAbandoned, StatsEvent::Abandoned { short, .. }) => short,
            _ => false,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn stat_parses_by_name_and_matches_its_events() {
        for stat in DrillDownStat::ALL {
            assert_eq!(DrillDownStat::from_name(stat.as_str()), Some(stat));
        }
        let late = StatsEvent::Answered { wait_ms: 30_000, in_target: false };
        let matching = DrillDownStat::ALL.into_iter().filter(|stat| stat.counts(late));
        let names: Vec<&str> = matching.map(DrillDownStat::as_str).collect();
        assert_eq!(names, ["answered", "answered_late"]);
        assert_eq!(DrillDownStat::from_name("talk_ms"), None);
    }

    #[test]
    fn retracted_outcome_leaves_no_counter() {
        let mut counters = OutcomeCounters::default();
        for (name, change) in [("order", 1), ("order", -1), ("question", 1)] {
            counters.adjust(name, change);
        }
        // The call ended before outcomes were counted.
        counters.adjust("complaint", -1);
        assert_eq!(counters.calls, [("question".to_owned(), 1)].into());
    }
}
