//! Zone loss, and the invariants of failover and failback between zones.

use std::collections::BTreeMap;
use std::net::IpAddr;

use strowger_model::cluster::address::NodeRow;
use strowger_model::cluster::host::HostReport;
use strowger_model::command::Command;
use strowger_model::ids::NodeId;
use strowger_model::site::Site;
use strowger_state::State;

use crate::plan::Plan;
use crate::world::{Event, World};

/// The failback delay. It is short enough for failbacks to coincide with other faults.
const FAILBACK_MS: u64 = 3_000;

const BUILDINGS: [&str; 2] = ["north", "south"];

/// The nodes and address owners after the previous entry.
#[derive(Debug, Default)]
pub struct Placements {
    nodes: BTreeMap<NodeId, NodeRow>,
    holders: BTreeMap<IpAddr, NodeId>,
}

/// Gives four of the service addresses a preferred zone. The others are placed by load balancing.
pub fn extend(site: &mut Site) {
    let zones = BUILDINGS.into_iter().cycle().map(str::to_owned);
    site.preferred_zones = site.service_addresses.iter().copied().zip(zones).take(4).collect();
    site.failback_ms = Some(FAILBACK_MS);
}

/// A host report for a node whose zone is not known yet.
pub fn report(plan: &Plan, state: &State) -> Option<Command> {
    let node = state.nodes.values().find(|node| node.up && node.zone().is_none())?;
    (plan.zones && state.has_level(3)).then(|| Command::HostStatus {
        node: node.id,
        incarnation: node.incarnation,
        host: HostReport { zone: Some(zone_of(plan, node.id.0).to_owned()), ..node.host.clone() },
    })
}

/// A node's zone. The last node is in a third zone, as the tiebreaker between the two buildings.
fn zone_of(plan: &Plan, node: u64) -> &'static str {
    if node == plan.nodes { "third" } else { BUILDINGS[usize::from(node.is_multiple_of(2))] }
}

impl World {
    /// The zone of `node` loses power or is partitioned.
    pub fn lose_zone(&mut self, node: u64) {
        let zone = zone_of(&self.plan, node);
        let (inside, outside): (Vec<u64>, Vec<u64>) =
            (1..=self.plan.nodes).partition(|node| zone_of(&self.plan, *node) == zone);
        let (is_power_loss, duration_ms) = (self.rng.chance_per_mille(600), self.rng.log_uniform(1_000, 15_000));
        self.add_trace(&format!("zone {zone} is lost, power {is_power_loss}"));
        self.count("zone losses");
        let until = self.now() + duration_ms;
        for node in inside {
            if is_power_loss {
                self.kill(node, true, true);
                let boot = self.rng.range(0, 2_000);
                self.schedule(duration_ms + boot, Event::Start(node));
            } else {
                for other in &outside {
                    self.partitions.extend([((node, *other), until), ((*other, node), until)]);
                }
            }
        }
    }

    /// Checks the address moves made by an entry.
    pub fn check_moves(&mut self, index: u64, state: &State) {
        // Regrouping moves addresses regardless of zones.
        if !self.plan.zones || state.addresses.values().any(|row| row.membership.is_some()) {
            return;
        }
        let holders = state.addresses.values().filter_map(|row| Some((row.address, row.holder?)));
        let current = Placements { nodes: (*state.nodes).clone(), holders: holders.collect() };
        let before = std::mem::replace(&mut self.checks.placements, current);
        let is_steady = |node: &NodeRow| node.up && !node.is_leaving() && before.nodes.get(&node.id) == Some(node);
        let has_intact_zone = state
            .serving_zones()
            .into_iter()
            .any(|zone| state.nodes.values().filter(|node| node.zone() == Some(zone)).all(is_steady));
        for (address, from) in &before.holders {
            let Some(to) = state.holder(*address).filter(|to| to != from) else {
                continue;
            };
            let (from, to) = (&state.nodes[from], &state.nodes[&to]);
            let preferred = state.placement().preferred_zone(&state.addresses[address]);
            let reason = format!("entry {index}: {address} moved from {} to {}", from.id, to.id);
            if from.zone() == to.zone() {
                let was_zoned = before.nodes[&from.id].zone().is_some();
                if !from.up && was_zoned && is_steady(to) && has_intact_zone {
                    self.record_violation("zone-failover", reason);
                }
            } else if is_steady(from) && preferred.is_some() {
                if from.zone() == preferred {
                    self.record_violation("failback", reason);
                } else if to.zone() == preferred {
                    self.count("failbacks");
                }
            }
        }
    }

    /// At the end of a run, each address is in its preferred zone.
    pub fn check_failed_back(&mut self, state: &State) {
        for row in state.addresses.values() {
            let zone = row.holder.and_then(|holder| state.node_zone(holder));
            if let Some(preferred) = state.placement().preferred_zone(row)
                && zone != Some(preferred)
                && !state.nodes.values().any(NodeRow::is_leaving)
            {
                self.record_violation("failback", format!("{} is not in {preferred}", row.address));
            }
        }
    }
}
