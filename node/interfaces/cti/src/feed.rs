//! Copies the rows that each log entry changes while the state machine applies it. The stored events cannot be used
//! instead: they omit call legs, and a row may have changed again by the time they are read. Nothing is copied while no
//! CTI client is connected.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicBool, Ordering};

use parking_lot::Mutex;
use strowger_model::ids::{Extension, TenantKey};
use strowger_model::time::TimeMs;
use strowger_state::State;
use strowger_state::wake::{Changes, Observer};
use tokio::sync::{Notify, oneshot};

use crate::limits;
use crate::view::{Agent, Call, Presence};

/// The state machine's observer for CTI.
#[derive(Default)]
pub struct Feed {
    is_active: AtomicBool,
    entries: Mutex<Vec<Entry>>,
    /// Waiters for in-flight commands, by command id.
    waiters: Mutex<BTreeMap<String, oneshot::Sender<()>>>,
    pub(crate) ready: Notify,
}

/// The rows changed by one log entry, before access scoping and number masking.
pub(crate) struct Entry {
    pub(crate) at: TimeMs,
    pub(crate) calls: Vec<Call>,
    pub(crate) agents: Vec<Agent>,
    pub(crate) extensions: Vec<(Extension, Presence)>,
    pub(crate) user_events: Vec<Vec<(String, String)>>,
    /// A full snapshot: anything not listed no longer exists.
    pub(crate) is_snapshot: bool,
    /// Sessions must revalidate their tokens.
    pub(crate) tokens_changed: bool,
}

impl Entry {
    fn snapshot(state: &State) -> Self {
        let extensions = state.sites.iter().flat_map(|(tenant, row)| {
            row.site
                .extensions
                .keys()
                .map(move |number| (number.clone(), Presence::for_extension(state, &(tenant.clone(), number.clone()))))
        });
        Self {
            at: state.meta.now,
            calls: state.calls.values().map(|row| Call::from_row(state, row, false)).collect(),
            agents: state.agents.values().map(|row| Agent::from_row(state, row)).collect(),
            extensions: extensions.collect(),
            user_events: Vec::new(),
            is_snapshot: true,
            tokens_changed: true,
        }
    }
}

impl Feed {
    /// Starts the feed with a snapshot. The caller holds the state lock, so no entry can be missed in between.
    pub(crate) fn start(&self, state: &State) {
        *self.entries.lock() = vec![Entry::snapshot(state)];
        self.is_active.store(true, Ordering::Relaxed);
    }

    pub(crate) fn stop(&self) {
        self.is_active.store(false, Ordering::Relaxed);
    }

    /// Resolves once this node has applied the command with this id.
    pub(crate) fn outcome(&self, id: String) -> oneshot::Receiver<()> {
        let (sender, receiver) = oneshot::channel();
        let mut waiters = self.waiters.lock();
        waiters.retain(|_, sender| !sender.is_closed());
        waiters.insert(id, sender);
        receiver
    }

    pub(crate) fn take(&self) -> Vec<Entry> {
        std::mem::take(&mut *self.entries.lock())
    }

    fn push(&self, state: &State, entry: Entry) {
        let mut entries = self.entries.lock();
        if entries.len() < limits::MAX_QUEUED_ENTRIES {
            entries.push(entry);
        } else {
            tracing::warn!("CTI events fell behind the log; skipping to the current state");
            *entries = vec![Entry::snapshot(state)];
        }
        self.ready.notify_one();
    }
}

impl Observer for Feed {
    fn is_active(&self) -> bool {
        self.is_active.load(Ordering::Relaxed)
    }

    fn applied(&self, state: &State, changes: &Changes<'_>) {
        let closed = changes.closed.iter().map(|row| Call::from_row(state, row, true));
        let calls: Vec<Call> =
            closed.chain(changes.calls.iter().map(|row| Call::from_row(state, row, false))).collect();
        let mut extensions: BTreeSet<TenantKey<Extension>> = changes.extensions.iter().copied().cloned().collect();
        for call in &calls {
            extensions
                .extend(call.legs.iter().filter_map(|leg| Some((call.row.tenant.clone(), leg.extension.clone()?))));
        }
        if !calls.is_empty()
            || !changes.agents.is_empty()
            || !extensions.is_empty()
            || changes.has_tokens
            || !changes.user_events.is_empty()
        {
            let agents = changes.agents.iter().filter_map(|key| state.agents.get(*key));
            let entry = Entry {
                at: state.meta.now,
                calls,
                agents: agents.map(|row| Agent::from_row(state, row)).collect(),
                extensions: extensions.iter().map(|key| (key.1.clone(), Presence::for_extension(state, key))).collect(),
                user_events: changes.user_events.to_vec(),
                is_snapshot: false,
                tokens_changed: changes.has_tokens,
            };
            self.push(state, entry);
        }
        if changes.has_site {
            self.restored(state);
        }
        for event in changes.events.iter().filter(|event| event.kind == "command.outcome") {
            if let Some(sender) = self.waiters.lock().remove(&event.entity) {
                let _ = sender.send(());
            }
        }
    }

    fn restored(&self, state: &State) {
        self.push(state, Entry::snapshot(state));
    }
}
