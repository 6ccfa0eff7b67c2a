//! Callbacks: callers who have hung up and keep their place in a queue.
//!
//! A callback takes part in the distribution like a caller, at the place its caller had. When
//! an agent is free for it the customer is dialled; each attempt is a commit of its own.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use smart_default::SmartDefault;

use super::saved_position::redial_number;
use super::waiting_line::WaitingLine;
use crate::breaker::dial::Refunds;
use crate::call::data::CallData;
use crate::call::{Caller, SkippedAgent};
use crate::collections::{remove_member, shrink};
use crate::ids::{AgentId, CallId, CustomerId, QueueName, RecordingId, TenantId};
use crate::time::TimeMs;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum CallbackState {
    /// Its turn has not come.
    Waiting,
    /// The customer is dialled, and this agent is kept free meanwhile.
    Dialling { call: CallId, agent: AgentId },
    /// The customer was not reached, and is not dialled again before this time.
    Resting {
        /// When it waits again.
        until: TimeMs,
    },
    /// This agent is rung, before the customer is dialled.
    Offered {
        /// The call that rings there.
        call: CallId,
        agent: AgentId,
    },
    /// Its queue was removed, or offers no callbacks any more. It resumes if that is undone.
    Suspended {
        /// When it is given up.
        until: TimeMs,
    },
}

impl CallbackState {
    pub fn as_str(&self) -> &'static str {
        match self {
            Self::Waiting => "waiting",
            Self::Dialling { .. } => "dialling",
            Self::Resting { .. } => "resting",
            Self::Suspended { .. } => "suspended",
            Self::Offered { .. } => "offered",
        }
    }

    /// The attempt under way, or the call that rings at an agent.
    pub fn call(&self) -> Option<CallId> {
        match self {
            Self::Dialling { call, .. } | Self::Offered { call, .. } => Some(*call),
            Self::Waiting | Self::Resting { .. } | Self::Suspended { .. } => None,
        }
    }

    /// The agent who is kept for it, or asked.
    pub fn agent(&self) -> Option<&AgentId> {
        match self {
            Self::Dialling { agent, .. } | Self::Offered { agent, .. } => Some(agent),
            Self::Waiting | Self::Resting { .. } | Self::Suspended { .. } => None,
        }
    }
}

#[derive(Clone, Debug, SmartDefault, PartialEq, Eq, Serialize, Deserialize)]
pub struct CallbackRow {
    /// The call in which the caller asked for it. Its id names the callback.
    pub id: CallId,
    pub tenant: TenantId,
    pub queue: QueueName,
    /// The caller to be dialled.
    pub from: Caller,
    /// The number the customer had dialled. The customer's phone shows it when it rings.
    pub to: String,
    /// The customer's place in the queue.
    pub order: u64,
    /// From when on the wait counts.
    pub since: TimeMs,
    /// The customer's part of the score, beside the queue's weight and the wait.
    pub priority: i64,
    /// Steps of the queue's rule that had passed when the customer hung up.
    pub step: usize,
    pub customer: Option<CustomerId>,
    /// When the customer asked for it.
    pub taken_at: TimeMs,
    /// Attempts begun.
    pub attempts: u32,
    /// Agents who did not take it when they were rung first. The list begins anew with each
    /// attempt.
    pub passed_over: Vec<SkippedAgent>,
    #[default(CallbackState::Waiting)]
    pub state: CallbackState,
    /// The message that the customer has left in the mailbox of the queue. The agent hears it first.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub message: Option<RecordingId>,
    /// The call in which the customer came to the queue before an agent had heard the message. The callback
    /// rests until that is over.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub came_in: Option<CallId>,
    /// True if the customer has talked with an agent in that call. Then the agent only hears the message, and
    /// the customer is dialled if the agent presses a key.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub has_talked: bool,
    /// The data of the original call.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub data: CallData,
    /// It was offered in outage mode, so its queue needs no callback settings.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub from_outage: bool,
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub refunds: Refunds,
}

/// The owner of a callback: tenant, queue, whether the caller has proved an extension, and the
/// number the caller calls from.
pub type CallbackOwnerKey = (TenantId, QueueName, bool, String);

/// The owner that this caller would be. `None` for a caller who cannot have a callback: one without
/// a number, or whose number is not proved, since anybody may claim any number.
pub fn owner_key(tenant: &TenantId, queue: &QueueName, from: &Caller) -> Option<CallbackOwnerKey> {
    let proved = from.extension.is_some();
    let number = redial_number(from).filter(|_| proved || from.trunk.is_some())?;
    Some((tenant.clone(), queue.clone(), proved, number))
}

impl CallbackRow {
    /// A callback that waits for its first attempt.
    pub fn new(id: CallId, tenant: TenantId, queue: QueueName, from: Caller, to: String, taken_at: TimeMs) -> Self {
        Self { id, tenant, queue, from, to, order: id.0, since: taken_at, taken_at, ..Self::default() }
    }

    /// True while it seeks no agent. Its id may then stand for the caller who has left a message, and waits in
    /// a queue in the same call.
    pub fn is_dormant(&self) -> bool {
        matches!(self.state, CallbackState::Resting { .. } | CallbackState::Suspended { .. })
    }

    fn owner(&self) -> Option<CallbackOwnerKey> {
        owner_key(&self.tenant, &self.queue, &self.from)
    }
}

/// Callbacks by queue and by owner. Derived from their rows.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct CallbackIndex {
    /// Callbacks that do not rest, by place.
    turns: BTreeMap<(TenantId, QueueName), BTreeSet<(u64, CallId)>>,
    /// The same, in the order of service.
    lines: BTreeMap<(TenantId, QueueName), WaitingLine>,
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
            return self.drop_turn(row);
        }
        let queue = (row.tenant.clone(), row.queue.clone());
        let line = self.lines.entry(queue.clone()).or_default();
        line.insert(row.priority, row.since, row.order);
        let turns = self.turns.entry(queue).or_default();
        turns.insert((row.order, row.id));
    }

    pub fn remove(&mut self, row: &CallbackRow) {
        if let Some(owner) = row.owner() {
            self.owners.remove(&owner);
        }
        self.drop_turn(row);
    }

    fn drop_turn(&mut self, row: &CallbackRow) {
        let queue = (row.tenant.clone(), row.queue.clone());
        remove_member(&mut self.turns, &queue, &(row.order, row.id));
        shrink(&mut self.lines, &queue, |line| {
            line.remove(row.priority, row.since, row.order);
            line.is_empty()
        });
    }

    pub fn by_owner(&self, owner: &CallbackOwnerKey) -> Option<CallId> {
        self.owners.get(owner).copied()
    }

    /// Callbacks of a queue that do not rest, by place.
    pub fn queued(&self, queue: &(TenantId, QueueName)) -> impl Iterator<Item = CallId> {
        let turns = self.turns.get(queue).into_iter().flatten();
        turns.map(|(_, id)| *id)
    }

    /// Callbacks of a queue that do not rest, in the order of service.
    pub fn waiting_line(&self, queue: &(TenantId, QueueName)) -> Option<&WaitingLine> {
        self.lines.get(queue)
    }
}
