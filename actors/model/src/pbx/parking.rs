//! Parking places: numbers of the house at which a party waits until somebody dials the same number.

use serde::{Deserialize, Serialize};
use smart_default::SmartDefault;

/// A parking place.
#[derive(Clone, Debug, SmartDefault, PartialEq, Eq, Serialize, Deserialize)]
pub struct ParkSpec {
    /// How long a party stays there before it comes back to the one that parked it, ms.
    #[default(120_000)]
    pub return_ms: u64,
    /// The number that parks in the first free slot of those that share it.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub lot: Option<String>,
    /// A parker who could not hear the slot is called with it.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub announce_call: bool,
}
