//! Workforce planning on the cluster's own data. Most methods read many rows, so call them on a blocking thread.

mod adherence;
mod coverage;
mod demand;
mod next_hour;
mod schedule;

use std::collections::BTreeSet;
use std::sync::Arc;

use jiff::Timestamp;
use jiff::civil::DateTime;
use jiff::tz::TimeZone;
use strowger_analytics::statistics::period;
use strowger_analytics::statistics::visibility::Visibility;
use strowger_model::ids::{AgentId, QueueName};
use strowger_model::limits::DAY_MS;
use strowger_model::ports::Table;
use strowger_model::site::Site;
use strowger_model::statistics::counters::{StatsCounters, Subject};
use strowger_model::time::TimeMs;
use strowger_planning::local_time;
use strowger_platform::operator_error::OperatorError;

use crate::NodeContext;
use crate::error::ApiError;
use crate::security::access_scope::{AccessScope, ScopedResource};

pub use self::next_hour::NextHour;

/// A start and an exclusive end.
pub type Period = (TimeMs, TimeMs);

/// A snapshot of the site, restricted to one access scope.
pub struct Planner<'c> {
    scope: AccessScope,
    context: &'c NodeContext,
    site: Arc<Site>,
    zone: TimeZone,
    now: TimeMs,
    queues: BTreeSet<QueueName>,
    agents: BTreeSet<AgentId>,
}

impl<'c> Planner<'c> {
    /// Selects the queues and agents in a scope.
    pub fn new(context: &'c NodeContext, scope: &AccessScope) -> Result<Self, ApiError> {
        let (now, site) = (context.now(), context.site()?);
        let state = context.state.read();
        let queues = site
            .queues
            .keys()
            .filter(|name| scope.can_view(&state, ScopedResource::Queue(name.as_str())))
            .cloned()
            .collect();
        let agents = site
            .agents
            .keys()
            .filter(|id| scope.can_view(&state, ScopedResource::Agent(id.as_str())))
            .cloned()
            .collect();
        let zone = strowger_analytics::statistics::tenant_zone(&state, &site.tenant);
        Ok(Self { context, scope: scope.clone(), site, zone, now, queues, agents })
    }

    /// Narrows the selection to an agent, or to a queue and its members.
    ///
    /// # Errors
    /// The agent or queue is unknown or out of scope.
    pub fn select(&mut self, queue: Option<&str>, agent: Option<&str>) -> Result<(), ApiError> {
        if let Some(agent) = agent {
            if !self.agents.contains(&AgentId::from(agent)) {
                return Err(ApiError::unknown_name("agent", agent, self.agents.iter().map(AgentId::as_str)));
            }
            self.agents = BTreeSet::from([AgentId::from(agent)]);
        }
        if let Some(queue) = queue {
            self.queues = BTreeSet::from([self.queue(queue)?]);
            self.agents = self.members(&self.queues).cloned().collect();
        }
        Ok(())
    }

    /// Parses a period of whole days, by default today.
    pub fn period(&self, text: Option<&str>, days_max: u64) -> Result<Period, ApiError> {
        let text = text.unwrap_or("today");
        let Some((from, to)) = period::parse(text, self.now, &self.zone) else {
            let what = format!("invalid period \"{}\"", strowger_formats::table::cell::excerpt(text));
            return Err(ApiError::bad_request(
                what,
                &format!("use tomorrow, next-week, next-month, {}", period::FORMS),
            ));
        };
        if to.since(from) > days_max * DAY_MS + DAY_MS / 2 {
            return Err(ApiError::bad_request(
                format!("the period is longer than {days_max} days"),
                "choose a shorter one",
            ));
        }
        Ok((from, to))
    }

    /// Converts a timestamp to the site's local time.
    pub fn local(&self, at: TimeMs) -> DateTime {
        let instant = at.timestamp();
        self.zone.to_datetime(instant.unwrap_or(Timestamp::MAX))
    }

    fn instant(&self, local: DateTime) -> TimeMs {
        let ms = self.zone.to_timestamp(local).map_or(0, |instant| instant.as_millisecond());
        TimeMs(u64::try_from(ms).unwrap_or(0))
    }

    fn label(&self, at: TimeMs) -> String {
        self.local(at).strftime(local_time::FORMAT).to_string()
    }

    fn queue(&self, name: &str) -> Result<QueueName, ApiError> {
        let found = self.queues.get(&QueueName::from(name)).cloned();
        found.ok_or_else(|| ApiError::unknown_name("queue", name, self.queues.iter().map(QueueName::as_str)))
    }

    fn members<'a>(&'a self, queues: &'a BTreeSet<QueueName>) -> impl Iterator<Item = &'a AgentId> {
        let specs = &self.site.agents;
        self.agents.iter().filter(move |id| specs.get(*id).is_some_and(|spec| !spec.queues.is_disjoint(queues)))
    }

    /// Visits a subject's stored 15-minute intervals.
    fn scan_intervals(
        &self,
        subject: &Subject,
        period: Period,
        mut visit: impl FnMut(TimeMs, StatsCounters),
    ) -> Result<(), ApiError> {
        let hidden = self.scope.hidden_statistics(subject).unwrap_or_default();
        let (rows, mut budget) =
            (self.context.cluster.rows(), strowger_analytics::statistics::limits::INTERVALS_READ_MAX);
        strowger_analytics::statistics::scan(
            &*rows,
            (Table::Interval, &self.site.tenant, subject),
            period,
            &mut budget,
            |interval, counters| {
                if !hidden.is_quarter_hidden(interval) {
                    visit(interval, counters);
                }
            },
        )
        .map_err(|error| ApiError::bad_request(error.to_string(), "choose a shorter period"))
    }
}

fn to_api_error(code: &'static str, error: strowger_formats::table::Error) -> ApiError {
    let mut operator_error = OperatorError::new(code, error.what, error.next);
    operator_error.location = error.line.map(|line| format!("line {line}"));
    ApiError(operator_error)
}
