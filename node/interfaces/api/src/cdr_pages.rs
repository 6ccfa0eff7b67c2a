//! CDR pages and site file validation reports.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::{Cdr, Problem};

/// A page of CDRs.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct CdrPage {
    /// Matching CDRs. Each page scans a limited number of records, so it may be empty even if more follow.
    pub records: Vec<Cdr>,
    /// Cursor for the next page; `null` on the last. Pass it as `before` for newest-first order, or `after` for
    /// oldest-first.
    pub next: Option<String>,
    /// The tenant's time zone, for display.
    pub timezone: String,
}

/// The result of validating a site file.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct SiteReport {
    /// Validation errors, in file order.
    #[serde(rename = "mistakes")]
    pub errors: Vec<Problem>,
    /// Summary of the configuration; empty if there are errors.
    pub topics: Vec<SiteTopic>,
    /// Hints about likely omissions. They do not prevent applying the file.
    pub missing: Vec<String>,
    /// Warnings, such as an extension shadowed by an emergency number. They do not prevent applying the file.
    #[serde(default)]
    pub warnings: Vec<String>,
}

/// One topic of the configuration summary.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct SiteTopic {
    /// The topic, such as `Queues`.
    pub title: String,
    /// One line per DID, queue and so on.
    pub lines: Vec<String>,
}
