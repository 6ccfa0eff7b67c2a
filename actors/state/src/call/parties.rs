//! Identifies the parties of a call: the far end of each leg, and the "served" party, on whose behalf the call is being
//! routed.

use strowger_model::call::{CallRow, Caller, LegRole, LegRow};
use strowger_model::ids::{CallId, Extension, TenantId, TenantKey, TrunkName};

use crate::State;

impl State {
    /// The party at the far end of a leg, which determines its dialling permissions.
    pub fn party_at(&self, call: &CallRow, leg: &LegRow) -> Caller {
        let via_trunk = |number: &str, trunk: TrunkName| Caller {
            number: number.to_owned(),
            display: String::new(),
            extension: None,
            trunk: Some(trunk),
            e164: number.parse().ok(),
            hidden: leg.hidden,
        };
        match &leg.role {
            LegRole::Caller => call.from.clone(),
            LegRole::Extension(extension) | LegRole::Supervisor(extension) => {
                Caller { hidden: leg.hidden, ..Caller::from_extension(extension.clone()) }
            }
            LegRole::Trunk(trunk, number) => {
                // A campaign dials national numbers without their country code.
                let is_callee = call.from.extension.is_none() && call.is_caller_leg(leg);
                let task_number = call.task.as_ref().filter(|_| is_callee).map(|task| task.number);
                let party = via_trunk(number, trunk.clone());
                Caller {
                    e164: party
                        .e164
                        .or(task_number)
                        .or_else(|| call.customer_first.as_ref()?.number.filter(|_| call.is_customer_leg(leg))),
                    ..party
                }
            }
            LegRole::Agent(agent) => {
                let row = self.agents.get(&(call.tenant.clone(), agent.clone()));
                match row.and_then(|row| row.extension.clone()) {
                    Some(extension) => Caller::from_extension(extension),
                    // A device without an extension has a trunk's permissions: internal destinations only.
                    None => via_trunk(agent.as_str(), TrunkName::from("")),
                }
            }
        }
    }

    /// The party on whose behalf the call is being routed or queued: the caller, or the latest transferee.
    pub fn served_party(&self, call: &CallRow) -> Caller {
        let first = call.caller().filter(|leg| call.is_served_leg(leg));
        first.map_or_else(|| call.from.clone(), |leg| self.party_at(call, leg))
    }

    /// True for an extension with a static contact, identified only by its address.
    pub fn is_fixed_device(&self, key: &TenantKey<Extension>) -> bool {
        let site = self.site(&key.0);
        let spec = site.and_then(|site| site.extensions.get(&key.1));
        spec.is_some_and(|spec| spec.contact.is_some())
    }

    /// A party's extension, if it identifies one person. A fixed device may be another PBX with many users.
    pub fn personal_extension(&self, tenant: &TenantId, party: &Caller) -> Option<Extension> {
        let key = (tenant.clone(), party.extension.clone()?);
        (!self.is_fixed_device(&key)).then_some(key.1)
    }

    /// True if a call's first party can be sent to a menu, flow or mailbox. An agent cannot, because it may lead to a
    /// queue, where agents must not wait.
    pub fn can_enter_ivr(&self, id: CallId) -> bool {
        let first = self.calls.get(&id).and_then(CallRow::caller);
        first.is_some_and(|first| !matches!(first.role, LegRole::Agent(_)))
    }
}

/// A party's number for lookups: E.164, or an extension. `None` if it is unauthenticated or withheld.
pub fn lookup_number(party: Caller) -> Option<String> {
    if !party.is_authenticated() || party.hidden {
        return None;
    }
    let extension = party.extension.map(|extension| extension.to_string());
    party.e164.map(|number| number.to_string()).or(extension)
}
