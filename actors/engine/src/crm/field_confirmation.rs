//! Customer fields confirmed by agents.
//!
//! Any value entered by an agent or supervisor counts as confirmed; values from imports and API clients do not.

use strowger_model::command::{Rejection, Reply};
use strowger_model::crm::customer::read_customer;
use strowger_model::crm::field_confirmation::updated_confirmations;
use strowger_model::crm::merge::canonical_id;
use strowger_model::crm::{Customer, FieldConfirmation, FieldConfirmations, Profile, WrittenBy, field};
use strowger_model::ids::{CustomerId, TenantId};
use strowger_model::operations::event::Value;
use strowger_model::ports::Rows;
use strowger_model::security::access::Role;

use crate::Engine;

impl Engine {
    /// The field confirmations for a profile being written. `existing` is the customer before the write.
    pub(crate) fn field_confirmations(
        &self,
        tenant: &TenantId,
        existing: Option<&Customer>,
        profile: &Profile,
        by: &WrittenBy,
    ) -> FieldConfirmations {
        let is_user = matches!(self.state.batch.role, Some(Role::Agent | Role::Supervisor));
        let confirmation = match by {
            WrittenBy::Token(name) if is_user => Some(FieldConfirmation { at: self.state.meta.now, by: name.clone() }),
            WrittenBy::Token(_)
            | WrittenBy::System
            | WrittenBy::Import(_)
            | WrittenBy::Action(_)
            | WrittenBy::Crm(_) => None,
        };
        let site = self.site(tenant);
        let fields = site.map_or(&[][..], |site| site.records.customer_fields.as_slice());
        updated_confirmations(existing, profile, (fields, confirmation.as_ref()))
    }

    pub(crate) fn confirm_field(
        &mut self,
        rows: &mut dyn Rows,
        tenant: &TenantId,
        (customer, name): (CustomerId, String),
    ) -> Result<Reply, Rejection> {
        let site = self.known_site(tenant)?.clone();
        let spec = field::find_spec(&site.records.customer_fields, &name);
        let spec = spec.filter(|spec| spec.key);
        let spec = spec.ok_or_else(|| Rejection::NotFound(format!("key field {name}")))?;
        let id = canonical_id(rows, tenant, customer);
        let stored = read_customer(rows, tenant, &id);
        let mut stored = stored.ok_or_else(|| Rejection::NotFound(format!("customer {id}")))?;
        if !stored.profile.has_field(spec) {
            let reason = format!("{name} of customer {id} is not known: write it down first");
            return Err(Rejection::Conflict(reason));
        }
        let confirmation =
            FieldConfirmation { at: self.state.meta.now, by: self.state.batch.author.clone().unwrap_or_default() };
        stored.confirmations.insert(name.clone(), confirmation);
        self.store_customer(rows, tenant, &id, &stored);
        self.mark_customer_dirty(tenant, &id);
        self.event("customer.confirmed", &id, [("field", Value::from(name))]);
        Ok(Reply::Done)
    }
}
