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
        // After our re-INVITE, the peer no longer expects a repeated 200 to its own INVITE, so disable that probe.
        self.ok_probe = None;
        let previous = (self.dialog.local_sdp.clone(), self.dialog.sdp_version);
        let had_offer = sdp.is_some();
        let request = self.invite_request(sdp);
        let mut invite = UacInvite::new(request.clone(), had_offer);
        invite.refresh = refresh;
        self.uac_invite = Some(invite);
        self.previous_sdp = Some(previous);
        self.send_invite(core, request);
    }

    pub(super) fn on_reinvite_answer(&mut self, core: &EndpointCore, response: &Response) {
        self.dialog.refresh_target(&response.headers);
        let sdp = response.sdp();
        if sdp.is_some() {
            self.dialog.remote_sdp.clone_from(&sdp);
        }
        self.previous_sdp = None;
        self.accept_session_timer(core, response);
        let Some(invite) = &self.uac_invite else {
            return;
        };
        let (had_offer, refresh) = (invite.had_offer, invite.refresh);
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
        let min_se_raised = self.learn_min_se(response);
        if min_se_raised && let Some(mut request) = self.uac_invite.as_mut().and_then(|c| c.request.take()) {
            self.apply_min_se(&mut request);
            if let Some(invite) = &mut self.uac_invite {
                invite.request = Some(request);
            }
        }
        let Some(invite) = &mut self.uac_invite else {
            return;
        };
        // Both are transient: 491 is glare, and 500 may mean that the peer is still processing an earlier INVITE (RFC
        // 3261 §14.2).
        let retry =
            (min_se_raised || matches!(response.status, 491 | 500)) && invite.attempts < limits::GLARE_RETRIES_MAX;
        if retry {
            invite.attempts += 1;
            invite.backing_off = true;
            let wait = self.retry_delay(core, response);
            return self.arm(core, LegTimer::Glare, wait);
        }
        let refresh = invite.refresh;
        self.uac_invite = None;
        // A failed re-INVITE leaves the session unchanged (RFC 3261 §14.1).
        if let Some((sdp, version)) = self.previous_sdp.take() {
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
        if self.uas_invite.is_some() || self.pending_offer.is_some() {
            // The peer's offer came first; retry once it completes.
            return self.arm(core, LegTimer::Glare, core.intervals.t1);
        }
        let Some(invite) = &mut self.uac_invite else {
            return;
        };
        let Some(mut request) = invite.request.take() else {
            return;
        };
        if invite.had_offer && request.sdp() != self.dialog.local_sdp {
            // We answered an offer from the peer in the meantime. Ours is now stale and would be ignored (RFC 3264 §8),
            // so the owner must create a new one.
            let refresh = invite.refresh;
            (self.uac_invite, self.previous_sdp) = (None, None);
            if !refresh {
                self.emit(LegEvent::ReinviteFailed { status: 491 });
            }
            return self.send_identity_update(core);
        }
        // The retry is a new transaction, and other requests may have advanced the CSeq during the back-off.
        self.dialog.local_cseq += 1;
        self.dialog.invite_cseq = self.dialog.local_cseq;
        let cseq = self.dialog.local_cseq;
        invite.cseq = cseq;
        invite.backing_off = false;
        renumber(&mut request, cseq);
        self.send_invite(core, request);
    }

    /// Whether an INVITE or offer is in progress in either direction.
    pub(super) fn is_busy(&self) -> bool {
        self.uac_invite.is_some() || self.uas_invite.is_some() || self.pending_offer.is_some()
    }

    /// True while our re-INVITE awaits its final response.
    pub(super) fn awaits_answer(&self) -> bool {
        let invite = self.uac_invite.as_ref();
        invite.is_some_and(|invite| !invite.answered && !invite.backing_off)
    }

    pub(super) fn is_reinvite_unanswered(&self) -> bool {
        self.uac_invite.as_ref().is_some_and(|invite| !invite.answered && invite.attempts == 0)
    }

    /// Whether our INVITE blocks one from the peer. One that is backing off after glare does not.
    pub(super) fn has_outgoing_invite(&self) -> bool {
        self.uac_invite.as_ref().is_some_and(|invite| !invite.backing_off)
    }
}
