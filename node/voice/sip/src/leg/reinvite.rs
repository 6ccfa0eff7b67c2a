//! Outbound re-INVITEs: responses, retries and glare (RFC 3261 §14.1).

use super::machine::{LegMachine, Phase};
use super::uac::UacInvite;
use super::{LegError, LegEvent};
use crate::dialog::Role;
use crate::endpoint::EndpointCore;
use crate::limits;
use crate::message::Response;
use crate::timer::LegTimer;
use crate::transaction::renumber;
use std::time::Duration;

impl LegMachine {
    pub(super) fn reinvite(&mut self, core: &EndpointCore, sdp: Option<String>) -> Result<(), LegError> {
        if self.phase != Phase::Up {
            return Err(LegError::WrongState);
        }
        if self.is_busy() {
            return Err(LegError::Busy);
        }
        self.start_reinvite(core, sdp, false);
        Ok(())
    }

    pub(super) fn start_reinvite(&mut self, core: &EndpointCore, sdp: Option<String>, refresh: bool) {
        // The peer would no longer expect a 200 to its own INVITE.
        self.reminder = None;
        let before = (self.dialog.local_sdp.clone(), self.dialog.sdp_version);
        let had_offer = sdp.is_some();
        let request = self.invite_request(sdp);
        let mut calling = UacInvite::new(request.clone(), had_offer);
        calling.refresh = refresh;
        self.calling = Some(calling);
        self.sdp_before = Some(before);
        self.send_invite(core, request);
    }

    pub(super) fn on_reinvite_answer(&mut self, core: &EndpointCore, response: &Response) {
        self.dialog.refresh_target(&response.headers);
        let sdp = response.sdp();
        if sdp.is_some() {
            self.dialog.remote_sdp.clone_from(&sdp);
        }
        self.sdp_before = None;
        self.accept_session_timer(core, response);
        let Some(calling) = &self.calling else {
            return;
        };
        let (had_offer, refresh) = (calling.had_offer, calling.refresh);
        // Otherwise the 2xx carries the peer's offer, and the ACK must wait for the owner's answer.
        if had_offer || refresh {
            self.send_ack(core, None);
        }
        if !refresh && self.phase == Phase::Up {
            self.emit(LegEvent::ReinviteAnswered { sdp });
        }
        // An identity UPDATE may have been deferred while the re-INVITE was in progress.
        self.send_identity_update(core);
    }

    pub(super) fn on_reinvite_rejected(&mut self, core: &EndpointCore, response: &Response) {
        if self.answer_challenge(core, response) {
            return;
        }
        let longer = self.learn_min_se(response);
        if longer && let Some(mut request) = self.calling.as_mut().and_then(|c| c.request.take()) {
            self.apply_min_se(&mut request);
            if let Some(calling) = &mut self.calling {
                calling.request = Some(request);
            }
        }
        let Some(calling) = &mut self.calling else {
            return;
        };
        // Both are transient: 491 is glare, and 500 may mean that the peer is still processing an earlier INVITE (RFC
        // 3261 §14.2).
        let retry = (longer || matches!(response.status, 491 | 500)) && calling.attempts < limits::GLARE_RETRIES_MAX;
        if retry {
            calling.attempts += 1;
            calling.backing_off = true;
            let wait = self.retry_delay(core, response);
            return self.arm(core, LegTimer::Glare, wait);
        }
        let refresh = calling.refresh;
        self.calling = None;
        // A failed re-INVITE leaves the session unchanged (RFC 3261 §14.1).
        if let Some((sdp, version)) = self.sdp_before.take() {
            self.dialog.local_sdp = sdp;
            self.dialog.sdp_version = version;
        }
        let status = response.status;
        if !refresh {
            self.emit(LegEvent::ReinviteFailed { status });
        }
        self.end_if_dialog_gone(core, status);
        self.send_identity_update(core);
    }

    /// The back-off before retrying a rejected request.
    pub(super) fn retry_delay(&self, core: &EndpointCore, response: &Response) -> Duration {
        let wait = match (response.status, response.headers.retry_after()) {
            (422, _) => Duration::ZERO,
            // RFC 3261 §14.1: the owner of the Call-ID waits longer.
            (491, _) if self.dialog.role == Role::Uac => Duration::from_millis(rand::random_range(210..=400_u64) * 10),
            (491, _) => Duration::from_millis(rand::random_range(0..=200_u64) * 10),
            (_, seconds) => Duration::from_secs(u64::from(seconds.unwrap_or(1).min(10))),
        };
        core.intervals.scale(wait)
    }

    pub(super) fn retry_reinvite(&mut self, core: &EndpointCore) {
        if self.phase != Phase::Up {
            return;
        }
        if self.answering.is_some() || self.offered.is_some() {
            // The peer's offer came first; retry once it completes.
            return self.arm(core, LegTimer::Glare, core.intervals.t1);
        }
        let Some(calling) = &mut self.calling else {
            return;
        };
        let Some(mut request) = calling.request.take() else {
            return;
        };
        if calling.had_offer && request.sdp() != self.dialog.local_sdp {
            // We answered an offer from the peer in the meantime. Ours is now stale and would be ignored (RFC 3264 §8),
            // so the owner must create a new one.
            let refresh = calling.refresh;
            (self.calling, self.sdp_before) = (None, None);
            if !refresh {
                self.emit(LegEvent::ReinviteFailed { status: 491 });
            }
            return self.send_identity_update(core);
        }
        // The retry is a new transaction, and other requests may have advanced the CSeq during the back-off.
        self.dialog.local_cseq += 1;
        self.dialog.invite_cseq = self.dialog.local_cseq;
        let cseq = self.dialog.local_cseq;
        calling.cseq = cseq;
        calling.backing_off = false;
        renumber(&mut request, cseq);
        self.send_invite(core, request);
    }

    /// Whether an INVITE or offer is in progress in either direction.
    pub(super) fn is_busy(&self) -> bool {
        self.calling.is_some() || self.answering.is_some() || self.offered.is_some()
    }

    /// True while our re-INVITE awaits its final response.
    pub(super) fn awaits_answer(&self) -> bool {
        let calling = self.calling.as_ref();
        calling.is_some_and(|calling| !calling.answered && !calling.backing_off)
    }

    pub(super) fn is_reinvite_unanswered(&self) -> bool {
        self.calling.as_ref().is_some_and(|calling| !calling.answered && calling.attempts == 0)
    }

    /// Whether our INVITE blocks one from the peer. One that is backing off after glare does not.
    pub(super) fn has_outgoing_invite(&self) -> bool {
        self.calling.as_ref().is_some_and(|calling| !calling.backing_off)
    }
}
