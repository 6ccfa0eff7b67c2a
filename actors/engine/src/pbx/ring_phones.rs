//! Ringing an extension: one leg per phone, and the no-answer timeout.

use strowger_model::call::{Cause, Disposition, ForwardInfo, LegRole, LegTarget};
use strowger_model::deadline::Deadline;
use strowger_model::ids::{CallId, Extension, TenantKey};
use strowger_model::limits;

use crate::Engine;
use crate::call::legs::host_part;

impl Engine {
    /// Records the external number that the call is routed to, unless the caller dialled it.
    pub(crate) fn set_external_target(&mut self, id: CallId, to: String) {
        if let Some(call) = self.state.calls.get_mut(&id) {
            call.external_target = Some(to).filter(|to| *to != call.to);
        }
    }

    /// Removes the calling phone from the targets when a caller dials their own extension, so that only its other
    /// phones ring. Returns true for such a call.
    pub(crate) fn exclude_calling_phone(&self, id: CallId, dialled: &Extension, targets: &mut Vec<LegTarget>) -> bool {
        let call = self.state.calls.get(&id);
        let Some(call) = call.filter(|call| call.from.extension.as_ref() == Some(dialled)) else {
            return false;
        };
        let caller_host = call.caller().and_then(|leg| leg.remote.as_deref());
        let caller_host = caller_host.map(host_part);
        let is_only_phone = targets.len() == 1;
        targets.retain(|target| !is_only_phone && Some(host_part(&target.uri)) != caller_host);
        true
    }

    /// Adds a leg for each target. Returns the call's ending if there are none.
    pub(crate) fn add_legs(
        &mut self,
        id: CallId,
        role: &LegRole,
        targets: Vec<LegTarget>,
        forwarded: Option<&ForwardInfo>,
    ) -> Option<(Disposition, Cause)> {
        if targets.is_empty() {
            return Some((Disposition::Failed, Cause::NOT_REGISTERED));
        }
        for target in targets {
            let leg = self.add_leg(id, role.clone(), target);
            if let Some(forwarded) = forwarded {
                self.mark_forwarded(id, leg, forwarded.clone());
            }
        }
        self.start_no_answer_timeout(id, role);
        None
    }

    /// Rings the phones of an extension for an automatic call, which follows no forwarding.
    pub(crate) fn ring_extension(&mut self, id: CallId, key: &TenantKey<Extension>) -> Result<(), Cause> {
        let targets = self.extension_targets(key);
        if targets.is_empty() {
            return Err(Cause::NOT_REGISTERED);
        }
        for target in targets {
            self.add_leg(id, LegRole::Extension(key.1.clone()), target);
        }
        Ok(())
    }

    /// The no-answer timeout in ms; `None` if the call would go neither to a forward target nor to voicemail.
    pub(crate) fn no_answer_timeout_ms(&self, id: CallId, key: &TenantKey<Extension>) -> Option<u64> {
        if self.may_be_emergency_callback(id, key) {
            return None;
        }
        let row = self.state.forwarding.get(key);
        let forwards = row.is_some_and(|row| row.no_answer.is_some());
        let after_ms = row.map_or(limits::NO_ANSWER_MS, |row| row.no_answer_ms);
        (forwards || self.has_mailbox(key)).then_some(after_ms)
    }

    /// Starts the no-answer timer of an extension whose phones have begun ringing.
    pub(crate) fn start_no_answer_timeout(&mut self, id: CallId, role: &LegRole) {
        let LegRole::Extension(extension) = role else {
            return;
        };
        let call = self.state.calls.get(&id);
        let tenant = call.map(|call| call.tenant.clone());
        let key = tenant.map(|tenant| (tenant, extension.clone()));
        if let Some(after_ms) = key.and_then(|key| self.no_answer_timeout_ms(id, &key)) {
            let until = self.state.meta.now.plus(after_ms);
            self.state.set_deadline(until, Deadline::Call(id));
            // The ring timeout must not fire before the forward.
            if let Some(call) = self.state.calls.get_mut(&id) {
                call.extend_ring_timeout(until);
            }
        }
    }

    /// Rings all targets in parallel. Returns the call's ending if there are none.
    pub(crate) fn ring(&mut self, id: CallId, role: &LegRole, targets: Vec<LegTarget>) -> Option<(Disposition, Cause)> {
        let failure = self.add_legs(id, role, targets, None);
        if failure.is_none() {
            self.start_ring_timeout(id);
        }
        failure
    }

    pub(crate) fn start_ring_timeout(&mut self, id: CallId) {
        self.set_deadline_in(limits::EXTENSION_RING_MS, Deadline::Call(id));
    }
}
