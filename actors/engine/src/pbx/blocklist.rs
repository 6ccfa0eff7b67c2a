//! The caller blocklist.
//!
//! Invariant: it never blocks an extension, an emergency call or a possible emergency callback.

use strowger_model::command::{Rejection, Reply};
use strowger_model::ids::{CallId, TenantId};
use strowger_model::limits;
use strowger_model::pbx::blocklist::BlockRow;

use crate::Engine;

impl Engine {
    pub(crate) fn count_blocked(&mut self, id: CallId, tenant: &TenantId, pattern: &str) {
        if let Some(entry) = self.state.blocklist.get_mut(&BlockRow::key_of(tenant, pattern)) {
            entry.calls += 1;
        }
        self.event("call.blocked", id, []);
    }

    pub(crate) fn block_callers(&mut self, entries: Vec<BlockRow>) -> Reply {
        let key = |entry: &BlockRow| BlockRow::key_of(&entry.tenant, &entry.pattern);
        let new = entries.iter().filter(|entry| !self.state.blocklist.contains_key(&key(entry)));
        if self.state.blocklist.len() + new.count() > limits::BLOCKLIST_ENTRIES {
            let reason = format!(
                "the blocklist is limited to {} entries; remove some, or use prefixes",
                limits::BLOCKLIST_ENTRIES
            );
            return Reply::Refused(Rejection::Conflict(reason));
        }
        for mut entry in entries {
            if let Some(existing) = self.state.blocklist.get(&key(&entry)) {
                entry.calls = existing.calls;
                entry.reason = entry.reason.or_else(|| existing.reason.clone());
            }
            self.state.blocklist.insert(entry);
        }
        Reply::Done
    }

    pub(crate) fn unblock_caller(&mut self, tenant: &TenantId, pattern: &str) -> Reply {
        match self.state.blocklist.remove(&BlockRow::key_of(tenant, pattern)) {
            Some(_) => Reply::Done,
            None => Reply::Refused(Rejection::NotFound("blocklist entry".into())),
        }
    }
}
