//! How many commands a token may give. Each is committed and noted in the audit trail, so that a
//! stolen token could fill the disks of all nodes. Administrators may give any number. Clients also have a quota
//! for requests of any kind.

use std::collections::HashMap;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use smart_default::SmartDefault;
use strowger_api::Action;
use strowger_model::ids::ClientName;
use strowger_model::limits::TOKENS;
use strowger_model::security::access::Role;
use strowger_platform::fault::code;
use strowger_platform::rate_limit::Buckets;

use super::access_scope::AccessScope;
use super::principal::Principal;
use crate::NodeContext;
use crate::error::ApiError;

/// Bytes of a command. The longest that makes sense is a note, in which JSON may double each letter.
const COMMAND_BYTES: usize = 4_500;
/// The same for the end of a talk: two notes, and a case with its fields. All answers in a script fit, too.
const TALK_BYTES: usize = 30_000;
/// An agent gives so many commands in a row, and then one each time this has passed.
const AGENT: (u32, Duration) = (50, Duration::from_millis(200));
/// The same for programs and supervisors, who act for many.
const OTHERS: (u32, Duration) = (500, Duration::from_millis(20));

/// The commands given lately, by the name of the token.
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
    /// Counts a request against the API quota of the bearer's client.
    pub(crate) fn count_request(&self, bearer: &Principal) -> Result<(), ApiError> {
        let Some(client) = bearer.scope.client() else {
            return Ok(());
        };
        let quota =
            self.state.read().sites.values().find_map(|row| row.site.clients.get(client)?.quotas.api_per_minute);
        let Some(quota) = quota else { return Ok(()) };
        let fresh = || (quota, Buckets::new(1, Duration::from_secs(60) / quota.max(1)));
        let mut clients = self.allowance.clients.lock();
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

    /// Counts a command of the present bearer.
    ///
    /// # Errors
    /// [`code::BUSY`] if it is one too many; [`code::BAD_REQUEST`] if it is too long.
    pub fn count_command(&self, action: &Action) -> Result<(), ApiError> {
        let bytes = serde_json::to_vec(action).map_or(usize::MAX, |text| text.len());
        let most = match action {
            Action::EndTalk { .. } | Action::Script { .. } => TALK_BYTES,
            _ => COMMAND_BYTES,
        };
        if bytes > most {
            let what = format!("the command is {bytes} bytes; the maximum is {most}");
            return Err(ApiError::bad_request(what, "shorten its text fields"));
        }
        let bearer = Principal::current()?;
        // Typing gives many, and few of them are committed.
        let is_typed = match action {
            Action::Note { .. } => true,
            Action::EndTalk { draft, .. } => *draft == Some(true),
            _ => false,
        };
        if is_typed && matches!(bearer.scope, AccessScope::Agent(..)) {
            return Ok(());
        }
        self.count_change(&bearer)
    }

    /// Counts a change that a bearer makes in another way than by a command.
    ///
    /// # Errors
    /// [`code::BUSY`] if it is one too many.
    pub fn count_change(&self, bearer: &Principal) -> Result<(), ApiError> {
        if bearer.role == Role::Admin {
            return Ok(());
        }
        let allowance = &self.allowance;
        let (given, most) = match bearer.scope {
            AccessScope::Agent(..) | AccessScope::Extension(_) => (&allowance.agents, AGENT.0),
            AccessScope::Everything | AccessScope::Queues(..) | AccessScope::Client(_) => (&allowance.others, OTHERS.0),
        };
        let (mut given, now) = (given.lock(), Instant::now());
        if given.has_capacity(&bearer.name, most, now) && given.add(bearer.name.clone(), most, now) {
            return Ok(());
        }
        let what = format!("token {} exceeded the command rate limit", bearer.name);
        let next = "retry in a second; the rate limit is per token";
        Err(ApiError::new(code::BUSY, what, next))
    }
}
