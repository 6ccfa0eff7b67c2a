//! Call data (attached data): variables from the carrier and the IVR. It follows the caller through queues, transfers
//! and callbacks, and ends up in the CDR.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::acd::skill::SkillRule;
use crate::call::CallRow;

/// The last number that diverted the call to us.
pub const DIVERTED_FROM: &str = "diverted_from";
/// The diversion reason (RFC 5806 §4).
pub const DIVERSION_REASON: &str = "diversion_reason";
/// The number that the caller dialled, before any diversion.
pub const ORIGINALLY_CALLED: &str = "originally_called";
/// The carrier's STIR/SHAKEN verification result: `passed`, `failed` or `none`.
pub const VERSTAT: &str = "verstat";
/// The STIR/SHAKEN attestation level: `A`, `B` or `C`.
pub const ATTESTATION: &str = "attestation";
/// The variables that come from a trunk's INVITE.
pub const FROM_CARRIER: [&str; 5] = [DIVERTED_FROM, DIVERSION_REASON, ORIGINALLY_CALLED, VERSTAT, ATTESTATION];

/// The [`VERSTAT`] of a caller ID that is probably spoofed.
pub const VERSTAT_FAILED: &str = "failed";

pub type Variables = BTreeMap<String, String>;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct CallData {
    /// Variables from the carrier and the IVR.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub variables: Variables,
    /// Skills that a flow requires in addition to the queue's.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub skill: SkillRule,
    /// The priority that a flow added to the weight of the customer's tier.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub priority: i64,
    /// A flow identified the customer, so the caller ID no longer does.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub is_identified: bool,
}

pub fn failed_verification(variables: &Variables) -> bool {
    variables.get(VERSTAT).is_some_and(|result| result == VERSTAT_FAILED)
}

/// Whether a flow variable is dropped when the caller leaves the IVR.
pub fn is_private(name: &str) -> bool {
    name.starts_with('_')
}

/// The longest name of a variable that a command sets.
pub const NAME_BYTES: usize = 64;

pub fn is_valid_name(name: &str) -> bool {
    (1..=NAME_BYTES).contains(&name.len()) && name.chars().all(|c| c.is_alphanumeric() || "_-.()".contains(c))
}

/// Whether only the carrier or the IVR may set a variable.
pub fn is_reserved(name: &str) -> bool {
    is_private(name) || name == "caller" || FROM_CARRIER.contains(&name)
}

/// Whether a value in a command is one line of permitted length.
pub fn is_valid_value(value: &str) -> bool {
    value.len() <= crate::limits::LOOKUP_VALUE_BYTES && !value.contains(char::is_control)
}

impl CallRow {
    pub fn is_in_survey(&self) -> bool {
        self.survey.as_ref().is_some_and(|survey| !survey.is_over)
    }
}
