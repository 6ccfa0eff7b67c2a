//! Acknowledgements of alarms.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use crate::time::TimeMs;

/// The latest acknowledgement of the alarms with one code.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AcknowledgementRow {
    pub code: String,
    /// The name of the token; set when it is applied.
    pub by: String,
    /// Alarms raised later are not covered.
    pub at: TimeMs,
    /// Fingerprints of the covered alarms, whose subjects may be personal data.
    pub faults: BTreeSet<u64>,
}
