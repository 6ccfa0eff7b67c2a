//! The diversion history of a forwarded call.

use strowger_model::call::{CallRow, ForwardInfo, ForwardReason, LegRole, LegRow};
use strowger_model::ids::Extension;
use strowger_model::pbx::calls::is_ringing_leg;

use crate::State;

/// True while a target to which this extension forwarded the call is ringing.
pub fn is_forwarded_by(call: &CallRow, by: &Extension) -> bool {
    let mut ringing = call.legs.iter().filter(|leg| is_ringing_leg(leg));
    ringing.any(|leg| {
        let forwarders = leg.forwarded.as_ref().map(ForwardInfo::forwarders);
        forwarders.into_iter().flatten().any(|forwarder| forwarder.by == *by)
    })
}

/// A forwarding extension, as presented in the diversion history.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DiversionEntry {
    pub number: String,
    pub reason: ForwardReason,
}

impl State {
    /// The extensions that forwarded a call to this leg, in order. On a trunk they are presented by their outbound
    /// caller ID.
    pub fn diversions(&self, call: &CallRow, leg: &LegRow) -> Vec<DiversionEntry> {
        let forwarders = leg.forwarded.as_ref().map(ForwardInfo::forwarders);
        let trunk = match leg.transport_role() {
            LegRole::Trunk(name, _) => {
                let site = self.site(&call.tenant);
                site.and_then(|site| Some((site, site.trunks.get(name)?)))
            }
            LegRole::Caller | LegRole::Extension(_) | LegRole::Agent(_) | LegRole::Supervisor(_) => None,
        };
        let present = |number: &str| match trunk {
            Some((site, trunk)) => site.outbound_caller_id(trunk, number),
            None => number.to_owned(),
        };
        let forwarders = forwarders.into_iter().flatten();
        let diverted = forwarders
            .map(|forwarder| DiversionEntry { number: present(forwarder.by.as_str()), reason: forwarder.reason });
        let mut diverted: Vec<DiversionEntry> = diverted.collect();
        // Carriers accept a third-party caller ID only together with one of our numbers.
        if diverted.is_empty() && self.original_caller(call, leg.transport_role()).is_some() {
            let by = leg.forwarded.as_ref().map(|forwarded| forwarded.by.as_str());
            let number = by.unwrap_or(&call.to);
            let number = if number.starts_with('+') { number.to_owned() } else { present(number) };
            diverted.push(DiversionEntry { number, reason: ForwardReason::Transfer });
        }
        diverted
    }
}
