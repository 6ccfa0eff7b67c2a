//! Queries about callbacks: whether a caller is eligible, and how the call is routed.

use strowger_model::acd::assignment::PriorityFactors;
use strowger_model::acd::callback::{CallbackRow, CallbackState, owner_key};
use strowger_model::acd::dispatch::{AgentSearch, Dispatch, RoutingRequest};
use strowger_model::acd::saved_position::redial_number;
use strowger_model::acd::stages::callback_dial::Anchor;
use strowger_model::call::{CallRow, Caller};
use strowger_model::ids::{CallId, QueueName, TenantId, TenantKey};
use strowger_model::pbx::dial_plan::{emergency_service, outbound_route};
use strowger_model::site::{Callback, Numbering, QueueSpec, RouteSpec, Site};
use strowger_model::time::TimeMs;
use strowger_model::trunk::splitmix64;

use crate::State;

impl State {
    /// True if a caller can be called back: an authenticated extension, or a trunk caller with a routable number. Other
    /// callers are excluded because caller ID can be spoofed, and the callback is at our expense.
    pub fn is_caller_dialable(&self, tenant: &TenantId, from: &Caller, rule: &Callback) -> bool {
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
        let routed = site.and_then(|site| Some((site, outbound_route(site, &to)?)));
        routed.is_some_and(|(site, (route, number))| Self::can_call_back_via(site, route, &number))
    }

    fn can_call_back_via(site: &Site, route: &RouteSpec, number: &str) -> bool {
        let mut candidates = route.embedded_number(site, number).into_iter().chain([number]);
        candidates.all(|number| Self::can_call_back(site, number))
    }

    /// The callback rule of the queue in which a caller waits, if the caller is eligible.
    pub fn callback_rule(&self, call: &CallRow) -> Option<&Callback> {
        let queue_entry = call.queue_entry.as_ref().filter(|_| call.is_waiting())?;
        let spec = self.site(&call.tenant)?.queues.get(&queue_entry.queue)?;
        let rule = spec.treatment.callback.as_ref();
        let rule = rule.filter(|rule| !rule.messages_only)?;
        self.is_caller_dialable(&call.tenant, &self.served_party(call), rule).then_some(rule)
    }

    pub fn callback_of_caller(&self, tenant: &TenantId, queue: &QueueName, from: &Caller) -> Option<CallId> {
        let owner = owner_key(tenant, queue, from)?;
        self.callback_index.by_owner(&owner)
    }

    /// When a queue's closed callback window next opens, if known.
    pub fn callbacks_resume_at(&self, queue: &TenantKey<QueueName>) -> Option<TimeMs> {
        let rule = self.queue_spec(queue)?.treatment.callback.as_ref()?;
        let key = (queue.0.clone(), rule.hours.clone()?);
        let row = self.hours.get(&key).filter(|row| !row.was_open)?;
        row.next_change(self.meta.now)
    }

    /// The routing request of a waiting callback, if it can be dialled now.
    pub fn callback_routing_request(&self, row: &CallbackRow, dispatch: &Dispatch) -> Option<RoutingRequest> {
        let queue = (row.tenant.clone(), row.queue.clone());
        let is_waiting = row.state == CallbackState::Waiting;
        let spec = self.queue_spec(&queue).filter(|_| is_waiting)?;
        self.is_callback_window_open(&queue).then_some(())?;
        Some(RoutingRequest {
            search: AgentSearch::Pool(dispatch.pool_of(&queue, row.step)?),
            factors: callback_priority_factors(row, spec),
        })
    }

    /// Picks the service address, and the node that holds it, from which to originate a call; `None` if no node can
    /// dial now. The log index is hashed, so that the choice stays uniform even if calls arrive at regular log
    /// intervals.
    pub fn pick_source_address(&self) -> Option<Anchor> {
        self.pick_source_address_where(|_| true)
    }

    /// Like `pick_source_address`, among the nodes that `predicate` accepts.
    pub(crate) fn pick_source_address_where(
        &self,
        predicate: impl Fn(strowger_model::ids::NodeId) -> bool,
    ) -> Option<Anchor> {
        let candidates = self.outbound_source_addresses().into_iter();
        let candidates = candidates.filter_map(|row| Some((row.address, row.epoch, row.holder?)));
        let mut candidates: Vec<Anchor> = candidates.collect();
        let is_draining = |(.., node): &Anchor| self.nodes.get(node).is_some_and(|node| node.is_leaving());
        if !candidates.iter().all(is_draining) {
            // A draining node originates no calls, unless there is no other.
            candidates.retain(|anchor| !is_draining(anchor));
        }
        candidates.retain(|(.., node)| predicate(*node));
        // Avoid addresses that are due to fail back. A call that is still dialling cannot move, so a steady stream of
        // them would delay the failback indefinitely.
        let is_failback_due = |(address, ..): &Anchor| self.meta.failbacks.is_due(*address, self.meta.now);
        if candidates.iter().all(is_failback_due) {
            candidates.truncate(1);
        } else {
            candidates.retain(|anchor| !is_failback_due(anchor));
        }
        let hash = usize::try_from(splitmix64(self.meta.index)).unwrap_or(0);
        candidates.get(hash.checked_rem(candidates.len())?).copied()
    }

    /// The routable number that an internal phone dials to reach this external caller: as received, in national format,
    /// or after the outside-line access code. Never an emergency number.
    pub fn callback_dial_string(&self, tenant: &TenantId, from: &Caller) -> Option<String> {
        let site = self.site(tenant)?;
        let number = &from.number;
        let is_number = number.bytes().any(|byte| byte.is_ascii_digit());
        let has_plain_route = |dial_string: &String| {
            let route = outbound_route(site, dial_string).map(|(route, _)| route);
            route.is_some_and(|route| route.is_plain() && !route.strips_access_code())
        };
        let unrestricted = || site.routes.iter().filter(|route| route.permits(None));
        let as_received = is_routable_as_received(site, from).then(|| number.clone());
        let dial_string = as_received
            .or_else(|| dial_formats(&site.numbering, from).into_iter().find(has_plain_route))
            .or_else(|| {
                let mut rewriting = unrestricted().filter(|route| !route.is_plain());
                rewriting.find_map(|route| site.dial_string_via(route, from.e164?))
            })
            .or_else(|| {
                let access_route = unrestricted().find(|route| route.strips_access_code())?;
                Some(format!("{}{number}", access_route.prefix))
            });
        dial_string.filter(|dial_string| {
            let routed = outbound_route(site, dial_string);
            let is_allowed = routed.is_none_or(|(route, number)| Self::can_call_back_via(site, route, &number));
            is_number && is_allowed && emergency_service(site, dial_string).is_none()
        })
    }
}

pub fn callback_priority_factors(row: &CallbackRow, spec: &QueueSpec) -> PriorityFactors {
    PriorityFactors {
        order: row.order,
        entered_at: row.since,
        weight: spec.weight.saturating_add(row.priority),
        slope: spec.slope,
        age_max_ms: spec.age_max_ms,
    }
}

/// True if the caller's number can be routed as received. A number may happen to start with the outside-line access
/// code, as 917 555 0123 does; stripping that digit would dial a different subscriber.
fn is_routable_as_received(site: &Site, from: &Caller) -> bool {
    let Some((route, rest)) = outbound_route(site, &from.number) else {
        return false;
    };
    let is_international = ["+", site.numbering.international_prefix.as_str()].contains(&&*route.prefix);
    let loses_digit = route.strips_access_code() && route.strip > 0 && !is_international;
    let is_different = from.e164.is_some_and(|e164| e164.to_string() != site.normalize_number(&rest));
    !is_different || route.is_plain() && !loses_digit
}

/// The caller's number in national and international dialling format.
fn dial_formats(numbering: &Numbering, from: &Caller) -> Vec<String> {
    let e164 = from.e164.map(|number| number.to_string());
    let digits = e164.as_deref().and_then(|number| number.strip_prefix('+'));
    let country = Some(&numbering.country).filter(|country| !country.is_empty());
    let international = Some(&numbering.international_prefix).filter(|prefix| !prefix.is_empty());
    let national = digits.zip(country);
    let national = national.and_then(|(digits, country)| digits.strip_prefix(country.as_str()));
    let national = national.map(|national| format!("{}{national}", numbering.trunk_prefix));
    let international = digits.zip(international);
    let international = international.map(|(digits, prefix)| format!("{prefix}{digits}"));
    national.into_iter().chain(international).collect()
}
