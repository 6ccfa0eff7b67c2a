//! Campaigns at work: whether they are paused, their figures, and how far their rules have looked at customers.

use serde::{Deserialize, Serialize};

use crate::breaker::dial::DialHold;
use crate::ids::{CampaignName, CustomerId, TaskId, TenantId};
use crate::outbound::compliance::DialerState;
use crate::outbound::response::{ResponseCounts, Throttle};
use crate::outbound::task::{Task, TaskState};
use crate::time::TimeMs;

/// The tasks of a campaign by their present states. Ended ones count on when their rows are deleted by age.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct TaskCounts {
    /// Nobody has called yet.
    pub due: u64,
    /// An agent is calling.
    pub dialling: u64,
    /// Somebody will call again.
    pub again: u64,
    /// Nobody will call again.
    pub done: u64,
    /// The customer does not want to be called.
    pub never: u64,
    /// Tasks in any of these states in which an agent has talked with the customer.
    pub reached: u64,
}

impl TaskCounts {
    fn of_state(&mut self, state: &TaskState) -> &mut u64 {
        match state {
            TaskState::Due | TaskState::Sending => &mut self.due,
            TaskState::Dialling { .. } => &mut self.dialling,
            TaskState::Again => &mut self.again,
            TaskState::Done => &mut self.done,
            TaskState::Never => &mut self.never,
        }
    }

    pub fn add(&mut self, task: &Task) {
        *self.of_state(&task.state) += 1;
        self.reached += u64::from(task.is_reached);
    }

    pub fn remove(&mut self, task: &Task) {
        let state = self.of_state(&task.state);
        *state = state.saturating_sub(1);
        self.reached = self.reached.saturating_sub(u64::from(task.is_reached));
    }

    /// Tasks that are open.
    pub fn remaining(&self) -> u64 {
        self.due + self.dialling + self.again
    }

    pub fn total(&self) -> u64 {
        self.remaining() + self.done + self.never
    }
}

/// A look at all customers for those who are to be called. A node works it out in portions, and another one goes
/// on with it if that node dies.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
#[serde(rename = "Round")]
pub struct ListScan {
    pub begun_at: TimeMs,
    pub ended_at: Option<TimeMs>,
    /// The last customer who was looked at.
    pub after: Option<CustomerId>,
    /// Customers looked at so far.
    pub looked_at: u64,
    pub made: u64,
    /// The rule, as its text.
    pub rule: String,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct CampaignRow {
    pub tenant: TenantId,
    pub name: CampaignName,
    /// Nobody gets its tasks until somebody resumes it.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub is_paused: bool,
    /// The agents of its queue have left it for inbound calls.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub is_blended: bool,
    /// The calls that campaigns with the same agents owe it, in millionths.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub credit: i64,
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub dialer: DialerState,
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub counts: TaskCounts,
    /// The day of the last call, as a number that rises.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub day: u32,
    /// Calls on that day.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub calls: u32,
    /// The last look at all customers; `None` if there was none.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub round: Option<ListScan>,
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
}

impl CampaignRow {
    pub fn new(tenant: TenantId, name: CampaignName) -> Self {
        Self { tenant, name, ..Self::default() }
    }

    pub fn calls_on(&self, day: u32) -> u32 {
        if self.day == day { self.calls } else { 0 }
    }

    pub fn count_call(&mut self, day: u32) {
        (self.day, self.calls) = (day, self.calls_on(day).saturating_add(1));
    }

    /// Counts a call of this day no more, because the customer was not dialled.
    pub fn uncount_call(&mut self, day: u32) {
        if self.day == day {
            self.calls = self.calls.saturating_sub(1);
        }
    }
}
