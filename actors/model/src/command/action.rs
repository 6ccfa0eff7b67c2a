//! Actions of users and API clients on agents, calls, extensions, nodes and opening hours.

use serde::{Deserialize, Serialize};

use crate::acd::monitoring::MonitorMode;
use crate::call::control::{DialOptions, DtmfSequence};
use crate::call::data::Variables;
use crate::crm::OfferResult;
use crate::ids::{AgentId, CallId, Extension, HoursName, LegId, MailboxName, NodeId, RecordingId, TrunkName};
use crate::ivr::tts_template::SpokenText;
use crate::number::E164;
use crate::pbx::follow_me::FollowMeChange;
use crate::pbx::forwarding::ForwardRequest;
use crate::time::TimeMs;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum LegAction {
    /// Auto-answers the ringing phone.
    Answer,
    /// The leg's party puts the others on hold.
    Hold,
    /// Ends that hold.
    Resume,
    /// Hangs up the leg, or declines it while it rings.
    Hangup,
}

/// An action by an operator or agent.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Action {
    SignIn {
        agent: AgentId,
        /// Overrides the agent's configured extension.
        extension: Option<Extension>,
    },
    /// Changes an agent's state in a queue.
    Membership(AgentId, crate::acd::membership::MembershipChange),
    /// Restarts a queue's AMI counters.
    ResetQueue(crate::ids::QueueName),
    /// Passes these headers to the AMI clients of all nodes. Nothing is stored.
    UserEvent(Vec<(String, String)>),
    /// Signs an agent out. A live call continues.
    SignOut {
        agent: AgentId,
    },
    Pause {
        agent: AgentId,
        reason: String,
    },
    /// Ends a pause, wrap-up, and the back-off after an unreachable phone.
    Ready {
        agent: AgentId,
    },
    Hangup {
        call: CallId,
    },
    Drain {
        node: NodeId,
        on: bool,
    },
    /// Removes a down node that has left the Raft group.
    #[serde(rename = "Forget")]
    ForgetNode {
        node: NodeId,
    },
    /// Sets a waiting caller's priority, which adds to the queue weight and wait time.
    Prioritize {
        call: CallId,
        /// Clamped to the maximum.
        weight: i64,
    },
    /// Reserves a waiting caller for one agent, for as long as the queue allows.
    Prefer {
        call: CallId,
        agent: AgentId,
    },
    /// Sets variables of a call; an empty value removes one.
    SetData {
        call: CallId,
        data: Variables,
    },
    /// Starts manual wrap-up, immediately or after the agent's call.
    StartWrapUp {
        agent: AgentId,
    },
    /// Ends a queued call's wait for a routing application.
    Distribute {
        call: CallId,
    },
    /// Like `Distribute`, with the agents to prefer, best first.
    RankAgents {
        call: CallId,
        agents: Vec<AgentId>,
    },
    ExtendWrapUp {
        agent: AgentId,
        by_ms: u64,
    },
    /// Temporarily overrides an opening hours schedule.
    #[serde(rename = "Override")]
    OverrideHours {
        hours: HoursName,
        /// Open or closed; `None` removes the override.
        open: Option<bool>,
        /// When the override expires.
        until: TimeMs,
    },
    #[serde(rename = "Withdraw")]
    CancelCallback {
        /// The id of the call that requested the callback.
        callback: CallId,
    },
    CallBack {
        /// The id of the caller's first abandoned call.
        caller: CallId,
    },
    #[serde(rename = "UseTrunk")]
    EnableTrunk {
        trunk: TrunkName,
        /// False disables the trunk.
        on: bool,
    },
    Forward {
        extension: Extension,
        #[serde(rename = "wish")]
        request: ForwardRequest,
    },
    DoNotDisturb {
        extension: Extension,
        on: bool,
    },
    Transfer {
        call: CallId,
        /// The transfer target.
        to: String,
        /// The transferor; `None` = the called party.
        by: Option<Extension>,
    },
    Park {
        call: CallId,
        /// The parking slot; `None` = the first free one.
        #[serde(rename = "place")]
        slot: Option<String>,
        /// As in [`Action::Transfer`].
        by: Option<Extension>,
    },
    Consult {
        call: CallId,
        /// The number to consult.
        to: String,
        /// The consulting extension; `None` as in [`Action::Transfer`].
        by: Option<Extension>,
    },
    /// Completes an attended transfer, even if the target is still ringing.
    #[serde(rename = "Complete")]
    CompleteTransfer {
        call: CallId,
    },
    /// Ends the consultation, and reconnects the held party.
    Reconnect {
        call: CallId,
    },
    /// Starts monitoring a call, or changes the mode.
    #[serde(rename = "Listen")]
    Monitor {
        call: CallId,
        /// The supervisor's extension.
        #[serde(rename = "at")]
        extension: Extension,
        mode: MonitorMode,
        /// The only leg that hears a whisper; `None` follows the agent.
        #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
        whisper_to: Option<LegId>,
    },
    #[serde(rename = "Join")]
    Conference {
        call: CallId,
        /// The number to call and add; `None` = the party being consulted.
        to: Option<String>,
        /// The extension whose dialling permissions apply; `None` = the called party.
        by: Option<Extension>,
    },
    /// Starts, resumes or pauses call recording.
    Record {
        call: CallId,
        /// True to record, false to pause.
        on: bool,
    },
    /// Auto-answers the phones that ring for a call.
    Answer {
        call: CallId,
        /// The agent whose phones answer; `None` = the first that are ringing.
        agent: Option<AgentId>,
    },
    Decline {
        call: CallId,
        /// The agent whose phones decline; `None` = the first that are ringing.
        agent: Option<AgentId>,
    },
    Hold {
        call: CallId,
        on: bool,
        /// The acting agent; `None` = the called party.
        agent: Option<AgentId>,
    },
    /// Starts secure DTMF capture from the remote party.
    #[serde(rename = "AskForSecret")]
    CaptureSecureDtmf {
        call: CallId,
        /// The capture's name in the site; `None` if there is only one.
        secret: Option<String>,
        /// The requesting agent; `None` = the called party.
        agent: Option<AgentId>,
    },
    /// Hangs up an agent's leg. The other parties may continue.
    Leave {
        call: CallId,
        agent: AgentId,
    },
    /// Third-party call control of one leg.
    Leg {
        call: CallId,
        leg: LegId,
        action: LegAction,
        /// The agent whose leg it must be, if an agent gave the command.
        agent: Option<AgentId>,
    },
    /// Completes an attended transfer whose consult is a separate call.
    Connect {
        /// The held call.
        call: CallId,
        consult: CallId,
        /// The transferor, who is a party of both.
        by: Extension,
    },
    /// Sets a call's outcome.
    Outcome {
        /// The call, which may have ended.
        call: CallId,
        /// The handling agent; `None` applies the outcome to the whole call.
        agent: Option<AgentId>,
        /// The outcome's name in the site.
        outcome: String,
        /// Replaces the call's note.
        note: Option<String>,
    },
    /// Replaces a call's note.
    Note {
        /// The call, which may have ended.
        call: CallId,
        /// The handling agent; `None` for any other author.
        agent: Option<AgentId>,
        text: String,
    },
    /// Sets or replaces the customer's response to the offer in the screen pop.
    Offer {
        /// The call, which may have ended.
        call: CallId,
        /// The handling agent; `None` for any other author.
        agent: Option<AgentId>,
        result: OfferResult,
    },
    #[serde(rename = "Guide")]
    AgentScript {
        /// The call, which may have ended.
        call: CallId,
        /// The handling agent; `None` for any other author.
        agent: Option<AgentId>,
        #[serde(rename = "guide")]
        script: String,
        /// The remote party's answers, from the script's first step.
        answers: Vec<String>,
    },
    /// Ends an agent's wrap-up, which starts any pending pause.
    EndWrapUp {
        agent: AgentId,
    },
    /// An agent requests a supervisor's help.
    Help {
        agent: AgentId,
        /// The reason; may be empty.
        text: String,
    },
    /// Acknowledges an agent's help request.
    #[serde(rename = "HelpSeen")]
    AcknowledgeHelp {
        agent: AgentId,
    },
    Message {
        agent: AgentId,
        text: String,
    },
    FollowMe {
        extension: Extension,
        change: FollowMeChange,
    },
    Redirect {
        call: CallId,
        to: String,
    },
    SendDtmf {
        call: CallId,
        /// The leg; `None` = the remote party's.
        leg: Option<LegId>,
        sequence: DtmfSequence,
        /// The agent who must be talking with that party, if an agent gave the command.
        agent: Option<AgentId>,
    },
}

/// A request to originate a call for an extension.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Dial {
    /// The calling extension. For a customer-first call, it may be a number of the site.
    pub extension: Extension,
    /// The destination, as the extension would dial it.
    pub to: String,
    /// The destination in E.164, if it is external.
    pub called: Option<E164>,
    pub auto_answer: bool,
    /// A recording to play to the extension, instead of dialling.
    #[serde(rename = "plays", default, skip_serializing_if = "crate::encoding::is_default")]
    pub recording: Option<RecordingId>,
    /// Text to speak to the extension, instead of dialling.
    #[serde(rename = "says", default, skip_serializing_if = "crate::encoding::is_default")]
    pub text: Option<SpokenText>,
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub data: Variables,
    /// Caller ID, order and timeout.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub options: DialOptions,
}

impl Dial {
    pub fn new(extension: Extension, to: String) -> Self {
        Self { extension, to, ..Self::default() }
    }
}

/// Changes to a stored recording.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum RecordingChange {
    /// Sets or replaces its rating and comment.
    Review {
        /// From 1 (worst) to 5.
        #[serde(rename = "mark")]
        rating: u8,
        /// The comment; may be empty.
        text: String,
    },
    /// Sets or releases a hold, which exempts it from retention.
    Hold(bool),
    Remove,
}

/// Changes to a voicemail message.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "MessageChange")]
pub enum VoicemailChange {
    Remove,
    Heard,
    /// Forwards it to another mailbox, as a new message.
    #[serde(rename = "PassOn")]
    Forward(MailboxName),
    /// It was e-mailed from this mailbox. If it has since been forwarded, it is still to be e-mailed from the new one.
    Mailed(MailboxName),
    /// Exempts it from expiry, or ends the exemption.
    Keep(bool),
}
