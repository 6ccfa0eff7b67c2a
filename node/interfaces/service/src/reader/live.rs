//! Incremental updates of the dashboard, the agents and the live calls. Rows pass the same filters as in the full
//! lists.

use std::collections::BTreeSet;
use std::pin::Pin;

use axum::body::Bytes;
use strowger_api as api;
use strowger_api::ops::LiveQuery;
use strowger_model::acd::agent::{AgentRow, AgentState};
use strowger_model::ids::{AgentId, CallId, TenantKey};
use strowger_state::State;

use super::Reader;
use crate::acd::dashboard_cache::DashboardCacheKey;
use crate::acd::live::{Frame, LiveDashboard, LiveTable, Position};
use crate::acd::planning::NextHour;
use crate::crm::customer_names;
use crate::error::ApiError;
use crate::view;

type LiveAgents = LiveTable<TenantKey<AgentId>>;

impl Reader {
    /// An [`api::LiveChanges`] as JSON.
    ///
    /// The future is boxed so that it and its row serialisers are compiled in this crate rather than in the less
    /// optimised HTTP crate.
    #[inline(never)]
    pub fn live_changes<'a>(
        &'a self,
        query: &'a LiveQuery,
    ) -> Pin<Box<dyn Future<Output = Result<Bytes, ApiError>> + Send + 'a>> {
        Box::pin(self.render_live_changes(query))
    }

    async fn render_live_changes(&self, query: &LiveQuery) -> Result<Bytes, ApiError> {
        let cache = &self.context.dashboards.live;
        let frame = cache.frame(&self.context).await;
        let (key, since) = (DashboardCacheKey::for_principal(self, None), query.since.as_deref());
        match query.list {
            api::LiveList::Dashboard => {
                let mut live = cache.dashboards.get(key).lock_owned().await;
                if live.refreshed < Some(frame.at) {
                    NextHour::refresh(&self.context);
                    let dashboard = self.scoped_dashboard(&frame).await?;
                    live.replace(dashboard, frame.at)?;
                }
                let dashboard = self.live_dashboard(&live, query.queue.clone()).await?;
                let head = api::LiveChanges {
                    dashboard: Some(dashboard),
                    ranks: live.ranks.clone(),
                    ..self.live_head(&frame)
                };
                live.queues.respond(since, "queues", head)
            }
            api::LiveList::Agents => {
                let mut live = cache.agents.get(key).lock_owned().await;
                if live.refreshed < Some(frame.at) {
                    self.refresh_agents(&mut live, &frame).await?;
                }
                live.rows.respond(since, "agents", self.live_head(&frame))
            }
            api::LiveList::Calls => {
                let mut live = cache.calls.get(key).lock_owned().await;
                if live.refreshed < Some(frame.at) {
                    self.refresh_calls(&mut live, &frame).await?;
                }
                live.rows.respond(since, "calls", self.live_head(&frame))
            }
        }
    }

    fn live_head(&self, frame: &Frame) -> api::LiveChanges {
        api::LiveChanges { age_ms: frame.age_ms(&self.state()), ..api::LiveChanges::default() }
    }

    async fn live_dashboard(&self, live: &LiveDashboard, queue: Option<String>) -> Result<api::Dashboard, ApiError> {
        let selected = queue.filter(|name| live.queues.contains(name)).or_else(|| live.worst.clone());
        self.complete_dashboard(live.dashboard.clone(), selected).await
    }

    /// Renders the stale agent rows again. The journal position is updated last, so that if this request is cancelled,
    /// the next one repeats the work.
    async fn refresh_agents(&self, live: &mut LiveAgents, frame: &Frame) -> Result<(), ApiError> {
        let mut agents = Vec::new();
        let position = {
            let state = self.state();
            let changed = changed_agents(&state, live);
            // Desktop presence and phone status change without a write.
            let may_drift =
                |row: &AgentRow| row.reported_state != AgentState::SignedOut || state.current_call_of(row).is_some();
            for key in live.stale_keys(&state, &state.agents, changed, may_drift) {
                let row = state.agents.get(&key);
                let agent = row.and_then(|row| self.visible_agent(&state, row));
                let call = row.filter(|_| agent.is_some()).and_then(|row| state.current_call_of(row));
                match agent {
                    Some(agent) => agents.push(agent),
                    None => live.rows.remove(key.1.as_str()),
                }
                match call {
                    Some(call) => live.watched.insert(key, call.id),
                    None => live.watched.remove(&key),
                };
            }
            Position::of(&state)
        };
        customer_names::fill_agent_names(&self.context, &mut agents).await?;
        for mut agent in agents {
            agent.times.clear();
            agent.signed_in_ms = 0;
            live.rows.put(&agent.id, &agent)?;
        }
        (live.position, live.refreshed) = (position, Some(frame.at));
        Ok(())
    }

    async fn refresh_calls(&self, live: &mut LiveTable<CallId>, frame: &Frame) -> Result<(), ApiError> {
        let now = self.now();
        let (mut calls, position) = {
            let state = self.state();
            // Waits, queue positions and audio faults change without a write.
            let mut volatile: BTreeSet<CallId> = frame.snapshot.stuck.iter().copied().collect();
            let changed = state.calls.journal().since(live.position.calls);
            let changed = changed.map(|ids| ids.chain(live.watched.keys()).chain(&volatile).copied().collect());
            let mut rows = Vec::new();
            for id in live.stale_keys(&state, &state.calls, changed, |_| true) {
                let row = state.calls.get(&id);
                match row.filter(|row| self.scope.is_unrestricted() || self.scope.has_call(&state, row)) {
                    Some(row) => rows.push(row),
                    None => live.rows.remove(&id.to_string()),
                }
            }
            volatile.extend(rows.iter().filter(|row| row.is_waiting()).map(|row| row.id));
            live.watched = volatile.into_iter().map(|id| (id, id)).collect();
            let mut calls = view::call::render_calls(&state, rows, now, &frame.snapshot.quality);
            for call in &mut calls {
                super::call::redact_for_agent(&state, &self.scope, call);
            }
            (calls, Position::of(&state))
        };
        customer_names::fill_call_names(&self.context, &mut calls).await?;
        for call in &calls {
            live.rows.put(&call.id, call)?;
        }
        (live.position, live.refreshed) = (position, Some(frame.at));
        Ok(())
    }
}

/// The agents whose row or call has changed; `None` if a journal has overflowed.
fn changed_agents(state: &State, live: &LiveAgents) -> Option<BTreeSet<TenantKey<AgentId>>> {
    let calls: BTreeSet<CallId> = state.calls.journal().since(live.position.calls)?.copied().collect();
    let on_calls = live.watched.iter().filter_map(|(agent, call)| calls.contains(call).then_some(agent));
    let agents = state.agents.journal().since(live.position.agents)?;
    Some(agents.chain(on_calls).cloned().collect())
}
