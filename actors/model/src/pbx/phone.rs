//! Unreachable phones: registered or static phones that do not respond to OPTIONS or INVITE.
//!
//! Only changes in reachability are committed to the log, and only unreachable phones have a row.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::ids::{AgentId, Extension, TenantId};
use crate::time::TimeMs;

/// Identifies a monitored phone by its site file entry.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum PhoneName {
    Extension(Extension),
    /// An agent's static device.
    Agent(AgentId),
}

impl fmt::Display for PhoneName {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Extension(extension) => write!(out, "extension {extension}"),
            Self::Agent(agent) => write!(out, "agent {agent}"),
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "FailingRow")]
pub struct UnreachablePhoneRow {
    pub tenant: TenantId,
    pub phone: PhoneName,
    /// The last SIP response status; 408 if there was no response.
    pub status: u16,
    pub since: TimeMs,
}

impl UnreachablePhoneRow {
    pub fn reason(&self) -> String {
        match self.status {
            408 => String::from("phone does not answer"),
            status => format!("phone answers {status}"),
        }
    }
}
