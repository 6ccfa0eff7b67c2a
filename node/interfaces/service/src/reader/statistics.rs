//! Statistics, statements and targets.

use std::ops::Range;
use std::sync::Arc;

use axum::Json;
use strowger_analytics::statistics::targets::TargetMeter;
use strowger_analytics::statistics::{IntervalSelection, StatsGrouping};
use strowger_api as api;
use strowger_api::ops::{LogPeriod, StatisticsQuery};
use strowger_model::ids::{AgentId, ClientName};
use strowger_model::statistics::statement::StatementStat;
use strowger_model::targets::canary::CanaryRow;
use strowger_model::targets::{Goal, TargetSpec};
use strowger_model::time::TimeMs;

use super::Reader;
use crate::call::cdr_search::CdrSearchFilter;
use crate::clients::billing::{BillingMonth, StatementCalls};
use crate::crm::customers::read_blocking;
use crate::error::ApiError;
use crate::name_lookup::JsonResult;
use crate::security::access_scope::ScopedResource;
use crate::security::principal::Principal;
use crate::statistics::queue_log::{Export, Snapshot};
use crate::view::targets;

impl Reader {
    /// The live statistics of one subject, or of all of a kind.
    pub fn live_statistics(&self, live: &StatisticsQuery) -> JsonResult<Vec<api::CallStats>> {
        let (now, name) = (self.now(), self.resolve_filter(live.subject, live.name.as_deref())?);
        let state = self.state();
        let mut list = strowger_analytics::statistics::live_for(&state, live.subject, now, &self.scope);
        list.retain(|stats| self.scope.can_view_stats(&state, live.subject, &stats.name));
        if let Some(name) = &name {
            if !list.iter().any(|stats| stats.name == *name) {
                let known = list.iter().map(|stats| stats.name.as_str());
                return Err(ApiError::unknown_name("statistics for", name, known));
            }
            list.retain(|stats| stats.name == *name);
        }
        Ok(Json(list))
    }

    pub async fn intervals(&self, selection: IntervalSelection) -> JsonResult<Vec<api::CallStats>> {
        let grouping = selection.of;
        let now = self.now();
        let (sources, is_hidden) = {
            let state = self.state();
            let is_hidden = |name: &String| !self.scope.can_view_intervals(&state, grouping, name);
            let is_hidden = selection.name.as_ref().is_some_and(is_hidden);
            (strowger_analytics::statistics::sources(&state, &selection, now, &self.scope), is_hidden)
        };
        if let (Some(name), true) = (&selection.name, is_hidden || sources.is_empty()) {
            return Err(ApiError::not_found(format!("statistics for {name}")));
        }
        let list = read_blocking(&self.context, move |rows| {
            let sources = strowger_analytics::statistics::quality::with_scores(rows, sources, &selection);
            strowger_analytics::statistics::intervals(rows, sources, &selection)
        })
        .await?;
        let next = "narrow the range, or specify one queue or agent";
        let mut list = list.map_err(|error| ApiError::bad_request(error.to_string(), next))?;
        let state = self.state();
        list.retain(|stats| self.scope.can_view_intervals(&state, grouping, &stats.name));
        Ok(Json(list))
    }

    /// The queues or clients in the principal's scope.
    pub fn subjects(&self, grouping: StatsGrouping) -> Vec<String> {
        let state = self.state();
        let names = strowger_analytics::statistics::subjects(&state, grouping).into_iter().map(|(_, name)| name);
        names.filter(|name| self.scope.can_view_stats(&state, grouping, name)).collect()
    }

    /// The `queue_log` of a period, and the time up to which it is complete.
    pub async fn queue_log(&self, period: Range<TimeMs>, query: &LogPeriod) -> Result<(String, TimeMs), ApiError> {
        let site = self.site()?;
        let snapshot = Snapshot::take(&self.context, &period, query.to.is_none()).await?;
        let is_visible = |id: &&AgentId| self.can_view(ScopedResource::Agent(id.as_str()));
        let export = Export {
            period: period.start..snapshot.until,
            live: snapshot.calls,
            use_names: query.names == Some(true),
            whole_calls: query.whole_calls == Some(true),
            principal: Principal::clone(self),
            agents: site.agents.keys().filter(is_visible).cloned().collect(),
            site,
        };
        let log = self.blocking(move |reader| export.write(reader.rows(), &reader.context.queue_members)).await??;
        Ok((log, snapshot.until))
    }

    pub fn billing_month(&self, client: &ClientName, text: &str) -> Result<BillingMonth, ApiError> {
        let (now, next) = (self.now(), "use a month such as 2026-11, or now");
        let month = BillingMonth::parse(&self.state(), client, text, now);
        month.ok_or_else(|| ApiError::bad_request(format!("invalid month \"{text}\""), next))
    }

    /// The CDR filter for one of a statement's statistics.
    pub async fn statement_calls(
        &self,
        month: BillingMonth,
        stat: Option<StatementStat>,
    ) -> Result<StatementCalls, ApiError> {
        read_blocking(&self.context, move |rows| StatementCalls::read(rows, &month, stat)).await
    }

    /// Renders the targets, or only one. Blocks.
    pub fn targets(&self, only: Option<&str>) -> Vec<api::KpiTarget> {
        let Some(mut meter) = self.meter() else {
            return Vec::new();
        };
        let (site, now) = (Arc::clone(&meter.site), self.now());
        let selected = site
            .targets
            .iter()
            .filter(|(name, spec)| self.scope.can_view_target(spec) && only.is_none_or(|only| only == *name));
        let list = selected.map(|(name, spec)| {
            let row = self.get(&(site.tenant.clone(), name.clone()));
            let today = meter.window(self.rows(), &spec.goal, now, 1);
            api::KpiTarget {
                today_permille: today.check.measured.permille,
                ..targets::target(name, spec, row.as_ref())
            }
        });
        list.collect()
    }

    /// Renders a target's daily results. Blocks.
    pub fn target_days(&self, spec: &TargetSpec, span: (TimeMs, TimeMs)) -> Vec<api::TargetDay> {
        let meter = self.meter().filter(|_| self.scope.can_view_target(spec));
        let days = meter.into_iter().flat_map(|mut meter| meter.daily(self.rows(), &spec.goal, span));
        days.map(|day| targets::day(spec, day, self.now())).collect()
    }

    /// Narrows a CDR filter to the calls that missed a goal.
    pub async fn filter_misses(&self, filter: CdrSearchFilter, goal: Goal) -> Result<CdrSearchFilter, ApiError> {
        let (site, now) = (self.site()?, self.now());
        read_blocking(&self.context, move |rows| filter.with_goal_misses(rows, site, goal, now)).await
    }

    /// Renders a canary; `None` if it was removed from the site.
    pub fn canary(&self, row: &CanaryRow) -> Option<api::Canary> {
        targets::canary(&self.state(), row)
    }

    fn meter(&self) -> Option<TargetMeter> {
        let now = self.now();
        TargetMeter::new(&self.state(), now).map(|meter| meter.restricted(&self.scope))
    }
}
