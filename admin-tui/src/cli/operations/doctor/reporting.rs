//! Checks the reporting database.

use strowger_api::{ReportingCopy, ops};

use super::{Check, Outcome, check};
use crate::cli::Session;

/// Returns `None` if the token's scope forbids the request, or the node lacks the API route.
pub(super) fn run(session: &Session) -> Option<Check> {
    let copies: Vec<ReportingCopy> = session.client.call(ops::reporting_status()).ok()?;
    let has = |state: &str| copies.iter().any(|copy| copy.state == state);
    // This check never fails, since calls do not depend on the reporting database.
    let outcome = if has("failed") || has("behind") {
        Outcome::Warning
    } else if has("unknown") {
        Outcome::Unknown
    } else {
        Outcome::Note
    };
    let findings: Vec<String> = copies.iter().filter_map(finding).collect();
    Some(check("reporting database", &findings, "at most 10 s behind".to_owned()).with_severity(outcome))
}

fn finding(copy: &ReportingCopy) -> Option<String> {
    let status = match copy.state.as_str() {
        "current" | "standby" => return None,
        "backfilling" => format!("backfilling, {}% done", copy.backfill_percent?),
        "behind" => format!("{} s behind", copy.lag_ms? / 1_000),
        other => copy.detail.as_deref().unwrap_or(other).to_owned(),
    };
    Some(format!("{} on {}: {status}", copy.database, copy.node))
}
