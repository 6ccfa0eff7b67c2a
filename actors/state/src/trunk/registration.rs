//! The address and state of a trunk's registration.

use std::net::IpAddr;

use strowger_model::cluster::address::AddressRow;
use strowger_model::ids::{TenantKey, TrunkName};
use strowger_model::site::TrunkAuth;
use strowger_model::trunk::{TrunkReachability, TrunkState};

use crate::State;

impl State {
    /// The service address registered with a trunk's carrier; `None` if the trunk does not register, or no address is
    /// served. Rendezvous hashing spreads trunks over the addresses, and keeps a trunk on its address as long as a node
    /// serves it.
    pub fn registration_address(&self, trunk: &TenantKey<TrunkName>) -> Option<IpAddr> {
        self.trunk_spec(trunk)?.registrar()?;
        self.trunk_source_address(trunk)
    }

    /// The service address whose holder registers with and probes a trunk; `None` if any node may do so.
    pub fn trunk_source_address(&self, trunk: &TenantKey<TrunkName>) -> Option<IpAddr> {
        self.trunk_spec(trunk).filter(|spec| spec.registrar().is_some() || self.has_several_networks())?;
        let rank = |row: &&AddressRow| {
            let text = format!("{} {} {}", row.address, trunk.0, trunk.1);
            *blake3::hash(text.as_bytes()).as_bytes()
        };
        let rows = self.outbound_source_addresses().into_iter();
        let served = rows.filter(|row| row.holder_error.is_none());
        served.max_by_key(rank).map(|row| row.address)
    }

    /// Whether calls can use a trunk, by its registration and its destinations.
    pub fn trunk_state(&self, trunk: &TenantKey<TrunkName>) -> TrunkState {
        let reachability = self.trunk_reachability(trunk);
        let spec = self.trunk_spec(trunk);
        let Some(spec) = spec.filter(|spec| spec.registrar().is_some()) else {
            return reachability.into();
        };
        let row = self.trunks.get(trunk);
        let registration = row.and_then(|row| row.registration.as_ref());
        let registration_state = match registration {
            Some(status) if status.is_up => TrunkState::Up,
            Some(_) => TrunkState::Down,
            None if self.registration_address(trunk).is_some() => TrunkState::Registering,
            None => TrunkState::Unknown,
        };
        match (registration_state, reachability) {
            (_, TrunkReachability::Up) if spec.auth == TrunkAuth::Both => TrunkState::Up,
            (TrunkState::Up, TrunkReachability::Down) => TrunkState::Down,
            _ => registration_state,
        }
    }
}
