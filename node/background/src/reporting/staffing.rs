//! Staffing per interval. Agent time is not stored per queue, so a queue's staffing is that of its current members.

use std::collections::BTreeMap;

use strowger_analytics::statistics::visibility::Visibility;
use strowger_analytics::statistics::{self, IntervalSelection, StatsGrouping};
use strowger_api::CallStats;
use strowger_model::ids::{AgentId, ClientName};
use strowger_model::site::{AgentSpec, Site};
use strowger_model::statistics::counters::permille;
use strowger_service::NodeContext;
use strowger_service::security::access_scope::AccessScope;

/// Visits the intervals of each subject that `predicate` selects. Subjects are queried one at a time, so that the
/// per-query limit does not cap the number of agents. Outcomes are not read.
pub(crate) fn for_each_interval(
    context: &NodeContext,
    selection: &IntervalSelection,
    scope: &dyn Visibility,
    predicate: impl Fn(&str) -> bool,
    mut visit: impl FnMut(CallStats),
) -> Result<(), String> {
    let (rows, now) = (context.cluster.rows(), context.now());
    let sources = statistics::sources(&context.state.read(), selection, now, scope);
    for source in sources.into_iter().filter(|source| predicate(source.name())) {
        let list = statistics::intervals(&*rows, vec![source.without_outcomes()], selection);
        list.map_err(|error| error.to_string())?.into_iter().for_each(&mut visit);
    }
    Ok(())
}

/// True if the agent's time may appear in `client`'s report. Shared agents are excluded, because their time includes
/// work for other clients.
pub(crate) fn is_reportable_for_client(site: &Site, client: Option<&ClientName>, agent: &AgentSpec) -> bool {
    client.is_none() || agent.queues.iter().all(|queue| site.client_of_queue(queue) == client)
}

/// Adds an agent's time to `sum`.
pub(crate) fn add_agent_time(sum: &mut CallStats, agent: &CallStats) {
    sum.staffed_ms += agent.staffed_ms;
    sum.paused_ms += agent.paused_ms;
    sum.busy_ms += agent.busy_ms;
    sum.occupancy_permille = permille(sum.busy_ms, sum.staffed_ms.saturating_sub(sum.paused_ms));
}

/// Adds the agent time of each queue's members to that queue's intervals.
pub(crate) fn add_queue_staffing(
    context: &NodeContext,
    selection: &IntervalSelection,
    scope: &AccessScope,
    list: &mut [CallStats],
) -> Result<(), String> {
    let Ok(site) = context.site() else {
        return Ok(());
    };
    let keyed = list.iter_mut().map(|stats| ((stats.name.clone(), stats.from_at.clone()), stats));
    let mut queues: BTreeMap<_, _> = keyed.collect();
    let agents = IntervalSelection { of: StatsGrouping::Agent, name: None, ..selection.clone() };
    for_each_interval(
        context,
        &agents,
        scope,
        |_| true,
        |agent| {
            let spec = site.agents.get(&AgentId::from(agent.name.as_str()));
            let spec = spec.filter(|spec| is_reportable_for_client(&site, scope.client(), spec));
            for queue in spec.into_iter().flat_map(|spec| &spec.queues) {
                if let Some(sum) = queues.get_mut(&(queue.to_string(), agent.from_at.clone())) {
                    add_agent_time(sum, &agent);
                }
            }
        },
    )
}
