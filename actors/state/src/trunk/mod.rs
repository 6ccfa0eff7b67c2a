//! State queries for SIP trunks.

mod channels;
mod registration;

use strowger_model::ids::{TenantKey, TrunkName};
use strowger_model::site::{TrunkSpec, uri_at};
use strowger_model::trunk::TrunkReachability;

use crate::State;

impl State {
    pub fn trunk_reachability(&self, trunk: &TenantKey<TrunkName>) -> TrunkReachability {
        let spec = self.site(&trunk.0).and_then(|site| site.trunks.get(&trunk.1));
        let states = spec.into_iter().flat_map(|spec| &spec.destinations);
        let states = states.map(|entry| self.destination_reachability(trunk, &entry.value));
        // The order is down < unknown < up, since an unknown destination may still be up.
        states.max().unwrap_or(TrunkReachability::Unknown)
    }

    pub fn destination_reachability(&self, trunk: &TenantKey<TrunkName>, destination: &str) -> TrunkReachability {
        let row = self.trunks.get(trunk);
        let status = row.and_then(|row| row.destinations.get(destination));
        status.map_or(TrunkReachability::Unknown, |status| status.reach)
    }

    /// The configured destination that this request URI was built from.
    pub fn destination_of(&self, trunk: &TenantKey<TrunkName>, uri: &str) -> Option<String> {
        let (_, number) = uri.rsplit_once('@')?.0.split_once(':')?;
        let spec = self.site(&trunk.0)?.trunks.get(&trunk.1)?;
        let mut destinations = spec.destinations.iter().map(|entry| &entry.value);
        let matches_uri = |destination: &&String| uri_at(destination, number) == uri;
        destinations.find(matches_uri).cloned()
    }

    pub fn trunk_spec(&self, trunk: &TenantKey<TrunkName>) -> Option<&TrunkSpec> {
        self.site(&trunk.0)?.trunks.get(&trunk.1)
    }
}
