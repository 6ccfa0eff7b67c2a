//! The state of the agent desktop, returned in a single response.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::{
    Case, CaseRequest, ComputedProfile, Customer, DeskSecureCapture, DeskTasks, Kind, NextCall, SecureCaptureResult,
};
use crate::{CallId, CustomerId, InteractionId, Timestamp};

/// The state of an agent desktop.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct Desk {
    /// The node's clock at the time of the response; use it to compute elapsed times.
    pub at: Timestamp,
    /// The tenant's time zone, such as `Asia/Shanghai`.
    pub timezone: String,
    /// The agent.
    pub agent: String,
    /// The name of the agent's extension, or else the agent's id.
    pub name: String,
    /// The agent's extension; `null` for a static device.
    pub extension: Option<String>,
    /// As in `/v1/agents`.
    pub state: String,
    /// When this state began.
    pub since_at: Timestamp,
    /// The reason for the states `paused` and `no_phone`.
    pub reason: Option<String>,
    /// State change pending after the current call or wrap-up: `sign-out`, or `pause: lunch`.
    pub pending: Option<String>,
    /// The queues that the agent serves.
    pub queues: Vec<DeskQueue>,
    /// The current call: ringing, connected or in wrap-up.
    pub call: Option<DeskCall>,
    /// Screen pop for that call.
    #[serde(rename = "card")]
    pub screen_pop: Option<DeskScreenPop>,
    /// All live calls of the agent, oldest first, including waiting and held ones.
    pub calls: Vec<DeskLiveCall>,
    /// The outcomes to choose from.
    pub outcomes: DeskOutcomes,
    /// Wrap-up in progress.
    pub wrap_up: Option<DeskWrapUp>,
    /// The queue's screen pop URL for this call.
    #[serde(rename = "pop")]
    pub pop_url: Option<String>,
    /// Agent script of the sales offer, or of the queue.
    pub script: Option<DeskScript>,
    /// Not ready reason codes. If any exist, a reason is required.
    pub pauses: Vec<String>,
    /// Command types currently available.
    #[serde(rename = "can")]
    pub available_commands: Vec<String>,
    /// The agent's failed call attempt, if within the last ten seconds.
    pub unanswered: Option<DeskUnanswered>,
    /// The other party of the agent's last call, for redial.
    pub last_caller: Option<DeskParty>,
    /// Counts since midnight in the tenant's time zone.
    pub today: DeskToday,
    /// New messages in the voicemail box of the agent's own extension.
    pub new_voicemail: u64,
    /// Display names of the agents mentioned in `call` and `card`, by id.
    pub agent_names: std::collections::BTreeMap<String, String>,
    /// Supervisor messages since sign-in, oldest first.
    pub messages: Vec<DeskMessage>,
    /// The agent's recordings scored in the last seven days, most recently scored first.
    pub reviews: Vec<super::Recording>,
    /// Quality reviews that await the agent's reply, up to 99; `null` if the site has no scorecards.
    pub unread_reviews: Option<u64>,
    /// The agent's pending help request.
    pub help: Option<DeskHelp>,
    /// The agent's open cases that are overdue or due within a day.
    pub cases: Vec<Case>,
    /// Leads due for follow-up today, earliest first.
    pub leads: Vec<DueLead>,
    /// The agent's campaigns.
    pub tasks: DeskTasks,
    /// Available case types and their fields, sorted by name.
    pub case_kinds: Vec<Kind>,
    /// Draft case and follow-up call for the current call.
    pub draft: Option<DeskDraft>,
    /// Secure DTMF captures the agent can start now.
    #[serde(rename = "secrets")]
    pub secure_captures: Vec<DeskSecureCapture>,
    /// True if the site has stations that take appointments.
    pub has_stations: bool,
    /// True if the site has no channel accounts and no open interactions, so every inbox is empty.
    pub voice_only: bool,
    /// The site generates summaries, so that `GET /v1/summaries/{id}` is worth polling.
    pub summaries: bool,
    /// True while the node has no quorum: no new calls arrive and nothing can be saved.
    pub no_new_calls: bool,
}

/// An agent's wrap-up draft; see `draft` in the `end_talk` command.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct DeskDraft {
    /// The call.
    pub call: CallId,
    /// The case to create or update.
    pub case: Option<CaseRequest>,
    /// The follow-up call.
    pub next: Option<NextCall>,
}

/// Settings for the agent desktop's softphone to register over WebSocket (RFC 7118).
#[derive(Clone, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct DeskPhone {
    /// Extension to register.
    pub extension: String,
    /// The SIP domain.
    pub domain: String,
    /// SIP username.
    pub login: String,
    /// SIP password.
    pub password: String,
    /// WebSocket URLs, in order of preference.
    pub servers: Vec<String>,
    /// TURN servers, for `RTCConfiguration.iceServers`.
    pub ice_servers: Vec<crate::IceServer>,
    /// When the credentials expire. Renew them before then.
    pub ends_at: Timestamp,
    /// Lifetime of the credentials.
    #[serde(rename = "lasts_ms")]
    pub ttl_ms: u64,
}

/// A queue of the agent.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct DeskQueue {
    /// Name in the site file.
    pub name: String,
    /// Display name.
    pub title: String,
    /// Callers waiting.
    pub waiting: u64,
    /// Digital conversations waiting.
    pub conversations_waiting: u64,
    /// Longest current wait.
    pub longest_wait_ms: u64,
}

/// The agent's current call.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct DeskCall {
    /// `call_…`.
    pub id: CallId,
    /// `offered` from a queue, `ringing`, `talking`, `held`, `consulting` (also during secure DTMF capture) or
    /// `wrap_up`.
    pub state: String,
    /// When this state began.
    pub since_at: Timestamp,
    /// `out` for outbound calls and callbacks.
    pub direction: String,
    /// Caller ID, or the transferred party; empty if withheld. For a callback, the DID originally dialled.
    pub from: String,
    /// Dialled number; for a callback, the customer's number.
    pub to: String,
    /// IVR input, lookup results, diversion and STIR/SHAKEN details, by variable name.
    pub call_data: std::collections::BTreeMap<String, String>,
    /// Source queue.
    pub queue: Option<String>,
    /// Queue wait time.
    pub waited_ms: Option<u64>,
    /// City of the external number, if its area code is known.
    pub city: Option<String>,
    /// Name or number at the other end.
    pub with: Option<String>,
    /// The consult in which the agent takes part.
    pub consult: Option<super::DeskConsult>,
    /// The other participants of a conference, without monitoring supervisors.
    pub conference: Vec<super::DeskParticipant>,
    /// The colleague who transferred the call to this agent.
    pub transferred_by: Option<String>,
    /// `on`, `paused` or `refused`; `null` if it is not recorded. The command `call_record` changes it.
    pub recording: Option<String>,
    /// Whether the audio of all parties is encrypted, as in `/v1/calls`.
    pub encrypted: Option<bool>,
    /// The outcome chosen so far.
    pub outcome: Option<String>,
    /// The agent's own note so far.
    pub note: Option<String>,
    /// Other users' notes on this call, oldest first.
    pub notes: Vec<CallNote>,
    /// The client the call is handled for.
    pub client: Option<DeskClient>,
    /// Current response to the sales offer: `taken` or `declined`.
    pub offer: Option<String>,
    /// Open cases that the agent is calling about or that were opened in this call.
    pub cases: Vec<Case>,
    /// The agent's progress through agent scripts.
    pub scripts: Vec<CallScriptPath>,
    /// The lead captured in this call, the lead due for follow-up, or the options for a new one; `null` if leads
    /// are unavailable.
    pub lead: Option<DeskLead>,
    /// Secure DTMF captures in this call, with their results.
    #[serde(rename = "secrets")]
    pub secure_captures: Vec<SecureCaptureResult>,
}

/// An agent's part in a live call.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct DeskLiveCall {
    /// `call_…`.
    pub id: CallId,
    /// `out` if the agent placed the call, or its external party was dialled.
    pub direction: String,
    /// The other party, in E.164 form if it is external; empty if withheld.
    pub number: String,
    /// Source queue.
    pub queue: Option<String>,
    /// Call data, by variable name.
    pub call_data: std::collections::BTreeMap<String, String>,
    /// When the agent was connected; `null` while it rings.
    pub answered_at: Option<Timestamp>,
}

/// A sales lead, captured with the `lead` command.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct DeskLead {
    /// Configured interest levels, lowest first.
    pub interests: Vec<String>,
    /// Selected interest level.
    pub interest: Option<String>,
    /// The product, with its display name.
    pub product: Option<DeskProduct>,
    /// The note.
    pub note: Option<String>,
    /// Follow-up date.
    pub next: Option<String>,
    /// Agent assigned to follow up.
    pub owner: Option<String>,
}

/// A lead due for follow-up.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct DueLead {
    /// Id. `lead_call` calls the customer.
    pub id: String,
    /// The customer.
    pub customer: Option<CustomerId>,
    /// The name of the customer; the number if there is none.
    pub name: Option<String>,
    /// Interest level.
    pub interest: Option<String>,
    /// The product, with its display name.
    pub product: Option<String>,
    /// The note.
    pub note: Option<String>,
    /// Follow-up date.
    pub next: String,
}

/// A product to choose.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct DeskProduct {
    /// Id.
    pub id: String,
    /// Display name.
    pub name: String,
}

/// A client.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct DeskClient {
    /// Name in the site file.
    pub name: String,
    /// Display name.
    pub title: String,
}

/// The screen pop: the call's customer and recent contacts.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
#[schema(as = DeskCard)]
pub struct DeskScreenPop {
    /// The customer; `null` if the number is unknown.
    pub customer: Option<Customer>,
    /// All customers with this number, if there are several. `call_customer` chooses one of them.
    pub candidates: Vec<DeskCandidate>,
    /// The agent who owns the account.
    pub owner: Option<String>,
    /// Segments, values, the key fields to ask for, and the offer.
    #[serde(rename = "standing")]
    pub segmentation: ComputedProfile,
    /// Recent contacts, newest first.
    pub contacts: Vec<DeskContact>,
    /// The customer's open cases, earliest due first.
    pub cases: Vec<Case>,
    /// The customer's latest records, such as purchases and repairs.
    pub records: Vec<DeskRecord>,
}

/// A customer's record, formatted for display.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct DeskRecord {
    /// Record type, as used in requests.
    pub kind: String,
    /// Display name of the type.
    pub title: String,
    /// Id.
    pub id: String,
    /// The record's date, or its creation date.
    pub day: String,
    /// Non-empty fields, in configured order.
    pub fields: Vec<DeskField>,
}

/// A non-empty field.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct DeskField {
    /// Display name.
    pub title: String,
    /// The value; for a link, the display name of the linked record.
    pub value: String,
    /// Id of the linked record.
    pub link: Option<String>,
}

/// One of several customers with the same number.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct DeskCandidate {
    /// Customer id; `call_customer` chooses the customer by it.
    pub id: CustomerId,
    /// Name.
    pub name: String,
    /// VIP tier.
    pub tier: Option<String>,
}

/// An earlier contact of the customer.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct DeskContact {
    /// Start time.
    pub at: Timestamp,
    /// The id of the timeline entry, and of its conversation on a text channel.
    pub id: InteractionId,
    /// Queue.
    pub queue: Option<String>,
    /// Agent who handled the call.
    pub agent: Option<String>,
    /// Outcome (disposition code) selected by the agent.
    pub outcome: Option<String>,
    /// The channel, such as `call` or `chat`, as on the customer's timeline.
    pub channel: String,
    /// The name of the campaign for which the customer was called.
    pub campaign: Option<String>,
    /// Call disposition, as in CDRs.
    pub disposition: String,
    /// Talk time.
    pub talk_ms: u64,
    /// Queue wait time.
    pub waited_ms: Option<u64>,
    /// The agent's note.
    pub note: Option<String>,
    /// Agent script answers, as one string.
    pub script: Option<String>,
    /// The generated summary, if there is one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub summary: Option<crate::ContactSummary>,
}

/// The outcomes to choose from.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct DeskOutcomes {
    /// True if an outcome is required to end wrap-up.
    #[serde(rename = "forced")]
    pub required: bool,
    /// Up to three levels.
    pub tree: Vec<DeskOutcome>,
}

/// An outcome or outcome group, selected by its `/`-separated path.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct DeskOutcome {
    /// Name at this level.
    pub name: String,
    /// Digits that select it after the feature code `*16`; `null` for a group that cannot be selected.
    pub number: Option<u64>,
    /// The next level.
    #[schema(no_recursion)]
    pub children: Vec<DeskOutcome>,
}

/// Wrap-up.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct DeskWrapUp {
    /// The call being wrapped up, which may differ from the current call.
    pub call: CallId,
    /// When wrap-up ends, provided any required outcome is set.
    pub ends_at: Timestamp,
    /// True if wrap-up continues until an outcome is selected.
    pub awaits_outcome: bool,
    /// Required customer fields. Wrap-up continues until they are set with `key_field`, or skipped.
    pub missing_fields: Vec<RequiredField>,
    /// The outcome chosen.
    pub outcome: Option<String>,
    /// The note.
    pub note: Option<String>,
}

/// An agent script.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct DeskScript {
    /// Name.
    pub name: String,
    /// Steps; the first is the entry point.
    pub steps: Vec<DeskStep>,
}

/// A step of a script.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct DeskStep {
    /// Name within the script.
    pub id: String,
    /// Text for the agent to read out.
    pub say: String,
    /// Possible answers; empty for a final step.
    pub choices: Vec<DeskChoice>,
}

/// An answer that leads to another step.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct DeskChoice {
    /// Short label.
    pub label: String,
    /// The `id` of the step that follows.
    #[serde(rename = "go")]
    pub next_step: String,
}

/// A party that can be dialled.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct DeskParty {
    /// The number, in the format for `call_dial`.
    pub number: String,
    /// The name, if one was given.
    pub name: Option<String>,
}

/// A failed attempt by the agent to reach a party, on a new call or during one.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct DeskUnanswered {
    /// The call.
    pub call: CallId,
    /// Time of the failure.
    pub at: Timestamp,
    /// `busy`, `no_answer`, `declined` by the party, `no_phone` (unreachable), `unknown_number`, `refused` by a
    /// rule, or `failed`.
    #[serde(rename = "why")]
    pub reason: String,
}

/// The agent's statistics for today.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct DeskToday {
    /// Queue calls answered.
    pub calls: u64,
    /// Conversations accepted on text channels.
    pub conversations: u64,
    /// Outbound calls placed.
    pub outbound: u64,
    /// Talk time.
    pub talk_ms: u64,
    /// Average talk time; `null` if there were no calls.
    pub mean_talk_ms: Option<u64>,
}

/// A message from a supervisor.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct DeskMessage {
    /// When it was sent.
    pub at: Timestamp,
    /// The name of the supervisor's token.
    pub from: String,
    /// The message.
    pub text: String,
}

/// A request for supervisor help.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct DeskHelp {
    /// Start time.
    pub at: Timestamp,
    /// The agent's message; may be empty.
    pub text: String,
}

/// An FAQ entry.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct Faq {
    /// The client that it belongs to; `null` if it is shared.
    pub client: Option<String>,
    /// The question.
    pub question: String,
    /// The answer.
    pub answer: String,
    /// Additional search keywords.
    pub keywords: Vec<String>,
    /// How often agents have opened it.
    pub opened: u64,
}

/// Outcomes and notes of a call.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct CallSummary {
    /// The effective outcome: a configured one, or `none given`.
    pub outcome: Option<String>,
    /// All outcomes that were chosen, oldest first.
    pub outcomes: Vec<SelectedOutcome>,
    /// All notes, separated by blank lines.
    pub note: Option<String>,
    /// The sales offer shown, and the response.
    pub offer: Option<CallOffer>,
    /// Agent notes, oldest first.
    pub notes: Vec<CallNote>,
    /// All agent script answers as one string, such as `order: new customer → by post`.
    pub script: Option<String>,
    /// Paths taken through agent scripts, oldest first.
    pub scripts: Vec<CallScriptPath>,
    /// Secure DTMF captures in this call, with their results.
    #[serde(rename = "secrets")]
    pub secure_captures: Vec<SecureCaptureResult>,
    /// Required customer fields that were left empty, by agent.
    pub skipped_fields: Vec<SkippedFields>,
}

/// A required customer field that is still empty.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct RequiredField {
    /// Name.
    pub name: String,
    /// Display name.
    pub title: String,
    /// The allowed values, if it is a choice.
    pub choices: Vec<String>,
    /// False if the call has no customer, so that it can only be skipped.
    pub editable: bool,
}

/// Required customer fields that an agent left empty.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct SkippedFields {
    /// The agent.
    pub agent: String,
    /// Field names.
    pub fields: Vec<String>,
    /// The agent's reason, or `none_given`.
    pub reason: String,
}

/// A request to skip the missing required fields.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct FieldSkipRequest {
    /// `refused`, `unknown`, `disconnected` or `not_applicable`.
    pub reason: String,
    /// The call; defaults to the one being wrapped up.
    pub call: Option<String>,
}

/// A path taken through an agent script.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
#[schema(as = GivenScript)]
pub struct CallScriptPath {
    /// The script.
    pub script: String,
    /// Selected answers, in step order.
    pub answers: Vec<String>,
    /// The agent who handled the call.
    pub agent: Option<String>,
    /// Name of the token that selected the last answer.
    pub by: String,
    /// When the last answer was chosen.
    pub at: Timestamp,
}

/// The sales offer shown during a call.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct CallOffer {
    /// The offer's segment.
    pub segment: String,
    /// `taken` or `declined`; `null` if no response was recorded.
    pub result: Option<String>,
    /// The agent the response is attributed to.
    pub agent: Option<String>,
}

/// A call note.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
#[schema(as = GivenNote)]
pub struct CallNote {
    /// The agent whose part of the call it covers; `null` for another user's note on the whole call.
    pub agent: Option<String>,
    /// Name of the author's token.
    pub by: String,
    /// When it was created.
    pub at: Timestamp,
    /// The note.
    pub text: String,
}

/// A selected outcome.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
#[schema(as = GivenOutcome)]
pub struct SelectedOutcome {
    /// The outcome.
    pub outcome: String,
    /// The agent who handled the call.
    pub agent: Option<String>,
    /// Name of the token that selected it, or the agent who entered it by feature code.
    pub by: String,
    /// When it was chosen.
    pub at: Timestamp,
}
