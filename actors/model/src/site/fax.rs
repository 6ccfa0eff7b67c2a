//! Fax lines.

use serde::{Deserialize, Serialize};
use smart_default::SmartDefault;

use super::{Script, Site, Target};
use crate::ids::QueueName;

/// A `[[fax]]` section.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, SmartDefault)]
pub struct FaxSpec {
    /// The queue to which inbound faxes are routed. It also determines the client and the access scope.
    pub queue: Option<QueueName>,
    /// The fax-to-email recipients.
    pub email: Vec<String>,
    pub caller_id: Option<String>,
    /// The header line of sent pages; empty for none.
    pub header: String,
    /// Whether T.38 is offered and accepted.
    #[default(true)]
    pub t38: bool,
    /// Concurrent calls in each direction.
    #[default(4)]
    pub channels: u32,
    /// Calls per outbound fax.
    #[default(3)]
    pub attempts: u32,
    /// The delay between attempts.
    #[default(300_000)]
    pub retry_ms: u64,
}

impl Site {
    /// The caller ID of a fax line: its configured caller ID, or else its number if that is an external one. If `None`,
    /// the trunk's caller ID rule applies.
    pub fn fax_caller_id(&self, line: &str) -> Option<&String> {
        let is_set = self.faxes.get(line)?.caller_id.is_some();
        self.fax_number(line).filter(|number| is_set || number.starts_with(['+', '0']))
    }

    /// The number of a fax line: its caller ID, or else the longest number that routes to it.
    pub fn fax_number(&self, line: &str) -> Option<&String> {
        self.faxes.get(line)?.caller_id.as_ref().or_else(|| {
            let target = Target::Script(Script::Fax(line.to_owned()));
            let numbers = self.numbers.iter().filter(|(_, spec)| spec.target == target);
            numbers.map(|(number, _)| number).max_by_key(|number| number.len())
        })
    }
}
