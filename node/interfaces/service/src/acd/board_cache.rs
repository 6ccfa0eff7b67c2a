//! The boards and lists of agents that were made last for supervisors.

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

/// The boards made last. Twenty consoles of supervisors with the same rights cost little more than one.
#[derive(SmartDefault)]
pub struct BoardCache {
    /// The part that all of them show, by the things that the reader sees.
    #[default(ResponseCache::new(limits::BOARD_REST))]
    pub looks: ResponseCache<AccessScope, Arc<api::Board>>,
    /// Whole answers.
    // It adds only the callers of one queue.
    #[default(ResponseCache::new(Duration::ZERO))]
    pub answers: ResponseCache<BoardCacheKey, Bytes>,
    /// Lists of agents. Each may need the names of hundreds of customers.
    #[default(ResponseCache::new(Duration::ZERO))]
    pub agents: ResponseCache<BoardCacheKey, Bytes>,
    /// The forecast need of each queue.
    pub next_hour: NextHour,
    pub(crate) live: LiveCache,
}

#[derive(PartialEq)]
pub struct BoardCacheKey {
    pub scope: AccessScope,
    pub role: Role,
    /// True if names of people outside are hidden from the reader.
    pub hides_names: bool,
    /// The queue whose callers or agents are shown.
    pub queue: Option<String>,
}

impl BoardCacheKey {
    pub fn for_principal(bearer: &Principal, queue: Option<String>) -> Self {
        Self { scope: bearer.scope.clone(), role: bearer.role, hides_names: bearer.mask.hides_names(), queue }
    }
}
