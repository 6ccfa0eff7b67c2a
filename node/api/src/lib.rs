//! Wire types of the HTTP and WebSocket interface, version 1.
//!
//! The console, the operator commands and integrations see these objects and nothing else. Times
//! are RFC 3339 UTC with milliseconds (`…_at`), durations are integer milliseconds (`…_ms`), ids
//! are strings with a prefix, and an absent value is `null`. Fields may be added; none changes its
//! name or meaning.

mod access;
mod actors;
mod alarms;
mod board;
mod cases;
mod columns;
mod counted;
mod customers;
mod dead_letters;
mod desk;
mod explanations;
mod figures;
mod hours;
mod ladder;
mod limits;
mod live;
mod mailboxes;
pub mod named;
mod nodes;
mod operators;
mod phones;
mod quality;
mod recordings;
mod records;
mod rights;
mod routes;
mod say;
mod secrets;
mod segments;
mod sites;
mod standing;
mod statements;
mod tasks;
mod transfers;
mod trunks;

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

pub use self::access::{AdminToken, AuditEntry, NewToken, Token, TokenWish};
pub use self::actors::Actor;
pub use self::alarms::Alarm;
pub use self::board::{
    Board, BoardAgent, BoardCall, BoardCaller, BoardQueue, BoardService, BoardTrend, Unreached,
};
pub use self::cases::{
    Case, CaseCount, CaseCounts, CaseDay, CaseKind, CaseNote, CasePage, CaseStep, CaseWish,
};
pub use self::columns::{
    CustomerColumns, RecordColumns, UnixLines, customer_column, usual_column, values_in,
};
pub use self::counted::Counted;
pub use self::customers::{
    CardTest, ConfirmedField, Customer, CustomerCard, CustomerCopy, CustomerImport, CustomerLine,
    CustomerMerge, CustomerPatch, CustomerProfile, CustomerReject, CustomerUpload, Interaction,
    LeftOutText, MergeWish, UnwrittenCall,
};
pub use self::dead_letters::DeadLetter;
pub use self::desk::{
    CallOffer, CallSummary, Desk, DeskCall, DeskCandidate, DeskCard, DeskChoice, DeskClient,
    DeskContact, DeskDraft, DeskField, DeskHelp, DeskLead, DeskMessage, DeskOutcome, DeskOutcomes,
    DeskParty, DeskPhone, DeskProduct, DeskQueue, DeskRecord, DeskScript, DeskStep, DeskToday,
    DeskUnanswered, DeskWrapUp, DueLead, Faq, GivenNote, GivenOutcome, GivenScript,
};
pub use self::explanations::{Considered, Excluded, Explanation, Sentence};
pub use self::figures::{Figures, MEANINGS, Meaning, OutcomeCount, PauseTime, Report, WaitClass};
pub use self::hours::{Hours, HoursDay, HoursTime};
pub use self::ladder::{Ladder, LadderStep};
pub use self::limits::{Ban, Banned, Limit, LimitReport, LimitedCall, NewBan};
pub use self::live::{Agent, AgentParty, Call, Leg, Queue, Registration};
pub use self::mailboxes::{ForwardMessage, Mailbox, Message};
pub use self::nodes::{Cluster, Invitation, Node, ServiceAddress};
pub use self::operators::{CdrPage, SiteReport, SiteTopic};
pub use self::phones::{Phone, PhoneImport, PhoneWish, PhonesImported};
pub use self::quality::{CallSound, Quality};
pub use self::recordings::{
    HoldWish, Recording, RecordingGap, RecordingLink, RecordingReview, ReviewWish,
};
pub use self::records::{
    Kind, KindField, PastChange, PastVersion, Record, RecordLine, RecordPatch, RecordUpload,
    RecordWish, record_doubt,
};
pub use self::rights::{Erasure, ErasureBackup, ErasureNode, ErasureWish};
pub use self::routes::{FlowTest, FlowTestStep, LookUpTest, RouteTest, RouteTrunk};
pub use self::say::{SITE_SPOKEN, SayWish};
pub use self::secrets::{DeskSecret, GivenSecret};
pub use self::segments::{Exit, Listener, Party, Segment};
pub use self::sites::{
    ExtensionImport, ExtensionsImported, GeneratedSecret, SITE_FILE_KEYS, SITE_LANGUAGES,
    SITE_SECRET_KEYS, SITE_WORD_SOUND, SITE_WORD_TEXTS, SiteChange, SiteUpload, SiteVersion,
    is_word_file,
};
pub use self::standing::{
    AnsweredOffer, CustomerOffer, CustomerSegment, CustomerSegments, CustomerStanding,
    CustomerSteps, CustomerValue, GivenValue, MissingCount, MissingField, Picked, SegmentName,
    SegmentTry, Sorting,
};
pub use self::statements::{Statement, StatementChange, StatementCharge, StatementFigure};
pub use self::tasks::{
    Campaign, CampaignPerson, CampaignRound, CampaignTrial, DeskCampaign, DeskTask, DeskTasks,
    NextCall, OptOut, OptOutWish, Task, TaskAttempt, TaskEdit, TaskLine, TaskPage, TaskUpload,
    TaskWish, TasksTaken,
};
pub use self::transfers::{NotForwarded, Transfer};
pub use self::trunks::{Destination, Trunk};

/// A call detail record.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Cdr {
    /// `cdr_…`.
    pub id: String,
    /// Position in the list; give it as `after` to read on.
    pub cursor: String,
    /// The call.
    pub call: String,
    /// The number that called.
    pub from: String,
    /// The number that was called.
    pub to: String,
    /// `in`, `out`, `internal`, or `through` for a caller from outside who was led outside again.
    #[serde(default)]
    pub direction: String,
    /// `person`, `mailbox`, or `exchange` for menus, announcements and codes; `null` if nobody answered.
    #[serde(default)]
    pub answered_by: Option<String>,
    /// When the call arrived.
    pub started_at: String,
    /// When it entered the queue; for a transferred call, the first one.
    pub queued_at: Option<String>,
    /// When the called party or an agent first answered.
    pub answered_at: Option<String>,
    /// When it ended.
    pub ended_at: String,
    /// From `queued_at` to the answer in that queue, or to the end.
    pub wait_ms: Option<u64>,
    /// The wait in all queues together, including overflow and transfers.
    #[serde(default)]
    pub total_wait_ms: u64,
    /// From the answer to the end.
    pub talk_ms: u64,
    /// Time that agents have spent in wrap-up behind it so far.
    #[serde(default)]
    pub wrap_ms: u64,
    /// Queue.
    pub queue: Option<String>,
    /// The agent who answered in the last queue; without a queue, who placed or answered the call.
    pub agent: Option<String>,
    /// Trunk over which the call went out, or else came in.
    #[serde(default)]
    pub trunk: Option<String>,
    /// Customer at the other end.
    pub customer: Option<String>,
    /// Name of that customer, in a single record and among the newest ones; left out of exports.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
    /// Node that owned the call.
    pub node: Option<String>,
    /// `answered`, `abandoned`, `busy`, `no_answer`, `rejected`, `failed`, `overflowed`,
    /// `callback_taken`, `node_lost` or `self_service`.
    pub disposition: String,
    /// Final SIP status towards the caller.
    pub sip_status: Option<u16>,
    /// Q.850 cause.
    pub q850: Option<u16>,
    /// Id of the callback, if the call was an attempt to reach its customer.
    #[serde(default)]
    pub callback: Option<String>,
    /// Queues left for another destination by rule, oldest first.
    #[serde(default)]
    pub exits: Vec<Exit>,
    /// Transfers that its parties asked for, oldest first.
    #[serde(default)]
    pub transfers: Vec<Transfer>,
    /// Forwards that led nowhere, oldest first.
    #[serde(default)]
    pub not_forwarded: Vec<NotForwarded>,
    /// The parts of the call, in the order in which they began.
    #[serde(default)]
    pub segments: Vec<Segment>,
    /// The call in which a party of this one talked on.
    #[serde(default)]
    pub joined: Option<String>,
    /// Its recordings.
    #[serde(default)]
    pub recordings: Vec<String>,
    /// True if the caller did not want to be recorded, or a party has come from a call that is not to be recorded.
    #[serde(default)]
    pub recording_refused: bool,
    /// The caller's answers after the talk.
    #[serde(default)]
    pub survey: std::collections::BTreeMap<String, String>,
    /// Outcomes and note of its agents. They may still change.
    #[serde(flatten)]
    pub summary: CallSummary,
    /// The client company for which it was answered.
    #[serde(default)]
    pub client: Option<String>,
    /// The figures that count it.
    #[serde(default)]
    pub counted: Vec<Counted>,
    /// How it sounded.
    #[serde(flatten)]
    pub sound: CallSound,
    /// Every leg the call ever had.
    pub legs: Vec<Leg>,
}

/// An extension.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct ExtensionInfo {
    /// Number.
    pub extension: String,
    /// The name that phones of the house show for it; `null` if the site gives it none.
    #[serde(default)]
    pub name: Option<String>,
    /// True when it was imported and is not in the site file.
    pub imported: bool,
    /// Fixed contact, for a device that does not register.
    pub contact: Option<String>,
    /// Number of phones registered now.
    pub registrations: u64,
    /// Agents who work here.
    pub agents: Vec<String>,
    /// Numbers to which calls are forwarded, by `always`, `busy`, `no_answer` and `unreachable`.
    #[serde(default)]
    pub forwards: std::collections::BTreeMap<String, String>,
    /// How long phones ring before a call is forwarded that nobody answers; `null` if none is.
    #[serde(default)]
    pub no_answer_ms: Option<u64>,
    /// True if its phones do not ring, so that callers find it busy. Queues still offer calls.
    #[serde(default)]
    pub do_not_disturb: bool,
    /// In words, if one of its phones was refused lately, such as `wrong password 12 s ago from
    /// 192.0.2.30`.
    #[serde(default)]
    pub refused: Option<String>,
}

/// A customer to be called back.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Callback {
    /// Id of the call in which the customer asked for it. The calls that try to reach the customer
    /// name it.
    pub id: String,
    /// Queue.
    pub queue: String,
    /// Number to call.
    pub number: String,
    /// Name of the customer, or the one that came with the call.
    #[serde(default)]
    pub name: Option<String>,
    /// Number the customer had dialled. It is shown when the exchange calls back.
    pub to: String,
    /// `waiting`, `closed` outside the hours of callbacks, `offered` to an agent who is rung first,
    /// `dialling`, or `resting` between two attempts.
    pub state: String,
    /// When the customer asked for it.
    pub taken_at: String,
    /// From when on the customer's wait counts.
    pub since: String,
    /// Attempts begun.
    pub attempts: u64,
    /// When the next attempt may begin: after the pause that follows a failed one, or when the
    /// hours open next.
    pub next_at: Option<String>,
    /// The attempt under way, or the call that rings at an agent.
    pub call: Option<String>,
    /// The agent who is kept free for it, or rung.
    pub agent: Option<String>,
    /// The customer.
    pub customer: Option<String>,
}

/// An event of the stream.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Event {
    /// Position in the stream; connect with `from=CURSOR` to read what follows.
    pub cursor: String,
    /// When it was committed.
    pub at: String,
    /// Type, such as `call.arrived`, `call.bridged`, `agent.state`, `node.down`, `command.outcome`.
    #[serde(rename = "type")]
    pub kind: String,
    /// Id of the call, agent, node or other thing it is about.
    pub entity: String,
    /// Further fields of this type of event.
    #[serde(flatten)]
    pub fields: serde_json::Map<String, serde_json::Value>,
}

/// A command to the exchange.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Command {
    /// Chosen by the sender; comes back in the outcome and in its event.
    pub id: String,
    /// The action to carry out.
    #[serde(flatten)]
    pub action: Action,
}

/// The action of a command. New types may be added.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(tag = "type", rename_all = "snake_case")]
pub enum Action {
    /// Signs an agent in, at `extension` when given.
    AgentSignIn {
        /// Agent id.
        agent: String,
        /// Extension to work at.
        extension: Option<String>,
    },
    /// Signs an agent out; a live call goes on.
    AgentSignOut {
        /// Agent id.
        agent: String,
    },
    /// Pauses an agent.
    AgentPause {
        /// Agent id.
        agent: String,
        /// The reason; empty for the first reason that the site lists.
        reason: String,
    },
    /// Ends pause or wrap-up.
    AgentReady {
        /// Agent id.
        agent: String,
    },
    /// Lengthens the wrap-up an agent is in.
    AgentExtendWrapUp {
        /// Agent id.
        agent: String,
        /// Seconds.
        by_s: u64,
    },
    /// Gives a waiting caller a priority, which is added to the queue's weight and the score for
    /// waiting.
    CallPrioritize {
        /// Call id.
        call: String,
        /// The priority.
        weight: i64,
    },
    /// Makes a waiting caller wait for one agent, for as long as the queue allows.
    CallPrefer {
        /// Call id.
        call: String,
        /// Agent id.
        agent: String,
    },
    /// Begins a call for an extension: its phones ring first, then the number is called.
    CallDial {
        /// The extension that is to call.
        extension: String,
        /// The number, as it would dial it.
        to: String,
        /// Asks the phones of the extension to answer by themselves.
        #[serde(default)]
        auto_answer: bool,
    },
    /// Ends a call. With an agent's token, only the agent's phone hangs up, and the others may go on.
    CallHangup {
        /// Call id.
        call: String,
    },
    /// Passes on a party of a talk, as the transfer button of a phone does.
    CallTransfer {
        /// Call id.
        call: String,
        /// The number to which the party is passed on.
        to: String,
        /// The extension that passes it on and leaves; `null` for the called party rather than the
        /// caller. A token of an agent passes on as that agent.
        by: Option<String>,
        /// Lets the extension ask there first, while the party hears music. `call_complete`, or
        /// hanging up, then passes the party on; `call_reconnect` takes it back.
        #[serde(default)]
        consult: bool,
    },
    /// Passes on the party of a `call_transfer` with `consult`, even if it still rings there.
    CallComplete {
        /// Call id.
        call: String,
    },
    /// Ends the question of a `call_transfer` with `consult`, or of a `call_secret`: the two talk again.
    CallReconnect {
        /// Call id.
        call: String,
    },
    /// Lets more than two parties talk with each other.
    CallJoin {
        /// Call id.
        call: String,
        /// The number of a party that is called and added; `null` for the one that is asked after a
        /// `call_transfer` with `consult`.
        #[serde(default)]
        to: Option<String>,
        /// The extension with whose rights the number is dialled; `null` for the called party rather
        /// than the caller. A token of an agent adds others as that agent.
        #[serde(default)]
        by: Option<String>,
    },
    /// Rings the phone of a supervisor, who then listens to a talk; or changes how that one takes part.
    CallListen {
        /// Call id.
        call: String,
        /// The extension of the supervisor's phone.
        at: String,
        /// `listen`, `whisper` (the agent alone hears the supervisor), `join` or `take_over` (the agent is
        /// let go); `null` for `listen`.
        #[serde(default)]
        mode: Option<String>,
    },
    /// Begins or resumes the recording of a talk, or pauses it.
    CallRecord {
        /// Call id.
        call: String,
        /// True to record, false to pause.
        on: bool,
    },
    /// Parks a party of a talk.
    CallPark {
        /// Call id.
        call: String,
        /// The parking place; `null` for the first that is free.
        place: Option<String>,
        /// As in `call_transfer`.
        by: Option<String>,
    },
    /// Says which customer a live call is with.
    CallCustomer {
        /// Call id.
        call: String,
        /// Customer id; `null` when the call is with no known customer.
        customer: Option<String>,
    },
    /// Stops new calls at a node and moves its addresses away as they become free.
    NodeDrain {
        /// Node.
        node: String,
    },
    /// Ends the draining of a node: it takes new calls and addresses again.
    NodeUndrain {
        /// Node.
        node: String,
    },
    /// Removes a node from the cluster for good.
    NodeRemove {
        /// Node.
        node: String,
    },
    /// Opens or closes hours by hand for a while.
    HoursOverride {
        /// Name of the hours.
        hours: String,
        /// True to open, false to close; `null` to follow the site again.
        open: Option<bool>,
        /// For how long, seconds; needed to open or close.
        for_s: Option<u64>,
    },
    /// Puts a caller who gave up among the callbacks of the queue.
    CallbackTake {
        /// The caller, as the list of those not reached names each.
        caller: String,
    },
    /// Takes a trunk out of use for calls that go out, or back into use.
    TrunkUse {
        /// The trunk.
        trunk: String,
        /// True to use it again.
        on: bool,
    },
    /// Cancels a callback, together with an attempt under way.
    CallbackCancel {
        /// Callback id.
        callback: String,
    },
    /// Changes where an extension forwards its calls. A number that is left out changes nothing, an
    /// empty one ends the forward.
    ExtensionForward {
        /// Extension.
        extension: String,
        /// Ends the forwards that are not named.
        #[serde(default)]
        anew: bool,
        /// Number for all calls.
        always: Option<String>,
        /// Number for calls that find it busy.
        busy: Option<String>,
        /// Number for calls that nobody answers.
        no_answer: Option<String>,
        /// Number for calls while none of its phones can be reached.
        unreachable: Option<String>,
        /// How long phones ring before a call counts as unanswered, seconds.
        no_answer_s: Option<u64>,
    },
    /// Says whether the phones of an extension ring.
    ExtensionDnd {
        /// Extension.
        extension: String,
        /// True if they are not to ring.
        on: bool,
    },
    /// Lets the phones that ring for a call answer by themselves: those of the agent whose token it is.
    Answer {
        /// Call id.
        call: String,
    },
    /// Declines a call that rings at the phones of the agent whose token it is. A caller of a queue is offered
    /// to the next agent; any other call goes on as if the extension were busy.
    Decline {
        /// Call id.
        call: String,
    },
    /// Puts the others on hold: for the agent whose token it is, or for the called party.
    Hold {
        /// Call id.
        call: String,
    },
    /// Ends a `hold`.
    Resume {
        /// Call id.
        call: String,
    },
    /// Asks the other party of a talk for secret digits, which nobody hears and nothing keeps. `call_reconnect` takes
    /// the question back.
    CallSecret {
        /// Call id.
        call: String,
        /// Which ones, by their name in the site; `null` if it has only one.
        #[serde(default)]
        secret: Option<String>,
    },
    /// Says how a talk went, while it lasts or afterwards.
    Outcome {
        /// Call id.
        call: String,
        /// One of the site's, such as `complaint/late delivery`.
        outcome: String,
        /// As in `note`; `null` leaves the note as it is.
        #[serde(default)]
        note: Option<String>,
    },
    /// Writes the note on a call, in the place of the one before. It may be sent with each key: texts that
    /// follow within two seconds are stored together.
    Note {
        /// Call id.
        call: String,
        /// The whole note.
        text: String,
    },
    /// Notes how the customer has answered the offer on the card, in the place of the answer before.
    Offer {
        /// Call id.
        call: String,
        /// `taken` or `declined`.
        result: String,
    },
    /// Notes which way a talk took through the script on the screen, in the place of the way before.
    Script {
        /// Call id.
        call: String,
        /// The script.
        script: String,
        /// All answers chosen so far, from the first step of the script on. An empty list takes the way back.
        #[serde(default)]
        answers: Vec<String>,
    },
    /// Says all that there is to say when a talk is over. Either everything is written, or nothing.
    EndTalk {
        /// Call id.
        call: String,
        /// As in `outcome`.
        #[serde(default)]
        outcome: Option<String>,
        /// The whole note on the call; `null` leaves it as it is.
        #[serde(default)]
        note: Option<String>,
        /// The answer to the offer on the card: `taken` or `declined`.
        #[serde(default)]
        offer: Option<String>,
        /// A case that is opened or changed.
        #[serde(default)]
        case: Option<Box<CaseWish>>,
        /// The next call with the customer, for a campaign.
        #[serde(default)]
        next: Option<Box<NextCall>>,
        /// False if wrap-up goes on. With an agent's token it ends otherwise.
        #[serde(default)]
        done: Option<bool>,
        /// True to keep `case` and `next` for the agent's screen while they are being written, in the place of those
        /// before. They are written with the end of the talk, or when wrap-up ends without that. Nothing else may be
        /// there then.
        #[serde(default)]
        draft: Option<bool>,
    },
    /// Writes down the answer of a customer to the question for a key field that was missing. With the field `name`, an
    /// unknown caller becomes a customer, as long as the call lasts.
    KeyField {
        /// The call, which may be over.
        call: String,
        /// The name of the field.
        field: String,
        /// The answer.
        value: String,
    },
    /// Says that the customer has confirmed the value of a key field, as `unconfirmed` in the standing lists them.
    Confirm {
        /// The call, which may be over.
        call: String,
        /// The name of the field.
        field: String,
    },
    /// Writes down in a talk something that the customer may buy. It becomes a record of the kind `lead`, and an unknown
    /// caller a customer. Absent fields stay as they are; an empty text removes one, and with the last one the lead.
    Lead {
        /// The call, which may be over.
        call: String,
        /// How serious it is: a word of the site, such as `warm`.
        #[serde(default)]
        interest: Option<String>,
        /// The id of the product.
        #[serde(default)]
        product: Option<String>,
        /// A note.
        #[serde(default)]
        note: Option<String>,
        /// The day on which somebody is to go on with it, or in how many days. It is on the list of `owner` then.
        #[serde(default)]
        next: Option<String>,
        /// The agent who is to do so; with `next` the one whose talk it is, unless given.
        #[serde(default)]
        owner: Option<String>,
    },
    /// Calls the customer of a lead that is on the list of the agent: the phone of the agent rings first.
    LeadCall {
        /// The id of the lead.
        lead: String,
    },
    /// Counts that somebody has opened the answer to a usual question.
    FaqOpened {
        /// The question, as the site has it.
        question: String,
    },
    /// Calls the customer who waits for a case: the phone of the agent rings first. The case names the call.
    CaseCall {
        /// Case id.
        case: String,
    },
    /// Lengthens the wrap-up of an agent.
    WrapUpMore {
        /// Agent id.
        agent: String,
        /// Milliseconds.
        ms: u64,
    },
    /// Ends the wrap-up of an agent, if it is not over. A pause that was to follow begins.
    WrapUpDone {
        /// Agent id.
        agent: String,
    },
    /// An agent calls for a supervisor.
    Help {
        /// Agent id.
        agent: String,
        /// A sentence about the reason.
        #[serde(default)]
        text: Option<String>,
    },
    /// Somebody looks after an agent who has called for help.
    HelpSeen {
        /// Agent id.
        agent: String,
    },
    /// An agent takes the next task of a campaign: the phone of the agent rings, and then the customer is called.
    TaskNext {
        /// Agent id.
        agent: String,
        /// Only from this campaign.
        #[serde(default)]
        campaign: Option<String>,
    },
    /// Notes when the customer of a campaign wants to be called again.
    TaskAgain {
        /// The call for the campaign, which may be over.
        call: String,
        /// The time: RFC 3339, or a day or time of the tenant's time zone.
        at: String,
        /// True if anybody may call then, and not first the agent whose token it is.
        #[serde(default)]
        anybody: bool,
    },
    /// The party outside does not want to be called for campaigns any more.
    OptOut {
        /// The call in which the party has said so, which may be over.
        call: String,
    },
    /// Sends a message to the screen of an agent. It answers a call for help.
    Message {
        /// Agent id.
        agent: String,
        /// The message.
        text: String,
    },
}

/// The outcome of a command.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct CommandOutcome {
    /// The id of the command.
    pub id: String,
    /// `done` or `refused`.
    pub outcome: String,
    /// Why it was refused.
    pub error: Option<Problem>,
    /// The call that it has begun.
    #[serde(default)]
    pub call: Option<String>,
    /// True if the change begins when the agent's call or wrap-up is over; left out otherwise.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub later: bool,
}

/// An error; its code has a page in `docs/errors`.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Problem {
    /// Code, such as `SW0123`.
    pub code: String,
    /// The fault, in words.
    pub what: String,
    /// Place of the fault: file and line, header, field.
    #[serde(rename = "where")]
    pub place: Option<String>,
    /// The next step for the operator.
    pub next: Option<String>,
}

/// The body of every error answer.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct ErrorBody {
    /// The error.
    pub error: Problem,
}

/// The overview for supervisors. The exchange computes it, so that every program shows the same.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Overview {
    /// Time of the answer.
    pub at: String,
    /// Live calls.
    pub calls: u64,
    /// Registered contacts.
    pub registrations: u64,
    /// Callers waiting over all queues.
    pub waiting: u64,
    /// Longest wait over all queues.
    pub longest_wait_ms: u64,
    /// Agents by state.
    pub agents: std::collections::BTreeMap<String, u64>,
    /// Figures of every queue.
    pub figures: Vec<Figures>,
    /// Figures of everything together.
    #[serde(default)]
    pub total: Box<Figures>,
    /// Alarms in force, worst first.
    pub alarms: Vec<Alarm>,
    /// Reasons for a pause, in the order of the site. If there are any, a pause needs one.
    #[serde(default)]
    pub pause_reasons: Vec<String>,
}
