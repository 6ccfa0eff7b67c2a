//! Tests how a leader steers cluster time for given system clock errors.

use super::*;

const START: i64 = 1_900_000_000_000;
const DAY: i64 = 86_400_000;
const YEAR: i64 = 365 * DAY;

struct Leader {
    clock: ClusterClock,
    elapsed: i64,
    steps: Vec<StepCause>,
}

impl Leader {
    fn after_outage(outage: i64, can_step: bool) -> Self {
        let clock = ClusterClock::default();
        let log = LogTime { stamp_ms: clamp_to_u64(START - outage), offset_ms: 0, can_step };
        clock.on_applied(log, BootTime::default());
        Self { clock, elapsed: 0, steps: Vec::new() }
    }

    /// Runs for `ms` with these errors in the voters' system clocks. The first is the leader's, and voters without an
    /// entry are down. Returns the resulting error of cluster time.
    fn run(&mut self, ms: i64, errors: &[i64]) -> i64 {
        let mut now = BootTime::default();
        for _ in 0..ms / 100 {
            self.elapsed += 100;
            now = BootTime::from_uptime(Duration::from_millis(clamp_to_u64(self.elapsed)));
            let reading = |error: i64| clamp_to_u64(START + self.elapsed + error);
            for (node, error) in (1..).zip(errors) {
                self.clock.record_reading(node, reading(*error), now);
            }
            if let Some(step) = self.clock.steer((1, reading(errors[0])), &[1, 2, 3], now) {
                let stamp_ms = self.clock.stamp_ms(now);
                let offset_ms = step.date_ms.cast_signed() - stamp_ms.cast_signed();
                self.clock.on_applied(LogTime { stamp_ms, offset_ms, can_step: true }, now);
                self.clock.on_step_applied();
                self.steps.push(step.cause);
            }
        }
        self.clock.date_ms(now).expect("a log").cast_signed() - START - self.elapsed
    }
}

#[test]
fn startup_steps_time_as_far_as_a_majority_supports() {
    let cases: [(&[i64], i64); 7] = [
        (&[YEAR, 0, 0], 0),
        (&[-YEAR, 0, 0], 0),
        (&[YEAR, -YEAR, 0], 0),
        (&[YEAR, 0], 0),
        (&[-YEAR, 0], -2 * DAY),
        (&[YEAR], -2 * DAY),
        (&[-START, -START, -START], -2 * DAY),
    ];
    for (errors, expected) in cases {
        let mut leader = Leader::after_outage(2 * DAY, true);
        assert_eq!(leader.run(5_000, errors), expected, "{errors:?}");
        assert!(leader.clock.is_synced(), "calls continue with {errors:?}");
        assert_eq!(leader.run(5_000, &[errors[0], 0, 0]), 0);
        assert!(!leader.steps.contains(&StepCause::Jump), "{errors:?}");
    }
}

#[test]
fn running_cluster_steps_only_on_a_sustained_majority() {
    for jump in [YEAR, -YEAR, 3_000] {
        let mut leader = Leader::after_outage(DAY, true);
        leader.run(1_000, &[0, 0, 0]);
        assert_eq!(leader.run(9_000, &[jump, 0, 0]), 0);
        assert_eq!(leader.run(9_000, &[jump, 0]), 0);
        assert_eq!(leader.run(1_500, &[0, jump, jump]), 0);
        assert_eq!(leader.run(1_500, &[0, jump, jump]), jump);
        assert_eq!(leader.steps, [StepCause::Start, StepCause::Jump]);
    }
}

#[test]
fn small_errors_are_slewed() {
    let mut leader = Leader::after_outage(0, true);
    leader.run(1_000, &[0, 0, 0]);
    assert_eq!(leader.run(10_000, &[300, 300, 0]), 100);
    assert_eq!(leader.run(30_000, &[300, 300, 0]), 300);
    assert_eq!(leader.steps, []);
}

#[test]
fn older_feature_level_only_compensates_for_downtime() {
    for (outage, error) in [(3 * DAY, 0), (YEAR, -YEAR), (-YEAR, YEAR)] {
        let mut leader = Leader::after_outage(outage, false);
        assert_eq!(leader.run(5_000, &[0, 0, 0]), error);
        assert!(leader.clock.is_synced() && leader.steps.is_empty());
    }
}

#[test]
fn late_step_on_a_follower_is_not_double_counted() {
    // (step, resulting change of this node's time). The first step is downtime that the node has already measured.
    for (offset_ms, moved) in [(40_000, 0), (YEAR, YEAR), (-YEAR, -YEAR)] {
        let clock = Leader::after_outage(0, true).clock;
        let now = BootTime::from_uptime(Duration::from_secs(60));
        clock.on_applied(LogTime { stamp_ms: clamp_to_u64(START), offset_ms, can_step: true }, now);
        assert_eq!(clock.date_ms(now), Some(clamp_to_u64(START + 60_000 + moved)));
    }
}
