//! Adds customer names to calls, agents and alarms, since the replicated state holds only customer ids.
//!
//! The reader role, clients and roles with name masking see neither customer names nor caller ID names. Names must not
//! be written to the log either, so they are added to alarms here rather than where the alarm is raised.

use std::collections::BTreeMap;
use std::sync::Arc;

use strowger_api as api;
use strowger_model::crm::customer::read_customer;
use strowger_model::ids::{CallId, CustomerId, Extension, TenantId};
use strowger_model::ports::RowsRead;
use strowger_model::site::Site;
use strowger_platform::operator_error::code;

use crate::NodeContext;
use crate::error::ApiError;
use crate::security::principal::Principal;
use crate::view::operations::alarms::{VIP, strip_help_text};

struct CustomerLabel {
    name: String,
    tier: Option<String>,
}

/// Which caller ID names the principal may see.
enum CallerNames {
    All,
    /// Only the configured names of the site's extensions.
    Internal(Arc<Site>),
    /// None, since a client must not learn the names of all staff.
    Hidden,
}

pub struct CustomerNames {
    customers: BTreeMap<api::CustomerId, CustomerLabel>,
    caller_names: CallerNames,
}

fn read(rows: &dyn RowsRead, tenant: &TenantId, id: api::CustomerId) -> Option<(api::CustomerId, CustomerLabel)> {
    let profile = read_customer(rows, tenant, &CustomerId::from(id.as_str()))?.profile;
    let label = CustomerLabel { name: profile.name, tier: profile.tier };
    (!label.name.is_empty()).then_some((id, label))
}

impl CustomerNames {
    /// Reads the customers' names, unless the principal may not see them.
    ///
    /// # Errors
    /// The request has no token.
    pub async fn read(context: &NodeContext, mut ids: Vec<api::CustomerId>) -> Result<Self, ApiError> {
        let principal = Principal::current()?;
        let site = context.site().ok();
        let tenant = site.as_ref().map(|site| site.tenant.clone());
        let caller_names = match site {
            _ if principal.can_view_names() => CallerNames::All,
            Some(site) if !principal.scope.is_client_scope() => CallerNames::Internal(site),
            _ => CallerNames::Hidden,
        };
        ids.sort_unstable();
        ids.dedup();
        let tenant = tenant.filter(|_| principal.can_view_names() && !ids.is_empty());
        let Some(tenant) = tenant else {
            let customers = BTreeMap::new();
            return Ok(Self { customers, caller_names });
        };
        let rows = context.cluster.rows();
        let lookup = strowger_supervisor::blocking(move || {
            let labels = ids.into_iter();
            let labels = labels.filter_map(|id| read(&*rows, &tenant, id));
            labels.collect()
        });
        let customers = lookup.await;
        Ok(Self { customers, caller_names })
    }

    /// The display name and tier of a party: the customer's, or else the caller ID name if it is visible.
    pub fn name_and_tier(
        &self,
        customer: Option<&api::CustomerId>,
        (number, caller_name): (&str, Option<String>),
    ) -> (Option<String>, Option<String>) {
        if let Some(label) = customer.and_then(|id| self.customers.get(id)) {
            return (Some(label.name.clone()), label.tier.clone());
        }
        let is_visible = |name: &String| match &self.caller_names {
            CallerNames::All => true,
            CallerNames::Internal(site) => {
                let extension = site.extensions.get(&Extension::from(number));
                extension.is_some_and(|extension| extension.name.as_ref() == Some(name))
            }
            CallerNames::Hidden => false,
        };
        (caller_name.filter(is_visible), None)
    }
}

/// Fills in the name of each agent's remote party.
pub async fn fill_agent_names(context: &NodeContext, agents: &mut [api::Agent]) -> Result<(), ApiError> {
    let party = agents.iter().filter_map(|agent| agent.with.as_ref());
    let ids = party.filter_map(|party| party.customer.clone()).collect();
    let names = CustomerNames::read(context, ids).await?;
    for party in agents.iter_mut().filter_map(|agent| agent.with.as_mut()) {
        let caller_id = (party.number.as_str(), party.name.take());
        (party.name, party.tier) = names.name_and_tier(party.customer.as_ref(), caller_id);
    }
    Ok(())
}

/// Fills in the party names of live calls.
pub async fn fill_call_names(context: &NodeContext, calls: &mut [api::Call]) -> Result<(), ApiError> {
    let ids = calls.iter().filter_map(|call| call.customer.clone());
    let names = CustomerNames::read(context, ids.collect()).await?;
    for call in calls {
        let customer = call.customer.as_ref();
        let (from, to) = match call.is_outbound {
            true => (None, customer),
            false => (customer, None),
        };
        let (from_name, from_tier) = names.name_and_tier(from, (call.from.as_str(), call.from_name.take()));
        let (to_name, to_tier) = names.name_and_tier(to, (call.to.as_str(), call.to_name.take()));
        (call.from_name, call.to_name) = (from_name, to_name);
        call.tier = from_tier.or(to_tier);
        for party in call.current_from.iter_mut().chain(&mut call.current_to) {
            let caller_id = (party.number.as_str(), party.name.take());
            (party.name, party.tier) = names.name_and_tier(party.customer.as_ref(), caller_id);
        }
    }
    Ok(())
}

/// Fills in the caller names of VIP alarms, and masks help requests.
pub async fn fill_alarm_names(context: &NodeContext, alarms: &mut [api::Alarm]) -> Result<(), ApiError> {
    if Principal::current()?.redacts_customers() {
        let help = alarms.iter_mut().filter(|alarm| alarm.code == code::AGENT_HELP);
        help.for_each(|alarm| strip_help_text(&mut alarm.what));
    }
    let is_vip_alarm = |alarm: &api::Alarm| alarm.code == code::VIP_WAITING;
    if !alarms.iter().any(is_vip_alarm) {
        return Ok(());
    }
    let mut callers: BTreeMap<String, (Option<api::CustomerId>, String)> = BTreeMap::new();
    {
        let state = context.state.read();
        let vip_alarms = alarms.iter().filter(|alarm| is_vip_alarm(alarm));
        for id in vip_alarms.flat_map(|alarm| &alarm.entities) {
            let call = id.parse().ok().and_then(|id: CallId| state.calls.get(&id));
            if let Some(call) = call {
                let customer = call.customer.as_ref().map(api::CustomerId::from);
                callers.insert(id.clone(), (customer, call.from.number.clone()));
            }
        }
    }
    let ids = callers.values().filter_map(|(customer, _)| customer.clone());
    let customer_names = CustomerNames::read(context, ids.collect()).await?;
    for alarm in alarms.iter_mut().filter(|alarm| is_vip_alarm(alarm)) {
        let names = alarm.entities.iter().map(|id| {
            let Some((customer, number)) = callers.get(id) else {
                return String::new();
            };
            let (name, _) = customer_names.name_and_tier(customer.as_ref(), (number.as_str(), None));
            name.unwrap_or_else(|| number.clone())
        });
        alarm.names = names.collect();
        if let Some(first) = alarm.names.first().filter(|name| !name.is_empty()) {
            let prefix = format!("VIP {first} has waited");
            alarm.what = alarm.what.replacen(VIP, &prefix, 1);
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use strowger_model::site::ExtensionSpec;

    use super::*;

    #[test]
    fn caller_id_names_are_filtered_by_visibility() {
        let lisa = ExtensionSpec { name: Some("Lisa".to_owned()), ..ExtensionSpec::default() };
        let mut site = Site::default();
        site.extensions.insert("1001".into(), lisa);
        for (caller_names, expected) in [
            (CallerNames::All, [true, true]),
            (CallerNames::Internal(Arc::new(site)), [true, false]),
            (CallerNames::Hidden, [false, false]),
        ] {
            let customers = BTreeMap::new();
            let names = CustomerNames { customers, caller_names };
            // An extension's number can be spoofed.
            let visible = ["Lisa", "Ann"].map(|name| {
                let (name, _) = names.name_and_tier(None, ("1001", Some(name.to_owned())));
                name.is_some()
            });
            assert_eq!(visible, expected);
        }
    }
}
