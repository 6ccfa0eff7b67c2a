//! How many calls an extension has, in all and over trunks, and how many it may have.
//!
//! Counted over the whole cluster. Over trunks each leg counts: two parties outside can be
//! connected with each other, and talk on after the extension has left. The extension that dialled
//! pays for a leg, or the one that forwarded the call or passed it on. No extension pays for
//! emergency calls and callbacks.

use strowger_model::call::{Caller, Cause, LegRow};
use strowger_model::collections::remove_member;
use strowger_model::deadline::Deadline;
use strowger_model::ids::{CallId, Extension, TenantId, TenantKey};
use strowger_model::limits;
use strowger_model::number::E164;
use strowger_model::pbx::dial_plan::Destination;
use strowger_model::security::usage::{UsageAnomaly, UsageRow, is_international};
use strowger_model::site::Site;
use strowger_state::State;

use crate::Engine;

impl Engine {
    /// True when an extension may begin a call over a trunk, to this number abroad or at home. The
    /// attempt is counted either way.
    pub(crate) fn admit_outbound_call(&mut self, extension: &TenantKey<Extension>, to: Option<E164>) -> bool {
        let may = self.is_below_outbound_limit(extension);
        self.note_usage(extension, !may, to);
        may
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
        let now = self.state.meta.now;
        let row = self.usage_row(&key);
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
        let now = self.state.meta.now;
        let found = self.usage_row(key).record_excess_emergencies(now);
        self.tell_unusual(key, found);
    }

    /// Notes that a call goes out, or was refused because the extension has as many as it may.
    fn note_usage(&mut self, key: &TenantKey<Extension>, refused: bool, to: Option<E164>) {
        let now = self.state.meta.now;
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
        let found = self.usage_row(key).record_call(refused, abroad, now);
        self.tell_unusual(key, found);
    }

    pub(crate) fn usage_row(&mut self, key: &TenantKey<Extension>) -> &mut UsageRow {
        let new = || UsageRow::new(key.0.clone(), key.1.clone(), self.state.meta.now);
        self.state.usage.get_or_insert_with(key, new)
    }

    /// Says once what has become unusual about an extension, and looks again when it may be over.
    fn tell_unusual(&mut self, key: &TenantKey<Extension>, found: Option<UsageAnomaly>) {
        let Some(found) = found else { return };
        let row = self.state.usage.get(key);
        let until = row.and_then(|row| row.unusual.map(|(_, until)| until));
        self.event("extension.unusual", &key.1, [("what", found.description().into())]);
        if let Some(until) = until {
            self.state.set_deadline(until, Deadline::Usage(key.0.clone(), key.1.clone()));
        }
    }

    /// The unusual use of an extension may be over.
    pub(crate) fn usage_due(&mut self, key: &TenantKey<Extension>) {
        let now = self.state.meta.now;
        let Some(row) = self.state.usage.get(key) else {
            return;
        };
        match row.unusual {
            Some((_, until)) if until > now => {
                self.state.set_deadline(until, Deadline::Usage(key.0.clone(), key.1.clone()));
            }
            _ => {
                if let Some(row) = self.state.usage.get_mut(key) {
                    row.unusual = None;
                }
            }
        }
    }

    /// Forgets the use of trunks by extensions that are gone, and begins to count for new limits.
    pub(crate) fn reconcile_usage(&mut self, site: &Site) {
        self.state.usage.remove_if(|key, _| key.0 == site.tenant && !site.extensions.contains_key(&key.1));
        self.reconcile_spending(site);
    }

    /// Counts a call for the extensions that pay for its legs over trunks. To be called when such a
    /// leg has begun.
    pub(crate) fn track_outbound_call(&mut self, id: CallId) {
        let Some(call) = self.state.calls.get(&id) else {
            return;
        };
        let payers: Vec<_> = call.legs.iter().filter_map(|leg| State::payer(call, leg)).collect();
        for payer in payers {
            self.state.outward.entry(payer).or_default().insert(id);
        }
    }

    /// A leg over a trunk has ended, or its call. The call no longer counts for the extension that
    /// paid for the leg, unless this extension pays for another leg of it.
    pub(crate) fn untrack_outbound_leg(&mut self, id: CallId, leg: &LegRow) {
        let Some(call) = self.state.calls.get(&id) else {
            return;
        };
        let forwarder = leg.forwarded.as_ref().map(|forwarded| &forwarded.by);
        let Some(payer) = forwarder.or(call.from.extension.as_ref()) else {
            return;
        };
        let payer = (call.tenant.clone(), payer.clone());
        let mut legs = call.legs.iter();
        if legs.any(|leg| State::payer(call, leg).as_ref() == Some(&payer)) {
            return;
        }
        remove_member(&mut self.state.outward, &payer, &id);
    }
}
