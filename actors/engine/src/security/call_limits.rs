//! Concurrent call limits per extension, overall and over trunks.
//!
//! Counts are cluster-wide. Each trunk leg counts, since two external parties can stay bridged after the extension has
//! left. A leg is charged to the extension that dialled, forwarded or transferred it. Emergency calls and callbacks are
//! charged to no extension.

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
    /// Whether an extension may place a trunk call. The attempt is counted either way.
    pub(crate) fn admit_outbound_call(&mut self, extension: &TenantKey<Extension>, to: Option<E164>) -> bool {
        let is_allowed = self.is_below_outbound_limit(extension);
        self.record_usage(extension, !is_allowed, to);
        is_allowed
    }

    /// Records a call that exceeds its extension's limit, and returns the rejection cause.
    pub(crate) fn reject_over_call_limit(
        &mut self,
        tenant: &TenantId,
        from: &Caller,
        to: &Destination,
    ) -> Option<Cause> {
        let key = (tenant.clone(), from.extension.clone()?);
        let cause = self.call_limit_rejection(&key, to)?;
        let now = self.state.meta.now;
        let row = self.usage_row(&key);
        let anomaly = match cause {
            Cause::QUEUED_CALL_LIMIT => UsageAnomaly::QueuedCallLimit,
            _ => UsageAnomaly::LiveCallLimit,
        };
        let anomaly = row.record_limit_rejection(anomaly, now);
        self.report_anomaly(&key, anomaly);
        Some(cause)
    }

    /// Flags an extension that has implausibly many concurrent emergency calls.
    pub(crate) fn check_emergency_usage(&mut self, key: &TenantKey<Extension>) {
        if self.emergency_calls_of(key).count() <= limits::EMERGENCY_CALLS {
            return;
        }
        let now = self.state.meta.now;
        let anomaly = self.usage_row(key).record_excess_emergencies(now);
        self.report_anomaly(key, anomaly);
    }

    /// Records an outbound call, or its rejection by the limit, for anomaly detection.
    fn record_usage(&mut self, key: &TenantKey<Extension>, is_rejected: bool, to: Option<E164>) {
        let now = self.state.meta.now;
        let Some(site) = self.site(&key.0) else {
            return;
        };
        let spec = site.extensions.get(&key.1);
        if spec.is_none_or(|spec| spec.calls_out.is_none()) {
            // Extensions without an outbound limit are not monitored.
            return;
        }
        let country = &site.numbering.country;
        let international = to.filter(|to| is_international(*to, country));
        let anomaly = self.usage_row(key).record_call(is_rejected, international, now);
        self.report_anomaly(key, anomaly);
    }

    pub(crate) fn usage_row(&mut self, key: &TenantKey<Extension>) -> &mut UsageRow {
        let new = || UsageRow::new(key.0.clone(), key.1.clone(), self.state.meta.now);
        self.state.usage.get_or_insert_with(key, new)
    }

    /// Emits an event for a new usage anomaly, and schedules its expiry.
    fn report_anomaly(&mut self, key: &TenantKey<Extension>, anomaly: Option<UsageAnomaly>) {
        let Some(anomaly) = anomaly else { return };
        let row = self.state.usage.get(key);
        let until = row.and_then(|row| row.anomaly.map(|(_, until)| until));
        self.event("extension.unusual", &key.1, [("what", anomaly.description().into())]);
        if let Some(until) = until {
            self.state.set_deadline(until, Deadline::Usage(key.0.clone(), key.1.clone()));
        }
    }

    /// Clears an extension's usage anomaly once it has expired.
    pub(crate) fn on_usage_deadline(&mut self, key: &TenantKey<Extension>) {
        let now = self.state.meta.now;
        let Some(row) = self.state.usage.get(key) else {
            return;
        };
        match row.anomaly {
            Some((_, until)) if until > now => {
                self.state.set_deadline(until, Deadline::Usage(key.0.clone(), key.1.clone()));
            }
            _ => {
                if let Some(row) = self.state.usage.get_mut(key) {
                    row.anomaly = None;
                }
            }
        }
    }

    /// Drops the usage of removed extensions, and starts accounting for new limits.
    pub(crate) fn reconcile_usage(&mut self, site: &Site) {
        self.state.usage.remove_if(|key, _| key.0 == site.tenant && !site.extensions.contains_key(&key.1));
        self.reconcile_spending(site);
    }

    /// Counts a call against the extensions charged for its trunk legs. Must be called when such a leg starts.
    pub(crate) fn track_outbound_call(&mut self, id: CallId) {
        let Some(call) = self.state.calls.get(&id) else {
            return;
        };
        let payers: Vec<_> = call.legs.iter().filter_map(|leg| State::payer(call, leg)).collect();
        for payer in payers {
            self.state.trunk_calls.entry(payer).or_default().insert(id);
        }
    }

    /// Stops counting a call against the extension charged for an ended trunk leg, unless it is charged for another leg
    /// too.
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
        remove_member(&mut self.state.trunk_calls, &payer, &id);
    }
}
