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
pub struct DashboardCache {
    /// The part common to all responses, keyed by access scope.
    #[default(ResponseCache::new(limits::DASHBOARD_REFRESH_MIN))]
    pub snapshots: ResponseCache<AccessScope, Arc<api::Dashboard>>,
    /// Complete responses.
    // These are cheap to rebuild: a response only adds one queue's callers to the snapshot.
    #[default(ResponseCache::new(Duration::ZERO))]
    pub responses: ResponseCache<DashboardCacheKey, Bytes>,
    /// Agent lists. Each may need hundreds of customer names.
    #[default(ResponseCache::new(Duration::ZERO))]
    pub agents: ResponseCache<DashboardCacheKey, Bytes>,
    /// The forecast staffing requirement of each queue.
    pub next_hour: NextHour,
    pub(crate) live: LiveCache,
}

#[derive(PartialEq)]
pub struct DashboardCacheKey {
    pub scope: AccessScope,
    pub role: Role,
    /// True if the names of external parties are masked for this principal.
    pub redacts_names: bool,
    /// The queue whose callers or agents are shown.
    pub queue: Option<String>,
}

impl DashboardCacheKey {
    pub fn for_principal(principal: &Principal, queue: Option<String>) -> Self {
        Self {
            scope: principal.scope.clone(),
            role: principal.role,
            redacts_names: principal.mask.redacts_names(),
            queue,
        }
    }
}
