//! Customers, their timelines, and imports.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use super::call::{Direction, Disposition};

#[derive(Deserialize, Serialize)]
pub struct Customer {
    tenant: String,
    profile: Profile,
    version: u64,
    created_at: u64,
    updated_at: u64,
    last_contact_at: Option<u64>,
    last_agent: Option<String>,
}

#[derive(Deserialize, Serialize)]
pub struct Profile {
    id: String,
    name: String,
    tier: Option<String>,
    tags: BTreeSet<String>,
    fields: BTreeMap<String, String>,
    numbers: Vec<u64>,
    owner: Option<String>,
}

#[derive(Deserialize, Serialize)]
pub struct Interaction {
    id: u64,
    tenant: String,
    customer: String,
    at: u64,
    channel: Channel,
    direction: Direction,
    call: Option<u64>,
    queue: Option<String>,
    agent: Option<String>,
    disposition: Disposition,
    wait_ms: u64,
    talk_ms: u64,
}

#[derive(Deserialize, Serialize)]
pub enum Channel {
    Call,
}

#[derive(Deserialize, Serialize)]
pub struct ImportRow {
    tenant: String,
    id: String,
    next: u64,
    created: u64,
    updated: u64,
    unchanged: u64,
    rejected: u64,
    #[serde(rename = "began_at")]
    started_at: u64,
    updated_at: u64,
    ended_at: Option<u64>,
}

#[derive(Deserialize, Serialize)]
#[serde(rename = "Reject")]
pub struct RejectedRow {
    line: u64,
    reason: String,
}
