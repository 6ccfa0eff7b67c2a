//! Dry runs of call routing, IVR flows and lookups.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::Timestamp;

/// How a call would be routed. No call is placed.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct RouteTest {
    /// The caller: `extension 1001`, an external caller or an unassigned number.
    pub from: String,
    /// The dialled number, as in the site file.
    pub to: String,
    /// The time used to evaluate business hours.
    pub at: Timestamp,
    /// Destination: `extension:1002`, `queue:main`, `ring_group:office`, `menu:main`, `flow:order`, `parking:700`,
    /// `room:7000`, `trunks`, `emergency:112`, `code`, `closed` or `refused`.
    #[serde(rename = "leads_to")]
    pub destination: String,
    /// The matching site file entry, such as `[[route]] prefix 9`; `null` if none.
    pub rule: Option<String>,
    /// The DID's business hours and their state at that time, such as `office: closed`.
    pub hours: Option<String>,
    /// Why the call would be rejected now; `null` if it would not.
    #[serde(rename = "refused")]
    pub rejection: Option<String>,
    /// Description of how an outage, queue, ring group or paging group would treat the call now; `null` for other destinations.
    #[serde(rename = "happens", default)]
    pub treatment: Option<String>,
    /// The trunks that are tried, in order.
    pub trunks: Vec<RouteTrunk>,
}

/// A trunk in an outbound route.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct RouteTrunk {
    /// Name.
    pub name: String,
    /// Adjacent weighted trunks are tried in weighted random order; 0 keeps the configured position.
    pub weight: u64,
    /// Called number sent to the carrier.
    pub number: String,
    /// Caller ID sent to the carrier.
    pub caller: String,
    /// `up`, `down` (tried last), `registering`, `unknown` or `off` (disabled and never tried).
    pub state: String,
    /// Channels that are free now.
    pub free: u64,
    /// Resolved addresses of its destinations, such as `192.0.2.50:5060/udp`.
    #[serde(default)]
    pub addresses: Vec<String>,
}

/// A simulated IVR session with given DTMF input. No call is placed.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct FlowTest {
    /// Entry point, such as `menu:main`.
    #[serde(rename = "begins")]
    pub entry_point: String,
    /// Final destination, such as `queue:orders`; `hang_up` if the IVR ends the call.
    #[serde(rename = "ends")]
    pub destination: String,
    /// The prompts that the caller hears, in order.
    pub steps: Vec<FlowTestStep>,
}

/// A prompt that the caller hears.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct FlowTestStep {
    /// The IVR menu or flow.
    #[serde(rename = "place")]
    pub ivr: String,
    /// Audio file name or TTS text; `silence` during a lookup.
    #[serde(rename = "hears")]
    pub prompt: String,
    /// DTMF input; `secret` for masked digits, `speaks` for a recorded answer, or `null` for no input.
    #[serde(rename = "presses")]
    pub input: Option<String>,
    /// True if the input is invalid.
    #[serde(rename = "wrong", default)]
    pub invalid: bool,
    /// The lookup at this step and its result, such as `orders 471100: found`.
    #[serde(rename = "looked_up", default)]
    pub lookup: Option<String>,
}

/// The result of a test lookup (data dip).
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[schema(as = LookUpTest)]
pub struct LookupTest {
    /// Lookup name.
    pub name: String,
    /// The key.
    pub key: String,
    /// `found`, `unknown`, or `no_answer`.
    pub outcome: String,
    /// Why the lookup failed.
    #[serde(rename = "why")]
    pub error: Option<String>,
    /// Lookup duration.
    pub took_ms: u64,
    /// The values that a flow would get, by name.
    pub fields: BTreeMap<String, String>,
}
