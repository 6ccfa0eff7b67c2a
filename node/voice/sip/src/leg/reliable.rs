//! Provisional responses that must arrive (RFC 3262), in both roles.
//!
//! As the called side we send them to a peer that requires them. Each is repeated until its PRACK
//! comes, and our answer waits for the PRACK of one that carries our SDP. As the calling side we
//! offer the extension, and acknowledge each such response within its early dialog. A forked INVITE
//! begins several of these.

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

const TAG: &str = "100rel";

/// How far the peer knows our SDP from a reliable response.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Told {
    Nothing,
    /// It was sent, and is not acknowledged yet.
    Sent,
    Known,
}

pub(super) struct ReliableProvisionals {
    cseq: u32,
    /// True if the INVITE had an offer; otherwise we make one.
    had_offer: bool,
    /// Number of our last response (RSeq).
    rseq: u32,
    /// The last response waits for its PRACK.
    is_open: bool,
    interval: Duration,
    told: Told,
    /// The peer's answer to our offer, from a PRACK.
    answer: Option<String>,
    /// A response that is sent after the PRACK.
    next: Option<Response>,
    /// Our SDP for the 200, if the 200 is sent after the PRACK.
    ok: Option<String>,
    /// Another node received the INVITE. The peer may know the early dialog with that node alone,
    /// so nothing waits for a PRACK.
    pub(super) taken_over: bool,
}

impl ReliableProvisionals {
    /// `None` if the peer does not require them.
    pub(super) fn for_invite(invite: &Request) -> Option<Self> {
        let headers = &invite.headers;
        headers.has_token(&HeaderName::Require, TAG).then(|| Self {
            cseq: headers.cseq_number(),
            had_offer: invite.sdp().is_some(),
            // The first number lies between 1 and 2^31 (RFC 3262 §3).
            rseq: rand::random_range(0..1_u32 << 30),
            is_open: false,
            interval: Duration::ZERO,
            told: Told::Nothing,
            answer: None,
            next: None,
            ok: None,
            taken_over: false,
        })
    }

    /// True if the first response has to carry our offer (RFC 3261 §13.2.1).
    pub(super) fn needs_offer(&self) -> bool {
        !self.had_offer && self.told == Told::Nothing
    }

    /// True if the peer has our SDP, so that the 200 carries none.
    pub(super) fn is_sdp_sent(&self) -> bool {
        self.told == Told::Known
    }

    /// True while the peer has not answered our offer.
    pub(super) fn awaits_answer(&self) -> bool {
        !self.had_offer && self.told != Told::Nothing && self.answer.is_none()
    }

    /// True while the offer in the INVITE has no answer of ours.
    pub(super) fn owes_answer(&self) -> bool {
        self.had_offer && self.told == Told::Nothing
    }

    /// The peer's answer to our offer, if it came before the ACK.
    pub(super) fn take_answer(&mut self) -> Option<String> {
        self.answer.take()
    }
}

/// The response that a PRACK acknowledges: its number, and the sequence number of its INVITE.
fn acknowledged(headers: &Headers) -> Option<(u32, u32)> {
    let mut words = headers.get(&HeaderName::RAck)?.split_ascii_whitespace();
    let rseq = words.next()?.parse().ok()?;
    let cseq = words.next()?.parse().ok()?;
    let is_invite = words.next() == Some("INVITE") && words.next().is_none();
    is_invite.then_some((rseq, cseq))
}

fn rseq_of(response: &Response) -> Option<u32> {
    let headers = &response.headers;
    let is_reliable = headers.has_token(&HeaderName::Require, TAG);
    headers.number(&HeaderName::RSeq).filter(|_| is_reliable)
}

/// The called side.
impl LegMachine {
    pub(super) fn needs_offer(&self) -> bool {
        let waits = self.phase == Phase::Incoming;
        waits && self.reliable.as_ref().is_some_and(ReliableProvisionals::needs_offer)
    }

    /// Sends a provisional response reliably, after the PRACK for the last one.
    pub(super) fn ring_reliably(&mut self, core: &EndpointCore, response: Response) {
        let Some(reliable) = &mut self.reliable else {
            return;
        };
        if reliable.needs_offer() && response.body.is_empty() {
            // Without our offer it would be wrong. The caller waits for our 200.
            return;
        }
        if reliable.is_open {
            reliable.next = Some(response);
            return;
        }
        self.send_reliable(core, response);
    }

    fn send_reliable(&mut self, core: &EndpointCore, mut response: Response) {
        let Some(reliable) = &mut self.reliable else {
            return;
        };
        if reliable.told != Told::Nothing {
            response.body = Bytes::new();
            response.headers.remove(&HeaderName::ContentType);
        }
        let sdp = response.sdp();
        if sdp.is_some() {
            reliable.told = Told::Sent;
        }
        reliable.rseq += 1;
        reliable.is_open = true;
        reliable.interval = core.intervals.t1;
        let (rseq, interval) = (reliable.rseq, reliable.interval);
        response.headers.set(HeaderName::Require, TAG);
        response.headers.set(HeaderName::RSeq, rseq.to_string());
        if sdp.is_some() {
            self.record_local_sdp(sdp);
        }
        self.send_provisional(core, response);
        self.arm(core, LegTimer::RepeatReliable, interval);
        self.arm(core, LegTimer::PrackOverdue, core.intervals.transaction_timeout());
    }

    /// Sends the last response again, because its PRACK has not come.
    pub(super) fn retransmit_reliable(&mut self, core: &EndpointCore) {
        let waits = self.phase == Phase::Incoming;
        let Some(reliable) = self.reliable.as_mut().filter(|one| waits && one.is_open) else {
            return;
        };
        // T2 does not limit this interval (RFC 3262 §3).
        reliable.interval *= 2;
        let interval = reliable.interval;
        self.resend_provisional(core);
        self.arm(core, LegTimer::RepeatReliable, interval);
    }

    /// Says once more that the call still rings (RFC 3261 §13.3.1.1). False if the peer requires no
    /// reliable responses.
    pub(super) fn refresh_reliable_provisional(&mut self, core: &EndpointCore) -> bool {
        let Some(reliable) = &self.reliable else {
            return false;
        };
        let last = self.answering.as_ref().and_then(|invite| invite.provisional.as_ref());
        let last = last.filter(|_| !reliable.is_open).cloned();
        if let Some(last) = last {
            self.send_reliable(core, last);
        }
        true
    }

    /// No PRACK has come in time: the peer is gone (RFC 3262 §3).
    pub(super) fn on_prack_timeout(&mut self, core: &EndpointCore) {
        let waits = self.phase == Phase::Incoming;
        let Some(reliable) = self.reliable.as_mut().filter(|one| waits && one.is_open) else {
            return;
        };
        if reliable.taken_over {
            reliable.is_open = false;
            self.disarm(LegTimer::RepeatReliable);
            return self.send_deferred_response(core);
        }
        let tag = self.dialog.local_tag.clone();
        if let Some(answering) = &self.answering {
            let refusal = response_to(&answering.request, 504, "", Some(&tag));
            core.respond(&answering.key, &refusal);
        }
        let (by, q850) = (LegEndedBy::Lost, Some(102));
        self.finish(core, LegEvent::Ended { by, q850 });
    }

    /// Handles the peer's PRACK. It may answer our offer, or make one (RFC 3262 §5).
    pub(super) fn on_prack(&mut self, core: &EndpointCore, key: &TransactionKey, request: &Arc<Request>) {
        let answer = |status| core.respond(key, &response_to(request, status, "", None));
        let Some(of) = acknowledged(&request.headers) else {
            return answer(400);
        };
        let fits = |one: &&mut ReliableProvisionals| one.is_open && of == (one.rseq, one.cseq);
        let Some(reliable) = self.reliable.as_mut().filter(fits) else {
            return answer(481);
        };
        reliable.is_open = false;
        let sdp = request.sdp();
        let is_answer = reliable.awaits_answer();
        if reliable.told == Told::Sent {
            reliable.told = Told::Known;
        }
        if is_answer {
            reliable.answer.clone_from(&sdp);
        }
        self.disarm(LegTimer::RepeatReliable);
        self.disarm(LegTimer::PrackOverdue);
        if sdp.is_some() && !is_answer {
            return self.on_update(core, key, request);
        }
        answer(200);
        self.send_deferred_response(core);
    }

    /// True if our 200 has to wait for a PRACK, or for our answer to an offer. The 200 is then sent
    /// with this SDP as soon as that has come.
    pub(super) fn defer_ok(&mut self, sdp: &str) -> bool {
        let is_asked = self.offered.is_some();
        let Some(reliable) = &mut self.reliable else {
            return false;
        };
        let awaits_prack = reliable.is_open && reliable.told == Told::Sent && !reliable.taken_over;
        if awaits_prack || is_asked {
            reliable.ok = Some(sdp.to_owned());
        }
        awaits_prack || is_asked
    }

    /// Sends the response that has waited for a PRACK.
    pub(super) fn send_deferred_response(&mut self, core: &EndpointCore) {
        if self.phase != Phase::Incoming || self.offered.is_some() {
            return;
        }
        let Some(reliable) = self.reliable.as_mut().filter(|one| !one.is_open) else {
            return;
        };
        if let Some(sdp) = reliable.ok.take() {
            // The INVITE is open in this phase, so this is not refused.
            let _ = self.answer(core, sdp);
        } else if let Some(response) = reliable.next.take() {
            self.send_reliable(core, response);
        }
    }
}

/// An early dialog that our INVITE has begun.
pub(super) struct EarlyDialog {
    tag: String,
    local_cseq: u32,
    remote_cseq: Option<u32>,
    /// Number of the last reliable response.
    rseq: Option<u32>,
    /// A reliable response has answered our offer.
    is_answered: bool,
    /// The peer's SDP, if the peer has changed the session since.
    changed: Option<String>,
}

/// The calling side.
impl LegMachine {
    /// The early dialog with this tag of the peer. `None` beyond the limit of forks.
    fn early_dialog(&mut self, tag: &str) -> Option<&mut EarlyDialog> {
        let place = match self.early.iter().position(|one| one.tag == tag) {
            Some(place) => place,
            None if self.early.len() >= limits::FORKS_MAX => return None,
            None => {
                let local_cseq = self.dialog.invite_cseq.max(self.cseq_floor());
                self.early.push(EarlyDialog {
                    tag: tag.to_owned(),
                    local_cseq,
                    remote_cseq: None,
                    rseq: None,
                    is_answered: false,
                    changed: None,
                });
                self.early.len() - 1
            }
        };
        self.early.get_mut(place)
    }

    /// Sends the PRACK for a reliable response (RFC 3262 §4). False if the response must not be read:
    /// it has come before, or one before it is missing.
    pub(super) fn send_prack(&mut self, core: &EndpointCore, response: &Response) -> bool {
        let (Some(rseq), Some(tag)) = (rseq_of(response), response.headers.to_tag()) else {
            return true;
        };
        let invite = self.dialog.invite_cseq;
        let Some(early) = self.early_dialog(tag) else {
            return false;
        };
        let is_next = |last: u32| last.checked_add(1) == Some(rseq);
        if !early.rseq.is_none_or(is_next) {
            return false;
        }
        early.rseq = Some(rseq);
        let last = early.local_cseq;
        early.local_cseq += 1;
        let mut dialog = self.dialog.clone();
        dialog.establish(response);
        dialog.local_cseq = last;
        let mut prack = dialog.request(Method::Prack);
        let headers = &mut prack.headers;
        headers.push(HeaderName::RAck, format!("{rseq} {invite} INVITE"));
        self.follow_reconnect(core);
        dialog.flow = self.dialog.flow;
        self.send_request_over(core, prack, dialog.request_flow(self.router.as_ref()));
        true
    }

    /// The SDP of a provisional response, unless the peer has changed the session since. After a
    /// reliable answer no other may follow (RFC 3261 §13.2.1), but some carriers send the talk from
    /// another host than the ringing tone. So the last SDP counts, as after ordinary responses.
    pub(super) fn early_sdp(&mut self, response: &Response) -> Option<String> {
        let sdp = response.sdp()?;
        let tag = response.headers.to_tag().unwrap_or("");
        if let Some(early) = self.early.iter_mut().find(|one| one.tag == tag) {
            early.is_answered |= rseq_of(response).is_some();
            return early.changed.is_none().then_some(sdp);
        }
        Some(sdp)
    }

    /// Goes on with the sequence numbers of the early dialog that this 2xx confirms. Returns the
    /// peer's SDP if the peer has changed the session in that dialog.
    pub(super) fn confirm_early(&mut self, response: &Response) -> Option<String> {
        let tag = response.headers.to_tag().unwrap_or("");
        let early = self.early.iter_mut().find(|one| one.tag == tag)?;
        self.dialog.local_cseq = self.dialog.local_cseq.max(early.local_cseq);
        self.dialog.remote_cseq = early.remote_cseq;
        early.changed.take()
    }

    /// Takes the next sequence number of an early dialog. Returns the one before it.
    pub(super) fn advance_early_cseq(&mut self, tag: &str) -> Option<u32> {
        let early = self.early_dialog(tag)?;
        early.local_cseq += 1;
        Some(early.local_cseq - 1)
    }

    /// The last sequence number we used in the early dialog with this tag of the peer; 0 for none.
    pub(super) fn early_cseq(&self, tag: &str) -> u32 {
        let early = self.early.iter().find(|one| one.tag == tag);
        early.map_or(0, |early| early.local_cseq)
    }

    /// True if a reliable response has answered our offer in the dialog to which this request
    /// belongs.
    pub(super) fn is_answered_early(&self, request: &Request) -> bool {
        let tag = request.headers.from_tag().unwrap_or("");
        let mut early = self.early.iter().filter(|one| one.tag == tag);
        early.any(|one| one.is_answered)
    }

    /// The peer's offer in this request is accepted before the call is answered.
    pub(super) fn record_early_offer(&mut self, request: &Request) {
        if let Some(tag) = request.headers.from_tag()
            && let Some(early) = self.early_dialog(tag)
        {
            early.changed = request.sdp();
        }
    }

    /// Judges the sequence number of the peer's request. Each early dialog counts for itself.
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
