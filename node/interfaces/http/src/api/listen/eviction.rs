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
enum Work {
    #[default]
    Idle,
    Answering,
    /// Upgraded to a WebSocket, which has its own limits.
    WebSocket,
}

#[derive(Debug, Default)]
struct Shown {
    rank: u8,
    token: Option<TokenId>,
    work: Work,
}

/// A connection's authentication state, which protects it from eviction. Stored in the extensions of each request.
#[derive(Clone, Debug, Default)]
pub struct ConnectionAuth(Arc<Mutex<Shown>>);

impl ConnectionAuth {
    /// The rank of connections that are never evicted, unless their token exceeds its quota.
    pub const KEPT: u8 = 2;

    /// Records that the connection presented a valid token: `rank` is 1 for agents, which are numerous, and
    /// [`ConnectionAuth::PROTECTED`] for principals that keep their slot.
    pub fn mark_authenticated(&self, rank: u8) {
        let mut shown = self.0.lock();
        shown.rank = shown.rank.max(rank);
    }

    /// Records the token, if it is subject to the per-token share.
    pub fn set_token(&self, token: Option<TokenId>) {
        self.0.lock().token = token;
    }

    fn rank(&self) -> u8 {
        self.0.lock().rank
    }

    /// Awaits a response, marking the connection as busy in the meantime.
    pub(super) async fn track_request<B, E>(
        self,
        answering: impl Future<Output = Result<Response<B>, E>>,
    ) -> Result<Response<B>, E> {
        self.0.lock().work = Work::Answering;
        let answer = answering.await;
        let status = answer.as_ref().map(Response::status).ok();
        self.0.lock().work = match status {
            Some(StatusCode::SWITCHING_PROTOCOLS) => Work::WebSocket,
            _ => Work::Idle,
        };
        answer
    }
}

/// Evicts a connection of the token that holds the most, if that is more than `quota`: its oldest idle connection, or
/// else its oldest. With `source`, only that address's connections count.
pub(super) fn evict_over_quota(
    held: &mut HashMap<IpAddr, Connections>,
    source: Option<IpAddr>,
    share: usize,
) -> Option<OwnedSemaphorePermit> {
    let mut tokens: HashMap<TokenId, Vec<(Work, u64, IpAddr)>> = HashMap::new();
    let meant = held.iter().filter(|(own, _)| source.is_none_or(|source| source == **own));
    for (own, connections) in meant {
        for (number, one) in connections {
            let shown = one.proven.0.lock();
            if let Some(token) = shown.token.filter(|_| shown.work != Work::WebSocket) {
                let places = tokens.entry(token).or_default();
                places.push((shown.work, *number, *own));
            }
        }
    }
    let many = tokens.into_values().max_by_key(Vec::len)?;
    let (_, number, source) = many.iter().min().filter(|_| many.len() > share)?;
    end(held, *source, *number)
}

/// Evicts the oldest lowest-rank connection of the address that has the most of them, provided that is more than the
/// new connection's address holds (`source_count`).
pub(super) fn evict_lowest_rank(held: &mut HashMap<IpAddr, Connections>, own: usize) -> Option<OwnedSemaphorePermit> {
    let all = held.values().flat_map(BTreeMap::values);
    let lowest = all.map(|one| one.proven.rank()).min()?;
    if lowest >= ConnectionAuth::KEPT {
        return None;
    }
    let unproven = |connections: &Connections| {
        let mut found = connections.iter().filter(|(_, one)| one.proven.rank() == lowest);
        let oldest = found.next().map(|(number, _)| *number)?;
        Some((found.count() + 1, oldest))
    };
    let (count, number, source) = held
        .iter()
        .filter_map(|(source, connections)| {
            let (count, oldest) = unproven(connections)?;
            Some((count, oldest, *source))
        })
        .max_by_key(|(count, oldest, _)| (*count, std::cmp::Reverse(*oldest)))?;
    if count <= own {
        return None;
    }
    end(held, source, number)
}

/// Closes a connection and returns its permit.
fn end(held: &mut HashMap<IpAddr, Connections>, source: IpAddr, number: u64) -> Option<OwnedSemaphorePermit> {
    let connections = held.get_mut(&source)?;
    let ended = connections.remove(&number)?;
    if connections.is_empty() {
        held.remove(&source);
    }
    ended.gone.cancel();
    Some(ended.permit)
}
