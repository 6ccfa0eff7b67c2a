//! Per-token command rate limits. Every command is committed and audited, so a stolen token could otherwise fill the
//! disks of all nodes. Administrators are exempt. Clients also have a quota for requests of any kind.

use std::collections::HashMap;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use smart_default::SmartDefault;
use strowger_api::Action;
use strowger_model::ids::ClientName;
use strowger_model::limits::TOKENS;
use strowger_model::security::access::Role;
use strowger_platform::operator_error::code;
use strowger_platform::rate_limit::Buckets;

use super::access_scope::AccessScope;
use super::principal::Principal;
use crate::NodeContext;
use crate::error::ApiError;

/// Maximum command size in bytes. The longest legitimate one is a note, whose size JSON escaping may double.
const COMMAND_BYTES: usize = 4_500;
/// Maximum size of a wrap-up: two notes, and a case with its fields. It also fits all answers of an agent script.
const WRAP_UP_BYTES: usize = 30_000;
/// Burst and refill interval for an agent.
const AGENT: (u32, Duration) = (50, Duration::from_millis(200));
/// Burst and refill interval for API clients and supervisors, which act for many agents.
const OTHERS: (u32, Duration) = (500, Duration::from_millis(20));

/// Rate limit buckets, by token name.
#[derive(SmartDefault)]
pub struct TokenRateLimiter {
    #[default(Mutex::new(Buckets::new(TOKENS, AGENT.1)))]
    agents: Mutex<Buckets<String>>,
    #[default(Mutex::new(Buckets::new(TOKENS, OTHERS.1)))]
    others: Mutex<Buckets<String>>,
    /// Each client's quota, with a bucket that leaks at that rate.
    clients: Mutex<HashMap<ClientName, (u32, Buckets<()>)>>,
}

impl NodeContext {
    /// Counts a request against the API quota of the principal's client.
    pub(crate) fn count_request(&self, principal: &Principal) -> Result<(), ApiError> {
        let Some(client) = principal.scope.client() else {
            return Ok(());
        };
        let quota =
            self.state.read().sites.values().find_map(|row| row.site.clients.get(client)?.quotas.api_per_minute);
        let Some(quota) = quota else { return Ok(()) };
        let fresh = || (quota, Buckets::new(1, Duration::from_secs(60) / quota.max(1)));
        let mut clients = self.rate_limiter.clients.lock();
        let entry = clients.entry(client.clone()).or_insert_with(fresh);
        if entry.0 != quota {
            *entry = fresh();
        }
        if entry.1.try_acquire((), quota, Instant::now()) {
            return Ok(());
        }
        let what = format!("client {client} exceeded its quota of {quota} API requests per minute");
        let next = "retry in a second; use the event stream or a webhook instead of polling";
        Err(ApiError::new(code::API_QUOTA, what, next))
    }

    /// Counts a command of the current principal.
    ///
    /// # Errors
    /// [`code::BUSY`] if the rate limit is exceeded; [`code::BAD_REQUEST`] if the command is too large.
    pub fn count_command(&self, action: &Action) -> Result<(), ApiError> {
        let bytes = serde_json::to_vec(action).map_or(usize::MAX, |text| text.len());
        let max_bytes = match action {
            Action::SubmitWrapUp { .. } | Action::Script { .. } => WRAP_UP_BYTES,
            _ => COMMAND_BYTES,
        };
        if bytes > max_bytes {
            let what = format!("the command is {bytes} bytes; the maximum is {max_bytes}");
            return Err(ApiError::bad_request(what, "shorten its text fields"));
        }
        let principal = Principal::current()?;
        // Typing sends many drafts, but debouncing commits few of them.
        let is_draft = match action {
            Action::Note { .. } => true,
            Action::SubmitWrapUp { draft, .. } => *draft == Some(true),
            _ => false,
        };
        if is_draft && matches!(principal.scope, AccessScope::Agent(..)) {
            return Ok(());
        }
        self.check_rate_limit(&principal)
    }

    /// Counts a change against the principal's rate limit. Call it directly for changes that are not made through a
    /// command.
    ///
    /// # Errors
    /// [`code::BUSY`] if the rate limit is exceeded.
    pub fn check_rate_limit(&self, principal: &Principal) -> Result<(), ApiError> {
        if principal.role == Role::Admin {
            return Ok(());
        }
        let limiter = &self.rate_limiter;
        let (buckets, burst) = match principal.scope {
            AccessScope::Agent(..) | AccessScope::Extension(_) => (&limiter.agents, AGENT.0),
            AccessScope::Everything | AccessScope::Queues(..) | AccessScope::Client(_) => (&limiter.others, OTHERS.0),
        };
        let (mut buckets, now) = (buckets.lock(), Instant::now());
        if buckets.has_capacity(&principal.name, burst, now) && buckets.add(principal.name.clone(), burst, now) {
            return Ok(());
        }
        let what = format!("token {} exceeded the command rate limit", principal.name);
        let next = "retry in a second; the rate limit is per token";
        Err(ApiError::new(code::BUSY, what, next))
    }
}
