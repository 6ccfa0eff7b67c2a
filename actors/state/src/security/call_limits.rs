//! Checks an extension's concurrent and recent calls against its call limits.

use strowger_model::call::{CallRow, Caller, Cause, DesiredLegState, LegRow};
use strowger_model::ids::{CallId, Extension, TenantId, TenantKey};
use strowger_model::limits;
use strowger_model::pbx::dial_plan::Destination;

use crate::State;

impl State {
    /// The number of live trunk legs billed to an extension.
    pub fn outbound_call_count(&self, extension: &TenantKey<Extension>) -> usize {
        let calls = self.trunk_calls.get(extension).into_iter().flatten();
        let calls = calls.filter_map(|call| self.calls.get(call));
        // Skip a call that is being replaced by another, since it is about to end.
        let is_active = |call: &&CallRow| !call.is_over() && call.joined.is_none();
        let legs = calls.filter(is_active).flat_map(|call| {
            let is_billed = move |leg: &&LegRow| Self::payer(call, leg).as_ref() == Some(extension);
            call.legs.iter().filter(is_billed)
        });
        // Skip a dial attempt that a later attempt has superseded.
        legs.filter(|leg| !matches!(leg.desired, DesiredLegState::End(_))).count()
    }

    pub fn is_below_outbound_limit(&self, extension: &TenantKey<Extension>) -> bool {
        let spec = self.site(&extension.0).and_then(|site| site.extensions.get(&extension.1));
        let limit = spec.and_then(|spec| spec.calls_out);
        limit.is_none_or(|max| self.outbound_call_count(extension) < usize::try_from(max).unwrap_or(0))
    }

    /// The number of live calls that an extension has originated.
    pub fn originated_call_count(&self, key: &TenantKey<Extension>) -> usize {
        let calls = self.extension_calls.get(key).into_iter().flatten();
        let calls = calls.filter_map(|call| self.calls.get(call));
        let originated = calls.filter(|call| call.from.extension.as_ref() == Some(&key.1));
        originated.count()
    }

    /// The rejection cause if an extension is at its concurrent call limit. Without the limit, a stolen password could
    /// exhaust the ports of an address. Fixed devices and emergency calls are exempt.
    pub fn call_limit_rejection(&self, key: &TenantKey<Extension>, to: &Destination) -> Option<Cause> {
        if matches!(to, Destination::Emergency { .. }) || self.is_fixed_device(key) {
            return None;
        }
        if self.originated_call_count(key) >= limits::CALLS_PER_EXTENSION {
            return Some(Cause::CALL_LIMIT);
        }
        let to_queue = matches!(to, Destination::Queue { .. });
        (to_queue && self.is_at_queued_call_limit(key, None)).then_some(Cause::QUEUED_CALL_LIMIT)
    }

    /// The cause with which to reject a call without committing a log entry. That applies if the extension is at its
    /// call limit and enough such rejections have already been recorded in CDRs.
    pub fn unlogged_limit_rejection(&self, tenant: &TenantId, from: &Caller, to: &Destination) -> Option<Cause> {
        let key = (tenant.clone(), from.extension.clone()?);
        let usage = self.usage.get(&key);
        usage.filter(|row| row.is_cdr_suppressed(self.meta.now))?;
        self.call_limit_rejection(&key, to)
    }

    /// Checks the outbound call index against the legs.
    pub(crate) fn check_outbound_calls(&self, violations: &mut Vec<String>) {
        let mut expected = std::collections::BTreeMap::new();
        for call in self.calls.values() {
            for payer in call.legs.iter().filter_map(|leg| Self::payer(call, leg)) {
                let calls: &mut std::collections::BTreeSet<CallId> = expected.entry(payer).or_default();
                calls.insert(call.id);
            }
        }
        if expected != self.trunk_calls {
            violations.push(String::from("the trunk call index differs from the legs"));
        }
    }

    /// The live emergency calls of an extension, oldest first.
    pub fn emergency_calls_of(&self, key: &TenantKey<Extension>) -> impl Iterator<Item = &CallRow> {
        let calls = self.emergencies.iter().filter_map(|id| self.calls.get(id));
        calls.filter(move |call| call.tenant == key.0 && call.from.extension.as_ref() == Some(&key.1))
    }
}
