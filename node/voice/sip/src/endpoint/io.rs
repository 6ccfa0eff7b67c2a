//! The endpoint's send path: gives transactions access to sockets and timers, and holds back outgoing messages while
//! this node's lease has expired.

use std::collections::VecDeque;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::Bytes;

use super::{Endpoint, EndpointCore};
use crate::limits;
use crate::message::{self, HeaderName, Message, Method, Request};
use crate::stats::DropReason;
use crate::timer::TimerEvent;
use crate::transaction::{SendClass, TransactionIo, TransactionKey};
use crate::transport::{Flow, SendStatus, TransportHandler};

/// The deadline until which this node may send, and the messages held since it expired.
#[derive(Default)]
pub(super) struct SendLease {
    /// `None` for an endpoint that needs no lease.
    until: Option<Instant>,
    /// See [`Endpoint::set_send_lease`].
    generation: u64,
    held: VecDeque<(Flow, Bytes)>,
}

impl Endpoint {
    /// Allows sending until `until`. After that deadline, ordinary messages are queued rather than dropped, since the
    /// lease is usually renewed shortly. The next renewal sends them, unless `generation` has changed: another node may
    /// then have taken over their calls, so they are dropped.
    pub fn set_send_lease(&self, until: Instant, generation: u64) {
        let core = &self.core;
        if std::mem::replace(&mut core.lease.lock().generation, generation) != generation {
            core.drop_held();
        }
        // Extend the deadline only once the queue is drained, so that new messages cannot overtake held ones.
        loop {
            let mut lease = core.lease.lock();
            let next = lease.held.pop_front_if(|_| Instant::now() < until);
            let Some((flow, bytes)) = next else {
                lease.until = Some(until);
                return;
            };
            drop(lease);
            core.send_now(&flow, &bytes);
        }
    }
}

impl EndpointCore {
    /// Resends a pending request over another flow. It keeps its branch, so a peer that has it sees a retransmission.
    pub(crate) fn resend(&self, key: &TransactionKey, flow: Flow, retarget: impl FnOnce(&mut Request)) {
        let Some(mut request) = self.table.request(key) else {
            return;
        };
        let via = request.headers.via_ref();
        let branch = via.and_then(|via| via.branch().map(str::to_owned));
        retarget(&mut request);
        request.headers.remove(&HeaderName::Via);
        self.add_via(&mut request, &branch.unwrap_or_default(), &flow);
        self.table.resend(self, key, request, flow);
    }

    /// Drops the messages held for a lease renewal.
    pub(super) fn drop_held(&self) {
        for _ in std::mem::take(&mut self.lease.lock().held) {
            self.stats.count_dropped(DropReason::LeaseLost);
        }
    }

    /// Whether the handler allows this message while the endpoint is fenced.
    fn is_exempt(&self, bytes: &Bytes) -> bool {
        let (headers, is_stateless) = match message::parse(bytes) {
            Ok(Message::Request(request)) => (request.headers, request.method == Method::Register),
            // Never send a 481 while fenced: the dialog may still exist on another node.
            Ok(Message::Response(response)) => (response.headers, response.status != 481),
            Err(_) => return false,
        };
        let mut tags = headers.from_tag().into_iter().chain(headers.to_tag());
        let leg = tags.find_map(|tag| self.tokens.from_tag(tag));
        (leg.is_some() || is_stateless) && self.handler.sends_without_lease(leg)
    }

    /// Holds the message if the lease has expired, or drops it if the queue is full. Returns false if it may be sent
    /// now.
    fn hold_if_lease_expired(&self, flow: &Flow, bytes: &Bytes) -> bool {
        let mut lease = self.lease.lock();
        if lease.until.is_none_or(|until| Instant::now() < until) {
            return false;
        }
        if lease.held.len() < limits::HELD_MAX {
            lease.held.push_back((*flow, bytes.clone()));
        } else {
            self.stats.count_dropped(DropReason::LeaseLost);
        }
        true
    }

    fn send_now(&self, flow: &Flow, bytes: &Bytes) {
        let Some(me) = self.weak_self.upgrade() else {
            return;
        };
        let handler: Arc<dyn TransportHandler> = me;
        // Trace before sending, so that the response gets a later timestamp.
        self.tracer.record_sent(flow, bytes);
        let is_unbound = self.transport.send(&handler, flow, bytes) == SendStatus::NotBound;
        if is_unbound && !self.handler.send_via(*flow, bytes.clone()) {
            self.stats.count_dropped(DropReason::NotBound);
        }
    }
}

impl TransactionIo for EndpointCore {
    fn send(&self, flow: &Flow, bytes: &Bytes, class: SendClass) {
        if self.transport.is_fenced() && class == SendClass::Ordinary {
            if self.is_exempt(bytes) {
                return self.send_now(flow, bytes);
            }
            return self.stats.count_dropped(DropReason::LeaseLost);
        }
        if class != SendClass::Ordinary || !self.hold_if_lease_expired(flow, bytes) {
            self.send_now(flow, bytes);
        }
    }

    fn is_reliable(&self, flow: &Flow) -> bool {
        // If another node holds the local address, messages are forwarded to it without acknowledgement, so the flow is
        // unreliable even over TCP.
        flow.protocol.is_reliable() && self.transport.bound_for(flow.local.ip()).is_some()
    }

    fn trusts(&self, source: IpAddr) -> bool {
        self.transport.trusts(source)
    }

    fn arm(&self, after: Duration, event: TimerEvent) {
        self.timers.arm(after, event);
    }
}
