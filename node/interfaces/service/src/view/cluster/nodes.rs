//! Nodes and service addresses, from the committed state and from the responding node's own view.
//!
//! Without quorum the committed state is stale, because neither a node failure nor this node's restart can be
//! committed. This node's reachability is used instead.

use std::collections::{BTreeMap, BTreeSet};

use strowger_api as api;
use strowger_cluster::{ClusterStats, Liveness, Member, Role};
use strowger_model::cluster::address::AddressRow;
use strowger_model::ids::NodeId;
use strowger_model::ports::NodeNumber;
use strowger_platform::peer_rpc::PeerStatus;
use strowger_state::State;

use crate::view::count;
use crate::view::operations::backups;

#[derive(Clone, Copy, Debug)]
pub struct NodeReachability<'a> {
    /// The responding node.
    pub local: NodeId,
    /// The responding node's incarnation.
    pub incarnation: u64,
    /// The cluster members and their liveness.
    pub members: &'a [Member],
    /// True while this node has no quorum.
    pub is_partitioned: bool,
}

impl NodeReachability<'_> {
    /// A node's state label. `is_fenced` is the node's own report, if it responded.
    pub(crate) fn state(&self, state: &State, id: NodeId, is_fenced: Option<bool>) -> &'static str {
        let row = state.nodes.get(&id);
        let member = self.member(id).map(|member| member.liveness);
        let is_up = if self.is_partitioned { self.is_reachable(id) } else { row.is_some_and(|row| row.up) };
        match (member, is_fenced) {
            _ if !is_up => "down",
            (Some(Liveness::Dead { .. }), _) | (_, Some(true)) => "down",
            // An unresponsive node may be hung while its kernel keeps the connections open.
            (Some(Liveness::Suspect { .. }), _) | (_, None) => "suspect",
            _ if row.is_some_and(|row| row.draining) => "draining",
            _ => "up",
        }
    }

    pub(crate) fn up_count(&self, state: &State) -> usize {
        let nodes = state.nodes.values();
        if self.is_partitioned {
            nodes.filter(|row| self.is_reachable(row.id)).count()
        } else {
            nodes.filter(|row| row.up).count()
        }
    }

    pub fn unreachable_nodes(&self) -> Vec<NodeId> {
        let members = self.members.iter().map(|member| NodeId(member.node));
        members.filter(|id| !self.is_reachable(*id)).collect()
    }

    /// Why a service address is not being served although the committed state shows a holder. This applies only without
    /// quorum, when that state may be stale.
    pub(crate) fn unserved_reason(&self, state: &State, row: &AddressRow) -> Option<&'static str> {
        let holder = row.holder.filter(|_| self.is_partitioned)?;
        let is_current_incarnation = || {
            let row = state.nodes.get(&self.local);
            row.is_some_and(|row| row.up && row.incarnation == self.incarnation)
        };
        if !self.is_reachable(holder) {
            Some("it is not responding")
        } else if holder == self.local && !is_current_incarnation() {
            Some("it restarted and is waiting for quorum")
        } else {
            None
        }
    }

    fn is_reachable(&self, id: NodeId) -> bool {
        let alive = |member: &Member| matches!(member.liveness, Liveness::Alive { .. });
        id == self.local || self.member(id).is_some_and(alive)
    }

    fn member(&self, id: NodeId) -> Option<&Member> {
        self.members.iter().find(|member| member.node == id.0)
    }
}

/// Nodes known to the cluster or to the replicated state. `statuses` are the nodes' self-reports; `last_log` is the
/// leader's last log index, as far as this node knows.
pub fn nodes(
    state: &State,
    reach: &NodeReachability<'_>,
    statuses: &BTreeMap<NodeNumber, PeerStatus>,
    last_log: u64,
) -> Vec<api::Node> {
    let members = reach.members;
    let numbers: BTreeSet<NodeNumber> =
        members.iter().map(|member| member.node).chain(state.nodes.keys().map(|node| node.0)).collect();
    let end = statuses.values().map(|status| status.applied).max().unwrap_or(0).max(last_log);
    numbers
        .into_iter()
        .map(|number| {
            let id = NodeId(number);
            let member = members.iter().find(|member| member.node == number);
            let peer = statuses.get(&number);
            let row = state.nodes.get(&id);
            let address = row.map(|row| row.address.to_string());
            api::Node {
                id: id.into(),
                address: address.or_else(|| member.map(|member| host(&member.address))).unwrap_or_default(),
                state: reach.state(state, id, peer.map(|status| status.is_fenced)).to_owned(),
                role: match member {
                    Some(member) if member.leader && !reach.is_partitioned => "leader",
                    Some(member) if member.role == Role::Voter => "voter",
                    _ => "learner",
                }
                .to_owned(),
                detail: None,
                drained: Some(is_drained(state, members, id)),
                scrubbed_at: peer.and_then(|status| status.scrubbed_at).map(Into::into),
                term: peer.map(|status| status.term),
                applied: peer.map(|status| status.applied),
                lag: peer.map(|status| end.saturating_sub(status.applied)),
                calls: count(state.calls_of(id).count()),
                witness: row.is_some_and(|row| row.witness),
                zone: state.node_zone(id).map(str::to_owned),
                usage: peer.map(|status| status.usage.clone()).unwrap_or_default(),
                shared_settings: peer.and_then(|status| status.shared_settings.clone()),
                version: peer.map(|status| status.version.clone()),
                sip_certificate_expires_at: peer.and_then(|status| status.sip_certificate_expiry).map(Into::into),
                certificate_expires_at: peer.and_then(|status| status.certificate_expiry).map(Into::into),
                state_hash: peer.and_then(|status| status.state_hash).map(hex::encode),
                service_addresses: state
                    .addresses
                    .values()
                    .filter(|row| row.holder == Some(id) && reach.unserved_reason(state, row).is_none())
                    .map(|row| row.address.to_string())
                    .collect(),
            }
        })
        .collect()
}

fn is_drained(state: &State, members: &[Member], id: NodeId) -> bool {
    let is_successor = |member: &Member| {
        let row = state.nodes.get(&NodeId(member.node));
        member.role == Role::Voter && row.is_some_and(|row| row.is_serving() && !row.draining)
    };
    // Below level 4, the leader may run a release that keeps its leadership during a drain.
    let will_yield = state.has_level(4)
        && members.iter().any(|member| member.node == id.0 && member.leader)
        && members.iter().any(is_successor);
    state.nodes.get(&id).is_some_and(|row| row.draining && row.handover.is_none())
        && state.calls_of(id).next().is_none()
        && !will_yield
}

fn host(address: &str) -> String {
    address.rsplit_once(':').map_or(address, |(host, _)| host).to_owned()
}

/// The number of nodes in each state, without querying them. `is_fenced` applies to this node.
pub fn nodes_by_state(state: &State, reach: &NodeReachability<'_>, is_fenced: bool) -> BTreeMap<&'static str, u64> {
    let mut counts = BTreeMap::from(["up", "suspect", "down", "draining"].map(|label| (label, 0)));
    for id in state.nodes.keys() {
        let is_fenced = *id == reach.local && is_fenced;
        *counts.entry(reach.state(state, *id, Some(is_fenced))).or_default() += 1;
    }
    counts
}

pub fn cluster(
    state: &State,
    name: &str,
    id: &str,
    stats: &ClusterStats,
    reach: &NodeReachability<'_>,
) -> api::Cluster {
    let leader = stats.leader.filter(|_| !reach.is_partitioned);
    let zone = state.first_site().map(|row| &row.site.timezone);
    api::Cluster {
        name: name.to_owned(),
        id: id.to_owned(),
        leader: leader.map(|leader| NodeId(leader).to_string()),
        term: stats.term,
        applied: stats.applied,
        nodes: count(state.nodes.len()),
        nodes_up: count(reach.up_count(state)),
        feature_level: state.meta.feature_level,
        country: state.first_site().map(|row| row.site.numbering.country.clone()).unwrap_or_default(),
        timezone: zone.map_or_else(|| "UTC".to_owned(), Clone::clone),
        backup_at: backups::newest(state).map(Into::into),
        key_saved: state.meta.key_saved,
        // The caller fills these in, since they are not in the replicated state.
        continuous_backup: None,
        recordings_lost: 0,
        messages_lost: 0,
        service_addresses: service_addresses(state, reach),
    }
}

/// Service addresses in site order.
fn service_addresses(state: &State, reach: &NodeReachability<'_>) -> Vec<api::ServiceAddress> {
    let mut rows: Vec<_> = state.addresses.values().collect();
    rows.sort_by_key(|row| (row.position, row.address));
    let rows = rows.into_iter().map(|row| {
        let calls = state.calls.values();
        let calls = calls.filter(|call| call.address == row.address);
        let barred = row.barred.iter();
        let mut refused_by: Vec<String> =
            barred.map(|(node, reason)| format!("{node}: {}", strowger_api::reword(&reason.to_string()))).collect();
        let mut holder = row.holder.map(api::NodeId::from);
        if let Some(reason) = reach.unserved_reason(state, row) {
            refused_by.extend(holder.take().map(|node| format!("{node}: {reason}")));
        }
        let failback = state.meta.failbacks.pending.get(&state.primary_address(row.address));
        api::ServiceAddress {
            address: row.address.to_string(),
            routed: row.routed,
            node: holder,
            epoch: row.epoch,
            calls: count(calls.count()),
            refused_by,
            preferred_zone: state.placement().preferred_zone(row).map(str::to_owned),
            failback_at: failback.map(|failback| failback.due.into()),
        }
    });
    rows.collect()
}

#[cfg(test)]
mod tests {
    use std::time::Instant;

    use strowger_model::cluster::host::HostReport;

    use super::*;

    /// Three nodes that are up in the committed state; the first and the third each hold an address.
    fn state() -> State {
        let mut state = State::default();
        for number in 1..=3 {
            let row = strowger_model::cluster::address::NodeRow {
                handover: None,
                id: NodeId(number),
                incarnation: 1,
                address: [192, 0, 2, 1].into(),
                version: String::new(),
                level: 1,
                up: true,
                draining: false,
                since: strowger_model::time::TimeMs(0),
                diverged: None,
                witness: false,
                alarms: Vec::new(),
                host: HostReport::default(),
            };
            state.nodes.insert(row);
        }
        for (last, holder) in [(8, 1), (9, 3)] {
            let row = AddressRow {
                address: [192, 0, 2, last].into(),
                holder: Some(NodeId(holder)),
                epoch: 1,
                serial: 0,
                routed: false,
                lost_at: strowger_model::time::TimeMs(0),
                position: 0,
                barred: BTreeMap::new(),
                holder_error: None,
                follows: None,
                membership: None,
            };
            state.addresses.insert(row);
        }
        state
    }

    #[test]
    fn node_down_alarm_claims_all_addresses_only_if_held() {
        use strowger_model::cluster::host::AddressBarReason;

        let mut state = state();
        let claims_all_held = |state: &State| {
            let found = crate::view::operations::alarms::findings(state, state.meta.now);
            found.iter().any(|finding| finding.what.contains("hold all"))
        };
        let mut node = state.nodes[&NodeId(2)].clone();
        node.up = false;
        state.nodes.insert(node);
        assert!(claims_all_held(&state));
        // No node is eligible for this address, so its loss is unrelated to the failed node.
        let mut row = state.addresses[&std::net::IpAddr::from([192, 0, 2, 9])].clone();
        row.holder = None;
        row.barred = [1, 2, 3].map(|node| (NodeId(node), AddressBarReason::NotLocal)).into();
        state.addresses.insert(row);
        assert!(!claims_all_held(&state));
    }

    fn members() -> Vec<Member> {
        let alive = Liveness::Alive { incarnation: 1 };
        let suspect = Liveness::Suspect { since: Instant::now() };
        let member = |(node, liveness)| Member {
            node,
            address: String::new(),
            role: Role::Voter,
            leader: node == 1,
            liveness,
            lag: None,
        };
        [(1, alive), (2, alive), (3, suspect)].map(member).to_vec()
    }

    fn reach(members: &[Member], incarnation: u64, is_partitioned: bool) -> NodeReachability<'_> {
        NodeReachability { local: NodeId(1), incarnation, members, is_partitioned }
    }

    #[test]
    fn without_quorum_only_reachable_nodes_are_up() {
        let (state, members) = (state(), members());
        let with_quorum = reach(&members, 1, false);
        assert_eq!(with_quorum.up_count(&state), 3);
        assert_eq!(nodes_by_state(&state, &with_quorum, false)["suspect"], 1);
        let partitioned = reach(&members, 1, true);
        assert_eq!(partitioned.up_count(&state), 2);
        assert_eq!(partitioned.unreachable_nodes(), [NodeId(3)]);
        assert_eq!(nodes_by_state(&state, &partitioned, false)["down"], 1);
        let rendered = nodes(&state, &partitioned, &BTreeMap::new(), 0);
        assert!(rendered.iter().all(|node| node.role != "leader"));
    }

    #[test]
    fn without_quorum_only_served_addresses_are_held() {
        let (state, members) = (state(), members());
        let held = |reach: NodeReachability<'_>| {
            let addresses = service_addresses(&state, &reach).into_iter();
            addresses.map(|address| address.node.is_some()).collect::<Vec<_>>()
        };
        assert_eq!(held(reach(&members, 1, false)), [true, true]);
        assert_eq!(held(reach(&members, 1, true)), [true, false]);
        assert_eq!(held(reach(&members, 2, true)), [false, false], "after a restart");
    }
}
