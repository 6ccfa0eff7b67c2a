//! Live calls as rows: the desired and the observed state of every leg.
//!
//! A row says what *should* be; the owner's actor makes it so and reports what it
//! saw. Rows never hold what is local to a node (ports, transactions, packets).

mod arrival;
mod caller;
pub mod cdr;
pub mod control;
pub mod data;
pub mod external;
mod flow;
mod forward;
mod guest;
pub mod hangup_prompt;
pub mod join;
pub mod quality;
mod queue_entry;
pub mod reconcile;
pub mod segment;
pub mod stage;
pub mod stages;

use std::net::{IpAddr, SocketAddr};

use serde::{Deserialize, Serialize};
use smart_default::SmartDefault;
use strowger_types::named_enum;

pub use self::caller::{Caller, PresentedCallerId};
pub use self::flow::{FlowRef, LegTarget, Transport};
pub use self::forward::{ForwardInfo, ForwardReason, ForwardTargets, Forwarder};
pub use self::guest::{AckProof, GuestState};
pub use self::queue_entry::{ExitCause, Offer, QueueEntry, QueueExit, SkippedAgent};
use crate::acd::monitoring::CallMonitor;
use crate::acd::outage::OutageEncounter;
use crate::acd::survey::Survey;
use crate::acd::wait_reason::WaitReason;
use crate::breaker::dial::AutoDial;
use crate::call::hangup_prompt::HangupPrompt;
use crate::call::quality::LegQuality;
use crate::call::reconcile::{Audio, CallObserved};
use crate::call::segment::Segment;
use crate::call::stage::{Bridged, CallbackDial, Stage};
pub use crate::codec::Codec;
use crate::crm::ScreenPop;
use crate::desktop::notes::WrapUpSummary;
use crate::ids::{
    AgentId, BlobId, CallId, CaseId, ClientName, CustomerId, Extension, LegId, NodeId, TenantId, TrunkName,
};
use crate::ivr::flow::MenuVisit;
use crate::outbound::task::CallTask;
use crate::pbx::ring_group::GroupRing;
use crate::pbx::transfer::{ReceivingAgent, Transfer};
use crate::recording::Recording;
use crate::site::RecordRule;
use crate::srtp::MediaKind;
use crate::statistics::counted::CountedFact;
use crate::targets::canary::CanaryMark;
use crate::time::TimeMs;

named_enum! {
    /// Why a call is over, as figures and records count it.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
    pub enum Disposition {
        /// Two parties talked.
        Answered = "answered",
        /// The caller left before an answer.
        Abandoned = "abandoned",
        /// The called party was busy.
        Busy = "busy",
        /// Nobody answered in time.
        NoAnswer = "no_answer",
        /// Refused by a rule or by the called party.
        Rejected = "rejected",
        /// Could not be carried out.
        Failed = "failed",
        /// Left the queue for another destination by rule.
        Overflowed = "overflowed",
        /// Left the queue with a callback.
        CallbackTaken = "callback_taken",
        /// Ended because its node died.
        NodeLost = "node_lost",
        /// The caller used the IVR, and the call ended there.
        SelfService = "self_service",
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Cause {
    /// SIP final status a caller is given, or that a called party gave; 200 for a
    /// normal clearing of an answered leg, 487 for a cancelled one.
    pub status: u16,
    /// Q.850 cause value.
    pub q850: u16,
}

impl Cause {
    pub const NORMAL: Self = Self::new(200, 16);
    /// Cancelled before the answer.
    pub const CANCELLED: Self = Self::new(487, 16);
    /// Another phone of the same party answered (RFC 3326: cause 200 of SIP).
    pub const ELSEWHERE: Self = Self::new(487, 26);
    pub const BUSY: Self = Self::new(486, 17);
    pub const NO_ANSWER: Self = Self::new(480, 19);
    /// The far end has not answered our last request, so it may still count the leg as live (Q.850:
    /// no user responding).
    pub const SILENCE: Self = Self::new(408, 18);
    pub const NOT_REGISTERED: Self = Self::new(480, 20);
    /// Unallocated number.
    pub const UNKNOWN_NUMBER: Self = Self::new(404, 1);
    /// The number is at the far end of the trunk over which the call came (Q.850: no route to
    /// destination).
    pub const NOT_HERE: Self = Self::new(404, 3);
    /// The caller may not reach this number.
    pub const FORBIDDEN: Self = Self::new(403, 21);
    /// A changed site no longer has the queue or callback that the caller waited for.
    pub const REMOVED: Self = Self::new(480, 31);
    /// The hours are closed, and the caller was told so (Q.850: call rejected).
    pub const CLOSED: Self = Self::new(480, 21);
    /// No such SIP dialog, or not any more.
    pub const NO_DIALOG: Self = Self::new(481, 41);
    /// This party has to use encrypted signalling, and its call is in the clear (Q.850: bearer
    /// capability not authorized).
    pub const NOT_SECURE: Self = Self::new(403, 57);
    pub const NO_CODEC: Self = Self::new(488, 65);
    /// No circuit or port free.
    pub const CONGESTION: Self = Self::new(503, 34);
    /// The extension has as many calls over trunks as it may (Q.850: facility rejected).
    pub const CALLS_OUT: Self = Self::new(403, 29);
    /// The extension has as many live calls as it may (Q.850: resource unavailable).
    pub const CROWDED: Self = Self::new(403, 47);
    /// An emergency call took the channel (Q.850: preemption).
    pub const PREEMPTED: Self = Self::new(503, 8);
    pub const FAILURE: Self = Self::new(503, 41);
    /// The node that owned the call died.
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
    /// A number beyond a trunk.
    Trunk(TrunkName, String),
    /// A supervisor at this extension, who listens to the others and is no party of the talk.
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
    /// In: keep alerting. Out: ring the far end.
    Alert,
    /// Talk: answer the caller; keep the answered party.
    Answer,
    End(Cause),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename = "Observed")]
pub enum ObservedLegState {
    /// Nothing yet.
    Fresh,
    /// Answered, and the answer is committed.
    Answered,
    Ended,
}

#[derive(Clone, Debug, SmartDefault, PartialEq, Eq, Serialize, Deserialize)]
pub struct LegRow {
    /// Its id; our tags, Call-IDs and branches are derived from it.
    pub id: LegId,
    #[default(LegRole::Caller)]
    pub role: LegRole,
    /// Where it was sent; `None` for the caller's leg.
    pub target: Option<LegTarget>,
    #[default(DesiredLegState::Alert)]
    pub want: DesiredLegState,
    #[default(ObservedLegState::Fresh)]
    pub seen: ObservedLegState,
    pub sip_call_id: String,
    /// Contact URI of the far end, once known.
    pub remote: Option<String>,
    pub codec: Option<Codec>,
    /// True while the far end holds.
    pub held: bool,
    pub started_at: TimeMs,
    /// When its answer was committed.
    pub answered_at: Option<TimeMs>,
    pub ended_at: Option<TimeMs>,
    pub cause: Option<Cause>,
    /// The far end answered when the leg was already to end.
    pub late: bool,
    /// A new owner resumes the leg from this: the caller's INVITE until it is answered, then the
    /// dialog. `None` while nothing of the leg can be resumed.
    #[serde(with = "crate::encoding::optional_bytes")]
    pub checkpoint: Option<Vec<u8>>,
    /// The forward that led to this leg; `None` for a party that was dialled.
    pub forwarded: Option<ForwardInfo>,
    /// The address that did not take the call, if the host of the target has others that this call
    /// has not tried.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub other_than: Option<SocketAddr>,
    /// The epochs of the calls it was in before this one, added up; 0 for a leg that began here. Our
    /// requests in its dialog count on from there.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub epochs: u32,
    /// The service address at which its audio is, if that is not the address of the call.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub address: Option<IpAddr>,
    /// Its party hides its number from other phones. For the caller's leg the call says so.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub hidden: bool,
    /// Its party has called a queue in a call in which it was before this one.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub was_served: bool,
    /// How its sound arrived, once it has ended; `None` if nothing was measured.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub quality: Option<LegQuality>,
    /// A command has put the others on hold for its phone, which knows nothing of that.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub held_here: bool,
    /// Its phone is asked to answer by itself.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub answers: bool,
    /// The leg that rang at the same phone before. This one waits until that has ended.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub after: Option<LegId>,
    /// How its sound travels.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub media: MediaKind,
    /// Its signalling was encrypted when the far end answered, at least as far as the next host.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub is_secure: bool,
    /// Set for an outside number that rings for Follow Me, a ring group or an agent.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub external: Option<Box<external::ExternalLeg>>,
    /// A campaign's trunk leg that its owner ended without having built an INVITE.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub is_unsent: bool,
    /// The recording policy of the route or ring group that led to it.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub record: Option<RecordRule>,
    /// The end of the grace period, from the loss of its dialog until its phone answers a new one.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub recovery_until: Option<TimeMs>,
    /// The epoch of its INVITE, if it kept ringing across a failover.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub invite_epoch: Option<u32>,
}

/// Further state of an emergency call.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Emergency {
    pub number: String,
    /// When another call was ended to make room for this one; `None` again once an attempt uses the
    /// room.
    pub cleared_at: Option<TimeMs>,
    /// When the next attempt may begin, after every way has failed.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub again_at: TimeMs,
}

impl LegRow {
    /// A leg that has yet to ring.
    pub fn new(id: LegId, role: LegRole, started_at: TimeMs) -> Self {
        Self { id, role, started_at, ..Self::default() }
    }

    /// True until its end was seen.
    pub fn is_live(&self) -> bool {
        self.seen != ObservedLegState::Ended
    }

    pub fn is_monitor(&self) -> bool {
        matches!(self.role, LegRole::Supervisor(_))
    }

    /// Whether its signalling is encrypted; `None` before the answer.
    pub fn is_secure_signalling(&self) -> Option<bool> {
        self.answered_at.map(|_| self.is_secure)
    }

    /// True for an outgoing leg that has come from another call, and that nobody has answered yet.
    pub fn rings_from_other_call(&self) -> bool {
        self.epochs > 0 && self.target.is_some() && self.seen == ObservedLegState::Fresh
    }

    /// True while another node could resume it.
    pub fn is_resumable(&self) -> bool {
        self.is_live() && self.checkpoint.is_some()
    }

    /// True for an agent who answered too late to get the caller: the agent may hear a late-answer
    /// notice, and the record of the call does not wait for this leg.
    pub fn has_answered_late(&self) -> bool {
        self.late && self.is_live() && matches!(self.role, LegRole::Agent(_))
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "Confirmation")]
pub enum ConfirmationTone {
    Done,
    Refused,
}

#[derive(Clone, Debug, SmartDefault, PartialEq, Eq, Serialize, Deserialize)]
pub struct CallRow {
    pub id: CallId,
    pub tenant: TenantId,
    /// Service address it is anchored on.
    #[default(IpAddr::from([0; 4]))]
    pub address: IpAddr,
    /// Epoch of that address when the owner got the call.
    pub address_epoch: u32,
    /// Rises with each owner, and never falls when the call goes to another address.
    pub epoch: u32,
    /// The node that owns it: the holder of `address` at `address_epoch`.
    pub owner: NodeId,
    /// It had another owner before, or an earlier incarnation of this one.
    pub moved: bool,
    /// When the first owner received the INVITE, by its wall clock, until an owner confirms that it was not rejected.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub unconfirmed_since: Option<TimeMs>,
    pub from: Caller,
    /// Dialled number.
    pub to: String,
    /// The customer who calls or is called.
    pub customer: Option<CustomerId>,
    /// Weight of the customer's tier when the call arrived.
    pub priority: i64,
    /// The agent the customer would best talk to.
    pub preferred: Option<AgentId>,
    /// The callback that this call is an attempt of, named by the call in which it was asked for.
    pub callback: Option<CallId>,
    /// Which attempt of the callback it is; 0 for any other call, and as long as the
    /// customer has not been dialled. Such a call leaves no record.
    pub attempt: u32,
    /// When it arrived.
    pub started_at: TimeMs,
    #[default(Stage::Clearing)]
    pub stage: Stage,
    /// Its legs; the first is that of the caller, or of the party that was passed on.
    pub legs: Vec<LegRow>,
    /// Transfers that its parties asked for, oldest first.
    pub transfers: Vec<Transfer>,
    /// The numbers to which phones that rang for it forward it, and that were not tried yet.
    pub forward: Option<ForwardTargets>,
    /// Forwards that led nowhere, oldest first.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub not_forwarded: Vec<ForwardInfo>,
    pub emergency: Option<Emergency>,
    /// The number outside to which the site sends the caller, instead of the dialled one.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub outside: Option<String>,
    /// Its stay in a queue.
    pub visit: Option<QueueEntry>,
    /// Prompt to be played once after the answer.
    pub greeting: Option<BlobId>,
    pub hold_music: Option<BlobId>,
    /// The announcement that the agent who answered hears before the caller; `None` once the two
    /// hear each other.
    pub announcement: Option<BlobId>,
    /// Queues left for another destination by rule, oldest first.
    pub exits: Vec<QueueExit>,
    /// Its parts so far, oldest first; those without an end go on.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub segments: Vec<Segment>,
    /// When two-way talk began.
    pub answered_at: Option<TimeMs>,
    /// When two-way talk ended.
    pub talk_ended_at: Option<TimeMs>,
    pub agent: Option<AgentId>,
    pub held_since: Option<TimeMs>,
    /// How long parties held the call, without the hold that goes on, ms.
    pub held_ms: u64,
    /// How long somebody was alone in a conference room between two talks there, ms.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub alone_ms: u64,
    /// How it will be recorded, once decided.
    pub ending: Option<(Disposition, Cause)>,
    /// The record is written; only agents who answered too late are still being told so.
    pub recorded: bool,
    /// The call in which a party of this one talks on.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub joined: Option<CallId>,
    /// Supervisors who listen, or have joined the talk.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub listeners: Vec<CallMonitor>,
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub recording: Recording,
    /// Menus and flows in which its callers were, oldest first.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub menus: Vec<MenuVisit>,
    /// Prompts that they have heard there: each has a number of its own in the call.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub prompts: u32,
    /// The path to the menu or voicemail box that the caller returns to if the chosen target fails.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub return_path: Vec<crate::site::Script>,
    /// When the caller last returned there, or was otherwise routed afresh.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub returned_at: TimeMs,
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub survey: Option<Survey>,
    /// What the carrier and the IVR attached to it.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub data: data::CallData,
    /// Outcomes and note of its agents.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub summary: WrapUpSummary,
    /// The client company for which it is answered: that of the dialled number, or of the first queue.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub client: Option<ClientName>,
    /// Facts of it that figures count, oldest first.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub counted: Vec<CountedFact>,
    /// Why the caller had to wait in the last queue; `None` if an agent was offered the call at once.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub hindrance: Option<WaitReason>,
    /// What the caller was hearing at a hangup in a queue or IVR.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub hangup_prompt: Option<HangupPrompt>,
    /// The last outage notice that the caller heard.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub outage: Option<OutageEncounter>,
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub canaries: Vec<CanaryMark>,
    /// The leg that gets no further minute, while the parties hear a tone about that.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub last_minute: Option<LegId>,
    /// The question to a company's own system which customer it is with.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub card: Option<ScreenPop>,
    /// The tier of the customer when it was known who calls.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub tier: Option<String>,
    /// The task of a campaign for which a customer is called.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub task: Option<CallTask>,
    /// The case for which an agent calls the customer.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub case: Option<CaseId>,
    /// Set for a caller who has proved nothing, and calls from no network or machine that is trusted.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub stranger: Option<GuestState>,
    /// The source of such a caller, if only few may call from there at once.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub source: Option<IpAddr>,
    /// Whether the ACK of our answer has to prove that the caller is there.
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
    /// Since when it has been waiting for `cps_out`.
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
            first.want = DesiredLegState::Answer;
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

    /// The legs whose far ends talk with each other; none while the call waits, rings or is held for a
    /// question.
    pub fn connected_legs(&self) -> impl Iterator<Item = &LegRow> {
        let far = match self.stage {
            Stage::Bridged(Bridged { far }) => Some(far),
            _ => None,
        };
        let caller = self.caller().filter(|_| far.is_some());
        let two = caller.into_iter().chain(far.and_then(|far| self.leg(far)));
        let several = self.conference().into_iter().flat_map(|one| &one.parties);
        two.chain(several.filter_map(move |leg| self.leg(*leg)))
    }

    /// The legs at the other end for `leg`: everybody its far end talks with.
    pub fn peers(&self, leg: LegId) -> impl Iterator<Item = &LegRow> {
        let talks = self.connected_legs().any(|one| one.id == leg);
        self.connected_legs().filter(move |one| talks && one.id != leg)
    }

    /// The leg of the agent who is to hear an announcement about the caller, and the announcement.
    pub fn pending_whisper(&self) -> Option<(LegId, BlobId)> {
        let agent = match &self.stage {
            Stage::Bridged(Bridged { far }) => *far,
            Stage::Dialling(CallbackDial { near, .. }) => (*near)?,
            _ => return None,
        };
        let leg = self.leg(agent).filter(|leg| !leg.held)?;
        let announcement = self.announcement?;
        matches!(leg.role, LegRole::Agent(_)).then_some((agent, announcement))
    }

    /// Keeps the time of hold up to date: to be called when a leg or the stage changed.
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

    /// True while one of two parties that talk holds the other, or asks somebody about it. Several talk
    /// on while one of them holds.
    pub fn is_held(&self) -> bool {
        let asks = matches!(self.stage, Stage::Consulting(_));
        asks || !self.is_multiparty() && self.connected_legs().any(|leg| leg.is_live() && leg.held)
    }

    pub fn is_caller_leg(&self, leg: &LegRow) -> bool {
        self.is_first(leg.id)
    }

    /// True while phones of the dialled party ring.
    pub fn is_ringing(&self) -> bool {
        matches!(self.stage, Stage::Ringing(_))
    }

    pub fn ring_group(&self) -> Option<&GroupRing> {
        self.ringing()?.group.as_ref()
    }

    /// When the current turn of a ring group or Follow Me ends.
    pub fn group_rings_until(&self) -> Option<TimeMs> {
        let ringing = self.ringing()?;
        ringing.is_list().then_some(ringing.until)
    }

    /// Lets the phones of an extension ring until then at least.
    pub fn extend_ring_timeout(&mut self, until: TimeMs) {
        if let Stage::Ringing(ringing) = &mut self.stage
            && !ringing.is_list()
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
        let is_there = |leg: &LegRow| leg.is_live() && leg.address == Some(address);
        self.address == address || self.legs.iter().any(is_there)
    }

    /// True while the exchange itself calls first: for a callback, a campaign, or an extension that is to call.
    pub fn is_switch_originated(&self) -> bool {
        let is_callback = matches!(self.stage, Stage::Dialling(_) | Stage::Offering(_) | Stage::VoicemailPreview(_));
        is_callback || self.is_ringing_first_party() || self.is_unattended() || self.sends_fax
    }

    /// True while phones ring of the extension that is to call: there is no caller's leg yet.
    pub fn is_originating(&self) -> bool {
        matches!(self.stage, Stage::Originating(_))
    }

    pub fn requests_auto_answer(&self) -> bool {
        matches!(&self.stage, Stage::Originating(prompting) if prompting.auto_answer)
            || matches!(&self.stage, Stage::Connecting(stage) if stage.auto_answer)
    }

    /// True if the exchange has called the caller, who did not dial, and who has not talked yet.
    pub fn was_originated(&self) -> bool {
        let caller = self.caller().filter(|_| self.callback.is_none());
        let is_called = caller.is_some_and(|caller| {
            // An agent who requests a preview by feature code is answered before the dialling too.
            caller.target.is_some() || self.task.is_some() && caller.answered_at.is_some()
        });
        is_called && self.transfers.is_empty() && self.exits.is_empty()
    }

    /// True when the call is over and its legs are being ended.
    pub fn is_over(&self) -> bool {
        matches!(self.stage, Stage::Clearing)
    }

    /// The leg of an agent who has answered a caller of a queue and still hears the announcement
    /// about the caller: the two have not heard each other yet.
    pub fn whisper_leg(&self) -> Option<LegId> {
        match self.stage {
            Stage::Bridged(Bridged { far }) => self.announcement.map(|_| far),
            _ => None,
        }
    }

    /// True while the call has a place in a queue: until the caller hears the agent.
    pub fn has_queue_position(&self) -> bool {
        self.is_waiting() || self.whisper_leg().is_some()
    }

    /// The audio for a party on hold, or passed on to somebody who has not answered yet. Without music it hears the
    /// ringing tone: in silence people think that the call is lost.
    pub(crate) fn hold_audio(&self) -> Audio {
        self.hold_music.map_or(Audio::Ringing, Audio::Music)
    }

    /// The audio that the far end of a leg hears, once its prompts have been played.
    pub fn steady_audio(&self, leg: &LegRow) -> Audio {
        let observed = CallObserved {
            greeted: true,
            adverts: self.visit.as_ref().map_or(0, |visit| visit.adverts),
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
    /// The last transfer, without those that failed before the talk was over.
    pub fn last_effective_transfer(&self) -> Option<&Transfer> {
        self.transfers.iter().rfind(|one| !one.had_no_effect())
    }

    /// True for the party that has begun the call. In a callback that is the agent.
    pub fn is_origin(&self, leg: &LegRow) -> bool {
        match self.callback {
            Some(_) => matches!(leg.role, LegRole::Agent(_)),
            None => leg.role == LegRole::Caller,
        }
    }

    /// True for the party that was dialled, or an agent of the queue that was.
    pub fn is_dialled(&self, leg: &LegRow) -> bool {
        match &leg.role {
            role if self.callback.is_some() => *role == LegRole::Caller,
            LegRole::Extension(extension) => extension.as_str() == self.to,
            LegRole::Trunk(..) => leg.forwarded.is_none() && leg.external.is_none() && leg.epochs == 0,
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
        self.seen == ObservedLegState::Answered && self.want == DesiredLegState::Answer
    }
}
