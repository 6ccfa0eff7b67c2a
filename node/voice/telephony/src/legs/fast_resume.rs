//! Bridges the calls of a failed node before their actors start.
//!
//! Most calls in a failover are two-party calls, and they have no audio until their legs are resumed. So media is
//! restored first, for all of them and on several threads; dialogs, actors and commits follow. Only a leg that has
//! moved to another address needs its dialog immediately, for the re-INVITE. Pre-warmed ports ([`super::prewarm`]) only
//! have to be bridged.
//!
//! This module makes no decisions: it bridges a call only if the actor would do exactly that, and the actor adopts each
//! leg in whatever state it is. All other calls, and any that hit an error, are left to their actors.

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
const ADDRESS_AWAITED: Duration = Duration::from_millis(20);
/// The bind timeout for a routed address, which takes several netlink requests.
const ROUTED_AWAITED: Duration = Duration::from_millis(100);
const ADDRESS_LOOK: Duration = Duration::from_micros(200);
/// Maximum delay of a service address announcement while its calls are being bridged.
const TALKS_AWAITED: Duration = Duration::from_millis(100);
/// Number of calls that justifies another thread.
const CALLS_PER_THREAD: usize = 32;
/// More threads would only add contention.
const THREADS_MAX: usize = 4;
/// Interval for checking whether the actors have adopted the legs.
const TAKEN_LOOK: Duration = Duration::from_millis(50);

/// The latest epoch of each service address whose calls were resumed on this node.
pub(super) type ResumedEpochs = watch::Sender<BTreeMap<IpAddr, u32>>;

/// Marks a fast-resumed leg that its actor has not adopted yet.
pub(super) struct FastResumed {
    /// The call's epoch when the leg was resumed.
    epoch: u32,
    /// The service address that its SIP messages are sent from.
    face: IpAddr,
    /// The stored dialog; `None` if it has already been resumed.
    dialog: Option<Box<StoredDialog>>,
}

impl NodeLegs {
    /// Bridges the two-party calls among `calls`. `None` if none of them has failed over.
    pub(super) fn fast_resume(&self, calls: &[CallId]) -> Option<ReconnectFuture> {
        let began = Instant::now();
        let calls: Vec<CallId> = {
            let state = self.shared.state.read();
            let moved = |call: &CallId| state.calls.get(call).is_some_and(|row| row.moved);
            calls.iter().copied().filter(moved).collect()
        };
        if calls.is_empty() {
            return None;
        }
        let shared = Arc::clone(&self.shared);
        Some(Box::pin(connect_all(shared, calls, began)))
    }

    /// Hands a fast-resumed leg over to its actor. `None` for any other leg.
    pub(super) fn take_fast_resumed(&self, call: &CallRow, leg: LegId) -> Option<Result<(), ResumeError>> {
        let shared = &self.shared;
        let face = |entry: &mut LegEntry| Some(entry.ahead.as_ref()?.face);
        if !self.is_bound(shared.legs.with_entry(leg, face)??) {
            return Some(Err(ResumeError::Occupied));
        }
        let take = |entry: &mut LegEntry| Some((entry.call, entry.ahead.take()?));
        let (of, ahead) = shared.legs.with_entry(leg, take)??;
        if (of, ahead.epoch) != (call.id, call.epoch) {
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
        let resumed = match ahead.dialog {
            Some(dialog) => self.resume_dialog(call, leg, dialog),
            None => Ok(()),
        };
        on_actor_started(shared, leg);
        Some(resumed)
    }

    /// The plan for a call that has failed over to this node, at log time `now`.
    pub(super) fn bridge_plan(&self, call: &CallRow, now: TimeMs) -> Option<BridgePlan> {
        BridgePlan::of(call, |leg| self.has_heard_notice(call, leg, now))
    }

    /// Bridges a call if it has two parties, and returns its legs. `started` is when the failover began.
    fn connect_one(&self, call: CallId, began: Instant) -> Option<[LegId; 2]> {
        let shared = &self.shared;
        let (call, talk, open) = if let Some(foreseen) = self.take_prewarmed(call) {
            (foreseen.call, foreseen.talk, foreseen.legs)
        } else {
            let call = shared.state.read().calls.get(&call).cloned();
            let call = call.filter(|call| call.owner == shared.node)?;
            let talk = bridged_pair(&call)?;
            (call, talk, Vec::new())
        };
        // Pre-warmed ports receive packets as soon as the address is bound.
        let stays = |(_, leg): &&(LegId, ResumedLeg)| leg.entry.moved_at.is_none();
        if open.iter().filter(stays).count() < talk.len() {
            self.await_address(call.address, began);
        }
        if talk.iter().any(|leg| shared.legs.call_of(*leg).is_some()) {
            for (leg, resumed) in open {
                self.close(leg, Some(resumed.entry));
            }
            return None;
        }
        self.connect(&call, talk, open);
        Some(talk)
    }

    fn lacks_routed_member(&self, address: IpAddr) -> bool {
        let group: Vec<IpAddr> = self
            .shared
            .state
            .read()
            .group_members(address)
            .filter(|row| row.routed && row.trouble.is_none())
            .map(|row| row.address)
            .collect();
        !group.iter().all(|member| self.is_bound(*member))
    }

    fn await_address(&self, address: IpAddr, began: Instant) {
        let group: Vec<IpAddr> = self
            .shared
            .state
            .read()
            .group_members(address)
            .filter(|row| row.trouble.is_none())
            .map(|row| row.address)
            .collect();
        while !group.iter().all(|one| self.is_bound(*one)) && began.elapsed() < ADDRESS_AWAITED {
            std::thread::sleep(ADDRESS_LOOK);
        }
    }

    /// Resumes and bridges a pair of legs. `open_legs` holds those that are already open, in order.
    fn connect(&self, call: &CallRow, talk: [LegId; 2], open: Vec<(LegId, ResumedLeg)>) {
        let shared = &self.shared;
        let mut open = open.into_iter().map(|(_, resumed)| resumed);
        let mut moved = Vec::new();
        let is_whole = talk.into_iter().all(|leg| {
            let resume = || self.resume_media(call, leg, ResumeTiming::Patiently).ok();
            let Some(ResumedLeg { mut entry, dialog }) = open.next().or_else(resume) else {
                return false;
            };
            let (epoch, face) = (call.epoch, dialog.face);
            let dialog = if entry.moved_at.is_some() && self.is_bound(face) {
                moved.push((leg, dialog));
                None
            } else {
                Some(dialog)
            };
            entry.ahead = Some(FastResumed { epoch, face, dialog });
            shared.legs.insert(leg, entry);
            true
        });
        let now = shared.state.read().meta.now;
        // Without a plan, the actor has to repeat the recording notice first.
        if is_whole && let Some(plan) = self.bridge_plan(call, now) {
            // Before the bridge, so that all relayed audio is recorded.
            if let Some(recording) = plan.recording {
                self.record_provisionally(call.id, recording);
            }
            // These fail only if the engine is stopping.
            for leg in talk.into_iter().filter(|leg| dtmf::can_dial_feature_codes(shared, *leg)) {
                let _ = shared.engine.intercept_feature_codes(leg_key(leg), true);
            }
            let [one, other] = talk.map(leg_key);
            let _ = shared.engine.bridge(one, other);
        }
        for (leg, dialog) in moved {
            // A failure removes the leg; its actor retries and reports the error.
            let _ = self.resume_dialog(call, leg, dialog);
        }
    }

    /// Whether a leg still awaits adoption by its actor. If the leg has ended in the log or moved to another owner, it
    /// is closed without signalling.
    fn waits_for_actor(&self, leg: LegId) -> bool {
        let shared = &self.shared;
        let mark = |entry: &mut LegEntry| Some((entry.call, entry.ahead.as_ref()?.epoch));
        let Some((call, epoch)) = shared.legs.with_entry(leg, mark).flatten() else {
            return false;
        };
        let is_wanted = shared.state.read().calls.get(&call).is_some_and(|row| {
            let is_live = row.leg(leg).is_some_and(|leg| leg.is_live());
            is_live && (row.owner, row.epoch) == (shared.node, epoch)
        });
        if !is_wanted {
            // Rechecked under the lock, because an actor may have adopted or replaced the leg in the meantime.
            let is_same = |entry: &mut LegEntry| mark(entry) == Some((call, epoch));
            self.close(leg, shared.legs.remove_if(leg, is_same));
        }
        is_wanted
    }
}

/// Waits until the calls that failed over with this epoch of a service address are bridged. The address is announced
/// only afterwards: until then phones send to the previous holder's host, whose kernel may still relay their RTP. After
/// a heartbeat loss that host has probably lost power, so this returns immediately.
pub(crate) async fn wait_resumed(shared: Arc<Shared>, address: IpAddr, epoch: u32) {
    let (address, epoch) = {
        let state = shared.state.read();
        let lead = state.addresses.get(&state.primary_address(address));
        lead.filter(|lead| lead.address != address).map_or((address, epoch), |lead| (lead.address, lead.epoch))
    };
    let has_come = |call: &CallRow| (call.address, call.address_epoch) == (address, epoch);
    let is_talk = |call: &CallRow| call.moved && has_come(call) && bridged_pair(call).is_some();
    if shared.legs.foresight.follows_heartbeat_loss() || !shared.state.read().calls.values().any(is_talk) {
        return;
    }
    let mut connected = shared.legs.connected.subscribe();
    let are_connected = connected.wait_for(|all| all.get(&address) >= Some(&epoch));
    // Bounded, so that in a large failover the first calls do not wait for the last.
    let _ = tokio::time::timeout(TALKS_AWAITED, are_connected).await;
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
    let worth = calls.len().div_ceil(CALLS_PER_THREAD);
    let all = Arc::new((calls, AtomicUsize::new(0), work));
    let mut running = JoinSet::new();
    for _ in 0..worth.min(threads.clamp(1, THREADS_MAX)) {
        let all = Arc::clone(&all);
        running.spawn_blocking(move || {
            let (calls, next, work) = &*all;
            let own = std::iter::from_fn(|| calls.get(next.fetch_add(1, Ordering::Relaxed)));
            own.filter_map(work).collect::<Vec<R>>()
        });
    }
    let mut results = Vec::new();
    while let Some(done) = running.join_next().await {
        // If a worker panics, the actors resume the remaining calls.
        results.extend(done.unwrap_or_default());
    }
    results
}

async fn connect_all(shared: Arc<Shared>, mut calls: Vec<CallId>, began: Instant) {
    // Pre-warmed calls are the fastest to resume, so they go first.
    let is_later = |call: &CallId| !shared.legs.is_prewarmed(*call);
    calls.sort_by_cached_key(is_later);
    let foreseen = calls.partition_point(|call| !is_later(call));
    let anchors: BTreeMap<IpAddr, u32> = {
        let state = shared.state.read();
        let rows = calls.iter().filter_map(|call| state.calls.get(call));
        rows.map(|row| (row.address, row.address_epoch)).collect()
    };
    let (count, node) = (calls.len(), NodeLegs::new(Arc::clone(&shared)));
    // Actors that poll for an address would starve the task that acquires it.
    while anchors.keys().any(|address| node.lacks_routed_member(*address)) && began.elapsed() < ROUTED_AWAITED {
        tokio::time::sleep(ADDRESS_LOOK).await;
    }
    let talks = in_parallel(calls, cpu_count(), move |call| {
        if !node.shared.legs.is_prewarmed(*call) {
            // This call's pre-warming may still be in progress, and would hold the ports that it needs.
            node.await_prewarm();
        }
        strowger_media::batch_commands(|| node.connect_one(*call, began))
    });
    let mut legs = talks.await.into_flattened();
    // `batch_commands` suppressed the wake-ups, each of which would have preempted the resuming thread.
    shared.engine.wake_workers();
    shared.legs.connected.send_modify(|all| all.extend(anchors));
    legs.retain(|leg| shared.legs.call_of(*leg).is_some());
    let (calls, talks) = (count, legs.len() / 2);
    let took_ms = began.elapsed().as_secs_f64() * 1_000.0;
    info!(calls, talks, foreseen, took_ms, "calls failed over to this node");
    task::spawn(async move {
        let node = NodeLegs::new(shared);
        while !legs.is_empty() {
            tokio::time::sleep(TAKEN_LOOK).await;
            legs.retain(|leg| node.waits_for_actor(*leg));
        }
    });
}

/// The two legs of a call that fast resume will bridge, provided that both have heard any recording notice by then.
pub(super) fn bridged_pair(call: &CallRow) -> Option<[LegId; 2]> {
    BridgePlan::of(call, |_| true).map(|plan| plan.legs)
}

/// The effects that the actor of a two-party call would execute after resuming its legs.
pub(super) struct BridgePlan {
    pub(super) legs: [LegId; 2],
    pub(super) recording: Option<RecordedLegs>,
}

impl BridgePlan {
    /// `None` if the actor would do anything else.
    fn of(call: &CallRow, has_heard_notice: impl Fn(LegId) -> bool) -> Option<Self> {
        let resumed = |leg| LegObserved {
            known: true,
            phase: LegPhase::Up,
            announced: true,
            informed: has_heard_notice(leg),
            noticed: call.join_leave_tones(),
            ..LegObserved::default()
        };
        let legs = call.legs.iter();
        let legs = legs.filter(|leg| leg.is_live() && leg.seen == ObservedLegState::Answered);
        let observed =
            CallObserved { legs: legs.map(|leg| (leg.id, resumed(leg.id))).collect(), ..CallObserved::default() };
        let effects = reconcile_plan(Some(call), &observed);
        let (recording, audio) = match effects.as_slice() {
            [Effect::Record(recording), audio @ ..] => (recording.clone(), audio),
            audio => (None, audio),
        };
        match *audio {
            [Effect::Hear(one, Audio::Bridge(first)), Effect::Hear(other, Audio::Bridge(second))]
                if (one, other) == (second, first) && observed.legs.len() == 2 =>
            {
                Some(Self { legs: [one, other], recording })
            }
            _ => None,
        }
    }
}
