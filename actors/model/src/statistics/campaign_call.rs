//! Derives dial attempts, agentless call time and agent time from a CDR. Reports and billing statements both use these
//! definitions.

use serde::{Deserialize, Serialize};

use crate::call::LegRow;
use crate::call::cdr::CdrRow;
use crate::ids::{AgentId, QueueName};
use crate::outbound::dial_result::DialResult;
use crate::statistics::counters::StatsEvent;

/// The reporting and billing data of a campaign call. It holds no personal data, and survives erasure.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CampaignCall {
    /// The result when the call ended.
    pub result: DialResult,
    /// True if the campaign plays an IVR flow instead of connecting agents.
    pub is_agentless: bool,
    /// It completed a survey within the quotas.
    pub completes_survey: bool,
}

/// Time in which an agent worked on one call only.
#[derive(Clone, Copy, Debug)]
pub struct AgentTime<'r> {
    pub agent: &'r AgentId,
    /// The queue that offered the call.
    pub queue: Option<&'r QueueName>,
    pub ms: u64,
}

impl CdrRow {
    /// The dial result, even after erasure.
    pub fn counted_dial_result(&self) -> Option<DialResult> {
        self.dial_result().or_else(|| {
            let stored = self.campaign_call?.result;
            Some(if self.is_marked_machine() { DialResult::Machine } else { stored })
        })
    }

    /// The number of trunk legs dialled to a campaign's callee, as a carrier would log them. A trunk failover counts as
    /// another dial; a transfer does not.
    pub fn dials(&self) -> u64 {
        let answered = self.answered_callee();
        let is_dial = |leg: &LegRow| answered.is_none_or(|answered| leg.id <= answered.id);
        self.campaign_trunk_legs().map(|leg| u64::from(is_dial(leg))).sum()
    }

    /// The time from the answer of an agentless call to its end, or until a person takes over.
    pub fn agentless_ms(&self) -> Option<u64> {
        self.campaign_call.filter(|call| call.is_agentless)?;
        let callee = self.answered_callee()?;
        let end = self.first_answered_at().or(callee.ended_at).unwrap_or(self.ended_at);
        Some(end.since(callee.answered_at?))
    }

    pub fn completes_survey(&self) -> bool {
        self.campaign_call.is_some_and(|call| call.completes_survey)
    }

    /// Preview, dialling, talk, hold and wrap-up of queue and campaign calls. Manual calls and second lines are
    /// omitted, because they can overlap another call.
    pub fn agent_times(&self) -> impl Iterator<Item = AgentTime<'_>> {
        self.counted.iter().filter_map(move |counted| {
            let agent = counted.agent.as_ref()?;
            let is_assigned =
                self.agent == counted.agent || self.transferred_periods().any(|period| period.agent == counted.agent);
            let ms = match counted.event {
                StatsEvent::TalkTime { talk_ms, hold_ms } if is_assigned => talk_ms.saturating_add(hold_ms),
                StatsEvent::WrapUpTime(ms) | StatsEvent::OutboundWrapUpTime(ms) => ms,
                StatsEvent::Outbound { talk_ms, .. } if self.dials() > 0 => talk_ms.saturating_add(self.reserved_ms()),
                _ => return None,
            };
            Some(AgentTime { agent, queue: counted.queue.as_ref(), ms })
        })
    }

    /// How long the agent was on the line before the callee answered.
    fn reserved_ms(&self) -> u64 {
        let internal_legs = self.legs.iter().filter(|leg| !leg.is_external_party() && !leg.answered_late);
        let first = internal_legs.filter_map(|leg| Some((leg.answered_at?, leg.ended_at))).min();
        first.map_or(0, |(from, to)| self.first_answered_at().or(to).unwrap_or(self.ended_at).since(from))
    }

    fn answered_callee(&self) -> Option<&LegRow> {
        self.campaign_trunk_legs()
            .filter(|leg| leg.answered_at.is_some() && !leg.answered_late)
            .min_by_key(|leg| leg.id)
    }

    fn campaign_trunk_legs(&self) -> impl Iterator<Item = &LegRow> {
        let is_campaign = self.task.is_some() || self.campaign_call.is_some();
        self.legs.iter().filter(move |leg| is_campaign && leg.is_external_party() && !leg.is_unsent)
    }
}
