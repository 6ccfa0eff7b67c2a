//! Circuit breakers for trunks and voice bots, and outbound pacing.
//!
//! A breaker blocks only automatic calls: campaigns, callbacks and faxes. Consecutive failures are tracked in the order
//! in which the calls were dialled, not the order of their results, because rejections arrive seconds earlier than
//! answers.

mod calls;
pub mod classify;
pub mod dial;

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::ids::{CallId, LegId, ListId, TaskId, TenantId, TrunkName};
use crate::limits;
use crate::time::TimeMs;

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum CallProvider {
    Trunk(TrunkName),
    Bot(String),
}

impl fmt::Display for CallProvider {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Trunk(name) => write!(out, "trunk {name}"),
            Self::Bot(name) => write!(out, "bot {name}"),
        }
    }
}

/// The breaker of a provider that has failed or is paced.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct BreakerRow {
    pub tenant: TenantId,
    pub provider: CallProvider,
    pub open: Option<OpenBreaker>,
    /// The items that have failed since the last accepted leg, in dial order.
    pub streak: Vec<FailedItem>,
    /// The last answer and the callee results since, in dial order.
    pub results: Vec<CalleeResult>,
    /// The newest accepted leg, and when it was dialled.
    pub accepted: Option<(LegId, TimeMs)>,
    /// The newest leg that failed during an outage.
    pub outage_leg: Option<LegId>,
    /// The beginning of slow start.
    pub closed_at: Option<TimeMs>,
    /// Recent outbound legs.
    pub dialled: Vec<TimeMs>,
    /// Recent admissions. An admitted call may ring its agent before it dials.
    pub admitted: Vec<TimeMs>,
}

/// The state of an open breaker, which lasts until the provider recovers.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct OpenBreaker {
    pub since: TimeMs,
    /// The last failure, without personal data.
    pub reason: String,
    /// The earliest time of the next probe call. Bots are probed on the leader's own timer.
    pub probe_at: TimeMs,
    /// Failed probe calls of a trunk, or trial calls of a bot.
    pub probes: u32,
    /// A bot accepted its sessions but stayed silent, so only audio proves its recovery.
    pub needs_audio: bool,
    /// A bot has passed a probe, and gets one trial call at a time.
    pub is_half_open: bool,
    /// The SIP status, if a run of identical callee failures opened the trunk's breaker. Only a call with a different
    /// result closes it.
    pub run_status: Option<u16>,
    /// Set while the run consists of one lead list's invalid numbers. Only that list is held.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub list: Option<ListId>,
}

/// An answer, or a failure that seems to be the callee's.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CalleeResult {
    pub leg: LegId,
    /// `None` for an answer.
    pub status: Option<u16>,
    /// The attempt to refund if the breaker opens.
    pub charged: Option<(TaskId, CallId)>,
    /// The lead list, if the number was invalid.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub list: Option<ListId>,
}

/// A task, callback or fax in the current run of consecutive failures.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FailedItem {
    pub item: u64,
    /// Its last leg.
    pub leg: LegId,
    /// How many of its failures were definitely caused by the provider.
    #[serde(rename = "certain")]
    pub provider_faults: usize,
    /// It also failed before the provider accepted another call.
    pub is_suspect: bool,
    /// It failed after a 180, or after the bot's first response.
    pub is_late: bool,
    /// The attempt to refund if the breaker opens.
    pub charged: Option<(TaskId, CallId)>,
}

impl OpenBreaker {
    /// Schedules a trunk's next probe after a failed one.
    pub fn back_off(&mut self, now: TimeMs) {
        self.probes = self.probes.saturating_add(1);
        let outage_scaled_ms = (now.since(self.since) / 10).min(limits::PROBE_DELAY_MAX_MS);
        self.probe_at = now.plus(limits::PROBE_BACKOFF.delay_ms(self.probes).max(outage_scaled_ms));
    }
}

impl BreakerRow {
    pub fn new(tenant: TenantId, provider: CallProvider) -> Self {
        Self {
            tenant,
            provider,
            open: None,
            streak: Vec::new(),
            results: Vec::new(),
            accepted: None,
            outage_leg: None,
            closed_at: None,
            dialled: Vec::new(),
            admitted: Vec::new(),
        }
    }

    pub fn add_failure(&mut self, mut failed: FailedItem) {
        if let Some(index) = self.streak.iter().position(|item| item.item == failed.item) {
            failed.provider_faults += self.streak.remove(index).provider_faults;
        }
        if self.streak.len() >= limits::BREAKER_STREAK {
            self.streak.remove(0);
        }
        let index = self.streak.partition_point(|item| item.leg < failed.leg);
        self.streak.insert(index, failed);
    }

    /// True if a 180 response, or a bot's first response, is enough to clear the failure streak, because none of the
    /// failed calls got that far.
    pub fn is_cleared_by_progress(&self) -> bool {
        !self.streak.is_empty() && self.streak.iter().all(|item| !item.is_late) && self.run_status().is_none()
    }

    pub fn run_status(&self) -> Option<u16> {
        self.open.as_ref()?.run_status
    }

    /// The first and last leg of the newest failures, if they suffice to open the breaker.
    pub fn tripping_legs(&self) -> Option<(LegId, LegId)> {
        let mut failures = 0;
        let first = self.streak.iter().rfind(|item| {
            failures += item.provider_faults.max(1);
            failures >= limits::BREAKER_FAILURES
        })?;
        Some((first.leg, self.streak.last()?.leg))
    }

    /// The calls per window that `cps_out` and slow start allow; `None` = unlimited.
    pub fn automatic_rate(&self, cps_out: Option<u32>, now: TimeMs) -> Option<u32> {
        let step = self.closed_at.map(|at| now.since(at) / limits::SLOW_START_STEP_MS);
        let slow = step.filter(|step| *step < limits::SLOW_START_STEPS).map(|step| 1_u32 << step);
        slow.into_iter().chain(cps_out).min()
    }
}

/// The time at which a sliding rate-limit window next has a free slot; `None` if one is free now.
pub fn next_slot(window: &[TimeMs], rate: Option<u32>, now: TimeMs) -> Option<TimeMs> {
    let oldest = window.get(window.len().checked_sub(rate? as usize)?)?;
    Some(oldest.plus(limits::CPS_OUT_WINDOW_MS)).filter(|slot| *slot > now)
}

pub fn take_slot(window: &mut Vec<TimeMs>, at: TimeMs, now: TimeMs) {
    window.retain(|slot| now.since(*slot) < limits::CPS_OUT_WINDOW_MS);
    window.insert(window.partition_point(|slot| *slot <= at), at);
}
