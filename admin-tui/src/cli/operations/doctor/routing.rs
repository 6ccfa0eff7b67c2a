//! Checks routed service addresses: BGP sessions and address hooks.

use strowger_api::{Alarm, Cluster, Node};

use super::{Check, Outcome, check, with_remedy};

const NAME: &str = "address routing";

/// `None` without routed addresses or a failing hook.
pub(super) fn run(cluster: &Cluster, nodes: &[Node], alarms: &[Alarm]) -> Option<Check> {
    let addresses = cluster.service_addresses.iter();
    let mut faults = ["SW1233", "SW1234"].map(|code| with_remedy(alarms, code)).concat();
    let routed: Vec<_> = addresses.filter(|address| address.routed).collect();
    if faults.is_empty() {
        for one in &routed {
            faults.extend(one.refused_by.iter().map(|why| format!("{} on {why}", one.address)));
        }
    }
    if !faults.is_empty() {
        return Some(check(NAME, &faults, String::new()));
    }
    let fine = "every server has a BGP session or an address hook; router policy is not checked";
    let result = check(NAME, &with_remedy(alarms, "SW1235"), fine.to_owned()).counts_as(Outcome::Unknown);
    (!routed.is_empty()).then(|| result.needs_quorum(alarms).needs_all(nodes))
}
