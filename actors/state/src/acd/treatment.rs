//! Queue treatment: announcements, estimated wait and callback offers.

use strowger_model::acd::estimator::{WaitEstimator, WaitInputs};
use strowger_model::acd::saved_position::count_ahead;
use strowger_model::call::CallRow;
use strowger_model::ids::{GroupName, QueueName, TenantKey};
use strowger_model::ivr::announcement::{Announcement, DtmfDigit, Language, QueueAnnouncement};
use strowger_model::limits;
use strowger_model::site::{Site, Target, Treatment};
use strowger_model::statistics::counters::Subject;

use crate::State;

impl State {
    pub fn queue_treatment(&self, key: &TenantKey<QueueName>) -> Option<&Treatment> {
        let spec = self.site(&key.0)?.queues.get(&key.1)?;
        Some(&spec.treatment)
    }

    fn treatment_of(&self, call: &CallRow) -> Option<&Treatment> {
        let queue_entry = call.queue_entry.as_ref().filter(|_| call.is_waiting())?;
        let spec = self.site(&call.tenant)?.queues.get(&queue_entry.queue)?;
        Some(&spec.treatment)
    }

    /// The interval between announcements to this waiting caller, in ms; `None` if they are disabled.
    pub fn announcement_interval_ms(&self, call: &CallRow) -> Option<u64> {
        let interval_ms = self.treatment_of(call)?.announce_ms;
        (interval_ms > 0).then_some(interval_ms)
    }

    /// The current announcement for this waiting caller; `None` if there is nothing to announce.
    pub fn queue_announcement(&self, call: &CallRow) -> Option<(Language, Announcement)> {
        let treatment = self.treatment_of(call)?;
        let queue_entry = call.queue_entry.as_ref()?;
        let queue = (call.tenant.clone(), queue_entry.queue.clone());
        let position = self.queue_position(call)?;
        let wait_ms =
            treatment.expected_wait.then(|| self.estimated_wait_ms(&queue, queue_entry.order, position)).flatten();
        let minutes = wait_ms.map(|ms| (ms + 30_000) / 60_000);
        let content = QueueAnnouncement {
            position: treatment.position.then(|| u16::try_from(position).unwrap_or(u16::MAX)),
            wait_min: minutes.map(|minutes| u16::try_from(minutes).unwrap_or(u16::MAX)),
            callback: self.callback_offered(call),
            advert: treatment.advert.map(|(key, _)| key),
            exit: treatment.exit.as_ref().map(|(key, _)| *key),
        };
        (!content.is_empty()).then_some((treatment.language, Announcement::Waiting(content)))
    }

    /// True if a DTMF digit has an effect now: as a queue option, or to opt out of recording, seek in a playback or end
    /// a message.
    pub fn accepts_dtmf(&self, call: &CallRow, digit: DtmfDigit) -> bool {
        let is_queue_option = |treatment: &Treatment| {
            treatment.advert.is_some_and(|(configured, _)| configured == digit)
                || treatment.exit.as_ref().is_some_and(|(configured, _)| *configured == digit)
        };
        self.is_recording_opt_out_digit(call, digit)
            || call.is_seek_digit(digit)
            || call.ends_training_reply(digit)
            || call.accepts_outage_callback(digit)
            || call.accepts_opt_out(digit)
            || call.is_preview_dial_digit(digit)
            || call.is_voicemail_preview()
            || self.treatment_of(call).is_some_and(is_queue_option)
            || self.callback_rule(call).is_some_and(|rule| rule.key == digit)
    }

    /// The digit that requests a callback, once this caller has waited long enough.
    fn callback_offered(&self, call: &CallRow) -> Option<DtmfDigit> {
        let rule = self.callback_rule(call)?;
        let waited_ms = self.meta.now.since(call.queue_entry.as_ref()?.entered_at);
        (waited_ms >= rule.after_ms).then_some(rule.key)
    }

    /// The estimated wait in ms at a queue position, for a caller with this arrival order; see
    /// [`WaitEstimator::expected_ms`]. Earlier callers in other queues are weighted by the fraction of those queues'
    /// agents that this queue shares. `None` until a call has ended, or while no agent is working.
    pub fn estimated_wait_ms(&self, queue: &TenantKey<QueueName>, order: u64, position: u64) -> Option<u64> {
        let estimator = self.estimator(queue)?;
        let service_ms = estimator.mean_service_ms()?;
        let first = self.dispatch.pool_of(queue, 0)?;
        let pool = self.dispatch.pool(first)?;
        let mut inputs = WaitInputs {
            position_milli: position.saturating_mul(1_000),
            work_ms: position.saturating_mul(service_ms),
            agents: u64::try_from(pool.working.len()).ok()?,
            ready: u64::try_from(pool.ready.len()).ok()?,
        };
        for (competing, shared) in self.dispatch.competing_pools(first) {
            let Some(other) = self.dispatch.pool(competing) else {
                continue;
            };
            let Some(positions) = self.waiting.get(&other.queue) else {
                continue;
            };
            let earlier = count_ahead(positions.len(), positions.range(..order), positions.range(order..));
            let earlier = u64::try_from(earlier).unwrap_or(u64::MAX);
            let members = u64::try_from(other.members.len()).unwrap_or(u64::MAX).max(1);
            let ahead_milli = earlier.saturating_mul(1_000).saturating_mul(shared) / members;
            let service_ms =
                self.estimator(&other.queue).and_then(WaitEstimator::mean_service_ms).unwrap_or(service_ms);
            inputs.position_milli = inputs.position_milli.saturating_add(ahead_milli);
            let work_ms = ahead_milli.saturating_mul(service_ms) / 1_000;
            inputs.work_ms = inputs.work_ms.saturating_add(work_ms);
        }
        estimator.expected_ms(inputs)
    }

    fn estimator(&self, queue: &TenantKey<QueueName>) -> Option<&WaitEstimator> {
        let subject = Subject::Queue(queue.1.clone());
        let row = self.stats.get(&(queue.0.clone(), subject))?;
        row.wait_estimator.as_ref()
    }

    /// The number of working agents of a queue, in any state; `None` for an unknown queue.
    pub fn staffed_agents(&self, queue: &TenantKey<QueueName>) -> Option<u64> {
        let pool = self.dispatch.pool(self.dispatch.pool_of(queue, 0)?)?;
        u64::try_from(pool.working.len()).ok()
    }
}

/// Finds an overflow cycle, possibly via unanswered ring groups, that would loop a caller forever, and returns its
/// queues. Cycles through menus and flows are found by [`find_routing_loop`](strowger_model::site::find_routing_loop).
pub fn find_overflow_loop(site: &Site) -> Option<Vec<QueueName>> {
    let queues = &site.queues;
    // The queue that a group overflows to. Cycles of groups are checked elsewhere.
    let queue_after_group = |mut group: GroupName| {
        for _ in 0..limits::RING_GROUPS_PER_CALL {
            match site.ring_groups.get(&group)?.otherwise.clone()? {
                Target::Group(next) => group = next,
                Target::Queue(queue) => return Some(queue),
                Target::Extension(_) | Target::External(_) | Target::Script(_) => return None,
            }
        }
        None
    };
    let next = |queue: &QueueName| -> Vec<QueueName> {
        let Some(spec) = queues.get(queue) else {
            return Vec::new();
        };
        let treatment = &spec.treatment;
        let targets = [
            treatment.max_wait.as_ref().map(|(_, target)| target),
            treatment.max_length.as_ref().map(|(_, target)| target),
            treatment.unstaffed.as_ref(),
        ];
        let queue = |target: &Target| match target {
            Target::Queue(queue) => Some(queue.clone()),
            Target::Group(group) => queue_after_group(group.clone()),
            Target::Extension(_) | Target::External(_) | Target::Script(_) => None,
        };
        targets.into_iter().flatten().filter_map(queue).collect()
    };
    for start in queues.keys() {
        // Depth-first search; a path is bounded by the number of queues.
        let mut stack = vec![vec![start.clone()]];
        let mut seen = std::collections::BTreeSet::new();
        while let Some(path) = stack.pop() {
            let Some(last) = path.last() else { continue };
            for queue in next(last) {
                let mut extended = path.clone();
                extended.push(queue.clone());
                if queue == *start {
                    return Some(extended);
                }
                if seen.insert(queue) {
                    stack.push(extended);
                }
            }
        }
    }
    None
}
