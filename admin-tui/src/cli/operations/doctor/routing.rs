//! Checks routed service addresses: BGP sessions and address hooks.

use strowger_api::{Alarm, Cluster, Node};

use super::{Check, Outcome, alarms_with_remedy, check};

const NAME: &str = "address routing";

/// Returns `None` if there are no routed addresses and no failing hook.
pub(super) fn run(cluster: &Cluster, nodes: &[Node], alarms: &[Alarm]) -> Option<Check> {
    let addresses = cluster.service_addresses.iter();
    let mut problems = ["SW1233", "SW1234"].map(|code| alarms_with_remedy(alarms, code)).concat();
    let routed: Vec<_> = addresses.filter(|address| address.routed).collect();
    if problems.is_empty() {
        for address in &routed {
            problems.extend(address.refused_by.iter().map(|reason| format!("{} on {reason}", address.address)));
        }
    }
    if !problems.is_empty() {
        return Some(check(NAME, &problems, String::new()));
    }
    let ok_detail = "every server has a BGP session or an address hook; router policy is not checked";
    let result =
        check(NAME, &alarms_with_remedy(alarms, "SW1235"), ok_detail.to_owned()).with_severity(Outcome::Unknown);
    (!routed.is_empty()).then(|| result.needs_quorum(alarms).needs_all_nodes(nodes))
}
