//! The stage of a call, as data. Its behaviour is in the `stages` folder of its domain.

use serde::{Deserialize, Serialize};

use crate::call::{Cause, ConfirmationTone, Disposition};
use crate::desktop::notes::SecureDtmfOutcome;
use crate::ids::{AgentId, BlobId, CallId, Extension, LegId, MailboxName, QueueName, RecordingId};
use crate::ivr::feature_code_result::FeatureCodeReport;
use crate::ivr::flow::ScriptRun;
use crate::ivr::flow::lookup::LookupRequest;
use crate::ivr::speech::{Announcement, Language};
use crate::ivr::text::SpokenText;
use crate::number::E164;
use crate::pbx::follow_me::FollowMeRing;
use crate::pbx::moderation::Moderation;
use crate::pbx::ring_group::GroupRing;
use crate::security::user::PinHash;
use crate::site::RecordingOwner;
use crate::time::TimeMs;
use crate::voicemail::mailbox::{CallerRecording, GreetingKind, MailboxAudio};

/// The stage that a call has reached. What each means stands in its file in `state/stages`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Stage {
    Ringing(Ringing),
    /// In a queue with music; `visit.offers` says which agents are being rung.
    Waiting,
    Bridged(Bridged),
    /// A tone says that there is no call to take up.
    Confirming(ConfirmationTone),
    /// Over; legs are being cleared.
    Clearing,
    /// The caller hears an announcement, once; then the call ends.
    Telling(FinalAnnouncement),
    /// The customer of a callback is dialled; there is no caller's leg yet.
    Dialling(CallbackDial),
    /// A callback rings at an agent; the customer is dialled when the agent has answered.
    Offering(CallbackOffer),
    /// An extension is called so that it can begin a call.
    #[serde(rename = "Prompting")]
    Originating(Originating),
    Preview(Preview),
    /// The callee of a campaign or customer-first call rings, without an agent.
    Outdial(Outdial),
    /// Answering-machine detection listens to the callee.
    Detecting(MachineDetection),
    /// That callee has answered, and waits for an agent.
    Connecting(AwaitingAgent),
    /// No agent came in time.
    AbandonMessage(AbandonMessage),
    /// The caller is about to take up another call.
    #[serde(rename = "Fetching")]
    Pickup(Pickup),
    Parked(Parked),
    /// A party is on hold while the other one asks a third.
    Consulting(Consulting),
    Conference(Conference),
    /// Somebody is to be let into a conference room.
    #[serde(rename = "Entering")]
    ConferencePin(ConferencePin),
    /// The caller hears a recording.
    Replaying(RecordingPlayback),
    #[serde(rename = "Guided")]
    Ivr(Box<Ivr>),
    /// The caller hears a text.
    #[serde(rename = "Saying")]
    TtsPreview(TtsPreview),
    #[serde(rename = "Leaving")]
    VoicemailDeposit(VoicemailDeposit),
    #[serde(rename = "Collecting")]
    VoicemailRetrieval(VoicemailRetrieval),
    /// An agent hears the message of a customer who is then called back.
    #[serde(rename = "Hearing")]
    VoicemailPreview(VoicemailPreview),
    /// A phone that has dialled a feature code hears what holds now.
    Reporting(FeatureCodeReport),
    /// An agent enters a PIN to sign in on this phone.
    HotDesk(HotDesk),
    /// One of two parties types secret digits.
    #[serde(rename = "Confiding")]
    SecureDtmf(SecureDtmf),
    /// The caller is answered, and enters a queue with the ACK.
    Arriving(AwaitingAck),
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
    /// What the scripted caller is saying; `None` during the trainee's reply.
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
    /// When the call continues at the latest.
    pub until: TimeMs,
    /// The queue that follows; `None` = wherever the dialled number leads.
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

/// The caller enters a queue as soon as the ACK has come.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "Arriving")]
pub struct AwaitingAck {
    pub queue: QueueName,
    /// Prompt played once there.
    pub greeting: Option<BlobId>,
    pub music: Option<BlobId>,
    /// The extensions that forwarded the call there, the first one first.
    pub forwarded_by: Vec<Extension>,
}

/// Caller and this leg hear each other.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Bridged {
    pub far: LegId,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "Collecting")]
pub struct VoicemailRetrieval {
    pub mailbox: MailboxName,
    pub language: Language,
    /// The messages in the order in which they are heard.
    pub messages: Vec<RecordingId>,
    /// Place of the present one among them.
    pub place: usize,
    /// The sound or question that the owner hears now.
    pub step: RetrievalStep,
    /// The sound of that.
    pub hears: Option<MailboxAudio>,
    /// How often the owner has not given an answer in a row.
    pub failed: u32,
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
    /// Is asked for the PIN.
    Pin,
    /// Hears how many messages there are.
    Counted,
    /// Hears who has left the present message.
    Announced,
    /// Hears the message.
    Played,
    /// Hears which keys there are.
    Choices,
    /// Dials the extension to which the message is passed on.
    Dials,
    /// Has heard all messages.
    NoMore,
    /// Is asked to speak a greeting.
    Asked,
    /// Speaks it, or has finished.
    Speaks(VoiceCapture),
    Options,
    /// Enters or confirms a new PIN.
    NewPin,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Conference {
    /// The legs of the parties, in the order in which they came.
    pub parties: Vec<LegId>,
    /// The name of the conference room in which they are: its number, or that of an extension's own room.
    /// `None` for a talk to which others were added.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub room: Option<String>,
    /// How many parties have come to the room or gone since it was empty, as far as the others hear a
    /// tone for it.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub notices: u32,
    /// The last of them has gone.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub last_has_gone: bool,
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub rings_since: TimeMs,
    /// Set in a room with a moderator PIN.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub moderation: Option<Box<Moderation>>,
}

/// One of two parties types secret digits.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "Confiding")]
pub struct SecureDtmf {
    /// The leg that talks with the first party of the call, before and afterwards.
    pub far: LegId,
    /// The leg of the party that types.
    pub types: LegId,
    /// The question, by its name in the site.
    pub secret: String,
    /// The question as it is heard.
    pub sound: BlobId,
    /// How long the first digit is awaited behind it, ms.
    pub wait_ms: u64,
    pub failed: u32,
    /// The result, which the party that has asked hears by a tone.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub outcome: Option<SecureDtmfOutcome>,
    /// When that tone is over at the latest.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub until: TimeMs,
}

/// The first party of the call is on hold, and another one asks a third.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Consulting {
    /// The leg of the party that asks.
    pub asks: LegId,
    /// The leg of the party that is asked; `None` while its number is being dialled.
    pub asked: Option<LegId>,
    /// When the number must have been dialled.
    pub until: TimeMs,
}

/// The meaning of the keys that a phone presses during a talk.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum InCallDtmfMode {
    /// One of these codes: it begins a question, ends it or a transfer, joins the three, records the talk, or asks for
    /// secret digits.
    Codes(Vec<String>),
    /// They are the number of the party to be asked.
    Number,
    /// They are to be these, the PIN of a conference room.
    Pin(String),
    /// They are one of the PINs of a moderated room.
    RoomPins {
        /// That of participants; empty if they need none.
        participant: String,
        /// That of moderators.
        moderator: String,
    },
    /// They are an agent's hot desking PIN.
    AgentPin(PinHash),
}

/// The customer of a callback is dialled; there is no caller's leg yet.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "Dialling")]
pub struct CallbackDial {
    /// When the attempt is over.
    pub until: TimeMs,
    /// The leg of the agent who was rung first and waits for the customer's answer.
    pub near: Option<LegId>,
}

/// Somebody is at the door of a conference room.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "Entering")]
pub struct ConferencePin {
    /// Its name: its number, or that of an extension's own room.
    pub room: String,
    /// Wrong PINs typed so far.
    pub wrong: u32,
    /// The last one was wrong: the caller is told so, and asked again.
    pub is_told: bool,
    /// When the PIN must have been typed.
    pub until: TimeMs,
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub language: Language,
    /// Only moderators have a PIN.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub is_optional: bool,
}

/// The caller is about to take up another call.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "Fetching")]
pub struct Pickup {
    /// That call.
    pub call: CallId,
    /// The leg there whose place the caller takes; `None` for a call that rings or is parked.
    pub replaces: Option<LegId>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "Guided")]
pub struct Ivr {
    pub run: ScriptRun,
    /// The prompt that the caller hears.
    pub sound: BlobId,
    /// How long the exchange waits for a key behind it, ms; 0 if none is expected.
    pub wait_ms: u64,
    /// The prompt, if it is a text with values.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub text: Option<SpokenText>,
    /// Something that is looked up while the caller hears nothing, instead of a prompt.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub asks: Option<LookupRequest>,
    /// Digits that the caller has typed so far to answer the prompt. Secret ones are not here.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub typed: String,
    /// The words of the caller at a step that records.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub spoken: Option<SpokenAnswer>,
    /// The voice bot that the caller talks to, instead of a prompt.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub bot: Option<String>,
}

/// The message of a customer is played to the agent who will call back.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "Hearing")]
pub struct VoicemailPreview {
    pub agent: AgentId,
    pub message: RecordingId,
    /// Since when it is played.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub since: TimeMs,
    /// No node that is up has its sound. The agent is told so instead, in this language.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub missing: Option<Language>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "Leaving")]
pub struct VoicemailDeposit {
    pub mailbox: MailboxName,
    pub language: Language,
    pub step: DepositStep,
    /// The sound that the caller hears now.
    pub hears: Option<MailboxAudio>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "LeavingStep")]
pub enum DepositStep {
    Greeted,
    Speaks(VoiceCapture),
    /// The caller hears what has become of the message. Then the call ends.
    Told,
}

/// Somebody speaks into a mailbox, or has finished and waits until two nodes have the sound.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "Speaking")]
pub struct VoiceCapture {
    pub spoken: CallerRecording,
    pub is_done: bool,
    /// When the caller has to finish, or when the exchange waits for the second copy no longer.
    pub until: TimeMs,
}

/// A callback rings at an agent; the customer is dialled when the agent has answered.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "Offering")]
pub struct CallbackOffer {
    pub agent: AgentId,
    /// When the offer is missed.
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
    /// The number of its place.
    pub place: String,
    /// When it comes back.
    pub until: TimeMs,
    /// Set until the parker has heard the slot.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub announcement: Option<SlotAnnouncement>,
}

/// The phones of the extension that is to call ring.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "Prompting")]
pub struct Originating {
    /// When the call ends if nobody answers.
    pub until: TimeMs,
    pub auto_answer: bool,
    /// The number to be called, with its country code, if it is one outside.
    pub called: Option<E164>,
    /// The recording that is played to the extension, if nobody is to be called.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub plays: Option<RecordingId>,
    /// The text that is spoken to it instead.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub says: Option<SpokenText>,
    /// The report that is played to it instead.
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

/// The wait of a surplus call's callee.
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
    /// The start of the callee's wait, while the message may still start in time.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub waiting_since: Option<TimeMs>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum AbandonStep {
    /// The campaign's message plays, or else the system prompt.
    Message(Option<BlobId>),
    /// The opt-out offer plays.
    Offer,
    /// Silence, while a digit may still come.
    Input,
}

/// A recording is played to the caller; then the call ends.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "Replaying")]
pub struct RecordingPlayback {
    pub recording: RecordingId,
    /// Where it was begun, or where the last key has led, ms.
    pub from_ms: u64,
    /// When that was.
    pub since: TimeMs,
    /// Keys so far. They tell one beginning at a place from the next.
    pub skips: u32,
}

#[derive(Clone, Debug, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Ringing {
    /// When ringing times out: the caller gets 480, or the time of the ring group ends.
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

/// A text is spoken to the caller.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "Saying")]
pub struct TtsPreview {
    pub text: SpokenText,
}

/// The words of a caller at a step that records.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SpokenAnswer {
    /// Name of the value that becomes the id of the recording.
    pub into: String,
    /// The mailbox or queue that gets it, besides the call.
    pub owner: Option<RecordingOwner>,
    pub speaking: VoiceCapture,
    /// The silence that ends it, ms.
    pub silence_ms: u64,
    /// The room that it takes, ms: while the caller speaks, as much as it may become.
    pub room_ms: u64,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "Telling")]
pub struct FinalAnnouncement {
    pub language: Language,
    pub what: Announcement,
    /// How the call ends then.
    pub ending: (Disposition, Cause),
    /// When it ends at the latest.
    pub until: TimeMs,
}
