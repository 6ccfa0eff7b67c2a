//! Alarms for overdue and failed backups.
//!
//! Every node takes a daily backup of the whole cluster, so only the newest backup of any node determines whether one
//! is overdue. One node's failed backup is still reported, because that host may need attention.

use strowger_model::cluster::address::NodeRow;
use strowger_model::limits::DAY_MS;
use strowger_model::time::TimeMs;
use strowger_platform::operator_error::code;
use strowger_state::State;

use super::alarms::Finding;

/// Maximum age of the newest backup, ms. Daily backups may drift by a few hours.
const MAX_AGE_MS: u64 = 2 * DAY_MS;
/// How to take a backup, and where to look for the cause.
const NEXT: &str = "run `strowgerd backup --to DIR` on a node. The strowger-backup timer runs a daily backup: check \
 it with `systemctl status strowger-backup.timer`, and look for errors with `journalctl -u \
 strowger-backup`";

/// When the newest backup was taken, as far as the nodes know.
pub(crate) fn newest(state: &State) -> Option<TimeMs> {
    let nodes = state.nodes.values();
    nodes.filter_map(|node| node.host.backups.taken_at).max()
}

/// An alarm if backups are missing, and one for nodes whose last attempt has failed.
pub(crate) fn findings(state: &State, now: TimeMs) -> Vec<Finding> {
    let up = || state.nodes.values().filter(|node| node.up);
    let mut found: Vec<Finding> = up().filter_map(failed_backup_finding).collect();
    // A cluster without a backup may be new, so count from the longest node uptime.
    let newest = newest(state);
    let since = newest.or_else(|| up().map(|node| node.since).min());
    if let Some(since) = since.filter(|since| now.since(*since) > MAX_AGE_MS) {
        let days = now.since(since) / DAY_MS;
        let what = match newest {
            Some(_) => format!("the latest backup is {days} days old"),
            None => "the cluster has no backup".to_owned(),
        };
        let finding = Finding::new(code::BACKUP_OVERDUE, "the exchange", what, NEXT);
        found.push(finding.since(since.plus(MAX_AGE_MS)).warning());
    }
    found
}

fn failed_backup_finding(node: &NodeRow) -> Option<Finding> {
    let failed = node.host.backups.failed.as_ref()?;
    let id = node.id;
    let what = format!("the last backup on {id} failed: {}", failed.reason);
    let next = "fix the cause; the alarm clears after the next successful backup on that node, by `systemctl \
     start strowger-backup` or your own schedule";
    let finding = Finding::new(code::BACKUP_OVERDUE, id, what, next);
    Some(finding.since(failed.at).warning())
}

#[cfg(test)]
mod tests {
    use strowger_model::cluster::host::{BackupStatus, FailedBackup, HostReport};
    use strowger_model::ids::NodeId;

    use super::*;

    /// The alarm texts after `days`, for two nodes with these backups that have been up since time 0.
    fn alarm_texts(backups: [BackupStatus; 2], days: u64) -> Vec<String> {
        let mut state = State::default();
        for (number, backups) in (1..).zip(backups) {
            state.nodes.insert(NodeRow {
                handover: None,
                id: NodeId(number),
                incarnation: 1,
                address: [192, 0, 2, 1].into(),
                version: String::new(),
                level: 1,
                up: true,
                draining: false,
                since: TimeMs(0),
                diverged: None,
                witness: false,
                alarms: Vec::new(),
                host: HostReport { backups, ..HostReport::default() },
            });
        }
        let found = findings(&state, TimeMs(days * DAY_MS));
        found.into_iter().map(|finding| finding.what).collect()
    }

    fn taken_on(day: u64) -> BackupStatus {
        BackupStatus { taken_at: Some(TimeMs(day * DAY_MS)), ..BackupStatus::default() }
    }

    #[test]
    fn newest_backup_of_any_node_counts() {
        let none = || BackupStatus::default();
        assert!(alarm_texts([none(), none()], 1).is_empty(), "a new cluster has a grace period");
        let expected = ["the cluster has no backup"];
        assert_eq!(alarm_texts([none(), none()], 3), expected);
        assert!(alarm_texts([taken_on(1), taken_on(8)], 9).is_empty());
        let expected = ["the latest backup is 4 days old"];
        assert_eq!(alarm_texts([taken_on(1), taken_on(5)], 9), expected);
    }

    #[test]
    fn failed_backup_is_reported_despite_a_recent_one() {
        let failed = BackupStatus {
            failed: Some(FailedBackup { at: TimeMs(8 * DAY_MS), reason: "no space is left".to_owned() }),
            ..taken_on(7)
        };
        let expected = ["the last backup on node_2 failed: no space is left"];
        assert_eq!(alarm_texts([taken_on(8), failed], 9), expected);
    }
}
