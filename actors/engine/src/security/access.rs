//! Access tokens, and commands that carry their author.
//!
//! A command takes effect only if the author's token is valid at commit time, so a revoked token cannot change
//! anything, even through a node that has not yet applied the revocation.

use strowger_model::command::{Rejection, Reply};
use strowger_model::deadline::Deadline;
use strowger_model::ids::TokenId;
use strowger_model::limits;
use strowger_model::operations::event::Value;
use strowger_model::security::access::{Author, Role, TokenOptions, TokenRow, TokenSpec};
use strowger_model::site::Site;

use crate::Engine;
use crate::cluster::nodes::RemovalMode;

impl Engine {
    pub(crate) fn role_of(&self, author: Author) -> Option<Role> {
        match author {
            Author::Admin { .. } => Some(Role::Admin),
            Author::Token(id) => self.state.tokens.get(&id).map(|row| row.spec.role),
        }
    }

    /// False for the intermediate steps of a multi-command change.
    pub(crate) fn is_audited(&self, reply: &Reply) -> bool {
        match reply {
            Reply::More => false,
            Reply::Done | Reply::Conversation(_) if self.state.batch.is_continued => false,
            Reply::Import(import) => import.ended_at.is_some() || import.started_at == self.state.meta.now,
            _ => true,
        }
    }

    pub(crate) fn create_token(&mut self, spec: TokenSpec, ttl_ms: Option<u64>, options: TokenOptions) -> Reply {
        if let Err(rejection) = self.check_token(&spec) {
            return Reply::Refused(rejection);
        }
        let now = self.state.meta.now;
        let token = TokenId(self.mint_id());
        let ends_at = ttl_ms.map(|ttl| now.plus(ttl.min(limits::TOKEN_MS_MAX)));
        if let Some(end) = ends_at {
            self.state.set_deadline(end, Deadline::Token(token));
        }
        let fields = [("name", Value::from(spec.name.as_str())), ("role", spec.role_name().into())];
        let ami = options.ami_secret.is_some();
        if ami {
            let name = (spec.tenant.clone(), spec.ami_secret_name());
            self.state.batch.secrets.push((name, options.ami_secret));
        }
        self.state.tokens.insert(TokenRow {
            id: token,
            spec,
            created_at: now,
            created_by: self.state.batch.author.clone().unwrap_or_default(),
            ends_at,
            is_session: false,
            ami,
            auto_answer: options.auto_answer,
        });
        self.event("token.created", token, fields);
        Reply::Token { token, ends_at }
    }

    fn check_token(&self, spec: &TokenSpec) -> Result<(), Rejection> {
        spec.validate().map_err(Rejection::Conflict)?;
        let mut others = self.state.tokens.values().filter(|row| !row.is_session);
        if others.clone().count() >= limits::TOKENS {
            let reason = format!("there are {} tokens already; revoke some", limits::TOKENS);
            return Err(Rejection::Conflict(reason));
        }
        if !spec.name.is_empty() && others.any(|other| other.spec.name == spec.name) {
            let reason = format!("another token is named \"{}\"", spec.name);
            return Err(Rejection::Conflict(reason));
        }
        if self.state.users.get(&spec.name).is_some_and(|user| spec.impersonates(&user.access)) {
            let reason = format!("a user with another role or agent is named {}", spec.name);
            return Err(Rejection::Conflict(reason));
        }
        self.check_scope(spec)
    }

    /// Checks that the agent, extension, client, teams and queues of a token or user exist.
    pub(crate) fn check_scope(&self, spec: &TokenSpec) -> Result<(), Rejection> {
        if spec.role == Role::Admin {
            return Ok(());
        }
        let tenant = &spec.tenant;
        let site = self.known_site(tenant)?;
        if let Some(agent) = &spec.agent
            && !site.agents.contains_key(agent)
        {
            return Err(Rejection::NotFound(format!("agent {agent}")));
        }
        if let Some(client) = &spec.client
            && !site.clients.contains_key(client)
        {
            return Err(Rejection::NotFound(format!("client {client}")));
        }
        if let Some(team) = spec.teams.iter().find(|team| !site.has_team(team)) {
            return Err(Rejection::NotFound(format!("team {team}")));
        }
        // The API has already validated these with a detailed error, so only a concurrent site change can fail this
        // check.
        if (spec.role == Role::User) != spec.extension.is_some() || !spec.has_owner_in(site) {
            return Err(Rejection::Stale);
        }
        let mut queues = spec.queues.iter();
        match queues.find(|queue| !site.queues.contains_key(queue)) {
            Some(queue) => Err(Rejection::NotFound(format!("queue {queue}"))),
            None => Ok(()),
        }
    }

    pub(crate) fn revoke_token(&mut self, token: TokenId) -> Reply {
        let Some(row) = self.state.tokens.remove(&token) else {
            return Reply::Refused(Rejection::NotFound(format!("token {token}")));
        };
        self.token_removed(row, "token.revoked");
        Reply::Done
    }

    pub(crate) fn on_token_deadline(&mut self, token: TokenId) {
        let now = self.state.meta.now;
        if self.state.tokens.get(&token).is_none_or(|row| row.is_valid(now)) {
            return;
        }
        // The token is already rejected, but is retained in case the unconfirmed clock turns out to be wrong.
        let confirmed = now.before(self.state.meta.clock.unconfirmed_ms);
        if self.state.tokens.get(&token).is_some_and(|row| !row.is_session && row.is_valid(confirmed)) {
            return self.state.set_deadline(now.plus(limits::DAY_MS), Deadline::Token(token));
        }
        if let Some(row) = self.state.tokens.remove(&token) {
            self.token_removed(row, "token.ended");
        }
    }

    fn token_removed(&mut self, row: TokenRow, event: &str) {
        if row.ami {
            let name = (row.spec.tenant.clone(), row.spec.ami_secret_name());
            self.state.batch.secrets.push((name, None));
        }
        if row.is_session {
            self.event("user.logged_out", row.spec.name, []);
        } else {
            self.event(event, row.id, [("name", row.spec.name.into())]);
        }
        self.revoke_monitoring(Some(row.id));
        if row.spec.agent.is_some() || row.spec.extension.is_some() {
            self.drop_bindings(|_, _, binding| binding.token == Some(row.id));
        }
    }

    pub(crate) fn rotate_admin_token(&mut self) -> Reply {
        self.state.meta.admin_renewals += 1;
        let renewals = self.state.meta.admin_renewals;
        self.event("token.admin_renewed", "", []);
        self.revoke_monitoring(None);
        Reply::AdminRenewed { renewals }
    }

    /// Revokes the tokens of agents and clients removed from the site, so that they do not work for a later owner of
    /// the name.
    pub(crate) fn reconcile_tokens(&mut self, site: &Site, removal: RemovalMode) {
        if removal == RemovalMode::Retain {
            return;
        }
        let orphans =
            self.state.tokens.keys_if(|_, row| row.spec.tenant == site.tenant && !row.spec.has_owner_in(site));
        for token in orphans {
            self.revoke_token(token);
        }
    }
}
