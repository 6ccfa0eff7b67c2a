//! Call data: values collected by a flow or set by a CTI application, and their propagation on transfer.

use strowger_model::call::data::{Variables, failed_verification, is_private};
use strowger_model::command::Rejection;
use strowger_model::conversation::{ConversationParty, MessageContent, OutboundMessage};
use strowger_model::crm::customer::read_customer;
use strowger_model::crm::merge::canonical_id;
use strowger_model::ids::{AccountId, CallId, CustomerId, TenantId};
use strowger_model::ivr::flow::ScriptRun;
use strowger_model::ivr::flow::lookup::CALLER;
use strowger_model::limits;
use strowger_model::ports::Rows;
use strowger_model::site::Attribute;

use crate::Engine;

impl Engine {
    /// Copies a flow run's variables and attributes to its call. Survey runs are skipped, or the agent in wrap-up would
    /// see the answers.
    pub(crate) fn attach_flow_data(&mut self, id: CallId, run: &mut ScriptRun) {
        let assigned = std::mem::take(&mut run.assigned);
        if !self.has_level(2) {
            return;
        }
        for attribute in &assigned {
            if let Attribute::Sms(account, text) = attribute {
                self.send_flow_sms(id, account, text);
            }
        }
        let Some(call) = self.state.calls.get_mut(&id).filter(|call| !call.is_in_survey()) else {
            return;
        };
        call.data.variables.clone_from(&run.values);
        call.data.variables.retain(|name, _| name != CALLER && !is_private(name));
        for attribute in assigned {
            match attribute {
                Attribute::Customer(customer) => self.state.batch.identified.push((id, CustomerId::from(customer))),
                Attribute::Sms(..) => {}
                Attribute::Skill(rule) => call.data.skill = rule,
                Attribute::Priority(priority) => {
                    // Apply only the difference, so that a flow that sets the priority again does not accumulate it.
                    call.priority += priority - call.data.priority;
                    call.data.priority = priority;
                }
            }
        }
    }

    /// Sends a flow's SMS, once per call even if the caller repeats the flow. None is sent to an untrusted caller ID,
    /// which may be spoofed.
    fn send_flow_sms(&mut self, id: CallId, account: &AccountId, text: &str) -> Option<()> {
        let call = self.state.calls.get(&id).filter(|call| !failed_verification(&call.data.variables))?;
        let party = self.served_party(call);
        let number = party.e164.filter(|_| party.is_authenticated() && !party.hidden)?;
        let outbound = OutboundMessage {
            account: account.clone(),
            to: ConversationParty { address: number.to_string(), ..ConversationParty::default() },
            content: MessageContent::text(text),
            dedup: Some(format!("{id} {}", blake3::hash(text.as_bytes()))),
            ..OutboundMessage::default()
        };
        self.state.batch.conversations.outbound.push((call.tenant.clone(), outbound));
        Some(())
    }

    /// Attaches the customers that flows identified in this command. Runs before assignment, so tier and preferred
    /// agent apply to the first offer.
    pub(crate) fn identify_customers(&mut self, rows: &dyn Rows) {
        for (id, customer) in std::mem::take(&mut self.state.batch.identified) {
            self.identify_customer(rows, id, customer);
        }
    }

    fn identify_customer(&mut self, rows: &dyn Rows, id: CallId, customer: CustomerId) -> Option<()> {
        let call = self.state.calls.get(&id).filter(|call| !call.is_cdr_written)?;
        let site = self.site(&call.tenant)?.clone();
        let customer = read_customer(rows, &call.tenant, &canonical_id(rows, &call.tenant, customer))?;
        if customer.is_visible_to(call.client.as_ref()) {
            self.state.calls.get_mut(&id)?.data.is_identified = true;
            self.pin_customer(id);
            self.customer_identified(rows, id, &site, &customer);
        }
        Some(())
    }

    /// Copies call variables when a party moves to another call. They are not copied to a call of another customer or
    /// client, where erasure requests and client access restrictions would miss them.
    pub(crate) fn inherit_data(&mut self, from: CallId, to: CallId) {
        let Some((source, target)) = self.state.calls.get(&from).zip(self.state.calls.get(&to)) else {
            return;
        };
        let is_foreign = source.customer.is_some() && source.customer != target.customer
            || source.client.is_some() && target.client.is_some() && source.client != target.client;
        if is_foreign || source.data.variables.is_empty() {
            return;
        }
        let mut variables = source.data.variables.clone();
        if let Some(call) = self.state.calls.get_mut(&to) {
            variables.append(&mut call.data.variables);
            call.data.variables = variables;
        }
    }

    /// Sets variables of a live call, and removes those with an empty value.
    pub(crate) fn set_call_data(&mut self, tenant: &TenantId, id: CallId, data: Variables) -> Result<(), Rejection> {
        let call =
            self.state.calls.get_mut_untracked(&id).filter(|call| call.tenant == *tenant && !call.is_cdr_written);
        let call = call.ok_or_else(|| Rejection::NotFound(id.to_string()))?;
        let merge = |variables: &mut Variables| {
            for (name, value) in &data {
                match value.is_empty() {
                    true => variables.remove(name),
                    false => variables.insert(name.clone(), value.clone()),
                };
            }
        };
        let mut variables = call.data.variables.clone();
        merge(&mut variables);
        // A call that is already over the limit may still update or remove variables.
        if variables.len() > limits::CALL_VARIABLES.max(call.data.variables.len()) {
            return Err(Rejection::Conflict(format!("{id} would have more than {} variables", limits::CALL_VARIABLES)));
        }
        call.data.variables = variables;
        // The next step of a flow replaces the call's variables with its own.
        if let Some(values) = call.flow_values_mut() {
            merge(values);
        }
        Ok(())
    }
}
