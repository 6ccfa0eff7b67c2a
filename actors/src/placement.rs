//! Actor placement: a pure function of the replicated state, so all nodes agree without coordination.

use std::net::IpAddr;

use serde::{Deserialize, Serialize};
use strowger_model::ids::{AccountId, AgentId, CallId, Extension, NodeId, QueueName, TenantKey, TrunkName};
use strowger_state::{State, Wake};

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum ActorId {
    /// A configured trunk.
    Trunk(TenantKey<TrunkName>),
    /// A configured queue.
    Queue(TenantKey<QueueName>),
    /// An e-mail, SMS or messenger account.
    Connector(TenantKey<AccountId>),
    /// A signed-in agent.
    Agent(TenantKey<AgentId>),
    /// A live call.
    Call(CallId),
}

impl ActorId {
    /// All trunk, queue, connector and agent actors that should exist.
    pub fn entities(state: &State) -> Vec<Self> {
        let mut all = Vec::new();
        for (tenant, row) in &state.sites {
            all.extend(row.site.trunks.keys().map(|name| Self::Trunk((tenant.clone(), name.clone()))));
            all.extend(row.site.queues.keys().map(|name| Self::Queue((tenant.clone(), name.clone()))));
            let accounts = row.site.accounts.keys().filter(|id| id.medium().has_outbox());
            all.extend(accounts.map(|id| Self::Connector((tenant.clone(), id.clone()))));
        }
        let agents = state.agents.iter().filter(|(_, row)| row.signed_in);
        all.extend(agents.map(|(key, _)| Self::Agent(key.clone())));
        all
    }

    /// `trunk`, `queue`, `connector`, `agent` or `call`.
    pub fn kind(&self) -> &'static str {
        match self {
            Self::Trunk(_) => "trunk",
            Self::Queue(_) => "queue",
            Self::Connector(_) => "connector",
            Self::Agent(_) => "agent",
            Self::Call(_) => "call",
        }
    }

    /// The id within its kind.
    pub fn name(&self) -> String {
        match self {
            Self::Trunk((_, name)) => name.to_string(),
            Self::Queue((_, name)) => name.to_string(),
            Self::Connector((_, id)) => id.to_string(),
            Self::Agent((_, id)) => id.to_string(),
            Self::Call(id) => id.to_string(),
        }
    }

    /// The node that runs the actor; `None` if it should not exist, or no node holds a service address.
    pub fn node(&self, state: &State) -> Option<NodeId> {
        // A trunk or agent runs on the node that holds the service address of its registration, because carriers and
        // NATs only accept requests from that address.
        let (address, name) = match self {
            Self::Call(call) => return state.calls.get(call).map(|row| row.owner),
            Self::Trunk(key) => {
                state.site(&key.0)?.trunks.get(&key.1)?;
                (state.trunk_source_address(key), key.1.as_str())
            }
            Self::Queue((tenant, name)) => {
                state.site(tenant)?.queues.get(name)?;
                (None, name.as_str())
            }
            Self::Connector((tenant, id)) => {
                state.site(tenant)?.accounts.get(id)?;
                (None, id.as_str())
            }
            Self::Agent(key) => {
                let row = state.agents.get(key).filter(|row| row.signed_in)?;
                let station = row.extension.clone().map(|extension| (key.0.clone(), extension));
                (station.and_then(|station| phone_address(state, &station)), key.1.as_str())
            }
        };
        address.and_then(|address| state.holder(address)).or_else(|| rendezvous(state, name))
    }

    pub(crate) fn into_wake(self) -> Wake {
        match self {
            Self::Trunk(key) => Wake::Trunk(key),
            Self::Queue(key) => Wake::Queue(key),
            Self::Connector((tenant, _)) => Wake::Site(tenant),
            Self::Agent(key) => Wake::Agent(key),
            Self::Call(call) => Wake::Call(call),
        }
    }
}

/// The service address of an extension's latest registration. Older ones may belong to phones that are off.
pub(crate) fn phone_address(state: &State, extension: &TenantKey<Extension>) -> Option<IpAddr> {
    let bindings = state.registrations.get(extension)?.bindings.iter();
    Some(bindings.max_by_key(|binding| binding.seen_at)?.flow.local.ip())
}

/// Rendezvous hashing over the nodes that hold a service address. A draining node is the last resort.
pub(crate) fn rendezvous(state: &State, name: &str) -> Option<NodeId> {
    let holders = state.addresses.values().filter_map(|row| state.nodes.get(&row.holder?));
    holders.max_by_key(|node| (!node.draining, stable_hash(name, node.id.0))).map(|node| node.id)
}

/// FNV-1a with the SplitMix64 finaliser. It must never change: nodes of different versions compare its results.
pub(crate) fn stable_hash(name: &str, salt: u64) -> u64 {
    let bytes = name.bytes().chain(salt.to_be_bytes());
    let mut hash =
        bytes.fold(0xcbf2_9ce4_8422_2325_u64, |hash, byte| (hash ^ u64::from(byte)).wrapping_mul(0x100_0000_01b3));
    hash = (hash ^ (hash >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    hash = (hash ^ (hash >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    hash ^ (hash >> 31)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hash_is_stable_and_spreads_similar_names() {
        let winner = |n: u32| (1..=3).max_by_key(|node| stable_hash(&format!("agent{n}"), *node));
        let shares = [1, 2, 3].map(|node| (0..600).filter(|n| winner(*n) == Some(node)).count());
        assert_eq!(shares, [199, 196, 205]);
    }
}
