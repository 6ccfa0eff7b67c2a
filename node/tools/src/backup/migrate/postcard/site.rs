//! Site configuration and business hours.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use ipnet::IpNet;
use serde::{Deserialize, Serialize};

/// The retention period for migrated sites, in days. The old format had none, and the default of 180 days would delete
/// older CDRs at the first start.
fn longest_retention() -> u32 {
    36_500
}

#[derive(Deserialize, Serialize)]
pub struct SiteRow {
    version: u64,
    applied_at: u64,
    site: Site,
    text: String,
}

#[derive(Deserialize, Serialize)]
pub struct Site {
    tenant: String,
    domain: String,
    digest: Vec<DigestAlgorithm>,
    timezone: String,
    numbering: Numbering,
    tiers: BTreeMap<String, i64>,
    service_addresses: Vec<IpAddr>,
    #[serde(rename = "takeover")]
    failover: FailoverMode,
    extensions: BTreeMap<String, ExtensionSpec>,
    imported: BTreeSet<String>,
    numbers: BTreeMap<String, NumberSpec>,
    queues: BTreeMap<String, QueueSpec>,
    hours: BTreeMap<String, HoursSpec>,
    agents: BTreeMap<String, AgentSpec>,
    pauses: Vec<PauseSpec>,
    trunks: BTreeMap<String, TrunkSpec>,
    routes: Vec<RouteSpec>,
    blobs: BTreeMap<[u8; 32], u64>,
    #[serde(skip_deserializing, default = "longest_retention")]
    records_days: u32,
    #[serde(skip_deserializing)]
    emergency: Vec<String>,
}

#[derive(Deserialize, Serialize)]
pub enum DigestAlgorithm {
    Md5,
    Sha256,
}

#[derive(Deserialize, Serialize)]
pub struct Numbering {
    country: String,
    area: String,
    trunk_prefix: String,
    international_prefix: String,
}

#[derive(Deserialize, Serialize)]
#[serde(rename = "TakeoverMode")]
pub enum FailoverMode {
    Address,
    Reinvite,
}

#[derive(Deserialize, Serialize)]
pub struct ExtensionSpec {
    contact: Option<String>,
    qualify_s: Option<u32>,
}

#[derive(Deserialize, Serialize)]
pub struct NumberSpec {
    target: Target,
    public: bool,
    greeting: Option<[u8; 32]>,
    hours: Option<(String, AfterHoursAction)>,
}

#[derive(Deserialize, Serialize)]
pub enum Target {
    Queue(String),
    Extension(String),
}

#[derive(Deserialize, Serialize)]
#[serde(rename = "Closed")]
pub enum AfterHoursAction {
    To(Target),
    #[serde(rename = "Told")]
    Announce(Language),
}

#[derive(Deserialize, Serialize)]
pub enum Language {
    En,
    Zh,
}

#[derive(Deserialize, Serialize)]
pub struct QueueSpec {
    strategy: Strategy,
    ring_ms: u64,
    wrap_ms: u64,
    missed_max: u32,
    music: Option<[u8; 32]>,
    agent_announcement: Option<[u8; 32]>,
    sl_ms: u64,
    short_abandon_ms: u64,
    sl_formula: Formula,
    comfort: Treatment,
    weight: i64,
    slope: u32,
    age_max_ms: u64,
    skills: SkillRule,
    relax: Vec<RelaxStep>,
    sticky_ms: u64,
}

#[derive(Deserialize, Serialize)]
pub enum Strategy {
    LongestIdle,
    RoundRobin,
    FewestCalls,
    LeastTalk,
    Linear,
    RingAll,
    Random,
}

#[derive(Deserialize, Serialize)]
pub enum Formula {
    A,
    B,
    C,
}

#[derive(Deserialize, Serialize)]
pub struct Treatment {
    language: Language,
    announce_ms: u64,
    position: bool,
    expected_wait: bool,
    advert: Option<(Key, [u8; 32])>,
    exit: Option<(Key, Target)>,
    max_wait: Option<(u64, Target)>,
    max_length: Option<(u32, Target)>,
    unstaffed: Option<Target>,
    redial_ms: u64,
    callback: Option<Callback>,
}

#[derive(Deserialize, Serialize)]
pub struct Key(u8);

#[derive(Deserialize, Serialize)]
pub struct Callback {
    key: Key,
    after_ms: u64,
    attempts: u32,
    pause_ms: u64,
    prefix: String,
    hours: Option<String>,
    first: DialFirst,
}

#[derive(Deserialize, Serialize)]
#[serde(rename = "RungFirst")]
pub enum DialFirst {
    Customer,
    Agent,
}

#[derive(Deserialize, Serialize)]
pub enum SkillRule {
    Anyone,
    AtLeast(String, u8),
    All(Vec<SkillRule>),
    Either(Vec<SkillRule>),
}

#[derive(Deserialize, Serialize)]
pub struct RelaxStep {
    after_ms: u64,
    skills: Option<SkillRule>,
    queues: BTreeSet<String>,
    teams: BTreeSet<String>,
}

#[derive(Deserialize, Serialize)]
pub struct HoursSpec {
    timezone: String,
    week: [Vec<Span>; 7],
    holidays: BTreeMap<Day, Vec<Span>>,
}

#[derive(Deserialize, Serialize)]
pub struct Span {
    from: u16,
    to: u16,
}

#[derive(Deserialize, Serialize, PartialEq, Eq, PartialOrd, Ord)]
pub struct Day {
    year: i16,
    month: i8,
    day: i8,
}

#[derive(Deserialize, Serialize)]
pub struct AgentSpec {
    extension: Option<String>,
    contact: Option<String>,
    devices: Vec<String>,
    queues: BTreeSet<String>,
    skills: BTreeMap<String, u8>,
    team: Option<String>,
    wrap_ms: Option<u64>,
    #[serde(rename = "place")]
    position: u32,
    signed_in: bool,
    qualify_s: u32,
}

#[derive(Deserialize, Serialize)]
pub struct PauseSpec {
    reason: String,
    limit_ms: Option<u64>,
    productive: bool,
}

#[derive(Deserialize, Serialize)]
pub struct TrunkSpec {
    destinations: Vec<WeightedEntry<String>>,
    sources: Vec<IpNet>,
    channels: u32,
    cps: u32,
    failover_ms: u64,
    caller_id: CallerId,
    qualify_s: u32,
}

#[derive(Deserialize, Serialize)]
#[serde(rename = "Choice")]
pub struct WeightedEntry<T> {
    #[serde(rename = "what")]
    value: T,
    weight: u32,
}

#[derive(Deserialize, Serialize)]
pub enum CallerId {
    Fixed(String),
    #[serde(rename = "Own")]
    Passthrough {
        strip: usize,
        prepend: String,
    },
}

#[derive(Deserialize, Serialize)]
pub struct RouteSpec {
    prefix: String,
    strip: usize,
    trunks: Vec<WeightedEntry<String>>,
}

#[derive(Deserialize, Serialize)]
pub struct HoursRow {
    tenant: String,
    times: OpenTimes,
    #[serde(rename = "spoken")]
    manual_override: Option<Override>,
    #[serde(rename = "noted")]
    was_open: bool,
    #[serde(rename = "look_at")]
    check_at: u64,
}

#[derive(Deserialize, Serialize)]
pub struct OpenTimes {
    name: String,
    until: u64,
    open: Vec<(u64, u64)>,
}

#[derive(Deserialize, Serialize)]
pub struct Override {
    open: bool,
    until: u64,
}
