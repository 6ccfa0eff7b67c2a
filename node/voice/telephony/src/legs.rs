//! Signalling and media for the call actors, and delivery of leg events to them.
//!
//! There is one entry per leg on this node. SIP leg events arrive through one channel at [`run`], which may call the
//! leg's methods. Call actors use [`NodeLegs`], which never blocks. Events for a call whose actor is still starting are
//! buffered until it runs.

mod audio_status;
mod caller_probes;
mod codec_upgrade;
mod connected_party;
mod continued_invite;
pub(super) mod dtmf;
pub(crate) mod dtmf_reports;
mod early_media;
mod events;
mod fast_resume;
mod fax;
mod feature_code;
mod g729;
mod handover;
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
mod teardown;
mod tts;
mod unresponsive_forks;

use std::collections::HashMap;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use smart_default::SmartDefault;
use strowger_actors::ports::{DtmfRecipient, LegAnswer, LegEvent, Legs, LookupFuture, ReconnectFuture};
use strowger_media::{Engine, PlayToken, Ringback};
use strowger_model::call::Codec;
use strowger_model::call::reconcile::Audio;
use strowger_model::call::{CallRow, Cause};
use strowger_model::cluster::handover::LegHandover;
use strowger_model::ids::{BlobId, CallId, LegId, TenantId, TenantKey, TrunkName};
use strowger_model::ivr::announcement::DtmfDigit;
use strowger_model::ivr::flow::lookup::LookupRequest;
use strowger_model::ivr::flow::secure_dtmf::SecureDtmfLookupRequest;
use strowger_model::pbx::transfer::TransferReport;
use strowger_model::recording::RecordedLegs;
use strowger_model::site::Site;
use strowger_model::voicemail::mailbox::CallerRecording;
use strowger_platform::rate_limit::Bucket;
use strowger_platform::secrets::Vault;
use strowger_sip::endpoint::retry_after;
use strowger_sip::leg::Leg;
use strowger_sip::message::{HeaderName, ReasonValue};
use strowger_sip::sdp::{NegotiateError, OfferRejection};
use strowger_state::State;
use strowger_state::call::connected_party::PresentedParty;
use tokio::sync::oneshot;
use tracing::{debug, info};

pub(super) use self::audio_status::on_media_received;
pub use self::caller_probes::watch_callers;
pub use self::events::{redeliver_buffered, run};
pub(super) use self::fast_resume::wait_resumed;
pub use self::handover::RingingCheckpoint;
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
use crate::signalling::late_answer::{self, LateNotice};

#[derive(Default)]
pub struct LegTable {
    /// Entries are large, so they are boxed to avoid moving them when the table grows.
    legs: Mutex<HashMap<LegId, Box<LegEntry>>>,
    prewarm: prewarm::Prewarm,
    provisional: provisional_recording::ProvisionalRecordings,
    resumed_epochs: fast_resume::ResumedEpochs,
    /// Legs with a received BYE that has not been answered yet.
    unanswered_byes: Mutex<HashMap<LegId, Leg>>,
    /// The node-wide counter for play tokens. A resumed leg continues from it, so that the end of an earlier playback
    /// is not mistaken for the end of a new one.
    play_counter: AtomicU64,
    /// Events dropped because their leg had too many queued.
    pub events_dropped: AtomicU64,
    /// Phones that did not use SRTP although the site prefers it.
    unencrypted_phones: optional_srtp::OptionalSrtpPhones,
    /// Rate-limits the no-audio log message: when it was last logged, and how many were suppressed since.
    no_audio_log: Mutex<(Option<Instant>, u64)>,
    added: tokio::sync::Notify,
}

#[derive(SmartDefault)]
pub(super) struct LegEntry {
    call: CallId,
    /// The service address that faces the far end.
    #[default(IpAddr::from([0; 4]))]
    address: IpAddr,
    incoming: bool,
    #[default(Instant::now())]
    created_at: Instant,
    pub(super) sip: Option<Leg>,
    sip_call_id: String,
    #[default(FarEnd::UNKNOWN)]
    pub(super) far_end: FarEnd,
    /// The caller's INVITE, until the session changes.
    stored_invite: Option<StoredInvite>,
    offer: Offer,
    session: Option<MediaSession>,
    /// The caller has offered wideband, but was answered with G.711 before the other party was known.
    may_upgrade: bool,
    g729: g729::Watch,
    /// Our SDP answer, built but not sent yet.
    answer: Option<String>,
    early: early_media::EarlyMedia,
    answered: bool,
    /// When the far end of an outgoing leg answered.
    answered_at: Option<Instant>,
    /// The caller's phone has responded to an OPTIONS probe while ringing.
    answers_probes: bool,
    playing: Option<(PlayToken, Audio)>,
    /// Sends DTMF to the voice bot. Dropping it ends the session.
    pub(super) bot: Option<tokio::sync::mpsc::Sender<DtmfDigit>>,
    /// Set while a recording has more ranges to play. Signals the end of the current range, with the next play token.
    replay_next: Option<oneshot::Sender<PlayToken>>,
    /// The far end receives a mix, even if it has only one other party.
    pub(super) mixed: bool,
    pub(super) monitor: LegAudioMonitor,
    /// The far end has sent RTP, DTMF or an RTCP report.
    has_remote_activity: bool,
    srtp: srtp::LegSrtpState,
    /// Music is not playing yet, because its file may not have reached this node.
    is_music_pending: bool,
    ended: bool,
    /// Why we could not serve the leg. Overrides the hangup cause in the CDR.
    failure_cause: Option<Cause>,
    /// Events buffered until the call's actor runs.
    backlog: Vec<LegEvent>,
    /// When the leg was resumed at an address or port that the far end does not know; `None` once
    /// it does.
    moved_at: Option<Instant>,
    /// The carrier may still be using the SDP offer of the leg's previous owner.
    has_stale_offer: bool,
    /// The last checkpoint of its pending INVITE, in plaintext and encrypted.
    exported: Option<(Vec<u8>, Vec<u8>)>,
    /// Which quarter of the sequence number space our RTP stream was in at the last checkpoint.
    rtp_quadrant: u8,
    /// The announcement that the caller has left, if one is to be played.
    pub(super) late_notice: LateNotice,
    /// The connected party last signalled to an internal phone.
    connected_party: Option<PresentedParty>,
    /// Held by an unauthenticated caller's leg, and released with it.
    guest_permit: Option<GuestPermit>,
    /// Held by the leg of a call from a static device or trunk until its ACK arrives.
    unacked_permit: Option<UnackedPermit>,
    /// An extension's share of the RTP ports, released with the leg.
    port_permit: Option<RtpPortPermit>,
    /// The address that the call was sent to, if its host has other untried addresses.
    tried_address: Option<SocketAddr>,
    /// The phone's contact, if our offer has both an SRTP and a plain RTP variant.
    srtp_fallback: Option<optional_srtp::PhoneContact>,
    dtmf: dtmf::DtmfState,
    /// Renegotiations that involve the other leg too.
    negotiation: fax::FaxNegotiation,
    /// Rate-limits the far end's session changes and transfers.
    change_limiter: Bucket,
    /// When this node took the leg over from another.
    resumed_at: Option<Instant>,
    /// Set if the leg was resumed before its call's actor started.
    fast_resumed: Option<fast_resume::FastResumed>,
    /// The far end's BYE may have been lost during an outage or node failure.
    may_have_hung_up: bool,
    /// When the dialog was last probed, and the Call-IDs of the extension's registrations at that time.
    last_probe: Option<(Instant, Vec<String>)>,
    /// The far end responded to an OPTIONS as if it did not know the dialog.
    rejected_options: bool,
    roaming: roaming::Roaming,
    recovery: Option<recovery::Recovery>,
}

impl LegTable {
    pub fn insert_incoming(
        &self,
        leg: LegId,
        call: CallId,
        address: IpAddr,
        far_end: FarEnd,
        (offer, stored): (Offer, Option<StoredInvite>),
    ) {
        let mut entry = LegEntry::new(call, address, true);
        entry.offer = offer;
        entry.far_end = far_end;
        entry.stored_invite = stored;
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
    fn ensure_entry(&self, call: &CallRow, leg: LegId, incoming: bool) {
        let new = || LegEntry::new(call.id, call.address, incoming).into();
        self.legs.lock().entry(leg).or_insert_with(new);
        self.added.notify_waiters();
    }

    /// Waits until this node has a leg. Periodic checks of legs sleep here.
    pub(crate) async fn wait_non_empty(&self) {
        // Created before the check, so that a leg inserted in between still wakes this task.
        let added = self.added.notified();
        if self.legs.lock().is_empty() {
            added.await;
        }
    }

    /// Ties a call's permits to the caller's leg.
    pub fn attach_permits(&self, leg: LegId, permits: CallPermits) {
        self.with_entry(leg, |entry| {
            (entry.guest_permit, entry.unacked_permit) = (permits.guest, permits.unacked);
            entry.port_permit = permits.ports;
        });
    }

    pub(super) fn with_entry<T>(&self, leg: LegId, f: impl FnOnce(&mut LegEntry) -> T) -> Option<T> {
        self.legs.lock().get_mut(&leg).map(|entry| f(entry))
    }

    /// Removes a leg if `predicate` returns true for it.
    fn remove_if(&self, leg: LegId, predicate: impl FnOnce(&mut LegEntry) -> bool) -> Option<Box<LegEntry>> {
        let mut legs = self.legs.lock();
        predicate(legs.get_mut(&leg)?).then(|| legs.remove(&leg))?
    }

    pub fn call_of(&self, leg: LegId) -> Option<CallId> {
        self.legs.lock().get(&leg).map(|entry| entry.call)
    }

    /// Legs with undelivered events, and their calls.
    fn with_buffered_events(&self) -> Vec<(LegId, CallId)> {
        let legs = self.legs.lock();
        let buffered = legs.iter().filter(|(_, entry)| !entry.backlog.is_empty());
        buffered.map(|(leg, entry)| (*leg, entry.call)).collect()
    }

    /// Legs whose far ends need not send RTP: they have put us on hold, or are receive-only.
    pub(super) fn rtp_exempt_legs(&self) -> Vec<LegId> {
        let legs = self.legs.lock();
        let exempt = legs.iter().filter(|(_, entry)| {
            let session = entry.session.as_ref();
            entry.answered && !entry.ended && session.is_some_and(MediaSession::may_be_silent)
        });
        exempt.map(|(leg, _)| *leg).collect()
    }

    /// The SIP leg of a caller who has not acknowledged our answer yet.
    pub(super) fn unacked_sip_leg(&self, leg: LegId) -> Option<Leg> {
        let legs = self.legs.lock();
        let entry = legs.get(&leg)?;
        let awaits_ack = entry.far_end.routability == ReturnRoutability::Answered && !entry.ended;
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

    /// True for an established leg whose far end has our current media address.
    fn is_settled(&self) -> bool {
        self.answered && !self.ended && self.moved_at.is_none()
    }

    /// Everything another node needs to resume the leg.
    fn checkpoint(&self, vault: &Vault) -> Vec<u8> {
        let srtp = self.srtp_checkpoint();
        // Unlike the dialog, the INVITE lets the next owner resend a 200 that the caller may not have received.
        if let Some(stored) = &self.stored_invite {
            let answer = self.answer.clone();
            let stored = StoredInvite { answer, ..stored.clone() };
            return Checkpoint::Invite(stored).encode(srtp, vault);
        }
        let dialog = self.sip.as_ref().and_then(Leg::dialog);
        let Some(mut dialog) = dialog else {
            return Vec::new();
        };
        if let Some(session) = &self.session {
            // Store the staged session, which takes effect when this checkpoint is committed.
            let (ours, theirs) = session.descriptions();
            dialog.local_sdp = ours.or(dialog.local_sdp);
            dialog.remote_sdp = theirs.or(dialog.remote_sdp);
        }
        Checkpoint::Dialog(Box::new(dialog)).encode(srtp, vault)
    }

    /// True once offer/answer has completed.
    pub(super) fn is_negotiated(&self) -> bool {
        let session = self.session.as_ref();
        session.is_some_and(|session| session.negotiated.is_some())
    }

    /// True if audio played on this leg is actually sent to the far end.
    fn is_sending(&self) -> bool {
        self.session.as_ref().is_some_and(MediaSession::is_sending)
    }

    /// Updates the far end's return routability and signalling host.
    pub(super) fn update_routability(&mut self, routability: ReturnRoutability, engine: &Engine) {
        self.far_end.routability = routability;
        self.unacked_permit.take_if(|_| routability == ReturnRoutability::Confirmed);
        if let Some(dialog) = self.sip.as_ref().and_then(Leg::dialog) {
            // After a failover, a lost connection is replaced by the far end's Contact address. Keep the old host in
            // that case: behind NAT, the Contact is not where its media comes from.
            let flow = dialog.flow;
            let is_unconnected = flow.protocol.is_reliable() && flow.connection.is_none();
            if !(is_unconnected && self.resumed_at.is_some()) {
                self.far_end.host = flow.remote.ip();
            }
        }
        if let Some(session) = &mut self.session {
            session.set_far_end(engine, self.far_end);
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

/// Delivers the buffered events once the call's actor is running.
pub fn on_actor_started(shared: &Shared, leg: LegId) {
    let mut legs = shared.legs.legs.lock();
    let Some(entry) = legs.get_mut(&leg) else {
        return;
    };
    flush_backlog(shared, leg, entry);
}

/// Delivers buffered events in order. Those that the call's actor does not accept stay buffered.
fn flush_backlog(shared: &Shared, leg: LegId, entry: &mut LegEntry) {
    let Some(call_registry) = shared.call_registry() else {
        return;
    };
    let call = entry.call;
    let events = entry.backlog.iter();
    let delivered = events.take_while(|event| call_registry.send_leg_event(call, leg, (*event).clone()));
    let delivered = delivered.count();
    entry.backlog.drain(..delivered);
}

/// The caller hung up before the SIP leg was created, so the call must end.
pub fn on_caller_lost(shared: &Arc<Shared>, leg: LegId) {
    report_event(shared, leg, ended_event(Cause::CANCELLED));
}

fn ended_event(cause: Cause) -> LegEvent {
    LegEvent::Ended { sip_call_id: String::new(), cause, forward: Vec::new(), failed_address: None, quality: None }
}

/// Delivers an event to the call's actor, or buffers it until the actor runs.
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
        LegEvent::Ended { cause, forward, failed_address, .. } => {
            entry.ended = true;
            LegEvent::Ended {
                sip_call_id: entry.sip_call_id.clone(),
                cause: entry.failure_cause.unwrap_or(cause),
                forward,
                failed_address,
                quality: entry.monitor.quality(Instant::now()),
            }
        }
        other => other,
    };
    let may_change_media =
        matches!(event, LegEvent::Answered(_) | LegEvent::Reinvited { .. } | LegEvent::SessionUpdated { .. });
    let media = if may_change_media { entry.media_kind_update() } else { None };
    // Buffered events go first.
    entry.backlog.extend(media.map(LegEvent::Media));
    entry.backlog.push(event);
    flush_backlog(shared, leg, entry);
}

/// Reports a new checkpoint with the active session. It is needed after the far end answers our offer, and after we
/// reject a re-INVITE whose change may still get committed.
fn report_session_update(shared: &Shared, leg: LegId) {
    let event = shared.legs.with_entry(leg, |entry| {
        // The stored INVITE has only the initial offer and answer, so the dialog is checkpointed from now on.
        entry.stored_invite = None;
        let session = entry.session.as_ref();
        LegEvent::SessionUpdated {
            held: session.is_some_and(MediaSession::is_held),
            codec: session.map(MediaSession::codec),
            checkpoint: entry.checkpoint(&shared.vault),
        }
    });
    if let Some(event) = event {
        report_event(shared, leg, event);
    }
}

/// Applies the far end's SDP answer.
pub(super) fn accept_sdp(shared: &Shared, leg: LegId, sdp: &str) -> Result<(), SessionError> {
    let result = shared
        .legs
        .with_entry(leg, |entry| entry.session.as_mut().map(|session| session.accept_answer(&shared.engine, sdp)));
    result.flatten().unwrap_or(Ok(()))
}

/// The far end of an outgoing leg answered.
fn on_answered(shared: &Arc<Shared>, leg: LegId, sdp: Option<&str>) {
    optional_srtp::record_accepted_variant(shared, leg);
    let accepted = match sdp {
        Some(sdp) => {
            let accepted = accept_sdp(shared, leg, sdp);
            accepted.map_err(|reason| (srtp_policy::cause_of(&reason), reason.to_string()))
        }
        None => {
            let reason = String::from("the response has no SDP");
            Err((Cause::NO_CODEC, reason))
        }
    };
    // If the leg kept ringing across a failover, its SDP answer may have gone to the previous owner. A re-INVITE then
    // obtains a new one, so an unusable answer is not fatal.
    let is_continued = continued_invite::on_answered(shared, leg);
    if !is_continued && let Err((cause, reason)) = accepted {
        info!(%leg, %reason, "unacceptable SDP answer");
        end_sip(shared, leg, Some(cause.q850));
        return report_event(shared, leg, ended_event(cause));
    }
    let details = shared.legs.with_entry(leg, |entry| {
        entry.answered = true;
        entry.answered_at = Some(Instant::now());
        entry.early.set_ringback(&shared.engine, leg, Ringback::Off);
        if entry.far_end.routability == ReturnRoutability::Early {
            entry.update_routability(ReturnRoutability::Confirmed, &shared.engine);
        }
        entry.answer_details(&shared.vault)
    });
    if let Some(details) = details {
        report_event(shared, leg, LegEvent::Answered(details));
    }
}

fn end_sip(shared: &Shared, leg: LegId, q850: Option<u16>) {
    if let Some(sip) = shared.legs.sip_leg(leg) {
        log_leg_error(leg, sip.bye(q850));
    }
}

pub(super) fn log_leg_error(leg: LegId, result: Result<(), strowger_sip::leg::LegError>) {
    if let Err(reason) = result {
        // The leg's state has changed in the meantime, and its own event will follow.
        debug!(%leg, %reason, "leg rejected a command");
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

    /// Closes a leg that was removed from the table, without sending any SIP message.
    fn close(&self, leg: LegId, entry: Option<Box<LegEntry>>) {
        let Some(entry) = entry else { return };
        if entry.session.is_some() {
            // This fails only if the engine is stopping and has already closed the leg.
            let _ = self.shared.engine.close(leg_key(leg));
        }
        // An ended leg is left to the SIP stack, so that it can finish its last transaction.
        if let Some(sip) = entry.sip.filter(|_| !entry.ended) {
            // Another node owns this leg's signalling now.
            sip.detach();
        }
    }

    /// Creates the caller's media session and our SDP answer, or our offer if the INVITE had none.
    fn make_answer(&self, leg: LegId) -> Result<(), SessionError> {
        let engine = &self.shared.engine;
        let Some(policy) = self.media_policy(leg) else {
            return Ok(());
        };
        let allocation = (&policy, self.port_priority(leg));
        let peer_codec = self.peer_codec(leg);
        let offered = |entry: &mut LegEntry| entry.answer.is_none().then(|| entry.offer.codecs.clone());
        let Some(codecs) = self.shared.legs.with_entry(leg, offered).flatten() else {
            return Ok(());
        };
        let codecs = policy.permitted_codecs(codecs);
        // Rejecting the call lets the carrier reroute it; answering would leave the caller in silence.
        if codecs == [Codec::G729] && peer_codec != Some(Codec::G729) {
            return Err(NegotiateError::from(OfferRejection::NoCommonCodec).into());
        }
        overload::admit_answer(&self.shared, &policy, &codecs, peer_codec)?;
        let may_upgrade = peer_codec.is_none() && codec_upgrade::is_possible(&self.shared, &policy, &codecs);
        let result = self.shared.legs.with_entry(leg, |entry| {
            if entry.answer.is_some() {
                return Ok(());
            }
            let mut session = MediaSession::open(engine, leg, allocation, entry.far_end, codecs)?;
            session.prefer_codec(peer_codec);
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
        result.unwrap_or(Ok(()))
    }
}

impl Legs for NodeLegs {
    fn reconnect_calls(&self, calls: &[CallId]) -> Option<ReconnectFuture> {
        self.fast_resume(calls)
    }

    fn resume(&self, call: &CallRow, leg: LegId, may_retry: bool) -> bool {
        self.resume_leg(call, leg, may_retry)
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

    fn prepare_handover(&self, leg: LegId) -> Option<LegHandover> {
        self.handover_report(leg)
    }

    fn alert(&self, leg: LegId, early: Option<LegId>) {
        self.ring(leg, early);
    }

    fn build_answer(&self, call: &CallRow, leg: LegId) {
        let has_sip_leg = self.shared.legs.with_entry(leg, |entry| entry.sip.is_some()).unwrap_or(false);
        if !has_sip_leg {
            // The caller's leg was lost when its admission was interrupted.
            self.shared.legs.ensure_entry(call, leg, true);
            return report_event(&self.shared, leg, ended_event(Cause::FAILURE));
        }
        match self.make_answer(leg) {
            Ok(()) => {
                let details = |entry: &mut LegEntry| entry.answer_details(&self.shared.vault);
                let details = self.shared.legs.with_entry(leg, details);
                if let Some(details) = details {
                    report_event(&self.shared, leg, LegEvent::Answered(details));
                }
            }
            Err(reason) => {
                let cause = srtp_policy::cause_of(&reason);
                self.shared.legs.log_no_audio(leg, &reason);
                self.shared.legs.with_entry(leg, |entry| entry.failure_cause = Some(cause));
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
            // After a failover the caller is answered again, and may already have sent an ACK.
            if entry.far_end.routability == ReturnRoutability::Early {
                entry.update_routability(ReturnRoutability::Answered, &self.shared.engine);
                if let Some(trunk) = entry.unacked_permit.as_ref().and_then(UnackedPermit::trunk) {
                    let missing_acks = &self.shared.missing_acks;
                    missing_acks.on_answered(trunk, leg, Instant::now());
                }
            }
            let may_be_spoofed = entry.far_end.may_be_spoofed();
            (entry.sip.clone(), entry.answer.clone(), may_be_spoofed)
        });
        if let Some((Some(sip), Some(sdp), may_be_spoofed)) = answer {
            if may_be_spoofed {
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

    fn answer_reinvite(&self, leg: LegId, accept: bool) {
        let Some(sip) = self.shared.legs.sip_leg(leg) else {
            return;
        };
        if accept {
            let engine = &self.shared.engine;
            let answer = self.shared.legs.with_entry(leg, |entry| entry.session.as_mut()?.commit_offer(engine));
            log_leg_error(leg, sip.accept_reinvite(answer.flatten()));
        } else {
            self.shared.legs.with_entry(leg, |entry| entry.session.as_mut().map(MediaSession::discard_offer));
            log_leg_error(leg, sip.reject_reinvite(500));
            // The rejected change may still be committed, so report the session that is actually active.
            report_session_update(&self.shared, leg);
        }
        fax::sync_peer(&self.shared, leg);
        g729::check(&self.shared, leg);
    }

    fn notify_transfer(&self, leg: LegId, report: TransferReport) {
        refer::notify_progress(&self.shared, leg, report);
    }

    fn end(&self, leg: LegId, cause: Cause) {
        // A recovery would absorb the leg's `Ended` event and keep redialling.
        self.shared.legs.with_entry(leg, |entry| entry.recovery = None);
        if cause == Cause::GUEST_TIMEOUT {
            self.shared.guests.count_rejection(GuestRejection::NoMedia);
        }
        if late_answer::play_before_hangup(&self.shared, leg, cause) {
            return self.force_end_after_timeout(leg);
        }
        let leg_state =
            self.shared.legs.with_entry(leg, |entry| (entry.sip.clone(), entry.incoming && !entry.answered));
        match leg_state {
            Some((Some(sip), true)) => {
                let status = Some(cause.status).filter(|status| (300..700).contains(status));
                let status = status.unwrap_or(480);
                let mut headers = vec![(HeaderName::Reason, ReasonValue::q850(cause.q850))];
                if status == 503 {
                    headers.push((HeaderName::RetryAfter, retry_after()));
                }
                log_leg_error(leg, sip.reject(status, teardown::reason_phrase(cause), &headers));
            }
            Some((Some(sip), false)) => log_leg_error(leg, sip.bye(Some(cause.q850))),
            Some((None, _)) => report_event(&self.shared, leg, ended_event(cause)),
            None => {}
        }
        self.force_end_after_timeout(leg);
    }

    fn normalize_dialled(&self, leg: LegId, dialled: String) -> String {
        redirect::normalize_dialled(&self.shared, leg, dialled)
    }

    fn route_dtmf(&self, leg: LegId, digits: &str, party: DtmfRecipient) {
        dtmf::route(&self.shared, leg, digits, party);
    }

    fn send_dtmf(&self, leg: LegId, digit: DtmfDigit, duration_ms: u32) {
        dtmf::send(&self.shared, leg, digit, duration_ms);
    }

    fn open_dtmf(&self, sealed: &[u8]) -> Option<String> {
        self.shared.vault.open_dtmf(sealed)
    }

    fn inject_dtmf(&self, leg: LegId, digit: DtmfDigit, duration_ms: u32) {
        dtmf::inject(&self.shared, leg, digit, duration_ms);
    }

    fn audio_duration(&self, blob: BlobId) -> Duration {
        let clip = self.shared.audio_cache.clip(blob);
        Duration::from_millis(clip.map_or(0, |clip| clip.duration_ms()))
    }

    fn wall_clock(&self) -> strowger_model::time::TimeMs {
        strowger_platform::alarms::wall()
    }

    fn can_signal(&self) -> bool {
        let endpoint = self.shared.endpoint();
        self.shared.is_local || endpoint.is_some_and(|endpoint| !endpoint.is_fenced())
    }

    fn has_remote_activity(&self, leg: LegId) -> bool {
        self.shared.legs.is_confirmed(leg)
    }

    fn set_audio(&self, _call: CallId, leg: LegId, audio: Audio) {
        self.change_audio(leg, &audio);
    }

    fn record(&self, legs: &RecordedLegs) {
        self.start_recording(legs);
    }

    fn stop_recording(&self, legs: &RecordedLegs) {
        self.close_recorder(legs);
    }

    fn await_replicas(&self, leg: LegId, recording: &CallerRecording) {
        self.report_when_replicated(leg, *recording);
    }

    fn play_hold_reminder(&self, leg: LegId) {
        self.beep(leg);
    }

    fn update_monitor_indicator(&self, leg: LegId) {
        connected_party::update_identity(&self.shared, leg);
    }

    fn lookup(&self, tenant: &TenantId, request: &LookupRequest) -> LookupFuture {
        let lookups = Arc::clone(&self.shared.lookups);
        Box::pin(lookups.query(tenant.clone(), request.clone()))
    }

    fn verify_secure_dtmf(&self, tenant: &TenantId, request: &SecureDtmfLookupRequest) -> LookupFuture {
        let lookups = Arc::clone(&self.shared.lookups);
        Box::pin(lookups.query_sensitive(tenant.clone(), request.clone()))
    }

    fn relinquish(&self, leg: LegId) {
        let pending_bye = self.shared.legs.unanswered_byes.lock().remove(&leg);
        if let Some(sip) = pending_bye {
            // The BYE stays unanswered, so that the phone retransmits it to the new owner.
            sip.detach();
        }
        self.discard(leg);
    }

    fn end_committed(&self, leg: LegId) {
        let pending_bye = self.shared.legs.unanswered_byes.lock().remove(&leg);
        if let Some(sip) = pending_bye {
            // The 200 waits for the commit: if this node fails first, the phone retransmits its BYE to the next owner.
            sip.confirm_end();
        }
    }

    fn discard(&self, leg: LegId) {
        let entry = self.shared.legs.legs.lock().remove(&leg);
        self.close(leg, entry);
    }
}
