//! Interval counters of the entry being applied, and agent time not yet counted.

use std::collections::BTreeMap;

use strowger_model::acd::agent::{AgentRow, AgentState};
use strowger_model::ids::TenantKey;
use strowger_model::limits;
use strowger_model::ports::{RowsRead, Table};
use strowger_model::statistics::counted::OutcomeCounters;
use strowger_model::statistics::tally::{Fact, StatsCounters, Subject, interval_key, quarter_of};
use strowger_model::time::TimeMs;

use crate::State;
use crate::store::Writer;
use crate::table::StoredTable;

/// A subject and the start of a 15-minute interval.
pub type Quarter = (TenantKey<Subject>, TimeMs);

/// Counter deltas of the entry being applied, by subject and 15-minute interval. They are added to the interval rows,
/// which are not held in memory.
#[derive(Debug, Default)]
pub struct Intervals {
    pub tallies: BTreeMap<Quarter, StatsCounters>,
    pub retracted: BTreeMap<Quarter, StatsCounters>,
    /// Signed changes to the call count of each outcome.
    pub outcomes: BTreeMap<Quarter, BTreeMap<String, i64>>,
}

impl StoredTable for Intervals {
    fn load(&mut self, _rows: &dyn RowsRead) {}

    fn forget_changes(&mut self) {
        *self = Self::default();
    }

    fn write_changes(&mut self, writer: &mut Writer<'_>) {
        for ((subject, quarter), counted) in std::mem::take(&mut self.tallies) {
            let key = interval_key(&subject.0, &subject.1, quarter);
            let mut tally: StatsCounters = writer.read(Table::Interval, &key).unwrap_or_default();
            tally.add(&counted);
            writer.put(Table::Interval, &key, &tally);
        }
        for ((subject, quarter), counted) in std::mem::take(&mut self.retracted) {
            let key = interval_key(&subject.0, &subject.1, quarter);
            let stored: Option<StatsCounters> = writer.read(Table::Interval, &key);
            if let Some(mut tally) = stored {
                tally.subtract(&counted);
                writer.put(Table::Interval, &key, &tally);
            }
        }
        for ((subject, quarter), changes) in std::mem::take(&mut self.outcomes) {
            let table = Table::IntervalOutcome;
            let key = interval_key(&subject.0, &subject.1, quarter);
            let mut tally: OutcomeCounters = writer.read(table, &key).unwrap_or_default();
            for (name, change) in changes {
                tally.adjust(&name, change);
            }
            if tally.calls.is_empty() {
                writer.delete(table, &key);
            } else {
                writer.put(table, &key, &tally);
            }
        }
    }
}

impl State {
    /// Reports queues whose arrivals differ from departures plus waiting callers. Cheap, since it only compares
    /// counters.
    pub fn check_stats(&self) -> Vec<String> {
        let queues = self.figures.iter().filter_map(|((tenant, subject), row)| {
            let Subject::Queue(queue) = subject else {
                return None;
            };
            let key = (tenant.clone(), queue.clone());
            let waiting = self.waiting_count(&key);
            let calls = self.waiting.get(&key).into_iter().flatten();
            let entries = calls.filter_map(|(_, id)| self.calls.get(id)?.visit.as_ref());
            let rescued: u64 = entries.map(|entry| u64::from(entry.is_rescue)).sum();
            (row.tally.entered + rescued != row.tally.departures() + waiting)
                .then(|| format!("queue {queue}: arrivals differ from departures plus waiting callers"))
        });
        queues.collect()
    }
}

/// The statistics event for an agent's time in a state. A productive pause counts as work.
pub fn staffed(shown: AgentState, productive: bool, ms: u64) -> Fact {
    let busy = matches!(shown, AgentState::Offered | AgentState::Talking | AgentState::Held | AgentState::WrapUp);
    let paused = shown == AgentState::Paused && !productive;
    Fact::Staffed { ms, paused, busy }
}

/// An agent's time since it was last counted, by 15-minute interval.
pub fn uncounted_time(agent: &AgentRow, now: TimeMs) -> Vec<(TimeMs, StatsCounters)> {
    if agent.shown == AgentState::SignedOut {
        return Vec::new();
    }
    let spans = spans(agent.counted_to, now).into_iter();
    spans
        .map(|(at, ms)| {
            let mut tally = StatsCounters::default();
            tally.record(staffed(agent.shown, agent.productive, ms));
            if let Some(reason) = &agent.counted_pause {
                tally.record_pause(reason, ms);
            }
            (at, tally)
        })
        .collect()
}

/// Splits `from..to` into 15-minute intervals, latest first, as (interval start, ms). Returns at most
/// [`limits::QUARTERS_PER_SPAN`]; any earlier time is added to the oldest.
pub fn spans(from: TimeMs, to: TimeMs) -> Vec<(TimeMs, u64)> {
    let mut spans = Vec::new();
    let mut end = to;
    while end > from {
        let quarter = quarter_of(TimeMs(end.0 - 1));
        let last = spans.len() + 1 == limits::QUARTERS_PER_SPAN;
        let begin = if last { from } else { quarter.max(from) };
        spans.push((quarter, end.since(begin)));
        end = begin;
    }
    spans
}

#[cfg(test)]
mod tests {
    use super::*;
    use strowger_model::statistics::tally::QUARTER_MS;

    #[test]
    fn a_span_is_spread_over_its_quarters_and_loses_nothing() {
        let q = QUARTER_MS;
        let moment = |ms| TimeMs(1_000 * q + ms);
        assert_eq!(spans(moment(5), moment(5)), []);
        assert_eq!(spans(moment(0), moment(q)), [(moment(0), q)]);
        assert_eq!(spans(moment(q - 10), moment(2 * q + 7)), [(moment(2 * q), 7), (moment(q), q), (moment(0), 10)]);
        let long = spans(TimeMs(3), moment(0));
        assert_eq!(long.len(), limits::QUARTERS_PER_SPAN);
        let sum: u64 = long.iter().map(|(_, ms)| ms).sum();
        assert_eq!(sum, 1_000 * q - 3);
    }
}
