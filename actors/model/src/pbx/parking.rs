//! Call parking: slots are internal numbers at which a call waits until a user dials the same number.

use serde::{Deserialize, Serialize};
use smart_default::SmartDefault;

/// A parking slot.
#[derive(Clone, Debug, SmartDefault, PartialEq, Eq, Serialize, Deserialize)]
pub struct ParkSpec {
    /// Parking timeout, after which the call returns to the parker, ms.
    #[default(120_000)]
    pub return_ms: u64,
    /// The parking lot's number, which parks a call in the lot's first free slot.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub lot: Option<String>,
    /// Calls the parker back to announce the slot number, if they could not hear the announcement when parking.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub announce_call: bool,
}
