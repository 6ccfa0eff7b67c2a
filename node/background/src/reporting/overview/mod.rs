//! The HTML report of a period: charts, queues, agents, outbound, IVR, outcomes and trunks.
//!
//! It holds aggregates only, never a caller's number or name, so erasure need not rewrite stored copies.
//! Each count links to its calls, which the server shows after login.

mod adherence;
mod breakdowns;
mod campaigns;
mod cdr_totals;
mod channels;
mod dial_totals;
mod quality;
mod tables;
mod targets;
mod timeline;
mod training;

use std::collections::BTreeSet;
use std::sync::Arc;

use jiff::tz::TimeZone;
use strowger_analytics::statistics::per_client::ClientFilter;
use strowger_analytics::statistics::{
    self, IntervalSelection, StatsGrouping, StatsInterval, format_time, period_bounds,
};
use strowger_api::{CallStats, ops};
use strowger_formats::document::{Cell, Document};
use strowger_model::clients::storage::read_storage;
use strowger_model::ids::{ClientName, QueueName};
use strowger_model::ivr::announcement::Language;
use strowger_model::limits::{DAY_MS, SL_PERCENT};
use strowger_model::security::ownership::OwnershipHistory;
use strowger_model::site::Site;
use strowger_model::time::TimeMs;
use strowger_platform::runtime::at_low_priority;
use strowger_service::NodeContext;
use strowger_service::call::cdr_search::{CdrScan, CdrSearchFilter, Order};
use strowger_service::security::access_scope::AccessScope;
use strowger_supervisor::task;
use tokio::sync::Semaphore;

use crate::reporting::format::{date_pattern, translator, url};
use crate::reporting::{limits, staffing};

static RUNNING: Semaphore = Semaphore::const_new(limits::CONCURRENT_OVERVIEWS);

/// A start and an exclusive end.
type Span = (TimeMs, TimeMs);

/// The report's parameters and access scope.
#[derive(Clone, Debug)]
pub struct Request {
    /// Whole local days.
    pub period: (TimeMs, TimeMs),
    /// The chart interval; `None` picks one that suits the period.
    pub by: Option<StatsInterval>,
    /// Only this queue.
    pub queue: Option<String>,
    /// Only this client's queues.
    pub client: Option<String>,
    /// What the reader may see.
    pub scope: AccessScope,
    /// The reader may see trunk costs.
    pub include_costs: bool,
    /// The reader may see customers' segments.
    pub include_segments: bool,
    pub language: Language,
    /// The origin of links to calls: empty for relative links, `None` for no links.
    pub origin: Option<String>,
}

/// Builds the report.
///
/// # Errors
/// There is no site, or the period exceeds a limit.
pub async fn build(context: &Arc<NodeContext>, request: Request) -> Result<Document, String> {
    let permit = RUNNING.acquire().await.map_err(|error| error.to_string())?;
    let context = Arc::clone(context);
    let handle = task::spawn_blocking(move || {
        let _permit = permit;
        at_low_priority(|| Report::new(&context, request)?.document())
    });
    handle.await.map_err(|error| error.to_string())?
}

/// The origin of links in files, if the site has a public name.
pub fn public_origin(state: &strowger_state::State) -> Option<String> {
    Some(state.first_site()?.site.web.as_ref()?.origin())
}

/// A request, resolved against the site.
struct Report<'c> {
    context: &'c NodeContext,
    request: Request,
    site: Arc<Site>,
    site_version: u64,
    ownership_history: Arc<OwnershipHistory>,
    zone: TimeZone,
    now: TimeMs,
    by: StatsInterval,
    intervals: Vec<Span>,
    queues: BTreeSet<QueueName>,
}

impl<'c> Report<'c> {
    fn new(context: &'c NodeContext, request: Request) -> Result<Self, String> {
        let now = context.now();
        let state = context.state.read();
        let row = state.first_site().ok_or("no site configuration has been applied")?;
        let (site, site_version) = (Arc::clone(&row.site), row.version);
        let zone = statistics::tenant_zone(&state, &site.tenant);
        let queues_with_stats = statistics::subjects(&state, StatsGrouping::Queue).into_iter();
        let queues_with_stats = queues_with_stats.map(|(_, name)| QueueName::from(name.as_str()));
        let ownership_history = Arc::clone(&row.ownership_history);
        let owner = ownership_history.as_queue_owner(request.client.as_deref().map(ClientName::from).as_ref());
        let queues = queues_with_stats.chain(site.queues.keys().cloned()).filter(|queue| {
            let client = site.client_of_queue(queue).map(ClientName::as_str);
            let owners = ownership_history.queue_owners.get(queue);
            let has_counters = owners.is_some_and(|owners| owners.owner_index(&owner).is_some());
            request.scope.can_view_intervals(&state, StatsGrouping::Queue, queue.as_str())
                && request.queue.as_deref().is_none_or(|name| name == queue.as_str())
                && (request.client.is_none() || request.client.as_deref() == client || has_counters)
        });
        let queues = queues.collect();
        drop(state);
        let (by, intervals) = intervals(request.period, request.by, &zone)?;
        Ok(Self { context, request, site, site_version, ownership_history, zone, now, by, intervals, queues })
    }

    fn document(&self) -> Result<Document, String> {
        let t = translator(self.request.language);
        let totals = self.cdr_totals();
        let campaigns = totals.as_ref().and_then(|totals| self.campaign_section(&totals.dials));
        let mut sections = self.opening_sections(campaigns)?;
        sections.extend(self.target_section());
        sections.extend(self.queue_section()?);
        sections.extend(self.agent_section()?);
        sections.extend(self.adherence_section()?);
        sections.extend(self.channel_section()?);
        sections.extend(self.quality_section());
        sections.extend(self.ivr_section()?);
        sections.extend(self.training_section());
        let mut warnings = Vec::new();
        if self.has_synthetic_calls() {
            warnings.push(t("This period includes synthetic demo history.", "本周期包含演示用的合成历史数据。"));
        }
        match totals {
            Some(totals) => sections.extend(self.breakdowns(&totals)),
            None => warnings.push(t(
                "Too many calls to report outbound, outcomes and trunks. Choose a shorter period.",
                "通话过多，未统计外呼、服务小结和中继。请缩短统计周期。",
            )),
        }
        if self.records_deleted_to() >= self.request.period.0 {
            warnings.push(t(
                "Retention has deleted CDRs from this period. Outbound, outcomes, trunks and call lists are incomplete.",
                "本周期的部分话单已按保存期限删除，外呼、服务小结、中继和通话列表不完整。",
            ));
        }
        let mut agents = self.site.agents.iter();
        if agents.any(|(id, spec)| !spec.queues.is_disjoint(&self.queues) && !self.includes_agent(id.as_str())) {
            warnings.push(t("Staffing, occupancy and the agent table cover dedicated agents only. Calls and handling time include shared agents.", "人力、占用率和坐席表仅含专属坐席；通话量和处理时长包含共享坐席。"));
        }
        let generated = format_time(self.now, &self.zone, &format!("{} %H:%M", date_pattern(self.request.language)));
        Ok(Document {
            language: t("en", "zh-CN"),
            title: t("Contact centre report", "呼叫中心报表").to_owned(),
            subtitle: self.subtitle(),
            warnings: warnings.into_iter().map(str::to_owned).collect(),
            sections,
            footer: vec![Cell::new(format!("{} {generated}", t("Generated", "生成时间")))],
            ..Document::default()
        })
    }

    /// Synthetic CDRs precede all others, so checking the period's first CDR is enough.
    fn has_synthetic_calls(&self) -> bool {
        let (rows, (from, to)) = (self.context.cluster.rows(), self.request.period);
        let filter = CdrSearchFilter { from: Some(from), to: Some(to), ..CdrSearchFilter::default() };
        let first = CdrScan::begin(filter, Order::OldestFirst(None), &*rows).next_batch(&*rows, 1);
        first.iter().any(|(_, cdr)| cdr.is_synthetic())
    }

    fn subtitle(&self) -> String {
        let (from, to) = self.request.period;
        let pattern = date_pattern(self.request.language);
        let mut days = [from, to.before(1)].map(|at| format_time(at, &self.zone, pattern)).to_vec();
        days.dedup();
        let queues: Vec<&str> = self.queues.iter().map(QueueName::as_str).collect();
        let subject = match self.is_whole_site() {
            true => self.site.tenant.to_string(),
            false => queues.join(", "),
        };
        format!("{} · {subject} · {}", days.join(" – "), self.site.timezone)
    }

    /// True if no scope, queue or client restricts the report. Only such a report has IVR and trunk sections, since
    /// those belong to no queue.
    fn is_whole_site(&self) -> bool {
        let request = &self.request;
        request.scope.is_unrestricted() && request.queue.is_none() && request.client.is_none()
    }

    fn includes_agent(&self, id: &str) -> bool {
        let spec = self.site.agents.get(&strowger_model::ids::AgentId::from(id));
        let spec = spec.filter(|spec| staffing::is_reportable_for_client(&self.site, self.client().as_ref(), spec));
        self.is_whole_site() || spec.is_some_and(|spec| !spec.queues.is_disjoint(&self.queues))
    }

    /// The client that the report is restricted to.
    fn client(&self) -> Option<ClientName> {
        let selected = self.request.client.as_deref().map(ClientName::from);
        selected.or_else(|| self.request.scope.client().cloned())
    }

    fn visibility(&self) -> ClientFilter<'_> {
        ClientFilter { reader: &self.request.scope, ownership_history: &self.ownership_history, client: self.client() }
    }

    /// The end of the newest call that retention may have removed from this report.
    fn records_deleted_to(&self) -> TimeMs {
        let (rows, selected) = (self.context.cluster.rows(), self.client());
        let tenant_wide = self.context.state.read().meta.records_deleted_to;
        self.site
            .clients
            .keys()
            .filter(|name| selected.as_ref().is_none_or(|selected| selected == *name))
            .map(|name| read_storage(&*rows, &self.site.tenant, name).records_deleted_to)
            .fold(tenant_wide, Ord::max)
    }

    fn selection(&self, grouping: StatsGrouping, by: StatsInterval) -> IntervalSelection {
        let (from, to) = self.request.period;
        IntervalSelection { of: grouping, name: None, by, from, to }
    }

    /// The period's totals for each selected subject that the reader may see.
    fn totals(&self, grouping: StatsGrouping, predicate: impl Fn(&str) -> bool) -> Result<Vec<CallStats>, String> {
        let mut list = Vec::new();
        staffing::for_each_interval(
            self.context,
            &self.selection(grouping, StatsInterval::Whole),
            &self.visibility(),
            predicate,
            |stats| list.push(stats),
        )?;
        let state = self.context.state.read();
        list.retain(|stats| self.request.scope.can_view_intervals(&state, grouping, &stats.name));
        Ok(list)
    }

    /// A queue's service level goal, in thousandths; `None` once the queue is removed.
    fn goal(&self, queue: &QueueName) -> Option<u64> {
        let spec = self.site.queues.get(queue)?;
        Some(spec.sl_percent.unwrap_or(SL_PERCENT) * 10)
    }

    /// A count that links to the calls in `span` that match `filters`.
    fn calls_link(&self, count: u64, (from, to): Span, filters: &[(&str, &str)]) -> Cell {
        let (from, to) = (from.rfc3339(), to.rfc3339());
        let common = [("from", from.as_str()), ("to", to.as_str()), ("language", self.request.language.as_str())];
        let link =
            |origin| url(&format!("{origin}{}", ops::call_history_page()), filters.iter().copied().chain(common));
        Cell::link(count, self.request.origin.as_ref().filter(|_| count > 0).map(link))
    }

    /// Like [`Self::calls_link`], within the selected queue and client.
    fn selected_calls_link(&self, count: u64, span: Span, filters: &[(&str, &str)]) -> Cell {
        let selection = [
            ("queue", self.request.queue.as_deref().unwrap_or_default()),
            ("client", self.request.client.as_deref().unwrap_or_default()),
        ];
        self.calls_link(count, span, &[filters, &selection[..]].concat())
    }

    fn labels(&self) -> Vec<String> {
        let t = translator(self.request.language);
        let pattern = match self.by {
            StatsInterval::Day => t("%b %-d", "%-m月%-d日"),
            _ if days(self.request.period) > 1 => t("%b %-d %H:%M", "%-m月%-d日 %H:%M"),
            _ => "%H:%M",
        };
        self.intervals.iter().map(|(from, _)| format_time(*from, &self.zone, pattern)).collect()
    }
}

/// The number of days in a span, rounded because daylight saving time changes the length of a day.
fn days((from, to): Span) -> u64 {
    (to.since(from) + DAY_MS / 2) / DAY_MS
}

fn intervals(period: Span, by: Option<StatsInterval>, zone: &TimeZone) -> Result<(StatsInterval, Vec<Span>), String> {
    let by = by.unwrap_or(if days(period) <= 3 { StatsInterval::Hour } else { StatsInterval::Day });
    let max_days = match by {
        StatsInterval::Day => limits::OVERVIEW_DAYS_MAX,
        _ => limits::OVERVIEW_INTRADAY_DAYS_MAX,
    };
    if days(period) > max_days {
        return Err(format!("the period has {} days; the limit at this interval is {max_days}", days(period)));
    }
    let (mut at, mut all) = (period.0, Vec::new());
    while at < period.1 {
        let interval = period_bounds(at, by, zone);
        all.push(interval);
        at = interval.1;
    }
    Ok((by, all))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn intervals_follow_the_period_and_dst() {
        let zone = TimeZone::get("Europe/Berlin").expect("valid time zone");
        for (text, by, count) in [
            ("2026-03-29", None, Some(23)),
            ("2026-10-25", None, Some(25)),
            ("2026-W43", None, Some(7)),
            ("2026-10", Some(StatsInterval::QuarterHour), Some(31 * 96 + 4)),
            ("2026-10..2026-11", Some(StatsInterval::Hour), None),
            ("2025-01..2026-01", None, None),
        ] {
            let period = strowger_analytics::statistics::period::parse(text, TimeMs(0), &zone).expect(text);
            let found = intervals(period, by, &zone).ok().map(|(_, all)| all.len());
            assert_eq!(found, count, "{text}");
        }
    }
}
