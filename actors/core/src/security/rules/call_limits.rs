//! How many calls an extension has, in all and over trunks, and how many it may have.
//!
//! Counted over the whole cluster. Over trunks each leg counts: two parties outside can be
//! connected with each other, and talk on after the extension has left. The extension that dialled
//! pays for a leg, or the one that forwarded the call or passed it on. No extension pays for
//! emergency calls and callbacks.

use crate::call::{CallRow, Caller, Cause, DesiredLegState, LegRow};
use crate::ids::{CallId, Extension, TenantId};
use crate::limits;
use crate::number::E164;
use crate::pbx::dial_plan::Destination;
use crate::security::usage::{UsageAnomaly, UsageRow, is_international};
use crate::site::Site;
use crate::state::{Deadline, State, TenantKey};

impl State {
    /// Calls over trunks that an extension has now: the legs that it pays for.
    pub fn outbound_call_count(&self, extension: &TenantKey<Extension>) -> usize {
        let calls = self.outward.get(extension).into_iter().flatten();
        let calls = calls.filter_map(|call| self.calls.get(call));
        // One that another call takes the place of is about to end.
        let stays = |call: &&CallRow| !call.is_over() && call.joined.is_none();
        let legs = calls.filter(stays).flat_map(|call| {
            let own = move |leg: &&LegRow| Self::payer(call, leg).as_ref() == Some(extension);
            call.legs.iter().filter(own)
        });
        // An attempt that has made room for the next one is about to end as well.
        legs.filter(|leg| !matches!(leg.want, DesiredLegState::End(_)))
            .count()
    }

    /// True when an extension may begin a call over a trunk, to this number abroad or at home. The
    /// attempt is counted either way.
    pub(crate) fn admit_outbound_call(
        &mut self,
        extension: &TenantKey<Extension>,
        to: Option<E164>,
    ) -> bool {
        let may = self.is_below_outbound_limit(extension);
        self.note_usage(extension, !may, to);
        may
    }

    /// True when an extension has fewer calls over trunks than it may.
    pub(crate) fn is_below_outbound_limit(&self, extension: &TenantKey<Extension>) -> bool {
        let spec = self
            .site(&extension.0)
            .and_then(|site| site.extensions.get(&extension.1));
        let most = spec.and_then(|spec| spec.calls_out);
        most.is_none_or(|most| {
            self.outbound_call_count(extension) < usize::try_from(most).unwrap_or(0)
        })
    }

    /// Live calls that an extension has begun.
    pub fn originated_call_count(&self, key: &TenantKey<Extension>) -> usize {
        let calls = self.occupied.get(key).into_iter().flatten();
        let calls = calls.filter_map(|call| self.calls.get(call));
        let own = calls.filter(|call| call.from.extension.as_ref() == Some(&key.1));
        own.count()
    }

    /// The cause for which an extension may begin no further call to this destination, because it
    /// has as many live ones as it may. Without this bound, somebody who knows its password could
    /// take every port of an address. Fixed devices have none, and emergency calls pass it.
    fn bound_reached(&self, key: &TenantKey<Extension>, to: &Destination) -> Option<Cause> {
        if matches!(to, Destination::Emergency { .. }) || self.is_fixed_device(key) {
            return None;
        }
        if self.originated_call_count(key) >= limits::CALLS_PER_EXTENSION {
            return Some(Cause::CROWDED);
        }
        let to_queue = matches!(to, Destination::Queue { .. });
        (to_queue && self.is_at_queued_call_limit(key, None)).then_some(Cause::QUEUED)
    }

    /// The cause for which a call is refused without an entry in the log: the extension has as many
    /// as it may, and enough calls refused for that have left a record.
    pub fn unlogged_limit_rejection(
        &self,
        tenant: &TenantId,
        from: &Caller,
        to: &Destination,
    ) -> Option<Cause> {
        let key = (tenant.clone(), from.extension.clone()?);
        let usage = self.usage.get(&key);
        usage.filter(|row| row.is_cdr_suppressed(self.meta.now))?;
        self.bound_reached(&key, to)
    }

    /// Notes a call of an extension that has as many as it may. Returns the cause for which the call
    /// is refused then.
    pub(crate) fn reject_over_call_limit(
        &mut self,
        tenant: &TenantId,
        from: &Caller,
        to: &Destination,
    ) -> Option<Cause> {
        let key = (tenant.clone(), from.extension.clone()?);
        let cause = self.bound_reached(&key, to)?;
        let now = self.meta.now;
        let new = || UsageRow::new(key.0.clone(), key.1.clone(), now);
        let row = self.usage.get_or_insert_with(&key, new);
        let found = match cause {
            Cause::QUEUED => UsageAnomaly::Queued,
            _ => UsageAnomaly::Crowded,
        };
        let found = row.record_limit_rejection(found, now);
        self.tell_unusual(&key, found);
        Some(cause)
    }

    /// An extension has begun an emergency call. If it has more of them at once than people make, somebody is told.
    pub(crate) fn check_emergency_usage(&mut self, key: &TenantKey<Extension>) {
        if self.emergency_calls_of(key).count() <= limits::EMERGENCY_CALLS {
            return;
        }
        let now = self.meta.now;
        let new = || UsageRow::new(key.0.clone(), key.1.clone(), now);
        let row = self.usage.get_or_insert_with(key, new);
        let found = row.record_excess_emergencies(now);
        self.tell_unusual(key, found);
    }

    /// Notes that a call goes out, or was refused because the extension has as many as it may.
    fn note_usage(&mut self, key: &TenantKey<Extension>, refused: bool, to: Option<E164>) {
        let now = self.meta.now;
        let Some(site) = self.site(&key.0) else {
            return;
        };
        let spec = site.extensions.get(&key.1);
        if spec.is_none_or(|spec| spec.calls_out.is_none()) {
            // An extension whose calls over trunks are not limited is not watched either.
            return;
        }
        let home = &site.numbering.country;
        let abroad = to.filter(|to| is_international(*to, home));
        let new = || UsageRow::new(key.0.clone(), key.1.clone(), now);
        let row = self.usage.get_or_insert_with(key, new);
        let found = row.record_call(refused, abroad, now);
        self.tell_unusual(key, found);
    }

    /// Says once what has become unusual about an extension, and looks again when it may be over.
    fn tell_unusual(&mut self, key: &TenantKey<Extension>, found: Option<UsageAnomaly>) {
        let Some(found) = found else { return };
        let row = self.usage.get(key);
        let until = row.and_then(|row| row.unusual.map(|(_, until)| until));
        self.event(
            "extension.unusual",
            &key.1,
            [("what", found.description().into())],
        );
        if let Some(until) = until {
            self.set_deadline(until, Deadline::Usage(key.0.clone(), key.1.clone()));
        }
    }

    /// The unusual use of an extension may be over.
    pub(crate) fn usage_due(&mut self, key: &TenantKey<Extension>) {
        let now = self.meta.now;
        let Some(row) = self.usage.get(key) else {
            return;
        };
        match row.unusual {
            Some((_, until)) if until > now => {
                self.set_deadline(until, Deadline::Usage(key.0.clone(), key.1.clone()));
            }
            _ => {
                if let Some(row) = self.usage.get_mut(key) {
                    row.unusual = None;
                }
            }
        }
    }

    /// Forgets the use of trunks by extensions that are gone, and begins to count for new limits.
    pub(crate) fn reconcile_usage(&mut self, site: &Site) {
        let gone = |key: &&TenantKey<Extension>| {
            key.0 == site.tenant && !site.extensions.contains_key(&key.1)
        };
        let gone: Vec<_> = self.usage.keys().filter(gone).cloned().collect();
        for key in gone {
            self.usage.remove(&key);
        }
        self.reconcile_spending(site);
    }

    /// Counts a call for the extensions that pay for its legs over trunks. To be called when such a
    /// leg has begun.
    pub(crate) fn track_outbound_call(&mut self, id: CallId) {
        let Some(call) = self.calls.get(&id) else {
            return;
        };
        let payers: Vec<_> = call
            .legs
            .iter()
            .filter_map(|leg| Self::payer(call, leg))
            .collect();
        for payer in payers {
            self.outward.entry(payer).or_default().insert(id);
        }
    }

    /// A leg over a trunk has ended, or its call. The call no longer counts for the extension that
    /// paid for the leg, unless this extension pays for another leg of it.
    pub(crate) fn untrack_outbound_leg(&mut self, id: CallId, leg: &LegRow) {
        let Some(call) = self.calls.get(&id) else {
            return;
        };
        let forwarder = leg.forwarded.as_ref().map(|forwarded| &forwarded.by);
        let Some(payer) = forwarder.or(call.from.extension.as_ref()) else {
            return;
        };
        let payer = (call.tenant.clone(), payer.clone());
        let mut legs = call.legs.iter();
        if legs.any(|leg| Self::payer(call, leg).as_ref() == Some(&payer)) {
            return;
        }
        if let Some(calls) = self.outward.get_mut(&payer) {
            calls.remove(&id);
            if calls.is_empty() {
                self.outward.remove(&payer);
            }
        }
    }

    /// Says what is broken about calls over trunks.
    pub(crate) fn check_outbound_calls(&self, broken: &mut Vec<String>) {
        let mut found = std::collections::BTreeMap::new();
        for call in self.calls.values() {
            for payer in call.legs.iter().filter_map(|leg| Self::payer(call, leg)) {
                let calls: &mut std::collections::BTreeSet<CallId> =
                    found.entry(payer).or_default();
                calls.insert(call.id);
            }
        }
        if found != self.outward {
            broken.push(String::from("calls over trunks differ from the legs"));
        }
    }

    /// The live emergency calls of an extension, oldest first.
    pub(crate) fn emergency_calls_of(
        &self,
        key: &TenantKey<Extension>,
    ) -> impl Iterator<Item = &CallRow> {
        let calls = self.emergencies.iter().filter_map(|id| self.calls.get(id));
        calls.filter(move |call| {
            call.tenant == key.0 && call.from.extension.as_ref() == Some(&key.1)
        })
    }
}
