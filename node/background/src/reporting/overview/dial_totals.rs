//! Dials, contacts and conversions of campaign calls, summed from CDRs.

use std::collections::BTreeMap;

use strowger_analytics::statistics::format_time;
use strowger_model::call::cdr::CdrRow;
use strowger_model::ids::{AgentId, CampaignName};
use strowger_model::outbound::dial_result::DialResult;
use strowger_model::outbound::task::read_task;
use strowger_model::ports::RowsRead;

use super::Report;

#[derive(Default)]
pub(super) struct DialCounts {
    pub dials: u64,
    /// One result per call.
    pub results: BTreeMap<DialResult, u64>,
    pub conversions: u64,
    /// Conversions in calls with an agent.
    pub sales: u64,
    pub agent_ms: u64,
}

impl DialCounts {
    pub fn count(&self, result: DialResult) -> u64 {
        self.results.get(&result).copied().unwrap_or(0)
    }

    pub fn contacts(&self) -> u64 {
        self.count(DialResult::Answered)
    }

    pub fn calls(&self) -> u64 {
        self.results.values().sum()
    }

    fn add_call(&mut self, dials: u64, result: DialResult) {
        self.dials += dials;
        *self.results.entry(result).or_default() += 1;
    }
}

#[derive(Default)]
pub(super) struct DialTotals {
    pub all: DialCounts,
    /// By campaign. The `None` key holds erased calls, which have no campaign.
    pub campaigns: BTreeMap<Option<CampaignName>, DialCounts>,
    /// By the local hour in which the call started, such as `09:00`.
    pub hours: BTreeMap<String, DialCounts>,
    pub agents: BTreeMap<AgentId, DialCounts>,
}

impl Report<'_> {
    pub(super) fn add_dials(&self, totals: &mut DialTotals, rows: &dyn RowsRead, row: &CdrRow) {
        let dials = row.dials();
        let Some(result) = row.counted_dial_result().filter(|_| dials > 0) else {
            return;
        };
        let mut agents: BTreeMap<&AgentId, u64> = BTreeMap::new();
        for time in row.agent_times() {
            if time.queue.is_none_or(|queue| self.queues.contains(queue)) {
                *agents.entry(time.agent).or_default() += time.ms;
            }
        }
        let is_converted = result == DialResult::Answered && self.is_conversion(rows, row);
        for counts in [
            &mut totals.all,
            totals.campaigns.entry(row.attribution().campaign.cloned()).or_default(),
            totals.hours.entry(format_time(row.started_at, &self.zone, "%H:00")).or_default(),
        ] {
            counts.add_call(dials, result);
            counts.conversions += u64::from(is_converted);
            counts.sales += u64::from(is_converted && !agents.is_empty());
            counts.agent_ms += agents.values().sum::<u64>();
        }
        for (agent, ms) in agents {
            let counts = totals.agents.entry(agent.clone()).or_default();
            counts.add_call(dials, result);
            counts.conversions += u64::from(is_converted);
            counts.sales += u64::from(is_converted);
            counts.agent_ms += ms;
        }
    }

    /// True if the call meets the campaign's goal. A conversion that was reported through the API is attributed to the
    /// lead's last answered call.
    fn is_conversion(&self, rows: &dyn RowsRead, row: &CdrRow) -> bool {
        let Some(task_ref) = &row.task else {
            return false;
        };
        let outcomes = row.final_outcomes();
        let names = outcomes.iter().map(|outcome| outcome.name.as_str());
        self.site.campaign(&task_ref.campaign).is_some_and(|spec| spec.content.meets_goal(names, &row.data))
            || read_task(rows, &row.tenant, task_ref.id).is_some_and(|task| {
                let last = task.attempts.iter().rfind(|attempt| attempt.dial_result() == Some(DialResult::Answered));
                task.response.is_reported
                    && !task.response.meets_goal
                    && last.is_some_and(|attempt| attempt.call == row.call)
            })
    }
}
