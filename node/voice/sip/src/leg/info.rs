//! Our INFO requests (RFC 6086), one after the other.
//!
//! Over UDP a request that was lost comes later than the next one, and the peer has to refuse it then
//! (RFC 3261 §12.2.2). Most of these requests are keys, and none may be lost or change places.

use std::collections::VecDeque;

use bytes::Bytes;

use super::LegError;
use super::machine::{LegMachine, Phase};
use crate::dialog::Dialog;
use crate::endpoint::EndpointCore;
use crate::limits;
use crate::message::{HeaderName, Method, Request, Response};

/// The INFO requests of a leg that are not answered yet.
#[derive(Default)]
pub(super) struct InfoQueue {
    /// Content-Type and body of those that were not sent.
    waiting: VecDeque<(String, Bytes)>,
    /// One was sent, and has no final response.
    is_open: bool,
    /// The early dialog that has early media: an IVR may ask for digits before it answers.
    early: Option<Box<Dialog>>,
}

impl LegMachine {
    pub(super) fn send_info(&mut self, core: &EndpointCore, content_type: &str, body: Bytes) -> Result<(), LegError> {
        let is_early = self.phase == Phase::Outgoing && self.infos.early.is_some();
        if self.phase != Phase::Up && !is_early {
            return Err(LegError::WrongState);
        }
        if self.infos.waiting.len() >= limits::LEG_REQUESTS_MAX {
            return Err(LegError::Busy);
        }
        let info = (content_type.to_owned(), body);
        self.infos.waiting.push_back(info);
        self.send_next_info(core);
        Ok(())
    }

    /// An INFO of ours has its final response, or none came.
    pub(super) fn on_info_finished(&mut self, core: &EndpointCore) {
        self.infos.is_open = false;
        self.send_next_info(core);
    }

    /// Until the answer, INFO requests go to the early dialog of this response (RFC 6086 §4.2.1).
    pub(super) fn allow_early_info(&mut self, response: &Response) {
        if response.headers.to_tag().is_some() {
            let mut dialog = self.dialog.clone();
            dialog.establish(response);
            self.infos.early = Some(Box::new(dialog));
        }
    }

    fn open_info(&mut self) -> Option<Request> {
        if self.phase != Phase::Outgoing {
            return self.new_dialog_request(Method::Info).ok();
        }
        let mut dialog = self.infos.early.clone()?;
        dialog.local_cseq = self.advance_early_cseq(&dialog.remote_tag)?;
        self.requests_open += 1;
        Some(dialog.request(Method::Info))
    }

    fn send_next_info(&mut self, core: &EndpointCore) {
        if self.infos.is_open || self.infos.waiting.is_empty() {
            return;
        }
        // This fails only when the call is over, or when the peer leaves many requests unanswered.
        let Some(mut request) = self.open_info() else {
            return;
        };
        if let Some((content_type, body)) = self.infos.waiting.pop_front() {
            request.headers.push(HeaderName::ContentType, content_type);
            request.body = body;
            self.infos.is_open = true;
            match self.infos.early.as_ref().filter(|_| self.phase == Phase::Outgoing && self.router.is_some()) {
                Some(early) => {
                    let flow = early.request_flow(self.router.as_ref());
                    self.send_request_over(core, request, flow);
                }
                None => self.send_request(core, request),
            }
        }
    }
}
