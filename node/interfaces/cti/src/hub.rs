//! Turns the feed into batches of updates, built once per audience. An audience is the set of sessions with the same
//! role and access scope.
//!
//! An audience that has seen a call always sees it end: a call that leaves the audience's scope is reported as ended.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use parking_lot::Mutex;
use strowger_model::call::dtmf_report::DtmfReport;
use strowger_model::ids::{AgentId, CallId, Extension, LegId};
use strowger_model::security::access::Role;
use strowger_platform::masking::{HIDDEN, Mask};
use strowger_service::security::access_scope::{AccessScope, ScopedResource};
use strowger_service::security::principal::Principal;
use strowger_state::{SharedState, State};
use tokio::sync::broadcast;

use crate::feed::{Entry, Feed};
use crate::limits;
use crate::quality::Reports;
use crate::view::{Agent, Batch, Call, Change, Leg, Presence, Update};

pub(crate) type AudienceId = u64;

pub(crate) struct Hub {
    pub(crate) feed: Arc<Feed>,
    state: SharedState,
    /// Lock order: `inner`, then `state`.
    inner: Mutex<Inner>,
}

#[derive(Default)]
struct Inner {
    /// All calls and agents, before access scoping and number masking.
    unscoped: View,
    presence: BTreeMap<Extension, Presence>,
    audiences: BTreeMap<AudienceId, Audience>,
}

#[derive(Default)]
pub(crate) struct View {
    pub(crate) calls: BTreeMap<CallId, Arc<Call>>,
    pub(crate) agents: BTreeMap<AgentId, Arc<Agent>>,
}

struct Audience {
    role: Role,
    scope: AccessScope,
    mask: Mask,
    view: View,
    batches: broadcast::Sender<Arc<Batch>>,
}

impl Hub {
    pub(crate) fn new(feed: Arc<Feed>, state: SharedState) -> Self {
        Self { feed, state, inner: Mutex::default() }
    }

    pub(crate) async fn run(&self) {
        loop {
            self.feed.ready.notified().await;
            let sessions: usize = {
                let mut inner = self.inner.lock();
                self.flush(&mut inner);
                inner.audiences.retain(|_, audience| audience.batches.receiver_count() > 0);
                if inner.audiences.is_empty() {
                    self.feed.stop();
                    *inner = Inner::default();
                }
                inner.sessions()
            };
            let pause = limits::PAUSE_PER_SESSION * u32::try_from(sessions).unwrap_or(u32::MAX);
            tokio::time::sleep(pause.min(limits::PAUSE_MAX)).await;
        }
    }

    pub(crate) fn subscribe(&self, principal: &Principal) -> (AudienceId, broadcast::Receiver<Arc<Batch>>) {
        let mut inner = self.inner.lock();
        if inner.audiences.is_empty() {
            self.feed.start(&self.state.read());
        }
        self.flush(&mut inner);
        let (sender, receiver) = broadcast::channel(limits::MAX_LAG_BATCHES);
        let mut audience = Audience {
            role: principal.role,
            scope: principal.scope.clone(),
            mask: principal.mask.clone(),
            view: View::default(),
            batches: sender,
        };
        let state = self.state.read();
        audience.refresh(&state);
        if let Some((id, existing)) =
            inner.audiences.iter().find(|(_, other)| other.role == audience.role && other.scope == audience.scope)
        {
            return (*id, existing.batches.subscribe());
        }
        for call in inner.unscoped.calls.values() {
            audience.project_call(&state, call);
        }
        for agent in inner.unscoped.agents.values() {
            audience.project_agent(&state, agent);
        }
        let id = inner.audiences.last_key_value().map_or(0, |(id, _)| id + 1);
        inner.audiences.insert(id, audience);
        (id, receiver)
    }

    /// Reads an audience's view as of the last applied entry.
    pub(crate) fn read<T: Default>(&self, id: AudienceId, read: impl FnOnce(&View) -> T) -> T {
        let mut inner = self.inner.lock();
        self.flush(&mut inner);
        inner.audiences.get(&id).map(|audience| read(&audience.view)).unwrap_or_default()
    }

    /// Whether any call is active. Always false while no client is connected, since the feed is stopped then.
    pub(crate) fn has_calls(&self) -> bool {
        !self.inner.lock().unscoped.calls.is_empty()
    }

    /// Sends each audience the RTCP reports of the live legs in its view.
    pub(crate) fn publish_reports(&self, reports: impl Fn(LegId) -> Option<Reports>) {
        let mut inner = self.inner.lock();
        self.flush(&mut inner);
        for audience in inner.audiences.values() {
            let mut update = Update::default();
            for call in audience.view.calls.values() {
                let live = call.legs.iter().filter(|leg| leg.is_live());
                update.rtcp.extend(live.filter_map(|leg| reports(leg.id).map(|new| (Arc::clone(call), leg.id, new))));
            }
            if !update.rtcp.is_empty() {
                let _ = audience.batches.send(Arc::new(Batch { updates: vec![update], ..Batch::default() }));
            }
        }
    }

    /// Digits may be an account number, so only audiences without a scope or masking get them.
    pub(crate) fn publish_dtmf(&self, report: DtmfReport) {
        let mut inner = self.inner.lock();
        self.flush(&mut inner);
        for Audience { scope, mask, view, batches, .. } in inner.audiences.values() {
            if scope.is_unrestricted()
                && mask.shows_numbers()
                && !mask.redacts_content()
                && let Some(call) = view.calls.values().find(|call| call.leg(report.leg).is_some_and(Leg::is_live))
            {
                let update = Update { dtmf: Some((Arc::clone(call), report)), ..Update::default() };
                let _ = batches.send(Arc::new(Batch { updates: vec![update], ..Batch::default() }));
            }
        }
    }

    fn flush(&self, inner: &mut Inner) {
        let entries = self.feed.take();
        if entries.is_empty() {
            return;
        }
        let tokens_changed = entries.iter().any(|entry| entry.tokens_changed);
        let updates: Vec<Update> = entries.into_iter().map(|entry| inner.merge(entry)).collect();
        let sessions = inner.sessions();
        for audience in inner.audiences.values_mut() {
            let updates: Vec<Update> = {
                let state = self.state.read();
                audience.refresh(&state);
                updates.iter().filter_map(|update| audience.project(&state, update)).collect()
            };
            if tokens_changed || !updates.is_empty() {
                // Fails only if the last session has disconnected.
                let _ = audience.batches.send(Arc::new(Batch { updates, sessions, ..Batch::default() }));
            }
        }
    }
}

impl Inner {
    fn sessions(&self) -> usize {
        self.audiences.values().map(|audience| audience.batches.receiver_count()).sum()
    }

    fn merge(&mut self, mut entry: Entry) -> Update {
        let mut update = Update { at: entry.at, ..Update::default() };
        if entry.is_snapshot {
            let calls: BTreeSet<CallId> = entry.calls.iter().map(|call| call.id).collect();
            entry
                .calls
                .extend(self.unscoped.calls.values().filter(|call| !calls.contains(&call.id)).map(|call| call.ended()));
            let agents: BTreeSet<&AgentId> = entry.agents.iter().map(|agent| &agent.id).collect();
            let removed: Vec<Arc<Agent>> =
                self.unscoped.agents.values().filter(|agent| !agents.contains(&agent.id)).cloned().collect();
            update.agents.extend(removed.iter().filter_map(|agent| self.unscoped.remove_agent(&agent.id)));
        }
        for call in &mut entry.calls {
            self.carry_over(call);
        }
        for call in entry.calls {
            let change = self.unscoped.put_call(Arc::new(call));
            if change
                .before
                .as_ref()
                .is_some_and(|before| before.originating_parties() > change.after.originating_parties())
            {
                update.originated.push(Arc::clone(&change.after));
            }
            update.calls.push(change);
        }
        update.agents.extend(entry.agents.into_iter().map(|agent| self.unscoped.put_agent(agent)));
        entry
            .extensions
            .retain(|(number, presence)| self.presence.insert(number.clone(), *presence) != Some(*presence));
        update.extensions = entry.extensions;
        update.user_events = entry.user_events;
        update
    }

    /// Preserves a leg's client-visible identity when its agent changes desks or the leg moves to another call.
    fn carry_over(&self, call: &mut Call) {
        let Some(before) = self.unscoped.calls.get(&call.id) else {
            return;
        };
        let order = |call: &Call| call.row.queue_entry.as_ref().map(|queue_entry| queue_entry.order);
        if order(before) == order(call) {
            call.first_position = before.first_position;
        }
        let consult = call.row.transfers.last().and_then(|last| self.unscoped.calls.get(&last.consult?));
        for leg in &mut call.legs {
            if let Some(old) = before.leg(leg.id).or_else(|| consult?.leg(leg.id)) {
                leg.started_at = old.started_at;
                leg.assigned_id.clone_from(&old.assigned_id);
                leg.extension.clone_from(&old.extension);
                leg.trunk.clone_from(&old.trunk);
                leg.member.clone_from(&old.member);
            }
        }
    }
}

impl View {
    fn put_call(&mut self, after: Arc<Call>) -> Change<Call> {
        let before = match after.is_over {
            true => self.calls.remove(&after.id),
            false => self.calls.insert(after.id, Arc::clone(&after)),
        };
        Change { before, after }
    }

    fn put_agent(&mut self, agent: Agent) -> Change<Agent> {
        let after = Arc::new(agent);
        Change { before: self.agents.insert(after.id.clone(), Arc::clone(&after)), after }
    }

    fn remove_agent(&mut self, id: &AgentId) -> Option<Change<Agent>> {
        let before = self.agents.remove(id)?;
        Some(Change { after: Arc::new(before.signed_out()), before: Some(before) })
    }
}

impl Audience {
    /// Re-derives the scope and mask, since a client's queues and a role's mask depend on the site configuration.
    fn refresh(&mut self, state: &State) {
        self.scope.refresh(state);
        if self.role != Role::Admin {
            self.mask = Mask::for_role(state, self.role).hiding_content(self.mask.redacts_content());
        }
    }

    fn project(&mut self, state: &State, unscoped: &Update) -> Option<Update> {
        let update = Update {
            at: unscoped.at,
            calls: unscoped.calls.iter().filter_map(|change| self.project_call(state, &change.after)).collect(),
            agents: unscoped.agents.iter().filter_map(|change| self.project_agent(state, &change.after)).collect(),
            extensions: unscoped
                .extensions
                .iter()
                .filter(|(number, _)| self.scope.can_view(state, ScopedResource::Extension(number.as_str())))
                .cloned()
                .collect(),
            originated: unscoped.originated.clone(),
            rtcp: Vec::new(),
            dtmf: None,
            user_events: self.user_events(&unscoped.user_events),
        };
        let count = update.calls.len()
            + update.agents.len()
            + update.extensions.len()
            + update.originated.len()
            + update.user_events.len();
        (count > 0).then_some(update)
    }

    /// The user events that this audience may see. They belong to no queue or client, so only unscoped audiences
    /// receive them. Their values are masked like call data.
    fn user_events(&self, unscoped: &[Vec<(String, String)>]) -> Vec<Vec<(String, String)>> {
        if !self.scope.is_unrestricted() {
            return Vec::new();
        }
        let mut events = unscoped.to_vec();
        for (name, value) in events.iter_mut().flatten() {
            *value = match name != "UserEvent" && (self.mask.redacts_content() || self.mask.redacts_names()) {
                true => HIDDEN.to_owned(),
                false => self.mask.redact_text(value).into_owned(),
            };
        }
        events
    }

    fn project_call(&mut self, state: &State, call: &Arc<Call>) -> Option<Change<Call>> {
        let after = match self.scope.is_unrestricted() || self.scope.has_call(state, &call.row) {
            true => call.masked(&self.scope, &self.mask),
            false => Arc::new(self.view.calls.get(&call.id)?.ended()),
        };
        Some(self.view.put_call(after))
    }

    fn project_agent(&mut self, state: &State, agent: &Agent) -> Option<Change<Agent>> {
        let exists = state.sites.values().any(|row| row.site.agents.contains_key(&agent.id));
        if !exists || !self.scope.can_view(state, ScopedResource::Agent(agent.id.as_str())) {
            return self.view.remove_agent(&agent.id);
        }
        let mut agent = agent.clone();
        if !matches!(self.scope, AccessScope::Agent(..)) {
            agent.queues.retain(|queue| self.scope.has_queue(queue));
        }
        Some(self.view.put_agent(agent)).filter(|change| change.before.as_ref() != Some(&change.after))
    }
}
