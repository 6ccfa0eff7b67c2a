//! Outbound calls from an agent to a case's customer.
//!
//! One commit starts the call and links it to the case, so no node failure can lose the link. The agent's phone rings
//! first, with a screen pop of the customer. A connected call fulfils the case's promised callback.

use strowger_model::call::Caller;
use strowger_model::command::{Dial, Rejection, Reply};
use strowger_model::crm::case::{CaseChange, CaseEdit, read_case};
use strowger_model::crm::customer::read_customer;
use strowger_model::ids::{AgentId, CaseId, TenantId, TenantKey};
use strowger_model::number::E164;
use strowger_model::operations::event::Value;
use strowger_model::ports::Rows;

use crate::Engine;
use crate::crm::customers::set_call_customer;
use crate::pbx::click_to_dial::DialPurpose;

impl Engine {
    pub(crate) fn call_for_case(
        &mut self,
        rows: &mut dyn Rows,
        key: &TenantKey<AgentId>,
        id: CaseId,
    ) -> Result<Reply, Rejection> {
        self.check_signed_in(key)?;
        let (tenant, agent) = key;
        let row = self.state.known_agent(key)?;
        let auto_answer = !row.signed_in_by_supervisor;
        let extension = row.extension.clone().ok_or_else(|| {
            let reason = format!("agent {agent} works at no extension, which is needed to call");
            Rejection::Conflict(reason)
        })?;
        // Guards against a double click or a retried request.
        if self.has_other_call(&(tenant.clone(), extension.clone()), None) {
            return Err(Rejection::Conflict(format!("agent {agent} has a call")));
        }
        let case = read_case(rows, tenant, id).ok_or_else(|| Rejection::NotFound(id.to_string()))?;
        let customer = case.content.customer.as_ref();
        let customer = customer.and_then(|customer| read_customer(rows, tenant, customer));
        let primary = customer.as_ref().and_then(|customer| customer.profile.numbers.first().copied());
        let number = case.content.number.or(primary).ok_or_else(|| {
            let reason = format!("no number is known of the customer who waits for {id}");
            Rejection::Conflict(reason)
        })?;
        let request = Dial {
            called: Some(number),
            auto_answer,
            ..Dial::new(extension, self.external_dial_string(tenant, number)?)
        };
        let (call, leg) =
            self.begin_dial(rows, tenant.clone(), request, self.pick_source_address(), DialPurpose::Manual)?;
        let site = self.site(tenant).cloned();
        let matched = self.state.calls.get(&call).and_then(|row| row.customer.clone());
        if let Some(customer) = customer.as_ref().map(|customer| &customer.profile.id)
            && matched.as_ref() != Some(customer)
        {
            let customer = Value::from(customer.as_str());
            self.event("call.customer", call, [("customer", customer)]);
        }
        if let Some((row, site)) = self.state.calls.get_mut(&call).zip(site) {
            // Other customers may share the number.
            if let Some(customer) = &customer {
                set_call_customer(row, &site, customer);
            }
            let client = case.content.client.as_ref();
            if let Some(client) = client.filter(|client| site.clients.contains_key(*client)) {
                row.client = Some(client.clone());
            }
            row.case = Some(id);
        }
        let edit = CaseEdit { case: id, call: Some(call), ..CaseEdit::default() };
        // The call has started, so a failure here must not reject the command.
        if let Ok(planned) = self.plan_case(rows, tenant, CaseChange::Edit(edit)) {
            self.store_case(rows, planned, self.written_by());
        }
        Ok(Reply::Call { call, leg })
    }

    /// The dial string that an internal phone would use for `number`.
    fn external_dial_string(&self, tenant: &TenantId, number: E164) -> Result<String, Rejection> {
        let party = Caller { number: number.to_string(), e164: Some(number), ..Caller::default() };
        let dial_string = self.callback_dial_string(tenant, &party);
        dial_string.ok_or_else(|| {
            let reason = format!("no route of the site leads to {number}, or it is closed");
            Rejection::Conflict(reason)
        })
    }
}
