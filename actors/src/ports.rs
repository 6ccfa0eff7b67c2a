//! Signalling, media and look-ups, as the actor of a call sees them.
//!
//! The daemon implements [`Legs`]. Nothing here names SIP or RTP types, so that a test can
//! drive an actor without sockets.

use std::net::SocketAddr;
use std::pin::Pin;
use std::time::Duration;

use strowger_model::call::join::OtherLeg;
use strowger_model::call::quality::LegQuality;
use strowger_model::call::reconcile::Audio;
use strowger_model::call::{CallRow, Cause, Codec};
use strowger_model::command::Observation;
use strowger_model::ids::{BlobId, CallId, LegId, RecordingId, TenantId};
use strowger_model::ivr::flow::MenuAnswer;
use strowger_model::ivr::flow::lookup::LookupRequest;
use strowger_model::ivr::flow::secure_dtmf::SecretCheckRequest;
use strowger_model::ivr::speech::DtmfDigit;
use strowger_model::pbx::transfer::TransferReport;
use strowger_model::recording::RecordedLegs;
use strowger_model::srtp::MediaKind;
use strowger_model::time::TimeMs;
use strowger_model::voicemail::mailbox::CallerRecording;

/// An event of a leg. Events reach the actor of the call in the order in which they happened.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum LegEvent {
    /// Outgoing leg: the far end rings, and `early_media` says whether it sends audio before it
    /// answers. Incoming leg: we have sent 180 or 183.
    Alerting {
        /// Whether the far end sends audio before it answers.
        early_media: bool,
    },
    /// Outgoing leg: the far end answered and waits for our ACK. Incoming leg: our 200 is ready to
    /// be sent. In both cases the far end waits for the commit of this event.
    Answered(LegAnswer),
    /// Outgoing leg: the far end has sent no response at all within the time its trunk allows.
    Silent {
        /// The address that did not take the call, if its host has others that this call has not
        /// tried.
        other_than: Option<SocketAddr>,
    },
    /// The dialog did not survive a failover, and the phone is redialled. `Answered` or `Ended` follows.
    DialogLost,
    Amd(strowger_model::amd::AmdResult),
    /// The carrier has responded to an automatic call.
    Carrier(strowger_model::breaker::dial::CarrierResponse),
    /// News of the voice bot at the step with this prompt number.
    Bot(u32, strowger_model::ivr::flow::bot::BotReport),
    /// The leg is over: the far end ended it, it failed, or we ended it and that is complete.
    Ended {
        sip_call_id: String,
        cause: Cause,
        /// Numbers to which a phone that did not answer sends the call, best first.
        forward: Vec<String>,
        /// As in [`LegEvent::Silent`].
        other_than: Option<SocketAddr>,
        /// How its sound arrived; `None` if nothing was measured.
        quality: Option<LegQuality>,
    },
    /// The far end changes the session with a re-INVITE. [`Legs::answer_reinvite`] answers it after the
    /// commit.
    Changed {
        /// Whether the far end puts us on hold.
        held: bool,
        /// The codec that is agreed with it; `None` if that stays as it is.
        codec: Option<Codec>,
        /// The dialog, as another node would resume it.
        checkpoint: Vec<u8>,
    },
    /// We changed the session, or have to report again what is in force. The old checkpoint is out
    /// of date.
    Renewed {
        /// Whether the far end has put us on hold.
        held: bool,
        /// The codec in force; `None` if that is as it was.
        codec: Option<Codec>,
        /// As in [`LegAnswer::checkpoint`].
        checkpoint: Vec<u8>,
    },
    /// The far end passes on the party it talks with (REFER). [`Legs::notify_transfer`] answers it after the
    /// commit.
    Referred {
        /// Number of the request.
        request: u32,
        /// The number to which the party is passed on; empty if it names none.
        to: String,
        /// The far end's leg in its other call, if it is to be connected with the party there.
        joins: Option<OtherLeg>,
    },
    /// Audio that may be an abandon message has started to play.
    PlaybackStarted,
    /// A prompt or tone was played to its end.
    Played(Audio),
    /// A message, greeting or recording was to be played, and no node that is up has its sound.
    Missing(AudioMissing),
    /// A key press at the far end, sent as an RTP event (RFC 4733) or in an INFO.
    Key(DtmfDigit),
    /// Something that the far end has spoken is safe, or could not be saved in time.
    SoundKept(AudioSaveResult),
    /// From the answer or change on that follows at once, the sound travels in this way. It is committed
    /// together with that.
    Media(MediaKind),
}

/// The party for whom keys are that a phone has pressed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DtmfRecipient {
    /// They are a code, or a number that the exchange calls.
    Exchange,
    /// They are for those with whom the phone talks, if there are any.
    OtherParty,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct AudioMissing {
    pub sound: RecordingId,
    /// No node of the exchange has it any more. Otherwise those that have it are only off.
    pub is_lost: bool,
}

impl AudioMissing {
    pub fn into_observation(self, leg: LegId) -> Observation {
        Observation::SoundMissing { leg, sound: self.sound, is_lost: self.is_lost }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct AudioSaveResult {
    pub recording: RecordingId,
    /// Two nodes have it, or as many as there are.
    pub is_safe: bool,
    /// There is nothing but silence in it. Only for a flow this is found out.
    pub is_silent: bool,
}

impl AudioSaveResult {
    pub fn into_observation(self, leg: LegId) -> Observation {
        Observation::SoundKept { leg, recording: self.recording, is_safe: self.is_safe, is_silent: self.is_silent }
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LegAnswer {
    pub sip_call_id: String,
    /// Contact URI of the far end.
    pub remote: Option<String>,
    pub codec: Codec,
    /// Everything another node needs to resume the leg: the caller's INVITE with our answer, or the
    /// dialog.
    pub checkpoint: Vec<u8>,
    /// Its signalling is encrypted.
    pub is_secure: bool,
}

impl LegAnswer {
    pub fn into_observation(self, leg: LegId) -> Observation {
        Observation::LegAnswered {
            leg,
            sip_call_id: self.sip_call_id,
            remote: self.remote,
            codec: self.codec,
            checkpoint: self.checkpoint,
            is_secure: self.is_secure,
        }
    }
}

/// An answer to come, from a place where flows look something up.
pub type LookupFuture = Pin<Box<dyn Future<Output = MenuAnswer> + Send>>;

/// Ends when the talks of a takeover are connected.
pub type ReconnectFuture = Pin<Box<dyn Future<Output = ()> + Send>>;

/// The legs of this node: signalling and media by leg id. Every method returns at once; results
/// arrive as [`LegEvent`]s. A method does nothing if its leg is gone.
pub trait Legs: Send + Sync + 'static {
    /// These calls are about to get actors. Parties whose talk was taken over may be connected before, so
    /// that they do not wait for the rest. The actors resume and bridge their legs all the same. `None` if
    /// there is nothing to wait for.
    fn reconnect_calls(&self, calls: &[CallId]) -> Option<ReconnectFuture> {
        let _ = calls;
        None
    }

    /// Resumes a leg from its checkpoint, unless it is here already. False when that has to wait
    /// because the leg's old owner still holds its ports. If `patient` is false, the leg does not
    /// wait: it gets other ports, and a re-INVITE tells the far end. A leg that cannot be resumed
    /// at all ends with [`LegEvent::Ended`].
    ///
    /// A leg that has joined `call` on this node is taken as it is; if its caller has not got our
    /// committed 200 yet, that is sent. If it rang when it joined, an answer since then is reported again.
    fn resume(&self, call: &CallRow, leg: LegId, patient: bool) -> bool;

    fn invite(&self, call: &CallRow, leg: LegId);

    /// Tells the caller that the call rings: 180, or 183 with early media from `early`.
    fn alert(&self, leg: LegId, early: Option<LegId>);

    /// Makes our SDP answer for the caller. The result is [`LegEvent::Answered`] or
    /// [`LegEvent::Ended`].
    fn build_answer(&self, call: &CallRow, leg: LegId);

    /// Sends our 200 to the caller.
    fn answer(&self, leg: LegId);

    /// Sends our ACK to the far end's 200.
    fn send_ack(&self, leg: LegId);

    /// Answers the far end's re-INVITE: 200 if `yes`, else 500 with Retry-After.
    fn answer_reinvite(&self, leg: LegId, yes: bool);

    /// Tells the far end how the transfer goes that it asked for. The first report accepts its
    /// request.
    fn notify_transfer(&self, leg: LegId, report: TransferReport);

    /// Ends a leg by final response, CANCEL or BYE, as its state asks for. [`LegEvent::Ended`]
    /// follows within 2 s. An agent whose answer crosses this may first hear that the caller has
    /// left: then [`LegEvent::Answered`] may come, and the end follows within 7 s.
    fn end(&self, leg: LegId, cause: Cause);

    /// The end that [`LegEvent::Ended`] reported is committed: answer the far end's BYE with 200
    /// now. If this node died before, the far end would repeat its BYE to the next owner.
    fn end_committed(&self, leg: LegId);

    /// The clock from which admission takes `CallArrived::received_at`.
    fn wall_clock(&self) -> TimeMs;

    /// False while this node has no lease: then it may send nothing for its calls.
    fn can_signal(&self) -> bool;

    /// True if anything has come from the far end of a leg: sound, a key, or a report about our sound. Of a caller who
    /// has proved more than nothing, it is the ACK of our answer. The actor is woken when that happens.
    fn has_remote_activity(&self, _leg: LegId) -> bool {
        true
    }

    /// Changes what a leg hears. `call` says to which call the leg belongs.
    fn set_audio(&self, call: CallId, leg: LegId, audio: Audio);

    /// A supervisor has begun to listen, or listens no more: the phone at the far end shows it.
    fn update_monitor_indicator(&self, _leg: LegId) {}

    /// Records these far ends from now on, and no others of their call.
    fn record(&self, _tape: &RecordedLegs) {}

    fn stop_recording(&self, _tape: &RecordedLegs) {}

    /// Waits until two nodes have what the far end of a leg has spoken into a mailbox or for a flow. The result is
    /// [`LegEvent::SoundKept`]; without one, the state waits no longer after a while.
    fn await_replicas(&self, _leg: LegId, _spoken: &CallerRecording) {}

    /// The length of a sound; zero if this node does not have it.
    fn audio_duration(&self, sound: BlobId) -> Duration;

    /// True if an earlier owner has played the whole recording notice to a leg by log time `now`.
    fn has_heard_notice(&self, row: &CallRow, leg: LegId, now: TimeMs) -> bool {
        let notice = row.recording.notice.filter(|_| row.moved);
        let Some((notice, since)) = notice.zip(row.notice_audible_since(leg)) else {
            return false;
        };
        let greeting = row.greeting.map(|greeting| self.audio_duration(greeting));
        let length = self.audio_duration(notice.sound) + greeting.unwrap_or_default();
        length <= Duration::from_millis(now.since(since))
    }

    /// A number that the far end of a leg has dialled, as the site writes it.
    fn normalize_dialled(&self, _leg: LegId, dialled: String) -> String {
        dialled
    }

    /// Says for whom keys of a leg are. It says so once for each [`LegEvent::Key`], in their order, and at the
    /// latest after [`CODE_AWAITED`](crate::limits::CODE_AWAITED).
    fn route_dtmf(&self, _leg: LegId, _keys: &str, _party: DtmfRecipient) {}

    /// Sends a digit to the far end of a leg, in its DTMF mode.
    fn send_dtmf(&self, _leg: LegId, _digit: DtmfDigit, _duration_ms: u32) {}

    /// Handles a digit as if the far end of a leg had sent it.
    fn inject_dtmf(&self, _leg: LegId, _digit: DtmfDigit, _duration_ms: u32) {}

    fn lookup(&self, _tenant: &TenantId, _question: &LookupRequest) -> LookupFuture {
        Box::pin(std::future::ready(MenuAnswer::Silence))
    }

    /// Asks whether secret digits are right: something is found if they are. Neither the digits nor the answer may be
    /// kept.
    fn verify_secure_dtmf(&self, _tenant: &TenantId, _question: &SecretCheckRequest) -> LookupFuture {
        Box::pin(std::future::ready(MenuAnswer::Unchecked))
    }

    /// Drops a leg without sending anything. Its ports are free.
    fn discard(&self, leg: LegId);

    /// The same for a leg that another node owns now. If its far end sent a BYE that is not
    /// answered yet, this node does not answer it: the far end repeats it, and the new owner
    /// answers.
    fn relinquish(&self, leg: LegId);
}
