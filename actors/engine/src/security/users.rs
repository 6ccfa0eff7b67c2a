//! Adding users, changing their credentials and access, and starting and ending their sessions.

use std::collections::BTreeSet;
use std::sync::Arc;

use strowger_model::call::LegRow;
use strowger_model::command::{Rejection, Reply};
use strowger_model::deadline::Deadline;
use strowger_model::ids::{AgentId, Extension, TenantId, TokenId};
use strowger_model::pbx::forwarding::ForwardingRow;
use strowger_model::ports::Rows;
use strowger_model::security::access::{AuditRow, TokenRow, TokenSpec};
use strowger_model::security::ownership::{NameKind, OwnershipHistory};
use strowger_model::security::user::{
    Credential, INVITATION_MS, Inviter, NewUser, SESSION_MS, SESSIONS_MAX, USERS_MAX, UserChange, UserRow,
};
use strowger_model::site::Site;

use crate::Engine;

/// The lowest agent number that is assigned automatically.
const FIRST_AGENT_NUMBER: usize = 100;

impl Engine {
    /// One of a team lead's teams whose name has been reused for a different team since access was granted.
    pub fn stale_team<'u>(&self, user: &'u UserRow) -> Option<&'u strowger_model::ids::TeamName> {
        let ownership_history = self.ownership_history(&user.access.tenant);
        user.access
            .teams
            .iter()
            .find(|team| !ownership_history.is_same_entity(NameKind::Team, team.as_str(), user.grant_id()))
    }

    pub(crate) fn add_user(&mut self, new: NewUser) -> Reply {
        let NewUser { mut access, agent_number, directory } = new;
        let id = self.mint_id();
        let user = UserRow {
            id,
            revision: id,
            invitation: directory
                .is_none()
                .then_some((std::mem::take(&mut access.hash), self.state.meta.now.plus(INVITATION_MS))),
            directory,
            agent_number: agent_number.or_else(|| self.free_agent_number(&access)),
            access,
            credential: None,
            totp_step: None,
            pin: None,
            pin_failures: None,
            last_login_at: None,
            is_disabled: false,
            inviter: self.scoped_inviter(id),
            access_change_id: None,
        };
        if let Err(rejection) = self.check_user(&user).and_then(|()| self.check_agent_matched_by_name(&user)) {
            return Reply::Refused(rejection);
        }
        self.reset_extension_for_user(&user);
        self.audit_single_sign_on("user add", &user);
        self.event("user.added", user.name(), [("role", user.access.role_name().into())]);
        self.state.users.insert(user);
        Reply::Done
    }

    /// The identity provider's users are matched to agents by name. A new colleague with a leaver's name must not get
    /// the leaver's calls, reviews and voicemail that way.
    fn check_agent_matched_by_name(&self, user: &UserRow) -> Result<(), Rejection> {
        let history = self.ownership_history(&user.access.tenant);
        let was_vacated = |agent: &&AgentId| {
            let removal = history.vacated_agents.get(*agent);
            removal.is_some_and(|id| history.is_same_entity(NameKind::Agent, agent.as_str(), *id))
        };
        match user.access.agent.as_ref().filter(|_| user.directory.is_some()).filter(was_vacated) {
            Some(agent) => Err(Rejection::Conflict(format!(
                "agent {agent} has the history of a removed user: remove the agent from the site and add it again, \
                 or invite the returning user with `strowger user add`"
            ))),
            None => Ok(()),
        }
    }

    /// Audits a change that a role mapping has caused, since it has no author.
    fn audit_single_sign_on(&mut self, operation: &str, user: &UserRow) {
        if user.directory.is_some() && self.state.batch.author.is_none() {
            let target = format!("{} ({})", user.name(), user.access.role_name());
            self.audit_without_token("single sign-on".to_owned(), operation, target, None);
        }
    }

    /// Clears the previous user's settings at a portal user's extension.
    fn reset_extension_for_user(&mut self, user: &UserRow) {
        let tenant = &user.access.tenant;
        if let Some(extension) = &user.access.extension
            && self.ownership_history(tenant).first_visible_id(extension, user.grant_id()).is_some()
        {
            self.store_forwarding(ForwardingRow::new(tenant.clone(), extension.clone()));
            self.reset_mailbox_for_successor(&(tenant.clone(), extension.clone()));
        }
    }

    /// The author of the current command as an inviter, if their access is restricted to specific queues.
    fn scoped_inviter(&self, first_id: u64) -> Option<Inviter> {
        let queues = self.state.tokens.get(&self.state.batch.token?)?.spec.queues.clone();
        (self.has_level(3) && !queues.is_empty()).then_some(Inviter { first_id, queues })
    }

    fn check_user(&self, user: &UserRow) -> Result<(), Rejection> {
        user.access.validate().map_err(Rejection::Conflict)?;
        self.check_scope(&user.access)?;
        let name = user.name();
        let is_new = self.state.users.get(name).is_none_or(|stored| stored.id != user.id);
        let mut others = self.state.users.values().filter(|other| is_new || other.name() != name);
        let conflict = match others.find(|other| other.collides_with(user)) {
            Some(other) if other.name() == name => format!("user {name} already exists"),
            Some(_) if user.access.extension.is_some() => return Err(Rejection::Stale),
            Some(other) if other.access.agent == user.access.agent => {
                format!("the agent already has the user {}", other.name())
            }
            Some(_) => "the agent number is already in use".to_owned(),
            None if is_new && self.state.users.len() >= USERS_MAX => {
                format!("the limit of {USERS_MAX} users is reached")
            }
            None if self
                .state
                .tokens
                .values()
                .any(|row| (is_new || !row.is_session) && row.spec.impersonates(&user.access)) =>
            {
                format!("a token with another role or agent is named {name}")
            }
            None => return Ok(()),
        };
        Err(Rejection::Conflict(conflict))
    }

    /// Picks an unused agent number: the agent's ID if it is numeric, else the agent's own extension, else the lowest
    /// free number.
    fn free_agent_number(&self, access: &TokenSpec) -> Option<String> {
        let agent = access.agent.as_ref()?;
        let extension = self.site(&access.tenant)?.agents.get(agent)?.extension.as_ref();
        let taken: BTreeSet<&String> =
            self.state.users.values().filter_map(|user| user.agent_number.as_ref()).collect();
        std::iter::once(agent.to_string())
            .chain(extension.map(ToString::to_string))
            .chain((0..=taken.len()).map(|offset| (FIRST_AGENT_NUMBER + offset).to_string()))
            .find(|number| number.bytes().all(|byte| byte.is_ascii_digit()) && !taken.contains(number))
    }

    pub(crate) fn change_user(&mut self, rows: &mut dyn Rows, name: &str, revision: u64, change: UserChange) -> Reply {
        let is_current = |user: &&UserRow| user.revision == revision;
        let Some(mut user) = self.state.users.get(name).filter(is_current).cloned() else {
            return Reply::Refused(Rejection::Stale);
        };
        // The API has already rejected this case with a detailed error, so only a concurrent change can reach it.
        if self.is_admin_lockout(self.state.batch.token, &user, &change) {
            return Reply::Refused(Rejection::Stale);
        }
        let changed = match change {
            UserChange::Login { hash, source, totp_step, enrol } => {
                return match self.consume_one_time_credential(&mut user, totp_step, enrol) {
                    Ok(()) => self.start_session(rows, user, hash, source),
                    Err(rejection) => Reply::Refused(rejection),
                };
            }
            UserChange::LoginFailed(source) => {
                self.audit_login(rows, name, source, None);
                return Reply::Done;
            }
            UserChange::Logout => {
                self.log_out_user(&user);
                return Reply::Done;
            }
            UserChange::Remove => return self.remove_user(user),
            UserChange::Access(new) => return self.change_access(&user, *new),
            UserChange::Directory(entry) => {
                user.directory = Some(entry);
                "directory"
            }
            UserChange::Pin(pin) => {
                (user.pin, user.pin_failures) = (Some(pin), None);
                "pin"
            }
            UserChange::Password(hash) => {
                user.credential = Some(Credential::Password(hash));
                self.invalidate_logins(&mut user, self.state.batch.token);
                "password"
            }
            UserChange::Totp(totp) => {
                let (key, step) = totp.unzip();
                user.totp_step = step;
                self.state.batch.secrets.push((user.totp_secret(), key));
                self.invalidate_logins(&mut user, self.state.batch.token);
                "totp"
            }
            UserChange::Reset(hash) => {
                user.invitation = Some((hash, self.state.meta.now.plus(INVITATION_MS)));
                (user.credential, user.totp_step) = (None, None);
                (user.pin, user.pin_failures) = (None, None);
                self.state.batch.secrets.push((user.totp_secret(), None));
                self.invalidate_logins(&mut user, None);
                user.inviter = self.scoped_inviter(user.revision);
                "reset"
            }
            UserChange::Disable => {
                self.log_out_user(&user);
                (user.is_disabled, user.revision) = (true, self.mint_id());
                "disabled"
            }
            UserChange::Enable => {
                (user.is_disabled, user.revision) = (false, self.mint_id());
                "enabled"
            }
        };
        self.state.users.insert(user);
        self.event("user.changed", name, [("what", changed.into())]);
        Reply::Done
    }

    fn remove_user(&mut self, user: UserRow) -> Reply {
        self.log_out_user(&user);
        self.state.batch.secrets.push((user.totp_secret(), None));
        self.delete_user(user.name());
        if let Some(extension) = user.access.extension {
            self.vacate_extension(&user.access.tenant, extension);
        }
        if let Some(agent) = user.access.agent.filter(|_| self.has_level(4)) {
            let id = self.mint_id();
            self.edit_ownership_history(&user.access.tenant, |history| _ = history.vacated_agents.insert(agent, id));
        }
        Reply::Done
    }

    fn change_access(&mut self, old: &UserRow, new: NewUser) -> Reply {
        let mut user = old.clone();
        user.access = TokenSpec { name: old.access.name.clone(), hash: old.access.hash, ..new.access };
        user.agent_number = new.agent_number.or_else(|| self.free_agent_number(&user.access));
        let is_mapped = self.state.batch.author.is_none() && user.access.agent != old.access.agent;
        let check_mapping = |()| if is_mapped { self.check_agent_matched_by_name(&user) } else { Ok(()) };
        if let Err(rejection) = self.check_user(&user).and_then(check_mapping) {
            return Reply::Refused(rejection);
        }
        if user.access != old.access || self.stale_queue(old).is_some() || self.stale_team(old).is_some() {
            self.revoke_previous_access(old, &mut user);
        }
        user.revision = self.mint_id();
        self.audit_single_sign_on("user set", &user);
        self.state.users.insert(user);
        self.event("user.changed", old.name(), [("what", "access".into())]);
        Reply::Done
    }

    /// Revokes what the previous role and scope granted. Streams, monitoring, playback links, softphones and commands
    /// in flight all end with their session.
    fn revoke_previous_access(&mut self, old: &UserRow, user: &mut UserRow) {
        self.log_out_user(old);
        let tenant = &old.access.tenant;
        if let Some(extension) = &old.access.extension {
            self.vacate_extension(tenant, extension.clone());
        }
        let id = self.mint_id();
        user.access_change_id = Some(id);
        self.reset_extension_for_user(user);
        // Revoke the invitation, because the supervisor or client administrator who issued its link may still have it.
        if old.access.agent.is_some() || old.access.client.is_some() && old.access.client != user.access.client {
            user.invitation = None;
        }
        if user.access.agent.is_none() {
            (user.pin, user.pin_failures) = (None, None);
        }
        if user.access.agent != old.access.agent
            && let Some(inviter) = &mut user.inviter
        {
            let (ownership_history, invited) = (self.ownership_history(tenant), inviter.first_id);
            inviter.queues.retain(|queue| ownership_history.is_same_entity(NameKind::Queue, queue.as_str(), invited));
            inviter.first_id = id;
        }
    }

    /// Consumes the TOTP code or invitation of a login, so that no node accepts it again.
    fn consume_one_time_credential(
        &mut self,
        user: &mut UserRow,
        totp_step: Option<u64>,
        enrol: Option<Credential>,
    ) -> Result<(), Rejection> {
        if user.is_disabled {
            return Err(Rejection::Unauthorized);
        }
        if user.totp_step.is_some() {
            if totp_step <= user.totp_step {
                return Err(Rejection::Stale);
            }
            user.totp_step = totp_step;
        }
        if enrol.is_some() {
            let is_provisioned = user.directory.is_some() && user.credential.is_none();
            if user.invitation.take().is_none_or(|(_, expiry)| expiry <= self.state.meta.now) && !is_provisioned {
                return Err(Rejection::Stale);
            }
            if self.state.users.values().any(|other| other.credential == enrol) {
                return Err(Rejection::Conflict("the single sign-on identity belongs to another user".to_owned()));
            }
            user.credential = enrol;
            user.revision = self.mint_id();
        }
        Ok(())
    }

    fn start_session(&mut self, rows: &mut dyn Rows, mut user: UserRow, hash: [u8; 32], source: String) -> Reply {
        for oldest in self.sessions_of(user.name()).into_iter().rev().skip(SESSIONS_MAX - 1) {
            self.revoke_token(oldest);
        }
        let (token, now) = (TokenId(self.mint_id()), self.state.meta.now);
        let expiry = now.plus(SESSION_MS);
        self.state.set_deadline(expiry, Deadline::Token(token));
        self.state.tokens.insert(TokenRow {
            id: token,
            spec: TokenSpec { hash, ..user.access.clone() },
            created_at: now,
            created_by: user.name().to_owned(),
            ends_at: Some(expiry),
            is_session: true,
            ami: false,
            auto_answer: false,
        });
        self.audit_login(rows, user.name(), source, Some(token));
        user.last_login_at = Some(now);
        self.state.users.insert(user);
        Reply::Token { token, ends_at: Some(expiry) }
    }

    /// Records a login attempt in the audit log. `session` is `None` if it failed.
    fn audit_login(&mut self, rows: &mut dyn Rows, name: &str, source: String, session: Option<TokenId>) {
        let kind = if session.is_some() { "user.logged_in" } else { "user.login_failed" };
        self.event(kind, name, []);
        let row = AuditRow {
            at: self.state.meta.now,
            by: name.to_owned(),
            token: session,
            operation: "login".to_owned(),
            target: source,
            refused: session.is_none().then(|| "invalid credentials".to_owned()),
            reason: None,
            link: None,
        };
        self.write_audit(rows, row);
    }

    /// Invalidates the sessions and in-flight logins that used the previous credentials, apart from the session
    /// `except`.
    fn invalidate_logins(&mut self, user: &mut UserRow, except: Option<TokenId>) {
        user.revision = self.mint_id();
        self.end_sessions(|row| row.spec.name == user.name() && Some(row.id) != except);
    }

    pub(crate) fn end_sessions(&mut self, is_affected: impl Fn(&TokenRow) -> bool) {
        for session in self.state.tokens.keys_if(|_, row| row.is_session && is_affected(row)) {
            self.revoke_token(session);
        }
    }

    fn log_out_user(&mut self, user: &UserRow) {
        if self.has_level(4) {
            self.disconnect_softphones(user);
        }
        self.end_sessions(|row| row.spec.name == user.name());
        if let Some(agent) = user.agent_key() {
            // It fails only for an agent who no longer exists.
            let _ = self.sign_out(&agent);
        }
    }

    /// A dialog outlives its registration, so the user could talk on, or leave the caller in silence.
    fn disconnect_softphones(&mut self, user: &UserRow) {
        let is_own = |token: &TokenRow| {
            token.is_session && token.spec.name == user.name()
                || user.access.agent.is_some() && token.spec.agent == user.access.agent
        };
        let bindings = self.state.registrations.values().flat_map(|row| &row.bindings);
        let contacts: Vec<String> = bindings
            .filter(|binding| binding.token.and_then(|token| self.state.tokens.get(&token)).is_some_and(is_own))
            .map(|binding| binding.contact.clone())
            .collect();
        let is_softphone = |leg: &&LegRow| {
            let uri = leg.target.as_ref().map(|target| &target.uri).or(leg.remote.as_ref());
            // The Contact of an INVITE may have other parameters than that of the REGISTER.
            let is_contact =
                |uri: &String| contacts.iter().any(|contact| contact.split(';').next() == uri.split(';').next());
            leg.is_live() && leg.answered_at.is_some() && uri.is_some_and(is_contact)
        };
        let calls = self.state.calls.values().filter(|_| !contacts.is_empty());
        let legs = calls.flat_map(|call| call.legs.iter().filter(is_softphone).map(|leg| (call.id, leg.id)));
        for (call, leg) in Vec::from_iter(legs) {
            self.requeue_or_end_leg(call, leg);
        }
    }

    /// Revokes the tokens of an extension whose user has left, and marks it as vacated for the next user.
    fn vacate_extension(&mut self, tenant: &TenantId, extension: Extension) {
        self.revoke_extension_tokens(tenant, &extension);
        let id = self.mint_id();
        self.edit_ownership_history(tenant, |history| _ = history.vacated.insert(extension, id));
    }

    fn edit_ownership_history(&mut self, tenant: &TenantId, edit: impl FnOnce(&mut OwnershipHistory)) {
        if let Some(mut row) = self.state.sites.get(tenant).cloned() {
            edit(Arc::make_mut(&mut Arc::make_mut(&mut row).ownership_history));
            self.state.sites.insert(row);
        }
    }

    /// Returns the revoked tokens and sessions.
    pub(crate) fn revoke_extension_tokens(&mut self, tenant: &TenantId, extension: &Extension) -> Vec<TokenRow> {
        let is_for_extension =
            |row: &&TokenRow| row.spec.tenant == *tenant && row.spec.extension.as_ref() == Some(extension);
        let tokens: Vec<TokenRow> = self.state.tokens.values().filter(is_for_extension).cloned().collect();
        for row in &tokens {
            self.revoke_token(row.id);
        }
        tokens
    }

    pub(crate) fn delete_user(&mut self, name: &str) {
        self.state.users.remove(&name.to_owned());
        self.event("user.removed", name, []);
    }

    /// Removes the users of agents, extensions and clients that were removed from the site.
    pub(crate) fn reconcile_users(&mut self, site: &Site) {
        let orphans = self
            .state
            .users
            .values()
            .filter(|user| user.access.tenant == site.tenant && !user.access.has_owner_in(site));
        for name in orphans.map(|user| user.name().to_owned()).collect::<Vec<_>>() {
            self.end_sessions(|row| row.spec.name == name);
            self.delete_user(&name);
        }
    }
}
