//! A keyed set of ractor actors under one supervisor, with at most one actor for each key.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

use parking_lot::RwLock;
use ractor::{Actor, ActorCell, ActorId, ActorProcessingErr, ActorRef, Message, SupervisionEvent};
use tracing::error;

struct Index<K> {
    actors: BTreeMap<K, ActorCell>,
    keys: HashMap<ActorId, K>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Exit {
    Stopped,
    Crashed,
}

/// Cheap to clone.
#[derive(Clone)]
pub(crate) struct Registry<K> {
    index: Arc<RwLock<Index<K>>>,
    supervisor: ActorCell,
}

struct Supervisor<K> {
    index: Arc<RwLock<Index<K>>>,
    on_exit: Box<dyn Fn(K, Exit) + Send + Sync>,
}

impl<K: Ord + Send + Sync + 'static> Actor for Supervisor<K> {
    type Msg = ();
    type State = ();
    type Arguments = ();

    async fn pre_start(&self, _: ActorRef<()>, (): ()) -> Result<(), ActorProcessingErr> {
        Ok(())
    }

    async fn handle_supervisor_evt(
        &self,
        _: ActorRef<()>,
        event: SupervisionEvent,
        (): &mut (),
    ) -> Result<(), ActorProcessingErr> {
        let (cell, exit) = match event {
            SupervisionEvent::ActorTerminated(cell, ..) => (cell, Exit::Stopped),
            SupervisionEvent::ActorFailed(cell, _) => (cell, Exit::Crashed),
            _ => return Ok(()),
        };
        let mut index = self.index.write();
        if let Some(key) = index.keys.remove(&cell.get_id()) {
            index.actors.remove(&key);
            // Called while the lock is held, so that a replacement actor cannot start before its restart backoff is
            // recorded.
            (self.on_exit)(key, exit);
        }
        Ok(())
    }
}

impl<K: Clone + Ord + Send + Sync + 'static> Registry<K> {
    /// `on_exit` must not use the registry.
    pub async fn start(on_exit: impl Fn(K, Exit) + Send + Sync + 'static) -> Result<Self, ractor::SpawnErr> {
        let index = Arc::new(RwLock::new(Index { actors: BTreeMap::new(), keys: HashMap::new() }));
        let supervisor = Supervisor { index: Arc::clone(&index), on_exit: Box::new(on_exit) };
        let (supervisor, _running) = Actor::spawn(None, supervisor, ()).await?;
        Ok(Self { index, supervisor: supervisor.get_cell() })
    }

    /// Starts an actor, which must stay passive until its first message. Returns false if the key was taken in the
    /// meantime.
    pub async fn spawn<A: Actor>(&self, key: K, actor: A, arguments: A::Arguments) -> bool {
        let spawned = Actor::spawn_linked(None, actor, arguments, self.supervisor.clone()).await;
        let Ok((actor, _running)) = spawned.inspect_err(|error| error!(%error, "cannot start an actor")) else {
            return false;
        };
        let mut index = self.index.write();
        // The lock cannot be held across the spawn, so a concurrent call may have won. The loser has had no message,
        // and is safe to kill.
        if index.actors.contains_key(&key) {
            actor.kill();
            return false;
        }
        index.keys.insert(actor.get_id(), key.clone());
        index.actors.insert(key, actor.get_cell());
        true
    }

    /// False if the actor is missing or stopping.
    pub fn cast(&self, key: &K, message: impl Message) -> bool {
        let actor = self.index.read().actors.get(key).cloned();
        actor.is_some_and(|actor| actor.send_message(message).is_ok())
    }

    pub fn contains(&self, key: &K) -> bool {
        self.index.read().actors.contains_key(key)
    }

    pub fn keys(&self) -> Vec<K> {
        self.index.read().actors.keys().cloned().collect()
    }

    pub fn len(&self) -> usize {
        self.index.read().actors.len()
    }

    pub fn kill_all(&self) {
        self.supervisor.kill();
    }
}
