//! Opens the ports for the talks of a node that is about to be declared down.
//!
//! The nodes need time to agree that one of them is gone: some milliseconds after the end of its process, and a
//! quarter of a second after its machine has fallen silent. Reading checkpoints and opening ports is most of what
//! remains to be done then, so the node that would get the calls does that meanwhile.
//!
//! No sound and no SIP message leaves the node on such a guess. The legs are not bridged, have no dialog, and are not in
//! the table of legs. Packets reach them only if the dead process ran on the same machine. The legs are used only if the
//! log gives this node exactly the call that it has foreseen ([`super::fast_resume`]). Otherwise they are closed.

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

/// How long ports stay open for a node that is not declared down.
const KEPT: Duration = Duration::from_secs(1);
/// How often it is checked meanwhile whether they can still be of use. Nodes on one machine share their ports, so
/// another node may wait for them.
const LOOK: Duration = Duration::from_millis(10);

/// The talks that this node expects to take over.
#[derive(Default)]
pub(super) struct Prewarm {
    talks: Mutex<HashMap<CallId, Box<PrewarmedCall>>>,
    /// Held for reading while a talk is opened.
    opening: RwLock<()>,
    /// When a node was last about to be reported as silent.
    faded_at: Mutex<Option<Instant>>,
}

impl Prewarm {
    /// True if a node has just fallen silent, as that of a machine without power does.
    pub(super) fn follows_heartbeat_loss(&self) -> bool {
        self.faded_at.lock().is_some_and(|at| at.elapsed() < KEPT)
    }
}

/// A talk that this node expects to take over.
pub(super) struct PrewarmedCall {
    /// Its row as it would be then.
    pub(super) call: CallRow,
    pub(super) talk: [LegId; 2],
    /// Those of them that could be opened.
    pub(super) legs: Vec<(LegId, ResumedLeg)>,
    /// Its owner and epoch so far.
    before: (NodeId, u32),
    until: Instant,
}

impl LegTable {
    /// True while the ports of a call are open because this node expects to take it over.
    pub(super) fn is_prewarmed(&self, call: CallId) -> bool {
        self.foresight.talks.lock().contains_key(&call)
    }

    /// True if both legs of a talk were opened for it as it is now.
    pub fn is_prewarm_current(&self, call: &CallRow) -> bool {
        let talks = self.foresight.talks.lock();
        let is_ready = |one: &PrewarmedCall| one.legs.len() == one.talk.len() && one.call == *call;
        talks.get(&call.id).is_some_and(|one| is_ready(one))
    }
}

/// Gets ready for each death that is in sight, for ever.
pub async fn run_prewarm(shared: Arc<Shared>) {
    let mut events = shared.cluster.events();
    let legs = NodeLegs::new(Arc::clone(&shared));
    // One processor is left to the nodes, so that they agree as soon as ever.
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
            // After a lost event the takeover only takes longer.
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
    /// Waits for talks that are being opened just now. Of calls that this node owns, none is opened afterwards.
    pub(super) fn await_prewarm(&self) {
        drop(self.shared.legs.foresight.opening.write());
    }

    /// The talk as it was foreseen, if its call has come just so. Otherwise its legs are closed.
    pub(super) fn take_prewarmed(&self, call: CallId) -> Option<Box<PrewarmedCall>> {
        let foreseen = self.shared.legs.foresight.talks.lock().remove(&call)?;
        if self.shared.state.read().calls.get(&call) == Some(&foreseen.call) {
            return Some(foreseen);
        }
        self.close_foreseen(*foreseen);
        None
    }

    /// Closes the legs that were opened for a call, if any, so that its actor can open them.
    pub(super) fn discard_prewarmed(&self, call: CallId) {
        let foreseen = self.shared.legs.foresight.talks.lock().remove(&call);
        if let Some(foreseen) = foreseen {
            self.close_foreseen(*foreseen);
        }
    }

    /// A guess must not take the ports that a real call needs.
    fn has_ports_to_spare(&self) -> bool {
        let (engine, state) = (&self.shared.engine, self.shared.state.read());
        // Behind a public address each service address has only its part of the ports.
        let is_divided = state.sites.values().any(|row| row.site.public.is_some());
        let parts = if is_divided { state.addresses.len() } else { 1 };
        engine.ports_in_use() * parts * 2 < engine.ports_per_address()
    }

    /// `None` if the call is no talk, or none of its legs can be opened yet.
    fn open_talk(&self, call: CallRow, before: (NodeId, u32)) -> Option<Box<PrewarmedCall>> {
        let talk = bridged_pair(&call)?;
        let when = ResumeTiming::BeforeDeathOf(before.0);
        let open = |leg| Some((leg, self.resume_media(&call, leg, when).ok()?));
        let legs: Vec<_> = talk.into_iter().map_while(open).collect();
        (!legs.is_empty()).then(|| Box::new(PrewarmedCall { call, talk, legs, before, until: Instant::now() + KEPT }))
    }

    /// Closes talks that have ended, have gone to another node, or have been expected for too long.
    fn close_useless(&self) {
        let shared = &self.shared;
        let useless: Vec<Box<PrewarmedCall>> = {
            let (state, now) = (shared.state.read(), Instant::now());
            let is_useless = |call: &CallId, foreseen: &mut Box<PrewarmedCall>| {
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
        // The same ports may be wanted again at once.
        self.shared.engine.wake_workers();
    }
}
