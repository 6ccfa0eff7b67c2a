//! Strangers: callers who have not proved who they are, and guesses at passwords.
//!
//! Strangers reach public numbers only. A call that would be refused leaves no record and no event.
//! The node that got it asks `State::guest_rejection` before it proposes anything, so that such a call
//! costs no entry of the log either. The same holds for another exchange that asks here first for
//! every number, also for those that it has itself.
//!
//! From one source only few of them call at once, over all nodes. The node that gets a call asks for that too; of
//! calls that come to several nodes in the same moment, the commit refuses those that are too many.
//!
//! `queued_strangers.rs` says how strangers wait in a queue, and `silent_strangers.rs` when agents are rung for those
//! from whom nothing has come.

use strowger_model::command::{FailedLogins, Reply};
use strowger_model::ids::NodeId;
use strowger_model::limits;
use strowger_model::operations::event::Value;

use crate::Engine;

impl Engine {
    /// Notes guesses at passwords in events.
    pub(crate) fn logins_failed(&mut self, node: NodeId, failed: &[FailedLogins]) -> Reply {
        for one in failed.iter().take(limits::FAILED_LOGINS_TOLD) {
            let fields = [
                ("source", Value::from(one.source.to_string())),
                ("account", one.account.as_str().into()),
                ("count", one.count.into()),
            ];
            self.event("login.failed", node, fields);
        }
        Reply::Done
    }
}
