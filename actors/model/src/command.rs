//! The commands and replies in the Raft log. Variants are only ever appended.

mod action;
pub mod codec;
mod import;
mod list;
mod observation;
mod properties;
mod site_delta;
mod task;
mod wrap_up;

use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;

use serde::{Deserialize, Serialize};
use smart_default::SmartDefault;

pub use self::action::{Action, Dial, LegAction, RecordingChange, VoicemailChange};
pub use self::import::{ImportBatch, SyncUpdate};
pub use self::list::{LeadAction, LeadBatch, LeadsImported, ListChange, ListExpiry, ListSettings, NewLead};
pub use self::observation::{DelayedObservation, Observation};
pub use self::site_delta::SiteDelta;
pub use self::task::{NewOptOut, PacingPlan, TaskBatch, TaskChange, TaskReply};
pub use self::wrap_up::WrapUpSubmission;
use crate::acd::outage::OutageRow;
use crate::breaker::dial::DialHold;
use crate::call::cdr::CdrRow;
use crate::call::data::Variables;
use crate::call::join::OtherLeg;
use crate::call::{AckProof, Caller, Cause};
use crate::cluster::host::{AddressBarReason, HostReport};
use crate::conversation::{ConversationChange, ConversationReply};
use crate::crm::case::CaseChange;
use crate::crm::lead::LeadInput;
use crate::crm::segmentation::SegmentationStep;
use crate::crm::{DataSubject, EraseBatch, EraseRequest, ImportRow, Profile, RecordContent, ScreenPopResponse};
use crate::demo::SyntheticDay;
use crate::desktop::session::WrapUpDraft;
use crate::ids::{
    AgentId, CallId, CaseId, CrmName, CrmSyncName, CustomerId, ErasureId, Extension, KindName, LegId, Mac, NodeId,
    RecordId, RecordingId, TenantId, TokenId, TrunkName,
};
use crate::number::E164;
use crate::operations::alarm::AcknowledgementRow;
use crate::operations::dead_letter::DeadLetterChange;
use crate::operations::idempotency::{KeyedResponse, KeyedStep};
use crate::operations::job::{JobChange, QueueId};
use crate::operations::job_cursor::JobCursor;
use crate::operations::node_alarm::NodeAlarm;
use crate::pbx::blocklist::BlockRow;
use crate::pbx::business_hours::OpenTimes;
use crate::pbx::follow_me::FollowMeError;
use crate::pbx::phone::PhoneName;
use crate::pbx::provisioning::PhoneSpec;
use crate::pbx::registration::{Binding, Register};
use crate::pbx::subscription::Subscribe;
use crate::recording::archive::ArchiveObject;
use crate::recording::{AudioReplica, SealedKey};
use crate::security::access::{Author, TokenSpec};
use crate::security::ban::{NewBan, Suspect};
use crate::security::user::{NewUser, UserChange};
use crate::site::Site;
use crate::statistics::statement::StatementRow;
use crate::targets::TargetChange;
use crate::time::TimeMs;

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum Command {
    /// Fires due deadlines. Proposed by the leader.
    Tick,
    /// A node has started, as a new incarnation.
    NodeUp {
        node: NodeId,
        incarnation: u64,
        /// Its API and cluster address.
        address: IpAddr,
        version: String,
        /// The highest feature level that its binary supports.
        level: u32,
        /// It votes, but carries no calls or recordings.
        #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
        witness: bool,
    },
    /// An incarnation of a node has ended.
    NodeDown {
        node: NodeId,
        /// The incarnation that ended; any other is unaffected.
        incarnation: u64,
    },
    SiteApply(SiteApply),
    /// A phone adds, refreshes, queries or removes its bindings.
    Register(Register),
    /// A new INVITE was admitted. Proposed by the node that holds the service address.
    CallArrived(CallArrived),
    /// Leg events that the call's owner observed, which are merged into the state of each leg.
    CallObserved {
        call: CallId,
        /// The epoch of the observing owner. From a previous owner, only those that [`Observation::outlives_owner`]
        /// accepts are applied.
        epoch: u32,
        /// The observations, in order.
        observations: Vec<Observation>,
    },
    /// An operator's or agent's action.
    Act {
        /// A correlation id, echoed in the outcome event; if empty, no event is emitted.
        id: String,
        tenant: TenantId,
        action: Action,
    },
    Crm {
        /// A correlation id, echoed in the outcome event; if empty, no event is emitted.
        id: String,
        tenant: TenantId,
        change: CrmChange,
    },
    /// Orphaned legs have received their final responses.
    Released {
        legs: Vec<LegId>,
    },
    /// Requests the state hash of every node. Proposed by the leader.
    #[serde(rename = "Compare")]
    CompareHashes,
    /// A node reports its state hash for a comparison.
    #[serde(rename = "HashTold")]
    HashReport {
        node: NodeId,
        incarnation: u64,
        /// The index of the requesting entry.
        index: u64,
        /// Its hash before that entry.
        hash: [u8; 16],
    },
    /// A phone became reachable or unreachable. Committed only when its status changes.
    #[serde(rename = "PhoneSeen")]
    PhoneStatus(PhoneProbeResult),
    /// Extends the precomputed opening hours. Proposed by the leader; rejected if the site has changed since they were
    /// computed.
    HoursSet {
        tenant: TenantId,
        /// The site version that they were computed from.
        site_version: u64,
        /// The open intervals. Schedules that are not listed are unchanged.
        times: Vec<OpenTimes>,
    },
    /// Resets the state for a cluster restored from a backup. The restore tool writes it once, before any node of the
    /// new cluster is up.
    #[serde(rename = "Refounded")]
    Restored,
    /// Holds outbound work after a restore, or releases it.
    RestoreHold(crate::operations::restore_hold::RestoreHoldChange),
    /// The assigned holder cannot acquire a service address.
    AddressBarred {
        node: NodeId,
        incarnation: u64,
        address: IpAddr,
        #[serde(rename = "why")]
        reason: AddressBarReason,
    },
    /// Activates a feature level. Proposed by the leader; rejected while any node lacks support. A binary that does not
    /// support the level stops before this entry.
    #[serde(rename = "Raise")]
    RaiseLevel {
        level: u32,
    },
    /// Like [`Command::CallObserved`], for events that the owner observed while it could not commit. Each has its age.
    CallObservedLate {
        call: CallId,
        /// As in [`Command::CallObserved`].
        epoch: u32,
        /// The observations, in order.
        observations: Vec<DelayedObservation>,
    },
    /// A node reports its local alarms. Committed only when they change.
    #[serde(rename = "Conditions")]
    NodeAlarms {
        node: NodeId,
        incarnation: u64,
        /// The complete list.
        #[serde(rename = "conditions")]
        alarms: Vec<NodeAlarm>,
    },
    /// A trunk destination became reachable or unreachable. Committed only when its status changes.
    #[serde(rename = "DestinationSeen")]
    DestinationStatus(DestinationProbeResult),
    /// A barred node can hold the service address again.
    #[serde(rename = "AddressFree")]
    AddressUnbarred {
        node: NodeId,
        incarnation: u64,
        address: IpAddr,
    },
    /// A node reports its networks and disk space. Committed only when they change.
    #[serde(rename = "HostTold")]
    HostStatus {
        node: NodeId,
        incarnation: u64,
        host: HostReport,
    },
    /// Reactivates an earlier site. Passwords of the extensions that this removes are retained, because the later site
    /// may be restored.
    #[serde(rename = "SiteReturned")]
    SiteRevert(SiteApply),
    /// A summary of failed logins, proposed at most once every few seconds.
    LoginsFailed {
        /// The node that received them.
        node: NodeId,
        /// By source, at most [`crate::limits::FAILED_LOGINS_REPORTED`].
        failed: Vec<FailedLogins>,
    },
    /// The state of our registration with a carrier. Committed only when it changes.
    #[serde(rename = "RegistrarSeen")]
    RegistrarStatus(RegistrarReport),
    /// A command submitted through the API, with its author.
    #[serde(rename = "Given")]
    Authored(AuthoredCommand),
    TokenCreate {
        spec: TokenSpec,
        /// Its lifetime; `None` = until revoked.
        #[serde(rename = "lasts_ms")]
        ttl_ms: Option<u64>,
        /// Options for CTI connectors.
        #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
        options: crate::security::access::TokenOptions,
    },
    TokenRevoke {
        token: TokenId,
    },
    AdminRenew,
    /// Adds a user with an open invitation.
    UserAdd(Box<NewUser>),
    /// Changes a user, or starts a session.
    UserChange {
        name: String,
        /// The revision against which the node has checked the request.
        revision: u64,
        change: UserChange,
    },
    /// Adds provisioned phones atomically.
    PhonesAdd {
        /// The phones, at most [`crate::limits::PHONES_PER_COMMAND`].
        phones: Vec<PhoneSpec>,
        /// Updates existing phones, which keep their passwords.
        replace: bool,
    },
    /// Removes a phone, and revokes its credentials.
    PhoneRemove {
        phone: Mac,
    },
    /// Allows a phone to fetch a password again.
    PhoneRenew {
        phone: Mac,
    },
    /// A phone fetches its configuration, and may be issued a password. Committed before the response is sent.
    PhoneFetch {
        phone: Mac,
        /// The request's source address.
        from: IpAddr,
        /// A new password, sealed under [`phone_secret`]. It is used only if one is due.
        ///
        /// [`phone_secret`]: crate::keys::phone_secret
        secret: Vec<u8>,
    },
    /// A phone creates, refreshes or ends a subscription to an extension's state.
    Subscribe(Subscribe),
    /// A phone no longer recognises its subscription, or does not respond.
    SubscriptionLost {
        tenant: TenantId,
        /// The subscriber's extension.
        by: Extension,
        /// Our tag in the dialog.
        tag: String,
        /// The subscription's last refresh, as known to the node.
        renewed: u64,
    },
    /// Originates a call for an extension.
    Dial {
        /// A correlation id, echoed in the outcome event; if empty, no event is emitted.
        id: String,
        tenant: TenantId,
        #[serde(rename = "wish")]
        request: Dial,
    },
    Recording {
        tenant: TenantId,
        recording: RecordingId,
        change: RecordingChange,
    },
    /// Supplies encryption keys for recordings whose first audio is about to be written. Existing keys are kept.
    RecordingKeys {
        keys: Vec<SealedKey>,
    },
    /// A node has stored complete replicas of recordings, or found a replica damaged.
    RecordingCopies {
        node: NodeId,
        copies: Vec<AudioReplica>,
    },
    #[serde(rename = "Message")]
    Voicemail {
        tenant: TenantId,
        message: RecordingId,
        change: VoicemailChange,
    },
    /// Advances the cursor of a cluster-wide job.
    #[serde(rename = "Progress")]
    JobProgress(JobCursor),
    /// A node has detected password guessing or account scanning. Proposed at most twice per second.
    Suspects {
        node: NodeId,
        /// The sources, at most [`crate::limits::SUSPECTS_PER_COMMAND`].
        suspects: Vec<Suspect>,
    },
    BanLift {
        source: IpAddr,
    },
    /// Stores a client's issued statement. The first one for a month is final.
    Statement(StatementRow),
    /// Opens or changes a quality review.
    Review(crate::quality::ReviewChange),
    /// Temporarily bans an address or network.
    BanAdd(NewBan),
    /// Like [`Command::SiteRevert`], and restores the data of objects that were removed since.
    SiteRollback {
        /// The earlier site.
        site: SiteApply,
        /// Its version in the history.
        version: u64,
    },
    /// The CDR of an emergency call or callback that a node connected without quorum. Idempotent.
    LocalCallEnded(Box<CdrRow>),
    /// Adds or replaces blocklist entries atomically.
    Block(Vec<BlockRow>),
    /// Removes the blocklist entry with this pattern.
    Unblock(TenantId, String),
    /// Replaces agents' shifts on these days. A row without entries clears its day.
    Shifts(Vec<crate::acd::shift::ShiftRow>),
    /// Starts outage mode, or replaces the outage with the same id.
    OutageStart(Box<OutageRow>),
    OutageEnd(String),
    /// Changes the target or canary with this name.
    Target(TenantId, String, Box<TargetChange>),
    /// Loads a part of the demo's synthetic history.
    SyntheticDay(Box<SyntheticDay>),
    Fax(TenantId, crate::fax::FaxChange),
    Conversation {
        tenant: TenantId,
        change: Box<ConversationChange>,
    },
    /// A web chat visitor asks to be called.
    WebCallback(crate::acd::web_callback::WebCallback),
    /// Stores or deletes a secret that changes independently of the site: the public certificate, or OAuth tokens.
    SecretSet {
        tenant: TenantId,
        /// The secret's name. It contains a space, so that it cannot collide with an extension number.
        name: crate::ids::Extension,
        /// The sealed value; `None` deletes it.
        sealed: Option<Vec<u8>>,
    },
    DeadLetters(DeadLetterChange),
    Jobs(QueueId, JobChange),
    /// Raises cluster-wide alarms, and then clears those in `cleared`.
    Alarms {
        node: NodeId,
        /// New alarms, and those whose severity has changed.
        raised: Vec<NodeAlarm>,
        /// Codes and causes.
        cleared: Vec<(String, String)>,
    },
    /// Starts, renews or ends an agent's temporary queue membership.
    #[serde(rename = "AgentLoan")]
    AgentTemporaryAssignment {
        tenant: TenantId,
        agent: crate::ids::AgentId,
        queue: crate::ids::QueueName,
        /// The duration; `None` ends the temporary assignment.
        for_ms: Option<u64>,
    },
    /// The leader sets the date that a majority of clocks supports.
    ClockStep(crate::ports::time::ClockStep),
    /// An operator confirms the date, which releases retention.
    ConfirmDate(TimeMs),
    /// Replaces an extension's SIP password, and drops its phones' registrations.
    SipPasswordReset {
        tenant: TenantId,
        extension: crate::ids::Extension,
        sealed: Vec<u8>,
        /// The previous password, encrypted and stored under site version 0. That way no rollback restores it, and a
        /// phone that still uses it is not banned for password guessing.
        former: Option<Vec<u8>>,
    },
    /// Discards a voicemail PIN that was set by phone, and lifts the box's lockout.
    VoicemailPinReset {
        tenant: TenantId,
        /// The owner of the box.
        extension: crate::ids::Extension,
    },
    /// A node has checked a new voicemail for speech.
    #[serde(rename = "VoicemailScreened")]
    VoicemailSilenceChecked {
        message: RecordingId,
        /// Its audio is complete, and has no speech.
        is_silent: bool,
    },
    Acknowledge(AcknowledgementRow),
    /// A recording is about to be uploaded, or its upload was verified.
    RecordingArchived {
        recording: RecordingId,
        object: ArchiveObject,
    },
    /// A step of a recording's transcription.
    Transcript(RecordingId, crate::transcript::TranscriptChange),
    Summary(crate::quality::Contact, crate::transcript::summary::SummaryChange),
    /// Rings an agent with this training scenario.
    TrainingCall(TenantId, crate::ids::AgentId, String),
    /// The archive objects with these names were deleted.
    ArchivePurged(Vec<String>),
    /// A stopped node replaces its store with a copy taken after this command, so it no longer counts as diverged.
    NodeRepair {
        node: NodeId,
    },
    /// A probe has found this voice bot working, which allows a trial call.
    BotRecovered(TenantId, String),
    /// Stores the response to a request with an idempotency key.
    CompleteRequest(Box<KeyedResponse>),
    /// Like [`Command::SiteApply`], relative to the active version.
    SiteDelta(Box<SiteDelta>),
}

impl Command {
    /// A CRM change without an outcome event.
    pub fn crm(tenant: TenantId, change: CrmChange) -> Self {
        Self::Crm { id: String::new(), tenant, change }
    }
}

/// A command with its author. It is rejected if the author's token is invalid at commit time, even if the proposing
/// node accepted it.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename = "Given")]
pub struct AuthoredCommand {
    pub author: Author,
    /// The operation's name in the audit trail.
    #[serde(rename = "what")]
    pub operation: String,
    /// The object of the operation; may be empty.
    #[serde(rename = "on")]
    pub target: String,
    pub command: Box<Command>,
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub reason: Option<String>,
    /// Set if the request has an idempotency key.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub idempotency: Option<Box<KeyedStep>>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FailedLogins {
    pub source: IpAddr,
    /// The account tried last.
    pub account: String,
    /// Failures since the last summary.
    pub count: u64,
}

/// Changes to customers, records and cases.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum CrmChange {
    /// Creates a customer, or replaces its profile.
    Put {
        /// An id is generated if it has none.
        profile: Profile,
        /// The expected current version, 0 for a new customer; `None` skips the check.
        expected: Option<u64>,
    },
    /// Deletes a customer with its timeline, records and history.
    Delete {
        customer: CustomerId,
    },
    /// Imports the next rows of a file.
    Import(ImportBatch),
    /// Like [`CrmChange::Import`], and adds these numbers to the global DNC list on behalf of the import.
    ImportWithDnc(Box<ImportBatch>, Vec<E164>),
    UndoImport(crate::ids::ImportRunId),
    /// Completes the case action with this job item, and stores these fields on its case.
    CaseJob(crate::operations::job::QueueId, String, crate::call::data::Variables),
    /// Associates a live call with a customer.
    Attach {
        call: CallId,
        /// `None` removes the association.
        customer: Option<CustomerId>,
    },
    /// Updates the state of a periodic CRM sync. Its rows arrive in [`CrmChange::Import`].
    #[serde(rename = "Copy")]
    Sync {
        #[serde(rename = "copy")]
        name: CrmSyncName,
        #[serde(rename = "note")]
        update: SyncUpdate,
    },
    /// The result of a screen pop lookup in an external CRM.
    #[serde(rename = "Card")]
    ScreenPop(ScreenPopResponse),
    /// An external CRM has accepted, or permanently rejected, these write-backs.
    #[serde(rename = "Written")]
    AckWriteBacks {
        crm: CrmName,
        /// Their outbox sequence numbers; at most [`crate::limits::WRITE_BACKS_PER_COMMAND`].
        calls: Vec<u64>,
    },
    PutRecord {
        /// An id is generated if it has none.
        content: RecordContent,
        /// The expected current version, 0 for a new record; `None` skips the check.
        expected: Option<u64>,
    },
    /// Removes a record with its history.
    DeleteRecord {
        kind: KindName,
        id: RecordId,
    },
    Case(Box<CaseChange>),
    /// Removes a case with its history.
    DeleteCase {
        case: CaseId,
    },
    /// Submits a call's wrap-up.
    #[serde(rename = "EndTalk")]
    SubmitWrapUp(Box<WrapUpSubmission>),
    /// Advances the re-segmentation of all customers.
    #[serde(rename = "Sort")]
    Resegment {
        /// The site version whose rules were applied.
        site_version: u64,
        step: SegmentationStep,
    },
    Task(TaskChange),
    /// Starts erasing a person, and all data that concerns only them. [`CrmChange::ContinueErasure`] handles the rest.
    Erase(EraseRequest),
    /// Erases a person's next batch of rows. Proposed by the node that scans for them.
    #[serde(rename = "EraseOn")]
    ContinueErasure(EraseBatch),
    /// Saves an agent's wrap-up draft, replacing the previous one.
    Draft(AgentId, Box<WrapUpDraft>),
    /// An agent calls the customer of a case.
    #[serde(rename = "CallFor")]
    CallForCase(AgentId, CaseId),
    /// Creates a customer for the unknown party of a live call.
    #[serde(rename = "Meet")]
    CreateForCall {
        call: CallId,
        /// An id is generated if it has none. The client is that of the call.
        profile: Profile,
    },
    /// Merges the first customer into the second.
    Merge(CustomerId, CustomerId),
    /// An agent records a sales lead during a call.
    Lead(Box<LeadInput>),
    /// Books, moves or ends the appointment of a case.
    Appointment(CaseId, crate::crm::case::appointment::AppointmentChange),
    Visit(Box<crate::crm::interaction::OnSiteVisit>),
    /// An agent in wrap-up skips the required fields of this call.
    SkipFields(AgentId, CallId, crate::desktop::notes::FieldSkipReason),
    /// An agent has opened this FAQ entry.
    FaqOpened(String),
    /// An agent has confirmed the value of this key field with the customer.
    Confirm(CustomerId, String),
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "PhoneSeen")]
pub struct PhoneProbeResult {
    pub tenant: TenantId,
    pub phone: PhoneName,
    /// The failure status, 408 for a timeout; `None` if reachable.
    pub failed: Option<u16>,
    /// Set if only one contact was probed, after it did not respond to a call.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub contact: Option<String>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "DestinationSeen")]
pub struct DestinationProbeResult {
    pub tenant: TenantId,
    pub trunk: TrunkName,
    /// The destination, in site file format.
    pub destination: String,
    /// The failure status, 408 for a timeout; `None` if reachable.
    pub failed: Option<u16>,
}

/// The state of a trunk's outbound registration, as reported by the node that maintains it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "RegistrarSeen")]
pub struct RegistrarReport {
    pub tenant: TenantId,
    pub trunk: TrunkName,
    /// The service address that is registered.
    pub address: IpAddr,
    /// The address's epoch, as known to the node.
    pub epoch: u32,
    /// The registration is active.
    pub is_up: bool,
    /// The last attempt failed.
    pub is_failing: bool,
    /// A description of the last response.
    #[serde(rename = "answer")]
    pub response: String,
    /// The realm of the registrar's first challenge.
    pub realm: Option<String>,
    /// The route set for calls, nearest proxy first.
    pub route: Vec<String>,
    /// The registrar server that last accepted the registration.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub server: Option<SocketAddr>,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct SiteApply {
    pub site: Arc<Site>,
    /// The source text, stored for `site show`, `history` and `rollback`.
    pub text: String,
    /// The version that it was diffed against. It is rejected if another version is active.
    pub base: u64,
    /// The sealed secrets of new or changed extensions, carrier accounts ([`account_secret`]) and lookups
    /// ([`lookup_secret`]). Other secrets are unchanged. The replaced values are included under their
    /// [`versioned_secret`] names.
    ///
    /// [`account_secret`]: crate::keys::account_secret
    /// [`versioned_secret`]: crate::keys::versioned_secret
    /// [`lookup_secret`]: crate::keys::lookup_secret
    pub secrets: Vec<(Extension, Vec<u8>)>,
    /// Its opening hours, precomputed for the coming days.
    pub times: Vec<OpenTimes>,
}

#[derive(Clone, Debug, SmartDefault, PartialEq, Eq, Serialize, Deserialize)]
pub struct CallArrived {
    pub tenant: TenantId,
    /// The service address that received the INVITE.
    #[default(IpAddr::from([0; 4]))]
    pub address: IpAddr,
    /// The admitting node. The call is rejected unless that node holds `address`.
    pub node: NodeId,
    /// The address's epoch, as known to that node.
    pub epoch: u32,
    pub from: Caller,
    /// Dialled number.
    pub to: String,
    /// SIP Call-ID of the caller's leg.
    pub sip_call_id: String,
    /// Contact URI of the caller.
    pub remote: Option<String>,
    /// The called number, if it is external.
    pub called: Option<E164>,
    /// The INVITE, from which a new owner can resume the call; `None` if it is too large to store.
    #[serde(with = "crate::encoding::optional_bytes")]
    pub checkpoint: Option<Vec<u8>>,
    /// The leg that the caller replaces (Replaces, RFC 3891).
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub replaces: Option<OtherLeg>,
    /// The calling extension's external numbers, for the customer lookup; at most
    /// [`limits::EXTERNAL_ALIASES`](crate::limits::EXTERNAL_ALIASES).
    #[serde(rename = "known_as", default, skip_serializing_if = "crate::encoding::is_default")]
    pub external_numbers: Vec<E164>,
    /// Call data from a trunk's INVITE. Needs feature level 2.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub data: Variables,
    /// The caller is unauthenticated, and neither on a trusted network nor on the node's own host. Until media arrives
    /// from this caller, other callers are offered to agents first.
    #[serde(rename = "is_stranger", default, skip_serializing_if = "crate::encoding::is_default")]
    pub is_guest: bool,
    /// A guest's source address, if its concurrent calls are limited.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub source: Option<IpAddr>,
    /// Whether the caller's address must be verified by the ACK of our answer.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub ack: AckProof,
    /// The node's wall clock when it began to wait for this commit. Needs feature level 3.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub received_at: Option<TimeMs>,
}

impl CallArrived {
    /// An arrival without SIP details, as for a call that the cluster originates.
    pub fn new(tenant: TenantId, address: IpAddr, node: NodeId, epoch: u32, from: Caller, to: String) -> Self {
        Self { tenant, address, node, epoch, from, to, ..Self::default() }
    }
}

/// The state machine's reply to a command.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Reply {
    Done,
    /// The call was created; its row has the desired state.
    Call {
        call: CallId,
        /// The caller's leg.
        leg: LegId,
    },
    /// The call was rejected immediately, and its CDR written.
    CallRefused(Cause),
    /// The extension's current bindings, with their expiry times.
    Registered {
        /// The commit time, for computing the remaining lifetimes.
        now: TimeMs,
        /// Live bindings.
        bindings: Vec<Binding>,
    },
    Site {
        /// Incremented with each change.
        version: u64,
    },
    /// Rejected; nothing changed.
    Refused(Rejection),
    Customer {
        /// The id, which may have been minted.
        id: CustomerId,
        version: u64,
    },
    /// The import's progress.
    Import(ImportRow),
    UndoStarted {
        /// The log index from which the import run reflects it.
        index: u64,
    },
    /// Partially done; propose the command again to continue.
    More,
    Token {
        token: TokenId,
        ends_at: Option<TimeMs>,
    },
    AdminRenewed {
        /// The total number of renewals.
        renewals: u64,
    },
    /// The phones were provisioned.
    Phones {
        added: u64,
        /// Existing phones that were updated.
        changed: u64,
    },
    /// The phone may be sent its configuration.
    PhoneSettings {
        /// Its sealed password, if that is to be included.
        secret: Option<Vec<u8>>,
    },
    Record {
        /// The id, which may have been minted.
        id: RecordId,
        version: u64,
    },
    Case {
        id: CaseId,
        version: u64,
    },
    Task(TaskReply),
    /// The person is being erased.
    Erasure {
        id: ErasureId,
    },
    Conversation(ConversationReply),
    /// A review was opened or changed.
    Review(crate::ids::ReviewId),
    /// Jobs were retried or discarded.
    Jobs {
        changed: u64,
        /// The log index, for which the proposer's node waits.
        index: u64,
    },
    /// Another execution holds the idempotency key, or has completed the request. Nothing was changed.
    KeyTaken {
        /// The log index from which the key's row reflects it.
        index: u64,
    },
}

/// Why a command was refused.
///
/// `apply` stores the `Display` text in rows, events and replies, so it must not change. To reword it for users, edit
/// `node/interfaces/api/src/wording.txt`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
#[serde(rename = "Refusal")]
pub enum Rejection {
    /// This version cannot decode the command.
    #[error("the command cannot be read")]
    Unreadable,
    /// The sender's epoch or incarnation is outdated.
    #[error("the sender's view is out of date")]
    Stale,
    /// A retry of a request whose cached reply has expired.
    #[error("the request is too old")]
    #[serde(rename = "Forgotten")]
    ReplyExpired,
    #[error("no such {0}")]
    NotFound(String),
    /// A REGISTER older than one already applied.
    #[error("an older REGISTER came late")]
    OutOfOrder,
    #[error("too many contacts")]
    TooManyContacts,
    /// Invalid in the current state.
    #[error("{0}")]
    Conflict(String),
    /// The author's token was revoked or has expired.
    #[error("the token is not valid any more")]
    Unauthorized,
    /// No task is due.
    #[error("{0}")]
    #[serde(rename = "NobodyDue")]
    NoTaskDue(String),
    /// This many queued callers take precedence for the agent.
    #[error("callers wait for this agent, and come first: {0}")]
    #[serde(rename = "CallersWait")]
    CallersWaiting(u64),
    /// The command, or a recent one about the same subject, panicked at this log index.
    #[error("quarantined at log index {0}")]
    Quarantined(u64),
    /// No trunk or bot can take an automatic call now.
    #[error("{0}")]
    DialHeld(DialHold),
    /// A bot's caller cannot be transferred to this destination.
    #[error("{0} is not an extension, queue or number of the site, nor in the bot step's `handover`")]
    NoBotDestination(String),
    /// A call cannot be originated, redirected or sent DTMF.
    #[error("{0}")]
    CallControl(crate::call::control::ControlError),
    #[error("{0}")]
    Appointment(crate::crm::case::appointment::AppointmentError),
    /// Wrap-up cannot end without these customer fields.
    #[error("required customer fields are missing: {0}")]
    FieldsMissing(String),
    #[error("{0}")]
    FollowMe(FollowMeError),
    #[error("{0}")]
    List(crate::outbound::list::ListError),
}

impl Reply {
    /// True if the reply refers to this data subject.
    pub fn mentions(&self, person: &DataSubject) -> bool {
        match self {
            Self::Customer { id, .. } => person.is_customer(Some(id)),
            Self::Refused(refusal) => person.is_mentioned_in(&refusal.to_string()),
            Self::Task(TaskReply::Listed { refused, .. }) => {
                refused.iter().any(|(_, reason)| person.is_mentioned_in(reason))
            }
            Self::Task(TaskReply::Imported(done)) => {
                done.refused.iter().any(|(_, reason)| person.is_mentioned_in(reason))
            }
            _ => false,
        }
    }
}
