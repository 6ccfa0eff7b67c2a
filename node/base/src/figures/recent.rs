//! The service of today and of the last half hour, for each queue, and how many waited and were free
//! there.
//!
//! The state counts since the cluster was made. This node notes the counts of all queues every minute.
//! Those at midnight, and those before its own start, it works out from the stored quarters of an hour. A
//! figure of some time is the difference between the counts at its end and at its beginning.

use std::collections::{BTreeMap, VecDeque};

use parking_lot::Mutex;
use strowger_api::{BoardService, BoardTrend};
use strowger_core::centre::figure::{QUARTER_MS, Subject, Tally, quarter_of};
use strowger_core::ids::{QueueName, TenantId};
use strowger_core::ports::{RowsRead, Table};
use strowger_core::state::{SharedState, State};
use strowger_core::time::TimeMs;

use super::{By, Rule, bounds, in_time, scan, zone_of};
use crate::limits;

const MINUTE_MS: u64 = 60_000;
const HALF_HOUR_MS: u64 = 30 * MINUTE_MS;

/// A queue of a tenant.
pub type Queue = (TenantId, QueueName);

/// When those talks with callers of each queue began that still go on.
pub type Talks = BTreeMap<Queue, Vec<TimeMs>>;

/// The time that a figure is of.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Span {
    /// Since midnight, by the clock of the tenant.
    Today,
    /// The last half hour. After a start of this node, up to a quarter of an hour more.
    HalfHour,
}

/// The counts of the past that figures of today and the last half hour need.
#[derive(Default)]
pub struct Recent(Mutex<Kept>);

#[derive(Default)]
struct Kept {
    /// One for each minute, oldest first.
    moments: VecDeque<Moment>,
    days: BTreeMap<TenantId, Day>,
}

/// The present day of a tenant.
struct Day {
    from: TimeMs,
    to: TimeMs,
    /// The counts of its queues when it began.
    queues: BTreeMap<QueueName, Tally>,
}

/// How all queues were at a moment.
struct Moment {
    at: TimeMs,
    queues: BTreeMap<Queue, Line>,
}

#[derive(Clone, Default)]
struct Line {
    tally: Tally,
    /// `None` for a moment before this node has started.
    seen: Option<Seen>,
}

#[derive(Clone, Copy)]
struct Seen {
    /// The most callers who waited from this moment to the next.
    waiting: u64,
    free: u64,
    sl_permille: Option<u64>,
}

/// The counts of a queue now, and those of its quarters of an hour.
struct Past {
    now: Tally,
    quarters: Vec<(TimeMs, Tally)>,
}

impl Past {
    /// The counts at the beginning of a quarter.
    fn at(&self, quarter: TimeMs) -> Tally {
        let mut since = Tally::default();
        for (_, tally) in self.quarters.iter().filter(|(at, _)| *at >= quarter) {
            since.add(tally);
        }
        less(&self.now, &since)
    }
}

impl Kept {
    /// Raises the peaks of the present minute to the callers who wait now.
    fn raise_peaks(&mut self, waiting: impl Fn(&Queue) -> u64) {
        let Some(last) = self.moments.back_mut() else {
            return;
        };
        for (queue, line) in &mut last.queues {
            if let Some(seen) = &mut line.seen {
                seen.waiting = seen.waiting.max(waiting(queue));
            }
        }
    }

    /// When a figure of this span begins, and the counts of the queue at that time.
    fn beginning(&self, queue: &Queue, span: Span, now: TimeMs) -> Option<(TimeMs, Tally)> {
        match span {
            Span::Today => {
                let day = self.days.get(&queue.0).filter(|day| now < day.to)?;
                // A queue that is not there has come since.
                let then = day.queues.get(&queue.1).cloned();
                Some((day.from, then.unwrap_or_default()))
            }
            Span::HalfHour => {
                let is_old = |moment: &&Moment| now.since(moment.at) >= HALF_HOUR_MS;
                let moment = self.moments.iter().rev().find(is_old);
                let moment = moment.or_else(|| self.moments.front())?;
                let then = moment.queues.get(queue).map(|line| line.tally.clone());
                Some((moment.at, then.unwrap_or_default()))
            }
        }
    }
}

impl Recent {
    /// Notes what there is to note now. When the node has just started or a day has begun, this reads rows
    /// and waits for a moment: it must not be called where nobody may wait.
    pub fn look(&self, state: &SharedState, rows: &dyn RowsRead, now: TimeMs) {
        let unknown = {
            let state = state.read();
            if now.since(state.meta.now) >= limits::LOG_TIME_LATE_MS {
                // This node still catches up with the log: its counts are those of the past.
                *self.0.lock() = Kept::default();
                return;
            }
            self.0
                .lock()
                .raise_peaks(|queue| state.waiting_count(queue));
            self.unknown(&state, now)
        };
        if !unknown.is_empty() {
            self.begin(state, rows, &unknown, now);
        }
        let last = self.0.lock().moments.back().map(|last| last.at);
        if last.is_none_or(|last| now.since(last) >= MINUTE_MS) {
            self.note(&state.read(), now);
        }
    }

    /// The queues whose counts at midnight are not known.
    fn unknown(&self, state: &State, now: TimeMs) -> Vec<Queue> {
        let kept = self.0.lock();
        let is_known = |(tenant, name): &Queue| {
            let day = kept.days.get(tenant).filter(|day| now < day.to);
            day.is_some_and(|day| day.queues.contains_key(name))
        };
        queues(state).filter(|queue| !is_known(queue)).collect()
    }

    /// Works out the counts of these queues at midnight, and those of the last half hour if nothing is noted
    /// yet.
    fn begin(&self, state: &SharedState, rows: &dyn RowsRead, unknown: &[Queue], now: TimeMs) {
        let days: BTreeMap<TenantId, (TimeMs, TimeMs)> = {
            let state = state.read();
            let tenants = unknown.iter().map(|(tenant, _)| tenant.clone());
            tenants
                .map(|tenant| {
                    let zone = zone_of(&state, &tenant);
                    (tenant, bounds(now, By::Day, &zone))
                })
                .collect()
        };
        let quarters = [2, 1, 0].map(|back| quarter_of(now).before(back * QUARTER_MS));
        let first = days.values().map(|(from, _)| *from).chain(quarters).min();
        let pasts = pasts(state, rows, unknown, first.unwrap_or(now));
        let mut kept = self.0.lock();
        for (queue, past) in &pasts {
            let Some((from, to)) = days.get(&queue.0).copied() else {
                continue;
            };
            let new = || Day {
                from,
                to,
                queues: BTreeMap::new(),
            };
            let day = kept.days.entry(queue.0.clone()).or_insert_with(new);
            if day.from != from {
                *day = new();
            }
            day.queues.insert(queue.1.clone(), past.at(from));
        }
        if !kept.moments.is_empty() {
            return;
        }
        for at in quarters {
            let line = |(queue, past): (&Queue, &Past)| {
                let line = Line {
                    tally: past.at(at),
                    seen: None,
                };
                (queue.clone(), line)
            };
            let queues = pasts.iter().map(line).collect();
            kept.moments.push_back(Moment { at, queues });
        }
    }

    fn note(&self, state: &State, now: TimeMs) {
        // The handling time is not noted.
        let talks = Talks::new();
        let line = |queue: Queue| {
            let own = std::slice::from_ref(&queue);
            let half_hour = self.service(state, own, Span::HalfHour, now, &talks);
            let seen = Seen {
                waiting: state.waiting_count(&queue),
                free: u64::try_from(state.free_agents(&queue)).unwrap_or(u64::MAX),
                sl_permille: half_hour.and_then(|one| one.sl_permille),
            };
            let line = Line {
                tally: live(state, &queue),
                seen: Some(seen),
            };
            (queue, line)
        };
        let queues = queues(state).map(line).collect();
        let mut kept = self.0.lock();
        kept.moments.push_back(Moment { at: now, queues });
        while kept.moments.len() > limits::MOMENTS_KEPT {
            kept.moments.pop_front();
        }
    }

    /// The outcomes of the callers of these queues of a tenant, all together. `None` while the counts at the
    /// beginning are not known, and without queues. `talks` are left out of the mean handling time: their callers
    /// count as answered, and their length is counted when they are over.
    pub fn service(
        &self,
        state: &State,
        queues: &[Queue],
        span: Span,
        now: TimeMs,
        talks: &Talks,
    ) -> Option<BoardService> {
        let mut sum = Tally::default();
        let mut in_time_all = 0;
        let mut going_on = 0;
        for queue in queues {
            let (from, then) = self.0.lock().beginning(queue, span, now)?;
            sum.add(&less(&live(state, queue), &then));
            let came = in_time(state, queue, now).into_iter();
            in_time_all += came.filter(|came| *came >= from).count();
            let began = talks.get(queue).into_iter().flatten();
            going_on += began.filter(|began| **began >= from).count();
        }
        let site = state.site(&queues.first()?.0).map(|site| &**site);
        let rule = Rule::of_several(site, queues.iter().map(|(_, name)| name));
        // Those who still wait and can be answered in time count neither for nor against the queue.
        let in_time_all = u64::try_from(in_time_all).unwrap_or(u64::MAX);
        let judged = sum.entered.saturating_sub(in_time_all);
        let gone = sum.abandoned.saturating_mul(1_000);
        let going_on = u64::try_from(going_on).unwrap_or(u64::MAX);
        let over = Tally {
            answered: sum.answered.saturating_sub(going_on),
            ..sum.clone()
        };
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

    /// How a queue went, as this node saw it.
    pub fn trend(&self, queue: &Queue) -> BoardTrend {
        let kept = self.0.lock();
        let lines = kept.moments.iter().map(|moment| moment.queues.get(queue));
        let seen: Vec<Seen> = lines.filter_map(|line| line?.seen).collect();
        let seen = &seen[seen.len().saturating_sub(limits::TREND_MINUTES)..];
        BoardTrend {
            waiting: seen.iter().map(|one| one.waiting).collect(),
            free: seen.iter().map(|one| one.free).collect(),
            sl_permille: seen.iter().map(|one| one.sl_permille).collect(),
        }
    }
}

/// All queues of the sites in force.
pub fn queues(state: &State) -> impl Iterator<Item = Queue> + '_ {
    let sites = state.sites.iter();
    sites.flat_map(|(tenant, row)| {
        let names = row.site.queues.keys();
        names.map(move |name| (tenant.clone(), name.clone()))
    })
}

/// The counts of a queue since the cluster was made.
fn live(state: &State, queue: &Queue) -> Tally {
    let key = (queue.0.clone(), Subject::Queue(queue.1.clone()));
    let row = state.figures.get(&key);
    row.map(|row| counts(&row.tally)).unwrap_or_default()
}

/// Reads the quarters of queues from `from` on, together with their counts now. Rows become visible a little
/// later than the state, so a queue is read again if something was counted there meanwhile.
fn pasts(
    state: &SharedState,
    rows: &dyn RowsRead,
    queues: &[Queue],
    from: TimeMs,
) -> BTreeMap<Queue, Past> {
    let all = |queues: &[Queue]| -> Vec<Tally> {
        let state = state.read();
        queues.iter().map(|queue| live(&state, queue)).collect()
    };
    let mut found = BTreeMap::new();
    let mut left = queues.to_vec();
    for _ in 0..limits::PAST_TRIES {
        let before = all(&left);
        std::thread::sleep(limits::ROWS_SETTLE);
        let read: Vec<_> = left
            .iter()
            .map(|queue| quarters_of(rows, queue, from))
            .collect();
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

fn quarters_of(rows: &dyn RowsRead, queue: &Queue, from: TimeMs) -> Vec<(TimeMs, Tally)> {
    let subject = Subject::Queue(queue.1.clone());
    let of = (Table::Interval, &queue.0, &subject);
    let times = (from, TimeMs(u64::MAX));
    let mut found = Vec::new();
    let mut left = limits::QUARTERS_READ_MAX;
    // A day never has so many.
    let _ = scan(rows, of, times, &mut left, |quarter, tally: Tally| {
        found.push((quarter, counts(&tally)));
    });
    found
}

/// The counts that figures of some time need.
fn counts(tally: &Tally) -> Tally {
    each(tally, &Tally::default(), |one, _| one)
}

/// The difference of two tallies, in the counts that figures of some time need.
fn less(now: &Tally, then: &Tally) -> Tally {
    each(now, then, u64::saturating_sub)
}

fn each(one: &Tally, other: &Tally, of: fn(u64, u64) -> u64) -> Tally {
    macro_rules! fields {
        ($($field:ident),*) => {
            Tally { $($field: of(one.$field, other.$field),)* ..Tally::default() }
        };
    }
    fields!(
        entered,
        answered,
        answered_in_target,
        abandoned,
        abandoned_in_target,
        short_abandoned,
        overflowed,
        callback_taken,
        node_lost,
        answered_wait_ms,
        talk_ms,
        hold_ms,
        wrap_ms
    )
}

#[cfg(test)]
mod tests {
    use strowger_core::centre::figure::FigureRow;

    use super::*;

    fn answered(entered: u64) -> Tally {
        Tally {
            entered,
            answered: entered,
            ..Tally::default()
        }
    }

    fn queue() -> Queue {
        (TenantId::from("acme"), QueueName::from("main"))
    }

    /// A moment so many minutes after the first one, at which as many callers had come.
    fn moment(minutes: u64) -> Moment {
        let line = Line {
            tally: answered(minutes),
            seen: None,
        };
        Moment {
            at: TimeMs(minutes * MINUTE_MS),
            queues: BTreeMap::from([(queue(), line)]),
        }
    }

    #[test]
    fn past_is_what_was_counted_without_what_followed() {
        let quarter = |n: u64, entered| (TimeMs(n * QUARTER_MS), answered(entered));
        let past = Past {
            now: answered(100),
            quarters: vec![quarter(4, 10), quarter(5, 20), quarter(6, 3)],
        };
        let at = |n: u64| past.at(TimeMs(n * QUARTER_MS)).entered;
        assert_eq!([at(3), at(5), at(6), at(7)], [67, 77, 97, 100]);
    }

    #[test]
    fn half_hour_begins_with_the_youngest_moment_old_enough() {
        for (noted, now, from) in [
            (0..60, 60, Some(30)),
            (0..60, 29, Some(0)),
            (50..60, 60, Some(50)),
            (0..0, 60, None),
        ] {
            let kept = Kept {
                moments: noted.clone().map(moment).collect(),
                days: BTreeMap::new(),
            };
            let now = TimeMs(now * MINUTE_MS);
            let found = kept.beginning(&queue(), Span::HalfHour, now);
            assert_eq!(found.map(|(_, tally)| tally.entered), from, "{noted:?}");
        }
    }

    #[test]
    fn mean_handling_time_does_not_fall_when_a_talk_begins() {
        let mut row = FigureRow::new(queue().0, Subject::Queue(queue().1));
        row.tally = Tally {
            talk_ms: 120_000,
            ..answered(3)
        };
        let mut state = State::default();
        state.figures.insert(row);
        let kept = Kept {
            moments: VecDeque::from([Moment {
                at: TimeMs(MINUTE_MS),
                queues: BTreeMap::new(),
            }]),
            days: BTreeMap::new(),
        };
        let recent = Recent(Mutex::new(kept));
        let now = TimeMs(5 * MINUTE_MS);
        // The last one was answered before the time that the figure is of.
        for (began, mean_ms) in [(None, 40_000), (Some(2), 60_000), (Some(0), 40_000)] {
            let began = began.map(|minutes| TimeMs(minutes * MINUTE_MS));
            let talks = Talks::from([(queue(), began.into_iter().collect())]);
            let service = recent.service(&state, &[queue()], Span::HalfHour, now, &talks);
            let found = service.and_then(|service| service.aht_ms);
            assert_eq!(found, Some(mean_ms), "{began:?}");
        }
    }

    #[test]
    fn trend_has_the_peak_within_each_minute() {
        let mut kept = Kept::default();
        for (minute, looks) in [(0, [1, 27, 2]), (1, [2, 0, 0])] {
            let mut moment = moment(minute);
            moment.queues.entry(queue()).or_default().seen = Some(Seen {
                waiting: 0,
                free: 0,
                sl_permille: None,
            });
            kept.moments.push_back(moment);
            for waiting in looks {
                kept.raise_peaks(|_| waiting);
            }
        }
        assert_eq!(Recent(Mutex::new(kept)).trend(&queue()).waiting, [27, 2]);
    }

    #[test]
    fn yesterday_is_not_taken_for_today() {
        let queues = BTreeMap::from([(queue().1, answered(7))]);
        let (from, to) = (TimeMs(1_000), TimeMs(2_000));
        let day = Day { from, to, queues };
        let kept = Kept {
            moments: VecDeque::new(),
            days: BTreeMap::from([(queue().0, day)]),
        };
        let today = |now| kept.beginning(&queue(), Span::Today, TimeMs(now));
        assert_eq!(today(1_999).map(|(_, tally)| tally.entered), Some(7));
        assert_eq!(today(2_000), None);
    }
}
