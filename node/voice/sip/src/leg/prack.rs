//! Reliable provisional responses (RFC 3262), as UAS and UAC.
//!
//! As UAS, we send them if the peer requires 100rel. Each is retransmitted until its PRACK arrives. If one carries our
//! SDP, our 200 waits for its PRACK.
//!
//! As UAC, we advertise 100rel and send a PRACK for each reliable response within its early dialog. A forked INVITE can
//! have several early dialogs.

use super::machine::{LegMachine, Phase};
use super::{LegEndedBy, LegEvent};
use crate::dialog::{CSeqOrder, advance_cseq};
use crate::endpoint::EndpointCore;
use crate::limits;
use crate::message::{HeaderName, Headers, Method, Request, Response, response_to};
use crate::timer::LegTimer;
use crate::transaction::TransactionKey;
use bytes::Bytes;
use std::sync::Arc;
use std::time::Duration;

const OPTION_TAG: &str = "100rel";

/// Delivery state of our SDP in a reliable provisional response.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum SdpState {
    Unsent,
    /// Sent, but not yet acknowledged.
    Sent,
    Acknowledged,
}

pub(super) struct ReliableProvisionals {
    cseq: u32,
    /// Whether the INVITE carried an offer; otherwise we send one.
    had_offer: bool,
    /// RSeq of our last response.
    rseq: u32,
    awaits_prack: bool,
    interval: Duration,
    sdp_state: SdpState,
    /// The peer's answer to our offer, from a PRACK.
    answer: Option<String>,
    /// A provisional response queued until the PRACK arrives.
    next: Option<Response>,
    /// SDP for a 200 that is deferred until the PRACK.
    deferred_ok: Option<String>,
    /// The leg was taken over from the node that received the INVITE. The peer's early dialog may be with that node
    /// only, so a missing PRACK must not block the call.
    pub(super) taken_over: bool,
}

impl ReliableProvisionals {
    /// `None` unless the INVITE requires 100rel.
    pub(super) fn for_invite(invite: &Request) -> Option<Self> {
        let headers = &invite.headers;
        headers.has_token(&HeaderName::Require, OPTION_TAG).then(|| Self {
            cseq: headers.cseq_number(),
            had_offer: invite.sdp().is_some(),
            // The first RSeq must be between 1 and 2^31 (RFC 3262 §3).
            rseq: rand::random_range(0..1_u32 << 30),
            awaits_prack: false,
            interval: Duration::ZERO,
            sdp_state: SdpState::Unsent,
            answer: None,
            next: None,
            deferred_ok: None,
            taken_over: false,
        })
    }

    /// True if the first response has to carry our offer (RFC 3261 §13.2.1).
    pub(super) fn needs_offer(&self) -> bool {
        !self.had_offer && self.sdp_state == SdpState::Unsent
    }

    /// True if the peer has our SDP, so that the 200 carries none.
    pub(super) fn is_sdp_sent(&self) -> bool {
        self.sdp_state == SdpState::Acknowledged
    }

    /// True while the peer has not answered our offer.
    pub(super) fn awaits_answer(&self) -> bool {
        !self.had_offer && self.sdp_state != SdpState::Unsent && self.answer.is_none()
    }

    /// True while we have not answered the INVITE's offer.
    pub(super) fn owes_answer(&self) -> bool {
        self.had_offer && self.sdp_state == SdpState::Unsent
    }

    /// The peer's answer to our offer, if it came before the ACK.
    pub(super) fn take_answer(&mut self) -> Option<String> {
        self.answer.take()
    }
}

/// The RSeq and INVITE CSeq from a PRACK's RAck header.
fn parse_rack(headers: &Headers) -> Option<(u32, u32)> {
    let mut tokens = headers.get(&HeaderName::RAck)?.split_ascii_whitespace();
    let rseq = tokens.next()?.parse().ok()?;
    let cseq = tokens.next()?.parse().ok()?;
    let is_invite = tokens.next() == Some("INVITE") && tokens.next().is_none();
    is_invite.then_some((rseq, cseq))
}

fn rseq_of(response: &Response) -> Option<u32> {
    let headers = &response.headers;
    let is_reliable = headers.has_token(&HeaderName::Require, OPTION_TAG);
    headers.number(&HeaderName::RSeq).filter(|_| is_reliable)
}

/// UAS side.
impl LegMachine {
    pub(super) fn needs_offer(&self) -> bool {
        let is_pending = self.phase == Phase::Incoming;
        is_pending && self.reliable.as_ref().is_some_and(ReliableProvisionals::needs_offer)
    }

    /// Sends a provisional response reliably, after the PRACK for the last one.
    pub(super) fn ring_reliably(&mut self, core: &EndpointCore, response: Response) {
        let Some(reliable) = &mut self.reliable else {
            return;
        };
        if reliable.needs_offer() && response.body.is_empty() {
            // The first reliable response must carry our offer, so skip this one. The caller waits for our 200.
            return;
        }
        // Keep only one reliable response outstanding, so that they arrive in order (RFC 3262 §3).
        if reliable.awaits_prack {
            reliable.next = Some(response);
            return;
        }
        self.send_reliable(core, response);
    }

    fn send_reliable(&mut self, core: &EndpointCore, mut response: Response) {
        let Some(reliable) = &mut self.reliable else {
            return;
        };
        // The responses to an INVITE cannot start a second offer/answer exchange (RFC 3261 §13.2.1).
        if reliable.sdp_state != SdpState::Unsent {
            response.body = Bytes::new();
            response.headers.remove(&HeaderName::ContentType);
        }
        let sdp = response.sdp();
        if sdp.is_some() {
            reliable.sdp_state = SdpState::Sent;
        }
        reliable.rseq += 1;
        reliable.awaits_prack = true;
        reliable.interval = core.intervals.t1;
        let (rseq, interval) = (reliable.rseq, reliable.interval);
        response.headers.set(HeaderName::Require, OPTION_TAG);
        response.headers.set(HeaderName::RSeq, rseq.to_string());
        if sdp.is_some() {
            self.record_local_sdp(sdp);
        }
        self.send_provisional(core, response);
        self.arm(core, LegTimer::RetransmitReliable, interval);
        self.arm(core, LegTimer::PrackTimeout, core.intervals.transaction_timeout());
    }

    /// Retransmits the last response while its PRACK is outstanding.
    pub(super) fn retransmit_reliable(&mut self, core: &EndpointCore) {
        let is_pending = self.phase == Phase::Incoming;
        let Some(reliable) = self.reliable.as_mut().filter(|provisionals| is_pending && provisionals.awaits_prack)
        else {
            return;
        };
        // T2 does not limit this interval (RFC 3262 §3).
        reliable.interval *= 2;
        let interval = reliable.interval;
        self.resend_provisional(core);
        self.arm(core, LegTimer::RetransmitReliable, interval);
    }

    /// Sends the periodic provisional response that keeps the call ringing (RFC 3261 §13.3.1.1). Returns false if the
    /// peer does not require 100rel.
    pub(super) fn refresh_reliable_provisional(&mut self, core: &EndpointCore) -> bool {
        let Some(reliable) = &self.reliable else {
            return false;
        };
        let last = self.uas_invite.as_ref().and_then(|invite| invite.provisional.as_ref());
        let last = last.filter(|_| !reliable.awaits_prack).cloned();
        if let Some(last) = last {
            self.send_reliable(core, last);
        }
        true
    }

    /// PRACK timeout: the peer is considered lost (RFC 3262 §3).
    pub(super) fn on_prack_timeout(&mut self, core: &EndpointCore) {
        let is_pending = self.phase == Phase::Incoming;
        let Some(reliable) = self.reliable.as_mut().filter(|provisionals| is_pending && provisionals.awaits_prack)
        else {
            return;
        };
        if reliable.taken_over {
            reliable.awaits_prack = false;
            self.disarm(LegTimer::RetransmitReliable);
            return self.send_deferred_response(core);
        }
        let tag = self.dialog.local_tag.clone();
        if let Some(invite) = &self.uas_invite {
            let response = response_to(&invite.request, 504, "", Some(&tag));
            core.respond(&invite.key, &response);
        }
        let (by, q850) = (LegEndedBy::Lost, Some(102));
        self.finish(core, LegEvent::Ended { by, q850 });
    }

    /// Handles the peer's PRACK. It may answer our offer, or make one (RFC 3262 §5).
    pub(super) fn on_prack(&mut self, core: &EndpointCore, key: &TransactionKey, request: &Arc<Request>) {
        let respond = |status| core.respond(key, &response_to(request, status, "", None));
        let Some(rack) = parse_rack(&request.headers) else {
            return respond(400);
        };
        let matches_rack = |provisionals: &&mut ReliableProvisionals| {
            provisionals.awaits_prack && rack == (provisionals.rseq, provisionals.cseq)
        };
        let Some(reliable) = self.reliable.as_mut().filter(matches_rack) else {
            return respond(481);
        };
        reliable.awaits_prack = false;
        let sdp = request.sdp();
        let is_answer = reliable.awaits_answer();
        if reliable.sdp_state == SdpState::Sent {
            reliable.sdp_state = SdpState::Acknowledged;
        }
        if is_answer {
            reliable.answer.clone_from(&sdp);
        }
        self.disarm(LegTimer::RetransmitReliable);
        self.disarm(LegTimer::PrackTimeout);
        if sdp.is_some() && !is_answer {
            return self.on_update(core, key, request);
        }
        respond(200);
        self.send_deferred_response(core);
    }

    /// Defers our 200 while a PRACK, or our answer to an offer, is outstanding. Returns true if it was deferred; the
    /// 200 is then sent later with `sdp`.
    pub(super) fn defer_ok(&mut self, sdp: &str) -> bool {
        let has_pending_offer = self.pending_offer.is_some();
        let Some(reliable) = &mut self.reliable else {
            return false;
        };
        // A 2xx must not overtake an unacknowledged provisional response with SDP (RFC 3262 §3).
        let awaits_prack = reliable.awaits_prack && reliable.sdp_state == SdpState::Sent && !reliable.taken_over;
        if awaits_prack || has_pending_offer {
            reliable.deferred_ok = Some(sdp.to_owned());
        }
        awaits_prack || has_pending_offer
    }

    /// Sends the response that was deferred until the PRACK.
    pub(super) fn send_deferred_response(&mut self, core: &EndpointCore) {
        if self.phase != Phase::Incoming || self.pending_offer.is_some() {
            return;
        }
        let Some(reliable) = self.reliable.as_mut().filter(|provisionals| !provisionals.awaits_prack) else {
            return;
        };
        if let Some(sdp) = reliable.deferred_ok.take() {
            // Cannot fail: the INVITE is pending in this phase.
            let _ = self.answer(core, sdp);
        } else if let Some(response) = reliable.next.take() {
            self.send_reliable(core, response);
        }
    }
}

/// An early dialog created by our INVITE.
#[derive(Clone, serde::Serialize, serde::Deserialize)]
pub(super) struct EarlyDialog {
    tag: String,
    local_cseq: u32,
    remote_cseq: Option<u32>,
    /// RSeq of the last reliable response.
    rseq: Option<u32>,
    /// A reliable response has answered our offer.
    is_answered: bool,
    /// The peer's latest SDP, if it has modified the session in this early dialog.
    updated_sdp: Option<String>,
}

impl EarlyDialog {
    /// The previous owner may have sent further requests, and acknowledged further responses.
    pub(super) fn into_resumed(self, cseq_floor: u32) -> Self {
        Self { local_cseq: self.local_cseq.max(cseq_floor), rseq: None, ..self }
    }
}

/// UAC side.
impl LegMachine {
    /// Gets or creates the early dialog with this remote tag. `None` beyond the fork limit.
    fn early_dialog(&mut self, tag: &str) -> Option<&mut EarlyDialog> {
        let index = match self.early.iter().position(|dialog| dialog.tag == tag) {
            Some(index) => index,
            None if self.early.len() >= limits::FORKS_MAX => return None,
            None => {
                // After failover, stay above any CSeq that the previous owner used in this dialog.
                let local_cseq = self.dialog.invite_cseq.max(self.cseq_floor());
                self.early.push(EarlyDialog {
                    tag: tag.to_owned(),
                    local_cseq,
                    remote_cseq: None,
                    rseq: None,
                    is_answered: false,
                    updated_sdp: None,
                });
                self.early.len() - 1
            }
        };
        self.early.get_mut(index)
    }

    /// Sends the PRACK for a reliable response (RFC 3262 §4). Returns false if the response must be ignored as a
    /// retransmission or out of order.
    pub(super) fn send_prack(&mut self, core: &EndpointCore, response: &Response) -> bool {
        let (Some(rseq), Some(tag)) = (rseq_of(response), response.headers.to_tag()) else {
            return true;
        };
        let invite_cseq = self.dialog.invite_cseq;
        let Some(early) = self.early_dialog(tag) else {
            return false;
        };
        let is_next = |last: u32| last.checked_add(1) == Some(rseq);
        if !early.rseq.is_none_or(is_next) {
            return false;
        }
        early.rseq = Some(rseq);
        let previous_cseq = early.local_cseq;
        early.local_cseq += 1;
        // Use a copy: each fork has its own early dialog, and only a 2xx selects one.
        let mut dialog = self.dialog.clone();
        dialog.establish(response);
        dialog.local_cseq = previous_cseq;
        let mut prack = dialog.request(Method::Prack);
        let headers = &mut prack.headers;
        headers.push(HeaderName::RAck, format!("{rseq} {invite_cseq} INVITE"));
        self.follow_reconnect(core);
        dialog.flow = self.dialog.flow;
        self.send_request_over(core, prack, dialog.request_flow(self.router.as_ref()));
        true
    }

    /// The SDP of a provisional response, unless the peer has since modified the session. RFC 3261 §13.2.1 allows no
    /// further answer after a reliable one, but some carriers send call audio from a different host than the ringback
    /// tone. So the latest SDP wins, as with unreliable responses.
    pub(super) fn early_sdp(&mut self, response: &Response) -> Option<String> {
        let sdp = response.sdp()?;
        let tag = response.headers.to_tag().unwrap_or("");
        if let Some(early) = self.early.iter_mut().find(|dialog| dialog.tag == tag) {
            early.is_answered |= rseq_of(response).is_some();
            return early.updated_sdp.is_none().then_some(sdp);
        }
        Some(sdp)
    }

    /// Adopts the CSeq numbers of the early dialog that this 2xx confirms. Returns the peer's SDP if it modified the
    /// session in that dialog.
    pub(super) fn confirm_early(&mut self, response: &Response) -> Option<String> {
        let tag = response.headers.to_tag().unwrap_or("");
        let early = self.early.iter_mut().find(|dialog| dialog.tag == tag)?;
        // PRACK and INFO have already used CSeq numbers in the early dialog.
        self.dialog.local_cseq = self.dialog.local_cseq.max(early.local_cseq);
        self.dialog.remote_cseq = early.remote_cseq;
        early.updated_sdp.take()
    }

    /// Increments an early dialog's local CSeq and returns the previous value.
    pub(super) fn advance_early_cseq(&mut self, tag: &str) -> Option<u32> {
        let early = self.early_dialog(tag)?;
        early.local_cseq += 1;
        Some(early.local_cseq - 1)
    }

    /// Our last CSeq in the early dialog with this remote tag; 0 if there is none.
    pub(super) fn early_cseq(&self, tag: &str) -> u32 {
        let early = self.early.iter().find(|dialog| dialog.tag == tag);
        early.map_or(0, |early| early.local_cseq)
    }

    /// True if a reliable response has answered our offer in the dialog to which this request
    /// belongs.
    pub(super) fn is_answered_early(&self, request: &Request) -> bool {
        let tag = request.headers.from_tag().unwrap_or("");
        let mut early = self.early.iter().filter(|dialog| dialog.tag == tag);
        early.any(|dialog| dialog.is_answered)
    }

    /// Records the peer's offer in this request, accepted before the call is answered.
    pub(super) fn record_early_offer(&mut self, request: &Request) {
        if let Some(tag) = request.headers.from_tag()
            && let Some(early) = self.early_dialog(tag)
        {
            early.updated_sdp = request.sdp();
        }
    }

    /// Checks the CSeq of the peer's request. Each early dialog has its own sequence.
    pub(super) fn check_cseq(&mut self, request: &Request, number: u32) -> CSeqOrder {
        if self.phase == Phase::Outgoing
            && let Some(tag) = request.headers.from_tag()
            && let Some(early) = self.early_dialog(tag)
        {
            return advance_cseq(&mut early.remote_cseq, number);
        }
        self.dialog.check_cseq(number)
    }

    pub(super) fn next_retry_cseq(&mut self, request: &Request) -> u32 {
        if self.phase == Phase::Outgoing
            && let Some(tag) = request.headers.to_tag()
            && let Some(early) = self.early_dialog(tag)
        {
            early.local_cseq += 1;
            return early.local_cseq;
        }
        self.dialog.local_cseq += 1;
        self.dialog.local_cseq
    }
}
