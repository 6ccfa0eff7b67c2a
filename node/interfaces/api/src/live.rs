//! The live state of calls, agents, queues and registrations.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::{CallAudioQuality, CallMonitor, Party};
use strowger_types::call_state::CallState;

use crate::{CallId, CustomerId, LegId, NodeId, Timestamp};

/// One contact of a registered phone.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Registration {
    /// The registered extension.
    pub extension: String,
    /// Contact URI sent by the phone.
    pub contact: String,
    /// `udp` or `tcp`.
    pub transport: String,
    /// Node that holds the service address the phone registered at.
    pub node: Option<NodeId>,
    /// When the binding expires unless refreshed.
    pub expires_at: Timestamp,
}

/// An agent.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Agent {
    /// The id in the site file.
    pub id: String,
    /// The agent's extension; `null` for a static device.
    pub extension: Option<String>,
    /// `signed_out`, `ready`, `offered`, `talking`, `held`, `wrap_up`, `paused`, `no_phone`.
    pub state: String,
    /// Reason for the states `paused` (such as `missed 3`) and `no_phone`. In other states, `then pause: lunch` if
    /// Not ready is pending.
    pub reason: Option<String>,
    /// Not ready reason code pending after the current offer, call or wrap-up.
    #[serde(default)]
    pub next_pause: Option<String>,
    /// When this state began.
    pub since_at: Timestamp,
    /// True if sign-out is pending after the current call.
    #[serde(default)]
    pub next_sign_out: bool,
    /// Display name of the agent, or else of their extension.
    #[serde(default)]
    pub name: Option<String>,
    /// Calls answered since the agent signed in.
    pub calls: u64,
    /// Talk time of finished queue calls since sign-in.
    #[serde(default)]
    pub talk_ms: u64,
    /// Time in each state over all shifts, as `ready_ms` and so on; sums to `at_work_ms`.
    #[serde(default)]
    pub times: BTreeMap<String, u64>,
    /// Signed-in time over all shifts.
    #[serde(rename = "at_work_ms", default)]
    pub signed_in_ms: u64,
    /// Team.
    #[serde(default)]
    pub team: Option<String>,
    /// Skill levels.
    #[serde(default)]
    pub skills: BTreeMap<String, u8>,
    /// The active call, when offered, talking or held.
    pub call: Option<CallId>,
    /// The party at the other end of that call.
    #[serde(default)]
    pub with: Option<AgentParty>,
    /// Offered and active web chats. They make the state `talking` without a `call`, unless calls may interrupt them.
    #[serde(default)]
    pub chats: u64,
    /// Whether the inbox is connected, as chat offers require; `null` unless the agent serves a web chat.
    #[serde(default)]
    pub inbox_connected: Option<bool>,
    /// True if a signed-in agent has a login, but no desktop has used it for 30 s. Calls and state are unaffected.
    #[serde(default)]
    pub no_desktop: bool,
    /// Queues the agent serves, including temporary assignments.
    pub queues: Vec<String>,
    /// Queues the agent is temporarily assigned to, with the time each assignment ends.
    #[serde(rename = "loans", default)]
    pub temporary_assignments: BTreeMap<String, String>,
    /// The queues that the agent has left, is paused in or has a penalty in.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub memberships: BTreeMap<String, QueueMembership>,
}

/// An agent's state in one queue, until sign-out.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct QueueMembership {
    /// False if the agent has logged out of the queue.
    pub joined: bool,
    /// The reason code, if the agent is paused in the queue.
    pub paused: Option<String>,
    /// Ready agents with a lower penalty get offers first.
    pub penalty: u32,
}

/// The other party of an agent's call, or a party that replaced another in a call.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct AgentParty {
    /// Phone number.
    pub number: String,
    /// Customer, extension or caller ID name.
    pub name: Option<String>,
    /// The customer's VIP tier.
    pub tier: Option<String>,
    /// The customer, if known.
    pub customer: Option<CustomerId>,
    /// True once connected.
    #[serde(rename = "talks")]
    pub connected: bool,
}

/// A leg of an active call or CDR.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Leg {
    /// `leg_…`.
    pub id: LegId,
    /// SIP Call-ID of the dialog.
    pub sip_call_id: String,
    /// `in` or `out`, relative to the PBX.
    pub direction: String,
    /// The party: extension, agent or number.
    pub party: String,
    /// Contact URI of the remote party.
    pub remote: Option<String>,
    /// `PCMU`, `PCMA`, `G722` or `opus`, once negotiated.
    pub codec: Option<String>,
    /// `srtp` if the media is secure, otherwise `rtp`; set once the codec is negotiated.
    pub media: Option<String>,
    /// Whether its signalling is encrypted; `null` before the answer.
    #[serde(default)]
    pub secure_signalling: Option<bool>,
    /// `proceeding`, `ringing`, `answered`, `held` or `ended`.
    pub state: String,
    /// The response that failed a trunk leg, if the carrier explained it, such as `603 Decline (X-Twilio-Error: 10001)`.
    #[serde(default)]
    pub carrier_error: Option<String>,
    /// Start time.
    pub started_at: Timestamp,
    /// When it was answered.
    pub answered_at: Option<Timestamp>,
    /// When it ended.
    pub ended_at: Option<Timestamp>,
}

/// An active call.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Call {
    /// `call_…`.
    pub id: CallId,
    /// State of the call.
    #[schema(value_type = CallState)]
    pub state: String,
    /// Caller.
    pub from: String,
    /// The caller's customer, extension or caller ID name.
    #[serde(default)]
    pub from_name: Option<String>,
    /// Dialled number.
    pub to: String,
    /// The name of the customer or extension that was called.
    #[serde(default)]
    pub to_name: Option<String>,
    /// The party that replaced the caller after a transfer; otherwise `null`.
    #[serde(rename = "now_from", default)]
    pub current_from: Option<AgentParty>,
    /// The party that replaced the called party after a transfer, forward or pickup; otherwise `null`. Until a
    /// transfer is answered, its destination number or queue.
    #[serde(rename = "now_to", default)]
    pub current_to: Option<AgentParty>,
    /// True for an outbound call from an internal phone, a campaign call or a callback. The customer is then `to`.
    #[serde(rename = "calls_out", default)]
    pub is_outbound: bool,
    /// When it arrived.
    pub started_at: Timestamp,
    /// Queue, while queued or served from one.
    pub queue: Option<String>,
    /// The agent to whom the call is offered, or who handles it, inbound or outbound.
    pub agent: Option<String>,
    /// Customer who calls or is called.
    pub customer: Option<CustomerId>,
    /// The customer's VIP tier.
    #[serde(default)]
    pub tier: Option<String>,
    /// Queue position, starting at 1; `null` if not waiting.
    pub position: Option<u64>,
    /// Call priority, added to the queue weight and wait time score.
    #[serde(default)]
    pub priority: Option<i64>,
    /// Number of the queue's `relax` steps applied.
    #[serde(default)]
    pub relax_step: Option<u64>,
    /// Current or final queue wait time.
    pub wait_ms: Option<u64>,
    /// Node that owns it.
    pub node: Option<NodeId>,
    /// Service address it uses.
    pub address: String,
    /// Epoch of its service address.
    pub epoch: u32,
    /// Parking slot, if parked.
    #[serde(default)]
    pub parked_at: Option<String>,
    /// Current IVR menu or flow, such as `menu:main`.
    #[serde(default)]
    pub menu: Option<String>,
    /// Current parties.
    #[serde(default)]
    pub parties: Vec<Party>,
    /// Monitoring supervisors.
    #[serde(rename = "listeners", default)]
    pub monitors: Vec<CallMonitor>,
    /// `on`, `paused`, or `refused` by the caller; `null` if it is not recorded.
    #[serde(default)]
    pub recording: Option<String>,
    /// True if all connected parties use encrypted audio. `null` before the first answer, or if encryption is not
    /// configured.
    #[serde(default)]
    pub encrypted: Option<bool>,
    /// The client it is handled for.
    #[serde(default)]
    pub client: Option<String>,
    /// Audio quality.
    #[serde(flatten)]
    pub audio_quality: CallAudioQuality,
    /// Its legs.
    pub legs: Vec<Leg>,
    /// IVR input, lookup results, diversion and STIR/SHAKEN details, by variable name.
    #[serde(default)]
    pub call_data: std::collections::BTreeMap<String, String>,
}

/// A queue with its real-time statistics.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Queue {
    /// Name in the site file.
    pub name: String,
    /// ACD strategy, such as `longest-idle`.
    pub strategy: String,
    /// Waiting calls, including those being offered.
    pub waiting: u64,
    /// Longest current wait.
    pub longest_wait_ms: u64,
    /// Available agents.
    pub agents_ready: u64,
    /// Agents signed in.
    pub agents_signed_in: u64,
    /// Who is responsible for it.
    #[serde(default)]
    pub owner: Option<String>,
}
