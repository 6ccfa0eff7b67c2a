//! Inbound REFER and the NOTIFYs that report transfer progress (RFC 3515). The peer can opt out of them with Refer-Sub
//! (RFC 4488).

use super::machine::{LegMachine, Phase};
use super::uas::final_response;
use super::{LegError, LegEvent};
use crate::endpoint::EndpointCore;
use crate::message::{HeaderName, Method, NameAddr, Replaces, Request, reason_phrase, response_to};
use crate::transaction::TransactionKey;
use std::sync::Arc;

/// The peer's most recent REFER.
pub(super) struct Refer {
    /// Its CSeq, used as the event ID in NOTIFYs.
    cseq: u32,
    /// The request, while it is unanswered.
    pub(super) pending: Option<(TransactionKey, Arc<Request>)>,
    is_subscribed: bool,
}

impl LegMachine {
    pub(super) fn on_refer(&mut self, core: &EndpointCore, key: &TransactionKey, request: &Arc<Request>) {
        let respond = |status| core.respond(key, &response_to(request, status, "", None));
        let cseq = request.headers.cseq_number();
        if self.phase != Phase::Up {
            return respond(481);
        }
        match &self.refer {
            // The previous owner accepted it, but crashed before the peer got the 202.
            Some(last) if last.cseq == cseq => return respond(202),
            Some(last) if last.pending.is_some() => return respond(491),
            _ => {}
        }
        let targets: Vec<&str> = request.headers.get_all(&HeaderName::ReferTo).collect();
        let [target] = targets[..] else {
            return respond(400);
        };
        let Some(to) = NameAddr::parse(target).map(|target| target.uri) else {
            return respond(400);
        };
        let Ok(replaces) = Replaces::from_uri(&to) else {
            return respond(400);
        };
        let no_subscription = request.headers.has_token(&HeaderName::ReferSub, "false");
        self.refer =
            Some(Refer { cseq, pending: Some((key.clone(), Arc::clone(request))), is_subscribed: !no_subscription });
        self.emit(LegEvent::Referred { request: cseq, to, replaces });
    }

    pub(super) fn answer_refer(&mut self, core: &EndpointCore, status: u16) -> Result<(), LegError> {
        let pending = self.refer.as_mut().and_then(|refer| refer.pending.take());
        let (key, request) = pending.ok_or(LegError::WrongState)?;
        let mut response = final_response(&request, status);
        if response.is_success() {
            response = response.with_header(HeaderName::Contact, self.contact(core));
            if request.headers.has_token(&HeaderName::ReferSub, "false") {
                response = response.with_header(HeaderName::ReferSub, "false");
            }
        }
        core.respond(&key, &response);
        Ok(())
    }

    pub(super) fn notify_refer(&mut self, core: &EndpointCore, cseq: u32, status: u16) -> Result<(), LegError> {
        let is_pending = |refer: &Refer| refer.pending.is_some();
        let is_other = |refer: &Refer| refer.cseq != cseq && !is_pending(refer);
        if self.refer.as_ref().is_none_or(is_other) {
            // The REFER was sent to the leg's old owner.
            self.refer = Some(Refer { cseq, pending: None, is_subscribed: true });
        }
        let current = self.refer.as_ref().filter(|refer| refer.cseq == cseq);
        let is_subscribed = current.is_none_or(|refer| refer.is_subscribed);
        if current.is_some_and(is_pending) {
            // Without a subscription, the response is the only way to report a failure.
            let is_refused = !is_subscribed && status >= 300;
            self.answer_refer(core, if is_refused { status } else { 202 })?;
        }
        if !is_subscribed {
            return Ok(());
        }
        let mut notify = self.new_dialog_request(Method::Notify)?;
        let state = match status {
            100..=199 => "active;expires=60",
            _ => "terminated;reason=noresource",
        };
        let headers = &mut notify.headers;
        headers.push(HeaderName::Event, format!("refer;id={cseq}"));
        headers.push(HeaderName::SubscriptionState, state);
        headers.push(HeaderName::ContentType, "message/sipfrag;version=2.0");
        notify.body = format!("SIP/2.0 {status} {}\r\n", reason_phrase(status)).into();
        self.send_request(core, notify);
        Ok(())
    }
}
