//! Statistics of digital channels. They are kept separate from call statistics, because the service level thresholds
//! differ by orders of magnitude.

use std::collections::BTreeSet;

use strowger_api::{CallStats, DashboardChannel, DashboardStats};
use strowger_model::acd::agent::AgentRow;
use strowger_model::conversation::{ConversationRow, Medium};
use strowger_model::ids::{QueueName, TenantId};
use strowger_model::limits::SL_PERCENT;
use strowger_model::ports::{RowsRead, Table};
use strowger_model::site::{AccountSpec, Site};
use strowger_model::statistics::counters::{STATS_INTERVAL_MS, StatsCounters, Subject, interval_start, permille};
use strowger_model::time::TimeMs;
use strowger_state::State;

use super::{
    Group, ServiceLevelRule, StatsGrouping, StatsInterval, StatsSource, WaitingCounts, period_bounds, scan, source,
    tenant_zone,
};
use crate::statistics::visibility::Visibility;

/// The queue or agent in a name such as `chat:sales`.
pub fn queue_or_agent_name(name: &str) -> &str {
    name.split_once(':').map_or("", |(_, owner)| owner)
}

/// A statistics source that sums all of an agent's digital channels.
pub fn source_of_agent(state: &State, agent: &AgentRow, now: TimeMs) -> StatsSource {
    let mut source = super::source_of_agent(state, agent, now);
    let subjects = Medium::ALL.map(|medium| Subject::ChannelAgent(medium, agent.id.clone()));
    source.in_progress.clear();
    source.group.parts = subjects
        .into_iter()
        .filter(|subject| state.stats.contains_key(&(agent.tenant.clone(), subject.clone())))
        .map(|subject| (subject, false))
        .collect();
    source
}

/// Every channel that has counters or an account.
pub(super) fn groups(state: &State, grouping: StatsGrouping) -> Vec<Group> {
    let is_channel =
        |key: &&(TenantId, Subject)| matches!(key.1, Subject::ChannelQueue(..) | Subject::ChannelAgent(..));
    let mut subjects: BTreeSet<(TenantId, Subject)> = state.stats.keys().filter(is_channel).cloned().collect();
    for row in state.sites.values() {
        for (id, spec) in &row.site.accounts {
            subjects.insert((row.site.tenant.clone(), Subject::ChannelQueue(id.medium(), spec.queue.clone())));
        }
    }
    let groups = subjects.into_iter().filter_map(|(tenant, subject)| {
        let (medium, owner, queue) = match (&subject, grouping) {
            (Subject::ChannelQueue(medium, queue), StatsGrouping::Channel) => (*medium, queue.as_str(), Some(queue)),
            (Subject::ChannelAgent(medium, agent), StatsGrouping::AgentChannel) => (*medium, agent.as_str(), None),
            _ => return None,
        };
        let name = format!("{}:{owner}", medium.as_str());
        let rule = service_level_rule(state.site(&tenant)?, medium, queue);
        Some(Group::single(&tenant, &name, rule, subject))
    });
    groups.collect()
}

/// The service level rule of a channel: the queue's formula, and the threshold of the queue's accounts. A queue without
/// its own account uses all accounts of the channel, since any of them can transfer to it.
fn service_level_rule(site: &Site, medium: Medium, queue: Option<&QueueName>) -> ServiceLevelRule {
    let accounts = || site.accounts.iter().filter(|(id, _)| id.medium() == medium).map(|(_, spec)| spec);
    let has_own = accounts().any(|spec| Some(&spec.queue) == queue);
    let mut targets = accounts().filter(|spec| !has_own || Some(&spec.queue) == queue).map(|spec| spec.sl_ms);
    let first = targets.next().unwrap_or_else(|| AccountSpec::new(medium).sl_ms);
    ServiceLevelRule {
        target_ms: targets.all(|target| target == first).then_some(first),
        ..queue.map_or_else(
            || ServiceLevelRule::shared(Some(site)),
            |queue| ServiceLevelRule::for_queue(Some(site), queue),
        )
    }
}

/// Each waiting conversation's queue entry time, and its contribution to the waiting counts.
pub(super) fn waiting(state: &State, group: &Group, now: TimeMs) -> Vec<(TimeMs, WaitingCounts)> {
    let [(Subject::ChannelQueue(medium, queue), _)] = group.parts.as_slice() else {
        return Vec::new();
    };
    let count = state.conversations_waiting(&(group.tenant.clone(), queue.clone()), *medium);
    let entry = |row: &ConversationRow| {
        let queue_entry =
            row.queue_entry().filter(|_| row.counts_as_queued() && row.queue == *queue && row.medium() == *medium)?;
        let spec = state.site(&group.tenant)?.accounts.get(&row.account);
        let target_ms = spec.map_or_else(|| AccountSpec::new(*medium).sl_ms, |spec| spec.sl_ms);
        // A requeued conversation was not counted as offered again, so the service level must not deduct it.
        let is_undecided = !row.counts.is_revisit && now.since(queue_entry.entered_at) <= target_ms;
        let waiting = WaitingCounts {
            all: 1,
            within_target: u64::from(is_undecided),
            requeued: u64::from(row.counts.is_revisit),
        };
        Some((queue_entry.entered_at, waiting))
    };
    state.conversations.values().filter_map(entry).take(count).collect()
}

/// Adds the fields that only channels have.
pub(super) fn add_channel_stats(stats: &mut CallStats, group: &Group, counters: &StatsCounters) {
    let (medium, queue) = match group.parts.as_slice() {
        [(Subject::ChannelQueue(medium, queue), _)] => (*medium, Some(queue.to_string())),
        [(Subject::ChannelAgent(medium, _), _)] => (*medium, None),
        _ => return,
    };
    stats.queue = queue;
    stats.channel = Some(medium.as_str().to_owned());
    stats.handled = Some(counters.handled);
    stats.aht_ms = counters.talk_ms.checked_div(counters.handled);
    stats.first_response_ms = counters.first_response_ms.checked_div(counters.first_responses);
    stats.messages_in = Some(counters.messages_in);
    stats.messages_out = Some(counters.messages_out);
    stats.sms_parts = (medium == Medium::Sms).then_some(counters.message_parts);
    // Repeat contacts are tracked only for calls.
    stats.resolved_permille = None;
}

/// A snapshot for one dashboard row. Its intervals are read later, after the state lock is released.
pub struct DashboardSource {
    source: StatsSource,
    goal_permille: u64,
}

/// The channels of the configured queues that `is_visible` selects.
pub fn dashboard_sources(
    state: &State,
    now: TimeMs,
    reader: &dyn Visibility,
    is_visible: impl Fn(&str) -> bool,
) -> Vec<DashboardSource> {
    let groups = groups(state, StatsGrouping::Channel).into_iter().filter(|group| is_visible(&group.name));
    let sources = groups.filter_map(|group| {
        let spec = state.site(&group.tenant)?.queues.get(&QueueName::from(queue_or_agent_name(&group.name)))?;
        let zone = tenant_zone(state, &group.tenant);
        let source = source(state, StatsGrouping::Channel, group, zone, now, reader);
        Some(DashboardSource { source, goal_permille: spec.sl_percent.unwrap_or(SL_PERCENT) * 10 })
    });
    sources.collect()
}

impl DashboardSource {
    /// Reads today's intervals.
    pub fn read(&self, rows: &dyn RowsRead, now: TimeMs) -> DashboardChannel {
        let StatsSource { group, zone, waiting, within_target, .. } = &self.source;
        let service = |from: TimeMs| {
            let mut sum = StatsCounters::default();
            for (subject, _) in &group.parts {
                for_each_row(
                    rows,
                    (Table::Interval, &group.tenant, subject),
                    (from, now.plus(1)),
                    |at, counters: StatsCounters| {
                        if let Some(counters) = self.source.visible(rows, subject, at, counters) {
                            sum.add(&counters);
                        }
                    },
                );
            }
            let undecided: u64 = within_target.iter().map(|entered| u64::from(*entered >= from)).sum();
            DashboardStats {
                offered: sum.entered,
                answered: sum.answered,
                abandoned: sum.abandoned,
                abandoned_permille: permille(sum.abandoned, sum.entered),
                sl_permille: sum.service_level(group.rule.formula, sum.entered.saturating_sub(undecided)),
                asa_ms: sum.mean_wait_ms(),
                aht_ms: sum.talk_ms.checked_div(sum.handled),
            }
        };
        let (channel, queue) = group.name.split_once(':').unwrap_or_default();
        DashboardChannel {
            queue: queue.to_owned(),
            channel: channel.to_owned(),
            waiting: u64::try_from(waiting.len()).unwrap_or(u64::MAX),
            waiting_since_at: waiting.iter().copied().min().map(Into::into),
            today: service(period_bounds(now, StatsInterval::Day, zone).0),
            half_hour: service(interval_start(now).before(2 * STATS_INTERVAL_MS)),
            sl_target_ms: group.rule.target_ms,
            sl_goal_permille: self.goal_permille,
        }
    }
}

/// Like [`scan`], without the query limit. Callers pass only short ranges, such as a day or a month.
pub(super) fn for_each_row<T: serde::de::DeserializeOwned>(
    rows: &dyn RowsRead,
    key: (Table, &TenantId, &Subject),
    range: (TimeMs, TimeMs),
    visit: impl FnMut(TimeMs, T),
) {
    let mut unlimited = usize::MAX;
    let _ = scan(rows, key, range, &mut unlimited, visit);
}
