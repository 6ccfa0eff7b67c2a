//! Schedule adherence. It is derived from the agents' 15-minute statistics, so shifts can be corrected afterwards.

use std::collections::BTreeMap;

use strowger_api as api;
use strowger_model::acd::agent::{AgentRow, AgentState};
use strowger_model::acd::shift::ShiftEntry;
use strowger_model::statistics::counters::{STATS_INTERVAL_MS, StatsCounters, Subject, permille};
use strowger_model::time::TimeMs;
use strowger_state::statistics::intervals::uncounted_time;

use super::schedule::{activity, work_by_interval};
use super::{Period, Planner};
use crate::error::ApiError;
use crate::view::acd::agent_name;

impl Planner<'_> {
    /// Narrows the selection to the agents who have a shift in the period.
    #[must_use]
    pub fn scheduled_in(mut self, period: Period) -> Self {
        let schedule = self.schedule(period);
        self.agents.retain(|id| schedule.contains_key(id));
        self
    }

    /// The adherence of the selected agents who have a shift in the period. If the period includes the present, agents
    /// who are signed in are listed too.
    ///
    /// # Errors
    /// The period is too long.
    pub fn adherence(&self, period: Period) -> Result<Vec<api::Adherence>, ApiError> {
        let (schedule, current) = (self.schedule(period), self.schedule((self.now, self.now.plus(1))));
        let elapsed = (period.0, period.1.min(self.now));
        let mut list = Vec::new();
        for id in &self.agents {
            let row = self.context.state.read().agents.get(&(self.site.tenant.clone(), id.clone())).cloned();
            let Some(row) = row else { continue };
            let is_present = row.signed_in && (period.0..period.1).contains(&self.now);
            if !is_present && !schedule.contains_key(id) {
                continue;
            }
            let mut worked = BTreeMap::<TimeMs, u64>::new();
            let mut add = |at: TimeMs, counters: StatsCounters| {
                if (elapsed.0..elapsed.1).contains(&at) {
                    *worked.entry(at).or_default() += counters.staffed_ms.saturating_sub(counters.paused_ms);
                }
            };
            self.scan_intervals(&Subject::Agent(id.clone()), elapsed, &mut add)?;
            for (at, counters) in uncounted_time(&row, self.now) {
                add(at, counters);
            }
            let scheduled = work_by_interval(schedule.get(id).into_iter().flatten(), elapsed, STATS_INTERVAL_MS);
            let scheduled_ms: u64 = scheduled.values().sum();
            let adherent_ms: u64 = scheduled.iter().map(|(at, ms)| worked.get(at).copied().unwrap_or(0).min(*ms)).sum();
            let entry = current.get(id).and_then(|entries| entries.first());
            let (status, since) = status(&row, entry);
            list.push(api::Adherence {
                agent: id.to_string(),
                name: agent_name(&self.site, id),
                scheduled_ms,
                adherent_ms,
                worked_ms: worked.values().sum(),
                adherence_permille: permille(adherent_ms, scheduled_ms),
                state: row.reported_state.as_str().to_owned(),
                activity: entry.map(activity),
                status: status.to_owned(),
                since_at: since.map(Into::into),
            });
        }
        Ok(list)
    }
}

/// The agent's current adherence status and, if the agent is missing scheduled work, when that began.
fn status(agent: &AgentRow, entry: Option<&ShiftEntry>) -> (&'static str, Option<TimeMs>) {
    let takes_calls = !matches!(agent.reported_state, AgentState::SignedOut | AgentState::NoPhone | AgentState::Paused);
    let is_productive = agent.reported_state == AgentState::Paused && agent.productive;
    match entry.filter(|entry| entry.activity.is_none()) {
        Some(_) if takes_calls || is_productive => ("adherent", None),
        Some(work) => {
            let status = if agent.reported_state == AgentState::SignedOut { "absent" } else { "unavailable" };
            (status, Some(agent.since.max(work.start)))
        }
        None if takes_calls => ("unscheduled", None),
        None if entry.is_some() => ("adherent", None),
        None => ("off", None),
    }
}
