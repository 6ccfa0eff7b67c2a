//! Evicts a connection when all slots are taken: one from a token over its quota, or else one with the lowest
//! authentication rank.

use std::collections::{BTreeMap, HashMap};
use std::net::IpAddr;
use std::sync::Arc;

use axum::http::{Response, StatusCode};
use parking_lot::Mutex;
use strowger_model::ids::TokenId;
use tokio::sync::OwnedSemaphorePermit;

use super::Connections;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
enum Activity {
    #[default]
    Idle,
    Busy,
    /// Upgraded to a WebSocket, which has its own limits.
    WebSocket,
}

#[derive(Debug, Default)]
struct AuthState {
    rank: u8,
    token: Option<TokenId>,
    activity: Activity,
}

/// A connection's authentication state, which protects it from eviction. Stored in the extensions of each request.
#[derive(Clone, Debug, Default)]
pub struct ConnectionAuth(Arc<Mutex<AuthState>>);

impl ConnectionAuth {
    /// The rank of connections that are never evicted, unless their token exceeds its quota.
    pub const PROTECTED: u8 = 2;

    /// Records that the connection presented a valid token. Connections with a lower `rank` are evicted first: it is 1
    /// for agents, which are numerous, and [`ConnectionAuth::PROTECTED`] for principals that must not be evicted.
    pub fn mark_authenticated(&self, rank: u8) {
        let mut state = self.0.lock();
        state.rank = state.rank.max(rank);
    }

    /// Records the token, if it is subject to the per-token connection quota.
    pub fn set_token(&self, token: Option<TokenId>) {
        self.0.lock().token = token;
    }

    fn rank(&self) -> u8 {
        self.0.lock().rank
    }

    /// Awaits a response, marking the connection as busy in the meantime.
    pub(super) async fn track_request<B, E>(
        self,
        handler: impl Future<Output = Result<Response<B>, E>>,
    ) -> Result<Response<B>, E> {
        self.0.lock().activity = Activity::Busy;
        let response = handler.await;
        let status = response.as_ref().map(Response::status).ok();
        self.0.lock().activity = match status {
            Some(StatusCode::SWITCHING_PROTOCOLS) => Activity::WebSocket,
            _ => Activity::Idle,
        };
        response
    }
}

/// Finds the token with the most connections and, if it has more than `quota`, evicts its oldest idle connection, or
/// else its oldest. If `source` is given, only that address's connections count.
pub(super) fn evict_over_quota(
    by_source: &mut HashMap<IpAddr, Connections>,
    source: Option<IpAddr>,
    quota: usize,
) -> Option<OwnedSemaphorePermit> {
    let mut tokens: HashMap<TokenId, Vec<(Activity, u64, IpAddr)>> = HashMap::new();
    let candidates = by_source.iter().filter(|(address, _)| source.is_none_or(|source| source == **address));
    for (address, connections) in candidates {
        for (id, entry) in connections {
            let state = entry.auth.0.lock();
            if let Some(token) = state.token.filter(|_| state.activity != Activity::WebSocket) {
                let slots = tokens.entry(token).or_default();
                slots.push((state.activity, *id, *address));
            }
        }
    }
    let largest = tokens.into_values().max_by_key(Vec::len)?;
    let (_, id, source) = largest.iter().min().filter(|_| largest.len() > quota)?;
    evict(by_source, *source, *id)
}

/// Finds the address with the most lowest-rank connections and evicts the oldest of them. It does so only if their
/// number exceeds `source_count`, the number of connections from the new client's address.
pub(super) fn evict_lowest_rank(
    by_source: &mut HashMap<IpAddr, Connections>,
    source_count: usize,
) -> Option<OwnedSemaphorePermit> {
    let all = by_source.values().flat_map(BTreeMap::values);
    let lowest = all.map(|entry| entry.auth.rank()).min()?;
    if lowest >= ConnectionAuth::PROTECTED {
        return None;
    }
    let evictable = |connections: &Connections| {
        let mut candidates = connections.iter().filter(|(_, entry)| entry.auth.rank() == lowest);
        let oldest = candidates.next().map(|(id, _)| *id)?;
        Some((candidates.count() + 1, oldest))
    };
    let (count, id, source) = by_source
        .iter()
        .filter_map(|(source, connections)| {
            let (count, oldest) = evictable(connections)?;
            Some((count, oldest, *source))
        })
        .max_by_key(|(count, oldest, _)| (*count, std::cmp::Reverse(*oldest)))?;
    if count <= source_count {
        return None;
    }
    evict(by_source, source, id)
}

/// Closes a connection and returns its permit.
fn evict(by_source: &mut HashMap<IpAddr, Connections>, source: IpAddr, id: u64) -> Option<OwnedSemaphorePermit> {
    let connections = by_source.get_mut(&source)?;
    let entry = connections.remove(&id)?;
    if connections.is_empty() {
        by_source.remove(&source);
    }
    entry.evicted.cancel();
    Some(entry.permit)
}
