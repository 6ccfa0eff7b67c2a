//! Queries about users and their sessions.

use strowger_model::ids::{Extension, QueueName, TenantId, TokenId};
use strowger_model::security::access::TokenSpec;
use strowger_model::security::ownership::NameKind;
use strowger_model::security::user::{UserChange, UserRow};

use crate::State;

impl State {
    /// The sessions of a user, oldest first.
    pub fn sessions_of(&self, name: &str) -> Vec<TokenId> {
        let sessions = self.tokens.values().filter(|row| row.is_session && row.spec.name == name);
        sessions.map(|row| row.id).collect()
    }

    /// The portal user of an extension.
    pub fn extension_user(&self, tenant: &TenantId, extension: &Extension) -> Option<&UserRow> {
        self.users
            .values()
            .find(|user| user.access.tenant == *tenant && user.access.extension.as_ref() == Some(extension))
    }

    /// A queue in the user's scope that was removed, or whose name was reused, after it was granted.
    pub fn stale_queue<'u>(&self, user: &'u UserRow) -> Option<&'u QueueName> {
        let tenant = &user.access.tenant;
        let (site, ownership_history) = (self.site(tenant)?, self.ownership_history(tenant));
        user.access.queues.iter().find(|queue| {
            !site.queues.contains_key(*queue)
                || !ownership_history.is_same_entity(NameKind::Queue, queue.as_str(), user.grant_id())
        })
    }

    /// True if this change would leave the cluster or a client without an administrator. Only a change to the author's
    /// own user can do that, since any other author is an administrator who remains.
    pub fn is_admin_lockout(&self, author: Option<TokenId>, user: &UserRow, change: &UserChange) -> bool {
        let is_same_client_admin =
            |access: &TokenSpec| access.is_administrator() && access.client == user.access.client;
        let drops_admin_role = matches!(change, UserChange::Remove | UserChange::Disable)
            || matches!(change, UserChange::Access(new) if !is_same_client_admin(&new.access));
        let is_self = author
            .and_then(|id| self.tokens.get(&id))
            .is_some_and(|row| row.is_session && row.spec.name == user.name());
        let is_other_admin = |other: &UserRow| {
            other.id != user.id
                && is_same_client_admin(&other.access)
                && !other.is_disabled
                && other.credential.is_some()
        };
        self.has_level(3)
            && drops_admin_role
            && is_self
            && user.access.is_administrator()
            && !self.users.values().any(is_other_admin)
    }
}
