//! Connects the talks of a dead node ahead of their actors.
//!
//! Most calls that are taken over are two parties who hear each other, and they hear nothing until
//! their legs are resumed. So their sound comes first, for all of them, and on several threads. Dialogs,
//! actors and commits follow afterwards. Only a leg that has moved to another address needs its dialog
//! at once, for the re-INVITE.
//!
//! Nothing is decided here: a talk is connected only if its actor would do just that, and the actor takes
//! each leg as it finds it. Every other call, and every talk that meets any trouble, is left to its actor.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::thread::available_parallelism;
use std::time::{Duration, Instant};

use strowger_actors::ports::{Connecting, Legs};
use strowger_core::call::{CallRow, Observed};
use strowger_core::ids::{CallId, LegId};
use strowger_core::reconcile::{Audio, CallObserved, Effect, LegObserved, Phase, reconcile_plan};
use tokio::task::JoinSet;
use tracing::info;

use super::super::Shared;
use super::super::sound::key_of;
use super::resume::{StoredDialog, Unresumed};
use super::{Entry, NodeLegs, keys, opened};

/// How long talks wait for their service address to be bound. After that their actors wait for it.
const ADDRESS_AWAITED: Duration = Duration::from_millis(20);
/// How often the address is looked for meanwhile.
const ADDRESS_LOOK: Duration = Duration::from_micros(200);
/// Calls that are worth a thread of their own.
const CALLS_PER_THREAD: usize = 32;
/// More threads would only wait for each other.
const THREADS_MAX: usize = 4;
/// How often it is checked whether the actors have taken the legs.
const TAKEN_LOOK: Duration = Duration::from_millis(50);

/// The mark of a leg that was resumed here, and that its actor has not taken yet.
pub(super) struct Ahead {
    /// The epoch of its call then.
    epoch: u32,
    /// Its dialog, unless that is resumed too.
    dialog: Option<Box<StoredDialog>>,
}

/// The calls of one takeover. Each thread takes the next one that is left.
struct Work {
    calls: Vec<CallId>,
    next: AtomicUsize,
    began: Instant,
}

impl NodeLegs {
    /// Connects the talks among these calls. `None` if none of them was taken over.
    pub(super) fn connect_ahead(&self, calls: &[CallId]) -> Option<Connecting> {
        let began = Instant::now();
        let calls: Vec<CallId> = {
            let state = self.shared.state.read();
            let moved = |call: &CallId| state.calls.get(call).is_some_and(|row| row.moved);
            calls.iter().copied().filter(moved).collect()
        };
        if calls.is_empty() {
            return None;
        }
        let next = AtomicUsize::new(0);
        let work = Arc::new(Work { calls, next, began });
        Some(Box::pin(connect_all(Arc::clone(&self.shared), work)))
    }

    /// Gives a leg to its actor, if it was resumed ahead of it. `None` for any other leg.
    pub(super) fn take_ahead(&self, call: &CallRow, leg: LegId) -> Option<Result<(), Unresumed>> {
        let shared = &self.shared;
        let take = |entry: &mut Entry| Some((entry.call, entry.ahead.take()?));
        let (of, ahead) = shared.legs.with(leg, take)??;
        if (of, ahead.epoch) != (call.id, call.epoch) {
            self.forget(leg);
            return None;
        }
        if !talk_of(call).is_some_and(|talk| talk.contains(&leg)) {
            // The row has changed, and the actor takes it that the leg hears nothing. The engine
            // refuses this only when it is stopping.
            let _ = shared.engine.unbridge(key_of(leg));
        }
        let resumed = match ahead.dialog {
            Some(dialog) => self.resume_dialog(call, leg, *dialog),
            None => Ok(()),
        };
        opened(shared, leg);
        Some(resumed)
    }

    /// Connects talks until none is left. Returns their legs.
    fn connect_some(&self, work: &Work) -> Vec<LegId> {
        let shared = &self.shared;
        let mut legs = Vec::new();
        while let Some(call) = work.calls.get(work.next.fetch_add(1, Ordering::Relaxed)) {
            let call = shared.state.read().calls.get(call).cloned();
            let call = call.filter(|call| call.owner == shared.node);
            let Some((talk, call)) = call.as_ref().and_then(talk_of).zip(call) else {
                continue;
            };
            let is_bound = || {
                let endpoint = shared.endpoint();
                endpoint.is_some_and(|endpoint| endpoint.bound_for(call.address).is_some())
            };
            while !is_bound() && work.began.elapsed() < ADDRESS_AWAITED {
                std::thread::sleep(ADDRESS_LOOK);
            }
            if talk.iter().all(|leg| shared.legs.call_of(*leg).is_none()) {
                self.connect(&call, talk);
                legs.extend(talk);
            }
        }
        legs
    }

    fn connect(&self, call: &CallRow, talk: [LegId; 2]) {
        let shared = &self.shared;
        let mut moved = Vec::new();
        let is_whole = talk.into_iter().all(|leg| {
            let Ok((mut entry, dialog)) = self.resume_sound(call, leg, true) else {
                return false;
            };
            let dialog = if entry.moved_at.is_some() {
                moved.push((leg, dialog));
                None
            } else {
                Some(Box::new(dialog))
            };
            let epoch = call.epoch;
            entry.ahead = Some(Ahead { epoch, dialog });
            shared.legs.legs.lock().insert(leg, entry);
            true
        });
        // The engine refuses these only when it is stopping.
        if is_whole {
            for leg in talk.into_iter().filter(|leg| keys::may_dial(shared, *leg)) {
                let _ = shared.engine.hold_codes(key_of(leg), true);
            }
            let [one, other] = talk.map(key_of);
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
        let mark = |entry: &mut Entry| Some((entry.call, entry.ahead.as_ref()?.epoch));
        let Some((call, epoch)) = shared.legs.with(leg, mark).flatten() else {
            return false;
        };
        let is_wanted = shared.state.read().calls.get(&call).is_some_and(|row| {
            let is_live = row.leg(leg).is_some_and(|leg| leg.is_live());
            is_live && (row.owner, row.epoch) == (shared.node, epoch)
        });
        if !is_wanted {
            let is_same = |entry: &mut Entry| mark(entry) == Some((call, epoch));
            self.close(leg, shared.legs.remove_if(leg, is_same));
        }
        is_wanted
    }
}

async fn connect_all(shared: Arc<Shared>, work: Arc<Work>) {
    let processors = available_parallelism().map_or(1, usize::from);
    let threads = work.calls.len().div_ceil(CALLS_PER_THREAD);
    let mut running = JoinSet::new();
    for _ in 0..threads.min(processors).min(THREADS_MAX) {
        let (legs, work) = (NodeLegs::new(Arc::clone(&shared)), Arc::clone(&work));
        running.spawn_blocking(move || legs.connect_some(&work));
    }
    let mut legs = Vec::new();
    while let Some(done) = running.join_next().await {
        // After a panic the actors resume what is left.
        legs.extend(done.unwrap_or_default());
    }
    legs.retain(|leg| shared.legs.call_of(*leg).is_some());
    let (calls, talks) = (work.calls.len(), legs.len() / 2);
    let took_ms = work.began.elapsed().as_secs_f64() * 1_000.0;
    info!(calls, talks, took_ms, "calls are taken over");
    tokio::spawn(async move {
        let node = NodeLegs::new(shared);
        while !legs.is_empty() {
            tokio::time::sleep(TAKEN_LOOK).await;
            legs.retain(|leg| node.waits_for_actor(*leg));
        }
    });
}

/// The two legs of a call, if its actor would resume them, bridge them, and do nothing else. A call that
/// is recorded is none of these: no word may be heard that is not recorded.
fn talk_of(call: &CallRow) -> Option<[LegId; 2]> {
    let resumed = LegObserved {
        known: true,
        phase: Phase::Up,
        announced: true,
        noticed: call.notices(),
        ..LegObserved::default()
    };
    let legs = call.legs.iter();
    let legs = legs.filter(|leg| leg.is_live() && leg.seen == Observed::Answered);
    let legs: BTreeMap<LegId, LegObserved> = legs.map(|leg| (leg.id, resumed.clone())).collect();
    let observed = CallObserved {
        legs,
        ..CallObserved::default()
    };
    match reconcile_plan(Some(call), &observed)[..] {
        [
            Effect::Hear(one, Audio::Bridge(first)),
            Effect::Hear(other, Audio::Bridge(second)),
        ] if (one, other) == (second, first) && observed.legs.len() == 2 => Some([one, other]),
        _ => None,
    }
}
