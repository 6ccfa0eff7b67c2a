//! The ractor shell that agent, queue and trunk actors share.
//!
//! Message handlers never wait. Slow effects run as jobs, which end with their actor and crash it if they panic.

use std::marker::PhantomData;
use std::panic::AssertUnwindSafe;
use std::sync::Arc;

use futures_util::FutureExt;
use ractor::{Actor, ActorProcessingErr, ActorRef};
use strowger_supervisor::task;
use tokio::time::Instant;
use tokio_util::task::AbortOnDropHandle;

use crate::context::{ActorContext, Alarm};
use crate::hint::Hint;
use crate::placement::ActorId;

/// The behaviour of one kind of actor.
pub trait Entity: Send + 'static {
    /// Receives an observation. [`Self::reconcile`] follows.
    fn hint(&mut self, _hint: Hint) {}

    /// Makes the running effects match the state, and returns the next deadline. Idempotent.
    fn reconcile(&mut self, scope: &Scope) -> Option<Instant>;

    /// Called when the actor no longer belongs on this node. Returns false while it still has work to finish.
    fn retire(&mut self, _scope: &Scope) -> bool {
        true
    }
}

pub enum Message {
    /// A row has changed, a deadline has passed, or a job has finished.
    Wake,
    /// An observation from any node.
    Hint(Hint),
    /// A job has panicked.
    JobFailed,
    /// Fault injection: panic.
    Crash,
}

/// A running effect. Dropping it aborts the effect.
pub(crate) struct Job {
    /// The task holds the only other reference, and drops it on completion.
    running: Arc<()>,
    _task: AbortOnDropHandle<()>,
}

impl Job {
    /// Whether the job has finished. Unlike the tokio task's own status, this is already true by the time the actor is
    /// woken.
    pub fn is_finished(&self) -> bool {
        Arc::strong_count(&self.running) == 1
    }
}

/// The owner of some jobs.
pub struct Scope {
    pub(crate) context: Arc<ActorContext>,
    pub(crate) notify: Arc<dyn Fn(Message) + Send + Sync>,
}

impl Scope {
    pub(crate) fn spawn<F>(&self, start: impl FnOnce(Arc<ActorContext>) -> F) -> Job
    where
        F: Future<Output = ()> + Send + 'static,
    {
        let running = Arc::new(());
        let (effect, notify, token) =
            (start(Arc::clone(&self.context)), Arc::clone(&self.notify), Arc::clone(&running));
        let task = task::spawn(async move {
            let result = AssertUnwindSafe(effect).catch_unwind().await;
            // Before the wake-up, so that the actor already sees the job as finished.
            drop(token);
            notify(result.map_or(Message::JobFailed, |()| Message::Wake));
        });
        Job { running, _task: AbortOnDropHandle::new(task) }
    }
}

/// One alarm of an actor. It is cleared when the actor stops or crashes.
#[derive(Default)]
pub(crate) struct AlarmSlot(Option<(Arc<ActorContext>, String, Alarm)>);

impl AlarmSlot {
    pub fn is_raised(&self) -> bool {
        self.0.is_some()
    }

    pub fn set(&mut self, scope: &Scope, name: &str, alarm: Option<Alarm>) {
        match alarm {
            Some(alarm) => {
                scope.context.effects.set_alarm(name, &alarm, true);
                self.0 = Some((Arc::clone(&scope.context), name.to_owned(), alarm));
            }
            None => *self = Self::default(),
        }
    }
}

impl Drop for AlarmSlot {
    fn drop(&mut self) {
        if let Some((context, name, alarm)) = &self.0 {
            context.effects.set_alarm(name, alarm, false);
        }
    }
}

/// Runs an [`Entity`] for as long as it is placed on this node.
pub struct EntityActor<E> {
    id: ActorId,
    context: Arc<ActorContext>,
    entity: PhantomData<fn(E)>,
}

pub struct Running<E> {
    entity: E,
    scope: Scope,
    timer: Option<(Instant, Job)>,
}

impl<E> EntityActor<E> {
    pub(crate) fn new(id: &ActorId, context: &Arc<ActorContext>) -> Self {
        Self { id: id.clone(), context: Arc::clone(context), entity: PhantomData }
    }
}

impl<E: Entity> Actor for EntityActor<E> {
    type Msg = Message;
    type State = Running<E>;
    type Arguments = E;

    async fn pre_start(&self, myself: ActorRef<Message>, entity: E) -> Result<Running<E>, ActorProcessingErr> {
        // Sending fails only once the actor has stopped.
        let notify = Arc::new(move |message| drop(myself.cast(message)));
        let scope = Scope { context: Arc::clone(&self.context), notify };
        Ok(Running { entity, scope, timer: None })
    }

    async fn handle(
        &self,
        myself: ActorRef<Message>,
        message: Message,
        running: &mut Running<E>,
    ) -> Result<(), ActorProcessingErr> {
        let Running { entity, scope, timer } = running;
        match message {
            Message::Wake => {}
            Message::Hint(hint) => entity.hint(hint),
            Message::JobFailed => return Err("job panicked".into()),
            Message::Crash => inject_panic(),
        }
        let is_placed = self.context.hosts(&self.context.state.read(), &self.id);
        if !is_placed {
            if entity.retire(scope) {
                myself.stop(None);
            }
            return Ok(());
        }
        // An earlier timer can stay: a spurious wake-up is cheaper than a new task for each message.
        if let Some(due) = entity.reconcile(scope)
            && timer.as_ref().is_none_or(|(at, job)| due < *at || job.is_finished())
        {
            *timer = Some((due, scope.spawn(|_| tokio::time::sleep_until(due))));
        }
        Ok(())
    }
}

/// Unwinds like a panic. It bypasses the panic hook, so that the log does not report a drill as a defect.
pub(crate) fn inject_panic() -> ! {
    tracing::warn!("injecting an actor panic");
    std::panic::resume_unwind(Box::new("injected panic"))
}
