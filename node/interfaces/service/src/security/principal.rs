//! The principal of a request: the user or API client behind its token, with a role and scope.
//!
//! The principal is task-local, so every command proposed within a request carries its author and no handler can omit
//! it.

use std::borrow::Cow;
use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use parking_lot::Mutex;
use serde_json::Value;
use strowger_api as api;
use strowger_api::ops::{self, Operation};
use strowger_model::command::{AuthoredCommand, Command};
use strowger_model::ids::{AgentId, CallId, TokenId};
use strowger_model::limits::TOKENS;
use strowger_model::security::access::{ADMIN, Author, Role, TEAM_LEAD, TokenRow};
use strowger_platform::fault::code;
use strowger_platform::masking::Mask;
use strowger_platform::secrets::verify_secret;
use strowger_state::State;
use strowger_supervisor::task;

use super::access_scope::{AccessScope, ScopedResource};
use super::permissions::{self, Permissions};
use crate::NodeContext;
use crate::clients::is_suspended;
use crate::error::ApiError;
use crate::idempotency;

/// Command fields that identify the target, in audit trail order.
const SUBJECTS: [&str; 9] = ["call", "callback", "agent", "customer", "node", "hours", "extension", "trunk", "caller"];

/// The user or API client whose token a request carries.
#[derive(Clone, Debug)]
pub struct Principal {
    /// The token.
    pub author: Author,
    /// Its name in events and in the audit trail.
    pub name: String,
    pub role: Role,
    pub scope: AccessScope,
    /// Masks the personal data of external parties.
    pub mask: Mask,
}

/// A request's operation, as recorded in the audit trail.
#[derive(Clone, Debug, Default)]
pub struct AuditedAction {
    pub what: String,
    pub on: String,
    /// The author's reason.
    pub reason: Option<String>,
}

/// The request being handled.
struct Present {
    bearer: Principal,
    deed: RefCell<AuditedAction>,
}

tokio::task_local! {
    static PRESENT: Present;
}

/// Runs `handler` on behalf of `principal`.
pub async fn with_principal<T>(bearer: Principal, deed: AuditedAction, answering: impl Future<Output = T>) -> T {
    let deed = RefCell::new(deed);
    PRESENT.scope(Present { bearer, deed }, answering).await
}

impl Principal {
    /// The principal of the current request.
    pub fn current() -> Result<Self, ApiError> {
        let present = PRESENT.try_with(|present| present.bearer.clone());
        present.map_err(|_| unauthorized("missing access token"))
    }

    pub fn agent(&self) -> Option<AgentId> {
        let AccessScope::Agent(agent, _) = &self.scope else {
            return None;
        };
        Some(agent.clone())
    }

    /// True if events about customers, and free text that may name one, are hidden.
    pub fn hides_customers(&self) -> bool {
        matches!(self.role, Role::Reader | Role::User) || self.mask.hides_names()
    }

    pub fn role_name(&self) -> &'static str {
        if self.scope.teams().is_some() {
            return TEAM_LEAD;
        }
        let role = if self.scope.is_client_admin() { Role::Admin } else { self.role };
        role.as_str()
    }

    /// True if call lists and summaries may name customers. False for readers, clients and roles with name masking.
    pub fn sees_names(&self) -> bool {
        !self.hides_customers() && !self.scope.is_client_scope()
    }
}

/// The scope of the current request's principal; empty if there is no token.
pub fn scope() -> AccessScope {
    let bearer = Principal::current();
    bearer.map_or(AccessScope::Queues(BTreeSet::new(), std::sync::Arc::default()), |bearer| bearer.scope)
}

/// Spawns work that keeps the current principal and continues even if the request is cancelled.
pub fn spawn_with_principal<T: Send + 'static>(
    work: impl Future<Output = T> + Send + 'static,
) -> tokio::task::JoinHandle<T> {
    let present = PRESENT.try_with(|present| {
        let deed = present.deed.borrow().clone();
        (present.bearer.clone(), deed)
    });
    let work = idempotency::inherit(Box::pin(work));
    task::spawn(async move {
        match present {
            Ok((bearer, deed)) => with_principal(bearer, deed, work).await,
            // Outside a request there is no author.
            Err(_) => work.await,
        }
    })
}

/// The command with its author, if it is proposed within a request.
pub fn with_author(command: &Command) -> Cow<'_, Command> {
    let given = PRESENT.try_with(|present| {
        let AuditedAction { what, on, reason } = present.deed.borrow().clone();
        Command::Given(AuthoredCommand {
            author: present.bearer.author,
            what,
            on,
            command: Box::new(command.clone()),
            reason,
            idempotency: idempotency::step_for(command),
        })
    });
    given.map_or(Cow::Borrowed(command), Cow::Owned)
}

/// Sets the audit target of the current request, for operations whose path does not identify it.
pub fn set_audit_target(thing: &str) {
    // Outside a request there is no audit entry.
    let _ = PRESENT.try_with(|present| thing.clone_into(&mut present.deed.borrow_mut().on));
}

/// Separates the operation from the error code in the stored audit entry of a failed request.
pub const AUDIT_FAILURE: &str = " failed with ";

/// Marks the request's audit entry as failed. It gets only the code, since a message may quote personal data.
pub fn set_audit_failure(code: &str) {
    let _ = PRESENT.try_with(|present| present.deed.borrow_mut().what.extend([AUDIT_FAILURE, code]));
}

pub fn unauthorized(what: &str) -> ApiError {
    let next = "log in (`strowger login`), or specify a token file with --token-file or STROWGER_TOKEN_FILE";
    ApiError::new(code::UNAUTHORIZED, what, next)
}

#[derive(Default)]
pub struct ForbiddenCounts(Mutex<BTreeMap<String, u64>>);

impl ForbiddenCounts {
    fn count(&self, name: &str) {
        let mut counts = self.0.lock();
        // Bounds the map, which may still contain revoked tokens.
        if counts.len() > TOKENS && !counts.contains_key(name) {
            counts.clear();
        }
        *counts.entry(name.to_owned()).or_default() += 1;
    }

    pub fn list(&self) -> BTreeMap<String, u64> {
        self.0.lock().clone()
    }
}

impl NodeContext {
    pub fn authenticate(&self, presented: &str) -> Option<Principal> {
        let now = self.now();
        let state = self.state.read();
        if let Some((id, secret)) = presented.split_once('.')
            && let Ok(id) = id.parse::<TokenId>()
        {
            let row = state.tokens.get(&id).filter(|row| row.is_valid(now));
            return row.filter(|row| verify_secret(secret, &row.spec.hash)).map(|row| of_row(&state, row));
        }
        let renewals = state.meta.admin_renewals;
        drop(state);
        let is_admin = self.vault.is_admin(presented, renewals);
        is_admin.then(|| admin(renewals))
    }

    /// The principal of an author's token; `None` if it is no longer valid.
    pub fn principal_for(&self, author: Author) -> Option<Principal> {
        let now = self.now();
        let state = self.state.read();
        match author {
            Author::Admin { renewals } => (renewals == state.meta.admin_renewals).then(|| admin(renewals)),
            Author::Token(id) => {
                let row = state.tokens.get(&id).filter(|row| row.is_valid(now));
                row.map(|row| of_row(&state, row))
            }
        }
    }

    /// The remaining lifetime of a token, barring revocation; `None` if it is invalid. Event streams recheck this after
    /// every log entry.
    pub fn remaining_validity(&self, author: Author) -> Option<Duration> {
        let now = self.now();
        let state = self.state.read();
        let ends_at = match author {
            Author::Admin { renewals } if renewals == state.meta.admin_renewals => None,
            Author::Admin { .. } => return None,
            Author::Token(id) => {
                state.tokens.get(&id).filter(|row| row.is_valid(now) && !is_suspended(&state, &row.spec))?.ends_at
            }
        };
        let left = ends_at.map(|end| Duration::from_millis(end.since(now)));
        Some(left.unwrap_or(Duration::MAX))
    }

    /// Checks that the principal may use the operation at a method and path on the resources in the path parameters.
    pub fn permit(
        &self,
        bearer: &Principal,
        (method, path): (&str, &str),
        named: &[(String, String)],
    ) -> Result<AuditedAction, ApiError> {
        if path != ops::logout::OPERATION.path {
            self.count_request(bearer)?;
            self.check_suspension(bearer)?;
        }
        let mut operations = permissions::for_request(method, path);
        let first = operations.next();
        let mut all = first.into_iter().chain(operations);
        let is_granted =
            bearer.role == Role::Admin || path == ops::call_answer::OPERATION.path && self.may_auto_answer(bearer);
        if !is_granted && !all.any(|one| one.permits(bearer.role, &bearer.scope)) {
            let what = first.map_or(path, |one| one.name);
            return Err(self.forbid(bearer, &format!("may not use `{what}`")));
        }
        // Paths start with the version and the resource kind: /v1/agents/{id}.
        let kind = path.split('/').nth(2).unwrap_or_default();
        // For a client, each operation reports other clients' calls as not found. A 403 here would reveal that the call
        // exists.
        let is_judged_later = bearer.scope.is_client_scope() && kind == "calls";
        // `queue show` is a team lead's only operation on a queue, and selects from the monitored ones.
        let is_monitoring = bearer.scope.teams().is_some() && path == "/v1/queues/{name}";
        if !is_judged_later && !is_monitoring {
            let things = named.iter().map(|(_, value)| (kind, value.as_str()));
            self.permit_resources(bearer, things)?;
        }
        let on: Vec<&str> = named.iter().map(|(_, value)| value.as_str()).collect();
        Ok(AuditedAction {
            what: first.map_or_else(|| format!("{method} {path}"), |one| one.name.to_owned()),
            on: on.join(" "),
            reason: None,
        })
    }

    /// Checks that the current principal may issue a command, and records it for the audit trail.
    pub fn permit_command(&self, action: &api::Action) -> Result<(), ApiError> {
        let bearer = Principal::current()?;
        let fields = serde_json::to_value(action).unwrap_or_default();
        let text = |name: &str| fields.get(name).and_then(Value::as_str);
        let kind = text("type").unwrap_or_default();
        // Auto-answer opens a microphone, so it has its own grants.
        let answers = kind == "call_leg" && text("action") == Some("answer");
        let operation = permissions::for_command(if answers { "answer" } else { kind });
        let permits = |one: &Operation| one.permits(bearer.role, &bearer.scope);
        let name = operation.map_or(kind, |one| one.name);
        let is_granted = (answers || kind == "answer") && self.may_answer_leg(&bearer, text("call"), text("leg"));
        if bearer.role != Role::Admin && !is_granted && !operation.is_some_and(permits) {
            return Err(self.forbid(&bearer, &format!("may not use `{name}`")));
        }
        // Signing in does not modify the extension, so it need not be in scope. Clients are the exception: the response
        // may name the agent there, who may work for another client.
        let is_free = text("agent").is_some() && !bearer.scope.is_client_scope();
        let dials_from_hot_desk =
            kind == "call_dial" && text("extension").is_some_and(|extension| self.is_own_hot_desk(&bearer, extension));
        let is_place = |name: &str| name == "extension" && (is_free || dials_from_hot_desk);
        if let (AccessScope::Agent(agent, _), Some(extension)) = (&bearer.scope, text("extension"))
            && text("agent").is_some()
            && !self.works_at(agent, extension)
        {
            let why = format!(
                "may not sign in at {extension}: dial *11 and your agent number on that phone, then enter your PIN"
            );
            return Err(self.forbid(&bearer, &why));
        }
        let subjects = SUBJECTS.iter().filter(|name| !is_place(name));
        let subjects = subjects.filter_map(|name| Some((*name, text(name)?)));
        let consult = text("consult").map(|call| ("call", call));
        let subjects: Vec<(&str, &str)> = subjects.chain(consult).collect();
        let judged = subjects.iter().filter_map(|(field, value)| {
            let field = judged_as(kind, &bearer.scope, field)?;
            Some((field, *value))
        });
        self.permit_resources(&bearer, judged)?;
        let on: Vec<&str> = subjects.iter().map(|(_, value)| *value).collect();
        // Cannot fail: the principal was found above.
        let _ = PRESENT.try_with(|present| {
            let mut deed = present.deed.borrow_mut();
            (deed.what, deed.on) = (name.to_owned(), on.join(" "));
        });
        Ok(())
    }

    /// True for an administrator, or a token with the auto-answer grant.
    pub fn may_auto_answer(&self, bearer: &Principal) -> bool {
        bearer.role == Role::Admin
            || matches!(bearer.author, Author::Token(id) if self.state.read().tokens.get(&id).is_some_and(|row| row.auto_answer))
    }

    /// A call in scope may ring a phone outside it, so a scoped token has to name the leg.
    fn may_answer_leg(&self, bearer: &Principal, call: Option<&str>, leg: Option<&str>) -> bool {
        let is_in_scope = || {
            let state = self.state.read();
            let (call, leg) = (state.calls.get(&call?.parse::<CallId>().ok()?)?, leg?);
            let leg = call.legs.iter().find(|one| one.id.to_string() == leg)?;
            let extension = state.party_at(call, leg).extension?;
            Some(bearer.scope.sees(&state, ScopedResource::Extension(extension.as_str())))
        };
        self.may_auto_answer(bearer) && (bearer.scope.is_unrestricted() || is_in_scope() == Some(true))
    }

    /// True if the principal is an agent who has signed in at this extension with a PIN.
    pub fn is_own_hot_desk(&self, bearer: &Principal, extension: &str) -> bool {
        let AccessScope::Agent(agent, _) = &bearer.scope else {
            return false;
        };
        let state = self.state.read();
        state.agents.values().any(|row| row.id == *agent && row.hot_desks_at(extension))
    }

    /// True for an agent's current or default extension.
    fn works_at(&self, agent: &AgentId, extension: &str) -> bool {
        let state = self.state.read();
        let mut rows = state.agents.values().filter(|row| row.id == *agent);
        let now = rows.find_map(|row| row.extension.clone());
        let mut sites = state.sites.values().map(|row| &row.site);
        let usual = sites.find_map(|site| site.agents.get(agent)?.extension.clone());
        [now, usual].into_iter().flatten().any(|own| own.as_str() == extension)
    }

    /// Refuses resources outside the principal's scope.
    pub fn permit_resources<'a>(
        &self,
        bearer: &Principal,
        mut things: impl Iterator<Item = (&'a str, &'a str)>,
    ) -> Result<(), ApiError> {
        if bearer.scope.is_unrestricted() {
            return Ok(());
        }
        let hidden = {
            let state = self.state.read();
            things.find(|(kind, name)| {
                let thing = ScopedResource::from_field(kind, name);
                thing.is_some_and(|thing| !bearer.scope.sees(&state, thing))
                    || !may_change(&state, &bearer.scope, kind, name)
            })
        };
        match hidden {
            None => Ok(()),
            Some((_, name)) => Err(self.forbid(bearer, &format!("has no access to {name}"))),
        }
    }

    /// Builds a 403 and counts it.
    pub fn forbid(&self, bearer: &Principal, why: &str) -> ApiError {
        self.forbidden.count(&bearer.name);
        let what = format!("token {} with role {} {why}", bearer.name, bearer.role_name());
        let next = "use a token with the required role and scope; see docs/reference/permissions.md";
        ApiError::new(code::FORBIDDEN, what, next)
    }
}

/// The resource kind under which a command field is authorised; `None` if it is checked later.
fn judged_as<'f>(command: &str, scope: &AccessScope, field: &'f str) -> Option<&'f str> {
    match (command, field) {
        // The call may have ended, in which case its CDR determines ownership.
        (
            "note" | "outcome" | "offer" | "script" | "end_talk" | "key_field" | "confirm" | "lead" | "task_again"
            | "opt_out",
            "call",
        ) => None,
        // An agent may pick up, decline or identify a caller who is still waiting.
        ("answer" | "decline" | "call_hangup" | "call_leg" | "call_customer", "call")
            if matches!(scope, AccessScope::Agent(..)) =>
        {
            Some("calls")
        }
        // An agent chooses among the customers with the caller's number.
        ("call_customer", "customer") if matches!(scope, AccessScope::Agent(..)) => None,
        _ => Some(field),
    }
}

/// False for a call or callback that this node does not know yet, since the commit does not recheck it. Also false for
/// an agent changing a call that is still waiting. Read-only access uses other kinds, such as `calls`.
fn may_change(state: &State, scope: &AccessScope, kind: &str, name: &str) -> bool {
    let Ok(id) = name.parse::<CallId>() else {
        return true;
    };
    match kind {
        "call" => state.calls.get(&id).is_some_and(|call| {
            let is_agent = matches!(scope, AccessScope::Agent(..));
            !is_agent || !call.is_waiting()
        }),
        "callback" | "callbacks" => state.callbacks.contains_key(&id),
        _ => true,
    }
}

fn admin(renewals: u64) -> Principal {
    Principal {
        author: Author::Admin { renewals },
        name: ADMIN.to_owned(),
        role: Role::Admin,
        scope: AccessScope::Everything,
        mask: Mask::default(),
    }
}

fn of_row(state: &State, row: &TokenRow) -> Principal {
    Principal {
        author: Author::Token(row.id),
        name: row.label(),
        role: row.spec.role,
        scope: AccessScope::for_token(state, row),
        // A client's reader also gets its cases and recordings.
        mask: Mask::for_role(state, row.spec.role)
            .hiding_content(row.spec.role == Role::Reader && row.spec.client.is_none()),
    }
}
