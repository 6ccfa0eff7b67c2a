//! UAS side: inbound INVITE and re-INVITE.

use super::machine::{LegMachine, Phase, adopt_dialog, sdp_version};
use super::ok_probe::OkProbe;
use super::prack::ReliableProvisionals;
use super::update::retry_later_response;
use super::{LegEndedBy, LegError, LegEvent, LegSink};
use crate::dialog::Dialog;
use crate::endpoint::{ALLOW, EndpointCore, SUPPORTED};
use crate::limits;
use crate::message::{HeaderName, Request, Response, response_to};
use crate::timer::LegTimer;
use crate::token::LegToken;
use crate::transaction::TransactionKey;
use crate::transport::Flow;
use bytes::Bytes;
use std::sync::Arc;
use std::time::Duration;

/// Interval between provisional responses (RFC 3261 §13.3.1.1).
const PROVISIONAL_INTERVAL: Duration = Duration::from_secs(60);

/// An inbound INVITE or re-INVITE in progress.
pub(super) struct UasInvite {
    pub(super) key: TransactionKey,
    pub(super) request: Arc<Request>,
    cseq: u32,
    pub(super) provisional: Option<Response>,
    /// Our 2xx, retransmitted until the ACK arrives.
    ok: Option<Bytes>,
    interval: Duration,
}

impl UasInvite {
    fn new(key: TransactionKey, request: Arc<Request>) -> Self {
        Self {
            key,
            cseq: request.headers.cseq_number(),
            request,
            provisional: None,
            ok: None,
            interval: Duration::ZERO,
        }
    }

    pub(super) fn awaits_ack(&self) -> bool {
        self.ok.is_some()
    }

    pub(super) fn has_offer(&self) -> bool {
        self.request.sdp().is_some()
    }
}

impl LegMachine {
    pub(crate) fn incoming(
        core: &EndpointCore,
        token: LegToken,
        key: TransactionKey,
        request: Arc<Request>,
        flow: Flow,
        sink: LegSink,
    ) -> Self {
        let dialog = Dialog::from_invite(&request, token, core.tokens.tag(token), flow);
        Self::from_dialog(core, dialog, key, request, sink)
    }

    pub(crate) fn restored(
        core: &EndpointCore,
        (token, epoch): (LegToken, u32),
        key: TransactionKey,
        request: Arc<Request>,
        flow: Flow,
        sink: LegSink,
    ) -> Self {
        let dialog = Dialog::from_invite(&request, token, core.tokens.tag(token), flow);
        let mut machine = Self::from_dialog(core, adopt_dialog(dialog, epoch, core), key, request, sink);
        if let Some(reliable) = &mut machine.reliable {
            reliable.taken_over = true;
        }
        machine
    }

    fn from_dialog(
        core: &EndpointCore,
        dialog: Dialog,
        key: TransactionKey,
        request: Arc<Request>,
        sink: LegSink,
    ) -> Self {
        let mut machine = Self::new(dialog, Phase::Incoming, sink);
        machine.reliable = ReliableProvisionals::for_invite(&request);
        // Treat zero as "no limit": a call that may not ring at all makes no sense.
        if let Some(seconds) =
            request.headers.expires().filter(|seconds| (1..=limits::INVITE_EXPIRES_MAX_S).contains(seconds))
        {
            machine.arm(core, LegTimer::InviteExpired, Duration::from_secs(seconds.into()));
        }
        machine.uas_invite = Some(UasInvite::new(key, request));
        machine
    }

    fn pending_invite(&mut self) -> Result<&mut UasInvite, LegError> {
        match &mut self.uas_invite {
            Some(invite) if self.phase == Phase::Incoming => Ok(invite),
            _ => Err(LegError::WrongState),
        }
    }

    pub(super) fn ring(&mut self, core: &EndpointCore, status: u16, sdp: Option<String>) -> Result<(), LegError> {
        let contact = self.contact(core);
        let tag = self.dialog.local_tag.clone();
        if !(101..200).contains(&status) {
            return Err(LegError::WrongState);
        }
        let invite = self.pending_invite()?;
        let mut response = response_to(&invite.request, status, "", Some(&tag));
        copy_routes(&invite.request, &mut response);
        response.headers.push(HeaderName::Contact, contact);
        response.headers.push(HeaderName::Allow, ALLOW);
        if let Some(sdp) = &sdp {
            response = response.with_body("application/sdp", sdp.clone());
            super::early_media::authorise(&invite.request, &mut response);
        }
        for (name, value) in &self.identity {
            response.headers.push(name.clone(), value.as_str());
        }
        if self.reliable.is_some() {
            self.ring_reliably(core, response);
            return Ok(());
        }
        self.send_provisional(core, response);
        if sdp.is_some() {
            self.record_local_sdp(sdp);
        }
        Ok(())
    }

    pub(super) fn send_provisional(&mut self, core: &EndpointCore, response: Response) {
        if let Some(invite) = &mut self.uas_invite {
            core.respond(&invite.key, &response);
            invite.provisional = Some(response);
        }
        self.arm(core, LegTimer::Provisional, PROVISIONAL_INTERVAL);
    }

    pub(super) fn resend_provisional(&self, core: &EndpointCore) {
        if let Some(invite) = &self.uas_invite
            && let Some(response) = &invite.provisional
        {
            core.respond(&invite.key, response);
        }
    }

    pub(super) fn repeat_provisional(&mut self, core: &EndpointCore) {
        if self.phase != Phase::Incoming {
            return;
        }
        if !self.refresh_reliable_provisional(core) {
            self.resend_provisional(core);
        }
        self.arm(core, LegTimer::Provisional, PROVISIONAL_INTERVAL);
    }

    pub(super) fn answer(&mut self, core: &EndpointCore, sdp: String) -> Result<(), LegError> {
        self.pending_invite()?;
        if self.defer_ok(&sdp) {
            if self.short_ack_timeout {
                // Like an ACK, a PRACK proves that the source is not spoofed, so the short timeout applies to it too.
                let timeout = core.intervals.scale(limits::SHORT_ACK_TIMEOUT);
                self.arm(core, LegTimer::PrackTimeout, timeout);
            }
            return Ok(());
        }
        self.phase = Phase::Up;
        self.disarm(LegTimer::Provisional);
        self.disarm(LegTimer::RetransmitReliable);
        self.disarm(LegTimer::PrackTimeout);
        let is_sdp_sent = self.reliable.as_ref().is_some_and(ReliableProvisionals::is_sdp_sent);
        self.send_ok(core, (!is_sdp_sent).then_some(sdp));
        Ok(())
    }

    /// Like [`Self::answer`], for a caller that may already have the previous owner's 200. It is sent only once, and a
    /// re-INVITE may follow immediately.
    pub(super) fn answer_once(&mut self, core: &EndpointCore, sdp: String) -> Result<(), LegError> {
        self.answer(core, sdp)?;
        self.uas_invite = None;
        self.disarm(LegTimer::RetransmitOk);
        self.disarm(LegTimer::AckTimeout);
        Ok(())
    }

    /// Brings the leg into the state after [`Self::answer`] and its ACK, without sending
    /// anything.
    pub(super) fn restore_answered(&mut self, core: &EndpointCore, sdp: String) -> Result<(), LegError> {
        self.pending_invite()?;
        self.phase = Phase::Up;
        if let Some(invite) = self.uas_invite.take() {
            core.table.abandon(&invite.key);
            // The response is discarded; repeating the negotiation only restores the session timer.
            let mut unsent = response_to(&invite.request, 200, "", None);
            self.negotiate_session_timer(core, &invite.request, &mut unsent);
        }
        self.record_local_sdp(Some(sdp));
        Ok(())
    }

    fn send_ok(&mut self, core: &EndpointCore, sdp: Option<String>) {
        let Some(mut invite) = self.uas_invite.take() else {
            return;
        };
        let tag = self.dialog.local_tag.clone();
        let mut response = response_to(&invite.request, 200, "", Some(&tag));
        copy_routes(&invite.request, &mut response);
        let headers = &mut response.headers;
        headers.push(HeaderName::Contact, self.contact(core));
        headers.push(HeaderName::Allow, ALLOW);
        headers.push(HeaderName::Supported, SUPPORTED);
        for (name, value) in &self.identity {
            headers.push(name.clone(), value.as_str());
        }
        self.is_identity_pending = false;
        self.negotiate_session_timer(core, &invite.request, &mut response);
        if let Some(sdp) = &sdp {
            response = response.with_body("application/sdp", sdp.clone());
            self.record_local_sdp(Some(sdp.clone()));
        }
        core.respond(&invite.key, &response);
        invite.ok = Some(response.to_bytes());
        invite.interval = core.intervals.t1;
        // A 2xx is retransmitted end to end, so even over a reliable transport (RFC 3261 §13.3.1.4).
        self.arm(core, LegTimer::RetransmitOk, invite.interval);
        let timeout = match self.short_ack_timeout {
            true => core.intervals.scale(limits::SHORT_ACK_TIMEOUT),
            false => core.intervals.transaction_timeout(),
        };
        self.arm(core, LegTimer::AckTimeout, timeout);
        self.uas_invite = Some(invite);
    }

    pub(super) fn retransmit_ok(&mut self, core: &EndpointCore) {
        let flow = self.dialog.flow;
        let Some(invite) = &mut self.uas_invite else {
            return;
        };
        let Some(ok) = &invite.ok else {
            return;
        };
        core.transmit(&flow, ok);
        invite.interval = core.intervals.backoff(invite.interval);
        let interval = invite.interval;
        self.arm(core, LegTimer::RetransmitOk, interval);
    }

    pub(super) fn on_ack_timeout(&mut self, core: &EndpointCore) {
        self.uas_invite = None;
        self.disarm(LegTimer::RetransmitOk);
        self.emit(LegEvent::AckTimeout);
        if self.phase == Phase::EndingOnAck {
            self.phase = Phase::Up;
            return self.send_bye(core, LegEndedBy::Us);
        }
        // Report the end now: the other party must not wait until the BYE times out too.
        self.end_cause = Some(102);
        self.send_bye(core, LegEndedBy::Lost);
    }

    /// Handles the ACK for our 2xx.
    pub(crate) fn on_ack(&mut self, core: &EndpointCore, request: &Request) {
        let cseq = request.headers.cseq_number();
        let is_expected = self.uas_invite.as_ref().is_some_and(|invite| invite.awaits_ack() && invite.cseq == cseq);
        if !self.is_from_peer(request) {
            return;
        }
        if !is_expected {
            return self.on_repeated_ack(cseq);
        }
        self.on_acknowledged(core, request.sdp());
    }

    fn on_acknowledged(&mut self, core: &EndpointCore, sdp: Option<String>) {
        let answered = self.uas_invite.take();
        let ok = answered.and_then(|invite| Some((invite.cseq, invite.ok?)));
        self.ok_probe = ok.and_then(|(cseq, ok)| OkProbe::for_dialog(&self.dialog, cseq, ok));
        self.disarm(LegTimer::RetransmitOk);
        self.disarm(LegTimer::AckTimeout);
        // If our offer went in a reliable provisional response, its answer came in the PRACK rather than the ACK.
        let prack_answer = self.reliable.as_mut().and_then(ReliableProvisionals::take_answer);
        let sdp = sdp.or(prack_answer);
        if sdp.is_some() {
            self.dialog.remote_sdp.clone_from(&sdp);
        }
        self.emit(LegEvent::Acked { sdp });
        if self.phase == Phase::EndingOnAck {
            self.phase = Phase::Up;
            return self.send_bye(core, LegEndedBy::Us);
        }
        self.send_identity_update(core);
    }

    pub(super) fn reject(
        &mut self,
        core: &EndpointCore,
        status: u16,
        reason: &str,
        headers: &[(HeaderName, String)],
    ) -> Result<(), LegError> {
        let tag = self.dialog.local_tag.clone();
        let invite = self.pending_invite()?;
        let status = if (300..700).contains(&status) { status } else { 500 };
        let mut response = response_to(&invite.request, status, reason, Some(&tag));
        for (name, value) in headers {
            response.headers.push(name.clone(), value.as_str());
        }
        core.respond(&invite.key, &response);
        let (by, q850) = (LegEndedBy::Us, None);
        self.finish(core, LegEvent::Ended { by, q850 });
        Ok(())
    }

    /// Handles a CANCEL of the peer's INVITE. The CANCEL itself has already been answered.
    pub(crate) fn on_cancel(&mut self, core: &EndpointCore) {
        let tag = self.dialog.local_tag.clone();
        // A CANCEL has no effect once our 2xx is sent (RFC 3261 §9.2).
        match &self.uas_invite {
            Some(invite) if !invite.awaits_ack() => {
                let response = response_to(&invite.request, 487, "", Some(&tag));
                core.respond(&invite.key, &response);
            }
            _ => return,
        }
        if self.phase == Phase::Incoming {
            self.finish(core, LegEvent::Cancelled);
        } else {
            self.uas_invite = None;
        }
    }

    /// Handles a re-INVITE (RFC 3261 §14.2).
    pub(super) fn on_reinvite(&mut self, core: &EndpointCore, key: &TransactionKey, request: &Arc<Request>) {
        // A peer that sends a re-INVITE has received our 2xx, even if its ACK was lost or went to the previous owner
        // (RFC 5407 §3.1.4). Treat it as an implicit ACK, unless our 2xx carried the offer, which only the ACK can
        // answer.
        let is_implicitly_acked = |invite: &UasInvite| invite.awaits_ack() && invite.has_offer();
        if self.phase == Phase::Up && self.uas_invite.as_ref().is_some_and(is_implicitly_acked) {
            self.on_acknowledged(core, None);
        }
        if self.phase == Phase::Incoming || self.uas_invite.is_some() || self.pending_offer.is_some() {
            return core.respond(key, &retry_later_response(request));
        }
        // Glare: both sides back off and retry (RFC 3261 §14.1).
        if self.phase == Phase::Outgoing || self.has_outgoing_invite() {
            return core.respond(key, &response_to(request, 491, "", None));
        }
        if self.phase != Phase::Up {
            return core.respond(key, &response_to(request, 481, "", None));
        }
        self.dialog.refresh_target(&request.headers);
        let sdp = request.sdp();
        self.uas_invite = Some(UasInvite::new(key.clone(), Arc::clone(request)));
        // A session refresh changes nothing, so it is answered without involving the owner (RFC 4028 §7.4). The
        // exception is while our own offer awaits a retry, when only the owner knows which SDP is in effect.
        if sdp.is_some() && sdp == self.dialog.remote_sdp && self.uac_invite.is_none() {
            let local_sdp = self.dialog.local_sdp.clone();
            return self.send_ok(core, local_sdp);
        }
        core.respond(key, &response_to(request, 100, "", None));
        self.emit(LegEvent::Reinvited { sdp });
    }

    fn pending_reinvite(&self) -> Result<&UasInvite, LegError> {
        match &self.uas_invite {
            Some(invite) if self.phase == Phase::Up && !invite.awaits_ack() => Ok(invite),
            _ => Err(LegError::WrongState),
        }
    }

    pub(super) fn has_pending_reinvite(&self) -> bool {
        self.pending_offer.is_some() || self.pending_reinvite().is_ok()
    }

    pub(super) fn accept_reinvite(&mut self, core: &EndpointCore, sdp: Option<String>) -> Result<(), LegError> {
        if self.pending_offer.is_some() {
            self.accept_pending_offer(core, sdp);
            return Ok(());
        }
        let offer = self.pending_reinvite()?.request.sdp();
        if offer.is_some() {
            self.dialog.remote_sdp = offer;
        }
        self.send_ok(core, sdp);
        Ok(())
    }

    pub(super) fn reject_reinvite(&mut self, core: &EndpointCore, status: u16) -> Result<(), LegError> {
        let is_update = self.pending_offer.is_some();
        if !is_update {
            self.pending_reinvite()?;
        }
        let status = if (300..700).contains(&status) { status } else { 488 };
        if is_update {
            self.reject_pending_offer(core, status);
        } else {
            self.reject_pending(core, status);
        }
        Ok(())
    }

    /// Rejects a pending re-INVITE or UPDATE, and stops retransmitting a 2xx.
    pub(super) fn reject_pending(&mut self, core: &EndpointCore, status: u16) {
        self.reject_pending_offer(core, status);
        if self.phase == Phase::Incoming {
            return;
        }
        if let Some(invite) = self.uas_invite.take()
            && !invite.awaits_ack()
        {
            core.respond(&invite.key, &final_response(&invite.request, status));
        }
        self.disarm(LegTimer::RetransmitOk);
        self.disarm(LegTimer::AckTimeout);
    }

    pub(super) fn record_local_sdp(&mut self, sdp: Option<String>) {
        if let Some(version) = sdp.as_deref().and_then(sdp_version) {
            self.dialog.sdp_version = version;
        }
        self.dialog.local_sdp = sdp;
    }
}

/// Builds a final in-dialog response. A 500 gets a Retry-After of one second (RFC 3261 §14.2).
pub(super) fn final_response(request: &Request, status: u16) -> Response {
    let response = response_to(request, status, "", None);
    match status {
        500 => response.with_header(HeaderName::RetryAfter, "1"),
        _ => response,
    }
}

fn copy_routes(request: &Request, response: &mut Response) {
    for value in request.headers.get_all(&HeaderName::RecordRoute) {
        response.headers.push(HeaderName::RecordRoute, value);
    }
}
