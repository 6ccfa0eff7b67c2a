//! Guests (unauthenticated callers) and failed logins.
//!
//! Guests can reach public numbers only. A rejected guest call leaves no CDR and no event. The receiving node checks
//! `State::guest_rejection` before proposing anything, so such a call does not create a log entry either. The same
//! applies to calls from another PBX that routes every number here first, including its own.
//!
//! Concurrent guest calls per source are limited cluster-wide. The receiving node checks that too; if calls arrive at
//! several nodes simultaneously, the commit rejects the excess.
//!
//! `queued_guests.rs` covers how guests wait in a queue, and `silent_guests.rs` covers when agents are rung for guests
//! who have sent no media.

use strowger_model::command::{FailedLogins, Reply};
use strowger_model::ids::NodeId;
use strowger_model::limits;
use strowger_model::operations::event::Value;

use crate::Engine;

impl Engine {
    /// Emits events for failed logins.
    pub(crate) fn logins_failed(&mut self, node: NodeId, failed: &[FailedLogins]) -> Reply {
        for logins in failed.iter().take(limits::FAILED_LOGINS_REPORTED) {
            let fields = [
                ("source", Value::from(logins.source.to_string())),
                ("account", logins.account.as_str().into()),
                ("count", logins.count.into()),
            ];
            self.event("login.failed", node, fields);
        }
        Reply::Done
    }
}
