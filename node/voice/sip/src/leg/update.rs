//! UPDATE (RFC 3311). The peer may send one before the call is answered, and may also put an offer in a PRACK. Ours
//! carry no SDP: they refresh the session or update the connected identity.

use super::LegEvent;
use super::machine::{LegMachine, Phase};
use super::prack::ReliableProvisionals;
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
        // Glare: only one offer may be outstanding in a dialog (RFC 3311 §5.2).
        if offer.is_some() && self.awaits_remote_answer(request) {
            return core.respond(key, &response_to(request, 491, "", None));
        }
        if self.pending_offer.is_some() || offer.is_some() && self.owes_answer() {
            return core.respond(key, &retry_later_response(request));
        }
        // Until our INVITE is answered, the request may come from any fork, so it must not change the remote target.
        if self.phase != Phase::Outgoing {
            self.dialog.refresh_target(&request.headers);
        }
        if offer.is_none() {
            // Without an offer this is only a session or target refresh, so it is answered without involving the owner.
            return self.accept_update(core, key, request, None);
        }
        // An unchanged offer can bypass the owner, except while our own offer is pending: `local_sdp` is then not the
        // SDP in effect.
        let is_stable = self.phase != Phase::Outgoing && self.uac_invite.is_none();
        if is_stable && offer == self.dialog.remote_sdp {
            let local_sdp = self.dialog.local_sdp.clone();
            self.accept_update(core, key, request, local_sdp);
            return self.send_deferred_response(core);
        }
        self.pending_offer = Some((key.clone(), Arc::clone(request)));
        match offer {
            Some(sdp) if self.phase != Phase::Up => self.emit(LegEvent::EarlyOffer { sdp }),
            sdp => self.emit(LegEvent::Reinvited { sdp }),
        }
    }

    /// True while our offer is unanswered in this request's dialog.
    fn awaits_remote_answer(&self, request: &Request) -> bool {
        match self.phase {
            Phase::Outgoing => !self.is_answered_early(request),
            Phase::Incoming => self.reliable.as_ref().is_some_and(ReliableProvisionals::awaits_answer),
            _ => {
                let has_offer_in_ok = |invite: &UasInvite| invite.awaits_ack() && !invite.has_offer();
                self.has_outgoing_invite() || self.uas_invite.as_ref().is_some_and(has_offer_in_ok)
            }
        }
    }

    /// True while we have not answered the offer in the peer's INVITE.
    fn owes_answer(&self) -> bool {
        match self.phase {
            Phase::Outgoing => false,
            // An answer in an unreliable provisional response may not have arrived.
            Phase::Incoming => self.reliable.as_ref().is_none_or(ReliableProvisionals::owes_answer),
            _ => {
                let invite = self.uas_invite.as_ref();
                invite.is_some_and(|invite| !invite.awaits_ack())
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
        let Some((key, request)) = self.pending_offer.take() else {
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
        let Some((key, request)) = self.pending_offer.take() else {
            return;
        };
        core.respond(&key, &final_response(&request, status));
        self.send_deferred_response(core);
    }

    /// Sets the connected-party identity headers for our responses to the peer's INVITE. In an established call they
    /// are sent immediately in an UPDATE, if the peer supports it.
    pub(super) fn set_connected_identity(&mut self, core: &EndpointCore, identity: Vec<(HeaderName, String)>) {
        self.is_identity_pending |= self.identity != identity;
        self.identity = identity;
        self.send_identity_update(core);
    }

    /// Sends a pending identity UPDATE, unless another transaction is in progress.
    pub(super) fn send_identity_update(&mut self, core: &EndpointCore) {
        let can_update = self.phase == Phase::Up && self.dialog.peer_allows_update;
        if !self.is_identity_pending || !can_update || self.is_busy() || self.pending_update.is_some() {
            return;
        }
        self.is_identity_pending = false;
        let mut update = self.dialog.request(Method::Update);
        update.headers.push(HeaderName::Supported, "timer");
        // Every UPDATE is also a session refresh, and one without Session-Expires could disable the timer.
        self.add_session_expires(&mut update);
        for (name, value) in &self.identity {
            update.headers.push(name.clone(), value.as_str());
        }
        self.pending_update = Some(UpdatePurpose::Identity);
        self.send_request(core, update);
    }

    pub(super) fn on_update_response(&mut self, core: &EndpointCore, response: &Response) {
        let for_identity = self.pending_update.take() == Some(UpdatePurpose::Identity);
        if response.is_success() {
            self.dialog.refresh_target(&response.headers);
            // Some phones omit the session timer from this response. If we are the refresher, keep refreshing so that
            // the call does not expire.
            let session = self.dialog.session;
            let we_refresh = session.is_some_and(|session| session.we_refresh);
            if !for_identity || !we_refresh || response.headers.session_expires().is_some() {
                self.accept_session_timer(core, response);
            }
        } else if for_identity {
            // A rejected identity update must not end the call.
        } else if self.learn_min_se(response) {
            self.arm(core, LegTimer::Refresh, core.intervals.t1);
        } else {
            self.on_refresh_rejected(core, response);
            self.end_if_dialog_gone(core, response.status);
        }
        self.send_identity_update(core);
    }

    pub(super) fn on_update_timeout(&mut self, core: &EndpointCore) {
        // An unanswered identity UPDATE must not end the call. Later refreshes use re-INVITE, because their timeout
        // would.
        if self.pending_update.take() == Some(UpdatePurpose::Identity) {
            self.dialog.peer_allows_update = false;
        } else {
            self.end_if_dialog_gone(core, 408);
        }
    }
}

/// Asks the peer to retry later, because we have not yet answered an earlier request (RFC 3261 §14.2).
pub(super) fn retry_later_response(request: &Request) -> Response {
    let seconds = rand::random_range(0..10_u32).to_string();
    response_to(request, 500, "", None).with_header(HeaderName::RetryAfter, seconds)
}
