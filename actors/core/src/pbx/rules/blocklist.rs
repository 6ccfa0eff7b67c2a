//! Changes and checks the caller blocklist.
//!
//! Invariant: it rejects no extension, no emergency call and no possible emergency callback.

use crate::call::Caller;
use crate::ids::{CallId, TenantId};
use crate::limits;
use crate::pbx::blocklist::{BlockRow, patterns_of};
use crate::pbx::dial_plan::emergency_service;
use crate::site::Site;
use crate::state::State;
use crate::state::command::{Rejection, Reply};
use crate::time::TimeMs;

impl State {
    /// The entry that rejects a call at this time.
    pub fn blocked_by(
        &self,
        site: &Site,
        (from, to): (&Caller, &str),
        at: TimeMs,
    ) -> Option<&BlockRow> {
        if self.blocklist.is_empty() || from.extension.is_some() {
            return None;
        }
        let patterns = patterns_of(site, from);
        let entry = patterns
            .iter()
            .find_map(|pattern| self.blocklist.get(&BlockRow::key_of(&site.tenant, pattern)))?;
        let is_exempt = emergency_service(site, to).is_some()
            || from.trunk.is_some() && self.expects_emergency_callback(at);
        (!is_exempt).then_some(entry)
    }

    pub(crate) fn count_blocked(&mut self, id: CallId, tenant: &TenantId, pattern: &str) {
        if let Some(entry) = self.blocklist.get_mut(&BlockRow::key_of(tenant, pattern)) {
            entry.calls += 1;
        }
        self.event("call.blocked", id, []);
    }

    pub(crate) fn block_callers(&mut self, entries: Vec<BlockRow>) -> Reply {
        let key = |entry: &BlockRow| BlockRow::key_of(&entry.tenant, &entry.pattern);
        let new = entries
            .iter()
            .filter(|entry| !self.blocklist.contains_key(&key(entry)));
        if self.blocklist.len() + new.count() > limits::BLOCKLIST_ENTRIES {
            let why = format!(
                "the blocklist is limited to {} entries; remove some, or use prefixes",
                limits::BLOCKLIST_ENTRIES
            );
            return Reply::Refused(Rejection::Conflict(why));
        }
        for mut entry in entries {
            if let Some(known) = self.blocklist.get(&key(&entry)) {
                entry.calls = known.calls;
                entry.reason = entry.reason.or_else(|| known.reason.clone());
            }
            self.blocklist.insert(entry);
        }
        Reply::Done
    }

    pub(crate) fn unblock_caller(&mut self, tenant: &TenantId, pattern: &str) -> Reply {
        match self.blocklist.remove(&BlockRow::key_of(tenant, pattern)) {
            Some(_) => Reply::Done,
            None => Reply::Refused(Rejection::NotFound("blocklist entry".into())),
        }
    }
}
