//! Adds customer names to calls, agents and alarms, since the state holds only ids.
//!
//! The reader role, clients and roles with name masking see neither these nor caller ID names. Names are also kept out
//! of the log, so alarms get theirs here rather than where they are raised.

use std::collections::BTreeMap;
use std::sync::Arc;

use strowger_api as api;
use strowger_model::crm::customer::read_customer;
use strowger_model::ids::{CallId, CustomerId, Extension, TenantId};
use strowger_model::ports::RowsRead;
use strowger_model::site::Site;
use strowger_platform::fault::code;

use crate::NodeContext;
use crate::error::ApiError;
use crate::security::principal::Principal;
use crate::view::operations::alarms::{VIP, strip_help_text};

struct Known {
    name: String,
    tier: Option<String>,
}

/// Which caller ID names the principal may see.
enum Others {
    All,
    /// Only the configured names of the site's extensions.
    OfHouse(Arc<Site>),
    /// None, since a client must not learn the names of all staff.
    Nobody,
}

pub struct CustomerNames {
    known: BTreeMap<api::CustomerId, Known>,
    others: Others,
}

fn read(rows: &dyn RowsRead, tenant: &TenantId, id: api::CustomerId) -> Option<(api::CustomerId, Known)> {
    let profile = read_customer(rows, tenant, &CustomerId::from(id.as_str()))?.profile;
    let known = Known { name: profile.name, tier: profile.tier };
    (!known.name.is_empty()).then_some((id, known))
}

impl CustomerNames {
    /// Reads the customers' names, unless the principal may not see them.
    ///
    /// # Errors
    /// The request has no token.
    pub async fn read(context: &NodeContext, mut ids: Vec<api::CustomerId>) -> Result<Self, ApiError> {
        let bearer = Principal::current()?;
        let site = context.site().ok();
        let tenant = site.as_ref().map(|site| site.tenant.clone());
        let others = match site {
            _ if bearer.sees_names() => Others::All,
            Some(site) if !bearer.scope.is_client_scope() => Others::OfHouse(site),
            _ => Others::Nobody,
        };
        ids.sort_unstable();
        ids.dedup();
        let tenant = tenant.filter(|_| bearer.sees_names() && !ids.is_empty());
        let Some(tenant) = tenant else {
            let known = BTreeMap::new();
            return Ok(Self { known, others });
        };
        let rows = context.cluster.rows();
        let reading = strowger_supervisor::blocking(move || {
            let named = ids.into_iter();
            let named = named.filter_map(|id| read(&*rows, &tenant, id));
            named.collect()
        });
        let known = reading.await;
        Ok(Self { known, others })
    }

    /// The display name and tier of a party: the customer's, or else the caller ID name if it is visible.
    pub fn name_and_tier(
        &self,
        customer: Option<&api::CustomerId>,
        (number, told): (&str, Option<String>),
    ) -> (Option<String>, Option<String>) {
        if let Some(known) = customer.and_then(|id| self.known.get(id)) {
            return (Some(known.name.clone()), known.tier.clone());
        }
        let is_shown = |name: &String| match &self.others {
            Others::All => true,
            Others::OfHouse(site) => {
                let own = site.extensions.get(&Extension::from(number));
                own.is_some_and(|own| own.name.as_ref() == Some(name))
            }
            Others::Nobody => false,
        };
        (told.filter(is_shown), None)
    }
}

/// Fills in the name of each agent's remote party.
pub async fn name_agents(context: &NodeContext, agents: &mut [api::Agent]) -> Result<(), ApiError> {
    let with = agents.iter().filter_map(|agent| agent.with.as_ref());
    let ids = with.filter_map(|one| one.customer.clone()).collect();
    let people = CustomerNames::read(context, ids).await?;
    for with in agents.iter_mut().filter_map(|agent| agent.with.as_mut()) {
        let told = (with.number.as_str(), with.name.take());
        (with.name, with.tier) = people.name_and_tier(with.customer.as_ref(), told);
    }
    Ok(())
}

/// Fills in the party names of live calls.
pub async fn name_calls(context: &NodeContext, calls: &mut [api::Call]) -> Result<(), ApiError> {
    let ids = calls.iter().filter_map(|call| call.customer.clone());
    let people = CustomerNames::read(context, ids.collect()).await?;
    for call in calls {
        let customer = call.customer.as_ref();
        let (from, to) = match call.calls_out {
            true => (None, customer),
            false => (customer, None),
        };
        let (from_name, from_tier) = people.name_and_tier(from, (call.from.as_str(), call.from_name.take()));
        let (to_name, to_tier) = people.name_and_tier(to, (call.to.as_str(), call.to_name.take()));
        (call.from_name, call.to_name) = (from_name, to_name);
        call.tier = from_tier.or(to_tier);
        for now in call.now_from.iter_mut().chain(&mut call.now_to) {
            let told = (now.number.as_str(), now.name.take());
            (now.name, now.tier) = people.name_and_tier(now.customer.as_ref(), told);
        }
    }
    Ok(())
}

/// Fills in the caller names of VIP alarms, and masks help requests.
pub async fn name_alarms(context: &NodeContext, alarms: &mut [api::Alarm]) -> Result<(), ApiError> {
    if Principal::current()?.hides_customers() {
        let help = alarms.iter_mut().filter(|one| one.code == code::AGENT_HELP);
        help.for_each(|one| strip_help_text(&mut one.what));
    }
    let is_meant = |alarm: &api::Alarm| alarm.code == code::VIP_WAITS;
    if !alarms.iter().any(is_meant) {
        return Ok(());
    }
    let mut callers: BTreeMap<String, (Option<api::CustomerId>, String)> = BTreeMap::new();
    {
        let state = context.state.read();
        let meant = alarms.iter().filter(|alarm| is_meant(alarm));
        for id in meant.flat_map(|alarm| &alarm.about) {
            let call = id.parse().ok().and_then(|id: CallId| state.calls.get(&id));
            if let Some(call) = call {
                let customer = call.customer.as_ref().map(api::CustomerId::from);
                callers.insert(id.clone(), (customer, call.from.number.clone()));
            }
        }
    }
    let ids = callers.values().filter_map(|(customer, _)| customer.clone());
    let people = CustomerNames::read(context, ids.collect()).await?;
    for alarm in alarms.iter_mut().filter(|alarm| is_meant(alarm)) {
        let names = alarm.about.iter().map(|id| {
            let Some((customer, number)) = callers.get(id) else {
                return String::new();
            };
            let (name, _) = people.name_and_tier(customer.as_ref(), (number.as_str(), None));
            name.unwrap_or_else(|| number.clone())
        });
        alarm.names = names.collect();
        if let Some(first) = alarm.names.first().filter(|name| !name.is_empty()) {
            let named = format!("VIP {first} has waited");
            alarm.what = alarm.what.replacen(VIP, &named, 1);
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use strowger_model::site::ExtensionSpec;

    use super::*;

    #[test]
    fn names_that_came_with_calls_are_not_told_to_everybody() {
        let lisa = ExtensionSpec { name: Some("Lisa".to_owned()), ..ExtensionSpec::default() };
        let mut site = Site::default();
        site.extensions.insert("1001".into(), lisa);
        for (others, wanted) in [
            (Others::All, [true, true]),
            (Others::OfHouse(Arc::new(site)), [true, false]),
            (Others::Nobody, [false, false]),
        ] {
            let known = BTreeMap::new();
            let people = CustomerNames { known, others };
            // An extension's number can be spoofed.
            let told = ["Lisa", "Ann"].map(|name| {
                let (name, _) = people.name_and_tier(None, ("1001", Some(name.to_owned())));
                name.is_some()
            });
            assert_eq!(told, wanted);
        }
    }
}
