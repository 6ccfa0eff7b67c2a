//! Starts, finds and supervises the call actors of this node.
//!
//! Invariant: a live call that this node owns has one actor here. An actor that fails is
//! replaced as long as its call lives, so that a defect costs the legs of one call and never
//! the node.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use parking_lot::RwLock;
use ractor::{Actor, ActorCell, ActorProcessingErr, ActorRef, SupervisionEvent};
use strowger_core::ids::{CallId, LegId, NodeId};
use strowger_core::state::Wake;
use tracing::error;

use crate::call::{CallActor, CallContext, CallMessage, CallStart};
use crate::call_limiter::CallPermit;
use crate::ports::{LegEvent, Legs};

type Calls = Arc<RwLock<BTreeMap<CallId, ActorRef<CallMessage>>>>;

/// The call registry: the call actors of this node. Cheap to clone.
#[derive(Clone)]
pub struct CallRegistry {
    calls: Calls,
    supervisor: ActorCell,
    context: CallContext,
    node: NodeId,
}

/// The supervisor of all call actors.
struct Supervisor;

/// The state of the supervisor.
struct Supervised {
    calls: Calls,
}

impl Actor for Supervisor {
    type Msg = ();
    type State = Supervised;
    type Arguments = Calls;

    async fn pre_start(
        &self,
        _myself: ActorRef<()>,
        calls: Calls,
    ) -> Result<Supervised, ActorProcessingErr> {
        Ok(Supervised { calls })
    }

    async fn handle_supervisor_evt(
        &self,
        _myself: ActorRef<()>,
        event: SupervisionEvent,
        state: &mut Supervised,
    ) -> Result<(), ActorProcessingErr> {
        let cell = match event {
            SupervisionEvent::ActorTerminated(cell, ..) => cell,
            SupervisionEvent::ActorFailed(cell, why) => {
                error!(name: "panic", actor = %cell.get_id(), %why, "a call actor failed");
                cell
            }
            SupervisionEvent::ActorStarted(_) | SupervisionEvent::ProcessGroupChanged(_) => {
                return Ok(());
            }
            #[allow(unreachable_patterns)]
            _ => return Ok(()),
        };
        state
            .calls
            .write()
            .retain(|_, actor| actor.get_id() != cell.get_id());
        Ok(())
    }
}

impl CallRegistry {
    /// A registry without calls.
    ///
    /// # Errors
    /// When the supervisor cannot be started.
    pub async fn start(node: NodeId, context: CallContext) -> Result<Self, ractor::SpawnErr> {
        let calls = Calls::default();
        let (supervisor, _running) = Actor::spawn(None, Supervisor, Arc::clone(&calls)).await?;
        Ok(Self {
            calls,
            supervisor: supervisor.get_cell(),
            context,
            node,
        })
    }

    /// Starts the actor of a call that this node owns, or returns the one that runs.
    pub async fn open(
        &self,
        call: CallId,
        permit: Option<CallPermit>,
    ) -> Option<ActorRef<CallMessage>> {
        self.start_actor(call, None, permit).await
    }

    /// The same for a call whose INVITE was admitted here, with the caller's leg.
    pub async fn admit(
        &self,
        call: CallId,
        caller: LegId,
        permit: CallPermit,
    ) -> Option<ActorRef<CallMessage>> {
        self.start_actor(call, Some(caller), Some(permit)).await
    }

    async fn start_actor(
        &self,
        call: CallId,
        caller: Option<LegId>,
        permit: Option<CallPermit>,
    ) -> Option<ActorRef<CallMessage>> {
        let running = self.calls.read().get(&call).cloned();
        if let Some(actor) = running {
            if let Some(caller) = caller {
                // The actor may be stopping just now; then it ends the caller's leg as well.
                let _ = actor.cast(CallMessage::Admitted(caller));
            }
            return Some(actor);
        }
        let start = CallStart {
            call,
            context: self.context.clone(),
            caller,
            permit,
        };
        match Actor::spawn_linked(None, CallActor, start, self.supervisor.clone()).await {
            Ok((actor, _running)) => {
                let mut calls = self.calls.write();
                let standing = calls.entry(call).or_insert_with(|| actor.clone()).clone();
                if standing.get_id() == actor.get_id() {
                    // The actor is registered, so events of its legs reach it. It may begin.
                    let _ = actor.cast(CallMessage::Look);
                } else {
                    // Two actors were started at once. This one has not done anything yet.
                    actor.kill();
                    if let Some(caller) = caller {
                        let _ = standing.cast(CallMessage::Admitted(caller));
                    }
                }
                Some(standing)
            }
            Err(why) => {
                error!(%call, %why, "the actor of a call cannot be started");
                None
            }
        }
    }

    /// Passes an event of a leg to the actor of its call. False when the call has no actor here.
    pub fn leg(&self, call: CallId, leg: LegId, event: LegEvent) -> bool {
        let actor = self.calls.read().get(&call).cloned();
        actor.is_some_and(|actor| actor.cast(CallMessage::Leg(leg, event)).is_ok())
    }

    /// Passes a wake-up on to the actors it concerns.
    pub fn wake(&self, wake: &Wake) {
        match wake {
            Wake::Call(call) => self.wake_call(*call),
            Wake::All => {
                let running: Vec<CallId> = self.calls.read().keys().copied().collect();
                for call in running {
                    self.wake_call(call);
                }
            }
            Wake::Cluster
            | Wake::Site(_)
            | Wake::Events
            | Wake::Deadline
            | Wake::Watched(..)
            | Wake::Recording(_)
            | Wake::Card(_) => {}
        }
    }

    fn wake_call(&self, call: CallId) {
        let actor = self.calls.read().get(&call).cloned();
        // If there is no actor: a call that is being admitted gets one at the end of that, and a
        // call that lost its actor gets another from `WakeDispatcher::sweep`.
        if let Some(actor) = actor {
            // The actor may be stopping just now; then there is nothing to wake.
            let _ = actor.cast(CallMessage::Look);
        }
    }

    /// The legs of this node.
    pub(crate) fn legs(&self) -> &dyn Legs {
        &*self.context.legs
    }

    /// True when a call has an actor here.
    pub fn has(&self, call: CallId) -> bool {
        self.calls.read().contains_key(&call)
    }

    /// Calls this node owns that have no actor.
    pub fn orphans(&self) -> BTreeSet<CallId> {
        let running = self.calls.read();
        let state = self.context.state.read();
        let owned = state.calls_of(self.node).map(|call| call.id);
        owned.filter(|call| !running.contains_key(call)).collect()
    }

    /// Ends every actor at once without sending anything, as if the process had died.
    pub fn abandon(&self) {
        self.supervisor.kill();
    }

    /// Number of call actors.
    pub fn alive(&self) -> usize {
        self.calls.read().len()
    }
}
