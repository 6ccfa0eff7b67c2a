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
        let reaches = spec.into_iter().flat_map(|spec| &spec.destinations);
        let reaches = reaches.map(|choice| self.destination_reachability(trunk, &choice.what));
        // The order is down < unknown < up, since an unknown destination may still be up.
        reaches.max().unwrap_or(TrunkReachability::Unknown)
    }

    pub fn destination_reachability(&self, trunk: &TenantKey<TrunkName>, destination: &str) -> TrunkReachability {
        let row = self.trunks.get(trunk);
        let known = row.and_then(|row| row.destinations.get(destination));
        known.map_or(TrunkReachability::Unknown, |known| known.reach)
    }

    /// The configured destination that this request URI was built from.
    pub fn destination_of(&self, trunk: &TenantKey<TrunkName>, uri: &str) -> Option<String> {
        let (_, number) = uri.rsplit_once('@')?.0.split_once(':')?;
        let spec = self.site(&trunk.0)?.trunks.get(&trunk.1)?;
        let mut destinations = spec.destinations.iter().map(|choice| &choice.what);
        let same = |one: &&String| uri_at(one, number) == uri;
        destinations.find(same).cloned()
    }

    pub fn trunk_spec(&self, trunk: &TenantKey<TrunkName>) -> Option<&TrunkSpec> {
        self.site(&trunk.0)?.trunks.get(&trunk.1)
    }
}
