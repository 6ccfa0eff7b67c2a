//! Each queue's staffing requirement for the next hour. The dashboard shows the cached forecast instead of waiting for
//! a new one.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use parking_lot::Mutex;
use strowger_api as api;
use strowger_model::limits::DAY_MS;
use strowger_model::time::TimeMs;
use strowger_supervisor::task;

use super::Planner;
use super::demand::{ForecastMode, INTERVAL_MS};
use crate::NodeContext;
use crate::security::access_scope::AccessScope;

const HOUR_MS: u64 = 3_600_000;

/// Agents by queue and interval.
type Requirements = BTreeMap<String, BTreeMap<TimeMs, u32>>;

/// A per-node cache of the requirements, refreshed hourly and after a site change while the dashboard is in use.
#[derive(Default)]
pub struct NextHour {
    requirements: Mutex<Requirements>,
    /// The hour and site version of the last refresh; locked while one runs.
    refreshed: Arc<tokio::sync::Mutex<(u64, u64)>>,
}

impl NextHour {
    /// Starts a refresh if one is due.
    pub fn refresh(context: &Arc<NodeContext>) {
        let version = context.state.read().first_site().map_or(0, |row| row.version);
        let current = (context.now().0 / HOUR_MS, version);
        let refreshed = Arc::clone(&context.dashboards.next_hour.refreshed).try_lock_owned();
        let Some(mut refreshed) = refreshed.ok().filter(|last| **last != current) else {
            return;
        };
        let context = Arc::clone(context);
        task::spawn_blocking(move || {
            *refreshed = current;
            let requirements = Planner::new(&context, &AccessScope::Everything).map(|planner| planner.requirements());
            *context.dashboards.next_hour.requirements.lock() = requirements.unwrap_or_default();
        });
    }

    /// Sets each queue's peak requirement within the next hour.
    pub fn fill(&self, queues: &mut [api::DashboardQueue], now: TimeMs) {
        let requirements = self.requirements.lock();
        for queue in queues {
            let hour = requirements
                .get(&queue.name)
                .into_iter()
                .flat_map(|requirements| requirements.range(now.before(INTERVAL_MS - 1)..now.plus(HOUR_MS)));
            queue.needed_next_hour = hour.map(|(_, agents)| u64::from(*agents)).max();
        }
    }
}

impl Planner<'_> {
    fn requirements(&self) -> Requirements {
        let period = (strowger_analytics::statistics::day_start(self.now, &self.zone), self.now.plus(DAY_MS));
        let requirements = self.queues.iter().filter_map(|queue| {
            let demand = self.demand(&BTreeSet::from([queue.clone()]), period, ForecastMode::Quick).ok()?;
            let agents =
                demand.calls.iter().filter_map(|(start, calls)| Some((*start, demand.required_agents(*calls)?)));
            Some((queue.to_string(), agents.collect()))
        });
        requirements.collect()
    }
}
