//! The users, tokens and limits that a principal manages.

use std::collections::BTreeMap;
use std::net::IpAddr;

use strowger_api as api;
use strowger_model::ids::{NodeId, QueueName};
use strowger_model::limits::TOKEN_NAME_BYTES;
use strowger_model::security::access::{ADMIN, Author, Role, TokenSpec};
use strowger_model::security::user::{UserChange, UserRow};
use strowger_platform::operator_error::code;
use strowger_state::State;

use super::Reader;
use crate::clients::is_suspended;
use crate::commit::wait_applied;
use crate::error::ApiError;
use crate::security::access_scope::ScopedResource;
use crate::security::login::{self, credentials};
use crate::security::principal::Principal;
use crate::{limits, view};

const OUT_OF_SCOPE: &str = "may manage only users within its scope, such as agents whose queues are all in it";

impl Reader {
    /// True for an administrator, or a token with the auto-answer grant.
    pub fn may_auto_answer(&self) -> bool {
        self.context.may_auto_answer(self)
    }

    /// Encrypts a new token's secret for AMI's MD5 login.
    pub fn seal_ami_secret(&self, spec: &TokenSpec, secret: &str) -> Vec<u8> {
        self.context.vault.seal_named(&spec.tenant, &spec.ami_secret_name(), secret.as_bytes())
    }

    /// The users, each with the number of its sessions.
    pub fn users(&self) -> Vec<(UserRow, u64)> {
        let users = self.list::<UserRow>().into_iter();
        let state = self.state();
        let mut sessions: BTreeMap<&str, u64> = BTreeMap::new();
        for row in state.tokens.values().filter(|row| row.is_session) {
            *sessions.entry(&row.spec.name).or_default() += 1;
        }
        users
            .map(|user| {
                let count = sessions.get(user.name()).copied();
                (user, count.unwrap_or(0))
            })
            .collect()
    }

    /// A user that the principal may manage. Fails if `version` is stale.
    pub fn managed_user(&self, name: &str, version: Option<u64>) -> Result<UserRow, ApiError> {
        let user = self.state().users.get(&credentials::normalise_name(name)).cloned();
        let client = self.scope.client().cloned();
        let user = user.filter(|user| client.is_none() || user.access.client == client);
        let user = user.ok_or_else(|| ApiError::not_found(format!("user {name:.80}")))?;
        self.authorise(&user.access)?;
        if version.is_some_and(|version| version != user.revision) {
            let what = format!("user {} was changed or re-created in the meantime", user.name());
            return Err(ApiError::new(code::USER_CHANGED, what, "review the user, and start again"));
        }
        Ok(user)
    }

    /// A queue that the user's scope names but no longer covers.
    pub fn stale_queue(&self, user: &UserRow) -> Option<QueueName> {
        self.state().stale_queue(user).cloned()
    }

    /// Checks that the principal may give a managed user this role and scope.
    pub fn authorise_edit(&self, user: &UserRow, access: &TokenSpec) -> Result<(), ApiError> {
        self.authorise_grant(access, Some(user.id))?;
        if access.extension != user.access.extension {
            self.check_extension_reuse(access)?;
        }
        let name = user.name();
        let has_same_name_token =
            self.state().tokens.values().any(|row| !row.is_session && row.spec.name == name && *access != user.access);
        if has_same_name_token {
            let what = format!("the token named {name} would keep its role and scope");
            return Err(ApiError::new(
                code::REFUSED,
                what,
                format!("revoke it first (`strowger token revoke {name}`)"),
            ));
        }
        Ok(())
    }

    /// Checks that the principal may create this user or token.
    pub fn authorise_new(&self, access: &TokenSpec) -> Result<(), ApiError> {
        self.authorise_grant(access, None)
    }

    fn authorise_grant(&self, access: &TokenSpec, edited: Option<u64>) -> Result<(), ApiError> {
        self.authorise(access)?;
        if access.role == Role::Auditor || !access.teams.is_empty() {
            self.require_level(3, &format!("the role {}", access.role_name()))?;
        }
        self.check_portal_extension(access)?;
        let state = self.state();
        if is_suspended(&state, access) {
            return Err(self.forbid("may not create a client-scoped login for an agent who also serves another client"));
        }
        let Some(client) = self.scope.client() else {
            return Ok(());
        };
        let tokens = state.tokens.values().filter(|row| !row.is_session).map(|row| &row.spec);
        let users = state.users.values().filter(|user| Some(user.id) != edited).map(|user| &user.access);
        // Command outcomes and audit entries are attributed by name.
        if tokens
            .clone()
            .chain(users.clone())
            .any(|other| !other.name.is_empty() && other.name == access.name && other.client != access.client)
        {
            return Err(ApiError::bad_request(format!("the name {} is taken", access.name), "choose another name"));
        }
        let owned = tokens
            .chain(users.filter(|user| user.agent.is_none()))
            .filter(|other| other.client.as_ref() == Some(client));
        let limit = limits::CLIENT_CREDENTIALS_MAX;
        if owned.count() >= limit {
            return Err(self.forbid(&format!("may not exceed {limit} tokens and non-agent users")));
        }
        Ok(())
    }

    fn authorise(&self, access: &TokenSpec) -> Result<(), ApiError> {
        if !can_manage(&self.state(), self, access) {
            return Err(self.forbid(OUT_OF_SCOPE));
        }
        self.check_rate_limit()
    }

    pub async fn change_user(&self, user: &UserRow, change: UserChange) -> Result<(), ApiError> {
        let author = match self.author {
            Author::Token(id) => Some(id),
            Author::Admin { .. } => None,
        };
        if self.state().is_admin_lockout(author, user, &change) {
            let what = format!("user {} is the last administrator", user.name());
            return Err(ApiError::new(code::LAST_ADMIN, what, "make another active user an administrator first"));
        }
        let is_logout = matches!(change, UserChange::Logout);
        login::change(&self.context, user, change).await?;
        let is_done = |state: &State| !is_logout || state.sessions_of(user.name()).is_empty();
        wait_applied(&self.context, is_done).await;
        Ok(())
    }

    /// This node's address, for invitation links.
    pub fn node_address(&self) -> Option<IpAddr> {
        let id = NodeId(self.context.cluster.node());
        self.state().nodes.get(&id).map(|node| node.address)
    }

    /// The default name of an agent's token: the agent's id, with a numeric suffix if that is taken. The agent's
    /// changes are attributed to it.
    pub fn default_token_name(&self, agent: &str) -> String {
        let state = self.state();
        let is_taken = |name: &str| {
            let mut tokens = state.tokens.values();
            name == ADMIN || tokens.any(|row| !row.is_session && row.spec.name == name)
        };
        let names = (2..).map(|number| format!("{agent}-{number}"));
        let mut names = std::iter::once(agent.to_owned()).chain(names);
        let name = names.find(|name| !is_taken(name));
        let name = name.filter(|name| name.len() <= TOKEN_NAME_BYTES);
        name.unwrap_or_default()
    }

    /// The spending limits and client quotas.
    pub fn limits(&self) -> Vec<api::Limit> {
        let now = self.now();
        let state = self.state();
        let mut list =
            if self.scope.is_unrestricted() { view::security::limits::limits(&state, now) } else { Vec::new() };
        list.extend(view::clients::quotas::usage(&state, self.rows(), self.scope.client()));
        list
    }
}

/// True if the principal may manage this user or token. An invitation lets its holder act as the user, so all of an
/// agent's queues, including temporary assignments, must be in scope.
pub(super) fn can_manage(state: &State, principal: &Principal, access: &TokenSpec) -> bool {
    if principal.scope.is_client_scope() && principal.scope.client() != access.client.as_ref() {
        return false;
    }
    let Some(agent) = &access.agent else {
        return principal.role == Role::Admin || principal.scope.is_client_admin();
    };
    let spec = state.site(&access.tenant).and_then(|site| site.agents.get(agent));
    let row = state.agents.get(&(access.tenant.clone(), agent.clone()));
    let temporary_assignments = row.into_iter().flat_map(|row| row.temporary_assignments.keys());
    let mut queues = spec.into_iter().flat_map(|spec| &spec.queues).chain(temporary_assignments);
    (principal.scope.is_unrestricted() || spec.is_some_and(|spec| !spec.queues.is_empty()))
        && queues.all(|queue| principal.scope.can_view(state, ScopedResource::Queue(queue.as_str())))
}
