//! A separate carrier network. Every site change reorders or resizes its address list, which regroups the service
//! addresses.

use std::collections::BTreeMap;
use std::net::IpAddr;

use strowger_model::ids::{CallId, LegId};
use strowger_model::site::{NetworkSpec, Site};
use strowger_state::State;

use crate::world::World;

/// The carrier address that each live leg was given.
pub type CarrierAddresses = BTreeMap<(CallId, LegId), Option<IpAddr>>;

fn carrier(host: u8) -> IpAddr {
    IpAddr::from([127, 0, 9, host])
}

/// Adds the network.
pub fn extend(site: &mut Site, version: u64) {
    let hosts: &[u8] = match version % 4 {
        0 => &[1, 2, 3, 4, 5, 6],
        1 => &[3, 1, 2],
        2 => &[1],
        _ => &[2, 1, 4, 3],
    };
    let addresses: Vec<IpAddr> = hosts.iter().copied().map(carrier).collect();
    site.service_addresses.extend(&addresses);
    site.networks.insert("carrier".into(), NetworkSpec { addresses, peers: Vec::new() });
}

impl World {
    /// Checks that each live leg's address on the carrier network is held by the node that owns its call.
    pub fn check_networks(&mut self, state: &State) {
        if !state.has_groups() {
            return;
        }
        let before = std::mem::take(&mut self.oracle.carrier_addresses);
        for call in state.calls.values() {
            for leg in call.legs.iter().filter(|leg| leg.is_live()) {
                let new = || state.address_on_network(call.address, carrier(1), carrier(99));
                let address = before.get(&(call.id, leg.id)).copied().unwrap_or_else(new);
                if let Some(address) = address.filter(|address| state.holder(*address) != Some(call.owner)) {
                    self.record_violation("networks", format!("{} has lost its address {address}", leg.id));
                }
                self.oracle.carrier_addresses.insert((call.id, leg.id), address);
            }
        }
    }
}
