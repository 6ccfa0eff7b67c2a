//! Queries about waiting conversations, and the agents who can take them.

use std::collections::BTreeSet;

use strowger_model::acd::agent::{AgentRow, AgentState};
use strowger_model::acd::assignment::AgentRankFactors;
use strowger_model::acd::dispatch::{AgentPool, Dispatch, PoolPresence, RoutingRequest};
use strowger_model::acd::waiting_line::QueuePriorityIndex;
use strowger_model::conversation::index::ConversationIndex;
use strowger_model::conversation::{ConversationPhase, ConversationRow, Medium};
use strowger_model::ids::{AccountId, AgentId, QueueName, TenantId, TenantKey};
use strowger_model::site::AccountSpec;
use strowger_model::time::TimeMs;

use crate::State;
use crate::acd::queues::priority_factors;

impl State {
    /// False if the channel requires a connected inbox, and the agent has none.
    pub fn has_inbox_for(&self, agent: &AgentRow, medium: Medium) -> bool {
        let spec = || self.site(&agent.tenant)?.agents.get(&agent.id);
        medium != Medium::Chat
            || !self.has_level(3)
            || agent.inbox.is_connected
            || agent.inbox.is_assumed
            || spec().is_some_and(|spec| spec.assume_inbox)
    }

    pub fn account_spec(&self, tenant: &TenantId, account: &AccountId) -> Option<&AccountSpec> {
        self.site(tenant)?.accounts.get(account)
    }

    pub fn account_is_open(&self, tenant: &TenantId, account: &AccountId) -> bool {
        let hours = self.account_spec(tenant, account).and_then(|spec| spec.hours.as_ref());
        hours.is_none_or(|hours| self.is_open(tenant, hours))
    }

    /// True if a working agent is eligible for the account's conversations.
    pub fn account_is_staffed(&self, tenant: &TenantId, account: &AccountId) -> bool {
        let spec = self.account_spec(tenant, account);
        spec.is_some_and(|spec| self.channel_is_staffed(&(tenant.clone(), spec.queue.clone()), account.medium()))
    }

    pub fn open_conversations(&self, tenant: &TenantId, account: &AccountId) -> usize {
        self.conversation_index.open.get(&(tenant.clone(), account.clone())).copied().unwrap_or(0)
    }

    /// When the oldest of a queue's waiting and offered web chats entered it.
    pub fn chats_waiting_since(&self, queue: &TenantKey<QueueName>) -> Option<TimeMs> {
        Some(self.conversation_index.chat_entries.get(queue)?.first()?.0)
    }

    /// A queue's waiting and offered conversations of one channel.
    pub fn conversations_waiting(&self, queue: &TenantKey<QueueName>, medium: Medium) -> usize {
        self.conversation_index.priority_indexes.get(&(queue.clone(), medium)).map_or(0, QueuePriorityIndex::len)
    }

    /// A conversation's 1-based position in its queue and channel.
    pub fn conversation_position(&self, row: &ConversationRow) -> Option<u64> {
        let (queue_entry, queue) = (row.queue_entry()?, (row.tenant.clone(), row.queue.clone()));
        let factors = priority_factors(queue_entry, self.queue_spec(&queue)?);
        let priority_index = self.conversation_index.priority_indexes.get(&(queue, row.medium()))?;
        u64::try_from(priority_index.count_ahead(queue_entry.priority, &factors, self.meta.now) + 1).ok()
    }

    /// A conversation's wait reason, as the API names it.
    pub fn conversation_wait_reason(&self, row: &ConversationRow) -> Option<&'static str> {
        if row.phase == ConversationPhase::Deferred {
            return Some(if self.account_is_open(&row.tenant, &row.account) { "no_queue" } else { "closed_hours" });
        }
        let queue_entry = row.queue_entry().filter(|queue_entry| queue_entry.offers.is_empty())?;
        let pool = self.conversation_pool(row)?;
        let is_ready = |agent: &AgentId| {
            self.channel_presence(&(row.tenant.clone(), agent.clone()), row.medium())
                .is_some_and(|presence| presence.ready.is_some())
        };
        Some(match () {
            () if queue_entry.reserved_until.is_some() => "kept",
            () if pool.ready.iter().any(|(_, agent)| queue_entry.missed_by(agent).is_some()) => "missed",
            () if pool.unskilled.iter().take(strowger_model::limits::EXPLAINED_AGENTS).any(is_ready) => "skills",
            () if pool.working.is_empty() => "nobody_at_work",
            () => "nobody_free",
        })
    }

    pub fn conversation_pool(&self, row: &ConversationRow) -> Option<&AgentPool> {
        let step = row.queue_entry().map_or(0, |queue_entry| queue_entry.step);
        self.channel_pool(&(row.tenant.clone(), row.queue.clone()), row.medium(), step)
    }

    fn channel_pool(&self, queue: &TenantKey<QueueName>, medium: Medium, step: usize) -> Option<&AgentPool> {
        let dispatch = self.conversation_index.pools.get(&medium)?;
        dispatch.pool(dispatch.pool_of(queue, step)?)
    }

    pub fn channel_is_staffed(&self, queue: &TenantKey<QueueName>, medium: Medium) -> bool {
        let steps = self.queue_spec(queue).map_or(0, |spec| spec.relax.len());
        (0..=steps).filter_map(|step| self.channel_pool(queue, medium, step)).any(|pool| !pool.working.is_empty())
    }

    /// True if the agent's state allows conversations to be offered, regardless of capacity. Conversations need no
    /// phone.
    pub fn takes_conversations(&self, agent: &AgentRow) -> bool {
        !agent.inbox.away
            && matches!(agent.voice_state(self.stored_phone_state(agent)), AgentState::Ready | AgentState::NoPhone)
    }

    /// An agent's presence in a channel's pools; `None` unless working on that channel.
    pub fn channel_presence(&self, key: &TenantKey<AgentId>, medium: Medium) -> Option<PoolPresence> {
        let (agent, spec) = (self.agents.get(key)?, self.agent_spec(key)?);
        let (inbox, capacity) = (&agent.inbox, spec.capacity_for(medium));
        let working = agent.signed_in
            && agent.paused.is_none()
            && !inbox.away
            && capacity > 0
            && self.has_inbox_for(agent, medium);
        let is_ready = working && inbox.load(medium) < capacity && self.takes_conversations(agent);
        let factors = AgentRankFactors {
            idle_since: inbox.offered_at,
            last_offer: inbox.last_offer,
            calls: inbox.accepted,
            talk_ms: inbox.handle_ms,
            position: spec.position,
        };
        working.then_some(PoolPresence {
            working,
            ready: is_ready.then_some(factors),
            overrides: agent.queue_overrides(self.site(&key.0)?, spec),
        })
    }

    /// Why an agent may not pick a conversation from its queue.
    pub fn pick_rejection(&self, row: &ConversationRow, agent: &AgentId) -> Option<&'static str> {
        let Some(queue_entry) = row.queue_entry() else {
            return Some("it is no longer waiting");
        };
        let reserved_for = queue_entry.reserved_until.and(queue_entry.preferred.as_ref());
        let spec = self.agent_spec(&(row.tenant.clone(), agent.clone()));
        if !self.queue_spec(&(row.tenant.clone(), row.queue.clone())).is_some_and(|spec| spec.allow_picking) {
            Some("its queue does not allow picking")
        } else if row.assignee().or(reserved_for).is_some_and(|other| other != agent) {
            Some("it is offered to a colleague, or reserved for one")
        } else if !self.conversation_pool(row).is_some_and(|pool| pool.members.contains(agent))
            || spec.is_none_or(|spec| spec.capacity_for(row.medium()) == 0)
        {
            Some("the agent lacks its queue, skills or channel")
        } else {
            None
        }
    }

    pub fn conversation_routing_request(&self, row: &ConversationRow, dispatch: &Dispatch) -> Option<RoutingRequest> {
        let queue_entry = row.queue_entry().filter(|queue_entry| queue_entry.offers.is_empty())?;
        self.routing_request_for(queue_entry, &(row.tenant.clone(), row.queue.clone()), dispatch)
    }

    pub fn derived_conversation_index(&self) -> ConversationIndex {
        let mut index = ConversationIndex::default();
        let sites = || self.sites.values().map(|row| &*row.site);
        let accounts = sites().flat_map(|site| site.accounts.keys()).chain(self.accounts.keys().map(|key| &key.1));
        for medium in accounts.map(AccountId::medium).collect::<BTreeSet<_>>() {
            let mut dispatch = Dispatch::new(sites(), &self.agents);
            for key in self.agents.keys() {
                dispatch.update_agent(key, self.channel_presence(key, medium));
            }
            for row in self.conversations.values().filter(|row| row.medium() == medium) {
                let request = self.conversation_routing_request(row, &dispatch);
                dispatch.update_request(row.routing_id(), request);
            }
            dispatch.take_dirty();
            index.pools.insert(medium, dispatch);
        }
        self.conversations.values().for_each(|row| index.insert(row));
        index
    }

    /// Checks that conversations and their agents refer to each other, and that a restart would derive the same
    /// indexes.
    pub(crate) fn check_conversations(&self, violations: &mut Vec<String>) {
        let assigned: BTreeSet<_> =
            self.conversations.values().filter_map(|row| Some((row.assignee()?, row.id))).collect();
        let slots = self.agents.values().flat_map(|agent| agent.inbox.slots.keys().map(move |id| (&agent.id, *id)));
        if assigned != slots.collect::<BTreeSet<_>>() {
            violations.push("the inboxes of agents differ from the conversations".to_owned());
        }
        if self.conversation_index != self.derived_conversation_index() {
            violations.push("the indexes of conversations differ from the rows".to_owned());
        }
    }
}
