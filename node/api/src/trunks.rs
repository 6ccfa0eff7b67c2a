//! Trunks and their destinations.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// A trunk.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Trunk {
    /// Name in the site file.
    pub name: String,
    /// Channels it has.
    pub channels: u64,
    /// Channels in use.
    pub in_use: u64,
    /// Highest number in use so far.
    pub peak: u64,
    /// `up` when a destination answers, `down` when none does, `unknown` before the first check or
    /// call. For a trunk that registers, `registering` before the registrar's first answer, and
    /// `down` without a registration.
    pub state: String,
    /// The registrar's last answer, in words; `null` for a trunk that does not register.
    #[serde(default)]
    pub answer: Option<String>,
    /// The service address registered at the carrier; `null` while none is.
    #[serde(default)]
    pub registered: Option<String>,
    /// True if somebody has taken it out of use for calls that go out.
    #[serde(default)]
    pub off: bool,
    /// Destinations of its calls, in the order of the site.
    #[serde(default)]
    pub destinations: Vec<Destination>,
    /// When the peak was reached.
    pub peak_at: Option<String>,
    /// Channels in use that belong to calls lost with their node. They become free when the far end
    /// has answered.
    pub releasing: u64,
    /// Calls that may begin within a second; 0 = no limit.
    pub cps: u64,
    /// Channels seized so far.
    pub seized: u64,
    /// Calls so far that found no channel free, came too fast, or were refused by the carrier.
    pub refused: u64,
    /// Channels given back so far without a final answer of the far end.
    pub doubtful: u64,
}

/// A destination of a trunk.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Destination {
    /// As the site writes it.
    pub uri: String,
    /// `up`, `down` or `unknown`.
    pub state: String,
    /// The addresses for which its host name stands now, in the order in which they are tried, such as
    /// `192.0.2.50:5060/udp`. None for a destination with an address, and for a name that is not
    /// found.
    #[serde(default)]
    pub addresses: Vec<String>,
}
