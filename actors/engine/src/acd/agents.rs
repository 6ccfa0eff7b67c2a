//! Agents: sign-in and sign-out, pauses, wrap-up, and the events that report their state.

use strowger_model::acd::agent::{AgentActivity, AgentState, MISSED_REASON_PREFIX};
use strowger_model::call::{CallRow, Cause};
use strowger_model::collections::remove_member;
use strowger_model::command::Rejection;
use strowger_model::conversation::WakeTopic;
use strowger_model::deadline::Deadline;
use strowger_model::ids::{AgentId, CallId, Extension, TenantId, TenantKey};
use strowger_model::limits;
use strowger_model::operations::event::Value;
use strowger_model::security::access::Role;
use strowger_state::Wake;
use strowger_state::pbx::station::unknown_agent;

use crate::Engine;

impl Engine {
    /// Signs an agent in at `extension`, or else at the agent's configured extension.
    pub(crate) fn sign_in(&mut self, key: &TenantKey<AgentId>, extension: Option<Extension>) -> Result<(), Rejection> {
        let site = self.site(&key.0).cloned();
        let spec = site.as_ref().and_then(|site| site.agents.get(&key.1));
        let spec = spec.ok_or_else(|| Rejection::NotFound(format!("agent {}", key.1)))?;
        let station = extension.or_else(|| spec.extension.clone());
        if let (Some(requested), Some(site)) = (&station, &site) {
            if !site.extensions.contains_key(requested) {
                return Err(Rejection::NotFound(format!("extension {requested}")));
            }
            if let Some(other) = self.other_agent_at(&(key.0.clone(), requested.clone()), &key.1) {
                return Err(Rejection::Conflict(format!("agent {other} is signed in at extension {requested}")));
            }
        }
        let now = self.state.meta.now;
        let by_supervisor = self.state.batch.role == Some(Role::Supervisor);
        let signed_in_by_supervisor = by_supervisor && station != spec.extension;
        // A station's recording rule depends on who is signed in, so both the old and the new station are rechecked.
        self.recheck_station_recordings(key);
        self.release_agent_station(key);
        if let Some(agent) = self.state.agents.get_mut(key) {
            if !agent.signed_in {
                agent.signed_in = true;
                agent.calls = 0;
                agent.talk_ms = 0;
                (agent.inbox.accepted, agent.inbox.handle_ms) = (0, 0);
                agent.missed = 0;
                agent.idle_since = now;
            }
            agent.paused = None;
            agent.unreachable_until = None;
            agent.hot_desk.take_if(|desk| station.as_ref() != Some(&*desk));
            if agent.extension != station {
                for member in agent.memberships.values_mut() {
                    (member.labels.interface, member.labels.state_interface) = (None, None);
                }
            }
            agent.extension = station;
            agent.signed_in_by_supervisor = signed_in_by_supervisor;
            agent.answers_promptly = false;
            agent.inbox.mark_present();
        }
        self.recheck_station_recordings(key);
        self.claim_agent_station(key);
        self.update_memberships(
            key,
            |member| !member.is_active(),
            |member| (member.has_left, member.paused) = (false, None),
        );
        Ok(())
    }

    /// Returns another agent signed in at this extension, if any.
    fn other_agent_at(&self, station: &TenantKey<Extension>, agent: &AgentId) -> Option<&AgentId> {
        self.state.stations.get(station).into_iter().flatten().find(|other| {
            *other != agent
                && self.state.agents.get(&(station.0.clone(), (*other).clone())).is_some_and(|row| row.signed_in)
        })
    }

    /// Signs an agent out, and resets their extension to the configured one, from which they can next sign in by
    /// feature code. A call in progress continues.
    pub(crate) fn sign_out(&mut self, key: &TenantKey<AgentId>) -> Result<(), Rejection> {
        let configured_extension = self.agent_spec(key).and_then(|spec| spec.extension.clone());
        self.recheck_station_recordings(key);
        self.release_agent_station(key);
        let agent = self.state.agents.get_mut(key);
        let agent = agent.ok_or_else(|| unknown_agent(key))?;
        // Otherwise `*11` would sign the agent in at the hot desk again without a PIN.
        let was_hot_desk = agent.hot_desk.take().is_some();
        agent.extension = configured_extension.or_else(|| agent.extension.take().filter(|_| !was_hot_desk));
        agent.signed_in = false;
        agent.memberships.clear();
        agent.manual_wrap_up = None;
        agent.paused = None;
        agent.missed = 0;
        agent.desktop.help = None;
        agent.desktop.messages.clear();
        if matches!(agent.activity, AgentActivity::WrapUp(_)) {
            agent.activity = AgentActivity::Idle;
        }
        self.claim_agent_station(key);
        self.record_missing_outcome(key);
        Ok(())
    }

    /// Pauses an agent once any call in progress ends. If the site lists pause reasons, `reason` must be one of them.
    pub(crate) fn pause(&mut self, key: &TenantKey<AgentId>, reason: String) -> Result<(), Rejection> {
        self.check_signed_in(key)?;
        let reason = self.pause_code(&key.0, reason)?;
        let now = self.state.meta.now;
        let agent = self.state.agents.get_mut(key);
        let agent = agent.ok_or_else(|| unknown_agent(key))?;
        agent.paused = Some(reason.clone());
        if agent.reported_state == AgentState::Paused {
            // A pause for another reason is timed separately.
            agent.close_interval(now);
            let fields = [("state", "paused".into()), ("reason", reason.into())];
            self.event("agent.state", &key.1, fields);
            self.begin_pause(key);
        }
        Ok(())
    }

    /// Validates a reason code, or supplies the default.
    pub(crate) fn pause_code(&self, tenant: &TenantId, reason: String) -> Result<String, Rejection> {
        let listed = self.site(tenant).map(|site| site.pauses.as_slice());
        let listed = listed.unwrap_or_default();
        // An empty reason defaults to the first one listed, as with the feature code.
        let reason = match listed.first() {
            Some(first) if reason.is_empty() => first.reason.clone(),
            None if reason.is_empty() => "operator".to_owned(),
            _ => reason,
        };
        let known = listed.is_empty() || listed.iter().any(|pause| pause.reason == reason);
        if !known {
            let reasons: Vec<&str> = listed.iter().map(|pause| pause.reason.as_str()).collect();
            let reasons = reasons.join(", ");
            let message = format!("\"{reason}\" is no reason for a pause; there are {reasons}");
            return Err(Rejection::Conflict(message));
        }
        Ok(reason)
    }

    /// The pause reason that a feature code selects by index into the site's list, or `phone` if the list is empty.
    pub(crate) fn pause_reason(&self, tenant: &TenantId, index: usize) -> Option<String> {
        let pauses = &self.site(tenant)?.pauses;
        if pauses.is_empty() {
            return (index == 0).then(|| String::from("phone"));
        }
        pauses.get(index).map(|pause| pause.reason.clone())
    }

    /// Starts the pause time limit if the reported state is now `Paused`.
    fn begin_pause(&mut self, key: &TenantKey<AgentId>) {
        self.count_agent_time(key);
        let now = self.state.meta.now;
        let Some(agent) = self.state.agents.get(key) else {
            return;
        };
        let reason = self.not_ready_reason(agent);
        let reason = reason.as_ref().filter(|_| agent.reported_state == AgentState::Paused);
        let spec = reason.and_then(|reason| self.site(&key.0)?.pause(reason));
        let category = reason.and_then(|reason| self.pause_category(key, reason));
        let productive = spec.is_some_and(|pause| pause.productive);
        let until = spec.and_then(|pause| pause.limit_ms).map(|limit| now.plus(limit));
        if let Some(until) = until {
            self.state.set_deadline(until, Deadline::Agent(key.0.clone(), key.1.clone()));
        }
        if let Some(agent) = self.state.agents.get_mut(key) {
            agent.pause_until = until;
            agent.overdue = false;
            agent.productive = productive;
            agent.counted_pause = category;
        }
    }

    pub(crate) fn extend_wrap_up(&mut self, key: &TenantKey<AgentId>, by_ms: u64) -> Result<(), Rejection> {
        let latest = self.state.meta.now.plus(limits::WRAP_MAX_MS);
        let agent = self.state.known_agent(key)?;
        let AgentActivity::WrapUp(until) = agent.activity else {
            let message = format!("agent {} is not in wrap-up", key.1);
            return Err(Rejection::Conflict(message));
        };
        let until = until.max(until.plus(by_ms).min(latest));
        let now = self.state.meta.now;
        if let Some(agent) = self.state.agents.get_mut(key) {
            agent.activity = AgentActivity::WrapUp(until);
            if let Some(last) = &mut agent.desktop.last {
                let extended = last.wrap_up_until.max(now).plus(by_ms);
                last.wrap_up_until = extended.min(latest);
            }
        }
        self.state.set_deadline(until, Deadline::Agent(key.0.clone(), key.1.clone()));
        Ok(())
    }

    pub(crate) fn prioritize(&mut self, tenant: &TenantId, call: CallId, weight: i64) -> Result<(), Rejection> {
        self.check_waiting(tenant, call)?;
        self.set_queue_priority(call, weight);
        let queue_entry = self.state.calls.queue_entry(call);
        let priority = queue_entry.map_or(0, |queue_entry| queue_entry.priority).to_string();
        self.event("call.prioritized", call, [("weight", priority.into())]);
        Ok(())
    }

    pub(crate) fn set_queue_priority(&mut self, call: CallId, weight: i64) {
        let Some(row) = self.state.calls.get_mut(&call) else {
            return;
        };
        let tenant = row.tenant.clone();
        let Some(queue_entry) = &mut row.queue_entry else {
            return;
        };
        let old_priority = queue_entry.priority;
        queue_entry.priority = weight.clamp(-limits::PRIORITY_MAX, limits::PRIORITY_MAX);
        queue_entry.guest_penalty = 0;
        let queue = (tenant, queue_entry.queue.clone());
        let (priority, since, order) = (queue_entry.priority, queue_entry.since, queue_entry.order);
        if let Some(priority_index) = self.state.priority_indexes.get_mut(&queue) {
            priority_index.remove(old_priority, since, order);
            priority_index.insert(priority, since, order);
        }
    }

    /// Reserves a waiting caller for a preferred agent, for the time that the queue allows.
    pub(crate) fn set_preferred_agent(
        &mut self,
        tenant: &TenantId,
        call: CallId,
        agent: AgentId,
    ) -> Result<(), Rejection> {
        self.check_waiting(tenant, call)?;
        if !self.reserve_for_agent(call, &agent) {
            let message = format!("agent {agent} cannot be waited for in this queue now");
            return Err(Rejection::Conflict(message));
        }
        if let Some(queue_entry) = self.queue_entry_mut(call) {
            queue_entry.preferred = Some(agent.clone());
        }
        self.event("call.preferred", call, [("agent", Value::from(agent.as_str()))]);
        Ok(())
    }

    pub(crate) fn check_waiting(&self, tenant: &TenantId, call: CallId) -> Result<(), Rejection> {
        let row = self.state.calls.of_tenant(tenant, call)?;
        if row.queue_entry.is_none() || !row.is_waiting() {
            return Err(Rejection::Conflict(format!("{call} does not wait")));
        }
        Ok(())
    }

    /// Ends a pause, wrap-up, and the backoff for an unreachable phone.
    pub(crate) fn set_ready(&mut self, key: &TenantKey<AgentId>) -> Result<(), Rejection> {
        self.check_signed_in(key)?;
        self.check_can_end_wrap_up(key)?;
        self.end_not_ready(key);
        let agent = self.state.agents.get_mut(key);
        let agent = agent.ok_or_else(|| unknown_agent(key))?;
        if agent.inbox.away {
            self.state.batch.wakes.push(Wake::Conversation(WakeTopic::Inbox(key.1.clone())));
        }
        agent.inbox.mark_present();
        agent.manual_wrap_up = None;
        agent.unreachable_until = None;
        agent.missed = 0;
        if matches!(agent.activity, AgentActivity::WrapUp(_)) {
            agent.activity = AgentActivity::Idle;
            agent.idle_since = self.state.meta.now;
        }
        self.record_missing_outcome(key);
        Ok(())
    }

    pub(crate) fn on_agent_deadline(&mut self, key: &TenantKey<AgentId>) {
        let now = self.state.meta.now;
        let Some(agent) = self.state.agents.get_mut(key) else {
            return;
        };
        if agent.activity == AgentActivity::Idle || matches!(agent.activity, AgentActivity::WrapUp(_)) {
            // Extending wrap-up does not cancel its earlier deadline, so this one may be stale.
            if matches!(agent.activity, AgentActivity::WrapUp(until) if until <= now) {
                agent.activity = AgentActivity::Idle;
                agent.idle_since = now;
            }
            if agent.unreachable_until.is_some_and(|until| until <= now) {
                agent.unreachable_until = None;
            }
        }
        if !agent.overdue && agent.pause_until.is_some_and(|until| until <= now) {
            agent.overdue = true;
            let reason = Value::from(agent.paused.clone());
            self.event("agent.pause_overdue", &key.1, [("reason", reason)]);
        }
        self.record_missing_outcome(key);
    }

    /// Releases the agent of `call`: to wrap-up after a connected call, otherwise to idle.
    pub(crate) fn release_agent(&mut self, key: &TenantKey<AgentId>, call: &CallRow) {
        let now = self.state.meta.now;
        let period = call.period_of(&key.1, now);
        // An agent who received the call by transfer wraps up for the original queue.
        let queue = period.queue.as_ref().or_else(|| call.transferred_from_queue());
        let wrap_ms = self.wrap_up_ms(key, call, queue);
        let last = self.build_last_call(key, call, (queue, wrap_ms));
        let Some(agent) = self.state.agents.get_mut(key) else {
            return;
        };
        if agent.activity == AgentActivity::Talking(call.id) {
            agent.talk_ms += period.talk_ms;
        }
        match agent.activity {
            // The callback customer never answered, or the caller hung up before media was connected. There is nothing
            // to wrap up, and the agent's idle time is not reset.
            AgentActivity::Talking(call_id)
                if call_id == call.id && (period.answered_at.is_none() || bye_crossed_answer(call)) =>
            {
                agent.activity = AgentActivity::Idle;
            }
            AgentActivity::Talking(call_id) if call_id == call.id => {
                let until = last.wrap_up_ends_at();
                agent.desktop.last = Some(last);
                if until > now && agent.signed_in {
                    agent.activity = AgentActivity::WrapUp(until);
                    self.state.set_deadline(until, Deadline::Agent(key.0.clone(), key.1.clone()));
                    self.mark_fields_pending(key);
                } else {
                    agent.activity = AgentActivity::Idle;
                    agent.idle_since = now;
                    self.record_missing_outcome(key);
                }
            }
            AgentActivity::Offered(call_id) if call_id == call.id => agent.activity = AgentActivity::Idle,
            _ => {}
        }
    }

    /// Counts a missed offer, and auto-pauses the agent after `max_missed` misses (0 disables this).
    pub(crate) fn count_missed(&mut self, key: &TenantKey<AgentId>, max_missed: u32) {
        let Some(agent) = self.state.agents.get_mut(key) else {
            return;
        };
        agent.missed += 1;
        if max_missed > 0 && agent.missed >= max_missed {
            let missed = agent.missed;
            agent.paused = Some(format!("{MISSED_REASON_PREFIX}{missed}"));
            agent.missed = 0;
            self.event("agent.missed", &key.1, [("missed", Value::from(u64::from(missed)))]);
        }
    }

    pub(crate) fn claim_agent_station(&mut self, key: &TenantKey<AgentId>) {
        let Some(station) = self.state.agent_extension_key(key) else {
            return;
        };
        self.state.stations.entry(station).or_default().insert(key.1.clone());
    }

    pub(crate) fn release_agent_station(&mut self, key: &TenantKey<AgentId>) {
        let Some(station) = self.state.agent_extension_key(key) else {
            return;
        };
        self.wake_watchers(&station);
        remove_member(&mut self.state.stations, &station, &key.1);
    }

    /// Emits one `agent.state` event for each dirty agent whose reported state has changed.
    pub(crate) fn emit_agent_states(&mut self) {
        for key in std::mem::take(&mut self.state.batch.dirty_agents) {
            let Some(agent) = self.state.agents.get(&key) else {
                continue;
            };
            let state = self.agent_state(agent);
            if state == agent.reported_state {
                continue;
            }
            if agent.reported_state == AgentState::WrapUp {
                let last = agent.desktop.last.as_ref();
                let last = last.map(|last| last.call);
                self.state.batch.external_crm.wrapped_up.extend(last);
            }
            let reason = match state {
                AgentState::Paused => self.not_ready_reason(agent),
                AgentState::NoPhone => Some(self.no_phone_reason(agent)),
                _ => None,
            };
            self.transition_agent(&key, state);
            let fields = [("state", state.as_str().into()), ("reason", Value::from(reason))];
            self.event("agent.state", &key.1, fields);
        }
        // Updating the reported state marked these agents as changed, but does not affect routing, so discard those
        // marks.
        self.state.agents.take_pending();
    }

    /// Accounts for the time spent in the reported state, then switches to `state`.
    fn transition_agent(&mut self, key: &TenantKey<AgentId>, state: AgentState) {
        let now = self.state.meta.now;
        self.count_agent_time(key);
        let Some(agent) = self.state.agents.get_mut(key) else {
            return;
        };
        agent.close_interval(now);
        agent.transition_to(state, now);
        self.begin_pause(key);
    }
}

/// Whether the caller's BYE crossed the answer, so that no conversation took place. The call still counts as answered,
/// since an answer is final (RFC 3261 §9.1).
fn bye_crossed_answer(call: &CallRow) -> bool {
    let caller = call.caller().filter(|leg| leg.answered_at.is_some());
    let cause = caller.and_then(|leg| leg.cause);
    cause == Some(Cause::CANCELLED) && call.transfers.is_empty()
}
