//! Commands and replies as they stand in the log. Variants are only ever appended.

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
    AgentId, CallId, CaseId, CopyName, CrmName, CustomerId, ErasureId, Extension, KindName, LegId, Mac, NodeId,
    RecordId, RecordingId, TenantId, TokenId, TrunkName,
};
use crate::number::E164;
use crate::operations::alarm::AcknowledgementRow;
use crate::operations::condition::NodeAlarm;
use crate::operations::dead_letter::DeadLetterChange;
use crate::operations::idempotency::{KeyedResponse, KeyedStep};
use crate::operations::job::{JobChange, QueueId};
use crate::operations::progress::JobCursor;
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
    /// Expires what is due. Proposed by the leader when a deadline has passed.
    Tick,
    /// A node has started, as a new incarnation.
    NodeUp {
        node: NodeId,
        incarnation: u64,
        /// Its API and cluster address.
        address: IpAddr,
        version: String,
        /// The feature level its program reads.
        level: u32,
        /// It votes, but carries no calls or recordings.
        #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
        witness: bool,
    },
    /// An incarnation of a node is over.
    NodeDown {
        node: NodeId,
        /// The incarnation that ended; another one is not touched.
        incarnation: u64,
    },
    SiteApply(SiteApply),
    /// A phone registers, refreshes, asks or leaves. Observation.
    Register(Register),
    /// A new INVITE was admitted. Decision of the address holder.
    CallArrived(CallArrived),
    /// Changes that the owner saw on a call's legs. Observation, merged by leg.
    CallObserved {
        call: CallId,
        /// Epoch under which they were seen. Of those that a former owner saw, only the ones count
        /// that [`Observation::outlives_owner`] names.
        epoch: u32,
        /// The observations, in order.
        observations: Vec<Observation>,
    },
    /// An operator's or agent's action.
    Act {
        /// Id chosen by the sender, repeated in the outcome event; empty = no event.
        id: String,
        tenant: TenantId,
        action: Action,
    },
    Crm {
        /// Id chosen by the sender, repeated in the outcome event; empty = no event.
        id: String,
        tenant: TenantId,
        change: CrmChange,
    },
    /// The far ends of legs of lost calls have answered finally. Observation.
    Released {
        legs: Vec<LegId>,
    },
    /// Every node is to tell the hash of its state. Proposed by the leader.
    Compare,
    /// The hash of a node's state when it was asked. Observation.
    HashTold {
        node: NodeId,
        incarnation: u64,
        /// Index of the entry that asked.
        index: u64,
        /// Its hash before that entry.
        hash: [u8; 16],
    },
    /// A phone answers again, or no more. Observation, committed on a change only.
    PhoneSeen(PhoneProbeResult),
    /// Opening hours were worked out further. Proposed by the leader; refused when another
    /// site is in force than the one they were worked out from.
    HoursSet {
        tenant: TenantId,
        /// Version of the site they were worked out from.
        site_version: u64,
        /// The times; hours that are not named stay.
        times: Vec<OpenTimes>,
    },
    /// The state begins anew in a cluster founded from a backup. Written once, by the program that
    /// restores the backup, before any node of the new cluster is up.
    Refounded,
    /// Holds outbound work after a restore, or releases it.
    RestoreHold(crate::operations::restore_hold::RestoreHoldChange),
    /// The node that was to hold a service address cannot have it.
    /// Observation.
    AddressBarred {
        node: NodeId,
        incarnation: u64,
        address: IpAddr,
        why: AddressBarReason,
    },
    /// A feature level is put in force. Proposed by the leader; refused while a node reads
    /// less. A program that does not read it stops before this entry.
    Raise {
        level: u32,
    },
    /// Changes that the owner saw on a call's legs while it could commit nothing: as
    /// [`Command::CallObserved`], with the age of each.
    CallObservedLate {
        call: CallId,
        /// As in [`Command::CallObserved`].
        epoch: u32,
        /// The observations, in order.
        observations: Vec<DelayedObservation>,
    },
    /// All that a node finds wrong with itself. Observation, committed on a change only.
    Conditions {
        node: NodeId,
        incarnation: u64,
        /// The whole list.
        conditions: Vec<NodeAlarm>,
    },
    /// A destination of a trunk answers again, or no more. Observation, committed on a change
    /// only.
    DestinationSeen(DestinationProbeResult),
    /// A node that could not have a service address can have it now. Observation.
    AddressFree {
        node: NodeId,
        incarnation: u64,
        address: IpAddr,
    },
    /// A node reports its networks and the room on its disk. Observation, committed on a change
    /// only.
    HostTold {
        node: NodeId,
        incarnation: u64,
        /// Networks and disk.
        host: HostReport,
    },
    /// An earlier site is put in force again. Passwords of extensions that leave with it are
    /// kept, because the later site may come back.
    SiteReturned(SiteApply),
    /// Passwords were guessed at. Observation, a summary every few seconds at most.
    LoginsFailed {
        /// The node they were tried at.
        node: NodeId,
        /// By source, at most [`crate::limits::FAILED_LOGINS_TOLD`].
        failed: Vec<FailedLogins>,
    },
    /// A carrier's registrar has answered us, or not. Observation, committed on a change only.
    RegistrarSeen(RegistrarReport),
    /// A command that a person or program gave through the interface, with its author.
    Given(AuthoredCommand),
    TokenCreate {
        spec: TokenSpec,
        /// How long it is valid, ms; `None` = until it is revoked.
        lasts_ms: Option<u64>,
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
    /// Adds phones that get their settings from the exchange: all of them, or none.
    PhonesAdd {
        /// The phones, at most [`crate::limits::PHONES_PER_COMMAND`].
        phones: Vec<PhoneSpec>,
        /// Changes those that are there already. They keep their passwords.
        replace: bool,
    },
    /// Removes a phone. Its login ends.
    PhoneRemove {
        phone: Mac,
    },
    /// Lets a phone fetch a password once more.
    PhoneRenew {
        phone: Mac,
    },
    /// A phone fetches its settings and may get a password. Committed before it is answered.
    PhoneFetch {
        phone: Mac,
        /// The address that asks.
        from: IpAddr,
        /// A new password, sealed under [`phone_secret`]. It counts if one is due.
        ///
        /// [`phone_secret`]: crate::state::engine::store::phone_secret
        secret: Vec<u8>,
    },
    /// A phone subscribes to what the phones of an extension do, goes on with that, or ends it.
    Subscribe(Subscribe),
    /// A phone does not know its subscription any more, or does not answer. Observation.
    SubscriptionLost {
        tenant: TenantId,
        /// The extension of the phone.
        by: Extension,
        /// Our tag in the dialog.
        tag: String,
        /// When the subscription was renewed last, as the node knows it.
        renewed: u64,
    },
    /// Begins a call for an extension.
    Dial {
        /// Id chosen by the sender, repeated in the outcome event; empty = no event.
        id: String,
        tenant: TenantId,
        wish: Dial,
    },
    Recording {
        tenant: TenantId,
        recording: RecordingId,
        change: RecordingChange,
    },
    /// The first sound of recordings is to be written. Those that have no key yet get these.
    RecordingKeys {
        keys: Vec<SealedKey>,
    },
    /// A node has all sound of recordings on its disk, or a copy of its own is whole no more.
    /// Observation.
    RecordingCopies {
        node: NodeId,
        copies: Vec<AudioReplica>,
    },
    Message {
        tenant: TenantId,
        message: RecordingId,
        change: VoicemailChange,
    },
    /// A duty that one node carries out for all has come so far.
    Progress(JobCursor),
    /// A node has noticed sources that guess passwords or search for accounts. Observation, two a second at
    /// most.
    Suspects {
        node: NodeId,
        /// The sources, at most [`crate::limits::SUSPECTS_TOLD`].
        suspects: Vec<Suspect>,
    },
    BanLift {
        source: IpAddr,
    },
    /// Keeps a statement as its client company gets it. The first one of a month stays.
    Statement(StatementRow),
    /// Opens or changes a quality review.
    Review(crate::quality::ReviewChange),
    /// Takes nothing from an address or network for a while.
    BanAdd(NewBan),
    /// Like [`Command::SiteReturned`], and restores the data of objects that were removed since.
    SiteRollback {
        /// The earlier site.
        site: SiteApply,
        /// Its version in the history.
        version: u64,
    },
    /// The CDR of an emergency call or callback that a node connected without quorum. Idempotent.
    LocalCallEnded(Box<CdrRow>),
    /// Adds or replaces blocklist entries: all of them, or none.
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
        /// Its name, which contains a space so that it is no extension's.
        name: crate::ids::Extension,
        /// The sealed value; `None` deletes it.
        sealed: Option<Vec<u8>>,
    },
    DeadLetters(DeadLetterChange),
    Jobs(QueueId, JobChange),
    /// Cluster-wide alarms were raised, and then these were cleared.
    Alarms {
        node: NodeId,
        /// New alarms, and those whose severity has changed.
        raised: Vec<NodeAlarm>,
        /// Codes and causes.
        cleared: Vec<(String, String)>,
    },
    /// Starts, renews or ends an agent's temporary queue membership.
    AgentLoan {
        tenant: TenantId,
        agent: crate::ids::AgentId,
        queue: crate::ids::QueueName,
        /// The duration; `None` ends the loan.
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
        /// The old one, sealed as that of site version 0: no rollback restores it, and a phone that still uses it
        /// is not banned for guessing.
        former: Option<Vec<u8>>,
    },
    /// Discards a voicemail PIN that was set by phone, and lifts the box's lockout.
    VoicemailPinReset {
        tenant: TenantId,
        /// The owner of the box.
        extension: crate::ids::Extension,
    },
    /// A node has checked a new voicemail for speech.
    VoicemailScreened {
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

/// A command with its author. It is refused if the author's token is not valid any more by the time
/// of the commit, whatever the node knew that took the command.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename = "Given")]
pub struct AuthoredCommand {
    pub author: Author,
    /// The operation, as the audit trail shows it.
    pub what: String,
    /// The thing it is done to; may be empty.
    pub on: String,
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
    /// How many since the last summary.
    pub count: u64,
}

/// Changes of customers, records and cases. Decisions.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum CrmChange {
    /// Makes a customer or replaces the profile of one.
    Put {
        /// The profile; one without id is given one.
        profile: Profile,
        /// Version it was made from, 0 for a new customer; `None` replaces any.
        expected: Option<u64>,
    },
    /// Removes a customer with the timeline, the records and the history.
    Delete {
        customer: CustomerId,
    },
    /// Takes in the next rows of a file.
    Import(ImportBatch),
    /// The same, and adds these numbers to the global DNC list on behalf of the import.
    ImportWithDnc(Box<ImportBatch>, Vec<E164>),
    UndoImport(crate::ids::ImportRunId),
    /// Completes the case action with this job item, and stores these fields on its case.
    CaseJob(crate::operations::job::QueueId, String, crate::call::data::Variables),
    /// Says which customer a live call is with.
    Attach {
        call: CallId,
        /// The customer; `None` when it is none after all.
        customer: Option<CustomerId>,
    },
    /// Notes something about a periodic copy. Its rows come with [`CrmChange::Import`].
    Copy {
        copy: CopyName,
        note: SyncUpdate,
    },
    /// A company's own system was asked whose number it is.
    Card(ScreenPopResponse),
    /// A company's own system has taken calls, or will never take them.
    Written {
        crm: CrmName,
        /// The calls, by the numbers in their keys; at most [`crate::limits::OWED_WRITTEN`].
        calls: Vec<u64>,
    },
    PutRecord {
        /// The content; one without id is given one.
        content: RecordContent,
        /// Version it was made from, 0 for a new record; `None` replaces any.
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
    /// Ends the work on a talk.
    EndTalk(Box<WrapUpSubmission>),
    /// Goes on with sorting all customers anew.
    Sort {
        /// Version of the site by whose rules it was worked out.
        site_version: u64,
        step: SegmentationStep,
    },
    Task(TaskChange),
    /// Begins to erase a person, with everything that speaks of nobody else. The rest follows by
    /// [`CrmChange::EraseOn`].
    Erase(EraseRequest),
    /// Erases the next rows of a person. Proposed by the node that searches for them.
    EraseOn(EraseBatch),
    /// Keeps what an agent has begun to write about a talk, in the place of what was kept before.
    Draft(AgentId, Box<WrapUpDraft>),
    /// An agent calls the customer who waits for a case.
    CallFor(AgentId, CaseId),
    /// Makes a customer of somebody unknown who is in a live call.
    Meet {
        call: CallId,
        /// The profile; one without id is given one. The client company is that of the call.
        profile: Profile,
    },
    /// Makes one customer of two: everything of the first goes over to the second.
    Merge(CustomerId, CustomerId),
    /// An agent writes down in a talk what the customer may buy.
    Lead(Box<LeadInput>),
    /// Books, moves or ends the appointment of a case.
    Appointment(CaseId, crate::crm::case::appointment::AppointmentChange),
    Visit(Box<crate::crm::interaction::OnSiteVisit>),
    /// An agent in wrap-up skips the required fields of this call.
    SkipFields(AgentId, CallId, crate::desktop::notes::FieldSkipReason),
    /// An agent has opened the answer to this usual question.
    FaqOpened(String),
    /// An agent has confirmed the value of this key field with the customer.
    Confirm(CustomerId, String),
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "PhoneSeen")]
pub struct PhoneProbeResult {
    pub tenant: TenantId,
    pub phone: PhoneName,
    /// The status it failed with, 408 for silence; `None` when it answers.
    pub failed: Option<u16>,
    /// The contact that was asked, if it was not the whole phone: one that had not answered a call.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub contact: Option<String>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "DestinationSeen")]
pub struct DestinationProbeResult {
    pub tenant: TenantId,
    pub trunk: TrunkName,
    /// The destination, as the site writes it.
    pub destination: String,
    /// The status it failed with, 408 for silence; `None` when it answers.
    pub failed: Option<u16>,
}

/// How our registration at a trunk's carrier stands, as the node sees it that keeps it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "RegistrarSeen")]
pub struct RegistrarReport {
    pub tenant: TenantId,
    pub trunk: TrunkName,
    /// The service address that is registered.
    pub address: IpAddr,
    /// Epoch of that address as the node knows it.
    pub epoch: u32,
    /// The registrar has the address.
    pub is_up: bool,
    /// The last attempt failed.
    pub is_failing: bool,
    /// The last answer, in words.
    pub answer: String,
    /// The realm of the registrar's first challenge.
    pub realm: Option<String>,
    /// The proxies that calls pass, the nearest first.
    pub route: Vec<String>,
    /// The server of the registrar that accepted the registration last.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub server: Option<SocketAddr>,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct SiteApply {
    pub site: Arc<Site>,
    /// Its text, kept for `site show`, `history` and `rollback`.
    pub text: String,
    /// Version it was compared with; refused when another is in force by now.
    pub base: u64,
    /// Sealed secrets of extensions that are new or changed, of accounts at carriers
    /// ([`account_secret`]), and of look-ups ([`lookup_secret`]). Others stay. Those that they replace come along under
    /// the names of [`versioned_secret`].
    ///
    /// [`account_secret`]: crate::state::engine::store::account_secret
    /// [`versioned_secret`]: crate::state::engine::store::versioned_secret
    /// [`lookup_secret`]: crate::state::engine::store::lookup_secret
    pub secrets: Vec<(Extension, Vec<u8>)>,
    /// When its hours are open, worked out for the days to come.
    pub times: Vec<OpenTimes>,
}

#[derive(Clone, Debug, SmartDefault, PartialEq, Eq, Serialize, Deserialize)]
pub struct CallArrived {
    pub tenant: TenantId,
    /// Service address the INVITE came to.
    #[default(IpAddr::from([0; 4]))]
    pub address: IpAddr,
    /// The node that admitted it; refused unless it holds `address`.
    pub node: NodeId,
    /// Epoch of the address as that node knows it.
    pub epoch: u32,
    pub from: Caller,
    /// Dialled number.
    pub to: String,
    /// SIP Call-ID of the caller's leg.
    pub sip_call_id: String,
    /// Contact URI of the caller.
    pub remote: Option<String>,
    /// The called number with its country code, when it leads out of the exchange.
    pub called: Option<E164>,
    /// The INVITE from which a new owner of the call resumes it; `None` when it is too large to be
    /// kept.
    #[serde(with = "crate::encoding::optional_bytes")]
    pub checkpoint: Option<Vec<u8>>,
    /// The leg whose place the caller wants (Replaces, RFC 3891).
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub replaces: Option<OtherLeg>,
    /// The numbers outside of the extension that calls, by which its customer is found; at most
    /// [`limits::KNOWN_AS`](crate::limits::KNOWN_AS).
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub known_as: Vec<E164>,
    /// Call data from a trunk's INVITE. Needs feature level 2.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub data: Variables,
    /// The caller has proved nothing, and calls neither from a trusted network nor from the node's own machine:
    /// until something comes from there, agents are rung for everybody else first.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub is_stranger: bool,
    /// The address from which a caller has come who has proved nothing, if only few may call from there at once.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub source: Option<IpAddr>,
    /// Whether the ACK of our answer has to prove that the caller is there.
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

/// The machine's answer to a command.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Reply {
    Done,
    /// The call exists; its row says what to do.
    Call {
        call: CallId,
        /// The caller's leg.
        leg: LegId,
    },
    /// The call was refused at once and is recorded.
    CallRefused(Cause),
    /// The bindings of the extension now, with their ends.
    Registered {
        /// Time of the commit, to tell remaining lifetimes.
        now: TimeMs,
        /// Live bindings.
        bindings: Vec<Binding>,
    },
    Site {
        /// Rises by one with each change.
        version: u64,
    },
    /// Refused; nothing changed.
    Refused(Rejection),
    Customer {
        /// The id, which may have been minted.
        id: CustomerId,
        version: u64,
    },
    /// How far the import has come.
    Import(ImportRow),
    UndoStarted {
        /// The log index from which its run shows that.
        index: u64,
    },
    /// Done as far as one command goes; propose it again for the rest.
    More,
    Token {
        token: TokenId,
        ends_at: Option<TimeMs>,
    },
    AdminRenewed {
        /// How often that has happened now.
        renewals: u64,
    },
    /// The phones are as wished.
    Phones {
        added: u64,
        /// Those that were there and are different now.
        changed: u64,
    },
    /// A phone may be given its settings.
    PhoneSettings {
        /// Its sealed password, if it gets it with them.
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
        /// The log index from which the key's row shows that.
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
    /// The bytes are not a command this version knows.
    #[error("the command cannot be read")]
    Unreadable,
    /// The sender's epoch or incarnation is over.
    #[error("the sender's view is out of date")]
    Stale,
    /// The same request was answered too long ago to repeat the answer.
    #[error("the request is too old")]
    Forgotten,
    #[error("no such {0}")]
    NotFound(String),
    /// A REGISTER older than one already carried out.
    #[error("an older REGISTER came late")]
    OutOfOrder,
    #[error("too many contacts")]
    TooManyContacts,
    /// Makes no sense in the present state.
    #[error("{0}")]
    Conflict(String),
    /// The author's token was revoked or has ended.
    #[error("the token is not valid any more")]
    Unauthorized,
    /// No task can be called now.
    #[error("{0}")]
    NobodyDue(String),
    /// So many callers wait for the agent, and they come first.
    #[error("callers wait for this agent, and come first: {0}")]
    CallersWait(u64),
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
    /// True if the answer to a request names a person.
    pub fn mentions(&self, person: &DataSubject) -> bool {
        match self {
            Self::Customer { id, .. } => person.is_customer(Some(id)),
            Self::Refused(refusal) => person.is_named_in(&refusal.to_string()),
            Self::Task(TaskReply::Listed { refused, .. }) => refused.iter().any(|(_, why)| person.is_named_in(why)),
            Self::Task(TaskReply::Imported(done)) => done.refused.iter().any(|(_, why)| person.is_named_in(why)),
            _ => false,
        }
    }
}
