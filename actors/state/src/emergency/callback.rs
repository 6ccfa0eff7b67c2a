//! Recognises a PSAP's callback to a recent emergency caller.

use strowger_model::ids::{Extension, TenantKey};
use strowger_model::limits;
use strowger_model::security::usage::UsageRow;
use strowger_model::site::Site;
use strowger_model::time::TimeMs;

use crate::State;

impl State {
    pub fn awaits_emergency_callback(&self, key: &TenantKey<Extension>) -> bool {
        let called_at = self.usage.get(key).and_then(|row| row.emergency_at);
        let called_ms = called_at.map(|at| self.meta.now.since(at));
        called_ms.is_some_and(|ms| ms < limits::EMERGENCY_CALLBACK_WINDOW_MS)
            || self.emergency_calls_of(key).next().is_some()
    }

    /// The extensions that an emergency service may call back at `now`.
    pub fn recent_emergency_callers(&self, now: TimeMs) -> impl Iterator<Item = &UsageRow> {
        let is_recent = move |at: TimeMs| now.since(at) < limits::EMERGENCY_CALLBACK_WINDOW_MS;
        self.usage.values().filter(move |row| row.emergency_at.is_some_and(is_recent))
    }

    /// True if any inbound call that arrives at this time may be an emergency callback. The service's number is
    /// unknown, and it may dial the main number.
    pub fn expects_emergency_callback(&self, at: TimeMs) -> bool {
        let is_recent = |ended: TimeMs| at.since(ended) < limits::EMERGENCY_CALLBACK_WINDOW_MS;
        !self.emergencies.is_empty()
            || self.meta.relayed_emergency_at.is_some_and(is_recent)
            || self.recent_emergency_callers(at).next().is_some()
    }

    /// The latest emergency caller that presented this emergency caller ID, while it awaits a callback.
    pub fn emergency_caller_at(&self, site: &Site, number: &str, now: TimeMs) -> Option<&UsageRow> {
        let presented = |row: &&UsageRow| {
            let caller_id = site.emergency_caller_id(&row.extension);
            row.tenant == site.tenant
                && caller_id.is_some_and(|caller_id| {
                    let caller_id = site.normalize_number(caller_id);
                    caller_id == site.normalize_number(number) || caller_id.strip_prefix('+') == Some(number)
                })
        };
        self.recent_emergency_callers(now).filter(presented).max_by_key(|row| row.emergency_at)
    }
}
