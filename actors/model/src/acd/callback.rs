//! Callbacks: callers who have hung up but keep their queue position.
//!
//! A callback is routed like a waiting caller. The customer is dialled when an agent is available; each attempt is a
//! separate commit.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use smart_default::SmartDefault;

use super::saved_position::redial_number;
use super::waiting_line::QueuePriorityIndex;
use crate::breaker::dial::Refunds;
use crate::call::data::CallData;
use crate::call::{Caller, SkippedAgent};
use crate::collections::{remove_member, shrink};
use crate::ids::{AgentId, CallId, CustomerId, QueueName, RecordingId, TenantId};
use crate::time::TimeMs;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum CallbackState {
    /// Queued for an agent.
    Waiting,
    /// The customer is being dialled, while this agent is reserved.
    Dialling { call: CallId, agent: AgentId },
    /// The customer was not reached, and a retry is scheduled.
    #[serde(rename = "Resting")]
    RetryWait {
        /// When it rejoins the queue.
        until: TimeMs,
    },
    /// Ringing at this agent, before the customer is dialled.
    Offered {
        /// The call to the agent.
        call: CallId,
        agent: AgentId,
    },
    /// Its queue was removed, or no longer offers callbacks. It resumes if that is reverted.
    Suspended {
        /// When it expires.
        until: TimeMs,
    },
}

impl CallbackState {
    pub fn as_str(&self) -> &'static str {
        match self {
            Self::Waiting => "waiting",
            Self::Dialling { .. } => "dialling",
            Self::RetryWait { .. } => "resting",
            Self::Suspended { .. } => "suspended",
            Self::Offered { .. } => "offered",
        }
    }

    /// The call in progress, to the customer or the agent.
    pub fn call(&self) -> Option<CallId> {
        match self {
            Self::Dialling { call, .. } | Self::Offered { call, .. } => Some(*call),
            Self::Waiting | Self::RetryWait { .. } | Self::Suspended { .. } => None,
        }
    }

    /// The agent who is reserved or ringing.
    pub fn agent(&self) -> Option<&AgentId> {
        match self {
            Self::Dialling { agent, .. } | Self::Offered { agent, .. } => Some(agent),
            Self::Waiting | Self::RetryWait { .. } | Self::Suspended { .. } => None,
        }
    }
}

#[derive(Clone, Debug, SmartDefault, PartialEq, Eq, Serialize, Deserialize)]
pub struct CallbackRow {
    /// The requesting call, whose id also identifies the callback.
    pub id: CallId,
    pub tenant: TenantId,
    pub queue: QueueName,
    /// The caller to be dialled.
    pub from: Caller,
    /// The number that the customer dialled, which is presented as the callback's caller ID.
    pub to: String,
    /// The arrival order in the queue.
    pub order: u64,
    /// The start of the wait.
    pub since: TimeMs,
    /// The customer's contribution to the score, in addition to the queue weight and wait time.
    pub priority: i64,
    /// The relaxation step that the call had reached at hangup.
    pub step: usize,
    pub customer: Option<CustomerId>,
    /// When the callback was requested.
    #[serde(rename = "taken_at")]
    pub requested_at: TimeMs,
    /// Attempts started.
    pub attempts: u32,
    /// Agents who missed the agent-first offer. Cleared with each attempt.
    #[serde(rename = "passed_over")]
    pub skipped_agents: Vec<SkippedAgent>,
    #[default(CallbackState::Waiting)]
    pub state: CallbackState,
    /// The voicemail that the customer left in the queue's mailbox. It is played to the agent first.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub message: Option<RecordingId>,
    /// The customer's new call to the queue, made before an agent heard the voicemail. The callback is deferred until
    /// that call ends.
    #[serde(rename = "came_in", default, skip_serializing_if = "crate::encoding::is_default")]
    pub repeat_call: Option<CallId>,
    /// The customer reached an agent in that call. The voicemail is then still played, but the customer is dialled only
    /// if the agent confirms by DTMF.
    #[serde(rename = "has_talked", default, skip_serializing_if = "crate::encoding::is_default")]
    pub reached_agent: bool,
    /// The data of the original call.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub data: CallData,
    /// It was offered in outage mode, so its queue needs no callback settings.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub from_outage: bool,
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub refunds: Refunds,
}

/// The owner of a callback: tenant, queue, whether the caller is an authenticated extension, and the caller's number.
pub type CallbackOwnerKey = (TenantId, QueueName, bool, String);

/// The owner key of this caller. `None` if the caller has no number or is unauthenticated, since the caller ID could be
/// spoofed.
pub fn owner_key(tenant: &TenantId, queue: &QueueName, from: &Caller) -> Option<CallbackOwnerKey> {
    let is_extension = from.extension.is_some();
    let number = redial_number(from).filter(|_| is_extension || from.trunk.is_some())?;
    Some((tenant.clone(), queue.clone(), is_extension, number))
}

impl CallbackRow {
    /// A callback that waits for its first attempt.
    pub fn new(id: CallId, tenant: TenantId, queue: QueueName, from: Caller, to: String, requested_at: TimeMs) -> Self {
        Self { id, tenant, queue, from, to, order: id.0, since: requested_at, requested_at, ..Self::default() }
    }

    /// True while the callback is waiting for a retry or suspended, and so not queued for an agent. In that case its id
    /// may also belong to a live call, whose caller left a voicemail and then entered a queue.
    pub fn is_dormant(&self) -> bool {
        matches!(self.state, CallbackState::RetryWait { .. } | CallbackState::Suspended { .. })
    }

    fn owner(&self) -> Option<CallbackOwnerKey> {
        owner_key(&self.tenant, &self.queue, &self.from)
    }
}

/// Callbacks by queue and by owner. Derived from their rows.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct CallbackIndex {
    /// Queued callbacks, in arrival order.
    arrivals: BTreeMap<(TenantId, QueueName), BTreeSet<(u64, CallId)>>,
    /// Queued callbacks, in service order.
    priority_indexes: BTreeMap<(TenantId, QueueName), QueuePriorityIndex>,
    owners: BTreeMap<CallbackOwnerKey, CallId>,
}

impl CallbackIndex {
    pub fn from_rows<'r>(rows: impl Iterator<Item = &'r CallbackRow>) -> Self {
        let mut index = Self::default();
        rows.for_each(|row| index.upsert(row));
        index
    }

    pub fn upsert(&mut self, row: &CallbackRow) {
        if let Some(owner) = row.owner() {
            self.owners.insert(owner, row.id);
        }
        if row.is_dormant() {
            return self.dequeue(row);
        }
        let queue = (row.tenant.clone(), row.queue.clone());
        let line = self.priority_indexes.entry(queue.clone()).or_default();
        line.insert(row.priority, row.since, row.order);
        let arrivals = self.arrivals.entry(queue).or_default();
        arrivals.insert((row.order, row.id));
    }

    pub fn remove(&mut self, row: &CallbackRow) {
        if let Some(owner) = row.owner() {
            self.owners.remove(&owner);
        }
        self.dequeue(row);
    }

    fn dequeue(&mut self, row: &CallbackRow) {
        let queue = (row.tenant.clone(), row.queue.clone());
        remove_member(&mut self.arrivals, &queue, &(row.order, row.id));
        shrink(&mut self.priority_indexes, &queue, |line| {
            line.remove(row.priority, row.since, row.order);
            line.is_empty()
        });
    }

    pub fn by_owner(&self, owner: &CallbackOwnerKey) -> Option<CallId> {
        self.owners.get(owner).copied()
    }

    /// A queue's non-dormant callbacks, in arrival order.
    pub fn queued(&self, queue: &(TenantId, QueueName)) -> impl Iterator<Item = CallId> {
        let arrivals = self.arrivals.get(queue).into_iter().flatten();
        arrivals.map(|(_, id)| *id)
    }

    /// A queue's non-dormant callbacks, in service order.
    pub fn waiting_line(&self, queue: &(TenantId, QueueName)) -> Option<&QueuePriorityIndex> {
        self.priority_indexes.get(queue)
    }
}
