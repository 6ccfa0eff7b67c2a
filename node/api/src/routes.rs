//! The way that a call would take.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// The way that a call would take. Nobody is called.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct RouteTest {
    /// The caller: `extension 1001`, a caller from outside, or a number that nobody has.
    pub from: String,
    /// The dialled number as the site writes it.
    pub to: String,
    /// The time for which opening hours were looked at.
    pub at: String,
    /// Where the call leads: `extension:1002`, `queue:main`, `ring_group:office`, `menu:main`,
    /// `flow:order`, `parking:700`, `room:7000`, `trunks`, `emergency:112`, `code`, `closed` or `refused`.
    pub leads_to: String,
    /// The part of the site that decides this, such as `[[route]] prefix 9`; `null` if none does.
    pub rule: Option<String>,
    /// The opening hours of the number and their state then, such as `office: closed`.
    pub hours: Option<String>,
    /// Why the call would be refused now; `null` if it would not.
    pub refused: Option<String>,
    /// The caller's stay in a queue or ring group as it would be now, in words, such as `nobody is signed
    /// in: the caller hears music and waits`; `null` for other calls.
    #[serde(default)]
    pub happens: Option<String>,
    /// The trunks that are tried, in order.
    pub trunks: Vec<RouteTrunk>,
}

/// A trunk on the way of a call.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct RouteTrunk {
    /// Its name.
    pub name: String,
    /// Neighbouring trunks with weights are tried in an order drawn by weight; 0 = it keeps its
    /// written place.
    pub weight: u64,
    /// The number that the carrier is told.
    pub number: String,
    /// The caller's number that the carrier is shown.
    pub caller: String,
    /// `up`, `down`, `registering` or `unknown`; what is down is tried last. `off` if somebody has taken it
    /// out of use: then it is not tried at all.
    pub state: String,
    /// Channels that are free now.
    pub free: u64,
    /// The addresses for which the host names of its destinations stand now, such as
    /// `192.0.2.50:5060/udp`.
    #[serde(default)]
    pub addresses: Vec<String>,
}

/// The way of a caller through a menu or flow with certain keys. Nobody is called.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct FlowTest {
    /// The menu or flow at which the caller begins, such as `menu:main`.
    pub begins: String,
    /// Where the caller leaves for, such as `queue:orders`; `hang_up` if the site ends the call.
    pub ends: String,
    /// The prompts that the caller hears, in order.
    pub steps: Vec<FlowTestStep>,
}

/// A prompt that the caller hears.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct FlowTestStep {
    /// The menu or flow.
    pub place: String,
    /// The sound, as the site names its file, or the text; `silence` while something is looked up.
    pub hears: String,
    /// The keys that answer it, `secret` instead of a secret code; `speaks` where the caller's words are
    /// recorded; `null` if the caller presses none.
    pub presses: Option<String>,
    /// True if the keys are no answer that is taken.
    #[serde(default)]
    pub wrong: bool,
    /// Something that is looked up instead, with the outcome, such as `orders 471100: found`.
    #[serde(default)]
    pub looked_up: Option<String>,
}

/// The answer about a key, from a place where flows look something up.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct LookUpTest {
    /// The name of the place.
    pub name: String,
    /// The key.
    pub key: String,
    /// `found`, `unknown`, or `no_answer`.
    pub outcome: String,
    /// Why there is no answer.
    pub why: Option<String>,
    /// How long it took, ms.
    pub took_ms: u64,
    /// The values that a flow would get, by name.
    pub fields: BTreeMap<String, String>,
}
