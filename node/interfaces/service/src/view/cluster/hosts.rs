//! Host-level findings: service addresses that a node cannot hold, and full disks.
//!
//! Derived from rows, so that every node shows the same. The consequences are decided in `apply`, not here.

use std::collections::BTreeMap;
use std::net::IpAddr;

use strowger_model::cluster::address::AddressRow;
use strowger_model::cluster::host::{AddressBarReason, DiskStatus};
use strowger_model::ids::NodeId;
use strowger_platform::operator_error::code;
use strowger_state::State;

use crate::view::operations::alarms::Finding;

/// All host findings, except the alarms that nodes raise themselves.
pub(crate) fn findings(state: &State) -> Vec<Finding> {
    let mut found = Vec::new();
    // The addresses that each node cannot hold, grouped by reason.
    let mut barred: BTreeMap<(NodeId, String), (Vec<IpAddr>, &'static str)> = BTreeMap::new();
    for row in state.addresses.values() {
        if let Some(finding) = unserved_address_finding(row) {
            found.push(finding);
            continue;
        }
        for (node, reason) in &row.barred {
            let up = state.nodes.get(node).is_some_and(|node| node.up);
            // Where addresses do not fail over, other nodes are not expected to hold them.
            if up && *reason != AddressBarReason::NotLocal {
                let entry = barred.entry((*node, strowger_api::reword(&reason.to_string())));
                let (addresses, _) = entry.or_insert((Vec::new(), reason.remedy()));
                addresses.push(row.address);
            }
        }
    }
    found.extend(barred.into_iter().map(|((node, reason), (addresses, next))| {
        let sole_holder = addresses.iter().find_map(|address| sole_eligible_holder(state, *address));
        let addresses: Vec<String> = addresses.iter().map(ToString::to_string).collect();
        let addresses = addresses.join(", ");
        let mut what = format!("{node} cannot hold {addresses}: {reason}");
        if let Some(holder) = sole_holder {
            let consequence = format!("; if {holder} fails, failover is impossible and phones lose service");
            what.push_str(&consequence);
        }
        let finding = Finding::new(code::ADDRESS_INELIGIBLE, node, what, next);
        if sole_holder.is_some() { finding } else { finding.warning() }
    }));
    if !state.has_disk_quorum() {
        let what = "most nodes' disks are nearly full: new calls and changes are rejected".to_owned();
        let next = "free disk space; service resumes automatically";
        found.push(Finding::new(code::DISK_FULL, "the exchange", what, next));
    }
    found
}

/// The holder of an address, if no other serving node is eligible for it.
fn sole_eligible_holder(state: &State, address: IpAddr) -> Option<NodeId> {
    let row = state.addresses.get(&address)?;
    let holder = row.holder?;
    let up = state.nodes.values().filter(|node| node.is_serving());
    let mut others = up.filter(|node| node.id != holder);
    let all_barred = others.all(|node| row.barred.contains_key(&node.id));
    all_barred.then_some(holder)
}

/// A service address that no node serves.
fn unserved_address_finding(row: &AddressRow) -> Option<Finding> {
    let address = row.address;
    if let (Some(holder), Some(reason)) = (row.holder, &row.holder_error) {
        let what = format!(
            "{holder} is not serving {address}, and no other node can take over: {}",
            strowger_api::reword(&reason.to_string())
        );
        return Some(Finding::new(code::ADDRESS_WITHOUT_HOLDER, address, what, reason.remedy()));
    }
    if row.holder.is_some() {
        return None;
    }
    let mut what = format!("no node holds service address {address}: its phones have no service");
    let mut reasons: BTreeMap<String, Vec<String>> = BTreeMap::new();
    for (node, reason) in &row.barred {
        let nodes = reasons.entry(strowger_api::reword(&reason.to_string())).or_default();
        nodes.push(node.to_string());
    }
    for (reason, nodes) in reasons {
        what.push_str(&format!("; {}: {reason}", nodes.join(", ")));
    }
    // Without a more specific remedy, suggest starting the nodes that are down, since one of them may be eligible for
    // the address.
    let next = row.barred.values().find(|reason| **reason != AddressBarReason::NotLocal).map_or(
        "start the nodes that are down, or correct service_addresses in the site file",
        AddressBarReason::remedy,
    );
    Some(Finding::new(code::ADDRESS_WITHOUT_HOLDER, address, what, next))
}

/// Why a running node is not serving; empty if it is.
pub fn not_serving_reasons(state: &State, node: NodeId) -> Vec<String> {
    let mut reasons = Vec::new();
    let node_row = state.nodes.get(&node);
    if node_row.is_some_and(|node_row| node_row.host.disk == DiskStatus::Full) {
        reasons.push("the disk is nearly full: new calls are rejected".to_owned());
    }
    let rows = || state.addresses.values();
    reasons.extend(rows().filter(|row| row.holder == Some(node)).filter_map(|row| {
        let error = row.holder_error.as_ref()?;
        Some(format!("{}: {}; {}", row.address, strowger_api::reword(&error.to_string()), error.remedy()))
    }));
    if rows().any(|row| row.holder == Some(node)) {
        return reasons;
    }
    let barred = rows().filter_map(|row| {
        let bar = row.barred.get(&node)?;
        Some(format!("cannot hold {}: {}; {}", row.address, strowger_api::reword(&bar.to_string()), bar.remedy()))
    });
    reasons.extend(barred);
    reasons
}
