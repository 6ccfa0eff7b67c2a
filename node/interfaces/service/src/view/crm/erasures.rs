//! Erasures: their progress, and the backups that still contain the erased data.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;

use strowger_api as api;
use strowger_model::cluster::host::RetainedBackup;
use strowger_model::crm::ErasureRow;
use strowger_model::crm::erasure::{ErasureTableCounts, ManualAction};
use strowger_model::ids::NodeId;
use strowger_model::limits::DAY_MS;
use strowger_model::time::TimeMs;
use strowger_platform::operator_error::code;
use strowger_state::State;

use crate::limits;
use crate::view::operations::alarms::Finding;

/// One erasure receipt per request, newest first. A restore reapplies an erasure as several parts, one for each
/// customer or address, and these are merged.
pub fn receipts(rows: impl Iterator<Item = ErasureRow>) -> Vec<ErasureRow> {
    // A row that is confirmed while it is being listed occurs twice.
    let parts: BTreeMap<_, ErasureRow> = rows.map(|row| (row.id, row)).collect();
    let mut requests = BTreeMap::new();
    for part in parts.into_values() {
        match requests.entry((part.requested_at, part.original_id.unwrap_or(part.id))) {
            Entry::Vacant(entry) => {
                entry.insert(part);
            }
            Entry::Occupied(entry) => add_part(entry.into_mut(), part),
        }
    }
    requests.into_values().rev().collect()
}

/// Merges one part of an erasure into the total. The total counts as erased or confirmed only once every part does.
fn add_part(total: &mut ErasureRow, part: ErasureRow) {
    let latest = |a: Option<TimeMs>, b: Option<TimeMs>| Some(a?.max(b?));
    total.erased_at = latest(total.erased_at, part.erased_at);
    total.confirmed_at = latest(total.confirmed_at, part.confirmed_at);
    total.index = total.erased_at.map_or(0, |_| total.index.max(part.index));
    total.counts.calls += part.counts.calls;
    total.counts.recordings += part.counts.recordings;
    total.counts.messages += part.counts.messages;
    for (table, counts) in part.tables {
        let sum = total.tables.entry(table).or_default();
        sum.deleted += counts.deleted;
        sum.redacted += counts.redacted;
    }
    add_distinct(&mut total.held, part.held);
    add_distinct(&mut total.archive_objects, part.archive_objects);
    add_distinct(&mut total.manual_actions, part.manual_actions);
}

fn add_distinct<T: PartialEq>(all: &mut Vec<T>, mut extra: Vec<T>) {
    extra.retain(|item| !all.contains(item));
    all.append(&mut extra);
}

/// Renders an erasure without personal data.
pub fn erasure(state: &State, row: &ErasureRow) -> api::Erasure {
    let nodes = state.nodes.values().filter(|_| row.confirmed_at.is_none());
    let nodes = nodes.map(|node| api::ErasureNode {
        node: node.id.into(),
        clean: row.index > 0 && node.host.wiped >= row.index,
        down_since_at: (!node.up).then(|| node.since.into()),
    });
    let status = match (row.confirmed_at, row.erased_at) {
        (Some(_), _) => "confirmed",
        (None, Some(_)) => "gone",
        (None, None) if state.is_erasure_blocked(row) => "waits",
        (None, None) => "goes_on",
    };
    let backups = backups(state, row).into_iter();
    api::Erasure {
        id: row.id.into(),
        requested_at: row.requested_at.into(),
        by: row.by.clone(),
        state: status.to_owned(),
        removed_at: row.erased_at.map(Into::into),
        confirmed_at: row.confirmed_at.map(Into::into),
        calls: row.counts.calls,
        recordings: row.counts.recordings,
        messages: row.counts.messages,
        held: row.held.iter().map(ToString::to_string).collect(),
        archive_objects: row.archive_objects.clone(),
        nodes: nodes.collect(),
        backups: backups
            .map(|(node, backup)| api::ErasureBackup {
                node: node.into(),
                directory: backup.dir.clone(),
                taken_at: backup.at.into(),
                expires_at: expires_at(backup).map(Into::into),
            })
            .collect(),
        manual_locations: row
            .manual_actions
            .iter()
            .map(|action| manual_action(*action).to_owned())
            .chain(postgres_backlog(state, row))
            .collect(),
        tables: erased_tables(&row.tables),
        original_id: row.original_id.map(|id| id.to_string()),
    }
}

/// A note if PostgreSQL may still hold the erased data. Until a node has purged its own copy, this is inferred from its
/// PostgreSQL alarm; afterwards its host report says so.
fn postgres_backlog(state: &State, row: &ErasureRow) -> Option<String> {
    let is_behind = row.confirmed_at.is_none()
        && state.nodes.values().any(|node| {
            let has_alarm = node.alarms.iter().any(|alarm| alarm.code == code::REPORTING_POSTGRES);
            node.host.awaits_postgres || has_alarm && (row.index == 0 || node.host.wiped < row.index)
        });
    let what =
        "PostgreSQL is unreachable or behind, and may still hold the person's data: see `strowger reporting status`";
    is_behind.then(|| what.to_owned())
}

fn manual_action(action: ManualAction) -> &'static str {
    match action {
        ManualAction::SiteFile => "the site file contained the number: remove it and apply the file",
        ManualAction::SharedAddress => {
            "a number or address was shared with another customer: check its remaining rows with --unlinked"
        }
        ManualAction::OtherClients => {
            "other clients' rows were not covered: check each number and address with --unlinked"
        }
        ManualAction::ThirdParty => {
            "an address was treated as a third party's: if it is this person's, erase it with --email"
        }
        ManualAction::CrmSync => "a CRM sync re-imports the customer unless you delete them at the source",
        ManualAction::ExternalCrm => "an external CRM retains its own data",
        ManualAction::ArchiveBacklog => {
            "the archive still had recordings that were deleted earlier, possibly this person's: see `strowger job list --kind archive`"
        }
    }
}

/// The counts of a receipt or a preview.
pub fn erased_tables(receipt: &ErasureTableCounts) -> Vec<api::ErasedTable> {
    let tables = receipt.iter().map(|(table, counts)| api::ErasedTable {
        table: table.clone(),
        deleted: counts.deleted,
        redacted: counts.redacted,
    });
    tables.collect()
}

/// The backups taken before the erasure completed, oldest first.
fn backups<'s>(state: &'s State, row: &ErasureRow) -> Vec<(NodeId, &'s RetainedBackup)> {
    let all = state.nodes.values().flat_map(|node| {
        let retained = node.host.backups.retained.iter();
        retained.map(move |backup| (node.id, backup))
    });
    let is_older = |backup: &RetainedBackup| row.erased_at.is_none_or(|erased_at| backup.at <= erased_at);
    let mut old: Vec<_> = all.filter(|(_, backup)| is_older(backup)).collect();
    old.sort_by_key(|(_, backup)| backup.at);
    old
}

/// When nightly rotation will have replaced this backup.
fn expires_at(backup: &RetainedBackup) -> Option<TimeMs> {
    let days = Some(u64::from(backup.keep)).filter(|days| *days > 0);
    days.map(|days| backup.at.plus(days * DAY_MS))
}

/// An alarm for each node that still holds data erased more than a day ago.
pub(crate) fn findings(state: &State, now: TimeMs) -> Vec<Finding> {
    let overdue = |row: &&ErasureRow| {
        let erased_at = row.erased_at;
        erased_at.is_some_and(|at| now.since(at) > limits::WIPE_OVERDUE_MS)
    };
    let overdue: Vec<&ErasureRow> = state.erasures.values().filter(overdue).collect();
    let late = state.nodes.values().filter_map(|node| {
        let pending = overdue.iter().filter(|row| row.index > node.host.wiped);
        let pending: Vec<&&ErasureRow> = pending.collect();
        let since = pending.iter().filter_map(|row| row.erased_at).min()?;
        let (id, count) = (node.id, pending.len());
        let what = match count {
            1 => format!("erasure of 1 person is still pending on the disk of {id}"),
            _ => format!("erasure of {count} people is still pending on the disk of {id}"),
        };
        let next = match node.up {
            true => "check its log; it retries every minute",
            false => "start the node, or remove it and delete its data directory",
        };
        let finding = Finding::new(code::ERASURE_OVERDUE, id, what, next);
        Some(finding.since(since.plus(limits::WIPE_OVERDUE_MS)).warning())
    });
    late.collect()
}

#[cfg(test)]
mod tests {
    use strowger_model::cluster::address::NodeRow;
    use strowger_model::cluster::host::{BackupStatus, HostReport};
    use strowger_model::crm::erasure::ErasedCounts;
    use strowger_model::ids::ErasureId;
    use strowger_model::operations::node_alarm::{NodeAlarm, Severity};

    use super::*;

    /// An erasure completed at noon on the first day. The first node is wiped; the second is down.
    fn state() -> (State, ErasureRow) {
        let mut state = State::default();
        let backup = |at, keep| RetainedBackup { at: TimeMs(at), dir: format!("/backups/{at}"), keep };
        let backups = vec![backup(1, 0), backup(2, 14), backup(DAY_MS, 14)];
        for (number, wiped, retained) in [(1, 7, backups), (2, 0, Vec::new())] {
            state.nodes.insert(NodeRow {
                handover: None,
                id: NodeId(number),
                incarnation: 1,
                address: [192, 0, 2, 1].into(),
                version: String::new(),
                level: 1,
                up: number == 1,
                draining: false,
                since: TimeMs(5),
                diverged: None,
                witness: false,
                alarms: Vec::new(),
                host: HostReport {
                    wiped,
                    backups: BackupStatus { retained, ..BackupStatus::default() },
                    ..HostReport::default()
                },
            });
        }
        let row = ErasureRow {
            id: ErasureId(1),
            tenant: "t".into(),
            requested_at: TimeMs(3),
            by: "admin".to_owned(),
            tombstones: Vec::new(),
            subject: None,
            is_customer_deleted: true,
            cursor: None,
            counts: ErasedCounts::default(),
            tables: Default::default(),
            client: None,
            original_id: None,
            manual_actions: Vec::new(),
            archive_objects: Vec::new(),
            held: Vec::new(),
            erased_at: Some(TimeMs(DAY_MS / 2)),
            index: 7,
            confirmed_at: None,
        };
        state.erasures.insert(row.clone());
        (state, row)
    }

    #[test]
    fn reapplied_erasure_has_one_receipt() {
        let (_, other) = state();
        let part = |id, confirmed_at| ErasureRow {
            id: ErasureId(id),
            original_id: Some(ErasureId(900)),
            counts: ErasedCounts { calls: 2, ..ErasedCounts::default() },
            confirmed_at,
            ..other.clone()
        };
        let rows = [part(52, None), part(51, Some(TimeMs(9))), other.clone()];
        let mut merged = part(51, None);
        merged.counts.calls = 4;
        assert_eq!(receipts(rows.into_iter()), [merged, other]);
    }

    #[test]
    fn postgres_outage_appears_on_the_receipt() {
        let (mut state, row) = state();
        assert!(erasure(&state, &row).manual_locations.is_empty());
        let mut node = state.nodes.get(&NodeId(2)).expect("a node").clone();
        node.alarms.push(NodeAlarm {
            code: code::REPORTING_POSTGRES.to_owned(),
            key: String::new(),
            severity: Severity::Warning,
            what: String::new(),
            next: String::new(),
            since: TimeMs(0),
        });
        state.nodes.insert(node);
        assert!(erasure(&state, &row).manual_locations[0].contains("PostgreSQL"));
    }

    #[test]
    fn receipt_lists_older_backups_and_down_nodes() {
        let (state, row) = state();
        let receipt = erasure(&state, &row);
        assert_eq!(receipt.state, "gone");
        let clean: Vec<_> = receipt.nodes.iter().map(|node| node.clean).collect();
        assert_eq!(clean, [true, false]);
        assert_eq!(receipt.nodes[1].down_since_at, Some(TimeMs(5).into()));
        let expiries: Vec<_> = receipt.backups.iter().map(|backup| backup.expires_at.clone()).collect();
        let expiry = TimeMs(2 + 14 * DAY_MS).rfc3339();
        assert_eq!(
            expiries,
            [None, Some(expiry.as_str().into())],
            "the manual backup never expires, and the newest is not listed"
        );
    }

    #[test]
    fn overdue_wipe_raises_an_alarm() {
        let (state, _) = state();
        let found = |at: u64| findings(&state, TimeMs(at));
        assert!(found(DAY_MS).is_empty());
        let late = found(2 * DAY_MS);
        let about: Vec<&str> = late.iter().map(|finding| finding.about.as_str()).collect();
        assert_eq!(about, ["node_2"]);
    }
}
