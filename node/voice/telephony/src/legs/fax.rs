//! Fax, which both far ends of a talk have to carry in the same way: as datagrams (ITU-T T.38), or as
//! sound in G.711.
//!
//! A far end that asks for T.38 is answered when the other one has answered the same question: either
//! both change, or both go on as before. Any other change is answered at once. The other far end follows
//! where the two would not fit: with sound after T.38, and with G.711 in the place of G.722 or Opus, because
//! no fax survives conversion between them.
//!
//! T.38 has no encryption, so a far end whose line requires that sends its faxes as sound. A browser has none.
//!
//! The descriptions in the checkpoints of both legs say what was agreed, so a fax goes on when its node
//! dies. If it died between the two commits, the leg that has T.38 alone is given sound again.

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

/// A far end that cannot be given sound again now is asked after this time, and so often at most.
const AGAIN: Duration = Duration::from_secs(1);
const TRIES_MAX: u32 = 10;

#[derive(Debug, Default)]
pub(super) struct FaxNegotiation {
    /// The far end's offer of T.38, while the other far end is asked.
    asks: Option<String>,
    /// The reason for our own offer, while the far end has not answered it.
    offered: Option<FaxOfferReason>,
    /// How often in a row the far end could not be given sound.
    tries: u32,
    terminal: Option<terminal::FaxTerminal>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum FaxOfferReason {
    /// The far end of this leg asks for T.38.
    FaxFor(LegId),
    /// Our own modem prefers T.38.
    Terminal,
    /// The far end is to have sound that fits the other one.
    Sound,
    /// A caller is offered the wideband codec of the party that has answered.
    Upgrade,
}

impl LegEntry {
    /// Whether the far end has T.38, as agreed or about to be. `None` before anything is agreed.
    pub(crate) fn has_fax(&self) -> Option<bool> {
        let session = self.session.as_ref()?;
        session.agreed.as_ref()?;
        Some(session.fax().is_some())
    }

    /// Our offer is refused or was not sent. Returns its reason.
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

/// The only leg that the far end of this one hears. `None` if it hears a mix: no fax passes through that.
fn partner(shared: &Shared, leg: LegId) -> Option<LegId> {
    let partner = |entry: &mut LegEntry| entry.sound.partner().filter(|_| !entry.mixed);
    shared.legs.with_entry(leg, partner).flatten()
}

/// Takes an offer of T.38 that needs the other far end, or has to wait for the answer to an offer of ours.
/// False for all other offers. They are answered at once, even if one of ours waits to be repeated: the
/// SIP leg drops that one then.
pub(super) fn on_offer(shared: &Shared, leg: LegId, offer: &str) -> bool {
    // Most offers have sound alone, and are read once, where they are answered.
    let has_image = offer.contains("m=image");
    let offered = has_image.then(|| sdp::parse(offer).ok()).flatten();
    let fax = offered.and_then(|offer| offer.fax()?.fax.clone());
    let taken = shared.legs.with_entry(leg, |entry| {
        // A far end that offers something else has taken its question back.
        entry.common.asks = None;
        if fax.is_some() && entry.common.offered == Some(FaxOfferReason::Terminal) {
            // After glare, the far end has repeated its offer first. Both want the same.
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
        // Both have asked at once. The far end repeats its question a little later (RFC 3261 §14.1).
        (Some((true, _)), Some(_)) => Some(491),
        _ => return false,
    };
    if let Some(status) = refused {
        deny(shared, leg, status);
    }
    true
}

/// Offers T.38 to the other far end of a talk.
///
/// # Errors
/// The status that refuses it.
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

/// Refuses the offer that waits for the other far end, if there is one.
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

/// Offers a far end another session. False if that is not possible now.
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

/// Takes the far end's answer to such an offer. False if none was open.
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
            // With its answer the far end has given up the sound as well.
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

/// The far end has refused a re-INVITE of ours. If that was such an offer, all goes on as before.
pub(super) fn on_rejected(shared: &Arc<Shared>, leg: LegId, status: u16) {
    match shared.legs.with_entry(leg, LegEntry::withdraw).flatten() {
        Some(FaxOfferReason::FaxFor(asks)) => {
            let status = if status == 491 { 491 } else { 488 };
            deny(shared, asks, status);
        }
        Some(FaxOfferReason::Terminal) => terminal::fall_back(shared, leg),
        Some(FaxOfferReason::Upgrade) => sync_peer(shared, leg),
        Some(FaxOfferReason::Sound) => settle_later(shared, leg),
        None => {}
    }
}

/// The other far end has agreed to T.38: the one that asked for it gets it with the commit.
fn grant(shared: &Arc<Shared>, leg: LegId, other: LegId) {
    let terms = |entry: &mut LegEntry| entry.session.as_ref()?.fax().cloned();
    let terms = shared.legs.with_entry(other, terms).flatten();
    if !grant_on(shared, leg, terms) {
        deny(shared, leg, 488);
        settle(shared, other);
    }
}

/// Proposes the T.38 session that the far end has offered. False if its offer no longer stands.
fn grant_on(shared: &Shared, leg: LegId, terms: Option<T38Params>) -> bool {
    let changed = shared.legs.with_entry(leg, |entry| {
        // The far end may have taken its question back meanwhile.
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

/// The far end of a leg has another session from now on, and that of the party it talks with has to fit.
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

/// A leg hears something else from now on: T.38 ends unless that is another leg with T.38.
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
        // Something follows at once, or the same as before.
        return;
    }
    settle(shared, leg);
    if let Some(other) = other.filter(|other| partner(shared, *other) == Some(leg)) {
        settle(shared, other);
    }
}

/// Gives a far end sound again if it has T.38, and the party that it hears has not.
fn settle(shared: &Arc<Shared>, leg: LegId) {
    if has_fax(shared, leg) != Some(true) || terminal::for_leg(shared, leg).is_some() {
        return;
    }
    let other = partner(shared, leg);
    // After a takeover the other leg may not be here yet.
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

/// Looks again in a while whether a far end needs sound.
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
