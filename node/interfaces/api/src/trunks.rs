//! Trunks and their destinations.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::Timestamp;

/// A trunk.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Trunk {
    /// Name in the site file.
    pub name: String,
    /// Channel capacity.
    pub channels: u64,
    /// Channels in use.
    pub in_use: u64,
    /// Peak channels in use.
    pub peak: u64,
    /// `up` if a destination responds, `down` if none does, `unknown` before the first health check or call. A
    /// registering trunk is `registering` until the registrar first responds, and `down` while unregistered.
    pub state: String,
    /// The registrar's last response; `null` for a trunk that does not register.
    #[serde(rename = "answer", default)]
    pub registrar_response: Option<String>,
    /// The service address registered at the carrier; `null` while none is.
    #[serde(default)]
    pub registered: Option<String>,
    /// True if disabled for outbound calls.
    #[serde(rename = "off", default)]
    pub disabled: bool,
    /// Destinations of its calls, in configured order.
    #[serde(default)]
    pub destinations: Vec<Destination>,
    /// When the peak was reached.
    pub peak_at: Option<Timestamp>,
    /// Channels held by calls lost in a node failure. They are released when the remote party responds.
    pub releasing: u64,
    /// Limit on calls per second; 0 for unlimited.
    pub cps: u64,
    /// Limit on outbound calls per second; 0 for unlimited.
    #[serde(default)]
    pub cps_out: u64,
    /// The failure that holds its circuit breaker open; `null` while the breaker is closed.
    #[serde(default)]
    pub breaker: Option<String>,
    /// Why no service address reaches it from the responding node; absent if one does.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub unreachable: Option<String>,
    /// Channels seized so far.
    pub seized: u64,
    /// Total calls rejected by the channel limit, the CPS limit or the carrier.
    pub refused: u64,
    /// Total channels released without a final response from the remote party.
    #[serde(rename = "doubtful")]
    pub unconfirmed_releases: u64,
}

/// A destination of a trunk.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Destination {
    /// URI, as configured.
    pub uri: String,
    /// `up`, `down` or `unknown`.
    pub state: String,
    /// Resolved addresses in failover order, such as `192.0.2.50:5060/udp`. Empty for an IP literal or if DNS
    /// resolution fails.
    #[serde(default)]
    pub addresses: Vec<String>,
}
