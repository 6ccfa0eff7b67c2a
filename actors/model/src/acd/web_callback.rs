//! Callbacks that anonymous web chat visitors request.

use serde::{Deserialize, Serialize};

use crate::ids::{AccountId, TenantId};
use crate::number::E164;
use crate::time::TimeMs;

/// A "call me back" request.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct WebCallback {
    pub tenant: TenantId,
    /// The chat.
    pub account: AccountId,
    /// The unverified number.
    pub number: E164,
}

/// The callback requests that a web chat has accepted in the last 24 hours.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct WebCallbackLog {
    /// The time of each, and a digest of its number that is too short to identify a person.
    pub requests: Vec<(TimeMs, u16)>,
}
