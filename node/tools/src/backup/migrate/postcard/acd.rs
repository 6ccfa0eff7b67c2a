//! Agents, assignments, and the statistics of queues and trunks.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::site::Strategy;

#[derive(Deserialize, Serialize)]
pub struct AgentRow {
    tenant: String,
    id: String,
    extension: Option<String>,
    signed_in: bool,
    paused: Option<String>,
    activity: Activity,
    unreachable_until: Option<u64>,
    idle_since: u64,
    since: u64,
    #[serde(rename = "shown")]
    reported_state: AgentState,
    counted_to: u64,
    serving: Option<String>,
    calls: u64,
    talk_ms: u64,
    missed: u32,
    last_offer: u64,
    pause_until: Option<u64>,
    overdue: bool,
    productive: bool,
    #[serde(rename = "at_work_since")]
    signed_in_since: Option<u64>,
    #[serde(rename = "at_work_ms")]
    signed_in_ms: u64,
    times: [u64; 8],
    unproductive_ms: u64,
}

#[derive(Deserialize, Serialize)]
pub enum Activity {
    Idle,
    Offered(u64),
    Talking(u64),
    WrapUp(u64),
}

#[derive(Deserialize, Serialize)]
pub enum AgentState {
    SignedOut,
    Ready,
    Offered,
    Talking,
    Held,
    WrapUp,
    Paused,
    NoPhone,
}

#[derive(Deserialize, Serialize)]
#[serde(rename = "PlaceRow")]
pub struct SavedPositionRow {
    tenant: String,
    queue: String,
    number: String,
    order: u64,
    since: u64,
    until: u64,
}

#[derive(Deserialize, Serialize)]
pub struct Explanation {
    index: u64,
    at: u64,
    call: u64,
    leg: u64,
    tenant: String,
    queue: String,
    step: u32,
    strategy: Strategy,
    score: i64,
    weight: i64,
    priority: i64,
    waited_ms: u64,
    aged: bool,
    #[serde(rename = "meant")]
    is_reserved: bool,
    winners: Vec<String>,
    candidates: Vec<CandidateAgent>,
    excluded: Vec<(String, Exclusion)>,
    counts: CandidateCounts,
}

#[derive(Deserialize, Serialize)]
#[serde(rename = "Considered")]
pub struct CandidateAgent {
    agent: String,
    idle_ms: u64,
    calls: u64,
    talk_ms: u64,
    last_offer: u64,
}

#[derive(Deserialize, Serialize)]
pub enum Exclusion {
    Skills,
    Missed,
    State(AgentState),
    #[serde(rename = "Meant")]
    ReservedForOther,
}

#[derive(Deserialize, Serialize)]
#[serde(rename = "Counts")]
pub struct CandidateCounts {
    candidates: u32,
    members: u32,
    working: u32,
    #[serde(rename = "unfit")]
    unskilled: u32,
}

#[derive(Deserialize, Serialize)]
#[serde(rename = "FigureRow")]
pub struct StatsRow {
    tenant: String,
    subject: Subject,
    #[serde(rename = "tally")]
    counters: StatsCounters,
    #[serde(rename = "pace")]
    wait_estimator: Option<WaitEstimator>,
}

#[derive(Deserialize, Serialize)]
pub enum Subject {
    Queue(String),
    Agent(String),
}

#[derive(Deserialize, Serialize)]
#[serde(rename = "Tally")]
pub struct StatsCounters {
    entered: u64,
    answered: u64,
    answered_in_target: u64,
    abandoned: u64,
    abandoned_in_target: u64,
    short_abandoned: u64,
    overflowed: u64,
    callback_taken: u64,
    node_lost: u64,
    offers: u64,
    missed: u64,
    transfers: u64,
    answered_wait_ms: u64,
    wait_max_ms: u64,
    waits: BTreeMap<u8, u64>,
    talk_ms: u64,
    hold_ms: u64,
    wrap_ms: u64,
    ring_ms: u64,
    adverts: u64,
    #[serde(rename = "foretold")]
    estimated: u64,
    #[serde(rename = "foretold_wait_ms")]
    estimated_wait_ms: u64,
    #[serde(rename = "foretold_off_ms")]
    estimate_error_ms: u64,
    staffed_ms: u64,
    paused_ms: u64,
    busy_ms: u64,
}

#[derive(Deserialize, Serialize)]
pub struct WaitEstimator {
    handled: u64,
    #[serde(rename = "spent_ms")]
    handle_ms: u64,
    #[serde(rename = "rung")]
    offers: u64,
    #[serde(rename = "rung_ms")]
    ring_ms: u64,
    departed: u64,
    #[serde(rename = "gave_up")]
    abandoned: u64,
    waited_ms: u64,
}

#[derive(Deserialize, Serialize)]
pub struct TrunkRow {
    tenant: String,
    name: String,
    peak: u32,
    peak_at: Option<u64>,
    #[serde(rename = "begun")]
    recent_starts: Vec<(u64, u32)>,
    seized: u64,
    refused: u64,
    #[serde(rename = "doubtful")]
    unconfirmed_releases: u64,
    #[serde(skip_deserializing)]
    destinations: BTreeMap<String, ()>,
}
