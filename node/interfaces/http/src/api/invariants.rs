//! Checks the state's invariants. A violation is a bug even if it heals, so its alarm stays until it is acknowledged.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use strowger_cluster::ticker;
use strowger_model::time::TimeMs;
use strowger_platform::alarms::NodeAlarms;
use strowger_platform::operator_error::code;
use strowger_service::NodeContext;

use crate::limits;

/// Checks the invariants of the committed state after a change, at most once per second. `apply` waits meanwhile, so a
/// larger state is checked less often, and a very large one only has its statistics counters checked.
pub(super) async fn watch(context: Arc<NodeContext>) {
    let mut interval = ticker::aligned_interval(limits::CHECK_INTERVAL);
    let (mut checked_index, mut skipped_ticks) = (0, 0);
    let mut unacknowledged = Unacknowledged::default();
    loop {
        for _ in 0..=std::mem::take(&mut skipped_ticks) {
            interval.tick().await;
        }
        context.until(|state| state.meta.index != checked_index).await;
        let mut violations = {
            let state = context.state.read();
            checked_index = state.meta.index;
            let rows = state.calls.len() + state.agents.len() + state.conversations.len();
            if rows <= limits::FULL_CHECK_ROWS_MAX {
                skipped_ticks = rows / limits::CHECKED_ROWS_PER_SECOND;
                state.check_invariants()
            } else {
                state.check_stats()
            }
        };
        violations.truncate(limits::VIOLATIONS_REPORTED_MAX);
        if !violations.is_empty() {
            context.failed_invariant_checks.fetch_add(1, Ordering::Relaxed);
        }
        let acknowledged_at = context.state.read().acknowledgements.get(code::INVARIANT).map(|row| row.at);
        unacknowledged.update(&context.alarms, &violations, acknowledged_at, context.now());
        let mut reported = context.invariant_violations.lock();
        for violation in violations.iter().filter(|violation| !reported.contains(violation)) {
            tracing::error!(code = code::INVARIANT, violation, "invariant violated");
        }
        *reported = violations;
    }
}

/// When each violation began.
#[derive(Default)]
struct Unacknowledged(BTreeMap<String, TimeMs>);

impl Unacknowledged {
    /// Keeps an alarm raised for each violation that has ended. Current ones have their own.
    fn update(&mut self, alarms: &NodeAlarms, current: &[String], acknowledged_at: Option<TimeMs>, now: TimeMs) {
        for violation in current.iter().take(limits::VIOLATIONS_REPORTED_MAX.saturating_sub(self.0.len())) {
            self.0.entry(violation.clone()).or_insert(now);
        }
        self.0.retain(|violation, since| {
            let (is_current, is_acknowledged) = (current.contains(violation), acknowledged_at >= Some(*since));
            if is_current || is_acknowledged {
                alarms.clear(code::INVARIANT, violation);
            } else {
                let next = format!(
                    "report it with this node's log, then run `strowger alarm acknowledge {}`",
                    code::INVARIANT
                );
                alarms.critical(
                    code::INVARIANT,
                    violation.as_str(),
                    format!("ended, but not acknowledged: {violation}"),
                    next,
                );
            }
            is_current || !is_acknowledged
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ended_violation_stays_until_it_is_acknowledged() {
        let (alarms, mut unacknowledged) = (NodeAlarms::default(), Unacknowledged::default());
        let violation = ["two calls for one agent".to_owned()];
        for (current, acknowledged_at, now, raised) in [
            (&violation[..], 5, 10, 0),
            (&[], 5, 11, 1),
            (&[], 5, 99, 1),
            (&[], 100, 101, 0),
            (&violation, 100, 102, 0),
            (&[], 100, 103, 1),
        ] {
            unacknowledged.update(&alarms, current, Some(TimeMs(acknowledged_at)), TimeMs(now));
            assert_eq!(alarms.list().len(), raised, "at {now}");
        }
    }
}
