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
    shown: AgentState,
    counted_to: u64,
    serving: Option<String>,
    calls: u64,
    talk_ms: u64,
    missed: u32,
    last_offer: u64,
    pause_until: Option<u64>,
    overdue: bool,
    productive: bool,
    at_work_since: Option<u64>,
    at_work_ms: u64,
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
pub struct PlaceRow {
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
    meant: bool,
    winners: Vec<String>,
    candidates: Vec<Considered>,
    excluded: Vec<(String, Exclusion)>,
    counts: Counts,
}

#[derive(Deserialize, Serialize)]
pub struct Considered {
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
    Meant,
}

#[derive(Deserialize, Serialize)]
pub struct Counts {
    candidates: u32,
    members: u32,
    working: u32,
    unfit: u32,
}

#[derive(Deserialize, Serialize)]
pub struct FigureRow {
    tenant: String,
    subject: Subject,
    tally: Tally,
    pace: Option<WaitEstimator>,
}

#[derive(Deserialize, Serialize)]
pub enum Subject {
    Queue(String),
    Agent(String),
}

#[derive(Deserialize, Serialize)]
pub struct Tally {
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
    foretold: u64,
    foretold_wait_ms: u64,
    foretold_off_ms: u64,
    staffed_ms: u64,
    paused_ms: u64,
    busy_ms: u64,
}

#[derive(Deserialize, Serialize)]
pub struct WaitEstimator {
    handled: u64,
    spent_ms: u64,
    rung: u64,
    rung_ms: u64,
    departed: u64,
    gave_up: u64,
    waited_ms: u64,
}

#[derive(Deserialize, Serialize)]
pub struct TrunkRow {
    tenant: String,
    name: String,
    peak: u32,
    peak_at: Option<u64>,
    begun: Vec<(u64, u32)>,
    seized: u64,
    refused: u64,
    doubtful: u64,
    #[serde(skip_deserializing)]
    destinations: BTreeMap<String, ()>,
}
