//! Digest challenges to a leg's requests (RFC 3261 §22): every method except ACK and CANCEL, which cannot be
//! challenged.

use super::machine::LegMachine;
use crate::endpoint::EndpointCore;
use crate::limits;
use crate::message::{Method, Response};
use crate::transaction::renumber;

impl LegMachine {
    /// Resends a challenged request with credentials. Returns false for any other response, or if the challenge cannot
    /// be answered.
    pub(super) fn answer_challenge(&mut self, core: &EndpointCore, response: &Response) -> bool {
        if response.is_provisional() {
            return false;
        }
        if !matches!(response.status, 401 | 407) {
            self.challenges = 0;
            return false;
        }
        let credentials = self.credentials.as_ref();
        let credentials = credentials.filter(|_| self.challenges < limits::CHALLENGES_MAX);
        let Some((credentials, mut request)) = credentials.zip(core.request_of(response)) else {
            return false;
        };
        if !credentials.answer_challenge(&mut request, response) {
            return false;
        }
        self.challenges += 1;
        if request.method == Method::Invite {
            self.retry_invite(core, request);
        } else {
            let number = self.next_retry_cseq(&request);
            renumber(&mut request, number);
            self.send_request(core, request);
        }
        true
    }
}
