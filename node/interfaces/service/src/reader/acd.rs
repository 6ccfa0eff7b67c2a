//! Agents, queues, callbacks and the supervisor dashboard.

use std::collections::BTreeSet;
use std::sync::Arc;

use axum::Json;
use axum::body::Bytes;
use strowger_actors::host::ActorHost;
use strowger_analytics::statistics::StatsGrouping;
use strowger_analytics::statistics::channels::dashboard_sources;
use strowger_api as api;
use strowger_model::acd::agent::AgentRow;
use strowger_model::ids::{BlobId, QueueName};
use strowger_model::site::Site;
use strowger_platform::operator_error::{OperatorError, code};
use strowger_state::State;

use super::Reader;
use crate::acd::dashboard_cache::DashboardCacheKey;
use crate::acd::live::Frame;
use crate::acd::planning::{NextHour, Planner};
use crate::commit::internal_error;
use crate::crm::customer_names::{self, CustomerNames, fill_alarm_names};
use crate::crm::customers::read_blocking;
use crate::error::ApiError;
use crate::name_lookup::{JsonResult, find_by_name};
use crate::security::access_scope::{AccessScope, ScopedResource};
use crate::view::acd::dashboard::{self, DashboardViewer};
use crate::{NodeContext, view};

impl Reader {
    pub fn agent_row(&self, id: &str) -> Option<AgentRow> {
        self.get(&(self.tenant(), id.into()))
    }

    pub fn own_agent(&self) -> Option<AgentRow> {
        self.agent_row(self.agent()?.as_str())
    }

    /// For an agent, true if the agent serves the queue. For any other principal, true if the queue is in scope.
    pub fn serves_queue(&self, site: &Site, queue: &QueueName) -> bool {
        match self.own_agent() {
            Some(agent) => agent.queues(site.agents.get(&agent.id)).any(|served| served == queue),
            None => self.scope.has_queue(queue),
        }
    }

    /// Workforce planning within the scope.
    pub fn planner(&self) -> Result<Planner<'_>, ApiError> {
        Planner::new(&self.context, &self.scope)
    }

    /// The agent list as JSON, cached for principals with the same permissions.
    pub async fn agent_list(&self, queue: Option<String>) -> Result<Bytes, ApiError> {
        let key = DashboardCacheKey::for_principal(self, queue.clone());
        let index = || self.state().meta.index;
        let render = async {
            let mut list = self.agents();
            list.retain(|agent| queue.as_ref().is_none_or(|queue| agent.queues.contains(queue)));
            customer_names::fill_agent_names(&self.context, &mut list).await?;
            let list = serde_json::to_vec(&list).map_err(|error| internal_error(&error))?;
            Ok::<Bytes, ApiError>(list.into())
        };
        self.context.dashboards.agents.get(key, index, render).await
    }

    pub async fn agent_view(&self, id: &str) -> JsonResult<api::Agent> {
        let Json(mut agent) = find_by_name(self.agents(), "agent", id, |agent| &agent.id)?;
        customer_names::fill_agent_names(&self.context, std::slice::from_mut(&mut agent)).await?;
        Ok(Json(agent))
    }

    /// The agents visible to the principal.
    fn agents(&self) -> Vec<api::Agent> {
        let state = self.state();
        state.agents.values().filter_map(|row| self.visible_agent(&state, row)).collect()
    }

    pub(super) fn visible_agent(&self, state: &State, row: &AgentRow) -> Option<api::Agent> {
        if !self.scope.can_view(state, ScopedResource::Agent(row.id.as_str())) {
            return None;
        }
        let mut agent = view::acd::agent(state, row);
        let lacks_desktop =
            |host: &std::sync::Arc<ActorHost>| host.context.lacks_desktop(&(row.tenant.clone(), row.id.clone()));
        agent.no_desktop = row.signed_in && self.context.facade.actors().is_some_and(lacks_desktop);
        if let Some(call) = state.current_call_of(row) {
            if self.scope.is_unrestricted() || self.scope.has_call(state, call) {
                agent.with = self.scope.withheld_in_call(call).redact(agent.with.take());
            } else {
                (agent.call, agent.with) = (None, None);
            }
        }
        Some(agent)
    }

    /// The queues visible to the principal.
    pub fn queues(&self) -> Vec<api::Queue> {
        let now = self.now();
        let state = self.state();
        let mut list = view::acd::queues(&state, now);
        list.retain(|queue| self.scope.monitors_queue(&queue.name));
        list
    }

    /// The pending callbacks.
    pub async fn callbacks(&self) -> JsonResult<Vec<api::Callback>> {
        let mut list = {
            let state = self.state();
            let mut list = view::acd::callbacks(&state);
            list.retain(|callback| self.scope.can_view(&state, ScopedResource::Callback(&callback.id)));
            list
        };
        let ids = list.iter().filter_map(|callback| callback.customer.clone());
        let customer_names = customer_names::CustomerNames::read(&self.context, ids.collect()).await?;
        for callback in &mut list {
            let caller_id = (callback.number.as_str(), callback.name.take());
            (callback.name, _) = customer_names.name_and_tier(callback.customer.as_ref(), caller_id);
        }
        Ok(Json(list))
    }

    /// The dashboard as JSON, cached for principals with the same permissions.
    pub async fn dashboard(&self, queue: Option<String>) -> Result<Bytes, ApiError> {
        NextHour::refresh(&self.context);
        let key = DashboardCacheKey::for_principal(self, queue.clone());
        let index = || self.state().meta.index;
        let render = self.render_dashboard(queue.as_deref());
        self.context.dashboards.responses.get(key, index, render).await
    }

    async fn render_dashboard(&self, queue: Option<&str>) -> Result<Bytes, ApiError> {
        let scope = &self.scope;
        let index = || self.state().meta.index;
        let build = async {
            let frame = Frame::take(&self.context).await;
            self.scoped_dashboard(&frame).await.map(Arc::new)
        };
        let snapshot = self.context.dashboards.snapshots.get(scope.clone(), index, build);
        let dashboard = (*snapshot.await?).clone();
        let selected = dashboard.queues.iter().find(|dashboard_queue| Some(dashboard_queue.name.as_str()) == queue);
        let selected = selected.or(dashboard.queues.first()).map(|queue| queue.name.clone());
        let dashboard = self.complete_dashboard(dashboard, selected).await?;
        let dashboard = serde_json::to_vec(&dashboard).map_err(|error| internal_error(&error))?;
        Ok(dashboard.into())
    }

    fn dashboard_viewer(&self) -> DashboardViewer<'_> {
        DashboardViewer { scope: &self.scope, recent: &self.context.recent, now: self.now() }
    }

    /// The part of the dashboard that depends only on the scope.
    pub(super) async fn scoped_dashboard(&self, frame: &Frame) -> Result<api::Dashboard, ApiError> {
        let channels = channels(&self.context, &self.scope).await?;
        let alarms = self.context.alarms_from(frame.findings.clone(), &self.scope);
        let viewer = self.dashboard_viewer();
        let mut dashboard = dashboard::dashboard(&self.state(), &viewer, &frame.snapshot, alarms);
        dashboard.channels = channels;
        self.context.dashboards.next_hour.fill(&mut dashboard.queues, viewer.now);
        Ok(dashboard)
    }

    /// Adds the callers of a queue in scope, and the names that the principal may see.
    pub(super) async fn complete_dashboard(
        &self,
        mut dashboard: api::Dashboard,
        queue: Option<String>,
    ) -> Result<api::Dashboard, ApiError> {
        let viewer = self.dashboard_viewer();
        dashboard::show_queue(&self.state(), &viewer, &mut dashboard, queue);
        let callers = dashboard.callers.iter().map(|caller| &caller.customer);
        let stuck = dashboard.stuck.iter().map(|call| &call.customer);
        let ids = callers.chain(stuck).flatten().cloned().collect();
        let customer_names = CustomerNames::read(&self.context, ids).await?;
        for caller in &mut dashboard.callers {
            let caller_id = (caller.from.as_str(), caller.name.take());
            (caller.name, caller.tier) = customer_names.name_and_tier(caller.customer.as_ref(), caller_id);
        }
        for call in &mut dashboard.stuck {
            let caller_id = (call.from.as_str(), call.name.take());
            (call.name, _) = customer_names.name_and_tier(call.customer.as_ref(), caller_id);
        }
        for agent in &mut dashboard.notices {
            agent.reason.take_if(|_| agent.issue == "help" && self.redacts_customers());
        }
        fill_alarm_names(&self.context, &mut dashboard.alarms).await?;
        Ok(dashboard)
    }

    /// The abandoned callers who have not been reached.
    pub async fn abandoned_callers(&self) -> JsonResult<Vec<api::AbandonedCaller>> {
        let mut list = {
            let viewer = self.dashboard_viewer();
            dashboard::abandoned_callers(&self.state(), &viewer)
        };
        let ids = list.iter().filter_map(|caller| caller.customer.clone());
        let customer_names = CustomerNames::read(&self.context, ids.collect()).await?;
        for row in &mut list {
            let caller_id = (row.from.as_str(), row.name.take());
            (row.name, _) = customer_names.name_and_tier(row.customer.as_ref(), caller_id);
        }
        Ok(Json(list))
    }

    /// The totals and alarms.
    pub async fn overview(&self) -> JsonResult<api::Overview> {
        let (now, mut alarms) = (self.now(), self.context.alarms(&self.scope));
        customer_names::fill_alarm_names(&self.context, &mut alarms).await?;
        let overview = view::acd::overview(&self.state(), now, alarms, &self.scope);
        Ok(Json(overview))
    }

    /// Stores the audio of an outage notice on a quorum of nodes.
    pub async fn store_notice(&self, wav: &[u8]) -> Result<BlobId, OperatorError> {
        let stored = self.context.blobs.store().put(wav).await;
        let id = stored.map_err(|error| OperatorError::new(code::DATA_DIR, error.to_string(), "free disk space"))?;
        if !self.context.blobs.replicate(&self.context.cluster, &BTreeSet::from([id])).await {
            return Err(OperatorError::new(
                code::BLOB_MAJORITY,
                "cannot replicate the notice to a quorum of nodes",
                "start the nodes that are down",
            ));
        }
        Ok(id)
    }
}

async fn channels(context: &NodeContext, scope: &AccessScope) -> Result<Vec<api::DashboardChannel>, ApiError> {
    let now = context.now();
    let sources = {
        let state = context.state.read();
        dashboard_sources(&state, now, scope, |name| scope.can_view_stats(&state, StatsGrouping::Channel, name))
    };
    if sources.is_empty() {
        return Ok(Vec::new());
    }
    read_blocking(context, move |rows| sources.iter().map(|source| source.read(rows, now)).collect()).await
}
