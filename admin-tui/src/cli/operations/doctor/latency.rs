//! Checks for slow nodes. The nodes report an outlier themselves; this also catches disks that are all slow.

use strowger_api::{Alarm, Node};

use super::reachability::check_alarm_codes;
use super::{Check, Outcome, check, unknown};

const NAME: &str = "node latency";
/// A call is rejected if its first commit takes 900 ms, and that commit may wait for an earlier sync.
const SYNC_MS_MAX: u64 = 400;

pub(super) fn check_latency(nodes: &[Node], alarms: &[Alarm]) -> Check {
    let outliers = check_alarm_codes(alarms, &["SW0409"], (NAME, ""));
    if outliers.outcome != Outcome::Passed {
        return outliers;
    }
    let mut responding = nodes.iter().filter(|node| node.applied.is_some());
    if let Some(node) = responding.find(|node| node.usage.sync_ms.is_none()) {
        return unknown(NAME, format!("{} does not measure its disk", node.id));
    }
    let syncs = || nodes.iter().filter_map(|node| Some((node.usage.sync_ms?, &node.id)));
    let slow = syncs().filter(|(ms, _)| *ms >= SYNC_MS_MAX).map(|(ms, id)| format!("disk syncs take {ms} ms on {id}"));
    let slowest = syncs().map(|(ms, _)| ms).max().unwrap_or(0);
    let ok_detail = format!("no degraded node; disk syncs take at most {} ms", slowest.max(1));
    check(NAME, &slow.collect::<Vec<_>>(), ok_detail).with_severity(Outcome::Warning)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cli::operations::doctor::tests::node;

    #[test]
    fn passes_only_if_every_disk_was_measured_as_fast() {
        for (sync_ms, outcome) in
            [(Some(3), Outcome::Passed), (Some(1_200), Outcome::Warning), (None, Outcome::Unknown)]
        {
            let mut node = node("node_1", 1, "aa");
            node.usage.sync_ms = sync_ms;
            assert_eq!(check_latency(&[node], &[]).outcome, outcome, "{sync_ms:?}");
        }
    }
}
