//! Bridges the calls of a failed node before their actors start.
//!
//! Most calls in a failover are two-party calls, and they have no audio until their legs are resumed. So media is
//! restored first, for all of them and on several threads; dialogs, actors and commits follow. Only a leg that has
//! moved to another address needs its dialog immediately, for the re-INVITE. Pre-warmed ports ([`super::prewarm`]) only
//! have to be bridged.
//!
//! This is purely an optimisation: a call is bridged only if its actor would do exactly the same, and the actor later
//! adopts each leg in its current state. All other calls, and any that hit an error, are left to their actors.
//!
//! A recording starts before its bridge. Music, conferences, secure DTMF capture, audio streams and interrupted
//! recording notices always wait for their actors.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, LazyLock};
use std::thread::available_parallelism;
use std::time::{Duration, Instant};

use strowger_actors::ports::{Legs, ReconnectFuture};
use strowger_model::call::reconcile::{Audio, CallObserved, Effect, LegObserved, LegPhase, reconcile_plan};
use strowger_model::call::{CallRow, ObservedLegState};
use strowger_model::ids::{CallId, LegId};
use strowger_model::recording::RecordedLegs;
use strowger_model::time::TimeMs;
use strowger_supervisor::task;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tracing::info;

use super::super::Shared;
use super::resume::{ResumeError, ResumeTiming, ResumedLeg, StoredDialog};
use super::{LegEntry, NodeLegs, dtmf, on_actor_started};
use crate::audio::playback::leg_key;

/// How long to wait for the service address to be bound. After that, the call actors wait for it.
const ADDRESS_BIND_TIMEOUT: Duration = Duration::from_millis(20);
/// The bind timeout for a routed address, which takes several netlink requests.
const ROUTED_BIND_TIMEOUT: Duration = Duration::from_millis(100);
const ADDRESS_POLL_INTERVAL: Duration = Duration::from_micros(200);
/// Maximum delay of a service address announcement while its calls are being bridged.
const RESUME_TIMEOUT: Duration = Duration::from_millis(100);
/// Number of calls that justifies another thread.
const CALLS_PER_THREAD: usize = 32;
/// More threads would only add contention.
const THREADS_MAX: usize = 4;
/// Interval for checking whether the actors have adopted the legs.
const ADOPTION_POLL_INTERVAL: Duration = Duration::from_millis(50);

/// The latest epoch of each service address whose calls were resumed on this node.
pub(super) type ResumedEpochs = watch::Sender<BTreeMap<IpAddr, u32>>;

/// Marks a fast-resumed leg that its actor has not adopted yet.
pub(super) struct FastResumed {
    /// The call's epoch when the leg was resumed.
    epoch: u32,
    /// The service address that its SIP messages are sent from.
    local_address: IpAddr,
    /// The stored dialog; `None` if it has already been resumed.
    dialog: Option<Box<StoredDialog>>,
}

impl NodeLegs {
    /// Bridges the two-party calls among `calls`. `None` if none of them has failed over.
    pub(super) fn fast_resume(&self, calls: &[CallId]) -> Option<ReconnectFuture> {
        let started = Instant::now();
        let calls: Vec<CallId> = {
            let state = self.shared.state.read();
            let moved = |call: &CallId| state.calls.get(call).is_some_and(|row| row.moved);
            calls.iter().copied().filter(moved).collect()
        };
        if calls.is_empty() {
            return None;
        }
        let shared = Arc::clone(&self.shared);
        Some(Box::pin(resume_all(shared, calls, started)))
    }

    /// Hands a fast-resumed leg over to its actor. `None` for any other leg.
    pub(super) fn take_fast_resumed(&self, call: &CallRow, leg: LegId) -> Option<Result<(), ResumeError>> {
        let shared = &self.shared;
        let local_address = |entry: &mut LegEntry| Some(entry.fast_resumed.as_ref()?.local_address);
        if !self.is_bound(shared.legs.with_entry(leg, local_address)??) {
            return Some(Err(ResumeError::Occupied));
        }
        let take = |entry: &mut LegEntry| Some((entry.call, entry.fast_resumed.take()?));
        let (call_id, fast_resumed) = shared.legs.with_entry(leg, take)??;
        if (call_id, fast_resumed.epoch) != (call.id, call.epoch) {
            // The leg was resumed for another call or epoch, so the actor resumes it afresh from the current row.
            self.discard(leg);
            return None;
        }
        self.check_provisional(call.id);
        let now = shared.state.read().meta.now;
        if !self.bridge_plan(call, now).is_some_and(|plan| plan.legs.contains(&leg)) {
            // The row has changed, and the actor assumes that the leg is unbridged. This fails only if the engine is
            // stopping.
            let _ = shared.engine.unbridge(leg_key(leg));
        }
        let resumed = match fast_resumed.dialog {
            Some(dialog) => self.resume_dialog(call, leg, dialog),
            None => Ok(()),
        };
        on_actor_started(shared, leg);
        Some(resumed)
    }

    /// The plan for a call that has failed over to this node, at log time `now`.
    pub(super) fn bridge_plan(&self, call: &CallRow, now: TimeMs) -> Option<BridgePlan> {
        BridgePlan::for_call(call, |leg| self.has_heard_notice(call, leg, now))
    }

    /// Bridges a call if it has two parties. Returns its legs, and whether it used pre-warmed ports. `started` is when the
    /// failover began.
    fn resume_call(&self, call: CallId, started: Instant) -> Option<([LegId; 2], bool)> {
        let shared = &self.shared;
        let (call, pair, open_legs) = if let Some(prewarmed) = self.take_prewarmed(call) {
            (prewarmed.call, prewarmed.pair, prewarmed.legs)
        } else {
            let call = shared.state.read().calls.get(&call).cloned();
            let call = call.filter(|call| call.owner == shared.node)?;
            let pair = bridged_pair(&call)?;
            (call, pair, Vec::new())
        };
        // Pre-warmed ports receive packets as soon as the address is bound.
        let keeps_address = |(_, leg): &&(LegId, ResumedLeg)| leg.entry.moved_at.is_none();
        if open_legs.iter().filter(keeps_address).count() < pair.len() {
            self.await_address(call.address, started);
        }
        if pair.iter().any(|leg| shared.legs.call_of(*leg).is_some()) {
            for (leg, resumed) in open_legs {
                self.close(leg, Some(resumed.entry));
            }
            return None;
        }
        let was_prewarmed = !open_legs.is_empty();
        self.resume_and_bridge(&call, pair, open_legs);
        Some((pair, was_prewarmed))
    }

    fn lacks_routed_member(&self, address: IpAddr) -> bool {
        let group: Vec<IpAddr> = self
            .shared
            .state
            .read()
            .group_members(address)
            .filter(|row| row.routed && row.holder_error.is_none())
            .map(|row| row.address)
            .collect();
        !group.iter().all(|member| self.is_bound(*member))
    }

    fn await_address(&self, address: IpAddr, started: Instant) {
        let group: Vec<IpAddr> = self
            .shared
            .state
            .read()
            .group_members(address)
            .filter(|row| row.holder_error.is_none())
            .map(|row| row.address)
            .collect();
        while !group.iter().all(|address| self.is_bound(*address)) && started.elapsed() < ADDRESS_BIND_TIMEOUT {
            std::thread::sleep(ADDRESS_POLL_INTERVAL);
        }
    }

    /// Resumes and bridges a pair of legs. `open_legs` holds those that are already open, in order.
    fn resume_and_bridge(&self, call: &CallRow, pair: [LegId; 2], open_legs: Vec<(LegId, ResumedLeg)>) {
        let shared = &self.shared;
        let mut open_legs = open_legs.into_iter().map(|(_, resumed)| resumed);
        let mut moved = Vec::new();
        let is_complete = pair.into_iter().all(|leg| {
            let resume = || self.resume_media(call, leg, ResumeTiming::Retryable).ok();
            let Some(ResumedLeg { mut entry, dialog }) = open_legs.next().or_else(resume) else {
                return false;
            };
            let (epoch, local_address) = (call.epoch, dialog.local_address);
            let dialog = if entry.moved_at.is_some() && self.is_bound(local_address) {
                moved.push((leg, dialog));
                None
            } else {
                Some(dialog)
            };
            entry.fast_resumed = Some(FastResumed { epoch, local_address, dialog });
            shared.legs.insert(leg, entry);
            true
        });
        let now = shared.state.read().meta.now;
        // Without a plan, the actor has to repeat the recording notice first.
        if is_complete && let Some(plan) = self.bridge_plan(call, now) {
            // Before the bridge, so that all relayed audio is recorded.
            if let Some(recording) = plan.recording {
                self.record_provisionally(call.id, recording);
            }
            // These fail only if the engine is stopping.
            for leg in pair.into_iter().filter(|leg| dtmf::can_dial_feature_codes(shared, *leg)) {
                let _ = shared.engine.intercept_feature_codes(leg_key(leg), true);
            }
            let [key, other] = pair.map(leg_key);
            let _ = shared.engine.bridge(key, other);
        }
        for (leg, dialog) in moved {
            // A failure removes the leg; its actor retries and reports the error.
            let _ = self.resume_dialog(call, leg, dialog);
        }
    }

    /// Whether a leg still awaits adoption by its actor. If the leg has ended in the log or moved to another owner, it
    /// is closed without signalling.
    fn awaits_adoption(&self, leg: LegId) -> bool {
        let shared = &self.shared;
        let call_epoch = |entry: &mut LegEntry| Some((entry.call, entry.fast_resumed.as_ref()?.epoch));
        let Some((call, epoch)) = shared.legs.with_entry(leg, call_epoch).flatten() else {
            return false;
        };
        let is_current = shared.state.read().calls.get(&call).is_some_and(|row| {
            let is_live = row.leg(leg).is_some_and(|leg| leg.is_live());
            is_live && (row.owner, row.epoch) == (shared.node, epoch)
        });
        if !is_current {
            // Rechecked under the lock, because an actor may have adopted or replaced the leg in the meantime.
            let is_same = |entry: &mut LegEntry| call_epoch(entry) == Some((call, epoch));
            self.close(leg, shared.legs.remove_if(leg, is_same));
        }
        is_current
    }
}

/// Waits until the calls that failed over with this epoch of a service address are bridged. The address is announced
/// only afterwards, because until then phones send to the previous holder's host, whose kernel may still be relaying
/// their RTP. Returns immediately if the failover was triggered by lost heartbeats, since that host has then probably
/// lost power.
pub(crate) async fn wait_resumed(shared: Arc<Shared>, address: IpAddr, epoch: u32) {
    let (address, epoch) = {
        let state = shared.state.read();
        let primary = state.addresses.get(&state.primary_address(address));
        primary
            .filter(|primary| primary.address != address)
            .map_or((address, epoch), |primary| (primary.address, primary.epoch))
    };
    let is_in_epoch = |call: &CallRow| (call.address, call.address_epoch) == (address, epoch);
    let is_bridgeable = |call: &CallRow| call.moved && is_in_epoch(call) && bridged_pair(call).is_some();
    if shared.legs.prewarm.follows_heartbeat_loss() || !shared.state.read().calls.values().any(is_bridgeable) {
        return;
    }
    let mut epochs = shared.legs.resumed_epochs.subscribe();
    let resumed = epochs.wait_for(|latest| latest.get(&address) >= Some(&epoch));
    // Bounded, so that in a large failover the first calls do not wait for the last.
    let _ = tokio::time::timeout(RESUME_TIMEOUT, resumed).await;
}

pub(super) fn cpu_count() -> usize {
    // Cached, because the query reads several files.
    static COUNT: LazyLock<usize> = LazyLock::new(|| available_parallelism().map_or(1, usize::from));
    *COUNT
}

/// Runs `work` on each call, in order, on up to `threads` threads. The results are unordered.
pub(super) async fn in_parallel<C, R>(
    calls: Vec<C>,
    threads: usize,
    work: impl Fn(&C) -> Option<R> + Send + Sync + 'static,
) -> Vec<R>
where
    C: Send + Sync + 'static,
    R: Send + 'static,
{
    let useful_threads = calls.len().div_ceil(CALLS_PER_THREAD);
    let job = Arc::new((calls, AtomicUsize::new(0), work));
    let mut running = JoinSet::new();
    for _ in 0..useful_threads.min(threads.clamp(1, THREADS_MAX)) {
        let job = Arc::clone(&job);
        running.spawn_blocking(move || {
            let (calls, next, work) = &*job;
            let claimed = std::iter::from_fn(|| calls.get(next.fetch_add(1, Ordering::Relaxed)));
            claimed.filter_map(work).collect::<Vec<R>>()
        });
    }
    let mut results = Vec::new();
    while let Some(done) = running.join_next().await {
        // If a worker panics, the actors resume the remaining calls.
        results.extend(done.unwrap_or_default());
    }
    results
}

async fn resume_all(shared: Arc<Shared>, mut calls: Vec<CallId>, started: Instant) {
    // Pre-warmed calls are the fastest to resume, so they go first.
    calls.sort_by_cached_key(|call| !shared.legs.is_prewarmed(*call));
    let address_epochs: BTreeMap<IpAddr, u32> = {
        let state = shared.state.read();
        let rows = calls.iter().filter_map(|call| state.calls.get(call));
        rows.map(|row| (row.address, row.address_epoch)).collect()
    };
    let (count, node_legs) = (calls.len(), NodeLegs::new(Arc::clone(&shared)));
    // Actors that poll for an address would starve the task that acquires it.
    while address_epochs.keys().any(|address| node_legs.lacks_routed_member(*address))
        && started.elapsed() < ROUTED_BIND_TIMEOUT
    {
        tokio::time::sleep(ADDRESS_POLL_INTERVAL).await;
    }
    let bridged = in_parallel(calls, cpu_count(), move |call| {
        if !node_legs.shared.legs.is_prewarmed(*call) {
            // This call's pre-warming may still be in progress, and would hold the ports that it needs.
            node_legs.await_prewarm();
        }
        strowger_media::batch_commands(|| node_legs.resume_call(*call, started))
    });
    let resumed = bridged.await;
    // `batch_commands` suppressed the wake-ups, each of which would have preempted the resuming thread.
    shared.engine.wake_workers();
    shared.legs.resumed_epochs.send_modify(|epochs| epochs.extend(address_epochs));
    let prewarmed = resumed.iter().filter(|(_, was_prewarmed)| *was_prewarmed).count();
    let legs = resumed.into_iter().flat_map(|(pair, _)| pair);
    let mut legs: Vec<LegId> = legs.filter(|leg| shared.legs.call_of(*leg).is_some()).collect();
    let (calls, bridged) = (count, legs.len() / 2);
    let took_ms = started.elapsed().as_secs_f64() * 1_000.0;
    info!(calls, bridged, prewarmed, took_ms, "calls failed over to this node");
    task::spawn(async move {
        let node_legs = NodeLegs::new(shared);
        while !legs.is_empty() {
            tokio::time::sleep(ADOPTION_POLL_INTERVAL).await;
            legs.retain(|leg| node_legs.awaits_adoption(*leg));
        }
    });
}

/// The two legs of a call that fast resume will bridge, provided that both have heard any recording notice by then.
pub(super) fn bridged_pair(call: &CallRow) -> Option<[LegId; 2]> {
    BridgePlan::for_call(call, |_| true).map(|plan| plan.legs)
}

/// The effects that the actor of a two-party call would execute after resuming its legs.
pub(super) struct BridgePlan {
    pub(super) legs: [LegId; 2],
    pub(super) recording: Option<RecordedLegs>,
}

impl BridgePlan {
    /// `None` if the actor would do anything else.
    fn for_call(call: &CallRow, has_heard_notice: impl Fn(LegId) -> bool) -> Option<Self> {
        let resumed = |leg| LegObserved {
            is_resumed: true,
            phase: LegPhase::Up,
            announced: true,
            played_recording_notice: has_heard_notice(leg),
            last_conference_tone: call.join_leave_tones(),
            ..LegObserved::default()
        };
        let legs = call.legs.iter();
        let legs = legs.filter(|leg| leg.is_live() && leg.observed == ObservedLegState::Answered);
        let observed =
            CallObserved { legs: legs.map(|leg| (leg.id, resumed(leg.id))).collect(), ..CallObserved::default() };
        let effects = reconcile_plan(Some(call), &observed);
        let (recording, audio) = match effects.as_slice() {
            [Effect::Record(recording), audio @ ..] => (recording.clone(), audio),
            audio => (None, audio),
        };
        match *audio {
            [Effect::SetAudio(id, Audio::Bridge(first)), Effect::SetAudio(other, Audio::Bridge(second))]
                if (id, other) == (second, first) && observed.legs.len() == 2 =>
            {
                Some(Self { legs: [id, other], recording })
            }
            _ => None,
        }
    }
}
