//! UPDATE (RFC 3311). The peer's may come before the call is answered, and so may an offer in a PRACK.
//! Ours have no SDP: they refresh the session, or tell the peer with whom it is connected.

use super::LegEvent;
use super::machine::{LegMachine, Phase};
use super::reliable::ReliableProvisionals;
use super::uas::{UasInvite, final_response};
use crate::endpoint::{ALLOW, EndpointCore, SUPPORTED};
use crate::message::{HeaderName, Method, Request, Response, response_to};
use crate::timer::LegTimer;
use crate::transaction::TransactionKey;
use std::sync::Arc;

/// The peer's UPDATE or PRACK whose offer the owner has not answered yet.
pub(super) type PendingOffer = (TransactionKey, Arc<Request>);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum UpdatePurpose {
    Refresh,
    Identity,
}

impl LegMachine {
    /// Handles an UPDATE, or a PRACK with an offer (RFC 3311 §5.2).
    pub(super) fn on_update(&mut self, core: &EndpointCore, key: &TransactionKey, request: &Arc<Request>) {
        if !matches!(self.phase, Phase::Incoming | Phase::Outgoing | Phase::Up) {
            return core.respond(key, &response_to(request, 481, "", None));
        }
        let offer = request.sdp();
        if offer.is_some() && self.awaits_their_answer(request) {
            return core.respond(key, &response_to(request, 491, "", None));
        }
        if self.offered.is_some() || offer.is_some() && self.owes_answer() {
            return core.respond(key, &retry_later_response(request));
        }
        if self.phase != Phase::Outgoing {
            self.dialog.refresh_target(&request.headers);
        }
        if offer.is_none() {
            // It concerns the session timer or the peer's address, so the owner need not decide.
            return self.accept_update(core, key, request, None);
        }
        let is_settled = self.phase != Phase::Outgoing && self.calling.is_none();
        if is_settled && offer == self.dialog.remote_sdp {
            let ours = self.dialog.local_sdp.clone();
            self.accept_update(core, key, request, ours);
            return self.send_deferred_response(core);
        }
        self.offered = Some((key.clone(), Arc::clone(request)));
        match offer {
            Some(sdp) if self.phase != Phase::Up => self.emit(LegEvent::EarlyOffer { sdp }),
            sdp => self.emit(LegEvent::Reinvited { sdp }),
        }
    }

    /// True while an offer of ours waits for its answer in the dialog of this request.
    fn awaits_their_answer(&self, request: &Request) -> bool {
        match self.phase {
            Phase::Outgoing => !self.is_answered_early(request),
            Phase::Incoming => self.reliable.as_ref().is_some_and(ReliableProvisionals::awaits_answer),
            _ => {
                let offers = |one: &UasInvite| one.awaits_ack() && !one.has_offer();
                self.has_outgoing_invite() || self.answering.as_ref().is_some_and(offers)
            }
        }
    }

    /// True while an INVITE of the peer waits for our answer to its offer.
    fn owes_answer(&self) -> bool {
        match self.phase {
            Phase::Outgoing => false,
            // An answer in an ordinary provisional response may not have arrived.
            Phase::Incoming => self.reliable.as_ref().is_none_or(ReliableProvisionals::owes_answer),
            _ => {
                let answering = self.answering.as_ref();
                answering.is_some_and(|one| !one.awaits_ack())
            }
        }
    }

    /// Sends the 200 to an UPDATE or PRACK, with our answer if it has an offer.
    fn accept_update(&mut self, core: &EndpointCore, key: &TransactionKey, request: &Request, sdp: Option<String>) {
        let mut ok = response_to(request, 200, "", None);
        if request.method == Method::Update {
            let headers = &mut ok.headers;
            headers.push(HeaderName::Contact, self.contact(core));
            headers.push(HeaderName::Allow, ALLOW);
            headers.push(HeaderName::Supported, SUPPORTED);
            if self.phase == Phase::Up {
                self.negotiate_session_timer(core, request, &mut ok);
            }
        }
        if let Some(sdp) = sdp {
            ok = ok.with_body("application/sdp", sdp.clone());
            self.record_local_sdp(Some(sdp));
        }
        core.respond(key, &ok);
    }

    pub(super) fn accept_pending_offer(&mut self, core: &EndpointCore, sdp: Option<String>) {
        let Some((key, request)) = self.offered.take() else {
            return;
        };
        if self.phase == Phase::Outgoing {
            self.record_early_offer(&request);
        } else {
            self.dialog.remote_sdp = request.sdp();
        }
        self.accept_update(core, &key, &request, sdp);
        self.send_deferred_response(core);
        self.send_identity_update(core);
    }

    pub(super) fn reject_pending_offer(&mut self, core: &EndpointCore, status: u16) {
        let Some((key, request)) = self.offered.take() else {
            return;
        };
        core.respond(&key, &final_response(&request, status));
        self.send_deferred_response(core);
    }

    /// From now on our responses to the peer's INVITE carry these headers, which say with whom it is
    /// connected. In a call that is up an UPDATE says so at once, if the peer takes any.
    pub(super) fn set_connected_identity(&mut self, core: &EndpointCore, identity: Vec<(HeaderName, String)>) {
        self.is_identity_due |= self.identity != identity;
        self.identity = identity;
        self.send_identity_update(core);
    }

    /// Sends the UPDATE that is due, unless another exchange is under way.
    pub(super) fn send_identity_update(&mut self, core: &EndpointCore) {
        let may = self.phase == Phase::Up && self.dialog.peer_updates;
        if !self.is_identity_due || !may || self.is_busy() || self.updating.is_some() {
            return;
        }
        self.is_identity_due = false;
        let mut update = self.dialog.request(Method::Update);
        update.headers.push(HeaderName::Supported, "timer");
        self.add_session_expires(&mut update);
        for (name, value) in &self.identity {
            update.headers.push(name.clone(), value.as_str());
        }
        self.updating = Some(UpdatePurpose::Identity);
        self.send_request(core, update);
    }

    pub(super) fn on_update_response(&mut self, core: &EndpointCore, response: &Response) {
        let for_identity = self.updating.take() == Some(UpdatePurpose::Identity);
        if response.is_success() {
            self.dialog.refresh_target(&response.headers);
            // Some phones leave the session timer out of this answer. Then our refreshes go on, and
            // the phone's silence does not end the call.
            let session = self.dialog.session;
            let is_ours = session.is_some_and(|session| session.we_refresh);
            if !for_identity || !is_ours || response.headers.session_expires().is_some() {
                self.accept_session_timer(core, response);
            }
        } else if for_identity {
            // No call ends because of a name.
        } else if self.learn_min_se(response) {
            self.arm(core, LegTimer::Refresh, core.intervals.t1);
        } else {
            self.on_refresh_rejected(core, response);
            self.end_if_dialog_gone(core, response.status);
        }
        self.send_identity_update(core);
    }

    pub(super) fn on_update_timeout(&mut self, core: &EndpointCore) {
        if self.updating.take() == Some(UpdatePurpose::Identity) {
            self.dialog.peer_updates = false;
        } else {
            self.end_if_dialog_gone(core, 408);
        }
    }
}

/// Asks the peer to repeat a request later: we still have to answer an earlier one (RFC 3261 §14.2).
pub(super) fn retry_later_response(request: &Request) -> Response {
    let seconds = rand::random_range(0..10_u32).to_string();
    response_to(request, 500, "", None).with_header(HeaderName::RetryAfter, seconds)
}
