//! Pre-warms RTP ports for the calls of a node that is about to be declared down.
//!
//! The cluster needs time to agree that a node has failed: a few milliseconds after a process exit, and a quarter of a
//! second after a host goes silent. Most of the remaining failover work is reading checkpoints and opening ports, so
//! the node that would inherit the calls does that in the meantime.
//!
//! Pre-warming is speculative and sends no RTP or SIP. The legs are not bridged, have no dialog, and are not in the leg
//! table. They receive packets only if the failed process ran on the same host. They are used only if the log assigns
//! this node exactly the predicted call ([`super::fast_resume`]), and are closed otherwise.
//!
//! It starts after a crash, or 90 ms before a silent node can be reported, and only while less than half of this node's
//! ports are in use. Unconfirmed ports are closed within a second.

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
const PREWARM_TTL: Duration = Duration::from_secs(1);
/// Interval for closing pre-warmed ports that are no longer needed. Nodes on one host share a port range, so another
/// node may be waiting for them.
const SWEEP_INTERVAL: Duration = Duration::from_millis(10);

/// The calls that are expected to fail over to this node.
#[derive(Default)]
pub(super) struct Prewarm {
    calls: Mutex<HashMap<CallId, Box<PrewarmedCall>>>,
    /// Read-locked while a call is being pre-warmed.
    opening: RwLock<()>,
    /// When a node was last reported as close to its heartbeat timeout.
    heartbeat_lost_at: Mutex<Option<Instant>>,
}

impl Prewarm {
    /// Whether a node's heartbeats have just stopped, as after a power loss.
    pub(super) fn follows_heartbeat_loss(&self) -> bool {
        self.heartbeat_lost_at.lock().is_some_and(|at| at.elapsed() < PREWARM_TTL)
    }
}

/// A two-party call that is expected to fail over to this node.
pub(super) struct PrewarmedCall {
    /// The predicted row after the failover.
    pub(super) call: CallRow,
    pub(super) pair: [LegId; 2],
    /// The legs of the pair that could be opened.
    pub(super) legs: Vec<(LegId, ResumedLeg)>,
    /// The owner and epoch before the failover.
    previous_owner: (NodeId, u32),
    expires_at: Instant,
}

impl PrewarmedCall {
    /// Whether `row` is as predicted. The failover's time and its note of a recording pause are copied from `row` first,
    /// since the ports do not depend on them.
    fn confirm(&mut self, row: &CallRow) -> bool {
        self.call.moved_at = row.moved_at;
        self.call.recording.paused_epochs.clone_from(&row.recording.paused_epochs);
        self.call == *row
    }
}

impl LegTable {
    /// Whether a call has pre-warmed ports on this node.
    pub(super) fn is_prewarmed(&self, call: CallId) -> bool {
        self.prewarm.calls.lock().contains_key(&call)
    }

    /// Whether both legs of a call are pre-warmed for exactly this row.
    pub fn is_prewarm_current(&self, call: &CallRow) -> bool {
        let mut prewarmed_calls = self.prewarm.calls.lock();
        let prewarmed = prewarmed_calls.get_mut(&call.id);
        prewarmed.is_some_and(|prewarmed| prewarmed.legs.len() == prewarmed.pair.len() && prewarmed.confirm(call))
    }
}

/// Pre-warms for each suspected node failure. Never returns.
pub async fn run_prewarm(shared: Arc<Shared>) {
    let mut events = shared.cluster.events();
    let legs = NodeLegs::new(Arc::clone(&shared));
    // Leave one CPU for Raft, so that pre-warming does not delay the failover decision.
    let threads = cpu_count() - 1;
    loop {
        let has_prewarmed = !shared.legs.prewarm.calls.lock().is_empty();
        let event = tokio::select! {
            event = events.recv() => event,
            () = tokio::time::sleep(SWEEP_INTERVAL), if has_prewarmed => {
                legs.close_stale_prewarmed();
                continue;
            }
        };
        match event {
            Ok(ClusterEvent::NearlySilent { node }) => {
                *shared.legs.prewarm.heartbeat_lost_at.lock() = Some(Instant::now());
                prewarm_calls(&shared, NodeId(node), threads).await;
            }
            Ok(ClusterEvent::Liveness { node, liveness: Liveness::Dead { certain: true, .. } }) => {
                prewarm_calls(&shared, NodeId(node), threads).await
            }
            // A lost event only makes the failover slower.
            Ok(_) | Err(RecvError::Lagged(_)) => {}
            Err(RecvError::Closed) => return,
        }
    }
}

async fn prewarm_calls(shared: &Arc<Shared>, node: NodeId, threads: usize) {
    let started = Instant::now();
    let calls = shared.state.read().failover_plan(node, shared.node);
    let legs = NodeLegs::new(Arc::clone(shared));
    let opened = in_parallel(calls, threads, move |&(call, anchor)| {
        let prewarm = &legs.shared.legs.prewarm;
        let _opening = prewarm.opening.read();
        // Checked under the `opening` lock, which guarantees that nothing is pre-warmed after `await_prewarm` for a
        // call that has already moved.
        let is_candidate = |row: &&CallRow| row.owner == node && !legs.shared.legs.is_prewarmed(call);
        let row = legs.shared.state.read().calls.get(&call).filter(is_candidate).cloned();
        let mut row = row.filter(|_| legs.has_spare_ports())?;
        let previous_owner = (row.owner, row.epoch);
        row.move_to(anchor);
        let prewarmed = legs.prewarm_call(row, previous_owner)?;
        prewarm.calls.lock().insert(call, prewarmed);
        Some(())
    });
    let count = opened.await.len();
    if count > 0 {
        let took_ms = started.elapsed().as_secs_f64() * 1_000.0;
        info!(%node, count, took_ms, "RTP ports pre-warmed for the calls of a suspected failed node");
    }
}

impl NodeLegs {
    /// Waits for pre-warming in progress. No call that this node owns is pre-warmed afterwards.
    pub(super) fn await_prewarm(&self) {
        drop(self.shared.legs.prewarm.opening.write());
    }

    /// Takes a pre-warmed call if its row matches the prediction. Otherwise closes its legs.
    pub(super) fn take_prewarmed(&self, call: CallId) -> Option<Box<PrewarmedCall>> {
        let mut prewarmed = self.shared.legs.prewarm.calls.lock().remove(&call)?;
        if self.shared.state.read().calls.get(&call).is_some_and(|row| prewarmed.confirm(row)) {
            return Some(prewarmed);
        }
        self.close_prewarmed(*prewarmed);
        None
    }

    /// Closes a call's pre-warmed legs, if any, so that its actor can open them.
    pub(super) fn discard_prewarmed(&self, call: CallId) {
        let prewarmed = self.shared.legs.prewarm.calls.lock().remove(&call);
        if let Some(prewarmed) = prewarmed {
            self.close_prewarmed(*prewarmed);
        }
    }

    /// True if less than half of the RTP ports are in use. Pre-warming is speculative, so it must not take ports that
    /// real calls need.
    fn has_spare_ports(&self) -> bool {
        let (engine, state) = (&self.shared.engine, self.shared.state.read());
        // Behind a public address, the port range is divided among the service addresses.
        let is_partitioned = state.sites.values().any(|row| row.site.public.is_some());
        let partitions = if is_partitioned { state.addresses.len() } else { 1 };
        engine.ports_in_use() * partitions * 2 < engine.ports_per_address()
    }

    /// `None` if this is not a two-party call, or none of its legs can be opened yet.
    fn prewarm_call(&self, call: CallRow, previous_owner: (NodeId, u32)) -> Option<Box<PrewarmedCall>> {
        let pair = bridged_pair(&call)?;
        let timing = ResumeTiming::BeforeFailureOf(previous_owner.0);
        let open = |leg| Some((leg, self.resume_media(&call, leg, timing).ok()?));
        // Stop at the first failure, because `resume_and_bridge` matches the open legs to the pair by position.
        let legs: Vec<_> = pair.into_iter().map_while(open).collect();
        (!legs.is_empty()).then(|| {
            Box::new(PrewarmedCall { call, pair, legs, previous_owner, expires_at: Instant::now() + PREWARM_TTL })
        })
    }

    /// Closes pre-warmed calls that have ended, moved to another node, or expired.
    fn close_stale_prewarmed(&self) {
        let shared = &self.shared;
        let stale: Vec<Box<PrewarmedCall>> = {
            let (state, now) = (shared.state.read(), Instant::now());
            let is_stale = |call: &CallId, prewarmed: &mut Box<PrewarmedCall>| {
                // The failover may already be committed while fast resume has not taken the call yet.
                let expected = [prewarmed.previous_owner, (shared.node, prewarmed.call.epoch)];
                let row = state.calls.get(call);
                now >= prewarmed.expires_at || row.is_none_or(|row| !expected.contains(&(row.owner, row.epoch)))
            };
            let mut prewarmed_calls = shared.legs.prewarm.calls.lock();
            prewarmed_calls.extract_if(is_stale).map(|(_, prewarmed)| prewarmed).collect()
        };
        for prewarmed in stale {
            self.close_prewarmed(*prewarmed);
        }
    }

    fn close_prewarmed(&self, prewarmed: PrewarmedCall) {
        for (leg, resumed) in prewarmed.legs {
            self.close(leg, Some(resumed.entry));
        }
        // The same ports may be needed again immediately.
        self.shared.engine.wake_workers();
    }
}
