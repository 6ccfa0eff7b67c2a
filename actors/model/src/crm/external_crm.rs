//! Customers in an external CRM: screen pop lookups, their responses, and pending call write-backs.
//!
//! A fetched customer is cached as an ordinary customer, so that contacts and notes can be attached to it.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use super::Profile;
use crate::ids::{CallId, CrmName};
use crate::number::E164;
use crate::time::TimeMs;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "Fetched")]
pub struct FetchOrigin {
    /// The external CRM.
    pub from: CrmName,
    /// The time of the last successful lookup.
    pub at: TimeMs,
}

/// A lookup of a call's customer in an external CRM, performed by the node that owns the call.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "CallerCard")]
pub struct ScreenPop {
    pub from: CrmName,
    /// The external party's number.
    pub number: E164,
    /// A response is awaited. False if the cached customer is fresh enough, or a user has identified the caller.
    #[serde(rename = "is_wanted", default, skip_serializing_if = "crate::encoding::is_default")]
    pub is_pending: bool,
    /// Offers to agents are held until this time, so that the tier and owner apply from the first ring.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub until: Option<TimeMs>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "Card")]
pub struct ExternalContact {
    pub profile: Profile,
    /// The columns that the CRM provides, named as in an import. Other fields keep their local values.
    pub columns: BTreeSet<String>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "CardAnswer")]
pub struct ScreenPopResponse {
    pub crm: CrmName,
    /// The number that was looked up.
    pub number: E164,
    pub call: CallId,
    /// `None` if the CRM has no match or did not respond.
    #[serde(rename = "card")]
    pub contact: Option<ExternalContact>,
}

/// A call awaiting write-back to an external CRM. The details come from its CDR.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "Owed")]
pub struct WriteBack {
    pub call: CallId,
    /// A hash of the external party, whose calls are written in order.
    pub party: u64,
    /// When it became ready for write-back.
    pub since: TimeMs,
}
