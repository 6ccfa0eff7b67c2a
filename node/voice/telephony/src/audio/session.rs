//! SDP offers and answers, and the RTP of one leg.
//!
//! Both legs of a call negotiate with us (RFC 3264) and see only our addresses. The far leg is
//! offered the caller's codecs in the caller's order. The caller is answered behind it, and gets
//! G.722 or Opus only if the far leg has agreed on it. So a bridge rarely needs to transcode.
//!
//! Fax (ITU-T T.38) may take the place of sound, on terms that the two far ends agree on.

pub(crate) mod modem;
#[cfg(test)]
mod tests;
mod webrtc;

use strowger_media::{AllowedHosts, DtmfTransport, Engine, LegMedia, OpenError, PortPriority};
use strowger_model::call::Codec;
use strowger_model::ids::LegId;
use strowger_model::site::{EncryptionPolicy, TrunkDtmfMode};
use strowger_model::srtp::SrtpKeys;
use strowger_sip::dialog::Role;
use strowger_sip::sdp::{self, Direction, LocalMedia, NegotiateError, NegotiatedMedia, T38Params};

use super::allowed_hosts::FarEnd;
use super::media_policy::{self, MediaPolicy};
use super::playback::leg_key;
use super::srtp_policy;

#[derive(Clone, Debug, Default)]
pub struct Offer {
    /// The SDP; `None` when the INVITE has none and we make the offer.
    pub sdp: Option<String>,
    /// The codecs that we support too, in the caller's order; without an offer, those that every
    /// phone has.
    pub codecs: Vec<Codec>,
}

impl Offer {
    /// Reads an offer. Refuses one that we could never answer.
    ///
    /// # Errors
    /// [`NegotiateError`] if it is malformed, or has neither T.38 nor a codec that we support.
    pub fn parse(text: Option<&str>) -> Result<Self, NegotiateError> {
        let Some(text) = text else {
            return Ok(Self { sdp: None, codecs: Codec::G711.to_vec() });
        };
        let parsed = sdp::parse(text)?;
        let codecs = match parsed.audio().map(shared_codecs) {
            Some(codecs) if !codecs.is_empty() => codecs,
            _ if parsed.fax().is_some() => Codec::G711.to_vec(),
            Some(_) => return Err(sdp::OfferRejection::NoCommonCodec.into()),
            None => return Err(sdp::OfferRejection::NoAudio.into()),
        };
        Ok(Self { sdp: Some(text.to_owned()), codecs })
    }
}

/// The codecs of an SDP that we support too, in its order.
fn shared_codecs(audio: &sdp::Media) -> Vec<Codec> {
    let codecs: Vec<Codec> = audio.payloads.iter().filter_map(sdp::codec_of).collect();
    // Phones may name Opus several times, with other parameters each time.
    media_policy::merge_codecs(Vec::new(), &codecs)
}

/// True if audio or fax goes on in the same way.
fn is_same(agreed: &NegotiatedMedia, answered: &NegotiatedMedia) -> bool {
    agreed.codec == answered.codec
        && agreed.fax.is_some() == answered.fax.is_some()
        && agreed.remote == answered.remote
        && agreed.direction == answered.direction
        && agreed.payload_type == answered.payload_type
        && agreed.telephone_event == answered.telephone_event
        && agreed.srtp == answered.srtp
        && match (&agreed.web, &answered.web) {
            (Some(before), Some(now)) => before.has_same_transport(now),
            (before, now) => before.is_none() && now.is_none(),
        }
}

/// Our side of a leg's audio, or of the fax in its place.
#[derive(Debug)]
pub struct MediaSession {
    leg: LegId,
    far: FarEnd,
    keys: TrunkDtmfMode,
    local: LocalMedia,
    /// All codecs that the far end may offer. We offer only those of `local`.
    accepted: Vec<Codec>,
    /// The agreed session that is in force.
    pub agreed: Option<NegotiatedMedia>,
    /// The session that will be in force once the change is committed.
    pending: Option<NegotiatedMedia>,
    /// Our side of a session that we have proposed, until the far end answers.
    proposed: Option<LocalMedia>,
    /// The far end's last SDP.
    theirs: Option<String>,
    /// The far end's SDP before the offer that is under consideration.
    theirs_before: Option<String>,
    /// The keys of the sound, if the far end is a browser that has agreed on them.
    browser_keys: Option<SrtpKeys>,
    modem: Option<modem::ModemLink>,
}

/// The last SDP of both sides of a session that is to be resumed.
pub struct StoredSdp<'a> {
    pub ours: &'a str,
    /// The far end's last SDP; `None` while it is awaited.
    pub theirs: Option<&'a str>,
    /// Whether we sent or received the first INVITE.
    pub role: Role,
}

#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum SessionError {
    #[error(transparent)]
    Open(#[from] OpenError),
    #[error(transparent)]
    Negotiate(#[from] NegotiateError),
}

impl MediaSession {
    /// Opens ports for a leg whose other party has `codecs`.
    pub fn open(
        engine: &Engine,
        leg: LegId,
        (terms, need): (&MediaPolicy, PortPriority),
        far: FarEnd,
        codecs: Vec<Codec>,
    ) -> Result<Self, SessionError> {
        let open = engine.open_with_priority(terms.new_leg(leg), terms.address, need)?;
        let local = LocalMedia {
            ip: terms.seen_as,
            port: open.rtp_port,
            codecs: terms.offer_codecs(codecs),
            events: terms.keys == TrunkDtmfMode::Events,
            direction: Direction::SendRecv,
            session: leg.0,
            previous: None,
            fax: None,
            protection: srtp_policy::for_new_leg(terms.secure),
            web: None,
        };
        Ok(Self::new(leg, terms, far, terms.keys, local))
    }

    /// Resumes a session as it was last agreed, at its old ports. If the ports are taken, `patient`
    /// decides between an error and other ports. At another address it gets any ports.
    pub fn resume(
        engine: &Engine,
        leg: LegId,
        terms: &MediaPolicy,
        far: FarEnd,
        heard: &StoredSdp<'_>,
        patient: bool,
    ) -> Result<Self, SessionError> {
        let ours = sdp::parse(heard.ours).map_err(NegotiateError::from)?;
        let stream = ours.stream();
        let stream = stream.ok_or(NegotiateError::from(sdp::OfferRejection::NoAudio))?;
        let address = terms.address;
        // Behind a public address, only ports of this service address lead here.
        let leads_here = terms.seen_as == address || engine.has_port(address, stream.port);
        let stays = leads_here && stream.address.is_none_or(|old| old == terms.seen_as);
        let open = match stays.then(|| engine.open_at(terms.new_leg(leg), address, stream.port)) {
            Some(Ok(open)) => open,
            Some(Err(why)) if patient => return Err(why.into()),
            Some(Err(_)) | None => engine.open_with_priority(terms.new_leg(leg), address, PortPriority::Urgent)?,
        };
        // Keys go on travelling as agreed, even if the site has changed.
        let mut payloads = stream.payloads.iter();
        let keys = if payloads.any(sdp::is_telephone_event) { TrunkDtmfMode::Events } else { terms.keys };
        let before = shared_codecs(stream);
        let local = LocalMedia {
            ip: terms.seen_as,
            port: open.rtp_port,
            codecs: terms.reoffer_codecs(before.clone()),
            events: keys == TrunkDtmfMode::Events,
            direction: Direction::SendRecv,
            session: leg.0,
            previous: Some(heard.ours.to_owned()),
            fax: stream.fax.clone(),
            protection: srtp_policy::for_resumed_leg(terms.secure, stream),
            web: stream.web.clone(),
        };
        let mut session = Self::new(leg, terms, far, keys, local);
        let agreed = heard.theirs.map(|theirs| {
            session.theirs = Some(theirs.to_owned());
            match heard.role {
                Role::Uas => sdp::answer(theirs, &session.local),
                Role::Uac => {
                    // The codec must stay. If their SDP was an offer, only our answer tells which
                    // of its codecs was agreed.
                    let former = LocalMedia { codecs: before, ..session.local.clone() };
                    sdp::accept_answer(theirs, &former).or_else(|_| sdp::accept_answer(theirs, &session.local))
                }
            }
        });
        match agreed {
            Some(Ok(answered)) => {
                if answered.srtp.is_some() && terms.secure == EncryptionPolicy::Required {
                    session.local.protection.require();
                }
                session.put_in_force(engine, answered);
            }
            Some(Err(why)) => {
                // The engine is stopping and has closed the leg already.
                let _ = engine.close(leg_key(leg));
                return Err(why.into());
            }
            // The far end's answer comes with the ACK.
            None => {}
        }
        Ok(session)
    }

    fn new(leg: LegId, terms: &MediaPolicy, far: FarEnd, keys: TrunkDtmfMode, local: LocalMedia) -> Self {
        Self {
            leg,
            far,
            keys,
            local,
            accepted: terms.accepted_codecs().to_vec(),
            agreed: None,
            pending: None,
            proposed: None,
            theirs: None,
            theirs_before: None,
            browser_keys: None,
            modem: None,
        }
    }

    /// The staged session if there is one, else the one in force.
    fn latest(&self) -> Option<&NegotiatedMedia> {
        self.pending.as_ref().or(self.agreed.as_ref())
    }

    /// True if audio for the far end is really sent to it.
    pub fn is_sending(&self) -> bool {
        let agreed = self.agreed.as_ref();
        agreed.is_some_and(|agreed| self.far.allowed_hosts(agreed.remote) != AllowedHosts::Unconfirmed)
    }

    /// The far end has proved more, or signals from another host: the hosts for audio change
    /// accordingly.
    pub fn set_far_end(&mut self, engine: &Engine, far: FarEnd) {
        let before = std::mem::replace(&mut self.far, far);
        let changes = |agreed: &mut NegotiatedMedia| {
            let hosts = |far: &FarEnd| (far.host, far.allowed_hosts(agreed.remote));
            hosts(&before) != hosts(&far)
        };
        if let Some(agreed) = self.agreed.take_if(changes) {
            self.put_in_force(engine, agreed);
        }
    }

    /// True if the session is not at the address and port that the far end knows.
    pub fn is_moved(&self) -> bool {
        let known = self.local.previous.as_deref().map(sdp::parse);
        let Some(Ok(known)) = known else { return false };
        known.stream().is_some_and(|stream| {
            let elsewhere = stream.address.is_some_and(|old| old != self.local.ip);
            elsewhere || stream.port != self.local.port || self.needs_ice_restart(stream)
        })
    }

    /// Our answer to the first offer again, with the present address and ports. If there was no
    /// offer, our offer.
    pub fn rebuild_answer(&mut self) -> String {
        let answer = self.agreed.as_ref().map(|agreed| agreed.sdp.clone());
        let Some(answer) = answer.filter(|text| !text.is_empty()) else {
            return self.offer();
        };
        self.local.previous = Some(answer.clone());
        answer
    }

    /// Our new offer for a session that has moved. A far end that has put us on hold stays on hold:
    /// the offer asks for no more than the present direction (RFC 6337 §5.3).
    pub fn offer_after_move(&mut self) -> String {
        let flows = self.agreed.as_ref().map(|agreed| agreed.direction);
        self.local.direction = flows.unwrap_or(Direction::SendRecv);
        let text = self.offer();
        self.local.direction = Direction::SendRecv;
        text
    }

    /// Raises our `o=` version above any that a former owner has used in the early dialog: peers ignore an SDP whose
    /// version they know.
    pub fn skip_sdp_versions(&mut self) {
        const SKIPPED: u64 = 10;
        if let Some(Ok(mut ours)) = self.local.previous.as_deref().map(sdp::parse) {
            ours.origin.version = ours.origin.version.saturating_add(SKIPPED);
            self.local.previous = Some(ours.to_string());
        }
    }

    /// Our last SDP, to offer the session as it is. `None` before the far end has agreed.
    pub fn current_sdp(&self) -> Option<String> {
        self.agreed.as_ref()?;
        self.local.previous.clone()
    }

    /// Our SDP and theirs, as agreed or about to be.
    pub fn descriptions(&self) -> (Option<String>, Option<String>) {
        let ours = match &self.pending {
            Some(pending) => Some(pending.sdp.clone()),
            None => self.local.previous.clone(),
        };
        (ours, self.theirs.clone())
    }

    pub fn offer(&mut self) -> String {
        let text = sdp::offer(&self.local);
        self.local.previous = Some(text.clone());
        text
    }

    /// Our last offer with all codecs that the far end may have, if it lacks any. A phone that has only
    /// G.722 or Opus refuses the first one, and takes this; the sound is transcoded then.
    pub fn fallback_offer(&self) -> Option<String> {
        let all = self.answering();
        (all.codecs != self.local.codecs).then(|| sdp::offer(&all))
    }

    /// The far end has taken our offer in this form.
    pub fn set_sent_offer(&mut self, text: String) {
        if self.local.previous.as_ref() == Some(&text) {
            return;
        }
        if let Some(audio) = sdp::parse(&text).ok().as_ref().and_then(sdp::Sdp::audio) {
            self.local.codecs = shared_codecs(audio);
        }
        self.local.previous = Some(text);
    }

    /// Our answer to the first offer. Audio may flow from now on.
    pub fn answer(&mut self, engine: &Engine, offer: &str) -> Result<String, SessionError> {
        let answered = sdp::answer(offer, &self.local_media_for(offer, self.answering()))?;
        self.theirs = Some(offer.to_owned());
        self.local.previous = Some(answered.sdp.clone());
        let text = answered.sdp.clone();
        self.put_in_force(engine, answered);
        Ok(text)
    }

    pub fn accept_answer(&mut self, engine: &Engine, answer: &str) -> Result<(), SessionError> {
        let answered = sdp::accept_answer(answer, &self.local)?;
        self.theirs = Some(answer.to_owned());
        self.put_in_force(engine, answered);
        Ok(())
    }

    /// Takes the far end's answer to an offer of the session as it is. True if that changes the
    /// session.
    pub fn accept_refresh_answer(&mut self, engine: &Engine, answer: &str) -> Result<bool, SessionError> {
        // An answer without a direction does not end a hold.
        let mut offered = self.local.clone();
        if let Some(agreed) = &self.agreed {
            offered.direction = agreed.direction;
        }
        let answered = sdp::accept_answer(answer, &offered)?;
        let agreed = self.agreed.as_ref();
        let changes = agreed.is_none_or(|agreed| !is_same(agreed, &answered));
        if changes {
            self.theirs = Some(answer.to_owned());
            self.put_in_force(engine, answered);
        }
        Ok(changes)
    }

    /// Reads a new offer without putting it in force. True if it changes nothing.
    pub fn stage_offer(&mut self, offer: &str) -> Result<bool, SessionError> {
        // It may have crossed a proposal of ours.
        self.count_proposal();
        let ours = self.answering();
        self.weigh(offer, &ours)
    }

    /// The same for an offer of fax, to which the other party of the call has agreed on these terms.
    pub fn stage_fax_offer(&mut self, offer: &str, fax: T38Params) -> Result<bool, SessionError> {
        let ours = LocalMedia { fax: Some(fax), ..self.answering() };
        self.weigh(offer, &ours)
    }

    fn weigh(&mut self, offer: &str, ours: &LocalMedia) -> Result<bool, SessionError> {
        let answered = sdp::answer(offer, &self.local_media_for(offer, ours.clone()))?;
        let agreed = self.agreed.as_ref();
        let same = agreed.is_some_and(|agreed| is_same(agreed, &answered));
        if self.pending.replace(answered).is_none() {
            self.theirs_before = self.theirs.take();
        }
        self.theirs = Some(offer.to_owned());
        Ok(same)
    }

    /// Whether the far end has put us on hold, as agreed or about to be.
    pub fn is_held(&self) -> bool {
        self.latest().is_some_and(|answered| !answered.direction.sends())
    }

    /// True if the far end need not send any audio, as agreed or about to be: it has put us on hold, or
    /// only listens.
    pub fn may_be_silent(&self) -> bool {
        let direction = self.latest().map(|answered| answered.direction);
        direction.is_some_and(|direction| !direction.sends() || !direction.receives())
    }

    /// Puts the offer under consideration in force. Returns our answer to it.
    pub fn commit_offer(&mut self, engine: &Engine) -> Option<String> {
        let answered = self.pending.take()?;
        let text = answered.sdp.clone();
        self.local.previous = Some(text.clone());
        self.put_in_force(engine, answered);
        Some(text)
    }

    /// Drops the offer under consideration: the session agreed before stays in force.
    pub fn discard_offer(&mut self) {
        if self.pending.take().is_some() {
            self.theirs = self.theirs_before.take();
        }
    }

    /// True if the sound is encrypted, as agreed or about to be. `None` before anything is agreed.
    pub fn is_encrypted(&self) -> Option<bool> {
        self.latest().map(|answered| answered.srtp.is_some() || answered.web.is_some())
    }

    /// Our offer of fax in the place of sound. The session in force stays until the far end agrees.
    pub fn propose_fax(&mut self, fax: T38Params) -> String {
        self.propose(LocalMedia { fax: Some(fax), ..self.local.clone() })
    }

    /// The same for sound in one of these codecs; without any, in those of this leg.
    pub fn propose_audio(&mut self, mut codecs: Vec<Codec>) -> String {
        if codecs.is_empty() {
            codecs.clone_from(&self.local.codecs);
        }
        self.propose(LocalMedia { codecs, fax: None, ..self.local.clone() })
    }

    fn propose(&mut self, mut ours: LocalMedia) -> String {
        let text = sdp::offer(&ours);
        ours.previous = Some(text.clone());
        self.proposed = Some(ours);
        text
    }

    pub fn accept_proposal_answer(&mut self, engine: &Engine, answer: &str) -> Result<(), SessionError> {
        let ours = self.proposed.take();
        let ours = ours.unwrap_or_else(|| self.local.clone());
        // Even if the answer is of no use, our next SDP follows on this one.
        self.local.previous.clone_from(&ours.previous);
        let answered = sdp::accept_answer(answer, &ours)?;
        self.local = ours;
        self.theirs = Some(answer.to_owned());
        self.put_in_force(engine, answered);
        Ok(())
    }

    /// The far end has refused what we have proposed, or was not asked: the session goes on.
    pub fn withdraw_proposal(&mut self) {
        self.count_proposal();
        self.proposed = None;
    }

    /// The far end has seen what we have proposed, so our next SDP gets a number behind that.
    fn count_proposal(&mut self) {
        let proposed = self.proposed.as_ref();
        let proposed = proposed.and_then(|ours| ours.previous.as_deref());
        if let Some((ours, proposed)) = self.local.previous.as_mut().zip(proposed) {
            *ours = sdp::rollback_sdp(ours, proposed);
        }
    }

    /// The terms of the fax in the place of sound, as agreed or about to be.
    pub fn fax(&self) -> Option<&T38Params> {
        self.latest()?.fax.as_ref()
    }

    pub fn dtmf_mode(&self) -> TrunkDtmfMode {
        let agreed = self.agreed.as_ref();
        agreed.map_or(self.keys, |agreed| self.keys_with(agreed))
    }

    /// True if keys would travel as events, and the far end does not know these.
    pub fn lacks_telephone_event(&self) -> bool {
        self.keys == TrunkDtmfMode::Events && self.dtmf_mode() != TrunkDtmfMode::Events
    }

    /// How keys travel in such a session. A far end without telephone events sends them as tones, and
    /// hears nothing else.
    fn keys_with(&self, agreed: &NegotiatedMedia) -> TrunkDtmfMode {
        match self.keys {
            TrunkDtmfMode::Events if agreed.telephone_event.is_none() => TrunkDtmfMode::Sound,
            keys => keys,
        }
    }

    /// The codec agreed or about to be, or the one that we would like best.
    pub fn codec(&self) -> Codec {
        let best = || self.local.codecs.first().copied();
        let agreed = self.latest().map(|answered| answered.codec);
        agreed.or_else(best).unwrap_or(Codec::Pcmu)
    }

    /// The codecs of this leg, the agreed one first. They are offered to the other leg.
    pub fn codecs(&self) -> Vec<Codec> {
        self.local.codecs.clone()
    }

    pub fn filter_allowed_codecs(&self, codecs: &[Codec]) -> Vec<Codec> {
        let fits = |codec: &Codec| self.accepted.contains(codec);
        codecs.iter().copied().filter(fits).collect()
    }

    /// Prefers codecs that need no transcoding to the one that the other party of the call has
    /// agreed on. While that party is not known, or has one that this far end lacks, these are the two
    /// of G.711.
    pub fn prefer_codec(&mut self, other: Option<Codec>) {
        let suits = |codec: &Codec| other.is_some_and(|other| codec.is_relay_compatible(other));
        let codecs = &mut self.local.codecs;
        codecs.sort_by_key(|codec| (!suits(codec), codec.is_wideband()));
    }

    /// Our side for an answer: the codecs that we offer come first, and others are taken as well.
    fn answering(&self) -> LocalMedia {
        let codecs = media_policy::merge_codecs(self.local.codecs.clone(), &self.accepted);
        LocalMedia { codecs, ..self.local.clone() }
    }

    fn put_in_force(&mut self, engine: &Engine, answered: NegotiatedMedia) {
        self.apply_webrtc(engine, &answered);
        if let Some(terms) = &answered.fax {
            // If we have offered terms, these stay: the far end's own are for the other party.
            self.local.fax.get_or_insert_with(|| terms.clone());
        } else {
            self.local.fax = None;
            // Our later offers begin with the codec agreed, and name G.722 or Opus only if it is that.
            let codecs = &mut self.local.codecs;
            codecs.retain(|codec| *codec != answered.codec && !codec.is_wideband());
            codecs.insert(0, answered.codec);
        }
        let media = LegMedia {
            remote: answered.remote,
            signalling: Some(self.far.host),
            reach: self.far.allowed_hosts(answered.remote),
            send: answered.direction.sends(),
            receive: answered.direction.receives(),
            codec: answered.codec,
            payload_type: answered.payload_type,
            own_payload_type: answered.own_payload_type,
            dtmf_payload_type: answered.telephone_event,
            dtmf_own_type: answered.own_telephone_event,
            dtmf_clock_rate: answered.event_rate,
            keys: match self.keys_with(&answered) {
                TrunkDtmfMode::Events => DtmfTransport::Events,
                TrunkDtmfMode::Info => DtmfTransport::Signalled,
                TrunkDtmfMode::Sound => DtmfTransport::Tones,
            },
            ptime_ms: answered.ptime_ms.and_then(|ms| u16::try_from(ms).ok()).unwrap_or(20),
            fax: answered.fax.is_some(),
            goes_on: self.far.goes_on,
            sequence_start: self.far.sequence_start,
        };
        // The leg stays open as long as this value lives. Only an engine that is stopping refuses
        // this, and then the call is ending too.
        let _ = engine.configure_with_srtp(leg_key(self.leg), media, answered.srtp);
        self.agreed = Some(answered);
        self.update_modem();
    }
}
