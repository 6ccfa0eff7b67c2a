//! Session renegotiation: offers from the far end by re-INVITE, UPDATE or PRACK, and the answers to our own re-INVITEs.
//! Offers that must be relayed to the other leg are handled in `fax`.
//!
//! A change is answered only after it is committed. Changes and transfers therefore share a per-leg rate limit, so that
//! a stolen password cannot be used to flood the Raft log.

use std::sync::Arc;
use std::time::Instant;

use strowger_actors::ports::LegEvent;
use strowger_model::call::{Cause, LegRole};
use strowger_model::ids::LegId;
use tracing::{debug, info};

use super::super::Shared;
use super::recovery::{self, DialogLoss};
use super::{LegEntry, accept_sdp, end_sip, fax, log_leg_error, report_event, report_session_update};
use crate::audio::allowed_hosts::ReturnRoutability;
use crate::audio::session::MediaSession;
use crate::limits;
use crate::registrar::bindings;

impl LegEntry {
    /// Counts a session change or transfer against the leg's rate limit. Returns false if it is exceeded.
    pub(super) fn check_change_rate_limit(&mut self, now: Instant) -> bool {
        let (burst, interval) = (limits::LEG_CHANGES_BURST, limits::LEG_CHANGE_INTERVAL);
        self.change_limiter.try_acquire(burst, interval, now)
    }

    /// Whether a phone that lost its connection in a failover may still reconnect. It does so at its next registration
    /// at the latest.
    pub(super) fn is_reconnect_pending(&self) -> bool {
        let resumed_at = self.resumed_at;
        resumed_at.is_some_and(|at| at.elapsed() < limits::TCP_RECONNECT_TIMEOUT)
    }
}

/// Handles a re-INVITE or UPDATE from the far end.
pub(super) fn on_offer(shared: &Arc<Shared>, leg: LegId, sdp: Option<&str>) {
    let Some(sip) = shared.legs.sip_leg(leg) else {
        return;
    };
    let Some(sdp) = sdp else {
        // Delayed offer: re-offer the current session. The answer arrives in the ACK and is committed.
        let offer = shared.legs.with_entry(leg, |entry| {
            let may_change = entry.check_change_rate_limit(Instant::now());
            may_change.then(|| entry.session.as_mut().map(MediaSession::offer))
        });
        let result = match offer.flatten() {
            Some(offer) => sip.accept_reinvite(offer),
            None => sip.reject_reinvite(500),
        };
        return log_leg_error(leg, result);
    };
    if fax::on_offer(shared, leg, sdp) {
        return;
    }
    let staged = shared.legs.with_entry(leg, |entry| {
        entry.update_routability(ReturnRoutability::Confirmed, &shared.engine);
        let session = entry.session.as_mut()?;
        let unchanged = session.stage_offer(sdp);
        Some(unchanged.map(|unchanged| (unchanged, session.is_held(), Some(session.codec()))))
    });
    match staged.flatten() {
        Some(Ok((true, ..))) => {
            // A session refresh changes nothing, so it needs no commit.
            let answer =
                shared.legs.with_entry(leg, |entry| entry.session.as_mut()?.commit_offer(&shared.engine)).flatten();
            log_leg_error(leg, sip.accept_reinvite(answer));
            fax::sync_peer(shared, leg);
        }
        Some(Ok((false, held, codec))) => {
            let checkpoint = shared.legs.with_entry(leg, |entry| {
                if !entry.check_change_rate_limit(Instant::now()) {
                    entry.session.as_mut()?.discard_offer();
                    return None;
                }
                // The stored INVITE has only the initial offer and answer, so the dialog is checkpointed from now on.
                entry.stored_invite = None;
                Some(entry.checkpoint(&shared.vault))
            });
            match checkpoint.flatten() {
                Some(checkpoint) => {
                    let changed = LegEvent::Reinvited { held, codec, checkpoint };
                    report_event(shared, leg, changed);
                }
                None => log_leg_error(leg, sip.reject_reinvite(500)),
            }
        }
        Some(Err(reason)) => {
            debug!(%leg, %reason, "session renegotiation rejected");
            log_leg_error(leg, sip.reject_reinvite(488));
        }
        None => log_leg_error(leg, sip.reject_reinvite(500)),
    }
}

/// Handles an offer in an early dialog. The session is not committed yet, so it is answered immediately.
pub(super) fn on_early_offer(shared: &Shared, leg: LegId, sdp: &str) {
    let Some(sip) = shared.legs.sip_leg(leg) else {
        return;
    };
    let answer = shared.legs.with_entry(leg, |entry| {
        let session = entry.session.as_mut()?;
        if let Err(reason) = session.stage_offer(sdp) {
            debug!(%leg, %reason, "early session renegotiation rejected");
            return None;
        }
        session.commit_offer(&shared.engine)
    });
    let result = match answer.flatten() {
        Some(answer) => sip.accept_reinvite(Some(answer)),
        None => sip.reject_reinvite(488),
    };
    log_leg_error(leg, result);
}

/// Handles a caller's ACK: checkpoints the session if it was renegotiated in the early dialog.
pub(super) fn checkpoint_early_session(shared: &Shared, leg: LegId) {
    let has_changed = shared.legs.with_entry(leg, |entry| {
        let session = entry.session.as_ref().filter(|_| entry.stored_invite.is_some());
        let remote_sdp = session.and_then(|session| session.descriptions().1);
        remote_sdp.is_some() && remote_sdp != entry.offer.sdp
    });
    if has_changed == Some(true) {
        report_session_update(shared, leg);
    }
}

/// Probes a dialog with a re-INVITE that offers the unchanged session. A phone that has restarted responds with 481,
/// and the leg ends.
pub(crate) fn probe_dialog(shared: &Shared, leg: LegId) {
    let call_ids: Vec<String> = {
        let state = shared.state.read();
        let call = shared.legs.call_of(leg);
        let ids = call.map(|call| bindings::call_ids(&state, call, leg));
        ids.into_iter().flatten().map(str::to_owned).collect()
    };
    let probe = shared.legs.with_entry(leg, |entry| {
        // Do not probe at every pause in speech, unless the phone has restarted.
        let was_probed = entry.last_probe.as_ref().is_some_and(|(at, probed_ids)| {
            at.elapsed() < limits::DIALOG_PROBE_INTERVAL && call_ids.iter().all(|id| probed_ids.contains(id))
        });
        if was_probed {
            return None;
        }
        entry.last_probe = Some((Instant::now(), call_ids));
        // A moved leg already has a re-INVITE pending, which doubles as the probe.
        let sip = entry.sip.clone().filter(|_| entry.is_settled())?;
        Some((sip, entry.session.as_ref()?.current_sdp()?))
    });
    if let Some((sip, offer)) = probe.flatten() {
        debug!(%leg, "no RTP; probing the dialog");
        log_leg_error(leg, sip.reinvite(Some(offer)));
    }
}

/// Handles a rejected dialog probe. A 481 from an agent's or called extension's phone means that it has rebooted, so
/// its leg ends as if it had timed out: the caller is requeued or gets failure treatment. This does not apply if the
/// phone may simply have hung up while its BYE was lost in an outage.
pub(super) fn on_probe_rejected(shared: &Shared, leg: LegId, status: u16) {
    let is_called_phone = {
        let state = shared.state.read();
        let call = shared.legs.call_of(leg);
        let row = call.and_then(|call| state.calls.get(&call)?.leg(leg));
        row.is_some_and(|row| {
            matches!(row.transport_role(), LegRole::Agent(_))
                || state.has_level(3) && matches!(row.transport_role(), LegRole::Extension(_))
        })
    };
    if status == 481 && is_called_phone {
        shared.legs.with_entry(leg, |entry| {
            if !entry.may_have_hung_up {
                entry.failure_cause = Some(Cause::NO_RESPONSE);
            }
        });
    }
}

/// Handles the answer to our re-INVITE, which either announced a new address or probed the dialog.
pub(super) fn on_answer(shared: &Arc<Shared>, leg: LegId, sdp: &str) {
    // The dialog is alive, so no BYE was lost.
    shared.legs.with_entry(leg, |entry| entry.may_have_hung_up = false);
    if fax::on_answer(shared, leg, sdp) {
        return;
    }
    if shared.legs.with_entry(leg, |entry| entry.moved_at.is_some()) == Some(true) {
        if let Err(reason) = accept_sdp(shared, leg, sdp) {
            info!(%leg, %reason, "unacceptable SDP answer to re-INVITE");
            if recovery::begin(shared, leg, DialogLoss::Rejected).is_none() {
                end_sip(shared, leg, Some(65));
            }
            return;
        }
        shared.legs.with_entry(leg, |entry| entry.moved_at = None);
        return report_session_update(shared, leg);
    }
    let confirmed = shared.legs.with_entry(leg, |entry| {
        let session = entry.session.as_mut()?;
        Some(session.accept_refresh_answer(&shared.engine, sdp))
    });
    match confirmed.flatten() {
        Some(Ok(true)) => report_session_update(shared, leg),
        Some(Ok(false)) | None => {}
        // The previously negotiated session stays in effect.
        Some(Err(reason)) => debug!(%leg, %reason, "unacceptable SDP answer to dialog probe"),
    }
}

#[cfg(test)]
mod tests {
    use std::net::{IpAddr, Ipv4Addr};
    use std::time::Duration;

    use strowger_model::ids::CallId;

    use super::*;

    #[test]
    fn change_rate_limit_allows_a_burst_then_one_per_second() {
        let address = IpAddr::V4(Ipv4Addr::LOCALHOST);
        let mut entry = LegEntry::new(CallId(1), address, true);
        let start = Instant::now();
        let mut changes = |after_s: u64| {
            let now = start + Duration::from_secs(after_s);
            (0..1_000).filter(|_| entry.check_change_rate_limit(now)).count()
        };
        assert_eq!([changes(0), changes(1), changes(4)], [12, 1, 3]);
    }
}
