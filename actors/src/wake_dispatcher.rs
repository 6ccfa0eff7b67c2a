//! Passes wake-ups on to the call actors they concern, and starts actors for calls of this node
//! that have none.

use std::collections::BTreeSet;
use std::time::Duration;

use strowger_model::ids::{CallId, NodeId};
use strowger_model::ports::IncarnationNumber;
use strowger_state::{SharedState, Wake};

use crate::call_limiter::CallLimiter;
use crate::call_registry::CallRegistry;
use crate::wake::WakeHub;

/// How often calls without an actor are looked for.
const SWEEP: Duration = Duration::from_secs(2);

#[derive(Clone)]
pub struct WakeDispatcher {
    pub node: NodeId,
    pub incarnation: IncarnationNumber,
    pub state: SharedState,
    pub call_registry: CallRegistry,
    pub limiter: CallLimiter,
}

impl WakeDispatcher {
    /// Passes wake-ups on to call actors, for ever.
    pub async fn dispatch(self, wakes: WakeHub) {
        let mut reader = wakes.calls();
        loop {
            let wakes = reader.next().await;
            self.connect_talks(&wakes).await;
            for wake in wakes {
                if let Wake::Call(call) = wake
                    && !self.call_registry.contains(call)
                    && self.is_to_open(call)
                {
                    self.call_registry.ensure_actor(call, self.limiter.try_acquire()).await;
                }
                self.call_registry.wake(&wake);
            }
        }
    }

    /// Lets the talks that were taken over go on before any of them gets an actor.
    async fn connect_talks(&self, wakes: &BTreeSet<Wake>) {
        let calls = wakes.iter().filter_map(|wake| match wake {
            Wake::Call(call) if !self.call_registry.contains(*call) => Some(*call),
            _ => None,
        });
        let calls: Vec<CallId> = calls.filter(|call| self.is_to_open(*call)).collect();
        if calls.is_empty() {
            return;
        }
        if let Some(connecting) = self.call_registry.legs().reconnect_calls(&calls) {
            // Calls that have their actor do not wait for this.
            wakes.iter().for_each(|wake| self.call_registry.wake(wake));
            connecting.await;
        }
    }

    /// True for a call of this node that needs an actor although no INVITE is being admitted here:
    /// a call that the exchange itself makes (callback), or one taken over from another node or an
    /// earlier incarnation of this one.
    fn is_to_open(&self, call: CallId) -> bool {
        if !self.is_up() {
            return false;
        }
        let state = self.state.read();
        let row = state.calls.get(&call);
        row.is_some_and(|row| row.owner == self.node && (row.is_switch_originated() || row.moved))
    }

    /// True when the replicated state knows this incarnation of the node to be up. Before that, the
    /// rows may be old, and the calls they list for this node may belong to an earlier incarnation.
    fn is_up(&self) -> bool {
        let state = self.state.read();
        let own = state.nodes.get(&self.node).filter(|node| node.up);
        own.is_some_and(|node| node.incarnation == self.incarnation)
    }

    /// Looks for calls that this node owns and that have no actor, because the actor failed or
    /// because admission was cut off after the commit. A call gets an actor when it is found twice
    /// in a row, so that an admission under way is left alone.
    pub async fn sweep(self) {
        let mut suspects = BTreeSet::new();
        let mut every = tokio::time::interval(SWEEP);
        // After a delay, do not look twice in quick succession: the second look must come `SWEEP`
        // later.
        every.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
        loop {
            every.tick().await;
            let mut orphans = self.call_registry.orphans();
            if !self.is_up() {
                orphans.clear();
            }
            for call in orphans.intersection(&suspects) {
                self.call_registry.ensure_actor(*call, self.limiter.try_acquire()).await;
                self.call_registry.wake(&Wake::Call(*call));
            }
            suspects = orphans;
        }
    }
}
