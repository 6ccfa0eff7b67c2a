//! Converts an access scope to a row filter for the reporting database. Instead of duplicating the visibility rules, it
//! evaluates them once for each ownership period.

use std::iter::{empty, once};
use std::sync::Arc;

use strowger_analytics::query::{NameRanges, RowFilter};
use strowger_model::ids::QueueName;
use strowger_model::security::ownership::NameKind;
use strowger_model::time::TimeMs;
use strowger_state::State;

use super::cases::owner_name;
use super::{AccessScope, ScopedResource};

impl AccessScope {
    /// A scope that covers the entire history of a queue name, used to narrow a report.
    pub fn for_queue(name: &str) -> Self {
        Self::Queues([QueueName::from(name)].into(), Arc::default())
    }

    /// The row ids for which each agent of a team lead is in scope.
    fn member_ranges(&self, bounds: impl Fn(&str) -> Vec<u64>) -> Option<NameRanges> {
        let mut ranges = NameRanges::default();
        for agent in &self.teams()?.agents {
            ranges.add(agent.as_str(), bounds(agent.as_str()), |id| self.leads_agent_at(agent, id));
        }
        Some(ranges)
    }

    /// `None` if nothing is hidden. Agents and portal users have no reports, so their filter passes nothing.
    pub fn row_filter(&self, state: &State) -> Option<RowFilter> {
        let mut filter = RowFilter::default();
        let Some(row) = state.first_site() else {
            return (!self.is_unrestricted()).then_some(filter);
        };
        let (site, ownership_history) = (&row.site, &row.ownership_history);
        let ids = |kind, name: &str| -> Vec<u64> {
            ownership_history.periods(kind, name).iter().filter_map(|period| Some(period.until?.first_id)).collect()
        };
        let times = |kind, name: &str| -> Vec<u64> {
            let ranges = ownership_history
                .periods(kind, name)
                .iter()
                .map(|period| period.date_range(&state.meta.clock.reversals));
            ranges.flat_map(|range| [range.start.0, range.end.0]).collect()
        };
        match self {
            Self::Everything => return None,
            Self::Agent(..) | Self::Extension(_) => return Some(filter),
            Self::Queues(queues, _) => {
                filter.members = self.member_ranges(|name| ids(NameKind::Agent, name));
                let served = self.teams().into_iter().flat_map(|teams| &teams.served);
                for name in queues.iter().chain(served).map(QueueName::as_str) {
                    filter.queues.add(name, ids(NameKind::Queue, name), |id| {
                        self.can_view_name_at_id(NameKind::Queue, name, id)
                    });
                }
            }
            Self::Client(client_scope) => {
                let (client, client_bounds) =
                    (Some(&client_scope.name), ids(NameKind::Client, client_scope.name.as_str()));
                let ranges = filter.client.get_or_insert_default();
                ranges.add(client_scope.name.as_str(), client_bounds.clone(), |id| {
                    client_scope.owned_row(id, client, empty())
                });
                for name in
                    client_scope.queues.iter().map(QueueName::as_str).chain(ownership_history.names(NameKind::Queue))
                {
                    let bounds = [ids(NameKind::Queue, name), client_bounds.clone()].concat();
                    filter
                        .queues
                        .add(name, bounds, |id| client_scope.owned_row(id, client, once(&QueueName::from(name))));
                }
            }
        }
        for campaign in site.records.campaigns.keys().filter(|name| self.can_view_campaign(site, name)) {
            let (kind, name) = (NameKind::Campaign, campaign.as_str());
            filter.campaigns.add(name, ids(kind, name), |id| self.can_view_name_at_id(kind, name, id));
        }
        for agent in site.agents.keys().filter(|id| self.can_view(state, ScopedResource::Agent(id.as_str()))) {
            let (kind, name) = (NameKind::Agent, agent.as_str());
            filter.agents.add(name, times(kind, name), |at| self.can_view_name_at_time(kind, name, TimeMs(at)));
        }
        for owner in self.case_scope(state).owners {
            let ((kind, name), key) = (owner_name(&owner), owner.to_string());
            filter.owners.add(&key, ids(kind, name), |id| self.can_view_name_at_id(kind, name, id));
            filter.dated_owners.add(&key, times(kind, name), |at| self.can_view_name_at_time(kind, name, TimeMs(at)));
        }
        Some(filter)
    }
}
