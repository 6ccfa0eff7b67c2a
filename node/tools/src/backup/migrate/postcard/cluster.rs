//! Nodes, timers, events and credentials.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use serde::{Deserialize, Serialize, Serializer};
use strowger_model::cluster::host::HostReport;

fn as_empty_map<T, S: Serializer>(_: &T, serializer: S) -> Result<S::Ok, S::Error> {
    BTreeMap::<u64, ()>::new().serialize(serializer)
}

#[derive(Deserialize, Serialize)]
pub struct Identity {
    cluster: [u8; 16],
    name: String,
    node: u64,
    founder: bool,
    seeds: Vec<(u64, String)>,
    certificate: Vec<u8>,
    key: Vec<u8>,
    authority: Vec<u8>,
    authority_key: Vec<u8>,
}

/// The plaintext of an extension's secret.
#[derive(Deserialize, Serialize)]
pub struct Hashes {
    realm: String,
    md5: [u8; 16],
    sha256: [u8; 32],
}

#[derive(Deserialize, Serialize)]
pub struct MetaRow {
    now: u64,
    index: u64,
    feature_level: u32,
    hash: [u8; 16],
}

#[derive(Deserialize, Serialize)]
pub struct NodeRow {
    id: u64,
    incarnation: u64,
    address: IpAddr,
    version: String,
    level: u32,
    up: bool,
    draining: bool,
    since: u64,
    diverged: Option<u64>,
    #[serde(rename = "conditions", skip_deserializing)]
    alarms: Vec<()>,
    #[serde(skip_deserializing)]
    host: HostReport,
}

#[derive(Deserialize, Serialize)]
pub struct AddressRow {
    address: IpAddr,
    holder: Option<u64>,
    epoch: u32,
    #[serde(rename = "place")]
    position: u32,
    /// Converted to an empty map, because these nodes are not in the new cluster.
    #[serde(serialize_with = "as_empty_map")]
    barred: BTreeSet<u64>,
}

#[derive(Deserialize, Serialize)]
pub struct EventRow {
    at: u64,
    kind: String,
    entity: String,
    fields: Vec<(String, Value)>,
}

#[derive(Deserialize, Serialize)]
pub enum Value {
    Text(String),
    Number(u64),
    Absent,
}

#[derive(Deserialize, Serialize)]
pub enum Deadline {
    Call(u64),
    Agent(String, String),
    Registration(String, String),
    Clearing(u64),
    Events,
    Wait(u64),
    #[serde(rename = "Leftover")]
    OrphanedLeg(u64),
    #[serde(rename = "Place")]
    SavedPosition(String, String, String),
    Callback(u64),
    Hours(String, String),
}
