//! Caches supervisors' dashboards and agent lists.

use std::sync::Arc;
use std::time::Duration;

use axum::body::Bytes;
use smart_default::SmartDefault;
use strowger_api as api;
use strowger_model::security::access::Role;

use super::live::LiveCache;
use super::planning::NextHour;
use crate::limits;
use crate::response_cache::ResponseCache;
use crate::security::access_scope::AccessScope;
use crate::security::principal::Principal;

/// Cached dashboards, so that twenty supervisor consoles with the same permissions cost little more than one.
#[derive(SmartDefault)]
pub struct BoardCache {
    /// The part common to all responses, keyed by access scope.
    #[default(ResponseCache::new(limits::BOARD_REST))]
    pub looks: ResponseCache<AccessScope, Arc<api::Board>>,
    /// Complete responses.
    // A response only adds one queue's callers to the snapshot.
    #[default(ResponseCache::new(Duration::ZERO))]
    pub answers: ResponseCache<BoardCacheKey, Bytes>,
    /// Agent lists. Each may need hundreds of customer names.
    #[default(ResponseCache::new(Duration::ZERO))]
    pub agents: ResponseCache<BoardCacheKey, Bytes>,
    /// The forecast staffing requirement of each queue.
    pub next_hour: NextHour,
    pub(crate) live: LiveCache,
}

#[derive(PartialEq)]
pub struct BoardCacheKey {
    pub scope: AccessScope,
    pub role: Role,
    /// True if the names of external parties are masked for this principal.
    pub hides_names: bool,
    /// The queue whose callers or agents are shown.
    pub queue: Option<String>,
}

impl BoardCacheKey {
    pub fn for_principal(bearer: &Principal, queue: Option<String>) -> Self {
        Self { scope: bearer.scope.clone(), role: bearer.role, hides_names: bearer.mask.hides_names(), queue }
    }
}
