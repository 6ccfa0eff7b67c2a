//! Conditions: faults that a node reports about itself, so that every node shows the same alarms.
//!
//! A node reports its whole list, and only when the list has changed. The list is bounded and
//! begins anew when the node restarts. While the node is down its list stays, since it usually says
//! why.

use serde::{Deserialize, Serialize};
use strowger_types::named_enum;

use crate::limits;
use crate::time::TimeMs;

/// The code of a channel account that cannot send or receive.
pub const CONNECTOR_DOWN: &str = "SW0810";
/// The code of a node whose media threads are near their CPU limit.
pub const MEDIA_CPU: &str = "SW0725";
/// The key with which that condition holds back campaign calls. Older logs have another, and replay unchanged.
pub const MEDIA_CPU_KEY: &str = "media CPU";

named_enum! {
    /// How bad something is. Mildest first.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
    pub enum Severity {
        /// No call is affected yet.
        Warning = "warning",
        /// Somebody cannot call, or the next fault will have that effect.
        Critical = "critical",
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "Condition")]
pub struct NodeAlarm {
    /// Its code, such as `SW0107`; each has a page in `docs/errors`.
    pub code: String,
    /// The thing it is about, such as an address; tells conditions of one code apart.
    pub key: String,
    pub severity: Severity,
    /// The fault, in words.
    pub what: String,
    /// The next step for an operator.
    pub next: String,
    /// Since when: the log's time of the first entry that reported it.
    pub since: TimeMs,
}

impl NodeAlarm {
    /// True when both are about the same thing, whatever they say of it.
    pub fn has_same_key(&self, other: &Self) -> bool {
        self.code == other.code && self.key == other.key
    }

    /// The same with texts that are not longer than a row may hold.
    #[must_use]
    pub fn truncated(mut self) -> Self {
        for text in [&mut self.code, &mut self.key, &mut self.what, &mut self.next] {
            text.truncate(text.floor_char_boundary(limits::CONDITION_TEXT_BYTES));
        }
        self
    }
}
