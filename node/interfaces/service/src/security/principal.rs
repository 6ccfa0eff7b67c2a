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
use strowger_platform::masking::Mask;
use strowger_platform::operator_error::code;
use strowger_platform::secrets::verify_secret;
use strowger_state::State;
use strowger_supervisor::task;

use super::access_scope::{AccessScope, RingPurpose, ScopedResource};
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
    pub operation: String,
    pub target: String,
    /// The author's reason.
    pub reason: Option<String>,
}

/// The request being handled.
struct RequestContext {
    principal: Principal,
    action: RefCell<AuditedAction>,
}

tokio::task_local! {
    static CURRENT_REQUEST: RequestContext;
}

/// Runs `handler` on behalf of `principal`.
pub async fn with_principal<T>(principal: Principal, action: AuditedAction, handler: impl Future<Output = T>) -> T {
    let action = RefCell::new(action);
    CURRENT_REQUEST.scope(RequestContext { principal, action }, handler).await
}

impl Principal {
    /// The principal of the current request.
    pub fn current() -> Result<Self, ApiError> {
        let principal = CURRENT_REQUEST.try_with(|principal| principal.principal.clone());
        principal.map_err(|_| unauthorized("missing access token"))
    }

    pub fn agent(&self) -> Option<AgentId> {
        let AccessScope::Agent(agent, _) = &self.scope else {
            return None;
        };
        Some(agent.clone())
    }

    /// True if events about customers, and free text that may name one, are hidden.
    pub fn redacts_customers(&self) -> bool {
        matches!(self.role, Role::Reader | Role::User) || self.mask.redacts_names()
    }

    pub fn role_name(&self) -> &'static str {
        if self.scope.teams().is_some() {
            return TEAM_LEAD;
        }
        let role = if self.scope.is_client_admin() { Role::Admin } else { self.role };
        role.as_str()
    }

    /// True if call lists and summaries may name customers. False for readers, clients and roles with name masking.
    pub fn can_view_names(&self) -> bool {
        !self.redacts_customers() && !self.scope.is_client_scope()
    }
}

/// The scope of the current request's principal; empty if there is no token.
pub fn scope() -> AccessScope {
    let principal = Principal::current();
    principal.map_or(AccessScope::Queues(BTreeSet::new(), std::sync::Arc::default()), |principal| principal.scope)
}

/// Spawns work that keeps the current principal and continues even if the request is cancelled.
pub fn spawn_with_principal<T: Send + 'static>(
    work: impl Future<Output = T> + Send + 'static,
) -> tokio::task::JoinHandle<T> {
    let inherited = CURRENT_REQUEST.try_with(|inherited| {
        let action = inherited.action.borrow().clone();
        (inherited.principal.clone(), action)
    });
    let work = idempotency::inherit(Box::pin(work));
    task::spawn(async move {
        match inherited {
            Ok((principal, action)) => with_principal(principal, action, work).await,
            // Outside a request there is no author.
            Err(_) => work.await,
        }
    })
}

/// The command with its author, if it is proposed within a request.
pub fn with_author(command: &Command) -> Cow<'_, Command> {
    let authored = CURRENT_REQUEST.try_with(|request| {
        let AuditedAction { operation, target, reason } = request.action.borrow().clone();
        Command::Authored(AuthoredCommand {
            author: request.principal.author,
            operation,
            target,
            command: Box::new(command.clone()),
            reason,
            idempotency: idempotency::step_for(command),
        })
    });
    authored.map_or(Cow::Borrowed(command), Cow::Owned)
}

/// Sets the audit target of the current request, for operations whose path does not identify it.
pub fn set_audit_target(target: &str) {
    // Outside a request there is no audit entry.
    let _ = CURRENT_REQUEST.try_with(|request| target.clone_into(&mut request.action.borrow_mut().target));
}

/// Separates the operation from the error code in the stored audit entry of a failed request.
pub const AUDIT_FAILURE: &str = " failed with ";

/// Marks the request's audit entry as failed. It gets only the code, since a message may quote personal data.
pub fn set_audit_failure(code: &str) {
    let _ = CURRENT_REQUEST.try_with(|request| request.action.borrow_mut().operation.extend([AUDIT_FAILURE, code]));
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
            return row
                .filter(|row| verify_secret(secret, &row.spec.hash))
                .map(|row| principal_from_token(&state, row));
        }
        let renewals = state.meta.admin_renewals;
        drop(state);
        let is_admin = self.vault.is_admin(presented, renewals);
        is_admin.then(|| admin(renewals))
    }

    /// Refuses an administrator whose connection the node file does not admit.
    pub fn check_admin_access(
        &self,
        principal: &Principal,
        source: std::net::IpAddr,
        has_certificate: bool,
    ) -> Result<(), ApiError> {
        let is_trusted = has_certificate || source.to_canonical().is_loopback();
        if principal.role != Role::Admin || is_trusted || self.admin_access.get().is_none() {
            return Ok(());
        }
        let mut denial = self.forbid(principal, &format!("may not be used from {source} without a client certificate"));
        "run the command on a node, or pass --client-cert; see [admin] in the node file".clone_into(&mut denial.0.next);
        Err(denial)
    }

    /// The principal of an author's token; `None` if it is no longer valid.
    pub fn principal_for(&self, author: Author) -> Option<Principal> {
        let now = self.now();
        let state = self.state.read();
        match author {
            Author::Admin { renewals } => (renewals == state.meta.admin_renewals).then(|| admin(renewals)),
            Author::Token(id) => {
                let row = state.tokens.get(&id).filter(|row| row.is_valid(now));
                row.map(|row| principal_from_token(&state, row))
            }
        }
    }

    /// The remaining lifetime of a token, barring revocation; `None` if it is invalid. Event streams recheck this after
    /// every log entry.
    pub fn remaining_validity(&self, author: Author) -> Option<Duration> {
        let now = self.now();
        let state = self.state.read();
        let expires_at = match author {
            Author::Admin { renewals } if renewals == state.meta.admin_renewals => None,
            Author::Admin { .. } => return None,
            Author::Token(id) => {
                state.tokens.get(&id).filter(|row| row.is_valid(now) && !is_suspended(&state, &row.spec))?.ends_at
            }
        };
        let remaining = expires_at.map(|end| Duration::from_millis(end.since(now)));
        Some(remaining.unwrap_or(Duration::MAX))
    }

    /// Checks that the principal may use the operation at a method and path on the resources in the path parameters.
    pub fn permit(
        &self,
        principal: &Principal,
        (method, path): (&str, &str),
        params: &[(String, String)],
    ) -> Result<AuditedAction, ApiError> {
        if path != ops::logout::OPERATION.path {
            self.count_request(principal)?;
            self.check_suspension(principal)?;
        }
        let mut operations = permissions::for_request(method, path);
        let first = operations.next();
        let mut all = first.into_iter().chain(operations);
        let is_granted = principal.role == Role::Admin
            || path == ops::call_answer::OPERATION.path && self.may_auto_answer(principal);
        if !is_granted && !all.any(|operation| operation.permits(principal.role, &principal.scope)) {
            let name = first.map_or(path, |operation| operation.name);
            return Err(self.forbid(principal, &format!("may not use `{name}`")));
        }
        // Paths start with the version and the resource kind: /v1/agents/{id}.
        let kind = path.split('/').nth(2).unwrap_or_default();
        // For a client, each operation reports other clients' calls as not found. A 403 here would reveal that the call
        // exists.
        let is_checked_later = principal.scope.is_client_scope() && kind == "calls";
        // `queue show` is a team lead's only operation on a queue, and its handler already limits it to the queues that
        // the lead monitors.
        let is_monitoring = principal.scope.teams().is_some() && path == "/v1/queues/{name}";
        if !is_checked_later && !is_monitoring {
            let resources = params.iter().map(|(_, value)| (kind, value.as_str()));
            self.permit_resources(principal, resources)?;
        }
        let targets: Vec<&str> = params.iter().map(|(_, value)| value.as_str()).collect();
        Ok(AuditedAction {
            operation: first.map_or_else(|| format!("{method} {path}"), |operation| operation.name.to_owned()),
            target: targets.join(" "),
            reason: None,
        })
    }

    /// Checks that the current principal may issue a command, and records it for the audit trail.
    pub fn permit_command(&self, action: &api::Action) -> Result<(), ApiError> {
        let principal = Principal::current()?;
        let fields = serde_json::to_value(action).unwrap_or_default();
        let text = |name: &str| fields.get(name).and_then(Value::as_str);
        let kind = text("type").unwrap_or_default();
        // Auto-answer opens a microphone, so it has its own grants.
        let is_answer = kind == "call_leg" && text("action") == Some("answer");
        let operation = permissions::for_command(if is_answer { "answer" } else { kind });
        let permits = |candidate: &Operation| candidate.permits(principal.role, &principal.scope);
        let name = operation.map_or(kind, |operation| operation.name);
        let is_granted = (is_answer || kind == "answer") && self.may_answer_leg(&principal, text("call"), text("leg"));
        if principal.role != Role::Admin && !is_granted && !operation.is_some_and(permits) {
            return Err(self.forbid(&principal, &format!("may not use `{name}`")));
        }
        // Signing in does not modify the extension, so it need not be in scope. Clients are the exception: the response
        // may name the agent there, who may work for another client.
        let is_sign_in = text("agent").is_some() && !principal.scope.is_client_scope();
        let is_exempt = |name: &str| name == "extension" && (is_sign_in || kind == "call_dial");
        match action {
            api::Action::CallDial { extension, .. } => self.permit_phone(&principal, extension, RingPurpose::Dial)?,
            api::Action::CallMonitor { at, .. } => self.permit_phone(&principal, at, RingPurpose::Listen)?,
            _ => {}
        }
        if let (AccessScope::Agent(agent, _), Some(extension)) = (&principal.scope, text("extension"))
            && text("agent").is_some()
            && !self.is_agent_extension(agent, extension)
        {
            let reason = format!(
                "may not sign in at {extension}: dial *11 and your agent number on that phone, then enter your PIN"
            );
            return Err(self.forbid(&principal, &reason));
        }
        let subjects = SUBJECTS.iter().filter(|name| !is_exempt(name));
        let subjects = subjects.filter_map(|name| Some((*name, text(name)?)));
        let consult = text("consult").map(|call| ("call", call));
        let subjects: Vec<(&str, &str)> = subjects.chain(consult).collect();
        let checked = subjects.iter().filter_map(|(field, value)| {
            let field = resource_kind(kind, &principal.scope, field)?;
            Some((field, *value))
        });
        self.permit_resources(&principal, checked)?;
        let targets: Vec<&str> = subjects.iter().map(|(_, value)| *value).collect();
        // Cannot fail: the principal was found above.
        let _ = CURRENT_REQUEST.try_with(|request| {
            let mut action = request.action.borrow_mut();
            (action.operation, action.target) = (name.to_owned(), targets.join(" "));
        });
        Ok(())
    }

    /// True for an administrator, or a token with the auto-answer grant.
    pub fn may_auto_answer(&self, principal: &Principal) -> bool {
        principal.role == Role::Admin
            || matches!(principal.author, Author::Token(id) if self.state.read().tokens.get(&id).is_some_and(|row| row.auto_answer))
    }

    /// True if the principal may auto-answer this leg. A call that is in scope may ring a phone that is not, so a
    /// scoped token must name a leg whose extension is in scope.
    fn may_answer_leg(&self, principal: &Principal, call: Option<&str>, leg: Option<&str>) -> bool {
        let is_in_scope = || {
            let state = self.state.read();
            let (call, leg) = (state.calls.get(&call?.parse::<CallId>().ok()?)?, leg?);
            let leg = call.legs.iter().find(|candidate| candidate.id.to_string() == leg)?;
            let extension = state.party_at(call, leg).extension?;
            Some(principal.scope.can_view(&state, ScopedResource::Extension(extension.as_str())))
        };
        self.may_auto_answer(principal) && (principal.scope.is_unrestricted() || is_in_scope() == Some(true))
    }

    /// Refuses a phone that the principal may not ring.
    pub fn permit_phone(&self, principal: &Principal, extension: &str, purpose: RingPurpose) -> Result<(), ApiError> {
        let is_permitted = principal.scope.may_ring(&self.state.read(), extension, purpose);
        if is_permitted { Ok(()) } else { Err(self.forbid(principal, &format!("has no access to {extension:.80}"))) }
    }

    /// True for an agent's current or default extension.
    fn is_agent_extension(&self, agent: &AgentId, extension: &str) -> bool {
        let state = self.state.read();
        let mut rows = state.agents.values().filter(|row| row.id == *agent);
        let current = rows.find_map(|row| row.extension.clone());
        let mut sites = state.sites.values().map(|row| &row.site);
        let default = sites.find_map(|site| site.agents.get(agent)?.extension.clone());
        [current, default].into_iter().flatten().any(|candidate| candidate.as_str() == extension)
    }

    /// Refuses resources outside the principal's scope.
    pub fn permit_resources<'a>(
        &self,
        principal: &Principal,
        mut resources: impl Iterator<Item = (&'a str, &'a str)>,
    ) -> Result<(), ApiError> {
        if principal.scope.is_unrestricted() {
            return Ok(());
        }
        let hidden = {
            let state = self.state.read();
            resources.find(|(kind, name)| {
                let resource = ScopedResource::from_field(kind, name);
                resource.is_some_and(|resource| !principal.scope.can_view(&state, resource))
                    || !may_change(&state, &principal.scope, kind, name)
            })
        };
        match hidden {
            None => Ok(()),
            Some((_, name)) => Err(self.forbid(principal, &format!("has no access to {name}"))),
        }
    }

    /// Builds a 403 and counts it.
    pub fn forbid(&self, principal: &Principal, reason: &str) -> ApiError {
        self.forbidden.count(&principal.name);
        let what = format!("token {} with role {} {reason}", principal.name, principal.role_name());
        let next = "use a token with the required role and scope; see docs/reference/permissions.md";
        ApiError::new(code::FORBIDDEN, what, next)
    }
}

/// The resource kind under which a command field is authorised; `None` if it is checked later.
fn resource_kind<'f>(command: &str, scope: &AccessScope, field: &'f str) -> Option<&'f str> {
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

fn principal_from_token(state: &State, row: &TokenRow) -> Principal {
    Principal {
        author: Author::Token(row.id),
        name: row.label(),
        role: row.spec.role,
        scope: AccessScope::for_token(state, row),
        // Content is hidden from readers, except from a client's reader, who may see that client's cases and
        // recordings.
        mask: Mask::for_role(state, row.spec.role)
            .hiding_content(row.spec.role == Role::Reader && row.spec.client.is_none()),
    }
}
