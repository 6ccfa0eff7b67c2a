//! Calls, CDRs, callbacks and registrations.

use std::net::{IpAddr, SocketAddr};

use serde::{Deserialize, Serialize, Serializer};

use super::site::{Key, Language};

fn as_none<T, S: Serializer>(_: &T, serializer: S) -> Result<S::Ok, S::Error> {
    serializer.serialize_none()
}

#[derive(Deserialize, Serialize)]
pub struct CallRow {
    id: u64,
    tenant: String,
    address: IpAddr,
    address_epoch: u32,
    epoch: u32,
    owner: u64,
    moved: bool,
    from: Caller,
    to: String,
    customer: Option<String>,
    priority: i64,
    preferred: Option<String>,
    callback: Option<u64>,
    attempt: u32,
    started_at: u64,
    stage: Stage,
    legs: Vec<LegRow>,
    #[serde(rename = "visit")]
    queue_entry: Option<QueueEntry>,
    greeting: Option<[u8; 32]>,
    hold_music: Option<[u8; 32]>,
    announcement: Option<[u8; 32]>,
    exits: Vec<Exit>,
    answered_at: Option<u64>,
    talk_ended_at: Option<u64>,
    agent: Option<String>,
    held_since: Option<u64>,
    held_ms: u64,
    ending: Option<(Disposition, Cause)>,
    recorded: bool,
    seq: u64,
    #[serde(skip_deserializing)]
    transfers: Vec<()>,
}

#[derive(Deserialize, Serialize)]
pub struct Caller {
    number: String,
    display: String,
    extension: Option<String>,
    trunk: Option<String>,
    e164: Option<u64>,
    #[serde(skip_deserializing)]
    hidden: bool,
}

#[derive(Deserialize, Serialize)]
pub enum Stage {
    Ringing {
        until: u64,
    },
    Waiting,
    Bridged {
        far: u64,
    },
    Confirming(Confirmation),
    Clearing,
    #[serde(rename = "Telling")]
    Announcement {
        language: Language,
        what: Announcement,
        ending: (Disposition, Cause),
        until: u64,
    },
    Dialling {
        until: u64,
        near: Option<u64>,
    },
    Offering {
        agent: String,
        until: u64,
    },
}

#[derive(Deserialize, Serialize)]
pub enum Confirmation {
    Done,
    Refused,
}

#[derive(Deserialize, Serialize)]
pub enum Announcement {
    Waiting(QueueAnnouncement),
    #[serde(rename = "CallbackKept")]
    CallbackConfirmed,
    CallerLeft,
    Closed,
}

#[derive(Deserialize, Serialize)]
pub struct QueueAnnouncement {
    position: Option<u16>,
    wait_min: Option<u16>,
    callback: Option<Key>,
    advert: Option<Key>,
    exit: Option<Key>,
}

#[derive(Deserialize, Serialize)]
pub enum Disposition {
    Answered,
    Abandoned,
    Busy,
    NoAnswer,
    Rejected,
    Failed,
    Overflowed,
    CallbackTaken,
    NodeLost,
}

#[derive(Deserialize, Serialize)]
pub struct Cause {
    status: u16,
    q850: u16,
}

#[derive(Deserialize, Serialize)]
pub struct LegRow {
    id: u64,
    role: LegRole,
    target: Option<LegTarget>,
    #[serde(rename = "want")]
    desired: Desired,
    #[serde(rename = "seen")]
    observed: Observed,
    sip_call_id: String,
    remote: Option<String>,
    codec: Option<Codec>,
    held: bool,
    started_at: u64,
    answered_at: Option<u64>,
    ended_at: Option<u64>,
    cause: Option<Cause>,
    late: bool,
    /// A nested postcard value, which is only needed for failover.
    #[serde(serialize_with = "as_none")]
    checkpoint: Option<Vec<u8>>,
}

#[derive(Deserialize, Serialize)]
pub enum LegRole {
    Caller,
    Extension(String),
    Agent(String),
    Trunk(String, String),
}

#[derive(Deserialize, Serialize)]
pub struct LegTarget {
    uri: String,
    flow: Option<FlowRef>,
}

#[derive(Deserialize, Serialize)]
pub struct FlowRef {
    transport: Transport,
    local: SocketAddr,
    remote: SocketAddr,
    connection: Option<u64>,
    node: u64,
    #[serde(skip_deserializing)]
    path: Vec<String>,
}

#[derive(Deserialize, Serialize)]
pub enum Transport {
    Udp,
    Tcp,
}

#[derive(Deserialize, Serialize)]
pub enum Desired {
    Alert,
    Answer,
    End(Cause),
}

#[derive(Deserialize, Serialize)]
pub enum Observed {
    Fresh,
    Answered,
    Ended,
}

#[derive(Deserialize, Serialize)]
pub enum Codec {
    Pcmu,
    Pcma,
}

#[derive(Deserialize, Serialize)]
#[serde(rename = "Visit")]
pub struct QueueEntry {
    queue: String,
    order: u64,
    entered_at: u64,
    since: u64,
    priority: i64,
    step: usize,
    preferred: Option<String>,
    #[serde(rename = "meant_until")]
    reserved_until: Option<u64>,
    offers: Vec<Offer>,
    #[serde(rename = "passed_over")]
    skipped_agents: Vec<SkippedAgent>,
    music: Option<[u8; 32]>,
    advert: Option<[u8; 32]>,
    adverts: u32,
    expected_ms: Option<u64>,
}

#[derive(Deserialize, Serialize)]
pub struct Offer {
    agent: String,
    until: u64,
}

#[derive(Deserialize, Serialize)]
#[serde(rename = "PassedOver")]
pub struct SkippedAgent {
    agent: String,
    until: Option<u64>,
}

#[derive(Deserialize, Serialize)]
pub struct Exit {
    queue: String,
    cause: ExitCause,
    at: u64,
    waited_ms: u64,
}

#[derive(Deserialize, Serialize)]
pub enum ExitCause {
    MaxWait,
    Full,
    Unstaffed,
    Key,
}

#[derive(Deserialize, Serialize)]
pub struct CdrRow {
    id: u64,
    call: u64,
    tenant: String,
    from: String,
    to: String,
    direction: Direction,
    callback: Option<u64>,
    customer: Option<String>,
    started_at: u64,
    queued_at: Option<u64>,
    answered_at: Option<u64>,
    ended_at: u64,
    talk_ms: u64,
    queue: Option<String>,
    agent: Option<String>,
    node: u64,
    disposition: Disposition,
    cause: Cause,
    exits: Vec<Exit>,
    legs: Vec<LegRow>,
    #[serde(skip_deserializing)]
    transfers: Vec<()>,
}

#[derive(Deserialize, Serialize)]
pub enum Direction {
    In,
    Out,
}

#[derive(Deserialize, Serialize)]
pub struct CallbackRow {
    id: u64,
    tenant: String,
    queue: String,
    from: Caller,
    to: String,
    order: u64,
    since: u64,
    priority: i64,
    step: usize,
    customer: Option<String>,
    #[serde(rename = "taken_at")]
    requested_at: u64,
    attempts: u32,
    #[serde(rename = "passed_over")]
    skipped_agents: Vec<SkippedAgent>,
    state: CallbackState,
}

#[derive(Deserialize, Serialize)]
pub enum CallbackState {
    Waiting,
    Dialling {
        call: u64,
        agent: String,
    },
    #[serde(rename = "Resting")]
    RetryWait {
        until: u64,
    },
    Offered {
        call: u64,
        agent: String,
    },
}

#[derive(Deserialize, Serialize)]
pub struct RegistrationRow {
    tenant: String,
    extension: String,
    bindings: Vec<Binding>,
    #[serde(rename = "is_crowded", skip_deserializing)]
    is_overflowing: bool,
}

#[derive(Deserialize, Serialize)]
pub struct Binding {
    contact: String,
    flow: FlowRef,
    call_id: String,
    cseq: u32,
    expires_at: u64,
    q: u16,
    instance: Option<(String, u32)>,
    #[serde(skip_deserializing)]
    seen_at: u64,
    #[serde(rename = "is_silent", skip_deserializing)]
    is_unresponsive: bool,
}
