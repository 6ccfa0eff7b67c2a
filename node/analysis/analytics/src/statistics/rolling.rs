//! Queue statistics for today and the last half hour, from the windows that queue actors publish.
//!
//! A missing window is rebuilt from the stored 15-minute intervals, so a wallboard never waits for an actor.

use std::collections::BTreeMap;

pub use strowger_actors::queue::window::Span;
use strowger_actors::queue::window::{Counters, Gauges, Sample, Windows};
use strowger_api::{BoardService, BoardTrend};
use strowger_cluster::Cluster;
use strowger_model::ids::{QueueName, TenantId};
use strowger_model::ports::{RowsRead, Table};
use strowger_model::statistics::tally::{QUARTER_MS, StatsCounters, Subject, quarter_of};
use strowger_model::time::TimeMs;
use strowger_state::{SharedState, State};

use super::{Rule, StatsInterval, in_time, period_bounds, scan, tenant_zone};
use crate::statistics::limits;
use crate::statistics::visibility::Visibility;

pub type TenantQueue = (TenantId, QueueName);

/// Start times of the connected calls, by queue.
pub type ActiveTalkStarts = BTreeMap<TenantQueue, Vec<TimeMs>>;

/// Rolling statistics computed from a node's cached windows.
#[derive(Clone, Default)]
pub struct RollingStats(pub Windows);

/// The running totals of a queue, and its stored intervals.
struct Past {
    now: Counters,
    quarters: Vec<(TimeMs, Counters)>,
}

impl Past {
    /// The totals at the start of an interval.
    fn at(&self, quarter: TimeMs) -> Counters {
        let later = self.quarters.iter().filter(|(at, _)| *at >= quarter);
        later.fold(self.now, |total, (_, counters)| total.minus(*counters))
    }
}

impl RollingStats {
    /// Rebuilds the windows that are missing or stale.
    pub async fn load_missing(&self, state: &SharedState, cluster: &Cluster, now: TimeMs) {
        // All queue actors start together; the first one loads for the others.
        static LOADING: tokio::sync::Mutex<()> = tokio::sync::Mutex::const_new(());
        let _turn = LOADING.lock().await;
        let missing: Vec<TenantQueue> =
            queues(&state.read()).filter(|queue| self.0.current(queue, now).is_none()).collect();
        // A node that is catching up with the log has stale totals.
        if missing.is_empty() || now.since(state.read().meta.now) >= limits::LOG_TIME_LATE_MS {
            return;
        }
        let (recent, state, rows) = (self.clone(), state.clone(), cluster.rows());
        strowger_supervisor::blocking(move || recent.rebuild(&state, &*rows, &missing, now)).await;
    }

    fn rebuild(&self, state: &SharedState, rows: &dyn RowsRead, queues: &[TenantQueue], now: TimeMs) {
        let day = |queue: &TenantQueue| period_bounds(now, StatsInterval::Day, &tenant_zone(&state.read(), &queue.0));
        let quarters = [2, 1, 0].map(|back| quarter_of(now).before(back * QUARTER_MS));
        let first = queues.iter().map(|queue| day(queue).0).fold(quarters[0], TimeMs::min);
        for (queue, past) in pasts(state, rows, queues, first) {
            let (from, to) = day(&queue);
            let samples = quarters.map(|at| Sample { at, counters: past.at(at), gauges: None });
            self.0.rebuild(queue, (from..to, past.at(from)), samples.into(), now);
        }
    }

    /// Combined statistics for these queues of one tenant. `None` if a baseline is unknown or `queues` is empty.
    /// `active_calls` are excluded from the average handle time: they already count as answered, but their duration is
    /// added only when they end.
    pub fn service(
        &self,
        state: &State,
        queues: &[TenantQueue],
        span: Span,
        now: TimeMs,
        talks: &ActiveTalkStarts,
        reader: &dyn Visibility,
    ) -> Option<BoardService> {
        let mut sum = StatsCounters::default();
        let mut in_time_all = 0;
        let mut going_on = 0;
        for queue in queues {
            let (from, then) = self.0.lock().get(queue)?.baseline(span, now)?;
            let hidden = reader.hidden_statistics(&Subject::Queue(queue.1.clone()));
            let then =
                hidden.filter(|hidden| hidden.reaches_past(from)).map_or(then, |hidden| Counters::of(&hidden.baseline));
            sum.add(&Counters::for_queue(state, queue).minus(then).tally());
            let came = in_time(state, queue, now).into_iter();
            in_time_all += came.filter(|came| *came >= from).count();
            let began = talks.get(queue).into_iter().flatten();
            going_on += began.filter(|began| **began >= from).count();
        }
        let site = state.site(&queues.first()?.0).map(|site| &**site);
        let rule = Rule::of_several(site, queues.iter().map(|(_, name)| name));
        // Waiting callers who are still within the target count neither for nor against the queue.
        let in_time_all = u64::try_from(in_time_all).unwrap_or(u64::MAX);
        let judged = sum.entered.saturating_sub(in_time_all);
        let gone = sum.abandoned.saturating_mul(1_000);
        let going_on = u64::try_from(going_on).unwrap_or(u64::MAX);
        let over = StatsCounters { answered: sum.answered.saturating_sub(going_on), ..sum.clone() };
        Some(BoardService {
            offered: sum.entered,
            answered: sum.answered,
            abandoned: sum.abandoned,
            abandoned_permille: gone.checked_div(sum.entered).map(|share| share.min(1_000)),
            sl_permille: sum.service_level(rule.formula, judged),
            asa_ms: sum.mean_wait_ms(),
            aht_ms: over.mean_handling_ms(),
        })
    }

    /// The trend chart of a queue.
    pub fn trend(&self, queue: &TenantQueue, now: TimeMs, reader: &dyn Visibility) -> BoardTrend {
        // The chart covers half an hour, and each of its service levels the half hour before that point.
        let hidden = reader.hidden_statistics(&Subject::Queue(queue.1.clone()));
        if hidden.is_some_and(|hidden| hidden.reaches_past(now.before(4 * QUARTER_MS))) {
            return BoardTrend::default();
        }
        let seen: Vec<Gauges> = self.0.lock().get(queue).map(|window| window.trend().collect()).unwrap_or_default();
        let seen = &seen[seen.len().saturating_sub(limits::TREND_MINUTES)..];
        BoardTrend {
            waiting: seen.iter().map(|one| one.waiting).collect(),
            free: seen.iter().map(|one| one.free).collect(),
            sl_permille: seen.iter().map(|one| one.sl_permille).collect(),
        }
    }
}

/// All queues of the active site configurations.
pub fn queues(state: &State) -> impl Iterator<Item = TenantQueue> + '_ {
    let sites = state.sites.iter();
    sites.flat_map(|(tenant, row)| {
        let names = row.site.queues.keys();
        names.map(move |name| (tenant.clone(), name.clone()))
    })
}

/// Reads each queue's intervals since `from`, with its current totals. Rows become visible slightly later than the
/// state, so a queue is re-read if its counters changed meanwhile.
fn pasts(
    state: &SharedState,
    rows: &dyn RowsRead,
    queues: &[TenantQueue],
    from: TimeMs,
) -> BTreeMap<TenantQueue, Past> {
    let all = |queues: &[TenantQueue]| -> Vec<Counters> {
        let state = state.read();
        queues.iter().map(|queue| Counters::for_queue(&state, queue)).collect()
    };
    let mut found = BTreeMap::new();
    let mut left = queues.to_vec();
    for _ in 0..limits::PAST_TRIES {
        let before = all(&left);
        std::thread::sleep(limits::ROWS_SETTLE);
        let read: Vec<_> = left.iter().map(|queue| quarters_of(rows, queue, from)).collect();
        let after = all(&left);
        let mut again = Vec::new();
        for (((queue, now), after), quarters) in left.into_iter().zip(before).zip(after).zip(read) {
            if now != after {
                again.push(queue.clone());
            }
            found.insert(queue, Past { now, quarters });
        }
        if again.is_empty() {
            break;
        }
        left = again;
    }
    found
}

fn quarters_of(rows: &dyn RowsRead, queue: &TenantQueue, from: TimeMs) -> Vec<(TimeMs, Counters)> {
    let subject = Subject::Queue(queue.1.clone());
    let of = (Table::Interval, &queue.0, &subject);
    let times = (from, TimeMs(u64::MAX));
    let mut found = Vec::new();
    let mut left = limits::QUARTERS_READ_MAX;
    // One day cannot reach the limit.
    let _ = scan(rows, of, times, &mut left, |quarter, tally: StatsCounters| {
        found.push((quarter, Counters::of(&tally)));
    });
    found
}

#[cfg(test)]
mod tests {
    use strowger_model::statistics::tally::StatsRow;

    use super::*;

    const MINUTE_MS: u64 = 60_000;

    fn answered(entered: u64) -> StatsCounters {
        StatsCounters { entered, answered: entered, ..StatsCounters::default() }
    }

    fn queue() -> TenantQueue {
        (TenantId::from("acme"), QueueName::from("main"))
    }

    #[test]
    fn past_is_what_was_counted_without_what_followed() {
        let quarter = |n: u64, entered| (TimeMs(n * QUARTER_MS), Counters::of(&answered(entered)));
        let past =
            Past { now: Counters::of(&answered(100)), quarters: vec![quarter(4, 10), quarter(5, 20), quarter(6, 3)] };
        let at = |n: u64| past.at(TimeMs(n * QUARTER_MS)).tally().entered;
        assert_eq!([at(3), at(5), at(6), at(7)], [67, 77, 97, 100]);
    }

    #[test]
    fn mean_handling_time_does_not_fall_when_a_talk_begins() {
        let mut row = StatsRow::new(queue().0, Subject::Queue(queue().1));
        row.tally = StatsCounters { talk_ms: 120_000, ..answered(3) };
        let mut state = State::default();
        state.figures.insert(row);
        let (recent, counters, now) = (RollingStats::default(), Counters::default(), TimeMs(5 * MINUTE_MS));
        let sample = Sample { at: TimeMs(MINUTE_MS), counters, gauges: None };
        recent.0.rebuild(queue(), (TimeMs(0)..now, counters), vec![sample], now);
        // In the last case, the call was answered before the window started.
        for (began, mean_ms) in [(None, 40_000), (Some(2), 60_000), (Some(0), 40_000)] {
            let began = began.map(|minutes| TimeMs(minutes * MINUTE_MS));
            let talks = ActiveTalkStarts::from([(queue(), began.into_iter().collect())]);
            let service = recent.service(
                &state,
                &[queue()],
                Span::HalfHour,
                now,
                &talks,
                &crate::statistics::visibility::Unrestricted,
            );
            let found = service.and_then(|service| service.aht_ms);
            assert_eq!(found, Some(mean_ms), "{began:?}");
        }
    }
}
