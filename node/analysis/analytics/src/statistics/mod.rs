//! Aggregates queue and agent statistics, live and by interval, for the console, CLI, metrics and reports.
//!
//! Queue and agent counters are stored; team and tenant totals are computed here. Counters are stored in 15-minute
//! intervals that are independent of time zone, and summed here into hours, days and months in the tenant's time zone.

pub mod billing;
pub mod channels;
mod formula_text;
pub mod limits;
pub mod mos;
mod outcomes;
pub mod per_client;
pub mod period;
pub mod quality;
pub mod rolling;
pub mod targets;
pub mod visibility;

use std::collections::BTreeMap;

use jiff::tz::TimeZone;
use jiff::{SignedDuration, Timestamp, ZonedDateTime};
use serde::de::DeserializeOwned;
pub use strowger_api::ops::{StatsGrouping, StatsInterval};
use strowger_api::{CallStats, PauseTime, WaitBucket};
use strowger_model::acd::agent::AgentRow;
use strowger_model::encoding::decode_row;
use strowger_model::ids::{AgentId, ClientName, QueueName, TenantId};
use strowger_model::ports::{RowsRead, Table};
use strowger_model::site::{ClientSpec, Site};
use strowger_model::statistics::counters::{
    Formula, STATS_INTERVAL_MS, StatsCounters, Subject, interval_key, interval_start, interval_start_from_key,
    permille, stats_key, wait_bucket_bound_ms,
};
use strowger_model::time::TimeMs;
use strowger_state::State;
use strowger_state::statistics::intervals;

use self::per_client::{Counters, PerClientCounters};
use self::visibility::{HiddenStatistics, Unrestricted, Visibility};

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct ServiceLevelRule {
    formula: Formula,
    /// `None` when aggregating queues with different targets.
    target_ms: Option<u64>,
    /// Short-abandon threshold: earlier abandons are excluded from SL-C. `None` if it differs between queues.
    short_ms: Option<u64>,
}

impl ServiceLevelRule {
    fn for_queue(site: Option<&Site>, queue: &QueueName) -> Self {
        let spec = site.and_then(|site| site.queues.get(queue));
        Self {
            formula: spec.map_or(Formula::default(), |spec| spec.sl_formula),
            target_ms: spec.map(|spec| spec.sl_ms),
            short_ms: spec.map(|spec| spec.short_abandon_ms),
        }
    }

    /// The settings common to all queues of a site.
    fn shared(site: Option<&Site>) -> Self {
        let queues = site.into_iter().flat_map(|site| site.queues.keys());
        Self::of_queues(site, queues)
    }

    /// The settings common to the given queues.
    fn of_queues<'q>(site: Option<&Site>, queues: impl Iterator<Item = &'q QueueName>) -> Self {
        let rules = queues.map(|queue| Self::for_queue(site, queue));
        let shared = rules.reduce(|shared, next| Self {
            formula: if shared.formula == next.formula { shared.formula } else { Formula::default() },
            target_ms: shared.target_ms.filter(|target| Some(*target) == next.target_ms),
            short_ms: shared.short_ms.filter(|short| Some(*short) == next.short_ms),
        });
        shared.unwrap_or_default()
    }
}

/// One output row, aggregated over its subjects.
struct Group {
    tenant: TenantId,
    name: String,
    rule: ServiceLevelRule,
    /// Each subject, and whether to add only the counters that queues do not already cover.
    parts: Vec<(Subject, bool)>,
}

impl Group {
    fn single(tenant: &TenantId, name: &str, rule: ServiceLevelRule, subject: Subject) -> Self {
        Self { tenant: tenant.clone(), name: name.to_owned(), rule, parts: vec![(subject, false)] }
    }

    fn of_agent(state: &State, tenant: &TenantId, agent: &AgentId) -> Self {
        let rule = ServiceLevelRule::shared(state.site(tenant).map(|site| &**site));
        Self::single(tenant, agent.as_str(), rule, Subject::Agent(agent.clone()))
    }

    /// The per-client counters to read for a subject, if any. The reader's restriction takes precedence; otherwise a
    /// client's group uses that client's counters.
    fn client_counters(&self, state: &State, subject: &Subject, reader: &dyn Visibility) -> Option<PerClientCounters> {
        reader.client_counters(subject).or_else(|| {
            let (Subject::Client(client), _) = self.parts.last()? else {
                return None;
            };
            PerClientCounters::for_subject(&state.ownership_history(&self.tenant), client, subject)
        })
    }
}

/// The tenant and name of every group of this kind, including queues and agents removed from the site.
pub fn subjects(state: &State, grouping: StatsGrouping) -> Vec<(TenantId, String)> {
    let groups = groups(state, grouping).into_iter();
    groups.map(|group| (group.tenant, group.name)).collect()
}

/// The groups of a grouping, ordered by name.
fn groups(state: &State, grouping: StatsGrouping) -> Vec<Group> {
    match grouping {
        StatsGrouping::Queue => queues(state),
        StatsGrouping::Agent => agents(state),
        StatsGrouping::Team => teams(state),
        StatsGrouping::Client => clients(state),
        StatsGrouping::Tier => tiers(state),
        StatsGrouping::Ivr => ivr_entries(state),
        StatsGrouping::Channel | StatsGrouping::AgentChannel => channels::groups(state, grouping),
        StatsGrouping::Tenant => tenants(state),
    }
}

fn queues(state: &State) -> Vec<Group> {
    let groups = state.stats.keys().filter_map(|(tenant, subject)| {
        let Subject::Queue(queue) = subject else {
            return None;
        };
        let rule = ServiceLevelRule::for_queue(state.site(tenant).map(|site| &**site), queue);
        Some(Group::single(tenant, queue.as_str(), rule, subject.clone()))
    });
    groups.collect()
}

/// Configured agents, plus any others with stored statistics.
fn agent_keys(state: &State) -> std::collections::BTreeSet<(TenantId, AgentId)> {
    let with_stats = state.stats.keys().filter_map(|(tenant, subject)| {
        let Subject::Agent(agent) = subject else {
            return None;
        };
        Some((tenant.clone(), agent.clone()))
    });
    state.agents.keys().cloned().chain(with_stats).collect()
}

fn agents(state: &State) -> Vec<Group> {
    let keys = agent_keys(state).into_iter();
    keys.map(|(tenant, agent)| Group::of_agent(state, &tenant, &agent)).collect()
}

/// Teams by current membership. Agents without a team are omitted.
fn teams(state: &State) -> Vec<Group> {
    let mut teams: BTreeMap<(TenantId, String), Vec<(Subject, bool)>> = BTreeMap::new();
    for (tenant, agent) in agent_keys(state) {
        let site = state.site(&tenant);
        let spec = site.and_then(|site| site.agents.get(&agent));
        if let Some(team) = spec.and_then(|spec| spec.team.as_ref()) {
            let team = teams.entry((tenant, team.to_string())).or_default();
            team.push((Subject::Agent(agent), false));
        }
    }
    let group = |((tenant, name), parts): ((TenantId, String), _)| Group {
        rule: ServiceLevelRule::shared(state.site(&tenant).map(|site| &**site)),
        tenant,
        name,
        parts,
    };
    teams.into_iter().map(group).collect()
}

/// One group per client. It covers the client's current and former queues for the periods in which it owned them.
/// Agents are not used, since they may serve other clients too.
fn clients(state: &State) -> Vec<Group> {
    let sites = state.sites.iter();
    let all = sites.flat_map(|(tenant, row)| {
        let clients = row.site.clients.iter();
        clients.map(move |client| (tenant, &*row.site, client))
    });
    let group = |(tenant, site, (name, spec)): (&TenantId, &Site, (&ClientName, &ClientSpec))| {
        let queues = spec.queues.iter();
        let ownership_history = state.ownership_history(tenant);
        let owner = ownership_history.as_queue_owner(Some(name));
        let former = ownership_history
            .queue_owners
            .iter()
            .filter(|(queue, owners)| !spec.queues.contains(*queue) && owners.owner_index(&owner).is_some());
        Group {
            tenant: tenant.clone(),
            name: name.to_string(),
            rule: ServiceLevelRule::of_queues(Some(site), queues.clone()),
            parts: queues
                .chain(former.map(|(queue, _)| queue))
                .map(|queue| (Subject::Queue(queue.clone()), false))
                .chain([(Subject::Client(name.clone()), false)])
                .collect(),
        }
    };
    all.map(group).collect()
}

/// Tiers with stored statistics, each with its own target.
fn tiers(state: &State) -> Vec<Group> {
    let groups = state.stats.keys().filter_map(|(tenant, subject)| {
        let Subject::Tier(tier) = subject else {
            return None;
        };
        let site = state.site(tenant);
        let goal = site.and_then(|site| site.tier_spec(Some(tier.as_str()))?.goal_ms);
        let rule = ServiceLevelRule { target_ms: goal, ..ServiceLevelRule::shared(site.map(|site| &**site)) };
        Some(Group::single(tenant, tier, rule, subject.clone()))
    });
    groups.collect()
}

fn ivr_entries(state: &State) -> Vec<Group> {
    let entries = state.stats.keys().filter(|(_, subject)| matches!(subject, Subject::Ivr(_)));
    let groups = entries
        .map(|(tenant, subject)| Group::single(tenant, subject.name(), ServiceLevelRule::default(), subject.clone()));
    groups.collect()
}

/// One group per tenant. Inbound calls come from the queue and IVR counters; agents contribute their working time and
/// outbound calls.
fn tenants(state: &State) -> Vec<Group> {
    let mut tenants: BTreeMap<TenantId, Vec<(Subject, bool)>> = BTreeMap::new();
    for tenant in state.sites.keys() {
        tenants.insert(tenant.clone(), Vec::new());
    }
    for (tenant, subject) in state.stats.keys() {
        if matches!(subject, Subject::Queue(_) | Subject::Ivr(_)) {
            let parts = tenants.entry(tenant.clone()).or_default();
            parts.push((subject.clone(), false));
        }
    }
    for (tenant, agent) in agent_keys(state) {
        let parts = tenants.entry(tenant).or_default();
        parts.push((Subject::Agent(agent), true));
    }
    let group = |(tenant, parts): (TenantId, _)| Group {
        name: tenant.to_string(),
        rule: ServiceLevelRule::shared(state.site(&tenant).map(|site| &**site)),
        tenant,
        parts,
    };
    tenants.into_iter().map(group).collect()
}

/// A subject's counters up to `now`, including time in an agent's current state.
fn live_counters(state: &State, tenant: &TenantId, subject: &Subject, now: TimeMs) -> StatsCounters {
    let row = state.stats.get(&(tenant.clone(), subject.clone()));
    let mut counters = row.map(|row| row.counters.clone()).unwrap_or_default();
    for (_, in_progress) in in_progress_time(state, tenant, subject, now) {
        counters.add(&in_progress);
    }
    counters
}

/// Time spent in an agent's current state, per 15-minute interval. It is not stored yet.
fn in_progress_time(state: &State, tenant: &TenantId, subject: &Subject, now: TimeMs) -> Vec<(TimeMs, StatsCounters)> {
    let Subject::Agent(agent) = subject else {
        return Vec::new();
    };
    let agent = state.agents.get(&(tenant.clone(), agent.clone()));
    agent.map_or_else(Vec::new, |agent| intervals::uncounted_time(agent, now))
}

/// Live statistics.
pub fn live(state: &State, grouping: StatsGrouping, now: TimeMs) -> Vec<CallStats> {
    live_for(state, grouping, now, &Unrestricted)
}

/// Like [`live`], restricted to what `reader` may see.
pub fn live_for(state: &State, grouping: StatsGrouping, now: TimeMs, reader: &dyn Visibility) -> Vec<CallStats> {
    let groups = groups(state, grouping).into_iter();
    groups
        .map(|group| {
            let (counters, waiting) = sum(state, &group, now, reader);
            let mut stats = to_call_stats(&counters, waiting, group.rule);
            grouping.as_str().clone_into(&mut stats.subject);
            // Tier statistics record wait times, but no handling time.
            stats.aht_ms.take_if(|_| grouping == StatsGrouping::Tier);
            stats.tenant = group.tenant.to_string();
            stats.queue = (grouping == StatsGrouping::Queue).then(|| group.name.clone());
            channels::add_channel_stats(&mut stats, &group, &counters);
            stats.name = group.name;
            stats
        })
        .collect()
}

/// Arrival times of the waiting callers who can still be answered within the queue's target.
fn arrivals_within_target(state: &State, queue: &(TenantId, QueueName), now: TimeMs) -> Vec<TimeMs> {
    let site = state.site(&queue.0);
    let Some(spec) = site.and_then(|site| site.queues.get(&queue.1)) else {
        return Vec::new();
    };
    let entries = state.waiting_calls(queue).filter_map(|call| call.queue_entry.as_ref());
    let entered = entries.map(|queue_entry| queue_entry.entered_at);
    entered.filter(|entered| now.since(*entered) <= spec.sl_ms).collect()
}

#[derive(Clone, Copy, Default)]
struct WaitingCounts {
    all: u64,
    /// Can still be answered within the target.
    within_target: u64,
    /// Requeued, and so not counted as offered again.
    requeued: u64,
}

impl WaitingCounts {
    fn add(&mut self, other: Self) {
        self.all += other.all;
        self.within_target += other.within_target;
        self.requeued += other.requeued;
    }
}

fn sum(state: &State, group: &Group, now: TimeMs, reader: &dyn Visibility) -> (StatsCounters, WaitingCounts) {
    let mut sum = StatsCounters::default();
    let mut waiting = WaitingCounts::default();
    for (subject, outside_queues) in &group.parts {
        let mut counters = live_counters(state, &group.tenant, subject, now);
        let per_client = group.client_counters(state, subject, reader);
        if let Some(per_client) = &per_client {
            let read = |stored: &Subject| Some(live_counters(state, &group.tenant, stored, now));
            counters = per_client.part_of(subject, counters, read).unwrap_or_default();
        }
        if let Some(hidden) = reader.hidden_in_client_counters(subject) {
            counters.subtract(&hidden.counted);
        }
        sum.add(&if *outside_queues { counters.outside_queues() } else { counters });
        if let Subject::Queue(queue) = subject
            && per_client.as_ref().is_none_or(PerClientCounters::is_current)
        {
            let queue = (group.tenant.clone(), queue.clone());
            let within_target = arrivals_within_target(state, &queue, now).len();
            waiting.add(WaitingCounts {
                all: state.waiting_count(&queue),
                within_target: u64::try_from(within_target).unwrap_or(u64::MAX),
                requeued: 0,
            });
        }
    }
    for (_, counts) in channels::waiting(state, group, now) {
        waiting.add(counts);
    }
    (sum, waiting)
}

/// Live totals across all tenants, for the queues and agents that `include` selects.
pub fn total(state: &State, now: TimeMs, reader: &dyn Visibility, include: impl Fn(&Subject) -> bool) -> CallStats {
    let mut total_counters = StatsCounters::default();
    let mut total_waiting = WaitingCounts::default();
    let mut rules = Vec::new();
    for mut group in tenants(state) {
        group.parts.retain(|(subject, _)| include(subject));
        let (counters, waiting) = sum(state, &group, now, reader);
        total_counters.add(&counters);
        total_waiting.add(waiting);
        rules.push(group.rule);
    }
    rules.dedup();
    let rule = match rules.as_slice() {
        [rule] => *rule,
        _ => ServiceLevelRule::shared(None),
    };
    let mut stats = to_call_stats(&total_counters, total_waiting, rule);
    "all".clone_into(&mut stats.subject);
    stats
}

/// Converts counters to API statistics, leaving the name unset.
fn to_call_stats(counters: &StatsCounters, waiting: WaitingCounts, rule: ServiceLevelRule) -> CallStats {
    let offered = counters.departures() + waiting.all - waiting.requeued;
    let eligible = offered.saturating_sub(waiting.within_target);
    let level = |formula| counters.service_level(formula, eligible);
    let pause = |(reason, ms): (&String, &u64)| PauseTime { reason: reason.clone(), paused_ms: *ms };
    CallStats {
        offered,
        answered: counters.answered,
        abandoned: counters.abandoned,
        overflowed: counters.overflowed,
        callback_taken: counters.callback_taken,
        node_lost: counters.node_lost,
        waiting: waiting.all,
        answered_in_target: counters.answered_in_target,
        abandoned_in_target: counters.abandoned_in_target,
        short_abandoned: counters.short_abandoned,
        sl_formula: rule.formula.as_str().to_owned(),
        sl_target_ms: rule.target_ms,
        sl_permille: level(rule.formula),
        sl_a_permille: level(Formula::A),
        sl_b_permille: level(Formula::B),
        sl_c_permille: level(Formula::C),
        sl_d_permille: level(Formula::D),
        sl_description: formula_text::service_level(rule),
        asa_ms: counters.mean_wait_ms(),
        wait_p90_ms: counters.wait_p90_ms(),
        wait_max_ms: counters.wait_max_ms,
        answered_wait_ms: counters.answered_wait_ms,
        aht_ms: counters.aht_ms(),
        talk_ms: counters.talk_ms,
        hold_ms: counters.hold_ms,
        wrap_ms: counters.wrap_ms,
        ring_ms: counters.ring_ms,
        offers: counters.offers,
        missed: counters.missed,
        missed_permille: counters.missed_rate(),
        adverts: counters.adverts,
        estimated: counters.estimated,
        estimated_calls_wait_ms: counters.estimated_wait_ms,
        estimate_error_ms: counters.estimate_error_ms,
        transfers: counters.transfers,
        staffed_ms: counters.staffed_ms,
        paused_ms: counters.paused_ms,
        busy_ms: counters.busy_ms,
        occupancy_permille: counters.occupancy(),
        surveys: counters.surveys,
        satisfied_permille: counters.satisfaction_rate(),
        repeat_calls: counters.repeat_calls,
        resolved_permille: counters.resolution_rate(),
        outbound: counters.outbound,
        outbound_connected: counters.outbound_connected,
        outbound_talk_ms: counters.outbound_talk_ms,
        outbound_wrap_ms: counters.outbound_wrap_ms,
        ivr_calls: counters.ivr_calls,
        self_service: counters.self_service,
        containment_permille: permille(counters.self_service, counters.ivr_calls),
        pauses: counters.pauses.iter().map(pause).collect(),
        waits: counters
            .waits
            .iter()
            .map(|(bucket, count)| WaitBucket { le_ms: wait_bucket_bound_ms(*bucket), count: *count })
            .collect(),
        ..CallStats::default()
    }
}

/// An interval statistics query.
#[derive(Clone, Debug)]
pub struct IntervalSelection {
    /// The grouping.
    pub of: StatsGrouping,
    /// Filters by group name.
    pub name: Option<String>,
    /// The interval length.
    pub by: StatsInterval,
    /// Starts with the interval that contains this time.
    pub from: TimeMs,
    /// Exclusive end.
    pub to: TimeMs,
}

/// A snapshot of one group, with everything needed to read its intervals after the state lock is released.
pub struct StatsSource {
    hidden: BTreeMap<Subject, HiddenStatistics>,
    client_counters: BTreeMap<Subject, PerClientCounters>,
    group: Group,
    /// The subjects to read call outcomes from.
    outcome_subjects: Vec<Subject>,
    /// Quality scores; see [`quality::with_scores`].
    grades: Vec<(TimeMs, strowger_model::quality::scorecard::Grade)>,
    zone: TimeZone,
    in_progress: Vec<(TimeMs, StatsCounters)>,
    /// Arrival times of the waiting callers who can still be answered within the target.
    within_target: Vec<TimeMs>,
    /// Arrival times of all waiting callers.
    waiting: Vec<TimeMs>,
}

impl StatsSource {
    /// Excludes data hidden from `reader`.
    pub fn restrict(&mut self, reader: &dyn Visibility) {
        for (subject, _) in &self.group.parts {
            if let Some(hidden) = reader.hidden_in_client_counters(subject) {
                self.in_progress.retain(|(interval, _)| !hidden.is_quarter_hidden(*interval));
                self.hidden.insert(subject.clone(), hidden);
            }
        }
    }

    /// The part of a stored interval that is visible to the reader.
    fn visible<T: Counters>(&self, rows: &dyn RowsRead, subject: &Subject, interval: TimeMs, total: T) -> Option<T> {
        match self.client_counters.get(subject) {
            _ if self.is_hidden(subject, interval) => None,
            Some(per_client) => per_client.part_of_interval(rows, (&self.group.tenant, subject), interval, total),
            None => Some(total),
        }
    }

    fn is_hidden(&self, subject: &Subject, at: TimeMs) -> bool {
        self.hidden.get(subject).is_some_and(|hidden| hidden.is_quarter_hidden(interval_start(at)))
    }

    /// Skips the outcomes, which cost as many reads as the counters.
    #[must_use]
    pub fn without_outcomes(mut self) -> Self {
        self.outcome_subjects.clear();
        self
    }

    pub fn name(&self) -> &str {
        &self.group.name
    }
}

/// Snapshots the state needed for an interval query. Must stay cheap, since it runs under the state lock.
pub fn sources(state: &State, selection: &IntervalSelection, now: TimeMs, reader: &dyn Visibility) -> Vec<StatsSource> {
    let mut zones: BTreeMap<TenantId, TimeZone> = BTreeMap::new();
    let groups = groups(state, selection.of).into_iter();
    groups
        .filter(|group| selection.name.as_ref().is_none_or(|name| *name == group.name))
        .map(|group| {
            let zone = zones.entry(group.tenant.clone());
            let zone = zone.or_insert_with(|| tenant_zone(state, &group.tenant)).clone();
            source(state, selection.of, group, zone, now, reader)
        })
        .collect()
}

/// A source that aggregates several queues.
pub fn source_of_queues(
    state: &State,
    site: &Site,
    queues: &std::collections::BTreeSet<QueueName>,
    now: TimeMs,
    reader: &dyn Visibility,
) -> StatsSource {
    let group = Group {
        tenant: site.tenant.clone(),
        name: String::new(),
        // Removed queues have no settings, so they must not affect the common rule.
        rule: ServiceLevelRule::of_queues(Some(site), queues.iter().filter(|queue| site.queues.contains_key(*queue))),
        parts: queues.iter().map(|queue| (Subject::Queue(queue.clone()), false)).collect(),
    };
    source(state, StatsGrouping::Queue, group, tenant_zone(state, &site.tenant), now, reader)
}

fn source(
    state: &State,
    grouping: StatsGrouping,
    group: Group,
    zone: TimeZone,
    now: TimeMs,
    reader: &dyn Visibility,
) -> StatsSource {
    let mut client_counters = BTreeMap::new();
    let (mut uncounted, mut queues) = (Vec::new(), Vec::new());
    for (subject, _) in &group.parts {
        let per_client = group.client_counters(state, subject, reader);
        if let Subject::Queue(queue) = subject
            && per_client.as_ref().is_none_or(PerClientCounters::is_current)
        {
            queues.push((group.tenant.clone(), queue.clone()));
        }
        client_counters.extend(per_client.map(|per_client| (subject.clone(), per_client)));
        uncounted.extend(in_progress_time(state, &group.tenant, subject, now));
    }
    let within_target = queues.iter().flat_map(|queue| arrivals_within_target(state, queue, now));
    let mut within_target: Vec<TimeMs> = within_target.collect();
    let waiting = queues.iter().flat_map(|queue| state.waiting_calls(queue));
    let waiting = waiting.filter_map(|call| Some(call.queue_entry.as_ref()?.entered_at));
    let mut waiting: Vec<TimeMs> = waiting.collect();
    if client_counters.values().all(PerClientCounters::is_current) {
        for (entered, counts) in channels::waiting(state, &group, now) {
            waiting.push(entered);
            within_target.extend((counts.within_target > 0).then_some(entered));
        }
    }
    let mut source = StatsSource {
        outcome_subjects: outcomes::subjects(grouping, &group),
        grades: Vec::new(),
        hidden: BTreeMap::new(),
        client_counters,
        group,
        zone,
        in_progress: uncounted,
        within_target,
        waiting,
    };
    source.restrict(reader);
    source
}

/// The source for one agent, without call outcomes. Avoids iterating over the other agents.
pub fn source_of_agent(state: &State, agent: &AgentRow, now: TimeMs) -> StatsSource {
    let (tenant, subject) = (agent.tenant.clone(), Subject::Agent(agent.id.clone()));
    StatsSource {
        outcome_subjects: Vec::new(),
        grades: Vec::new(),
        hidden: BTreeMap::new(),
        client_counters: BTreeMap::new(),
        zone: tenant_zone(state, &tenant),
        in_progress: in_progress_time(state, &tenant, &subject, now),
        within_target: Vec::new(),
        waiting: Vec::new(),
        group: Group::of_agent(state, &tenant, &agent.id),
    }
}

pub fn tenant_zone(state: &State, tenant: &TenantId) -> TimeZone {
    let name = state.site(tenant).map(|site| site.timezone.as_str());
    let zone = name.and_then(|name| TimeZone::get(name).ok());
    zone.unwrap_or(TimeZone::UTC)
}

/// The query would read too many 15-minute intervals.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the query covers more than {} 15-minute intervals", limits::INTERVALS_READ_MAX)]
pub struct TooManyIntervals;

/// Statistics for each non-empty interval, ordered by group and time.
pub fn intervals(
    rows: &dyn RowsRead,
    sources: Vec<StatsSource>,
    selection: &IntervalSelection,
) -> Result<Vec<CallStats>, TooManyIntervals> {
    let (mut budget, mut outcomes_budget) = (limits::INTERVALS_READ_MAX, limits::INTERVALS_READ_MAX);
    let mut list = Vec::new();
    for source in sources {
        let mut sums: BTreeMap<(TimeMs, TimeMs), StatsCounters> = BTreeMap::new();
        let start = period_bounds(selection.from, selection.by, &source.zone).0;
        let is_whole = selection.by == StatsInterval::Whole;
        if is_whole {
            // The whole-period row is returned even if it is empty.
            sums.insert((start, selection.to), StatsCounters::default());
        }
        let bounds_of = cached_bounds(selection.by, &source.zone);
        let interval = |interval: TimeMs| match is_whole {
            true => (start, selection.to),
            false => bounds_of(interval),
        };
        let mut accumulate = |interval_start: TimeMs, counters: &StatsCounters| {
            if interval_start >= start && interval_start < selection.to {
                sums.entry(interval(interval_start)).or_default().add(counters);
            }
        };
        let intervals = (start, selection.to);
        for (subject, outside_queues) in &source.group.parts {
            let key = (Table::Interval, &source.group.tenant, subject);
            scan(rows, key, intervals, &mut budget, |at, counters: StatsCounters| {
                let Some(counters) = source.visible(rows, subject, at, counters) else {
                    return;
                };
                if *outside_queues {
                    accumulate(at, &counters.outside_queues());
                } else {
                    accumulate(at, &counters);
                }
            })?;
        }
        for (interval, counters) in &source.in_progress {
            accumulate(*interval, counters);
        }
        let mut outcome_counts = outcomes::read(rows, &source, intervals, &mut outcomes_budget, interval)?;
        let scores = quality::by_interval(&source, interval);
        for interval in outcome_counts.keys().chain(scores.keys()) {
            // A call can end in an interval in which the agent has no other counters.
            sums.entry(*interval).or_default();
        }
        for ((from, to), counters) in sums {
            let mut stats = to_call_stats(&counters, WaitingCounts::default(), source.group.rule);
            stats.outcomes = outcomes::tree(&outcome_counts.remove(&(from, to)).unwrap_or_default());
            if let Some(sum) = scores.get(&(from, to)) {
                (stats.reviews, stats.quality_permille) = (Some(sum.reviews), sum.mean());
            }
            // A caller counts as offered in the interval of arrival, even if the call ended later.
            stats.offered = counters.entered;
            let count_arrivals = |arrivals: &[TimeMs]| {
                let arrived = arrivals.iter().filter(|at| (from..to).contains(at));
                u64::try_from(arrived.count()).unwrap_or(u64::MAX)
            };
            stats.waiting = count_arrivals(&source.waiting);
            let within_target = count_arrivals(&source.within_target);
            let eligible = counters.entered.saturating_sub(within_target);
            let level = |formula| counters.service_level(formula, eligible);
            stats.sl_permille = level(source.group.rule.formula);
            stats.sl_c_permille = level(Formula::C);
            stats.sl_d_permille = level(Formula::D);
            selection.of.as_str().clone_into(&mut stats.subject);
            stats.aht_ms.take_if(|_| selection.of == StatsGrouping::Tier);
            stats.tenant = source.group.tenant.to_string();
            stats.name.clone_from(&source.group.name);
            stats.queue = (selection.of == StatsGrouping::Queue).then(|| source.group.name.clone());
            channels::add_channel_stats(&mut stats, &source.group, &counters);
            stats.from_at = Some(from.into());
            stats.to_at = Some(to.into());
            list.push(stats);
        }
    }
    Ok(list)
}

/// Visits a subject's stored 15-minute intervals, charging each to `budget`.
///
/// # Errors
/// The budget is exhausted.
pub fn scan<T: DeserializeOwned>(
    rows: &dyn RowsRead,
    (table, tenant, subject): (Table, &TenantId, &Subject),
    (from, to): (TimeMs, TimeMs),
    budget: &mut usize,
    mut visit: impl FnMut(TimeMs, T),
) -> Result<(), TooManyIntervals> {
    let prefix = stats_key(tenant, subject);
    let before = TimeMs(interval_start(from).0.saturating_sub(1));
    let mut after = interval_key(tenant, subject, before);
    loop {
        let page = rows.scan(table, &prefix, Some(&after), limits::INTERVALS_PER_READ);
        let Some((last, _)) = page.last() else {
            return Ok(());
        };
        after.clone_from(last);
        for (key, value) in page {
            let Some(interval) = interval_start_from_key(&key).filter(|interval| *interval < to) else {
                return Ok(());
            };
            *budget = budget.checked_sub(1).ok_or(TooManyIntervals)?;
            if let Some(counters) = decode_row(&value) {
                visit(interval, counters);
            }
        }
    }
}

/// [`period_bounds`] for ascending times, with one calendar lookup per day or month.
fn cached_bounds(interval: StatsInterval, zone: &TimeZone) -> impl Fn(TimeMs) -> (TimeMs, TimeMs) {
    let last = std::cell::Cell::new((TimeMs(0), TimeMs(0)));
    move |at| {
        let (from, to) = last.get();
        // Never cache hour bounds: they overlap where daylight saving time shifts by 30 minutes.
        if interval == StatsInterval::Hour || !(from..to).contains(&at) {
            last.set(period_bounds(at, interval, zone));
        }
        last.get()
    }
}

/// Start and end of the interval that contains `at`.
pub fn period_bounds(at: TimeMs, interval: StatsInterval, zone: &TimeZone) -> (TimeMs, TimeMs) {
    let start = interval_start(at);
    let local = || {
        let stamp = start.timestamp().unwrap_or(Timestamp::MAX);
        stamp.to_zoned_datetime(zone.clone())
    };
    let ms = |zoned: &ZonedDateTime| TimeMs(u64::try_from(zoned.timestamp().as_millisecond()).unwrap_or(0));
    let bounds = match interval {
        StatsInterval::QuarterHour | StatsInterval::Whole => None,
        // Subtract the minutes, so that the hour repeated at the end of DST counts as two intervals.
        StatsInterval::Hour => {
            let offset_ms = u64::try_from(local().minute()).unwrap_or(0) * 60_000;
            let start = TimeMs(start.0.saturating_sub(offset_ms));
            Some((start, start.plus(4 * STATS_INTERVAL_MS)))
        }
        StatsInterval::Day => {
            let start = local().start_of_day().ok();
            // Add a calendar day and truncate, since DST changes the length of a day.
            let next = |start: &ZonedDateTime| {
                let day = start.checked_add(jiff::Span::new().days(1)).ok()?;
                day.start_of_day().ok()
            };
            start.and_then(|start| Some((ms(&start), ms(&next(&start)?))))
        }
        StatsInterval::Month => {
            let first = local().first_of_month().and_then(|day| day.start_of_day());
            let next = |first: &ZonedDateTime| {
                let month = first.checked_add(jiff::Span::new().months(1)).ok()?;
                month.start_of_day().ok()
            };
            let first = first.ok();
            first.and_then(|first| Some((ms(&first), ms(&next(&first)?))))
        }
    };
    bounds.unwrap_or_else(|| (start, start.plus(STATS_INTERVAL_MS)))
}

pub fn day_start(at: TimeMs, zone: &TimeZone) -> TimeMs {
    period_bounds(at, StatsInterval::Day, zone).0
}

/// Formats a time in `zone` with a `strftime` pattern such as `%Y-%m-%d`.
pub fn format_time(at: TimeMs, zone: &TimeZone, pattern: &str) -> String {
    let stamp = at.timestamp().unwrap_or(Timestamp::MAX);
    stamp.to_zoned_datetime(zone.clone()).strftime(pattern).to_string()
}

/// Describes the service level formula for this target.
pub fn describe_service_level(formula: Formula, target_ms: u64) -> String {
    formula_text::service_level(ServiceLevelRule { formula, target_ms: Some(target_ms), short_ms: None })
}

/// Like [`parse_time`], and also the start of `today` or `yesterday`.
pub fn parse_relative_time(text: &str, now: TimeMs, zone: &TimeZone) -> Option<TimeMs> {
    match text {
        "today" => Some(day_start(now, zone)),
        "yesterday" => Some(day_start(TimeMs(day_start(now, zone).0.checked_sub(1)?), zone)),
        _ => parse_time(text, zone),
    }
}

/// Parses RFC 3339, or a local date or time in `zone`: `2026-11-22`, `2026-11-22T09:00` or `2026-11-22 09:00`.
pub fn parse_time(text: &str, zone: &TimeZone) -> Option<TimeMs> {
    let stamp = text.parse::<Timestamp>().ok().or_else(|| {
        let local = text.parse::<jiff::civil::DateTime>().ok()?;
        Some(local.to_zoned_datetime(zone.clone()).ok()?.timestamp())
    })?;
    u64::try_from(stamp.as_millisecond()).ok().map(TimeMs)
}

pub fn default_span(interval: StatsInterval) -> SignedDuration {
    match interval {
        StatsInterval::QuarterHour | StatsInterval::Hour | StatsInterval::Whole => SignedDuration::from_hours(24),
        StatsInterval::Day => SignedDuration::from_hours(31 * 24),
        StatsInterval::Month => SignedDuration::from_hours(366 * 24),
    }
}

#[cfg(test)]
mod tests;
