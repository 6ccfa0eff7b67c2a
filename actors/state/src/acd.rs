//! ACD queries.
//!
//! An extension may have only a few calls in queues, including those already connected to an agent, so that a stolen
//! password cannot be used to delay customers or tie up agents. Fixed devices are exempt, since one may be another PBX
//! with many callers behind it.

pub mod callback;
mod dispatch;
mod outage;
pub mod queue_order;
pub mod queues;
pub mod treatment;

use std::collections::BTreeSet;

use strowger_model::acd::abandoned::AbandonedCallerRow;
use strowger_model::acd::agent::AgentRow;
use strowger_model::acd::callback::CallbackRow;
use strowger_model::acd::dispatch::AgentPool;
use strowger_model::acd::shift::ShiftRow;
use strowger_model::call::reconcile::CallObserved;
use strowger_model::call::stage::Stage;
use strowger_model::call::{CallRow, Cause, LegTarget};
use strowger_model::command::Rejection;
use strowger_model::desktop::session::LastCall;
use strowger_model::ids::{AgentId, CallId, Extension, LegId, QueueName, TenantKey};
use strowger_model::limits;
use strowger_model::security::user::PinHash;
use strowger_model::site::{AgentSpec, QueueSpec, Script};
use strowger_model::time::TimeMs;

use crate::State;
use crate::pbx::station::unknown_agent;
use crate::tables::acd::SHIFT;

impl State {
    /// The number that an internal phone dials to reach this caller; `None` if there is no route.
    pub fn abandoned_dial_string(&self, row: &AbandonedCallerRow) -> Option<String> {
        match &row.from.extension {
            Some(extension) => Some(extension.to_string()),
            None => self.callback_dial_string(&row.tenant, &row.from),
        }
    }

    /// This caller's pending callback in the queue.
    pub fn callback_of_abandoned(&self, row: &AbandonedCallerRow) -> Option<CallId> {
        self.callback_of_caller(&row.tenant, &row.queue, &row.from)
    }

    /// Why an abandoned caller cannot get a callback: `"queue"` if the queue offers none, or `"route"` if the number
    /// cannot be dialled.
    pub fn callback_blocker(&self, row: &AbandonedCallerRow) -> Option<&'static str> {
        let spec = self.queue_spec(&(row.tenant.clone(), row.queue.clone()));
        let Some(rule) = spec.and_then(|spec| spec.treatment.callback.as_ref()) else {
            return Some("queue");
        };
        let is_dialable = self.is_caller_dialable(&row.tenant, &row.from, rule);
        (!is_dialable).then_some("route")
    }

    pub fn known_agent(&self, key: &TenantKey<AgentId>) -> Result<&AgentRow, Rejection> {
        self.agents.get(key).ok_or_else(|| unknown_agent(key))
    }

    pub fn agent_spec(&self, (tenant, id): &TenantKey<AgentId>) -> Option<&AgentSpec> {
        self.site(tenant)?.agents.get(id)
    }

    pub fn last_call_of(&self, key: &TenantKey<AgentId>) -> Option<&LastCall> {
        self.agents.get(key)?.desktop.last.as_ref()
    }

    /// The pool of agents who serve a queue's calls once `step` of its relax steps have taken effect.
    pub fn pool_at(&self, queue: &TenantKey<QueueName>, step: usize) -> Option<&AgentPool> {
        self.dispatch.pool(self.dispatch.pool_of(queue, step)?)
    }

    /// The callback for which a call was placed.
    pub fn callback_of_call(&self, id: CallId) -> Option<&CallbackRow> {
        self.callbacks.get(&self.calls.get(&id)?.callback?)
    }

    pub fn agent_extension_key(&self, key: &TenantKey<AgentId>) -> Option<TenantKey<Extension>> {
        let extension = self.agents.get(key)?.extension.clone()?;
        Some((key.0.clone(), extension))
    }

    pub fn check_signed_in(&self, key: &TenantKey<AgentId>) -> Result<(), Rejection> {
        let agent = self.known_agent(key)?;
        if !agent.signed_in {
            return Err(Rejection::Conflict(format!("agent {} is signed out", key.1)));
        }
        Ok(())
    }

    /// The targets for ringing an extension: its bindings by q-value, or its static contact.
    pub fn extension_targets(&self, key: &TenantKey<Extension>) -> Vec<LegTarget> {
        let fixed =
            self.site(&key.0).and_then(|site| site.extensions.get(&key.1)).and_then(|spec| spec.contact.clone());
        if let Some(uri) = fixed {
            return vec![LegTarget { uri, flow: None }];
        }
        let now = self.meta.now;
        let row = self.registrations.get(key);
        let mut bindings: Vec<_> =
            row.into_iter().flat_map(|row| &row.bindings).filter(|binding| binding.expires_at > now).collect();
        bindings.sort_by_key(|binding| std::cmp::Reverse(binding.q));
        let targets = bindings.into_iter().map(|binding| binding.target());
        targets.take(limits::FORKS_PER_CALL).collect()
    }

    /// The configuration of the queue that the caller entered.
    pub fn queue_spec_of_call(&self, call: &CallRow) -> Option<&QueueSpec> {
        let queue_entry = call.queue_entry.as_ref()?;
        self.queue_spec(&(call.tenant.clone(), queue_entry.queue.clone()))
    }

    /// The agent who has kept a queue caller on hold beyond the queue's limit, and the start of the hold.
    pub fn overdue_hold<'c>(&self, call: &'c CallRow, now: TimeMs) -> Option<(&'c AgentId, TimeMs)> {
        let hold = call.agent_hold()?;
        let max_ms = self.queue_spec_of_call(call)?.hold_max_ms;
        let max_ms = max_ms.unwrap_or(limits::HOLD_MAX_MS);
        let is_overdue = max_ms > 0 && now.since(hold.since) >= max_ms;
        is_overdue.then_some((hold.agent, hold.since))
    }

    /// The internal parties that a supervisor at this extension can currently monitor on a call: agents by id, others
    /// by extension.
    pub fn monitored_parties(&self, call: &CallRow, supervisor: &Extension) -> BTreeSet<String> {
        let connected_legs = call.talking_legs(&CallObserved::default()).into_iter();
        let names = connected_legs.filter_map(|leg| {
            let extension = self.party_at(call, leg).extension;
            let agent = self.agent_of_leg(call, leg);
            let name = agent.map(|agent| agent.to_string());
            let is_other = extension.as_ref() != Some(supervisor);
            let name = name.or_else(|| Some(extension?.to_string()));
            name.filter(|_| is_other)
        });
        names.collect()
    }

    /// True if an extension has reached its limit of queue calls, not counting `except`.
    pub(crate) fn is_at_queued_call_limit(&self, key: &TenantKey<Extension>, except: Option<CallId>) -> bool {
        let is_from_extension = |call: &&CallRow| {
            let is_queue_call = call.queue_entry.is_some() && !call.is_over() && Some(call.id) != except;
            is_queue_call && self.served_party(call).extension.as_ref() == Some(&key.1)
        };
        let calls = self.extension_calls.get(key).into_iter().flatten();
        let calls = calls.filter_map(|call| self.calls.get(call));
        !self.is_fixed_device(key) && calls.filter(is_from_extension).count() >= limits::QUEUED_PER_EXTENSION
    }

    /// True if routing this call to a queue would exceed the queued call limit of its party's extension.
    pub fn exceeds_queued_call_limit(&self, id: CallId) -> bool {
        let call = self.calls.get(&id);
        let party = call.and_then(|call| {
            let extension = self.served_party(call).extension?;
            Some((call.tenant.clone(), extension))
        });
        party.is_some_and(|key| self.is_at_queued_call_limit(&key, Some(id)))
    }

    /// Reports invariant violations of saved queue positions.
    pub(crate) fn check_saved_positions(&self, violations: &mut Vec<String>) {
        for row in self.saved_positions.values() {
            let queue = (row.tenant.clone(), row.queue.clone());
            let positions = self.waiting.get(&queue);
            if positions.is_some_and(|positions| positions.contains_key(&row.order)) {
                violations.push(format!("a saved position in queue {} is occupied", row.queue));
            }
        }
        if self.saved_positions.len() > limits::SAVED_POSITIONS {
            violations.push(String::from("saved queue positions exceed the limit"));
        }
    }

    /// The first day whose shifts are retained, in days since 1970.
    pub fn first_shift_day(&self) -> u64 {
        ShiftRow::first_retained_day(self.retention_now().before(SHIFT.retention_ms(self, None, None)))
    }

    /// The queue and flow of the post-call survey that follows when this agent leg ends with `cause`, if any.
    pub fn survey_after(&self, call: &CallRow, leg: LegId, cause: Cause) -> Option<(QueueName, Script)> {
        let has_hung_up = cause.status == Cause::NORMAL.status;
        if call.survey.is_some() || !has_hung_up {
            return None;
        }
        let queue = call.origin_queue(leg)?;
        let site = self.site(&call.tenant)?;
        let flow = site.queues.get(queue)?.survey.as_ref()?;
        let exists = site.flows.contains_key(flow);
        exists.then(|| (queue.clone(), Script::Flow(flow.clone())))
    }

    /// The PIN that is expected on a leg.
    pub fn hot_desk_pin(&self, call: &CallRow, leg: LegId) -> Option<&PinHash> {
        if !matches!(call.stage, Stage::HotDesk(_)) || call.caller()?.id != leg {
            return None;
        }
        self.hot_desk_user(&call.to)?.pin.as_ref()
    }
}
