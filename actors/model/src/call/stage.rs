//! The data stored for each call stage. A stage's behaviour is implemented in the `stages` module of the domain that it
//! belongs to.

use serde::{Deserialize, Serialize};

use crate::call::{Cause, ConfirmationTone, Disposition};
use crate::desktop::notes::SecureDtmfOutcome;
use crate::ids::{AgentId, BlobId, CallId, Extension, LegId, MailboxName, QueueName, RecordingId};
use crate::ivr::announcement::{Announcement, Language};
use crate::ivr::feature_code_result::FeatureCodeReport;
use crate::ivr::flow::ScriptRun;
use crate::ivr::flow::lookup::LookupRequest;
use crate::ivr::tts_template::SpokenText;
use crate::number::E164;
use crate::pbx::follow_me::FollowMeRing;
use crate::pbx::moderation::Moderation;
use crate::pbx::ring_group::GroupRing;
use crate::security::user::PinHash;
use crate::site::RecordingOwner;
use crate::time::TimeMs;
use crate::voicemail::mailbox::{CallerRecording, GreetingKind, MailboxAudio};

/// The current stage of a call.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Stage {
    Ringing(Ringing),
    /// Queued. The call's queue entry lists the agents being rung.
    Waiting,
    Bridged(Bridged),
    /// An error tone plays, because there is no call to pick up.
    #[serde(rename = "Confirming")]
    ErrorTone(ConfirmationTone),
    /// The call has ended, and its legs are being released.
    Clearing,
    /// An announcement plays once, then the call ends.
    #[serde(rename = "Telling")]
    Announcement(FinalAnnouncement),
    /// A callback's customer is being dialled; there is no caller's leg yet.
    Dialling(CallbackDial),
    /// A callback is offered to an agent; the customer is dialled once the agent answers.
    Offering(CallbackOffer),
    /// Click-to-dial is ringing the calling extension.
    #[serde(rename = "Prompting")]
    Originating(Originating),
    Preview(Preview),
    /// The callee of a campaign or customer-first call is being rung. No agent is on the call yet.
    Outdial(Outdial),
    /// Answering-machine detection analyses the callee's audio.
    Detecting(MachineDetection),
    /// The outdialled callee has answered, and waits for an agent.
    Connecting(AwaitingAgent),
    /// No agent was available in time, so the abandon message plays.
    AbandonMessage(AbandonMessage),
    /// The caller is about to pick up another call.
    #[serde(rename = "Fetching")]
    Pickup(Pickup),
    Parked(Parked),
    /// One party is on hold while the other consults a third.
    Consulting(Consulting),
    Conference(Conference),
    /// The caller is prompted for a conference room's PIN.
    #[serde(rename = "Entering")]
    ConferencePin(ConferencePin),
    /// A recording is played to the caller.
    Replaying(RecordingPlayback),
    #[serde(rename = "Guided")]
    Ivr(Box<Ivr>),
    /// Synthesised text is played to the caller.
    #[serde(rename = "Saying")]
    TtsPreview(TtsPreview),
    #[serde(rename = "Leaving")]
    VoicemailDeposit(VoicemailDeposit),
    #[serde(rename = "Collecting")]
    VoicemailRetrieval(VoicemailRetrieval),
    /// A customer's voicemail is played to the agent who will call back.
    #[serde(rename = "Hearing")]
    VoicemailPreview(VoicemailPreview),
    /// The result of a feature code is announced.
    #[serde(rename = "Reporting")]
    FeatureCodeResult(FeatureCodeReport),
    /// An agent enters a PIN to sign in on this phone.
    HotDesk(HotDesk),
    /// Secure DTMF capture from one party of a two-party call.
    #[serde(rename = "Confiding")]
    SecureDtmf(SecureDtmf),
    /// The caller has been answered, and enters a queue when the ACK arrives.
    #[serde(rename = "Arriving")]
    AwaitingAck(AwaitingAck),
    Paging(Paging),
    /// A trainee talks with a scripted caller.
    Training(TrainingTurn),
    Fax(crate::fax::FaxCall),
    /// The caller hears an outage notice, or its callback offer.
    Outage(OutageNotice),
    EchoTest(EchoTest),
    /// The consultation call of an attended transfer to a parking lot.
    SlotReserved(SlotReservation),
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "Detecting")]
pub struct MachineDetection {
    pub phase: crate::amd::AmdPhase,
    pub until: TimeMs,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TrainingTurn {
    /// Prompts of the script that have been played.
    pub played: usize,
    /// The scripted caller's current prompt; `None` during the trainee's reply.
    pub prompt: Option<BlobId>,
    /// The silence that ends the reply.
    pub silence_ms: u64,
    /// The timeout of the reply.
    pub until: TimeMs,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct EchoTest {
    /// The language of the introduction; `None` once it has been played.
    pub intro: Option<Language>,
    /// When the call ends.
    pub until: TimeMs,
}

/// A one-way page.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Paging {
    /// When the members were called.
    pub since: TimeMs,
}

/// An outage notice, followed by a callback offer.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct OutageNotice {
    /// The notice; `None` once it has been played.
    pub notice: Option<BlobId>,
    /// The language of the callback offer; `None` if there is no offer.
    pub offer: Option<Language>,
    /// The timeout, at which the call continues.
    pub until: TimeMs,
    /// The queue to enter next; `None` routes by the dialled number.
    pub next: Option<AwaitingAck>,
}

/// The PIN prompt of hot desking.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct HotDesk {
    pub language: Language,
    /// Wrong PINs in this call.
    pub failures: u32,
    /// The input timeout.
    pub until: TimeMs,
}

/// The queue that the caller enters when the ACK arrives.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "Arriving")]
pub struct AwaitingAck {
    pub queue: QueueName,
    /// Played once on entry.
    pub greeting: Option<BlobId>,
    pub music: Option<BlobId>,
    /// The extensions that forwarded the call to the queue, oldest first.
    pub forwarded_by: Vec<Extension>,
}

/// The caller is bridged to `far`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Bridged {
    pub far: LegId,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "Collecting")]
pub struct VoicemailRetrieval {
    pub mailbox: MailboxName,
    pub language: Language,
    /// The messages in playback order.
    pub messages: Vec<RecordingId>,
    /// The index of the current message.
    #[serde(rename = "place")]
    pub position: usize,
    pub step: RetrievalStep,
    /// The audio of the current step.
    #[serde(rename = "hears")]
    pub audio: Option<MailboxAudio>,
    /// Consecutive failed or missing inputs.
    #[serde(rename = "failed")]
    pub failures: u32,
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub greeting: GreetingKind,
    /// A new PIN that awaits confirmation.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub new_pin: Option<Box<PinHash>>,
    /// Further shared boxes whose messages are included.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub shared: Vec<MailboxName>,
    /// The caller is a member of the box, not its owner.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub is_member: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "CollectingStep")]
pub enum RetrievalStep {
    /// Prompting for the PIN.
    Pin,
    /// Announcing the number of messages.
    #[serde(rename = "Counted")]
    MessageCount,
    /// Announcing the sender of the current message.
    #[serde(rename = "Announced")]
    Envelope,
    /// Playing the message.
    #[serde(rename = "Played")]
    Playback,
    /// Playing the menu of message actions.
    #[serde(rename = "Choices")]
    MessageMenu,
    /// Collecting the extension to forward the message to.
    #[serde(rename = "Dials")]
    ForwardTarget,
    /// All messages have been played.
    #[serde(rename = "NoMore")]
    NoMoreMessages,
    /// Prompting to record a greeting.
    #[serde(rename = "Asked")]
    GreetingPrompt,
    /// Recording or saving the greeting.
    #[serde(rename = "Speaks")]
    Recording(VoiceCapture),
    Options,
    /// Collecting or confirming a new PIN.
    NewPin,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Conference {
    /// The participants' legs, in join order.
    pub parties: Vec<LegId>,
    /// The room's name: its number, or that of an extension's personal room. `None` for an ad hoc conference.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub room: Option<String>,
    /// The number of entry and exit tones since the room was last empty.
    #[serde(rename = "notices", default, skip_serializing_if = "crate::encoding::is_default")]
    pub tone_count: u32,
    /// The latest tone is an exit tone.
    #[serde(rename = "last_has_gone", default, skip_serializing_if = "crate::encoding::is_default")]
    pub is_exit_tone: bool,
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub rings_since: TimeMs,
    /// Set in a room with a moderator PIN.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub moderation: Option<Box<Moderation>>,
}

/// Secure DTMF capture from one party of a two-party call.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "Confiding")]
pub struct SecureDtmf {
    /// The leg that is bridged to the first leg before and after the capture.
    pub far: LegId,
    /// The leg that enters the digits.
    #[serde(rename = "types")]
    pub input_leg: LegId,
    /// The name of the capture in the site.
    pub secret: String,
    /// The audio that prompts for the digits.
    #[serde(rename = "sound")]
    pub prompt: BlobId,
    /// The first-digit timeout after the prompt.
    pub wait_ms: u64,
    #[serde(rename = "failed")]
    pub failures: u32,
    /// The result, which a tone signals to the requesting party.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub outcome: Option<SecureDtmfOutcome>,
    /// The timeout of that tone.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub until: TimeMs,
}

/// The first party is on hold while another consults a third.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Consulting {
    /// The consulting party's leg.
    #[serde(rename = "asks")]
    pub initiator: LegId,
    /// The consulted party's leg; `None` while its number is being dialled.
    #[serde(rename = "asked")]
    pub consulted: Option<LegId>,
    /// The dialling timeout.
    pub until: TimeMs,
}

/// How a phone's in-call DTMF digits are interpreted.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum InCallDtmfMode {
    /// One of these feature codes, which start a consultation, end it or a transfer, start a three-way conference,
    /// record the call, or start secure capture.
    Codes(Vec<String>),
    /// The number to consult.
    Number,
    /// A conference room's PIN, with its expected value.
    Pin(String),
    /// Either PIN of a moderated room.
    RoomPins {
        /// Empty if participants need no PIN.
        participant: String,
        moderator: String,
    },
    /// An agent's hot desking PIN.
    AgentPin(PinHash),
}

/// A callback's customer is being dialled; there is no caller's leg yet.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "Dialling")]
pub struct CallbackDial {
    /// The ring timeout of the attempt.
    pub until: TimeMs,
    /// The leg of an agent who was rung first, and waits for the customer to answer.
    #[serde(rename = "near")]
    pub agent_leg: Option<LegId>,
}

/// The PIN prompt of a conference room.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "Entering")]
pub struct ConferencePin {
    /// The room's name: its number, or that of an extension's personal room.
    pub room: String,
    /// Wrong PINs entered so far.
    #[serde(rename = "wrong")]
    pub failures: u32,
    /// The last PIN was wrong, which is announced before prompting again.
    #[serde(rename = "is_told")]
    pub announces_failure: bool,
    /// The input timeout.
    pub until: TimeMs,
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub language: Language,
    /// Only moderators have a PIN.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub is_optional: bool,
}

/// The caller is about to pick up another call.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "Fetching")]
pub struct Pickup {
    /// The call to pick up.
    pub call: CallId,
    /// The leg that the caller replaces; `None` for a ringing or parked call.
    pub replaces: Option<LegId>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "Guided")]
pub struct Ivr {
    pub run: ScriptRun,
    /// The current prompt.
    #[serde(rename = "sound")]
    pub prompt: BlobId,
    /// The DTMF timeout after the prompt; 0 if no input is expected.
    pub wait_ms: u64,
    /// The prompt, if it is text with substituted values.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub text: Option<SpokenText>,
    /// A lookup in progress, during which the caller hears silence.
    #[serde(rename = "asks", default, skip_serializing_if = "crate::encoding::is_default")]
    pub lookup: Option<LookupRequest>,
    /// The digits collected so far, except for secure DTMF.
    #[serde(rename = "typed", default, skip_serializing_if = "crate::encoding::is_default")]
    pub digits: String,
    /// The caller's recording at a record step.
    #[serde(rename = "spoken", default, skip_serializing_if = "crate::encoding::is_default")]
    pub recording: Option<RecordedAnswer>,
    /// The voice bot that the caller talks to, instead of a prompt.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub bot: Option<String>,
}

/// A customer's voicemail is played to the agent who will call back.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "Hearing")]
pub struct VoicemailPreview {
    pub agent: AgentId,
    pub message: RecordingId,
    /// When playback started.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub since: TimeMs,
    /// Set if no live node has the audio, which is then announced in this language.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub missing: Option<Language>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "Leaving")]
pub struct VoicemailDeposit {
    pub mailbox: MailboxName,
    pub language: Language,
    pub step: DepositStep,
    /// The audio of the current step.
    #[serde(rename = "hears")]
    pub audio: Option<MailboxAudio>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "LeavingStep")]
pub enum DepositStep {
    #[serde(rename = "Greeted")]
    Greeting,
    #[serde(rename = "Speaks")]
    Recording(VoiceCapture),
    /// The result is announced, then the call ends.
    #[serde(rename = "Told")]
    Confirmation,
}

/// A caller is recording, or has finished and waits for the audio to be stored on two nodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "Speaking")]
pub struct VoiceCapture {
    #[serde(rename = "spoken")]
    pub recording: CallerRecording,
    pub is_done: bool,
    /// The recording deadline, or afterwards the timeout for the second replica.
    pub until: TimeMs,
}

/// A callback is offered to an agent; the customer is dialled once the agent answers.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "Offering")]
pub struct CallbackOffer {
    pub agent: AgentId,
    /// The ring timeout.
    pub until: TimeMs,
}

/// The announcement of a parking slot to the parker.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SlotAnnouncement {
    pub leg: LegId,
    pub language: Language,
    pub until: TimeMs,
}

/// A parking slot that is announced, and reserved until the transfer is completed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SlotReservation {
    pub slot: String,
    pub language: Language,
    pub until: TimeMs,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Parked {
    /// The number of the parking slot.
    #[serde(rename = "place")]
    pub slot: String,
    /// The park timeout, at which the call is recalled.
    pub until: TimeMs,
    /// Set until the parker has heard the slot.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub announcement: Option<SlotAnnouncement>,
}

/// Click-to-dial is ringing the calling extension.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "Prompting")]
pub struct Originating {
    /// The ring timeout.
    pub until: TimeMs,
    pub auto_answer: bool,
    /// The destination, if it is external.
    pub called: Option<E164>,
    /// A recording to play to the extension, instead of dialling.
    #[serde(rename = "plays", default, skip_serializing_if = "crate::encoding::is_default")]
    pub recording: Option<RecordingId>,
    /// Text to speak to it instead.
    #[serde(rename = "says", default, skip_serializing_if = "crate::encoding::is_default")]
    pub text: Option<SpokenText>,
    /// A feature code result to play to it instead.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub report: Option<FeatureCodeReport>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Preview {
    /// When the task is skipped.
    pub until: TimeMs,
}

/// A campaign call without an agent.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Outdial {
    /// The ring timeout.
    pub until: TimeMs,
}

/// A predictive call that was dialled without a reserved agent has been answered, and the callee is waiting for one.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "Connecting")]
pub struct AwaitingAgent {
    /// When it began.
    pub since: TimeMs,
    pub auto_answer: bool,
}

/// The message and opt-out offer of an abandoned call.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AbandonMessage {
    pub step: AbandonStep,
    /// The language of the system prompts.
    pub language: Language,
    /// The timeout of the step.
    pub until: TimeMs,
    /// When the callee began to wait. Set only while the message can still start within the time limit.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub waiting_since: Option<TimeMs>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum AbandonStep {
    /// The campaign's message plays, or else the system prompt.
    Message(Option<BlobId>),
    /// The opt-out offer plays.
    Offer,
    /// Silence, while awaiting a digit.
    Input,
}

/// A recording is played to the caller; then the call ends.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "Replaying")]
pub struct RecordingPlayback {
    pub recording: RecordingId,
    /// The offset at which playback started, or that of the last DTMF seek.
    pub from_ms: u64,
    /// When playback started from that offset.
    pub since: TimeMs,
    /// The number of seeks, which distinguishes restarts from the same offset.
    #[serde(rename = "skips")]
    pub seeks: u32,
}

#[derive(Clone, Debug, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Ringing {
    /// The ring timeout, at which the caller gets 480 or the ring group's turn ends.
    pub until: TimeMs,
    /// The ring group, if these are its members.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub group: Option<GroupRing>,
    /// Set while an extension rings with Follow Me.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub follow_me: Option<Box<FollowMeRing>>,
    /// External legs that were lost with their node. Each is redialled once the carrier has released it.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub redial: Vec<LegId>,
}

/// Synthesised text is played to the caller.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "Saying")]
pub struct TtsPreview {
    pub text: SpokenText,
}

/// The caller's recording at an IVR record step.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "SpokenAnswer")]
pub struct RecordedAnswer {
    /// The variable that receives the recording's id.
    pub into: String,
    /// The mailbox or queue that also receives the recording.
    pub owner: Option<RecordingOwner>,
    #[serde(rename = "speaking")]
    pub capture: VoiceCapture,
    /// The silence timeout.
    pub silence_ms: u64,
    /// The recording quota that it uses: its maximum length while it is in progress.
    #[serde(rename = "room_ms")]
    pub quota_ms: u64,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "Telling")]
pub struct FinalAnnouncement {
    pub language: Language,
    #[serde(rename = "what")]
    pub announcement: Announcement,
    /// The disposition and cause with which the call then ends.
    pub ending: (Disposition, Cause),
    /// The timeout of the announcement.
    pub until: TimeMs,
}
