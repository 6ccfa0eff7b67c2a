//! Customers whom a company keeps in a system of its own: the question who calls, the answer, and the calls
//! that are still to be written there.
//!
//! The copy of such a customer here is a customer like any other, so that contacts and notes hang on it.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use super::Profile;
use crate::ids::{CallId, CrmName};
use crate::number::E164;
use crate::time::TimeMs;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "Fetched")]
pub struct FetchOrigin {
    /// The company's own system.
    pub from: CrmName,
    /// When it was asked last, with success.
    pub at: TimeMs,
}

/// The question to a company's own system which customer a call is with. The owner of the call asks.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "CallerCard")]
pub struct ScreenPop {
    pub from: CrmName,
    /// The number outside.
    pub number: E164,
    /// The answer is awaited. False if the copy here is new enough, or a person has said who it is.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub is_wanted: bool,
    /// Until then no agent is offered the call, so that tier and owner count from the first ring.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub until: Option<TimeMs>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "Card")]
pub struct ExternalContact {
    pub profile: Profile,
    /// Everything that the system tells of a customer, by the names that columns of a table have. Other things
    /// stay as they are here.
    pub columns: BTreeSet<String>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "CardAnswer")]
pub struct ScreenPopResponse {
    pub crm: CrmName,
    /// The number that it was asked about.
    pub number: E164,
    pub call: CallId,
    /// The customer; `None` if the system knows none, or did not answer.
    pub card: Option<ExternalContact>,
}

/// A call that is still to be written to a company's own system. Its record says the rest.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "Owed")]
pub struct WriteBack {
    pub call: CallId,
    /// A hash of the party outside: its calls are written in their order.
    pub party: u64,
    /// Since when it can be written.
    pub since: TimeMs,
}
