//! An extension has called an emergency service. The service may call back, for an hour: then the phones of the
//! extension ring whatever it has set, and no mailbox takes the call. [`emergency`](super::preemption) dials these
//! calls.

use crate::call::Emergency;
use crate::call::stage::Stage;
use crate::ids::{CallId, Extension};
use crate::limits;
use crate::operations::event::Value;
use crate::security::usage::UsageRow;
use crate::site::Site;
use crate::state::{Deadline, State, TenantKey};
use crate::time::TimeMs;

impl State {
    /// A call to an emergency service begins.
    pub(crate) fn begin_emergency(&mut self, id: CallId, number: String) {
        let until = self.meta.now.plus(limits::EMERGENCY_RING_MS);
        let fields = [("service", Value::from(number.as_str()))];
        self.event("call.emergency", id, fields);
        if let Some(key) = self.extension_of_caller(id) {
            self.open_emergency_window(&key);
        }
        if let Some(call) = self.calls.get_mut(&id) {
            call.stage = Stage::ringing(until);
            call.emergency = Some(Emergency {
                number,
                cleared_at: None,
                again_at: TimeMs::default(),
            });
        }
        self.emergencies.insert(id);
        self.undialled.insert(id);
        self.set_deadline(until, Deadline::Call(id));
        if let Some(key) = self.extension_of_caller(id) {
            self.check_emergency_usage(&key);
        }
    }

    /// The extension from which a call comes.
    fn extension_of_caller(&self, id: CallId) -> Option<TenantKey<Extension>> {
        let call = self.calls.get(&id)?;
        Some((call.tenant.clone(), call.from.extension.clone()?))
    }

    /// The emergency service may call back: the phones of the caller ring then, whatever was set.
    pub(crate) fn open_emergency_window(&mut self, key: &TenantKey<Extension>) {
        if let Some(mut row) = self.forwarding.get(key).cloned() {
            (row.do_not_disturb, row.always, row.busy) = (false, None, None);
            self.store_forwarding(row);
        }
        let now = self.meta.now;
        let new = || UsageRow::new(key.0.clone(), key.1.clone(), now);
        self.usage.get_or_insert_with(key, new).begin_emergency(now);
    }

    /// A call of this extension to an emergency service ends.
    pub(crate) fn emergency_call_ended(&mut self, key: TenantKey<Extension>) {
        let now = self.meta.now;
        let new = || UsageRow::new(key.0.clone(), key.1.clone(), now);
        self.usage.get_or_insert_with(&key, new).emergency_at = Some(now);
    }

    /// True while the emergency service that an extension has called may call back.
    pub(crate) fn awaits_emergency_callback(&self, key: &TenantKey<Extension>) -> bool {
        let called_at = self.usage.get(key).and_then(|row| row.emergency_at);
        let called_ms = called_at.map(|at| self.meta.now.since(at));
        called_ms.is_some_and(|ms| ms < limits::EMERGENCY_CALLED_BACK_MS)
            || self.emergency_calls_of(key).next().is_some()
    }

    /// The extensions that an emergency service may call back at `now`.
    pub fn recent_emergency_callers(&self, now: TimeMs) -> impl Iterator<Item = &UsageRow> {
        let is_recent = move |at: TimeMs| now.since(at) < limits::EMERGENCY_CALLED_BACK_MS;
        self.usage
            .values()
            .filter(move |row| row.emergency_at.is_some_and(is_recent))
    }

    /// True if any inbound call that arrives at this time may be an emergency callback. The service's number is
    /// unknown, and it may dial the main number.
    pub(crate) fn expects_emergency_callback(&self, at: TimeMs) -> bool {
        let is_recent = |ended: TimeMs| at.since(ended) < limits::EMERGENCY_CALLED_BACK_MS;
        !self.emergencies.is_empty()
            || self.meta.relayed_emergency_at.is_some_and(is_recent)
            || self.recent_emergency_callers(at).next().is_some()
    }

    /// The latest emergency caller that presented this emergency caller ID, while it awaits a callback.
    pub(crate) fn emergency_caller_at(
        &self,
        site: &Site,
        number: &str,
        now: TimeMs,
    ) -> Option<&UsageRow> {
        let presented = |row: &&UsageRow| {
            let own = site.emergency_caller_id(&row.extension);
            row.tenant == site.tenant
                && own.is_some_and(|own| {
                    let own = site.normalize_number(own);
                    own == site.normalize_number(number) || own.strip_prefix('+') == Some(number)
                })
        };
        self.recent_emergency_callers(now)
            .filter(presented)
            .max_by_key(|row| row.emergency_at)
    }

    /// True for a call that may be that of the service: one from outside.
    pub(crate) fn may_be_emergency_callback(&self, id: CallId, key: &TenantKey<Extension>) -> bool {
        let party = self.calls.get(&id).map(|call| self.served_party(call));
        let is_outside = party.is_some_and(|party| party.trunk.is_some());
        is_outside && self.awaits_emergency_callback(key)
    }
}
