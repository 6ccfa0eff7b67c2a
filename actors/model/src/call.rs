//! Live calls as rows: the desired and observed state of every leg.
//!
//! The owner's call actor reconciles the legs with the row, and reports its observations. Rows never hold node-local
//! state (ports, transactions, packets).

mod arrival;
mod caller;
pub mod cdr;
pub mod control;
pub mod data;
pub mod dtmf_report;
pub mod external_leg;
mod forward;
mod guest;
pub mod hangup_prompt;
pub mod join;
pub mod quality;
mod queue_entry;
pub mod reconcile;
pub mod segment;
mod sip_flow;
pub mod stage;
pub mod stages;

use std::net::{IpAddr, SocketAddr};

use serde::{Deserialize, Serialize};
use smart_default::SmartDefault;
use strowger_types::named_enum;

pub use self::caller::{Caller, PresentedCallerId};
pub use self::forward::{ForwardInfo, ForwardReason, ForwardTargets, Forwarder};
pub use self::guest::{AckProof, GuestState};
pub use self::queue_entry::{ExitCause, Offer, QueueEntry, QueueExit, SkippedAgent};
pub use self::sip_flow::{FlowRef, LegTarget, Transport};
use crate::acd::monitoring::CallMonitor;
use crate::acd::outage::OutageMatch;
use crate::acd::survey::Survey;
use crate::acd::wait_reason::WaitReason;
use crate::breaker::dial::AutoDial;
use crate::call::hangup_prompt::HangupPrompt;
use crate::call::quality::LegQuality;
use crate::call::reconcile::{Audio, CallObserved};
use crate::call::segment::Segment;
use crate::call::stage::{Bridged, CallbackDial, Stage};
use crate::cluster::handover::LegHandover;
pub use crate::codec::Codec;
use crate::crm::ScreenPop;
use crate::desktop::notes::WrapUpSummary;
use crate::ids::{
    AgentId, BlobId, CallId, CaseId, ClientName, CustomerId, Extension, LegId, NodeId, TenantId, TrunkName,
};
use crate::ivr::flow::IvrSession;
use crate::outbound::task::CallTask;
use crate::pbx::ring_group::GroupRing;
use crate::pbx::transfer::{ReceivingAgent, Transfer};
use crate::recording::Recording;
use crate::site::RecordRule;
use crate::srtp::MediaKind;
use crate::statistics::counted_event::CountedEvent;
use crate::targets::canary::CanaryMark;
use crate::time::TimeMs;

named_enum! {
    /// How a call ended, for statistics and CDRs.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
    pub enum Disposition {
        /// Two parties were connected.
        Answered = "answered",
        /// The caller hung up before the answer.
        Abandoned = "abandoned",
        /// The called party was busy.
        Busy = "busy",
        /// The ring timeout expired.
        NoAnswer = "no_answer",
        /// Rejected by a rule or by the called party.
        Rejected = "rejected",
        /// The call could not be completed.
        Failed = "failed",
        /// Overflowed from the queue to another destination.
        Overflowed = "overflowed",
        /// The caller left the queue by requesting a callback.
        CallbackTaken = "callback_taken",
        /// Dropped by a node failure.
        NodeLost = "node_lost",
        /// The caller used the IVR, and the call ended there.
        SelfService = "self_service",
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Cause {
    /// The final SIP status sent to the caller or received from the callee: 200 for normal clearing of an answered leg,
    /// 487 for a cancelled one.
    pub status: u16,
    /// Q.850 cause value.
    pub q850: u16,
}

impl Cause {
    pub const NORMAL: Self = Self::new(200, 16);
    /// Cancelled before the answer.
    pub const CANCELLED: Self = Self::new(487, 16);
    /// Another phone of the same party answered (RFC 3326: SIP cause 200).
    pub const ANSWERED_ELSEWHERE: Self = Self::new(487, 26);
    pub const BUSY: Self = Self::new(486, 17);
    pub const NO_ANSWER: Self = Self::new(480, 19);
    /// Our last request timed out, so the far end may still consider the leg live (Q.850: no user responding).
    pub const NO_RESPONSE: Self = Self::new(408, 18);
    pub const NOT_REGISTERED: Self = Self::new(480, 20);
    /// Unallocated number.
    pub const UNKNOWN_NUMBER: Self = Self::new(404, 1);
    /// The number routes back over the trunk on which the call arrived (Q.850: no route to destination).
    pub const NO_ROUTE: Self = Self::new(404, 3);
    /// The caller is not permitted to dial this number.
    pub const FORBIDDEN: Self = Self::new(403, 21);
    /// A site change removed the queue or callback that the caller was waiting for.
    pub const REMOVED: Self = Self::new(480, 31);
    /// Outside opening hours, after the closed announcement (Q.850: call rejected).
    pub const CLOSED: Self = Self::new(480, 21);
    /// The SIP dialog does not exist.
    pub const NO_DIALOG: Self = Self::new(481, 41);
    /// The party requires encrypted signalling, but the call is in cleartext (Q.850: bearer capability not authorized).
    pub const NOT_SECURE: Self = Self::new(403, 57);
    pub const NO_CODEC: Self = Self::new(488, 65);
    /// No channel or port is available.
    pub const CONGESTION: Self = Self::new(503, 34);
    /// The extension has reached its limit of concurrent trunk calls (Q.850: facility rejected).
    pub const OUTBOUND_CALL_LIMIT: Self = Self::new(403, 29);
    /// The extension has reached its limit of concurrent calls (Q.850: resource unavailable).
    pub const CALL_LIMIT: Self = Self::new(403, 47);
    /// An emergency call took the channel (Q.850: preemption).
    pub const PREEMPTED: Self = Self::new(503, 8);
    pub const FAILURE: Self = Self::new(503, 41);
    /// The call's owner failed.
    pub const NODE_LOST: Self = Self::new(503, 41);

    pub(crate) const fn new(status: u16, q850: u16) -> Self {
        Self { status, q850 }
    }

    /// The cause for a SIP status, by the mapping of RFC 3398 §8.2.
    pub fn from_status(status: u16) -> Self {
        let q850 = match status {
            200 | 487 => 16,
            401 | 402 | 403 | 407 | 603 => 21,
            404 | 485 | 604 => 1,
            405 | 481 | 500 | 503 => 41,
            408 | 504 => 102,
            410 => 22,
            413 | 414 | 416 | 420 | 421 | 423 | 505 | 513 => 127,
            480 => 18,
            482 | 483 => 25,
            484 => 28,
            486 | 600 => 17,
            488 | 606 => 65,
            501 => 79,
            502 => 38,
            _ => 31,
        };
        Self { status, q850 }
    }
}

/// The party at the far end of a leg.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum LegRole {
    Caller,
    /// A dialled extension.
    Extension(Extension),
    /// An agent to whom the call is offered.
    Agent(AgentId),
    /// An external number, reached over a trunk.
    Trunk(TrunkName, String),
    /// A supervisor who monitors the call from this extension.
    Supervisor(Extension),
}

impl LegRole {
    /// The trunk and the number of a trunk leg.
    pub(crate) fn trunk(&self) -> Option<(&TrunkName, &str)> {
        match self {
            Self::Trunk(name, number) => Some((name, number.as_str())),
            Self::Caller | Self::Extension(_) | Self::Agent(_) | Self::Supervisor(_) => None,
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "Desired")]
pub enum DesiredLegState {
    /// Inbound: keep alerting. Outbound: ring the far end.
    Alert,
    /// Answer the caller, or keep an answered party connected.
    Answer,
    End(Cause),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename = "Observed")]
pub enum ObservedLegState {
    /// Not yet answered.
    Fresh,
    /// Answered, and the answer is committed.
    Answered,
    Ended,
}

#[derive(Clone, Debug, SmartDefault, PartialEq, Eq, Serialize, Deserialize)]
pub struct LegRow {
    /// Our tags, Call-IDs and branches are derived from it.
    pub id: LegId,
    #[default(LegRole::Caller)]
    pub role: LegRole,
    /// The destination; `None` for the caller's leg.
    pub target: Option<LegTarget>,
    #[default(DesiredLegState::Alert)]
    #[serde(rename = "want")]
    pub desired: DesiredLegState,
    #[default(ObservedLegState::Fresh)]
    #[serde(rename = "seen")]
    pub observed: ObservedLegState,
    pub sip_call_id: String,
    /// Contact URI of the far end, once known.
    pub remote: Option<String>,
    pub codec: Option<Codec>,
    /// The far end has put the call on hold.
    pub held: bool,
    pub started_at: TimeMs,
    /// When its answer was committed.
    pub answered_at: Option<TimeMs>,
    pub ended_at: Option<TimeMs>,
    pub cause: Option<Cause>,
    /// The far end answered after the leg was marked for release.
    #[serde(rename = "late")]
    pub answered_late: bool,
    /// The state from which a new owner resumes the leg: the caller's INVITE until the answer, then the dialog. `None`
    /// if the leg is not resumable.
    #[serde(with = "crate::encoding::optional_bytes")]
    pub checkpoint: Option<Vec<u8>>,
    /// The forward that led to this leg; `None` if the party was dialled directly.
    pub forwarded: Option<ForwardInfo>,
    /// The address that failed, if the target's host resolves to others that this call has not tried.
    #[serde(rename = "other_than", default, skip_serializing_if = "crate::encoding::is_default")]
    pub failed_address: Option<SocketAddr>,
    /// The sum of the epochs of the leg's previous calls; 0 if it started in this one. The numbering of our in-dialog
    /// requests continues from there.
    #[serde(rename = "epochs", default, skip_serializing_if = "crate::encoding::is_default")]
    pub epoch_offset: u32,
    /// The service address of its media, if different from the call's.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub address: Option<IpAddr>,
    /// Its party withholds its caller ID. For the caller's leg, the flag is in the call's `from`.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub hidden: bool,
    /// Its party called a queue in one of the leg's previous calls.
    #[serde(rename = "was_served", default, skip_serializing_if = "crate::encoding::is_default")]
    pub was_queue_caller: bool,
    /// Its media quality, once it has ended; `None` if not measured.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub quality: Option<LegQuality>,
    /// Third-party call control put the others on hold on its behalf, without signalling to its phone.
    #[serde(rename = "held_here", default, skip_serializing_if = "crate::encoding::is_default")]
    pub held_by_command: bool,
    /// Its INVITE requests auto-answer.
    #[serde(rename = "answers", default, skip_serializing_if = "crate::encoding::is_default")]
    pub auto_answer: bool,
    /// The previous leg to the same phone, which must end before this one is sent.
    #[serde(rename = "after", default, skip_serializing_if = "crate::encoding::is_default")]
    pub predecessor: Option<LegId>,
    /// RTP or SRTP.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub media: MediaKind,
    /// Its signalling was encrypted at the answer, at least to the next hop.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub is_secure: bool,
    /// Set for an external number that rings for Follow Me, a ring group or an agent.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub external: Option<Box<external_leg::ExternalLeg>>,
    /// A campaign's trunk leg that its owner ended without having built an INVITE.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub is_unsent: bool,
    /// The recording policy of the route or ring group that led to it.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub record: Option<RecordRule>,
    /// The recovery deadline. It is set when the leg's dialog is lost, and cleared when the phone answers a new INVITE.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub recovery_until: Option<TimeMs>,
    /// The epoch of its INVITE, if it kept ringing across a failover.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub invite_epoch: Option<u32>,
    /// The owner's report in the current handover round. `Pinned` outlasts the round.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub handover: Option<LegHandover>,
    /// The checkpoint of its pending INVITE, from a previous owner's handover.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default", with = "crate::encoding::optional_bytes")]
    pub pending_invite: Option<Vec<u8>>,
    /// The final response of a trunk leg in the carrier's own words, with numbers and credentials masked.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub carrier_error: Option<String>,
}

/// The state specific to an emergency call.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Emergency {
    pub number: String,
    /// When another call was preempted for this one; reset once an attempt uses the freed channel.
    #[serde(rename = "cleared_at")]
    pub preempted_at: Option<TimeMs>,
    /// The earliest time of the next attempt, after every route has failed.
    #[serde(rename = "again_at", default, skip_serializing_if = "crate::encoding::is_default")]
    pub retry_at: TimeMs,
}

impl LegRow {
    /// A leg that has yet to ring.
    pub fn new(id: LegId, role: LegRole, started_at: TimeMs) -> Self {
        Self { id, role, started_at, ..Self::default() }
    }

    /// True until its end is observed.
    pub fn is_live(&self) -> bool {
        self.observed != ObservedLegState::Ended
    }

    pub fn is_monitor(&self) -> bool {
        matches!(self.role, LegRole::Supervisor(_))
    }

    /// Whether its signalling is encrypted; `None` before the answer.
    pub fn is_secure_signalling(&self) -> Option<bool> {
        self.answered_at.map(|_| self.is_secure)
    }

    /// True for an unanswered outbound leg that was moved from another call.
    pub fn rings_from_other_call(&self) -> bool {
        self.epoch_offset > 0 && self.target.is_some() && self.observed == ObservedLegState::Fresh
    }

    /// True while another node could resume it.
    pub fn is_resumable(&self) -> bool {
        self.is_live() && self.checkpoint.is_some()
    }

    /// True for an agent who answered too late to get the caller. The agent may hear a late-answer notice, and the CDR
    /// does not wait for this leg.
    pub fn has_answered_late(&self) -> bool {
        self.answered_late && self.is_live() && matches!(self.role, LegRole::Agent(_))
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "Confirmation")]
pub enum ConfirmationTone {
    #[serde(rename = "Done")]
    Success,
    #[serde(rename = "Refused")]
    Error,
}

#[derive(Clone, Debug, SmartDefault, PartialEq, Eq, Serialize, Deserialize)]
pub struct CallRow {
    pub id: CallId,
    pub tenant: TenantId,
    /// Service address it is anchored on.
    #[default(IpAddr::from([0; 4]))]
    pub address: IpAddr,
    /// The address's epoch when the owner acquired the call.
    pub address_epoch: u32,
    /// Increases with each owner, even if the call moves to another address.
    pub epoch: u32,
    /// The node that owns it: the holder of `address` at `address_epoch`.
    pub owner: NodeId,
    /// It was taken over from another node, or from an earlier incarnation of this one.
    pub moved: bool,
    /// The wall-clock time at which the first owner received the INVITE. Cleared once an owner confirms that the INVITE
    /// was not rejected.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub unconfirmed_since: Option<TimeMs>,
    /// The log index at which it joined the open handover round. Its owner sends no new INVITE meanwhile.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub handover_round: Option<u64>,
    /// When it last moved to another owner.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub moved_at: Option<TimeMs>,
    pub from: Caller,
    /// Dialled number.
    pub to: String,
    /// The calling or called customer.
    pub customer: Option<CustomerId>,
    /// Weight of the customer's tier when the call arrived.
    pub priority: i64,
    /// The customer's preferred agent.
    pub preferred: Option<AgentId>,
    /// The callback that this call attempts, identified by its requesting call.
    pub callback: Option<CallId>,
    /// The callback's attempt number; 0 for other calls. It stays 0 until the customer is dialled, and a callback call
    /// that ends before then produces no CDR.
    pub attempt: u32,
    /// When it arrived.
    pub started_at: TimeMs,
    #[default(Stage::Clearing)]
    pub stage: Stage,
    /// The first leg is the caller or the transferee.
    pub legs: Vec<LegRow>,
    /// Requested transfers, oldest first.
    pub transfers: Vec<Transfer>,
    /// Untried forwarding targets from the phones that rang.
    pub forward: Option<ForwardTargets>,
    /// Failed forwards, oldest first.
    #[serde(rename = "not_forwarded", default, skip_serializing_if = "crate::encoding::is_default")]
    pub failed_forwards: Vec<ForwardInfo>,
    pub emergency: Option<Emergency>,
    /// The external number to which the site routes the call, instead of the dialled one.
    #[serde(rename = "outside", default, skip_serializing_if = "crate::encoding::is_default")]
    pub external_target: Option<String>,
    #[serde(rename = "visit")]
    pub queue_entry: Option<QueueEntry>,
    /// Prompt to be played once after the answer.
    pub greeting: Option<BlobId>,
    pub hold_music: Option<BlobId>,
    /// The whisper announcement for the answering agent; `None` once agent and caller are bridged.
    pub announcement: Option<BlobId>,
    /// Queues that it left for another destination, oldest first.
    pub exits: Vec<QueueExit>,
    /// Its segments, oldest first. Those without an end are in progress.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub segments: Vec<Segment>,
    /// When talk time started.
    pub answered_at: Option<TimeMs>,
    /// When talk time ended.
    pub talk_ended_at: Option<TimeMs>,
    pub agent: Option<AgentId>,
    pub held_since: Option<TimeMs>,
    /// The total hold time, excluding the current hold.
    pub held_ms: u64,
    /// The time that a participant spent alone in a conference room, between periods with others.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub alone_ms: u64,
    /// The disposition and cause for the CDR, once decided.
    pub ending: Option<(Disposition, Cause)>,
    /// The CDR is written. The row remains only for late-answer notices to agents.
    #[serde(rename = "recorded")]
    pub is_cdr_written: bool,
    /// The call to which one of its parties was moved.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub joined: Option<CallId>,
    /// Supervisors who monitor the call or have barged in.
    #[serde(rename = "listeners", default, skip_serializing_if = "crate::encoding::is_default")]
    pub monitors: Vec<CallMonitor>,
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub recording: Recording,
    /// The IVR menus and flows traversed, oldest first.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub menus: Vec<IvrSession>,
    /// The count of IVR prompts played, which gives each a unique number within the call.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub prompts: u32,
    /// The path to the menu or voicemail box that the caller returns to if the chosen target fails.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub return_path: Vec<crate::site::Script>,
    /// When the caller last returned there, or was otherwise rerouted.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub returned_at: TimeMs,
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub survey: Option<Survey>,
    /// Data attached by the carrier and the IVR.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub data: data::CallData,
    /// The agents' outcomes and note.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub summary: WrapUpSummary,
    /// The client that it belongs to: that of the dialled number, or of the first queue.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub client: Option<ClientName>,
    /// The events counted in statistics, oldest first.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub counted: Vec<CountedEvent>,
    /// Why the caller had to wait in the last queue; `None` if the call was offered immediately.
    #[serde(rename = "hindrance", default, skip_serializing_if = "crate::encoding::is_default")]
    pub wait_reason: Option<WaitReason>,
    /// What the caller was hearing at a hangup in a queue or IVR.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub hangup_prompt: Option<HangupPrompt>,
    /// The last outage notice that the caller heard.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub outage: Option<OutageMatch>,
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub canaries: Vec<CanaryMark>,
    /// The leg that a limit is about to end, while the warning tone plays.
    #[serde(rename = "last_minute", default, skip_serializing_if = "crate::encoding::is_default")]
    pub warned_leg: Option<LegId>,
    /// The customer lookup in an external CRM.
    #[serde(rename = "card", default, skip_serializing_if = "crate::encoding::is_default")]
    pub screen_pop: Option<ScreenPop>,
    /// The customer's tier at the time of identification.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub tier: Option<String>,
    /// The campaign task of an outbound call.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub task: Option<CallTask>,
    /// The case for which an agent calls the customer.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub case: Option<CaseId>,
    /// Set for an unauthenticated caller from an untrusted network or host.
    #[serde(rename = "stranger", default, skip_serializing_if = "crate::encoding::is_default")]
    pub guest: Option<GuestState>,
    /// A guest's source address, if its concurrent calls are limited.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub source: Option<IpAddr>,
    /// Whether the caller's address must be verified by the ACK of our answer.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub ack: AckProof,
    /// The agent who was signed in at the calling extension.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub placed_by: Option<AgentId>,
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub training: Option<Box<crate::training::Training>>,
    /// It is an outbound fax, which has no caller's leg.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub sends_fax: bool,
    /// The agents besides `agent` who are talking with the customer; at most one for each live leg.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub receivers: Vec<ReceivingAgent>,
    /// Set for a campaign call, callback or fax over a trunk.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub auto_dial: Option<Box<AutoDial>>,
    /// When it started waiting for `cps_out`.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub paced_since: Option<TimeMs>,
    /// The caller ID that the originating command chose.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub caller_id: Option<crate::number::E164>,
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub customer_first: Option<Box<control::CustomerFirst>>,
    /// The internal destination of the last redirect.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub redirected_to: Option<String>,
    /// Recent DTMF sequences sent by command, oldest first.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub dtmf: Vec<control::QueuedDtmf>,
}

impl CallRow {
    pub fn leg(&self, id: LegId) -> Option<&LegRow> {
        self.legs.iter().find(|leg| leg.id == id)
    }

    pub fn leg_mut(&mut self, id: LegId) -> Option<&mut LegRow> {
        self.legs.iter_mut().find(|leg| leg.id == id)
    }

    pub fn caller(&self) -> Option<&LegRow> {
        self.legs.first()
    }

    pub fn answer_first_leg(&mut self) {
        if let Some(first) = self.legs.first_mut() {
            first.desired = DesiredLegState::Answer;
        }
    }

    /// True if the party in this role is an extension or an agent, not a trunk or a supervisor.
    pub fn is_extension_or_agent(&self, role: &LegRole) -> bool {
        match role {
            LegRole::Caller => self.from.extension.is_some(),
            LegRole::Extension(_) | LegRole::Agent(_) => true,
            LegRole::Trunk(..) | LegRole::Supervisor(_) => false,
        }
    }

    /// The legs that are connected to each other; none while the call is queued, ringing or in a consultation.
    pub fn connected_legs(&self) -> impl Iterator<Item = &LegRow> {
        let far = match self.stage {
            Stage::Bridged(Bridged { far }) => Some(far),
            _ => None,
        };
        let caller = self.caller().filter(|_| far.is_some());
        let bridged = caller.into_iter().chain(far.and_then(|far| self.leg(far)));
        let conference_legs = self.conference().into_iter().flat_map(|conference| &conference.parties);
        bridged.chain(conference_legs.filter_map(move |leg| self.leg(*leg)))
    }

    /// The other legs that `leg` is connected to.
    pub fn peers(&self, leg: LegId) -> impl Iterator<Item = &LegRow> {
        let is_connected = self.connected_legs().any(|other| other.id == leg);
        self.connected_legs().filter(move |other| is_connected && other.id != leg)
    }

    /// The pending whisper announcement, with the agent's leg on which to play it.
    pub fn pending_whisper(&self) -> Option<(LegId, BlobId)> {
        let agent = match &self.stage {
            Stage::Bridged(Bridged { far }) => *far,
            Stage::Dialling(CallbackDial { agent_leg, .. }) => (*agent_leg)?,
            _ => return None,
        };
        let leg = self.leg(agent).filter(|leg| !leg.held)?;
        let announcement = self.announcement?;
        matches!(leg.role, LegRole::Agent(_)).then_some((agent, announcement))
    }

    /// Updates the hold time. Call it after every change to a leg or the stage.
    pub fn update_hold_time(&mut self, now: TimeMs) {
        let held = self.is_held();
        match self.held_since {
            None if held => self.held_since = Some(now),
            Some(since) if !held => {
                self.held_ms = self.held_ms.saturating_add(now.since(since));
                self.held_since = None;
            }
            _ => {}
        }
    }

    /// True during a consultation, or while either party of a two-party call holds. A conference continues when a
    /// participant holds.
    pub fn is_held(&self) -> bool {
        let is_consulting = matches!(self.stage, Stage::Consulting(_));
        is_consulting || !self.is_multiparty() && self.connected_legs().any(|leg| leg.is_live() && leg.held)
    }

    pub fn is_caller_leg(&self, leg: &LegRow) -> bool {
        self.is_first_leg(leg.id)
    }

    /// True while the called party's phones ring.
    pub fn is_ringing(&self) -> bool {
        matches!(self.stage, Stage::Ringing(_))
    }

    pub fn ring_group(&self) -> Option<&GroupRing> {
        self.ringing()?.group.as_ref()
    }

    /// When the current turn of a ring group or Follow Me ends.
    pub fn group_ring_deadline(&self) -> Option<TimeMs> {
        let ringing = self.ringing()?;
        ringing.is_group_or_follow_me().then_some(ringing.until)
    }

    /// Extends an extension's ring timeout to at least `until`.
    pub fn extend_ring_timeout(&mut self, until: TimeMs) {
        if let Stage::Ringing(ringing) = &mut self.stage
            && !ringing.is_group_or_follow_me()
        {
            ringing.until = ringing.until.max(until);
        }
    }

    pub fn flow_values_mut(&mut self) -> Option<&mut data::Variables> {
        match &mut self.stage {
            Stage::Ivr(ivr) => Some(&mut ivr.run.values),
            _ => None,
        }
    }

    /// True while the caller waits in a queue.
    pub fn is_waiting(&self) -> bool {
        matches!(self.stage, Stage::Waiting)
    }

    pub fn uses_address(&self, address: IpAddr) -> bool {
        let is_at_address = |leg: &LegRow| leg.is_live() && leg.address == Some(address);
        self.address == address || self.legs.iter().any(is_at_address)
    }

    /// True while the switch originates the call: a callback, a campaign call or click-to-dial.
    pub fn is_switch_originated(&self) -> bool {
        let is_callback = matches!(self.stage, Stage::Dialling(_) | Stage::Offering(_) | Stage::VoicemailPreview(_));
        is_callback || self.is_ringing_first_party() || self.is_unattended() || self.sends_fax
    }

    /// True while click-to-dial rings the calling extension. There is no caller's leg yet.
    pub fn is_originating(&self) -> bool {
        matches!(self.stage, Stage::Originating(_))
    }

    pub fn requests_auto_answer(&self) -> bool {
        matches!(&self.stage, Stage::Originating(stage) if stage.auto_answer)
            || matches!(&self.stage, Stage::Connecting(stage) if stage.auto_answer)
    }

    /// True if the switch originated the caller's leg, and the call has not been transferred or left a queue.
    pub fn was_originated(&self) -> bool {
        let caller = self.caller().filter(|_| self.callback.is_none());
        let is_originated = caller.is_some_and(|caller| {
            // When an agent requests a preview call by feature code, the agent's leg is also answered before the
            // customer is dialled.
            caller.target.is_some() || self.task.is_some() && caller.answered_at.is_some()
        });
        is_originated && self.transfers.is_empty() && self.exits.is_empty()
    }

    /// True when the call is over and its legs are being ended.
    pub fn is_over(&self) -> bool {
        matches!(self.stage, Stage::Clearing)
    }

    /// The leg of an agent who has answered a queue call, but is not bridged yet because the whisper announcement is
    /// playing.
    pub fn whisper_leg(&self) -> Option<LegId> {
        match self.stage {
            Stage::Bridged(Bridged { far }) => self.announcement.map(|_| far),
            _ => None,
        }
    }

    /// True while the call holds a queue position, which lasts until it is bridged to the agent.
    pub fn has_queue_position(&self) -> bool {
        self.is_waiting() || self.whisper_leg().is_some()
    }

    /// The audio for a party on hold or awaiting a transfer target. Without music it is ringback, since silence
    /// suggests a dropped call.
    pub(crate) fn hold_audio(&self) -> Audio {
        self.hold_music.map_or(Audio::Ringing, Audio::Music)
    }

    /// A leg's audio once its prompts have been played.
    pub fn steady_audio(&self, leg: &LegRow) -> Audio {
        let observed = CallObserved {
            greeted: true,
            adverts: self.queue_entry.as_ref().map_or(0, |entry| entry.adverts),
            ..CallObserved::default()
        };
        self.audio(leg, &observed)
    }
}

impl Cause {
    /// The call reached the maximum duration (Q.850: recovery on timer expiry).
    pub const MAX_DURATION: Self = Self::new(200, 102);
}

impl CallRow {
    /// The last transfer, ignoring those that failed and left the call connected.
    pub fn last_effective_transfer(&self) -> Option<&Transfer> {
        self.transfers.iter().rfind(|transfer| !transfer.had_no_effect())
    }

    /// True for the originating party. In a callback, that is the agent.
    pub fn is_origin(&self, leg: &LegRow) -> bool {
        match self.callback {
            Some(_) => matches!(leg.role, LegRole::Agent(_)),
            None => leg.role == LegRole::Caller,
        }
    }

    /// True for the dialled party, or an agent of the dialled queue.
    pub fn is_dialled(&self, leg: &LegRow) -> bool {
        match &leg.role {
            role if self.callback.is_some() => *role == LegRole::Caller,
            LegRole::Extension(extension) => extension.as_str() == self.to,
            LegRole::Trunk(..) => leg.forwarded.is_none() && leg.external.is_none() && leg.epoch_offset == 0,
            LegRole::Agent(_) => self.last_effective_transfer().is_none(),
            LegRole::Caller | LegRole::Supervisor(_) => false,
        }
    }
}

impl LegRow {
    /// True while its phone is to be redialled.
    pub fn is_recovering(&self) -> bool {
        self.recovery_until.is_some() && self.is_established()
    }

    pub fn is_established(&self) -> bool {
        self.observed == ObservedLegState::Answered && self.desired == DesiredLegState::Answer
    }
}
