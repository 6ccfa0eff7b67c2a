//! On-site visits on a customer's timeline. They have no CDR, so queue statistics do not count them.

use std::collections::BTreeMap;

use strowger_model::call::Disposition;
use strowger_model::command::{Rejection, Reply};
use strowger_model::crm::customer::read_customer;
use strowger_model::crm::interaction::OnSiteVisit;
use strowger_model::crm::merge::canonical_id;
use strowger_model::crm::{Channel, HistoricalContact, Interaction, keys};
use strowger_model::encoding::decode_row;
use strowger_model::ids::TenantId;
use strowger_model::limits;
use strowger_model::operations::event::Value;
use strowger_model::ports::{Rows, Table};

use crate::Engine;

impl Engine {
    /// Records a visit, replacing a recent one with the same reference.
    pub(crate) fn record_on_site_visit(
        &mut self,
        rows: &mut dyn Rows,
        tenant: &TenantId,
        visit: OnSiteVisit,
    ) -> Result<Reply, Rejection> {
        let customer_id = canonical_id(rows, tenant, visit.customer);
        let mut customer = read_customer(rows, tenant, &customer_id)
            .ok_or_else(|| Rejection::NotFound(format!("customer {customer_id}")))?;
        let (id, at) = (HistoricalContact::id(&visit.reference), visit.at);
        let existing = rows
            .scan(Table::Interaction, &keys::timeline(tenant, &customer_id), None, limits::FACTS_PER_KIND)
            .iter()
            .filter_map(|(_, row)| decode_row::<Interaction>(row))
            .find(|interaction| interaction.id == id);
        if existing.as_ref().is_some_and(|interaction| interaction.channel != Channel::Visit) {
            let reason = "the reference belongs to an imported contact that is not a visit";
            return Err(Rejection::Conflict(reason.to_owned()));
        }
        let historical = HistoricalContact {
            moved_from: existing.as_ref().map(|interaction| interaction.at).filter(|old| *old != at),
            contact: Interaction {
                id,
                tenant: tenant.clone(),
                customer: customer_id.clone(),
                at,
                channel: Channel::Visit,
                direction: visit.direction,
                call: None,
                queue: None,
                agent: visit.agent,
                disposition: Disposition::Answered,
                wait_ms: 0,
                talk_ms: visit.duration_ms,
                survey: BTreeMap::new(),
                outcome: visit.outcome,
                note: visit.note,
                offer: None,
                script_paths: String::new(),
                voicemail: None,
                campaign: None,
            },
        };
        historical.check().map_err(Rejection::Conflict)?;
        customer.last_contact_at = customer.last_contact_at.max(Some(at));
        let mut writer = self.writer(rows);
        if let Some(old) = historical.moved_from {
            writer.delete(Table::Interaction, &keys::interaction(tenant, &customer_id, old, id));
        }
        writer.put(Table::Interaction, &keys::interaction(tenant, &customer_id, at, id), &historical.contact);
        writer.put(Table::Customer, &keys::customer(tenant, &customer_id), &customer);
        self.mark_customer_dirty(tenant, &customer_id);
        if existing.is_none() {
            self.event("customer.visit", &customer_id, [("interaction", Value::from(id.to_string()))]);
        }
        Ok(Reply::Done)
    }
}
