//! Whether an unauthenticated caller would be rejected.

use std::net::IpAddr;

use strowger_model::call::{Caller, Cause};
use strowger_model::ids::{HoursName, TenantId, TrunkName};
use strowger_model::limits;
use strowger_model::pbx::dial_plan::{Destination, route};
use strowger_model::security::ban::source_of;
use strowger_model::site::WeightedEntry;

use crate::State;

impl State {
    /// The cause for rejecting this caller without a CDR; `None` if the call is admitted or gets a CDR.
    pub fn guest_rejection(&self, tenant: &TenantId, from: &Caller, to: &str) -> Option<Cause> {
        if from.extension.is_some() {
            return None;
        }
        let predicted = self.predict_rejection(tenant, from, to);
        predicted.filter(|cause| !from.is_authenticated() || *cause == Cause::NO_ROUTE)
    }

    pub fn is_at_guest_limit(&self, source: IpAddr) -> bool {
        let source = source_of(source);
        let calls = self.calls.values();
        let calls = calls.filter(|call| call.has_guest_from(source));
        calls.count() >= limits::GUEST_CALLS_PER_SOURCE
    }

    /// The cause with which this call would be rejected immediately, as far as can be determined without admitting it.
    /// Used once an extension has been rejected repeatedly, so that further such calls create no CDR.
    pub fn predict_rejection(&self, tenant: &TenantId, from: &Caller, to: &str) -> Option<Cause> {
        let site = self.site(tenant)?;
        let is_open = |hours: &HoursName| self.is_open(tenant, hours);
        match self.or_echo_test(site, (from, to), route(site, is_open, from, to)) {
            Destination::Refused(cause) => Some(cause),
            Destination::Extension(extension) => {
                let calls_itself = from.extension.as_ref() == Some(&extension);
                let key = (tenant.clone(), extension);
                if calls_itself {
                    let has_other = self.extension_targets(&key).len() > 1;
                    return (!has_other).then_some(Cause::BUSY);
                }
                self.extension_rejection(&key)
            }
            Destination::Trunk { to, number } => {
                let payer = (tenant.clone(), from.extension.clone()?);
                if !self.is_below_outbound_limit(&payer) {
                    return Some(Cause::OUTBOUND_CALL_LIMIT);
                }
                if let Some((_, limit)) = self.predict_limit(tenant, from, &number) {
                    return Some(limit.cause());
                }
                let rule = site.route_for(from.extension.as_ref(), &to)?;
                let is_full = |entry: &WeightedEntry<TrunkName>| {
                    let trunk = (tenant.clone(), entry.value.clone());
                    !self.has_trunk_capacity(site, &trunk) || self.trunk_limit(&trunk, &number).is_some()
                };
                rule.trunks.iter().all(is_full).then_some(Cause::CONGESTION)
            }
            Destination::Group(group) => {
                let is_unavailable = self.is_group_unavailable(tenant, &group);
                is_unavailable.then_some(Cause::NO_ANSWER)
            }
            Destination::Queue { .. }
            | Destination::Script(_)
            | Destination::Code(..)
            | Destination::Emergency { .. }
            | Destination::Parking(_)
            | Destination::Room(_)
            | Destination::Closed(_) => None,
        }
    }
}
