//! Extensions in queues: one of them has a few places there, so that somebody with a stolen password keeps neither
//! customers waiting nor agents busy.
//!
//! Those who are served by an agent of a queue count as well. A fixed device may be another exchange with many callers
//! behind it, and has no such bound.

use crate::call::{CallRow, Cause};
use crate::ids::{CallId, Extension};
use crate::limits;
use crate::state::{State, TenantKey};

impl Cause {
    /// The extension has as many calls in queues as it may (Q.850: service or option not available).
    pub const QUEUED: Self = Self {
        status: 403,
        q850: 63,
    };
}

impl State {
    /// True if an extension has as many calls in queues as it may, `but` for one.
    pub(crate) fn is_at_queued_call_limit(
        &self,
        key: &TenantKey<Extension>,
        but: Option<CallId>,
    ) -> bool {
        let is_own = |call: &&CallRow| {
            let is_served = call.visit.is_some() && !call.is_over() && Some(call.id) != but;
            is_served && self.served_party(call).extension.as_ref() == Some(&key.1)
        };
        let calls = self.occupied.get(key).into_iter().flatten();
        let calls = calls.filter_map(|call| self.calls.get(call));
        !self.is_fixed_device(key) && calls.filter(is_own).count() >= limits::QUEUED_PER_EXTENSION
    }

    /// The same for the party of a call that is led to a queue.
    pub(crate) fn exceeds_queued_call_limit(&self, id: CallId) -> bool {
        let call = self.calls.get(&id);
        let party = call.and_then(|call| {
            let extension = self.served_party(call).extension?;
            Some((call.tenant.clone(), extension))
        });
        party.is_some_and(|key| self.is_at_queued_call_limit(&key, Some(id)))
    }
}
