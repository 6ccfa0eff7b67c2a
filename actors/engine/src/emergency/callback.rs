//! The emergency callback window. For an hour after an extension calls an emergency service, a return call rings its
//! phones regardless of its settings and never goes to voicemail. Emergency calls themselves are dialled in
//! [`preemption`](crate::emergency::preemption).

use strowger_model::call::Emergency;
use strowger_model::call::stage::Stage;
use strowger_model::deadline::Deadline;
use strowger_model::ids::{CallId, Extension, TenantKey};
use strowger_model::limits;
use strowger_model::operations::event::Value;
use strowger_model::time::TimeMs;

use crate::Engine;

impl Engine {
    pub(crate) fn begin_emergency(&mut self, id: CallId, number: String) {
        let until = self.state.meta.now.plus(limits::EMERGENCY_RING_MS);
        let fields = [("service", Value::from(number.as_str()))];
        self.event("call.emergency", id, fields);
        if let Some(key) = self.extension_of_caller(id) {
            self.open_emergency_window(&key);
        }
        if let Some(call) = self.state.calls.get_mut(&id) {
            call.stage = Stage::ringing(until);
            call.emergency = Some(Emergency { number, preempted_at: None, retry_at: TimeMs::default() });
        }
        self.state.emergencies.insert(id);
        self.state.undialled.insert(id);
        self.state.set_deadline(until, Deadline::Call(id));
        if let Some(key) = self.extension_of_caller(id) {
            self.check_emergency_usage(&key);
        }
    }

    fn extension_of_caller(&self, id: CallId) -> Option<TenantKey<Extension>> {
        let call = self.state.calls.get(&id)?;
        Some((call.tenant.clone(), call.from.extension.clone()?))
    }

    /// Opens the callback window, and clears DND and forwarding so that a callback rings the caller's phones.
    pub(crate) fn open_emergency_window(&mut self, key: &TenantKey<Extension>) {
        if let Some(mut row) = self.state.forwarding.get(key).cloned() {
            (row.do_not_disturb, row.always, row.busy) = (false, None, None);
            self.store_forwarding(row);
        }
        let now = self.state.meta.now;
        self.usage_row(key).begin_emergency(now);
    }

    pub(crate) fn emergency_call_ended(&mut self, key: TenantKey<Extension>) {
        let now = self.state.meta.now;
        // Restart the callback window, so that a long emergency call does not use it up.
        self.usage_row(&key).emergency_at = Some(now);
    }

    /// Whether the call may be the emergency service calling back: any trunk call during the window.
    pub(crate) fn may_be_emergency_callback(&self, id: CallId, key: &TenantKey<Extension>) -> bool {
        let party = self.state.calls.get(&id).map(|call| self.served_party(call));
        let is_external = party.is_some_and(|party| party.trunk.is_some());
        is_external && self.awaits_emergency_callback(key)
    }
}
