//! Attribution: the queues, campaign, client and agents to which an interaction belongs.
//!
//! Live calls, CDRs, recordings and conversations all convert to one borrowed view, [`Attribution`]. It is derived only
//! from the row, so a later site change cannot reassign past interactions to another queue or client. `apply` also uses
//! it at sealed feature levels, whose behaviour must not change, so any new rule must depend on a field that those
//! levels leave unset.

use std::collections::BTreeSet;

use crate::call::cdr::CdrRow;
use crate::call::{CallRow, QueueExit};
use crate::conversation::ConversationRow;
use crate::ids::{AgentId, CampaignName, ClientName, QueueName};
use crate::pbx::transfer::{HandlingPeriod, Transfer};
use crate::recording::RecordingRow;
use crate::site::Site;
use crate::statistics::counted_event::CountedEvent;
use crate::statistics::counters::StatsEvent;
use crate::time::TimeMs;

/// The attribution of an interaction. Its iterators may repeat a name.
#[derive(Clone, Copy, Debug, Default)]
pub struct Attribution<'r> {
    /// The client that is billed.
    pub client: Option<&'r ClientName>,
    /// The campaign. A recording does not store it, and erasure removes it from a CDR.
    pub campaign: Option<&'r CampaignName>,
    /// The campaign's queue, which the call belongs to without entering it.
    pub campaign_queue: Option<&'r QueueName>,
    pub last_queue: Option<&'r QueueName>,
    /// A queue to which the call was routed but which did not handle it, for example because an outage notice was
    /// played instead.
    pub reached_queue: Option<&'r QueueName>,
    listed_queues: Option<&'r BTreeSet<QueueName>>,
    placed_by: Option<&'r AgentId>,
    agent: Option<&'r AgentId>,
    listed_agents: Option<&'r BTreeSet<AgentId>>,
    transfers: &'r [Transfer],
    exits: &'r [QueueExit],
    counted: &'r [CountedEvent],
}

impl<'r> Attribution<'r> {
    /// The current or last queue, else the campaign's.
    pub fn queue(self) -> Option<&'r QueueName> {
        self.handling_queues().next()
    }

    pub fn queues(self) -> impl Iterator<Item = &'r QueueName> {
        self.routed_queues().chain(self.campaign_queue)
    }

    pub fn has_queue(self, name: &str) -> bool {
        self.queues().any(|queue| queue.as_str() == name)
    }

    /// The queues that handled the interaction, excluding those that it left by overflow. They determine who may access
    /// its audio.
    pub fn handling_queues(self) -> impl Iterator<Item = &'r QueueName> {
        self.inbound_queues().chain(self.campaign_queue)
    }

    /// The handling queues without the campaign's; for a call, the latest first.
    pub fn inbound_queues(self) -> impl Iterator<Item = &'r QueueName> {
        let earlier = self.transferred_periods().rev().filter_map(|period| period.queue.as_ref());
        let listed = self.listed_queues.into_iter().flatten();
        let listed = listed.filter(move |queue| Some(*queue) != self.campaign_queue);
        let all = self.last_queue.into_iter().chain(earlier).chain(listed);
        // A conversation without a queue stores an empty name.
        all.filter(|queue| !queue.as_str().is_empty())
    }

    /// The queues to which the interaction was routed. Only these count for service levels, and for deciding whether it
    /// is shared between clients.
    pub fn routed_queues(self) -> impl Iterator<Item = &'r QueueName> {
        let exited = self.exits.iter().map(|exit| &exit.queue);
        self.inbound_queues().chain(exited).chain(self.reached_queue)
    }

    /// True if it was routed to a queue whose owner is not its client.
    pub fn is_shared(self, site: &Site) -> bool {
        self.routed_queues().any(|queue| site.client_of_queue(queue) != self.client)
    }

    /// The client for the part of the interaction handled in `queue`: the queue's owner, or else the interaction's own
    /// client.
    pub fn client_in(self, site: &'r Site, queue: Option<&QueueName>) -> Option<&'r ClientName> {
        queue.and_then(|queue| site.client_of_queue(queue)).or(self.client)
    }

    /// The agents who placed or answered it, or received it by transfer or conference; the latest last.
    pub fn agents(self) -> impl Iterator<Item = &'r AgentId> {
        let answered = self.answers().filter_map(|answer| answer.agent.as_ref());
        self.primary_agents().chain(answered)
    }

    pub fn has_agent(self, id: &str) -> bool {
        self.agents().any(|agent| agent.as_str() == id)
    }

    /// The queue on whose behalf an agent last handled the call. An agent who received the call by transfer is
    /// attributed to the transferor's queue.
    pub fn queue_of(self, agent: &AgentId) -> Option<&'r QueueName> {
        let answers = self.answers().rev();
        let mut earlier = answers.skip_while(|answer| answer.agent.as_ref() != Some(agent));
        earlier.find_map(|answer| answer.queue.as_ref()).or(self.campaign_queue)
    }

    /// True if an agent had placed or answered the call before `at`.
    pub(crate) fn joined_before(self, agent: &AgentId, at: TimeMs) -> bool {
        self.placed_by == Some(agent)
            || self.answers().any(|answer| answer.agent.as_ref() == Some(agent) && answer.at < at)
    }

    /// The agents named directly in the row, as opposed to those found in its statistics events.
    pub(crate) fn primary_agents(self) -> impl Iterator<Item = &'r AgentId> {
        let earlier = self.transferred_periods().filter_map(|period| period.agent.as_ref());
        let listed = self.listed_agents.into_iter().flatten();
        self.placed_by.into_iter().chain(earlier).chain(listed).chain(self.agent)
    }

    fn transferred_periods(self) -> impl DoubleEndedIterator<Item = &'r HandlingPeriod> {
        self.transfers.iter().filter_map(|transfer| transfer.period.as_ref())
    }

    fn answers(self) -> impl DoubleEndedIterator<Item = &'r CountedEvent> {
        self.counted.iter().filter(|counted| matches!(counted.event, StatsEvent::Answered { .. }))
    }
}

impl CallRow {
    pub fn attribution(&self) -> Attribution<'_> {
        let task = self.task.as_ref();
        let outage = self.outage.as_ref().filter(|_| self.queue_entry.is_none());
        Attribution {
            client: self.client.as_ref(),
            campaign: task.map(|task| &task.campaign),
            campaign_queue: task.and_then(|task| task.queue.as_ref()),
            last_queue: self.queue_entry.as_ref().map(|entry| &entry.queue),
            reached_queue: outage.and_then(|matched| matched.queue.as_ref()),
            placed_by: self.placed_by.as_ref(),
            agent: self.agent.as_ref(),
            transfers: &self.transfers,
            exits: &self.exits,
            counted: &self.counted,
            ..Attribution::default()
        }
    }

    /// The queue that is responsible for the call now. After a transfer to a non-agent, only the campaign's queue
    /// remains.
    pub fn current_queue(&self) -> Option<&QueueName> {
        let attribution = self.attribution();
        if self.queue_entry.is_some() || self.agent.is_some() {
            attribution.queue()
        } else {
            attribution.campaign_queue
        }
    }
}

impl CdrRow {
    pub fn attribution(&self) -> Attribution<'_> {
        let outbound = self.counted.iter().find(|counted| matches!(counted.event, StatsEvent::Outbound { .. }));
        let outage = self.outage.as_ref().filter(|_| self.queue.is_none());
        Attribution {
            client: self.client.as_ref(),
            campaign: self.task.as_ref().map(|task| &task.campaign),
            campaign_queue: self.campaign_queue.as_ref(),
            last_queue: self.queue.as_ref(),
            reached_queue: outage.and_then(|matched| matched.queue.as_ref()),
            placed_by: outbound.and_then(|counted| counted.agent.as_ref()),
            agent: self.agent.as_ref(),
            transfers: &self.transfers,
            exits: &self.exits,
            counted: &self.counted,
            ..Attribution::default()
        }
    }
}

impl RecordingRow {
    /// The recording's attribution. Its handling queues are those that can be heard in it.
    pub fn attribution(&self) -> Attribution<'_> {
        let last = self.queue.as_ref().filter(|_| self.queue != self.campaign_queue);
        Attribution {
            client: self.client.as_ref(),
            campaign_queue: self.campaign_queue.as_ref(),
            last_queue: last.filter(|queue| self.queues.contains(*queue)),
            reached_queue: last,
            listed_queues: Some(&self.queues),
            listed_agents: Some(&self.agents),
            ..Attribution::default()
        }
    }
}

impl ConversationRow {
    pub fn attribution(&self) -> Attribution<'_> {
        Attribution {
            client: self.client.as_ref(),
            campaign: self.campaign.as_ref(),
            last_queue: self.queues.get(&self.queue),
            listed_queues: Some(&self.queues),
            agent: self.agent.as_ref(),
            listed_agents: Some(&self.agents),
            ..Attribution::default()
        }
    }
}
