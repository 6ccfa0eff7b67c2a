//! Checks the cluster CA.

use jiff::tz::TimeZone;
use strowger_api::{Alarm, ops};

use super::{Check, Outcome, check};
use crate::cli::Session;
use crate::text;

/// Returns `None` if the token's scope forbids the request, or the node lacks the API route.
pub(super) fn run(session: &Session, alarms: &[Alarm], zone: &TimeZone) -> Option<Check> {
    let status = session.client.call(ops::ca_show()).ok()?;
    let expiry = match &status.certificates.first()?.expires_at {
        Some(expires_at) => format!("valid until {}", text::format_local_time(expires_at, zone)),
        None => "never expires".to_owned(),
    };
    let alarm = alarms.iter().find(|alarm| alarm.code == "SW1252");
    let outcome = match alarm {
        Some(alarm) if alarm.severity == "critical" => Outcome::Failed,
        Some(_) => Outcome::Warning,
        None => Outcome::Note,
    };
    let finding = match &status.next {
        Some(next) => Some(format!("{expiry}; a new CA is {}: {next}", status.stage)),
        None => alarm.map(|alarm| format!("{expiry}; {}", alarm.next)),
    };
    Some(check("cluster CA", finding.as_slice(), expiry).with_severity(outcome))
}
