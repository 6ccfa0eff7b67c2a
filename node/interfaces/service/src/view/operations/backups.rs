//! Alarms for overdue and failed backups.
//!
//! Every node takes a daily backup of the whole cluster, so only the newest counts. A single failure is reported only
//! because that host may need attention.

use strowger_model::cluster::address::NodeRow;
use strowger_model::limits::DAY_MS;
use strowger_model::time::TimeMs;
use strowger_platform::fault::code;
use strowger_state::State;

use super::alarms::Finding;

/// Maximum age of the newest backup, ms. Daily backups may drift by a few hours.
const EXPECTED_MS: u64 = 2 * DAY_MS;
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
    let mut found: Vec<Finding> = up().filter_map(failed).collect();
    // A cluster without a backup may be new, so count from the longest node uptime.
    let newest = newest(state);
    let since = newest.or_else(|| up().map(|node| node.since).min());
    if let Some(since) = since.filter(|since| now.since(*since) > EXPECTED_MS) {
        let days = now.since(since) / DAY_MS;
        let what = match newest {
            Some(_) => format!("the latest backup is {days} days old"),
            None => "the cluster has no backup".to_owned(),
        };
        let finding = Finding::new(code::BACKUP_LATE, "the exchange", what, NEXT);
        found.push(finding.since(since.plus(EXPECTED_MS)).warning());
    }
    found
}

fn failed(node: &NodeRow) -> Option<Finding> {
    let failed = node.host.backups.failed.as_ref()?;
    let id = node.id;
    let what = format!("the last backup on {id} failed: {}", failed.why);
    let next = "fix the cause; the alarm clears after the next successful backup on that node, by `systemctl \
     start strowger-backup` or your own schedule";
    let finding = Finding::new(code::BACKUP_LATE, id, what, next);
    Some(finding.since(failed.at).warning())
}

#[cfg(test)]
mod tests {
    use strowger_model::cluster::host::{BackupStatus, FailedBackup, HostReport};
    use strowger_model::ids::NodeId;

    use super::*;

    /// The alarm texts after `days`, for two nodes with these backups that have been up since time 0.
    fn found(backups: [BackupStatus; 2], days: u64) -> Vec<String> {
        let mut state = State::default();
        for (number, backups) in (1..).zip(backups) {
            state.nodes.insert(NodeRow {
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
                conditions: Vec::new(),
                host: HostReport { backups, ..HostReport::default() },
            });
        }
        let found = findings(&state, TimeMs(days * DAY_MS));
        found.into_iter().map(|one| one.what).collect()
    }

    fn taken(day: u64) -> BackupStatus {
        BackupStatus { taken_at: Some(TimeMs(day * DAY_MS)), ..BackupStatus::default() }
    }

    #[test]
    fn newest_backup_of_any_node_counts() {
        let none = || BackupStatus::default();
        assert!(found([none(), none()], 1).is_empty(), "a new cluster has a grace period");
        let wanted = ["the cluster has no backup"];
        assert_eq!(found([none(), none()], 3), wanted);
        assert!(found([taken(1), taken(8)], 9).is_empty());
        let wanted = ["the latest backup is 4 days old"];
        assert_eq!(found([taken(1), taken(5)], 9), wanted);
    }

    #[test]
    fn backup_that_failed_is_told_beside_a_new_one() {
        let failed = BackupStatus {
            failed: Some(FailedBackup { at: TimeMs(8 * DAY_MS), why: "no space is left".to_owned() }),
            ..taken(7)
        };
        let wanted = ["the last backup on node_2 failed: no space is left"];
        assert_eq!(found([taken(8), failed], 9), wanted);
    }
}
