//! Fallback addresses: this host's own addresses, used towards a trunk once the service address on the carrier's
//! network has failed over to another node.

use std::collections::BTreeMap;
use std::net::IpAddr;

use parking_lot::Mutex;
use strowger_platform::operator_error::code;
use strowger_sip::endpoint::Endpoint;
use tracing::{info, warn};

use crate::Shared;
use crate::failover::interface::is_local_host;
use crate::network::source_address::route_source;

/// The bound fallback addresses, each with the service address that anchors its calls.
#[derive(Default)]
pub(crate) struct FallbackAddresses(Mutex<BTreeMap<IpAddr, IpAddr>>);

impl FallbackAddresses {
    pub fn contains(&self, address: IpAddr) -> bool {
        self.0.lock().contains_key(&address)
    }
}

impl Shared {
    /// The service address that anchors the calls on a fallback address. Always `None` except on the node-local
    /// instance.
    pub(crate) fn fallback_anchor(&self, address: IpAddr) -> Option<IpAddr> {
        if !self.is_local {
            return None;
        }
        self.fallbacks.0.lock().get(&address).copied()
    }

    /// If this node has given up the service address `source`, binds and returns a host address to use towards `peer`
    /// instead.
    pub(crate) fn bind_fallback(&self, source: IpAddr, peer: IpAddr) -> Option<IpAddr> {
        if !self.is_local || self.cluster.lease_valid() || is_local_host(source) {
            return None;
        }
        let (endpoint, address) = (self.endpoint()?, route_source(None, peer).ok()?);
        if endpoint.bound_for(address).is_some() {
            return Some(address);
        }
        // Register the address before binding it, or address reconciliation would release it.
        let anchor = self.primary_address(source);
        self.fallbacks.0.lock().insert(address, anchor);
        let _runtime = self.runtime.enter();
        match endpoint.bind_ports(address, &self.ports.for_address(address)) {
            Ok(_) => {
                warn!(%address, superseded = %source, "emergency calls use a fallback address")
            }
            Err(reason) => warn!(code = code::BIND, %address, %reason, "cannot bind fallback address"),
        }
        endpoint.bound_for(address).map(|_| address)
    }

    /// Unbinds the fallback addresses once quorum is back and their calls have ended.
    pub(crate) async fn release_fallbacks(&self, endpoint: &Endpoint) {
        let has_calls = self.survivability().is_some_and(|survivability| !survivability.pinned_addresses().is_empty());
        if has_calls || !self.cluster.lease_valid() {
            return;
        }
        let unused = std::mem::take(&mut *self.fallbacks.0.lock());
        for address in unused.into_keys() {
            if self.held_epoch(address).is_none() {
                endpoint.unbind(address).await;
                info!(%address, "fallback address released");
            }
        }
    }
}
