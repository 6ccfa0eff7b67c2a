//! How phones ring: distinctive ring, caller name prefixes and agents' external numbers.

use serde::{Deserialize, Serialize};
use smart_default::SmartDefault;

/// A distinctive ring or caller name prefix that shows which number or ring group was called.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Alerting {
    pub alert_info: Option<String>,
    /// Text before the caller's name.
    pub name_prefix: Option<String>,
}

/// An agent's external phone, reached over a trunk.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, SmartDefault)]
#[serde(rename = "OutsidePhone")]
pub struct ExternalPhone {
    /// Its number, with the route's prefix; `None` if the agent has none.
    pub number: Option<String>,
    /// The agent must confirm the answer before the call is connected.
    #[default(true)]
    pub confirm: bool,
}
