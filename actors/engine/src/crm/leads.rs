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
    /// Saves an agent's lead input. If all input is cleared, the lead is deleted; a lead that predates the call only
    /// leaves its owner's list.
    pub(crate) fn write_lead(
        &mut self,
        rows: &mut dyn Rows,
        tenant: &TenantId,
        LeadInput { call, agent, fields }: LeadInput,
    ) -> Result<Reply, Rejection> {
        self.check_can_annotate(tenant, (call, agent.as_ref()))?;
        let site = self.known_site(tenant)?.clone();
        let owner = fields.get(lead::OWNER).filter(|owner| !owner.is_empty());
        let is_there = |owner: &&String| site.agents.contains_key(&AgentId::from(owner.as_str()));
        if let Some(owner) = owner.filter(|owner| !is_there(owner)) {
            return Err(Rejection::NotFound(format!("agent {owner}")));
        }
        let of_call = self.case_call_context(rows, tenant, call)?;
        let customer = of_call.customer.as_ref();
        let customer = customer.and_then(|id| read_customer(rows, tenant, id));
        let times = (self.call_started_at(rows, call), self.state.meta.now);
        let id = customer.as_ref().map(|one| &one.profile.id);
        let known = lead_for_call(rows, &site, (call, id, of_call.client.as_ref()), times);
        let before = known.as_ref().map(|known| known.content.fields.clone());
        let mut texts = before.clone().unwrap_or_else(|| beginning(&site));
        texts.extend(fields);
        texts.retain(|_, text| !text.is_empty());
        if let Some(agent) = agent.filter(|_| texts.contains_key(lead::NEXT)) {
            let owner = texts.entry(lead::OWNER.to_owned());
            owner.or_insert_with(|| agent.to_string());
        }
        let (kind, own) = (lead::kind(), lead::id_for_call(call));
        if !lead::ASKED.iter().any(|name| texts.contains_key(*name)) {
            match &known {
                None if texts.contains_key(lead::OWNER) => {
                    let what = format!("there is no lead from {call} yet: say what it is about");
                    return Err(Rejection::Conflict(what));
                }
                None => return Ok(Reply::Done),
                Some(known) if known.content.id == own => {
                    return self.delete_record(rows, tenant, &kind, &own);
                }
                Some(_) => {
                    texts = before.unwrap_or_default();
                    texts.remove(lead::NEXT);
                }
            }
        }
        let customer = match customer {
            Some(customer) => customer,
            None => self.meet_caller(rows, &site, (call, &of_call))?,
        };
        // Only the first input is audited: the others follow within seconds.
        self.state.batch.is_continued = known.is_some();
        let known = known.map(|known| known.content);
        let client = known.as_ref().and_then(|known| known.client.clone());
        let content = RecordContent {
            kind,
            id: known.map_or(own, |known| known.id),
            client: client.or(of_call.client).or(customer.profile.client),
            customer: Some(customer.profile.id),
            fields: texts,
        };
        self.put_record(rows, tenant, content, None)?;
        Ok(Reply::Done)
    }

    /// Finds or creates a customer for a call's remote party, of whom only the number is known. The call may have
    /// ended. No customer is created if an external CRM is the source of customers.
    fn meet_caller(
        &mut self,
        rows: &mut dyn Rows,
        site: &Site,
        (call, of_call): (CallId, &CaseCallContext),
    ) -> Result<Customer, Rejection> {
        let (tenant, client) = (&site.tenant, of_call.client.as_ref());
        let is_asked = site.crm_of(of_call.queue.as_ref(), client).is_some();
        let number = of_call.number;
        let number = number.filter(|_| of_call.is_proven && !is_asked);
        let unknown = || {
            let what = format!("it is not known with whom {call} is: write down the name first");
            Rejection::Conflict(what)
        };
        let number = number.ok_or_else(unknown)?;
        // Another user may have created the customer since the call began.
        let mut same = customers_by_number(rows, tenant, number).into_iter();
        let id = match same.find(|one| one.is_visible_to(client)) {
            Some(known) => known.profile.id,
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
                let made = self.put_customer(rows, tenant, profile, Some(0))?;
                let Reply::Customer { id, .. } = made else {
                    return Err(unknown());
                };
                id
            }
        };
        let live = self.state.calls.get(&call);
        if live.is_some_and(|row| !row.recorded) {
            self.attach_customer(rows, tenant, call, Some(id.clone()))?;
        } else {
            self.link_cdr_to_customer(rows, call, &id);
            self.link_cases_to_customer(tenant, call, &id);
        }
        read_customer(rows, tenant, &id).ok_or_else(unknown)
    }
}

/// The initial fields of a lead captured on a call, where the site's field types allow these values.
fn beginning(site: &Site) -> BTreeMap<String, String> {
    let spec = site.kind(&lead::kind());
    let fits = |(name, text): &(&str, &str)| {
        let field = spec.and_then(|spec| spec.field(name));
        field.is_some_and(|field| field.form.parse(text).is_some())
    };
    let texts = [("source", "call"), ("stage", "new")].into_iter();
    let texts = texts.filter(fits);
    texts.map(|(name, text)| (name.to_owned(), text.to_owned())).collect()
}
