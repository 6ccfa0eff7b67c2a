//! Orders of people and programs: acts on agents, calls, extensions, nodes and hours.

use serde::{Deserialize, Serialize};

use crate::acd::monitoring::MonitorMode;
use crate::call::control::{DialOptions, DtmfSequence};
use crate::call::data::Variables;
use crate::crm::OfferResult;
use crate::ids::{AgentId, CallId, Extension, HoursName, LegId, MailboxName, NodeId, RecordingId, TrunkName};
use crate::ivr::text::SpokenText;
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
    /// It ends that hold.
    Resume,
    /// Hangs up the leg, or declines it while it rings.
    Hangup,
}

/// Actions of operators and agents. Decisions.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Action {
    SignIn {
        agent: AgentId,
        /// Works here instead of at the site's extension.
        extension: Option<Extension>,
    },
    /// Changes an agent's state in a queue.
    Membership(AgentId, crate::acd::membership::MembershipChange),
    /// Restarts a queue's AMI counters.
    ResetQueue(crate::ids::QueueName),
    /// Passes these headers to the AMI clients of all nodes. Nothing is stored.
    UserEvent(Vec<(String, String)>),
    /// Signs an agent out; a live call goes on.
    SignOut {
        agent: AgentId,
    },
    Pause {
        agent: AgentId,
        reason: String,
    },
    /// Ends a pause, wrap-up, and the time for which a failed phone is not rung.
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
    /// Forgets a node that is down, after it has left the group.
    Forget {
        node: NodeId,
    },
    /// Gives a waiting caller a score beside the queue's weight and the wait.
    Prioritize {
        call: CallId,
        /// The score; the highest possible when it is higher.
        weight: i64,
    },
    /// Lets a waiting caller wait for one agent, for as long as the queue grants.
    Prefer {
        call: CallId,
        agent: AgentId,
    },
    /// Sets variables of a call; an empty value removes one.
    SetData {
        call: CallId,
        data: Variables,
    },
    /// Starts manual wrap-up, at once or after the agent's call.
    StartWrapUp {
        agent: AgentId,
    },
    /// Ends a queued call's wait for a routing application.
    Distribute {
        call: CallId,
    },
    ExtendWrapUp {
        agent: AgentId,
        by_ms: u64,
    },
    /// Opens or closes hours for a while, whatever the times say.
    Override {
        hours: HoursName,
        /// Open or closed; `None` lets the times hold again.
        open: Option<bool>,
        /// From then on the times hold again.
        until: TimeMs,
    },
    Withdraw {
        /// The callback, by the call that took it.
        callback: CallId,
    },
    CallBack {
        /// The caller, by the first call in which the caller gave up.
        caller: CallId,
    },
    UseTrunk {
        trunk: TrunkName,
        /// True to use it again.
        on: bool,
    },
    Forward {
        extension: Extension,
        wish: ForwardRequest,
    },
    DoNotDisturb {
        extension: Extension,
        on: bool,
    },
    Transfer {
        call: CallId,
        /// The number that the party is passed on to.
        to: String,
        /// The extension that passes it on; `None` = the called party rather than the caller.
        by: Option<Extension>,
    },
    Park {
        call: CallId,
        /// The parking place; `None` = the first that is free.
        place: Option<String>,
        /// As in [`Action::Transfer`].
        by: Option<Extension>,
    },
    Consult {
        call: CallId,
        /// The number of the party to be asked.
        to: String,
        /// The extension that asks, and passes the other party on; `None` as in [`Action::Transfer`].
        by: Option<Extension>,
    },
    /// Passes a party on to the one that was asked, or that still rings.
    Complete {
        call: CallId,
    },
    /// Ends the question: the party that asks talks with the one on hold again.
    Reconnect {
        call: CallId,
    },
    /// Lets a supervisor listen to a talk, or take part in another way than before.
    Listen {
        call: CallId,
        /// The extension of the supervisor's phone.
        at: Extension,
        mode: MonitorMode,
        /// The only leg that hears a whisper; `None` follows the agent.
        #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
        whisper_to: Option<LegId>,
    },
    Join {
        call: CallId,
        /// The number of a party that is called and added; `None` = the one that is asked now.
        to: Option<String>,
        /// The extension with whose rights the number is dialled; `None` = the called party rather than
        /// the caller.
        by: Option<Extension>,
    },
    /// Begins or resumes the recording of a talk, or pauses it.
    Record {
        call: CallId,
        /// True to record, false to pause.
        on: bool,
    },
    /// Lets the phones that ring for a call answer by themselves.
    Answer {
        call: CallId,
        /// The agent whose phones they are; `None` = those that ring first.
        agent: Option<AgentId>,
    },
    Decline {
        call: CallId,
        /// The agent whose phones they are; `None` = those that ring first.
        agent: Option<AgentId>,
    },
    Hold {
        call: CallId,
        on: bool,
        /// The agent who does it; `None` = the called party rather than the caller.
        agent: Option<AgentId>,
    },
    /// Asks the party with whom somebody talks for secret digits.
    AskForSecret {
        call: CallId,
        /// Which ones, by their name in the site; `None` = the only ones.
        secret: Option<String>,
        /// The agent who asks; `None` = the called party rather than the caller.
        agent: Option<AgentId>,
    },
    /// Hangs up the phone of an agent: the others may go on.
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
    /// Says how a talk went.
    Outcome {
        /// The call, which may be over.
        call: CallId,
        /// The agent whose talk it was; `None` = it holds for the whole call.
        agent: Option<AgentId>,
        /// The outcome, as the site writes it.
        outcome: String,
        /// The note on the call, in the place of the one that is there.
        note: Option<String>,
    },
    /// Writes the note on a call, in the place of the one that is there.
    Note {
        /// The call, which may be over.
        call: CallId,
        /// The agent whose talk it was; `None` = somebody else writes.
        agent: Option<AgentId>,
        text: String,
    },
    /// Says how the customer has answered the offer on the card, in the place of the answer that is there.
    Offer {
        /// The call, which may be over.
        call: CallId,
        /// The agent whose talk it was; `None` = somebody else writes.
        agent: Option<AgentId>,
        result: OfferResult,
    },
    Guide {
        /// The call, which may be over.
        call: CallId,
        /// The agent whose talk it was; `None` = somebody else writes.
        agent: Option<AgentId>,
        guide: String,
        /// The answers of the other party, from the first step of the script on.
        answers: Vec<String>,
    },
    /// Ends the wrap-up of an agent. A pause that was to follow begins.
    EndWrapUp {
        agent: AgentId,
    },
    /// An agent calls for a supervisor.
    Help {
        agent: AgentId,
        /// A sentence about the reason; may be empty.
        text: String,
    },
    /// Somebody looks after an agent who has called for help.
    HelpSeen {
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

/// A call that is to begin for an extension.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Dial {
    /// The extension that is to call. For a customer-first call, it may be a number of the site.
    pub extension: Extension,
    /// The number to be called, as the extension would dial it.
    pub to: String,
    /// The same with its country code, when it leads out of the exchange.
    pub called: Option<E164>,
    pub auto_answer: bool,
    /// Nobody is called, but this recording is played to the extension.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub plays: Option<RecordingId>,
    /// Nobody is called, but this text is spoken to the extension.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub says: Option<SpokenText>,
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

/// Changes of a recording that is kept. Decisions.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum RecordingChange {
    /// Leaves a mark and a sentence on it, in the place of those that are there.
    Review {
        /// From 1, the worst, to 5.
        mark: u8,
        /// The sentence; may be empty.
        text: String,
    },
    /// Keeps it until further notice, however old it gets; or lets it go.
    Hold(bool),
    Remove,
}

/// Changes of a message in a mailbox. Decisions.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "MessageChange")]
pub enum VoicemailChange {
    Remove,
    Heard,
    /// Puts it into another mailbox, as a new one.
    PassOn(MailboxName),
    /// It was sent by e-mail while it was in this mailbox. If it was passed on meanwhile, it is still to be
    /// sent from there.
    Mailed(MailboxName),
    /// Exempts it from expiry, or ends the exemption.
    Keep(bool),
}
