//! Connects the talks of a dead node ahead of their actors.
//!
//! Most calls that are taken over are two parties who hear each other, and they hear nothing until
//! their legs are resumed. So their sound comes first, for all of them, and on several threads. Dialogs,
//! actors and commits follow afterwards. Only a leg that has moved to another address needs its dialog
//! at once, for the re-INVITE. Ports that are open already ([`super::prewarm`]) only have to be bridged.
//!
//! Nothing is decided here: a talk is connected only if its actor would do just that, and the actor takes
//! each leg as it finds it. Every other call, and every talk that meets any trouble, is left to its actor.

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

/// How long talks wait for their service address to be bound. After that their actors wait for it.
const ADDRESS_AWAITED: Duration = Duration::from_millis(20);
/// The same for a routed address, which takes several netlink requests.
const ROUTED_AWAITED: Duration = Duration::from_millis(100);
/// How often the address is looked for meanwhile.
const ADDRESS_LOOK: Duration = Duration::from_micros(200);
/// How long the announcement of a service address waits for its talks to be connected.
const TALKS_AWAITED: Duration = Duration::from_millis(100);
/// Calls that are worth a thread of their own.
const CALLS_PER_THREAD: usize = 32;
/// More threads would only wait for each other.
const THREADS_MAX: usize = 4;
/// How often it is checked whether the actors have taken the legs.
const TAKEN_LOOK: Duration = Duration::from_millis(50);

/// For each service address, the last epoch whose talks were connected here.
pub(super) type ResumedEpochs = watch::Sender<BTreeMap<IpAddr, u32>>;

/// The mark of a leg that was resumed here, and that its actor has not taken yet.
pub(super) struct FastResumed {
    /// The epoch of its call then.
    epoch: u32,
    /// The service address from which its messages leave.
    face: IpAddr,
    /// Its dialog, unless that is resumed too.
    dialog: Option<Box<StoredDialog>>,
}

impl NodeLegs {
    /// Connects the talks among these calls. `None` if none of them was taken over.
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

    /// Gives a leg to its actor, if it was resumed ahead of it. `None` for any other leg.
    pub(super) fn take_fast_resumed(&self, call: &CallRow, leg: LegId) -> Option<Result<(), ResumeError>> {
        let shared = &self.shared;
        let face = |entry: &mut LegEntry| Some(entry.ahead.as_ref()?.face);
        if !self.is_bound(shared.legs.with_entry(leg, face)??) {
            return Some(Err(ResumeError::Occupied));
        }
        let take = |entry: &mut LegEntry| Some((entry.call, entry.ahead.take()?));
        let (of, ahead) = shared.legs.with_entry(leg, take)??;
        if (of, ahead.epoch) != (call.id, call.epoch) {
            self.discard(leg);
            return None;
        }
        self.check_provisional(call.id);
        let now = shared.state.read().meta.now;
        if !self.bridge_plan(call, now).is_some_and(|plan| plan.legs.contains(&leg)) {
            // The row has changed, and the actor takes it that the leg hears nothing. The engine
            // refuses this only when it is stopping.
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

    /// Connects a call if it is a talk, and returns its legs. The takeover has begun at `began`.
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
        // Open ports get their packets as soon as the address is here.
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

    /// Connects a talk, whose first legs may be `open` already.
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
            // The engine refuses these only when it is stopping.
            for leg in talk.into_iter().filter(|leg| dtmf::can_dial_feature_codes(shared, *leg)) {
                let _ = shared.engine.intercept_feature_codes(leg_key(leg), true);
            }
            let [one, other] = talk.map(leg_key);
            let _ = shared.engine.bridge(one, other);
        }
        for (leg, dialog) in moved {
            // After a failure the leg is gone. Its actor tries again, and reports why.
            let _ = self.resume_dialog(call, leg, dialog);
        }
    }

    /// True while a leg waits for its actor. If no actor will take it, because the leg has ended in the
    /// log or has moved on, it is closed without any message.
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
            let is_same = |entry: &mut LegEntry| mark(entry) == Some((call, epoch));
            self.close(leg, shared.legs.remove_if(leg, is_same));
        }
        is_wanted
    }
}

/// Ends when the talks are connected that have come to this node with an epoch of a service address. The address is
/// announced only then: until the announcement, phones send to the last holder's machine, and its kernel may still
/// relay their sound. A silent node has probably lost its power, so then this ends at once.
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
    // Very many talks take longer. The first of them should not wait for the last.
    let _ = tokio::time::timeout(TALKS_AWAITED, are_connected).await;
}

pub(super) fn cpu_count() -> usize {
    // Finding out means reading several files.
    static COUNT: LazyLock<usize> = LazyLock::new(|| available_parallelism().map_or(1, usize::from));
    *COUNT
}

/// Does `work` for each call, in their order and on up to so many threads. Returns its results in any order.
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
        // After a panic the actors resume what is left.
        results.extend(done.unwrap_or_default());
    }
    results
}

async fn connect_all(shared: Arc<Shared>, mut calls: Vec<CallId>, began: Instant) {
    // The quick ones go first.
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
            node.await_prewarm();
        }
        strowger_media::batch_commands(|| node.connect_one(*call, began))
    });
    let mut legs = talks.await.into_flattened();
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

/// All that the actor of a two-party call would do after resuming its legs.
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
