//! The failures injected by `--fail` and `--chaos`.

use std::fmt;

use strowger_model::ids::TrunkName;
use strowger_platform::operator_error::{OperatorError, code};

use crate::input::list;
use crate::time::{self, Clock};
use crate::traffic::Traffic;

#[derive(Clone, PartialEq, Eq)]
pub enum Component {
    Node(u8),
    /// The node runs on, but cannot reach the others.
    Partition(u8),
    SlowDisk(u8),
    Trunk(TrunkName),
}

impl fmt::Display for Component {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Node(node) => write!(out, "node:{node}"),
            Self::Partition(node) => write!(out, "partition:{node}"),
            Self::SlowDisk(node) => write!(out, "disk:{node}"),
            Self::Trunk(name) => write!(out, "trunk:{name}"),
        }
    }
}

#[derive(Clone)]
pub struct Failure {
    pub component: Component,
    pub from: u64,
    /// `None` if it does not recover.
    pub until: Option<u64>,
}

impl Failure {
    /// Reads `WHAT@TIME[+DURATION]`. A time of day is on the first day of the traffic.
    pub fn parse(
        text: &str,
        components: &[Component],
        traffic: &Traffic,
        clock: &Clock,
    ) -> Result<Self, OperatorError> {
        let invalid = |next: &str| OperatorError::new(code::USAGE, format!("invalid --fail \"{text}\""), next);
        let malformed = || invalid("use the site's local time, as in node:2@11:00 or trunk:NAME@2027-03-01T11:00+30m");
        let (name, when) = text.rsplit_once('@').ok_or_else(malformed)?;
        let names: Vec<String> = components.iter().map(Component::to_string).collect();
        let index = names.iter().position(|candidate| candidate == name);
        let index = index.ok_or_else(|| invalid(&format!("use one of {}", list(names.iter().map(String::as_str)))))?;
        let (when, length) = match when.split_once('+') {
            // Without a unit it could be a UTC offset.
            Some((_, length)) if !length.ends_with(char::is_alphabetic) => return Err(malformed()),
            Some((when, length)) => (when, Some(time::parse_seconds(length).map_err(invalid)?)),
            None => (when, None),
        };
        let from = clock.parse(when, clock.local(traffic.start).date()).ok_or_else(malformed)?;
        let until = length.map(|ms| from + ms);
        if from >= traffic.end || until.unwrap_or(from + time::DAY) <= traffic.start {
            return Err(invalid(&format!(
                "the calls arrive from {} to {}",
                clock.format(traffic.start),
                clock.format(traffic.end)
            )));
        }
        Ok(Self { component: components[index].clone(), from, until })
    }

    pub fn describe(&self, clock: &Clock) -> String {
        let until = self.until.map(|until| format!(" to {}", clock.format(until)));
        let state = match self.component {
            Component::Node(_) | Component::Trunk(_) => " down",
            Component::Partition(_) => "",
            Component::SlowDisk(_) => " slow",
        };
        format!("{}{state} from {}{}", self.component, clock.format(self.from), until.unwrap_or_default())
    }
}
