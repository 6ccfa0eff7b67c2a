//! Customer contacts: the timeline lists each call with the customer, along with any voicemail or promised callback.
//!
//! Invariant: a call with a known customer has exactly one contact, written together with its CDR. If the customer is
//! identified after the call, the contact is written at that point.

use strowger_model::call::cdr::{CdrRow, read_cdr};
use strowger_model::crm::customer::read_customer;
use strowger_model::crm::{Interaction, keys};
use strowger_model::ids::{CallId, CustomerId, InteractionId};
use strowger_model::operations::event::Value;
use strowger_model::ports::{Rows, Table};

use crate::Engine;

impl Engine {
    /// Adds the calls that ended in this command to their customers' timelines, so that CDR, contact and statistics
    /// commit together.
    pub(crate) fn record_contacts(&mut self, rows: &mut dyn Rows) {
        while let Some(cdr) = self.state.batch.cdrs.get(self.state.batch.cdrs_on_timeline) {
            self.state.batch.cdrs_on_timeline += 1;
            if cdr.customer.is_none() {
                continue;
            }
            let cdr = cdr.clone();
            self.record_contact(rows, &cdr);
        }
    }

    fn record_contact(&mut self, rows: &mut dyn Rows, cdr: &CdrRow) {
        let id = InteractionId(self.mint_id());
        let Some(mut contact) = Interaction::from_cdr(id, cdr) else {
            return;
        };
        if self.has_level(2) {
            contact.wait_ms = cdr.first_wait().map_or(0, |wait| wait.ms);
        }
        if let Some(message) = self.voicemail_of_call(cdr) {
            contact.set_voicemail(message);
        }
        // The customer was deleted during the call, so there is no timeline.
        let Some(mut customer) = read_customer(rows, &contact.tenant, &contact.customer) else {
            return;
        };
        customer.last_contact_at = Some(self.state.meta.now);
        let was_reached = cdr.first_answered_at().is_some() || !self.has_level(2);
        if contact.agent.is_some() && was_reached {
            customer.last_agent.clone_from(&contact.agent);
        }
        let (tenant, customer_id) = (&contact.tenant, &contact.customer);
        let key = keys::interaction(tenant, customer_id, contact.at, id);
        let mut writer = self.writer(rows);
        writer.put(Table::Interaction, &key, &contact);
        writer.put(Table::Customer, &keys::customer(tenant, customer_id), &customer);
        self.on_contact_written(cdr, None);
        let fields = [
            ("interaction", Value::from(id.to_string())),
            ("call", cdr.call.to_string().into()),
            ("disposition", cdr.disposition.as_str().into()),
        ];
        self.event("customer.contact", customer_id, fields);
    }

    /// Links an ended call to a customer, updating its CDR and the timeline.
    pub(crate) fn link_cdr_to_customer(&mut self, rows: &mut dyn Rows, call: CallId, customer: &CustomerId) {
        let mut pending = self.state.batch.cdrs.iter_mut();
        let cdr = match pending.find(|cdr| cdr.call == call) {
            Some(cdr) => {
                cdr.customer = Some(customer.clone());
                cdr.clone()
            }
            None => {
                let Some(mut cdr) = read_cdr(rows, call) else {
                    return;
                };
                cdr.customer = Some(customer.clone());
                self.rewrite_cdr(rows, &cdr);
                cdr
            }
        };
        self.record_contact(rows, &cdr);
    }
}
