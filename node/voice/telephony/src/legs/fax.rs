//! Fax negotiation. Both legs of a call must use the same transport: T.38 datagrams, or G.711 passthrough.
//!
//! A T.38 offer is relayed to the other leg and answered only after that leg has answered, so either both switch or
//! neither does. Any other offer is answered immediately, and the other leg is renegotiated if it no longer matches:
//! from T.38 back to audio, or from G.722 or Opus to G.711, because fax does not survive transcoding.
//!
//! T.38 is not encrypted, so a leg that requires encryption uses passthrough. Browsers do not support T.38.
//!
//! The checkpoints of both legs hold the negotiated SDP, so a fax survives failover. If the node failed between the two
//! commits, the leg that is alone on T.38 reverts to audio.

mod terminal;

use std::sync::Arc;
use std::time::{Duration, Instant};

use strowger_actors::ports::LegEvent;
use strowger_model::call::Codec;
use strowger_model::call::reconcile::Audio;
use strowger_model::ids::LegId;
use strowger_sip::leg::Leg;
use strowger_sip::sdp::{self, T38Params};
use strowger_supervisor::task;
use tracing::{debug, info};

use super::super::Shared;
use super::{LegEntry, log_leg_error, renewed, report_event};
use crate::audio::allowed_hosts::ReturnRoutability;
use crate::audio::session::MediaSession;

/// Retry delay when a leg cannot be reverted to audio.
const AGAIN: Duration = Duration::from_secs(1);
const TRIES_MAX: u32 = 10;

#[derive(Debug, Default)]
pub(super) struct FaxNegotiation {
    /// The far end's T.38 offer, held while it is relayed to the other leg.
    asks: Option<String>,
    /// The reason for our outstanding offer, if any.
    offered: Option<FaxOfferReason>,
    /// Consecutive failed attempts to revert to audio.
    tries: u32,
    terminal: Option<terminal::FaxTerminal>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum FaxOfferReason {
    /// Relays the T.38 offer of this leg.
    FaxFor(LegId),
    /// Our own modem prefers T.38.
    Terminal,
    /// Switches to an audio codec that matches the other leg.
    Sound,
    /// A caller is offered the wideband codec of the party that has answered.
    Upgrade,
}

impl LegEntry {
    /// Whether T.38 is negotiated or staged on this leg. `None` before the first offer/answer exchange.
    pub(crate) fn has_fax(&self) -> Option<bool> {
        let session = self.session.as_ref()?;
        session.agreed.as_ref()?;
        Some(session.fax().is_some())
    }

    /// Withdraws our offer after it was rejected or could not be sent. Returns its reason.
    fn withdraw(&mut self) -> Option<FaxOfferReason> {
        let reason = self.common.offered.take()?;
        if let Some(session) = &mut self.session {
            session.withdraw_proposal();
        }
        Some(reason)
    }
}

fn has_fax(shared: &Shared, leg: LegId) -> Option<bool> {
    shared.legs.with_entry(leg, |entry| entry.has_fax()).flatten()
}

/// The leg that this one is bridged to. `None` for a mix, which cannot carry fax.
fn partner(shared: &Shared, leg: LegId) -> Option<LegId> {
    let partner = |entry: &mut LegEntry| entry.sound.partner().filter(|_| !entry.mixed);
    shared.legs.with_entry(leg, partner).flatten()
}

/// Handles a T.38 offer that must be relayed to the other leg, or that collides with an offer of ours. Returns false
/// for all other offers: they are answered immediately, even if ours is awaiting a retry, which the SIP leg then drops.
pub(super) fn on_offer(shared: &Shared, leg: LegId, offer: &str) -> bool {
    // Most offers are audio-only; avoid parsing those twice.
    let has_image = offer.contains("m=image");
    let offered = has_image.then(|| sdp::parse(offer).ok()).flatten();
    let fax = offered.and_then(|offer| offer.fax()?.fax.clone());
    let taken = shared.legs.with_entry(leg, |entry| {
        // A new offer supersedes the pending one.
        entry.common.asks = None;
        if fax.is_some() && entry.common.offered == Some(FaxOfferReason::Terminal) {
            // After glare, the far end retried first. Both sides want T.38.
            entry.withdraw();
        }
        let waits = entry.common.offered.is_some();
        let is_first = entry.has_fax() == Some(false);
        if fax.is_some() && (waits || is_first) {
            entry.update_routability(ReturnRoutability::Confirmed, &shared.engine);
            entry.common.asks = Some(offer.to_owned());
        }
        (waits, is_first)
    });
    let refused = match (taken, fax) {
        (Some((false, true)), Some(fax)) => ask_other(shared, leg, fax).err(),
        // Glare: the far end retries after a delay (RFC 3261 §14.1).
        (Some((true, _)), Some(_)) => Some(491),
        _ => return false,
    };
    if let Some(status) = refused {
        deny(shared, leg, status);
    }
    true
}

/// Relays a T.38 offer to the other leg.
///
/// # Errors
/// The SIP status with which to reject the offer.
fn ask_other(shared: &Shared, leg: LegId, fax: T38Params) -> Result<(), u16> {
    if let Some(terminal) = terminal::for_leg(shared, leg) {
        return terminal.accept(shared, leg, &fax);
    }
    let other = shared.legs.sole_peer(leg).ok_or(488_u16)?;
    let may_have_it = |entry: &mut LegEntry| entry.session.as_ref().is_some_and(MediaSession::allows_t38);
    if [leg, other].map(|one| shared.legs.with_entry(one, may_have_it)) != [Some(true); 2] {
        return Err(488);
    }
    let may_change = |entry: &mut LegEntry| entry.check_change_rate_limit(Instant::now());
    if shared.legs.with_entry(leg, may_change) != Some(true) {
        return Err(500);
    }
    let propose = |session: &mut MediaSession| session.propose_fax(fax);
    let is_asked = send_offer(shared, other, FaxOfferReason::FaxFor(leg), propose);
    is_asked.then_some(()).ok_or(491)
}

/// Rejects the leg's pending offer, if any.
fn deny(shared: &Shared, leg: LegId, status: u16) {
    let asks = shared.legs.with_entry(leg, |entry| {
        entry.common.asks.take()?;
        entry.sip.clone()
    });
    if let Some(sip) = asks.flatten() {
        debug!(%leg, status, "rejecting relayed re-INVITE");
        log_leg_error(leg, sip.reject_reinvite(status));
    }
}

/// Sends a re-INVITE with a new offer. Returns false if that is not currently possible.
pub(super) fn send_offer(
    shared: &Shared,
    leg: LegId,
    reason: FaxOfferReason,
    propose: impl FnOnce(&mut MediaSession) -> String,
) -> bool {
    let prepared = shared.legs.with_entry(leg, |entry| {
        let is_free = entry.is_settled() && entry.common.offered.is_none();
        let sip = entry.sip.clone().filter(|_| is_free)?;
        let offer = propose(entry.session.as_mut()?);
        entry.common.offered = Some(reason);
        Some((sip, offer))
    });
    let Some((sip, offer)) = prepared.flatten() else {
        return false;
    };
    let sent = sip.reinvite(Some(offer));
    let is_sent = sent.is_ok();
    log_leg_error(leg, sent);
    if !is_sent {
        shared.legs.with_entry(leg, LegEntry::withdraw);
    }
    is_sent
}

/// Handles the answer to an offer from [`send_offer`]. Returns false if none was outstanding.
pub(super) fn on_answer(shared: &Arc<Shared>, leg: LegId, answer: &str) -> bool {
    let taken = shared.legs.with_entry(leg, |entry| {
        let reason = entry.common.offered.take()?;
        let taken = entry.session.as_mut()?.accept_proposal_answer(&shared.engine, answer);
        if taken.is_ok() {
            entry.common.tries = 0;
        }
        Some((reason, taken))
    });
    let Some((reason, taken)) = taken.flatten() else {
        return false;
    };
    let is_agreed = taken.is_ok();
    match taken {
        Ok(()) => renewed(shared, leg),
        Err(why) => info!(%leg, %why, "unacceptable SDP answer to re-INVITE"),
    }
    match reason {
        FaxOfferReason::FaxFor(asks) if is_agreed => grant(shared, asks, leg),
        FaxOfferReason::FaxFor(asks) => {
            // The far end's answer has also dropped the audio stream.
            deny(shared, asks, 488);
            give_sound(shared, leg, Some(asks));
        }
        FaxOfferReason::Upgrade => sync_peer(shared, leg),
        FaxOfferReason::Sound | FaxOfferReason::Terminal if is_agreed => {}
        FaxOfferReason::Terminal => terminal::offer_g711(shared, leg),
        FaxOfferReason::Sound => settle_later(shared, leg),
    }
    true
}

/// Handles a rejected re-INVITE. If it carried an offer from [`send_offer`], the session is unchanged.
pub(super) fn on_rejected(shared: &Arc<Shared>, leg: LegId, status: u16) {
    match shared.legs.with_entry(leg, LegEntry::withdraw).flatten() {
        Some(FaxOfferReason::FaxFor(asks)) => {
            // After 491 the offerer retries (RFC 3261 §14.1); 488 leaves it on audio.
            let status = if status == 491 { 491 } else { 488 };
            deny(shared, asks, status);
        }
        Some(FaxOfferReason::Terminal) => terminal::fall_back(shared, leg),
        Some(FaxOfferReason::Upgrade) => sync_peer(shared, leg),
        Some(FaxOfferReason::Sound) => settle_later(shared, leg),
        None => {}
    }
}

/// Accepts a leg's pending offer now that `other` has agreed to T.38. The answer is sent after the commit.
fn grant(shared: &Arc<Shared>, leg: LegId, other: LegId) {
    let terms = |entry: &mut LegEntry| entry.session.as_ref()?.fax().cloned();
    let terms = shared.legs.with_entry(other, terms).flatten();
    if !grant_on(shared, leg, terms) {
        deny(shared, leg, 488);
        settle(shared, other);
    }
}

/// Stages the T.38 session that the far end offered, for commit. Returns false if the offer is no longer pending.
fn grant_on(shared: &Shared, leg: LegId, terms: Option<T38Params>) -> bool {
    let changed = shared.legs.with_entry(leg, |entry| {
        // The far end may have cancelled its re-INVITE in the meantime.
        let is_asked = entry.sip.as_ref().is_some_and(Leg::has_pending_reinvite);
        let offer = entry.common.asks.clone().filter(|_| is_asked)?;
        let session = entry.session.as_mut()?;
        session.stage_fax_offer(&offer, terms?).ok()?;
        let codec = Some(session.codec());
        (entry.common.asks, entry.kept) = (None, None);
        Some(LegEvent::Changed { held: false, codec, checkpoint: entry.checkpoint(&shared.vault) })
    });
    changed.flatten().map(|changed| report_event(shared, leg, changed)).is_some()
}

/// Renegotiates the peer, if necessary, after this leg's session has changed.
pub(super) fn sync_peer(shared: &Arc<Shared>, leg: LegId) {
    let Some(other) = shared.legs.sole_peer(leg) else {
        return;
    };
    settle(shared, leg);
    settle(shared, other);
    let narrow = shared.legs.with_entry(leg, |entry| {
        let has_sound = entry.has_fax() == Some(false);
        let session = entry.session.as_ref().filter(|_| has_sound)?;
        let is_narrow = !session.codec().is_wideband() && !session.is_held();
        is_narrow.then(|| session.codecs())
    });
    let Some(codecs) = narrow.flatten() else {
        return;
    };
    let fitting = shared.legs.with_entry(other, |entry| {
        let has_sound = entry.has_fax() == Some(false);
        let session = entry.session.as_ref().filter(|_| has_sound)?;
        let is_wide = session.codec().is_wideband();
        is_wide.then(|| session.filter_allowed_codecs(&codecs))
    });
    let fitting = fitting.flatten().unwrap_or_default();
    if !fitting.is_empty() {
        debug!(leg = %other, "renegotiating to G.711 to match the other leg");
        let propose = |session: &mut MediaSession| session.propose_audio(fitting);
        send_offer(shared, other, FaxOfferReason::Sound, propose);
    }
}

/// Handles a change of a leg's audio source. T.38 ends unless the new source is another T.38 leg.
pub(super) fn on_audio_changed(shared: &Arc<Shared>, leg: LegId, audio: &Audio) {
    if *audio == Audio::Fax {
        return terminal::start(shared, leg);
    }
    let other = match audio {
        Audio::Bridge(other) => Some(*other),
        _ => None,
    };
    let is_asked = |other| {
        let reason = |entry: &mut LegEntry| entry.common.offered;
        shared.legs.with_entry(other, reason).flatten() == Some(FaxOfferReason::FaxFor(leg))
    };
    if !other.is_some_and(is_asked) {
        deny(shared, leg, 488);
    }
    if matches!(audio, Audio::Silence | Audio::Notice(..)) {
        // Transient: another source, or the previous one, follows immediately.
        return;
    }
    settle(shared, leg);
    if let Some(other) = other.filter(|other| partner(shared, *other) == Some(leg)) {
        settle(shared, other);
    }
}

/// Reverts a T.38 leg to audio if its peer is not on T.38.
fn settle(shared: &Arc<Shared>, leg: LegId) {
    if has_fax(shared, leg) != Some(true) || terminal::for_leg(shared, leg).is_some() {
        return;
    }
    let other = partner(shared, leg);
    // After a failover the other leg may not have been resumed yet.
    let fits = other.is_some_and(|other| has_fax(shared, other) != Some(false));
    if !fits {
        give_sound(shared, leg, other);
    }
}

fn give_sound(shared: &Arc<Shared>, leg: LegId, other: Option<LegId>) {
    let codecs = |entry: &mut LegEntry| entry.session.as_ref().map(MediaSession::codecs);
    let codecs = other.and_then(|other| shared.legs.with_entry(other, codecs).flatten());
    let codecs: Vec<Codec> = codecs.unwrap_or_default();
    let propose = |session: &mut MediaSession| {
        let fitting = session.filter_allowed_codecs(&codecs);
        session.propose_audio(fitting)
    };
    if !send_offer(shared, leg, FaxOfferReason::Sound, propose) {
        settle_later(shared, leg);
    }
}

/// Schedules another attempt to revert to audio, up to [`REVERT_ATTEMPTS_MAX`].
fn settle_later(shared: &Arc<Shared>, leg: LegId) {
    let tries = shared.legs.with_entry(leg, |entry| {
        entry.common.tries += 1;
        entry.common.tries
    });
    if tries.is_none_or(|tries| tries > TRIES_MAX) {
        return;
    }
    let shared = Arc::clone(shared);
    task::spawn(async move {
        tokio::time::sleep(AGAIN).await;
        settle(&shared, leg);
    });
}
