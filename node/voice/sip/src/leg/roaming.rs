//! Follows a peer whose address changes mid-call (RFC 3261 §12.2.2, RFC 6141 §4).
//!
//! A dialog moves only to the source address of a request, never to a host that merely appears in a Contact. The
//! request needs the dialog's Call-ID, both tags and a new CSeq, so a stray or replayed packet has no effect. Encrypted
//! signalling is never downgraded.

use super::machine::{LegMachine, Phase};
use super::{LegError, LegEvent};
use crate::dialog::Dialog;
use crate::endpoint::EndpointCore;
use crate::limits;
use crate::message::{HeaderName, Method, Request, Uri};
use crate::registrar::listen_address;
use crate::transaction::TransactionKey;
use crate::transport::{Flow, Protocol};

#[derive(Clone, Copy)]
pub(crate) struct RequestSource {
    pub(crate) flow: Flow,
    /// Forwarded by another node.
    pub(crate) is_relayed: bool,
    /// See [`Handler::may_roam`](crate::endpoint::Handler::may_roam).
    pub(crate) may_roam: bool,
}

impl LegMachine {
    /// Call only for a request that has passed the dialog's checks.
    pub(super) fn follow_source(&mut self, core: &EndpointCore, source: RequestSource, request: &Request) {
        if source.may_roam
            && let Some((flow, target)) = new_location(&self.dialog, source.flow, request)
            && self.move_to(core, flow, target).is_ok()
        {
            return;
        }
        // Any peer may reconnect, and its Contact may still name the old connection.
        let (old, new) = (self.dialog.flow, source.flow);
        if !source.is_relayed && is_reconnect(old, new) && !is_downgrade(old, new) {
            self.dialog.flow = new;
        }
    }

    pub(super) fn move_to(&mut self, core: &EndpointCore, flow: Flow, target: Uri) -> Result<(), LegError> {
        let old = self.dialog.flow;
        // A route set is fixed for the dialog's lifetime, and our RTP ports are in one address family.
        if self.phase != Phase::Up
            || !self.dialog.route_set.is_empty()
            || old.remote.is_ipv4() != flow.remote.is_ipv4()
            || is_downgrade(old, flow)
        {
            return Err(LegError::WrongState);
        }
        (self.dialog.flow, self.dialog.remote_target) = (flow, target);
        core.transport.retain_flow(&flow, limits::CALL_FLOW_TTL);
        self.emit(LegEvent::Moved);
        // Resend pending requests to the new address. At the old one they would time out and end the call.
        for key in &self.in_flight {
            core.resend(key, flow, |request| {
                request.uri.clone_from(&self.dialog.remote_target);
                if request.headers.get(&HeaderName::Contact).is_some() {
                    request.headers.set(HeaderName::Contact, self.contact(core));
                }
            });
        }
        Ok(())
    }

    /// Remembers a request that must be resent if the peer moves before it responds.
    pub(super) fn track_request(&mut self, core: &EndpointCore, key: &TransactionKey) {
        if self.phase == Phase::Up {
            self.in_flight.retain(|key| core.table.is_pending(key));
            self.in_flight.push(key.clone());
        }
    }
}

/// The flow and remote target of a phone, if this request shows that it has moved.
fn new_location(dialog: &Dialog, mut flow: Flow, request: &Request) -> Option<(Flow, Uri)> {
    let old = dialog.flow;
    let is_target_refresh = matches!(request.method, Method::Invite | Method::Update);
    let contact = request.headers.contact_uri().filter(|_| is_target_refresh);
    let target = contact.unwrap_or_else(|| dialog.remote_target.clone());
    if flow.protocol == Protocol::Udp {
        flow.remote = listen_address(request, flow.remote, &target).unwrap_or(flow.remote);
    }
    let has_moved = if is_reconnect(old, flow) {
        flow != old
    } else if flow.remote.ip() != old.remote.ip() {
        is_target_refresh
    } else if flow.protocol != old.protocol {
        // A UDP phone sends a large request over TCP without changing its transport (RFC 3261 §18.1.1).
        target != dialog.remote_target
    } else {
        // NAT rebinding.
        flow.remote != old.remote
    };
    (has_moved && request.method != Method::Bye).then_some((flow, target))
}

fn is_reconnect(old: Flow, new: Flow) -> bool {
    old.protocol.is_reliable() && new.protocol.is_reliable()
}

fn is_downgrade(old: Flow, new: Flow) -> bool {
    old.protocol.is_secure() && !new.protocol.is_secure()
}
