//! Signalling and media for the call actors, and the events of the legs on their way to them.
//!
//! There is one entry for each leg of this node. Events of SIP legs arrive through one channel
//! at [`run`], which may call methods of the leg. Call actors use [`NodeLegs`], which never
//! waits. An event for a call whose actor is just being started is stored until the actor runs.

mod audio_status;
mod caller_probes;
mod codec_upgrade;
mod connected_party;
mod continued_invite;
mod declined;
pub(super) mod dtmf;
mod early_media;
mod ending;
mod events;
mod fast_resume;
mod fax;
mod feature_code;
mod optional_srtp;
mod outgoing;
mod play;
mod prewarm;
mod provisional_recording;
mod reconnect;
mod record;
mod recovery;
mod redirect;
mod refer;
mod renegotiation;
mod replay;
mod rerouting;
mod resume;
mod roaming;
pub(super) mod rtp_sequence;
mod screen_pop;
pub(super) mod srtp;
mod tcp_fallback;
mod tts;

use std::collections::HashMap;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use smart_default::SmartDefault;
use strowger_actors::ports::{DtmfRecipient, LegAnswer, LegEvent, Legs, LookupFuture, ReconnectFuture};
use strowger_media::{Engine, PlayToken, Ringback};
use strowger_model::call::reconcile::Audio;
use strowger_model::call::{CallRow, Cause};
use strowger_model::ids::{BlobId, CallId, LegId, TenantId, TenantKey, TrunkName};
use strowger_model::ivr::flow::lookup::LookupRequest;
use strowger_model::ivr::flow::secure_dtmf::SecretCheckRequest;
use strowger_model::ivr::speech::DtmfDigit;
use strowger_model::pbx::transfer::TransferReport;
use strowger_model::recording::RecordedLegs;
use strowger_model::site::Site;
use strowger_model::voicemail::mailbox::CallerRecording;
use strowger_platform::rate_limit::Bucket;
use strowger_platform::secrets::Vault;
use strowger_sip::endpoint::retry_after;
use strowger_sip::leg::Leg;
use strowger_sip::message::{HeaderName, ReasonValue};
use strowger_state::State;
use strowger_state::call::connected_party::PresentedParty;
use tokio::sync::oneshot;
use tracing::{debug, info};

pub(super) use self::audio_status::on_media_received;
pub use self::caller_probes::watch_callers;
pub use self::events::{redeliver_stored, run};
pub(super) use self::fast_resume::wait_resumed;
pub(super) use self::outgoing::{flows_to, is_trunk_host, route_set, to_sip_flow};
pub use self::prewarm::run_prewarm;
pub(super) use self::provisional_recording::watch_provisional_recordings;
pub(super) use self::renegotiation::probe_dialog;
pub use self::rerouting::watch_relayed_legs;
pub use self::roaming::watch_roaming;
pub use self::srtp::watch_decrypt_failures;
use super::Shared;
use crate::audio::allowed_hosts::{FarEnd, ReturnRoutability};
use crate::audio::playback::leg_key;
use crate::audio::quality::LegAudioMonitor;
use crate::audio::session::{MediaSession, Offer, SessionError};
use crate::audio::{overload, srtp_policy};
use crate::failover::checkpoint::{Checkpoint, StoredInvite};
use crate::security::extension_limits::{RtpPortPermit, UnackedPermit};
use crate::security::guests::{GuestPermit, GuestRejection};
use crate::signalling::admission::CallPermits;
use crate::signalling::late_notice::{self, LateNotice};

#[derive(Default)]
pub struct LegTable {
    /// Entries are large. In a box they stay where they are when the table grows.
    legs: Mutex<HashMap<LegId, Box<LegEntry>>>,
    foresight: prewarm::Prewarm,
    provisional: provisional_recording::ProvisionalRecordings,
    connected: fast_resume::ResumedEpochs,
    /// Legs whose far end sent a BYE that is not answered yet.
    unanswered_byes: Mutex<HashMap<LegId, Leg>>,
    /// Counts the sounds played on this node. A resumed leg goes on with this count, so that the
    /// end of an earlier sound is not taken for the end of a new one.
    plays: AtomicU64,
    /// Events dropped because too many of their leg were waiting.
    pub reports_dropped: AtomicU64,
    /// Phones that had no encryption where the site wants it.
    open: optional_srtp::OptionalSrtpPhones,
    /// When the log last said that a leg has no audio, and of how many it has not said so since.
    without_audio: Mutex<(Option<Instant>, u64)>,
    added: tokio::sync::Notify,
}

#[derive(SmartDefault)]
pub(super) struct LegEntry {
    call: CallId,
    /// The service address that faces the far end.
    #[default(IpAddr::from([0; 4]))]
    address: IpAddr,
    incoming: bool,
    /// When it was made here.
    #[default(Instant::now())]
    began: Instant,
    pub(super) sip: Option<Leg>,
    sip_call_id: String,
    #[default(FarEnd::UNKNOWN)]
    pub(super) far: FarEnd,
    /// The caller's INVITE, until the session changes.
    kept: Option<StoredInvite>,
    offer: Offer,
    session: Option<MediaSession>,
    /// The caller has offered wideband, but was answered with G.711 before the other party was known.
    may_upgrade: bool,
    /// Our SDP answer, made and not sent yet.
    answer: Option<String>,
    early: early_media::EarlyMedia,
    answered: bool,
    /// When the far end of an outgoing leg answered.
    answered_at: Option<Instant>,
    /// A caller's phone has answered a question while its call rang.
    replies: bool,
    playing: Option<(PlayToken, Audio)>,
    /// Takes DTMF to the voice bot. Dropping it ends the session.
    pub(super) bot: Option<tokio::sync::mpsc::Sender<DtmfDigit>>,
    /// While a recording goes on after the stretch that plays: learns of its end, and of the next token.
    goes_on: Option<oneshot::Sender<PlayToken>>,
    /// The far end hears a mix, even if only of one other.
    pub(super) mixed: bool,
    pub(super) sound: LegAudioMonitor,
    /// Anything has come from the far end: sound, a key, or a report about our sound.
    is_heard_of: bool,
    secured: srtp::LegSrtpState,
    /// True for music that does not play yet: its file may still have to come to this node.
    missing: bool,
    ended: bool,
    /// Why we could not serve the leg. The record says this, not how the leg ended.
    refused: Option<Cause>,
    /// Events stored until the call's actor runs.
    backlog: Vec<LegEvent>,
    /// When the leg was resumed at an address or port that the far end does not know; `None` once
    /// it does.
    moved_at: Option<Instant>,
    /// The carrier may hold the SDP offer of a former owner.
    has_stale_offer: bool,
    /// The checkpointed quadrant of our RTP sequence numbers.
    rtp_quadrant: u8,
    /// The notice that the caller has left, if the far end is to hear one.
    pub(super) late_notice: LateNotice,
    /// The party with whom a phone of the house was told that it is connected.
    connected: Option<PresentedParty>,
    /// For the leg of a caller who has proved nothing: a place among strangers' calls, given back
    /// with the leg.
    place: Option<GuestPermit>,
    /// For the leg of a fixed device that calls: a place among those without ACK.
    unconfirmed: Option<UnackedPermit>,
    /// For a call of an extension: its part of the RTP ports, given back with the leg.
    ports: Option<RtpPortPermit>,
    /// For a call to a host with further addresses that were not tried: the address it went to.
    other_than: Option<SocketAddr>,
    /// The phone, if our offer to it has two forms.
    insists: Option<optional_srtp::PhoneContact>,
    /// How the far end sends its keys.
    keys_sent: dtmf::DtmfState,
    /// Changes that concern the other far end too.
    common: fax::FaxNegotiation,
    /// Changes of the session and transfers that the far end asked for lately.
    changes: Bucket,
    /// When this node took the leg up from another one.
    resumed_at: Option<Instant>,
    /// It was resumed before the actor of its call ran.
    ahead: Option<fast_resume::FastResumed>,
    /// The far end may have hung up during an outage or when its node died, and nobody heard it.
    doubted: bool,
    /// When the far end was asked last whether it knows the call, and the Call-IDs under which its
    /// extension was registered then.
    questioned: Option<(Instant, Vec<String>)>,
    /// The far end has answered an OPTIONS as if it did not know the call.
    denies: bool,
    roaming: roaming::Roaming,
    recovery: Option<recovery::Recovery>,
}

impl LegTable {
    pub fn insert_incoming(
        &self,
        leg: LegId,
        call: CallId,
        address: IpAddr,
        far: FarEnd,
        (offer, kept): (Offer, Option<StoredInvite>),
    ) {
        let mut entry = LegEntry::new(call, address, true);
        entry.offer = offer;
        entry.far = far;
        entry.kept = kept;
        self.insert(leg, entry);
    }

    fn insert(&self, leg: LegId, entry: impl Into<Box<LegEntry>>) {
        self.legs.lock().insert(leg, entry.into());
        self.added.notify_waiters();
    }

    /// Adds an outgoing leg without a dialog or session, so that its events reach the call.
    fn insert_placeholder(&self, call: &CallRow, leg: LegId) {
        self.insert(leg, LegEntry::new(call.id, call.address, false));
    }

    /// Adds a leg that failed before it had an entry, so that its end can be reported.
    fn ensure(&self, call: &CallRow, leg: LegId, incoming: bool) {
        let new = || LegEntry::new(call.id, call.address, incoming).into();
        self.legs.lock().entry(leg).or_insert_with(new);
        self.added.notify_waiters();
    }

    /// Waits until this node has a leg. Periodic checks of legs sleep here.
    pub(crate) async fn wait_non_empty(&self) {
        let added = self.added.notified();
        if self.legs.lock().is_empty() {
            added.await;
        }
    }

    /// Ties the places of a call to the caller's leg.
    pub fn attach_permits(&self, leg: LegId, places: CallPermits) {
        self.with_entry(leg, |entry| {
            (entry.place, entry.unconfirmed) = (places.stranger, places.unconfirmed);
            entry.ports = places.ports;
        });
    }

    pub(super) fn with_entry<T>(&self, leg: LegId, act: impl FnOnce(&mut LegEntry) -> T) -> Option<T> {
        self.legs.lock().get_mut(&leg).map(|entry| act(entry))
    }

    /// Takes a leg out of the table if `goes` is true for it.
    fn remove_if(&self, leg: LegId, goes: impl FnOnce(&mut LegEntry) -> bool) -> Option<Box<LegEntry>> {
        let mut legs = self.legs.lock();
        goes(legs.get_mut(&leg)?).then(|| legs.remove(&leg))?
    }

    pub fn call_of(&self, leg: LegId) -> Option<CallId> {
        self.legs.lock().get(&leg).map(|entry| entry.call)
    }

    /// Legs with events that no actor has taken, and their calls.
    fn with_stored_events(&self) -> Vec<(LegId, CallId)> {
        let legs = self.legs.lock();
        let stored = legs.iter().filter(|(_, entry)| !entry.backlog.is_empty());
        stored.map(|(leg, entry)| (*leg, entry.call)).collect()
    }

    /// Legs whose far ends need not send any audio: they have put us on hold, or only listen.
    pub(super) fn rtp_exempt_legs(&self) -> Vec<LegId> {
        let legs = self.legs.lock();
        let silent = legs.iter().filter(|(_, entry)| {
            let session = entry.session.as_ref();
            entry.answered && !entry.ended && session.is_some_and(MediaSession::may_be_silent)
        });
        silent.map(|(leg, _)| *leg).collect()
    }

    /// The SIP leg of a caller who has not acknowledged our answer yet.
    pub(super) fn unacked_sip_leg(&self, leg: LegId) -> Option<Leg> {
        let legs = self.legs.lock();
        let entry = legs.get(&leg)?;
        let awaits_ack = entry.far.contact == ReturnRoutability::Answered && !entry.ended;
        entry.sip.clone().filter(|_| awaits_ack)
    }

    pub(super) fn sip_leg(&self, leg: LegId) -> Option<Leg> {
        self.legs.lock().get(&leg)?.sip.clone()
    }
}

impl LegEntry {
    fn new(call: CallId, address: IpAddr, incoming: bool) -> Self {
        Self { call, address, incoming, ..Self::default() }
    }

    /// True for an established leg whose far end knows where to send its audio.
    fn is_settled(&self) -> bool {
        self.answered && !self.ended && self.moved_at.is_none()
    }

    /// Everything another node needs to resume the leg.
    fn checkpoint(&self, vault: &Vault) -> Vec<u8> {
        let encryption = self.srtp_checkpoint();
        if let Some(kept) = &self.kept {
            let answer = self.answer.clone();
            let kept = StoredInvite { answer, ..kept.clone() };
            return Checkpoint::Invite(kept).encode(encryption, vault);
        }
        let dialog = self.sip.as_ref().and_then(Leg::dialog);
        let Some(mut dialog) = dialog else {
            return Vec::new();
        };
        if let Some(session) = &self.session {
            // The session about to be in force: it takes effect when this checkpoint is committed.
            let (ours, theirs) = session.descriptions();
            dialog.local_sdp = ours.or(dialog.local_sdp);
            dialog.remote_sdp = theirs.or(dialog.remote_sdp);
        }
        Checkpoint::Dialog(Box::new(dialog)).encode(encryption, vault)
    }

    /// True once the far end has described its audio.
    pub(super) fn is_negotiated(&self) -> bool {
        let session = self.session.as_ref();
        session.is_some_and(|session| session.agreed.is_some())
    }

    /// True if the far end is sent what is played to it.
    fn is_heard(&self) -> bool {
        self.session.as_ref().is_some_and(MediaSession::is_sending)
    }

    /// Notes what the far end has proved by now, and from which host it signals.
    pub(super) fn update_routability(&mut self, contact: ReturnRoutability, engine: &Engine) {
        self.far.contact = contact;
        self.unconfirmed.take_if(|_| contact == ReturnRoutability::Confirmed);
        if let Some(dialog) = self.sip.as_ref().and_then(Leg::dialog) {
            // A connection that was lost with its node is replaced by the address in the far end's Contact.
            // Behind a NAT its audio does not come from there.
            let flow = dialog.flow;
            let is_unconnected = flow.protocol.is_reliable() && flow.connection.is_none();
            if !(is_unconnected && self.resumed_at.is_some()) {
                self.far.host = flow.remote.ip();
            }
        }
        if let Some(session) = &mut self.session {
            session.set_far_end(engine, self.far);
        }
    }

    pub(super) fn answer_details(&self, vault: &Vault) -> LegAnswer {
        let dialog = self.sip.as_ref().and_then(Leg::dialog);
        LegAnswer {
            sip_call_id: self.sip_call_id.clone(),
            remote: dialog.as_ref().map(|dialog| dialog.remote_target.to_string()),
            codec: self.session.as_ref().map_or(strowger_model::call::Codec::Pcmu, MediaSession::codec),
            checkpoint: self.checkpoint(vault),
            is_secure: dialog.is_some_and(|dialog| dialog.flow.protocol.is_secure()),
        }
    }
}

impl Shared {
    /// Reads the row of a leg's call. `read` runs under the state lock; the leg table is unlocked by then.
    pub(crate) fn with_call<T>(&self, leg: LegId, read: impl FnOnce(&State, &CallRow) -> Option<T>) -> Option<T> {
        let call = self.legs.call_of(leg)?;
        let state = self.state.read();
        read(&state, state.calls.get(&call)?)
    }

    pub(crate) fn site_of(&self, leg: LegId) -> Option<Arc<Site>> {
        self.with_call(leg, |state, call| state.site(&call.tenant).cloned())
    }

    pub(crate) fn trunk_of(&self, leg: LegId) -> Option<TenantKey<TrunkName>> {
        self.with_call(leg, |_, call| State::trunk_of(call, call.leg(leg)?))
    }
}

/// The caller's INVITE has become a SIP leg.
pub fn on_accepted(shared: &Arc<Shared>, leg: LegId, sip: Leg) {
    let call_id = sip.dialog().map(|dialog| dialog.call_id).unwrap_or_default();
    shared.legs.with_entry(leg, |entry| {
        entry.sip_call_id = call_id;
        entry.sip = Some(sip);
    });
}

/// The call's actor runs: pass on the events that were stored for it.
pub fn on_actor_started(shared: &Shared, leg: LegId) {
    let mut legs = shared.legs.legs.lock();
    let Some(entry) = legs.get_mut(&leg) else {
        return;
    };
    pass_on_backlog(shared, leg, entry);
}

/// Passes stored events on, in their order. Those that the call's actor does not take stay.
fn pass_on_backlog(shared: &Shared, leg: LegId, entry: &mut LegEntry) {
    let Some(call_registry) = shared.call_registry() else {
        return;
    };
    let call = entry.call;
    let events = entry.backlog.iter();
    let taken = events.take_while(|event| call_registry.send_leg_event(call, leg, (*event).clone()));
    let taken = taken.count();
    entry.backlog.drain(..taken);
}

/// The caller hung up before the SIP leg was made: the call must end.
pub fn on_caller_lost(shared: &Arc<Shared>, leg: LegId) {
    report_event(shared, leg, ended(Cause::CANCELLED));
}

fn ended(cause: Cause) -> LegEvent {
    LegEvent::Ended { sip_call_id: String::new(), cause, forward: Vec::new(), other_than: None, quality: None }
}

/// Passes an event to the call's actor, or stores it until the actor runs.
pub(super) fn report_event(shared: &Shared, leg: LegId, event: LegEvent) {
    let mut legs = shared.legs.legs.lock();
    let Some(entry) = legs.get_mut(&leg) else {
        return;
    };
    entry.recovery.take_if(|_| matches!(event, LegEvent::Answered(_)));
    if entry.recovery.as_mut().is_some_and(|recovery| recovery.absorbs(&event)) {
        return;
    }
    let event = match event {
        LegEvent::Ended { cause, .. } if entry.ended => {
            debug!(%leg, ?cause, "leg already ended");
            return;
        }
        LegEvent::Ended { cause, forward, other_than, .. } => {
            entry.ended = true;
            LegEvent::Ended {
                sip_call_id: entry.sip_call_id.clone(),
                cause: entry.refused.unwrap_or(cause),
                forward,
                other_than,
                quality: entry.sound.quality(Instant::now()),
            }
        }
        other => other,
    };
    let tells = matches!(event, LegEvent::Answered(_) | LegEvent::Changed { .. } | LegEvent::Renewed { .. });
    let media = if tells { entry.media_kind_update() } else { None };
    // Events that are stored already come first.
    entry.backlog.extend(media.map(LegEvent::Media));
    entry.backlog.push(event);
    pass_on_backlog(shared, leg, entry);
}

/// Reports a new checkpoint with the session that is in force: after the far end has answered
/// our offer, and after we refused a change that may still be committed.
fn renewed(shared: &Shared, leg: LegId) {
    let renewed = shared.legs.with_entry(leg, |entry| {
        entry.kept = None;
        let session = entry.session.as_ref();
        LegEvent::Renewed {
            held: session.is_some_and(MediaSession::is_held),
            codec: session.map(MediaSession::codec),
            checkpoint: entry.checkpoint(&shared.vault),
        }
    });
    if let Some(renewed) = renewed {
        report_event(shared, leg, renewed);
    }
}

/// Takes the far end's SDP.
pub(super) fn accept_sdp(shared: &Shared, leg: LegId, sdp: &str) -> Result<(), SessionError> {
    let result = shared
        .legs
        .with_entry(leg, |entry| entry.session.as_mut().map(|session| session.accept_answer(&shared.engine, sdp)));
    result.flatten().unwrap_or(Ok(()))
}

/// The far end of an outgoing leg answered.
fn answered(shared: &Arc<Shared>, leg: LegId, sdp: Option<&str>) {
    optional_srtp::record_accepted_variant(shared, leg);
    let taken = match sdp {
        Some(sdp) => {
            let taken = accept_sdp(shared, leg, sdp);
            taken.map_err(|why| (srtp_policy::cause_of(&why), why.to_string()))
        }
        None => {
            let why = String::from("the response has no SDP");
            Err((Cause::NO_CODEC, why))
        }
    };
    // The SDP answer of a continued leg may have gone to the former owner; the re-INVITE gets another.
    let is_continued = continued_invite::on_answered(shared, leg);
    if !is_continued && let Err((cause, why)) = taken {
        info!(%leg, %why, "unacceptable SDP answer");
        end_sip(shared, leg, Some(cause.q850));
        return report_event(shared, leg, ended(cause));
    }
    let facts = shared.legs.with_entry(leg, |entry| {
        entry.answered = true;
        entry.answered_at = Some(Instant::now());
        entry.early.set_ringback(&shared.engine, leg, Ringback::Off);
        if entry.far.contact == ReturnRoutability::Early {
            entry.update_routability(ReturnRoutability::Confirmed, &shared.engine);
        }
        entry.answer_details(&shared.vault)
    });
    if let Some(facts) = facts {
        report_event(shared, leg, LegEvent::Answered(facts));
    }
}

fn end_sip(shared: &Shared, leg: LegId, q850: Option<u16>) {
    if let Some(sip) = shared.legs.sip_leg(leg) {
        log_leg_error(leg, sip.bye(q850));
    }
}

pub(super) fn log_leg_error(leg: LegId, result: Result<(), strowger_sip::leg::LegError>) {
    if let Err(why) = result {
        // The leg has changed its state meanwhile; its own event is on its way.
        debug!(%leg, %why, "leg rejected a command");
    }
}

#[derive(Clone)]
pub struct NodeLegs {
    shared: Arc<Shared>,
}

impl NodeLegs {
    pub fn new(shared: Arc<Shared>) -> Self {
        Self { shared }
    }

    /// Closes a leg that was taken out of the table, without any message.
    fn close(&self, leg: LegId, entry: Option<Box<LegEntry>>) {
        let Some(entry) = entry else { return };
        if entry.session.is_some() {
            // The engine is stopping and has closed the leg already.
            let _ = self.shared.engine.close(leg_key(leg));
        }
        if let Some(sip) = entry.sip.filter(|_| !entry.ended) {
            // Another node signals for this leg now.
            sip.detach();
        }
    }

    /// Makes the caller's session: our SDP answer, or our offer if the INVITE had none.
    fn make_answer(&self, leg: LegId) -> Result<(), SessionError> {
        let engine = &self.shared.engine;
        let Some(terms) = self.media_policy(leg) else {
            return Ok(());
        };
        let place = (&terms, self.port_priority(leg));
        let other = self.peer_codec(leg);
        let offered = |entry: &mut LegEntry| entry.answer.is_none().then(|| entry.offer.codecs.clone());
        let Some(codecs) = self.shared.legs.with_entry(leg, offered).flatten() else {
            return Ok(());
        };
        overload::admit_answer(&self.shared, &terms, &codecs, other)?;
        let may_upgrade = other.is_none() && codec_upgrade::is_possible(&self.shared, &terms, &codecs);
        let made = self.shared.legs.with_entry(leg, |entry| {
            if entry.answer.is_some() {
                return Ok(());
            }
            let mut session = MediaSession::open(engine, leg, place, entry.far, codecs)?;
            session.prefer_codec(other);
            session.allow_t38_only(&entry.offer);
            let answer = match &entry.offer.sdp {
                Some(offer) => session.answer(engine, offer),
                None => Ok(session.offer()),
            };
            entry.may_upgrade = may_upgrade && !session.codec().is_wideband();
            entry.session = Some(session);
            entry.answer = Some(answer?);
            Ok(())
        });
        made.unwrap_or(Ok(()))
    }
}

impl Legs for NodeLegs {
    fn reconnect_calls(&self, calls: &[CallId]) -> Option<ReconnectFuture> {
        self.fast_resume(calls)
    }

    fn resume(&self, call: &CallRow, leg: LegId, patient: bool) -> bool {
        self.resume_leg(call, leg, patient)
    }

    fn invite(&self, call: &CallRow, leg: LegId) {
        if self.has_stale_call(call, leg) {
            self.invite_when_free(call, leg);
        } else if self.needs_screen_pop(call, leg) {
            self.invite_after_screen_pop(call, leg);
        } else {
            self.invite_when_connected(call, leg);
        }
    }

    fn alert(&self, leg: LegId, early: Option<LegId>) {
        self.ring(leg, early);
    }

    fn build_answer(&self, call: &CallRow, leg: LegId) {
        let known = self.shared.legs.with_entry(leg, |entry| entry.sip.is_some()).unwrap_or(false);
        if !known {
            // The caller's leg was lost when its admission was interrupted.
            self.shared.legs.ensure(call, leg, true);
            return report_event(&self.shared, leg, ended(Cause::FAILURE));
        }
        match self.make_answer(leg) {
            Ok(()) => {
                let facts = |entry: &mut LegEntry| entry.answer_details(&self.shared.vault);
                let facts = self.shared.legs.with_entry(leg, facts);
                if let Some(facts) = facts {
                    report_event(&self.shared, leg, LegEvent::Answered(facts));
                }
            }
            Err(why) => {
                let cause = srtp_policy::cause_of(&why);
                self.shared.legs.log_no_audio(leg, &why);
                self.shared.legs.with_entry(leg, |entry| entry.refused = Some(cause));
                self.end(leg, cause);
            }
        }
    }

    fn answer(&self, leg: LegId) {
        if self.shared.legs.with_entry(leg, |entry| entry.incoming) == Some(false) {
            // A caller's leg that was recovered by a redial.
            return self.send_ack(leg);
        }
        connected_party::update_identity(&self.shared, leg);
        connected_party::set_conference_focus(&self.shared, leg);
        let answer = self.shared.legs.with_entry(leg, |entry| {
            entry.answered = true;
            // After a takeover the caller is answered again, and may have sent an ACK already.
            if entry.far.contact == ReturnRoutability::Early {
                entry.update_routability(ReturnRoutability::Answered, &self.shared.engine);
                if let Some(trunk) = entry.unconfirmed.as_ref().and_then(UnackedPermit::trunk) {
                    let unacknowledged = &self.shared.unacknowledged;
                    unacknowledged.on_answered(trunk, leg, Instant::now());
                }
            }
            let doubted = entry.far.may_be_spoofed();
            (entry.sip.clone(), entry.answer.clone(), doubted)
        });
        if let Some((Some(sip), Some(sdp), doubted)) = answer {
            if doubted {
                sip.shorten_ack_timeout();
            }
            log_leg_error(leg, sip.answer(sdp));
        }
    }

    fn send_ack(&self, leg: LegId) {
        if let Some(sip) = self.shared.legs.sip_leg(leg) {
            log_leg_error(leg, sip.ack(None));
            continued_invite::on_ack_sent(&self.shared, leg);
        }
    }

    fn answer_reinvite(&self, leg: LegId, yes: bool) {
        let Some(sip) = self.shared.legs.sip_leg(leg) else {
            return;
        };
        if yes {
            let engine = &self.shared.engine;
            let answer = self.shared.legs.with_entry(leg, |entry| entry.session.as_mut()?.commit_offer(engine));
            log_leg_error(leg, sip.accept_reinvite(answer.flatten()));
        } else {
            self.shared.legs.with_entry(leg, |entry| entry.session.as_mut().map(MediaSession::discard_offer));
            log_leg_error(leg, sip.reject_reinvite(500));
            // The refused change may still be committed, so report the session that is really in
            // force.
            renewed(&self.shared, leg);
        }
        fax::sync_peer(&self.shared, leg);
    }

    fn notify_transfer(&self, leg: LegId, report: TransferReport) {
        refer::notify_progress(&self.shared, leg, report);
    }

    fn end(&self, leg: LegId, cause: Cause) {
        self.shared.legs.with_entry(leg, |entry| entry.recovery = None);
        if cause == Cause::UNHEARD {
            self.shared.strangers.count_rejection(GuestRejection::Unheard);
        }
        if late_notice::play_before_hangup(&self.shared, leg, cause) {
            return self.force_end_after_timeout(leg);
        }
        let state = self.shared.legs.with_entry(leg, |entry| (entry.sip.clone(), entry.incoming && !entry.answered));
        match state {
            Some((Some(sip), true)) => {
                let status = Some(cause.status).filter(|status| (300..700).contains(status));
                let status = status.unwrap_or(480);
                let mut headers = vec![(HeaderName::Reason, ReasonValue::q850(cause.q850))];
                if status == 503 {
                    headers.push((HeaderName::RetryAfter, retry_after()));
                }
                log_leg_error(leg, sip.reject(status, ending::reason_phrase(cause), &headers));
            }
            Some((Some(sip), false)) => log_leg_error(leg, sip.bye(Some(cause.q850))),
            Some((None, _)) => report_event(&self.shared, leg, ended(cause)),
            None => {}
        }
        self.force_end_after_timeout(leg);
    }

    fn normalize_dialled(&self, leg: LegId, dialled: String) -> String {
        redirect::normalize_dialled(&self.shared, leg, dialled)
    }

    fn route_dtmf(&self, leg: LegId, keys: &str, party: DtmfRecipient) {
        dtmf::resolve_digits(&self.shared, leg, keys, party);
    }

    fn send_dtmf(&self, leg: LegId, digit: DtmfDigit, duration_ms: u32) {
        dtmf::send(&self.shared, leg, digit, duration_ms);
    }

    fn inject_dtmf(&self, leg: LegId, digit: DtmfDigit, duration_ms: u32) {
        dtmf::inject(&self.shared, leg, digit, duration_ms);
    }

    fn audio_duration(&self, sound: BlobId) -> Duration {
        let clip = self.shared.sounds.clip(sound);
        Duration::from_millis(clip.map_or(0, |clip| clip.duration_ms()))
    }

    fn wall_clock(&self) -> strowger_model::time::TimeMs {
        strowger_platform::alarms::wall()
    }

    fn can_signal(&self) -> bool {
        let endpoint = self.shared.endpoint();
        self.shared.is_local || endpoint.is_some_and(|endpoint| !endpoint.is_quiet())
    }

    fn has_remote_activity(&self, leg: LegId) -> bool {
        self.shared.legs.is_confirmed(leg)
    }

    fn set_audio(&self, _call: CallId, leg: LegId, audio: Audio) {
        self.change_audio(leg, &audio);
    }

    fn record(&self, tape: &RecordedLegs) {
        self.start_recording(tape);
    }

    fn stop_recording(&self, tape: &RecordedLegs) {
        self.close_recorder(tape);
    }

    fn await_replicas(&self, leg: LegId, spoken: &CallerRecording) {
        self.report_when_replicated(leg, *spoken);
    }

    fn update_monitor_indicator(&self, leg: LegId) {
        connected_party::update_identity(&self.shared, leg);
    }

    fn lookup(&self, tenant: &TenantId, question: &LookupRequest) -> LookupFuture {
        let look_ups = Arc::clone(&self.shared.look_ups);
        Box::pin(look_ups.query(tenant.clone(), question.clone()))
    }

    fn verify_secure_dtmf(&self, tenant: &TenantId, question: &SecretCheckRequest) -> LookupFuture {
        let look_ups = Arc::clone(&self.shared.look_ups);
        Box::pin(look_ups.query_secret(tenant.clone(), question.clone()))
    }

    fn relinquish(&self, leg: LegId) {
        let waiting = self.shared.legs.unanswered_byes.lock().remove(&leg);
        if let Some(sip) = waiting {
            sip.detach();
        }
        self.discard(leg);
    }

    fn end_committed(&self, leg: LegId) {
        let waiting = self.shared.legs.unanswered_byes.lock().remove(&leg);
        if let Some(sip) = waiting {
            sip.confirm_end();
        }
    }

    fn discard(&self, leg: LegId) {
        let entry = self.shared.legs.legs.lock().remove(&leg);
        self.close(leg, entry);
    }
}
