//! Provisional responses on outgoing legs: early media, and local ringback in its absence (RFC 3960, RFC 5009).
//!
//! A leg that has sent SDP is bridged before it answers. While any leg of the call is ringing, the RTP engine plays
//! ringback whenever no early media arrives. The engine does this because only it can see whether audio is arriving.

use strowger_actors::ports::LegEvent;
use strowger_media::{Engine, Ringback};
use strowger_model::ids::LegId;

use super::{LegEntry, accept_sdp, continued_invite, optional_srtp, report_event};
use crate::Shared;
use crate::audio::playback::{leg_key, tone_zone};

/// What an outgoing leg has signalled before its answer.
#[derive(Debug, Default)]
pub(super) struct EarlyMedia {
    pub(super) is_ringing: bool,
    pub(super) is_unauthorised: bool,
    /// The mode last set on the engine.
    ringback: Ringback,
}

impl EarlyMedia {
    pub(super) fn set_ringback(&mut self, engine: &Engine, leg: LegId, mode: Ringback) {
        if std::mem::replace(&mut self.ringback, mode) != mode {
            // The engine refuses only a leg that has just ended.
            let _ = engine.set_ringback(leg_key(leg), mode);
        }
    }
}

impl LegEntry {
    fn is_early(&self) -> bool {
        !self.incoming && !self.answered && !self.ended
    }
}

/// Handles a provisional response above 100.
pub(super) fn on_progress(shared: &Shared, leg: LegId, status: u16, sdp: Option<&str>) {
    // Early media would go to the former owner's port, so the caller gets local ringback.
    let sdp = sdp.filter(|_| !continued_invite::has_stale_offer(shared, leg));
    let early_media = sdp.is_some_and(|sdp| {
        optional_srtp::record_accepted_variant(shared, leg);
        accept_sdp(shared, leg, sdp).is_ok()
    });
    shared.legs.with_entry(leg, |entry| entry.early.is_ringing |= status == 180);
    update_ringback(shared, leg);
    report_event(shared, leg, LegEvent::Alerting { early_media });
}

/// Handles a P-Early-Media header.
pub(super) fn authorise(shared: &Shared, leg: LegId, authorised: bool) {
    shared.legs.with_entry(leg, |entry| entry.early.is_unauthorised = !authorised);
    update_ringback(shared, leg);
}

/// The unanswered leg whose early media `listener` hears.
pub(super) fn source_for(shared: &Shared, listener: LegId) -> Option<LegId> {
    let legs = shared.legs.legs.lock();
    let source = legs.get(&listener)?.monitor.partner()?;
    legs.get(&source)?.is_early().then_some(source)
}

/// Updates all legs of the call of `leg`: one fork may ring while another is bridged.
fn update_ringback(shared: &Shared, leg: LegId) {
    let zone = tone_zone(shared, leg);
    let forks = shared.with_call(leg, |_, call| Some(call.legs.iter().map(|row| row.id).collect()));
    let mut forks: Vec<LegId> = forks.unwrap_or_default();
    let mut legs = shared.legs.legs.lock();
    forks.retain(|fork| legs.get(fork).is_some_and(|entry| entry.is_early()));
    if !forks.iter().filter_map(|fork| legs.get(fork)).any(|entry| entry.early.is_ringing) {
        return;
    }
    for fork in forks {
        if let Some(entry) = legs.get_mut(&fork).filter(|entry| entry.is_negotiated()) {
            let mode = if entry.early.is_unauthorised { Ringback::Always(zone) } else { Ringback::Fallback(zone) };
            entry.early.set_ringback(&shared.engine, fork, mode);
        }
    }
}
