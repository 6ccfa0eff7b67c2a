//! Statistics, statements and targets.

use std::ops::Range;
use std::sync::Arc;

use axum::Json;
use strowger_api as api;
use strowger_api::ops::StatisticsQuery;
use strowger_core::ids::{AgentId, ClientName};
use strowger_core::statistics::statement::StatementFigure;
use strowger_core::targets::canary::CanaryRow;
use strowger_core::targets::{Goal, TargetSpec};
use strowger_core::time::TimeMs;
use strowger_statistics::targets::Meter;
use strowger_statistics::{Of, Wanted};

use super::Reader;
use crate::call::cdr_search::Filter;
use crate::clients::billing::{Excerpt, Month};
use crate::crm::customers::reading;
use crate::error::Refused;
use crate::named::One;
use crate::security::access_scope::Thing;
use crate::security::principal::Bearer;
use crate::statistics::queue_log::Export;
use crate::view::targets;

impl Reader {
    /// The live statistics of one subject, or of all of a kind.
    pub fn live_statistics(&self, live: &StatisticsQuery) -> One<Vec<api::Figures>> {
        let (now, name) = (self.now(), self.named(live.of, live.name.as_deref())?);
        let state = self.state();
        let mut list = strowger_statistics::live_for(&state, live.of, now, &self.scope);
        list.retain(|one| self.scope.sees_figures(&state, live.of, &one.name));
        if let Some(name) = &name {
            if !list.iter().any(|one| one.name == *name) {
                let known = list.iter().map(|one| one.name.as_str());
                return Err(Refused::unknown("statistics for", name, known));
            }
            list.retain(|one| one.name == *name);
        }
        Ok(Json(list))
    }

    /// Statistics by interval.
    pub async fn intervals(&self, wanted: Wanted) -> One<Vec<api::Figures>> {
        let of = wanted.of;
        let now = self.now();
        let (sources, is_hidden) = {
            let state = self.state();
            let is_hidden = |name: &String| !self.scope.sees_intervals(&state, of, name);
            let is_hidden = wanted.name.as_ref().is_some_and(is_hidden);
            (
                strowger_statistics::sources(&state, &wanted, now, &self.scope),
                is_hidden,
            )
        };
        if let (Some(name), true) = (&wanted.name, is_hidden || sources.is_empty()) {
            return Err(Refused::not_found(format!("statistics for {name}")));
        }
        let list = reading(&self.context, move |rows| {
            let sources = strowger_statistics::quality::with_scores(rows, sources, &wanted);
            strowger_statistics::intervals(rows, sources, &wanted)
        })
        .await?;
        let next = "narrow the range, or specify one queue or agent";
        let mut list = list.map_err(|error| Refused::bad_request(error.to_string(), next))?;
        let state = self.state();
        list.retain(|one| self.scope.sees_intervals(&state, of, &one.name));
        Ok(Json(list))
    }

    /// The queues or clients in the bearer's scope.
    pub fn subjects(&self, of: Of) -> Vec<String> {
        let state = self.state();
        let names = strowger_statistics::subjects(&state, of)
            .into_iter()
            .map(|(_, name)| name);
        names
            .filter(|name| self.scope.sees_figures(&state, of, name))
            .collect()
    }

    /// The `queue_log` of a period. Blocks.
    pub fn queue_log(&self, period: Range<TimeMs>) -> Result<String, Refused> {
        let site = self.site()?;
        let is_visible = |id: &&AgentId| self.sees(Thing::Agent(id.as_str()));
        let export = Export {
            period,
            bearer: Bearer::clone(self),
            agents: site.agents.keys().filter(is_visible).cloned().collect(),
            site,
        };
        export.write(self.rows())
    }

    /// Parses a client's billing month.
    pub fn month(&self, client: &ClientName, text: &str) -> Result<Month, Refused> {
        let (now, next) = (self.now(), "use a month such as 2026-11, or now");
        let month = Month::named(&self.state(), client, text, now);
        month.ok_or_else(|| Refused::bad_request(format!("invalid month \"{text}\""), next))
    }

    /// The CDR filter for a statement's figure.
    pub async fn excerpt(
        &self,
        month: Month,
        figure: Option<StatementFigure>,
    ) -> Result<Excerpt, Refused> {
        reading(&self.context, move |rows| {
            Excerpt::read(rows, &month, figure)
        })
        .await
    }

    /// Renders the targets, or only one. Blocks.
    pub fn targets(&self, only: Option<&str>) -> Vec<api::KpiTarget> {
        let Some(mut meter) = self.meter() else {
            return Vec::new();
        };
        let (site, now) = (Arc::clone(&meter.site), self.now());
        let selected = site.targets.iter().filter(|(name, spec)| {
            self.scope.sees_target(spec) && only.is_none_or(|only| only == *name)
        });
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
        let meter = self.meter().filter(|_| self.scope.sees_target(spec));
        let days = meter
            .into_iter()
            .flat_map(|mut meter| meter.daily(self.rows(), &spec.goal, span));
        days.map(|day| targets::day(spec, day, self.now()))
            .collect()
    }

    /// Narrows a CDR filter to the calls that missed a goal.
    pub async fn misses(&self, filter: Filter, goal: Goal) -> Result<Filter, Refused> {
        let (site, now) = (self.site()?, self.now());
        reading(&self.context, move |rows| {
            filter.missing(rows, site, goal, now)
        })
        .await
    }

    /// Renders a canary; `None` if it was removed from the site.
    pub fn canary(&self, row: &CanaryRow) -> Option<api::Canary> {
        targets::canary(&self.state(), row)
    }

    fn meter(&self) -> Option<Meter> {
        let now = self.now();
        Meter::new(&self.state(), now).map(|meter| meter.restricted(&self.scope))
    }
}
