//! Supplies the SIP transports with the list of known phones, trunks and static devices, even before these send
//! anything. Known peers are rate-limited separately from guests at the same addresses, and their TCP connections are
//! kept open.
//!
//! The list comes from the replicated state, so that the new holder of an address knows its phones after a failover.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use strowger_model::site::Site;
use strowger_model::time::TimeMs;
use strowger_sip::message::Uri;
use strowger_sip::transport::{Flow, Network, Peers};
use strowger_state::State;

use crate::trunk::dns;
use crate::{Shared, legs};

const REFRESH_INTERVAL: Duration = Duration::from_secs(5);

/// How long a phone's flow stays known after each refresh. It is short, so that the flow of an evicted contact soon
/// counts as a guest again, and its connection may be closed.
const FLOW_TTL_MAX: Duration = Duration::from_secs(20);

/// The TTL for the flow of a phone whose registration expires in `remaining_ms`.
pub fn flow_ttl(remaining_ms: u64) -> Duration {
    Duration::from_millis(remaining_ms).min(FLOW_TTL_MAX)
}

pub async fn run(shared: Arc<Shared>) {
    loop {
        let (peers, phones) = {
            let state = shared.state.read();
            (peers(&shared, &state), phones(&state))
        };
        if let Some(endpoint) = shared.endpoint() {
            endpoint.set_peers(peers);
            for (flow, ttl) in phones {
                endpoint.retain_flow(&flow, ttl);
            }
        }
        tokio::time::sleep(REFRESH_INTERVAL).await;
    }
}

/// The flows of registered phones, with their TTLs.
fn phones(state: &State) -> Vec<(Flow, Duration)> {
    let rows = state.registrations.values();
    let bindings = rows.flat_map(|row| &row.bindings);
    let ttl = |until: TimeMs| flow_ttl(until.since(state.meta.now));
    bindings.map(|binding| (legs::to_sip_flow(&binding.flow), ttl(binding.expires_at))).collect()
}

/// The trunks and static devices of all sites.
fn peers(shared: &Shared, state: &State) -> Peers {
    let sites = || state.sites.values().map(|row| &*row.site);
    let networks = sites().flat_map(|site| site.trunks.values());
    let networks = networks.flat_map(|trunk| &trunk.sources);
    let networks = networks.map(|net| Network::new(net.addr(), net.prefix_len()));
    let trunks = sites().flat_map(|site| site.trunks.values());
    let carriers = trunks.flat_map(dns::hosts);
    let carriers = carriers.flat_map(|host| shared.dns_cache.addresses(&host));
    let addresses: BTreeSet<IpAddr> = sites().flat_map(devices).chain(carriers).collect();
    Peers::new(addresses, networks)
}

/// The static contact addresses of a site's extensions and agents.
fn devices(site: &Site) -> impl Iterator<Item = IpAddr> {
    let extensions = site.extensions.values();
    let extensions = extensions.filter_map(|spec| spec.contact.as_ref());
    let agents = site.agents.values();
    let agents = agents.filter_map(|spec| spec.contact.as_ref());
    let contacts = extensions.chain(agents);
    contacts.filter_map(|contact| Some(Uri::parse(contact)?.socket_address()?.ip()))
}
