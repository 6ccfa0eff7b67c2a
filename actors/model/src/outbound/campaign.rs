//! Campaign runtime state: pause flag, statistics and the progress of the selection rule's customer scan.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::breaker::dial::DialHold;
use crate::ids::{CampaignName, CustomerId, TaskId, TenantId};
use crate::number::E164;
use crate::outbound::caller_id::CallerIdUsage;
use crate::outbound::compliance::DialerState;
use crate::outbound::import_journal::{LeadImport, LeadUndo};
use crate::outbound::response::{ResponseCounts, Throttle};
use crate::outbound::task::{Task, TaskState};
use crate::time::TimeMs;

/// A campaign's tasks by state. Finished tasks still count after retention has deleted their rows.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct TaskCounts {
    /// Not attempted yet.
    pub due: u64,
    /// Call in progress.
    pub dialling: u64,
    /// Waiting for a retry.
    #[serde(rename = "again")]
    pub retry: u64,
    /// Finished.
    pub done: u64,
    /// Closed as do-not-call.
    #[serde(rename = "never")]
    pub do_not_call: u64,
    /// Tasks in any state whose customer has spoken to an agent.
    pub reached: u64,
}

impl TaskCounts {
    fn counter_mut(&mut self, state: &TaskState) -> &mut u64 {
        match state {
            TaskState::Due | TaskState::Sending => &mut self.due,
            TaskState::Dialling { .. } => &mut self.dialling,
            TaskState::Retry => &mut self.retry,
            TaskState::Done => &mut self.done,
            TaskState::DoNotCall => &mut self.do_not_call,
        }
    }

    pub fn add(&mut self, task: &Task) {
        *self.counter_mut(&task.state) += 1;
        self.reached += u64::from(task.is_reached);
    }

    pub fn remove(&mut self, task: &Task) {
        let counter = self.counter_mut(&task.state);
        *counter = counter.saturating_sub(1);
        self.reached = self.reached.saturating_sub(u64::from(task.is_reached));
    }

    /// The number of open tasks.
    pub fn remaining(&self) -> u64 {
        self.due + self.dialling + self.retry
    }

    pub fn total(&self) -> u64 {
        self.remaining() + self.done + self.do_not_call
    }
}

/// A scan of all customers against the campaign's selection rule. One node runs it in batches, and another resumes it
/// after a failover.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
#[serde(rename = "Round")]
pub struct ListScan {
    #[serde(rename = "begun_at")]
    pub started_at: TimeMs,
    pub ended_at: Option<TimeMs>,
    /// The last customer scanned.
    pub after: Option<CustomerId>,
    #[serde(rename = "looked_at")]
    pub scanned: u64,
    #[serde(rename = "made")]
    pub created: u64,
    /// The rule's source text.
    pub rule: String,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct CampaignRow {
    pub tenant: TenantId,
    pub name: CampaignName,
    /// No tasks are assigned until it is resumed.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub is_paused: bool,
    /// Call blending has moved its agents to inbound calls.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub is_blended: bool,
    /// Its fair-share credit against campaigns with the same agents, in millionths of a call.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub credit: i64,
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub dialer: DialerState,
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub counts: TaskCounts,
    /// Day number of the last call.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub day: u32,
    /// Calls on that day.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub calls: u32,
    /// The latest customer scan, if any.
    #[serde(rename = "round", default, skip_serializing_if = "crate::encoding::is_default")]
    pub scan: Option<ListScan>,
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub responses: ResponseCounts,
    /// Its pacing, if it is agentless.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub throttle: Throttle,
    /// Why its last call could not start.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub hold: Option<DialHold>,
    /// An attempt cap was relaxed, and the capped tasks older than this one are yet to be released.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub cap_release: Option<TaskId>,
    /// The lead imports that can be undone, oldest first.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub imports: Vec<LeadImport>,
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub undo: Option<Box<LeadUndo>>,
    /// Its calls per number of its caller ID pool.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub caller_ids: BTreeMap<E164, CallerIdUsage>,
}

impl CampaignRow {
    pub fn new(tenant: TenantId, name: CampaignName) -> Self {
        Self { tenant, name, ..Self::default() }
    }

    /// The import that is being undone.
    pub fn undoing(&self) -> Option<&LeadImport> {
        self.undo.as_ref().filter(|undo| undo.is_running()).map(|undo| &undo.import)
    }

    pub fn calls_on(&self, day: u32) -> u32 {
        if self.day == day { self.calls } else { 0 }
    }

    pub fn count_call(&mut self, day: u32) {
        (self.day, self.calls) = (day, self.calls_on(day).saturating_add(1));
    }

    /// Reverts [`Self::count_call`] when the customer was not dialled after all.
    pub fn decrement_calls(&mut self, day: u32) {
        if self.day == day {
            self.calls = self.calls.saturating_sub(1);
        }
    }
}
