//! Outbound INFO requests (RFC 6086), sent one at a time.
//!
//! Over UDP, a lost request would be retransmitted after its successor, and the peer would have to reject it (RFC 3261
//! §12.2.2). Most INFOs carry DTMF digits, which must not be lost or reordered.

use std::collections::VecDeque;

use bytes::Bytes;

use super::LegError;
use super::machine::{LegMachine, Phase};
use crate::dialog::Dialog;
use crate::endpoint::EndpointCore;
use crate::limits;
use crate::message::{HeaderName, Method, Request, Response};

/// A leg's outstanding INFO requests.
#[derive(Default)]
pub(super) struct InfoQueue {
    /// Content-Type and body of each unsent request.
    waiting: VecDeque<(String, Bytes)>,
    /// An INFO is awaiting its final response.
    in_flight: bool,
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

    /// Called when our INFO gets a final response or times out.
    pub(super) fn on_info_finished(&mut self, core: &EndpointCore) {
        self.infos.in_flight = false;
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

    fn new_info_request(&mut self) -> Option<Request> {
        if self.phase != Phase::Outgoing {
            return self.new_dialog_request(Method::Info).ok();
        }
        let mut dialog = self.infos.early.clone()?;
        dialog.local_cseq = self.advance_early_cseq(&dialog.remote_tag)?;
        self.pending_requests += 1;
        Some(dialog.request(Method::Info))
    }

    fn send_next_info(&mut self, core: &EndpointCore) {
        if self.infos.in_flight || self.infos.waiting.is_empty() {
            return;
        }
        // Fails only if the call has ended or the peer has too many unanswered requests.
        let Some(mut request) = self.new_info_request() else {
            return;
        };
        if let Some((content_type, body)) = self.infos.waiting.pop_front() {
            request.headers.push(HeaderName::ContentType, content_type);
            request.body = body;
            self.infos.in_flight = true;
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
