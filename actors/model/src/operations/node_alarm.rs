//! Alarms that a node reports about itself, replicated so that every node shows the same list.
//!
//! A node reports its whole list, and only when it has changed. The list is bounded and is reset when the node
//! restarts. It is retained while the node is down, since it usually explains the outage.

use serde::{Deserialize, Serialize};
use strowger_types::named_enum;

use crate::limits;
use crate::time::TimeMs;

/// The alarm code for a channel account that cannot send or receive.
pub const CONNECTOR_DOWN: &str = "SW0810";
/// The alarm code for a node whose media threads are near their CPU limit.
pub const MEDIA_CPU: &str = "SW0725";
/// The alarm key that throttles campaign calls. Older logs use a different key, so they replay unchanged.
pub const MEDIA_CPU_KEY: &str = "media CPU";

named_enum! {
    /// Alarm severity, in ascending order.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
    pub enum Severity {
        /// No call is affected yet.
        Warning = "warning",
        /// Calls are affected, or will be after one more failure.
        Critical = "critical",
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "Condition")]
pub struct NodeAlarm {
    /// The error code, such as `SW0107`; each has a page in `docs/errors`.
    pub code: String,
    /// The subject, such as an address. Distinguishes alarms with the same code.
    pub key: String,
    pub severity: Severity,
    /// A description of the problem.
    pub what: String,
    /// The next step for an operator.
    pub next: String,
    /// Log time of the first entry that reported the alarm.
    pub since: TimeMs,
}

impl NodeAlarm {
    /// True if both have the same code and subject, regardless of their text.
    pub fn has_same_key(&self, other: &Self) -> bool {
        self.code == other.code && self.key == other.key
    }

    /// Truncates all texts to the stored length.
    #[must_use]
    pub fn truncated(mut self) -> Self {
        for text in [&mut self.code, &mut self.key, &mut self.what, &mut self.next] {
            text.truncate(text.floor_char_boundary(limits::ALARM_TEXT_BYTES));
        }
        self
    }
}
