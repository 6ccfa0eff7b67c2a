//! Security queries.

mod call_limits;
mod delegated_routes;
pub mod encryption;
mod guests;
mod ownership;
pub mod spending;
mod users;

use std::collections::BTreeSet;
use std::net::IpAddr;

use strowger_model::call::CallRow;
use strowger_model::ids::{AgentId, Extension, NodeId, TenantId, TenantKey, TrunkName};
use strowger_model::limits;
use strowger_model::security::access::{ADMIN, Author, TokenRow};
use strowger_model::security::ban::{BanLevel, source_of};

use crate::State;

impl State {
    /// True if the agent has a valid token, which a desktop needs.
    pub fn agent_has_token(&self, (tenant, agent): &TenantKey<AgentId>) -> bool {
        self.tokens.values().any(|token| {
            token.spec.agent.as_ref() == Some(agent) && token.spec.tenant == *tenant && token.is_valid(self.meta.now)
        })
    }

    /// The name under which an author's commands are audited; `None` if the token is invalid.
    pub fn author_name(&self, author: Author) -> Option<String> {
        match author {
            Author::Admin { renewals } => (renewals == self.meta.admin_renewals).then(|| ADMIN.to_owned()),
            Author::Token(id) => {
                let row = self.tokens.get(&id);
                row.filter(|row| row.is_valid(self.meta.now)).map(TokenRow::label)
            }
        }
    }

    /// True if this node must reject logins to this account from this source. The ban does not apply on the node that
    /// detected the password guessing: that node counts attempts itself, so that a user who corrects a typo gets
    /// another try.
    pub fn is_account_banned(&self, node: NodeId, source: IpAddr, account: &str) -> bool {
        if self.bans.is_empty() {
            return false;
        }
        let row = self.bans.get(&(source_of(source), account.to_owned()));
        row.is_some_and(|row| row.until > self.meta.now && row.node != node)
    }

    /// True if logins from this source are blocked for an account with these extensions: the source has failed on many
    /// accounts, and none of the extensions is registered from it.
    pub fn is_login_blocked(&self, source: IpAddr, (tenant, extensions): (&TenantId, &[Extension])) -> bool {
        let source = source_of(source);
        let row = self.bans.get(&(source, String::new()));
        if row.is_none_or(|row| row.level != BanLevel::Logins || row.until <= self.meta.now) {
            return false;
        }
        let has_phone = |extension: &Extension| {
            let row = self.registrations.get(&(tenant.clone(), extension.clone()));
            let mut phones = row.into_iter().flat_map(|row| &row.bindings);
            phones.any(|phone| source_of(phone.flow.remote.ip()) == source)
        };
        !extensions.iter().any(has_phone)
    }

    pub fn banned_sources(&self) -> usize {
        let sources: BTreeSet<IpAddr> = self.bans.keys().map(|(source, _)| *source).collect();
        sources.len()
    }

    /// The number of a trunk's occupied channels that do not count against its limit of `channels`. Calls that lack an
    /// ACK may be spoofed, so only a fixed fraction of the limit is charged to them, and the rest are exempt.
    pub(crate) fn exempt_channels(&self, trunk: &TenantKey<TrunkName>, channels: usize) -> usize {
        let now = self.meta.now;
        let row = self.trunks.get(trunk);
        let is_suspect = row.is_some_and(|row| row.suspect_until > now);
        let lacks_ack = |call: &&CallRow| {
            let is_on_trunk = call.from.trunk.as_ref() == Some(&trunk.1) && call.tenant == trunk.0;
            is_on_trunk && (call.is_ack_late(now) || is_suspect && call.lacks_ack(now))
        };
        let unacked = self.calls.values().filter(lacks_ack).count();
        unacked.saturating_sub(channels.div_ceil(limits::SUSPECT_CHANNEL_DIVISOR))
    }
}
