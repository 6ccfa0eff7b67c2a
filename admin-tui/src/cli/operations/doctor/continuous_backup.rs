//! Checks the lag and recovery window of continuous backup.

use jiff::tz::TimeZone;
use strowger_api::{Alarm, Cluster};

use super::{Check, Outcome, alarms_with_remedy, check};
use crate::text;

/// `None` if continuous backup is not configured.
pub(super) fn run(cluster: &Cluster, alarms: &[Alarm], zone: &TimeZone) -> Option<Check> {
    let name = "continuous backup";
    let finding = |text: &str, outcome| check(name, &[text.to_owned()], String::new()).with_severity(outcome);
    for (code, outcome) in [("SW0470", Outcome::Failed), ("SW0471", Outcome::Warning)] {
        if let Some(alarm) = alarms_with_remedy(alarms, code).first() {
            return Some(finding(alarm, outcome));
        }
    }
    let backup = cluster.continuous_backup.as_ref()?;
    let (Some(from), Some(to)) = (&backup.earliest_at, &backup.latest_at) else {
        return Some(finding("no base backup is confirmed yet", Outcome::Unknown));
    };
    if !cluster.key_saved {
        let advice = "the archive cannot be restored without the backup key, which has not been exported: run \
                      `strowgerd backup --to DIR --key-to FILE` and store FILE separately";
        return Some(finding(advice, Outcome::Warning));
    }
    let (from, to) = (text::format_local_time(from, zone), text::format_local_time(to, zone));
    let lag = backup.lag_ms.div_ceil(1_000);
    let window = format!("restorable from {from} to {to}; at most {lag} s behind");
    Some(check(name, &[], window).needs_quorum(alarms))
}
