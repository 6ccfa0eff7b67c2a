//! The call actors of this node.
//!
//! Invariant: a live call that this node owns has one actor here. An actor survives a few panics with its mailbox
//! and its view of the legs. After more it is replaced, so that a defect costs one call and never the node.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use parking_lot::Mutex;
use strowger_model::ids::{CallId, LegId, NodeId};
use strowger_state::Wake;

use crate::call::{CallActor, CallContext, CallMessage, CallStart};
use crate::call_limiter::CallPermit;
use crate::ports::{LegEvent, Legs};
use crate::registry::Registry;

/// Restart counts of the running call actors that have panicked.
pub(crate) type Restarts = Arc<Mutex<BTreeMap<CallId, u32>>>;

/// Cheap to clone.
#[derive(Clone)]
pub struct CallRegistry {
    actors: Registry<CallId>,
    restarts: Restarts,
    context: CallContext,
    node: NodeId,
}

impl CallRegistry {
    /// Starts an empty registry.
    pub async fn start(node: NodeId, context: CallContext) -> Result<Self, ractor::SpawnErr> {
        let restarts = Restarts::default();
        let restart_counts = Arc::clone(&restarts);
        let actors = Registry::start(move |call, _| {
            restart_counts.lock().remove(&call);
        })
        .await?;
        Ok(Self { actors, restarts, context, node })
    }

    /// Starts the actor of a call that this node owns, unless it is already running.
    pub async fn ensure_actor(&self, call: CallId, permit: Option<CallPermit>) {
        self.spawn(call, None, permit).await;
    }

    /// Starts the actor of a call whose INVITE was admitted here, with the caller's leg.
    pub async fn admit(&self, call: CallId, caller: LegId, permit: CallPermit) {
        if !self.spawn(call, Some(caller), Some(permit)).await {
            // The actor may be stopping; it then ends the caller's leg as well.
            self.actors.cast(&call, CallMessage::Admitted(caller));
        }
    }

    async fn spawn(&self, call: CallId, caller: Option<LegId>, permit: Option<CallPermit>) -> bool {
        let start = CallStart { call, context: self.context.clone(), caller, permit };
        let actor = CallActor { restarts: Arc::clone(&self.restarts) };
        let is_new = !self.contains(call) && self.actors.spawn(call, actor, start).await;
        if is_new {
            // The actor can start now that it is registered and can receive leg events.
            self.actors.cast(&call, CallMessage::Reconcile);
        }
        is_new
    }

    /// Passes an event of a leg to the actor of its call. False when the call has no actor here.
    pub fn send_leg_event(&self, call: CallId, leg: LegId, event: LegEvent) -> bool {
        self.actors.cast(&call, CallMessage::Leg(leg, event))
    }

    /// Passes a wake-up to the actors it concerns. A call without an actor gets one from admission or the sweep.
    pub fn wake(&self, wake: &Wake) {
        if let Wake::Call(call) = wake {
            self.actors.cast(call, CallMessage::Reconcile);
        } else if *wake == Wake::All {
            for call in self.actors.keys() {
                self.actors.cast(&call, CallMessage::Reconcile);
            }
        }
    }

    pub(crate) fn legs(&self) -> &dyn Legs {
        &*self.context.legs
    }

    pub(crate) fn crash(&self, call: CallId) -> bool {
        self.actors.cast(&call, CallMessage::Crash)
    }

    /// The running actors, with their restarts.
    pub(crate) fn list(&self) -> Vec<(CallId, u32)> {
        let (calls, restarts) = (self.actors.keys(), self.restarts.lock());
        calls.into_iter().map(|call| (call, restarts.get(&call).copied().unwrap_or(0))).collect()
    }

    pub fn contains(&self, call: CallId) -> bool {
        self.actors.contains(&call)
    }

    /// Calls this node owns that have no actor.
    pub fn orphans(&self) -> BTreeSet<CallId> {
        let state = self.context.state.read();
        let owned = state.calls_of(self.node).map(|call| call.id);
        owned.filter(|call| !self.contains(*call)).collect()
    }

    /// Kills every actor without sending anything, as if the process had crashed.
    pub fn kill_all(&self) {
        self.actors.kill_all();
    }

    pub fn actor_count(&self) -> usize {
        self.actors.len()
    }
}
