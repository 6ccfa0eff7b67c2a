//! Concurrent and recent outbound calls of an extension, against its limits.

use strowger_model::call::{CallRow, Caller, Cause, DesiredLegState, LegRow};
use strowger_model::ids::{CallId, Extension, TenantId, TenantKey};
use strowger_model::limits;
use strowger_model::pbx::dial_plan::Destination;

use crate::State;

impl State {
    /// The number of live trunk legs billed to an extension.
    pub fn outbound_call_count(&self, extension: &TenantKey<Extension>) -> usize {
        let calls = self.outward.get(extension).into_iter().flatten();
        let calls = calls.filter_map(|call| self.calls.get(call));
        // A call that another one replaces is about to end.
        let stays = |call: &&CallRow| !call.is_over() && call.joined.is_none();
        let legs = calls.filter(stays).flat_map(|call| {
            let own = move |leg: &&LegRow| Self::payer(call, leg).as_ref() == Some(extension);
            call.legs.iter().filter(own)
        });
        // An attempt that the next one has superseded is about to end too.
        legs.filter(|leg| !matches!(leg.want, DesiredLegState::End(_))).count()
    }

    pub fn is_below_outbound_limit(&self, extension: &TenantKey<Extension>) -> bool {
        let spec = self.site(&extension.0).and_then(|site| site.extensions.get(&extension.1));
        let most = spec.and_then(|spec| spec.calls_out);
        most.is_none_or(|most| self.outbound_call_count(extension) < usize::try_from(most).unwrap_or(0))
    }

    /// The number of live calls that an extension has originated.
    pub fn originated_call_count(&self, key: &TenantKey<Extension>) -> usize {
        let calls = self.occupied.get(key).into_iter().flatten();
        let calls = calls.filter_map(|call| self.calls.get(call));
        let own = calls.filter(|call| call.from.extension.as_ref() == Some(&key.1));
        own.count()
    }

    /// The rejection cause if an extension is at its concurrent call limit. Without the limit, a stolen password could
    /// exhaust the ports of an address. Fixed devices and emergency calls are exempt.
    pub fn bound_reached(&self, key: &TenantKey<Extension>, to: &Destination) -> Option<Cause> {
        if matches!(to, Destination::Emergency { .. }) || self.is_fixed_device(key) {
            return None;
        }
        if self.originated_call_count(key) >= limits::CALLS_PER_EXTENSION {
            return Some(Cause::CROWDED);
        }
        let to_queue = matches!(to, Destination::Queue { .. });
        (to_queue && self.is_at_queued_call_limit(key, None)).then_some(Cause::QUEUED)
    }

    /// The cause for rejecting a call without a log entry: the extension is at its call limit, and enough such
    /// rejections already have a CDR.
    pub fn unlogged_limit_rejection(&self, tenant: &TenantId, from: &Caller, to: &Destination) -> Option<Cause> {
        let key = (tenant.clone(), from.extension.clone()?);
        let usage = self.usage.get(&key);
        usage.filter(|row| row.is_cdr_suppressed(self.meta.now))?;
        self.bound_reached(&key, to)
    }

    /// Checks the outbound call index against the legs.
    pub(crate) fn check_outbound_calls(&self, broken: &mut Vec<String>) {
        let mut found = std::collections::BTreeMap::new();
        for call in self.calls.values() {
            for payer in call.legs.iter().filter_map(|leg| Self::payer(call, leg)) {
                let calls: &mut std::collections::BTreeSet<CallId> = found.entry(payer).or_default();
                calls.insert(call.id);
            }
        }
        if found != self.outward {
            broken.push(String::from("the trunk call index differs from the legs"));
        }
    }

    /// The live emergency calls of an extension, oldest first.
    pub fn emergency_calls_of(&self, key: &TenantKey<Extension>) -> impl Iterator<Item = &CallRow> {
        let calls = self.emergencies.iter().filter_map(|id| self.calls.get(id));
        calls.filter(move |call| call.tenant == key.0 && call.from.extension.as_ref() == Some(&key.1))
    }
}
