//! Checks when each node last scrubbed its store and recordings.

use jiff::tz::TimeZone;
use jiff::{SignedDuration, Timestamp};
use strowger_api::{Alarm, Node};

use super::{Check, Outcome, alarms_with_remedy, check};
use crate::text;

const NAME: &str = "scrub";
/// A scrub is overdue after this long, which is enough for one pass over several terabytes.
const OVERDUE: SignedDuration = SignedDuration::from_hours(30 * 24);

pub(super) fn check_scrub(nodes: &[Node], alarms: &[Alarm], now: Timestamp, zone: &TimeZone) -> Check {
    for (code, outcome) in [("SW0465", Outcome::Failed), ("SW0462", Outcome::Warning), ("SW0466", Outcome::Warning)] {
        let problems = alarms_with_remedy(alarms, code);
        if !problems.is_empty() {
            return check(NAME, &problems, String::new()).with_severity(outcome);
        }
    }
    let describe = |node: &Node| match (&node.scrubbed_at, node.applied) {
        (Some(at), _) => format!("{} completed {}", node.id, text::format_local_time(at, zone)),
        (None, Some(_)) => format!("{} not completed yet", node.id),
        (None, None) => format!("no response from {}", node.id),
    };
    let mut times = nodes.iter().filter_map(|node| node.scrubbed_at.as_ref()?.parse::<Timestamp>().ok());
    let outcome = if times.any(|at| now.duration_since(at) > OVERDUE) {
        Outcome::Warning
    } else if nodes.iter().any(|node| node.applied.is_none() || node.detail.is_some()) {
        Outcome::Unknown
    } else if nodes.iter().any(|node| node.scrubbed_at.is_none()) {
        Outcome::Note
    } else {
        Outcome::Passed
    };
    check(NAME, &nodes.iter().map(describe).collect::<Vec<_>>(), String::new()).with_severity(outcome)
}
