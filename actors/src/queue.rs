//! The queue actor. It samples the service-level window and publishes it to all nodes for their wallboards, runs the
//! wait threshold timers, paces the queue's campaigns, and raises an alarm when callers overflow to an unregistered
//! extension.

mod pacer;
pub mod window;

use std::time::Duration;

use strowger_model::call::Cause;
use strowger_model::ids::{CampaignName, Extension, NodeId, QueueName, TenantKey};
use strowger_model::ports::IncarnationNumber;
use strowger_model::site::Target;
use strowger_model::time::TimeMs;
use strowger_state::State;
use tokio::time::Instant;

use self::window::{Counters, Gauges, Sample};
use crate::context::{ActorContext, Alarm};
use crate::entity::{AlarmSlot, Entity, EntityActor, Job, Scope};
use crate::hint::Update;

/// A busy queue is evaluated at most this often. Only the peak of waiting callers follows every change.
const INTERVAL_MS: u64 = 1_000;

pub type QueueActor = EntityActor<Queue>;

pub struct Queue {
    key: TenantKey<QueueName>,
    not_before: Instant,
    /// The peak number of waiting callers since the last evaluation.
    peak: u64,
    threshold: Option<TimeMs>,
    overflowed: Option<u64>,
    dead_end_alarm: AlarmSlot,
    loading: Option<Job>,
    pacer: Option<(Vec<TenantKey<CampaignName>>, Job)>,
    /// The nodes that have received the current window.
    synced_peers: Vec<(NodeId, IncarnationNumber)>,
}

impl Queue {
    pub(crate) fn new(key: TenantKey<QueueName>) -> Self {
        Self {
            key,
            not_before: Instant::now(),
            peak: 0,
            threshold: None,
            overflowed: None,
            dead_end_alarm: AlarmSlot::default(),
            loading: None,
            pacer: None,
            synced_peers: Vec::new(),
        }
    }

    fn reconcile_pacer(&mut self, scope: &Scope) {
        let campaigns = pacer::campaigns(&scope.context.state.read(), &self.key);
        if campaigns.is_empty() {
            self.pacer = None;
        } else if self.pacer.as_ref().is_none_or(|(current, _)| *current != campaigns) {
            let job = scope.spawn(|context| pacer::run(context, self.key.clone(), campaigns.clone()));
            self.pacer = Some((campaigns, job));
        }
    }

    fn check_overflow(&mut self, scope: &Scope, state: &State) {
        let overflowed = Counters::for_queue(state, &self.key).to_stats().overflowed;
        // The first reading is only a baseline, so that a restarted actor raises no alarm for old overflows.
        let has_new_overflow = self.overflowed.replace(overflowed).is_some_and(|before| before < overflowed);
        if has_new_overflow || self.dead_end_alarm.is_raised() {
            self.dead_end_alarm.set(scope, self.key.1.as_str(), dead_end(state, &self.key).map(Alarm::QueueDeadEnd));
        }
    }

    /// Updates and publishes the window. Returns when the next sample is due; `None` while it is being loaded.
    fn update_window(&mut self, scope: &Scope, now: TimeMs) -> Option<TimeMs> {
        let context = &*scope.context;
        let Some(mut window) = context.windows.current(&self.key, now) else {
            if self.loading.as_ref().is_none_or(Job::is_finished) {
                self.loading = Some(
                    scope.spawn(|context| async move { context.effects.load_windows(context.windows.clone()).await }),
                );
            }
            return None;
        };
        let is_due = window.next_sample() <= now;
        if is_due {
            window.push(self.sample(context, now));
        }
        let has_peak = window.raise_peak(std::mem::take(&mut self.peak));
        let (next, peers) = (window.next_sample(), context.peers());
        // Updates are not stored, so a node that has joined or restarted needs the window again.
        if is_due || has_peak || peers != self.synced_peers {
            self.synced_peers = peers;
            context.publish(Update::Window(self.key.clone(), window));
        }
        Some(next)
    }

    fn sample(&self, context: &ActorContext, at: TimeMs) -> Sample {
        let sl_permille = context.effects.service_level(&context.windows, &self.key);
        let state = context.state.read();
        let gauges = Gauges {
            waiting: state.waiting_count(&self.key),
            free: u64::try_from(state.free_agents(&self.key)).unwrap_or(u64::MAX),
            sl_permille,
        };
        Sample { at, counters: Counters::for_queue(&state, &self.key), gauges: Some(gauges) }
    }
}

impl Entity for Queue {
    fn reconcile(&mut self, scope: &Scope) -> Option<Instant> {
        let context = &*scope.context;
        self.peak = self.peak.max(context.state.read().waiting_count(&self.key));
        let has_loaded = self.loading.take_if(|job| job.is_finished()).is_some()
            && context.windows.current(&self.key, context.effects.now()).is_some();
        if Instant::now() < self.not_before && !has_loaded {
            return Some(self.not_before);
        }
        self.not_before = Instant::now() + Duration::from_millis(INTERVAL_MS);
        let now = context.effects.now();
        // Check this before computing the next threshold, because that skips the thresholds that have already passed.
        if self.threshold.is_some_and(|at| at <= now) {
            context.publish(Update::ThresholdExceeded);
        }
        self.threshold = next_threshold(&context.state.read(), &self.key, now);
        self.reconcile_pacer(scope);
        self.check_overflow(scope, &context.state.read());
        // Poll while the alarm is raised: a sign-in or registration clears it, but neither wakes this actor.
        let next = self.update_window(scope, now).filter(|_| !self.dead_end_alarm.is_raised());
        let next = next.unwrap_or(now.plus(INTERVAL_MS));
        let next = self.threshold.map_or(next, |at| at.min(next));
        Some(context.tick_after(Duration::from_millis(next.since(now))))
    }

    fn retire(&mut self, scope: &Scope) -> bool {
        // Publish the window once more, since the actor may be moving to a node that has just started and has no copy.
        let context = &scope.context;
        if let Some(window) = context.windows.current(&self.key, context.effects.now()) {
            context.publish(Update::Window(self.key.clone(), window));
        }
        true
    }
}

/// When the next waiting caller exceeds the target of the queue, or that of the caller's tier.
fn next_threshold(state: &State, queue: &TenantKey<QueueName>, now: TimeMs) -> Option<TimeMs> {
    let site = state.site(&queue.0)?;
    let target_ms = site.queues.get(&queue.1)?.sl_ms;
    let thresholds = state.waiting_calls(queue).filter_map(|call| {
        let entered = call.queue_entry.as_ref()?.entered_at;
        let tier_target_ms = site.tier_spec(call.tier.as_deref()).and_then(|tier| tier.goal_ms);
        Some([target_ms, tier_target_ms.unwrap_or(target_ms)].map(|ms| entered.plus(ms)))
    });
    thresholds.flatten().filter(|at| *at > now).min()
}

/// The unregistered extension to which an unstaffed queue sends its callers.
fn dead_end(state: &State, queue: &TenantKey<QueueName>) -> Option<Extension> {
    let spec = state.site(&queue.0)?.queues.get(&queue.1)?;
    let Some(Target::Extension(extension)) = &spec.treatment.unstaffed else {
        return None;
    };
    let is_unstaffed = state.staffed_agents(queue).unwrap_or(0) == 0;
    let rejection = state.extension_rejection(&(queue.0.clone(), extension.clone()));
    (is_unstaffed && rejection == Some(Cause::NOT_REGISTERED)).then(|| extension.clone())
}
