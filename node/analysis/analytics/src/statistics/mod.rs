//! Aggregates queue and agent statistics, live and by interval, for the console, CLI, metrics and reports.
//!
//! Queue and agent counters are stored; team and tenant totals are computed here. Hours, days and months are sums of
//! 15-minute intervals in the tenant's time zone, which the log does not know.

pub mod billing;
pub mod channels;
mod formula_text;
pub mod limits;
pub mod mos;
mod outcomes;
pub mod period;
pub mod quality;
pub mod rolling;
pub mod shares;
pub mod targets;
pub mod visibility;

use std::collections::BTreeMap;

use jiff::tz::TimeZone;
use jiff::{SignedDuration, Timestamp, Zoned};
use serde::de::DeserializeOwned;
pub use strowger_api::ops::{StatsGrouping, StatsInterval};
use strowger_api::{CallStats, PauseTime, WaitBucket};
use strowger_model::acd::agent::AgentRow;
use strowger_model::encoding::decode_row;
use strowger_model::ids::{AgentId, ClientName, QueueName, TenantId};
use strowger_model::ports::{RowsRead, Table};
use strowger_model::site::{ClientSpec, Site};
use strowger_model::statistics::tally::{
    Formula, QUARTER_MS, StatsCounters, Subject, interval_key, interval_quarter, permille, quarter_of, stats_key,
    wait_bucket_bound_ms,
};
use strowger_model::time::TimeMs;
use strowger_state::State;
use strowger_state::statistics::count;

use self::shares::{ClientShare, Counters};
use self::visibility::{HiddenStatistics, Unrestricted, Visibility};

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct Rule {
    formula: Formula,
    /// `None` when aggregating queues with different targets.
    target_ms: Option<u64>,
    /// Short-abandon threshold: earlier abandons are excluded from SL-C. `None` if it differs between queues.
    short_ms: Option<u64>,
}

impl Rule {
    fn of(site: Option<&Site>, queue: &QueueName) -> Self {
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
        Self::of_several(site, queues)
    }

    /// The settings common to the given queues.
    fn of_several<'q>(site: Option<&Site>, queues: impl Iterator<Item = &'q QueueName>) -> Self {
        let rules = queues.map(|queue| Self::of(site, queue));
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
    rule: Rule,
    /// Each subject, and whether to add only the counters that queues do not already cover.
    parts: Vec<(Subject, bool)>,
}

impl Group {
    fn single(tenant: &TenantId, name: &str, rule: Rule, subject: Subject) -> Self {
        Self { tenant: tenant.clone(), name: name.to_owned(), rule, parts: vec![(subject, false)] }
    }

    fn of_agent(state: &State, tenant: &TenantId, agent: &AgentId) -> Self {
        let rule = Rule::shared(state.site(tenant).map(|site| &**site));
        Self::single(tenant, agent.as_str(), rule, Subject::Agent(agent.clone()))
    }

    /// The per-client counters that a subject is restricted to: the reader's, or else those of the client this group
    /// represents.
    fn share(&self, state: &State, subject: &Subject, reader: &dyn Visibility) -> Option<ClientShare> {
        reader.client_share(subject).or_else(|| {
            let (Subject::Client(client), _) = self.parts.last()? else {
                return None;
            };
            ClientShare::for_subject(&state.tenures(&self.tenant), client, subject)
        })
    }
}

/// The tenant and name of every group of this kind, including queues and agents removed from the site.
pub fn subjects(state: &State, of: StatsGrouping) -> Vec<(TenantId, String)> {
    let groups = groups(state, of).into_iter();
    groups.map(|group| (group.tenant, group.name)).collect()
}

/// The groups of a grouping, ordered by name.
fn groups(state: &State, of: StatsGrouping) -> Vec<Group> {
    match of {
        StatsGrouping::Queue => queues(state),
        StatsGrouping::Agent => agents(state),
        StatsGrouping::Team => teams(state),
        StatsGrouping::Client => clients(state),
        StatsGrouping::Tier => tiers(state),
        StatsGrouping::Ivr => ivr_entries(state),
        StatsGrouping::Channel | StatsGrouping::AgentChannel => channels::groups(state, of),
        StatsGrouping::Tenant => tenants(state),
    }
}

fn queues(state: &State) -> Vec<Group> {
    let known = state.figures.keys().filter_map(|(tenant, subject)| {
        let Subject::Queue(queue) = subject else {
            return None;
        };
        let rule = Rule::of(state.site(tenant).map(|site| &**site), queue);
        Some(Group::single(tenant, queue.as_str(), rule, subject.clone()))
    });
    known.collect()
}

/// Configured agents, plus any others with stored statistics.
fn agent_keys(state: &State) -> std::collections::BTreeSet<(TenantId, AgentId)> {
    let counted = state.figures.keys().filter_map(|(tenant, subject)| {
        let Subject::Agent(agent) = subject else {
            return None;
        };
        Some((tenant.clone(), agent.clone()))
    });
    state.agents.keys().cloned().chain(counted).collect()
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
        rule: Rule::shared(state.site(&tenant).map(|site| &**site)),
        tenant,
        name,
        parts,
    };
    teams.into_iter().map(group).collect()
}

/// A client's calls are those of its current and former queues while it owned them. Its agents may serve other clients
/// too.
fn clients(state: &State) -> Vec<Group> {
    let sites = state.sites.iter();
    let all = sites.flat_map(|(tenant, row)| {
        let clients = row.site.clients.iter();
        clients.map(move |client| (tenant, &*row.site, client))
    });
    let group = |(tenant, site, (name, spec)): (&TenantId, &Site, (&ClientName, &ClientSpec))| {
        let queues = spec.queues.iter();
        let tenures = state.tenures(tenant);
        let owner = tenures.as_queue_owner(Some(name));
        let former = tenures
            .queue_owners
            .iter()
            .filter(|(queue, owners)| !spec.queues.contains(*queue) && owners.share_of(&owner).is_some());
        Group {
            tenant: tenant.clone(),
            name: name.to_string(),
            rule: Rule::of_several(Some(site), queues.clone()),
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
    let known = state.figures.keys().filter_map(|(tenant, subject)| {
        let Subject::Tier(tier) = subject else {
            return None;
        };
        let site = state.site(tenant);
        let goal = site.and_then(|site| site.tier_spec(Some(tier.as_str()))?.goal_ms);
        let rule = Rule { target_ms: goal, ..Rule::shared(site.map(|site| &**site)) };
        Some(Group::single(tenant, tier, rule, subject.clone()))
    });
    known.collect()
}

fn ivr_entries(state: &State) -> Vec<Group> {
    let entries = state.figures.keys().filter(|(_, subject)| matches!(subject, Subject::Ivr(_)));
    let groups =
        entries.map(|(tenant, subject)| Group::single(tenant, subject.name(), Rule::default(), subject.clone()));
    groups.collect()
}

/// Inbound calls are counted by queues and IVR; agents add their working times and outbound calls.
fn tenants(state: &State) -> Vec<Group> {
    let mut tenants: BTreeMap<TenantId, Vec<(Subject, bool)>> = BTreeMap::new();
    for tenant in state.sites.keys() {
        tenants.insert(tenant.clone(), Vec::new());
    }
    for (tenant, subject) in state.figures.keys() {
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
        rule: Rule::shared(state.site(&tenant).map(|site| &**site)),
        tenant,
        parts,
    };
    tenants.into_iter().map(group).collect()
}

/// A subject's counters up to `now`, including time in an agent's current state.
fn live_tally(state: &State, tenant: &TenantId, subject: &Subject, now: TimeMs) -> StatsCounters {
    let row = state.figures.get(&(tenant.clone(), subject.clone()));
    let mut tally = row.map(|row| row.tally.clone()).unwrap_or_default();
    for (_, running) in running(state, tenant, subject, now) {
        tally.add(&running);
    }
    tally
}

/// Time spent in an agent's current state, per 15-minute interval. It is not stored yet.
fn running(state: &State, tenant: &TenantId, subject: &Subject, now: TimeMs) -> Vec<(TimeMs, StatsCounters)> {
    let Subject::Agent(agent) = subject else {
        return Vec::new();
    };
    let agent = state.agents.get(&(tenant.clone(), agent.clone()));
    agent.map_or_else(Vec::new, |agent| count::uncounted_time(agent, now))
}

/// Live statistics.
pub fn live(state: &State, of: StatsGrouping, now: TimeMs) -> Vec<CallStats> {
    live_for(state, of, now, &Unrestricted)
}

/// Like [`live`], restricted to what `reader` may see.
pub fn live_for(state: &State, of: StatsGrouping, now: TimeMs, reader: &dyn Visibility) -> Vec<CallStats> {
    let groups = groups(state, of).into_iter();
    groups
        .map(|group| {
            let (tally, waiting) = sum(state, &group, now, reader);
            let mut figures = shown(&tally, waiting, group.rule);
            of.as_str().clone_into(&mut figures.of);
            // A tier counts waits, but no handling time.
            figures.aht_ms.take_if(|_| of == StatsGrouping::Tier);
            figures.tenant = group.tenant.to_string();
            figures.queue = (of == StatsGrouping::Queue).then(|| group.name.clone());
            channels::add_channel_stats(&mut figures, &group, &tally);
            figures.name = group.name;
            figures
        })
        .collect()
}

/// Arrival times of the waiting callers who can still be answered within the queue's target.
fn in_time(state: &State, queue: &(TenantId, QueueName), now: TimeMs) -> Vec<TimeMs> {
    let site = state.site(&queue.0);
    let Some(spec) = site.and_then(|site| site.queues.get(&queue.1)) else {
        return Vec::new();
    };
    let visits = state.waiting_calls(queue).filter_map(|call| call.visit.as_ref());
    let entered = visits.map(|visit| visit.entered_at);
    entered.filter(|entered| now.since(*entered) <= spec.sl_ms).collect()
}

#[derive(Clone, Copy, Default)]
struct Waiting {
    all: u64,
    /// Can still be answered within the target.
    in_time: u64,
    /// Requeued, and so not counted as offered again.
    returned: u64,
}

impl Waiting {
    fn add(&mut self, other: Self) {
        self.all += other.all;
        self.in_time += other.in_time;
        self.returned += other.returned;
    }
}

fn sum(state: &State, group: &Group, now: TimeMs, reader: &dyn Visibility) -> (StatsCounters, Waiting) {
    let mut sum = StatsCounters::default();
    let mut waiting = Waiting::default();
    for (subject, outside_queues) in &group.parts {
        let mut tally = live_tally(state, &group.tenant, subject, now);
        let share = group.share(state, subject, reader);
        if let Some(share) = &share {
            let read = |stored: &Subject| Some(live_tally(state, &group.tenant, stored, now));
            tally = share.part_of(subject, tally, read).unwrap_or_default();
        }
        if let Some(hidden) = reader.hidden_in_share(subject) {
            tally.subtract(&hidden.counted);
        }
        sum.add(&if *outside_queues { tally.outside_queues() } else { tally });
        if let Subject::Queue(queue) = subject
            && share.as_ref().is_none_or(ClientShare::is_current)
        {
            let queue = (group.tenant.clone(), queue.clone());
            let in_time = in_time(state, &queue, now).len();
            waiting.add(Waiting {
                all: state.waiting_count(&queue),
                in_time: u64::try_from(in_time).unwrap_or(u64::MAX),
                returned: 0,
            });
        }
    }
    for (_, one) in channels::waiting(state, group, now) {
        waiting.add(one);
    }
    (sum, waiting)
}

/// Live totals across all tenants, for the queues and agents that `include` selects.
pub fn total(state: &State, now: TimeMs, reader: &dyn Visibility, counts: impl Fn(&Subject) -> bool) -> CallStats {
    let mut sum_all = StatsCounters::default();
    let mut waiting_all = Waiting::default();
    let mut rules = Vec::new();
    for mut group in tenants(state) {
        group.parts.retain(|(subject, _)| counts(subject));
        let (tally, waiting) = sum(state, &group, now, reader);
        sum_all.add(&tally);
        waiting_all.add(waiting);
        rules.push(group.rule);
    }
    rules.dedup();
    let rule = match rules.as_slice() {
        [one] => *one,
        _ => Rule::shared(None),
    };
    let mut figures = shown(&sum_all, waiting_all, rule);
    "all".clone_into(&mut figures.of);
    figures
}

/// Converts counters to API statistics, leaving the name unset.
fn shown(tally: &StatsCounters, waiting: Waiting, rule: Rule) -> CallStats {
    let offered = tally.departures() + waiting.all - waiting.returned;
    let judged = offered.saturating_sub(waiting.in_time);
    let level = |formula| tally.service_level(formula, judged);
    let pause = |(reason, ms): (&String, &u64)| PauseTime { reason: reason.clone(), paused_ms: *ms };
    CallStats {
        offered,
        answered: tally.answered,
        abandoned: tally.abandoned,
        overflowed: tally.overflowed,
        callback_taken: tally.callback_taken,
        node_lost: tally.node_lost,
        waiting: waiting.all,
        answered_in_target: tally.answered_in_target,
        abandoned_in_target: tally.abandoned_in_target,
        short_abandoned: tally.short_abandoned,
        sl_formula: rule.formula.as_str().to_owned(),
        sl_target_ms: rule.target_ms,
        sl_permille: level(rule.formula),
        sl_a_permille: level(Formula::A),
        sl_b_permille: level(Formula::B),
        sl_c_permille: level(Formula::C),
        sl_d_permille: level(Formula::D),
        sl_words: formula_text::service_level(rule),
        asa_ms: tally.mean_wait_ms(),
        wait_p90_ms: tally.wait_p90_ms(),
        wait_max_ms: tally.wait_max_ms,
        answered_wait_ms: tally.answered_wait_ms,
        aht_ms: tally.mean_handling_ms(),
        talk_ms: tally.talk_ms,
        hold_ms: tally.hold_ms,
        wrap_ms: tally.wrap_ms,
        ring_ms: tally.ring_ms,
        offers: tally.offers,
        missed: tally.missed,
        missed_permille: tally.missed_share(),
        adverts: tally.adverts,
        foretold: tally.foretold,
        foretold_wait_ms: tally.foretold_wait_ms,
        foretold_off_ms: tally.foretold_off_ms,
        transfers: tally.transfers,
        staffed_ms: tally.staffed_ms,
        paused_ms: tally.paused_ms,
        busy_ms: tally.busy_ms,
        occupancy_permille: tally.occupancy(),
        surveys: tally.surveys,
        satisfied_permille: tally.satisfied_share(),
        called_again: tally.called_again,
        resolved_permille: tally.resolved_share(),
        outbound: tally.outbound,
        outbound_connected: tally.outbound_connected,
        outbound_talk_ms: tally.outbound_talk_ms,
        outbound_wrap_ms: tally.outbound_wrap_ms,
        ivr_calls: tally.ivr_calls,
        self_service: tally.self_service,
        containment_permille: permille(tally.self_service, tally.ivr_calls),
        pauses: tally.pauses.iter().map(pause).collect(),
        waits: tally
            .waits
            .iter()
            .map(|(class, count)| WaitBucket { le_ms: wait_bucket_bound_ms(*class), count: *count })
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
    shares: BTreeMap<Subject, ClientShare>,
    group: Group,
    /// The subjects to read call outcomes from.
    outcomes_of: Vec<Subject>,
    /// Quality scores; see [`quality::with_scores`].
    grades: Vec<(TimeMs, strowger_model::quality::scorecard::Grade)>,
    zone: TimeZone,
    running: Vec<(TimeMs, StatsCounters)>,
    /// Arrival times of the waiting callers who can still be answered within the target.
    in_time: Vec<TimeMs>,
    /// Arrival times of all waiting callers.
    waiting: Vec<TimeMs>,
}

impl StatsSource {
    /// Excludes data hidden from `reader`.
    pub fn restrict(&mut self, reader: &dyn Visibility) {
        for (subject, _) in &self.group.parts {
            if let Some(hidden) = reader.hidden_in_share(subject) {
                self.running.retain(|(quarter, _)| !hidden.hides_quarter(*quarter));
                self.hidden.insert(subject.clone(), hidden);
            }
        }
    }

    /// The part of a stored interval that is visible to the reader.
    fn visible<T: Counters>(&self, rows: &dyn RowsRead, subject: &Subject, quarter: TimeMs, total: T) -> Option<T> {
        match self.shares.get(subject) {
            _ if self.hides(subject, quarter) => None,
            Some(share) => share.part_of_interval(rows, (&self.group.tenant, subject), quarter, total),
            None => Some(total),
        }
    }

    fn hides(&self, subject: &Subject, at: TimeMs) -> bool {
        self.hidden.get(subject).is_some_and(|hidden| hidden.hides_quarter(quarter_of(at)))
    }

    /// Skips the outcomes, which cost as many reads as the counters.
    #[must_use]
    pub fn without_outcomes(mut self) -> Self {
        self.outcomes_of.clear();
        self
    }

    pub fn name(&self) -> &str {
        &self.group.name
    }
}

/// Snapshots the state needed for an interval query. Must stay cheap, since it runs under the state lock.
pub fn sources(state: &State, wanted: &IntervalSelection, now: TimeMs, reader: &dyn Visibility) -> Vec<StatsSource> {
    let mut zones: BTreeMap<TenantId, TimeZone> = BTreeMap::new();
    let groups = groups(state, wanted.of).into_iter();
    groups
        .filter(|group| wanted.name.as_ref().is_none_or(|name| *name == group.name))
        .map(|group| {
            let zone = zones.entry(group.tenant.clone());
            let zone = zone.or_insert_with(|| tenant_zone(state, &group.tenant)).clone();
            source(state, wanted.of, group, zone, now, reader)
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
        rule: Rule::of_several(Some(site), queues.iter().filter(|queue| site.queues.contains_key(*queue))),
        parts: queues.iter().map(|queue| (Subject::Queue(queue.clone()), false)).collect(),
    };
    source(state, StatsGrouping::Queue, group, tenant_zone(state, &site.tenant), now, reader)
}

fn source(
    state: &State,
    of: StatsGrouping,
    group: Group,
    zone: TimeZone,
    now: TimeMs,
    reader: &dyn Visibility,
) -> StatsSource {
    let mut shares = BTreeMap::new();
    let (mut uncounted, mut queues) = (Vec::new(), Vec::new());
    for (subject, _) in &group.parts {
        let share = group.share(state, subject, reader);
        if let Subject::Queue(queue) = subject
            && share.as_ref().is_none_or(ClientShare::is_current)
        {
            queues.push((group.tenant.clone(), queue.clone()));
        }
        shares.extend(share.map(|share| (subject.clone(), share)));
        uncounted.extend(running(state, &group.tenant, subject, now));
    }
    let in_time = queues.iter().flat_map(|queue| in_time(state, queue, now));
    let mut in_time: Vec<TimeMs> = in_time.collect();
    let waiting = queues.iter().flat_map(|queue| state.waiting_calls(queue));
    let waiting = waiting.filter_map(|call| Some(call.visit.as_ref()?.entered_at));
    let mut waiting: Vec<TimeMs> = waiting.collect();
    if shares.values().all(ClientShare::is_current) {
        for (entered, one) in channels::waiting(state, &group, now) {
            waiting.push(entered);
            in_time.extend((one.in_time > 0).then_some(entered));
        }
    }
    let mut source = StatsSource {
        outcomes_of: outcomes::subjects(of, &group),
        grades: Vec::new(),
        hidden: BTreeMap::new(),
        shares,
        group,
        zone,
        running: uncounted,
        in_time,
        waiting,
    };
    source.restrict(reader);
    source
}

/// The source for one agent, without call outcomes. Avoids iterating over the other agents.
pub fn source_of_agent(state: &State, agent: &AgentRow, now: TimeMs) -> StatsSource {
    let (tenant, subject) = (agent.tenant.clone(), Subject::Agent(agent.id.clone()));
    StatsSource {
        outcomes_of: Vec::new(),
        grades: Vec::new(),
        hidden: BTreeMap::new(),
        shares: BTreeMap::new(),
        zone: tenant_zone(state, &tenant),
        running: running(state, &tenant, &subject, now),
        in_time: Vec::new(),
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
#[error("the query covers more than {} 15-minute intervals", limits::QUARTERS_READ_MAX)]
pub struct TooManyIntervals;

/// Statistics for each non-empty interval, ordered by group and time.
pub fn intervals(
    rows: &dyn RowsRead,
    sources: Vec<StatsSource>,
    wanted: &IntervalSelection,
) -> Result<Vec<CallStats>, TooManyIntervals> {
    let (mut left, mut outcomes_left) = (limits::QUARTERS_READ_MAX, limits::QUARTERS_READ_MAX);
    let mut list = Vec::new();
    for source in sources {
        let mut sums: BTreeMap<(TimeMs, TimeMs), StatsCounters> = BTreeMap::new();
        let begin = period_bounds(wanted.from, wanted.by, &source.zone).0;
        let is_whole = wanted.by == StatsInterval::Whole;
        if is_whole {
            // The whole-period row is returned even if it is empty.
            sums.insert((begin, wanted.to), StatsCounters::default());
        }
        let bounds_of = cached_bounds(wanted.by, &source.zone);
        let interval = |quarter: TimeMs| match is_whole {
            true => (begin, wanted.to),
            false => bounds_of(quarter),
        };
        let mut take = |quarter: TimeMs, tally: &StatsCounters| {
            if quarter >= begin && quarter < wanted.to {
                sums.entry(interval(quarter)).or_default().add(tally);
            }
        };
        let quarters = (begin, wanted.to);
        for (subject, outside_queues) in &source.group.parts {
            let of = (Table::Interval, &source.group.tenant, subject);
            scan(rows, of, quarters, &mut left, |at, tally: StatsCounters| {
                let Some(tally) = source.visible(rows, subject, at, tally) else {
                    return;
                };
                if *outside_queues {
                    take(at, &tally.outside_queues());
                } else {
                    take(at, &tally);
                }
            })?;
        }
        for (quarter, tally) in &source.running {
            take(*quarter, tally);
        }
        let mut ended = outcomes::read(rows, &source, quarters, &mut outcomes_left, interval)?;
        let scores = quality::by_interval(&source, interval);
        for interval in ended.keys().chain(scores.keys()) {
            // A call can end in an interval in which the agent has no other counters.
            sums.entry(*interval).or_default();
        }
        for ((from, to), tally) in sums {
            let mut figures = shown(&tally, Waiting::default(), source.group.rule);
            figures.outcomes = outcomes::tree(&ended.remove(&(from, to)).unwrap_or_default());
            if let Some(sum) = scores.get(&(from, to)) {
                (figures.reviews, figures.quality_permille) = (Some(sum.reviews), sum.mean());
            }
            // A caller counts as offered in the interval of arrival, even if the call ended later.
            figures.offered = tally.entered;
            let came = |arrivals: &[TimeMs]| {
                let came = arrivals.iter().filter(|at| (from..to).contains(at));
                u64::try_from(came.count()).unwrap_or(u64::MAX)
            };
            figures.waiting = came(&source.waiting);
            let in_time = came(&source.in_time);
            let judged = tally.entered.saturating_sub(in_time);
            let level = |formula| tally.service_level(formula, judged);
            figures.sl_permille = level(source.group.rule.formula);
            figures.sl_c_permille = level(Formula::C);
            figures.sl_d_permille = level(Formula::D);
            wanted.of.as_str().clone_into(&mut figures.of);
            figures.aht_ms.take_if(|_| wanted.of == StatsGrouping::Tier);
            figures.tenant = source.group.tenant.to_string();
            figures.name.clone_from(&source.group.name);
            figures.queue = (wanted.of == StatsGrouping::Queue).then(|| source.group.name.clone());
            channels::add_channel_stats(&mut figures, &source.group, &tally);
            figures.from_at = Some(from.into());
            figures.to_at = Some(to.into());
            list.push(figures);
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
    left: &mut usize,
    mut take: impl FnMut(TimeMs, T),
) -> Result<(), TooManyIntervals> {
    let prefix = stats_key(tenant, subject);
    let before = TimeMs(quarter_of(from).0.saturating_sub(1));
    let mut after = interval_key(tenant, subject, before);
    loop {
        let page = rows.scan(table, &prefix, Some(&after), limits::QUARTERS_PER_READ);
        let Some((last, _)) = page.last() else {
            return Ok(());
        };
        after.clone_from(last);
        for (key, value) in page {
            let Some(quarter) = interval_quarter(&key).filter(|quarter| *quarter < to) else {
                return Ok(());
            };
            *left = left.checked_sub(1).ok_or(TooManyIntervals)?;
            if let Some(tally) = decode_row(&value) {
                take(quarter, tally);
            }
        }
    }
}

/// [`period_bounds`] for ascending times, with one calendar lookup per day or month.
fn cached_bounds(by: StatsInterval, zone: &TimeZone) -> impl Fn(TimeMs) -> (TimeMs, TimeMs) {
    let last = std::cell::Cell::new((TimeMs(0), TimeMs(0)));
    move |at| {
        let (from, to) = last.get();
        // Hours overlap where daylight saving time shifts by 30 minutes.
        if by == StatsInterval::Hour || !(from..to).contains(&at) {
            last.set(period_bounds(at, by, zone));
        }
        last.get()
    }
}

/// Start and end of the interval that contains `at`.
pub fn period_bounds(at: TimeMs, by: StatsInterval, zone: &TimeZone) -> (TimeMs, TimeMs) {
    let quarter = quarter_of(at);
    let local = || {
        let stamp = quarter.timestamp().unwrap_or(Timestamp::MAX);
        stamp.to_zoned(zone.clone())
    };
    let ms = |zoned: &Zoned| TimeMs(u64::try_from(zoned.timestamp().as_millisecond()).unwrap_or(0));
    let found = match by {
        StatsInterval::Quarter | StatsInterval::Whole => None,
        // Subtract the minutes, so that the hour repeated at the end of DST counts as two intervals.
        StatsInterval::Hour => {
            let past = u64::try_from(local().minute()).unwrap_or(0) * 60_000;
            let begin = TimeMs(quarter.0.saturating_sub(past));
            Some((begin, begin.plus(4 * QUARTER_MS)))
        }
        StatsInterval::Day => {
            let begin = local().start_of_day().ok();
            // Add a calendar day and truncate, since DST changes the length of a day.
            let next = |begin: &Zoned| {
                let day = begin.checked_add(jiff::Span::new().days(1)).ok()?;
                day.start_of_day().ok()
            };
            begin.and_then(|begin| Some((ms(&begin), ms(&next(&begin)?))))
        }
        StatsInterval::Month => {
            let first = local().first_of_month().and_then(|day| day.start_of_day());
            let next = |first: &Zoned| {
                let month = first.checked_add(jiff::Span::new().months(1)).ok()?;
                month.start_of_day().ok()
            };
            let first = first.ok();
            first.and_then(|first| Some((ms(&first), ms(&next(&first)?))))
        }
    };
    found.unwrap_or_else(|| (quarter, quarter.plus(QUARTER_MS)))
}

pub fn day_start(at: TimeMs, zone: &TimeZone) -> TimeMs {
    period_bounds(at, StatsInterval::Day, zone).0
}

/// Formats a time in `zone` with a `strftime` pattern such as `%Y-%m-%d`.
pub fn format_time(at: TimeMs, zone: &TimeZone, form: &str) -> String {
    let stamp = at.timestamp().unwrap_or(Timestamp::MAX);
    stamp.to_zoned(zone.clone()).strftime(form).to_string()
}

/// Describes the service level formula for this target.
pub fn describe_service_level(formula: Formula, target_ms: u64) -> String {
    formula_text::service_level(Rule { formula, target_ms: Some(target_ms), short_ms: None })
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
        Some(local.to_zoned(zone.clone()).ok()?.timestamp())
    })?;
    u64::try_from(stamp.as_millisecond()).ok().map(TimeMs)
}

pub fn default_span(by: StatsInterval) -> SignedDuration {
    match by {
        StatsInterval::Quarter | StatsInterval::Hour | StatsInterval::Whole => SignedDuration::from_hours(24),
        StatsInterval::Day => SignedDuration::from_hours(31 * 24),
        StatsInterval::Month => SignedDuration::from_hours(366 * 24),
    }
}

#[cfg(test)]
mod tests;
