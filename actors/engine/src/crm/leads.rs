//! Leads that agents capture during calls.
//!
//! Each input is its own commit, so nothing is lost if the agent's page or node fails. Invariant: a call has at most
//! one lead, which belongs to the call's customer. An unknown caller becomes a customer on the first input.

use std::collections::{BTreeMap, BTreeSet};

use strowger_model::command::{Rejection, Reply};
use strowger_model::crm::customer::{customers_by_number, read_customer};
use strowger_model::crm::lead::{self, LeadInput, lead_for_call};
use strowger_model::crm::{Customer, Profile, RecordContent};
use strowger_model::ids::{AgentId, CallId, CustomerId, TenantId};
use strowger_model::ports::Rows;
use strowger_model::site::Site;

use super::cases::CaseCallContext;
use crate::Engine;

impl Engine {
    /// Saves an agent's lead input. If all input is cleared, a lead created in this call is deleted, whereas an older
    /// lead is only removed from its owner's follow-up list.
    pub(crate) fn write_lead(
        &mut self,
        rows: &mut dyn Rows,
        tenant: &TenantId,
        LeadInput { call, agent, fields }: LeadInput,
    ) -> Result<Reply, Rejection> {
        self.check_can_annotate(tenant, (call, agent.as_ref()))?;
        let site = self.known_site(tenant)?.clone();
        let owner = fields.get(lead::OWNER).filter(|owner| !owner.is_empty());
        let is_agent = |owner: &&String| site.agents.contains_key(&AgentId::from(owner.as_str()));
        if let Some(owner) = owner.filter(|owner| !is_agent(owner)) {
            return Err(Rejection::NotFound(format!("agent {owner}")));
        }
        let context = self.case_call_context(rows, tenant, call)?;
        let customer = context.customer.as_ref();
        let customer = customer.and_then(|id| read_customer(rows, tenant, id));
        let times = (self.call_started_at(rows, call), self.state.meta.now);
        let id = customer.as_ref().map(|customer| &customer.profile.id);
        let existing = lead_for_call(rows, &site, (call, id, context.client.as_ref()), times);
        let before = existing.as_ref().map(|existing| existing.content.fields.clone());
        let mut values = before.clone().unwrap_or_else(|| default_lead_fields(&site));
        values.extend(fields);
        values.retain(|_, text| !text.is_empty());
        if let Some(agent) = agent.filter(|_| values.contains_key(lead::NEXT)) {
            let owner = values.entry(lead::OWNER.to_owned());
            owner.or_insert_with(|| agent.to_string());
        }
        let (kind, call_lead_id) = (lead::kind(), lead::id_for_call(call));
        if !lead::INPUT_FIELDS.iter().any(|name| values.contains_key(*name)) {
            match &existing {
                None if values.contains_key(lead::OWNER) => {
                    let reason = format!("there is no lead from {call} yet: say what it is about");
                    return Err(Rejection::Conflict(reason));
                }
                None => return Ok(Reply::Done),
                Some(existing) if existing.content.id == call_lead_id => {
                    return self.delete_record(rows, tenant, &kind, &call_lead_id);
                }
                Some(_) => {
                    values = before.unwrap_or_default();
                    values.remove(lead::NEXT);
                }
            }
        }
        let customer = match customer {
            Some(customer) => customer,
            None => self.ensure_call_customer(rows, &site, (call, &context))?,
        };
        // Only the first input is audited: the others follow within seconds.
        self.state.batch.is_continued = existing.is_some();
        let existing = existing.map(|existing| existing.content);
        let client = existing.as_ref().and_then(|existing| existing.client.clone());
        let content = RecordContent {
            kind,
            id: existing.map_or(call_lead_id, |existing| existing.id),
            client: client.or(context.client).or(customer.profile.client),
            customer: Some(customer.profile.id),
            fields: values,
        };
        self.put_record(rows, tenant, content, None)?;
        Ok(Reply::Done)
    }

    /// Finds or creates a customer for a call's remote party, of whom only the number is known. The call may have
    /// ended. No customer is created if an external CRM is the source of customers.
    fn ensure_call_customer(
        &mut self,
        rows: &mut dyn Rows,
        site: &Site,
        (call, context): (CallId, &CaseCallContext),
    ) -> Result<Customer, Rejection> {
        let (tenant, client) = (&site.tenant, context.client.as_ref());
        let has_external_crm = site.crm_of(context.queue.as_ref(), client).is_some();
        let number = context.number;
        let number = number.filter(|_| context.is_verified && !has_external_crm);
        let unknown = || {
            let reason = format!("it is not known with whom {call} is: write down the name first");
            Rejection::Conflict(reason)
        };
        let number = number.ok_or_else(unknown)?;
        // Another user may have created the customer since the call began.
        let mut matches = customers_by_number(rows, tenant, number).into_iter();
        let id = match matches.find(|customer| customer.is_visible_to(client)) {
            Some(existing) => existing.profile.id,
            None => {
                let profile = Profile {
                    id: CustomerId::from(""),
                    name: String::new(),
                    tier: None,
                    tags: BTreeSet::new(),
                    fields: BTreeMap::new(),
                    numbers: vec![number],
                    owner: None,
                    client: client.cloned(),
                };
                let reply = self.put_customer(rows, tenant, profile, Some(0))?;
                let Reply::Customer { id, .. } = reply else {
                    return Err(unknown());
                };
                id
            }
        };
        let live = self.state.calls.get(&call);
        if live.is_some_and(|row| !row.is_cdr_written) {
            self.attach_customer(rows, tenant, call, Some(id.clone()))?;
        } else {
            self.link_cdr_to_customer(rows, call, &id);
            self.link_cases_to_customer(tenant, call, &id);
        }
        read_customer(rows, tenant, &id).ok_or_else(unknown)
    }
}

/// The initial fields of a lead captured on a call, where the site's field types allow these values.
fn default_lead_fields(site: &Site) -> BTreeMap<String, String> {
    let spec = site.kind(&lead::kind());
    let is_valid = |(name, text): &(&str, &str)| {
        let field = spec.and_then(|spec| spec.field(name));
        field.is_some_and(|field| field.field_type.parse(text).is_some())
    };
    let defaults = [("source", "call"), ("stage", "new")].into_iter();
    let defaults = defaults.filter(is_valid);
    defaults.map(|(name, text)| (name.to_owned(), text.to_owned())).collect()
}
