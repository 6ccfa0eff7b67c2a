//! Per-interval statistics of the log entry being applied, and agent time that has not been counted yet.

use std::collections::BTreeMap;

use strowger_model::acd::agent::{AgentRow, AgentState};
use strowger_model::ids::TenantKey;
use strowger_model::limits;
use strowger_model::ports::{RowsRead, Table};
use strowger_model::statistics::counted_event::OutcomeCounters;
use strowger_model::statistics::counters::{StatsCounters, StatsEvent, Subject, interval_key, interval_start};
use strowger_model::time::TimeMs;

use crate::State;
use crate::store::Writer;
use crate::table::StoredTable;

/// A subject and the start of a 15-minute interval.
pub type IntervalKey = (TenantKey<Subject>, TimeMs);

/// Counter deltas of the entry being applied, by subject and 15-minute interval. They are added to the interval rows,
/// which are not held in memory.
#[derive(Debug, Default)]
pub struct Intervals {
    pub counters: BTreeMap<IntervalKey, StatsCounters>,
    pub retracted: BTreeMap<IntervalKey, StatsCounters>,
    /// Signed changes to the call count of each outcome.
    pub outcomes: BTreeMap<IntervalKey, BTreeMap<String, i64>>,
}

impl StoredTable for Intervals {
    fn load(&mut self, _rows: &dyn RowsRead) {}

    fn discard_changes(&mut self) {
        *self = Self::default();
    }

    fn write_changes(&mut self, writer: &mut Writer<'_>) {
        for ((subject, start), delta) in std::mem::take(&mut self.counters) {
            let key = interval_key(&subject.0, &subject.1, start);
            let mut counters: StatsCounters = writer.read(Table::Interval, &key).unwrap_or_default();
            counters.add(&delta);
            writer.put(Table::Interval, &key, &counters);
        }
        for ((subject, start), delta) in std::mem::take(&mut self.retracted) {
            let key = interval_key(&subject.0, &subject.1, start);
            let stored: Option<StatsCounters> = writer.read(Table::Interval, &key);
            if let Some(mut counters) = stored {
                counters.subtract(&delta);
                writer.put(Table::Interval, &key, &counters);
            }
        }
        for ((subject, start), changes) in std::mem::take(&mut self.outcomes) {
            let table = Table::IntervalOutcome;
            let key = interval_key(&subject.0, &subject.1, start);
            let mut counters: OutcomeCounters = writer.read(table, &key).unwrap_or_default();
            for (name, change) in changes {
                counters.adjust(&name, change);
            }
            if counters.calls.is_empty() {
                writer.delete(table, &key);
            } else {
                writer.put(table, &key, &counters);
            }
        }
    }
}

impl State {
    /// Reports queues whose arrivals differ from departures plus waiting callers. Cheap, since it only compares
    /// counters.
    pub fn check_stats(&self) -> Vec<String> {
        let queues = self.stats.iter().filter_map(|((tenant, subject), row)| {
            let Subject::Queue(queue) = subject else {
                return None;
            };
            let key = (tenant.clone(), queue.clone());
            let waiting = self.waiting_count(&key);
            let calls = self.waiting.get(&key).into_iter().flatten();
            let entries = calls.filter_map(|(_, id)| self.calls.get(id)?.queue_entry.as_ref());
            let requeued: u64 = entries.map(|entry| u64::from(entry.is_failover_requeue)).sum();
            (row.counters.entered + requeued != row.counters.departures() + waiting)
                .then(|| format!("queue {queue}: arrivals differ from departures plus waiting callers"))
        });
        queues.collect()
    }
}

/// The statistics event for an agent's time in a state. A productive pause counts as work.
pub fn staffed_time_event(state: AgentState, productive: bool, ms: u64) -> StatsEvent {
    let busy = matches!(state, AgentState::Offered | AgentState::Talking | AgentState::Held | AgentState::WrapUp);
    let paused = state == AgentState::Paused && !productive;
    StatsEvent::StaffedTime { ms, paused, busy }
}

/// An agent's time since it was last counted, by 15-minute interval.
pub fn uncounted_time(agent: &AgentRow, now: TimeMs) -> Vec<(TimeMs, StatsCounters)> {
    if agent.reported_state == AgentState::SignedOut {
        return Vec::new();
    }
    let spans = spans(agent.counted_to, now).into_iter();
    spans
        .map(|(at, ms)| {
            let mut counters = StatsCounters::default();
            counters.record(staffed_time_event(agent.reported_state, agent.productive, ms));
            if let Some(reason) = &agent.counted_pause {
                counters.record_pause(reason, ms);
            }
            (at, counters)
        })
        .collect()
}

/// Splits `from..to` into 15-minute intervals, latest first, as (interval start, ms). Returns at most
/// [`limits::INTERVALS_PER_SPAN`] intervals; any earlier time is added to the oldest.
pub fn spans(from: TimeMs, to: TimeMs) -> Vec<(TimeMs, u64)> {
    let mut spans = Vec::new();
    let mut end = to;
    while end > from {
        let interval = interval_start(TimeMs(end.0 - 1));
        let is_last = spans.len() + 1 == limits::INTERVALS_PER_SPAN;
        let start = if is_last { from } else { interval.max(from) };
        spans.push((interval, end.since(start)));
        end = start;
    }
    spans
}

#[cfg(test)]
mod tests {
    use super::*;
    use strowger_model::statistics::counters::STATS_INTERVAL_MS;

    #[test]
    fn span_is_split_into_intervals_without_loss() {
        let q = STATS_INTERVAL_MS;
        let at = |ms| TimeMs(1_000 * q + ms);
        assert_eq!(spans(at(5), at(5)), []);
        assert_eq!(spans(at(0), at(q)), [(at(0), q)]);
        assert_eq!(spans(at(q - 10), at(2 * q + 7)), [(at(2 * q), 7), (at(q), q), (at(0), 10)]);
        let long = spans(TimeMs(3), at(0));
        assert_eq!(long.len(), limits::INTERVALS_PER_SPAN);
        let sum: u64 = long.iter().map(|(_, ms)| ms).sum();
        assert_eq!(sum, 1_000 * q - 3);
    }
}
