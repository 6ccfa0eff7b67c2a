//! Calls, agents, queues and registered phones as they are now.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::{CallSound, Listener, Party};
use strowger_types::call_state::CallState;

/// One contact of a registered phone.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Registration {
    /// The registered extension.
    pub extension: String,
    /// Contact URI as the phone gave it.
    pub contact: String,
    /// `udp` or `tcp`.
    pub transport: String,
    /// Node that holds the service address the phone registered at.
    pub node: Option<String>,
    /// When the binding ends unless refreshed.
    pub expires_at: String,
}

/// An agent.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Agent {
    /// The id in the site file.
    pub id: String,
    /// The extension the agent works at; `null` for a fixed device.
    pub extension: Option<String>,
    /// `signed_out`, `ready`, `offered`, `talking`, `held`, `wrap_up`, `paused`, `no_phone`.
    pub state: String,
    /// The reason for the states `paused` (such as `missed 3`) and `no_phone`. In the other states,
    /// `then pause: lunch` when a pause follows.
    pub reason: Option<String>,
    /// The reason of the pause that begins when the offer, the call or wrap-up under way is over.
    #[serde(default)]
    pub next_pause: Option<String>,
    /// When this state began.
    pub since_at: String,
    /// True if the agent is signed out as soon as the call under way is over.
    #[serde(default)]
    pub next_sign_out: bool,
    /// The name that the site gives the agent's extension.
    #[serde(default)]
    pub name: Option<String>,
    /// Calls answered since the agent signed in.
    pub calls: u64,
    /// Talk time with callers of queues since the agent signed in, of calls that are over.
    #[serde(default)]
    pub talk_ms: u64,
    /// Time in each state while at work, over all shifts, as `ready_ms` and so on; the times add up
    /// to `at_work_ms`.
    #[serde(default)]
    pub times: BTreeMap<String, u64>,
    /// Time at work, over all shifts.
    #[serde(default)]
    pub at_work_ms: u64,
    /// Team.
    #[serde(default)]
    pub team: Option<String>,
    /// Levels of skill.
    #[serde(default)]
    pub skills: BTreeMap<String, u8>,
    /// The live call, when offered, talking or held.
    pub call: Option<String>,
    /// The party at the other end of that call.
    #[serde(default)]
    pub with: Option<AgentParty>,
    /// Queues the agent serves.
    pub queues: Vec<String>,
}

/// Somebody with whom an agent talks, or who rings at the agent, or whom the agent calls. Also a party that has taken
/// the place of another one in a call.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct AgentParty {
    /// Number.
    pub number: String,
    /// Name of the customer or of the extension, or the one that came with the call.
    pub name: Option<String>,
    /// Tier of the customer.
    pub tier: Option<String>,
    /// The customer, if known.
    pub customer: Option<String>,
    /// True once the two talk.
    pub talks: bool,
}

/// A leg of a live call or of a record.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Leg {
    /// `leg_…`.
    pub id: String,
    /// SIP Call-ID of the dialog.
    pub sip_call_id: String,
    /// `in` or `out`, seen from the exchange.
    pub direction: String,
    /// The party: extension, agent or number.
    pub party: String,
    /// Contact URI of the far end.
    pub remote: Option<String>,
    /// `PCMU`, `PCMA`, `G722` or `opus`, once agreed.
    pub codec: Option<String>,
    /// `srtp` if nobody on the way can hear it, otherwise `rtp`; once the codec is agreed.
    pub media: Option<String>,
    /// Whether its signalling is encrypted; `null` before the answer.
    #[serde(default)]
    pub secure_signalling: Option<bool>,
    /// `proceeding`, `ringing`, `answered`, `held` or `ended`.
    pub state: String,
    /// When it began.
    pub started_at: String,
    /// When it was answered.
    pub answered_at: Option<String>,
    /// When it ended.
    pub ended_at: Option<String>,
}

/// A live call.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Call {
    /// `call_…`.
    pub id: String,
    /// State of the call.
    #[schema(value_type = CallState)]
    pub state: String,
    /// Caller.
    pub from: String,
    /// The caller's name: of the customer or of the extension, or the one that came with the call.
    #[serde(default)]
    pub from_name: Option<String>,
    /// Dialled number.
    pub to: String,
    /// The name of the customer or extension that was called.
    #[serde(default)]
    pub to_name: Option<String>,
    /// The party that is in the call now instead of the caller, who has passed the other one on; else `null`.
    #[serde(default)]
    pub now_from: Option<AgentParty>,
    /// The party that is in the call now instead of the dialled one, such as after a transfer, a forward or a
    /// pickup; else `null`. Until somebody answers a transfer, it is the number or queue to which that leads.
    #[serde(default)]
    pub now_to: Option<AgentParty>,
    /// True if a phone of the house calls somebody outside.
    #[serde(default)]
    pub calls_out: bool,
    /// When it arrived.
    pub started_at: String,
    /// Queue, while queued or served from one.
    pub queue: Option<String>,
    /// Agent, while offered or served.
    pub agent: Option<String>,
    /// Customer who calls or is called.
    pub customer: Option<String>,
    /// Tier of that customer.
    #[serde(default)]
    pub tier: Option<String>,
    /// Place in the queue, from 1; `null` when not waiting.
    pub position: Option<u64>,
    /// Priority given to this caller, added to the queue's weight and the score for waiting.
    #[serde(default)]
    pub priority: Option<i64>,
    /// Steps of the queue's `relax` that have passed.
    #[serde(default)]
    pub relax_step: Option<u64>,
    /// Time waited in the queue, so far or in all.
    pub wait_ms: Option<u64>,
    /// Node that owns it.
    pub node: Option<String>,
    /// Service address it uses.
    pub address: String,
    /// Epoch of its service address.
    pub epoch: u32,
    /// The parking place at which a party waits.
    #[serde(default)]
    pub parked_at: Option<String>,
    /// The menu or flow in which the caller is, such as `menu:main`.
    #[serde(default)]
    pub menu: Option<String>,
    /// The parties that are in it now.
    #[serde(default)]
    pub parties: Vec<Party>,
    /// Supervisors who listen.
    #[serde(default)]
    pub listeners: Vec<Listener>,
    /// `on`, `paused`, or `refused` by the caller; `null` if it is not recorded.
    #[serde(default)]
    pub recording: Option<String>,
    /// `true` if the sound of all parties who have answered is encrypted, `false` if that of one is in the clear.
    /// `null` before the first answer, and at a site that uses no encryption.
    #[serde(default)]
    pub encrypted: Option<bool>,
    /// The client company for which it is answered.
    #[serde(default)]
    pub client: Option<String>,
    /// How it sounds.
    #[serde(flatten)]
    pub sound: CallSound,
    /// Its legs.
    pub legs: Vec<Leg>,
}

/// A queue with its live figures.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Queue {
    /// Name in the site file.
    pub name: String,
    /// Strategy by which agents are picked, such as `longest-idle`.
    pub strategy: String,
    /// Callers waiting, those being offered included.
    pub waiting: u64,
    /// Wait of the caller who waits longest.
    pub longest_wait_ms: u64,
    /// Agents who could take a call now.
    pub agents_ready: u64,
    /// Agents signed in.
    pub agents_signed_in: u64,
}
