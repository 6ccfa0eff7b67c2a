//! Adding users, changing their credentials, and starting and ending their sessions.

use std::collections::BTreeSet;
use std::sync::Arc;

use crate::ids::{Extension, TenantId, TokenId};
use crate::pbx::forwarding::ForwardingRow;
use crate::ports::{Rows, Table};
use crate::security::access::{AuditRow, TokenRow, TokenSpec};
use crate::security::user::{
    Credential, INVITATION_MS, Inviter, NewUser, SESSION_MS, SESSIONS_MAX, USERS_MAX, UserChange,
    UserRow,
};
use crate::site::Site;
use crate::state::command::{Rejection, Reply};
use crate::state::{Deadline, State};

/// The lowest agent number that is assigned automatically.
const FIRST_AGENT_NUMBER: usize = 100;

impl State {
    /// The sessions of a user, oldest first.
    pub fn sessions_of(&self, name: &str) -> Vec<TokenId> {
        let own = self
            .tokens
            .values()
            .filter(|row| row.is_session && row.spec.name == name);
        own.map(|row| row.id).collect()
    }

    /// The portal user of an extension.
    pub fn extension_user(&self, tenant: &TenantId, extension: &Extension) -> Option<&UserRow> {
        self.users.values().find(|user| {
            user.access.tenant == *tenant && user.access.extension.as_ref() == Some(extension)
        })
    }

    pub(crate) fn add_user(&mut self, new: NewUser) -> Reply {
        let NewUser {
            mut access,
            agent_number,
        } = new;
        let id = self.mint_id();
        let user = UserRow {
            id,
            revision: id,
            invitation: Some((
                std::mem::take(&mut access.hash),
                self.meta.now.plus(INVITATION_MS),
            )),
            agent_number: agent_number.or_else(|| self.free_agent_number(&access)),
            access,
            credential: None,
            totp_step: None,
            pin: None,
            pin_failures: None,
            last_login_at: None,
            is_disabled: false,
            inviter: self.scoped_inviter(id),
            scope_id: None,
        };
        if let Err(refusal) = self.check_user(&user) {
            return Reply::Refused(refusal);
        }
        let tenant = &user.access.tenant;
        if let Some(extension) = &user.access.extension
            && self.tenures(tenant).succession(extension, id).is_some()
        {
            self.store_forwarding(ForwardingRow::new(tenant.clone(), extension.clone()));
            self.reset_mailbox_for_successor(&(tenant.clone(), extension.clone()));
        }
        self.event(
            "user.added",
            user.name(),
            [("role", user.access.role_name().into())],
        );
        self.users.insert(user);
        Reply::Done
    }

    /// The author of the current command, if limited to queues.
    fn scoped_inviter(&self, first_id: u64) -> Option<Inviter> {
        let queues = self.tokens.get(&self.batch.token?)?.spec.queues.clone();
        (self.has_level(3) && !queues.is_empty()).then_some(Inviter { first_id, queues })
    }

    fn check_user(&self, user: &UserRow) -> Result<(), Rejection> {
        user.access.validate().map_err(Rejection::Conflict)?;
        self.check_scope(&user.access)?;
        let name = user.name();
        let conflict = match self.users.values().find(|other| other.collides_with(user)) {
            Some(other) if other.name() == name => format!("user {name} already exists"),
            Some(_) if user.access.extension.is_some() => return Err(Rejection::Stale),
            Some(other) if other.access.agent == user.access.agent => {
                format!("the agent already has the user {}", other.name())
            }
            Some(_) => "the agent number is already in use".to_owned(),
            None if self.users.len() >= USERS_MAX => {
                format!("the limit of {USERS_MAX} users is reached")
            }
            None if self
                .tokens
                .values()
                .any(|row| row.spec.impersonates(&user.access)) =>
            {
                format!("a token with another role or agent is named {name}")
            }
            None => return Ok(()),
        };
        Err(Rejection::Conflict(conflict))
    }

    /// A numeric agent id, else the agent's own extension, else the lowest free number.
    fn free_agent_number(&self, access: &TokenSpec) -> Option<String> {
        let agent = access.agent.as_ref()?;
        let home = self
            .site(&access.tenant)?
            .agents
            .get(agent)?
            .extension
            .as_ref();
        let taken: BTreeSet<&String> = self
            .users
            .values()
            .filter_map(|user| user.agent_number.as_ref())
            .collect();
        std::iter::once(agent.to_string())
            .chain(home.map(ToString::to_string))
            .chain((0..=taken.len()).map(|offset| (FIRST_AGENT_NUMBER + offset).to_string()))
            .find(|number| {
                number.bytes().all(|byte| byte.is_ascii_digit()) && !taken.contains(number)
            })
    }

    pub(crate) fn change_user(
        &mut self,
        rows: &mut dyn Rows,
        name: &str,
        revision: u64,
        change: UserChange,
    ) -> Reply {
        let Some(mut user) = self
            .users
            .get(name)
            .filter(|user| user.revision == revision)
            .cloned()
        else {
            return Reply::Refused(Rejection::Stale);
        };
        let what = match change {
            UserChange::Login {
                hash,
                source,
                totp_step,
                enrol,
            } => {
                return match self.consume_proof(&mut user, totp_step, enrol) {
                    Ok(()) => self.start_session(rows, user, hash, source),
                    Err(refusal) => Reply::Refused(refusal),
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
            UserChange::Access(access) => match self.set_user_access(&mut user, *access) {
                Ok(()) => "access",
                Err(refusal) => return Reply::Refused(refusal),
            },
            UserChange::Pin(pin) => {
                (user.pin, user.pin_failures) = (Some(pin), None);
                "pin"
            }
            UserChange::Password(hash) => {
                user.credential = Some(Credential::Password(hash));
                self.fence_logins(&mut user, self.batch.token);
                "password"
            }
            UserChange::Totp(totp) => {
                let (key, step) = totp.unzip();
                user.totp_step = step;
                self.batch.secrets.push((user.totp_secret(), key));
                self.fence_logins(&mut user, self.batch.token);
                "totp"
            }
            UserChange::Reset(hash) => {
                user.invitation = Some((hash, self.meta.now.plus(INVITATION_MS)));
                (user.credential, user.totp_step) = (None, None);
                (user.pin, user.pin_failures) = (None, None);
                self.batch.secrets.push((user.totp_secret(), None));
                self.fence_logins(&mut user, None);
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
        self.users.insert(user);
        self.event("user.changed", name, [("what", what.into())]);
        Reply::Done
    }

    fn remove_user(&mut self, user: UserRow) -> Reply {
        self.log_out_user(&user);
        self.batch.secrets.push((user.totp_secret(), None));
        self.delete_user(user.name());
        if let Some(extension) = user.access.extension {
            self.vacate_extension(&user.access.tenant, extension);
        }
        Reply::Done
    }

    fn set_user_access(&mut self, user: &mut UserRow, new: TokenSpec) -> Result<(), Rejection> {
        let access = TokenSpec {
            role: new.role,
            is_client_admin: new.is_client_admin,
            queues: new.queues,
            ..user.access.clone()
        };
        access.validate().map_err(Rejection::Conflict)?;
        self.check_scope(&access)?;
        if self
            .tokens
            .values()
            .any(|row| !row.is_session && row.spec.impersonates(&access))
        {
            let name = user.name();
            return Err(Rejection::Conflict(format!(
                "a token with another role is named {name}: revoke it first"
            )));
        }
        self.fence_logins(user, None);
        if access.queues != user.access.queues {
            user.scope_id = Some(user.revision);
        }
        user.access = access;
        Ok(())
    }

    /// Uses up the TOTP code or invitation of a login, so that no node accepts it again.
    fn consume_proof(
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
            if user
                .invitation
                .take()
                .is_none_or(|(_, expiry)| expiry <= self.meta.now)
            {
                return Err(Rejection::Stale);
            }
            if self.users.values().any(|other| other.credential == enrol) {
                return Err(Rejection::Conflict(
                    "the single sign-on identity belongs to another user".to_owned(),
                ));
            }
            user.credential = enrol;
            user.revision = self.mint_id();
        }
        Ok(())
    }

    fn start_session(
        &mut self,
        rows: &mut dyn Rows,
        mut user: UserRow,
        hash: [u8; 32],
        source: String,
    ) -> Reply {
        for oldest in self
            .sessions_of(user.name())
            .into_iter()
            .rev()
            .skip(SESSIONS_MAX - 1)
        {
            self.revoke_token(oldest);
        }
        let (token, now) = (TokenId(self.mint_id()), self.meta.now);
        let expiry = now.plus(SESSION_MS);
        self.set_deadline(expiry, Deadline::Token(token));
        self.tokens.insert(TokenRow {
            id: token,
            spec: TokenSpec {
                hash,
                ..user.access.clone()
            },
            created_at: now,
            created_by: user.name().to_owned(),
            ends_at: Some(expiry),
            is_session: true,
        });
        self.audit_login(rows, user.name(), source, Some(token));
        user.last_login_at = Some(now);
        self.users.insert(user);
        Reply::Token {
            token,
            ends_at: Some(expiry),
        }
    }

    /// Records a login, which has failed if there is no session.
    fn audit_login(
        &mut self,
        rows: &mut dyn Rows,
        name: &str,
        source: String,
        session: Option<TokenId>,
    ) {
        let kind = if session.is_some() {
            "user.logged_in"
        } else {
            "user.login_failed"
        };
        self.event(kind, name, []);
        let row = AuditRow {
            at: self.meta.now,
            by: name.to_owned(),
            token: session,
            what: "login".to_owned(),
            on: source,
            refused: session.is_none().then(|| "invalid credentials".to_owned()),
        };
        let key = self.mint_id().to_be_bytes();
        self.writer(rows).put(Table::Audit, &key, &row);
    }

    /// Invalidates what was obtained with the previous credentials, except for one session.
    fn fence_logins(&mut self, user: &mut UserRow, except: Option<TokenId>) {
        user.revision = self.mint_id();
        self.end_sessions(|row| row.spec.name == user.name() && Some(row.id) != except);
    }

    pub(crate) fn end_sessions(&mut self, is_affected: impl Fn(&TokenRow) -> bool) {
        let sessions = self
            .tokens
            .values()
            .filter(|row| row.is_session && is_affected(row));
        for session in sessions.map(|row| row.id).collect::<Vec<_>>() {
            self.revoke_token(session);
        }
    }

    fn log_out_user(&mut self, user: &UserRow) {
        self.end_sessions(|row| row.spec.name == user.name());
        if let Some(agent) = user.agent_key() {
            // It fails only for an agent who no longer exists.
            let _ = self.sign_out(&agent);
        }
    }

    /// Revokes the tokens of an extension whose user has left, and notes that the next one is a successor.
    fn vacate_extension(&mut self, tenant: &TenantId, extension: Extension) {
        self.revoke_extension_tokens(tenant, &extension);
        let id = self.mint_id();
        if let Some(mut row) = self.sites.get(tenant).cloned() {
            Arc::make_mut(&mut Arc::make_mut(&mut row).tenures)
                .vacated
                .insert(extension, id);
            self.sites.insert(row);
        }
    }

    /// Returns the revoked tokens and sessions.
    pub(crate) fn revoke_extension_tokens(
        &mut self,
        tenant: &TenantId,
        extension: &Extension,
    ) -> Vec<TokenRow> {
        let is_own = |row: &&TokenRow| {
            row.spec.tenant == *tenant && row.spec.extension.as_ref() == Some(extension)
        };
        let tokens: Vec<TokenRow> = self.tokens.values().filter(is_own).cloned().collect();
        for row in &tokens {
            self.revoke_token(row.id);
        }
        tokens
    }

    pub(crate) fn delete_user(&mut self, name: &str) {
        self.users.remove(&name.to_owned());
        self.event("user.removed", name, []);
    }

    /// Removes the users of agents, extensions and clients that have left the site.
    pub(crate) fn reconcile_users(&mut self, site: &Site) {
        let orphans = self
            .users
            .values()
            .filter(|user| user.access.tenant == site.tenant && !user.access.has_owner_in(site));
        for name in orphans
            .map(|user| user.name().to_owned())
            .collect::<Vec<_>>()
        {
            self.end_sessions(|row| row.spec.name == name);
            self.delete_user(&name);
        }
    }
}
