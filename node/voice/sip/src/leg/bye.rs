//! Delivers our BYE, even if the peer's connection has closed.
//!
//! A phone on TCP, TLS or WebSocket loses its connection when its network changes or our node crashes, and reconnects
//! to register. Its Contact often still has the old connection's port, where nothing listens, so the BYE is sent over
//! the phone's current registration flow. If the phone has not re-registered yet, delivery is retried for up to 64·T1.

use super::machine::LegMachine;
use crate::endpoint::{EndpointCore, FlowResolver};
use crate::message::{HeaderName, Method, ReasonValue, Response};
use crate::timer::LegTimer;
use crate::transport::Flow;
use std::time::Instant;

/// A BYE that has not reached its peer yet.
pub(super) struct ByeDelivery {
    resolver: FlowResolver,
    dialog_flow: Flow,
    /// The flows already tried, in order.
    tried: Vec<Flow>,
    /// True once the peer has answered, or a proxy on its behalf.
    delivered: bool,
    deadline: Instant,
}

impl LegMachine {
    pub(super) fn deliver_bye(&mut self, core: &EndpointCore) {
        if self.dialog.flow.protocol.is_reliable()
            && let Some(resolver) = core.handler.flow_resolver(self.token)
        {
            self.bye_delivery = Some(ByeDelivery {
                resolver,
                dialog_flow: self.dialog.flow,
                tried: Vec::new(),
                delivered: false,
                deadline: Instant::now() + core.intervals.transaction_timeout(),
            });
            return self.try_next_bye_flow(core);
        }
        self.send_bye_request(core);
    }

    /// Moves the dialog to the registration flow of a phone that has reconnected. Does nothing if several flows are
    /// registered, since the choice would be ambiguous.
    pub(super) fn follow_reconnect(&mut self, core: &EndpointCore) {
        if !self.dialog.flow.protocol.is_reliable() || core.transport.is_flow_alive(&self.dialog.flow) {
            return;
        }
        let flows = core.handler.flow_resolver(self.token).map(|flows| flows());
        if let Some([flow]) = flows.as_deref()
            && core.transport.is_flow_alive(flow)
        {
            self.dialog.flow = *flow;
        }
    }

    fn send_bye_request(&mut self, core: &EndpointCore) {
        let mut request = self.dialog.request(Method::Bye);
        if let Some(cause) = self.end_cause {
            request.headers.push(HeaderName::Reason, ReasonValue::q850(cause));
        }
        self.send_request(core, request);
    }

    /// Sends the BYE over the next untried flow, or waits for one to appear.
    pub(super) fn try_next_bye_flow(&mut self, core: &EndpointCore) {
        let Some(bye_delivery) = &mut self.bye_delivery else {
            return;
        };
        if bye_delivery.delivered {
            return;
        }
        if Instant::now() >= bye_delivery.deadline {
            return self.finish_ended(core, self.end_cause);
        }
        let dialog_flow = bye_delivery.dialog_flow;
        let registered = (bye_delivery.resolver)();
        let is_dialog_flow =
            |flow: &Flow| flow.connection == dialog_flow.connection && flow.remote == dialog_flow.remote;
        let mut candidates = registered;
        if candidates.iter().any(is_dialog_flow) && core.transport.is_flow_alive(&dialog_flow) {
            candidates.retain(|flow| !is_dialog_flow(flow));
            candidates.insert(0, dialog_flow);
        } else if bye_delivery.tried.is_empty() || core.transport.is_flow_alive(&dialog_flow) {
            // No phone is registered on this flow, but the peer may still be reachable.
            candidates.push(dialog_flow);
        }
        let next = candidates.into_iter().find(|flow| {
            !bye_delivery.tried.contains(flow) && (core.transport.is_flow_alive(flow) || *flow == dialog_flow)
        });
        if let Some(flow) = next {
            bye_delivery.tried.push(flow);
            self.dialog.flow = flow;
            self.send_bye_request(core);
        }
        self.arm(core, LegTimer::ByeUnanswered, core.intervals.t1 * 2);
    }

    /// False once our BYE has been retried over another flow. Each retry must be a new transaction, since another phone
    /// registered to the same extension may have responded to the first attempt.
    pub(super) fn is_first_bye_attempt(&self) -> bool {
        let delivery = self.bye_delivery.as_ref();
        delivery.is_none_or(|delivery| delivery.tried.len() <= 1)
    }

    /// Handles a response to our BYE. Returns true once the peer knows that the leg has ended.
    pub(super) fn is_bye_delivered(&mut self, core: &EndpointCore, response: &Response) -> bool {
        let Some(bye_delivery) = &mut self.bye_delivery else {
            return true;
        };
        // A 481 from another phone of the same extension means that it does not know the dialog.
        // A 481 from the peer itself means that it has ended the dialog too.
        let is_peer = bye_delivery.tried.last() == Some(&bye_delivery.dialog_flow);
        bye_delivery.delivered |= match response.status {
            // Neither proves that the phone got the BYE: a 503 is also synthesised when the connection fails.
            408 | 503 => false,
            481 => is_peer,
            _ => true,
        };
        if bye_delivery.delivered {
            self.disarm(LegTimer::ByeUnanswered);
            return true;
        }
        self.try_next_bye_flow(core);
        false
    }
}
