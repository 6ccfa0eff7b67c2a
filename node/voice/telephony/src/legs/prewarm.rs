//! Pre-warms RTP ports for the calls of a node that is about to be declared down.
//!
//! The cluster needs time to agree that a node has failed: a few milliseconds after a process exit, and a quarter of a
//! second after a host goes silent. Most of the remaining failover work is reading checkpoints and opening ports, so
//! the node that would inherit the calls does that in the meantime.
//!
//! Pre-warming is speculative and sends no RTP or SIP. The legs are not bridged, have no dialog, and are not in the leg
//! table. They receive packets only if the failed process ran on the same host. They are used only if the log assigns
//! this node exactly the predicted call ([`super::fast_resume`]), and are closed otherwise.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::{Mutex, RwLock};
use strowger_cluster::{ClusterEvent, Liveness};
use strowger_model::call::CallRow;
use strowger_model::ids::{CallId, LegId, NodeId};
use tokio::sync::broadcast::error::RecvError;
use tracing::info;

use super::super::Shared;
use super::fast_resume::{bridged_pair, cpu_count, in_parallel};
use super::resume::{ResumeTiming, ResumedLeg};
use super::{LegTable, NodeLegs};

/// How long pre-warmed ports stay open if the node is not declared down.
const KEPT: Duration = Duration::from_secs(1);
/// Interval for closing pre-warmed ports that are no longer needed. Nodes on one host share a port range, so another
/// node may be waiting for them.
const LOOK: Duration = Duration::from_millis(10);

/// The calls that are expected to fail over to this node.
#[derive(Default)]
pub(super) struct Prewarm {
    talks: Mutex<HashMap<CallId, Box<PrewarmedCall>>>,
    /// Read-locked while a call is being pre-warmed.
    opening: RwLock<()>,
    /// When a node was last reported as nearly silent.
    faded_at: Mutex<Option<Instant>>,
}

impl Prewarm {
    /// Whether a node's heartbeats have just stopped, as after a power loss.
    pub(super) fn follows_heartbeat_loss(&self) -> bool {
        self.faded_at.lock().is_some_and(|at| at.elapsed() < KEPT)
    }
}

/// A two-party call that is expected to fail over to this node.
pub(super) struct PrewarmedCall {
    /// The predicted row after the failover.
    pub(super) call: CallRow,
    pub(super) talk: [LegId; 2],
    /// The legs of the pair that could be opened.
    pub(super) legs: Vec<(LegId, ResumedLeg)>,
    /// The owner and epoch before the failover.
    before: (NodeId, u32),
    until: Instant,
}

impl LegTable {
    /// Whether a call has pre-warmed ports on this node.
    pub(super) fn is_prewarmed(&self, call: CallId) -> bool {
        self.foresight.talks.lock().contains_key(&call)
    }

    /// Whether both legs of a call are pre-warmed for exactly this row.
    pub fn is_prewarm_current(&self, call: &CallRow) -> bool {
        let talks = self.foresight.talks.lock();
        let is_ready = |one: &PrewarmedCall| one.legs.len() == one.talk.len() && one.call == *call;
        talks.get(&call.id).is_some_and(|one| is_ready(one))
    }
}

/// Pre-warms for each suspected node failure. Never returns.
pub async fn run_prewarm(shared: Arc<Shared>) {
    let mut events = shared.cluster.events();
    let legs = NodeLegs::new(Arc::clone(&shared));
    // Leave one CPU for Raft, so that pre-warming does not delay the failover decision.
    let threads = cpu_count() - 1;
    loop {
        let has_talks = !shared.legs.foresight.talks.lock().is_empty();
        let event = tokio::select! {
            event = events.recv() => event,
            () = tokio::time::sleep(LOOK), if has_talks => {
                legs.close_useless();
                continue;
            }
        };
        match event {
            Ok(ClusterEvent::Fading { node }) => {
                *shared.legs.foresight.faded_at.lock() = Some(Instant::now());
                get_ready(&shared, NodeId(node), threads).await;
            }
            Ok(ClusterEvent::Liveness { node, liveness: Liveness::Dead { certain: true, .. } }) => {
                get_ready(&shared, NodeId(node), threads).await
            }
            // A lost event only makes the failover slower.
            Ok(_) | Err(RecvError::Lagged(_)) => {}
            Err(RecvError::Closed) => return,
        }
    }
}

async fn get_ready(shared: &Arc<Shared>, node: NodeId, threads: usize) {
    let began = Instant::now();
    let calls = shared.state.read().failover_plan(node, shared.node);
    let legs = NodeLegs::new(Arc::clone(shared));
    let opened = in_parallel(calls, threads, move |&(call, anchor)| {
        let foresight = &legs.shared.legs.foresight;
        let _opening = foresight.opening.read();
        // Checked under the `opening` lock, which guarantees that nothing is pre-warmed after `await_prewarm` for a
        // call that has already moved.
        let is_open = |row: &&CallRow| row.owner == node && !legs.shared.legs.is_prewarmed(call);
        let row = legs.shared.state.read().calls.get(&call).filter(is_open).cloned();
        let mut row = row.filter(|_| legs.has_ports_to_spare())?;
        let before = (row.owner, row.epoch);
        row.move_to(anchor);
        let foreseen = legs.open_talk(row, before)?;
        foresight.talks.lock().insert(call, foreseen);
        Some(())
    });
    let talks = opened.await.len();
    if talks > 0 {
        let took_ms = began.elapsed().as_secs_f64() * 1_000.0;
        info!(%node, talks, took_ms, "RTP ports pre-warmed for the calls of a suspected failed node");
    }
}

impl NodeLegs {
    /// Waits for pre-warming in progress. No call that this node owns is pre-warmed afterwards.
    pub(super) fn await_prewarm(&self) {
        drop(self.shared.legs.foresight.opening.write());
    }

    /// Takes a pre-warmed call if its row matches the prediction. Otherwise closes its legs.
    pub(super) fn take_prewarmed(&self, call: CallId) -> Option<Box<PrewarmedCall>> {
        let foreseen = self.shared.legs.foresight.talks.lock().remove(&call)?;
        if self.shared.state.read().calls.get(&call) == Some(&foreseen.call) {
            return Some(foreseen);
        }
        self.close_foreseen(*foreseen);
        None
    }

    /// Closes a call's pre-warmed legs, if any, so that its actor can open them.
    pub(super) fn discard_prewarmed(&self, call: CallId) {
        let foreseen = self.shared.legs.foresight.talks.lock().remove(&call);
        if let Some(foreseen) = foreseen {
            self.close_foreseen(*foreseen);
        }
    }

    /// Speculation must not use up ports that real calls need.
    fn has_ports_to_spare(&self) -> bool {
        let (engine, state) = (&self.shared.engine, self.shared.state.read());
        // Behind a public address, the port range is divided among the service addresses.
        let is_divided = state.sites.values().any(|row| row.site.public.is_some());
        let parts = if is_divided { state.addresses.len() } else { 1 };
        engine.ports_in_use() * parts * 2 < engine.ports_per_address()
    }

    /// `None` if this is not a two-party call, or none of its legs can be opened yet.
    fn open_talk(&self, call: CallRow, before: (NodeId, u32)) -> Option<Box<PrewarmedCall>> {
        let talk = bridged_pair(&call)?;
        let when = ResumeTiming::BeforeDeathOf(before.0);
        let open = |leg| Some((leg, self.resume_media(&call, leg, when).ok()?));
        // Stop at the first failure, because `resume_and_bridge` matches the open legs to the pair by position.
        let legs: Vec<_> = talk.into_iter().map_while(open).collect();
        (!legs.is_empty()).then(|| Box::new(PrewarmedCall { call, talk, legs, before, until: Instant::now() + KEPT }))
    }

    /// Closes pre-warmed calls that have ended, moved to another node, or expired.
    fn close_useless(&self) {
        let shared = &self.shared;
        let useless: Vec<Box<PrewarmedCall>> = {
            let (state, now) = (shared.state.read(), Instant::now());
            let is_useless = |call: &CallId, foreseen: &mut Box<PrewarmedCall>| {
                // The failover may already be committed while fast resume has not taken the call yet.
                let expected = [foreseen.before, (shared.node, foreseen.call.epoch)];
                let row = state.calls.get(call);
                now >= foreseen.until || row.is_none_or(|row| !expected.contains(&(row.owner, row.epoch)))
            };
            let mut talks = shared.legs.foresight.talks.lock();
            talks.extract_if(is_useless).map(|(_, one)| one).collect()
        };
        for foreseen in useless {
            self.close_foreseen(*foreseen);
        }
    }

    fn close_foreseen(&self, foreseen: PrewarmedCall) {
        for (leg, resumed) in foreseen.legs {
            self.close(leg, Some(resumed.entry));
        }
        // The same ports may be needed again immediately.
        self.shared.engine.wake_workers();
    }
}
