//! The timer wheel for generated frames: 5 ms ticks, counted from the worker's start.
//!
//! Ticks have absolute times, so delays do not accumulate, and a tick visits only the legs that are due. An entry may
//! be stale; the leg's `due` field is authoritative.

use std::time::{Duration, Instant};

use crate::limits;

/// The wheel size in ticks. An entry more than one revolution ahead would fire on the wrong tick, so the size must
/// exceed both the longest frame (60 ms = 12 ticks) and the maximum lag of a late worker ([`limits::TICKS_LATE_MAX`]).
const BUCKETS: u64 = 32;
const _: () = assert!(BUCKETS > limits::TICKS_LATE_MAX + 1);

#[derive(Debug)]
pub(crate) struct TimerWheel {
    start: Instant,
    /// The next tick to run.
    next: u64,
    buckets: Vec<Vec<usize>>,
    entries: usize,
}

impl TimerWheel {
    pub(crate) fn new(start: Instant) -> Self {
        let buckets = (0..BUCKETS).map(|_| Vec::new()).collect();
        Self { start, next: 1, buckets, entries: 0 }
    }

    /// The first tick after now.
    pub(crate) fn next_tick(&self, now: Instant) -> u64 {
        (self.tick_at(now) + 1).max(self.next)
    }

    /// Schedules a leg for a tick less than one revolution ahead.
    pub(crate) fn insert(&mut self, slot: usize, due: u64, now: Instant) {
        if self.entries == 0 {
            // The wheel was empty, so skip the elapsed ticks, but not this leg's tick, which is in the past if the
            // round is late.
            self.next = self.next.max(self.tick_at(now).min(due));
        }
        self.entries += 1;
        self.bucket(due).push(slot);
    }

    /// Reschedules a leg while its current tick is being handled. Unlike `insert`, it skips no ticks, because other
    /// legs may be due earlier.
    pub(crate) fn reinsert(&mut self, slot: usize, due: u64) {
        self.entries += 1;
        self.bucket(due).push(slot);
    }

    pub(crate) fn clear(&mut self) {
        self.entries = 0;
        self.buckets.iter_mut().for_each(Vec::clear);
    }

    /// Time until the next tick; `None` while the wheel is empty.
    pub(crate) fn until_next_tick(&self, now: Instant) -> Option<Duration> {
        (self.entries > 0).then(|| self.time_of(self.next).saturating_duration_since(now))
    }

    /// Takes the next due tick and its slots.
    pub(crate) fn take_due(&mut self, now: Instant) -> Option<(u64, Vec<usize>)> {
        if self.entries == 0 || self.time_of(self.next) > now {
            return None;
        }
        let tick = self.next;
        self.next += 1;
        let slots = std::mem::take(self.bucket(tick));
        self.entries -= slots.len();
        Some((tick, slots))
    }

    /// After a stall too long to catch up, skips the missed ticks and returns all slots for rescheduling.
    pub(crate) fn skip_missed_ticks(&mut self, now: Instant) -> Option<Vec<usize>> {
        let current = self.tick_at(now);
        if self.entries == 0 || current <= self.next + limits::TICKS_LATE_MAX {
            return None;
        }
        self.next = current;
        self.entries = 0;
        Some(self.buckets.iter_mut().flat_map(std::mem::take).collect())
    }

    fn bucket(&mut self, tick: u64) -> &mut Vec<usize> {
        let index = usize::try_from(tick % BUCKETS).unwrap_or(0);
        &mut self.buckets[index]
    }

    fn tick_at(&self, now: Instant) -> u64 {
        let ticks = now.saturating_duration_since(self.start).as_nanos() / limits::TICK.as_nanos();
        u64::try_from(ticks).unwrap_or(u64::MAX)
    }

    pub(crate) fn time_of(&self, tick: u64) -> Instant {
        let nanos = limits::TICK.as_nanos().saturating_mul(u128::from(tick));
        self.start + Duration::from_nanos(u64::try_from(nanos).unwrap_or(u64::MAX / 4))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ms(start: Instant, ms: u64) -> Instant {
        start + Duration::from_millis(ms)
    }

    #[test]
    fn frames_stay_on_the_grid_despite_late_rounds() {
        let start = Instant::now();
        let mut schedule = TimerWheel::new(start);
        let mut due = schedule.next_tick(ms(start, 7));
        assert_eq!(due, 2);
        schedule.insert(3, due, ms(start, 7));
        let mut sent = Vec::new();
        for round in [9, 10, 31, 38, 52, 77] {
            while let Some((tick, slots)) = schedule.take_due(ms(start, round)) {
                for slot in slots {
                    assert_eq!((slot, tick), (3, due));
                    sent.push((round, tick * 5));
                    due += 4;
                    schedule.reinsert(3, due);
                }
            }
        }
        assert_eq!(sent, [(10, 10), (31, 30), (52, 50), (77, 70)]);
    }

    #[test]
    fn single_leg_stays_scheduled_when_a_round_is_late() {
        let start = Instant::now();
        let mut schedule = TimerWheel::new(start);
        let mut due = schedule.next_tick(start);
        schedule.insert(3, due, start);
        // 60 ms late: three frames are overdue at once.
        let late = ms(start, 65);
        let mut sent = Vec::new();
        while let Some((tick, slots)) = schedule.take_due(late) {
            for slot in slots {
                assert_eq!((slot, tick), (3, due));
                sent.push(tick);
                due += 4;
                schedule.reinsert(3, due);
            }
        }
        assert_eq!(sent, [1, 5, 9, 13]);
        assert_eq!(schedule.until_next_tick(late), Some(Duration::from_millis(5)));
    }

    #[test]
    fn leg_scheduled_in_a_late_round_keeps_its_tick() {
        for lag in 0..=limits::TICKS_LATE_MAX {
            let start = Instant::now();
            let mut schedule = TimerWheel::new(start);
            schedule.insert(0, schedule.next_tick(start), start);
            let late = ms(start, 5 * (1 + lag));
            let due = schedule.next_tick(late);
            schedule.insert(1, due, late);
            assert_eq!(schedule.skip_missed_ticks(late), None, "{lag} ticks late");
            let after = ms(start, 5 * due);
            let mut ticks = std::iter::from_fn(|| schedule.take_due(after));
            let entry = ticks.find(|(_, slots)| slots.contains(&1));
            assert_eq!(entry.map(|(tick, _)| tick), Some(due), "{lag} ticks late");
        }
    }

    #[test]
    fn late_rounds_keep_ticks_of_different_frame_lengths() {
        for (periods, late) in [([4, 2], 25), ([6, 4], 75), ([12, 4], 75), ([12, 2], 100)] {
            let start = Instant::now();
            let mut schedule = TimerWheel::new(start);
            let mut due = [1, 1];
            schedule.insert(0, 1, start);
            schedule.insert(1, 1, start);
            let mut sent = [0, 0];
            while let Some((tick, slots)) = schedule.take_due(ms(start, 5 + late)) {
                for slot in slots {
                    assert_eq!(tick, due[slot], "{periods:?}");
                    due[slot] += periods[slot];
                    schedule.reinsert(slot, due[slot]);
                    sent[slot] += 1;
                }
            }
            let ticks = late / 5;
            assert_eq!(sent, periods.map(|period| ticks / period + 1), "{periods:?}");
        }
    }

    #[test]
    fn idle_periods_and_stalls_skip_ticks() {
        let start = Instant::now();
        let mut schedule = TimerWheel::new(start);
        assert_eq!(schedule.until_next_tick(start), None);
        let late = ms(start, 60_000);
        schedule.insert(1, schedule.next_tick(late), late);
        assert_eq!(schedule.take_due(late), Some((12_000, vec![])));
        assert_eq!(schedule.until_next_tick(late), Some(Duration::from_millis(5)));
        assert_eq!(schedule.skip_missed_ticks(ms(start, 60_050)), None);
        let after = ms(start, 61_000);
        assert_eq!(schedule.skip_missed_ticks(after), Some(vec![1]));
        assert_eq!(schedule.next_tick(after), 12_201);
        assert_eq!(schedule.take_due(after), None);
    }
}
