//! The impact of losing each zone, and failback alarms.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use strowger_api as api;
use strowger_cluster::{Liveness, Member, Role};
use strowger_model::cluster::address::{AddressRow, NodeRow};
use strowger_model::cluster::zone::OVERDUE_MS;
use strowger_model::encoding::decode_row;
use strowger_model::ids::{AttachmentId, NodeId};
use strowger_model::ports::{RowsRead, Table};
use strowger_model::recording::RecordingRow;
use strowger_model::scan::scan_all;
use strowger_model::time::TimeMs;
use strowger_platform::limits::RECORDING_SETTLED_MS;
use strowger_platform::operator_error::code;
use strowger_state::State;

use crate::view::count;
use crate::view::operations::alarms::Finding;

/// The timeout for scanning the recordings; below the CLI's request timeout.
const RECORDING_SCAN_TIMEOUT: Duration = Duration::from_secs(8);

/// The attachment files that each responding node lacks.
type MissingFiles = BTreeMap<NodeId, BTreeSet<AttachmentId>>;

/// The number of unarchived recordings, by their holders and by whether they are voicemail.
#[derive(Debug, Default)]
pub struct ReplicaCounts(BTreeMap<(BTreeSet<NodeId>, bool), u64>);

impl ReplicaCounts {
    /// Reads all recordings; `None` after a timeout. Blocks.
    pub fn take(rows: &dyn RowsRead, now: TimeMs) -> Option<Self> {
        let (mut counts, started) = (Self::default(), Instant::now());
        for (_, row) in scan_all(rows, Table::Recording, Vec::new(), None) {
            if started.elapsed() > RECORDING_SCAN_TIMEOUT {
                return None;
            }
            // A new recording's replicas are confirmed one at a time, so recent ones are skipped.
            if let Some(row) = decode_row::<RecordingRow>(&row)
                && row.archived().is_none()
                && row.ended_at.is_some_and(|end| now.distance(end) >= 3 * RECORDING_SETTLED_MS)
            {
                *counts.0.entry((row.replicas, row.is_message)).or_default() += 1;
            }
        }
        Some(counts)
    }

    fn count_only_in_zone(&self, state: &State, zone: &str, voicemail: bool) -> u64 {
        let confined = self.0.iter().filter(|((holders, is_voicemail), _)| {
            let mut holders = holders.iter().filter_map(|id| state.nodes.get(id)).peekable();
            *is_voicemail == voicemail && holders.peek().is_some() && holders.all(|node| node.zone() == Some(zone))
        });
        confined.map(|(_, recordings)| recordings).sum()
    }
}

/// All zones, by name.
pub fn zones(
    state: &State,
    members: &[Member],
    counts: Option<&ReplicaCounts>,
    missing: &MissingFiles,
) -> Vec<api::Zone> {
    let names: BTreeSet<&str> = state.nodes.values().filter_map(NodeRow::zone).collect();
    let voters = || members.iter().filter(|member| member.role == Role::Voter);
    let view = |name: &str| {
        let (inside, outside): (Vec<&NodeRow>, Vec<&NodeRow>) =
            state.nodes.values().partition(|node| node.zone() == Some(name));
        let survives = |member: &&Member| {
            matches!(member.liveness, Liveness::Alive { .. })
                && outside.iter().any(|node| node.up && node.id.0 == member.node)
        };
        let surviving_voters = voters().filter(survives).count();
        let is_stranded = |row: &&AddressRow| {
            // With re-INVITE failover, phones and calls move to the survivors' own addresses.
            let takes_over = |node: &&NodeRow| {
                state.placement().can_serve(row, node) || node.is_serving() && state.is_fixed_address(row.address)
            };
            row.holder.is_some() && !outside.iter().any(takes_over)
        };
        let stranded = state.addresses.values().filter(is_stranded);
        api::Zone {
            name: name.to_owned(),
            nodes: inside.iter().map(|node| node.id.to_string()).collect(),
            voters: count(voters().count()),
            voters_left: count(surviving_voters),
            loses_quorum: surviving_voters * 2 <= voters().count(),
            addresses_at_risk: stranded.map(|row| row.address.to_string()).collect(),
            recordings_at_risk: counts.map(|counts| counts.count_only_in_zone(state, name, false)),
            voicemails_at_risk: counts.map(|counts| counts.count_only_in_zone(state, name, true)),
            attachments_at_risk: attachments_only_in_zone(missing, &inside, &outside),
        }
    };
    names.into_iter().map(view).collect()
}

/// Counts the files that all responding nodes outside a zone lack, except those that the zone lacks too.
fn attachments_only_in_zone(missing: &MissingFiles, inside: &[&NodeRow], outside: &[&NodeRow]) -> Option<u64> {
    let lacked_by_all = |nodes: &[&NodeRow]| {
        let lists = nodes.iter().filter_map(|node| missing.get(&node.id).cloned());
        lists.reduce(|all, set| &all & &set)
    };
    let (absent, lost) = (lacked_by_all(outside)?, lacked_by_all(inside).unwrap_or_default());
    Some(count(absent.difference(&lost).count()))
}

/// Ineffective preferred zones, and failbacks that calls have delayed too long.
pub(crate) fn findings(state: &State, now: TimeMs) -> Vec<Finding> {
    let mut found = Vec::new();
    for row in state.sites.values() {
        for (address, what) in strowger_site::zones::ineffective(state, &row.site) {
            let next = "correct preferred_zones in the site file, or zone in the node files";
            found.push(Finding::new(code::PREFERRED_ZONE, address, what, next).warning());
        }
    }
    for (address, failback) in &state.meta.failbacks.pending {
        if now.since(failback.due) >= OVERDUE_MS {
            let call = state.failback_blockers(*address).next();
            let call = call.map_or_else(|| "a call".to_owned(), |call| call.id.to_string());
            let what = format!("{address} has not returned to its preferred zone: {call} cannot move");
            let next = "wait, or inspect the call with `strowger call show`";
            found.push(Finding::new(code::FAILBACK_OVERDUE, *address, what, next).warning());
        }
    }
    found
}
