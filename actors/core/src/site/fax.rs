//! Fax lines.

use serde::{Deserialize, Serialize};

use super::{Script, Site, Target};
use crate::ids::QueueName;

/// A `[[fax]]` section.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FaxSpec {
    /// The queue that gets received faxes. It also decides the client and the access scope.
    pub queue: Option<QueueName>,
    /// The addresses that get received faxes.
    pub email: Vec<String>,
    /// The outbound caller ID.
    pub caller_id: Option<String>,
    /// The header line of sent pages; empty for none.
    pub header: String,
    /// Whether T.38 is offered and accepted.
    pub t38: bool,
    /// Concurrent calls in each direction.
    pub channels: u32,
    /// Calls per outbound fax.
    pub attempts: u32,
    /// The pause between them.
    pub retry_ms: u64,
}

impl Default for FaxSpec {
    fn default() -> Self {
        Self {
            queue: None,
            email: Vec::new(),
            caller_id: None,
            header: String::new(),
            t38: true,
            channels: 4,
            attempts: 3,
            retry_ms: 300_000,
        }
    }
}

impl Site {
    /// The line's number if it is a public one. The trunk's caller ID rule applies to any other.
    pub(crate) fn fax_caller_id(&self, line: &str) -> Option<&String> {
        let is_set = self.faxes.get(line)?.caller_id.is_some();
        self.fax_number(line)
            .filter(|number| is_set || number.starts_with(['+', '0']))
    }

    /// The number of a fax line: its caller ID, or else the longest number that leads to it.
    pub fn fax_number(&self, line: &str) -> Option<&String> {
        self.faxes.get(line)?.caller_id.as_ref().or_else(|| {
            let target = Target::Script(Script::Fax(line.to_owned()));
            let numbers = self
                .numbers
                .iter()
                .filter(|(_, spec)| spec.target == target);
            numbers
                .map(|(number, _)| number)
                .max_by_key(|number| number.len())
        })
    }
}
