//! Wire types of the HTTP and WebSocket API, version 1.
//!
//! The console, the CLI and integrations see only these objects. Times are RFC 3339 UTC with milliseconds (`…_at`),
//! durations are integer milliseconds (`…_ms`), ids are strings with a prefix, and an absent value is `null`. Fields
//! may be added; none changes its name or meaning.
//!
//! Some names therefore differ from the standard term. The rejection texts of `apply` are hashed and cannot change
//! either, so `wording.txt` rewords them for users.
//!
//! | Fixed name | Standard term | Found in |
//! |---|---|---|
//! | `board` | dashboard | API |
//! | `copy`, `copies` | CRM sync | API |
//! | `extra_s` | DST offset | phone templates |
//! | `figures` | statistics | API |
//! | `look-up`, `look_up` | data dip | API, metrics |
//! | `messages` | voicemail retrieval code | phone templates |
//! | `optout` | do-not-call entry | API |
//! | `picture` | image upload | chat API |
//! | `return_s` | parking timeout | site file |
//! | `set_aside` | quarantined message | API |
//! | `sound` | audio | API, metrics |
//! | `surplus_allowed` | overdial budget | API |
//! | `takeover` | failover | site file |
//! | `unreached` | abandoned caller who was not called back | API |
//! | `unwritten` | CRM write-back outbox | API |
//! | `visit` | queue entry | reporting tables |
//! | `waits`, `goes_on`, `gone` | pending, in progress, erased | API, states of an erasure |

#![warn(missing_docs)]

mod access;
mod actors;
mod alarms;
mod appointments;
mod blocklist;
mod business_hours;
mod ca;
mod call_control;
mod call_segments;
mod campaign_results;
mod campaigns;
mod cases;
mod cdr_pages;
mod changes;
mod clock;
mod consistency;
mod conversations;
mod counted_events;
mod customer_columns;
mod customers;
mod dashboard;
mod dead_letters;
mod desktop;
mod desktop_lists;
mod dialer;
mod erasures;
mod faxes;
mod follow_me;
mod idempotency;
mod import_runs;
mod import_validation;
mod jobs;
mod ladder;
mod lead_lists;
mod limits;
mod live;
mod live_changes;
mod mailboxes;
pub mod name_match;
mod network;
mod nodes;
pub mod ops;
mod outages;
mod phones;
mod portal;
mod quality;
mod recordings;
mod records;
mod replay;
mod reporting_replicas;
mod restore_hold;
mod reviews;
mod route_tests;
mod routing_explanations;
mod search;
mod secure_dtmf;
mod segmentation;
mod site_edits;
mod site_preview;
pub mod site_spelling;
mod sites;
mod sql_queries;
mod statements;
mod statistics;
mod targets;
mod training;
mod transcripts;
mod transfers;
mod trunk_test;
mod trunks;
mod tts;
mod users;
mod wording;
mod workforce_planning;

use serde::{Deserialize, Serialize};
pub use strowger_types::api_ids::*;
use utoipa::ToSchema;

pub use self::access::{AdminToken, AuditEntry, AuditRecord, NewToken, REASON_HEADER, Token, TokenRequest};
pub use self::actors::Actor;
pub use self::alarms::Alarm;
pub use self::appointments::{
    Appointment, AppointmentEdit, AppointmentPage, AppointmentSlot, NewAppointment, NewVisit, Station,
};
pub use self::blocklist::{BlockedCaller, NewBlock};
pub use self::business_hours::{Hours, HoursDay, HoursTime};
pub use self::ca::{CaBundle, CaCertificate, CaNode, CaRotation, CaStatus, CaStepOptions};
pub use self::call_control::{
    CallConferenceRequest, CallDataRequest, CallDtmfRequest, CallMonitorRequest, CallParkRequest, CallRecordRequest,
    CallRedirectRequest, CallResult, CallTransferRequest, NewCall,
};
pub use self::call_segments::{CallMonitor, Exit, Party, Segment};
pub use self::campaign_results::{
    AnswerCount, CampaignResults, PercentEstimate, TaskConversion, TaskResponse, VariantResult,
};
pub use self::campaigns::{
    Campaign, CampaignCallerId, CampaignDryRun, CampaignMatch, CampaignRun, CreateTaskRequest, DeskCampaign,
    DeskCampaignLead, DeskLeadChoice, DeskTask, DeskTasks, NextCall, OptOut, OptOutRequest, Task, TaskAttempt,
    TaskDecision, TaskEdit, TaskLine, TaskPage, TaskPreview, TaskUpload, TasksImported,
};
pub use self::cases::{
    Case, CaseActionRun, CaseCount, CaseCounts, CaseDay, CaseKind, CaseNote, CasePage, CaseRequest, CaseStep,
};
pub use self::cdr_pages::{CdrPage, SiteReport, SiteTopic};
pub use self::changes::{ChangePage, ChangedObject};
pub use self::clock::{ClusterClock, DateConfirmation};
pub use self::consistency::{LOG_INDEX_HEADER, PREFER_LOCAL_READ, STALE_HEADER};
pub use self::conversations::{
    AgentInbox, ChatPresence, ChatTyping, Conversation, ConversationBulk, ConversationBulkItem, ConversationBulkResult,
    ConversationCommand, ConversationDraft, ConversationMessage, InboxNotice, MailboxImport, MessageAttachment,
    MessageProblem, NewConversation, NewConversationDraft, NewConversationMessage, ReplyDefaults,
};
pub use self::counted_events::CountedEvent;
pub use self::customer_columns::{customer_column, split_values};
pub use self::customers::{
    ConfirmedField, Customer, CustomerDetails, CustomerImport, CustomerLine, CustomerMerge, CustomerPatch,
    CustomerProfile, CustomerReject, CustomerSync, CustomerUpload, Interaction, MergeConflict, MergeRequest,
    PendingWriteBack, ScreenPopTest,
};
pub use self::dashboard::{
    AbandonedCaller, Dashboard, DashboardAgent, DashboardCall, DashboardCaller, DashboardChannel, DashboardQueue,
    DashboardStats, DashboardTrend,
};
pub use self::dead_letters::DeadLetter;
pub use self::desktop::{
    CallNote, CallOffer, CallScriptPath, CallSummary, Desk, DeskCall, DeskCandidate, DeskChoice, DeskClient,
    DeskContact, DeskDraft, DeskField, DeskHelp, DeskLead, DeskLiveCall, DeskMessage, DeskOutcome, DeskOutcomes,
    DeskParty, DeskPhone, DeskProduct, DeskQueue, DeskRecord, DeskScreenPop, DeskScript, DeskStep, DeskToday,
    DeskUnanswered, DeskWrapUp, DueLead, Faq, FieldSkipRequest, RequiredField, SelectedOutcome, SkippedFields,
};
pub use self::desktop_lists::{
    DeskConsult, DeskDestination, DeskDirectory, DeskHistoricalCall, DeskHistory, DeskInteraction, DeskMatch,
    DeskMatches, DeskParticipant,
};
pub use self::dialer::{Compliance, Dialer};
pub use self::erasures::{ErasedTable, Erasure, ErasureBackup, ErasureNode, ErasurePreview, ErasureRequest};
pub use self::faxes::{FAX_FILE_BYTES_MAX, Fax, FaxLine};
pub use self::follow_me::FollowMe;
pub use self::idempotency::{
    IDEMPOTENCY_KEY_BYTES, IDEMPOTENCY_KEY_HEADER, IDEMPOTENCY_WINDOW_HEADER, IDEMPOTENT_REPLAYED_HEADER,
};
pub use self::import_runs::{ImportRun, SkippedRow};
pub use self::import_validation::ImportCheck;
pub use self::jobs::{Job, JobFilter, JobQueue, JobsChanged};
pub use self::ladder::{Ladder, LadderStep, SipTrace};
pub use self::lead_lists::{
    LeadImportUndo, LeadList, LeadListEdit, LeadRequest, LeadTreatment, RecycleRequest, TaskLead,
};
pub use self::limits::{Ban, Limit, LimitReport, LimitedCall, ManualBan, NewBan};
pub use self::live::{Agent, AgentParty, Call, Leg, Queue, QueueMembership, Registration};
pub use self::live_changes::{LiveChanges, LiveList, RemovedRow};
pub use self::mailboxes::{ForwardVoicemail, Mailbox, VoicemailMessage};
pub use self::network::{CertificateUpload, IceServer, InstalledCertificate};
pub use self::nodes::{AudioGap, Cluster, ContinuousBackup, Invitation, Node, NodeUsage, ServiceAddress, Zone};
pub use self::outages::{NewOutage, OUTAGE_FILE_BYTES_MAX, Outage, OutageFile};
pub use self::phones::{Phone, PhoneImport, PhoneRequest, PhoneResync, PhoneWebPassword, PhonesImported};
pub use self::portal::{Portal, PortalCall};
pub use self::quality::{CallAudioQuality, Quality};
pub use self::recordings::{
    DAMAGED_MS_HEADER, LegalHoldRequest, Recording, RecordingGap, RecordingLink, RecordingReview,
    RecordingReviewRequest,
};
pub use self::records::{
    HistoricalChange, HistoricalVersion, Kind, KindField, Record, RecordLine, RecordPatch, RecordRequest, RecordUpload,
    record_warning,
};
pub use self::replay::{Replay, ReplayAgent, ReplayContact, ReplayWait};
pub use self::reporting_replicas::{ReportingCopy, ReportingRebuild};
pub use self::restore_hold::RestoreHold;
pub use self::reviews::{
    CalibrationResult, NewEvaluation, NewReview, NewReviewComment, NewReviewReply, QualityContext, QualityScores,
    ReviewComment, ReviewDetail, ReviewEvaluation, ReviewReply, ReviewSummary, Scorecard, ScorecardCriterion,
};
pub use self::route_tests::{FlowTest, FlowTestStep, LookupTest, RouteTest, RouteTrunk};
pub use self::routing_explanations::{CallExplanation, EligibleAgent, ExcludedAgent, Explanation};
pub use self::search::{SearchHit, SearchKind, SearchPage};
pub use self::secure_dtmf::{DeskSecureCapture, SecureCaptureResult};
pub use self::segmentation::{
    AnsweredOffer, ComputedProfile, ComputedValue, CustomerOffer, CustomerSegment, CustomerSegments, CustomerValue,
    MissingCount, MissingField, SalesFunnel, SegmentMatch, SegmentName, SegmentPreview, SegmentationRun,
};
pub use self::site_edits::{
    EditOp, NewTemporaryAssignment, SiteEdit, SiteEdits, SiteKeyInfo, SiteObject, SiteObjects, SiteSection, is_sentence,
};
pub use self::site_preview::{PreviewCall, PreviewQueue, PreviewReroute, PreviewResult, PreviewVariant, SitePreview};
pub use self::sites::{
    ExtensionImport, ExtensionsImported, GeneratedSecret, PROMPT_SET_AUDIO_SUFFIXES, PROMPT_SET_TEXT_FILES,
    SITE_FILE_KEYS, SITE_LANGUAGES, SITE_SECRET_KEYS, SiteChange, SiteUpload, SiteVersion, ffmpeg_command,
    is_prompt_set_file, prompt_set_files,
};
pub use self::sql_queries::{
    QueryResult, SQL_BYTES_MAX, SavedReport, SavedReportQuery, SqlColumn, SqlQuery, SqlSchemaQuery, SqlTable,
};
pub use self::statements::{Statement, StatementChange, StatementCharge, StatementMetric};
pub use self::statistics::{CallStats, OutcomeCount, PauseTime, Report, STAT_DEFINITIONS, StatDefinition, WaitBucket};
pub use self::targets::{Canary, CanaryResult, KpiTarget, TargetDay};
pub use self::training::{NewTrainingCall, TrainingCall, TrainingTotals};
pub use self::transcripts::{
    ContactSummary, DraftRating, SummaryCorrection, Transcript, TranscriptPage, TranscriptSegment,
};
pub use self::transfers::{FailedForward, Transfer};
pub use self::trunk_test::{TrunkCheck, TrunkTest, TrunkTestRequest};
pub use self::trunks::{Destination, Trunk};
pub use self::tts::{SITE_TTS_PREFIX, TtsPreviewRequest};
pub use self::users::{
    AcceptInvitation, AgentPin, LoginRequest, LoginSession, NewUser, PasswordChange, SessionToken, TotpChange, TotpKey,
    User, UserEdit, UserInvitation,
};
pub use self::wording::reword;
pub use self::workforce_planning::{
    Adherence, Backtest, CallVolume, Coverage, CoverageInterval, Forecast, NewShift, Shift, ShiftImport, ShiftsImported,
};

/// A call detail record.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Cdr {
    /// `cdr_…`.
    pub id: CdrId,
    /// Pagination cursor; pass it as `after`.
    pub cursor: String,
    /// The call.
    pub call: CallId,
    /// Calling number.
    pub from: String,
    /// Called number.
    pub to: String,
    /// `in`, `out`, `internal`, or `through` for an inbound call routed to an external number.
    #[serde(default)]
    pub direction: String,
    /// `person`, `mailbox` (voicemail) or `exchange` (IVR, announcement or feature code); `null` if unanswered.
    #[serde(default)]
    pub answered_by: Option<String>,
    /// When the call arrived.
    pub started_at: Timestamp,
    /// When it entered the queue; for a transferred call, the first one.
    pub queued_at: Option<Timestamp>,
    /// When the called party or an agent first answered.
    pub answered_at: Option<Timestamp>,
    /// When it ended.
    pub ended_at: Timestamp,
    /// From `queued_at` to the answer in that queue, or to the end.
    pub wait_ms: Option<u64>,
    /// Total wait in all queues, including overflow and transfers.
    #[serde(default)]
    pub total_wait_ms: u64,
    /// From the answer to the end.
    pub talk_ms: u64,
    /// The time connected on `trunk`, including IVR, queue and hold time. This is what the carrier bills.
    #[serde(default)]
    pub trunk_ms: u64,
    /// Agent wrap-up time so far.
    #[serde(default)]
    pub wrap_ms: u64,
    /// Queue.
    pub queue: Option<String>,
    /// The agent who answered in the last queue; without a queue, who placed or answered the call.
    pub agent: Option<String>,
    /// Outbound trunk, or otherwise the inbound trunk.
    #[serde(default)]
    pub trunk: Option<String>,
    /// Customer at the other end.
    pub customer: Option<CustomerId>,
    /// Customer name, for a single CDR and in lists of recent ones; omitted from exports.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
    /// Node that owned the call.
    pub node: Option<NodeId>,
    /// `answered`, `abandoned`, `busy`, `no_answer`, `rejected`, `failed`, `overflowed`,
    /// `callback_taken`, `node_lost` or `self_service`.
    pub disposition: String,
    /// For a campaign call: `answered`, `busy`, `no_answer`, `machine`, `invalid_number`, `cancelled`, `abandoned`, `rejected` or `failed`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub dial_result: Option<String>,
    /// Final SIP status towards the caller; 200 once the call was answered, even by a queue or IVR.
    pub sip_status: Option<u16>,
    /// Why the last trunk tried did not connect the call, such as `trunk telco responded 403 Forbidden`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub trunk_failure: Option<String>,
    /// Q.850 cause.
    pub q850: Option<u16>,
    /// Callback id, if this call was a callback attempt.
    #[serde(default)]
    pub callback: Option<CallId>,
    /// Queue overflows and exits, oldest first.
    #[serde(default)]
    pub exits: Vec<Exit>,
    /// Requested transfers, oldest first.
    #[serde(default)]
    pub transfers: Vec<Transfer>,
    /// Failed call forwards, oldest first.
    #[serde(rename = "not_forwarded", default)]
    pub failed_forwards: Vec<FailedForward>,
    /// Call segments, in start order.
    #[serde(default)]
    pub segments: Vec<Segment>,
    /// The call that one of the parties moved to.
    #[serde(default)]
    pub joined: Option<String>,
    /// Its recordings.
    #[serde(default)]
    pub recordings: Vec<RecordingId>,
    /// True if the caller opted out of recording, or a party joined from a call that must not be recorded.
    #[serde(default)]
    pub recording_refused: bool,
    /// IVR input, lookup results, diversion and STIR/SHAKEN details, by variable name.
    #[serde(default)]
    pub call_data: std::collections::BTreeMap<String, String>,
    /// Post-call survey answers.
    #[serde(default)]
    pub survey: std::collections::BTreeMap<String, String>,
    /// Agent outcomes and notes, which may still change.
    #[serde(flatten)]
    pub summary: CallSummary,
    /// The client it was handled for.
    #[serde(default)]
    pub client: Option<String>,
    /// Its contributions to statistics.
    #[serde(default)]
    pub counted: Vec<CountedEvent>,
    /// Audio quality.
    #[serde(flatten)]
    pub audio_quality: CallAudioQuality,
    /// Every leg the call ever had.
    pub legs: Vec<Leg>,
}

/// An extension.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct ExtensionInfo {
    /// Number.
    pub extension: String,
    /// Internal caller ID name; `null` if not configured.
    #[serde(default)]
    pub name: Option<String>,
    /// True when it was imported and is not in the site file.
    pub imported: bool,
    /// Contact URI of a static device, which does not register.
    pub contact: Option<String>,
    /// Number of phones registered now.
    pub registrations: u64,
    /// Agents at this extension.
    pub agents: Vec<String>,
    /// Numbers to which calls are forwarded, by `always`, `busy`, `no_answer` and `unreachable`.
    #[serde(default)]
    pub forwards: std::collections::BTreeMap<String, String>,
    /// Ring timeout before forwarding on no answer; `null` if that is not set.
    #[serde(default)]
    pub no_answer_ms: Option<u64>,
    /// True if DND is on: callers get busy, but queues still offer calls.
    #[serde(default)]
    pub do_not_disturb: bool,
    /// Follow Me; `null` if it has never been set.
    #[serde(default)]
    pub follow_me: Option<FollowMe>,
    /// The latest recent rejection of one of its phones, such as a wrong password, with its age and source address.
    #[serde(rename = "refused", default)]
    pub last_rejection: Option<String>,
}

/// A queued callback.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Callback {
    /// Id of the call in which it was requested. Callback attempts refer to this id.
    pub id: CallId,
    /// Queue.
    pub queue: String,
    /// Number to call.
    pub number: String,
    /// Customer name, or caller ID name.
    #[serde(default)]
    pub name: Option<String>,
    /// The DID the customer dialled, used as caller ID for the callback.
    pub to: String,
    /// `waiting`, `closed` (outside callback hours), `offered` (ringing the agent first), `dialling`, `resting`
    /// (between attempts) or `suspended`.
    pub state: String,
    /// When it was requested.
    #[serde(rename = "taken_at")]
    pub requested_at: Timestamp,
    /// Start of the customer's wait.
    pub since: Timestamp,
    /// Attempts started.
    pub attempts: u64,
    /// Earliest next attempt: after the retry delay, or when callback hours next open.
    pub next_at: Option<Timestamp>,
    /// The attempt in progress, or the call offered to an agent.
    pub call: Option<CallId>,
    /// The reserved or ringing agent.
    pub agent: Option<String>,
    /// The customer.
    pub customer: Option<CustomerId>,
}

/// An event in the event stream.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Event {
    /// Stream cursor; connect with `from=CURSOR` to resume after it.
    pub cursor: String,
    /// When it was committed.
    pub at: Timestamp,
    /// Type, such as `call.arrived`, `call.bridged`, `agent.state`, `node.down`, `command.outcome`.
    #[serde(rename = "type")]
    pub kind: String,
    /// Id of the call, agent, node or other entity.
    pub entity: String,
    /// Fields specific to the event type.
    #[serde(flatten)]
    pub fields: serde_json::Map<String, serde_json::Value>,
}

/// A command.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Command {
    /// Client-chosen correlation id, returned in the result and its event.
    pub id: String,
    /// The action to carry out.
    #[serde(flatten)]
    pub action: Action,
}

/// The operation of a `call_leg` command.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum LegAction {
    /// Auto-answers the ringing phone. Not available to supervisors.
    Answer,
    /// The leg's party puts the others on hold.
    Hold,
    /// The leg's party resumes the call.
    Resume,
    /// Hangs up the leg, or declines it while it rings.
    Hangup,
}

/// The action of a command. New types may be added.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(tag = "type", rename_all = "snake_case")]
pub enum Action {
    /// Signs an agent in, at `extension` when given.
    AgentSignIn {
        /// Agent id.
        agent: String,
        /// Extension to sign in at.
        extension: Option<String>,
    },
    /// Logs an agent in to one queue, signing in if needed. A queue that the agent does not serve gets a 24-hour
    /// temporary assignment.
    QueueJoin {
        /// Agent id.
        agent: String,
        /// Queue name.
        queue: String,
        /// Ready agents with a lower penalty get offers first.
        #[serde(default)]
        penalty: u32,
        /// Joins paused.
        #[serde(default)]
        paused: bool,
        /// Reason code of the pause; defaults to the first one configured.
        reason: Option<String>,
        /// The `Interface` that AMI reports.
        interface: Option<String>,
        /// The `StateInterface` that AMI reports.
        state_interface: Option<String>,
        /// The `MemberName` that AMI reports.
        member_name: Option<String>,
    },
    /// Logs an agent out of one queue, and ends a temporary assignment to it. Leaving the last queue signs the agent
    /// out.
    QueueLeave {
        /// Agent id.
        agent: String,
        /// Queue name.
        queue: String,
    },
    /// Pauses or unpauses an agent in a queue.
    QueuePause {
        /// Agent id.
        agent: String,
        /// Queue name; by default, all that the agent has joined.
        queue: Option<String>,
        /// False unpauses.
        paused: bool,
        /// Reason code of the pause; defaults to the first one configured.
        reason: Option<String>,
    },
    /// Sets an agent's penalty in a queue, until logout.
    QueuePenalty {
        /// Agent id.
        agent: String,
        /// Queue name; by default, all that the agent has joined.
        queue: Option<String>,
        /// Ready agents with a lower penalty get offers first.
        penalty: u32,
    },
    /// Resets the counters that AMI reports for a queue. Statistics and reports are unaffected.
    QueueReset {
        /// Queue name.
        queue: String,
    },
    /// Sends a `UserEvent` to the unscoped AMI clients of all nodes.
    UserEvent {
        /// Event name.
        name: String,
        /// Further headers, each as `Name: value`.
        #[serde(default)]
        headers: Vec<String>,
    },
    /// Signs an agent out; an active call continues.
    AgentSignOut {
        /// Agent id.
        agent: String,
    },
    /// Sets an agent to Not ready.
    AgentPause {
        /// Agent id.
        agent: String,
        /// Reason code; empty for the first configured one.
        reason: String,
    },
    /// Sets an agent to Ready, ending Not ready or wrap-up.
    AgentReady {
        /// Agent id.
        agent: String,
    },
    /// Starts wrap-up, immediately or after the current call. It lasts until another state is set, at most an hour.
    ///
    /// After a queue or campaign call, it counts as that call's wrap-up time. Otherwise it belongs to no call, and
    /// clears the desktop's last caller.
    AgentWrapUp {
        /// Agent id.
        agent: String,
    },
    /// Ends a queued call's `route_wait_s`, so that it is offered to agents.
    CallDistribute {
        /// Call id.
        call: String,
        /// Up to 200 agents with their scores, as from a predictive model. The call is offered to the eligible, ready
        /// agent with the highest score. If there is none, the queue's strategy applies.
        #[serde(default, skip_serializing_if = "std::collections::BTreeMap::is_empty")]
        scores: std::collections::BTreeMap<String, f64>,
    },
    /// Extends an agent's wrap-up.
    AgentExtendWrapUp {
        /// Agent id.
        agent: String,
        /// Seconds.
        by_s: u64,
    },
    /// Sets a queued call's priority, which is added to the queue weight and wait time score.
    CallPrioritize {
        /// Call id.
        call: String,
        /// The priority.
        weight: i64,
    },
    /// Reserves a queued call for a preferred agent, for as long as the queue allows.
    CallPrefer {
        /// Call id.
        call: String,
        /// Agent id.
        agent: String,
    },
    /// Click-to-dial: rings the extension, then dials the number.
    CallDial {
        /// Calling extension.
        extension: String,
        /// The number, as dialled from that extension.
        to: String,
        /// Requests auto-answer from the extension's phones.
        #[serde(default)]
        auto_answer: bool,
        /// Initial call data.
        #[serde(default, skip_serializing_if = "std::collections::BTreeMap::is_empty")]
        data: std::collections::BTreeMap<String, String>,
        /// Caller ID: one of the site's public numbers. Defaults to that of the extension and trunk.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        caller_id: Option<String>,
        /// Calls the external number first. The calling side may then also be the number of a queue, ring group or IVR.
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        customer_first: bool,
        /// Ring timeout of the first party, up to the default of 60,000.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        timeout_ms: Option<u64>,
    },
    /// Sends a queued, ringing, IVR or bot call to another destination. A connected call is blind-transferred.
    CallRedirect {
        /// Call id.
        call: String,
        /// An extension, a number of the site or `queue:NAME`.
        to: String,
    },
    /// Sends DTMF.
    CallDtmf {
        /// Call id.
        call: String,
        /// Up to 64 of `0-9*#A-D`, and `w` for a pause of 500 ms.
        digits: String,
        /// Leg id; defaults to the remote party.
        #[serde(default)]
        leg: Option<String>,
        /// Duration of each digit, 40 to 2,000. Default 100.
        #[serde(default)]
        duration_ms: Option<u32>,
        /// Handles the digits as if that party had pressed them, so that an IVR or bot gets them. Needs an unscoped token.
        #[serde(default)]
        receive: bool,
    },
    /// Sets call data. An empty value removes its variable.
    CallData {
        /// Call id.
        call: String,
        /// Variables by name.
        #[serde(default)]
        data: std::collections::BTreeMap<String, String>,
    },
    /// Hangs up a call. An agent token disconnects only the agent; other parties may stay connected.
    CallHangup {
        /// Call id.
        call: String,
    },
    /// Starts a blind or attended transfer.
    CallTransfer {
        /// Call id.
        call: String,
        /// Transfer destination.
        to: String,
        /// Transferring extension; `null` prefers the called party. An agent token transfers as that agent.
        by: Option<String>,
        /// Attended transfer: consult the destination while the other party is on hold. `call_complete` or hanging
        /// up completes it; `call_reconnect` cancels it.
        #[serde(default)]
        consult: bool,
    },
    /// Completes an attended transfer, even if the destination is still ringing.
    CallComplete {
        /// Call id.
        call: String,
    },
    /// Cancels a consult or secure DTMF capture and reconnects the original parties.
    CallReconnect {
        /// Call id.
        call: String,
    },
    /// Adds a party to a call, making it a conference.
    CallJoin {
        /// Call id.
        call: String,
        /// Number to dial and add; `null` merges the consulted party.
        #[serde(default)]
        to: Option<String>,
        /// Extension whose dialling permissions apply; `null` prefers the called party. An agent token acts as that
        /// agent.
        #[serde(default)]
        by: Option<String>,
    },
    /// Rings a supervisor's phone to monitor a call, or changes the monitoring mode.
    #[serde(rename = "call_listen")]
    CallMonitor {
        /// Call id.
        call: String,
        /// The extension of the supervisor's phone.
        at: String,
        /// `listen` (silent monitoring, the default), `whisper` (only the agent hears the supervisor), `join`
        /// (barge) or `take_over` (disconnects the agent).
        #[serde(default)]
        mode: Option<String>,
        /// The leg of the agent or extension that hears a whisper. By default, the call's current agent.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        whisper_to: Option<String>,
    },
    /// Starts, resumes or pauses call recording.
    CallRecord {
        /// Call id.
        call: String,
        /// True to record, false to pause.
        on: bool,
    },
    /// Parks a call.
    CallPark {
        /// Call id.
        call: String,
        /// Parking slot; `null` for the first free one.
        #[serde(rename = "place")]
        slot: Option<String>,
        /// As in `call_transfer`.
        by: Option<String>,
    },
    /// Links an active call to a customer.
    CallCustomer {
        /// Call id.
        call: String,
        /// Customer id; `null` for an unidentified customer.
        customer: Option<String>,
    },
    /// Drains a node: stops new calls and moves its service addresses as they become idle.
    NodeDrain {
        /// Node.
        node: String,
    },
    /// Returns a draining node to service.
    NodeUndrain {
        /// Node.
        node: String,
    },
    /// Permanently removes a node from the cluster.
    NodeRemove {
        /// Node.
        node: String,
        /// Removes it even if the remaining nodes lack attachments.
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        force: bool,
    },
    /// Temporarily overrides business hours.
    ///
    /// Emits `hours.override`, whose `state` is `open`, `closed` or `as_scheduled`.
    HoursOverride {
        /// Schedule name.
        hours: String,
        /// True to open, false to close; `null` clears the override.
        open: Option<bool>,
        /// Duration in seconds; required to open or close.
        for_s: Option<u64>,
    },
    /// Schedules a callback for an abandoned call.
    #[serde(rename = "callback_take")]
    CallbackSchedule {
        /// Id from the list of abandoned callers.
        caller: String,
    },
    /// Disables or enables a trunk for outbound calls.
    #[serde(rename = "trunk_use")]
    TrunkEnable {
        /// The trunk.
        trunk: String,
        /// True to enable.
        on: bool,
    },
    /// Cancels a callback and any attempt in progress.
    CallbackCancel {
        /// Callback id.
        callback: String,
    },
    /// Sets call forwarding. An omitted destination is unchanged; an empty one is cleared.
    ExtensionForward {
        /// Extension.
        extension: String,
        /// Clears all forwards not specified.
        #[serde(rename = "anew", default)]
        replace: bool,
        /// Unconditional forwarding destination.
        always: Option<String>,
        /// Destination when busy.
        busy: Option<String>,
        /// Destination on no answer.
        no_answer: Option<String>,
        /// Destination when unreachable.
        unreachable: Option<String>,
        /// No-answer timeout in seconds.
        no_answer_s: Option<u64>,
    },
    /// Sets Follow Me. Omitted settings are unchanged.
    ExtensionFollowMe {
        /// Extension.
        extension: String,
        /// Turns it on or off. If omitted, `numbers` turns it on, and an empty list turns it off.
        enabled: Option<bool>,
        /// Up to 5 external numbers or extensions.
        numbers: Option<Vec<String>>,
        /// Seconds for which the extension's own phones ring alone, 0 to 60.
        delay_s: Option<u64>,
        /// Seconds for which the numbers ring, 5 to 120.
        ring_s: Option<u64>,
        /// Whether external numbers must press 1 to accept.
        confirm: Option<bool>,
    },
    /// Sets do not disturb (DND) for an extension.
    ExtensionDnd {
        /// Extension.
        extension: String,
        /// True to enable DND.
        on: bool,
    },
    /// Answers a ringing call on the authenticated agent's phone, using auto-answer.
    Answer {
        /// Call id.
        call: String,
    },
    /// Declines a call ringing for the authenticated agent. A queue call is offered to the next agent; any other
    /// call gets busy treatment.
    Decline {
        /// Call id.
        call: String,
    },
    /// Puts a call on hold, as the authenticated agent or the called party.
    Hold {
        /// Call id.
        call: String,
    },
    /// Resumes a held call.
    Resume {
        /// Call id.
        call: String,
    },
    /// Controls one leg of a call. Agents control only their own.
    ///
    /// Hanging up a ringing leg declines it; in a conference, the other parties stay connected. `answer` needs the same
    /// token as `auto_answer`, and is how a scoped token with that grant answers.
    CallLeg {
        /// Call id.
        call: String,
        /// Leg id.
        leg: String,
        /// The operation.
        action: LegAction,
    },
    /// Completes an attended transfer whose consult is a separate call.
    CallConnect {
        /// Id of the held call.
        call: String,
        /// Id of the consult call.
        consult: String,
        /// The transferor's extension, which is a party of both calls.
        extension: String,
    },
    /// Starts secure DTMF capture: the other party's digits are masked and never stored. `call_reconnect` cancels
    /// it.
    #[serde(rename = "call_secret")]
    CallSecureDtmf {
        /// Call id.
        call: String,
        /// Name of the `[[secret]]`; may be `null` if only one is configured.
        #[serde(default)]
        secret: Option<String>,
    },
    /// Sets the outcome (disposition code), during or after a call.
    Outcome {
        /// Call id.
        call: String,
        /// A configured outcome, such as `complaint/late delivery`.
        outcome: String,
        /// As in `note`; `null` leaves the note as it is.
        #[serde(default)]
        note: Option<String>,
    },
    /// Replaces the call note. It may be sent on every keystroke: updates within two seconds are coalesced.
    Note {
        /// Call id.
        call: String,
        /// The whole note.
        text: String,
    },
    /// Sets or replaces the customer's response to the sales offer.
    Offer {
        /// Call id.
        call: String,
        /// `taken` or `declined`.
        result: String,
    },
    /// Sets or replaces the path taken through an agent script.
    Script {
        /// Call id.
        call: String,
        /// The script.
        script: String,
        /// All answers so far, up to 30, in step order. An empty list clears the path.
        #[serde(default)]
        answers: Vec<String>,
    },
    /// Saves all wrap-up data for a call atomically.
    #[serde(rename = "end_talk")]
    SubmitWrapUp {
        /// Call id.
        call: String,
        /// As in `outcome`.
        #[serde(default)]
        outcome: Option<String>,
        /// The whole note on the call; `null` leaves it as it is.
        #[serde(default)]
        note: Option<String>,
        /// Response to the sales offer: `taken` or `declined`.
        #[serde(default)]
        offer: Option<String>,
        /// A case to create or update.
        #[serde(default)]
        case: Option<Box<CaseRequest>>,
        /// A follow-up campaign call.
        #[serde(default)]
        next: Option<Box<NextCall>>,
        /// False to stay in wrap-up. Otherwise an agent token ends it.
        #[serde(default)]
        done: Option<bool>,
        /// True to save `case` and `next` as a draft, replacing the previous one; no other data is allowed. The
        /// draft is committed with the final `end_talk`, or when wrap-up ends.
        #[serde(default)]
        draft: Option<bool>,
    },
    /// Fills in a customer's missing key field. During a call, setting `name` creates a customer for an unknown
    /// caller.
    KeyField {
        /// The call, which may have ended.
        call: String,
        /// Field name.
        field: String,
        /// Field value.
        value: String,
    },
    /// Marks a key field listed in `unconfirmed` as confirmed by the customer.
    Confirm {
        /// The call, which may have ended.
        call: String,
        /// Field name.
        field: String,
    },
    /// Captures a sales lead as a `lead` record, creating a customer for an unknown caller. Omitted fields are
    /// unchanged. An empty string clears a field; clearing the last one deletes the lead.
    Lead {
        /// The call, which may have ended.
        call: String,
        /// A configured interest level, such as `warm`.
        #[serde(default)]
        interest: Option<String>,
        /// The id of the product.
        #[serde(default)]
        product: Option<String>,
        /// A note.
        #[serde(default)]
        note: Option<String>,
        /// Follow-up date, or a number of days from now. The lead then appears on the list of `owner`.
        #[serde(default)]
        next: Option<String>,
        /// Agent assigned to follow up; with `next`, defaults to the call's agent.
        #[serde(default)]
        owner: Option<String>,
    },
    /// Calls the customer of one of the agent's leads, ringing the agent first.
    LeadCall {
        /// The id of the lead.
        lead: String,
    },
    /// Counts a view of an FAQ entry.
    FaqOpened {
        /// The question, as configured.
        question: String,
    },
    /// Calls the customer of a case, ringing the agent first, and links the call to the case.
    CaseCall {
        /// Case id.
        case: String,
    },
    /// Extends an agent's wrap-up.
    #[serde(rename = "wrap_up_more")]
    WrapUpExtend {
        /// Agent id.
        agent: String,
        /// Milliseconds.
        ms: u64,
    },
    /// Ends an agent's wrap-up, if any. A pending Not ready state takes effect.
    WrapUpDone {
        /// Agent id.
        agent: String,
    },
    /// Requests supervisor help.
    Help {
        /// Agent id.
        agent: String,
        /// Message for the supervisor.
        #[serde(default)]
        text: Option<String>,
    },
    /// Acknowledges an agent's help request.
    #[serde(rename = "help_seen")]
    HelpAcknowledge {
        /// Agent id.
        agent: String,
    },
    /// Dials the agent's next campaign task, ringing the agent first.
    TaskNext {
        /// Agent id.
        agent: String,
        /// Only from this campaign.
        #[serde(default)]
        campaign: Option<String>,
        /// The agent reads the screen pop first; `answer` then dials the customer, and `call_hangup` skips.
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        preview: bool,
    },
    /// Schedules a follow-up campaign call.
    #[serde(rename = "task_again")]
    TaskFollowUp {
        /// The campaign call, which may have ended.
        call: String,
        /// An RFC 3339 timestamp, or a date or time in the tenant's time zone.
        at: String,
        /// True if any agent may call; otherwise the authenticated agent is preferred.
        #[serde(rename = "anybody", default)]
        any_agent: bool,
    },
    /// Adds the external party to the do-not-call (DNC) list.
    OptOut {
        /// The call in which the party opted out, which may have ended.
        call: String,
    },
    /// Sends a message to an agent's screen and acknowledges any help request.
    Message {
        /// Agent id.
        agent: String,
        /// The message.
        text: String,
    },
}

/// The result of a command.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct CommandOutcome {
    /// The id of the command.
    pub id: String,
    /// `done` or `refused`.
    pub outcome: String,
    /// Why it was rejected.
    pub error: Option<Problem>,
    /// The call it originated.
    #[serde(default)]
    pub call: Option<CallId>,
    /// True if the change is deferred until the agent's call or wrap-up ends; otherwise omitted.
    #[serde(rename = "later", default, skip_serializing_if = "std::ops::Not::not")]
    pub deferred: bool,
    /// Set if the dialled person is on the DNC list. The call is placed nonetheless.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub warning: Option<String>,
}

/// An error; its code has a page in `docs/errors`.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Problem {
    /// Code, such as `SW0123`.
    pub code: String,
    /// Description of the problem.
    pub what: String,
    /// Error location: file and line, header or field.
    #[serde(rename = "where")]
    pub location: Option<String>,
    /// Suggested action.
    pub next: Option<String>,
}

/// The body of every error response.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct ErrorBody {
    /// The error.
    pub error: Problem,
}

/// The supervisor overview, computed server-side so that all clients agree.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Overview {
    /// Response timestamp.
    pub at: Timestamp,
    /// Active calls.
    pub calls: u64,
    /// Registered contacts.
    pub registrations: u64,
    /// Callers waiting over all queues.
    pub waiting: u64,
    /// Longest wait over all queues.
    pub longest_wait_ms: u64,
    /// Agents by state.
    pub agents: std::collections::BTreeMap<String, u64>,
    /// Statistics per queue.
    #[serde(rename = "figures")]
    pub stats: Vec<CallStats>,
    /// Overall statistics.
    #[serde(default)]
    pub total: Box<CallStats>,
    /// Active alarms, most severe first.
    pub alarms: Vec<Alarm>,
    /// Not ready reason codes, in configured order. If any exist, a reason is required.
    #[serde(default)]
    pub pause_reasons: Vec<String>,
}
