//! The statistics recorded in the call list, evaluated against the baseline site's service-level targets.

use std::collections::BTreeMap;

use strowger_model::ids::QueueName;
use strowger_model::statistics::counters::{StatsCounters, StatsEvent};

use crate::scenario::Rehearsal;

#[derive(Default)]
pub struct RecordedCalls {
    pub total: StatsCounters,
    pub queues: BTreeMap<QueueName, StatsCounters>,
    /// Keyed by the index of the report interval in which the wait ended.
    pub intervals: BTreeMap<usize, StatsCounters>,
}

impl RecordedCalls {
    pub fn count(rehearsal: &Rehearsal<'_>) -> Self {
        let (mut recorded, centre) = (Self::default(), &rehearsal.scenarios[0].centre);
        if rehearsal.traffic.has_hidden_waits {
            return recorded;
        }
        let queues = &centre.model.site.queues;
        for record in rehearsal.traffic.list.records.iter().filter(|record| record.unqueued_ms.is_none()) {
            // Resolve the route with both extreme random values. If the queues differ, `--to` assigns this call at
            // random and its real queue is unknown.
            let [queue, other] =
                [0.0, 0.999_999].map(|draw| centre.routes.select(record.profile, draw).0.navigator.queue.as_ref());
            let spec = queue.and_then(|queue| queues.get(queue)).or(queues.values().next());
            let Some((wait_ms, spec)) = record.wait_ms.zip(spec) else {
                continue;
            };
            let (in_target, short) = (wait_ms <= spec.sl_ms, wait_ms < spec.short_abandon_ms);
            let count = |counters: &mut StatsCounters| {
                counters.entered += 1;
                counters.record(match (record.is_abandoned, record.is_diverted) {
                    (true, _) => StatsEvent::Abandoned { in_target, short },
                    (false, true) => StatsEvent::Overflowed,
                    (false, false) => StatsEvent::Answered { wait_ms, in_target },
                });
            };
            let next_interval = rehearsal.intervals.partition_point(|start| *start <= record.at + wait_ms);
            count(&mut recorded.total);
            count(recorded.intervals.entry(next_interval.saturating_sub(1)).or_default());
            if let Some(queue) = queue.filter(|_| queue == other) {
                count(recorded.queues.entry(queue.clone()).or_default());
            }
        }
        recorded
    }
}
