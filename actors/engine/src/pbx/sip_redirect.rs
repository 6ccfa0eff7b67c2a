//! Call forwarding, by an extension's settings or by a phone's redirect (3xx, RFC 3261 §8.1.3.4). It is transparent to
//! the caller.
//!
//! Invariants: a forward goes only where the forwarding extension may dial, never to an emergency number, and never to
//! an extension that the call has already visited; the length of a forwarding chain is bounded; an extension's other
//! phones keep ringing when one of them redirects.

use strowger_model::call::stage::Stage;
use strowger_model::call::{Caller, Cause, ForwardInfo, ForwardReason, ForwardTargets, LegRole, LegRow};
use strowger_model::deadline::Deadline;
use strowger_model::ids::{CallId, Extension, LegId, QueueName};
use strowger_model::limits;
use strowger_model::operations::event::Value;
use strowger_model::pbx::calls::is_ringing_leg;
use strowger_model::pbx::dial_plan::{Destination, route};
use strowger_state::pbx::forward::is_forwarded_by;

use crate::Engine;

impl Engine {
    /// Records a phone's redirect targets, in order of preference. Must be called before its leg ends.
    pub(crate) fn record_redirect(&mut self, id: CallId, leg: LegId, to: Vec<String>) {
        let Some(call) = self.state.calls.get(&id) else {
            return;
        };
        // A cancelled leg is not forwarded.
        let row = call.leg(leg).filter(|leg| is_ringing_leg(leg));
        let Some(LegRole::Extension(by)) = row.map(|leg| leg.role.clone()) else {
            // Redirects from agent legs are ignored: the queue decides where a declined offer goes.
            return;
        };
        if to.is_empty() || !call.may_forward() {
            return;
        }
        let via = row.and_then(|leg| leg.forwarded.as_ref());
        let earlier = via.map(ForwardInfo::forwarders).unwrap_or_default();
        let Some(call) = self.state.calls.get_mut(&id) else {
            return;
        };
        let existing = call.forward.take().filter(|forward| forward.by == by);
        let mut forward =
            existing.unwrap_or(ForwardTargets { by, to: Vec::new(), reason: ForwardReason::Phone, earlier });
        for number in to {
            if !forward.to.contains(&number) && forward.to.len() < limits::FORWARDS_PER_CALL {
                forward.to.push(number);
            }
        }
        call.forward = Some(forward);
    }

    /// Records a failed forward in the CDR and emits an event, once per target. Mutual forwarding between two
    /// extensions may be deliberate, so it is not reported.
    pub(crate) fn record_failed_forward(&mut self, id: CallId, forwarded: &ForwardInfo) {
        let Some(call) = self.state.calls.get(&id) else {
            return;
        };
        let ForwardInfo { by, to, reason, .. } = forwarded;
        let failed = &call.failed_forwards;
        let is_duplicate = |forward: &ForwardInfo| forward.by == *by && forward.to == *to && forward.reason == *reason;
        if failed.len() >= limits::FORWARDS_PER_CALL || failed.iter().any(is_duplicate) {
            return;
        }
        if let (ForwardReason::Setting(_), Destination::Extension(target)) = (reason, self.route_forward(id, by, to))
            && self.is_forwarding_loop(id, &target, forwarded)
        {
            return;
        }
        let entry = ForwardInfo::new(by, to, *reason, None);
        if let Some(call) = self.state.calls.get_mut(&id) {
            call.failed_forwards.push(entry);
        }
        let fields = [("by", Value::from(by.as_str())), ("to", to.as_str().into()), ("why", reason.as_str().into())];
        self.event("call.not_forwarded", id, fields);
    }

    /// Pops the next forward target. A target that ends the ringing stage, such as a queue, waits until the other
    /// phones have stopped.
    pub(crate) fn next_forward(&mut self, id: CallId) -> Option<ForwardInfo> {
        let call = self.state.calls.get(&id)?;
        let forward = call.forward.as_ref()?;
        let to = forward.to.first()?;
        if !call.may_forward() || is_forwarded_by(call, &forward.by) {
            return None;
        }
        let is_idle = !call.legs.iter().any(is_ringing_leg);
        let can_ring_in_parallel = matches!(
            self.route_forward(id, &forward.by, to),
            Destination::Extension(_) | Destination::Trunk { .. } | Destination::Refused(_)
        );
        if !is_idle && !can_ring_in_parallel {
            return None;
        }
        self.state.calls.get_mut(&id)?.forward.as_mut()?.pop_next()
    }

    /// Routes a forward target with the forwarding extension's permissions.
    pub(crate) fn route_forward(&self, id: CallId, by: &Extension, to: &str) -> Destination {
        let call = self.state.calls.get(&id);
        let found = call.and_then(|call| Some((&call.tenant, self.site(&call.tenant)?)));
        let Some((tenant, site)) = found else {
            return Destination::Refused(Cause::FORBIDDEN);
        };
        let from = Caller::from_extension(by.clone());
        let routed = route(site, |hours| self.is_open(tenant, hours), &from, to);
        self.or_direct_voicemail(site, &from, to, routed)
    }

    /// Whether the caller left this queue during the current command.
    pub(crate) fn has_just_left_queue(&self, id: CallId, queue: &QueueName) -> bool {
        let call = self.state.calls.get(&id);
        let mut exits = call.into_iter().flat_map(|call| &call.exits);
        exits.any(|exit| exit.queue == *queue && exit.at == self.state.meta.now)
    }

    /// Whether a forwarded call has already visited the extension, as caller, callee or forwarder.
    pub(crate) fn is_forwarding_loop(&self, id: CallId, extension: &Extension, forwarded: &ForwardInfo) -> bool {
        let Some(call) = self.state.calls.get(&id) else {
            return false;
        };
        let is_at_extension = |leg: &LegRow| match &leg.role {
            LegRole::Extension(callee) => callee == extension && (leg.is_live() || leg.started_at >= call.returned_at),
            _ => leg.is_live() && self.party_at(call, leg).extension.as_ref() == Some(extension),
        };
        let mut forwarders = forwarded.forwarders().into_iter();
        forwarders.any(|forwarder| forwarder.by == *extension) || call.legs.iter().any(is_at_extension)
    }

    pub(crate) fn cancel_ringing_legs(&mut self, id: CallId) {
        self.end_legs(id, Cause::NO_ANSWER, is_ringing_leg);
    }

    /// Gives a forwarded call the full default ring time.
    pub(crate) fn restart_ring_timeout(&mut self, id: CallId) {
        let until = self.state.meta.now.plus(limits::EXTENSION_RING_MS);
        self.set_stage(id, Stage::ringing(until));
        self.state.set_deadline(until, Deadline::Call(id));
    }

    /// Puts a forward target back on the list after its attempt was lost with its node.
    pub(crate) fn requeue_forward(&mut self, id: CallId, forwarded: Option<&ForwardInfo>) {
        let call = self.state.calls.get_mut(&id);
        let Some((call, forwarded)) = call.zip(forwarded) else {
            return;
        };
        let existing = call.forward.take();
        let existing = existing.filter(|forward| forward.by == forwarded.by);
        let mut forward = existing.unwrap_or_else(|| ForwardTargets {
            by: forwarded.by.clone(),
            to: Vec::new(),
            reason: forwarded.reason,
            earlier: forwarded.earlier.clone(),
        });
        forward.to.insert(0, forwarded.to.clone());
        call.forward = Some(forward);
    }

    pub(crate) fn mark_forwarded(&mut self, id: CallId, leg: LegId, forwarded: ForwardInfo) {
        if let Some(leg) = self.state.calls.leg_mut(id, leg) {
            leg.forwarded = Some(forwarded);
        }
    }
}
