//! Changes of a session: those that the far end asks for by re-INVITE, UPDATE or PRACK, and the
//! answers to our own re-INVITEs. Those that the other far end has to agree to are in `fax`.
//!
//! A change is answered after its commit. So the far end of a leg has an allowance for changes and
//! transfers together: a stolen password does not fill the log of all nodes.

use std::sync::Arc;
use std::time::Instant;

use strowger_actors::ports::LegEvent;
use strowger_model::call::{Cause, LegRole};
use strowger_model::ids::LegId;
use tracing::{debug, info};

use super::super::Shared;
use super::recovery::{self, Loss};
use super::{LegEntry, accept_sdp, end_sip, fax, log_leg_error, renewed, report_event};
use crate::audio::allowed_hosts::ReturnRoutability;
use crate::audio::session::MediaSession;
use crate::limits;
use crate::registrar::bindings;

impl LegEntry {
    /// Takes a change or transfer from the allowance of the far end; false when nothing is left.
    pub(super) fn check_change_rate_limit(&mut self, now: Instant) -> bool {
        let (burst, every) = (limits::LEG_CHANGES_BURST, limits::LEG_CHANGE_EVERY);
        self.changes.try_acquire(burst, every, now)
    }

    /// True while a phone whose connection was lost with its node may not have connected anew. It
    /// does so at the latest when it registers again.
    pub(super) fn is_reconnect_pending(&self) -> bool {
        let resumed_at = self.resumed_at;
        resumed_at.is_some_and(|at| at.elapsed() < limits::TCP_RETURN_MAX)
    }
}

/// The far end wants to change the session.
pub(super) fn on_offer(shared: &Arc<Shared>, leg: LegId, sdp: Option<&str>) {
    let Some(sip) = shared.legs.sip_leg(leg) else {
        return;
    };
    let Some(sdp) = sdp else {
        // The far end asks us for an offer: offer the session in force again. The answer comes in
        // the ACK and is committed.
        let offer = shared.legs.with_entry(leg, |entry| {
            let may_change = entry.check_change_rate_limit(Instant::now());
            may_change.then(|| entry.session.as_mut().map(MediaSession::offer))
        });
        let done = match offer.flatten() {
            Some(offer) => sip.accept_reinvite(offer),
            None => sip.reject_reinvite(500),
        };
        return log_leg_error(leg, done);
    };
    if fax::on_offer(shared, leg, sdp) {
        return;
    }
    let considered = shared.legs.with_entry(leg, |entry| {
        entry.update_routability(ReturnRoutability::Confirmed, &shared.engine);
        let session = entry.session.as_mut()?;
        let same = session.stage_offer(sdp);
        Some(same.map(|same| (same, session.is_held(), Some(session.codec()))))
    });
    match considered.flatten() {
        Some(Ok((true, ..))) => {
            // A refresh of the session changes nothing, so it waits for no commit.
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
                entry.kept = None;
                Some(entry.checkpoint(&shared.vault))
            });
            match checkpoint.flatten() {
                Some(checkpoint) => {
                    let changed = LegEvent::Changed { held, codec, checkpoint };
                    report_event(shared, leg, changed);
                }
                None => log_leg_error(leg, sip.reject_reinvite(500)),
            }
        }
        Some(Err(why)) => {
            debug!(%leg, %why, "session renegotiation rejected");
            log_leg_error(leg, sip.reject_reinvite(488));
        }
        None => log_leg_error(leg, sip.reject_reinvite(500)),
    }
}

/// The far end wants to change the session before the call is answered. Nothing of that session is
/// committed yet, so the answer waits for nothing.
pub(super) fn on_early_offer(shared: &Shared, leg: LegId, sdp: &str) {
    let Some(sip) = shared.legs.sip_leg(leg) else {
        return;
    };
    let answer = shared.legs.with_entry(leg, |entry| {
        let session = entry.session.as_mut()?;
        if let Err(why) = session.stage_offer(sdp) {
            debug!(%leg, %why, "early session renegotiation rejected");
            return None;
        }
        session.commit_offer(&shared.engine)
    });
    let done = match answer.flatten() {
        Some(answer) => sip.accept_reinvite(Some(answer)),
        None => sip.reject_reinvite(488),
    };
    log_leg_error(leg, done);
}

/// A caller has acknowledged our answer. If the caller has changed the session before, another node
/// has to know that too.
pub(super) fn checkpoint_early_session(shared: &Shared, leg: LegId) {
    let has_changed = shared.legs.with_entry(leg, |entry| {
        let session = entry.session.as_ref().filter(|_| entry.kept.is_some());
        let theirs = session.and_then(|session| session.descriptions().1);
        theirs.is_some() && theirs != entry.offer.sdp
    });
    if has_changed == Some(true) {
        renewed(shared, leg);
    }
}

/// Asks a far end whether it knows the call, by a re-INVITE that offers the session as it is. A
/// phone that has restarted answers 481, and the leg ends.
pub(crate) fn probe_dialog(shared: &Shared, leg: LegId) {
    let call_ids: Vec<String> = {
        let state = shared.state.read();
        let call = shared.legs.call_of(leg);
        let ids = call.map(|call| bindings::call_ids(&state, call, leg));
        ids.into_iter().flatten().map(str::to_owned).collect()
    };
    let asked = shared.legs.with_entry(leg, |entry| {
        // Between two pauses in speech it need not be asked again, unless its program has restarted.
        let is_known = entry.questioned.as_ref().is_some_and(|(at, known)| {
            at.elapsed() < limits::QUESTION_EVERY && call_ids.iter().all(|id| known.contains(id))
        });
        if is_known {
            return None;
        }
        entry.questioned = Some((Instant::now(), call_ids));
        // A far end that does not know yet where its leg has moved is told by another re-INVITE,
        // which asks the same.
        let sip = entry.sip.clone().filter(|_| entry.is_settled())?;
        Some((sip, entry.session.as_ref()?.current_sdp()?))
    });
    if let Some((sip, offer)) = asked.flatten() {
        debug!(%leg, "no RTP; probing the dialog");
        log_leg_error(leg, sip.reinvite(Some(offer)));
    }
}

/// A probe was rejected. After a 481, an agent's or called extension's phone has rebooted, and its leg ends as on a
/// timeout: the caller is requeued or gets failure treatment. After an outage, a BYE may have been lost instead.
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
            if !entry.doubted {
                entry.refused = Some(Cause::SILENCE);
            }
        });
    }
}

/// The far end has answered our re-INVITE: it knows where its leg is now, or still knows the call.
pub(super) fn on_answer(shared: &Arc<Shared>, leg: LegId, sdp: &str) {
    // It has not hung up while nobody heard it.
    shared.legs.with_entry(leg, |entry| entry.doubted = false);
    if fax::on_answer(shared, leg, sdp) {
        return;
    }
    if shared.legs.with_entry(leg, |entry| entry.moved_at.is_some()) == Some(true) {
        if let Err(why) = accept_sdp(shared, leg, sdp) {
            info!(%leg, %why, "unacceptable SDP answer to re-INVITE");
            if recovery::begin(shared, leg, Loss::Rejected).is_none() {
                end_sip(shared, leg, Some(65));
            }
            return;
        }
        shared.legs.with_entry(leg, |entry| entry.moved_at = None);
        return renewed(shared, leg);
    }
    let confirmed = shared.legs.with_entry(leg, |entry| {
        let session = entry.session.as_mut()?;
        Some(session.accept_refresh_answer(&shared.engine, sdp))
    });
    match confirmed.flatten() {
        Some(Ok(true)) => renewed(shared, leg),
        Some(Ok(false)) | None => {}
        // The session stays as it was agreed before.
        Some(Err(why)) => debug!(%leg, %why, "unacceptable SDP answer to dialog probe"),
    }
}

#[cfg(test)]
mod tests {
    use std::net::{IpAddr, Ipv4Addr};
    use std::time::Duration;

    use strowger_model::ids::CallId;

    use super::*;

    #[test]
    fn leg_has_a_few_changes_at_once_and_then_one_a_second() {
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
