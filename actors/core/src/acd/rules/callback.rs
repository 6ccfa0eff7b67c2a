//! Callbacks: taken by key, dialled when their turn comes, tried again, given up.
//!
//! Invariants: an attempt begins with a commit and a callback has at most one under way, so
//! nobody is dialled twice; the agent of an attempt is kept until the customer answers or
//! the attempt is over; a callback ends when the customer answers, after the last attempt,
//! when it is taken back, or with its queue.

use crate::acd::agent::AgentActivity;
use crate::acd::assignment::PriorityFactors;
use crate::acd::callback::{CallbackRow, CallbackState, owner_key};
use crate::acd::dispatch::{AgentSearch, Dispatch, RoutingRequest};
use crate::acd::outage;
use crate::acd::saved_position::redial_number;
use crate::acd::stages::callback_dial::Anchor;
use crate::breaker::dial::{Refund, Refunds};
use crate::call::{CallRow, Caller, Disposition, SkippedAgent};
use crate::ids::{AgentId, CallId, MailboxName, QueueName, RecordingId, TenantId};
use crate::limits;
use crate::operations::event::Value;
use crate::operations::restore_hold::HeldWork;
use crate::pbx::dial_plan::{emergency_service, outbound_route};
use crate::site::{Callback, Numbering, QueueSpec, RouteSpec, Site};
use crate::state::{Deadline, State, TenantKey};
use crate::time::TimeMs;
use crate::trunk::splitmix64;

impl State {
    /// The number dialled for a call that goes out: the one to which the site sends the caller, the
    /// one that the caller dialled, or that of the customer to be called back.
    pub(crate) fn dialled_number(&self, site: &Site, call: &CallRow) -> String {
        if let Some(outside) = &call.outside {
            return outside.clone();
        }
        let row = call.callback.and_then(|origin| self.callbacks.get(&origin));
        let Some(row) = row else {
            return call.to.clone();
        };
        self.callback_number(site, row, &call.from)
    }

    pub(crate) fn callback_number(&self, site: &Site, row: &CallbackRow, from: &Caller) -> String {
        let rule = site.queues.get(&row.queue);
        let rule = rule.and_then(|spec| spec.treatment.callback.as_ref());
        let is_found = rule.map_or(row.from_outage, |rule| rule.prefix.is_empty());
        let found = is_found.then(|| self.callback_dial_string(&row.tenant, from));
        if let Some(found) = found.flatten() {
            return found;
        }
        let prefix = rule.map_or("", |rule| rule.prefix.as_str());
        format!("{prefix}{}", from.number)
    }

    /// True when a caller can be called back: the caller has proved an extension, or came over a
    /// trunk and has a number that a route leads to. Anybody may claim any number, and the exchange
    /// pays for the call.
    pub(crate) fn is_caller_dialable(
        &self,
        tenant: &TenantId,
        from: &Caller,
        rule: &Callback,
    ) -> bool {
        if from.extension.is_some() {
            return true;
        }
        if from.trunk.is_none() || redial_number(from).is_none() {
            return false;
        }
        if rule.prefix.is_empty() {
            return self.callback_dial_string(tenant, from).is_some();
        }
        let to = format!("{}{}", rule.prefix, from.number);
        let site = self.site(tenant);
        let way = site.and_then(|site| Some((site, outbound_route(site, &to)?)));
        way.is_some_and(|(site, (route, number))| Self::can_call_back_via(site, route, &number))
    }

    fn can_call_back_via(site: &Site, route: &RouteSpec, number: &str) -> bool {
        let mut readings = route
            .embedded_number(site, number)
            .into_iter()
            .chain([number]);
        readings.all(|number| Self::can_call_back(site, number))
    }

    /// The callback rule of the queue in which a caller waits, if this caller may take a callback.
    pub(crate) fn callback_rule(&self, call: &CallRow) -> Option<&Callback> {
        let visit = call.visit.as_ref().filter(|_| call.is_waiting())?;
        let spec = self.site(&call.tenant)?.queues.get(&visit.queue)?;
        let rule = spec.treatment.callback.as_ref();
        let rule = rule.filter(|rule| !rule.messages_only)?;
        self.is_caller_dialable(&call.tenant, &self.served_party(call), rule)
            .then_some(rule)
    }

    /// The callback that a customer has in a queue.
    pub(crate) fn callback_of_caller(
        &self,
        tenant: &TenantId,
        queue: &QueueName,
        from: &Caller,
    ) -> Option<CallId> {
        let owner = owner_key(tenant, queue, from)?;
        self.callback_index.by_owner(&owner)
    }

    /// Turn and priority of the callback that a caller has in a queue.
    pub(crate) fn callback_position(
        &self,
        id: CallId,
        queue: &QueueName,
    ) -> Option<(u64, TimeMs, i64)> {
        let call = self.calls.get(&id)?;
        let origin = self.callback_of_caller(&call.tenant, queue, &self.served_party(call))?;
        let row = self.callbacks.get(&origin)?;
        Some((row.order, row.since, row.priority))
    }

    /// Brings the index up to date with a callback that has changed.
    pub(crate) fn index_callback(&mut self, id: CallId) {
        if let Some(row) = self.callbacks.get(&id) {
            self.callback_index.upsert(row);
        }
    }

    /// Removes a callback.
    pub(crate) fn drop_callback(&mut self, id: CallId) -> Option<CallbackRow> {
        let row = self.callbacks.remove(&id)?;
        self.callback_index.remove(&row);
        // The place is free at once, since a caller may take it within the same log entry.
        self.dispatch.update_request(id, None);
        Some(row)
    }

    /// When callbacks of a queue that may not be dialled now can be again, as far as that
    /// is known.
    pub fn callbacks_resume_at(&self, queue: &TenantKey<QueueName>) -> Option<TimeMs> {
        let rule = self.queue_spec(queue)?.treatment.callback.as_ref()?;
        let key = (queue.0.clone(), rule.hours.clone()?);
        let row = self.hours.get(&key).filter(|row| !row.noted)?;
        row.next_change(self.meta.now)
    }

    /// Where a callback seeks an agent, if it does.
    pub(crate) fn callback_routing_request(
        &self,
        row: &CallbackRow,
        dispatch: &Dispatch,
    ) -> Option<RoutingRequest> {
        let queue = (row.tenant.clone(), row.queue.clone());
        let waits = row.state == CallbackState::Waiting;
        let spec = self.queue_spec(&queue).filter(|_| waits)?;
        self.is_callback_window_open(&queue).then_some(())?;
        Some(RoutingRequest {
            search: AgentSearch::Pool(dispatch.pool_of(&queue, row.step)?),
            claim: callback_priority_factors(row, spec),
        })
    }

    /// Where a call of our own begins: one of the service addresses held, `None` when no node can
    /// dial now. Each has the same chance, also when calls come at regular intervals of the log.
    pub(crate) fn pick_anchor(&self) -> Option<Anchor> {
        self.pick_anchor_where(|_| true)
    }

    /// The same among the nodes that `admits` accepts.
    pub(crate) fn pick_anchor_where(
        &self,
        admits: impl Fn(crate::ids::NodeId) -> bool,
    ) -> Option<Anchor> {
        let held = self.outbound_anchors().into_iter();
        let held = held.filter_map(|row| Some((row.address, row.epoch, row.holder?)));
        let mut held: Vec<Anchor> = held.collect();
        let drains =
            |(.., node): &Anchor| self.nodes.get(node).is_some_and(|node| node.is_leaving());
        if !held.iter().all(drains) {
            // A node that calls are leaving begins none, unless there is no other.
            held.retain(|anchor| !drains(anchor));
        }
        held.retain(|(.., node)| admits(*node));
        // Dial attempts cannot move, so a stream of them would delay a failback for ever.
        let is_due = |(address, ..): &Anchor| self.meta.failbacks.is_due(*address, self.meta.now);
        if held.iter().all(is_due) {
            held.truncate(1);
        } else {
            held.retain(|anchor| !is_due(anchor));
        }
        let turn = usize::try_from(splitmix64(self.meta.index)).unwrap_or(0);
        held.get(turn.checked_rem(held.len())?).copied()
    }

    /// Keeps a callback whose queue offers none any more, in case the site is rolled back.
    pub(crate) fn suspend_callback(&mut self, id: CallId) {
        let until = self.meta.now.plus(limits::REMOVED_KEPT_MS);
        let Some(row) = self.drop_callback(id).filter(|_| self.has_level(2)) else {
            return self.event("callback.given_up", id, []);
        };
        let state = CallbackState::Suspended { until };
        self.callbacks.insert(CallbackRow { state, ..row });
        self.index_callback(id);
        self.set_deadline(until, Deadline::Callback(id));
        self.event("callback.suspended", id, []);
    }

    /// Nothing can be done for a callback now: it is looked at again soon.
    pub(crate) fn back_off_callback(&mut self, origin: CallId) {
        self.rest_callback(origin, self.meta.now.plus(limits::UNREACHABLE_MS));
    }

    pub(crate) fn rest_callback(&mut self, origin: CallId, until: TimeMs) {
        if let Some(row) = self.callbacks.get_mut(&origin) {
            row.state = CallbackState::Resting { until };
            self.set_deadline(until, Deadline::Callback(origin));
            self.index_callback(origin);
        }
    }

    /// The oldest message in the mailbox of the queue that this customer has left and nobody has heard.
    pub(crate) fn unheard_voicemail(&self, callback: &CallbackRow) -> Option<RecordingId> {
        let (tenant, queue) = (&callback.tenant, &callback.queue);
        let owner = owner_key(tenant, queue, &callback.from)?;
        let mailbox = MailboxName::from(queue.as_str());
        let at = |id| (tenant.clone(), mailbox.clone(), RecordingId(id));
        let mut rows = self.messages.range(at(0)..=at(u64::MAX));
        let found = rows.find(|(_, row)| {
            let is_own = owner_key(tenant, queue, &row.from).as_ref() == Some(&owner);
            is_own
                && row.removal.is_none()
                && row.is_message()
                && row.heard_at.is_none()
                && !row.is_lost
        });
        found.map(|(_, row)| row.id)
    }

    /// The customer has come to the queue in this call, before an agent has heard the message: the callback
    /// rests until the call is over.
    pub(crate) fn postpone_callback(&mut self, id: CallId, came_in: CallId) {
        let call = self.calls.get(&came_in);
        let has_talked = call.is_some_and(|call| call.agent.is_some());
        let row = self.callbacks.get(&id);
        let message = row.and_then(|row| self.unheard_voicemail(row));
        if let Some(row) = self.callbacks.get_mut(&id) {
            (row.came_in, row.has_talked) = (Some(came_in), has_talked);
            row.message = message.or(row.message);
        }
        self.back_off_callback(id);
        // The caller has the place now.
        self.dispatch.update_request(id, None);
    }

    /// Frees the agent kept for an attempt. An agent who was rung is free when the agent's leg has
    /// ended.
    pub(crate) fn release_reserved_agent(&mut self, row: &CallbackRow, call: CallId) {
        let Some(agent) = row.state.agent() else {
            return;
        };
        let attempt = self.calls.get(&call);
        if attempt.is_some_and(|attempt| Self::has_live_agent_leg(attempt, agent)) {
            return;
        }
        let key: TenantKey<AgentId> = (row.tenant.clone(), agent.clone());
        self.count_agent_time(&key);
        if let Some(agent) = self.agents.get_mut(&key)
            && agent.activity == AgentActivity::Offered(call)
        {
            agent.activity = AgentActivity::Idle;
        }
    }

    /// A call for a callback is over: an attempt without an answer, which another one
    /// follows unless it was the last, or an offer to an agent that was broken off.
    pub(crate) fn finish_callback_attempt(
        &mut self,
        id: CallId,
        origin: Option<CallId>,
        (how, refund): (Disposition, Option<Refund>),
    ) {
        let Some(row) = origin
            .and_then(|origin| self.callbacks.get(&origin))
            .filter(|row| row.state.call() == Some(id))
            .cloned()
        else {
            return;
        };
        if let CallbackState::Offered { agent, .. } = &row.state {
            if let Some(kept) = self.callbacks.get_mut(&row.id) {
                kept.state = CallbackState::Waiting;
            }
            if how != Disposition::NodeLost {
                // The offer was hung up by hand, so the same agent is not rung again at once.
                self.skip_agent_for_callback(row.id, agent);
            }
            return self.index_callback(row.id);
        }
        self.release_reserved_agent(&row, id);
        let spec = self.queue_spec(&(row.tenant.clone(), row.queue.clone()));
        let fallback = row.from_outage.then(outage::default_callback);
        let rule = spec.and_then(|spec| spec.treatment.callback.as_ref().or(fallback.as_ref()));
        if let Some((refund, pause_ms)) = refund.zip(rule.map(|rule| rule.pause_ms)) {
            if let Some(kept) = self.callbacks.get_mut(&row.id) {
                (kept.attempts, kept.refunds) = (row.attempts.saturating_sub(1), refund.refunds);
            }
            let fields = [
                ("call", Value::from(id.to_string())),
                ("reason", refund.reason.into()),
            ];
            self.event("callback.refunded", row.id, fields);
            return self.rest_callback(
                row.id,
                self.meta.now.plus(refund.delay_ms.unwrap_or(pause_ms)),
            );
        }
        // If the customer has left another message meanwhile, the attempts begin anew for that.
        let has_message = self.unheard_voicemail(&row).is_some();
        let attempts = if has_message { 0 } else { row.attempts };
        let next = rule.filter(|rule| attempts < rule.attempts);
        let next = next.map(|rule| self.meta.now.plus(rule.pause_ms));
        let fields = [
            ("call", Value::from(id.to_string())),
            ("attempt", u64::from(row.attempts).into()),
        ];
        match next {
            Some(until) => {
                self.event("callback.missed", row.id, fields);
                if let Some(kept) = self.callbacks.get_mut(&row.id) {
                    kept.state = CallbackState::Resting { until };
                    (kept.attempts, kept.refunds) = (attempts, Refunds::default());
                }
                self.set_deadline(until, Deadline::Callback(row.id));
                self.index_callback(row.id);
            }
            None if rule.is_none() && self.has_level(2) => self.suspend_callback(row.id),
            None => {
                self.event("callback.given_up", row.id, fields);
                self.drop_callback(row.id);
            }
        }
    }

    /// A callback may have rested long enough, or an agent have been passed over for it.
    pub(crate) fn callback_due(&mut self, id: CallId) {
        let now = self.meta.now;
        let is_live = |id: CallId| self.calls.get(&id).is_some_and(|call| !call.is_over());
        let came_in = self.callbacks.get(&id).and_then(|row| row.came_in);
        let is_here = is_live(id) || came_in.is_some_and(is_live);
        let Some(row) = self.callbacks.get_mut(&id) else {
            return;
        };
        if let CallbackState::Suspended { until } = row.state {
            if until <= now {
                self.drop_callback(id);
                self.event("callback.given_up", id, []);
            }
            return;
        }
        if is_here && row.message.is_some() && row.state.call().is_none() {
            // The caller has left the message in a flow, and is still in that call, or has called again.
            return self.back_off_callback(id);
        }
        let is_held = self
            .meta
            .restore_hold
            .covers(&HeldWork::Callbacks, id.index());
        if !is_held && matches!(row.state, CallbackState::Resting { until } if until <= now) {
            row.state = CallbackState::Waiting;
        }
        for passed in &mut row.passed_over {
            passed.until = passed.until.filter(|until| *until > now);
        }
        self.index_callback(id);
    }

    /// The number with which a phone of the house calls this caller outside, as a route takes it: as it came,
    /// as it is dialled in the country, or behind the digit for an outside line. No emergency number.
    pub(crate) fn callback_dial_string(&self, tenant: &TenantId, from: &Caller) -> Option<String> {
        let site = self.site(tenant)?;
        let number = &from.number;
        let is_number = number.bytes().any(|byte| byte.is_ascii_digit());
        let takes_whole = |way: &String| {
            let route = outbound_route(site, way).map(|(route, _)| route);
            route.is_some_and(|route| route.is_plain() && !route.strips_access_code())
        };
        let unrestricted = || site.routes.iter().filter(|route| route.permits(None));
        let as_it_came = is_routed_as_it_came(site, from).then(|| number.clone());
        let way = as_it_came
            .or_else(|| {
                ways_to_dial(&site.numbering, from)
                    .into_iter()
                    .find(takes_whole)
            })
            .or_else(|| {
                let mut rewriting = unrestricted().filter(|route| !route.is_plain());
                rewriting.find_map(|route| site.dial_string_via(route, from.e164?))
            })
            .or_else(|| {
                let line = unrestricted().find(|route| route.strips_access_code())?;
                Some(format!("{}{number}", line.prefix))
            });
        way.filter(|way| {
            let beyond = outbound_route(site, way);
            let is_open =
                beyond.is_none_or(|(route, number)| Self::can_call_back_via(site, route, &number));
            is_number && is_open && emergency_service(site, way).is_none()
        })
    }

    /// An agent is not asked to take a callback again for a while, and then only when every other
    /// agent has been asked.
    pub(crate) fn skip_agent_for_callback(&mut self, origin: CallId, agent: &AgentId) {
        let until = self.meta.now.plus(limits::MISSED_SKIP_MS);
        let Some(row) = self.callbacks.get_mut(&origin) else {
            return;
        };
        row.passed_over.retain(|passed| passed.agent != *agent);
        row.passed_over.push(SkippedAgent {
            agent: agent.clone(),
            until: Some(until),
        });
        self.set_deadline(until, Deadline::Callback(origin));
        self.index_callback(origin);
    }
}

/// The facts that decide a callback's turn in a queue.
pub(crate) fn callback_priority_factors(row: &CallbackRow, spec: &QueueSpec) -> PriorityFactors {
    PriorityFactors {
        order: row.order,
        entered_at: row.since,
        weight: spec.weight.saturating_add(row.priority),
        slope: spec.slope,
        age_max_ms: spec.age_max_ms,
    }
}

/// True if a route takes the number of a caller as it came. A number may begin by chance with the digit for an
/// outside line, as 917 555 0123 does: without that digit it would be the number of somebody else.
fn is_routed_as_it_came(site: &Site, from: &Caller) -> bool {
    let Some((route, rest)) = outbound_route(site, &from.number) else {
        return false;
    };
    let is_abroad = ["+", site.numbering.international_prefix.as_str()].contains(&&*route.prefix);
    let loses_digit = route.strips_access_code() && route.strip > 0 && !is_abroad;
    let is_another = from
        .e164
        .is_some_and(|own| own.to_string() != site.normalize_number(&rest));
    !is_another || route.is_plain() && !loses_digit
}

/// The forms in which the number of a caller is dialled inside the country, and abroad.
fn ways_to_dial(numbering: &Numbering, from: &Caller) -> Vec<String> {
    let complete = from.e164.map(|number| number.to_string());
    let digits = complete.as_deref().and_then(|all| all.strip_prefix('+'));
    let country = Some(&numbering.country).filter(|country| !country.is_empty());
    let abroad = Some(&numbering.international_prefix).filter(|prefix| !prefix.is_empty());
    let national = digits.zip(country);
    let national = national.and_then(|(digits, country)| digits.strip_prefix(country.as_str()));
    let national = national.map(|national| format!("{}{national}", numbering.trunk_prefix));
    let abroad = digits.zip(abroad);
    let abroad = abroad.map(|(digits, prefix)| format!("{prefix}{digits}"));
    national.into_iter().chain(abroad).collect()
}
