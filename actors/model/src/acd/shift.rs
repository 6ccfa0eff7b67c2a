//! Agents' scheduled shifts. They are used only to compare actual activity with the schedule, and never affect routing.

use serde::{Deserialize, Serialize};

use crate::ids::{AgentId, TenantId};
use crate::keys::append;
use crate::time::TimeMs;

/// An agent's shifts that start on one day.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ShiftRow {
    pub tenant: TenantId,
    pub agent: AgentId,
    /// The local date, in days since 1970.
    pub day: u32,
    /// In order, without overlaps. A night shift's entries reach into the next day.
    pub entries: Vec<ShiftEntry>,
}

/// A part of a shift with one activity.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ShiftEntry {
    pub start: TimeMs,
    /// The exclusive end.
    pub end: TimeMs,
    /// `None` for taking calls.
    pub activity: Option<String>,
}

impl ShiftRow {
    /// The earliest day to retain for this retention cutoff. One extra day is kept, to cover night shifts and time
    /// zones.
    pub fn first_retained_day(cutoff: TimeMs) -> u64 {
        (cutoff.0 / crate::limits::DAY_MS).saturating_sub(1)
    }

    /// The prefix of a day's keys. The day comes first, so that retention finds the oldest rows.
    pub fn prefix(tenant: &TenantId, day: u32) -> Vec<u8> {
        let mut key = day.to_be_bytes().to_vec();
        key.extend_from_slice(tenant.as_str().as_bytes());
        key.push(0);
        key
    }

    pub fn key_of(tenant: &TenantId, agent: &AgentId, day: u32) -> Vec<u8> {
        append(Self::prefix(tenant, day), agent.as_str())
    }
}
