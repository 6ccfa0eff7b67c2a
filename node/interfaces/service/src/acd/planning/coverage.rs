//! Compares the number of scheduled agents with the forecast requirement.
//!
//! Queues that share agents are staffed as one pool: rounding up per queue would overstaff, and count agents twice.

use std::collections::BTreeSet;

use strowger_api as api;
use strowger_model::ids::QueueName;
use strowger_planning::erlang::{after_shrinkage, before_shrinkage};
use strowger_planning::rounded;

use super::demand::{Demand, ForecastMode, INTERVAL_MS, interval_starts};
use super::schedule::work_by_interval;
use super::{Period, Planner};
use crate::error::ApiError;

impl Planner<'_> {
    /// The coverage of each pool, or of the one that contains `queue`.
    ///
    /// # Errors
    /// The queue is unknown or out of scope.
    pub fn coverage(&self, queue: Option<&str>, period: Period, shrinkage: f64) -> Result<api::Coverage, ApiError> {
        let queue = queue.map(|name| self.queue(name)).transpose()?;
        let (schedule, mut coverage) = (self.schedule(period), api::Coverage::default());
        for pool in self.pools().iter().filter(|pool| queue.as_ref().is_none_or(|queue| pool.contains(queue))) {
            let queues: Vec<String> = pool.iter().map(ToString::to_string).collect();
            let demand = self.demand(pool, period, ForecastMode::Full);
            let note = demand
                .as_ref()
                .map_or_else(|ApiError(error)| format!("{}; {}", error.what, error.next), describe_parameters);
            coverage.notes.push(format!("{}: {note}", queues.join(", ")));
            let entries = self.members(pool).filter_map(|agent| schedule.get(agent)).flatten();
            let work = work_by_interval(entries, period, INTERVAL_MS);
            for start in interval_starts(period) {
                let scheduled = work.get(&start).copied().unwrap_or(0) as f64 / INTERVAL_MS as f64;
                let forecast = demand.as_ref().ok().and_then(|demand| Some((demand, *demand.calls.get(&start)?)));
                let needed = forecast
                    .and_then(|(demand, calls)| demand.required_agents(calls))
                    .map(|agents| before_shrinkage(agents, shrinkage));
                let load = forecast.and_then(|(demand, calls)| demand.load_for(calls));
                let service = load.map(|load| load.service(after_shrinkage(scheduled, shrinkage)));
                coverage.intervals.push(api::CoverageInterval {
                    queues: queues.clone(),
                    start: self.label(start),
                    calls: forecast.map(|(_, calls)| rounded(calls, 1)),
                    needed,
                    scheduled: rounded(scheduled, 1),
                    surplus: needed.map(|needed| rounded(scheduled - f64::from(needed), 1)),
                    sl_permille: service.map(|service| (service.service_level * 1_000.0).round() as u64),
                });
            }
        }
        Ok(coverage)
    }

    fn pools(&self) -> Vec<BTreeSet<QueueName>> {
        let mut pools: Vec<_> = self.queues.iter().map(|queue| BTreeSet::from([queue.clone()])).collect();
        for agent in self.site.agents.values().filter(|agent| agent.queues.len() > 1) {
            let joined: BTreeSet<QueueName> =
                pools.extract_if(.., |pool| !pool.is_disjoint(&agent.queues)).flatten().collect();
            if !joined.is_empty() {
                pools.push(joined);
            }
        }
        pools.sort();
        pools
    }
}

fn describe_parameters(demand: &Demand) -> String {
    let load = demand.load;
    let model =
        load.patience_s.map_or_else(|| "Erlang C".to_owned(), |patience| format!("Erlang A, patience {patience:.0} s"));
    format!("{model}, AHT {:.0} s, target {:.0}/{:.0}", load.handling_s, demand.goal * 100.0, load.target_s)
}
