//! Facts of a call as they were counted. They are noted on the call and stay in its record, so that
//! every figure leads back to its calls: the facts in the records of an interval add up to its
//! figures.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use strowger_types::named_enum;

use super::tally::{Fact, Subject};
use crate::ids::{AgentId, ClientName, QueueName};
use crate::time::TimeMs;

/// A fact of a call, and the figures in which it was counted.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "Counted")]
pub struct CountedFact {
    pub at: TimeMs,
    /// It counts in the figures of this queue.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub queue: Option<QueueName>,
    /// It counts in the figures of this agent.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub agent: Option<AgentId>,
    pub fact: Fact,
}

impl CountedFact {
    pub fn has_subject(&self, subject: &Subject) -> bool {
        match subject {
            Subject::Queue(queue) => self.queue.as_ref() == Some(queue),
            Subject::Agent(agent) => self.agent.as_ref() == Some(agent),
            // These follow from the call, not from the fact.
            Subject::Tier(_)
            | Subject::Ivr(_)
            | Subject::QueueShare(_)
            | Subject::Client(_)
            | Subject::ChannelQueue(..)
            | Subject::ChannelAgent(..) => false,
        }
    }
}

/// One agent's outcome of a call, as statistics count it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CountedOutcome {
    /// The outcome that holds.
    pub name: String,
    /// It counts in the figures of this agent: the one who has chosen it, or else who has talked last.
    pub agent: AgentId,
    /// It counts in the figures of this queue, the one for which the agent answered.
    pub queue: Option<QueueName>,
    /// The client for which it counts directly, because no client's queue counts it.
    pub client: Option<ClientName>,
}

impl CountedOutcome {
    pub fn subjects(&self) -> impl Iterator<Item = Subject> {
        let queue = self.queue.iter().cloned().map(Subject::Queue);
        let client = self.client.iter().cloned().map(Subject::Client);
        std::iter::once(Subject::Agent(self.agent.clone())).chain(queue).chain(client)
    }
}

/// Calls of a queue or an agent that ended in the same quarter of an hour, by the outcome that holds. The other figures
/// of the quarter have a row of their own: it is written with each fact, and would be long with these names in it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "OutcomeTally")]
pub struct OutcomeCounters {
    /// The number of calls with each outcome; outcomes without any are left out.
    pub calls: BTreeMap<String, u64>,
}

impl OutcomeCounters {
    /// Counts so many more calls with this outcome, or fewer if `change` is below 0. A call that ended before outcomes
    /// were counted may get another one: then there is nothing to take back.
    pub fn adjust(&mut self, name: &str, change: i64) {
        let calls = self.calls.get(name).copied().unwrap_or(0);
        match calls.saturating_add_signed(change) {
            0 => self.calls.remove(name),
            calls => self.calls.insert(name.to_owned(), calls),
        };
    }
}

named_enum! {
    /// A figure that can be asked for its calls.
    /// In display order, and named after the API field if there is one.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
    pub enum DrillDownStat {
        /// Came into the queue.
        Offered = "offered",
        /// Answered by an agent.
        Answered = "answered",
        /// Answered within the target of the queue.
        AnsweredInTarget = "answered_in_target",
        /// Answered later.
        AnsweredLate = "answered_late",
        /// Gave up before an answer.
        Abandoned = "abandoned",
        /// Gave up so soon that it does not count against the service level.
        ShortAbandoned = "short_abandoned",
        /// Went on elsewhere by a rule.
        Overflowed = "overflowed",
        CallbackTaken = "callback_taken",
        NodeLost = "node_lost",
        /// Rang at an agent who did not answer.
        Missed = "missed",
        /// Passed on by an agent.
        Transfers = "transfers",
        /// Judged by its caller after the talk.
        Surveys = "surveys",
        /// Came again after an answer.
        CalledAgain = "called_again",
        /// Came while the number was closed.
        Closed = "closed",
        /// Talked with an agent, and has an outcome. That is not a fact, since it may still change: see
        /// [`CountedOutcome`].
        Outcomes = "outcomes",
        /// Placed by an agent.
        Outbound = "outbound",
        /// Served by the IVR alone.
        SelfService = "self_service",
    }
}

impl DrillDownStat {
    pub fn counts(self, fact: Fact) -> bool {
        match (self, fact) {
            (Self::Offered, Fact::Entered)
            | (Self::Answered, Fact::Answered { .. })
            | (Self::Abandoned, Fact::Abandoned { .. })
            | (Self::Overflowed, Fact::Overflowed)
            | (Self::CallbackTaken, Fact::CallbackTaken)
            | (Self::NodeLost, Fact::NodeLost)
            | (Self::Missed, Fact::Missed)
            | (Self::Transfers, Fact::Transferred)
            | (Self::Surveys, Fact::Surveyed { .. })
            | (Self::CalledAgain, Fact::CalledAgain)
            | (Self::Outbound, Fact::Outbound { .. })
            | (Self::SelfService, Fact::Ivr { contained: true })
            | (Self::Closed, Fact::Closed) => true,
            (Self::AnsweredInTarget, Fact::Answered { in_target, .. }) => in_target,
            (Self::AnsweredLate, Fact::Answered { in_target, .. }) => !in_target,
            (Self::ShortAbandoned, Fact::Abandoned { short, .. }) => short,
            _ => false,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_figure_is_found_by_its_name_and_knows_its_facts() {
        for one in DrillDownStat::ALL {
            assert_eq!(DrillDownStat::from_name(one.as_str()), Some(one));
        }
        let late = Fact::Answered { wait_ms: 30_000, in_target: false };
        let counting = DrillDownStat::ALL.into_iter().filter(|one| one.counts(late));
        let names: Vec<&str> = counting.map(DrillDownStat::as_str).collect();
        assert_eq!(names, ["answered", "answered_late"]);
        assert_eq!(DrillDownStat::from_name("talk_ms"), None);
    }

    #[test]
    fn outcome_that_is_taken_back_leaves_nothing() {
        let mut tally = OutcomeCounters::default();
        for (name, change) in [("order", 1), ("order", -1), ("question", 1)] {
            tally.adjust(name, change);
        }
        // The call ended before outcomes were counted.
        tally.adjust("complaint", -1);
        assert_eq!(tally.calls, [("question".to_owned(), 1)].into());
    }
}
