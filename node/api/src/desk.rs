//! The screen of an agent: everything that it shows, in one answer.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::{
    Case, CaseWish, Customer, CustomerStanding, DeskSecret, DeskTasks, GivenSecret, Kind, NextCall,
};

/// An agent's desk.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct Desk {
    /// When the node answered, by its clock: times of this answer count from there.
    pub at: String,
    /// The time zone of the site, such as `Asia/Shanghai`.
    pub timezone: String,
    /// The agent.
    pub agent: String,
    /// The name of the agent's extension, or else the agent's id.
    pub name: String,
    /// The extension at which the agent works; `null` for a fixed device.
    pub extension: Option<String>,
    /// As in `/v1/agents`.
    pub state: String,
    /// When this state began.
    pub since_at: String,
    /// The reason for the states `paused` and `no_phone`.
    pub reason: Option<String>,
    /// The change that follows the call or wrap-up under way: `sign-out`, or `pause: lunch`.
    pub pending: Option<String>,
    /// The queues that the agent serves.
    pub queues: Vec<DeskQueue>,
    /// The call that rings, is under way, or is being wrapped up.
    pub call: Option<DeskCall>,
    /// The customer of that call.
    pub card: Option<DeskCard>,
    /// The outcomes to choose from.
    pub outcomes: DeskOutcomes,
    /// Wrap-up, while it lasts.
    pub wrap_up: Option<DeskWrapUp>,
    /// The address that the queue wants to be opened with this call.
    pub pop: Option<String>,
    /// The script of the offer on the card, or else that of the queue.
    pub script: Option<DeskScript>,
    /// Reasons for a pause. If there are any, a pause needs one.
    pub pauses: Vec<String>,
    /// The types of commands that make sense now.
    pub can: Vec<String>,
    /// Somebody whom the agent has called in vain within the last ten seconds.
    pub unanswered: Option<DeskUnanswered>,
    /// The party of the agent's last talk, to be called again.
    pub last_caller: Option<DeskParty>,
    /// Counts since midnight in the tenant's time zone.
    pub today: DeskToday,
    /// Messages of supervisors since sign-in, oldest first.
    pub messages: Vec<DeskMessage>,
    /// Recordings of the agent's talks on which a supervisor has left a mark within the last seven days, the latest
    /// mark first.
    pub reviews: Vec<super::Recording>,
    /// The agent's call for a supervisor, until one reacts.
    pub help: Option<DeskHelp>,
    /// Open cases for which the agent works, of which a date has come or comes within a day.
    pub cases: Vec<Case>,
    /// The leads with which the agent is to go on today, those with the earliest days first.
    pub leads: Vec<DueLead>,
    /// The campaigns for which the agent calls.
    pub tasks: DeskTasks,
    /// The kinds of case that can be opened, with their fields, in the order of their names.
    pub case_kinds: Vec<Kind>,
    /// The case and the next call that the agent has begun to write about the call on the desk.
    pub draft: Option<DeskDraft>,
    /// Secret digits for which the agent can ask the other party now.
    pub secrets: Vec<DeskSecret>,
    /// True while the answering node reaches no majority of the nodes: no new calls come, and nothing can be saved.
    pub no_new_calls: bool,
}

/// The things that an agent has begun to write about a talk: see `draft` of the command `end_talk`.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct DeskDraft {
    /// The call.
    pub call: String,
    /// The case that is to be opened or changed.
    pub case: Option<CaseWish>,
    /// The next call with the customer.
    pub next: Option<NextCall>,
}

/// A phone in the page of an agent: all that its program needs to register over WebSocket (RFC 7118).
#[derive(Clone, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct DeskPhone {
    /// The extension that it is a phone of.
    pub extension: String,
    /// The SIP domain.
    pub domain: String,
    /// The name by which it logs in.
    pub login: String,
    /// The password to it.
    pub password: String,
    /// Addresses of WebSockets, the one to use first before the others.
    pub servers: Vec<String>,
    /// When login and password end. A page that goes on asks for others before.
    pub ends_at: String,
    /// For how long they last.
    pub lasts_ms: u64,
}

/// A queue of the agent.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct DeskQueue {
    /// Name in the site.
    pub name: String,
    /// Name as people read it.
    pub title: String,
    /// Callers waiting.
    pub waiting: u64,
    /// Wait of the caller who waits longest.
    pub longest_wait_ms: u64,
}

/// The call on the desk.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct DeskCall {
    /// `call_…`.
    pub id: String,
    /// `offered` from a queue, `ringing`, `talking`, `held`, `consulting` (also while the other party types secret digits),
    /// or `wrap_up` after its end.
    pub state: String,
    /// When this state began.
    pub since_at: String,
    /// `out` if the agent calls, or calls back.
    pub direction: String,
    /// Number of the caller; empty if it is not to be shown. The dialled number of the exchange if it calls
    /// back.
    pub from: String,
    /// Dialled number; that of the customer if the exchange calls back.
    pub to: String,
    /// Queue from which it came.
    pub queue: Option<String>,
    /// Time waited in the queue.
    pub waited_ms: Option<u64>,
    /// City of the number outside, if its area code is known.
    pub city: Option<String>,
    /// Name or number at the other end.
    pub with: Option<String>,
    /// `on`, `paused` or `refused`; `null` if it is not recorded. The command `call_record` changes it.
    pub recording: Option<String>,
    /// Whether the sound of all parties is encrypted, as in `/v1/calls`.
    pub encrypted: Option<bool>,
    /// The outcome chosen so far.
    pub outcome: Option<String>,
    /// The agent's own note so far.
    pub note: Option<String>,
    /// The notes of others on this call, in the order in which they were begun.
    pub notes: Vec<GivenNote>,
    /// The company for which the call is answered.
    pub client: Option<DeskClient>,
    /// The customer's answer to the offer on the card so far: `taken` or `declined`.
    pub offer: Option<String>,
    /// The open cases that this call is about: those for which the agent calls, and those that were opened in it.
    pub cases: Vec<Case>,
    /// The agent's own ways through scripts so far.
    pub scripts: Vec<GivenScript>,
    /// The lead that was written down in this call, or the one with which somebody was to go on, or else what there is to
    /// choose for one; `null` if there can be none.
    pub lead: Option<DeskLead>,
    /// Secret digits for which somebody has asked, and whether they were right.
    pub secrets: Vec<GivenSecret>,
}

/// Something that the customer of a call may buy. The command `lead` writes it down.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct DeskLead {
    /// The words of the site for how serious it is, the least serious first.
    pub interests: Vec<String>,
    /// The word that was chosen.
    pub interest: Option<String>,
    /// The product, as people call it.
    pub product: Option<DeskProduct>,
    /// The note.
    pub note: Option<String>,
    /// The day on which somebody is to go on with it.
    pub next: Option<String>,
    /// The agent who is to do so.
    pub owner: Option<String>,
}

/// A lead with which the agent is to go on.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct DueLead {
    /// Its id. `lead_call` calls the customer.
    pub id: String,
    /// The customer.
    pub customer: Option<String>,
    /// The name of the customer; the number if there is none.
    pub name: Option<String>,
    /// How serious it is.
    pub interest: Option<String>,
    /// The product, as people call it.
    pub product: Option<String>,
    /// The note.
    pub note: Option<String>,
    /// The day on which somebody was to go on with it.
    pub next: String,
}

/// A product to choose.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct DeskProduct {
    /// Its id.
    pub id: String,
    /// Its name as people read it.
    pub name: String,
}

/// A client company.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct DeskClient {
    /// Its name in the site.
    pub name: String,
    /// Its name as people say it.
    pub title: String,
}

/// The customer of the call, with the last contacts.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct DeskCard {
    /// The customer; `null` if the number belongs to nobody known.
    pub customer: Option<Customer>,
    /// All customers with this number, if there are several. `call_customer` chooses one of them.
    pub candidates: Vec<DeskCandidate>,
    /// The agent who looks after the customer.
    pub owner: Option<String>,
    /// Segments, values, the key fields to ask for, and the offer.
    pub standing: CustomerStanding,
    /// The last contacts, newest first.
    pub contacts: Vec<DeskContact>,
    /// The open cases for which the customer waits, those with the earliest dates first.
    pub cases: Vec<Case>,
    /// The newest things that belong to the customer, such as purchases and repairs.
    pub records: Vec<DeskRecord>,
}

/// A record of the customer, as people read it.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct DeskRecord {
    /// Its kind, as requests name it.
    pub kind: String,
    /// The name of the kind as people read it.
    pub title: String,
    /// Its id.
    pub id: String,
    /// The day on which it happened, or was written down.
    pub day: String,
    /// Its fields that are filled in, in the order of the site.
    pub fields: Vec<DeskField>,
}

/// A field that is filled in.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct DeskField {
    /// Its name as people read it.
    pub title: String,
    /// The value; for another record, such as the product of a purchase, what people call that.
    pub value: String,
    /// The id of that other record.
    pub link: Option<String>,
}

/// One of several customers with the same number.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct DeskCandidate {
    /// Customer id; `call_customer` chooses the customer by it.
    pub id: String,
    /// Name.
    pub name: String,
    /// Tier.
    pub tier: Option<String>,
}

/// An earlier contact of the customer.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct DeskContact {
    /// When it began.
    pub at: String,
    /// Queue.
    pub queue: Option<String>,
    /// Agent who talked.
    pub agent: Option<String>,
    /// The outcome that the agent has chosen.
    pub outcome: Option<String>,
    /// `call`, `message`, `callback` or `campaign`, as on the customer's timeline.
    pub channel: String,
    /// The name of the campaign for which the customer was called.
    pub campaign: Option<String>,
    /// How the call ended, as in records of calls.
    pub disposition: String,
    /// Time talked.
    pub talk_ms: u64,
    /// Time waited in the queue.
    pub waited_ms: Option<u64>,
    /// The agent's note.
    pub note: Option<String>,
    /// The answers chosen in scripts, as one text.
    pub script: Option<String>,
}

/// The outcomes to choose from.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct DeskOutcomes {
    /// True if wrap-up does not end before one is chosen.
    pub forced: bool,
    /// Up to three levels.
    pub tree: Vec<DeskOutcome>,
}

/// An outcome, or a group of them. The names on the way to it, with `/` between them, choose it.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct DeskOutcome {
    /// Its name at this level.
    pub name: String,
    /// The number that chooses it at a phone, behind `*16`; `null` for a mere group.
    pub number: Option<u64>,
    /// The next level.
    #[schema(no_recursion)]
    pub children: Vec<DeskOutcome>,
}

/// Wrap-up.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct DeskWrapUp {
    /// The call that is over. Another one may be on the desk by now.
    pub call: String,
    /// When it ends, once no outcome is missing.
    pub ends_at: String,
    /// True if it goes on after that, until an outcome is chosen.
    pub awaits_outcome: bool,
    /// The outcome chosen.
    pub outcome: Option<String>,
    /// The note.
    pub note: Option<String>,
}

/// A script for the talk.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct DeskScript {
    /// Its name.
    pub name: String,
    /// Its steps; the first one is where it begins.
    pub steps: Vec<DeskStep>,
}

/// A step of a script.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct DeskStep {
    /// Its name within the script.
    pub id: String,
    /// The words of the agent.
    pub say: String,
    /// Answers that lead on; none at an end.
    pub choices: Vec<DeskChoice>,
}

/// An answer that leads to another step.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct DeskChoice {
    /// The answer in short.
    pub label: String,
    /// The `id` of the step that follows.
    pub go: String,
}

/// Somebody who can be called.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct DeskParty {
    /// The number, as `call_dial` takes it.
    pub number: String,
    /// The name, if one was given.
    pub name: Option<String>,
}

/// A party that the agent has called, for a talk or in one, and that has not answered.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct DeskUnanswered {
    /// The call.
    pub call: String,
    /// Since when that is known.
    pub at: String,
    /// `busy`, `no_answer`, `declined` by the party, `no_phone` (none can be reached there), `unknown_number`, `refused`
    /// by a rule, or `failed`.
    pub why: String,
}

/// Counts of the day.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct DeskToday {
    /// Calls of queues that the agent has answered.
    pub calls: u64,
    /// Time talked.
    pub talk_ms: u64,
    /// Mean of a talk; `null` without any.
    pub mean_talk_ms: Option<u64>,
}

/// A message of a supervisor.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct DeskMessage {
    /// When it was sent.
    pub at: String,
    /// The name of the supervisor's token.
    pub from: String,
    /// The message.
    pub text: String,
}

/// A call for a supervisor.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct DeskHelp {
    /// Since when.
    pub at: String,
    /// A sentence of the agent; may be empty.
    pub text: String,
}

/// A usual question with its answer.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct Faq {
    /// The question.
    pub question: String,
    /// The answer.
    pub answer: String,
    /// Other words under which people look for it.
    pub keywords: Vec<String>,
    /// How often agents have opened it.
    pub opened: u64,
}

/// Outcomes and notes of a call.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct CallSummary {
    /// The outcome that holds: one of the site, or `none given`.
    pub outcome: Option<String>,
    /// All outcomes that were chosen, oldest first.
    pub outcomes: Vec<GivenOutcome>,
    /// All notes as one text, with an empty line between them.
    pub note: Option<String>,
    /// The offer that stood on the customer's card, with the answer.
    pub offer: Option<CallOffer>,
    /// The notes of the agents, in the order in which they were begun.
    pub notes: Vec<GivenNote>,
    /// All answers chosen in scripts as one text, such as `order: new customer → by post`.
    pub script: Option<String>,
    /// The ways of the talk through scripts, in the order in which they were begun.
    pub scripts: Vec<GivenScript>,
    /// Secret digits for which somebody has asked, and whether they were right.
    pub secrets: Vec<GivenSecret>,
}

/// The way of a talk through a script.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct GivenScript {
    /// The script.
    pub script: String,
    /// The answers chosen, from its first step on.
    pub answers: Vec<String>,
    /// The agent whose talk it is about.
    pub agent: Option<String>,
    /// The name of the token with which the last answer was chosen.
    pub by: String,
    /// When the last answer was chosen.
    pub at: String,
}

/// The offer that stood on the customer's card in a call.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct CallOffer {
    /// The segment whose offer it was.
    pub segment: String,
    /// `taken` or `declined`; `null` if nobody has written down an answer.
    pub result: Option<String>,
    /// The agent whose talk the answer is about.
    pub agent: Option<String>,
}

/// A note that somebody has written on a call.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct GivenNote {
    /// The agent whose talk it is about; `null` if somebody else has written about the whole call.
    pub agent: Option<String>,
    /// The name of the token with which it was written.
    pub by: String,
    /// When it was begun.
    pub at: String,
    /// The note.
    pub text: String,
}

/// An outcome that somebody has chosen.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct GivenOutcome {
    /// The outcome.
    pub outcome: String,
    /// The agent whose talk it is about.
    pub agent: Option<String>,
    /// The name of the token with which it was chosen, or the agent who dialled it.
    pub by: String,
    /// When it was chosen.
    pub at: String,
}
